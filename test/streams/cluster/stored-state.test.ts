// test: this release continues an application from the topics and the state folder that an earlier one has
// left, and replaces its instances one at a time. test/upgrade/make-streams-data.ts creates the archives.
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { Decimal } from "../../../base/decimal.ts";
import * as client from "../../../client/index.ts";
import * as library from "../../../streams/index.ts";
import { Cluster } from "../../../testing/index.ts";
import { skipWhen } from "../../parts/missing.ts";
import { runCluster, temporaryFolder } from "../../process/running-cluster.ts";
import { dataSets, unpack } from "../../upgrade/archives.ts";
import { storedSettings, topicContents } from "../../upgrade/contents.ts";
import { earlierRelease, isInHistory, recentReleases } from "../../upgrade/earlier-release.ts";
import {
  applicationId,
  firstHalf,
  inputTopics,
  secondHalf,
  sendInputs,
  storedProgram,
  streamOutputs,
  tableOutputs,
} from "../../upgrade/streams-program.ts";
import { firstWithTags, taggedProgram, taggedTopics } from "../../upgrade/tagged-program.ts";

const { Consumer, json, Producer, string, topic } = client;
const api = { ...client, ...library };
const outputs = [...tableOutputs, ...streamOutputs];

interface Output {
  readonly key: unknown;
  readonly value: unknown;
}

/** The contents of each table, and the records of each stream. */
function resultsOf(recordsOf: (name: string) => readonly Output[]): Record<string, string[]> {
  return Object.fromEntries(
    outputs.map((name) => {
      const all = recordsOf(name).map(({ key, value }) => [JSON.stringify(key), value] as const);
      const kept = tableOutputs.includes(name)
        ? [...new Map(all)].filter(([, value]) => value !== null)
        : all;
      return [name, kept.map(([key, value]) => `${key} ${JSON.stringify(value)}`).sort()];
    }),
  );
}

function uninterruptedResults(): Record<string, string[]> {
  const driver = new library.StreamsDriver(storedProgram(api));
  for (const { topic: name, ...record } of [...firstHalf, ...secondHalf])
    driver.pipe(topic(name, { key: string(), value: json<unknown>() }), record);
  return resultsOf((name) => driver.read(topic(name, { key: json<unknown>(), value: json<unknown>() })));
}

async function committedResults(bootstrap: string): Promise<Record<string, string[]>> {
  await using consumer = new Consumer({ bootstrap, isolation: "readCommitted" });
  await consumer.assign(outputs.map((name) => ({ topic: name })));
  const parse = (bytes: Uint8Array | null): unknown => bytes && JSON.parse(Buffer.from(bytes).toString());
  const records = await Array.fromAsync(consumer.readToEnd());
  return resultsOf((name) =>
    records.flatMap(({ topic: from, key, value }) =>
      from === name ? [{ key: parse(key), value: parse(value) }] : [],
    ),
  );
}

/** The number of the first data set with positions, which stand in for offsets that have expired. */
const firstWithPositions = 3;
const withoutOffsets = "without its offsets and";

describe.each(dataSets("streams"))("the application in %s", (dataSet) => {
  const hasPositions = Number(dataSet.split("-")[1]) >= firstWithPositions;
  const modes = ["with", "without", ...(hasPositions ? [withoutOffsets] : [])];

  it.for(modes)("continues %s its state folder", { timeout: 120_000 }, async (mode) => {
    const expected = uninterruptedResults();
    for (const name of outputs) expect(expected[name], name).not.toEqual([]);
    using folder = unpack(dataSet);
    const { path } = folder;
    const settings = storedSettings(1);
    await using running = await runCluster({ brokers: 1, path, settings });
    const { bootstrap } = running.cluster;
    await using producer = new Producer({ bootstrap });
    await sendInputs(producer, secondHalf);
    if (mode === withoutOffsets) await running.admin.deleteGroups([applicationId]);

    const restored = new Set<string>();
    await using application = await storedProgram(api).start({
      bootstrap,
      stateFolder: join(path, mode === "with" ? "state" : "empty"),
      guarantee: "exactlyOnce",
      onEvent: (event) => void (event.kind === "restoring" && restored.add(event.topic)),
    });
    await expect
      .poll(() => committedResults(bootstrap), { interval: 300, timeout: 40_000 })
      .toEqual(expected);
    await application.close();
    await application.ended;
    expect(await committedResults(bootstrap)).toEqual(expected);
    const changelogs = [...restored].filter((name) => name.startsWith(`${applicationId}-`));
    if (mode === "with") expect(changelogs).toEqual([]);
    else expect(changelogs).toContain("stored-counts-changelog");
  });
});

