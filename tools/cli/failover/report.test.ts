// test: distributions, table and result line of a run of failovers.
import { describe, expect, it } from "vitest";
import {
  distributionOf,
  distributionsOf,
  type FailoverReport,
  type FailoverRound,
  roundLine,
  type TopicVerdict,
  tableRows,
  verdictLine,
} from "./report.ts";
import { isCorrect } from "./verify-records.ts";

const round = (number: number, notice: number | null): FailoverRound => ({
  number,
  strike: "kill",
  victim: 2,
  wasController: false,
  wasLeader: true,
  gapMs: 250.4,
  phases: { notice, elect: 0, publish: 10, firstWrite: 5 },
  marks: { firstSign: 1, candidate: null, elected: null, givenUp: notice, published: 214, firstWrite: 219 },
  healedMs: 900,
});
const verdict: TopicVerdict = {
  topic: "t",
  acknowledged: 10,
  read: 11,
  missing: [],
  duplicated: [],
  outOfOrder: [],
  foreign: [],
};
const report = (rounds: FailoverRound[], verdicts: TopicVerdict[]): FailoverReport => ({
  target: "own",
  kill: "leader",
  strike: "kill",
  backgroundRate: 0,
  rounds,
  verdicts,
  distributions: distributionsOf(rounds),
  held: verdicts.every(isCorrect),
});

describe("a distribution", () => {
  it("has the least, the middle, nine of ten and the worst", () => {
    const values = Array.from({ length: 20 }, (_, at) => 20 - at);
    expect(distributionOf([...values, null])).toEqual({
      count: 20,
      min: 1,
      median: 10.5,
      p90: 18,
      worst: 20,
    });
    expect(distributionOf([7])).toEqual({ count: 1, min: 7, median: 7, p90: 7, worst: 7 });
    expect(distributionOf([3, 1, 2])!.median).toBe(2);
    expect(distributionOf([null])).toBeNull();
  });
});

describe("the report of failovers", () => {
  it("has a row for each phase, and says of how many rounds it knows", () => {
    const rows = tableRows(report([round(1, 200), round(2, null), round(3, 220.6)], []));
    expect(rows).toEqual([
      ["notice", 2, 200, 210, 221, 221],
      ["elect", 3, 0, 0, 0, 0],
      ["publish", 3, 10, 10, 10, 10],
      ["first write", 3, 5, 5, 5, 5],
      ["whole gap of the writer", 3, 250, 250, 250, 250],
    ]);
    expect(tableRows(report([round(1, null)], []))[0]).toEqual(["notice", 0, null, null, null, null]);
  });

  it("describes a round in a line", () => {
    expect(roundLine({ ...round(4, null), wasController: true })).toBe(
      "round 4: broker 2 (leader and controller): gap 250 ms: notice ? + elect 0 + publish 10 + " +
        "first write 5; fully recovered after 900 ms",
    );
  });

  it("holds only if nothing is missing, twice, out of order or unknown", () => {
    expect(verdictLine(report([], [verdict, verdict]))).toBe(
      "20 records acknowledged, 22 read back: 0 missing, 0 twice, 0 out of order, 0 never sent",
    );
    for (const broken of [{ missing: [3] }, { duplicated: [3] }, { outOfOrder: ["x"] }, { foreign: ["x"] }]) {
      const one = report([], [verdict, { ...verdict, ...broken }]);
      expect(one.held).toBe(false);
      expect(verdictLine(one)).toMatch(/^NOT HELD: /);
    }
  });
});
