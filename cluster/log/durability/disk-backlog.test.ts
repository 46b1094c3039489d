// test: when a directory syncs its logs without a request, and when it takes no more records.
import { describe, expect, it } from "vitest";
import { DiskBacklog } from "./disk-backlog.ts";
import type { Syncable } from "./sync-rounds.ts";

const MiB = 1024 * 1024;

class Logs {
  readonly asked: Syncable[] = [];
  nowMs = 0;
  readonly backlog = new DiskBacklog<Syncable>({
    requestSync: (log) => this.asked.push(log),
    nowMs: () => this.nowMs,
    after: (delayMs, run) => {
      const timer = { dueMs: this.nowMs + delayMs, run };
      this.timers.add(timer);
      return { cancel: () => void this.timers.delete(timer) };
    },
  });
  readonly timers = new Set<{ dueMs: number; run: () => void }>();
  readonly #unsynced = new Map<Syncable, number>();

  /** Unless `isNew`, a first round has shown that the disk is fast. */
  constructor({ isNew = false } = {}) {
    // As in a directory with consumer groups. backlog-model.test.ts has the other case.
    this.backlog.noteAwaited();
    if (isNew) return;
    this.append(this.make(), 16 * MiB);
    this.round(8);
  }

  make(): Syncable {
    return { syncNow: async () => 0 };
  }

  append(log: Syncable, bytes: number): void {
    this.#unsynced.set(log, (this.#unsynced.get(log) ?? 0) + bytes);
    this.backlog.appended(log, bytes);
  }

  pass(ms: number): void {
    this.nowMs += ms;
    for (const timer of this.timers) {
      if (timer.dueMs > this.nowMs) continue;
      this.timers.delete(timer);
      timer.run();
    }
  }

