// test: an embedded broker with instances of an application, whose events and warnings a test can read.
import { expect, vi } from "vitest";
import type { LogFields } from "../../../base/ports/log.ts";
import { realClientEnv } from "../../../base/real/client-env.ts";
import { type Admin, type Producer, string, type Topic, topic } from "../../../client/index.ts";
import type { Streams, StreamsEvent, StreamsOptions } from "../../../streams/index.ts";
import { readStreamsOptions } from "../../../streams/runtime/run-options.ts";
import { RunningStreams } from "../../../streams/runtime/running-streams.ts";
import { Cluster } from "../../../testing/index.ts";
import { memoryDisks } from "../../support/memory-state-disks.ts";

export const guarantees = ["atLeastOnce", "exactlyOnce"] as const;
export const pollOptions = { timeout: 20_000, interval: 20 };

export type TextTopic = Topic<string, string>;

export interface Instance {
  readonly running: RunningStreams;
  readonly events: StreamsEvent[];
  readonly warnings: (LogFields & { readonly message: string })[];
  /** The messages of the errors that made its tasks restart. */
  restarts(): string[];
}

export interface ReadRecord {
  readonly key: string | null;
  readonly value: string | null;
  readonly timestamp: number;
  readonly headers: Readonly<Record<string, string>>;
}

export class Fixture implements AsyncDisposable {
  readonly cluster: Cluster;
  readonly admin: Admin;
  readonly producer: Producer;
  readonly #instances: RunningStreams[] = [];

  private constructor(cluster: Cluster) {
    this.cluster = cluster;
    this.admin = cluster.admin();
    this.producer = cluster.producer({ maxRequestBytes: 16_000_000 });
  }

  static async open(settings: Record<string, number> = {}): Promise<Fixture> {
    return new Fixture(await Cluster.start({ brokers: 1, settings }));
  }

  async topic(name: string, configs: Record<string, string> = {}, partitions = 1): Promise<TextTopic> {
    await this.cluster.createTopic(name, { partitions, configs });
    return topic(name, { key: string(), value: string() });
  }

  /** Lowers the topic's `max.message.bytes`, and waits until the broker applies it. */
  async shrink(to: TextTopic, bytes: number): Promise<void> {
    await this.admin.alterConfigs([
      { subject: { type: "topic", name: to.name }, set: { "max.message.bytes": `${bytes}` } },
    ]);
    await vi.waitFor(() => expect(this.send(to, "x".repeat(bytes))).rejects.toThrow(), pollOptions);
  }

  /** Sends the values one after the other, with the key "k". */
  async send(to: TextTopic, ...values: string[]): Promise<void> {
    for (const value of values) await this.producer.send({ topic: to, key: "k", value });
  }

  /** Starts an instance without local state. */
  async start(app: Streams, options: Partial<StreamsOptions> = {}): Promise<Instance> {
    const events: StreamsEvent[] = [];
    const warnings: Instance["warnings"] = [];
    const env = realClientEnv();
    const warn = (fields: LogFields, message: string): void => void warnings.push({ ...fields, message });
    const log = Object.assign(Object.create(env.log), { warn });
    const settings = readStreamsOptions("start", {
      bootstrap: this.cluster.bootstrap,
      onEvent: (event) => events.push(event),
      ...options,
    });
    const running = new RunningStreams({ ...env, log }, memoryDisks(), app, settings);
    this.#instances.push(running);
    await running.started();
    const restarts = (): string[] =>
      events.flatMap((event) => (event.kind === "restarted" ? [event.error.message] : []));
    return { running, events, warnings, restarts };
  }

  /** The sum of the application's committed offsets in a topic. */
  async committed(app: Streams, { name }: TextTopic): Promise<number> {
    const offsets = await this.admin.listGroupOffsets(app.id);
    return offsets.reduce((sum, { topic, offset }) => sum + (topic === name ? offset : 0), 0);
  }

  async untilCommitted(app: Streams, from: TextTopic, offset: number): Promise<void> {
    await vi.waitFor(async () => expect(await this.committed(app, from)).toBe(offset), pollOptions);
  }

  /** The committed records of a topic; none if it does not exist. */
  async read(name: string): Promise<ReadRecord[]> {
    if (!(await this.admin.listTopics()).some((each) => each.name === name)) return [];
    await using consumer = this.cluster.consumer({ isolation: "readCommitted" });
    await consumer.assign([{ topic: name }]);
    const found: ReadRecord[] = [];
    for await (const { key, value, timestamp, headers } of consumer.readToEnd()) {
      const texts = Object.fromEntries(headers.map((header) => [header.key, textOf(header.value) ?? ""]));
      found.push({ key: textOf(key), value: textOf(value), timestamp, headers: texts });
    }
    return found;
  }

  async values(name: string): Promise<(string | null)[]> {
    return (await this.read(name)).map(({ value }) => value);
  }

  /** A transaction's records can be read a moment after its offsets. */
  async untilValues(name: string, values: readonly string[]): Promise<void> {
    await vi.waitFor(async () => expect(await this.values(name)).toEqual(values), pollOptions);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#instances.map((running) => running.close()));
    await this.cluster.stop();
  }
}

function textOf(bytes: Uint8Array | null): string | null {
  return bytes === null ? null : Buffer.from(bytes).toString("utf8");
}
