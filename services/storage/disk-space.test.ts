// test: the ballast files of a log directory, and the problems that it is found to have.
import { expect, it } from "vitest";
import { createVirtualWorld } from "../../base/virtual/world.ts";
import type { Refusal } from "../../cluster/log/directories/directory-health.ts";
import { DiskSpace } from "./disk-space.ts";

it("completes a ballast file that a crash has left short", async () => {
  const world = createVirtualWorld({ seed: 1 });
  const env = world.addNode("n1").start();
  env.disk.makeDirectory("/data");
  const file = env.disk.open("/data/.ballast", { create: true });
  new DiskSpace({ env, paths: ["/data"], reserveBytes: 16_384 }).start(() => ({
    lastRefusal: null,
    syncStalledMs: 0,
  }));
  await world.runFor(1_000);
  expect(file.size()).toBe(8_192);
});

function watched() {
  const world = createVirtualWorld({ seed: 1 });
  const machine = world.addNode("n1");
  const env = machine.start();
  env.disk.makeDirectory("/data");
  const directory = { lastRefusal: null as Refusal | null, syncStalledMs: 0 };
  const space = new DiskSpace({ env, paths: ["/data"], reserveBytes: 16_384 });
  space.start(() => directory);
  const kindsAfter = async (ms: number): Promise<string[]> => {
    await world.runFor(ms);
    return space.problems().map(({ kind }) => kind);
  };
  const refuse = (): void => {
    directory.lastRefusal = { what: "write: EDQUOT", atMs: env.clock.monotonicMs() };
  };
  return { faults: machine.disk.faults, directory, kindsAfter, refuse };
}

it("reports a disk that hangs or fails while nobody writes to it, until it works again", async () => {
  const { faults, kindsAfter } = watched();
  expect(await kindsAfter(2_500)).toEqual([]);
  faults.hungPaths.add("/data");
  expect(await kindsAfter(10_000)).toEqual([]);
  expect(await kindsAfter(5_000)).toEqual(["disk-hung"]);
  faults.hungPaths.clear();
  expect(await kindsAfter(2_000)).toEqual([]);
  faults.writeErrorRate = 1;
  expect(await kindsAfter(6_000)).toEqual(["disk-unwritable"]);
  faults.writeErrorRate = 0;
  expect(await kindsAfter(2_000)).toEqual([]);
});

it("reports a hung sync of a log although other files can be synced", async () => {
  const { directory, kindsAfter } = watched();
  directory.syncStalledMs = 10_000;
  expect(await kindsAfter(1_500)).toEqual(["disk-hung"]);
});

it("reports refused writes although a small one succeeds, unless a full disk explains them", async () => {
  const { faults, kindsAfter, refuse } = watched();
  await kindsAfter(2_500);
  refuse();
  expect(await kindsAfter(1_000)).toEqual(["disk-no-room"]);
  expect(await kindsAfter(3_000)).toEqual([]);
  faults.capacityBytes = 20_000;
  expect(await kindsAfter(1_000)).toEqual(["disk-full"]);
  refuse();
  faults.capacityBytes = 2 ** 40;
  expect(await kindsAfter(1_000)).toEqual([]);
});
