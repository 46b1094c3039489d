// A producer from `connect` to `disconnect`: its native producers, and the calls that are in progress. The
// native producers share the link's connections and metadata.
import type { Logger, Message, ProducerConfig, RecordMetadata } from "kafkajs";
import { withTimeout } from "../../../base/with-timeout.ts";
import type { Cluster } from "../../cluster/cluster.ts";
import type { TopicInfo } from "../../cluster/metadata-cache.ts";
import { hasClientCode } from "../../errors.ts";
import type { ClientEvent } from "../../events.ts";
import type { BatchDelivery, BatchOptions } from "../../producer/atomic-group.ts";
import { ProducerClient } from "../../producer/producer.ts";
import type { ProducerOptions } from "../../producer/producer-options.ts";
import { encodedTopic } from "../../producer/record.ts";
import { closedError } from "../../timers.ts";
import { translateError } from "../error-translation.ts";
import { KafkaJSProtocolError } from "../errors.ts";
import type { ClusterLink, KafkaContext } from "../link/cluster-link.ts";
import { RetrySchedule, retrySettings } from "../retry.ts";
import { producerError, retryBudgetMs, retryDelays } from "./failures.ts";
import { type EncodedRecord, int32Max, type Partitioner, recordsOf } from "./messages.ts";

export interface SessionDeps {
  readonly kafka: KafkaContext;
  readonly options: ProducerConfig;
  readonly link: ClusterLink;
  readonly logger: Logger;
  readonly partitioner: Partitioner;
  /** Outlasts sessions, so that a replaced producer that connects again does not fence its successor. */
  readonly last: { transactional: ProducerClient | null };
}

/** A native producer, or its transaction. */
export type Target = Pick<ProducerClient, "enqueueBatch">;

export interface Call {
  readonly messages: ReadonlyMap<string, readonly Message[]>;
  readonly options: BatchOptions;
  /** Its messages are partitioned for the second time, because their topic was deleted. */
  readonly isRepeated?: boolean;
}

/** What became of a call's messages for one topic. */
interface Outcome {
  readonly topic: TopicInfo;
  readonly records: readonly EncodedRecord[];
  readonly deliveries: readonly BatchDelivery[];
  /** Null if all were written. */
  readonly error: unknown;
}

/** In effect no limit, since retries are counted. */
const longestMs = 2_000_000_000;
/** Even without retries, a coordinator needs time to finish the previous transaction. */
const blockMinMs = 5_000;
/** How long `disconnect` waits for sends, and then for the connections. */
const drainMs = 30_000;
const closeMs = 2_000;

export class Session {
  readonly #deps: SessionDeps;
  readonly #cluster: Cluster;
  #plain: ProducerClient | null = null;
  #transactional: ProducerClient | null = null;
  /** By topic: the last call that waits for metadata. Later calls wait for it, which keeps their order. */
  readonly #waiting = new Map<string, Promise<unknown>>();
  readonly #inProgress = new Set<Promise<unknown>>();

  /** The link must be connected. */
  constructor(deps: SessionDeps) {
    this.#deps = deps;
    this.#cluster = deps.link.cluster;
  }

  /** For sends outside transactions, which kafkajs also allows with a `transactionalId`. */
  get plain(): ProducerClient {
    this.#plain ??= this.#createProducer({ idempotent: Boolean(this.#deps.options.idempotent) });
    return this.#plain;
  }

