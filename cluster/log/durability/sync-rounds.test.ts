// test: logs whose writers wait are synced beside a long sync that nobody waits for, and each one after the
// other.

import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, it, vi } from "vitest";
import { virtualEnv } from "../../../base/virtual/world.ts";
import type { SyncRound } from "./disk-backlog.ts";
import { SlowSyncLog, SyncRounds } from "./sync-rounds.ts";

const silent = { info() {}, warn() {} } as never;
const clock = {
  monotonicMs: () => 0,
  endOfTurn: (run: () => void) => queueMicrotask(run),
  after: () => ({ cancel() {} }),
} as never;

class SlowLog {
  syncs = 0;
  atOnce = 0;
  #syncing = 0;
  #release: (() => void)[] = [];

  async syncNow(): Promise<number> {
    this.syncs++;
    this.atOnce = Math.max(this.atOnce, ++this.#syncing);
    await new Promise<void>((resolve) => this.#release.push(resolve));
    this.#syncing--;
    return 10;
  }

  release(): void {
    for (const resolve of this.#release.splice(0)) resolve();
  }
}

function start() {
  const ended: SyncRound[] = [];
  const failures: unknown[] = [];
  const rounds = new SyncRounds({
    clock,
    log: silent,
    path: "/data",
    onFailed: (error) => failures.push(error),
    onRound: (round) => ended.push(round),
  });
  return { rounds, ended, failures };
}

it("syncs what writers wait for beside a long sync of the background", async () => {
  const { rounds, ended } = start();
  const big = new SlowLog();
  const state = new SlowLog();
  rounds.requestInBackground(big);
  await nextTurn();
  rounds.request(state);
  await nextTurn();
  state.release();
  await nextTurn();
  expect(ended).toEqual([{ ms: 0, logs: 1, bytes: 10 }]);
  expect([big.syncs, state.syncs]).toEqual([1, 1]);
  big.release();
  await rounds.idle();
  expect(ended).toHaveLength(2);
});

it("never syncs a log twice at a time, and syncs it again if a writer asked meanwhile", async () => {
  const { rounds } = start();
  const log = new SlowLog();
  rounds.requestInBackground(log);
  await nextTurn();
  rounds.request(log);
  rounds.requestInBackground(log);
  await nextTurn();
  expect(log.syncs).toBe(1);
  log.release();
  await nextTurn();
  expect(log.syncs).toBe(2);
  rounds.requestInBackground(log);
  await nextTurn();
  expect(log.syncs).toBe(2);
  log.release();
  await nextTurn();
  log.release();
  await rounds.idle();
  expect([log.syncs, log.atOnce]).toEqual([3, 1]);
});

it("gives up both kinds when one sync fails", async () => {
  const { rounds, failures } = start();
  const other = new SlowLog();
  rounds.requestInBackground({ syncNow: () => Promise.reject(new Error("EIO")) });
  await nextTurn();
  rounds.request(other);
  await rounds.idle();
  await nextTurn();
  expect([String(failures[0]), other.syncs]).toEqual(["Error: EIO", 0]);
});

it("syncs the next logs while others wait for a checkpoint", async () => {
  const { rounds, ended, failures } = start();
  const checkpoint = Promise.withResolvers<number>();
  let written = 0;
  const log = () => ({
    syncNow: (onWritten: () => void) => {
      written++;
      onWritten();
      return checkpoint.promise;
    },
  });
  for (let left = 100; left > 0; left--) rounds.requestInBackground(log());
  await nextTurn();
  expect([written, ended]).toEqual([100, []]);
  checkpoint.resolve(3);
  await nextTurn();
  expect(ended).toEqual([{ ms: 0, logs: 100, bytes: 300, busyMs: 0 }]);

  rounds.requestInBackground({
    syncNow: async (onWritten) => {
      onWritten();
      throw new Error("EIO");
    },
  });
  await nextTurn();
  expect(failures).toHaveLength(1);
});

it("warns a second after a slow round began, and sets no timer for each of the fast ones", async () => {
  const { world, env } = virtualEnv({ seed: 1 });
  const after = vi.spyOn(env.clock, "after");
  const warn = vi.fn();
  const slowSyncs = new SlowSyncLog({ clock: env.clock, log: { warn } as never, path: "/data" });
  for (let round = 0; round < 150; round++) {
    slowSyncs.began(1);
    await world.runFor(10);
    slowSyncs.ended(10);
  }
  expect(after).toHaveBeenCalledTimes(2);
  slowSyncs.began(7);
  await world.runFor(990);
  expect(warn).not.toHaveBeenCalled();
  await world.runFor(20);
  expect(warn.mock.calls).toMatchObject([[{ logs: 7 }, expect.stringContaining("the disk is slow")]]);
});
