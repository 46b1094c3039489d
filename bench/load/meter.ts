// adapter: counts requests, bytes, latencies and errors while the clock runs, and measures the CPU time of
// the load process and of the servers; also calls a function at a fixed rate. Nothing counts before `begin`
// or after `end`, except the samples and the number of all records.
import { setTimeout as sleep } from "node:timers/promises";
import { errorName } from "../../proto/errors.ts";
import { WaitHistogram } from "../measure/histogram.ts";
import { cpuSecondsOfAll, residentMiBOf } from "../measure/machine.ts";
import { Gaps } from "../measure/waits.ts";
import type { LoadLink, LoadResult, LoadSample } from "./load-spec.ts";

export class Meter {
  readonly #serverPids: readonly number[];
  readonly #errors: Record<string, number> = {};
  readonly #retries: Record<string, number> = {};
  readonly #answers = new Gaps(performance.now());
  readonly #answersOf = new Map<number, Gaps>();
  #waits = new WaitHistogram();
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

  constructor(serverPids: readonly number[]) {
    this.#serverPids = serverPids;
  }

  begin(): void {
    this.#measuring = true;
    this.#cpuAtBegin = process.cpuUsage();
    this.#serverCpuAtBegin = cpuSecondsOfAll(this.#serverPids);
    this.#beganMs = performance.now();
    for (const gaps of [this.#answers, ...this.#answersOf.values()]) gaps.begin();
    this.takeSample();
  }

  get isMeasuring(): boolean {
    return this.#measuring;
  }

  answered(waitMs: number, bytes: number, records = 1): void {
    this.counted(bytes, records);
    this.#answers.acknowledge(performance.now());
    if (this.#measuring) this.#waits.add(waitMs);
  }

  /** Records the partition of a successful response, to find the longest silence of a single partition. */
  answeredFor(partition: number): void {
    const now = performance.now();
    const gaps = this.#answersOf.get(partition);
    if (gaps === undefined) this.#answersOf.set(partition, new Gaps(now));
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

  end(): void {
    const seconds = (performance.now() - this.#beganMs) / 1_000;
    const cpu = process.cpuUsage(this.#cpuAtBegin);
    this.#measuring = false;
    // A silence that still lasts counts up to now.
    const now = performance.now();
    for (const gaps of [this.#answers, ...this.#answersOf.values()]) gaps.acknowledge(now);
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
      longestSilenceMs: this.#answers.longestMs,
      partitionSilenceMs: Math.max(0, ...[...this.#answersOf.values()].map(({ longestMs }) => longestMs)),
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

export async function atRate(options: {
  perSecond: number;
  isStopped: () => boolean;
  /** Called with the number of the call, from 0, and the time when it was due (`performance.now()`). */
  run: (n: number, dueMs: number) => void;
  /** Called after each group of calls. */
  check: () => void;
}): Promise<void> {
  const { perSecond, isStopped, run, check } = options;
  const perMs = perSecond / 1_000;
  const beganMs = performance.now();
  for (let n = 0; !isStopped(); ) {
    for (const due = (performance.now() - beganMs) * perMs; n < due; n++) run(n, beganMs + n / perMs);
    check();
    await sleep(1);
  }
}

const sampleMs = 500;

/** Reports samples to the parent process. Returns a function that ends this. */
export function sendSamples(meter: Meter, link: LoadLink): () => void {
  const send = (): void =>
    link.tell({ news: "sample", isMeasuring: meter.isMeasuring, sample: meter.takeSample() });
  const timer = setInterval(send, sampleMs);
  return () => clearInterval(timer);
}
