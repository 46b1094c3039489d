// test: when a log directory counts as stalled or strained.
import { expect, it } from "vitest";
import { createVirtualWorld } from "../../base/virtual/world.ts";
import type { Refusal } from "../../cluster/log/directories/directory-health.ts";
import type { LogDirectory } from "../../cluster/log/directories/log-directory.ts";
import { DiskTrouble } from "./disk-trouble.ts";

function fixture() {
  const world = createVirtualWorld({ seed: 1 });
  const { clock, log } = world.addNode("n1").start();
  const directoryOf = (directoryId: string) => ({
    path: `/${directoryId}`,
    identity: { directoryId },
    failure: null,
    syncStalledMs: 0,
    lastRefusal: null as Refusal | null,
    backlog: { isClosed: false },
    room: { has: () => true },
  });
  const first = directoryOf("a");
  const all = [first, directoryOf("b")] as unknown as LogDirectory[];
  const trouble = new DiskTrouble({ clock, log, directories: { all, data: all }, graceMs: 5_000 });
  const after = async (ms: number) => {
    await world.runFor(ms);
    return { stalled: trouble.stalledIds.join(), strained: trouble.strainedIds.join() };
  };
  return { first, after, clock };
}

it("stays strained after its syncs resume, while others may still report the stall", async () => {
  const { first, after } = fixture();
  first.syncStalledMs = 3_000;
  expect(await after(1_100)).toEqual({ stalled: "", strained: "a" });
  first.syncStalledMs = 5_000;
  expect(await after(1_000)).toEqual({ stalled: "a", strained: "a" });
  first.syncStalledMs = 0;
  expect(await after(2_000)).toEqual({ stalled: "", strained: "a" });
  expect(await after(1_000)).toEqual({ stalled: "", strained: "" });
});

it("stalls all directories once the backlog of a hung one stops the producers", async () => {
  const { first, after } = fixture();
  Object.assign(first, { syncStalledMs: 5_000, backlog: { isClosed: true } });
  expect((await after(1_100)).stalled).toBe("a,b");
});

it("is stalled by writes that keep being refused although space is free, but not by one", async () => {
  const { first, after, clock } = fixture();
  const refuse = (): void => {
    first.lastRefusal = { what: "no inodes", atMs: clock.monotonicMs() };
  };
  const seen: string[] = [];
  refuse();
  for (let second = 0; second < 8; second++) seen.push((await after(1_000)).stalled);
  expect(seen.join("")).toBe("");
  for (let second = 0; second < 7; second++) {
    refuse();
    seen.push((await after(1_000)).stalled);
  }
  expect(seen.at(-1)).toBe("a");
});
