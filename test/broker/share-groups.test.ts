// test: share groups on whole brokers: failovers, operators' changes, dead letters and bounds.
import { describe, expect, it } from "vitest";
import { readBatches } from "../../proto/batch/read.ts";
import { errorName } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { acknowledgeType } from "../../proto/share.ts";
import { groupId, ShareFixture } from "./share-fixture.ts";

const { accept, release, reject, renew } = acknowledgeType;

/** A worker that holds the ten records of one batch. */
async function holding(...settings: Parameters<typeof ShareFixture.start>) {
  const queue = await ShareFixture.start(...settings);
  await queue.write(10);
  const worker = await queue.worker("a");
  expect(await worker.fetch()).toBe("0-9#1");
  return { queue, worker, cluster: queue.cluster, admin: queue.cluster.admin };
}

describe("failures", () => {
  it("a new leader starts inside a batch, keeps accepts and counts, and charges no attempt", async () => {
    const { queue, worker } = await holding();
    await worker.acknowledge(0, 2, accept);
    await worker.acknowledge(4, 4, release);
    await worker.acknowledge(6, 7, accept);
    await queue.crash("leader");
    expect(await (await queue.worker("b")).fetch()).toBe("3-3#1 4-4#2 5-5#1 8-9#1");
  });

  it("a loaded window without available records delivers new ones", async () => {
    const { queue, worker } = await holding({ "errors.deadletterqueue.topic.name": "dlq.missing" });
    await worker.acknowledge(0, 9, reject);
    await queue.crash("leader");
    await queue.write(2);
    expect(await (await queue.worker("b")).fetch()).toBe("10-11#1");
  });

  it("locks and members outlast a coordinator that stops answering", async () => {
    const { queue, worker, cluster } = await holding({ "share.record.lock.duration.ms": 1_000 });
    const { memberEpoch } = await queue.heartbeat();
    cluster.world.fabric.isolate(`n${queue.coordinator}`);
    await worker.acknowledge(0, 4, accept);
    await worker.acknowledge(5, 9, accept);
    expect(await queue.heartbeat({ memberEpoch })).toMatchObject({ errorCode: 0, memberEpoch });
    expect(await queue.offsets()).toMatchObject([{ startOffset: 10, lag: 0 }]);
  });

  it("a member whose connection has closed is removed long before its session timeout", async () => {
    const { queue, cluster } = await holding();
    const connection = await queue.connect(queue.coordinator);
    const request = { groupId, memberId: "crashes", subscribedTopicNames: ["jobs"] };
    await cluster.run(connection.request(apis.ShareGroupHeartbeat, request));
    connection.close();
    await cluster.world.runFor(4_000);
    expect(await cluster.run(cluster.admin.describeGroups([groupId]))).toMatchObject([
      { members: [{ memberId: "first" }] },
    ]);
  });

  it("locks outlast the move of a follower", async () => {
    const { queue, worker, cluster, admin } = await holding();
    const { leaderEpoch } = queue.topic().partitions[0]!;
    const replicas = [queue.leader, queue.coordinator];
    await cluster.run(admin.alterPartitionReassignments([{ topic: "jobs", partition: 0, replicas }]));
    await cluster.until("it has moved", () => queue.topic().partitions[0]!.leaderEpoch > leaderEpoch);
    expect(await (await queue.worker("b")).fetch(100, 1_000)).toBe("");
    await queue.write(1);
    expect(await worker.fetch()).toBe("10-10#1");
    await worker.acknowledge(0, 10, accept);
    await queue.crash("leader");
    expect(await (await queue.worker("c")).fetch(100, 1_000)).toBe("");
  });

  it("a leader that was replaced unawares delivers nothing", async () => {
    const { queue, worker, cluster } = await holding();
    await worker.acknowledge(0, 9, release);
    const { leader } = queue;
    for (const id of [1, 2, 3]) if (id !== leader) cluster.world.fabric.partition(`n${leader}`, `n${id}`);
    await cluster.until("it has a successor", () => queue.leader !== leader);
    expect(await worker.fetch()).toBe("NOT_LEADER_OR_FOLLOWER");
  });

  it("a leader that was replaced unawares grants no claim", async () => {
    const { queue, worker, cluster } = await holding();
    expect(await worker.reclaim(0, 9)).toBe("0-9");
    const { leader } = queue;
    for (const id of [1, 2, 3]) if (id !== leader) cluster.world.fabric.partition(`n${leader}`, `n${id}`);
    await cluster.until("it has a successor", () => queue.leader !== leader);
    expect(await worker.reclaim(0, 9)).toBe("NOT_LEADER_OR_FOLLOWER");
  });

  it("a claim whose connection closes while it waits locks nothing", async () => {
    const { queue, worker, cluster } = await holding();
    // The leader waits for this follower before it asks the controller whether it still leads.
    cluster.node(queue.topic().partitions[0]!.replicas[1]!).machine.pause(300);
    worker.sendClaim(0, 9).catch(() => {});
    await cluster.world.runFor(50);
    worker.connection.close();
    await cluster.world.runFor(1_000);
    expect(await (await queue.worker("b")).fetch(100, 5_000)).toBe("0-9#2");
  });

  it("a broker's pause does not count against locks, but a worker's does", async () => {
    const patient = { "broker.session.timeout.ms": 20_000, "controller.quorum.election.timeout.ms": 8_000 };
    const { queue, worker, cluster } = await holding({ "share.record.lock.duration.ms": 1_000 }, patient);
    cluster.node(queue.leader).machine.pause(3_000);
    await cluster.world.runFor(3_500);
    await worker.acknowledge(0, 4, renew);
    expect(await (await queue.worker("b")).fetch(100, 5_000)).toBe("5-9#2");
    await worker.acknowledge(5, 5, accept, "INVALID_RECORD_STATE");
  });

  it("a closed connection releases past another member's records, until the attempts are used", async () => {
    const { queue, worker } = await holding({ "share.delivery.count.limit": 2 });
    await worker.acknowledge(4, 4, release);
    const other = await queue.worker("b");
    expect(await other.fetch()).toBe("4-4#2");
    worker.connection.close();
    expect(await other.fetch(100, 5_000)).toBe("0-3#2 5-9#2");
    other.connection.close();
    expect(await (await queue.worker("c")).fetch(100, 1_000)).toBe("");
    expect(await queue.offsets()).toMatchObject([{ startOffset: 10, lag: 0, failedRecords: 10 }]);
  });

  it.each(["accept", "offset reset"])("an unclean election after an %s skips no new record", async (how) => {
    const { queue, worker, cluster, admin } = await holding();
    const follower = cluster.node(queue.topic().partitions[0]!.replicas[1]!);
    follower.crash({ kind: "process" });
    await queue.write(5);
    expect(await worker.fetch()).toBe("10-14#1");
    await worker.acknowledge(0, 14, accept);
    await queue.heartbeat({ memberEpoch: -1 });
    if (how !== "accept")
      await cluster.run(admin.alterShareGroupOffsets(groupId, [{ topic: "jobs", partition: 0, offset: 15 }]));
    cluster.node(queue.leader).crash({ kind: "process" });
    follower.start();
    await cluster.until("the follower leads", () => queue.leader === follower.id);
    await queue.write(8);
    expect(await (await queue.worker("b")).fetch(100, 5_000)).toBe("10-17#1");
  });
});

