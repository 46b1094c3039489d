// shell: writes failed records to their dead-letter topics, creating the topics if necessary. Dead letters
// are committed together with the other results.

import type { Clock } from "../../../base/ports/clock.ts";
import {
  asError,
  errorHeaders,
  FailureTopics,
  hasBrokerCode,
  hasClientCode,
  isRetriable,
} from "../../../client/core.ts";
import { type AdminClient, createTopicIfMissing, type NewTopic } from "../../../client/shells.ts";
import { StreamsError } from "../../errors.ts";
import type { FailedRecord } from "../../task/task.ts";
import type { OutputRecord } from "../../topology/operator.ts";
import type { StreamsSettings } from "../run-options.ts";
import { findTopicLimits } from "../topics/cluster-topics.ts";
import { producerRecordBytesMax, refusalOf, type TopicLimits } from "../topics/record-limits.ts";
import type { TopicOutput } from "./writes.ts";

interface DeadLettersDeps {
  readonly clock: Clock;
  readonly admin: AdminClient;
  readonly settings: StreamsSettings;
}

export class DeadLetters {
  readonly #deps: DeadLettersDeps;
  readonly #topics: FailureTopics;
  /** The limits of the dead-letter topics that are known to exist. */
  readonly #limits = new Map<string, TopicLimits>();
  #waiting: FailedRecord[] = [];

  constructor(deps: DeadLettersDeps) {
    this.#deps = deps;
    this.#topics = new FailureTopics(deps.settings.onError);
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  add(failed: FailedRecord): void {
    this.#waiting.push(failed);
  }

  /** Called on a restart, which may have been caused by a deleted dead-letter topic. */
  clear(): void {
    this.#waiting = [];
    this.#limits.clear();
  }

  /**
   * Rejects with StreamsError WRONG_TOPIC if a dead letter cannot be written. All of them then stay queued.
   */
  async take(): Promise<TopicOutput[]> {
    const outputs = new Map<string, OutputRecord[]>();
    for (const failed of this.#waiting) {
      const topic = this.#topics.deadLetterTopic(failed.topic)!;
      const limits = this.#limits.get(topic) ?? (await this.#prepare(topic, failed));
      if (!outputs.has(topic)) outputs.set(topic, []);
      outputs.get(topic)!.push(this.#deadLetterOf(failed, topic, limits));
    }
    this.#waiting = [];
    return [...outputs].map(([topic, records]) => ({ topic, records }));
  }

  #deadLetterOf(failed: FailedRecord, to: string, limits: TopicLimits): OutputRecord {
    const { topic, partition, raw, attempts, error } = failed;
    const { offset, timestamp, key, value, headers } = raw;
    const facts = { origin: { topic, partition, offset, timestamp }, attempts };
    const cause = error.cause instanceof Error ? error.cause : error;
    // With the record's own timestamp, retention could delete the letter at once, or the broker refuse it.
    const record = { key, value, timestamp: Math.floor(this.#deps.clock.wallMs()) };
    const full = { ...record, headers: errorHeaders(headers, facts, cause) };
    if (refusalOf(limits, full) === null) return full;
    const short = { ...record, headers: errorHeaders(headers, facts, cause, true) };
    const refusal = refusalOf(limits, short);
    if (refusal === null) return short;
    throw unwritable(failed, to, `${refusal}; change the topic's settings`);
  }

  async #prepare(topic: string, failed: FailedRecord): Promise<TopicLimits> {
    const { admin } = this.#deps;
    try {
      if ((await this.#shapeOf(topic)) === null) await this.#create(topic, failed);
    } catch (error) {
      if (isRetriable(error) || hasClientCode(error, "CLOSED")) throw error;
      throw unwritable(failed, topic, `${asError(error).message}; create the topic yourself`);
    }
    const limits = (await findTopicLimits(admin, [topic]))(topic);
    this.#limits.set(topic, limits);
    return limits;
  }

  /** Null if the topic does not exist. */
  async #shapeOf(topic: string): Promise<Pick<NewTopic, "partitions" | "replicationFactor"> | null> {
    try {
      const { partitions } = (await this.#deps.admin.describeTopics([topic]))[0]!;
      const replicationFactor = Math.max(1, ...partitions.map(({ replicas }) => replicas.length));
      return { partitions: partitions.length, replicationFactor };
    } catch (error) {
      if (hasClientCode(error, "UNKNOWN_TOPIC")) return null;
      throw error;
    }
  }

  /**
   * The source topic's size limit is not enough: it applies after compression, and a dead letter has more
   * headers. So the topic accepts whatever the producer can send, unless the cluster forbids that.
   */
  async #create(name: string, failed: FailedRecord): Promise<void> {
    const { admin, settings } = this.#deps;
    const source = failed.isDerived ? null : await this.#shapeOf(failed.topic);
    const shape = source ?? {
      partitions: 1,
      replicationFactor: settings.replicationFactor,
    };
    const configs = { "max.message.bytes": String(producerRecordBytesMax), "cleanup.policy": "delete" };
    await createTopicIfMissing(admin, { name, ...shape, configs }).catch((error: unknown) => {
      if (!hasBrokerCode(error, "POLICY_VIOLATION") && !hasBrokerCode(error, "INVALID_CONFIG")) throw error;
      return createTopicIfMissing(admin, { name, ...shape });
    });
    await admin.waitForTopic(name);
  }
}

function unwritable(
  { topic, partition, raw, isDerived, error }: FailedRecord,
  to: string,
  problem: string,
): StreamsError {
  const place = isDerived ? `a result of ${topic}` : `${topic}-${partition} at offset ${raw.offset}`;
  const text = `${place} failed (${error.message}), and its dead letter cannot be written to ${to}`;
  return new StreamsError("WRONG_TOPIC", `${text}: ${problem}, and start again; nothing is lost`, error);
}
