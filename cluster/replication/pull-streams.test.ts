// test: pull streams, against a follower that the test plays; and a small cluster with deleted topics, failed
// log directories and silent streams.
import { describe, expect, it } from "vitest";
import { limits } from "../../base/limits.ts";
import { batch } from "../../proto/batch/header.ts";
import { ErrorCode } from "../../proto/errors.ts";
import type {
  PeerStreamEvents,
  PullData,
  PullPart,
  PullPosition,
  PullPositions,
} from "../../proto/peer/peer-api.ts";
import { namedBatch } from "../../test/support/replication/named-batch.ts";
import {
  copyOf,
  topicId,
  VirtualCluster,
  type VirtualNode,
} from "../../test/support/replication/virtual-cluster.ts";

/** Broker 1 leads all partitions. The test sends the messages of its follower, broker 2. */
async function withManualFollower(partitions: number) {
  const cluster = new VirtualCluster({
    seed: 3,
    partitions,
    flushPolicy: "durable",
    minInsyncReplicas: 1,
    nodes: 2,
  });
  await cluster.world.runFor(1000);
  const follower = cluster.nodes[1]!;
  follower.crash({ keepsCache: true });
  cluster.controller.fence(2);
  await cluster.world.runFor(500);
  const parts: PullPart[][] = [];
  let isClosed = false;
  let events: PeerStreamEvents<PullPositions> | null = null;
  cluster.nodes[0]!.replicas!.pull({
    start: (given) => {
      events = given;
    },
    send: (data: PullData) => {
      if (data.parts.length > 0) parts.push(copyOf(data).parts);
    },
    close: () => {
      isClosed = true;
    },
  });
  const brokerEpoch = cluster.controller.image.brokers.get(2)!.epoch;
  const position = (change: Partial<PullPosition>): PullPosition => ({
    topicId,
    partition: 0,
    leaderEpoch: leader(change.partition ?? 0).leaderEpoch,
    readOffset: 0,
    lastEpoch: -1,
    durableOffset: 0,
    logStartOffset: 0,
    round: 1,
    stop: false,
    directoryId: "",
    ...change,
  });
  const leader = (index: number) => cluster.nodes[0]!.partition(index)!;
  const send = (positions: PullPosition[], receivedBytes = 0, epoch = brokerEpoch): void =>
    events!.onMessage({ nodeId: 2, brokerEpoch: epoch, receivedBytes, positions });
  return { cluster, parts, send, position, leader, isClosed: () => isClosed, brokerEpoch };
}

const bytesOf = (parts: PullPart[][]): number =>
  parts.flat().reduce((sum, part) => sum + part.records.length, 0);

async function withFollower(flushPolicy: "os" | "durable") {
  const cluster = new VirtualCluster({
    seed: 5,
    partitions: 1,
    flushPolicy,
    minInsyncReplicas: 2,
    nodes: 2,
  });
  await cluster.world.runFor(1000);
  const leaderNode = cluster.nodes.find((node) => node.partition(0)?.isLeader === true)!;
  const followerNode = cluster.nodes.find((node) => node !== leaderNode)!;
  const leader = leaderNode.partition(0)!;
  const follower = followerNode.partition(0)!;
  return { cluster, leader, follower, followerNode };
}

