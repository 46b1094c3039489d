// test: nodes with two brokers each (ottla.brokers.per.node), as real processes.
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { describe, expect, it, vi } from "vitest";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import { Admin, Consumer } from "../../client/index.ts";
import { createTlsFiles } from "../../tools/bench/security/tls-files.ts";
import { SteadyLoad } from "../../tools/cli/failover/steady-load.ts";
import { isProcessAlive, notReady } from "../../tools/cli/launch/broker-process.ts";
import { EverythingAtWork } from "../operator/everything-at-work.ts";
import { ottla, ottlaJson, type RunningCommand, runCommand } from "./command.ts";
import { allInSync, createTopic, inSync, temporaryFolder } from "./running-cluster.ts";

const topic = "orders";
const pollOptions = { timeout: 90_000, interval: 100 };

/** Nodes with room for two brokers each. */
async function nodesOf(count: number) {
  const folder = temporaryFolder("ottla-extra-");
  const first = await freeFirstPort("127.0.0.1", 2 * count);
  const ids = Array.from({ length: count }, (_, index) => index + 1);
  const portOf = (id: number): number => first + 20 * (id - 1);
  const bootstrap = ids.map((id) => `127.0.0.1:${portOf(id)}`).join(",");
  const admin = new Admin({ bootstrap });
  const started: RunningCommand[] = [];
  const start = (id: number, brokers: number, ...more: string[]): RunningCommand => {
    const settings = [
      ...more,
      `node.id=${id}`,
      `ottla.brokers.per.node=${brokers}`,
      `listeners=PLAINTEXT://:${portOf(id)}`,
      `ottla.http.listener=:${portOf(id) + 2}`,
      `log.dirs=${folder.path}/${id}`,
      "offsets.topic.num.partitions=4",
    ];
    const voters = ids.map((one) => `${one}@127.0.0.1:${portOf(one) + 1}`);
    if (count > 1) settings.push(`controller.quorum.voters=${voters}`, "cluster.id=MkU3OEVBNTcwNTJENDM2Qg");
    started.push(runCommand(["start", ...settings.flatMap((one) => ["--set", one])]));
    return started.at(-1)!;
  };
  const whyNotReady = (id: number): Promise<string | null> => notReady(`127.0.0.1:${portOf(id) + 2}`);
  return {
    admin,
    bootstrap,
    portOf,
    start,
    whyNotReady,
    ready: (id: number) => vi.waitFor(async () => expect(await whyNotReady(id)).toBeNull(), pollOptions),
    run: (...args: string[]) => ottlaJson([...args, "--bootstrap", bootstrap]),
    async [Symbol.asyncDispose]() {
      await admin.close();
      await Promise.all(started.map((one) => one.stop()));
      folder[Symbol.dispose]();
    },
  };
}

function childrenOf({ pid }: RunningCommand): number[] {
  const rows = execFileSync("ps", ["-A", "-o", "ppid=", "-o", "pid="], { encoding: "utf8" }).split("\n");
  const pairs = rows.map((row) => row.trim().split(/\s+/).map(Number));
  return pairs.filter(([parent]) => parent === pid).map(([, child]) => child!);
}

async function replicasOf(admin: Admin, name: string): Promise<(readonly number[])[]> {
  return (await admin.describeTopics([name]))[0]!.partitions.map(({ replicas }) => replicas);
}

