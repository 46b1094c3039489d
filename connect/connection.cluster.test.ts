// test: a connection option reaches every client of a worker, even if no code in Connect knows its name.
import { afterAll, beforeAll, expect, it } from "vitest";
import { realClientEnv } from "../base/real/client-env.ts";
import { TestWorker, valuesOf } from "../test/connect/test-worker.ts";
import { probeConnections } from "../test/support/fakes/connection-probe.ts";
import { Cluster } from "../testing/index.ts";
import { connectionOf } from "./config/client-settings.ts";
import { ConnectWorker, runConnector, sink, source } from "./index.ts";
import { loadWorkerContext } from "./real/worker-context.ts";
import { previewConnector } from "./runtime/preview.ts";

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1 });
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

const once = source({
  start: { isDone: false },
  async *read({ offset }) {
    if (!offset.isDone) yield { value: 1, offset: { isDone: true } };
  },
});

/** Rejects each record after its write, so that the task has to fetch it again for the dead letter. */
const rejecting = sink({
  open({ reject }) {
    const written: Parameters<typeof reject>[0][] = [];
    let ticks = 0;
    let safe: number | null = null;
    return {
      write: (records) => void written.push(...records),
      safe: () => safe,
      async tick() {
        if (written.length === 0 || ticks++ === 0) return;
        for (const record of written.splice(0)) await reject(record, "unwanted");
        safe = Number.POSITIVE_INFINITY;
      },
    };
  },
});

it("reaches the clients of a worker, its tasks, its REST API and a preview", async () => {
  using probe = probeConnections();
  const settings = { "group.id": "probed", "status.storage.partitions": 1 };
  await using worker = await TestWorker.start(cluster, { once, rejecting }, settings, probe.option);
  await worker.put("once", {
    topic: "numbers",
    "exactly.once.support": "required",
    "offsets.storage.topic": "own-offsets",
  });
  await expect.poll(() => worker.offsets("once")).toEqual([{ isDone: true }]);
  await worker.put("rejecting", {
    topics: "numbers",
    "tasks.max": "auto",
    "errors.tolerance": "all",
    "errors.deadletterqueue.topic.name": "rejected",
  });
  await expect.poll(() => worker.offsets("rejecting")).toEqual([{ kafka_offset: expect.any(Number) }]);
  const workerContext = await loadWorkerContext({}, { bootstrap: cluster.bootstrap, ...probe.option });
  const config = { name: "shown", "connector.class": "file-sink", topics: "rejected" };
  expect((await previewConnector(realClientEnv(), workerContext, config, 1)).records).toHaveLength(1);
  expect(probe.missed).toEqual([]);
  expect(probe.reached).toContainEqual(expect.stringMatching(/^connect-/));
});

it("reaches the clients of runConnector", async () => {
  using probe = probeConnections();
  const stopping = new AbortController();
  const stopsWhenStored = source({
    start: {},
    async *read({ onStored }) {
      onStored(() => stopping.abort());
      yield { value: 1, offset: { at: 1 } };
    },
  });
  const options = { name: "alone", config: { topic: "alone" }, signal: stopping.signal };
  await runConnector(stopsWhenStored, { bootstrap: cluster.bootstrap, ...probe.option, ...options });
  expect(probe.missed).toEqual([]);
  expect(probe.reached).not.toEqual([]);
  expect(await valuesOf(cluster, "alone")).toEqual([1]);
});

// The probe cannot see into another thread, so this uses an option that the broker reports.
it("reaches a task in its own thread", async () => {
  await cluster.createTopic("quiet", { partitions: 1 });
  await using worker = await ConnectWorker.start({
    settings: { "bootstrap.servers": cluster.bootstrap, listeners: "http://127.0.0.1:0" },
    connection: { clientId: "from-the-worker" },
    env: realClientEnv({ logLevel: "error" }),
  });
  const config = { name: "threaded", "connector.class": "file-sink", topics: "quiet" };
  await worker.put({ name: "threaded", config, initialState: "RUNNING" });
  await using admin = cluster.admin();
  await expect
    .poll(() => admin.describeGroups(["connect-threaded"]))
    .toMatchObject([{ members: [{ clientId: "from-the-worker" }] }]);
});

it("follows a connector's override to additional clients, except for tuning options", () => {
  using probe = probeConnections();
  const consumer = { bootstrap: "other", requestTimeoutMs: 100, groupId: "own", ...probe.option };
  const worker = { bootstrap: "home", clientId: "worker" };
  expect(
    connectionOf(
      { producer: {}, consumer, admin: {}, adminSecurity: { producer: {}, consumer: {} } },
      "consumer",
      worker,
    ),
  ).toEqual({
    bootstrap: "other",
    clientId: "worker",
    ...probe.option,
  });
});

it("is checked before the worker starts", async () => {
  const starting = ConnectWorker.start({
    settings: { "bootstrap.servers": cluster.bootstrap, listeners: "http://127.0.0.1:0" },
    connection: { connectTimeoutMs: -1 },
  });
  await expect(starting).rejects.toThrow(/ConnectWorker.start.*connectTimeoutMs/);
});
