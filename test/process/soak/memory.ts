// test: the memory use after garbage collection, of this process and of broker processes that load
// heap-signal.ts.
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

/** The bytes of the heap and of buffers; null if the process does not answer in time. */
export async function brokerMemory(folder: string, pid: number): Promise<number | null> {
  const usage = await brokerUsage(folder, pid);
  return usage === null ? null : usage.heapUsed + usage.external;
}

export interface MemoryUsage {
  readonly heapUsed: number;
  readonly external: number;
  /** The heap without compiled code. */
  readonly dataBytes: number;
}

/** Null if the process does not answer in time. */
export async function brokerUsage(folder: string, pid: number): Promise<MemoryUsage | null> {
  const file = join(folder, `heap-${pid}.json`);
  rmSync(file, { force: true });
  try {
    process.kill(pid, "SIGUSR2");
  } catch {
    return null;
  }
  for (let tries = 0; tries < 100; tries++) {
    await sleep(50);
    if (!existsSync(file)) continue;
    const usage: MemoryUsage = JSON.parse(readFileSync(file, "utf8"));
    rmSync(file, { force: true });
    return usage;
  }
  return null;
}

let collect: (() => void) | null = null;

export async function ownMemory(): Promise<number> {
  if (collect === null) {
    setFlagsFromString("--expose-gc");
    collect = runInNewContext("gc") as () => void;
  }
  collect();
  await sleep(50);
  collect();
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

/** The memory use of a process over time. */
export class MemorySeries {
  readonly #samples: { atMs: number; bytes: number }[] = [];

  add(atMs: number, bytes: number | null): void {
    if (bytes !== null) this.#samples.push({ atMs, bytes });
  }

  get last(): number | null {
    return this.#samples.at(-1)?.bytes ?? null;
  }

  /**
   * The difference between the median of the first three samples after `fromMs` and that of the last three.
   * Medians, because one sample depends on the requests at that moment. Null if there are fewer than six
   * samples.
   */
  growthFrom(fromMs: number): number | null {
    const later = this.#samples.filter(({ atMs }) => atMs >= fromMs).map(({ bytes }) => bytes);
    if (later.length < 6) return null;
    return median(later.slice(-3)) - median(later.slice(0, 3));
  }
}

function median(values: readonly number[]): number {
  return [...values].sort((a, b) => a - b)[Math.floor(values.length / 2)]!;
}