describe.each(dataSets("streams").slice(firstWithTags - 1))("the values without a codec in %s", (dataSet) => {
  it.for(["with", "without"])("keep their types %s the state folder", { timeout: 120_000 }, async (mode) => {
    using folder = unpack(dataSet);
    await using running = await runCluster({ brokers: 1, path: folder.path, settings: storedSettings(1) });
    const { bootstrap } = running.cluster;
    await using producer = new Producer({ bootstrap });
    await producer.send({ topic: taggedTopics.input, key: "key", value: "2" });
    const stateFolder = join(folder.path, mode === "with" ? "state" : "empty");
    await using _application = await taggedProgram({ ...api, Decimal }).start({ bootstrap, stateFolder });
    const values = [1n, 2n].map((n) => `date ${n}, decimal 0.0${n}, bytes ${n}, bigint ${2n ** 60n + n}`);
    await expect
      .poll(async () => (await topicContents(running.admin, bootstrap, taggedTopics.output)).records)
      .toMatchObject([{ value: values[0] }, { value: values.join(", ") }]);
  });
});

const missing = recentReleases.every(isInHistory)
  ? null
  : `the clone lacks one of ${recentReleases.join(", ")}`;

it.for(recentReleases)(
  "replaces the release %s one instance at a time",
  {
    ...skipWhen(missing),
    timeout: 120_000,
  },
  async (commit) => {
    using release = earlierRelease(commit);
    using folder = temporaryFolder("ottla-rolling-");
    const earlier = await release.load<typeof api>("client/index.ts", "streams/index.ts");
    await using cluster = await Cluster.start({ brokers: 1 });
    const { bootstrap } = cluster;
    const configs = { "retention.ms": -1 };
    await using admin = new client.Admin({ bootstrap });
    await admin.createTopics([...inputTopics, ...outputs].map((name) => ({ name, partitions: 1, configs })));
    const soon = <T>(read: () => T) => expect.poll(read, { timeout: 40_000, interval: 20 });
    await using stack = new AsyncDisposableStack();
    const instances: library.RunningStreams[] = [];
    const start = async (at: number, from: typeof api): Promise<void> => {
      await instances[at]?.close();
      const options = { bootstrap, stateFolder: join(folder.path, `${at}`), sessionTimeoutMs: 6_000 };
      instances[at] = stack.use(await storedProgram(from).start(options));
      await soon(() => instances.every((each) => each.tasks().length > 0)).toBe(true);
    };
    const inputs = [...firstHalf, ...secondHalf];
    const producer = cluster.producer();
    /** Each record is committed before the next is sent, so that the topics cannot overtake each other. */
    const feed = async (count: number): Promise<void> => {
      for (const input of inputs.splice(0, count)) {
        await sendInputs(producer, [input]);
        const [end] = await admin.listOffsets({ topic: input.topic, at: "latest" });
        await soon(() => admin.listGroupOffsets(applicationId)).toContainEqual(
          expect.objectContaining({ topic: input.topic, offset: end!.offset }),
        );
      }
    };

    await start(0, earlier);
    await start(1, earlier);
    await feed(14);
    await start(0, api);
    await feed(12);
    await start(1, api);
    await feed(inputs.length);
    await soon(() => committedResults(bootstrap)).toEqual(uninterruptedResults());
  },
);
