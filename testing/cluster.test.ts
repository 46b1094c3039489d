// test: clusters inside a test: how they start, what kill, stop, pause and isolate do, and errors.
import { describe, expect, it } from "vitest";
import { type Delivery, type Producer, string, topic } from "../client/index.ts";
import { isListening } from "../test/support/is-listening.ts";
import { Cluster } from "./cluster.ts";

const texts = topic("texts", { key: string(), value: string() });

async function readAll(cluster: Cluster, name = "texts"): Promise<string[]> {
  await using consumer = cluster.consumer();
  await consumer.assign([{ topic: name, from: "earliest", to: "end" }]);
  const values: string[] = [];
  for await (const record of consumer) values.push(Buffer.from(record.value!).toString());
  return values;
}

function send(producer: Producer, value: string): Promise<Delivery> {
  return producer.send({ topic: texts, key: "k", value });
}

describe("a cluster inside a test", () => {
  it("starts three brokers that store records", async () => {
    await using cluster = await Cluster.start({ brokers: 3 });
    expect(cluster.bootstrap.split(",")).toHaveLength(3);
    expect([1, 2, 3]).toContain(cluster.controllerId());
    expect(cluster.brokers.map(({ id, state }) => `${id} ${state}`)).toEqual([
      "1 running",
      "2 running",
      "3 running",
    ]);
    const created = await cluster.createTopic("texts", { partitions: 3 });
    expect(created).toMatchObject({ partitions: 3, replicationFactor: 3 });
    const producer = cluster.producer();
    for (let i = 0; i < 20; i++) await send(producer, `v${i}`);
    expect(await readAll(cluster)).toEqual(Array.from({ length: 20 }, (_, i) => `v${i}`));
    const quorum = await cluster.admin().describeQuorum();
    expect(quorum.leaderId).toBe(cluster.controllerId());
  });

  it("runs one broker, and five brokers of which three are voters", async () => {
    await using one = await Cluster.start({ brokers: 1 });
    await one.createTopic("texts");
    await send(one.producer(), "alone");
    expect(await readAll(one)).toEqual(["alone"]);
    await using five = await Cluster.start({ brokers: 5, controllers: 3 });
    const quorum = await five.admin().describeQuorum();
    expect(quorum.voters.map(({ id }) => id)).toEqual([1, 2, 3]);
    expect(quorum.observers.map(({ id }) => id).sort()).toEqual([4, 5]);
  });

  it("runs several clusters at the same time", async () => {
    const clusters = await Promise.all([1, 2, 3].map((brokers) => Cluster.start({ brokers })));
    try {
      await Promise.all(clusters.map((cluster) => cluster.createTopic("texts")));
      await Promise.all(clusters.map((cluster, i) => send(cluster.producer(), `cluster ${i}`)));
      for (const [i, cluster] of clusters.entries()) expect(await readAll(cluster)).toEqual([`cluster ${i}`]);
      expect(new Set(clusters.map(({ clusterId }) => clusterId)).size).toBe(3);
    } finally {
      await Promise.all(clusters.map((cluster) => cluster.stop()));
    }
  });

  it("accepts settings by Kafka's names, for all brokers or for one", async () => {
    await using cluster = await Cluster.start({
      settings: { "num.partitions": 4, "default.replication.factor": 2 },
      brokerSettings: { 2: { "broker.rack": "elsewhere" } },
    });
    expect(await cluster.createTopic("texts")).toMatchObject({ partitions: 4, replicationFactor: 2 });
    const { brokers } = await cluster.admin().describeCluster();
    expect(brokers.find(({ id }) => id === 2)?.rack).toBe("elsewhere");
  });

  it("can keep data on disk, in several directories", async () => {
    await using cluster = await Cluster.start({ brokers: 1, data: "disk", logDirs: 2 });
    await cluster.createTopic("texts", { partitions: 4 });
    await send(cluster.producer(), "kept");
    await cluster.broker(1).kill();
    await cluster.broker(1).restart();
    expect(await readAll(cluster)).toEqual(["kept"]);
  });
});

