// test: every built-in source feeds every built-in sink with their defaults. A pair either works, or its
// first error or flag names the remedy. test/connect/type-matrix has the unusual types and values.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { knownConnectors } from "../../../connect/connectors/known-connectors.ts";
import { Cluster } from "../../../testing/index.ts";
import { skipWhen } from "../../parts/missing.ts";
import { suiteFolder } from "../../support/folders.ts";
import { runRepair } from "../routine-work/copies.ts";
import { missingHdfs, startHdfs } from "../servers/hdfs.ts";
import { missingOpensearch, startOpensearch } from "../servers/opensearch.ts";
import { missingPostgres, startPostgres } from "../servers/postgres.ts";
import { missingS3, startS3 } from "../servers/s3.ts";
import { TestWorker } from "../test-worker.ts";
import { contentOf } from "./contents.ts";
import { type Destination, sinks } from "./sinks.ts";
import { type Feed, recordCount, sources, untilWritten, type World } from "./sources.ts";

const folder = suiteFolder();
const stack = new AsyncDisposableStack();
let world: World;
let feeds: Feed[];
let pairs = 0;

async function startSources(): Promise<void> {
  const use = async <T extends AsyncDisposable>(starting: Promise<T>): Promise<T> =>
    stack.use(await starting);
  const [postgres, s3, hdfs, search, cluster] = await Promise.all([
    use(startPostgres({ tls: false })),
    use(startS3()),
    use(startHdfs()),
    use(startOpensearch()),
    use(Cluster.start({ brokers: 1 })),
  ]);
  const worker = await use(TestWorker.start(cluster, {}));
  world = { stack, folder, postgres, s3, hdfs, search, cluster, worker };
  feeds = (await Promise.all(Object.values(sources).map((start) => start(world)))).flat();
  for (const feed of feeds) await untilWritten(cluster, feed.topic, recordCount(feed));
}

async function checkPair(name: string, connector: string, feed: Feed, to: Destination): Promise<void> {
  const { worker } = world;
  const waiting = { timeout: 90_000, interval: 250, message: feed.topic };
  // One record at a time, as they arrive from a running source.
  const arrival = { topics: feed.topic, "consumer.override.max.poll.records": 1 };
  const config = { "connector.class": connector, ...arrival, ...to.options };
  await worker.put(name, config);
  let { decision } = to;
  const followed = new Set<string>();
  const outcome = async () => {
    const state = await worker.state(name);
    const flags = await worker.flags(name);
    if (decision !== undefined && state.startsWith("FAILED") && state.includes(decision.named)) {
      await worker.stop(name);
      decision.prepare?.();
      await worker.put(name, { ...config, ...decision.set });
      await worker.request("PUT", `/connectors/${name}/resume`);
      decision = undefined;
    }
    for (const { repair } of flags.filter((it) => to.sql !== undefined && !followed.has(it.repair))) {
      followed.add(repair);
      await (repair.startsWith("ottla ") ? runRepair(worker, repair) : to.sql!(repair));
    }
    const content = await to.read().then(contentOf, String);
    const offsets = (await worker.offsets(name)) as { kafka_offset: number }[];
    const committed = offsets.reduce((sum, it) => sum + it.kafka_offset, 0);
    return { state, committed, flags: flags.map(({ id }) => id), undecided: decision?.named, content };
  };
  await expect.poll(outcome, waiting).toEqual({
    state: "RUNNING",
    committed: recordCount(feed),
    flags: to.losesDeletes ? [`lost-deletes:${feed.topic}`] : [],
    content: contentOf(to.expected),
  });
  if (to.warning === undefined) return;
  const warnings = async () => (await worker.tasks(name))[0]?.warnings?.join();
  await expect.poll(warnings, waiting).toContain(to.warning);
}

it("tries every built-in connector", () => {
  const named = (kind: string): string[] =>
    knownConnectors.all.flatMap(({ name, connector }) => (connector.kind === kind ? name : []));
  expect(Object.keys(sources).toSorted()).toEqual(named("source").toSorted());
  expect(Object.keys(sinks).toSorted()).toEqual(named("sink").toSorted());
});

const missing = missingPostgres ?? missingS3 ?? missingHdfs ?? missingOpensearch;

describe("every source", { ...skipWhen(missing), timeout: 240_000 }, () => {
  beforeAll(startSources, 400_000);
  afterAll(() => stack.disposeAsync(), 60_000);

  for (const [connector, variants] of Object.entries(sinks)) {
    it.for(Object.entries(variants))(`feeds ${connector}: %s`, async ([, variant]) => {
      const results = await Promise.allSettled(
        feeds.map(async (feed) => {
          const name = `pair${++pairs}`;
          const destination = await variant(feed, name, world);
          if (destination === null) return;
          await checkPair(name, connector, feed, destination).finally(() =>
            world.worker.request("DELETE", `/connectors/${name}`),
          );
        }),
      );
      const errors = results.flatMap((result) => (result.status === "rejected" ? result.reason : []));
      if (errors.length > 0) throw new AggregateError(errors);
    });
  }
});