  get transactional(): ProducerClient {
    const { transactionalId, transactionTimeout } = this.#deps.options;
    if (this.#transactional !== null) return this.#transactional;
    const { last } = this.#deps;
    this.#transactional = this.#createProducer({
      transactionalId: String(transactionalId),
      transactionTimeoutMs: Math.min(Math.ceil(transactionTimeout ?? 60_000), int32Max),
    });
    if (last.transactional !== null) this.#transactional.succeed(last.transactional);
    last.transactional = this.#transactional;
    return this.#transactional;
  }

  #createProducer(own: Partial<ProducerOptions>): ProducerClient {
    const { kafka, options, link, logger } = this.#deps;
    const connection = link.clientOptions((event: ClientEvent) => {
      if (event.kind !== "batchRetried") return;
      const { message } = translateError(event.error);
      logger.error(`Failed to send messages: ${message}`, { retryCount: Math.max(0, event.attempts - 1) });
    });
    // kafkajs waits for a leader with the retries of the `Kafka` object, within those of the producer.
    const budgetMs = retryBudgetMs(kafka.config.retry) + retryBudgetMs(options.retry);
    const settings = {
      ...connection,
      requestTimeoutMs: Math.min(connection.requestTimeoutMs ?? 30_000, longestMs),
      deliveryTimeoutMs: longestMs,
      maxBlockMs: Math.ceil(Math.min(Math.max(budgetMs, blockMinMs), longestMs)),
      retryDelayMs: retryDelays(options.retry),
      maxInFlight: Math.min(Math.max(Math.ceil(options.maxInFlightRequests || 5) || 5, 1), 5),
      unknownTopicMs: 2_000,
      batchBytes: 512 * 1024,
      bufferBytes: 4 * 1024 ** 3,
      ...own,
    };
    return new ProducerClient(link.env, settings, [], Number.POSITIVE_INFINITY, this.#cluster);
  }

  /** Makes `close` wait for this work. */
  track<T>(work: Promise<T>): Promise<T> {
    const forget = (): boolean => this.#inProgress.delete(work);
    this.#inProgress.add(work);
    work.then(forget, forget);
    return work;
  }

  send(target: Target, call: Call): Promise<RecordMetadata[]> {
    // The topics may have grown during an outage, which would move keys.
    if (this.#cluster.isExpired) return this.track(this.#sendLater(target, call));
    const topics: TopicInfo[] = [];
    for (const name of call.messages.keys()) {
      const topic = this.#waiting.has(name) ? null : this.#cluster.cache.topic(name);
      if (topic === null || topic.partitions.length === 0) return this.track(this.#sendLater(target, call));
      topics.push(topic);
    }
    return this.track(this.#write(target, call, topics));
  }

  async #sendLater(target: Target, call: Call): Promise<RecordMetadata[]> {
    const names = [...call.messages.keys()];
    const earlier = names.map((name) => this.#waiting.get(name));
    const turns = new Map(names.map((name) => [name, Promise.withResolvers<void>()]));
    for (const [name, turn] of turns) this.#waiting.set(name, turn.promise);
    const endTurn = (name: string): void => {
      const turn = turns.get(name)!;
      turn.resolve();
      if (this.#waiting.get(name) === turn.promise) this.#waiting.delete(name);
    };
    // A topic that is missing must not hold up other calls to those that exist.
    const onFailure = (): void => {
      for (const [index, name] of names.entries())
        if (this.#cluster.cache.topic(name) !== null && this.#cluster.cache.failureOf(name) === null)
          void Promise.resolve(earlier[index]).then(() => endTurn(name));
    };
    try {
      const [found] = await Promise.allSettled([this.#lookUp(names, onFailure), ...earlier]);
      if (found.status === "rejected") throw found.reason;
      // Not awaited: the next call has its turn as soon as these messages are queued.
      return this.#write(target, call, found.value);
    } finally {
      for (const name of names) endTurn(name);
    }
  }

  /** Stops at `close`, after which the link would connect again. */
  async #lookUp(names: readonly string[], onFailure: () => void): Promise<TopicInfo[]> {
    const { link, options } = this.#deps;
    const schedule = new RetrySchedule(options.retry);
    while (!this.#cluster.isClosed) {
      try {
        if (this.#cluster.isExpired) await this.#cluster.refreshed();
        if (this.#cluster.isExpired) throw this.#cluster.lastProblem;
        return await link.topics(names);
      } catch (error) {
        if (this.#cluster.isClosed) break;
        if (error instanceof KafkaJSProtocolError) onFailure();
        await this.#cluster.sleeper.sleep(schedule.delayAfter(translateError(error))).catch(() => {});
      }
    }
    throw producerError(closedError(), options.retry);
  }

  /** Queues the messages before it returns. */
  async #write(target: Target, call: Call, topics: readonly TopicInfo[]): Promise<RecordMetadata[]> {
    const { partitioner, options, logger } = this.#deps;
    try {
      // A wrong message in any topic fails the call before anything is written.
      const encoded = topics.map((topic) => recordsOf(topic, call.messages.get(topic.name)!, partitioner));
      const outcomes = await Promise.all(
        topics.map((topic, index) => enqueue(target, topic, encoded[index]!, call.options)),
      );
      const results = call.options.acks === 0 ? [] : resultsOf(outcomes);
      const failed = outcomes.filter(({ error }) => error !== null);
      if (failed.length === 0) return results;
      const mayRepeat =
        target === this.#plain && !call.isRepeated && retrySettings(options.retry).retries > 0;
      const final = failed.find(({ error }) => !mayRepeat || !isTopicGone(error));
      if (final !== undefined) throw final.error;
      const messages = new Map(failed.map((one) => [one.topic.name, unwritten(one, call)]));
      const repeated = this.#sendLater(target, { messages, options: call.options, isRepeated: true });
      return repeated.then((later) => [...results, ...later]);
    } catch (thrown) {
      const error = producerError(thrown, options.retry);
      logger.error(error.message);
      throw error;
    }
  }

  /** Waits for the calls in progress. Those that take too long reject. Never rejects. */
  async close(): Promise<void> {
    await withTimeout(this.#deps.link.env.clock, drainMs, Promise.allSettled(this.#inProgress));
    await Promise.all([this.#plain, this.#transactional].map((one) => one?.close({ timeoutMs: closeMs })));
  }
}

/** Never rejects. */
function enqueue(
  target: Target,
  topic: TopicInfo,
  records: readonly EncodedRecord[],
  options: BatchOptions,
): Promise<Outcome> {
  return new Promise((resolve) => {
    const report = (error: unknown, deliveries: readonly BatchDelivery[] = []): void =>
      resolve({ topic, records, deliveries, error });
    try {
      target.enqueueBatch(encodedTopic(topic.name), records, options, report)?.catch(report);
    } catch (error) {
      report(error);
    }
  });
}

/** The topic was deleted, and may have been created again with fewer partitions. */
function isTopicGone(error: unknown): boolean {
  return hasClientCode(error, "UNKNOWN_TOPIC") && !error.mayHaveBeenWritten;
}

function unwritten({ topic, records, deliveries }: Outcome, call: Call): Message[] {
  const written = new Set(deliveries.map(({ partition }) => partition));
  return call.messages.get(topic.name)!.filter((_, index) => !written.has(records[index]!.partition!));
}

/** In kafkajs' order: by leader, then by topic and partition. */
function resultsOf(outcomes: readonly Outcome[]): RecordMetadata[] {
  const byLeader = new Map<number, RecordMetadata[]>();
  for (const { topic, deliveries } of outcomes) {
    const { name: topicName, partitions } = topic;
    const leaderOf = ({ partition }: BatchDelivery): number => partitions[partition]?.leader ?? -1;
    const sorted = deliveries.toSorted((a, b) => leaderOf(a) - leaderOf(b) || a.partition - b.partition);
    for (const delivery of sorted) {
      const results = byLeader.get(leaderOf(delivery)) ?? [];
      byLeader.set(leaderOf(delivery), results);
      results.push({
        topicName,
        partition: delivery.partition,
        errorCode: 0,
        baseOffset: String(delivery.firstOffset),
        logAppendTime: String(delivery.appendTimeMs),
        logStartOffset: String(delivery.logStartOffset),
      });
    }
  }
  // `flat` is several times slower, which shows in single sends.
  return ([] as RecordMetadata[]).concat(...byLeader.values());
}
