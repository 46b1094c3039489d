// test: offsets that are committed in transactions (TxnOffsetCommit), through a coordinator over a partition
// in memory: when they take effect, who may commit them, and what happens to them when the group, the topic
// or the coordinator goes away.
import { afterEach, describe, expect, it } from "vitest";
import { ErrorCode } from "../../../proto/errors.ts";
import { joinOf } from "../../../test/support/coordinator/consumer-group.ts";
import { GroupStage, isSettled, outcome, settle } from "../../../test/support/coordinator/group-fixture.ts";

let stage: GroupStage;
afterEach(() => stage.stop());

const day = 86_400_000;
const producer = { producerId: 7, producerEpoch: 0 };
const other = { producerId: 8, producerEpoch: 0 };

/** What a consumer gets that asks for stable offsets: the offset, or the name of the error. */
function stable(topic = "t", partition = 0): number | "unstable" {
  const sender = { memberId: null, memberEpoch: -1, requireStable: true };
  const topics = [{ name: topic, partitionIndexes: [partition] }];
  const { errorCode, committedOffset } = stage.shard().offsets.fetch("g", topics, sender)[0]!.partitions[0]!;
  return errorCode === ErrorCode.UNSTABLE_OFFSET_COMMIT ? "unstable" : committedOffset;
}

describe("offsets in a transaction", () => {
  it("are pending until the COMMIT marker", async () => {
    stage = await GroupStage.start();
    await stage.commit({}, 5);
    await stage.commitInTransaction(producer, {}, 9);
    expect([stage.committed(), stable()]).toEqual([5, "unstable"]);
    await stage.endTransaction(producer, true);
    expect([stage.committed(), stable()]).toEqual([9, 9]);
  });

  it("are dropped by the ABORT marker", async () => {
    stage = await GroupStage.start();
    await stage.commit({}, 5);
    await stage.commitInTransaction(producer, {}, 9);
    await stage.commitInTransaction(producer, {}, 9, { topic: "u" });
    await stage.endTransaction(producer, false);
    expect([stage.committed(), stable(), stable("u")]).toEqual([5, 5, -1]);
  });

  it("are the same after a reload, pending or not", async () => {
    stage = await GroupStage.start();
    await stage.commitInTransaction(producer, {}, 5);
    await stage.commitInTransaction(other, {}, 6, { partition: 1 });
    await stage.endTransaction(other, true);
    await stage.failOver();
    expect([stable(), stable("t", 1)]).toEqual(["unstable", 6]);
    await stage.endTransaction(producer, true);
    await stage.failOver();
    expect([stable(), stable("t", 1)]).toEqual([5, 6]);
  });

  it("are unstable until the marker itself is committed", async () => {
    stage = await GroupStage.start();
    await stage.commit({}, 5);
    await stage.commitInTransaction(producer, {}, 9);
    stage.partition.commitsAtOnce = false;
    const ended = stage.endTransaction(producer, true);
    await settle();
    // The old offset would make the next member read records again that the transaction has processed.
    expect(stable()).toBe("unstable");
    stage.partition.commit();
    await ended;
    expect(stable()).toBe(9);
  });

  it("make only their own partitions unstable", async () => {
    stage = await GroupStage.start();
    await stage.commit({}, 5, { partition: 1 });
    await stage.commitInTransaction(producer, {}, 9);
    expect([stable(), stable("t", 1), stable("u")]).toEqual(["unstable", 5, -1]);
    const all = stage
      .shard()
      .offsets.fetch("g", null, { memberId: null, memberEpoch: -1, requireStable: true });
    expect(all[0]!.partitions.map(({ partitionIndex, errorCode }) => [partitionIndex, errorCode])).toEqual([
      [1, 0],
      [0, ErrorCode.UNSTABLE_OFFSET_COMMIT],
    ]);
  });

  it("of many producers: the last commit wins, in a transaction or not", async () => {
    stage = await GroupStage.start();
    await stage.commitInTransaction(producer, {}, 5);
    await stage.commitInTransaction(other, {}, 6);
    await stage.endTransaction(other, true);
    await stage.endTransaction(producer, true);
    expect(stage.committed()).toBe(6);
    const next = { ...producer, producerEpoch: 1 };
    await stage.commitInTransaction(next, {}, 7);
    await stage.commit({}, 8);
    await stage.endTransaction(next, true);
    expect(stage.committed()).toBe(8);
    await stage.failOver();
    expect(stage.committed()).toBe(8);
  });

  it("take effect in all groups of the producer at once", async () => {
    stage = await GroupStage.start();
    const groups = ["g", "h", "i"];
    for (const group of groups) await stage.commitInTransaction(producer, { group }, 5);
    expect(groups.map((group) => stage.committed(group))).toEqual([-1, -1, -1]);
    await stage.endTransaction(producer, true);
    expect(groups.map((group) => stage.committed(group))).toEqual([5, 5, 5]);
  });
});

