// test: a shard of groups over its log: loading, failing writes, the end of a leadership; and what
// administrators ask for.
import { afterEach, describe, expect, it } from "vitest";
import { ErrorCode } from "../../proto/errors.ts";
import {
  bytesOf,
  GroupStage,
  isSettled,
  outcome,
  settle,
  subscription,
  textOf,
} from "../../test/support/coordinator/group-fixture.ts";
import { unpackRecord } from "./shard/coordinator-topic.ts";
import { encodeGroupRecord } from "./state/record-codec.ts";

let stage: GroupStage;
afterEach(() => stage.stop());

function offsetRecord(offset: number) {
  const value = { offset, leaderEpoch: -1, metadata: "", committedAtMs: 1, expiresAtMs: -1, topicId: null };
  const bytes = encodeGroupRecord({ kind: "offset", groupId: "g", topic: "t", partition: 0, value });
  return { ...unpackRecord(bytes), timestamp: 1 };
}

describe("a shard", () => {
  it("answers NOT_COORDINATOR if the topic does not exist or another broker leads", async () => {
    stage = new GroupStage();
    expect(await outcome(() => stage.shard())).toBe("NOT_COORDINATOR");
    stage.lead();
    stage.resign();
    expect(await outcome(() => stage.shard())).toBe("NOT_COORDINATOR");
    expect(stage.coordinator.isLoading).toBe(false);
  });

  it("answers COORDINATOR_LOAD_IN_PROGRESS until all records of the log are committed and read", async () => {
    stage = new GroupStage();
    stage.partition.put({ records: [offsetRecord(5)] });
    stage.partition.commitsAtOnce = false;
    stage.partition.put({ records: [offsetRecord(6)] });
    stage.partition.highWatermark = 1;
    stage.lead();
    await settle();
    expect(stage.coordinator.isLoading).toBe(true);
    for (const ask of [() => stage.shard(), () => stage.join(), () => stage.commit({}, 9)])
      expect(await outcome(ask)).toBe("COORDINATOR_LOAD_IN_PROGRESS");
    expect([...stage.coordinator.loadedShards()]).toEqual([]);
    stage.partition.commit();
    await settle();
    expect(stage.committed()).toBe(6);
    expect(stage.logged.find(({ text }) => text === "groups were loaded")?.fields).toMatchObject({
      records: 2,
    });
  });

  it("starts a new session for each loaded member", async () => {
    stage = await GroupStage.start();
    const [member] = await stage.stable(1, { sessionMs: 6_000 });
    await stage.pass(5_000);
    await stage.failOver();
    await stage.pass(5_800);
    expect(stage.heartbeat(member!)).toBe(ErrorCode.NONE);
    await stage.failOver();
    await stage.pass(6_200);
    expect(await outcome(() => stage.heartbeat(member!))).toBe("UNKNOWN_MEMBER_ID");
  });

  it("skips records of other programs, of newer releases and with damage", async () => {
    stage = new GroupStage();
    const key = (...bytes: number[]) => new Uint8Array(bytes);
    const good = offsetRecord(5);
    const newer = { ...good, value: new Uint8Array([0, 99, 1, 2, 3]), timestamp: 1 };
    const strange = [
      { key: key(0, 15, 1, 2, 3), value: key(0, 0), timestamp: 1 },
      { key: key(0, 1), value: key(0, 0), timestamp: 1 },
      { key: key(7), value: key(1), timestamp: 1 },
      { key: key(), value: null, timestamp: 1 },
      { key: bytesOf("somebody produced this"), value: bytesOf("here"), timestamp: 1 },
      { ...good, value: key(0) },
      { ...good, value: key(0, 3, 0) },
      newer,
    ];
    stage.partition.put({ records: [good, ...strange] });
    stage.lead();
    await settle();
    expect(stage.committed()).toBe(5);
    expect(stage.halts).toEqual([]);
    expect(stage.logged.some(({ text }) => text === "could not read a group record")).toBe(true);
  });
});

