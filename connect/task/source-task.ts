// shell: a source task. It loads its offsets, reads its source partitions concurrently, and writes their
// records to topics. Whether it stops or fails, it stores the offsets of everything that Kafka acknowledged.
import { sleep, withTimeout } from "../../base/with-timeout.ts";
import { hasBrokerCode } from "../../client/core.ts";
import { AdminClient, ProducerClient } from "../../client/shells.ts";
import { adminOptions } from "../config/client-settings.ts";
import type { Source, SourceOffset } from "../connector.ts";
import { ConfigError } from "../errors.ts";
import { OffsetStore, type SendOffsets } from "../runtime/offset-store.ts";
import {
  mergeOffsets,
  type OwnOffsetsTopic,
  offsetsDiffer,
  ownOffsetsTopic,
  ownStore,
  withOwnOffsets,
} from "../runtime/own-offsets.ts";
import { canonicalText, type OffsetPlace, type StoredSourceOffset } from "../state/offset-table.ts";
import { connectorContext } from "./connector-context.ts";
import { ErrorPolicy } from "./error-policy.ts";
import { OutputTopics } from "./output-topics.ts";
import { PauseGate } from "./pause-gate.ts";
import { SchemaWaits } from "./schema-waits.ts";
import { SourceReader } from "./source-reader.ts";
import {
  type Offsets,
  PlainSourceWriter,
  type SourceWriter,
  sendAll,
  TransactionalSourceWriter,
} from "./source-writers.ts";
import { Stalls } from "./stalls.ts";
import type { RunningTask, TaskDeps } from "./task.ts";

/** Other tasks cannot read their offsets while the transaction of a dead task is open, so keep it short. */
const transactionTimeoutMs = 10_000;
/** Only five batches per partition can be in flight, so their size limits a task that catches up. */
const batchBytesMax = 256 * 1024;
/** Such a task keeps its buffer full, and a larger one only adds work for the garbage collector. */
const bufferBytes = 8 * 1024 * 1024;
const foreverMs = 2_147_483_647;
/** The share of the stop timeout after which a connector that ignores its signal is abandoned. */
const abandonShare = 0.8;
const closeMs = 500;
const timestampRemedy =
  "Kafka refuses a record's timestamp. If the timestamp is right, raise message.timestamp.after.max.ms or " +
  "message.timestamp.before.max.ms on the topic, and restart the task";

export class SourceTask implements RunningTask {
  readonly ended: Promise<void>;
  readonly #task: TaskDeps;
  readonly #stalls: Stalls;
  readonly #schemas: SchemaWaits;
  readonly #gate = new PauseGate();
  readonly #stopping = new AbortController();
  readonly #stopped = Promise.withResolvers<null>();
  readonly #readers = new Map<string, SourceReader>();
  readonly #producers: ProducerClient[] = [];
  #failure: Error | null = null;

  constructor(task: TaskDeps) {
    this.#task = task;
    this.#stalls = new Stalls(task);
    this.#schemas = new SchemaWaits(task, this.#stalls, this.#stopping.signal);
    this.ended = this.#run();
  }

  pause(): void {
    if (!this.#stopping.signal.aborted) this.#gate.close();
  }

  resume(): void {
    this.#gate.open();
  }

  stop(): void {
    this.#stopping.abort();
    this.#stopped.resolve(null);
  }

  readonly #fail = (error: Error): void => {
    const isOutOfBounds = [error, error.cause].some((one) => hasBrokerCode(one, "INVALID_TIMESTAMP"));
    this.#failure ??= isOutOfBounds ? new ConfigError(timestampRemedy, null, error) : error;
    this.stop();
  };

