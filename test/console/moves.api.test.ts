// test: rebalancing and draining through the console's API. The tests share a cluster and run in order.
import { randomBytes } from "node:crypto";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import type { Admin } from "../../client/index.ts";
import { Cluster } from "../../testing/index.ts";
import { clusterSnapshot, throttleOf } from "../../tools/operations/balance/reassignment.ts";
import { type TestConsole, testConsole } from "./api-client.ts";

let cluster: Cluster;
let admin: Admin;
let served: TestConsole;

const eventually = <T>(check: () => Promise<T>): Promise<T> =>
  vi.waitFor(check, { timeout: 45_000, interval: 100 });
const plan = async (drain: number[], { api } = served) =>
  (await api.read.brokers.plan.$post({ json: { drain } })).json();
const start = async ({ id }: { id: string }, throttle: number | null, { api } = served) =>
  (await api.brokers["start-moves"].$post({ json: { plan: id, throttle } })).json();
const moves = async () => (await (await served.api.brokers.moves.$get()).json()).data;
const refusal = (text: string) => ({ kind: "conflict", message: expect.stringContaining(text) });

async function fill(partitions: readonly number[]): Promise<void> {
  await using producer = cluster.producer();
  for (const partition of partitions)
    for (let sent = 0; sent < 5; sent++)
      await producer.send({ topic: "orders", partition, value: randomBytes(500_000) });
}

async function create(name: string, replicaAssignments: number[][]): Promise<void> {
  await cluster.createTopic(name, { replicaAssignments });
}

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 3 });
  admin = cluster.admin();
  served = await testConsole({ connection: cluster.connection });
  await create("orders", [[1], [1], [1]]);
}, 60_000);

afterAll(async () => {
  await served[Symbol.asyncDispose]();
  await cluster.stop();
});

describe("moving replicas", { timeout: 120_000 }, () => {
  it("refuses a plan that the cluster has outdated", async () => {
    const shown = await plan([]);
    await create("wide", [[1, 2, 3]]);
    expect(await start(shown, 1_000)).toEqual(refusal("wide-0 was created"));
    expect(await start({ id: "gone" }, null)).toEqual(refusal("expired"));
    expect(await throttleOf(admin, 1)).toBeNull();
    expect((await plan([3])).stuck).toMatchObject([{ topic: "wide", broker: 3 }]);
    expect(await plan([9])).toMatchObject({ kind: "invalid" });
    await admin.deleteTopics(["wide"]);
    await eventually(async () => expect((await plan([3])).stuck).toEqual([]));
  });

  it("carries out the plan that was shown, once, although sizes have changed", async () => {
    const shown = await plan([]);
    await fill(shown.moves.map(({ partition }) => partition));
    expect((await plan([])).moves.map(({ partition }) => partition)).not.toEqual([0, 1]);
    const responses = await Promise.all([start(shown, 50_000_000), start(shown, null)]);
    expect(responses).toEqual([{ started: 2, refused: 0 }, refusal("")]);
    await eventually(async () =>
      expect(await moves()).toMatchObject({ moving: [], throttles: [], run: { outcome: { failed: 0 } } }),
    );
    const { partitions } = await clusterSnapshot(admin);
    for (const { topic, partition, to } of shown.moves)
      expect(partitions).toContainEqual(expect.objectContaining({ topic, partition, replicas: to }));
    expect(await start(shown, null)).toEqual(refusal("has moved"));
  });

  it("shows the moves and the throttle of a console that has stopped", async () => {
    {
      await using other = await testConsole({ connection: cluster.connection });
      const mine = await plan([2]);
      expect(await start(await plan([2], other), 1_000, other)).toEqual({ started: 1, refused: 0 });
      expect(await start(mine, null)).toEqual(refusal("moving already"));
    }
    const { moving } = await eventually(async () => {
      const now = await moves();
      expect(now).toMatchObject({ moving: [{ from: [2], obstacle: null }], throttles: { length: 3 } });
      return now;
    });
    expect(moving[0]!.bytes).toBeGreaterThan(Math.max(2_500_000, moving[0]!.copied));
    // A new replica that is still copying is out of sync on no page.
    const { api } = served;
    const { partition, to } = moving[0]!;
    await eventually(async () => {
      const { data } = await (await api.topics.one.$get({ query: { name: "orders" } })).json();
      expect([data.layout[partition]!.adding, data.underReplicated]).toEqual([to, 0]);
    });
    const overview = (await (await api.cluster.overview.$get()).json()).data;
    expect(overview.brokers.filter(({ outOfSync }) => outOfSync)).toEqual([]);
    expect((await (await api.cluster.map.$get({ query: {} })).json()).data.outOfSync).toBe(0);
    expect((await (await api.topics.list.$get()).json()).data).toMatchObject([{ underReplicated: 0 }]);
    const remove = () => served.api.brokers["remove-throttle"].$post({ json: {} });
    expect((await remove()).status).toBe(409);
    await admin.alterPartitionReassignments([{ ...moving[0]!, replicas: null }]);
    await eventually(async () => expect((await remove()).status).toBe(200));
    await eventually(async () => expect(await moves()).toMatchObject({ moving: [], throttles: [] }));
  });

  it("names a broker that dies, cancels without it, and removes its throttle when it returns", async () => {
    const shown = await plan([2]);
    const target = cluster.broker(shown.moves[0]!.to[0]!);
    await start(shown, 1_000);
    await target.kill();
    await eventually(async () =>
      expect((await moves()).moving).toMatchObject([{ obstacle: `Broker ${target.id} is down` }]),
    );
    await eventually(async () => expect((await admin.describeCluster()).brokers).toHaveLength(2));
    const cancelled = await served.api.brokers["cancel-moves"].$post({ json: {} });
    expect(await cancelled.json()).toEqual({ cancelled: 1, refused: 0 });
    await eventually(async () => expect(await plan([])).toEqual(refusal("is down and holds replicas")));
    await target.restart();
    await eventually(async () => expect(await throttleOf(admin, target.id)).toBeNull());
  });

  it("drains a broker", async () => {
    await eventually(async () => expect(await start(await plan([2]), null)).toMatchObject({ started: 1 }));
    await eventually(async () =>
      expect((await moves()).run).toMatchObject({ drain: [2], outcome: { failed: 0, left: 0 } }),
    );
  });
});
