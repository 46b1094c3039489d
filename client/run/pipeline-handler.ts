// shell: calls a pipeline's handler for one record and applies the failure policy if it fails. Returns the
// records to write; the output of a failed call is discarded.

import type { ClientEnv } from "../../base/ports/env.ts";
import { bytesOf } from "../../proto/batch/byte-span.ts";
import type { ConsumerOptions } from "../consumer/consumer-options.ts";
import { type ConsumerRecord, decodeConsumerRecord, type TopicTable } from "../consumer/consumer-record.ts";
import { asError, ClientError, HandlerError, hasClientCode, isRetriable } from "../errors.ts";
import { emitEvent, type FailedRecordTold } from "../events.ts";
import {
  checkRecordSize,
  encodeProducerRecord,
  type ProducerRecord,
  withOwnBytes,
} from "../producer/record.ts";
import { type TopicPartition, topicPartitionKey } from "../topic-partition.ts";
import type { RawPart } from "../topics/codecs.ts";
import { type AnyTopic, rawTopic } from "../topics/topic.ts";
import { nextStep } from "./failure-policy.ts";
import type { PipelineOutput, PipelineSettings } from "./pipeline-options.ts";
import { errorHeaders, FailureTopics } from "./retry-topics.ts";
import type { RunTopics } from "./run-source.ts";

/** Results to be written, or the wait before another attempt. */
export type Handled =
  | { readonly kind: "processed"; readonly results: readonly ProducerRecord[] }
  | { readonly kind: "retry"; readonly delayMs: number };

interface HandlerDeps<T extends AnyTopic> {
  readonly env: Pick<ClientEnv, "clock" | "random" | "log">;
  readonly settings: PipelineSettings<T>;
  readonly topics: TopicTable<T>;
  readonly ensureTopic: RunTopics["ensureTopic"];
  readonly maxRequestBytes: number;
}

export class PipelineHandler<T extends AnyTopic> {
  readonly #deps: HandlerDeps<T>;
  readonly #failureTopics: FailureTopics;
  /** By partition: the record that is to be tried again. */
  readonly #failed = new Map<string, { readonly offset: number; readonly attempts: number }>();
  /** Number of partitions by the name of a dead-letter topic. */
  readonly #deadLetterTopics = new Map<string, number>();

  constructor(deps: HandlerDeps<T>) {
    this.#deps = deps;
    this.#failureTopics = new FailureTopics(deps.settings.onError);
  }

  /** Forgets the attempts in these partitions, which other members now own. */
  forget(partitions: readonly TopicPartition[]): void {
    for (const partition of partitions) this.#failed.delete(topicPartitionKey(partition));
  }

  /** Rejects with HandlerError if the pipeline should end. */
  async handle(raw: ConsumerRecord): Promise<Handled> {
    const key = topicPartitionKey(raw);
    const before = this.#failed.get(key);
    let attempts = before?.offset === raw.offset ? before.attempts : 0;
    const output = this.#createOutput();
    let canRetry = false;
    try {
      const record = this.#decode(raw);
      if (record === null) return { kind: "processed", results: [] };
      canRetry = true;
      attempts++;
      await this.#deps.settings.each(record as never, output);
    } catch (thrown) {
      const handled = await this.#decide(raw, thrown, { attempts, canRetry });
      if (handled.kind === "retry") this.#failed.set(key, { offset: raw.offset, attempts });
      else this.#failed.delete(key);
      return handled;
    } finally {
      output.close();
    }
    if (before !== undefined) this.#failed.delete(key);
    return { kind: "processed", results: output.records };
  }

