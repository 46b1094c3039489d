// test: reassignment plans as files, in our format and as kafka-reassign-partitions prints them.
import { describe, expect, it } from "vitest";
import { parsePlanFile, planFileText } from "./plan-file.ts";

const twice = { topic: "t", partition: 0, replicas: [1] };

describe("plan files", () => {
  it("reads what it wrote, and what kafka-reassign-partitions writes", () => {
    const moves = [
      { topic: "a-b", partition: 0, to: [1, 2] },
      { topic: "a-b", partition: 11, to: [3] },
    ];
    expect([...parsePlanFile(planFileText(moves), "f").replicas]).toEqual([
      ["a-b-0", [1, 2]],
      ["a-b-11", [3]],
    ]);
    const theirs =
      '{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[1],"log_dirs":["any"]}]}';
    expect(parsePlanFile(theirs, "f")).toEqual({ replicas: new Map([["t-0", [1]]]), namesFolders: false });
    const elsewhere = theirs.replace('"any"', '"/data/disk2"');
    expect(parsePlanFile(elsewhere, "f").namesFolders).toBe(true);
  });

  it("takes the proposed one of what kafka-reassign-partitions --generate prints", () => {
    const plan = (id: number): string => JSON.stringify({ partitions: [{ ...twice, replicas: [id] }] });
    const printed = [
      ...["Current partition replica assignment", plan(1), ""],
      ...["Proposed partition reassignment configuration", plan(2), ""],
    ];
    for (const end of ["\n", "\r\n"])
      expect([...parsePlanFile(printed.join(end), "f").replicas]).toEqual([["t-0", [2]]]);
  });

  it.each([
    ["{", /--plan f: it is not JSON/],
    ["null", /no list "partitions"/],
    ['{"partitions":{}}', /no list "partitions"/],
    ['{"partitions":[null]}', /null is not a partition with replicas/],
    ['{"partitions":[{"topic":"t","partition":-1,"replicas":[1]}]}', /is not a partition with replicas/],
    ['{"partitions":[{"topic":"t","partition":0,"replicas":[]}]}', /is not a partition with replicas/],
    ['{"partitions":[{"topic":"t","partition":0,"replicas":[-2]}]}', /is not a partition with replicas/],
    [JSON.stringify({ partitions: [twice, twice] }), /names a partition twice/],
  ])("refuses %s", (text, reason) => {
    expect(() => parsePlanFile(text, "f")).toThrow(reason);
  });
});