describe("nodes with two brokers", { timeout: 300_000 }, () => {
  it("lose no record when a whole node is killed or stopped", async () => {
    await using nodes = await nodesOf(3);
    const { admin, bootstrap } = nodes;
    const running = [1, 2, 3].map((id) => nodes.start(id, 2));
    for (const id of [1, 2, 3]) await nodes.ready(id);
    await createTopic(admin, topic, 12, 3);
    const tooMany = admin.createTopics([{ name: "four", replicationFactor: 4 }]);
    await expect(tooMany).rejects.toThrow("the 6 brokers run on 3 nodes");
    const load = new SteadyLoad({ bootstrap, topic, perSecond: 300, keys: 100 });
    await load.progress(300);
    const consumer = new Consumer({ bootstrap, groupId: "g", offsetReset: "earliest" });
    await consumer.subscribe([topic]);
    for await (const _record of consumer) break;
    await consumer.close();
    for (const name of [topic, "__consumer_offsets"])
      for (const ids of await replicasOf(admin, name))
        expect(ids.map((id) => id % 1_000).sort()).toEqual([1, 2, 3]);

    const [extra] = childrenOf(running[0]!);
    process.kill(running[0]!.pid, "SIGKILL");
    await vi.waitFor(() => expect(isProcessAlive(extra!)).toBe(false), pollOptions);
    await load.progress(300);
    // With node 1 down, only the other broker of node 2 can take these replicas.
    await nodes.run("broker", "drain", "1002");
    nodes.start(1, 2);
    await inSync(admin, topic, 3);
    expect(await running[1]!.stop(), running[1]!.output()).toBe(0);
    await load.progress(300);
    await load.stop();
    expect(load.failures).toEqual([]);
    expect(await load.verdict()).toMatchObject({ missing: [], duplicated: [], outOfOrder: [], holds: true });
  });

  it("can be raised and lowered on a node with data, and stop together if one crashes", async () => {
    await using nodes = await nodesOf(1);
    const { admin, bootstrap } = nodes;
    const restart = async (before: RunningCommand | null, brokers: number): Promise<RunningCommand> => {
      await before?.stop();
      const node = nodes.start(1, brokers);
      await nodes.ready(1);
      return node;
    };
    let node = await restart(null, 1);
    expect(childrenOf(node)).toEqual([]);
    await createTopic(admin, topic, 4, 1);
    const load = new SteadyLoad({ bootstrap, topic, perSecond: 100, keys: 100 });
    await load.progress(100);
    node = await restart(node, 2);
    await nodes.run("cluster", "rebalance", "--execute");
    expect((await replicasOf(admin, topic)).flat().sort()).toEqual([1, 1, 1001, 1001]);

    process.kill(childrenOf(node)[0]!, "SIGKILL");
    const { code, err } = await node.ended;
    expect(code).toBe(1);
    expect(err).toContain("ottla: broker 1001 of this node ended with SIGKILL");
    node = await restart(node, 1);
    expect(childrenOf(node)).toHaveLength(1);
    await nodes.run("broker", "drain", "1001");
    await load.progress(100);
    node = await restart(node, 1);
    expect(childrenOf(node)).toEqual([]);
    await nodes.run("broker", "remove", "1001");
    await load.stop();
    expect(await load.verdict()).toMatchObject({ missing: [], duplicated: [], holds: true });

    const lower = await ottla(["cluster", "downgrade", "--to", "4", "--bootstrap", bootstrap]);
    expect(lower.code, lower.err).toBe(0);
    await node.stop();
    nodes.start(1, 2);
    const reason = /broker 1001: .*run `ottla cluster upgrade`/;
    await vi.waitFor(async () => expect(await nodes.whyNotReady(1)).toMatch(reason), pollOptions);
  });

  it("are raised and lowered one node at a time, with everything at work", { timeout: 480_000 }, async () => {
    await using nodes = await nodesOf(3);
    const { admin, bootstrap } = nodes;
    const ids = [1, 2, 3];
    const extras = ids.map((id) => String(1_000 + id));
    const settings = ["ottla.schemas.listener=127.0.0.1:0", "transaction.state.log.num.partitions=3"];
    const running = new Map(ids.map((id) => [id, nodes.start(id, 1, ...settings)]));
    for (const id of ids) await nodes.ready(id);
    await using work = await EverythingAtWork.start({ bootstrap });
    const restartWith = async (brokers: number): Promise<void> => {
      for (const id of ids) {
        await running.get(id)!.stop();
        running.set(id, nodes.start(id, brokers, ...settings));
        await nodes.ready(id);
        await allInSync(admin);
      }
      await work.progress();
    };

    await restartWith(2);
    await nodes.run("cluster", "rebalance", "--execute");
    expect(Math.max(...(await replicasOf(admin, "shop.orders")).flat())).toBeGreaterThan(1_000);
    await work.progress();
    await nodes.run("broker", "drain", ...extras);
    await restartWith(1);
    for (const id of extras) await nodes.run("broker", "remove", id);
    await work.finish();
  });

  it("report the problems of both in /healthz of the first", async () => {
    await using nodes = await nodesOf(1);
    nodes.start(1, 2, `ottla.log.dir.reserve.bytes=${2 ** 52}`);
    await nodes.ready(1);
    const response = await fetch(`http://127.0.0.1:${nodes.portOf(1) + 2}/healthz`);
    expect(response.status).toBe(503);
    expect(await response.text()).toMatch(/^the disk .* is full .*\nbroker 1001: the disk .* is full/m);
  });

  it("are drained together to empty a node", async () => {
    await using nodes = await nodesOf(2);
    const { admin, bootstrap } = nodes;
    for (const id of [1, 2]) nodes.start(id, 2);
    for (const id of [1, 2]) await nodes.ready(id);
    await createTopic(admin, topic, 8, 1);
    const drain = (...ids: string[]) => ottla(["broker", "drain", ...ids, "--bootstrap", bootstrap]);
    expect((await drain("2")).out).toContain("broker drain 2 1002");
    expect((await drain("2", "1002")).out).toContain("broker 1002 has no replicas left; stop it");
    const holders = async () => new Set((await replicasOf(admin, topic)).flat());
    await vi.waitFor(async () => expect(await holders()).toEqual(new Set([1, 1001])), pollOptions);
  });

  it("share TLS and the cluster id in a container", async () => {
    using folder = temporaryFolder("ottla-extra-");
    using tls = await createTlsFiles(folder.path);
    const port = await freeFirstPort("127.0.0.1", 2);
    const settings = {
      ...tls.settings("SSL"),
      "ottla.brokers.per.node": "2",
      listeners: `PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${port + 1}`,
      "ottla.http.listener": `127.0.0.1:${port + 2}`,
    };
    const file = `${folder.path}/server.properties`;
    writeFileSync(
      file,
      Object.entries(settings)
        .map((pair) => `${pair.join("=")}\n`)
        .join(""),
    );
    await using node = runCommand(["container", "--config", file, "--data", `${folder.path}/data`]);
    await vi.waitFor(async () => expect(await notReady(`127.0.0.1:${port + 2}`)).toBeNull(), pollOptions);
    await using admin = new Admin({ bootstrap: `127.0.0.1:${port + 10}`, ssl: tls.ssl });
    const both = [{ id: 1 }, { id: 1001, parentId: 1, port: port + 10 }];
    await vi.waitFor(
      async () => expect((await admin.describeCluster()).brokers).toMatchObject(both),
      pollOptions,
    );
    expect(await node.stop(), node.output()).toBe(0);
  });

  it("exit with code 2 if the port of the extra broker is in use", async () => {
    await using nodes = await nodesOf(1);
    await using taken = createServer();
    taken.listen(nodes.portOf(1) + 10, "127.0.0.1");
    const { code, err } = await nodes.start(1, 2).ended;
    expect(code).toBe(2);
    expect(err).toContain(`port ${nodes.portOf(1) + 10} on 127.0.0.1 is in use`);
  });
});
