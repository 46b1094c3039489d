// test: `ottla log` on the files of a real node, and what the node does with them afterwards.
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { Consumer, Producer } from "../../client/index.ts";
import { ottla } from "../process/command.ts";
import { inSync, type RunningCluster, runCluster } from "../process/running-cluster.ts";
import { until } from "../support/until.ts";

const topic = "orders";
const firstSegment = `${"0".repeat(20)}.log`;
const timeout = 300_000;

/** One node with ten records in batches of their own. It is left running. */
async function written(): Promise<RunningCluster & { data: string; start(): Promise<void> }> {
  const running = await runCluster({ brokers: 1 });
  const { cluster, admin } = running;
  await admin.createTopics([{ name: topic, partitions: 1 }]);
  await using producer = new Producer({ bootstrap: cluster.bootstrap });
  for (let n = 0; n < 10; n++) await producer.send({ topic, value: `record ${n}` });
  const start = (): Promise<void> => {
    cluster.startBroker(1);
    return cluster.ready({ timeoutMs: 60_000 });
  };
  return Object.assign(running, { data: cluster.folder.dataPath(1), start });
}

function damage(data: string, value: string): void {
  const path = join(data, `${topic}-0`, firstSegment);
  const bytes = readFileSync(path);
  bytes[bytes.indexOf(value)]! ^= 1;
  writeFileSync(path, bytes);
}

async function offsets({ cluster, admin }: RunningCluster): Promise<number[]> {
  await inSync(admin, topic, 1);
  await using consumer = new Consumer({ bootstrap: cluster.bootstrap });
  await consumer.assign([{ topic, from: "earliest" }]);
  return (await Array.fromAsync(consumer.readToEnd())).map(({ offset }) => offset);
}

it("check lists the damage, and after salvage the node serves the rest", { timeout }, async () => {
  await using running = await written();
  const { data, cluster } = running;
  expect(await ottla(["log", "check", data])).toMatchObject({
    code: 1,
    err: expect.stringContaining("in use"),
  });
  await cluster.stopBroker(1);
  damage(data, "record 3");
  damage(data, "record 9");

  const check = await ottla(["log", "check", data, "--json"]);
  const lost = [3, 9].map((from) => ({ from, to: from + 1 }));
  expect(JSON.parse(check.out)).toMatchObject([{ findings: [{ log: "orders-0", state: "damaged", lost }] }]);
  expect(check).toMatchObject({ code: 1, err: expect.stringContaining("log salvage") });
  const dump = await ottla(["log", "dump", join(data, "orders-0")]);
  expect(
    dump.out
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line).offset),
  ).toEqual([0, 1, 2, 4, 5, 6, 7, 8]);
  expect(await ottla(["log", "salvage", data])).toMatchObject({
    code: 0,
    out: expect.stringContaining("offset 3 is lost"),
  });
  expect(await ottla(["log", "check", data])).toMatchObject({ code: 0 });

  await running.start();
  expect(await offsets(running)).toEqual([0, 1, 2, 4, 5, 6, 7, 8]);
  await using producer = new Producer({ bootstrap: cluster.bootstrap });
  expect(await producer.send({ topic, value: "next" })).toMatchObject({ offset: 10 });
});

it("a node salvages its only replica, and status lists the loss until it is accepted", {
  timeout,
}, async () => {
  await using running = await written();
  const { data, cluster, admin } = running;
  await cluster.stopBroker(1);
  damage(data, "record 3");
  // Without its index files the segment is read at the start.
  for (const name of readdirSync(join(data, "orders-0")))
    if (name.endsWith("index")) rmSync(join(data, "orders-0", name));
  await running.start();

  await until("the log is salvaged", () =>
    readFileSync(cluster.folder.logPath(1), "utf8").includes("salvaged a log"),
  );
  const status = await ottla(["cluster", "status", "--bootstrap", cluster.bootstrap]);
  expect(status).toMatchObject({ code: 1, err: expect.stringContaining("elect-leaders --unclean") });
  expect(status.out + status.err).toContain("offset 3 is lost");
  await admin.electLeaders({ election: "unclean" });
  expect(await offsets(running)).toEqual([0, 1, 2, 4, 5, 6, 7, 8, 9]);
});

it("salvage puts back a damaged log that an earlier release has set aside", { timeout }, async () => {
  await using running = await written();
  const { data, cluster } = running;
  await cluster.stopBroker(1);
  damage(data, "record 3");
  const aside = `orders-0.${"A".repeat(22)}-aside`;
  cpSync(join(data, "orders-0"), join(data, aside), { recursive: true });
  const restore = () => ottla(["log", "salvage", data, "--restore", aside]);
  expect(await restore()).toMatchObject({ code: 2, err: expect.stringContaining("has records of its own") });

  rmSync(join(data, "orders-0"), { recursive: true });
  expect(await restore()).toMatchObject({ code: 0, out: expect.stringContaining("offset 3 is lost") });
  await running.start();
  expect(await offsets(running)).toEqual([0, 1, 2, 4, 5, 6, 7, 8, 9]);
});

it("salvage says that it cannot repair the metadata", { timeout }, async () => {
  await using running = await written();
  await running.cluster.stopBroker(1);
  const path = join(running.data, "__cluster_metadata-0", firstSegment);
  writeFileSync(path, readFileSync(path).fill(0, 100, 110));
  const err = expect.stringContaining("the metadata log is damaged");
  expect(await ottla(["log", "salvage", running.data])).toMatchObject({ code: 1, err });
});
