// test: CI runs every part regularly, and sooner after a change.
import { describe, expect, it } from "vitest";
import type { History } from "./history.ts";
import { type Part, parts } from "./parts.ts";
import type { PartResult } from "./report.ts";
import { fixedList, historyAfter, lastEarlyMinute, partNamed, planOf, sets } from "./schedule.ts";

const namesOf = (some: readonly Part[]): string[] => some.map(({ name }) => name);
const outside = ["simulation", "mutants"];
const inCi = namesOf(parts).filter((name) => !outside.includes(name));
const passed = (name: string): PartResult => ({ name, ended: "passed", seconds: 1, results: [] });
const allPassed = (turn: number): History => ({
  turn,
  passedOn: Object.fromEntries(inCi.map((name) => [name, "old"])),
});
/** The turn after that of the part's set. */
const turnAfter = (name: string): number => sets.findIndex((set) => set.parts.includes(name)) + 1;

describe("the schedule", () => {
  it("has every part in the fixed list or in one set, except the two longest", () => {
    expect([...fixedList, ...sets.flatMap((set) => set.parts)].sort()).toEqual(inCi.toSorted());
  });

  it("begins with the README's test command", () => {
    expect(planOf(allPassed(0), () => []).fixed[0]?.command).toEqual(["npm", "test"]);
  });

  it("runs every part within any eight runs, even if there is no time for early ones", () => {
    let history: History = { turn: 1_001, passedOn: {} };
    const runs: string[][] = [];
    for (let run = 0; run < 11; run++) {
      const { fixed, due } = planOf(history, () => ["client/core.ts"]);
      runs.push(namesOf([...fixed, ...due]));
      history = historyAfter(history, runs.at(-1)!.map(passed), `commit ${run}`);
      if (run >= 7) expect(new Set(runs.slice(-8).flat())).toEqual(new Set(inCi));
    }
  });

  it("runs a part early after a change to what it covers, or to its own files", () => {
    const earlyAfter = (path: string) => namesOf(planOf(allPassed(turnAfter("deploy")), () => [path]).early);
    expect(earlyAfter("deploy/Dockerfile")).toContain("deploy");
    expect(earlyAfter("test/deploy/helm.test.ts")).toEqual(["deploy"]);
    expect(earlyAfter("test/deploy/chart.ts")).toContain("deploy");
    expect(earlyAfter("LICENSE")).toEqual([]);
  });

  it("compares each part with the commit on which it last passed", () => {
    const history = historyAfter(allPassed(turnAfter("deploy") - 1), [passed("deploy")], "new");
    const changedSince = (commit: string) => (commit === "old" ? ["deploy/Dockerfile"] : []);
    expect(namesOf(planOf(history, changedSince).early)).not.toContain("deploy");
  });

  it("runs a part early if it has no commit, or one that this clone lacks", () => {
    const turn = turnAfter("deploy");
    expect(planOf({ turn, passedOn: {} }, () => []).early).toContain(partNamed("deploy"));
    expect(planOf(allPassed(turn), () => null).early).toContain(partNamed("deploy"));
  });

  it("leaves time for early parts on a slow machine too, but not close to the time limit", () => {
    expect([37, 43, 70].map(lastEarlyMinute)).toEqual([46, 48, 48]);
  });

  it("does not take a part that skipped tests for passed", () => {
    const results = [{ file: "a", name: "b", state: "skipped", why: "no helm" }] as const;
    expect(historyAfter(allPassed(0), [{ ...passed("deploy"), results }], "new").passedOn.deploy).toBe("old");
  });
});