describe("a follower", () => {
  it("reports new records when its intake opens, or in time to stay in sync", async () => {
    const { cluster, leader, follower, followerNode } = await withFollower("os");
    followerNode.intake.isClosed = true;
    leader.append({ batch: namedBatch(1, 1), acks: -1, origin: "internal" });
    await cluster.world.runFor(50);
    expect([follower.logEndOffset, leader.highWatermark]).toEqual([1, 0]);
    followerNode.intake.open();
    await cluster.world.runFor(20);
    expect(leader.highWatermark).toBe(1);
    followerNode.intake.isClosed = true;
    for (let id = 2; id <= 100; id++) {
      leader.append({ batch: namedBatch(id, 1), acks: 1, origin: "internal" });
      await cluster.world.runFor(20);
      expect(leader.inSyncFollowers()).toHaveLength(1);
    }
    await cluster.world.runFor(300);
    expect(leader.highWatermark).toBe(100);
  });

  it("reports durable records at once while its intake is closed", async () => {
    const { cluster, leader, followerNode } = await withFollower("durable");
    followerNode.intake.isClosed = true;
    leader.append({ batch: namedBatch(1, 1), acks: -1, origin: "internal" });
    await cluster.world.runFor(80);
    expect(leader.highWatermark).toBe(1);
  });

  it("acknowledges nothing while its intake is closed, so that producers wait", async () => {
    const { cluster, leader, follower, followerNode } = await withFollower("os");
    followerNode.intake.isClosed = true;
    const records = namedBatch(1, 1, limits.pullCreditBytes / 8);
    for (let count = 0; count < 12; count++)
      leader.append({ batch: records.slice(), acks: -1, origin: "internal" });
    await cluster.world.runFor(400);
    expect(follower.logEndOffset).toBeGreaterThan(0);
    expect(follower.logEndOffset).toBeLessThan(12);
    expect(leader.highWatermark).toBe(follower.logEndOffset);
    // Producers close it again at once.
    const held = follower.logEndOffset;
    followerNode.intake.open();
    followerNode.intake.isClosed = true;
    await cluster.world.runFor(400);
    expect(follower.logEndOffset).toBeGreaterThan(held);
    followerNode.intake.open();
    await cluster.world.runFor(400);
    expect([follower.logEndOffset, leader.highWatermark]).toEqual([12, 12]);
  });
});

