// test: kafkajs in this process. It includes gzip; the other codecs are added as in its documentation.
import { zstdCompressSync, zstdDecompressSync } from "node:zlib";
import kafkajsExports, {
  type Admin,
  CompressionTypes,
  type Consumer,
  Kafka,
  type KafkaConfig,
  logLevel,
} from "kafkajs";
import { compressFrameSync, decompressFrameSync } from "lz4-napi";
import { compressSync, uncompressSync } from "snappy";
import { type ClientKind, FailedCall, type FoundRecord } from "./foreign-client.ts";
import { type ImplementedCalls, NodeClient } from "./node-client.ts";

// Node does not detect these two as named exports of the CommonJS module.
const { CompressionCodecs, ConfigResourceTypes } = kafkajsExports;

// kafkajs warns about its own default partitioner.
process.env.KAFKAJS_NO_PARTITIONER_WARNING = "1";

type Pack = (bytes: Buffer) => Buffer;
function addCodec(type: keyof typeof CompressionCodecs, compress: Pack, decompress: Pack): void {
  CompressionCodecs[type] = () => ({
    compress: async (encoder: { buffer: Buffer }) => compress(encoder.buffer),
    decompress: async (bytes: Buffer) => decompress(bytes),
  });
}
addCodec(CompressionTypes.Snappy, compressSync, (bytes) => Buffer.from(uncompressSync(bytes)));
addCodec(CompressionTypes.LZ4, compressFrameSync, decompressFrameSync);
addCodec(CompressionTypes.ZSTD, zstdCompressSync, zstdDecompressSync);

const codecs = {
  none: CompressionTypes.None,
  gzip: CompressionTypes.GZIP,
  snappy: CompressionTypes.Snappy,
  lz4: CompressionTypes.LZ4,
  zstd: CompressionTypes.ZSTD,
};
const type = ConfigResourceTypes.TOPIC;
const readTimeoutMs = 20_000;
/** Short, because a consumer that leaves waits for its fetch. */
const maxWaitTimeInMs = 100;

export const kafkajs: ClientKind = {
  name: "kafkajs",
  missing: null,
  codecs: ["none", "gzip", "snappy", "lz4", "zstd"],
  protocols: ["classic"],
  start: (bootstrap) => startKafkajs(bootstrap),
};

export async function startKafkajs(
  bootstrap: string,
  options: Partial<KafkaConfig> = {},
): Promise<NodeClient> {
  const kafka = new Kafka({ brokers: bootstrap.split(","), logLevel: logLevel.ERROR, ...options });
  const admin = kafka.admin();
  await admin.connect();
  return new NodeClient(callsOf(kafka, admin), nameOf, () => admin.disconnect());
}

function nameOf(error: unknown): string | undefined {
  const { type, errors } = error as { type?: string; errors?: { type?: string }[] };
  return type ?? errors?.[0]?.type;
}

function callsOf(kafka: Kafka, admin: Admin): ImplementedCalls {
  return {
    topics: () => admin.listTopics(),
    async create({ topic, partitions, replicas, configs }) {
      const configEntries = Object.entries(configs).map(([name, value]) => ({ name, value: value! }));
      const wanted = { topic, numPartitions: partitions, replicationFactor: replicas, configEntries };
      // It returns false if the topic exists.
      if (!(await admin.createTopics({ topics: [wanted] }))) throw new FailedCall("TOPIC_ALREADY_EXISTS");
    },
    async describe({ topic }) {
      const { topics } = await admin.fetchTopicMetadata({ topics: [topic] });
      return topics[0]!.partitions.map(({ replicas }) => replicas.length);
    },
    async configs({ topic }) {
      const resources = [{ type, name: topic }];
      const described = await admin.describeConfigs({ resources, includeSynonyms: false });
      const entries = described.resources[0]!.configEntries;
      return Object.fromEntries(entries.map(({ configName, configValue }) => [configName, configValue]));
    },
    async grow({ topic, partitions }) {
      await admin.createPartitions({ topicPartitions: [{ topic, count: partitions }] });
    },
    async alter({ topic, configs }) {
      const configEntries = Object.entries(configs).map(([name, value]) => ({ name, value: value! }));
      await admin.alterConfigs({ validateOnly: false, resources: [{ type, name: topic, configEntries }] });
    },
    delete: ({ topic }) => admin.deleteTopics({ topics: [topic] }),
    async write({ topic, codec, records }) {
      const producer = kafka.producer();
      await producer.connect();
      const messages = records.map((record) => ({ ...record, timestamp: String(record.timestamp) }));
      await producer.send({ topic, messages, acks: -1, compression: codecs[codec] });
      await producer.disconnect();
    },
    async read({ topic, count }) {
      const found: FoundRecord[] = [];
      const done = Promise.withResolvers<void>();
      const consumer = kafka.consumer({ groupId: `reader-of-${topic}`, maxWaitTimeInMs });
      await begin(consumer, topic, (record) => {
        found.push(record);
        if (found.length === count) done.resolve();
      });
      const timer = setTimeout(done.resolve, readTimeoutMs);
      await done.promise;
      clearTimeout(timer);
      await consumer.disconnect();
      return found;
    },
    async join({ group, topic }, member) {
      const consumer = kafka.consumer({ groupId: group, heartbeatInterval: 300, maxWaitTimeInMs });
      consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => {
        member.partitions = () => payload.memberAssignment[topic] ?? [];
      });
      consumer.on(consumer.events.CRASH, ({ payload }) => {
        member.failure = String(payload.error);
      });
      await begin(consumer, topic, ({ value }) => member.values.push(value));
      return () => consumer.disconnect();
    },
  };
}

async function begin(
  consumer: Consumer,
  topic: string,
  onRecord: (record: FoundRecord) => void,
): Promise<void> {
  await consumer.connect();
  await consumer.subscribe({ topics: [topic], fromBeginning: true });
  await consumer.run({
    async eachMessage({ partition, message: { offset, timestamp, key, value, headers } }) {
      onRecord({
        partition,
        offset: Number(offset),
        timestamp: Number(timestamp),
        key: String(key),
        value: String(value),
        headers: Object.fromEntries(Object.entries(headers ?? {}).map(([name, one]) => [name, String(one)])),
      });
    },
  });
}
