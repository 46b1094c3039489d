// shell: the topics that a task writes to. It creates missing ones, and finds the records that Kafka would
// refuse before they are sent, because a refusal fails other records of the same batch or transaction too.

import {
  asError,
  checkRecordSize,
  encodeProducerRecord,
  type ProducerSettings,
  readProducerOptions,
} from "../../client/core.ts";
import { type AdminClient, createTopicIfMissing } from "../../client/shells.ts";
import { BatchWriter } from "../../proto/batch/build.ts";
import type { TopicCreation } from "../config/framework-settings.ts";
import { DataError, retriable } from "../errors.ts";
import type { ErrorPolicy } from "./error-policy.ts";
import type { ConvertedRecord } from "./record-path.ts";
import { StageError } from "./stage-error.ts";
import type { TaskDeps } from "./task.ts";

/** Upper bounds for what the encoding adds to a record in a batch of its own, and to each header. */
const recordOverheadBytes = 160;
const headerOverheadBytes = 10;
const fewHeaders = 100;

export async function topicExists(admin: AdminClient, topic: string): Promise<boolean> {
  return (await admin.listTopics({ internal: true })).some(({ name }) => name === topic);
}

export async function createTopic(admin: AdminClient, name: string, creation: TopicCreation): Promise<void> {
  const { partitions, replicas, configs } = creation;
  try {
    await createTopicIfMissing(admin, { name, partitions, replicationFactor: replicas, configs });
  } catch (cause) {
    throw new Error(`the topic ${name} does not exist and cannot be created`, { cause });
  }
  await admin.waitForTopic(name);
}

export class OutputTopics {
  readonly #task: TaskDeps;
  readonly #admin: AdminClient;
  readonly #errors: ErrorPolicy;
  readonly #producer: ProducerSettings;
  /** The `max.message.bytes` of each topic that is known to exist. */
  readonly #limits = new Map<string, number>();
  readonly #opening = new Map<string, Promise<void>>();

  constructor(task: TaskDeps, admin: AdminClient, errors: ErrorPolicy) {
    this.#task = task;
    this.#admin = admin;
    this.#errors = errors;
    this.#producer = readProducerOptions({ ...task.connection, ...task.settings.clients.producer });
  }

  /** A quick test that most records pass. For the others, call `admit`. */
  isAdmitted({ topic, key, value, headers = [], timestamp = 0, partition = 0 }: ConvertedRecord): boolean {
    let bytes = recordOverheadBytes + (key?.length ?? 0) + (value?.length ?? 0);
    for (const header of headers) {
      bytes += headerOverheadBytes + 3 * header.key.length + (header.value?.length ?? 0);
    }
    return (
      bytes <= Math.min(this.#limits.get(topic) ?? 0, this.#producer.maxRequestBytes) &&
      headers.length <= fewHeaders &&
      Number.isSafeInteger(timestamp) &&
      Number.isSafeInteger(partition) &&
      Math.min(timestamp, partition) >= 0
    );
  }

  /** Resolves when the record's topic exists. Rejects with StageError if the record can never be written. */
  async admit(record: ConvertedRecord): Promise<void> {
    const { topic } = record;
    if (!this.#limits.has(topic)) await this.#open(topic);
    const bytes = this.#batchBytes(record);
    if (bytes <= this.#limits.get(topic)!) return;
    // The limit may have been raised since it was read.
    const limit = await this.#errors
      .retries(`read the settings of the topic ${topic}`)
      .run(() => this.#readLimit(topic), this.#errors.wait);
    if (bytes <= limit) return;
    throw badRecord(record, `it has ${bytes} bytes, and max.message.bytes of the topic ${topic} is ${limit}`);
  }

  /** The size of a batch with only this record, which is what the broker compares with the limit. */
  #batchBytes(record: ConvertedRecord): number {
    const { clock, codecs } = this.#task.env;
    const { maxRequestBytes, compression } = this.#producer;
    const batch = new BatchWriter(1_024);
    try {
      const encoded = encodeProducerRecord(record, clock.wallMs(), () => {});
      checkRecordSize(encoded, maxRequestBytes);
      batch.add(encoded, Number.POSITIVE_INFINITY);
    } catch (error) {
      const reason = asError(error).message.replace("maxRequestBytes", "producer.override.max.request.size");
      throw badRecord(record, reason);
    }
    return batch.finish({ codecs, compression }).length;
  }

  #open(topic: string): Promise<void> {
    const opening =
      this.#opening.get(topic) ??
      this.#errors
        .retries(`write to the topic ${topic}`)
        .run(() => this.#prepare(topic), this.#errors.wait)
        .finally(() => this.#opening.delete(topic));
    this.#opening.set(topic, opening);
    return opening;
  }

  async #prepare(topic: string): Promise<void> {
    const { settings, onTopic } = this.#task;
    if (!(await topicExists(this.#admin, topic))) {
      if (settings.policy.createsTopics) await createTopic(this.#admin, topic, settings.creationOf(topic));
      else throw retriable("it does not exist, and the worker has topic.creation.enable=false");
    }
    // Without a limit, the broker's refusal fails the task, which then starts by reading the limit again.
    await this.#readLimit(topic).catch(() => this.#limits.set(topic, Number.POSITIVE_INFINITY));
    onTopic(topic);
  }

  async #readLimit(topic: string): Promise<number> {
    const [found] = await this.#admin.describeConfigs([{ type: "topic", name: topic }]);
    const value = found?.configs.find(({ name }) => name === "max.message.bytes")?.value;
    const limit = Number(value ?? Number.POSITIVE_INFINITY);
    this.#limits.set(topic, limit);
    return limit;
  }
}

function badRecord({ value }: ConvertedRecord, reason: string): StageError {
  return new StageError({
    stage: "KAFKA_PRODUCE",
    className: "org.apache.kafka.connect.runtime.WorkerSourceTask",
    cause: new DataError(reason),
    place: null,
    content: value,
  });
}