describe("a leader", () => {
  it("sends new records without a request, in consecutive whole batches", async () => {
    const { cluster, parts, send, position, leader } = await withManualFollower(1);
    send([position({})]);
    for (let id = 1; id <= 20; id++) {
      leader(0).append({ batch: namedBatch(id, 2), acks: 1, origin: "internal" });
      await cluster.world.runFor(1);
    }
    const got = parts.flat().filter((part) => part.records.length > 0);
    let next = 0;
    for (const part of got) {
      expect(part).toMatchObject({ readOffset: next, round: 1, errorCode: 0 });
      for (let at = 0; at < part.records.length; at += batch.byteLength(part.records, at)) {
        expect(batch.baseOffset(part.records, at)).toBe(next);
        next = batch.nextOffset(part.records, at);
      }
    }
    expect(next).toBe(40);
  });

  it("sends records in memory while others load from the disk", async () => {
    const { cluster, parts, send, position, leader } = await withManualFollower(2);
    for (const index of [0, 1])
      leader(index).append({ batch: namedBatch(index + 1, 1), acks: 1, origin: "internal" });
    const { promise, resolve } = Promise.withResolvers<void>();
    leader(0).log.preload = () => promise;
    send([position({ partition: 0 }), position({ partition: 1 })]);
    await cluster.world.runFor(100);
    const sent = (): number[] =>
      parts.flat().flatMap(({ partition, records }) => (records.length > 0 ? [partition] : []));
    expect(sent()).toEqual([1]);
    resolve();
    await cluster.world.runFor(100);
    expect(sent()).toEqual([1, 0]);
  });

  it("lets small appends linger while two messages are in flight", async () => {
    const { cluster, parts, send, position, leader } = await withManualFollower(1);
    const append = (id: number): void =>
      void leader(0).append({ batch: namedBatch(id, 1), acks: 1, origin: "internal" });
    const messages = (): number => parts.filter((message) => bytesOf([message]) > 0).length;
    send([position({})]);
    const turns = async (from: number, count: number): Promise<void> => {
      for (let id = from; id < from + count; id++) {
        append(id);
        await cluster.world.runFor(0.1);
      }
    };
    await turns(1, 5);
    expect(messages()).toBe(2);
    send([], bytesOf(parts));
    await cluster.world.runFor(0.1);
    expect(messages()).toBe(3);
    expect(bytesOf(parts)).toBe(5 * namedBatch(1, 1).length);
    await turns(6, 3);
    await cluster.world.runFor(2);
    expect(bytesOf(parts)).toBe(8 * namedBatch(1, 1).length);
  });

  it("stops at its credit until bytes are acknowledged", async () => {
    const { cluster, parts, send, position, leader } = await withManualFollower(1);
    const large = 700_000;
    for (let id = 1; id <= 60; id++)
      leader(0).append({ batch: namedBatch(id, 1, large), acks: 1, origin: "internal" });
    // Without writes the throttle does not slow the follower down.
    await cluster.world.runFor(500);
    send([position({})]);
    await cluster.world.runFor(100);
    const first = bytesOf(parts);
    expect(first).toBeGreaterThanOrEqual(limits.pullCreditBytes);
    expect(first).toBeLessThan(limits.pullCreditBytes + large * 2);
    send([], first);
    await cluster.world.runFor(100);
    expect(bytesOf(parts)).toBeGreaterThanOrEqual(2 * limits.pullCreditBytes);
    for (const message of parts)
      expect(bytesOf([message])).toBeLessThan(limits.pullMessageBytesTarget + large);
  });

  it("serves all partitions in turn, those with large batches too", async () => {
    const { cluster, parts, send, position, leader } = await withManualFollower(3);
    for (let id = 1; id <= 8; id++)
      leader(0).append({ batch: namedBatch(id, 1, 600_000), acks: 1, origin: "internal" });
    for (let id = 1; id <= 400; id++)
      for (const index of [1, 2])
        leader(index).append({ batch: namedBatch(id, 1, 10_000), acks: 1, origin: "internal" });
    await cluster.world.runFor(500);
    send([0, 1, 2].map((partition) => position({ partition })));
    await cluster.world.runFor(1);
    for (let from = 0; from + 6 <= Math.min(parts.length, 12); from += 6) {
      const served = new Set(
        parts
          .slice(from, from + 6)
          .flat()
          .filter((part) => part.records.length > 0)
          .map((part) => part.partition),
      );
      expect([...served].sort()).toEqual([0, 1, 2]);
    }
    for (const index of [0, 1, 2]) {
      const last = parts.flat().findLast((part) => part.partition === index && part.records.length > 0)!;
      let end = 0;
      for (let at = 0; at < last.records.length; at += batch.byteLength(last.records, at))
        end = batch.nextOffset(last.records, at);
      expect(end).toBe(leader(index).logEndOffset);
    }
  });

  it("answers out-of-range positions and other epochs, and restarts only in a new round", async () => {
    const { cluster, parts, send, position, leader } = await withManualFollower(1);
    leader(0).append({ batch: namedBatch(1, 5), acks: 1, origin: "internal" });
    const { leaderEpoch } = leader(0);
    const ask = async (change: Partial<PullPosition>): Promise<PullPart[]> => {
      parts.length = 0;
      send([position(change)]);
      await cluster.world.runFor(1);
      return parts.flat();
    };
    expect(await ask({ round: 1, leaderEpoch: leaderEpoch - 1 })).toMatchObject([
      { errorCode: ErrorCode.FENCED_LEADER_EPOCH },
    ]);
    expect(await ask({ round: 2, readOffset: 9 })).toMatchObject([
      { errorCode: ErrorCode.OFFSET_OUT_OF_RANGE, logStartOffset: 0, divergingEnd: 5 },
    ]);
    expect(await ask({ round: 3, readOffset: 9, lastEpoch: leaderEpoch })).toMatchObject([
      { errorCode: 0, divergingEpoch: leaderEpoch, divergingEnd: 5 },
    ]);
    expect((await ask({ round: 4 }))[0]!.records.length).toBeGreaterThan(0);
    expect(await ask({ round: 4 })).toEqual([]);
    expect((await ask({ round: 5 }))[0]!.records.length).toBeGreaterThan(0);
  });

  it("keeps a position with a newer leader epoch until the image arrives", async () => {
    const { cluster, parts, send, position, leader } = await withManualFollower(1);
    leader(0).append({ batch: namedBatch(1, 5), acks: 1, origin: "internal" });
    // Fencing starts an epoch without a leader, unfencing the next one.
    send([position({ leaderEpoch: leader(0).leaderEpoch + 2 })]);
    await cluster.world.runFor(5);
    expect(parts).toEqual([]);
    cluster.controller.fence(1);
    cluster.controller.unfence(1, cluster.nodes[0]!.incarnationId);
    await cluster.world.runFor(100);
    expect(bytesOf(parts)).toBeGreaterThan(0);
  });

  it("closes streams of an older registration", async () => {
    const { send, position, isClosed, brokerEpoch } = await withManualFollower(1);
    send([position({})]);
    expect(isClosed()).toBe(false);
    send([position({})], 0, brokerEpoch - 1);
    expect(isClosed()).toBe(true);
  });

  it("closes a stream whose follower reports more than it was sent", async () => {
    const { send, position, isClosed, cluster } = await withManualFollower(1);
    send([position({})]);
    send([position({ readOffset: 5, durableOffset: 5 })]);
    expect(isClosed()).toBe(true);
    expect(cluster.errors.splice(0)).toHaveLength(1);
  });
});