  #createOutput(): Output {
    const { env, maxRequestBytes } = this.#deps;
    return new Output(() => env.clock.wallMs(), maxRequestBytes);
  }

  #decode(raw: ConsumerRecord): unknown {
    const { settings, topics } = this.#deps;
    const { onInvalid = null } = settings.consumer as Pick<ConsumerOptions<T>, "onInvalid">;
    return decodeConsumerRecord(
      topics.known(raw.topic) ?? rawTopic(raw.topic),
      raw.partition,
      raw,
      onInvalid,
    );
  }

  async #decide(
    raw: ConsumerRecord,
    thrown: unknown,
    how: { readonly attempts: number; readonly canRetry: boolean },
  ): Promise<Handled> {
    const { env, settings } = this.#deps;
    const { onEvent = null } = { ...settings.connection, ...settings.consumer };
    const { topic, partition, offset } = raw;
    const { attempts } = how;
    const stopAt = (what: string, cause: unknown): HandlerError =>
      new HandlerError({ topic, partition, offset, attempts }, what, cause, "pipeline");
    let { canRetry } = how;
    try {
      canRetry &&= settings.shouldRetry?.(thrown) !== false;
    } catch (problem) {
      throw stopAt("shouldRetry threw", problem);
    }
    const failure = { attempt: attempts, level: 0, canRetry, draw: env.random.float() };
    const step = nextStep(settings.onError, failure);
    const failed = { topic, partition, offset, attempts, error: asError(thrown) };
    if (step.kind === "retry") {
      emitEvent(onEvent, { kind: "recordRetried", ...failed, delayMs: step.delayMs });
      return { kind: "retry", delayMs: step.delayMs };
    }
    if (step.kind === "skip") {
      const facts = { ...failed, error: undefined, reason: failed.error.message };
      env.log.warn(facts, "a record was skipped: its handler failed");
      emitEvent(onEvent, { kind: "recordSkipped", ...failed });
      return { kind: "processed", results: [] };
    }
    if (step.kind !== "deadLetter") {
      const times = attempts === 1 ? "the handler failed" : `the handler failed ${attempts} times`;
      throw stopAt(attempts === 0 ? "it cannot be decoded" : times, thrown);
    }
    try {
      const deadLetter = await this.#deadLetterOf(raw, failed);
      emitEvent(onEvent, { kind: "recordMoved", ...failed, to: deadLetter.topic as string });
      return { kind: "processed", results: [deadLetter] };
    } catch (problem) {
      if (isRetriable(problem)) throw problem;
      const text = `${asError(problem).message}; the handler's error was: ${failed.error.message}`;
      const cause = new AggregateError([problem, thrown], text);
      throw stopAt("it could not be written to the dead-letter topic", cause);
    }
  }

  async #deadLetterOf(raw: ConsumerRecord, failed: FailedRecordTold): Promise<ProducerRecord> {
    const topic = this.#failureTopics.deadLetterTopic(raw.topic)!;
    let partitions = this.#deadLetterTopics.get(topic);
    if (partitions === undefined) {
      partitions = (await this.#deps.ensureTopic({ name: topic, like: raw.topic })).partitions;
      this.#deadLetterTopics.set(topic, partitions);
    }
    const { key, value, partition } = raw;
    const recordOf = (isShort: boolean): ProducerRecord => {
      const headers = errorHeaders(
        raw.headers,
        { origin: raw, attempts: failed.attempts },
        failed.error,
        isShort,
      );
      return { topic, partition: partition % partitions, key, value, headers };
    };
    const output = this.#createOutput();
    try {
      output.send(recordOf(false));
    } catch (error) {
      if (!hasClientCode(error, "RECORD_TOO_LARGE")) throw error;
      output.send(recordOf(true));
    }
    return output.records[0]!;
  }
}

class Output implements PipelineOutput {
  /** Encoded and checked. */
  readonly records: ProducerRecord[] = [];
  readonly #wallMs: () => number;
  readonly #maxRequestBytes: number;
  #isClosed = false;

  constructor(wallMs: () => number, maxRequestBytes: number) {
    this.#wallMs = wallMs;
    this.#maxRequestBytes = maxRequestBytes;
  }

  send<Key = RawPart, Value = RawPart>(record: ProducerRecord<Key, Value>): void {
    if (this.#isClosed) {
      const text = "send: the handler of this record has ended; it should await all work that writes results";
      throw new ClientError("WRONG_TRANSACTION_STATE", text);
    }
    const encoded = encodeProducerRecord(record, this.#wallMs(), () => {});
    checkRecordSize(encoded, this.#maxRequestBytes);
    const { topic, key, value, headers, timestamp, partition } = withOwnBytes(encoded);
    this.records.push({
      topic,
      key: bytesOf(key),
      value: bytesOf(value),
      headers,
      timestamp,
      partition: partition ?? undefined,
    });
  }

  close(): void {
    this.#isClosed = true;
  }
}