describe("the end of a leadership", () => {
  it("all waiting requests get NOT_COORDINATOR", async () => {
    stage = await GroupStage.start();
    const [leader, follower] = await stage.stable(2);
    const newcomer = stage.joinTwice();
    await settle();
    const back = [leader!, follower!].map(({ memberId }) => stage.join({ memberId }));
    const replies = await Promise.all([newcomer, ...back]);
    const syncing = stage.sync({ memberId: replies[2]!.memberId, generation: 2 });
    stage.partition.commitsAtOnce = false;
    const committing = stage.commit({ group: "h" }, 5);
    const joining = stage.joinTwice({ group: "h" });
    await settle();
    stage.resign();
    for (const waiting of [syncing, committing, joining])
      expect(await outcome(() => waiting)).toBe("NOT_COORDINATOR");
  });

  it("the next coordinator has uncommitted records only if the log has them", async () => {
    stage = await GroupStage.start();
    await stage.commit({}, 5);
    for (const survives of [false, true]) {
      stage.partition.commitsAtOnce = false;
      const lost = stage.commit({}, 6);
      await settle();
      stage.resign();
      expect(await outcome(() => lost)).toBe("NOT_COORDINATOR");
      if (survives) stage.partition.commit();
      else stage.partition.loseUncommitted();
      stage.partition.commitsAtOnce = true;
      stage.lead();
      await settle();
      expect(stage.committed()).toBe(survives ? 6 : 5);
    }
  });

  it("a group continues with its last stable generation", async () => {
    stage = await GroupStage.start();
    const [member] = await stage.stable();
    stage.partition.commitsAtOnce = false;
    const back = stage.join({ memberId: member!.memberId });
    expect(await back).toMatchObject({ generationId: 2 });
    const syncing = stage.sync({ memberId: member!.memberId, generation: 2 });
    await settle();
    await stage.failOver();
    stage.partition.commitsAtOnce = true;
    expect(await outcome(() => syncing)).toBe("NOT_COORDINATOR");
    const ahead = { memberId: member!.memberId, generation: 2 };
    expect(await outcome(() => stage.heartbeat(ahead))).toBe("ILLEGAL_GENERATION");
    expect(stage.heartbeat(member!)).toBe(ErrorCode.NONE);
  });

  it("leaves no timer", async () => {
    stage = await GroupStage.start();
    await stage.stable(2);
    stage.stop();
    await settle();
    stage.clock.advance(10_000_000);
    expect(stage.clock.timers.filter(({ cancelled }) => !cancelled)).toEqual([]);
    expect(stage.partition.watchers).toBe(0);
  });
});

describe("a failing log", () => {
  it("NOT_ENOUGH_REPLICAS changes nothing, and clients get COORDINATOR_NOT_AVAILABLE", async () => {
    stage = await GroupStage.start();
    await stage.commit({}, 5);
    stage.partition.appendError = "NOT_ENOUGH_REPLICAS";
    expect(await outcome(() => stage.commit({}, 6))).toBe("COORDINATOR_NOT_AVAILABLE");
    expect(await outcome(() => stage.commit({ group: "h" }, 6))).toBe("COORDINATOR_NOT_AVAILABLE");
    stage.partition.appendError = null;
    expect([stage.committed(), stage.shard("h").store.group("h")]).toEqual([5, null]);
    await stage.commit({}, 7);
    expect(stage.committed()).toBe(7);
  });

  it("if a disk fails, clients get NOT_COORDINATOR", async () => {
    stage = await GroupStage.start();
    stage.partition.appendError = "KAFKA_STORAGE_ERROR";
    expect(await outcome(() => stage.commit({}, 6))).toBe("NOT_COORDINATOR");
  });

  it("a commit times out after offsets.commit.timeout.ms, and may be committed later", async () => {
    stage = await GroupStage.start();
    await stage.commit({}, 5);
    stage.partition.commitsAtOnce = false;
    const late = stage.commit({}, 6);
    await stage.pass(4_900);
    expect(await isSettled(late)).toBe(false);
    await stage.pass(200);
    expect(await outcome(() => late)).toBe("COORDINATOR_NOT_AVAILABLE");
    expect(stage.committed()).toBe(5);
    stage.partition.commit();
    await settle();
    expect(stage.committed()).toBe(6);
  });

  it("a log that could not be read is loaded again later", async () => {
    stage = new GroupStage();
    stage.partition.put({ records: [offsetRecord(5)] });
    stage.partition.readError = "KAFKA_STORAGE_ERROR";
    stage.lead();
    await settle();
    expect(await outcome(() => stage.shard())).toBe("NOT_COORDINATOR");
    stage.partition.readError = null;
    await stage.pass(1_100);
    expect(stage.committed()).toBe(5);
  });

  it("a refused record of an empty group is written again", async () => {
    stage = await GroupStage.start();
    const [member] = await stage.stable();
    stage.partition.appendError = "NOT_ENOUGH_REPLICAS";
    expect(stage.leave(member!.memberId)).toEqual([ErrorCode.NONE]);
    await stage.pass(3_000);
    expect(stage.state()).toBe("Empty");
    expect(await outcome(() => stage.heartbeat(member!))).toBe("UNKNOWN_MEMBER_ID");
    stage.partition.appendError = null;
    await stage.pass(1_100);
    expect(stage.shard().store.group("g")?.classic).toMatchObject({ generation: 2, members: [] });
    expect([...stage.shard().classic.activeGroups()]).toEqual([]);
  });
});