  /** A round that syncs everything. */
  round(ms: number, busyMs = 0): void {
    const sizes = [...this.#unsynced.values()];
    const bytes = sizes.reduce((sum, size) => sum + size, 0);
    for (const [log, bytes] of this.#unsynced) this.backlog.settled(log, bytes, true);
    this.#unsynced.clear();
    this.asked.length = 0;
    this.backlog.roundEnded({ ms, logs: sizes.length, bytes, busyMs });
  }
}

/** Producers offer 250 MiB/s to a disk that syncs one log after the other. */
function overload(count: number, mibPerSecond: number, seconds: number) {
  const logs = new Logs({ isNew: true });
  const { backlog } = logs;
  const all = Array.from({ length: count }, () => logs.make());
  const unsynced = new Map(all.map((log) => [log, 0]));
  const result = { longestPauseMs: 0, syncedBytes: 0, backlogBytes: 0 };
  function* syncRounds(): Generator<void> {
    for (let untilMs = 0; ; untilMs = logs.nowMs) {
      const asked = new Set(logs.asked.splice(0));
      const round = { ms: 0, logs: asked.size, bytes: 0 };
      for (const log of asked) {
        const bytes = unsynced.get(log)!;
        round.bytes += bytes;
        round.ms += (1_000 * bytes) / MiB / mibPerSecond;
        while (logs.nowMs < untilMs + round.ms) yield;
        unsynced.set(log, unsynced.get(log)! - bytes);
        result.syncedBytes += bytes;
        backlog.settled(log, bytes, unsynced.get(log) === 0);
      }
      if (asked.size > 0) backlog.roundEnded(round);
      yield;
    }
  }
  const disk = syncRounds();
  let appends = 0;
  for (let lastMs = 0; logs.nowMs < seconds * 1_000; logs.pass(1)) {
    disk.next();
    // The first rounds show how fast the disk is.
    if (logs.nowMs > 20_000) result.longestPauseMs = Math.max(result.longestPauseMs, logs.nowMs - lastMs);
    if (backlog.isClosed) continue;
    lastMs = logs.nowMs;
    const log = all[appends++ % count]!;
    unsynced.set(log, unsynced.get(log)! + MiB / 4);
    backlog.appended(log, MiB / 4);
  }
  result.backlogBytes = (appends * MiB) / 4 - result.syncedBytes;
  return result;
}

describe("the backlog of a disk", () => {
  it("asks for a sync of every log that was written, once 32 MiB have gathered", () => {
    const logs = new Logs();
    const one = logs.make();
    const other = logs.make();
    const idle = logs.make();
    logs.append(idle, 1);
    logs.round(1);
    logs.append(one, 1 * MiB);
    logs.append(other, 30 * MiB);
    expect(logs.asked).toEqual([]);
    logs.append(other, 1 * MiB);
    expect(logs.asked).toEqual([one, other]);
  });

  it("asks sooner, and is full sooner, before the first round has shown how fast the disk is", () => {
    const logs = new Logs({ isNew: true });
    const log = logs.make();
    logs.append(log, 15 * MiB);
    expect(logs.asked).toEqual([log]);
    logs.append(log, 46 * MiB);
    expect(logs.backlog.isClosed).toBe(true);
  });

  it("asks for small syncs as long as the syncs themselves take little of the time", () => {
    const logs = new Logs();
    const log = logs.make();
    logs.append(log, 32 * MiB);
    logs.round(8);
    logs.append(log, 5 * MiB);
    expect(logs.asked).toEqual([]);
    logs.nowMs += 25;
    logs.append(log, 1);
    expect(logs.asked).toEqual([log]);
  });

  it("takes all writes off the main thread on a slow disk", () => {
    const logs = new Logs();
    expect(logs.backlog.isSlow).toBe(false);
    for (let round = 0; round < 20; round++) {
      logs.append(logs.make(), 10 * MiB);
      logs.round(500);
    }
    expect(logs.backlog.isSlow).toBe(true);
  });

  it.each([
    [495, false],
    [450, true],
  ])("with a thread that is busy for %i of a round's 500 ms, the disk is slow: %s", (busyMs, isSlow) => {
    const logs = new Logs({ isNew: true });
    for (let round = 0; round < 20; round++) {
      logs.append(logs.make(), 10 * MiB);
      logs.round(500, busyMs);
    }
    expect(logs.backlog.isSlow).toBe(isSlow);
  });

  it("does not take a first round that waited for the CPU for a slow disk", () => {
    const logs = new Logs({ isNew: true });
    logs.append(logs.make(), 4 * MiB);
    logs.round(150);
    expect(logs.backlog.isSlow).toBe(false);
  });

  it("lets more gather where it is spread over many logs, whose syncs cost as much each", () => {
    const logs = new Logs();
    const many = Array.from({ length: 200 }, () => logs.make());
    for (const log of many) logs.append(log, MiB / 4);
    expect(logs.asked.length).toBe(0);
    for (const log of many) logs.append(log, MiB / 4);
    expect(new Set(logs.asked).size).toBe(200);
  });

  it("syncs sooner on a slow disk, so that a round takes about half a second", () => {
    const logs = new Logs({ isNew: true });
    const log = logs.make();
    for (let round = 0; round < 20; round++) {
      logs.append(log, 10 * MiB);
      logs.round(1_000);
    }
    logs.append(log, 4 * MiB);
    expect(logs.asked).toEqual([]);
    logs.append(log, 1.1 * MiB);
    expect(logs.asked).toEqual([log]);
  });

  it("is full while the disk falls behind, and says so once, and when it has caught up", () => {
    const logs = new Logs();
    const said: boolean[] = [];
    logs.backlog.setListener(() => said.push(logs.backlog.isClosed));
    const log = logs.make();
    for (let at = 0; at < 95; at++) logs.append(log, MiB);
    expect(logs.backlog.isClosed).toBe(false);
    for (let at = 0; at < 40; at++) logs.append(log, MiB);
    expect(logs.backlog.isClosed).toBe(true);
    logs.backlog.settled(log, 5 * MiB, false);
    expect(logs.backlog.isClosed).toBe(true);
    logs.backlog.settled(log, 15 * MiB, false);
    expect(logs.backlog.isClosed).toBe(false);
    expect(said).toEqual([true, false]);
  });

  it("does not become full by the duration of a round over a thousand logs", () => {
    const logs = new Logs();
    const many = Array.from({ length: 1_000 }, () => logs.make());
    // A disk with 200 MiB/s, on which each sync costs as much as an eighth of a MiB.
    const roundMs = (bytes: number): number => ((bytes + (many.length * MiB) / 8) / (200 * MiB)) * 1_000;
    let gathered = 64 * MiB;
    for (let round = 0; round < 30; round++) {
      for (const log of many) logs.append(log, gathered / many.length);
      expect(logs.backlog.isClosed).toBe(false);
      const ms = roundMs(gathered);
      logs.round(ms);
      gathered = (ms / 1_000) * 150 * MiB;
    }
    expect(gathered).toBeGreaterThan(300 * MiB);
  });

  it.for([
    { count: 6, mibPerSecond: 50 },
    { count: 6, mibPerSecond: 10 },
    { count: 1_000, mibPerSecond: 100 },
    { count: 1_000, mibPerSecond: 10 },
  ])("holds $count logs to a disk of $mibPerSecond MiB/s with short pauses", ({ count, mibPerSecond }) => {
    const { longestPauseMs, syncedBytes, backlogBytes } = overload(count, mibPerSecond, 60);
    expect(longestPauseMs).toBeLessThan(300);
    expect(syncedBytes / MiB / 60).toBeGreaterThan(0.95 * mibPerSecond);
    expect(backlogBytes / MiB).toBeLessThan(6 * mibPerSecond);
  });

  it("pauses only after the turn, and ends the pause when the disk has caught up or failed", () => {
    for (const end of [(logs: Logs) => logs.round(10), (logs: Logs) => logs.backlog.giveUp()]) {
      const logs = new Logs();
      logs.append(logs.make(), 100 * MiB);
      expect(logs.backlog.isClosed).toBe(false);
      logs.pass(0);
      expect(logs.backlog.isClosed).toBe(true);
      end(logs);
      expect([logs.backlog.isClosed, logs.timers.size]).toEqual([false, 0]);
    }
  });

  it("does not open during an append that raises its limit", () => {
    const logs = new Logs();
    logs.append(logs.make(), 128 * MiB);
    for (let count = 0; count < 100; count++) logs.append(logs.make(), 1);
    expect(logs.backlog.isClosed).toBe(true);
    logs.round(10);
    expect(logs.backlog.isClosed).toBe(false);
  });

  it("stays closed while the disk does not answer", () => {
    const logs = new Logs();
    const log = logs.make();
    let taken = 0;
    for (; logs.nowMs < 60_000; logs.pass(10)) {
      if (logs.backlog.isClosed) continue;
      logs.append(log, MiB);
      taken++;
    }
    expect(taken).toBe(128);
  });

  it("is slow for a second after a write that had to wait", () => {
    const logs = new Logs();
    logs.backlog.tookMs(20);
    expect(logs.backlog.isSlow).toBe(false);
    logs.backlog.tookMs(60);
    expect(logs.backlog.isSlow).toBe(true);
    logs.nowMs = 1_000;
    expect(logs.backlog.isSlow).toBe(false);
  });

  it("requests a sync of what came during the last round while it is full", () => {
    const logs = new Logs();
    const log = logs.make();
    for (let at = 0; at < 140; at++) logs.append(log, MiB);
    logs.backlog.settled(log, 10 * MiB, false);
    expect(logs.backlog.isClosed).toBe(true);
    logs.asked.length = 0;
    logs.backlog.roundEnded({ ms: 100, logs: 1, bytes: 0 });
    expect(logs.asked).toEqual([log]);
    logs.backlog.settled(log, 130 * MiB, true);
    logs.asked.length = 0;
    logs.backlog.roundEnded({ ms: 100, logs: 1, bytes: 0 });
    expect([logs.backlog.isClosed, logs.asked]).toEqual([false, []]);
  });
});
