// test: a benchmark report as markdown: figures of both systems, ratios, and missing rows.
import { expect, it } from "vitest";
import { type Measurement, makeRow } from "../../bench/measure/row.ts";
import { warmUpOf } from "../../bench/warm-up.ts";
import { benchMarkdown } from "./report.ts";

const machine = { cores: 2, cpu: "some CPU", memoryGiB: 24, kernel: "6.1", node: "v24.0.0" };
const turns = (cost: number | null, ...values: number[]): Measurement[] =>
  values.map((value) => ({ value, also: cost === null ? {} : { "server CPU s/GB": cost } }));

it("writes one table a report, one line a row", () => {
  const produce = { name: "produce", unit: "MB/s", flush: "os", isLowerBetter: false };
  const rows = [
    makeRow(
      produce,
      new Map([
        ["ottla", turns(2, 100, 120)],
        ["kafka", turns(4, 50, 40)],
      ]),
    ),
    makeRow({ ...produce, name: "alone", unit: "ms" }, new Map([["ottla", turns(null, 7)]])),
  ];
  const missing = [{ row: "fetch", reason: "kafka: gone" }];
  const warmed = { system: "ottla", brokers: 3, flush: "os", limitSeconds: 0, loads: [], readAheadKiB: 128 };
  const warmUps = [warmUpOf(warmed)];
  const text = benchMarkdown([{ machine, command: "ottla bench produce", warmUps, rows, missing }]);
  expect(text.split("\n")).toEqual([
    "    ottla bench produce",
    "",
    "2 cores (some CPU), 24 GiB, Linux 6.1, Node v24.0.0; all on one machine.",
    "",
    "* ottla, 3 brokers, flush os: no load before its first turn; read-ahead of its disk: 128 KiB",
    "",
    "|  | flush |  | ottla | kafka | over kafka | server CPU s/GB | turns |",
    "| --- | --- | --- | --- | --- | --- | --- | --- |",
    "| produce | os | MB/s | 110 (100-120) | 45 (40-50) | **2.50** (2.00-3.00) | 2 / 4 | 2 / 2 |",
    "| alone | os | ms | 7 (7-7) |  |  |  | 1 |",
    "",
    "Left out: fetch: kafka: gone",
    "",
  ]);
});
