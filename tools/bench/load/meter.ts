// Counts requests, bytes, latencies and errors while the clock runs, and measures the CPU time of
// the load process and of the servers; also calls a function at a fixed rate. Nothing counts before `begin`
// or after `end`, except the samples and the number of all records.
import { setTimeout as sleep } from "node:timers/promises";
import { errorName } from "../../../proto/errors.ts";
import { Gaps } from "../../operations/canary/outage.ts";
import { WaitHistogram } from "../measure/histogram.ts";
import { cpuSecondsOfAll, residentMiBOf } from "../measure/machine.ts";
import type { LoadLink, LoadResult, LoadSample } from "./load-spec.ts";

export class Meter {
  readonly #serverPids: readonly number[];
  readonly #errors: Record<string, number> = {};
  readonly #retries: Record<string, number> = {};
  readonly #gaps = new Gaps(performance.now());
  readonly #gapsOf = new Map<number, Gaps>();
  readonly #waits = new WaitHistogram();
  #requests = 0;
  #records = 0;
  #bytes = 0;
  #recordsInAll = 0;
  /** Counts since the last sample. */
  #sample = { records: 0, bytes: 0, sinceMs: performance.now() };
  #beganMs = 0;
  #cpuAtBegin = process.cpuUsage();
  #serverCpuAtBegin = 0;
  #result: Omit<LoadResult, "recordsInAll"> | null = null;
  #measuring = false;
  #isOver = false;

  constructor(serverPids: readonly number[]) {
    this.#serverPids = serverPids;
  }

  begin(): void {
    this.#measuring = true;
    this.#cpuAtBegin = process.cpuUsage();
    this.#serverCpuAtBegin = cpuSecondsOfAll(this.#serverPids);
    this.#beganMs = performance.now();
    for (const gaps of [this.#gaps, ...this.#gapsOf.values()]) gaps.begin();
    this.takeSample();
  }

  /** Lets the load run for its warm-up, and then measures it. */
  async measure({ warmupMs, measureMs }: { warmupMs: number; measureMs: number }): Promise<void> {
    await sleep(warmupMs);
    this.begin();
    await sleep(measureMs);
    this.end();
  }

  /** True once the measurement has ended or was aborted. The load then sends no further requests. */
  get isOver(): boolean {
    return this.#isOver;
  }

  get isMeasuring(): boolean {
    return this.#measuring;
  }

  completed(waitMs: number, bytes: number, records = 1): void {
    this.counted(bytes, records);
    this.#gaps.acknowledge(performance.now());
    if (this.#measuring) this.#waits.add(waitMs);
  }

  /** Records the partition of a successful response, to find the longest silence of a single partition. */
  completedFor(partition: number): void {
    const now = performance.now();
    const gaps = this.#gapsOf.get(partition);
    if (gaps === undefined) this.#gapsOf.set(partition, new Gaps(now));
    else gaps.acknowledge(now);
  }

  /** Counts a request that has no response (acks=0). */
  counted(bytes: number, records: number): void {
    this.#recordsInAll += records;
    this.#sample.records += records;
    this.#sample.bytes += bytes;
    if (!this.#measuring) return;
    this.#requests++;
    this.#records += records;
    this.#bytes += bytes;
  }

  takeSample(): LoadSample {
    const { records, bytes, sinceMs } = this.#sample;
    const now = performance.now();
    this.#sample = { records: 0, bytes: 0, sinceMs: now };
    return { seconds: (now - sinceMs) / 1_000, records, bytes };
  }

  /** Errors before `begin` are ignored, because some brokers may not know a new topic yet. */
  refused(errorCode: number): void {
    if (this.#measuring) this.failed(errorName(errorCode));
  }

  /**
   * Counts a request that is sent again. This is no error, and it also counts while the clock does not run,
   * because the record may be in the topic twice.
   */
  retried(reason: string): void {
    this.#retries[reason] = (this.#retries[reason] ?? 0) + 1;
  }

  failed(reason: string): void {
    this.#errors[reason] = (this.#errors[reason] ?? 0) + 1;
  }

  /** Fails the load and stops it. Has no effect once it is over. */
  abort(reason: string): void {
    if (!this.#isOver) this.failed(reason);
    this.#isOver = true;
  }

  end(): void {
    const seconds = (performance.now() - this.#beganMs) / 1_000;
    const cpu = process.cpuUsage(this.#cpuAtBegin);
    this.#measuring = false;
    this.#isOver = true;
    // A silence that still lasts counts up to now.
    const now = performance.now();
    for (const gaps of [this.#gaps, ...this.#gapsOf.values()]) gaps.acknowledge(now);
    const known = this.#serverPids.length > 0;
    // Read before the histogram is encoded, which takes a moment that is not part of the measured time.
    const serverCpuSeconds = known ? cpuSecondsOfAll(this.#serverPids) - this.#serverCpuAtBegin : null;
    this.#result = {
      seconds,
      requests: this.#requests,
      records: this.#records,
      bytes: this.#bytes,
      waits: this.#waits.summary(),
      waitCounts: this.#waits.counts(),
      errors: this.#errors,
      retries: this.#retries,
      longestSilenceMs: this.#gaps.longestMs,
      partitionSilenceMs: Math.max(0, ...[...this.#gapsOf.values()].map(({ longestMs }) => longestMs)),
      loadCpuSeconds: (cpu.user + cpu.system) / 1e6,
      serverCpuSeconds,
      serverMiB: this.#serverPids.map(residentMiBOf),
    };
  }

  result(): LoadResult {
    if (this.#result === null) throw new Error("the load ended before its clock did");
    return { ...this.#result, recordsInAll: this.#recordsInAll };
  }
}

/** Requests that may be in flight at a fixed rate. With more of them the system is too slow for that rate. */
export const inFlightMax = 50_000;

/** Calls `run` at a fixed rate until `isOver`, with the number of the call and the time when it was due. */
export async function atRate(
  perSecond: number,
  state: { readonly isOver: boolean },
  run: (n: number, dueMs: number) => void,
): Promise<void> {
  const perMs = perSecond / 1_000;
  const beganMs = performance.now();
  for (let n = 0; !state.isOver; await sleep(1)) {
    const due = (performance.now() - beganMs) * perMs;
    for (; n < due && !state.isOver; n++) run(n, beganMs + n / perMs);
  }
}

const sampleMs = 500;

/** Reports samples to the parent process. Returns a function that ends this. */
export function sendSamples(meter: Meter, link: LoadLink): () => void {
  const send = (): void =>
    link.send({ event: "sample", isMeasuring: meter.isMeasuring, sample: meter.takeSample() });
  const timer = setInterval(send, sampleMs);
  return () => clearInterval(timer);
}
