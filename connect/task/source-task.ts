// shell: a task of a source. It reads the parts that it was given, at the same time and each from its offset,
// and writes their records to topics.
import { Backoff } from "../../base/backoff.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { AdminClient } from "../../client/admin/admin.ts";
import { asError } from "../../client/errors.ts";
import { ProducerClient } from "../../client/producer/producer.ts";
import type { ProducerOptions } from "../../client/producer/producer-options.ts";
import { WakeSignal } from "../../client/wake-signal.ts";
import type { ConnectorContext, Source, SourceOffset, SourcePartition, SourceRecord } from "../connector.ts";
import { DataError, fullMessage, isPassing } from "../errors.ts";
import { canonicalText } from "../state/offset-table.ts";
import { connectorContext } from "./connector-context.ts";
import { PauseGate } from "./pause-gate.ts";
import { type ConvertedRecord, RecordPath } from "./record-path.ts";
import {
  PlainSourceWriter,
  type SourceWriter,
  TransactionalSourceWriter,
  type WriterParts,
} from "./source-writers.ts";
import { StageError } from "./stage-error.ts";
import type { RunningTask, TaskParts } from "./task.ts";

/** Records that are sent together, at most; then other work of the thread gets its turn. */
const chunkMax = 1_000;
/** Other tasks cannot read their offsets while a transaction of one that has died is open. */
const transactionTimeoutMs = 10_000;
/** Time between two stores of offsets. After a crash, so much can come again. */
const storeMs = 500;
/** A source that does not react to the end of its task is left after so long. */
const endMs = 4_000;

export class SourceTask implements RunningTask {
  readonly ended: Promise<void>;
  readonly #parts: TaskParts;
  readonly #gate = new PauseGate();
  readonly #stopping = new AbortController();
  #failure: Error | null = null;

  constructor(parts: TaskParts) {
    this.#parts = parts;
    this.ended = this.#run();
  }

  pause(): void {
    this.#gate.close();
  }

  resume(): void {
    this.#gate.open();
  }

  stop(): void {
    this.#stopping.abort();
    this.#gate.open();
  }