describe("a replica set", () => {
  async function threeBrokers() {
    const cluster = new VirtualCluster({
      seed: 5,
      partitions: 2,
      flushPolicy: "durable",
      minInsyncReplicas: 2,
    });
    await cluster.world.runFor(2000);
    return cluster;
  }

  it("replaces a stream that died in silence", async () => {
    const cluster = await threeBrokers();
    cluster.blackHoles.add("2>1").add("3>1");
    await cluster.world.runFor(100);
    cluster.blackHoles.clear();
    const done = cluster.produce(0, { acks: -1, timeoutMs: 20_000 });
    await cluster.world.runFor(15_000);
    expect(await done).toBe(true);
    cluster.checkConverged();
  });

  it("deletes the logs of a deleted topic, and after a restart those of one deleted meanwhile", async () => {
    const cluster = await threeBrokers();
    const [first, , third] = cluster.nodes;
    const folders = ({ machine }: VirtualNode): string[] =>
      machine.env.disk.list("/data").filter((name) => /^flights-\d+$/.test(name));
    for (const node of [first!, third!]) expect(folders(node).sort()).toEqual(["flights-0", "flights-1"]);
    third!.crash({ keepsCache: true });
    const { image } = cluster.controller;
    const topics = new Map();
    const removedTopics = new Map(image.topics);
    const delta = {
      brokers: new Set<number>(),
      partitions: new Map(),
      removedTopics,
      configs: new Set<string>(),
    };
    const without = { ...image, topics, topicIdsByName: new Map() };
    first!.replicas!.applyImage(without, delta);
    expect(first!.partition(0)).toBe(undefined);
    expect(first!.logs.list()).toEqual([]);
    cluster.controller.image = without;
    cluster.restart(third!);
    await cluster.world.runFor(2_000);
    expect([folders(first!), folders(third!)]).toEqual([[], []]);
  });

  it("goes offline with its log directory, and reports that once", async () => {
    const cluster = await threeBrokers();
    const node = cluster.nodes[0]!;
    const led = [0, 1].find((index) => node.partition(index)!.isLeader)!;
    node.directory.fail("the directory failed");
    expect(cluster.errors.splice(0)).toHaveLength(1);
    const append = () =>
      node.partition(led)!.append({ batch: namedBatch(1, 1), acks: 1, origin: "internal" });
    expect(append).toThrow("the directory failed");
    expect([0, 1].map((index) => node.partition(index)!.role)).toEqual(["offline", "offline"]);
    expect(append).toThrow("the directory failed");
    expect(node.failedDirectories).toEqual([node.directory.identity.directoryId]);
    const reported = cluster.events.filter(({ kind }) => kind === "replica-offline");
    expect(reported.map(({ partition }) => partition).sort()).toEqual([0, 1]);
    expect(cluster.errors.splice(0)).toHaveLength(2);
  });

  it("starts with the high watermarks of its checkpoint", async () => {
    const cluster = await threeBrokers();
    const done = cluster.produce(0, { acks: -1, records: 4 });
    await cluster.world.runFor(6000);
    expect(await done).toBe(true);
    for (const node of cluster.nodes) expect(node.logs.load(topicId, 0)).toBe(4);
    const node = cluster.nodes[1]!;
    node.crash({ keepsCache: false });
    cluster.restart(node);
    cluster.blackHoles.add("2>1").add("2>3");
    await cluster.world.runFor(60);
    expect(node.partition(0)!.highWatermark).toBe(4);
  });

  it("reports events about leaders, ISRs and replicas that caught up", async () => {
    const cluster = await threeBrokers();
    cluster.events.length = 0;
    const node = cluster.nodes[0]!;
    node.crash({ keepsCache: true });
    cluster.controller.fence(1);
    await cluster.world.runFor(100);
    void cluster.produce(0, { acks: -1 });
    void cluster.produce(1, { acks: -1 });
    await cluster.world.runFor(1000);
    cluster.restart(node);
    await cluster.world.runFor(2000);
    const kinds = new Set(cluster.events.map((event) => event.kind));
    expect([...kinds].sort()).toEqual(
      ["became-leader", "caught-up", "first-acknowledged-write", "in-sync-expanded", "in-sync-shrunk"].sort(),
    );
    cluster.checkConverged();
  });
});
