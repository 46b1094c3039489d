// test: a saved result is read, and a damaged one is refused with a reason.
import fc from "fast-check";
import { expect, it } from "vitest";
import { ProblemError } from "../problem.ts";
import { readResult } from "./result.ts";

const of = (median: number) => ({ median, min: 0, max: 2 * median });
const summary = { recordsPerSecond: of(2_000), megabytesPerSecond: of(2), waits: null, cpuPercent: of(50) };
const sides = [
  { name: "Ottla", summary, failed: null },
  { name: "Apache Kafka", summary: null, failed: "timed out" },
];
const point = { partitions: 6, flush: "os", sides };
const load = { recordBytes: 1_000, recordsPerBatch: 16, producers: 4, consumers: 0, replicas: 3, acks: 0 };
const saved = {
  command: "ottla bench run",
  date: "2026-01-01T00:00:00.000Z",
  ottla: "0.1.0",
  machine: { cores: 2, cpu: "any", memoryGiB: 7.5 },
  load: { ...load, codec: "none", recordsPerSecond: null, measureMs: 1_000 },
  pairs: 1,
  points: [point],
};

it("reads medians, and keeps what is unknown or has failed", () => {
  expect(readResult(JSON.stringify(saved)).measured).toMatchObject([
    { system: "Ottla", partitions: 6, bytesPerSecond: 2e6, p99Ms: null, cpuPercent: 50, failed: null },
    { system: "Apache Kafka", recordsPerSecond: null, failed: "timed out" },
  ]);
});

it.each([
  ["<html>", "not JSON"],
  ['{"rows":[]}', "no measurements by partition count"],
  [JSON.stringify({ ...saved, points: [] }), "no measurements"],
  [JSON.stringify({ ...saved, points: [point, point] }), "twice"],
  [
    JSON.stringify({ ...saved, points: ["a", "b", "c"].map((flush) => ({ ...point, flush })) }),
    "more than 4",
  ],
  [JSON.stringify(saved).replace('"median":2000', '"median":1e999'), "recordsPerSecond.median should be"],
])("refuses file %#", (json, reason) => {
  expect(() => readResult(json)).toThrow(reason);
});

it("refuses an object or a list in the place of any figure or name", () => {
  const json = JSON.stringify(saved);
  const fields = [...json.matchAll(/(?<!"min"|"max"):("[^"]*"|[\d.]+|null)(?=[,}])/g)];
  const wrong = fc.oneof(fc.array(fc.jsonValue()), fc.record({ other: fc.jsonValue() }));
  fc.assert(
    fc.property(fc.constantFrom(...fields), wrong, ({ index, 0: old }, value) => {
      const damaged = `${json.slice(0, index)}:${JSON.stringify(value)}${json.slice(index + old.length)}`;
      expect(() => readResult(damaged)).toThrow(ProblemError);
    }),
  );
});