describe("a broker inside a test", () => {
  it("kill: the others take over without loss, and it returns with its data", async () => {
    await using cluster = await Cluster.start();
    await cluster.createTopic("texts");
    const producer = cluster.producer();
    await send(producer, "before");
    const leader = cluster.leaderOf("texts");
    await leader.kill();
    expect(leader.state).toBe("killed");
    expect(await isListening(leader.address)).toBe(false);
    await send(producer, "without it");
    await cluster.waitForReady();
    expect(cluster.leaderOf("texts").id).not.toBe(leader.id);
    const { address } = leader;
    await leader.restart();
    expect(leader.address).toBe(address);
    await cluster.waitForReady();
    const [state] = await cluster.admin().describeTopics(["texts"]);
    expect([...state!.partitions[0]!.isr].sort()).toEqual([1, 2, 3]);
    expect(await readAll(cluster)).toEqual(["before", "without it"]);
  });

  it("kill of the controller: another one is elected", async () => {
    await using cluster = await Cluster.start();
    const first = cluster.controllerId();
    await cluster.broker(first).kill();
    await cluster.waitForReady();
    expect(cluster.controllerId()).not.toBe(first);
    await cluster.createTopic("texts");
    await cluster.broker(first).restart();
    await cluster.waitForReady();
  });

  it("kill of all: no acknowledged record is lost", async () => {
    await using cluster = await Cluster.start();
    await cluster.createTopic("texts");
    for (let i = 0; i < 10; i++) await send(cluster.producer(), `v${i}`);
    await Promise.all(cluster.brokers.map((broker) => broker.kill()));
    expect(cluster.controllerId()).toBe(-1);
    await Promise.all(cluster.brokers.map((broker) => broker.restart()));
    await cluster.waitForReady();
    expect(await readAll(cluster)).toEqual(Array.from({ length: 10 }, (_, i) => `v${i}`));
  });

  it("stop: it hands over its partitions first", async () => {
    await using cluster = await Cluster.start();
    await cluster.createTopic("texts");
    const leader = cluster.leaderOf("texts");
    await leader.stop();
    expect(leader.state).toBe("stopped");
    expect(cluster.leaderOf("texts").id).not.toBe(leader.id);
    await leader.restart();
    expect(leader.state).toBe("running");
  });

  it("pause: the others replace it until it resumes", async () => {
    await using cluster = await Cluster.start();
    await cluster.createTopic("texts");
    const leader = cluster.leaderOf("texts");
    const producer = cluster.producer();
    await send(producer, "before");
    await leader.pause();
    expect(leader.state).toBe("paused");
    // The machine still takes connections, as a stopped process's does.
    expect(await isListening(leader.address)).toBe(true);
    const sending = send(producer, "while");
    await cluster.waitForReady();
    expect(cluster.leaderOf("texts").id).not.toBe(leader.id);
    await sending;
    await leader.resume();
    await cluster.waitForReady();
    await send(producer, "after");
    expect(await readAll(cluster)).toEqual(["before", "while", "after"]);
  });

  it("isolate: the others elect a new controller and new leaders", async () => {
    await using cluster = await Cluster.start();
    await cluster.createTopic("texts");
    const leader = cluster.leaderOf("texts");
    const controller = cluster.broker(cluster.controllerId());
    const producer = cluster.producer();
    await send(producer, "before");
    await controller.isolate();
    if (leader !== controller) await leader.kill();
    if (leader !== controller) await leader.restart();
    await cluster.waitForReady();
    expect(cluster.controllerId()).not.toBe(controller.id);
    await send(producer, "while");
    await controller.heal();
    expect(controller.isIsolated).toBe(false);
    await cluster.waitForReady();
    await send(producer, "after");
    expect(await readAll(cluster)).toEqual(["before", "while", "after"]);
  });

  it("isolate from brokers: clients reach it, but it acknowledges nothing alone", async () => {
    await using cluster = await Cluster.start();
    await cluster.createTopic("texts");
    const leader = cluster.leaderOf("texts");
    await leader.isolate({ from: "brokers" });
    await using alone = cluster.producer({ deliveryTimeoutMs: 500, idempotent: false });
    const isAcknowledged = await send(alone, "x").then(
      () => true,
      () => false,
    );
    expect(await isListening(leader.address)).toBe(true);
    await cluster.waitForReady();
    expect(cluster.leaderOf("texts").id).not.toBe(leader.id);
    await leader.heal();
    await cluster.waitForReady();
    const [state] = await cluster.admin().describeTopics(["texts"]);
    expect(state!.partitions[0]!.isr).toHaveLength(3);
    if (isAcknowledged) expect(await readAll(cluster)).toEqual(["x"]);
  });

  it("isolate from clients: brokers are not affected, and requests are answered after heal", async () => {
    await using cluster = await Cluster.start({ brokers: 1 });
    await cluster.createTopic("texts");
    const producer = cluster.producer({ requestTimeoutMs: 20_000, deliveryTimeoutMs: 30_000 });
    await send(producer, "before");
    await cluster.broker(1).isolate({ from: "clients" });
    let isThere = false;
    const waiting = send(producer, "held").then(() => (isThere = true));
    await cluster.waitForReady();
    await new Promise((resolve) => setTimeout(resolve, 50));
    expect(isThere).toBe(false);
    await cluster.broker(1).heal();
    await waiting;
    expect(await readAll(cluster)).toEqual(["before", "held"]);
  });

  it("has metrics and a log", async () => {
    await using cluster = await Cluster.start({ brokers: 1 });
    await cluster.createTopic("texts");
    expect(cluster.broker(1).metric("kafka_log_logflushstats_logflushrateandtimems")).toBeGreaterThanOrEqual(
      0,
    );
    expect(cluster.log.some(({ message }) => message.includes("registered"))).toBe(true);
  });
});