describe("a marker", () => {
  const batches = (): number => stage.partition.batches.length;

  it("whose response was lost is not written again", async () => {
    stage = await GroupStage.start();
    await stage.commitInTransaction(producer, {}, 5);
    await stage.endTransaction(producer, true);
    const before = batches();
    await stage.endTransaction(producer, true);
    expect(batches()).toBe(before);
  });

  it("that comes again during the next transaction does not end that one", async () => {
    stage = await GroupStage.start();
    await stage.commitInTransaction(producer, {}, 5);
    await stage.endTransaction(producer, true);
    const next = { ...producer, producerEpoch: 1 };
    await stage.commitInTransaction(next, {}, 6);
    expect(await outcome(() => stage.endTransaction(producer, true))).toBe("INVALID_PRODUCER_EPOCH");
    expect([stage.committed(), stable()]).toEqual([5, "unstable"]);
    await stage.endTransaction(next, false);
    expect(stable()).toBe(5);
  });

  it("does not end the next transaction of an older client either, which keeps its epoch", async () => {
    stage = await GroupStage.start();
    const first = { raisesEpoch: false, endNumber: 1 };
    const second = { raisesEpoch: false, endNumber: 2 };
    await stage.commitInTransaction(producer, {}, 5);
    await stage.endTransaction(producer, true, first);
    await stage.endTransaction(producer, true, first);
    await stage.commitInTransaction(producer, {}, 6);
    await stage.endTransaction(producer, true, first);
    expect([stage.committed(), stable()]).toEqual([5, "unstable"]);
    await stage.endTransaction(producer, false, second);
    expect(stable()).toBe(5);
  });

  it("is answered once it is committed, also when it was written before", async () => {
    stage = await GroupStage.start();
    await stage.commitInTransaction(producer, {}, 5);
    stage.partition.commitsAtOnce = false;
    const first = stage.endTransaction(producer, true);
    const again = stage.endTransaction(producer, true);
    expect([await isSettled(first), await isSettled(again)]).toEqual([false, false]);
    stage.partition.commit();
    await Promise.all([first, again]);
  });

  it("that is not committed in time gets COORDINATOR_NOT_AVAILABLE, and is sent again", async () => {
    stage = await GroupStage.start();
    await stage.commitInTransaction(producer, {}, 5);
    stage.partition.commitsAtOnce = false;
    const slow = outcome(() => stage.endTransaction(producer, true));
    await stage.pass(4_100);
    expect(await slow).toBe("COORDINATOR_NOT_AVAILABLE");
  });

  it("of an older coordinator gets TRANSACTION_COORDINATOR_FENCED", async () => {
    stage = await GroupStage.start();
    await stage.commitInTransaction(producer, {}, 5);
    await stage.endTransaction(producer, true, { coordinatorEpoch: 4 });
    const next = { ...producer, producerEpoch: 1 };
    await stage.commitInTransaction(next, {}, 6);
    const late = () => stage.endTransaction(next, false, { coordinatorEpoch: 3 });
    expect(await outcome(late)).toBe("TRANSACTION_COORDINATOR_FENCED");
    expect(stable()).toBe("unstable");
  });
});

describe("an instance of the producer that was fenced", () => {
  const fenced = producer;
  const present = { ...producer, producerEpoch: 2 };

  it("is found out by the coordinator of the transaction, which is asked for it", async () => {
    stage = await GroupStage.start();
    await stage.commitInTransaction(present, {}, 5);
    const { offsets } = stage.shard();
    expect(offsets.guardTransaction(present)).toBeNull();
    expect(offsets.guardTransaction(fenced)).toMatchObject(fenced);
  });

  it("cannot add offsets to the transaction of the next one: TRANSACTION_ABORTABLE", async () => {
    stage = await GroupStage.start();
    const { offsets } = stage.shard();
    const guard = offsets.guardTransaction(fenced);
    // Its coordinator confirms the transaction, then it is aborted, and the next instance begins another one.
    await stage.endTransaction(fenced, false);
    await stage.commitInTransaction(present, {}, 5);
    const partition = {
      partitionIndex: 0,
      committedOffset: 9,
      committedLeaderEpoch: -1,
      committedMetadata: null,
    };
    const request = {
      memberId: "",
      generation: -1,
      groupInstanceId: null,
      apiVersion: 5,
      retentionTimeMs: -1,
      topics: [{ name: "t", partitions: [partition] }],
    };
    const late = () => offsets.commitInTransaction("g", request, { producer: fenced, guard });
    expect(await outcome(late)).toBe("TRANSACTION_ABORTABLE");
    await stage.endTransaction(present, true);
    expect(stage.committed()).toBe(5);
  });
});

