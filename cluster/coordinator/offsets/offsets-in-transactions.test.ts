// test: offsets that are committed in transactions (TxnOffsetCommit), through a coordinator over a partition
// in memory: when they take effect, who may commit them, and what happens to them when the group, the topic
// or the coordinator goes away.
import { afterEach, describe, expect, it } from "vitest";
import { ErrorCode } from "../../../proto/errors.ts";
import { joinOf } from "../../../test/support/coordinator/consumer-group.ts";
import { GroupFixture, isSettled, outcome, settle } from "../../../test/support/coordinator/group-fixture.ts";

let fixture: GroupFixture;
afterEach(() => fixture.stop());

const day = 86_400_000;
const producer = { producerId: 7, producerEpoch: 0 };
const other = { producerId: 8, producerEpoch: 0 };

/** What a consumer gets that asks for stable offsets: the offset, or the name of the error. */
function stable(topic = "t", partition = 0): number | "unstable" {
  const sender = { memberId: null, memberEpoch: -1, requireStable: true };
  const topics = [{ name: topic, partitionIndexes: [partition] }];
  const { errorCode, committedOffset } = fixture.shard().offsets.fetch("g", topics, sender)[0]!
    .partitions[0]!;
  return errorCode === ErrorCode.UNSTABLE_OFFSET_COMMIT ? "unstable" : committedOffset;
}

describe("offsets in a transaction", () => {
  it("are pending until the COMMIT marker", async () => {
    fixture = await GroupFixture.start();
    await fixture.commit({}, 5);
    await fixture.commitInTransaction(producer, {}, 9);
    expect([fixture.committed(), stable()]).toEqual([5, "unstable"]);
    await fixture.endTransaction(producer, true);
    expect([fixture.committed(), stable()]).toEqual([9, 9]);
  });

  it("are dropped by the ABORT marker", async () => {
    fixture = await GroupFixture.start();
    await fixture.commit({}, 5);
    await fixture.commitInTransaction(producer, {}, 9);
    await fixture.commitInTransaction(producer, {}, 9, { topic: "u" });
    await fixture.endTransaction(producer, false);
    expect([fixture.committed(), stable(), stable("u")]).toEqual([5, 5, -1]);
  });

  it("are the same after a reload, pending or not", async () => {
    fixture = await GroupFixture.start();
    await fixture.commitInTransaction(producer, {}, 5);
    await fixture.commitInTransaction(other, {}, 6, { partition: 1 });
    await fixture.endTransaction(other, true);
    await fixture.failOver();
    expect([stable(), stable("t", 1)]).toEqual(["unstable", 6]);
    await fixture.endTransaction(producer, true);
    await fixture.failOver();
    expect([stable(), stable("t", 1)]).toEqual([5, 6]);
  });

  it("are unstable until the marker itself is committed", async () => {
    fixture = await GroupFixture.start();
    await fixture.commit({}, 5);
    await fixture.commitInTransaction(producer, {}, 9);
    fixture.partition.commitsAtOnce = false;
    const ended = fixture.endTransaction(producer, true);
    await settle();
    // The old offset would make the next member read records again that the transaction has processed.
    expect(stable()).toBe("unstable");
    fixture.partition.commit();
    await ended;
    expect(stable()).toBe(9);
  });

  it("make only their own partitions unstable", async () => {
    fixture = await GroupFixture.start();
    await fixture.commit({}, 5, { partition: 1 });
    await fixture.commitInTransaction(producer, {}, 9);
    expect([stable(), stable("t", 1), stable("u")]).toEqual(["unstable", 5, -1]);
    const all = fixture
      .shard()
      .offsets.fetch("g", null, { memberId: null, memberEpoch: -1, requireStable: true });
    expect(all[0]!.partitions.map(({ partitionIndex, errorCode }) => [partitionIndex, errorCode])).toEqual([
      [1, 0],
      [0, ErrorCode.UNSTABLE_OFFSET_COMMIT],
    ]);
  });

  it("of many producers: the last commit wins, in a transaction or not", async () => {
    fixture = await GroupFixture.start();
    await fixture.commitInTransaction(producer, {}, 5);
    await fixture.commitInTransaction(other, {}, 6);
    await fixture.endTransaction(other, true);
    await fixture.endTransaction(producer, true);
    expect(fixture.committed()).toBe(6);
    const next = { ...producer, producerEpoch: 1 };
    await fixture.commitInTransaction(next, {}, 7);
    await fixture.commit({}, 8);
    await fixture.endTransaction(next, true);
    expect(fixture.committed()).toBe(8);
    await fixture.failOver();
    expect(fixture.committed()).toBe(8);
  });

  it("take effect in all groups of the producer at once", async () => {
    fixture = await GroupFixture.start();
    const groups = ["g", "h", "i"];
    for (const group of groups) await fixture.commitInTransaction(producer, { group }, 5);
    expect(groups.map((group) => fixture.committed(group))).toEqual([-1, -1, -1]);
    await fixture.endTransaction(producer, true);
    expect(groups.map((group) => fixture.committed(group))).toEqual([5, 5, 5]);
  });
});

