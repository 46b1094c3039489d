// test: a one-broker cluster and a state folder, for the tests of how Streams manages topics.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "vitest";
import { realClientEnv } from "../../../base/real/client-env.ts";
import { json, string, topic } from "../../../client/index.ts";
import { Streams, type StreamsOptions } from "../../../streams/index.ts";
import { manifestName } from "../../../streams/plan/manifest.ts";
import { positionsName } from "../../../streams/plan/positions.ts";
import { readStreamsOptions } from "../../../streams/runtime/run-options.ts";
import { RunningStreams } from "../../../streams/runtime/running-streams.ts";
import { levelDisks } from "../../../streams/state/level-disk.ts";
import { Cluster } from "../../../testing/index.ts";

export const pollOptions = { timeout: 20_000, interval: 20 };
export const codecs = { key: string(), value: json<number>() };
export const input = topic("in", codecs);
export const output = topic("out", codecs);

/** Counts the input by key, behind a repartition if `repartition` names one. */
export function counter(id: string, store = "counts", repartition?: string): Streams {
  const app = new Streams(id);
  const stream = app.stream(input);
  (repartition === undefined ? stream : stream.repartition(repartition)).groupByKey().count(store).to(output);
  return app;
}

export async function setUp(partitions = 1) {
  const cluster = await Cluster.start({ brokers: 1 });
  const { bootstrap } = cluster;
  const admin = cluster.admin();
  const folder = mkdtempSync(join(tmpdir(), "ottla-streams-"));
  const env = realClientEnv();
  const warnings: string[] = [];
  const log = Object.assign(Object.create(env.log), {
    warn: (_: object, text: string) => warnings.push(text),
  });
  const instances: RunningStreams[] = [];
  await admin.createTopics([input, output].map(({ name }) => ({ name, partitions })));

  const start = async (app: Streams, options: Partial<StreamsOptions> = {}): Promise<RunningStreams> => {
    const given = { bootstrap, stateFolder: folder, metadataMaxAgeMs: 100, commitIntervalMs: 20, ...options };
    const running = new RunningStreams({ ...env, log }, levelDisks, app, readStreamsOptions("start", given));
    instances.push(running);
    await running.started();
    return running;
  };
  /** Uses a new producer, which knows the current partitions. */
  const send = async (name: string, keys: readonly string[], partition?: number): Promise<void> => {
    await using producer = cluster.producer();
    const to = { topic: topic(name, codecs), value: 1, ...(partition === undefined ? {} : { partition }) };
    await producer.sendBatch(keys.map((key) => ({ ...to, key })));
  };
  const keysIn = async (name: string): Promise<string[]> => {
    await using consumer = cluster.consumer();
    await consumer.assign([{ topic: name }]);
    return (await Array.fromAsync(consumer.readToEnd())).map(({ key }) => String(Buffer.from(key!))).sort();
  };
  const untilCommitted = (app: Streams, name = input.name): Promise<void> =>
    expect
      .poll(
        async () =>
          (await admin.listGroupOffsets(app.id)).some((each) => each.topic === name && each.offset > 0),
        pollOptions,
      )
      .toBe(true);

  return {
    cluster,
    bootstrap,
    admin,
    folder,
    warnings,
    access: { env, admin, connection: { bootstrap } },
    start,
    send,
    keysIn,
    untilCommitted,
    topicNames: async (): Promise<string[]> => (await admin.listTopics()).map(({ name }) => name),
    /** Runs the application until it has committed a record in each of the topics, and stops it. */
    async runOnce(app: Streams, topics = [input.name]): Promise<void> {
      await send(input.name, ["a"]);
      await using _running = await start(app);
      for (const name of topics) await untilCommitted(app, name);
    },
    /** Leaves what the first release leaves: no manifest, no positions, and no changelog ids in commits. */
    async makeUnrecorded({ id }: Streams): Promise<void> {
      await admin.deleteTopics([manifestName(id), positionsName(id)]);
      const offsets = await admin.listGroupOffsets(id);
      await admin.alterGroupOffsets(
        id,
        offsets.map((each) => ({ ...each, metadata: '{"v":1,"t":0,"s":{"":0}}' })),
      );
    },
    async [Symbol.asyncDispose](): Promise<void> {
      await Promise.all(instances.map((running) => running.close()));
      await cluster[Symbol.asyncDispose]();
      rmSync(folder, { recursive: true, force: true });
    },
  };
}