describe("offsets", () => {
  it("begin at 0 in partitions and topics that appear after the subscription", async () => {
    const { queue, cluster, admin } = await holding();
    const subscribedTopicNames = ["jobs", "later"];
    await queue.heartbeat({ subscribedTopicNames });
    await cluster.run(admin.createPartitions([{ topic: "jobs", partitions: 2 }]));
    await cluster.run(admin.createTopics([{ name: "later", partitions: 1 }]));
    await queue.write(3, { partition: 1 });
    await queue.write(4, { topic: "later" });
    await queue.heartbeat({ subscribedTopicNames });
    expect(await queue.offsets()).toMatchObject([{ lag: 10, heldRecords: 10 }, { lag: 3 }, { lag: 4 }]);
  });

  it("that were altered have a lag, and reach a leader that has the old ones", async () => {
    const { queue, worker, cluster, admin } = await holding();
    await worker.acknowledge(0, 7, accept);
    await worker.acknowledge(8, 9, release);
    await queue.heartbeat({ memberEpoch: -1 });
    await cluster.run(admin.alterShareGroupOffsets(groupId, [{ topic: "jobs", partition: 0, offset: 3 }]));
    expect(await worker.fetch()).toBe("3-9#1");
    expect(await queue.offsets()).toMatchObject([{ startOffset: 3, lag: 7 }]);
  });

  it("from a mirror are ignored once the topic is no longer a copy", async () => {
    const { queue, worker, cluster } = await holding();
    await worker.acknowledge(0, 9, accept);
    await queue.heartbeat({ memberEpoch: -1 });
    const topics = [{ topicName: "jobs", copyId: queue.topic().topicId, partitions: [{ startOffset: 3 }] }];
    const connection = await queue.connect(queue.coordinator);
    const response = await cluster.run(connection.request(apis.AlterShareGroupOffsets, { groupId, topics }));
    expect(response.errorCode).toBe(0);
    expect(await queue.offsets()).toMatchObject([{ startOffset: 10 }]);
  });

  it("are gone with their group, which can be deleted once its members have timed out", async () => {
    const { queue, worker, cluster, admin } = await holding({ "share.session.timeout.ms": 5_000 });
    await expect(cluster.run(admin.deleteGroups([groupId]))).rejects.toThrow(/NON_EMPTY_GROUP/);
    await cluster.world.runFor(6_000);
    await cluster.run(admin.deleteGroups([groupId]));
    await worker.acknowledge(0, 9, accept, "INVALID_RECORD_STATE");
    await queue.crash("coordinator");
    expect(await cluster.run(admin.listGroups())).toEqual([]);
  });
});

