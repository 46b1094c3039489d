// test: appends and reads of a partition, in a small cluster in virtual time.
import { describe, expect, it } from "vitest";
import { realCodecs } from "../../base/real/codecs.ts";
import { buildBatch } from "../../proto/batch/build.ts";
import { batch } from "../../proto/batch/header.ts";
import type { BrokerError } from "../../proto/errors.ts";
import { errorOf } from "../../test/support/error-of.ts";
import { batchId, namedBatch } from "../../test/support/replication/named-batch.ts";
import { topicId, VirtualCluster, type VirtualNode } from "../../test/support/replication/virtual-cluster.ts";
import type { PartitionLog } from "../log/partition-log.ts";
import type { Partition } from "./partition.ts";
import { offsetsDelayMs } from "./pull-pacing.ts";

async function startCluster(options: { min?: number; flushPolicy?: "durable" | "os"; nodes?: number } = {}) {
  const cluster = new VirtualCluster({
    seed: 1,
    partitions: 1,
    flushPolicy: options.flushPolicy ?? "durable",
    minInsyncReplicas: options.min ?? 2,
    nodes: options.nodes ?? 3,
  });
  await cluster.world.runFor(2000);
  return cluster;
}

function leaderOf(cluster: VirtualCluster): { node: VirtualNode; partition: Partition } {
  const image = cluster.controller.image.topics.get(topicId)!.partitions[0]!;
  const node = cluster.nodes.find((one) => one.nodeId === image.leader)!;
  return { node, partition: node.partition(0)! };
}

function clientBatch(producerId: number, baseSequence: number, records = 2, ofTransaction = {}): Uint8Array {
  return buildBatch({
    records: Array.from({ length: records }, (_, index) => ({
      key: Buffer.from(`key ${index}`),
      value: Buffer.from("value"),
      timestamp: 1_700_000_000_000 + index,
    })),
    codecs: realCodecs,
    producerId,
    producerEpoch: 0,
    baseSequence,
    ...ofTransaction,
  });
}

const settledError = (promise: Promise<unknown>): Promise<string> =>
  promise.then(
    () => "NONE",
    (error: BrokerError) => error.errorName,
  );

describe("durable writes with acks=1", () => {
  /** A leader without followers, whose second write has just been appended. */
  async function afterTwoWrites(before: (partition: Partition) => void = () => {}) {
    const cluster = await startCluster({ nodes: 1, min: 1 });
    const { partition } = leaderOf(cluster);
    const write = () => partition.append({ batch: clientBatch(-1, -1, 1), acks: 1 });
    write();
    await cluster.world.runFor(20);
    expect(partition.highWatermark).toBe(1);
    before(partition);
    return { partition, world: cluster.world, second: write() };
  }

  it("are synced at once after a pause, and then every 50 ms", async () => {
    const { partition, world } = await afterTwoWrites();
    await world.runFor(25);
    expect(partition.log.durableEnd).toBe(1);
    await world.runFor(25);
    expect(partition.highWatermark).toBe(2);
  });

  it("are synced at once for a fetch that is waiting already", async () => {
    const { partition, world } = await afterTwoWrites((partition) => void partition.watch(() => {}));
    await world.runFor(20);
    expect(partition.highWatermark).toBe(2);
  });

  const isolation = "readUncommitted";
  it.each<[string, (partition: Partition, write: { end: number; leaderEpoch: number }) => unknown]>([
    ["a fetch", (partition) => partition.read({ offset: 1, maxBytes: 1e6, minOneBatch: true, isolation })],
    ["a fetch that begins to wait", (partition) => partition.watch(() => {})],
    ["a request for the latest offset", (partition) => partition.commitDelayed()],
    ["a retry with acks=all", (partition, write) => partition.awaitCommitted({ ...write, timeoutMs: 1_000 })],
  ])("are synced as soon as %s needs them", async (_, need) => {
    const { partition, world, second } = await afterTwoWrites();
    need(partition, second);
    await world.runFor(20);
    expect(partition.highWatermark).toBe(2);
  });
});

