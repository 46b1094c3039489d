// shell: writes the records of a source to topics, and then its offsets; or both in one transaction.
import { sleep } from "../../base/with-timeout.ts";
import type { AdminClient } from "../../client/admin/admin.ts";
import { asError, hasClientCode } from "../../client/errors.ts";
import type { ProducerClient } from "../../client/producer/producer.ts";
import type { SourceOffset, SourcePartition } from "../connector.ts";
import { offsetRecord } from "../state/offset-table.ts";
import type { ConvertedRecord } from "./record-path.ts";
import { SourceOffsets, type Submission } from "./source-offsets.ts";
import type { TaskParts } from "./task.ts";
import { TopicCreator } from "./topic-creator.ts";

/** More records that wait for a transaction hold up the source. */
const waitingMax = 20_000;

/** Records of one part of a source, and the offset after them. */
export interface Chunk {
  readonly part: string;
  readonly records: readonly ConvertedRecord[];
  /** Null: the records have none. */
  readonly offset: SourceOffset | null;
}

export interface SourceWriter {
  /** Null: there is room for more. */
  write(chunk: Chunk): Promise<void> | null;
  /** Resolves when all records and offsets are stored. */
  finish(): Promise<void>;
}

export interface WriterParts {
  readonly task: TaskParts;
  readonly admin: AdminClient;
  readonly producer: ProducerClient;
  /** Parts of the source by the names that chunks use. */
  readonly partitions: ReadonlyMap<string, SourcePartition>;
  /** By part: called when an offset is stored. */
  readonly listeners: ReadonlyMap<string, (offset: SourceOffset) => void>;
  readonly onError: (error: Error) => void;
}

type OffsetRecords = { readonly key: string; readonly value: string | null }[];

function offsetRecords(
  { task, partitions }: WriterParts,
  offsets: ReadonlyMap<string, SourceOffset>,
): OffsetRecords {
  return [...offsets].map(([part, offset]) => offsetRecord(task.connector, partitions.get(part)!, offset));
}

function notifySource({ listeners }: WriterParts, offsets: ReadonlyMap<string, SourceOffset>): void {
  for (const [part, offset] of offsets) listeners.get(part)?.(offset);
}

function byTopic(records: readonly ConvertedRecord[]): ReadonlyMap<string, readonly ConvertedRecord[]> {
  const first = records[0]!.topic;
  if (records.every(({ topic }) => topic === first)) return new Map([[first, records]]);
  return Map.groupBy(records, ({ topic }) => topic);
}

/** Offsets follow the records, so after a crash the last records can come again. */
export class PlainSourceWriter implements SourceWriter {
  readonly #parts: WriterParts;
  readonly #creator: TopicCreator;
  readonly #offsets = new SourceOffsets<SourceOffset>();
  #storing: Promise<void> = Promise.resolve();

  constructor(parts: WriterParts) {
    const { settings, onTopic } = parts.task;
    this.#parts = parts;
    this.#creator = new TopicCreator(parts.admin, settings.creationOf, onTopic);
  }

  write({ part, records, offset }: Chunk): Promise<void> | null {
    const submission = this.#offsets.submit(part, offset);
    if (records.length === 0) {
      this.#offsets.written(submission);
      return null;
    }
    const groups = byTopic(records);
    const missing = [...groups.keys()]
      .map((topic) => this.#creator.ready(topic))
      .filter((item) => item !== null);
    if (missing.length > 0) {
      return Promise.all(missing).then(async () => {
        await this.#enqueue(groups, submission);
      });
    }
    return this.#enqueue(groups, submission);
  }

  #enqueue(
    groups: ReadonlyMap<string, readonly ConvertedRecord[]>,
    submission: Submission<SourceOffset>,
  ): Promise<void> | null {
    const { task, producer } = this.#parts;
    let left = groups.size;
    const done = (count: number, error: Error | null): void => {
      if (error === null) task.metrics.recordsWritten += count;
      else if (!this.#isTolerated(error)) return;
      left--;
      if (left === 0) this.#offsets.written(submission);
    };
    let waiting: Promise<void> | null = null;
    for (const [topic, records] of groups) {
      const accepted = producer.enqueueAll(topic, records, (error) => done(records.length, error));
      if (accepted !== undefined)
        waiting = waiting === null ? accepted : Promise.all([waiting, accepted]).then();
    }
    return waiting;
  }

  #isTolerated(error: Error): boolean {
    const { task, onError } = this.#parts;
    task.metrics.errors++;
    const passes = "retriable" in error && error.retriable === true;
    // A missing topic is not the fault of one record: skipping would drop all of them.
    if (!task.settings.toleratesErrors || passes || hasClientCode(error, "UNKNOWN_TOPIC")) {
      onError(error);
      return false;
    }
    task.metrics.skipped++;
    task.env.log.warn({ reason: error.message }, "a record was refused and is skipped");
    return true;
  }

