// test: applications of Streams on both clusters: with Apache Kafka, if KAFKA_BOOTSTRAP_APACHE names one.
// Each test has topics of its own.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import {
  Admin,
  Consumer,
  deadLetter,
  int64,
  json,
  Producer,
  retry,
  string,
  type Topic,
  topic,
} from "../../client/index.ts";
import {
  type RunningStreams,
  Streams,
  type StreamsEvent,
  type StreamsOptions,
  tumbling,
  type Windowed,
} from "../../streams/index.ts";
import { type ClusterKind, describeOnClusters } from "./cluster-kinds.ts";

const withinMs = 60_000;

describeOnClusters("streams", { timeout: 120_000 }, (clusterKind) => {
  let running: Awaited<ReturnType<ClusterKind["start"]>>;
  let admin: Admin;
  let producer: Producer;
  let folder: string;
  let numbers = 0;

  beforeAll(async () => {
    running = await clusterKind.start();
    admin = new Admin({ bootstrap: running.bootstrap });
    producer = new Producer({ bootstrap: running.bootstrap });
    folder = mkdtempSync(join(tmpdir(), "ottla-streams-"));
  });

  afterAll(async () => {
    await producer.close();
    await admin.close();
    await running.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  /** A name that no other test has. */
  const unique = (name: string): string => `${name}-${process.pid}-${numbers++}-${Date.now()}`;

  async function create(partitions: number, ...names: readonly string[]): Promise<void> {
    // Retention would delete records with old timestamps, at times before they are read.
    const configs = { "retention.ms": "-1" };
    await admin.createTopics(names.map((name) => ({ name, partitions, replicationFactor: 1, configs })));
    for (const name of names) await admin.waitForTopic(name);
  }

  const options = (more: Partial<StreamsOptions> = {}): StreamsOptions => ({
    bootstrap: running.bootstrap,
    stateFolder: folder,
    replicationFactor: 1,
    sessionTimeoutMs: 6_000,
    ...more,
  });

  /** The last value of each key, as readers of committed records see it. */
  // biome-ignore lint/suspicious/noExplicitAny: topics of all types.
  async function lastValues(of: Topic<any, any, any, any>): Promise<Map<string, unknown>> {
    await using consumer = new Consumer({
      bootstrap: running.bootstrap,
      topics: [of],
      isolation: "readCommitted",
    });
    await consumer.assign([{ topic: of }]);
    const found = new Map<string, unknown>();
    for await (const { key, value } of consumer.readToEnd())
      found.set(typeof key === "string" ? key : JSON.stringify(key), value);
    return found;
  }

  function countWords() {
    const id = unique("words");
    const lines = topic(`${id}-lines`, { value: string() });
    const counts = topic(`${id}-counts`, { key: string(), value: int64() });
    const app = new Streams(id);
    const table = app
      .stream(lines)
      .flatMapValues((line) => line.split(" "))
      .groupBy("words", (word) => word)
      .count("counts");
    table.to(counts);
    return { id, app, lines, counts, table };
  }

  it.each(["atLeastOnce", "exactlyOnce"] as const)(
    "%s: goes on with its rows after a restart",
    async (guarantee) => {
      const { app, lines, counts } = countWords();
      await create(3, lines.name, counts.name);
      for (let life = 1; life <= 2; life++) {
        const events: StreamsEvent[] = [];
        const own = options({ guarantee, onEvent: (event) => events.push(event) });
        await using instance = await app.start(own);
        await producer.send({ topic: lines, key: null, value: "to be or not to be" });
        await expect
          .poll(() => lastValues(counts), { timeout: withinMs })
          .toEqual(
            new Map([
              ["to", 2 * life],
              ["be", 2 * life],
              ["or", life],
              ["not", life],
            ]),
          );
        await instance.close();
        // The rows are on disk: nothing is read from the changelog.
        expect(events.filter(({ kind }) => kind === "restoring" || kind === "restarted")).toEqual([]);
      }
    },
  );

  it("the windows of old records survive the loss of the disk", async () => {
    const id = unique("flights");
    const flights = topic(`${id}-in`, { key: string(), value: int64() });
    const hours = topic(`${id}-out`, { key: json<Windowed<string>>(), value: int64() });
    await create(1, flights.name, hours.name);
    const app = new Streams(id);
    const hourMs = 3_600_000;
    app
      .stream(flights)
      .groupByKey()
      .window(tumbling({ sizeMs: hourMs, graceMs: hourMs }))
      .count("flights-by-hour")
      .to(hours);
    const start = Date.UTC(2001, 0, 1);
    const window = (from: number): string => JSON.stringify({ key: "DTW", start: from, end: from + hourMs });
    const lives = ["one", "two"].map((name) => join(folder, id, name));
    for (const [index, stateFolder] of lives.entries()) {
      await using _instance = await app.start(options({ stateFolder }));
      await producer.send({ topic: flights, key: "DTW", value: 1, timestamp: start + index });
      await expect
        .poll(async () => (await lastValues(hours)).get(window(start)), { timeout: withinMs })
        .toBe(index + 1);
    }
  });

  it("rows are found in any instance, and a copy takes over", async () => {
    const { app, lines, counts, table, id } = countWords();
    await create(4, lines.name, counts.name);
    const instances: RunningStreams[] = [];
    const start = async (name: string): Promise<RunningStreams> => {
      const queryAddress = `127.0.0.1:${await freeFirstPort("127.0.0.1", 1)}`;
      const own = options({ stateFolder: join(folder, id, name), queryAddress, copies: 1 });
      const instance = await app.start(own);
      instances.push(instance);
      return instance;
    };
    const words = Array.from({ length: 40 }, (_, index) => `word-${index}`);
    try {
      const one = await start("one");
      await producer.send({ topic: lines, key: null, value: words.join(" ") });
      await expect.poll(async () => (await lastValues(counts)).size, { timeout: withinMs }).toBe(40);
      const two = await start("two");
      await expect.poll(() => two.tasks().length, { timeout: withinMs }).toBeGreaterThan(2);
      await expect.poll(() => one.tasks().length, { timeout: withinMs }).toBeLessThan(7);
      for (const instance of instances)
        expect(await Promise.all(words.map((word) => instance.find(table, word)))).toEqual(
          words.map(() => 1),
        );
      const own = new Map<string, number>();
      for (const instance of instances)
        for await (const [word, count] of instance.entries(table)) own.set(word, count);
      expect(own.size).toBe(40);
      await one.close();
      await producer.send({ topic: lines, key: null, value: words.join(" ") });
      await expect
        .poll(async () => [...(await lastValues(counts)).values()], { timeout: withinMs })
        .toEqual(words.map(() => 2));
    } finally {
      await Promise.all(instances.map((instance) => instance.close()));
    }
  });

  it("records that fail go to a dead-letter topic, and the others go on", async () => {
    const id = unique("divide");
    const input = topic(`${id}-in`, { key: string(), value: json<{ by: number }>() });
    const output = topic(`${id}-out`, { key: string(), value: json<number>() });
    await create(1, input.name, output.name);
    const app = new Streams(id);
    app
      .stream(input)
      .mapValues(({ by }) => {
        if (by === 0) throw new Error("by zero");
        return 12 / by;
      })
      .to(output);
    const failed: string[] = [];
    await using instance = await app.start(
      options({
        onError: retry({ attempts: 2, backoffMs: 1 }).orElse(deadLetter()),
        onEvent: (event) => {
          if (event.kind === "recordFailed")
            failed.push(`${event.reason} at ${event.offset}: ${event.error.message}`);
        },
      }),
    );
    await producer.send({ topic: input, key: "a", value: { by: 3 } });
    await producer.send({ topic: input.name, key: "b", value: "no JSON" });
    await producer.send({ topic: input, key: "c", value: { by: 0 } });
    await producer.send({ topic: input, key: "d", value: { by: 4 } });
    await expect
      .poll(() => lastValues(output), { timeout: withinMs })
      .toEqual(
        new Map([
          ["a", 4],
          ["d", 3],
        ]),
      );
    const dead = topic(`${input.name}-dlq`, { key: string(), value: string() });
    await expect
      .poll(() => lastValues(dead), { timeout: withinMs })
      .toEqual(
        new Map([
          ["b", "no JSON"],
          ["c", '{"by":0}'],
        ]),
      );
    expect(failed).toHaveLength(2);
    expect(failed[0]).toMatch(/^cannot be decoded at 1: it is not JSON/);
    expect(failed[1]).toBe(`failed at 2: mapValues after ${input.name}: by zero`);
    expect(instance.dropped().map(({ reason, count }) => [reason, count])).toEqual([
      ["cannot be decoded", 1],
      ["failed", 1],
    ]);
  });

  it("says before it runs what it needs, and what a change would lose", async () => {
    const { app, lines, counts, id } = countWords();
    const missing = await app.plan({ bootstrap: running.bootstrap });
    expect(missing.problems[0]).toContain(`ottla topic create ${lines.name}`);
    await expect(app.start(options())).rejects.toThrow(
      `reads the topic ${lines.name}, which the cluster does not have`,
    );
    await create(2, lines.name, counts.name);
    const planned = await app.plan({ bootstrap: running.bootstrap });
    expect(planned).toMatchObject({ tasks: 4, problems: [], losses: [] });
    expect(
      planned.topics.filter(({ exists }) => !exists).map(({ name, partitions }) => [name, partitions]),
    ).toEqual([
      [`${id}-words-repartition`, 2],
      [`${id}-counts-changelog`, 2],
    ]);
    {
      await using _instance = await app.start(options());
      await producer.send({ topic: lines, key: null, value: "once" });
      await expect.poll(() => lastValues(counts), { timeout: withinMs }).toEqual(new Map([["once", 1]]));
    }
    const renamed = new Streams(id);
    renamed
      .stream(lines)
      .groupBy("words", (line) => line)
      .count("other-counts")
      .to(counts);
    const { losses } = await renamed.plan({ bootstrap: running.bootstrap });
    expect(losses).toHaveLength(2);
    expect(losses[0]).toContain(`no operator uses ${id}-counts-changelog`);
  });
});
