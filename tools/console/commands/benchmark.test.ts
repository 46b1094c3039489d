// test: the benchmark's form becomes a command that the command line reads in the same way.
import { expect, it } from "vitest";
import { parseCommand } from "../../../test/console/parse-command.ts";
import { type BenchmarkPlan, benchmarkCommand, planOf } from "./benchmark.ts";

const fields = { partitions: " 24, 1 6,6,", seconds: "3", warmupSeconds: "0", recordBytes: "100", acks: "1" };

it("passes every field on", async () => {
  const { flags } = await parseCommand(benchmarkCommand(planOf(fields) as BenchmarkPlan));
  expect(flags).toMatchObject({ list: [1, 6, 24], seconds: 3, ottlaWarmup: 0, recordSize: 100, acks: "1" });
});

it.each([
  ["partitions", ""],
  ["partitions", "1,0"],
  ["partitions", "2001"],
  ["partitions", "1,2,3,4,5,6,7,8,9,10,11,12,13"],
  ["partitions", "1 --kafka"],
  ["seconds", "1.5"],
  ["warmupSeconds", ""],
  ["recordBytes", "1e3"],
])("refuses %s = %j", (name, text) => {
  expect(planOf({ ...fields, [name]: text })).toBe(name);
});
