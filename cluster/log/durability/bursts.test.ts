// test: a directory's backlog on a model of a disk: when syncs are put off, and how the disk catches up.
import { describe, expect, it } from "vitest";
import { DiskBacklog } from "./disk-backlog.ts";

const MiB = 1024 * 1024;
const GiB = 1024 * MiB;

/** One log on a disk that runs one round at a time, in steps of a millisecond. */
class Directory {
  nowMs = 0;
  bytes = 0;
  mibPerSecond = 300;
  readonly backlog: DiskBacklog<string>;
  readonly #timers = new Set<{ dueMs: number; run: () => void }>();
  #isRequested = false;
  #round: { bytes: number; left: number; beganMs: number } | null = null;

  constructor(memoryBytes = 64 * GiB) {
    this.backlog = new DiskBacklog<string>({
      memoryBytes,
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

describe("a burst", () => {
  it.for([100, 300])("is as large as a disk of %i MiB/s writes in a few seconds", (mibPerSecond) => {
    const directory = Object.assign(new Directory(), { mibPerSecond });
    const seconds = directory.load(2 * mibPerSecond, 6).largestRound / mibPerSecond;
    expect(seconds).toBeGreaterThan(2);
    expect(seconds).toBeLessThan(3);
  });

  it("fits into a small share of the memory", () => {
    expect(new Directory(4 * GiB).load(600, 6).largestRound).toBeCloseTo(4_096 / 20, -1);
    expect(new Directory(GiB).load(200, 6).largestRound).toBeLessThan(5);
  });

  it("is synced after ten seconds, even if nothing more is written", () => {
    const directory = new Directory();
    directory.load(100, 3);
    expect(directory.bytes).toBeGreaterThan(200 * MiB);
    directory.load(0, 9);
    expect(directory.bytes).toBe(0);
  });

  it.for([20, 200, 1_000])("leaves a sustained load of %i MiB/s as it is without bursts", (offered) => {
    const [withBursts, without] = [new Directory(), new Directory(0)].map((directory) => {
      expect(directory.load(offered, 30).longestPauseMs).toBeLessThan(100);
      return directory.load(offered, 60);
    });
    expect(withBursts!.taken / without!.taken).toBeCloseTo(1, 1);
    expect(withBursts!.largestRound).toBeLessThan(1.1 * without!.largestRound);
  });

  it("comes again after a pause", () => {
    const directory = new Directory();
    directory.load(200, 40);
    directory.load(0, 2);
    expect(directory.load(200, 3).largestBacklog).toBeGreaterThan(550);
  });

  it("does not stop the producers if the disk turns out to be four times slower", () => {
    const directory = new Directory();
    directory.load(600, 1);
    directory.mibPerSecond = 75;
    expect(directory.load(600, 90).longestPauseMs).toBeLessThan(500);
    expect(directory.bytes).toBeLessThan(150 * MiB);
  });

  it("is not sized by rounds whose data the kernel has already written", () => {
    const directory = Object.assign(new Directory(), { mibPerSecond: 4_000 });
    directory.load(0.1, 1_000);
    directory.mibPerSecond = 60;
    expect(directory.load(200, 20).largestRound).toBeLessThan(200);
  });

  it("does not happen while groups commit, and ends with the first commit", () => {
    const directory = new Directory();
    directory.load(100, 2);
    directory.backlog.noteAwaited();
    expect(directory.load(100, 2).largestRound).toBeLessThan(150);
    for (let commit = 0; commit < 3; commit++) {
      directory.load(0, 55);
      expect(directory.load(100, 5).largestBacklog).toBeLessThan(10);
      directory.backlog.noteAwaited();
    }
  });

  it("does not happen with records that are meant to be durable", () => {
    const directory = new Directory();
    for (let step = 0; step < 20; step++) {
      directory.backlog.noteLazySync();
      expect(directory.load(200, 0.5).largestBacklog).toBeLessThan(64);
    }
  });
});