describe("a marker", () => {
  const batches = (): number => fixture.partition.batches.length;

  it("whose response was lost is not written again", async () => {
    fixture = await GroupFixture.start();
    await fixture.commitInTransaction(producer, {}, 5);
    await fixture.endTransaction(producer, true);
    const before = batches();
    await fixture.endTransaction(producer, true);
    expect(batches()).toBe(before);
  });

  it("that comes again during the next transaction does not end that one", async () => {
    fixture = await GroupFixture.start();
    await fixture.commitInTransaction(producer, {}, 5);
    await fixture.endTransaction(producer, true);
    const next = { ...producer, producerEpoch: 1 };
    await fixture.commitInTransaction(next, {}, 6);
    expect(await outcome(() => fixture.endTransaction(producer, true))).toBe("INVALID_PRODUCER_EPOCH");
    expect([fixture.committed(), stable()]).toEqual([5, "unstable"]);
    await fixture.endTransaction(next, false);
    expect(stable()).toBe(5);
  });

  it("does not end the next transaction of an older client either, which keeps its epoch", async () => {
    fixture = await GroupFixture.start();
    const first = { raisesEpoch: false, endNumber: 1 };
    const second = { raisesEpoch: false, endNumber: 2 };
    await fixture.commitInTransaction(producer, {}, 5);
    await fixture.endTransaction(producer, true, first);
    await fixture.endTransaction(producer, true, first);
    await fixture.commitInTransaction(producer, {}, 6);
    await fixture.endTransaction(producer, true, first);
    expect([fixture.committed(), stable()]).toEqual([5, "unstable"]);
    await fixture.endTransaction(producer, false, second);
    expect(stable()).toBe(5);
  });

  it("is answered once it is committed, also when it was written before", async () => {
    fixture = await GroupFixture.start();
    await fixture.commitInTransaction(producer, {}, 5);
    fixture.partition.commitsAtOnce = false;
    const first = fixture.endTransaction(producer, true);
    const again = fixture.endTransaction(producer, true);
    expect([await isSettled(first), await isSettled(again)]).toEqual([false, false]);
    fixture.partition.commit();
    await Promise.all([first, again]);
  });

  it("that is not committed in time gets COORDINATOR_NOT_AVAILABLE, and is sent again", async () => {
    fixture = await GroupFixture.start();
    await fixture.commitInTransaction(producer, {}, 5);
    fixture.partition.commitsAtOnce = false;
    const slow = outcome(() => fixture.endTransaction(producer, true));
    await fixture.pass(4_100);
    expect(await slow).toBe("COORDINATOR_NOT_AVAILABLE");
  });

  it("of an older coordinator gets TRANSACTION_COORDINATOR_FENCED", async () => {
    fixture = await GroupFixture.start();
    await fixture.commitInTransaction(producer, {}, 5);
    await fixture.endTransaction(producer, true, { coordinatorEpoch: 4 });
    const next = { ...producer, producerEpoch: 1 };
    await fixture.commitInTransaction(next, {}, 6);
    const late = () => fixture.endTransaction(next, false, { coordinatorEpoch: 3 });
    expect(await outcome(late)).toBe("TRANSACTION_COORDINATOR_FENCED");
    expect(stable()).toBe("unstable");
  });
});

describe("an instance of the producer that was fenced", () => {
  const fenced = producer;
  const present = { ...producer, producerEpoch: 2 };

  it("is found out by the coordinator of the transaction, which is asked for it", async () => {
    fixture = await GroupFixture.start();
    await fixture.commitInTransaction(present, {}, 5);
    const { offsets } = fixture.shard();
    expect(offsets.guardTransaction(present)).toBeNull();
    expect(offsets.guardTransaction(fenced)).toMatchObject(fenced);
  });

  it("cannot add offsets to the transaction of the next one: TRANSACTION_ABORTABLE", async () => {
    fixture = await GroupFixture.start();
    const { offsets } = fixture.shard();
    const guard = offsets.guardTransaction(fenced);
    // Its coordinator confirms the transaction, then it is aborted, and the next instance begins another one.
    await fixture.endTransaction(fenced, false);
    await fixture.commitInTransaction(present, {}, 5);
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
    await fixture.endTransaction(present, true);
    expect(fixture.committed()).toBe(5);
  });
});

