// test: the lag metrics of real brokers that have no replica of most partitions.
import { expect, it } from "vitest";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import { Admin, Producer } from "../../client/index.ts";
import { DevCluster } from "../../tools/cli/launch/dev-cluster.ts";
import { skipWhen } from "../parts/missing.ts";
import { createTopic, type RunningCluster, runCluster, temporaryFolder } from "../process/running-cluster.ts";
import { earlierRelease, isInHistory } from "../upgrade/earlier-release.ts";

const timeout = 240_000;
const patient = { timeout: 60_000, interval: 500 };
const range = (length: number): number[] => Array.from({ length }, (_, n) => n);
const addressesOf = ({ cluster }: RunningCluster): string[] => cluster.brokers.map(({ http }) => http);

/** The group and value of each series of `ottla_groups_lag_NAME`. */
async function scrape(addresses: readonly string[], name: string): Promise<[string, number][]> {
  const texts = await Promise.all(
    addresses.map(async (one) => (await fetch(`http://${one}/metrics`)).text()),
  );
  const series = new RegExp(`^ottla_groups_lag_${name}\\{consumergroup="(.*)"\\} (\\d+)$`, "gm");
  return [...texts.join("\n").matchAll(series)].map(([, group, value]) => [group!, Number(value)]);
}

/** How many series have each value. */
async function tally(addresses: readonly string[], name = "records"): Promise<Record<number, number>> {
  const counts: Record<number, number> = {};
  for (const [, value] of await scrape(addresses, name)) counts[value] = (counts[value] ?? 0) + 1;
  return counts;
}

async function write({ cluster }: RunningCluster, partitions: number): Promise<void> {
  await using producer = new Producer({ ...cluster.connection, bootstrap: cluster.bootstrap });
  await Promise.all(
    range(1_200).map((n) => producer.send({ topic: "t", partition: n % partitions, value: "x" })),
  );
}

/** Leaves each group 1,200 records behind. */
async function fallBehind(
  running: RunningCluster,
  size: { groups: number; partitions: number; replicas: number },
) {
  const { admin } = running;
  await createTopic(admin, "t", size.partitions, size.replicas);
  await write(running, size.partitions);
  const offsets = range(size.partitions).map((partition) => ({ topic: "t", partition, offset: 0 }));
  for (let first = 0; first < size.groups; first += 20)
    await Promise.all(range(20).map((n) => admin.alterGroupOffsets(`g${first + n}`, offsets)));
}

it("2,000 groups on six brokers each have one total, also while a broker hangs", { timeout }, async () => {
  // With a long session, the paused broker is still asked about its partitions.
  await using running = await runCluster({ brokers: 6, settings: { "broker.session.timeout.ms": "120000" } });
  await fallBehind(running, { groups: 2_000, partitions: 48, replicas: 3 });
  const all = addressesOf(running);
  await expect.poll(() => tally(all), patient).toEqual({ 1200: 2_000 });
  await using producer = new Producer({ bootstrap: running.cluster.bootstrap });
  const { partitions } = (await running.admin.describeTopics(["t"]))[0]!;
  const others = all.slice(0, 5);
  const { 1200: groups } = await tally(others);
  const partition = partitions.findIndex(({ replicas }) => !replicas.includes(6));
  await producer.send({ topic: "t", partition, value: "x" });
  running.cluster.pause(6);
  try {
    await producer.send({ topic: "t", partition, value: "only a new measurement counts this" });
    // The others may take over its groups meanwhile.
    const atLeastTheirOwn = expect.toSatisfy((count: number) => count >= groups!);
    await expect.poll(() => tally(others), patient).toEqual({ 1202: atLeastTheirOwn });
    await expect.poll(() => tally(others, "unknown_partitions"), patient).toEqual({});
  } finally {
    running.cluster.resume(6);
  }
});

it("a secured node with two brokers has complete totals", { timeout }, async () => {
  using folder = temporaryFolder("ottla-lag-");
  const cluster = await DevCluster.start({
    path: folder.path,
    brokers: 1,
    firstPort: await freeFirstPort("127.0.0.1", 3),
    secure: true,
    settings: { "ottla.brokers.per.node": "2" },
  });
  await using stopped = { [Symbol.asyncDispose]: () => cluster.stop() };
  await cluster.ready({ timeoutMs: 60_000 });
  await using admin = new Admin({ ...cluster.connection, bootstrap: cluster.bootstrap });
  await fallBehind({ ...stopped, cluster, admin }, { groups: 20, partitions: 12, replicas: 1 });
  const { partitions } = (await admin.describeTopics(["t"]))[0]!;
  expect(new Set(partitions.map(({ leader }) => leader))).toEqual(new Set([1, 1001]));
  const first = cluster.broker(1).http;
  const second = first.replace(/\d+$/, (port) => String(Number(port) + 10));
  await expect.poll(() => tally([first, second]), patient).toEqual({ 1200: 20 });
});