describe("writing", () => {
  it("sends a producer to another leader if this one has missed the end of its transaction", async () => {
    const { partition } = leaderOf(await startCluster());
    const write = (producerEpoch: number, isTransactional: boolean): string => {
      const guard = partition.guardTransaction({ producerId: 7, producerEpoch }, 0) ?? undefined;
      const batch = clientBatch(7, 0, 2, { producerEpoch, isTransactional });
      return errorOf(() => partition.append({ batch, acks: -1, ...(isTransactional && { guard }) }));
    };
    expect(write(0, true)).toBe("NONE");
    // The coordinator confirms the next transaction only once this one is over.
    expect(write(1, true)).toBe("NOT_LEADER_OR_FOLLOWER");
    expect(write(1, false)).toBe("INVALID_TXN_STATE");
  });

  it("commits after one message to the followers and one back", async () => {
    const cluster = await startCluster();
    const { partition } = leaderOf(cluster);
    const response = partition.append({ batch: clientBatch(-1, -1), acks: -1 });
    expect(response).toMatchObject({ baseOffset: 0, end: 2, duplicate: false, logAppendTimeMs: -1 });
    const committed = settledError(partition.awaitCommitted({ ...response, timeoutMs: 1000 }));
    expect(partition.highWatermark).toBe(0);
    await cluster.world.runFor(30);
    expect(await committed).toBe("NONE");
    expect(cluster.nodes.map((node) => node.partition(0)!.highWatermark)).toEqual([2, 0, 0]);
    await cluster.world.runFor(offsetsDelayMs);
    expect(cluster.nodes.map((node) => node.partition(0)!.highWatermark)).toEqual([2, 2, 2]);
  });

  it("sends the high watermark at once if consumers may read from followers", async () => {
    const cluster = await startCluster();
    const { partition } = leaderOf(cluster);
    partition.setConfig({ ...partition.config, servesFromFollowers: true });
    partition.append({ batch: clientBatch(-1, -1), acks: -1 });
    await cluster.world.runFor(30);
    expect(cluster.nodes.map((node) => node.partition(0)!.highWatermark)).toEqual([2, 2, 2]);
  });

  it("sends the high watermark at once if the next leader would be below min.insync.replicas", async () => {
    const cluster = await startCluster({ min: 3 });
    leaderOf(cluster).partition.append({ batch: clientBatch(-1, -1), acks: -1 });
    await cluster.world.runFor(30);
    expect(cluster.nodes.map((node) => node.partition(0)!.highWatermark)).toEqual([2, 2, 2]);
  });

  it("does not make a new log start wait behind a delayed high watermark", async () => {
    const cluster = await startCluster();
    const { partition } = leaderOf(cluster);
    partition.append({ batch: clientBatch(-1, -1), acks: -1 });
    await cluster.world.runFor(30);
    partition.leaderRole!.deleteRecordsBefore(1);
    await cluster.world.runFor(30);
    expect(cluster.nodes.map((node) => node.partition(0)!.log.startOffset)).toEqual([1, 1, 1]);
  });

  it("answers a duplicate with the first offsets, and commits it with the first", async () => {
    const cluster = await startCluster();
    const { partition } = leaderOf(cluster);
    const first = partition.append({ batch: clientBatch(7, 0), acks: -1 });
    const again = partition.append({ batch: clientBatch(7, 0), acks: -1 });
    expect(again).toMatchObject({ baseOffset: first.baseOffset, end: first.end, duplicate: true });
    let isDone = false;
    const done = partition.awaitCommitted({ ...again, timeoutMs: 1000 }).then(() => (isDone = true));
    await cluster.world.runFor(0.5);
    expect(isDone).toBe(false);
    await cluster.world.runFor(50);
    await done;
    expect(partition.logEndOffset).toBe(2);
    expect(errorOf(() => partition.append({ batch: clientBatch(7, 9), acks: 1 }))).toBe(
      "OUT_OF_ORDER_SEQUENCE_NUMBER",
    );
  });

  it("refuses damaged batches, other leader epochs, and appends to followers", async () => {
    const cluster = await startCluster();
    cluster.controller.moveLeader(topicId, 0, 2);
    await cluster.world.runFor(100);
    const { partition, node } = leaderOf(cluster);
    const damaged = clientBatch(-1, -1);
    damaged[damaged.length - 1]! ^= 1;
    expect(errorOf(() => partition.append({ batch: damaged, acks: 1 }))).toBe("CORRUPT_MESSAGE");
    const epoch = partition.leaderEpoch;
    const appendIn = (currentLeaderEpoch: number) => () =>
      partition.append({ batch: clientBatch(-1, -1), acks: 1, currentLeaderEpoch });
    expect(errorOf(appendIn(epoch - 1))).toBe("FENCED_LEADER_EPOCH");
    expect(errorOf(appendIn(epoch + 1))).toBe("UNKNOWN_LEADER_EPOCH");
    expect(errorOf(appendIn(epoch))).toBe("NONE");
    const follower = cluster.nodes.find((one) => one !== node)!.partition(0)!;
    expect(errorOf(() => follower.append({ batch: clientBatch(-1, -1), acks: 1 }))).toBe(
      "NOT_LEADER_OR_FOLLOWER",
    );
  });

  it("refuses acks=all below min.insync.replicas before the append, and fails waiting requests", async () => {
    const cluster = await startCluster({ min: 3 });
    const { partition, node } = leaderOf(cluster);
    const response = partition.append({ batch: namedBatch(1, 1), acks: -1, origin: "internal" });
    const waiting = settledError(partition.awaitCommitted({ ...response, timeoutMs: 60_000 }));
    const victim = cluster.nodes.find((one) => one !== node)!;
    victim.crash({ keepsCache: true });
    cluster.controller.fence(victim.nodeId);
    await cluster.world.runFor(100);
    expect(await waiting).toBe("NOT_ENOUGH_REPLICAS_AFTER_APPEND");
    const refused = () => partition.append({ batch: namedBatch(2, 1), acks: -1, origin: "internal" });
    expect(errorOf(refused)).toBe("NOT_ENOUGH_REPLICAS");
    expect(partition.logEndOffset).toBe(1);
    expect(errorOf(() => partition.append({ batch: namedBatch(2, 1), acks: 1, origin: "internal" }))).toBe(
      "NONE",
    );
  });

  it("fails waiting requests at their timeout, and when leadership moves", async () => {
    const cluster = await startCluster();
    const { partition, node } = leaderOf(cluster);
    cluster.delayMs = [5000, 5000];
    const response = partition.append({ batch: namedBatch(1, 1), acks: -1, origin: "internal" });
    const short = settledError(partition.awaitCommitted({ ...response, timeoutMs: 100 }));
    const long = settledError(partition.awaitCommitted({ ...response, timeoutMs: 60_000 }));
    await cluster.world.runFor(200);
    expect(await short).toBe("REQUEST_TIMED_OUT");
    const other = cluster.nodes.find((one) => one !== node)!;
    cluster.controller.moveLeader(topicId, 0, other.nodeId);
    await cluster.world.runFor(100);
    expect(await long).toBe("NOT_LEADER_OR_FOLLOWER");
    expect(await settledError(partition.awaitCommitted({ ...response, timeoutMs: 1 }))).toBe(
      "NOT_LEADER_OR_FOLLOWER",
    );
  });

  it("needs no follower with replication factor 1, whatever min.insync.replicas is", async () => {
    const cluster = await startCluster({ nodes: 1, min: 2 });
    expect(await runUntilSettled(cluster, cluster.produce(0, { acks: -1 }))).toBe(true);
  });
});