describe("who may commit offsets in a transaction", () => {
  const commit = (sender: Parameters<GroupStage["commitInTransaction"]>[1]) =>
    outcome(() => stage.commitInTransaction(producer, sender, 5));

  it("in the classic protocol: members of the present generation, also during a rebalance", async () => {
    stage = await GroupStage.start();
    expect(await commit({ memberId: "m", generation: 1 })).toBe("ILLEGAL_GENERATION");
    const [member] = await stage.stable();
    expect(await commit({ ...member!, generation: 0 })).toBe("ILLEGAL_GENERATION");
    expect(await commit({ ...member!, memberId: "m" })).toBe("UNKNOWN_MEMBER_ID");
    expect(stage.shard().store.group("g")!.pendingOffsets.size).toBe(0);
    expect(await commit(member!)).toBe("NONE");
    const { generationId } = await stage.join({ memberId: member!.memberId, protocols: { range: "new" } });
    expect(stage.state()).toBe("CompletingRebalance");
    expect(await commit({ ...member!, generation: generationId })).toBe("NONE");
    expect(await commit(member!)).toBe("ILLEGAL_GENERATION");
  });

  it("in the classic protocol: static members until another one has their instance id", async () => {
    stage = await GroupStage.start();
    const [member] = await stage.stable(1, { instance: "i" });
    expect(await commit({ ...member!, instance: "i" })).toBe("NONE");
    await stage.join({ instance: "i" });
    expect(await commit({ ...member!, instance: "i" })).toBe("FENCED_INSTANCE_ID");
  });

  it("in the consumer protocol: members with their present epoch", async () => {
    stage = await GroupStage.start();
    const sender = { clientId: "client", clientHost: "/127.0.0.1", apiVersion: 1, newMemberId: "new" };
    const joined = await stage.shard().consumer.heartbeat({ ...joinOf("m"), groupId: "g" }, sender);
    const member = { memberId: "m", generation: joined.memberEpoch };
    expect(await commit({ ...member, generation: joined.memberEpoch - 1 })).toBe("ILLEGAL_GENERATION");
    expect(await commit({ ...member, memberId: "n" })).toBe("UNKNOWN_MEMBER_ID");
    expect(await commit(member)).toBe("NONE");
  });

  it("clients before version 3, which do not say who they are", async () => {
    stage = await GroupStage.start();
    await stage.stable();
    expect(await commit({})).toBe("NONE");
    const sender = { clientId: "client", clientHost: "/127.0.0.1", apiVersion: 1, newMemberId: "new" };
    await stage.shard("h").consumer.heartbeat({ ...joinOf("m"), groupId: "h" }, sender);
    expect(await commit({ group: "h" })).toBe("NONE");
  });
});

describe("pending offsets", () => {
  async function later(ms: number): Promise<void> {
    stage.clock.wallSkewMs += ms;
    await stage.shard().offsets.expire();
    await settle();
  }

  it("do not expire, and neither do the present offset of the partition and the group", async () => {
    stage = await GroupStage.start();
    const [member] = await stage.stable();
    await stage.commit(member!, 4);
    await stage.commit(member!, 5, { partition: 1 });
    await stage.commitInTransaction(producer, member!, 6);
    stage.leave(member!.memberId);
    await settle();
    await later(30 * day);
    expect([stage.committed(), stage.committed("g", "t", 1)]).toEqual([4, -1]);
    expect(stage.shard().store.group("g")?.classic?.generation).toBe(2);
    await stage.endTransaction(producer, false);
    await later(0);
    expect(stage.shard().store.group("g")).toBeNull();
  });

  it("keep a group that has nothing else", async () => {
    stage = await GroupStage.start();
    await stage.commitInTransaction(producer, {}, 6);
    await later(30 * day);
    await stage.endTransaction(producer, true);
    expect(stage.committed()).toBe(6);
  });

  it("are deleted with the group, and the end of their transaction does not bring them back", async () => {
    stage = await GroupStage.start();
    await stage.commit({}, 4);
    await stage.commitInTransaction(producer, {}, 5);
    await stage.commitInTransaction(producer, {}, 6, { topic: "u" });
    await stage.shard().deleteGroup("g");
    expect(stage.shard().store.group("g")).toBeNull();
    await stage.endTransaction(producer, true);
    expect(stage.shard().store.group("g")).toBeNull();
    await stage.failOver();
    expect(stage.shard().store.group("g")).toBeNull();
  });

  it("are deleted by OffsetDelete", async () => {
    stage = await GroupStage.start();
    await stage.commitInTransaction(producer, {}, 5);
    await stage.commitInTransaction(producer, {}, 6, { partition: 1 });
    await stage.shard().offsets.delete("g", [{ name: "t", partitions: [{ partitionIndex: 0 }] }]);
    await stage.endTransaction(producer, true);
    expect([stage.committed(), stage.committed("g", "t", 1)]).toEqual([-1, 6]);
  });

  it("are deleted with their topic, but not those for the next topic of its name", async () => {
    stage = await GroupStage.start();
    await stage.commitInTransaction(producer, {}, 5);
    await stage.commitInTransaction(producer, {}, 6, { topic: "u" });
    stage.deleteTopics("t");
    await settle();
    stage.createTopics("t");
    await stage.commitInTransaction(other, {}, 7, { partition: 1 });
    await stage.endTransaction(producer, true);
    await stage.endTransaction(other, true);
    expect([stage.committed(), stage.committed("g", "t", 1), stage.committed("g", "u")]).toEqual([-1, 7, 6]);
  });
});
