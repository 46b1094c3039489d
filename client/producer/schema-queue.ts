// shell: records that wait for a schema id before they are partitioned, since the hash of a key includes its
// id. Later records of the same topic wait behind them, with or without a schema. All of them already have
// their share of `bufferBytes`, and wait at most `maxBlockMs` here.
import type { Clock, Timer } from "../../base/ports/clock.ts";
import { asError, ClientError } from "../errors.ts";
import type { BoundTopic } from "../schemas/bound-topics.ts";
import type { EarlyRecord } from "./early-record.ts";
import { checkRecordSize, type PendingRecord } from "./record.ts";

/** The records of one call, which need the schemas of `topic`. */
export interface EarlyRecords {
  readonly topic: BoundTopic;
  readonly records: readonly EarlyRecord[];
}

interface SchemaQueueDeps {
  readonly clock: Clock;
  readonly settings: { readonly maxBlockMs: number; readonly maxRequestBytes: number };
  accept(topic: string, records: readonly PendingRecord[]): void;
  /** Also releases their memory. */
  reject(records: readonly PendingRecord[], error: Error): void;
  /** Negative if finished records are larger than their drafts. */
  release(bytes: number): void;
}

interface Entry {
  readonly records: readonly PendingRecord[];
  readonly early: EarlyRecords | null;
  readonly untilMs: number;
  /** Why its schema ids could not be obtained. */
  error: Error | null;
}

interface TopicQueue {
  readonly name: string;
  readonly entries: Set<Entry>;
  timer: Timer | null;
  /** The callbacks may add and fail records. */
  isAdvancing: boolean;
}

export class SchemaQueue {
  readonly #deps: SchemaQueueDeps;
  readonly #queues = new Map<string, TopicQueue>();
  readonly #awaited = new WeakSet<Promise<void>>();

  constructor(deps: SchemaQueueDeps) {
    this.#deps = deps;
  }

  has(name: string): boolean {
    return this.#queues.size > 0 && this.#queues.has(name);
  }

  /**
   * The records must not share buffers with the caller. If `early` is set, they are its drafts, which still
   * lack their schema ids.
   */
  add(name: string, records: readonly PendingRecord[], early: EarlyRecords | null): void {
    const { clock, settings } = this.#deps;
    const queue = this.#queues.get(name) ?? { name, entries: new Set(), timer: null, isAdvancing: false };
    this.#queues.set(name, queue);
    queue.entries.add({ records, early, untilMs: clock.monotonicMs() + settings.maxBlockMs, error: null });
    if (queue.entries.size === 1) this.#advance(name);
  }

  failAll(error: Error): void {
    const queues = [...this.#queues.values()];
    this.#queues.clear();
    const entries = queues.flatMap((queue) => [...queue.entries]);
    for (const queue of queues) {
      queue.timer?.cancel();
      queue.entries.clear();
    }
    for (const { records } of entries) this.#deps.reject(records, error);
  }

  #advance(name: string): void {
    const queue = this.#queues.get(name);
    if (queue === undefined || queue.isAdvancing) return;
    queue.isAdvancing = true;
    queue.timer?.cancel();
    for (const entry of queue.entries) {
      if (this.#mustWait(queue, entry)) break;
      queue.entries.delete(entry);
      this.#pass(name, entry);
    }
    queue.isAdvancing = false;
    if (queue.entries.size === 0 && this.#queues.get(name) === queue) this.#queues.delete(name);
  }

  #mustWait(queue: TopicQueue, entry: Entry): boolean {
    if (entry.early === null || entry.error !== null) return false;
    const { clock, settings } = this.#deps;
    const { topic } = entry.early;
    try {
      const ready = topic.readyToEncode();
      if (ready === undefined) return false;
      this.#watch(topic, ready);
    } catch (error) {
      entry.error = asError(error);
      return false;
    }
    const leftMs = entry.untilMs - clock.monotonicMs();
    if (leftMs > 0) {
      queue.timer = clock.after(leftMs, () => this.#advance(queue.name));
      return true;
    }
    const cause = topic.problem ?? new Error("the schema registry has not responded");
    const text = `send to ${queue.name}: no schema id within ${settings.maxBlockMs} ms: ${cause.message}`;
    entry.error = new ClientError("REGISTRY_UNAVAILABLE", text, { cause });
    return false;
  }

  /** Once for each promise, so that a long outage does not pile up listeners. */
  #watch(topic: BoundTopic, ready: Promise<void>): void {
    if (this.#awaited.has(ready)) return;
    this.#awaited.add(ready);
    void ready
      .catch((error: unknown) => {
        for (const entry of this.#queues.get(topic.name)?.entries ?? [])
          if (entry.early?.topic === topic) entry.error = asError(error);
      })
      .then(() => this.#advance(topic.name));
  }

  #pass(name: string, entry: Entry): void {
    let { records, error } = entry;
    try {
      if (error === null && entry.early !== null) {
        records = entry.early.records.map((record) => record.finish());
        for (const record of records) checkRecordSize(record, this.#deps.settings.maxRequestBytes);
      }
    } catch (thrown) {
      error = asError(thrown);
    }
    if (error !== null) {
      this.#deps.reject(entry.records, error);
      return;
    }
    this.#deps.accept(name, records);
    this.#deps.release(bytesOf(entry.records) - bytesOf(records));
  }
}

function bytesOf(records: readonly PendingRecord[]): number {
  return records.reduce((sum, record) => sum + record.bytes, 0);
}
