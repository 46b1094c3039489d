// adapter: detects when the main thread was blocked, by a timer that fires late. The cause is known at the
// next check, since Node reports garbage collections after the turn in which they happened.
import { type PerformanceEntry, PerformanceObserver, performance } from "node:perf_hooks";
import type { Log } from "../ports/log.ts";
import type { Histogram, Metrics } from "../ports/metrics.ts";
import { monotonicMs, setTimeout } from "../timers.ts";
import { type ThreadWork, takeThreadWork } from "./host.ts";

/** While the thread is busy. Shorter stalls may be underestimated. */
const intervalMs = 20;
/**
 * While the thread is idle, since each check wakes the process. The active time of the thread then shows how
 * long it was blocked.
 */
const idleIntervalMs = 200;
/** Timers are less exact than this. */
const lateMinMs = 5;
/** Shorter collections do not matter, and there are hundreds a second. */
const longCollectionMs = 5;

interface ThreadTimes {
  readonly atMs: number;
  /** Time in which the thread did not wait for events, since the start of the process. */
  readonly activeMs: number;
  readonly cpuMs: number;
}

function readThreadTimes(): ThreadTimes {
  const { user, system } = process.threadCpuUsage();
  const { active } = performance.eventLoopUtilization();
  return { atMs: monotonicMs(), activeMs: active, cpuMs: (user + system) / 1_000 };
}

/** For the main thread of a broker process. It runs until the process ends, and does not keep it alive. */
export function watchMainThread(env: { log: Log; metrics: Metrics }): void {
  const stalls = new StallLog({ ...env, nowMs: monotonicMs });
  const observer = new PerformanceObserver((list) => note(list.getEntries()));
  observer.observe({ entryTypes: ["gc"] });
  let collections: PerformanceEntry[] = [];
  const note = (entries: readonly PerformanceEntry[]): void => {
    for (const entry of entries) if (entry.duration >= longCollectionMs) collections.push(entry);
  };
  let last = readThreadTimes();
  let pending: (ThreadStall & { readonly startMs: number }) | null = null;
  const reportPending = (): void => {
    if (pending === null) return;
    note(observer.takeRecords());
    const gcMs = collectedMs(collections, pending.startMs, pending.endMs);
    stalls.add({ ...pending, gcMs, heldMs: Math.max(pending.heldMs, gcMs) });
    const { endMs } = pending;
    collections = collections.filter(({ startTime }) => startTime >= endMs);
  };
  const scheduleCheck = (delayMs: number): void => {
    setTimeout(() => {
      reportPending();
      const now = readThreadTimes();
      const work = takeThreadWork();
      const activeMs = now.activeMs - last.activeMs;
      const passedMs = now.atMs - last.atMs;
      const lateMs = passedMs - delayMs;
      // An idle thread does almost nothing else in that time.
      const heldMs = delayMs === idleIntervalMs && lateMs >= lateMinMs ? activeMs : 0;
      pending = {
        heldMs: Math.max(lateMs, heldMs, work.longestCallMs, work.longestWorkMs),
        startMs: last.atMs,
        endMs: now.atMs,
        cpuMs: now.cpuMs - last.cpuMs,
        gcMs: 0,
        work,
      };
      stalls.advance(now.atMs);
      last = now;
      scheduleCheck(activeMs > passedMs / 2 ? intervalMs : idleIntervalMs);
    }, delayMs).unref();
  };
  scheduleCheck(intervalMs);
}

function collectedMs(collections: readonly PerformanceEntry[], startMs: number, endMs: number): number {
  return collections.reduce((sum, { startTime, duration }) => {
    const shared = Math.min(startTime + duration, endMs) - Math.max(startTime, startMs);
    return sum + Math.max(0, shared);
  }, 0);
}

export interface ThreadStall {
  readonly heldMs: number;
  readonly endMs: number;
  /** CPU time of the thread in this time. */
  readonly cpuMs: number;
  /** Long garbage collections in this time. */
  readonly gcMs: number;
  readonly work: ThreadWork;
}

/** Shorter stalls are normal on a busy thread. */
const countedMinMs = 10;
const loggedMinMs = 200;
const logIntervalMs = 10_000;
const slotMs = 10_000;
const slots = 6;

