// test: a benchmark report as markdown: figures of both systems, ratios, and missing rows.
import { expect, it } from "vitest";
import { type Measurement, makeRow } from "../../bench/measure/row.ts";
import { warmUpOf } from "../../bench/warm-up.ts";
import { markdown, rowsText } from "./report.ts";

const machine = { cores: 2, cpu: "some CPU", memoryGiB: 24, kernel: "6.1", node: "v24.0.0" };
const runsOf = (cost: number | null, ...values: number[]): Measurement[] =>
  values.map((value) => ({ value, also: cost === null ? {} : { "server CPU s/GB": cost } }));

it("writes one table a report, one line for each side of a row", () => {
  const produce = { name: "produce", unit: "MB/s", flush: "os" };
  const rows = [
    makeRow(produce, [
      { name: "ottla", runs: runsOf(2, 100, 120) },
      { name: "kafka", runs: runsOf(4, 50, 40) },
    ]),
    makeRow({ ...produce, name: "alone", unit: "ms" }, [{ name: "ottla", runs: runsOf(null, 7) }]),
  ];
  const missing = [{ row: "fetch", reason: "kafka: gone" }];
  const warmed = { system: "ottla", brokers: 3, flush: "os", limitSeconds: 0, loads: [], readAheadKiB: 128 };
  const warmUps = [warmUpOf(warmed)];
  const text = markdown(rowsText({ machine, command: "ottla bench produce", warmUps, rows, missing }));
  expect(text.split("\n")).toEqual([
    "    ottla bench produce",
    "",
    "* 2 cores (some CPU), 24 GiB, Linux 6.1, Node v24.0.0; all on one machine",
    "* ottla, 3 brokers, flush os: no load before its first run; read-ahead of its disk: 128 KiB",
    "",
    "|  | flush | system | median (min-max) | ottla / other | server CPU s/GB | runs |",
    "| --- | --- | --- | --- | --- | --- | --- |",
    "| produce | os | ottla | 110 (100-120) MB/s |  | 2 | 2 |",
    "|  |  | kafka | 45 (40-50) MB/s | 2.50x (2.00-3.00) | 4 | 2 |",
    "| alone | os | ottla | 7 (7-7) ms |  | - | 1 |",
    "",
    "left out: fetch: kafka: gone",
    "",
  ]);
});
