// test: the append-only file in which handlers record what they do. Entries have a fixed size, so that
// writing and counting them takes almost no CPU time from a rate measurement.
import { closeSync, fstatSync, openSync, readSync, writeSync } from "node:fs";

const events = ["started", "failed", "postponed", "finished"] as const;
export type LedgerEvent = (typeof events)[number];

/** Job, worker, event and time. */
const fields = 4;
const entryBytes = fields * Float64Array.BYTES_PER_ELEMENT;

/** Buffered entries reach the file within 100 ms, so they only suit workers that are never killed. */
export function ledgerWriter(path: string, worker: number, isBuffered: boolean) {
  const file = openSync(path, "a");
  const buffer = new Float64Array(fields * (isBuffered ? 4_096 : 1));
  let used = 0;
  const flush = (): void => {
    if (used > 0) writeSync(file, buffer.subarray(0, used));
    used = 0;
  };
  setInterval(flush, 100).unref();
  process.on("exit", flush);
  return (job: number, event: LedgerEvent): void => {
    buffer[used++] = job;
    buffer[used++] = worker;
    buffer[used++] = events.indexOf(event);
    buffer[used++] = Date.now();
    if (used === buffer.length) flush();
  };
}

export interface JobHistory {
  starts: number;
  firstStartMs: number;
  /** The worker of the latest start. */
  worker: number;
  lastEvent: LedgerEvent;
  /** The time of the first finish; 0 until then. */
  finishedMs: number;
}

export class LedgerReader implements Disposable {
  readonly #file: number;
  readonly #jobs: JobHistory[] = [];
  #read = 0;

  constructor(path: string) {
    this.#file = openSync(path, "a+");
  }

  /** The number of entries, without reading them. */
  get length(): number {
    return Math.floor(fstatSync(this.#file).size / entryBytes);
  }

  /** Reads the new entries, and returns the histories by job id. A job that never started has none. */
  read(): readonly (JobHistory | undefined)[] {
    const entries = new Float64Array(fields * (this.length - this.#read));
    const count = Math.floor(
      readSync(this.#file, entries, { position: this.#read * entryBytes }) / entryBytes,
    );
    this.#read += count;
    for (let at = 0; at < count * fields; at += fields) {
      const id = entries[at]!;
      const worker = entries[at + 1]!;
      const lastEvent = events[entries[at + 2]!]!;
      const ms = entries[at + 3]!;
      const job = (this.#jobs[id] ??= { starts: 0, firstStartMs: ms, worker, lastEvent, finishedMs: 0 });
      if (lastEvent === "started") {
        job.starts++;
        job.worker = worker;
      }
      // A handler that has lost its job can end after another worker has started it.
      if (worker === job.worker) job.lastEvent = lastEvent;
      if (lastEvent === "finished") job.finishedMs ||= ms;
    }
    return this.#jobs;
  }

  [Symbol.dispose](): void {
    closeSync(this.#file);
  }
}
