// test: a live shop moves from Apache Kafka to Ottla with the commands that a user would type. The tests are
// the steps of one move. For another Kafka release, set KAFKA_ANCHOR_HOME to a folder with its jars in libs/.
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { freePort } from "../../base/real/free-ports.ts";
import { Admin, Producer, string, topic } from "../../client/index.ts";
import { avro } from "../../registry/index.ts";
import { kafkaFrom, kafkaLibs } from "../../tools/bench/systems/apache-kafka.ts";
import type { BenchCluster } from "../../tools/bench/systems/bench-cluster.ts";
import { skipWhen } from "../parts/missing.ts";
import { ottla, ottlaJson, type RunningCommand, runCommand } from "../process/command.ts";
import { allInSync, type RunningCluster, runCluster } from "../process/running-cluster.ts";
import { suiteFolder } from "../support/folders.ts";
import { until } from "../support/until.ts";
import {
  type Analytics,
  type Billing,
  Checkout,
  compactedOffsets,
  compactStock,
  compileBilling,
  kafkaSettings,
  orderSchema,
  orders,
  placeOf,
  readAll,
  type Site,
  sales,
  sold,
  startAnalytics,
  stockOffsets,
} from "./shop.ts";

const missing = await kafkaLibs().then(
  () => null,
  () => "Apache Kafka, which needs Java and Maven",
);
const timeout = 180_000;
const polling = { timeout: 90_000, interval: 250 };

const folder = suiteFolder();
const stack = new AsyncDisposableStack();
let kafka: BenchCluster;
let source: Admin;
let target: RunningCluster;
let oldSite: Site;
let newSite: Site;
let registry: RunningCommand;
let mirror: RunningCommand | undefined;
let checkout: Checkout;
let analytics: Analytics;
let streams: AsyncDisposable;
let bill: Billing;
const billed: string[] = [];
let deletedClicks: string[];

const mirrorArgs = (...args: string[]): string[] => [
  "mirror",
  ...args,
  "--from",
  oldSite.bootstrap,
  "--bootstrap",
  newSite.bootstrap,
];
const startMirror = (): RunningCommand => stack.use(runCommand(mirrorArgs("run", "--refresh", "1s")));
const startSales = (site: Site, state: string) =>
  sales.start({ ...site, guarantee: "exactlyOnce", commitIntervalMs: 500, stateFolder: join(folder, state) });
const offsetsOf = async (admin: Admin, name: string, at: "earliest" | "latest"): Promise<number[]> =>
  (await admin.listOffsets({ topic: name, at })).map(({ offset }) => offset);
const leaderOfOrders = async (admin: Admin): Promise<number> =>
  (await admin.describeTopics(["orders"]))[0]!.partitions[0]!.leader;

/** Waits for new orders, and then for their copies. */
async function copyAdvances(): Promise<void> {
  await checkout.rounds(4);
  const ends = await offsetsOf(source, "orders", "latest");
  const isCopied = async () =>
    (await offsetsOf(target.admin, "orders", "latest")).every((end, at) => end >= ends[at]!);
  await until("the new orders are copied", isCopied, { retriesErrors: true, intervalMs: 250 });
}

async function startClusters(): Promise<void> {
  const environment = { KAFKA_ANCHOR_HEAP: "-Xmx512m -XX:TieredStopAtLevel=1" };
  kafka = stack.use(await kafkaFrom(null, folder)({ brokers: 3, settings: kafkaSettings, environment }));
  const { bootstrap } = kafka.connection;
  source = stack.use(new Admin({ bootstrap }));
  const listen = `127.0.0.1:${await freePort()}`;
  registry = stack.use(runCommand(["schemas", "serve", "--bootstrap", bootstrap, "--listen", listen]));
  target = stack.use(await runCluster({ brokers: 3, schemas: true }));
  oldSite = { bootstrap, schemaRegistry: `http://${listen}` };
  newSite = { bootstrap: target.cluster.bootstrap };
  const isUp = async () => (await fetch(`http://${listen}/subjects`)).ok;
  await until("the registry is up", isUp, { retriesErrors: true, intervalMs: 250, state: registry.output });
}

