// test: a seed that names a subject concentrates on it, and other seeds do not.
import { describe, expect, it } from "vitest";
import { planOf } from "./plan.ts";
import { aimedFaults, aims } from "./subjects.ts";

const numbers = Array.from({ length: 40 }, (_, index) => index);
const plansOf = (aim: string) => numbers.map((number) => planOf(`${aim}-x-${number}`));

describe("a seed that names a subject", () => {
  it("has the load of that subject, and no other", () => {
    const parts = (aim: string) =>
      plansOf(aim).map(({ groupLoad, compaction, retention, changesVoters }) => [
        ...(groupLoad ? ["groups"] : []),
        ...(compaction ? ["compaction"] : []),
        ...(retention ? ["retention"] : []),
        ...(changesVoters ? ["voters"] : []),
      ]);
    expect(new Set(parts("groups").flat())).toEqual(new Set(["groups"]));
    expect(parts("compaction").every((one) => one.join() === "compaction")).toBe(true);
    expect(parts("voters").every((one) => one.join() === "voters")).toBe(true);
    expect(parts("disks").flat()).toEqual([]);
  });

  it("draws some of the faults of that subject", () => {
    // Scripted runs draw their faults as they go.
    for (const aim of aims.filter((one) => !["operator", "recovery", "mirror", "lifetime"].includes(one))) {
      const kinds = plansOf(aim).map(({ faults }) => faults.map(({ kind }) => kind));
      expect(new Set(kinds.flat())).toEqual(new Set(Object.keys(aimedFaults[aim])));
      expect(new Set(kinds.map(({ length }) => length)).size).toBeGreaterThan(1);
      expect(kinds.every(({ length }) => length > 0)).toBe(true);
    }
  });

  it("names it with its first word", () => {
    const unaimed = numbers.map((number) => planOf(`group-x-${number}`));
    expect(unaimed.some(({ groupLoad }) => groupLoad === null)).toBe(true);
    expect(unaimed.some(({ retention }) => retention !== null)).toBe(true);
  });
});
