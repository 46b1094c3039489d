// test: three brokers in containers that are killed, cut off, frozen and started again, with and without
// their disk. All tests share the cluster, so each one must restore it.
import { Kafka, logLevel } from "kafkajs";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { Consumer, Producer } from "../../client/index.ts";
import { SteadyLoad } from "../../tools/cli/failover/steady-load.ts";
import { skipWhen } from "../parts/missing.ts";
import { ContainerCluster } from "./container-cluster.ts";
import { findDocker } from "./docker.ts";

const found = await findDocker();
const intact = { missing: [], duplicated: [], outOfOrder: [], foreign: [], holds: true };
const ids = [1, 2, 3];

describe("three brokers in containers", { ...skipWhen(found.missing), timeout: 90_000 }, () => {
  let cluster: ContainerCluster;

  beforeAll(async () => {
    cluster = await ContainerCluster.start();
  }, 120_000);

  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
  }, 60_000);

  async function topic(name: string): Promise<string> {
    await cluster.admin.createTopics([{ name, partitions: 1, replicationFactor: 3 }]);
    await cluster.inSync(name, 3);
    return name;
  }

  function loadOn(name: string): SteadyLoad {
    return new SteadyLoad({ bootstrap: cluster.bootstrap, topic: name, perSecond: 200, keys: 10 });
  }

  /** Ends the load. No send may have failed, and no acknowledged record may be lost or duplicated. */
  async function expectIntact(load: SteadyLoad): Promise<void> {
    await load.stop();
    expect(load.failures).toEqual([]);
    expect(await load.verdict()).toMatchObject(intact);
  }

  it("serve Ottla's client and kafkajs on the host", async () => {
    const name = await topic("both");
    const sent = Array.from({ length: 200 }, (_, n) => `value ${n}`);
    await using producer = new Producer({ bootstrap: cluster.bootstrap });
    await Promise.all(sent.slice(0, 100).map((value) => producer.send({ topic: name, value })));
    const kafka = new Kafka({ brokers: cluster.bootstrap.split(","), logLevel: logLevel.NOTHING });
    process.env.KAFKAJS_NO_PARTITIONER_WARNING = "1";
    const other = kafka.producer();
    await other.connect();
    await other.send({ topic: name, acks: -1, messages: sent.slice(100).map((value) => ({ value })) });
    await other.disconnect();

    await using consumer = new Consumer({ bootstrap: cluster.bootstrap });
    await consumer.assign([{ topic: name, from: "earliest" }]);
    const read: string[] = [];
    for await (const { value } of consumer.readToEnd()) read.push(Buffer.from(value ?? []).toString());
    expect(read.toSorted()).toEqual(sent.toSorted());

    const readByOther: string[] = [];
    const reader = kafka.consumer({ groupId: "readers" });
    await reader.connect();
    await reader.subscribe({ topic: name, fromBeginning: true });
    await reader.run({ eachMessage: async ({ message }) => void readByOther.push(String(message.value)) });
    await expect.poll(() => readByOther.length).toBe(sent.length);
    await reader.disconnect();
    expect(readByOther.toSorted()).toEqual(sent.toSorted());
  });

  it("continue when the leader is killed", async () => {
    const name = await topic("killed-leader");
    const load = loadOn(name);
    await load.progress(100);
    const { leader } = await cluster.partition(name);
    await cluster.kill(leader);
    await load.progress(300);
    expect((await cluster.partition(name)).leader).not.toBe(leader);
    await cluster.startAgain(leader);
    await cluster.ready(leader);
    await cluster.inSync(name, 3);
    await expectIntact(load);
  });

  it("continue when the active controller is killed", async () => {
    const name = await topic("killed-controller");
    const load = loadOn(name);
    await load.progress(100);
    const controller = await cluster.controllerId();
    await cluster.kill(controller);
    await load.progress(300);
    await expect.poll(() => cluster.controllerId()).not.toBeOneOf([-1, controller]);
    await cluster.admin.createTopics([{ name: "made-meanwhile", partitions: 1, replicationFactor: 2 }]);
    await cluster.startAgain(controller);
    await cluster.ready(controller);
    await cluster.inSync(name, 3);
    await expectIntact(load);
  });

  it("refuse writes when two of three are killed, and lose nothing when one is back", async () => {
    const name = await topic("two-killed");
    const load = loadOn(name);
    await load.progress(100);
    await load.stop();
    const { leader } = await cluster.partition(name);
    const others = ids.filter((id) => id !== leader);
    for (const id of others) await cluster.kill(id);
    const refused = new Producer({
      bootstrap: cluster.bootstrap,
      requestTimeoutMs: 1_000,
      deliveryTimeoutMs: 3_000,
    });
    await expect(refused.send({ topic: name, value: "one copy only" })).rejects.toThrow();
    await refused.close({ timeoutMs: 0 });
    await cluster.startAgain(others[0]!);
    await cluster.ready(others[0]!);
    await using producer = new Producer({ bootstrap: cluster.bootstrap });
    await producer.send({ topic: name, value: "two copies again" });
    await cluster.startAgain(others[1]!);
    await cluster.ready(others[1]!);
    await cluster.inSync(name, 3);
    // The refused record may be there or not.
    const { missing, duplicated, outOfOrder } = await load.verdict();
    expect({ missing, duplicated, outOfOrder }).toEqual({ missing: [], duplicated: [], outOfOrder: [] });
    expect(load.acknowledged.size).toBeGreaterThanOrEqual(100);
  });

  it("continue when the leader's network is cut, and take it back", async () => {
    const name = await topic("cut-off");
    const load = loadOn(name);
    await load.progress(100);
    const { leader } = await cluster.partition(name);
    const reconnect = await cluster.cutOff(leader);
    await load.progress(300);
    await cluster.inSync(name, 2);
    expect((await cluster.partition(name)).isr).not.toContain(leader);
    await reconnect();
    await cluster.ready(leader);
    await cluster.inSync(name, 3);
    await expectIntact(load);
  });

  it("continue while the leader is frozen, and take it back", async () => {
    const name = await topic("frozen");
    const load = loadOn(name);
    await load.progress(100);
    const { leader } = await cluster.partition(name);
    await cluster.pause(leader);
    await load.progress(300);
    expect((await cluster.partition(name)).leader).not.toBe(leader);
    await cluster.unpause(leader);
    await cluster.ready(leader);
    await cluster.inSync(name, 3);
    await expectIntact(load);
  });

  it("restart one after another without a failed send", async () => {
    const name = await topic("rolled");
    const load = loadOn(name);
    await load.progress(100);
    for (const id of ids) {
      await cluster.stop(id);
      await cluster.startAgain(id);
      await cluster.ready(id);
      await cluster.inSync(name, 3);
      await load.progress(50);
    }
    await expectIntact(load);
  });

  it("keep all records when all are killed and started again with their volumes", async () => {
    const name = await topic("volumes-kept");
    const load = loadOn(name);
    await load.progress(200);
    await load.stop();
    await Promise.all(ids.map((id) => cluster.kill(id)));
    await Promise.all(ids.map((id) => cluster.startAgain(id)));
    await Promise.all(ids.map((id) => cluster.ready(id)));
    await cluster.inSync(name, 3);
    await expectIntact(load);
  });

  it("add a broker without its volume to the ISR only after it has copied all", async () => {
    const name = await topic("volume-lost");
    const value = "x".repeat(10_000);
    await using producer = new Producer({ bootstrap: cluster.bootstrap });
    for (let round = 0; round < 20; round++)
      await Promise.all(Array.from({ length: 150 }, () => producer.send({ topic: name, value })));
    const { leader } = await cluster.partition(name);
    const lost = ids.find((id) => id !== leader)!;
    const full = await cluster.bytesOf(name, leader);
    expect(full).toBeGreaterThan(1_000_000);
    await cluster.kill(lost);
    await cluster.inSync(name, 2);
    await cluster.loseVolume(lost);
    const starting = cluster.startAgain(lost);
    let timesOutside = 0;
    for (;;) {
      const { isr } = await cluster.partition(name);
      if (isr.includes(lost)) break;
      timesOutside += 1;
      await new Promise((resolve) => setTimeout(resolve, 5));
    }
    // It is in the set now, so it must have all bytes.
    expect(await cluster.bytesOf(name, lost)).toBe(full);
    expect(timesOutside).toBeGreaterThan(0);
    await starting;
    await cluster.votes(lost);
    // It is a full in-sync replica: without the other one everything is still there.
    await cluster.kill(leader);
    await using consumer = new Consumer({ bootstrap: cluster.bootstrap });
    await consumer.assign([{ topic: name, from: "earliest" }]);
    let read = 0;
    for await (const _ of consumer.readToEnd()) read += 1;
    expect(read).toBe(3_000);
    await cluster.startAgain(leader);
    await cluster.ready(leader);
    await cluster.inSync(name, 3);
  });
});