describe("dead letters", () => {
  const topic = "dlq.jobs";
  const settings = { "errors.deadletterqueue.topic.name": topic };
  const configs = { "errors.deadletterqueue.group.enable": "true", "max.message.bytes": "1000" };

  it("wait for their topic through a failover, and say why", async () => {
    const { queue, worker, cluster, admin } = await holding(settings);
    await worker.acknowledge(0, 0, reject);
    await worker.acknowledge(1, 9, accept);
    expect(await queue.offsets()).toMatchObject([{ lag: 1, problem: expect.stringContaining(topic) }]);
    await queue.crash("leader");
    await cluster.run(admin.createTopics([{ name: topic, replicationFactor: 2, configs }]));
    await cluster.until("the record is archived", async () => (await queue.offsets())[0]!.lag === 0);
    expect(await queue.read(topic)).toEqual([
      {
        key: "",
        "__dlq.errors.topic": "jobs",
        "__dlq.errors.partition": "0",
        "__dlq.errors.offset": "0",
        "__dlq.errors.group": groupId,
        "__dlq.errors.delivery.count": "1",
        "__dlq.errors.message": "A worker rejected the record.",
      },
    ]);
  });

  it("copy the record with its headers, unless it is too large", async () => {
    const { queue, worker, cluster, admin } = await holding({
      ...settings,
      "errors.deadletterqueue.copy.record.enable": "true",
    });
    await cluster.run(admin.createTopics([{ name: topic, configs }]));
    await queue.write(1, { bytes: 2_000 });
    await worker.fetch();
    await worker.acknowledge(0, 10, reject);
    await cluster.until("all are archived", async () => (await queue.offsets())[0]!.lag === 0);
    const copies = Array.from({ length: 10 }, (_, at) => ({ key: `k${at}`, own: "yes" }));
    const pointer = { key: "", "__dlq.errors.message": expect.stringContaining("max.message.bytes") };
    expect(await queue.read(topic)).toMatchObject([...copies, pointer]);
  });
});