const release = "a3b05c52";
const needsHistory = skipWhen(isInHistory(release) ? null : "release 0.4 is not in the git history");

it("beside a 0.4 broker, a total is complete or withheld", { timeout, ...needsHistory }, async () => {
  using earlier = earlierRelease(release);
  let oldId = -1;
  await using running = await runCluster({
    brokers: 3,
    launcherOf: (id) => (id === oldId ? earlier.launcher : undefined),
  });
  const { admin, cluster } = running;
  // A new cluster has a level that release 0.4 does not know.
  await admin.updateFeatures([{ feature: "metadata.version", level: 5, kind: "downgrade" }]);
  await expect
    .poll(() => admin.describeFeatures(3))
    .toContainEqual(expect.objectContaining({ finalized: 5 }));
  await cluster.stopBroker(3);
  oldId = 3;
  cluster.startBroker(3);
  await cluster.ready({ timeoutMs: 60_000, only: 3 });
  await expect.poll(async () => (await admin.describeCluster()).brokers).toHaveLength(3);
  await fallBehind(running, { groups: 20, partitions: 12, replicas: 2 });
  const groups = await admin.describeGroups(range(20).map((n) => `g${n}`));
  const upgraded = groups.filter(({ coordinator }) => coordinator.id !== oldId);
  const all = addressesOf(running);
  await expect.poll(() => tally(all), patient).toEqual({ 1200: upgraded.length });
  await createTopic(admin, "single", 3, 1);
  const offsets = range(3).map((partition) => ({ topic: "single", partition, offset: 0 }));
  await admin.alterGroupOffsets(upgraded[0]!.groupId, offsets);
  await expect.poll(() => tally(all, "unknown_partitions"), patient).toEqual({ 1: 1 });
  expect(await tally(all)).toEqual({ 1200: upgraded.length - 1 });
  await cluster.stopBroker(3);
  oldId = -1;
  cluster.startBroker(3);
  await expect.poll(() => tally(all), patient).toEqual({ 1200: 20 });
});

it("the lag in seconds counts only how long deliverable records have waited", { timeout }, async () => {
  const startedMs = performance.now();
  await using running = await runCluster({ brokers: 1 });
  const { admin, cluster } = running;
  const committed = { idle: 1, marker: 1, aborted: 0, deleted: 0, open: 0, historical: 0, future: 0 };
  for (const topic of Object.keys(committed)) await createTopic(admin, topic, 1, 1);
  await using producer = new Producer({ bootstrap: cluster.bootstrap });
  await using transactional = new Producer({ bootstrap: cluster.bootstrap, transactionalId: "t" });
  const first = transactional.beginTransaction();
  await first.send({ topic: "marker", value: "x" });
  await first.commit();
  const second = transactional.beginTransaction();
  for (const _ of range(5)) await second.send({ topic: "aborted", value: "x".repeat(20_000) });
  await second.abort();
  const open = transactional.beginTransaction();
  await open.send({ topic: "open", value: "x" });
  for (const topic of ["idle", "deleted"]) await producer.send({ topic, value: "x" });
  await admin.deleteRecords([{ topic: "deleted", partition: 0, before: 1 }]);
  await producer.send({ topic: "future", value: "x", timestamp: Date.now() + 1_800_000 });
  await producer.send({ topic: "historical", value: "x", timestamp: Date.now() - 86_400_000 });
  for (const [topic, offset] of Object.entries(committed))
    await admin.alterGroupOffsets(topic, [{ topic, partition: 0, offset }]);
  const seconds = async () => Object.fromEntries(await scrape(addressesOf(running), "seconds"));
  const some = expect.toSatisfy(
    (value: number) => value > 0 && value * 1_000 < performance.now() - startedMs,
  );
  const expected = { idle: 0, marker: 0, aborted: 0, deleted: 0, open: some, historical: some, future: some };
  await expect.poll(seconds, patient).toEqual(expected);

  await open.abort();
  for (const topic of ["idle", "marker"]) await producer.send({ topic, value: "x" });
  await expect.poll(seconds, patient).toEqual({ ...expected, open: 0, idle: some, marker: some });
  const { idle, marker, historical } = await seconds();
  expect(Math.max(idle!, marker!)).toBeLessThan(historical!);
});
