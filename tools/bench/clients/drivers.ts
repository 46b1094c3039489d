// The clients that are compared, each used as its documentation recommends for speed. All have the same
// guarantees: acks=all without idempotence or compression, and read_committed with automatic commits.
import type * as KafkaJs from "kafkajs";

export const clientNames = ["ottla", "ottla/kafkajs", "kafkajs", "@platformatic/kafka"] as const;
export type ClientName = (typeof clientNames)[number];

type KafkaJsApi = Pick<typeof KafkaJs, "Kafka" | "Partitioners" | "logLevel">;

export interface Place {
  brokers: string[];
  topic: string;
}

export interface Sender {
  /** Resolves when the broker has acknowledged all the messages. */
  send(): Promise<unknown>;
  close(): Promise<unknown>;
}

export interface Reader {
  groupId: string;
  inBatches: boolean;
  onJoined(): void;
  onValue(value: Uint8Array | null): void;
  onError(error: Error): void;
}

export interface Driver {
  /** Each call of `send` writes the next list of `calls`. */
  producer(place: Place, calls: readonly { key: Buffer; value: Buffer }[][]): Promise<Sender>;
  /** Reads the topic from its start. Resolves with the function that stops the consumer. */
  consumer(place: Place, reader: Reader): Promise<() => Promise<unknown>>;
}

/** Loads only this client, so that the others do not occupy its heap. */
export async function driverOf(name: ClientName): Promise<Driver> {
  if (name === "ottla") return await native();
  if (name === "@platformatic/kafka") return await platformatic();
  if (name === "kafkajs") return kafkajs((await import("kafkajs")).default);
  return kafkajs((await import("../../../client/kafkajs/index.ts")) as unknown as KafkaJsApi);
}

function inTurn<Item>(items: readonly Item[]): () => Item {
  let turn = 0;
  return () => items[turn++ % items.length]!;
}

async function native(): Promise<Driver> {
  const { Consumer, Producer } = await import("../../../client/index.ts");
  return {
    async producer({ brokers, topic }, calls) {
      const producer = new Producer({ bootstrap: brokers.join(), acks: "all", idempotent: false });
      const next = inTurn(calls.map((messages) => messages.map(({ key, value }) => ({ topic, key, value }))));
      const sendAll = async (): Promise<void> => {
        await producer.enqueueAll(topic, next());
        await producer.flush();
      };
      const send = calls[0]!.length === 1 ? () => producer.send(next()[0]!) : sendAll;
      return { send, close: () => producer.close() };
    },
    async consumer({ brokers, topic }, { groupId, inBatches, onJoined, onValue, onError }) {
      const consumer = new Consumer({
        bootstrap: brokers.join(),
        groupId,
        offsetReset: "earliest",
        isolation: "readCommitted",
        onAssigned: onJoined,
      });
      await consumer.subscribe([topic]);
      const read = async (): Promise<void> => {
        if (!inBatches) for await (const { value } of consumer) onValue(value);
        else
          for await (const { records } of consumer.batches()) for (const one of records) onValue(one.value);
      };
      read().catch(onError);
      return () => consumer.close();
    },
  };
}

function kafkajs({ Kafka, Partitioners, logLevel }: KafkaJsApi): Driver {
  const kafkaAt = (brokers: string[]): KafkaJs.Kafka => new Kafka({ brokers, logLevel: logLevel.NOTHING });
  return {
    async producer({ brokers, topic }, calls) {
      const producer = kafkaAt(brokers).producer({ createPartitioner: Partitioners.DefaultPartitioner });
      await producer.connect();
      const next = inTurn(calls);
      return { send: () => producer.send({ topic, acks: -1, messages: next() }), close: producer.disconnect };
    },
    async consumer({ brokers, topic }, { groupId, inBatches, onJoined, onValue, onError }) {
      // kafkajs disconnects only after its last fetch, which waits this long at the end of the topic.
      const consumer = kafkaAt(brokers).consumer({ groupId, maxWaitTimeInMs: 100 });
      consumer.on("consumer.group_join", onJoined);
      consumer.on("consumer.crash", ({ payload }) => onError(payload.error));
      await consumer.connect();
      await consumer.subscribe({ topics: [topic], fromBeginning: true });
      const eachMessage: KafkaJs.EachMessageHandler = async ({ message }) => onValue(message.value);
      const eachBatch: KafkaJs.EachBatchHandler = async ({ batch }) => {
        for (const { value } of batch.messages) onValue(value);
      };
      await consumer.run(inBatches ? { eachBatch } : { eachMessage });
      return consumer.disconnect;
    },
  };
}

async function platformatic(): Promise<Driver> {
  const { Consumer, Producer } = await import("@platformatic/kafka");
  return {
    async producer({ brokers, topic }, calls) {
      const producer = new Producer({ clientId: "bench", bootstrapBrokers: brokers, acks: -1 });
      const next = inTurn(calls.map((messages) => messages.map(({ key, value }) => ({ topic, key, value }))));
      return { send: () => producer.send({ messages: next() }), close: () => producer.close() };
    },
    async consumer({ brokers, topic }, { groupId, onJoined, onValue, onError }) {
      // It commits at the native client's interval, which is faster than its default of every fetch.
      const options = { groupId, autocommit: 5_000, maxWaitTime: 100, maxBytesPerPartition: 2 ** 20 };
      const consumer = new Consumer({ clientId: "bench", bootstrapBrokers: brokers, ...options });
      consumer.on("consumer:group:join", onJoined);
      const stream = await consumer.consume({ topics: [topic], mode: "earliest" });
      stream.on("data", ({ value }) => onValue(value)).on("error", onError);
      return async () => await consumer.close(true);
    },
  };
}