async function runUntilSettled<T>(cluster: VirtualCluster, promise: Promise<T>): Promise<T> {
  await cluster.world.runFor(100);
  return promise;
}

describe("reading", () => {
  const whole = { maxBytes: 1e6, minOneBatch: true, isolation: "readUncommitted" } as const;

  it("returns only committed records, and notifies watchers", async () => {
    const cluster = await startCluster();
    const { partition } = leaderOf(cluster);
    let woken = 0;
    const unwatch = partition.watch(() => woken++);
    partition.append({ batch: namedBatch(41, 3), acks: 1, origin: "internal" });
    expect(partition.read({ offset: 0, ...whole }).records.length).toBe(0);
    expect(partition.read({ offset: 3, ...whole }).records.length).toBe(0);
    expect(errorOf(() => partition.read({ offset: 4, ...whole }))).toBe("OFFSET_OUT_OF_RANGE");
    await cluster.world.runFor(50);
    expect(woken).toBeGreaterThan(0);
    const response = partition.read({ offset: 1, ...whole });
    expect(response).toMatchObject({
      highWatermark: 3,
      lastStableOffset: 3,
      logStartOffset: 0,
      diverging: null,
    });
    expect(batchId(response.records)).toBe(41);
    expect(batch.leaderEpoch(response.records, 0)).toBe(partition.leaderEpoch);
    unwatch();
  });

  it("returns where a reader's log diverges", async () => {
    const cluster = await startCluster();
    const { partition, node } = leaderOf(cluster);
    await runUntilSettled(cluster, cluster.produce(0, { acks: -1, records: 3 }));
    const other = cluster.nodes.find((one) => one !== node)!;
    cluster.controller.moveLeader(topicId, 0, other.nodeId);
    await cluster.world.runFor(100);
    const newLeader = other.partition(0)!;
    const epoch = partition.leaderEpoch;
    await runUntilSettled(cluster, cluster.produce(0, { acks: -1, records: 3 }));
    expect(newLeader.read({ offset: 5, lastFetchedEpoch: epoch - 1, ...whole }).diverging).toEqual({
      epoch: epoch - 1,
      end: 3,
    });
    expect(newLeader.endOfEpoch({ leaderEpoch: epoch - 1 })).toEqual({ epoch: epoch - 1, end: 3 });
  });

  it("lets a reader continue whose epoch has no records left", async () => {
    const cluster = await startCluster();
    const { partition, node } = leaderOf(cluster);
    await runUntilSettled(cluster, cluster.produce(0, { acks: -1, records: 3 }));
    const epoch = partition.leaderEpoch;
    partition.deleteRecordsBefore({ offset: 3 });
    await cluster.world.runFor(50);
    const other = cluster.nodes.find((one) => one !== node)!;
    cluster.controller.moveLeader(topicId, 0, other.nodeId);
    await cluster.world.runFor(100);
    await runUntilSettled(cluster, cluster.produce(0, { acks: -1, records: 3 }));
    const newLeader = other.partition(0)!;
    expect(newLeader.endOfEpoch({ leaderEpoch: epoch })).toEqual({ epoch, end: 3 });
    expect(newLeader.endOfEpoch({ leaderEpoch: -1 })).toEqual({ epoch: -1, end: -1 });
    const { records, diverging } = newLeader.read({ offset: 3, lastFetchedEpoch: epoch, ...whole });
    expect([records.length > 0, diverging]).toEqual([true, null]);
    // The records were deleted before the reader got them.
    expect(errorOf(() => newLeader.read({ offset: 2, lastFetchedEpoch: epoch, ...whole }))).toBe(
      "OFFSET_OUT_OF_RANGE",
    );
    // The reader has records that this leader never had.
    expect(newLeader.read({ offset: 5, lastFetchedEpoch: epoch, ...whole }).diverging).toEqual({
      epoch,
      end: 3,
    });
  });

  it("answers OFFSET_NOT_AVAILABLE until a new leader knows the high watermark", async () => {
    const cluster = await startCluster();
    const { partition, node } = leaderOf(cluster);
    const isolation = "readUncommitted";
    await runUntilSettled(cluster, cluster.produce(0, { acks: -1, records: 2 }));
    expect(partition.latestOffset({ isolation }).offset).toBe(2);
    // The followers have a record that they do not know to be committed, and their messages are slow.
    const others = cluster.nodes.filter((one) => one !== node);
    partition.append({ batch: namedBatch(99, 1), acks: 1, origin: "internal" });
    await cluster.world.runFor(7);
    cluster.delayMs = [400, 400];
    node.crash({ keepsCache: true });
    cluster.controller.fence(node.nodeId);
    await cluster.world.runFor(60);
    const next = others.find((one) => one.partition(0)!.isLeader)!.partition(0)!;
    expect(next.logEndOffset).toBe(3);
    expect(errorOf(() => next.latestOffset({ isolation }))).toBe("OFFSET_NOT_AVAILABLE");
    expect(errorOf(() => next.offsetForTimestamp({ timestamp: 99, isolation }))).toBe("OFFSET_NOT_AVAILABLE");
    expect(next.earliestOffset({}).offset).toBe(0);
    await cluster.world.runFor(2000);
    expect(next.latestOffset({ isolation }).offset).toBe(3);
    expect(next.offsetForTimestamp({ timestamp: 99, isolation })).toMatchObject({ offset: 2, timestamp: 99 });
    expect(next.maxTimestamp({ isolation: "readUncommitted" })).toMatchObject({ offset: 2, timestamp: 99 });
  });

  it("deletes records up to the high watermark, on the followers too", async () => {
    const cluster = await startCluster();
    const { partition } = leaderOf(cluster);
    for (let count = 0; count < 4; count++)
      await runUntilSettled(cluster, cluster.produce(0, { acks: -1, records: 1 }));
    expect(errorOf(() => partition.deleteRecordsBefore({ offset: 5 }))).toBe("OFFSET_OUT_OF_RANGE");
    expect(partition.deleteRecordsBefore({ offset: 3 })).toBe(3);
    await cluster.world.runFor(50);
    expect(cluster.nodes.map((node) => node.partition(0)!.logStartOffset)).toEqual([3, 3, 3]);
  });

  it.for([1, 3])("reports records as deleted only once a power cut of %i nodes keeps that", async (nodes) => {
    const cluster = await startCluster({ nodes, min: 1 });
    const { partition } = leaderOf(cluster);
    await runUntilSettled(cluster, cluster.produce(0, { acks: -1, records: 4 }));
    partition.deleteRecordsBefore({ offset: 3 });
    while (partition.lowWatermark() < 3) await cluster.world.runFor(1);
    const stored = cluster.nodes.map((node) => {
      const { folder } = node.partition(0)!.log as PartitionLog;
      return folder.directory.offsets.stored("start", folder.name);
    });
    expect(stored).toEqual(new Array(nodes).fill(3));
  });
});
