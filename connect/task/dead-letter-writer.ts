// shell: writes records that failed, as they were, to the dead letter topic of a sink.
import { AdminClient } from "../../client/admin/admin.ts";
import { ConsumerClient } from "../../client/consumer/consumer.ts";
import { ProducerClient } from "../../client/producer/producer.ts";
import type { ReadBytes } from "./record-path.ts";
import { deadLetterHeaders, type RecordPosition, type StageDetails } from "./stage-error.ts";
import type { TaskParts } from "./task.ts";
import { TopicCreator } from "./topic-creator.ts";

interface Clients {
  readonly admin: AdminClient;
  readonly producer: ProducerClient;
  readonly creator: TopicCreator;
}

export class DeadLetterWriter {
  readonly #parts: TaskParts;
  #clients: Clients | null = null;

  constructor(parts: TaskParts) {
    this.#parts = parts;
  }

  async #open(): Promise<Clients> {
    const { env, bootstrap, settings, onTopic } = this.#parts;
    if (this.#clients !== null) return this.#clients;
    const admin = new AdminClient(env, { bootstrap });
    const { brokers } = await admin.describeCluster();
    const replicas = settings.deadLetters?.replicas ?? Math.min(3, brokers.length);
    const creator = new TopicCreator(admin, () => ({ partitions: 1, replicas, configs: {} }), onTopic);
    this.#clients = { admin, creator, producer: new ProducerClient(env, { bootstrap }) };
    return this.#clients;
  }

  /** Without a dead letter topic, the record is only skipped. */
  async write(details: StageDetails): Promise<void> {
    const { settings, connector, task, metrics } = this.#parts;
    const { deadLetters } = settings;
    if (deadLetters === null || details.place === null) return;
    const { producer, creator } = await this.#open();
    await creator.ready(deadLetters.topic);
    const original = await this.#original(details.place);
    const added = deadLetters.hasHeaders ? deadLetterHeaders(details, connector, task) : {};
    await producer.send({
      topic: deadLetters.topic,
      key: original.key,
      value: original.value,
      timestamp: original.timestamp < 0 ? undefined : original.timestamp,
      headers: [...original.headers, ...Object.entries(added).map(([key, value]) => ({ key, value }))],
    });
    metrics.deadLetters++;
  }

  /** The record as it is in its topic; the task may have only what transforms made of it. */
  async #original(place: RecordPosition): Promise<ReadBytes> {
    if ("headers" in place) return place as ReadBytes;
    const { env, bootstrap } = this.#parts;
    const { topic, partition, offset } = place;
    const consumer = new ConsumerClient(env, { bootstrap });
    try {
      await consumer.assign([{ topic, partition, from: { offset }, to: { offset: offset + 1 } }]);
      for await (const record of consumer) return record;
    } finally {
      await consumer.close();
    }
    throw new Error(`the record at ${topic}-${partition}, offset ${offset}, is not in the topic`);
  }

  async flush(): Promise<void> {
    await this.#clients?.producer.flush();
  }

  async close(): Promise<void> {
    const clients = this.#clients;
    await Promise.all([clients?.producer.close(), clients?.admin.close()]);
  }
}
