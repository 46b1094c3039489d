// test: seeds must cover what they can reach, and only that.
import { expect, it } from "vitest";
import { notCovered } from "./coverage.ts";
import { invariants } from "./invariants.ts";
import { fixedSeeds, mixedSeeds } from "./seed-names.ts";
import { allFaultKinds } from "./subjects.ts";

/** What these seeds must cover: all that is missing when nothing happened. */
const required = (seeds: readonly string[]): string[] =>
  notCovered({ seeds, counts: new Map(), checks: new Map() });

it("requires nothing of a few seeds", () => {
  expect(required(mixedSeeds(99, 14))).toEqual([]);
});

it("requires every fault and invariant of general and focused seeds together", () => {
  const all = required(mixedSeeds(100, 15));
  for (const kind of allFaultKinds) expect(all).toContain(`the fault ${kind} never happened`);
  for (const name of invariants) expect(all).toContain(`never checked: ${name}`);
});

it("requires a subject's own checks only if its seeds ran", () => {
  expect(required(fixedSeeds(300)).join("\n")).not.toMatch(/streams|connect:|security|machine[LS]|absence/);
  for (const aim of ["streams", "transactions"])
    expect(required(fixedSeeds(100, aim))).toEqual(
      invariants.filter((name) => name.startsWith(`${aim}:`)).map((name) => `never checked: ${name}`),
    );
});

it("expects lost disks only from the seeds that can lose one", () => {
  const all = required([...fixedSeeds(200), ...fixedSeeds(40, "moves"), ...fixedSeeds(160, "groups")]);
  expect(all).toContain("lost disks: 0, expected at least 60");
  expect(all).toContain("elections: 0, expected at least 1000");
});