  async #run(): Promise<void> {
    const { env, connection, settings, worker } = this.#task;
    const admin = new AdminClient(env, adminOptions(settings.clients, "producer", connection));
    try {
      const producer = this.#recordProducer();
      const own = ownOffsetsTopic(settings, connection, worker);
      const loading = this.#stalls.during("waiting for the stored offsets", this.#loadOffsets(producer, own));
      const stored = await Promise.race([loading, this.#stopped.promise]);
      if (stored !== null) await this.#read(stored, admin, producer, own);
    } finally {
      this.#stalls.close();
      this.#schemas.close();
      await Promise.all([...this.#producers.map((one) => one.close({ timeoutMs: closeMs })), admin.close()]);
    }
    if (this.#failure !== null) throw this.#failure;
  }

  #recordProducer(): ProducerClient {
    const { settings, groupId, connector, task } = this.#task;
    const own = settings.isExactlyOnce
      ? { transactionTimeoutMs, transactionalId: `${groupId}-${connector}-${task}` }
      : { maxBlockMs: foreverMs };
    const given = settings.clients.producer;
    const batchBytes = Math.min(batchBytesMax, given.maxRequestBytes ?? batchBytesMax);
    return this.#producer({ batchBytes, bufferBytes, ...own, ...given });
  }

  #producer(options: TaskDeps["settings"]["clients"]["producer"]): ProducerClient {
    const { env, connection } = this.#task;
    const defaults = { deliveryTimeoutMs: foreverMs, lingerMs: 2, onEvent: this.#stalls.onProducerEvent };
    const producer = new ProducerClient(env, { ...connection, ...defaults, ...options });
    this.#producers.push(producer);
    return producer;
  }

  async #loadOffsets(
    producer: ProducerClient,
    own: OwnOffsetsTopic | null,
  ): Promise<readonly StoredSourceOffset[]> {
    const { env, settings, connector, loadOffsets, flags } = this.#task;
    // The previous task's offsets are final only once it is fenced.
    if (settings.isExactlyOnce) await producer.initTransactions();
    const [shared] = await Promise.all([loadOffsets(), flags.open(this.#fail)]);
    if (own === null) return shared;
    const read = withOwnOffsets(env, own, (topic) => topic.offsetsOf(connector), this.#stopping.signal);
    const ofOwn = await read;
    if (offsetsDiffer(shared, ofOwn)) {
      const message =
        "the offsets in the connector's own topic differ from the worker's copy, and are used. This is " +
        "normal after a crash. If offsets.storage.topic was removed for a while, records are repeated";
      env.log.warn({ topic: own.topic }, message);
    }
    return mergeOffsets(shared, ofOwn);
  }

  async #read(
    stored: readonly StoredSourceOffset[],
    admin: AdminClient,
    producer: ProducerClient,
    own: OwnOffsetsTopic | null,
  ): Promise<void> {
    const task = this.#task;
    const stalls = this.#stalls;
    const { signal } = this.#stopping;
    const byKey = new Map(stored.map((item) => [canonicalText(item.partition), item]));
    const { aliases } = (task.settings.type.connector as Source).definition;
    const partitions = task.partitions.map((partition) => {
      const names = [partition, ...(aliases?.(partition) ?? [])];
      const found = names.map((name) => byKey.get(canonicalText(name))).find((item) => item !== undefined);
      const key = canonicalText(partition);
      if (found?.isMalformed) {
        throw new Error(
          `the stored offset of ${key} is not JSON or not whole; stop the connector, then alter or reset it`,
        );
      }
      return { key, partition, found };
    });
    // Offsets stay under the key that they have, because the topic is partitioned and compacted by key.
    const storedNames = new Map(partitions.map(({ key, partition, found }) => [key, found ?? { partition }]));
    const { writer, finish } = this.#writer(storedNames, producer, own);
    const errors = new ErrorPolicy(task, stalls, signal);
    const context = connectorContext(task, signal);
    const shared = {
      task,
      admin,
      errors,
      stalls,
      schemas: this.#schemas,
      stopping: signal,
      warn: context.warn,
    };
    const topics = new OutputTopics(shared);
    const deps = { ...shared, context, writer, topics, gate: this.#gate, onError: this.#fail };
    for (const { key, partition, found } of partitions) {
      this.#readers.set(key, new SourceReader(deps, key, partition, found?.offset ?? null));
    }
    if (partitions.length === 0) stalls.set("partitions", "the connector has found nothing to read");
    task.onRunning();
    for (const reader of this.#readers.values()) reader.start();
    await this.#stopped.promise;
    const stopping = Promise.all([...this.#readers.values()].map((reader) => reader.stop()));
    this.#gate.open();
    await withTimeout(
      task.env.clock,
      task.settings.policy.stopTimeoutMs * abandonShare,
      stopping.then(finish),
    );
  }

  /** Call `finish` when the readers have ended. */
  #writer(
    partitions: ReadonlyMap<string, OffsetPlace>,
    producer: ProducerClient,
    own: OwnOffsetsTopic | null,
  ): { readonly writer: SourceWriter; readonly finish: () => Promise<void> } {
    const task = this.#task;
    const { settings, connector, connection, env } = task;
    const changesOf = (offsets: Offsets) =>
      [...offsets].map(([name, offset]) => ({ ...partitions.get(name)!, offset }));
    const shared = new OffsetStore(env, connection, task.offsetsTopic, connector);
    const store = own === null ? shared : ownStore(env, own, connector);
    const latest = new Map<string, SourceOffset>();
    // As in Kafka Connect, the worker's topic gets a copy, so that offsets.storage.topic can be removed
    // again.
    const mirror = own === null || own.topic === task.offsetsTopic ? null : this.#producer({});
    const uncopied = new Map<string, SourceOffset>();
    let copying = Promise.resolve();
    const copy = async (): Promise<void> => {
      const changes = changesOf(uncopied);
      uncopied.clear();
      if (changes.length > 0) await shared.write(changes, (all) => sendAll(mirror!, shared.topic, all));
    };
    const deps = {
      task,
      producer,
      writeOffsets: (offsets: Offsets, send: SendOffsets): Promise<void> => {
        for (const [key, offset] of offsets) latest.set(key, offset);
        return store.write(changesOf(offsets), send);
      },
      stalls: this.#stalls,
      offsetsTopic: store.topic,
      onError: this.#fail,
      onStored: (offsets: Offsets): void => {
        for (const [key, offset] of offsets) this.#readers.get(key)?.notifyStored(offset);
        if (mirror === null) return;
        for (const [key, offset] of offsets) uncopied.set(key, offset);
        copying = copying.then(copy).catch((error: Error) => {
          env.log.warn({ reason: error.message }, `could not copy offsets to ${task.offsetsTopic}`);
        });
      },
    };
    const { bootstrap } = connection;
    const isElsewhere = own === null && (settings.clients.producer.bootstrap ?? bootstrap) !== bootstrap;
    const writer = settings.isExactlyOnce
      ? new TransactionalSourceWriter(deps, this.#stopping.signal)
      : new PlainSourceWriter(deps, isElsewhere ? this.#producer({}) : producer);
    if (writer instanceof PlainSourceWriter) void this.#storePeriodically(writer);
    const splitOffsets = () => [...latest].filter(([key]) => store.isSplit(partitions.get(key)!));
    // The next task may run on a worker that knows no pieces.
    const finish = async (): Promise<void> => {
      if (splitOffsets().length > 0) {
        await writer.drain();
        this.#readers.clear();
        store.prefersWhole = shared.prefersWhole = true;
        for (const [partitionKey, offset] of splitOffsets())
          void writer.write({ partitionKey, records: [], offset });
        await writer.drain();
      }
      await withTimeout(env.clock, closeMs, copying);
    };
    return { writer, finish };
  }

  async #storePeriodically(writer: PlainSourceWriter): Promise<void> {
    const { env, settings } = this.#task;
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      await sleep(env.clock, settings.policy.commitIntervalMs, signal);
      await writer.store();
    }
  }
}
