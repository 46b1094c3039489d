// test: one node grows to three while everything is at work, as docs/operate/scaling.md says. Then the first
// node loses its disk, the others restart without it, and it returns empty.
import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import { Admin, Producer } from "../../client/index.ts";
import { portsOf } from "../../tools/cli/launch/ports.ts";
import { describedTopics, throttle, throttleOf } from "../../tools/operations/balance/reassignment.ts";
import { EverythingAtWork, fewPartitions } from "../operator/everything-at-work.ts";
import { until } from "../support/until.ts";
import { ottla, ottlaJson, type RunningCommand, runCommand } from "./command.ts";
import { createTopic, inSync, temporaryFolder } from "./running-cluster.ts";

const host = "127.0.0.1";

class GrowingCluster implements AsyncDisposable {
  readonly nodes = new Map<number, RunningCommand>();
  readonly bootstrap: string;
  readonly admin: Admin;
  readonly #folder = temporaryFolder("ottla-growing-");
  readonly #firstPort: number;

  constructor(firstPort: number) {
    this.#firstPort = firstPort;
    this.bootstrap = [1, 2, 3].map((id) => `${host}:${portsOf(firstPort, id).kafka}`).join();
    this.admin = new Admin({ bootstrap: this.bootstrap });
  }

  dataOf(id: number): string {
    return join(this.#folder.path, String(id));
  }

  /** A node always starts with the same command, which names no other node than the first. */
  async start(id: number, flags: readonly string[] = ["--controller"]): Promise<void> {
    const { kafka, http } = portsOf(this.#firstPort, id);
    const first = {
      "node.id": 1,
      "cluster.id": "AAAAAAAAAAAAAAAAAAAAAQ",
      "log.dirs": this.dataOf(1),
      listeners: `PLAINTEXT://${host}:${kafka}`,
      "ottla.http.listener": `${host}:${http}`,
    };
    const settings = {
      ...fewPartitions,
      "ottla.schemas.listener": `${host}:${kafka + 4}`,
      ...(id === 1 && first),
    };
    const joining = `broker join ${id} --port ${kafka} --bootstrap ${host}:${this.#firstPort}`.split(" ");
    const node = runCommand([
      ...(id === 1 ? ["start"] : [...joining, "--data", this.dataOf(id), ...flags]),
      ...Object.entries(settings).flatMap((pair) => ["--set", pair.join("=")]),
    ]);
    this.nodes.set(id, node);
    const isReady = async (): Promise<boolean> => (await fetch(`http://${host}:${http}/readyz`)).ok;
    await until(`node ${id} is ready`, isReady, {
      retriesErrors: true,
      timeoutMs: 120_000,
      intervalMs: 200,
      state: node.output,
    });
  }

  args(line: string): string[] {
    return [...line.split(" "), "--bootstrap", this.bootstrap];
  }

  async stop(): Promise<void> {
    await Promise.all([...this.nodes.values()].map((node) => node.stop()));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.admin.close();
    await this.stop();
    this.#folder[Symbol.dispose]();
  }
}

it("one node grows to three under load, and then loses its disk", { timeout: 600_000 }, async () => {
  await using cluster = new GrowingCluster(await freeFirstPort(host, 3));
  const { admin, bootstrap, nodes } = cluster;
  await cluster.start(1);
  await using work = await EverythingAtWork.start({ bootstrap });
  await Promise.all([2, 3].map((id) => cluster.start(id)));
  for (const id of [2, 3]) await ottlaJson(cluster.args(`cluster add-voter ${id}`));
  for (const topic of ["__consumer_offsets", "__transaction_state", "_schemas"])
    await inSync(admin, topic, 3);
  expect((await ottla(cluster.args("cluster status"))).out).toContain("topic alter NAME --replication 3");
  await ottlaJson(cluster.args("topic alter --all --replication 3"));
  const topics = (await describedTopics(admin)).map(({ name }) => name);
  for (const topic of topics) await inSync(admin, topic, 3);
  await work.progress();

  process.kill(nodes.get(1)!.pid, "SIGKILL");
  await nodes.get(1)!.ended;
  rmSync(cluster.dataOf(1), { recursive: true });
  await work.progress();

  await work.pause();
  await cluster.stop();
  await Promise.all([2, 3].map((id) => cluster.start(id)));
  await work.resume();

  // Its settings still name it as the only voter.
  await cluster.start(1);
  for (const change of ["remove", "add"]) await ottlaJson(cluster.args(`cluster ${change}-voter 1`));
  for (const topic of topics) await inSync(admin, topic, 3);
  await work.finish();
});

it("a throttled change of the factor can be interrupted, repeated and undone", {
  timeout: 300_000,
}, async () => {
  await using cluster = new GrowingCluster(await freeFirstPort(host, 3));
  const { admin, bootstrap } = cluster;
  await cluster.start(1);
  await createTopic(admin, "t", 4, 1);
  await using producer = new Producer({ bootstrap, compression: "none" });
  for (let n = 0; n < 16; n++)
    await producer.send({ topic: "t", partition: n % 4, value: new Uint8Array(600_000) });
  const alter = (rest: string): string[] => cluster.args(`topic alter t --replication ${rest}`);
  expect(await ottla(alter("2"))).toMatchObject({ code: 1, err: expect.stringContaining("its own node") });
  await cluster.start(2, []);
  const leaders = async (factor: number): Promise<number[]> => {
    const { partitions } = (await admin.describeTopics(["t"]))[0]!;
    return partitions.flatMap(({ leader, replicas }) => (replicas.length === factor ? [leader] : [])).sort();
  };
  expect((await ottla(alter("2 --validate-only"))).err).toContain("min.insync.replicas of t");
  expect(await leaders(1)).toEqual([1, 1, 1, 1]);

  await using slow = runCommand(alter("2 --throttle 1K --at-once 2"));
  await until("it shows progress", () => slow.output().includes("0 of 4 partitions"), { state: slow.output });
  process.kill(slow.pid, "SIGINT");
  expect((await slow.ended).err).toContain("reassignments in progress continue");
  expect(await ottlaJson(alter("2 --throttle 100M"))).toMatchObject({ moved: 4 });
  await expect.poll(() => leaders(2), { timeout: 60_000 }).toEqual([1, 1, 2, 2]);
  expect(await throttleOf(admin, 1)).toBeNull();
  await throttle(admin, { brokers: [1], topics: [] }, 1_000_000);
  expect(await ottla(alter("1"))).toMatchObject({
    code: 0,
    err: expect.stringContaining("earlier throttle"),
  });
  expect((await ottla(cluster.args("cluster status"))).out).toContain("broker 1 throttles replication");

  // A broker that is not a controller waits while the cluster is down.
  await cluster.stop();
  const second = cluster.start(2, []);
  await until("node 2 waits", () => cluster.nodes.get(2)!.output().includes("waiting for it"));
  await Promise.all([cluster.start(1), second]);
  await expect.poll(() => leaders(1), { timeout: 60_000 }).toEqual([1, 1, 2, 2]);
});