  /** Stores offsets whose records are written. */
  store(): Promise<void> {
    this.#storing = this.#storing.then(() => this.#store());
    return this.#storing;
  }

  async #store(): Promise<void> {
    const { task, producer } = this.#parts;
    const offsets = this.#offsets.take();
    if (offsets.size === 0) return;
    try {
      const { promise, resolve, reject } = Promise.withResolvers<void>();
      const records = offsetRecords(this.#parts, offsets);
      const accepted = producer.enqueueAll(task.offsetsTopic, records, (error) =>
        error === null ? resolve() : reject(error),
      );
      await Promise.all([promise, accepted]);
      task.metrics.commits++;
      notifySource(this.#parts, offsets);
    } catch (error) {
      task.metrics.commitFailures++;
      this.#offsets.putBack(offsets);
      task.env.log.warn({ reason: asError(error).message }, "offsets of the source could not be stored");
    }
  }

  async finish(): Promise<void> {
    await this.#parts.producer.flush();
    await this.store();
  }
}

/** Records and offsets become visible together. */
export class TransactionalSourceWriter implements SourceWriter {
  readonly #parts: WriterParts;
  readonly #creator: TopicCreator;
  #queue: Chunk[] = [];
  #waiting = 0;
  #working: Promise<void> | null = null;
  #hasFailed = false;
  #isFinishing = false;

  constructor(parts: WriterParts) {
    const { settings, onTopic } = parts.task;
    this.#parts = parts;
    this.#creator = new TopicCreator(parts.admin, settings.creationOf, onTopic);
  }

  write(chunk: Chunk): Promise<void> | null {
    if (this.#hasFailed) return null;
    this.#queue.push(chunk);
    this.#waiting += chunk.records.length;
    this.#working ??= this.#work();
    return this.#waiting > waitingMax ? this.#working : null;
  }

  async #work(): Promise<void> {
    try {
      while (this.#queue.length > 0) {
        const chunks = this.#queue;
        this.#queue = [];
        await this.#commit(chunks);
        this.#waiting -= chunks.reduce((sum, { records }) => sum + records.length, 0);
        // So that single records do not need a transaction each.
        const { settings, env } = this.#parts.task;
        if (!this.#isFinishing) await sleep(env.clock, settings.transactionIntervalMs);
      }
    } catch (error) {
      this.#hasFailed = true;
      this.#parts.onError(asError(error));
    } finally {
      this.#working = null;
    }
  }

  async #commit(chunks: readonly Chunk[]): Promise<void> {
    const { task, producer } = this.#parts;
    const records = chunks.flatMap((chunk) => chunk.records);
    const offsets = new Map(chunks.flatMap(({ part, offset }) => (offset === null ? [] : [[part, offset]])));
    const groups = records.length === 0 ? new Map<string, readonly ConvertedRecord[]>() : byTopic(records);
    for (const topic of groups.keys()) await this.#creator.ready(topic);
    await producer.transaction(async (transaction) => {
      for (const [topic, ofTopic] of groups) await transaction.enqueueAll(topic, ofTopic);
      if (offsets.size > 0)
        await transaction.enqueueAll(task.offsetsTopic, offsetRecords(this.#parts, offsets));
    });
    task.metrics.recordsWritten += records.length;
    task.metrics.commits++;
    notifySource(this.#parts, offsets);
  }

  async finish(): Promise<void> {
    this.#isFinishing = true;
    await this.#working;
  }
}