async function deleteClicks(before: number): Promise<void> {
  await analytics.caughtUp();
  await source.deleteRecords([{ topic: "clicks", partition: 0, before }]);
  deletedClicks = Array.from({ length: before }, (_, offset) => placeOf({ partition: 0, offset }));
}

async function contentOf(site: Site, admin: Admin, name: string) {
  const hex = (bytes: Uint8Array | null) => bytes && Buffer.from(bytes).toString("hex");
  const records = (await readAll(site, topic(name), "readUncommitted")).map((one) => ({
    place: placeOf(one),
    timestamp: one.timestamp,
    key: hex(one.key),
    value: hex(one.value),
    headers: one.headers.map(({ key, value }) => [key, hex(value)]),
  }));
  return {
    records,
    committed: (await readAll(site, topic(name))).map(placeOf),
    starts: await offsetsOf(admin, name, "earliest"),
    ends: await offsetsOf(admin, name, "latest"),
  };
}

describe("a shop that moves from Apache Kafka", { ...skipWhen(missing), timeout }, () => {
  let hasFailed = false;
  beforeAll(startClusters, timeout);
  afterAll(() => stack.disposeAsync(), timeout);
  beforeEach(({ skip, onTestFailed }) => {
    skip(hasFailed, "an earlier step has failed");
    onTestFailed(() => {
      hasFailed = true;
      console.log(`the mirror's output:\n${mirror?.output() ?? ""}`);
    });
  });

  it("runs on Kafka, with compacted and deleted records", async () => {
    await source.createTopics(["orders", "clicks", "sold"].map((name) => ({ name, partitions: 3 })));
    [bill] = await Promise.all([compileBilling(folder), compactStock(oldSite, source)]);
    checkout = stack.use(new Checkout(oldSite, "old"));
    analytics = stack.use(await startAnalytics(oldSite));
    streams = stack.use(await startSales(oldSite, "old"));
    await checkout.rounds(10);
    billed.push(...(await bill(oldSite, 25)));
    await deleteClicks(5);
  });

  it("has a plan without conflicts", async () => {
    expect(await ottlaJson(mirrorArgs("plan"))).toMatchObject({
      topics: expect.arrayContaining(
        ["_schemas", "orders", "stock"].map((name) => expect.objectContaining({ name })),
      ),
      groups: ["analytics", "billing", "sales"],
      conflicts: [],
    });
  });

  it("is copied to topics that can be read but not written", async () => {
    mirror = startMirror();
    await copyAdvances();
    expect((await readAll(newSite, orders))[0]!.value.product).toMatch(/^product-/);
    await using producer = new Producer(newSite);
    await expect(producer.send({ topic: "clicks", value: "too early" })).rejects.toThrow(/mirror/);
  });

  it("is copied after the mirror is killed", async () => {
    process.kill(mirror!.pid, "SIGKILL");
    await mirror!.ended;
    await checkout.rounds(3);
    mirror = startMirror();
    await copyAdvances();
  });

  it("is copied after a leader at the source is killed", async () => {
    const leader = await leaderOfOrders(source);
    await kafka.kill(leader);
    await copyAdvances();
    await kafka.revive(leader);
  });

  it("is copied after a leader at the target is killed", async () => {
    const leader = await leaderOfOrders(target.admin);
    await target.cluster.kill(leader);
    await copyAdvances();
    target.cluster.startBroker(leader);
    await Promise.all([allInSync(source), allInSync(target.admin)]);
  });

  it("is verified while it runs, but not promoted", async () => {
    expect(await ottlaJson(mirrorArgs("verify"))).toMatchObject({ differences: [] });
    const refused = await ottla(mirrorArgs("promote", "--all", "--execute", "--timeout", "2s"));
    expect(refused).toMatchObject({ code: 1, err: expect.stringContaining("Nothing was promoted") });
  });

  it("stops with every group behind, and is promoted", async () => {
    billed.push(...(await bill(oldSite, 52)));
    await deleteClicks(17);
    await expect.poll(() => readAll(oldSite, sold), polling).not.toEqual([]);
    await Promise.all([analytics.stop(), streams[Symbol.asyncDispose]()]);
    await checkout.rounds(4);
    await checkout.stop();
    await registry.stop();
    const promoted = await ottlaJson(mirrorArgs("promote", "--all", "--execute"));
    expect(promoted).toMatchObject({ executed: true, groups: 3, leftBehind: [] });
    expect(await mirror!.stop()).toBe(0);
    for (const group of ["analytics", "billing", "sales"])
      expect((await target.admin.groupLag(group)).lag, group).toBeGreaterThan(0);
  });

  it("has the same record at every offset", async () => {
    for (const { name } of await source.listTopics())
      expect(await contentOf(newSite, target.admin, name), name).toEqual(
        await contentOf(oldSite, source, name),
      );
    const { records, committed } = await contentOf(newSite, target.admin, "orders");
    expect(records.length).toBeGreaterThan(committed.length);
    expect(await stockOffsets(newSite)).toEqual(compactedOffsets);
    expect(await offsetsOf(target.admin, "clicks", "earliest")).toEqual([17, 0, 0]);
    expect(await ottlaJson(mirrorArgs("verify"))).toMatchObject({ differences: [] });
  });

  it("takes orders without Kafka, in the old schema and a new one", async () => {
    await Promise.all([1, 2, 3].map((id) => kafka.kill(id)));
    await using moved = new Checkout(newSite, "new");
    await moved.rounds(6);
    await moved.stop();
    const value = avro({
      ...orderSchema,
      fields: [...orderSchema.fields, { name: "note", type: "string", default: "" }],
    });
    await using producer = new Producer(newSite);
    await producer.send({
      topic: topic("orders", { key: string(), value }),
      key: "gift",
      value: { product: "product-0", note: "wrap it" },
    });
    const keys = (await readAll(newSite, orders)).map(({ key }) => key);
    expect(moved.confirmed).not.toEqual([]);
    expect(keys.sort()).toEqual([...checkout.confirmed, ...moved.confirmed, "gift"].sort());
    const schemaIds = (await readAll(newSite, topic("orders"))).map((one) =>
      Buffer.from(one.value!).readInt32BE(1),
    );
    expect(schemaIds.filter((id) => id !== 1)).toEqual([2]);
  });

  it("bills each order once in Java", async () => {
    expect(billed).toHaveLength(25 + 52);
    billed.push(...(await bill(newSite)));
    expect(billed.sort()).toEqual((await readAll(newSite, orders)).map(placeOf).sort());
  });

  it("reads each click once with kafkajs", async () => {
    await using moved = await startAnalytics(newSite);
    await moved.caughtUp();
    // On Kafka it may repeat clicks when its coordinator is killed, which has nothing to do with the move.
    const seen = [...new Set(analytics.seen), ...moved.seen];
    const clicks = (await readAll(newSite, topic("clicks"))).map(placeOf);
    expect(seen.sort()).toEqual([...deletedClicks, ...clicks].sort());
  });

  it("continues its counts in Streams", async () => {
    await ottlaJson(["streams", "adopt", "sales", "--execute", "--bootstrap", newSite.bootstrap]);
    const byProduct = Map.groupBy(await readAll(newSite, orders), ({ value }) => value.product);
    const expected = new Map([...byProduct].map(([product, all]) => [product, all.length]));
    // Without the orders that it has counted, starting from scratch cannot reach the same totals.
    const counted = (await target.admin.listGroupOffsets("sales")).filter((one) => one.topic === "orders");
    expect(counted.filter(({ offset }) => offset > 0)).toHaveLength(3);
    await target.admin.deleteRecords(
      counted.map(({ partition, offset }) => ({ topic: "orders", partition, before: offset })),
    );
    await using _running = await startSales(newSite, "new");
    const counts = async () => new Map((await readAll(newSite, sold)).map(({ key, value }) => [key, value]));
    await expect.poll(counts, polling).toEqual(expected);
    // A count never repeats or goes back.
    for (const updates of Map.groupBy(await readAll(newSite, sold), ({ key }) => key).values()) {
      const values = updates.map(({ value }) => value);
      expect(values).toEqual([...new Set(values)].sort((a, b) => a - b));
    }
  });
});