describe("bounds", () => {
  it.each([false, true])("a job does not cost its whole batch (gzip: %s)", async (gzip) => {
    const queue = await ShareFixture.start();
    await queue.write(100, { bytes: 100, gzip });
    const worker = await queue.worker("a");
    for (const offset of [0, 1, 2]) {
      await worker.fetch(1);
      const [batch] = readBatches(worker.last.responses[0]!.partitions[0]!.records, queue.cluster.env.codecs);
      expect(batch!.records.map((one) => `${one.offset} ${Buffer.from(one.key!)}`)).toEqual([
        `${offset} k${offset}`,
      ]);
    }
  });

  it("a fetch over the quota is delayed, and uses no attempt", async () => {
    const { queue, worker, cluster, admin } = await holding();
    await cluster.run(
      admin.alterQuotas([{ entity: { clientId: "raw" }, set: { consumer_byte_rate: 1_000 } }]),
    );
    await queue.write(2, { bytes: 7_000 });
    expect(await worker.fetch(1)).toBe("10-10#1");
    expect(await worker.fetch(1)).toBe("");
    expect(worker.last.throttleTimeMs).toBeGreaterThan(0);
    await cluster.world.runFor(12_000);
    expect(await worker.fetch(1)).toBe("11-11#1");
  });

  it("sessions and members are limited, and an idle group returns its memory", async () => {
    const { queue, worker, cluster } = await holding(
      {},
      { "group.share.max.share.sessions": 1, "group.share.max.size": 1 },
    );
    expect(await (await queue.worker("b")).fetch()).toBe("SHARE_SESSION_LIMIT_REACHED");
    expect(errorName((await queue.heartbeat({ memberId: "b" })).errorCode)).toBe("GROUP_MAX_SIZE_REACHED");
    const { sessions } = cluster.node(queue.leader).running!.memory.of;
    expect(sessions.used).toBeGreaterThan(0);
    worker.connection.close();
    await cluster.until("the memory is free", () => sessions.used === 0);
    expect(await (await queue.worker("c")).fetch()).toBe("0-9#2");
  });

  it("a group gets its start offsets although the leaders have no memory for it", async () => {
    const { queue, cluster, admin } = await holding({}, { "ottla.memory.budget.bytes": 2 ** 17 });
    await cluster.run(admin.createTopics([{ name: "wide", partitions: 40, replicationFactor: 1 }]));
    await cluster.world.runFor(1_000);
    await queue.heartbeat({ subscribedTopicNames: ["wide"] });
    const offsets = await queue.offsets();
    expect(offsets.map(({ startOffset }) => startOffset)).toEqual(Array(41).fill(0));
    expect(offsets[1]!.problem).toContain("ottla.memory.budget.bytes");
  });

  it("a full window is reported, also in the metrics", async () => {
    const { queue, worker, cluster } = await holding({ "share.partition.max.record.locks": 100 });
    await queue.write(90);
    await queue.write(5);
    expect(await worker.fetch()).toBe("10-99#1");
    await worker.acknowledge(2, 99, accept);
    await worker.acknowledge(1, 1, reject);
    await cluster.world.runFor(11_000);
    expect(await queue.offsets()).toMatchObject([{ problem: expect.stringContaining("until offset 0") }]);
    const { running, machine } = cluster.node(queue.coordinator);
    await cluster.run(running!.brokerServer!.monitoring.beforeScrape());
    const text = await machine.env.metrics.expose();
    // Arrival times are sampled every five seconds.
    expect(text).toMatch(/ottla_share_waiting_seconds\S+ ([6-9]|1[01])\n/);
    const expected = {
      waiting_records: 5,
      held_records: 1,
      failed_records: 1,
      blocked_partitions: 1,
    };
    for (const [name, value] of Object.entries(expected))
      expect(text).toContain(`ottla_share_${name}{group="workers",topic="jobs"} ${value}\n`);
  });
});
