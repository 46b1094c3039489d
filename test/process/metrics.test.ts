// test: the metrics of a cluster are right. After load, a kill and a restart each everyday metric has
// changed, the record counts are those of the client, and so is the lag of groups.
import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { Consumer, Producer } from "../../client/index.ts";
import { createTopic, inSync, type RunningCluster, runCluster } from "./running-cluster.ts";

const page = readFileSync(new URL("../../docs/operate/metrics.md", import.meta.url), "utf8");
/** The names of the metrics under a heading of the page, without their labels. */
function namesUnder(heading: string): string[] {
  const section = page.split("\n## ").find((part) => part.startsWith(heading))!;
  return [...section.matchAll(/`((?:kafka|ottla)_\w+)[`{]/g)].map((match) => match[1]!);
}

const daily = namesUnder("Everyday metrics");
const trouble = namesUnder("Metrics for troubleshooting");

/** The values of one node's metrics: by name, then by series. */
type Scrape = Map<string, Map<string, number>>;

function parse(text: string): Scrape {
  const found: Scrape = new Map();
  for (const line of text.split("\n")) {
    const match = /^(\w+)(\{.*\})? (\S+)$/.exec(line);
    if (match === null) continue;
    const name = match[1]!.replace(/_(count|sum|bucket)$/, (end) =>
      isHistogram(text, match[1]!, end) ? "" : end,
    );
    const series = found.get(name) ?? new Map<string, number>();
    found.set(name, series.set(`${match[1]}${match[2] ?? ""}`, Number(match[3])));
  }
  return found;
}

function isHistogram(text: string, name: string, end: string): boolean {
  return text.includes(`# TYPE ${name.slice(0, -end.length)} histogram`);
}

async function scrapeAll({ cluster }: RunningCluster): Promise<Scrape[]> {
  const scrapes: Scrape[] = [];
  for (const { http } of cluster.brokers) {
    const response = await fetch(`http://${http}/metrics`).catch(() => null);
    if (response !== null) scrapes.push(parse(await response.text()));
  }
  return scrapes;
}

const sumOf = (scrapes: readonly Scrape[], name: string, label: string): number =>
  scrapes.reduce((sum, one) => sum + (one.get(name)?.get(`${name}{${label}}`) ?? 0), 0);

async function write(bootstrap: string, count: number): Promise<void> {
  await using producer = new Producer({ bootstrap, acks: "all" });
  for (let number = 0; number < count; number++)
    await producer.enqueue({ topic: "flights", key: `key-${number % 50}`, value: `value-${number}` });
  await producer.flush();
}

/** A group reads some records of each of the six partitions and commits them. */
async function readSome(bootstrap: string, groupId: string): Promise<void> {
  const consumer = new Consumer({ bootstrap, groupId, offsetReset: "earliest", autoCommit: false });
  await consumer.subscribe(["flights"]);
  const counts = new Map<number, number>();
  for await (const { partition } of consumer) {
    counts.set(partition, (counts.get(partition) ?? 0) + 1);
    if (counts.size === 6 && Math.min(...counts.values()) >= 10) break;
  }
  await consumer.commit();
  await consumer.close();
}

/** For each partition: the group's lag and offset in the metrics of all nodes. */
function lagIn(scrapes: readonly Scrape[], groupId: string): string[] {
  const values = (name: string, partition: number): number[] => {
    const labels = `consumergroup="${groupId}",topic="flights",partition="${partition}"`;
    return scrapes.flatMap((one) => one.get(name)?.get(`${name}{${labels}}`) ?? []);
  };
  return Array.from({ length: 6 }, (_, partition) => {
    const [lag, offset] = ["kafka_consumergroup_lag", "kafka_consumergroup_current_offset"].map((name) =>
      values(name, partition),
    );
    return `${partition}: ${lag} behind at ${offset}`;
  });
}

/**
 * Expects the same lag from the client. A broker that does not know the newest log end offset yet is a
 * moment late.
 */
async function expectSameLag(running: RunningCluster, groupId: string): Promise<number> {
  const { lag: total, partitions } = await running.admin.groupLag(groupId);
  const expected = partitions.map((one) => `${one.partition}: ${one.lag} behind at ${one.committed}`);
  const inMetrics = async (): Promise<string[]> => lagIn(await scrapeAll(running), groupId);
  await expect.poll(inMetrics, { timeout: 10_000 }).toEqual(expected);
  return total;
}