describe("a cluster inside a test refuses", () => {
  const refused = (options: object, text: string) => async (): Promise<void> => {
    const before = process.getActiveResourcesInfo();
    await expect(Cluster.start(options)).rejects.toMatchObject({
      name: "ClusterError",
      code: "INVALID_OPTION",
      message: expect.stringContaining(text),
    });
    expect(process.getActiveResourcesInfo()).toEqual(before);
  };

  it("an unknown option", refused({ broker: 3 }, 'no option "broker"; did you mean "brokers"?'));
  it("too many brokers", refused({ brokers: 51 }, "brokers is 51; it should be a whole number from 1 to 50"));
  it("more voters than brokers", refused({ brokers: 2, controllers: 3 }, "controllers is 3"));
  it("an unknown kind of data", refused({ data: "ram" }, 'data is "ram"; it should be "memory" or "disk"'));
  it("a setting that it controls itself", refused({ settings: { listeners: "x" } }, 'has "listeners"'));
  it(
    "several brokers per node",
    refused({ brokers: 1, settings: { "ottla.brokers.per.node": 2 } }, "use the option brokers"),
  );
  it("an unknown setting", refused({ settings: { "num.partition": 3 } }, "num.partitions"));
  it(
    "settings for a broker that does not exist",
    refused({ brokerSettings: { 4: {} } }, "brokers are numbered 1 to 3"),
  );

  it("calls that do not fit a broker's state", async () => {
    await using cluster = await Cluster.start({ brokers: 1 });
    const broker = cluster.broker(1);
    await expect(broker.resume()).rejects.toThrow("broker 1 is running; it should be paused");
    await broker.kill();
    await expect(broker.kill()).rejects.toThrow("broker 1 is killed; it should be running or paused");
    await expect(broker.stop()).rejects.toThrow("restart() starts it");
    await expect(cluster.waitForReady({ timeoutMs: 20 })).rejects.toThrow("no reachable broker is running");
    expect(() => cluster.broker(2)).toThrow("there is no broker 2; they are numbered 1 to 1");
    expect(() => cluster.leaderOf("nothing")).toThrow("nothing-0 has no leader, or does not exist");
    await cluster.stop();
    expect(() => cluster.producer()).toThrow("the cluster was stopped");
  });

  it("to be ready without a majority, and names the reason", async () => {
    await using cluster = await Cluster.start();
    await cluster.createTopic("texts");
    await Promise.all([1, 2].map((id) => cluster.broker(id).kill()));
    const waiting = cluster.waitForReady({ timeoutMs: 1_500 });
    await expect(waiting).rejects.toMatchObject({ code: "NOT_READY" });
    await expect(waiting).rejects.toThrow("broker 3: no controller is known");
  });
});