describe("who may commit offsets in a transaction", () => {
  const commit = (sender: Parameters<GroupFixture["commitInTransaction"]>[1]) =>
    outcome(() => fixture.commitInTransaction(producer, sender, 5));

  it("in the classic protocol: members of the present generation, also during a rebalance", async () => {
    fixture = await GroupFixture.start();
    expect(await commit({ memberId: "m", generation: 1 })).toBe("ILLEGAL_GENERATION");
    const [member] = await fixture.stable();
    expect(await commit({ ...member!, generation: 0 })).toBe("ILLEGAL_GENERATION");
    expect(await commit({ ...member!, memberId: "m" })).toBe("UNKNOWN_MEMBER_ID");
    expect(fixture.shard().store.group("g")!.pendingOffsets.size).toBe(0);
    expect(await commit(member!)).toBe("NONE");
    const { generationId } = await fixture.join({ memberId: member!.memberId, protocols: { range: "new" } });
    expect(fixture.state()).toBe("CompletingRebalance");
    expect(await commit({ ...member!, generation: generationId })).toBe("NONE");
    expect(await commit(member!)).toBe("ILLEGAL_GENERATION");
  });

  it("in the classic protocol: static members until another one has their instance id", async () => {
    fixture = await GroupFixture.start();
    const [member] = await fixture.stable(1, { instance: "i" });
    expect(await commit({ ...member!, instance: "i" })).toBe("NONE");
    await fixture.join({ instance: "i" });
    expect(await commit({ ...member!, instance: "i" })).toBe("FENCED_INSTANCE_ID");
  });

  it("in the consumer protocol: members with their present epoch", async () => {
    fixture = await GroupFixture.start();
    const sender = { clientId: "client", clientHost: "/127.0.0.1", apiVersion: 1, newMemberId: "new" };
    const joined = await fixture.shard().consumer.heartbeat({ ...joinOf("m"), groupId: "g" }, sender);
    const member = { memberId: "m", generation: joined.memberEpoch };
    expect(await commit({ ...member, generation: joined.memberEpoch - 1 })).toBe("ILLEGAL_GENERATION");
    expect(await commit({ ...member, memberId: "n" })).toBe("UNKNOWN_MEMBER_ID");
    expect(await commit(member)).toBe("NONE");
  });

  it("clients before version 3, which do not say who they are", async () => {
    fixture = await GroupFixture.start();
    await fixture.stable();
    expect(await commit({})).toBe("NONE");
    const sender = { clientId: "client", clientHost: "/127.0.0.1", apiVersion: 1, newMemberId: "new" };
    await fixture.shard("h").consumer.heartbeat({ ...joinOf("m"), groupId: "h" }, sender);
    expect(await commit({ group: "h" })).toBe("NONE");
  });
});

describe("pending offsets", () => {
  async function later(ms: number): Promise<void> {
    fixture.clock.wallSkewMs += ms;
    await fixture.shard().offsets.expire();
    await settle();
  }

  it("do not expire, and neither do the present offset of the partition and the group", async () => {
    fixture = await GroupFixture.start();
    const [member] = await fixture.stable();
    await fixture.commit(member!, 4);
    await fixture.commit(member!, 5, { partition: 1 });
    await fixture.commitInTransaction(producer, member!, 6);
    fixture.leave(member!.memberId);
    await settle();
    await later(30 * day);
    expect([fixture.committed(), fixture.committed("g", "t", 1)]).toEqual([4, -1]);
    expect(fixture.shard().store.group("g")?.classic?.generation).toBe(2);
    await fixture.endTransaction(producer, false);
    await later(0);
    expect(fixture.shard().store.group("g")).toBeNull();
  });

  it("keep a group that has nothing else", async () => {
    fixture = await GroupFixture.start();
    await fixture.commitInTransaction(producer, {}, 6);
    await later(30 * day);
    await fixture.endTransaction(producer, true);
    expect(fixture.committed()).toBe(6);
  });

  it("are deleted with the group, and the end of their transaction does not bring them back", async () => {
    fixture = await GroupFixture.start();
    await fixture.commit({}, 4);
    await fixture.commitInTransaction(producer, {}, 5);
    await fixture.commitInTransaction(producer, {}, 6, { topic: "u" });
    await fixture.shard().deleteGroup("g");
    expect(fixture.shard().store.group("g")).toBeNull();
    await fixture.endTransaction(producer, true);
    expect(fixture.shard().store.group("g")).toBeNull();
    await fixture.failOver();
    expect(fixture.shard().store.group("g")).toBeNull();
  });

  it("are deleted by OffsetDelete", async () => {
    fixture = await GroupFixture.start();
    await fixture.commitInTransaction(producer, {}, 5);
    await fixture.commitInTransaction(producer, {}, 6, { partition: 1 });
    await fixture.shard().offsets.delete("g", [{ name: "t", partitions: [{ partitionIndex: 0 }] }]);
    await fixture.endTransaction(producer, true);
    expect([fixture.committed(), fixture.committed("g", "t", 1)]).toEqual([-1, 6]);
  });

  it("are deleted with their topic, but not those for the next topic of its name", async () => {
    fixture = await GroupFixture.start();
    await fixture.commitInTransaction(producer, {}, 5);
    await fixture.commitInTransaction(producer, {}, 6, { topic: "u" });
    fixture.deleteTopics("t");
    await settle();
    fixture.createTopics("t");
    await fixture.commitInTransaction(other, {}, 7, { partition: 1 });
    await fixture.endTransaction(producer, true);
    await fixture.endTransaction(other, true);
    expect([fixture.committed(), fixture.committed("g", "t", 1), fixture.committed("g", "u")]).toEqual([
      -1, 7, 6,
    ]);
  });
});