it("metrics change with what happens, and agree with the client", { timeout: 180_000 }, async () => {
  await using running = await runCluster({ brokers: 3 });
  const { cluster, admin } = running;
  const changed = new Set<string>();
  const first = new Map<string, string>();
  const scrape = async (): Promise<Scrape[]> => {
    const scrapes = await scrapeAll(running);
    for (const [node, metrics] of scrapes.entries())
      for (const [name, series] of metrics) {
        const values = JSON.stringify([...series]);
        const before = first.get(`${node} ${name}`) ?? values;
        first.set(`${node} ${name}`, before);
        if (before !== values || [...series.values()].some((value) => value !== 0)) changed.add(name);
      }
    return scrapes;
  };
  await scrape();
  await createTopic(admin, "flights", 6, 3);
  await createTopic(admin, "imports", 1, 3);
  await write(cluster.bootstrap, 5_000);
  const consumer = new Consumer({ bootstrap: cluster.bootstrap });
  await consumer.assign([{ topic: "flights", from: "earliest" }]);
  let read = 0;
  for await (const record of consumer.readToEnd()) read += record.offset >= 0 ? 1 : 0;
  await consumer.close();
  expect(read).toBe(5_000);
  await readSome(cluster.bootstrap, "crew");
  const behind = await expectSameLag(running, "crew");
  expect(behind).toBeGreaterThan(0);
  expect(behind).toBeLessThanOrEqual(4_940);
  await using importer = new Producer({ bootstrap: cluster.bootstrap, transactionalId: "import" });
  const transaction = importer.beginTransaction();
  await transaction.send({ topic: "imports", value: "open" });
  const scrapes = await scrape();
  await transaction.commit();
  expect(sumOf(scrapes, "kafka_server_brokertopicmetrics_messagesin_total", 'topic="flights"')).toBe(5_000);
  const bytesIn = sumOf(scrapes, "kafka_server_brokertopicmetrics_bytesin_total", 'topic="flights"');
  const bytesOut = sumOf(scrapes, "kafka_server_brokertopicmetrics_bytesout_total", 'topic="flights"');
  expect(bytesOut).toBeGreaterThanOrEqual(bytesIn);
  // After this kill another broker coordinates the group.
  const [group] = await admin.describeGroups(["crew"]);
  const { id } = group!.coordinator;
  await cluster.kill(id);
  const deadline = performance.now() + 60_000;
  await write(cluster.bootstrap, 1_000);
  // The shrink is counted at once, but the gauge is updated a moment later.
  const manager = "kafka_server_replicamanager_";
  const shrunk = [`${manager}isrshrinks_total`, `${manager}underreplicatedpartitions`];
  while (performance.now() < deadline) {
    await scrape();
    if (shrunk.every((name) => changed.has(name))) break;
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
  expect(await expectSameLag(running, "crew")).toBe(behind + 1_000);
  cluster.startBroker(id);
  await cluster.ready({ timeoutMs: 60_000 });
  await write(cluster.bootstrap, 1_000);
  await inSync(admin, "flights", 3);
  // The kill may have reset the count of the first transaction. A coordinator counts after it has answered.
  await importer.transaction((second) => second.send({ topic: "imports", value: "committed" }));
  const committed = async (): Promise<number> =>
    sumOf(await scrape(), "ottla_transactions_ended_total", 'outcome="committed"');
  await expect.poll(committed, { timeout: 10_000 }).toBeGreaterThan(0);
  const last = await scrape();
  expect(daily.filter((name) => !changed.has(name))).toEqual([]);
  // The page documents all metrics, and only metrics that exist.
  const names = last.flatMap((one) => [...one.keys()]);
  const found = new Set(names.filter((name) => /^(kafka|ottla)_/.test(name)));
  expect([...found].filter((name) => !daily.includes(name) && !trouble.includes(name))).toEqual([]);
  expect(daily.filter((name) => !found.has(name))).toEqual([]);
  expect([...daily, ...trouble]).toEqual(expect.arrayContaining(namesUnder("What to alert on")));
});
