// test: CI runs what failed and what changed, keeps to its hour, and still gives every part its turn.
import { describe, expect, it } from "vitest";
import { follow } from "./follow.ts";
import { type History, newHistory } from "./history.ts";
import type { Part } from "./part.ts";
import { parts } from "./parts.ts";
import type { PartResult } from "./report.ts";
import { type Clone, fixedList, historyAfter, planOf, sets } from "./schedule.ts";

const namesOf = (some: readonly { name: string }[]): string[] => some.map(({ name }) => name);
const inCi = namesOf(parts).filter((name) => !["simulation", "mutants"].includes(name));
const rotating = sets.flatMap((set) => set.parts);

/** A clone at the commit "head". `ages` has the paths that differ from every other commit. */
function cloneWith(ages: Record<string, number>): Clone {
  return { base: "base", changedSince: (commit) => new Map(commit === "head" ? [] : Object.entries(ages)) };
}
const touchedBy = (ages: Record<string, number>): string[] =>
  namesOf(planOf(newHistory(0), cloneWith(ages)).touched);
const everything = cloneWith({ "package-lock.json": 0, "proto/mirror.ts": 0 });

/**
 * A run on a virtual clock. The fixed list takes `fixedMinutes` in all, and every other part `partMinutes`.
 */
async function simulate(
  history: History,
  clone: Clone,
  { fixedMinutes = 32, partMinutes = 4, failing = "", commit = "head" } = {},
): Promise<{ history: History; finished: string[]; minutes: number }> {
  const plan = planOf(history, clone);
  const done: PartResult[] = [];
  let minutes = 0;
  const part = async ({ name }: Part, withinMs = Infinity): Promise<void> => {
    const needed = fixedList.includes(name) ? fixedMinutes / fixedList.length : partMinutes;
    const ended = needed > withinMs / 60_000 ? "deferred" : name === failing ? "failed" : "passed";
    minutes += Math.min(needed, withinMs / 60_000);
    done.push({ name, ended, seconds: 0, results: [] });
  };
  await follow(plan, { part }, () => minutes);
  const finished = namesOf(done.filter(({ ended }) => ended !== "deferred"));
  return { history: historyAfter(history, plan, done, commit), finished, minutes: Math.round(minutes) };
}

describe("the schedule", () => {
  it("has every part in the fixed list or in one set, except the two longest", () => {
    expect([...fixedList, ...rotating].sort()).toEqual(inCi.toSorted());
  });

  it("runs npm test, the rest of the fixed list, the touched parts and then the set", async () => {
    const { finished } = await simulate(newHistory(0), cloneWith({ "test/deploy/helm.test.ts": 0 }), {
      partMinutes: 1,
    });
    expect(finished).toEqual(["everyday", ...fixedList.slice(1), "deploy", ...sets[0]!.parts]);
  });

  it("runs a failed part first until it passes, whatever has changed", async () => {
    const failing = sets[0]!.parts[0]!;
    const first = await simulate(newHistory(0), cloneWith({}), { failing });
    const second = await simulate(first.history, cloneWith({}), { failing });
    const third = await simulate(second.history, cloneWith({}));
    expect([second.finished[0], third.finished[0]]).toEqual([failing, failing]);
    expect(third.history.failed).toEqual([]);
  });

  it.each([
    [16, 2],
    [32, 4],
    [32, 14],
    [51, 8],
    [51, 28],
    [59, 28],
  ])(
    "ends within the hour if all is touched, the fixed list takes %i minutes and a part %i",
    async (fixedMinutes, partMinutes) => {
      const { minutes, finished, history } = await simulate(newHistory(0), everything, {
        fixedMinutes,
        partMinutes,
      });
      expect(minutes).toBeLessThanOrEqual(60);
      expect(history.failed).toEqual([]);
      // The deferred parts stay touched even if the base moves on, as after a push or a release.
      const { touched } = planOf(history, { ...everything, base: "head" });
      expect(namesOf(touched).sort()).toEqual(rotating.filter((name) => !finished.includes(name)).sort());
    },
  );

  it.each([
    [32, 4],
    [32, 14],
    [51, 14],
  ])(
    "reaches every part although each commit touches all, the fixed list takes %i minutes and a part %i",
    async (fixedMinutes, partMinutes) => {
      let history = newHistory(1_001);
      const left = new Set(inCi);
      for (let count = 0; count < 2 * rotating.length; count++) {
        const run = await simulate(history, everything, { fixedMinutes, partMinutes, commit: `${count}` });
        expect(run.minutes).toBeLessThanOrEqual(68);
        for (const name of run.finished) left.delete(name);
        history = run.history;
      }
      expect([...left]).toEqual([]);
    },
  );

  it("can begin with any part of a set, so that new machines reach its last ones too", () => {
    const firsts = Array.from({ length: 200 }, (_, turn) => planOf(newHistory(turn), cloneWith({})).due[0]!);
    expect(new Set(namesOf(firsts))).toEqual(new Set(rotating));
  });

  it("passes over a part that is too long for the machine", async () => {
    const { history } = await simulate({ ...newHistory(0), isOverdue: true }, everything, {
      partMinutes: 50,
    });
    expect(history.hadTurn).toEqual([sets[0]!.parts[0]]);
  });
});

describe("the touched parts", () => {
  it.each([
    ["cluster/controller/acls.ts", "security"],
    ["base/real/http-logins.ts", "security"],
    ["proto/mirror.ts", "moving"],
    ["streams/task/task.ts", "apache-kafka"],
    ["test/deploy/chart.ts", "deploy"],
    ["deploy/a-deleted-file", "containers"],
  ])("after a change to %s have %s among the first", (path, name) => {
    expect(touchedBy({ [path]: 0 }).slice(0, 6)).toContain(name);
  });

  it("are none after a change that no part loads", () => {
    expect(touchedBy({ LICENSE: 0, "base/version.test.ts": 0 })).toEqual([]);
  });

  it("begin with the newer of two changes", () => {
    const helm = "test/deploy/helm.test.ts";
    const voters = "test/process/voters.test.ts";
    expect(touchedBy({ [helm]: 1, [voters]: 9 })).toEqual(["deploy", "scaling"]);
    expect(touchedBy({ [helm]: 9, [voters]: 1 })).toEqual(["scaling", "deploy"]);
  });

  it("are all if the clone has no commit to compare with", () => {
    const history = { ...newHistory(0), passedOn: { deploy: "rewritten" } };
    expect(namesOf(planOf(history, { base: "absent", changedSince: () => null }).touched)).toEqual(rotating);
  });
});
