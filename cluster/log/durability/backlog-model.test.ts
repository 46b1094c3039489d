// test: a directory's backlog on a model of a disk: how large its rounds are, and how producers fare.
import { describe, expect, it } from "vitest";
import { DiskBacklog } from "./disk-backlog.ts";

const MiB = 1024 * 1024;

/** One log on a disk that runs one round at a time, in steps of a millisecond. */
class Directory {
  nowMs = 0;
  bytes = 0;
  mibPerSecond: number;
  readonly backlog: DiskBacklog<string>;
  readonly #timers = new Set<{ dueMs: number; run: () => void }>();
  #isRequested = false;
  #round: { bytes: number; left: number; beganMs: number } | null = null;

  constructor(mibPerSecond: number) {
    this.mibPerSecond = mibPerSecond;
    this.backlog = new DiskBacklog<string>({
      requestSync: () => {
        this.#isRequested = true;
      },
      nowMs: () => this.nowMs,
      after: (delayMs, run) => {
        const timer = { dueMs: this.nowMs + delayMs, run };
        this.#timers.add(timer);
        return { cancel: () => void this.#timers.delete(timer) };
      },
    });
  }

  /** Producers offer this many MiB/s. Amounts are in MiB. */
  load(offered: number, seconds: number) {
    const result = { taken: 0, largestRound: 0, largestBacklog: 0, longestPauseMs: 0 };
    let lastMs = this.nowMs;
    for (const untilMs = this.nowMs + seconds * 1_000; this.nowMs < untilMs; ) {
      result.largestRound = Math.max(result.largestRound, this.#tick() / MiB);
      result.longestPauseMs = Math.max(result.longestPauseMs, this.nowMs - lastMs);
      if (this.backlog.isClosed) continue;
      lastMs = this.nowMs;
      const bytes = Math.round((offered * MiB) / 1_000);
      this.bytes += bytes;
      if (bytes > 0) this.backlog.appended("log", bytes);
      result.taken += bytes / MiB;
      result.largestBacklog = Math.max(result.largestBacklog, this.bytes / MiB);
    }
    return result;
  }

  /** Returns the size of the round that begins. */
  #tick(): number {
    this.nowMs++;
    for (const timer of [...this.#timers])
      if (timer.dueMs <= this.nowMs && this.#timers.delete(timer)) timer.run();
    const round = this.#round;
    if (round !== null) {
      round.left -= (this.mibPerSecond * MiB) / 1_000;
      if (round.left > 0) return 0;
      this.#round = null;
      this.bytes -= round.bytes;
      this.backlog.settled("log", round.bytes, this.bytes === 0);
      this.backlog.roundEnded({ ms: this.nowMs - round.beganMs, logs: 1, bytes: round.bytes });
    }
    if (!this.#isRequested) return 0;
    this.#isRequested = false;
    this.#round = { bytes: this.bytes, left: this.bytes, beganMs: this.nowMs };
    return this.bytes;
  }
}

describe("while nobody waits for a sync", () => {
  it.for([300, 600])("a round is what a disk of %i MiB/s writes in a fraction of a second", (rate) => {
    const roundMs = (1_000 * new Directory(rate).load(rate / 2, 10).largestRound) / rate;
    expect(roundMs).toBeGreaterThan(140);
    expect(roundMs).toBeLessThan(160);
  });

  it("a light load is synced every second", () => {
    expect(new Directory(600).load(20, 10).largestRound).toBeCloseTo(20, 0);
  });

  it.for([20, 300, 1_000])("an overloaded disk of %i MiB/s takes as much as otherwise", (rate) => {
    const [alone, awaited] = [false, true].map((isAwaited) => {
      const directory = new Directory(rate);
      if (isAwaited) directory.backlog.noteAwaited();
      directory.load(3 * rate, 10);
      return directory.load(3 * rate, 60);
    });
    expect(alone!.taken / awaited!.taken).toBeCloseTo(1, 1);
    expect(alone!.longestPauseMs).toBeLessThan(300);
    expect(alone!.largestBacklog).toBeLessThan(Math.max(0.6 * rate, awaited!.largestBacklog + 1));
  });

  it("rounds whose data the kernel has already written do not make the next ones large", () => {
    const directory = new Directory(4_000);
    directory.load(0.1, 200);
    directory.mibPerSecond = 20;
    expect(directory.load(200, 20).largestBacklog).toBeLessThan(130);
  });

  it("records that are meant to be durable get no large rounds", () => {
    const directory = new Directory(600);
    directory.backlog.noteLazySync();
    expect(directory.load(1_000, 10).largestBacklog).toBeLessThan(130);
  });
});

it("rounds are small from a commit on, and large again two minutes after the last one", () => {
  const directory = new Directory(600);
  directory.load(100, 5);
  for (let commit = 0; commit < 3; commit++) {
    directory.backlog.noteAwaited();
    directory.load(100, 1);
    expect(directory.load(100, 59).largestRound).toBeLessThan(5);
  }
  expect(directory.load(100, 70).largestRound).toBeGreaterThan(80);
});