  readonly #fail = (error: Error): void => {
    this.#failure ??= error;
    this.stop();
  };

  async #run(): Promise<void> {
    const { env, bootstrap, settings, partitions, groupId, connector, task } = this.#parts;
    const options = settings.clients.producer;
    const plain = { bootstrap, deliveryTimeoutMs: 2_147_483_647, lingerMs: 2, ...options } as ProducerOptions;
    const transactionalId = `${groupId}-${connector}-${task}`;
    const producer = new ProducerClient(
      env,
      settings.isExactlyOnce ? { transactionTimeoutMs, ...plain, transactionalId } : plain,
    );
    const admin = new AdminClient(env, { bootstrap });
    try {
      // The task before is fenced first: only then are its last offsets known.
      if (settings.isExactlyOnce) await producer.initTransactions();
      const stored = await this.#parts.loadOffsets();
      const byPart = new Map(stored.map((item) => [canonicalText(item.partition), item]));
      const named = new Map(
        partitions.map((partition): [string, SourcePartition] => {
          const part = canonicalText(partition);
          return [part, byPart.get(part)?.partition ?? partition];
        }),
      );
      const listeners = new Map<string, (offset: SourceOffset) => void>();
      const writerParts = {
        task: this.#parts,
        admin,
        producer,
        partitions: named,
        listeners,
        onError: this.#fail,
      };
      const writer = this.#writerFor(writerParts);
      const parts = [...named].map(
        ([part, partition]) =>
          new SourcePart({
            task: this.#parts,
            writer: writer.writer,
            gate: this.#gate,
            signal: this.#stopping.signal,
            part,
            partition,
            offset: byPart.get(part)?.offset ?? null,
            onStored: (listener) => void listeners.set(part, listener),
            onError: this.#fail,
          }),
      );
      this.#parts.onRunning();
      const reading = Promise.all(parts.map((part) => part.run().catch(this.#fail)));
      await this.#untilEnded(reading);
      for (const part of parts) part.flush();
      if (this.#failure === null) await withTimeout(env.clock, endMs, writer.writer.finish());
      writer.end();
    } finally {
      await Promise.all([producer.close({ timeoutMs: this.#failure === null ? endMs : 500 }), admin.close()]);
    }
    if (this.#failure !== null) throw this.#failure;
  }

  #writerFor(parts: WriterParts): { readonly writer: SourceWriter; readonly end: () => void } {
    if (this.#parts.settings.isExactlyOnce) {
      return { writer: new TransactionalSourceWriter(parts), end: () => {} };
    }
    const { clock } = this.#parts.env;
    const writer = new PlainSourceWriter(parts);
    const store = (): void => {
      timer = clock.after(storeMs, store);
      void writer.store();
    };
    let timer = clock.after(storeMs, store);
    return { writer, end: () => timer.cancel() };
  }

  /** Resolves when all parts have ended, or a while after the task was stopped. */
  async #untilEnded(reading: Promise<unknown>): Promise<void> {
    const { signal } = this.#stopping;
    const { promise, resolve } = Promise.withResolvers<void>();
    const giveUp = (): void => void this.#parts.env.clock.after(endMs, resolve);
    if (signal.aborted) giveUp();
    else signal.addEventListener("abort", giveUp, { once: true });
    await Promise.race([reading, promise]);
  }
}

interface PartParts {
  readonly task: TaskParts;
  readonly writer: SourceWriter;
  readonly gate: PauseGate;
  readonly signal: AbortSignal;
  /** Its name in chunks. */
  readonly part: string;
  readonly partition: SourcePartition;
  readonly offset: SourceOffset | null;
  readonly onStored: (listener: (offset: SourceOffset) => void) => void;
  /** Its records cannot be written. This ends the task, even while the source waits for news. */
  readonly onError: (error: Error) => void;
}

/** One part of the source, such as a table or a file. */
class SourcePart {
  readonly #parts: PartParts;
  readonly #path: RecordPath;
  readonly #context: ConnectorContext;
  readonly #backoff: Backoff;
  readonly #wake = new WakeSignal();
  #offset: SourceOffset | null;
  #records: ConvertedRecord[] = [];
  /** Of the records that wait here; null: they have none. */
  #newOffset: SourceOffset | null = null;
  #blocked: Promise<void> | null = null;
  #isScheduled = false;
  #hasRead = false;

  constructor(parts: PartParts) {
    const { settings, steps, env } = parts.task;
    this.#parts = parts;
    this.#offset = parts.offset;
    this.#context = connectorContext(parts.task, parts.signal);
    this.#path = new RecordPath(steps, settings.topic);
    this.#backoff = new Backoff({ baseMs: 250, maxMs: 30_000 }, env.random);
    parts.signal.addEventListener("abort", () => this.#wake.wake(), { once: true });
  }

  async run(): Promise<void> {
    const { task, signal, gate } = this.#parts;
    const { clock, log } = task.env;
    while (!signal.aborted) {
      await gate.passed();
      if (signal.aborted) return;
      let pauseMs = task.settings.pollIntervalMs;
      try {
        await this.#read();
        task.metrics.trouble = null;
        this.#backoff.reset();
      } catch (error) {
        if (signal.aborted) return;
        if (!isPassing(error)) throw error;
        // It has given records since the last failure.
        if (this.#hasRead) this.#backoff.reset();
        this.#hasRead = false;
        pauseMs = this.#backoff.nextMs();
        task.metrics.retries++;
        task.metrics.trouble = fullMessage(error);
        log.warn(
          { reason: fullMessage(error), againInMs: Math.round(pauseMs) },
          "the source failed and is read again",
        );
      }
      this.flush();
      if (!signal.aborted) await this.#wake.waitAtMost(clock, pauseMs);
    }
  }

  /** Until the source has nothing more for now. */
  async #read(): Promise<void> {
    const { task, partition, signal, gate } = this.#parts;
    const { definition } = task.settings.type.connector as Source;
    const context = {
      ...this.#context,
      options: task.settings.options,
      offset: this.#offset ?? definition.start ?? {},
      partition,
      onStored: this.#parts.onStored,
      reject: (reason: string) => {
        if (!task.settings.toleratesErrors) throw new DataError(reason);
        task.metrics.skipped++;
      },
    };
    const startMs = task.env.clock.monotonicMs();
    for await (const item of definition.read(context)) {
      const records = Array.isArray(item) ? item : [item];
      for (const record of records as SourceRecord<SourceOffset>[]) this.#take(record);
      if (signal.aborted) break;
      if (this.#records.length >= chunkMax || this.#blocked !== null) await this.#makeRoom();
      if (gate.isClosed) await gate.passed();
    }
    const tookMs = task.env.clock.monotonicMs() - startMs;
    task.metrics.calls++;
    task.metrics.callMs += tookMs;
    task.metrics.callMaxMs = Math.max(task.metrics.callMaxMs, tookMs);
  }

  #take(record: SourceRecord<SourceOffset>): void {
    const { task } = this.#parts;
    this.#hasRead = true;
    if (record.offset !== undefined) {
      this.#offset = record.offset;
      this.#newOffset = record.offset;
    }
    if (record.value !== undefined || record.key !== undefined) {
      task.metrics.recordsRead++;
      const written = this.#written(record);
      if (written !== null) this.#records.push(written);
    }
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    task.env.clock.endOfTurn(() => {
      this.#isScheduled = false;
      this.flush();
    });
  }

  #written(record: SourceRecord<SourceOffset>): ConvertedRecord | null {
    const { metrics, settings, env } = this.#parts.task;
    try {
      return this.#path.toTopic(record);
    } catch (error) {
      metrics.errors++;
      metrics.lastErrorMs = env.clock.wallMs();
      if (!(error instanceof StageError) || !settings.toleratesErrors) throw error;
      metrics.skipped++;
      if (settings.logsErrors) env.log.warn({ reason: error.message }, "a record failed and is skipped");
      return null;
    }
  }

  /** Hands the records that wait here to the writer. */
  flush(): void {
    if (this.#blocked !== null || (this.#records.length === 0 && this.#newOffset === null)) return;
    const chunk = { part: this.#parts.part, records: this.#records, offset: this.#newOffset };
    this.#records = [];
    this.#newOffset = null;
    let waiting: Promise<void> | null;
    try {
      waiting = this.#parts.writer.write(chunk);
    } catch (error) {
      this.#parts.onError(asError(error));
      return;
    }
    this.#blocked =
      waiting?.then(
        () => {
          this.#blocked = null;
          this.flush();
        },
        (error: unknown) => {
          this.#blocked = null;
          this.#parts.onError(asError(error));
        },
      ) ?? null;
  }

  async #makeRoom(): Promise<void> {
    this.flush();
    while (this.#blocked !== null && !this.#parts.signal.aborted) await this.#blocked;
    await new Promise<void>((resolve) => this.#parts.task.env.clock.endOfTurn(resolve));
  }
}
