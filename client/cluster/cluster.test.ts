// test: the metadata of a client: when it is refreshed, from which brokers, and what it keeps.
import { describe, expect, it } from "vitest";
import { FakeCluster, type FakeOptions } from "../../test/support/fakes/fake-cluster.ts";
import { connectionRules } from "../options/connection-options.ts";
import { readOptions } from "../options/read-options.ts";
import { Cluster } from "./cluster.ts";
import { MetadataCache } from "./metadata-cache.ts";

function setUp(options: FakeOptions = {}, more: object = {}) {
  const fake = new FakeCluster(options);
  fake.addTopic("t", 2);
  const given = { bootstrap: fake.bootstrap, ...more };
  const cluster = new Cluster(fake.client, readOptions("test", connectionRules, given));
  return { fake, cluster, world: fake.world };
}

const wait = { timeoutMs: 5_000, unknownTopicMs: 500 };

describe("the cluster", () => {
  it("combines several refreshes into one request", async () => {
    const { fake, cluster, world } = setUp();
    cluster.track("t");
    await world.run(Promise.all([cluster.topic("t", wait), cluster.topic("t", wait), cluster.refreshed()]));
    expect(fake.count("Metadata")).toBe(1);
  });

  it.each([false, true])("with allowAutoTopicCreation %s never creates topics while idle", async (allow) => {
    const { fake, cluster, world } = setUp({}, { allowAutoTopicCreation: allow, metadataMaxAgeMs: 1_000 });
    await world.run(cluster.topic("t", wait));
    await world.runFor(1_500);
    const requests = fake.requests.filter(({ api }) => api === "Metadata");
    expect(requests.map(({ body }) => body.allowAutoTopicCreation)).toEqual([allow, false]);
  });

  it("waits longer for metadata if all brokers are slow", async () => {
    const { fake, cluster, world } = setUp();
    fake.fault = ({ api }) => (api === "Metadata" ? { kind: "delay", ms: 12_000 } : null);
    expect(await world.run(cluster.topic("t", { ...wait, timeoutMs: 60_000 }))).toMatchObject({ name: "t" });
  });

  it("asks for new addresses when no broker responds, even after a call has failed or hung", async () => {
    const answers = [() => Promise.reject(new Error("down")), () => new Promise(() => {}), () => "b1:9092"];
    const rebootstrap = () => answers.shift()!();
    const { cluster, world } = setUp({}, { bootstrap: "b1:1", rebootstrap, connectTimeoutMs: 2_000 });
    expect(await world.run(cluster.topic("t", wait))).toMatchObject({ name: "t" });
    expect(answers).toEqual([]);
  });

  it("does not wait for a bootstrap broker that does not respond or is down", async () => {
    const { fake, cluster, world } = setUp({ brokers: 3 });
    fake.crash(1);
    fake.fault = ({ broker }) => (broker === 2 ? { kind: "silence", carriedOut: false } : null);
    const before = fake.client.clock.monotonicMs();
    await world.run(cluster.topic("t", wait));
    expect(fake.client.clock.monotonicMs() - before).toBeLessThan(1_500);
  });

  it("goes on after a broker that is down while an earlier one has not responded", async () => {
    const { fake, cluster, world } = setUp({ brokers: 3 });
    const { network, clock } = fake.client;
    const { connect } = network;
    let attempts = 0;
    (network as { connect: typeof connect }).connect = (options) => {
      attempts++;
      if (attempts === 1) return new Promise(() => {});
      return attempts === 2 ? Promise.reject(new Error("refused")) : connect.call(network, options);
    };
    const before = clock.monotonicMs();
    await world.run(cluster.topic("t", wait));
    expect(clock.monotonicMs() - before).toBeLessThan(600);
  });

  it("names every broker that did not respond", async () => {
    const { fake, cluster, world } = setUp({ brokers: 2 });
    fake.crash(1);
    fake.crash(2);
    const failing = world.run(cluster.topic("t", wait)).catch((error) => error);
    const error = await failing;
    expect(error).toMatchObject({ code: "CLUSTER_UNREACHABLE" });
    expect(error.message).toMatch(/b1:9092.*b2:9092|b2:9092.*b1:9092/);
  });

  it("refreshes old metadata", async () => {
    const { fake, cluster, world } = setUp({}, { metadataMaxAgeMs: 1_000 });
    await world.run(cluster.topic("t", wait));
    await world.runFor(3_500);
    expect(fake.count("Metadata")).toBe(4);
    cluster.close();
    await world.runFor(3_000);
    expect(fake.count("Metadata")).toBe(4);
  });

  it("backs off while no broker is available", async () => {
    const { fake, cluster, world } = setUp();
    fake.crash(1);
    const attempts: number[] = [];
    const { connect } = fake.client.network;
    (fake.client.network as { connect: typeof connect }).connect = (options) => {
      attempts.push(fake.client.clock.monotonicMs());
      return connect.call(fake.client.network, options);
    };
    await world.run(cluster.topic("t", wait).catch(() => {}));
    expect(attempts.length).toBeGreaterThan(5);
    expect(attempts.length).toBeLessThan(60);
  });

  it("rejects waiting calls when it is closed", async () => {
    const { fake, cluster, world } = setUp();
    fake.crash(1);
    const waiting = cluster.topic("t", wait);
    await world.runFor(200);
    cluster.close();
    await expect(world.run(waiting)).rejects.toMatchObject({ code: "CLOSED" });
  });
});

describe("the metadata cache", () => {
  const metadata = (leaderId: number, leaderEpoch: number, topicId = "id") => ({
    throttleTimeMs: 0,
    brokers: [1, 2].map((nodeId) => ({ nodeId, host: `b${nodeId}`, port: 1, rack: null })),
    clusterId: "c",
    controllerId: 1,
    clusterAuthorizedOperations: 0,
    topics: [
      {
        errorCode: 0,
        name: "t",
        topicId,
        isInternal: false,
        topicAuthorizedOperations: 0,
        partitions: [
          {
            errorCode: 0,
            partitionIndex: 0,
            leaderId,
            leaderEpoch,
            replicaNodes: [1, 2],
            isrNodes: [1],
            offlineReplicas: [],
          },
        ],
      },
    ],
  });

  it("never returns to an older leader epoch, unless the topic was created again", () => {
    const cache = new MetadataCache();
    cache.update(metadata(1, 5));
    cache.update(metadata(2, 4));
    expect(cache.partition("t", 0)).toMatchObject({ leader: 1, leaderEpoch: 5 });
    cache.update(metadata(2, 6));
    expect(cache.partition("t", 0)).toMatchObject({ leader: 2, leaderEpoch: 6 });
    cache.update(metadata(1, 0, "other"));
    expect(cache.partition("t", 0)).toMatchObject({ leader: 1, leaderEpoch: 0 });
  });

  it("uses a leader hint only if it is newer and its broker is known", () => {
    const cache = new MetadataCache();
    cache.update(metadata(1, 5));
    const hint = { topic: "t", partition: 0, leaderId: 2, endpoints: [] };
    expect(cache.applyHint({ ...hint, leaderEpoch: 5 })).toBe(false);
    expect(cache.applyHint({ ...hint, leaderId: 9, leaderEpoch: 6 })).toBe(false);
    expect(cache.applyHint({ ...hint, leaderEpoch: 6 })).toBe(true);
    const endpoints = [{ nodeId: 9, host: "b9", port: 1, rack: null }];
    expect(cache.applyHint({ ...hint, leaderId: 9, leaderEpoch: 7, endpoints })).toBe(true);
    expect(cache.broker(9)?.host).toBe("b9");
  });
});