const deleteGroup = (groupId = "g") => stage.shard().deleteGroup(groupId);
const describeGroup = (groupId = "g") => stage.shard().describeClassicGroup(groupId);
const listGroups = () => stage.shard().listGroups();
const deleteOffset = async (topic: string) => {
  const results = await stage
    .shard()
    .offsets.delete("g", [{ name: topic, partitions: [{ partitionIndex: 0 }] }]);
  return results[0]!.partitions[0]!;
};

describe("deleting groups", () => {
  it("NON_EMPTY_GROUP with members, GROUP_ID_NOT_FOUND for an unknown group", async () => {
    stage = await GroupStage.start();
    expect(await outcome(() => deleteGroup())).toBe("GROUP_ID_NOT_FOUND");
    const joining = stage.joinTwice();
    await settle();
    expect(await outcome(() => deleteGroup())).toBe("NON_EMPTY_GROUP");
    await stage.pass(600);
    const { memberId } = await joining;
    expect(await outcome(() => deleteGroup())).toBe("NON_EMPTY_GROUP");
    await stage.sync({ memberId, generation: 1 });
    expect(await outcome(() => deleteGroup())).toBe("NON_EMPTY_GROUP");
  });

  it("an empty group is deleted with its offsets", async () => {
    stage = await GroupStage.start();
    const [member] = await stage.stable();
    await stage.commit(member!, 5);
    stage.leave(member!.memberId);
    // The record of the empty group may not be committed yet.
    expect(await outcome(() => deleteGroup())).toBe("NONE");
    expect([stage.committed(), describeGroup().groupState, listGroups()]).toEqual([-1, "Dead", []]);
    expect(await outcome(() => deleteGroup())).toBe("GROUP_ID_NOT_FOUND");
    await stage.failOver();
    expect([stage.committed(), describeGroup().groupState, listGroups()]).toEqual([-1, "Dead", []]);
  });

  it("a group that has only offsets is deleted", async () => {
    stage = await GroupStage.start();
    await stage.commit({}, 5);
    await deleteGroup();
    expect(stage.shard().store.group("g")).toBeNull();
  });

  it("a new group with the same id starts with generation 1 and without offsets", async () => {
    stage = await GroupStage.start();
    const [member] = await stage.stable();
    await stage.commit(member!, 5);
    stage.leave(member!.memberId);
    await deleteGroup();
    const [again] = await stage.stable();
    expect(again!.generation).toBe(1);
    expect(stage.committed()).toBe(-1);
    await stage.commit(again!, 9);
    await stage.failOver();
    expect([stage.committed(), stage.state()]).toEqual([9, "Stable"]);
  });

  it("a member id that no client has joined with is deleted with the group", async () => {
    stage = await GroupStage.start();
    await stage.commit({}, 5);
    const { memberId } = await stage.join();
    await deleteGroup();
    expect(await outcome(() => stage.join({ memberId }))).toBe("UNKNOWN_MEMBER_ID");
    await stage.stable();
    expect(stage.state()).toBe("Stable");
  });

  it("nothing is deleted if the log refuses it", async () => {
    stage = await GroupStage.start();
    const [member] = await stage.stable();
    await stage.commit(member!, 5);
    stage.leave(member!.memberId);
    await settle();
    stage.partition.appendError = "NOT_ENOUGH_REPLICAS";
    expect(await outcome(() => deleteGroup())).toBe("COORDINATOR_NOT_AVAILABLE");
    stage.partition.appendError = null;
    expect([stage.committed(), describeGroup().groupState]).toEqual([5, "Empty"]);
    await deleteGroup();
    expect(describeGroup().groupState).toBe("Dead");
  });
});

