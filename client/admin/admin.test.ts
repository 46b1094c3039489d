// test: the admin client against fake brokers.
import { describe, expect, it } from "vitest";
import { sleep } from "../../base/with-timeout.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import { FakeCluster } from "../../test/support/fakes/fake-cluster.ts";
import { AdminClient } from "./admin.ts";
import { createTopicIfMissing, ensureTopic } from "./ensure-topic.ts";

function setUp(brokers = 2) {
  const cluster = new FakeCluster({ brokers });
  const admin = new AdminClient(cluster.client, { bootstrap: cluster.bootstrap, apiTimeoutMs: 5_000 });
  return { cluster, admin, world: cluster.world };
}

describe("an admin", () => {
  it("creates, lists, describes and deletes topics", async () => {
    const { cluster, admin, world } = setUp();
    const configs = { "retention.ms": -1 };
    const made = await world.run(
      admin.createTopics([{ name: "a", partitions: 3, replicationFactor: 2, configs }, { name: "b" }]),
    );
    expect(made.map(({ name, partitions }) => [name, partitions])).toEqual([
      ["a", 3],
      ["b", 1],
    ]);
    const sent = cluster.requests.find((request) => request.api === "CreateTopics")!.body;
    expect(sent.topics[0].configs).toEqual([{ name: "retention.ms", value: "-1" }]);
    expect(sent.topics[1]).toMatchObject({ numPartitions: -1, replicationFactor: -1 });
    await world.run(admin.waitForTopic("a"));
    expect((await world.run(admin.listTopics())).map((topic) => topic.name)).toEqual(["a", "b"]);
    const [topic] = await world.run(admin.describeTopics(["a"]));
    expect(topic!.partitions[1]).toMatchObject({ partition: 1, leader: 2, leaderEpoch: 0, isr: [1, 2] });
    await world.run(admin.deleteTopics(["a"]));
    await expect(world.run(admin.describeTopics(["a"]))).rejects.toMatchObject({ code: "UNKNOWN_TOPIC" });
    await expect(world.run(admin.deleteTopics(["a"]))).rejects.toThrow(
      "delete topic a: the cluster has no such topic",
    );
  });

  it("creates a missing topic, leaves an existing one alone, and passes on other errors", async () => {
    const { admin, world } = setUp();
    expect(await world.run(ensureTopic(admin, { name: "a", partitions: 3 }))).toMatchObject({
      partitions: 3,
    });
    expect(await world.run(ensureTopic(admin, { name: "a", partitions: 5 }))).toBeNull();
    expect(await world.run(admin.listTopics())).toMatchObject([{ name: "a", partitions: 3 }]);
    const refusal = new BrokerError("POLICY_VIOLATION", "no new topics");
    const refusing = { createTopics: () => Promise.reject(refusal) };
    await expect(createTopicIfMissing(refusing, { name: "b" })).rejects.toBe(refusal);
  });

  it("rejects with the topic that the cluster refused", async () => {
    const { cluster, admin, world } = setUp();
    cluster.addTopic("a");
    const refused = await world.run(admin.createTopics([{ name: "a" }]).catch((error) => error));
    expect(refused).toBeInstanceOf(BrokerError);
    expect(refused).toMatchObject({ errorName: "TOPIC_ALREADY_EXISTS", code: 36, retriable: false });
    expect(refused.message).toBe(
      "create topic a: TOPIC_ALREADY_EXISTS: A topic of this name already exists.",
    );
  });

  it("retries until apiTimeoutMs, and then names the last problem", async () => {
    const { cluster, admin, world } = setUp();
    let cuts = 2;
    cluster.fault = ({ api }) => (api === "DeleteTopics" && cuts-- > 0 ? { kind: "cutAfter" } : null);
    cluster.addTopic("a");
    await world.run(admin.deleteTopics(["a"]));
    cluster.fault = ({ api }) => (api === "Metadata" ? { kind: "cutBefore" } : null);
    const error = await world.run(admin.listTopics().catch((reason) => reason));
    expect(error).toMatchObject({ code: "TIMED_OUT", retriable: true });
    expect(error.message).toMatch(/^list topics: not done within 5000 ms: Metadata: no broker responded/);
  });

  it("rejects at once where a topic to change does not exist", async () => {
    const errorCode = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
    const more = {
      IncrementalAlterConfigs: () => ({ responses: [{ errorCode, resourceType: 2, resourceName: "a" }] }),
      CreatePartitions: () => ({ results: [{ name: "a", errorCode }] }),
    };
    const cluster = new FakeCluster({ more });
    const admin = new AdminClient(cluster.client, { bootstrap: cluster.bootstrap });
    const subject = { type: "topic", name: "a" } as const;
    const calls = [
      () => admin.alterConfigs([{ subject, set: { "retention.ms": 1 } }]),
      () => admin.createPartitions([{ topic: "a", partitions: 2 }]),
    ];
    for (const call of calls) {
      const error = await cluster.world.run(call().catch((reason) => reason));
      expect(error).toMatchObject({ code: "UNKNOWN_TOPIC" });
      expect(error.message).toContain("topic a: the cluster has no such topic");
    }
    expect([cluster.count("IncrementalAlterConfigs"), cluster.count("CreatePartitions")]).toEqual([1, 1]);
  });

  it("looks up offsets", async () => {
    const { cluster, admin, world } = setUp();
    cluster.addTopic("a", 3);
    for (const log of cluster.topics.get("a")!.logs) log.startOffset = log.endOffset = 7;
    const offsets = await world.run(admin.listOffsets({ topic: "a", at: "latest" }));
    expect(offsets.map(({ partition, offset }) => [partition, offset])).toEqual([
      [0, 7],
      [1, 7],
      [2, 7],
    ]);
    const none = await world.run(admin.listOffsets({ topic: "a", partition: 1, at: { timestamp: 99 } }));
    expect(none).toMatchObject([{ partition: 1, offset: -1, timestamp: -1 }]);
    await expect(world.run(admin.listOffsets({ topic: "a", partition: 3, at: "latest" }))).rejects.toThrow(
      "a has the partitions 0 to 2, not 3",
    );
    let refusals = 2;
    cluster.fault = ({ api }) =>
      api === "ListOffsets" && refusals-- > 0 ? { kind: "code", code: ErrorCode.OFFSET_NOT_AVAILABLE } : null;
    expect((await world.run(admin.listOffsets({ topic: "a", at: "earliest" }))).length).toBe(3);
  });

  it("lists the bounds that leaders report in time, and follows a frozen leader's successor", async () => {
    const { cluster, admin, world } = setUp(3);
    cluster.addTopic("a", 3);
    for (const [at, log] of cluster.topics.get("a")!.logs.entries()) {
      log.leader = at === 0 ? 1 : 2;
      log.startOffset = log.endOffset = 7;
    }
    cluster.fault = ({ api, broker }) =>
      api === "ListOffsets" && broker === 2 ? { kind: "silence", carriedOut: false } : null;
    cluster.client.clock.after(1_500, () =>
      Object.assign(cluster.log("a", 1), { leader: 3, leaderEpoch: 1 }),
    );
    expect(await world.run(admin.listBounds(["a"], 4_000))).toEqual([
      { topic: "a", partition: 0, start: 7, end: 7 },
      { topic: "a", partition: 1, start: 7, end: 7 },
      { topic: "a", partition: 2, start: undefined, end: undefined },
    ]);
  });

  it("describes the cluster", async () => {
    const { admin, world } = setUp(3);
    const cluster = await world.run(admin.describeCluster());
    expect(cluster.clusterId).toBe("fake");
    expect(cluster.brokers.map((broker) => `${broker.id} ${broker.host}:${broker.port}`)).toEqual([
      "1 b1:9092",
      "2 b2:9092",
      "3 b3:9092",
    ]);
    await expect(world.run(admin.describeQuorum())).rejects.toMatchObject({ code: "UNSUPPORTED_BY_BROKER" });
    await admin.close();
    await expect(admin.listTopics()).rejects.toMatchObject({ code: "CLOSED" });
  });

  it("sends a change of voters to one broker, and waits for it", async () => {
    // A new voter may take a minute to catch up.
    const slow = (ms: number) => async (): Promise<object> => {
      await sleep(cluster.client.clock, ms);
      return { errorCode: ErrorCode.NONE };
    };
    const more = { AddRaftVoter: slow(55_000), RemoveRaftVoter: slow(2_000) };
    const cluster: FakeCluster = new FakeCluster({ brokers: 3, more });
    const admin = new AdminClient(cluster.client, { bootstrap: cluster.bootstrap });
    const voter = { id: 4, directoryId: "F3r5K16sT7OCGsVIVwybEQ" };
    await cluster.world.run(admin.addVoter(voter));
    await cluster.world.run(admin.removeVoter(voter));
    expect([cluster.count("AddRaftVoter"), cluster.count("RemoveRaftVoter")]).toEqual([1, 1]);
  });

  it("waits for an available broker before it changes the voters", async () => {
    const cluster = new FakeCluster({ brokers: 2, more: { AddRaftVoter: () => ({ errorCode: 0 }) } });
    const admin = new AdminClient(cluster.client, { bootstrap: cluster.bootstrap });
    cluster.crash(1);
    cluster.client.clock.after(500, () => cluster.start(1));
    await cluster.world.run(admin.addVoter({ id: 4, directoryId: "F3r5K16sT7OCGsVIVwybEQ" }));
    expect(cluster.count("AddRaftVoter")).toBe(1);
  });
});
