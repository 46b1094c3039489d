// test: what both interpreters need: the two libraries, a topic and group of a run's own, and the handlers.
import { randomUUID } from "node:crypto";
import { connect } from "node:net";
import { zstdCompressSync, zstdDecompressSync } from "node:zlib";
import type * as KafkaJS from "kafkajs";
import kafkajs from "kafkajs";
import { Admin } from "../../../client/index.ts";
import * as ours from "../../../client/kafkajs/index.ts";
import type { PartitionerName, RunSpec } from "./program.ts";

export type Library = typeof kafkajs;

export const original: Library = kafkajs;
export const replacement = ours as unknown as Library;

/** Also true for a copy with a planted fault. */
export const isKafkajs = (library: Library): boolean => library.Kafka !== replacement.Kafka;

// kafkajs has only gzip, so programs register the other codecs.
original.CompressionCodecs[original.CompressionTypes.ZSTD] = () => ({
  compress: async ({ buffer }: { buffer: Buffer }) => zstdCompressSync(buffer),
  decompress: async (buffer: Buffer) => zstdDecompressSync(buffer),
});

/** If kafkajs reconnects before its old socket has ended, it takes that for the end of the new one. */
const abruptSocket: KafkaJS.ISocketFactory = ({ host, port, onConnect }) => {
  const socket = connect({ host, port, noDelay: true }, onConnect);
  return Object.assign(socket, { end: () => socket.destroy() });
};

/** What a run has to itself on a cluster that it may share. It observes with neither library under test. */
export class Stage implements AsyncDisposable {
  readonly prefix = `differential-${randomUUID()}-`;
  readonly groupId = `${this.prefix}group`;
  readonly bootstrap: string;
  readonly admin: Admin;
  readonly #clients: { disconnect(): Promise<void> }[] = [];
  readonly #topics: string[] = [];

  constructor(bootstrap: string) {
    this.bootstrap = bootstrap;
    this.admin = new Admin({ bootstrap });
  }

  async createTopic(shortName: string, partitions: number): Promise<string> {
    const name = this.prefix + shortName;
    await this.admin.createTopics([{ name, partitions }]);
    await this.admin.waitForTopic(name);
    // Apache Kafka names a leader before it has opened the partition. If one partition refused a write,
    // kafkajs would send the whole request again, and repeat the records of the others.
    await this.admin.listOffsets({ topic: name, at: "latest" });
    this.#topics.push(name);
    return name;
  }

  kafka(library: Library, config: Partial<KafkaJS.KafkaConfig> = {}): KafkaJS.Kafka {
    return new library.Kafka({
      brokers: this.bootstrap.split(","),
      logLevel: library.logLevel.NOTHING,
      connectionTimeout: 30_000,
      retry: { retries: 30, initialRetryTime: 20, maxRetryTime: 300 },
      ...(isKafkajs(library) && { socketFactory: abruptSocket }),
      ...config,
    });
  }

  /** The client is disconnected when the run ends. */
  own<T extends { disconnect(): Promise<void> }>(client: T): T {
    this.#clients.push(client);
    return client;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.allSettled(this.#clients.map((client) => client.disconnect()));
    await this.admin.deleteTopics(this.#topics).finally(() => this.admin.close());
  }
}

export function partitionerOf(library: Library, name: PartitionerName): KafkaJS.ICustomPartitioner {
  if (name !== "custom") return library.Partitioners[name];
  return () =>
    ({ message, partitionMetadata }) =>
      message.partition ?? (message.key?.length ?? 0) % partitionMetadata.length;
}

export type Delivery = Omit<KafkaJS.EachMessagePayload, "message"> & { message: KafkaJS.KafkaMessage };

/** The argument of `consumer.run` that calls `handle` for each message, in the way that `spec` describes. */
export function runConfigOf(
  spec: RunSpec,
  handle: (delivery: Delivery) => Promise<void>,
  watchBatch: (moment: "start" | "end", payload: KafkaJS.EachBatchPayload) => void = () => {},
): KafkaJS.ConsumerRunConfig {
  const { handler, take, resolves, commits, ...options } = spec;
  if (handler === "eachMessage") return { ...options, eachMessage: handle };
  const eachBatch: KafkaJS.EachBatchHandler = async (payload) => {
    const { batch, heartbeat, pause, resolveOffset, commitOffsetsIfNecessary } = payload;
    const { topic, partition } = batch;
    watchBatch("start", payload);
    for (const message of batch.messages.slice(0, take)) {
      if (payload.isStale() || (spec.eachBatchAutoResolve === false && !payload.isRunning())) break;
      await handle({ topic, partition, message, heartbeat, pause });
      if (resolves) resolveOffset(message.offset);
      const partitions = [{ partition, offset: String(Number(message.offset) + 1) }];
      if (commits === "explicitly") await commitOffsetsIfNecessary({ topics: [{ topic, partitions }] });
      // The replacement deliberately does not commit a resolved offset while a seek is pending.
      if (commits === "ifNecessary" && !payload.isStale()) await commitOffsetsIfNecessary();
    }
    watchBatch("end", payload);
  };
  return { ...options, eachBatch };
}