describe("deleting offsets", () => {
  it("GROUP_SUBSCRIBED_TO_TOPIC for subscribed topics; others are deleted", async () => {
    stage = await GroupStage.start();
    const [member] = await stage.stable(1, { protocols: { range: subscription("t") } });
    await stage.commit(member!, 5);
    await stage.commit(member!, 6, { topic: "left" });
    expect(await deleteOffset("t")).toEqual({ partitionIndex: 0, errorCode: 86 });
    expect(await deleteOffset("left")).toEqual({ partitionIndex: 0, errorCode: 0 });
    expect([stage.committed(), stage.committed("g", "left")]).toEqual([5, -1]);
  });

  it("all topics count as subscribed during a rebalance", async () => {
    stage = await GroupStage.start();
    await stage.commit({}, 5);
    void stage.joinTwice();
    await settle();
    expect(await deleteOffset("t")).toEqual({ partitionIndex: 0, errorCode: 86 });
    expect(stage.committed()).toBe(5);
  });

  it("NON_EMPTY_GROUP while there are members that are no consumers", async () => {
    stage = await GroupStage.start();
    const [member] = await stage.stable(1, { protocolType: "connect", protocols: { p: "x" } });
    await stage.commit(member!, 5);
    expect(await outcome(() => deleteOffset("t"))).toBe("NON_EMPTY_GROUP");
    stage.leave(member!.memberId);
    expect(await deleteOffset("t")).toEqual({ partitionIndex: 0, errorCode: 0 });
    expect(stage.committed()).toBe(-1);
  });

  it("GROUP_ID_NOT_FOUND for an unknown group", async () => {
    stage = await GroupStage.start();
    expect(await outcome(() => deleteOffset("t"))).toBe("GROUP_ID_NOT_FOUND");
  });
});

describe("describing and listing", () => {
  it("an unknown group is Dead, without an error", async () => {
    stage = await GroupStage.start();
    const nothing = { protocolType: "", protocolData: "", members: [] };
    expect(describeGroup("none")).toEqual({ groupId: "none", groupState: "Dead", ...nothing });
    await stage.commit({}, 5);
    expect(describeGroup()).toEqual({ groupId: "g", groupState: "Empty", ...nothing });
  });

  it("a group has its state, and the metadata of its members only while it is stable", async () => {
    stage = await GroupStage.start();
    const joining = stage.joinTwice({ protocols: { range: "me" } });
    await settle();
    expect(describeGroup()).toMatchObject({ groupState: "PreparingRebalance", protocolData: "" });
    await stage.pass(600);
    const { memberId } = await joining;
    expect(describeGroup()).toMatchObject({ groupState: "CompletingRebalance", protocolType: "consumer" });
    expect(describeGroup().members[0]!.memberMetadata).toHaveLength(0);
    await stage.sync({ memberId, generation: 1 }, { [memberId]: "mine" });
    const stable = describeGroup();
    expect(stable).toMatchObject({ groupState: "Stable", protocolData: "range" });
    const [member] = stable.members;
    const { memberMetadata, memberAssignment, ...facts } = member!;
    const { clientId, clientHost } = { clientId: "client", clientHost: "/127.0.0.1" };
    expect(facts).toEqual({ memberId, groupInstanceId: null, clientId, clientHost });
    expect([textOf(memberMetadata), textOf(memberAssignment)]).toEqual(["me", "mine"]);
    stage.leave(memberId);
    await settle();
    expect(describeGroup()).toMatchObject({ groupState: "Empty", protocolType: "consumer", members: [] });
  });

  it("the list has each group once, with its state", async () => {
    stage = await GroupStage.start();
    await stage.commit({ group: "offsets" }, 5);
    const [member] = await stage.stable(1, { group: "empty" });
    stage.leave(member!.memberId, { group: "empty" });
    await stage.stable(1, { group: "stable" });
    void stage.joinTwice({ group: "new" });
    await settle();
    const listed = listGroups().map(({ groupId, groupState, protocolType, groupType }) =>
      [groupId, groupState, protocolType, groupType].join(" "),
    );
    expect(listed.sort()).toEqual([
      "empty Empty consumer classic",
      "new PreparingRebalance consumer classic",
      "offsets Empty  classic",
      "stable Stable consumer classic",
    ]);
  });

  it("empty groups do not stay in memory after they were described", async () => {
    stage = await GroupStage.start();
    const [member] = await stage.stable();
    stage.leave(member!.memberId);
    await settle();
    describeGroup();
    await stage.shard().offsets.expire();
    expect([...stage.shard().classic.activeGroups()]).toEqual([]);
  });
});
