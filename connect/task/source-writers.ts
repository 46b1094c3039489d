// shell: writes the records of a source and then their offsets, or both in one transaction.
import { asError, hasBrokerCode } from "../../client/core.ts";
import { type ProducerClient, WakeSignal } from "../../client/shells.ts";
import type { SourceOffset } from "../connector.ts";
import type { SendOffsets } from "../runtime/offset-store.ts";
import type { SourceOffsetRecord } from "../state/offset-table.ts";
import { isTooLarge } from "./dead-letter-writer.ts";
import type { ConvertedRecord } from "./record-path.ts";
import { SourceOffsets } from "./source-offsets.ts";
import { type Stalls, stallDelayMs } from "./stalls.ts";
import type { TaskDeps } from "./task.ts";

/** The source is blocked while more records than this wait for a transaction. */
const waitingMax = 20_000;
const unacknowledged = "waiting for Kafka to acknowledge records";

/** Records of one source partition, and the last offset among them. */
export interface Chunk {
  /** The canonical JSON of the source partition. */
  readonly partitionKey: string;
  readonly records: readonly ConvertedRecord[];
  readonly offset: SourceOffset | null;
}

/** Neither method throws or rejects. A failure goes to `onError`, and later chunks are discarded. */
export interface SourceWriter {
  /** Returns null if there is room for more, or else a promise that resolves when there is. */
  write(chunk: Chunk): Promise<void> | null;
  /** Resolves when the chunks so far have been written or have failed, and their offsets are stored. */
  drain(): Promise<void>;
}

/** Offsets by source partition. */
export type Offsets = ReadonlyMap<string, SourceOffset>;

export interface WriterDeps {
  readonly task: TaskDeps;
  readonly stalls: Stalls;
  readonly producer: ProducerClient;
  readonly offsetsTopic: string;
  readonly writeOffsets: (offsets: Offsets, send: SendOffsets) => Promise<void>;
  readonly onStored: (offsets: Offsets) => void;
  readonly onError: (error: Error) => void;
}

function byTopic(records: readonly ConvertedRecord[]): ReadonlyMap<string, readonly ConvertedRecord[]> {
  const first = records[0]?.topic;
  if (first !== undefined && records.every(({ topic }) => topic === first))
    return new Map([[first, records]]);
  return Map.groupBy(records, ({ topic }) => topic);
}

export function sendAll(
  producer: ProducerClient,
  topic: string,
  records: readonly SourceOffsetRecord[],
): Promise<void> {
  return new Promise((resolve, reject) => {
    producer
      .enqueueAll(topic, records, (error) => (error === null ? resolve() : reject(error)))
      ?.catch(reject);
  });
}

function storeRemedy(topic: string, error: unknown): string {
  if (hasBrokerCode(error, "TOPIC_AUTHORIZATION_FAILED"))
    return `Allow the connector's producer to write ${topic}`;
  if (!isTooLarge(error)) return `Check that ${topic} exists and accepts records`;
  return `Raise max.message.bytes of ${topic}, and the connector's producer.override.max.request.size`;
}

/** At least once: offsets are stored after their records, so a crash can repeat the last ones. */
export class PlainSourceWriter implements SourceWriter {
  readonly #deps: WriterDeps;
  readonly #offsetsProducer: ProducerClient;
  readonly #offsets = new SourceOffsets<SourceOffset>();
  /** The source partitions that have had a chunk. */
  readonly #begun = new Set<string>();
  #storing: Promise<void> = Promise.resolve();
  #inFlight = 0;
  #hasFailed = false;

  constructor(deps: WriterDeps, offsetsProducer: ProducerClient) {
    this.#deps = deps;
    this.#offsetsProducer = offsetsProducer;
  }