const messages = {
  "file-call": "the main thread was held up by a file-system call",
  "file-calls": "the main thread was held up by many file-system calls",
  "garbage-collection": "the main thread was held up by a garbage collection",
  "no-cpu": "the main thread was held up: it got no CPU (a busy, paused or swapping machine)",
  unknown: "the main thread was held up by unidentified work",
} as const;

/** What took more than half of the time. Named work is its own cause. */
export function causeOf({ heldMs, cpuMs, gcMs, work }: ThreadStall): string {
  const half = heldMs / 2;
  if (work.longestCallMs > half) return "file-call";
  // A collection waits for other threads too, but not for nearly all of its time.
  if (gcMs > half) return cpuMs < gcMs / 10 ? "no-cpu" : "garbage-collection";
  if (work.longestWorkMs > half) return work.work;
  if (work.callsMs > half) return "file-calls";
  return cpuMs < half ? "no-cpu" : "unknown";
}

export class StallLog {
  readonly #log: Log;
  readonly #lengths: Histogram;
  /** The longest of each ten seconds in the last minute. */
  readonly #longest = new Float64Array(slots);
  #slot = 0;
  /** The longest stall that has not been logged yet, and how many there were. */
  #worst: ThreadStall | null = null;
  #unlogged = 0;
  #loggedMs = Number.NEGATIVE_INFINITY;

  constructor(options: { log: Log; metrics: Metrics; nowMs: () => number }) {
    const { log, metrics, nowMs } = options;
    this.#log = log;
    this.#lengths = metrics.histogram(
      "ottla_main_thread_held_ms",
      "Stalls of the main thread of 10 ms or more, ms",
      [20, 50, 100, 200, 500, 1_000, 2_000, 5_000, 10_000],
      ["cause"],
    );
    const help = "Longest stall of the main thread in the last minute, ms";
    metrics.observed("ottla_main_thread_held_max_ms", help, [], () => {
      this.advance(nowMs());
      return [{ labels: {}, value: Math.round(Math.max(...this.#longest)) }];
    });
  }

  add(stall: ThreadStall): void {
    const { heldMs, endMs } = stall;
    if (heldMs < countedMinMs) return;
    this.advance(endMs);
    this.#lengths.observe(heldMs, { cause: causeOf(stall) });
    const at = this.#slot % slots;
    this.#longest[at] = Math.max(this.#longest[at]!, heldMs);
    if (heldMs < loggedMinMs) return;
    this.#unlogged++;
    if (this.#worst === null || heldMs > this.#worst.heldMs) this.#worst = stall;
    this.advance(endMs);
  }

  /** Advances the one-minute window and logs pending stalls, at most one line every ten seconds. */
  advance(nowMs: number): void {
    const slot = Math.floor(nowMs / slotMs);
    for (let gone = Math.max(this.#slot + 1, slot - slots + 1); gone <= slot; gone++)
      this.#longest[gone % slots] = 0;
    this.#slot = Math.max(this.#slot, slot);
    if (this.#worst === null || nowMs - this.#loggedMs < logIntervalMs) return;
    this.#write(this.#worst);
    this.#worst = null;
    this.#unlogged = 0;
    this.#loggedMs = nowMs;
  }

  #write(stall: ThreadStall): void {
    const { heldMs, cpuMs, gcMs, work } = stall;
    const cause = causeOf(stall);
    const round = Math.round;
    const fields = {
      heldMs: round(heldMs),
      cause,
      ...(work.longestCallMs >= 1
        ? { call: work.call, path: work.path, callMs: round(work.longestCallMs) }
        : {}),
      ...(work.calls > 0 ? { calls: work.calls, callsMs: round(work.callsMs) } : {}),
      ...(work.longestWorkMs >= 1 ? { about: work.about, workMs: round(work.longestWorkMs) } : {}),
      ...(gcMs > 0 ? { gcMs: round(gcMs) } : {}),
      cpuMs: round(cpuMs),
      ...(this.#unlogged > 1 ? { others: this.#unlogged - 1 } : {}),
    };
    const message = messages[cause as keyof typeof messages] ?? `the main thread was held up by ${cause}`;
    this.#log.warn(fields, message);
  }
}
