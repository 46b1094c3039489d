// test: a cluster and a set of in-memory state folders on which the restore tests start and stop instances.

import type { ClientEnv } from "../../../base/ports/env.ts";
import { realClientEnv } from "../../../base/real/client-env.ts";
import { type Admin, json, type Producer, string, topic } from "../../../client/index.ts";
import type { Streams, StreamsEvent, StreamsOptions } from "../../../streams/index.ts";
import { readStreamsOptions } from "../../../streams/runtime/run-options.ts";
import { RunningStreams } from "../../../streams/runtime/running-streams.ts";
import type { StateDisks } from "../../../streams/state/state-disk.ts";
import { Cluster } from "../../../testing/index.ts";
import { memoryDisks } from "../../support/memory-state-disks.ts";
import { untilEqual } from "../../support/until.ts";

export const applicationId = "app";
export const input = topic("input", { key: string(), value: json<number>() });
export const output = topic("output", { key: string(), value: json<unknown>() });

type Options = Partial<StreamsOptions> & { readonly env?: ClientEnv; readonly disks?: StateDisks };

export class Fixture implements AsyncDisposable {
  readonly cluster: Cluster;
  readonly admin: Admin;
  readonly producer: Producer;
  readonly disks = memoryDisks();
  /** Of the instance that was started last. */
  events: StreamsEvent[] = [];
  readonly #instances: RunningStreams[] = [];

  private constructor(cluster: Cluster) {
    this.cluster = cluster;
    this.admin = cluster.admin();
    this.producer = cluster.producer({ lingerMs: 0 });
  }

  static async open(...others: string[]): Promise<Fixture> {
    const cluster = await Cluster.start({ brokers: 1, settings: { "log.cleaner.backoff.ms": 50 } });
    for (const name of [input.name, output.name, ...others])
      await cluster.createTopic(name, { partitions: 1, configs: { "retention.ms": -1 } });
    return new Fixture(cluster);
  }

  start(app: Streams, stateFolder: string, { env, disks, ...options }: Options = {}): RunningStreams {
    const events: StreamsEvent[] = [];
    this.events = events;
    const settings = readStreamsOptions("start", {
      bootstrap: this.cluster.bootstrap,
      stateFolder,
      guarantee: "exactlyOnce",
      commitIntervalMs: 20,
      onEvent: (event) => events.push(event),
      ...options,
    });
    const running = new RunningStreams(
      env ?? realClientEnv({ logLevel: "error" }),
      disks ?? this.disks,
      app,
      settings,
    );
    this.#instances.push(running);
    return running;
  }

  /** Runs an instance until its tasks have started and it has committed all its input. */
  async run(app: Streams, stateFolder: string, options: Options = {}): Promise<void> {
    const running = this.start(app, stateFolder, options);
    await this.caughtUp(running);
    await running.close();
    await running.ended;
  }

  async caughtUp(running: RunningStreams): Promise<void> {
    const isCaughtUp = async (): Promise<boolean> => {
      const tasks = running.tasks();
      if (tasks.length === 0 || tasks.some(({ isRestoring }) => isRestoring)) return false;
      const offsets = await this.admin.listGroupOffsets(applicationId, { requireStable: true });
      for (const name of tasks.flatMap(({ topics }) => topics)) {
        const committed = offsets.find((each) => each.topic === name)?.offset ?? 0;
        if (committed < (await this.endOf(name))) return false;
      }
      return true;
    };
    await Promise.race([running.ended, untilEqual(isCaughtUp, true)]);
  }

  async endOf(name: string): Promise<number> {
    return (await this.admin.listOffsets({ topic: name, at: "latest" }))[0]!.offset;
  }

  /** Writes records to `input`. Strings are sent as they are, so that they can be invalid. */
  async send(...records: (readonly [string, number | string | null, number?])[]): Promise<void> {
    for (const [key, value, timestamp = 1_000] of records)
      await this.producer.send({
        topic: input.name,
        key,
        value: value === null ? null : String(value),
        timestamp,
      });
  }

  /** The committed records of a topic, as "key=value". */
  async read(name = output.name): Promise<string[]> {
    await using consumer = this.cluster.consumer({ isolation: "readCommitted" });
    const to = { offset: await this.endOf(name) };
    await consumer.assign([{ topic: name, partition: 0, to }]);
    const text = (bytes: Uint8Array | null): string =>
      bytes === null ? "null" : Buffer.from(bytes).toString();
    return (await Array.fromAsync(consumer)).map(({ key, value }) => `${text(key)}=${text(value)}`);
  }

  /** The last record of each key that is not deleted, sorted. */
  async readTable(name = output.name): Promise<string[]> {
    const last = new Map((await this.read(name)).map((record) => [record.split("=")[0], record]));
    return [...last.values()].filter((record) => !record.endsWith("=null")).sort();
  }

  /** The topics that the last instance has read in order to restore its state. */
  restoredTopics(): string[] {
    return [...new Set(this.events.flatMap((event) => (event.kind === "restoring" ? [event.topic] : [])))];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const running of this.#instances) await running.close();
    await this.cluster.stop();
  }
}