  write({ partitionKey, records, offset }: Chunk): Promise<void> | null {
    if (this.#hasFailed) return null;
    const { task, producer, stalls } = this.#deps;
    const submission = this.#offsets.submit(partitionKey, offset);
    const groups = byTopic(records);
    let left = groups.size;
    if (left === 0) this.#offsets.written(submission);
    const isFirst = !this.#begun.has(partitionKey);
    this.#begun.add(partitionKey);
    // A source that says where it begins must begin there again after a crash, not wherever it would by then.
    if (isFirst && left === 0) return this.store();
    const waiting: Promise<void>[] = [];
    try {
      for (const [topic, group] of groups) {
        const accepted = producer.enqueueAll(topic, group, (error) => {
          stalls.set(unacknowledged, null);
          if (--this.#inFlight > 0) stalls.set(unacknowledged, unacknowledged, stallDelayMs);
          if (error !== null) return this.#fail(error);
          task.metrics.recordsWritten += group.length;
          task.metrics.lastProgressMs = task.env.clock.wallMs();
          if (--left === 0) this.#offsets.written(submission);
        });
        this.#inFlight++;
        stalls.set(unacknowledged, unacknowledged, stallDelayMs);
        if (accepted !== undefined) waiting.push(accepted);
      }
    } catch (error) {
      this.#fail(error);
    }
    return waiting.length === 0 ? null : Promise.all(waiting).then(() => {}, this.#fail);
  }

  /** Bad records never get here, so no refusal is tolerated: it may have hit good records too. */
  readonly #fail = (error: unknown): void => {
    this.#hasFailed = true;
    this.#deps.task.metrics.errors++;
    this.#deps.onError(asError(error));
  };

  /** Stores the offsets of the records that have been acknowledged. Never rejects. */
  store(): Promise<void> {
    this.#storing = this.#storing.then(() => this.#store());
    return this.#storing;
  }

  async #store(): Promise<void> {
    const { task, stalls, offsetsTopic, writeOffsets, onStored } = this.#deps;
    const offsets = this.#offsets.take();
    if (offsets.size === 0) return;
    try {
      const sent = writeOffsets(offsets, (records) => sendAll(this.#offsetsProducer, offsetsTopic, records));
      await stalls.during(`waiting for Kafka to store offsets in ${offsetsTopic}`, sent);
    } catch (error) {
      const reason = asError(error).message;
      task.metrics.commitFailures++;
      this.#offsets.putBack(offsets);
      const harm = "Until then, a restart repeats records, and the source cannot release what it has sent";
      stalls.set(
        "offsets",
        `could not store offsets, retrying: ${reason}. ${storeRemedy(offsetsTopic, error)}. ${harm}`,
      );
      task.env.log.warn({ reason }, "could not store offsets");
      return;
    }
    stalls.set("offsets", null);
    task.metrics.commits++;
    onStored(offsets);
  }

  async drain(): Promise<void> {
    // A partition that is stuck must not keep the offsets of the others from being stored.
    void this.store();
    await this.#deps.producer.flush();
    await this.store();
  }
}

/** Exactly once: records and their offsets become visible together. */
export class TransactionalSourceWriter implements SourceWriter {
  readonly #deps: WriterDeps;
  readonly #stopping: AbortSignal;
  readonly #wake = new WakeSignal();
  #queue: Chunk[] = [];
  #queuedRecords = 0;
  /**
   * These resolve when the queued chunks, and those of the open transaction, are committed or have failed.
   */
  #queued = Promise.withResolvers<void>();
  #open: Promise<void> | null = null;
  #isWorking = false;
  #hasFailed = false;

  constructor(deps: WriterDeps, stopping: AbortSignal) {
    this.#deps = deps;
    this.#stopping = stopping;
    stopping.addEventListener("abort", () => this.#wake.wake());
  }

  write(chunk: Chunk): Promise<void> | null {
    if (this.#hasFailed) return null;
    this.#queue.push(chunk);
    this.#queuedRecords += chunk.records.length;
    if (!this.#isWorking) void this.#work();
    if (this.#queuedRecords <= waitingMax) return null;
    this.#wake.wake();
    return this.#open ?? this.#queued.promise;
  }

  async #work(): Promise<void> {
    const { task, stalls, onError } = this.#deps;
    this.#isWorking = true;
    while (this.#queue.length > 0) {
      const chunks = this.#queue.splice(0);
      const done = this.#queued;
      this.#queuedRecords = 0;
      this.#queued = Promise.withResolvers();
      this.#open = done.promise;
      try {
        await stalls.during("waiting for Kafka to commit a transaction", this.#commit(chunks));
      } catch (error) {
        this.#hasFailed = true;
        this.#queue = [];
        this.#queued.resolve();
        onError(asError(error));
      }
      this.#open = null;
      done.resolve();
      if (this.#hasFailed) return;
      // The timer would outlive the task.
      if (this.#stopping.aborted) continue;
      await this.#wake.waitAtMost(task.env.clock, task.settings.transactionIntervalMs);
    }
    this.#isWorking = false;
  }

  async #commit(chunks: readonly Chunk[]): Promise<void> {
    const { task, producer, offsetsTopic, writeOffsets, onStored } = this.#deps;
    const records = chunks.flatMap((chunk) => chunk.records);
    const offsets = new Map(
      chunks.flatMap(({ partitionKey, offset }) => (offset === null ? [] : [[partitionKey, offset]])),
    );
    await producer.transaction(async (transaction) => {
      for (const [topic, group] of byTopic(records)) await transaction.enqueueAll(topic, group);
      if (offsets.size === 0) return;
      await writeOffsets(offsets, (all) => transaction.enqueueAll(offsetsTopic, all)).catch(
        (cause: unknown) => {
          throw isTooLarge(cause)
            ? new Error(`could not store offsets. ${storeRemedy(offsetsTopic, cause)}`, { cause })
            : cause;
        },
      );
    });
    task.metrics.recordsWritten += records.length;
    task.metrics.commits++;
    if (records.length > 0) task.metrics.lastProgressMs = task.env.clock.wallMs();
    onStored(offsets);
  }

  async drain(): Promise<void> {
    this.#wake.wake();
    await (this.#queue.length > 0 ? this.#queued.promise : this.#open);
  }
}
