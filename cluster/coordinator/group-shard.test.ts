// test: a shard of groups over its log: loading, failing writes, the end of a leadership; and what
// administrators ask for.
import { afterEach, describe, expect, it } from "vitest";
import { ErrorCode } from "../../proto/errors.ts";
import {
  bytesOf,
  GroupFixture,
  isSettled,
  outcome,
  settle,
  subscription,
  textOf,
} from "../../test/support/coordinator/group-fixture.ts";
import { unpackRecord } from "./shard/coordinator-topic.ts";
import { encodeGroupRecord } from "./state/record-codec.ts";

let fixture: GroupFixture;
afterEach(() => fixture.stop());

function offsetRecord(offset: number) {
  const value = { offset, leaderEpoch: -1, metadata: "", committedAtMs: 1, expiresAtMs: -1, topicId: null };
  const bytes = encodeGroupRecord({ kind: "offset", groupId: "g", topic: "t", partition: 0, value });
  return { ...unpackRecord(bytes), timestamp: 1 };
}

describe("a shard", () => {
  it("answers NOT_COORDINATOR if the topic does not exist or another broker leads", async () => {
    fixture = new GroupFixture();
    expect(await outcome(() => fixture.shard())).toBe("NOT_COORDINATOR");
    fixture.lead();
    fixture.resign();
    expect(await outcome(() => fixture.shard())).toBe("NOT_COORDINATOR");
    expect(fixture.coordinator.isLoading).toBe(false);
  });

  it("answers COORDINATOR_LOAD_IN_PROGRESS until all records of the log are committed and read", async () => {
    fixture = new GroupFixture();
    fixture.partition.put({ records: [offsetRecord(5)] });
    fixture.partition.commitsAtOnce = false;
    fixture.partition.put({ records: [offsetRecord(6)] });
    fixture.partition.highWatermark = 1;
    fixture.lead();
    await settle();
    expect(fixture.coordinator.isLoading).toBe(true);
    for (const ask of [() => fixture.shard(), () => fixture.join(), () => fixture.commit({}, 9)])
      expect(await outcome(ask)).toBe("COORDINATOR_LOAD_IN_PROGRESS");
    expect([...fixture.coordinator.loadedShards()]).toEqual([]);
    fixture.partition.commit();
    await settle();
    expect(fixture.committed()).toBe(6);
    expect(fixture.logged.find(({ text }) => text === "groups were loaded")?.fields).toMatchObject({
      records: 2,
    });
  });

  it("starts a new session for each loaded member", async () => {
    fixture = await GroupFixture.start();
    const [member] = await fixture.stable(1, { sessionMs: 6_000 });
    await fixture.pass(5_000);
    await fixture.failOver();
    await fixture.pass(5_800);
    expect(fixture.heartbeat(member!)).toBe(ErrorCode.NONE);
    await fixture.failOver();
    await fixture.pass(6_200);
    expect(await outcome(() => fixture.heartbeat(member!))).toBe("UNKNOWN_MEMBER_ID");
  });

  it("skips records of other programs, of newer releases and with damage", async () => {
    fixture = new GroupFixture();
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
    fixture.partition.put({ records: [good, ...strange] });
    fixture.lead();
    await settle();
    expect(fixture.committed()).toBe(5);
    expect(fixture.halts).toEqual([]);
    expect(fixture.logged.some(({ text }) => text === "could not read a group record")).toBe(true);
  });
});

describe("the end of a leadership", () => {
  it("all waiting requests get NOT_COORDINATOR", async () => {
    fixture = await GroupFixture.start();
    const [leader, follower] = await fixture.stable(2);
    const newcomer = fixture.joinTwice();
    await settle();
    const back = [leader!, follower!].map(({ memberId }) => fixture.join({ memberId }));
    const replies = await Promise.all([newcomer, ...back]);
    const syncing = fixture.sync({ memberId: replies[2]!.memberId, generation: 2 });
    fixture.partition.commitsAtOnce = false;
    const committing = fixture.commit({ group: "h" }, 5);
    const joining = fixture.joinTwice({ group: "h" });
    await settle();
    fixture.resign();
    for (const waiting of [syncing, committing, joining])
      expect(await outcome(() => waiting)).toBe("NOT_COORDINATOR");
  });

  it("the next coordinator has uncommitted records only if the log has them", async () => {
    fixture = await GroupFixture.start();
    await fixture.commit({}, 5);
    for (const survives of [false, true]) {
      fixture.partition.commitsAtOnce = false;
      const lost = fixture.commit({}, 6);
      await settle();
      fixture.resign();
      expect(await outcome(() => lost)).toBe("NOT_COORDINATOR");
      if (survives) fixture.partition.commit();
      else fixture.partition.loseUncommitted();
      fixture.partition.commitsAtOnce = true;
      fixture.lead();
      await settle();
      expect(fixture.committed()).toBe(survives ? 6 : 5);
    }
  });

  it("a group continues with its last stable generation", async () => {
    fixture = await GroupFixture.start();
    const [member] = await fixture.stable();
    fixture.partition.commitsAtOnce = false;
    const back = fixture.join({ memberId: member!.memberId });
    expect(await back).toMatchObject({ generationId: 2 });
    const syncing = fixture.sync({ memberId: member!.memberId, generation: 2 });
    await settle();
    await fixture.failOver();
    fixture.partition.commitsAtOnce = true;
    expect(await outcome(() => syncing)).toBe("NOT_COORDINATOR");
    const ahead = { memberId: member!.memberId, generation: 2 };
    expect(await outcome(() => fixture.heartbeat(ahead))).toBe("ILLEGAL_GENERATION");
    expect(fixture.heartbeat(member!)).toBe(ErrorCode.NONE);
  });

  it("leaves no timer", async () => {
    fixture = await GroupFixture.start();
    await fixture.stable(2);
    fixture.stop();
    await settle();
    fixture.clock.advance(10_000_000);
    expect(fixture.clock.timers.filter(({ cancelled }) => !cancelled)).toEqual([]);
    expect(fixture.partition.watchers).toBe(0);
  });
});

describe("a failing log", () => {
  it("NOT_ENOUGH_REPLICAS changes nothing, and clients get COORDINATOR_NOT_AVAILABLE", async () => {
    fixture = await GroupFixture.start();
    await fixture.commit({}, 5);
    fixture.partition.appendError = "NOT_ENOUGH_REPLICAS";
    expect(await outcome(() => fixture.commit({}, 6))).toBe("COORDINATOR_NOT_AVAILABLE");
    expect(await outcome(() => fixture.commit({ group: "h" }, 6))).toBe("COORDINATOR_NOT_AVAILABLE");
    fixture.partition.appendError = null;
    expect([fixture.committed(), fixture.shard("h").store.group("h")]).toEqual([5, null]);
    await fixture.commit({}, 7);
    expect(fixture.committed()).toBe(7);
  });

  it("if a disk fails, clients get NOT_COORDINATOR", async () => {
    fixture = await GroupFixture.start();
    fixture.partition.appendError = "KAFKA_STORAGE_ERROR";
    expect(await outcome(() => fixture.commit({}, 6))).toBe("NOT_COORDINATOR");
  });

  it("a commit times out after offsets.commit.timeout.ms, and may be committed later", async () => {
    fixture = await GroupFixture.start();
    await fixture.commit({}, 5);
    fixture.partition.commitsAtOnce = false;
    const late = fixture.commit({}, 6);
    await fixture.pass(4_900);
    expect(await isSettled(late)).toBe(false);
    await fixture.pass(200);
    expect(await outcome(() => late)).toBe("COORDINATOR_NOT_AVAILABLE");
    expect(fixture.committed()).toBe(5);
    fixture.partition.commit();
    await settle();
    expect(fixture.committed()).toBe(6);
  });

  it("a log that could not be read is loaded again later", async () => {
    fixture = new GroupFixture();
    fixture.partition.put({ records: [offsetRecord(5)] });
    fixture.partition.readError = "KAFKA_STORAGE_ERROR";
    fixture.lead();
    await settle();
    expect(await outcome(() => fixture.shard())).toBe("NOT_COORDINATOR");
    fixture.partition.readError = null;
    await fixture.pass(1_100);
    expect(fixture.committed()).toBe(5);
  });

  it("a refused record of an empty group is written again", async () => {
    fixture = await GroupFixture.start();
    const [member] = await fixture.stable();
    fixture.partition.appendError = "NOT_ENOUGH_REPLICAS";
    expect(fixture.leave(member!.memberId)).toEqual([ErrorCode.NONE]);
    await fixture.pass(3_000);
    expect(fixture.state()).toBe("Empty");
    expect(await outcome(() => fixture.heartbeat(member!))).toBe("UNKNOWN_MEMBER_ID");
    fixture.partition.appendError = null;
    await fixture.pass(1_100);
    expect(fixture.shard().store.group("g")?.classic).toMatchObject({ generation: 2, members: [] });
    expect([...fixture.shard().classic.activeGroups()]).toEqual([]);
  });
});

const deleteGroup = (groupId = "g") => fixture.shard().deleteGroup(groupId);
const describeGroup = (groupId = "g") => fixture.shard().describeClassicGroup(groupId);
const listGroups = () => fixture.shard().listGroups();
const deleteOffset = async (topic: string) => {
  const results = await fixture
    .shard()
    .offsets.delete("g", [{ name: topic, partitions: [{ partitionIndex: 0 }] }]);
  return results[0]!.partitions[0]!;
};

describe("deleting groups", () => {
  it("NON_EMPTY_GROUP with members, GROUP_ID_NOT_FOUND for an unknown group", async () => {
    fixture = await GroupFixture.start();
    expect(await outcome(() => deleteGroup())).toBe("GROUP_ID_NOT_FOUND");
    const joining = fixture.joinTwice();
    await settle();
    expect(await outcome(() => deleteGroup())).toBe("NON_EMPTY_GROUP");
    await fixture.pass(600);
    const { memberId } = await joining;
    expect(await outcome(() => deleteGroup())).toBe("NON_EMPTY_GROUP");
    await fixture.sync({ memberId, generation: 1 });
    expect(await outcome(() => deleteGroup())).toBe("NON_EMPTY_GROUP");
  });

  it("an empty group is deleted with its offsets", async () => {
    fixture = await GroupFixture.start();
    const [member] = await fixture.stable();
    await fixture.commit(member!, 5);
    fixture.leave(member!.memberId);
    // The record of the empty group may not be committed yet.
    expect(await outcome(() => deleteGroup())).toBe("NONE");
    expect([fixture.committed(), describeGroup().groupState, listGroups()]).toEqual([-1, "Dead", []]);
    expect(await outcome(() => deleteGroup())).toBe("GROUP_ID_NOT_FOUND");
    await fixture.failOver();
    expect([fixture.committed(), describeGroup().groupState, listGroups()]).toEqual([-1, "Dead", []]);
  });

  it("a group that has only offsets is deleted", async () => {
    fixture = await GroupFixture.start();
    await fixture.commit({}, 5);
    await deleteGroup();
    expect(fixture.shard().store.group("g")).toBeNull();
  });

  it("a new group with the same id starts with generation 1 and without offsets", async () => {
    fixture = await GroupFixture.start();
    const [member] = await fixture.stable();
    await fixture.commit(member!, 5);
    fixture.leave(member!.memberId);
    await deleteGroup();
    const [again] = await fixture.stable();
    expect(again!.generation).toBe(1);
    expect(fixture.committed()).toBe(-1);
    await fixture.commit(again!, 9);
    await fixture.failOver();
    expect([fixture.committed(), fixture.state()]).toEqual([9, "Stable"]);
  });

  it("a member id that no client has joined with is deleted with the group", async () => {
    fixture = await GroupFixture.start();
    await fixture.commit({}, 5);
    const { memberId } = await fixture.join();
    await deleteGroup();
    expect(await outcome(() => fixture.join({ memberId }))).toBe("UNKNOWN_MEMBER_ID");
    await fixture.stable();
    expect(fixture.state()).toBe("Stable");
  });

  it("nothing is deleted if the log refuses it", async () => {
    fixture = await GroupFixture.start();
    const [member] = await fixture.stable();
    await fixture.commit(member!, 5);
    fixture.leave(member!.memberId);
    await settle();
    fixture.partition.appendError = "NOT_ENOUGH_REPLICAS";
    expect(await outcome(() => deleteGroup())).toBe("COORDINATOR_NOT_AVAILABLE");
    fixture.partition.appendError = null;
    expect([fixture.committed(), describeGroup().groupState]).toEqual([5, "Empty"]);
    await deleteGroup();
    expect(describeGroup().groupState).toBe("Dead");
  });
});

describe("deleting offsets", () => {
  it("GROUP_SUBSCRIBED_TO_TOPIC for subscribed topics; others are deleted", async () => {
    fixture = await GroupFixture.start();
    const [member] = await fixture.stable(1, { protocols: { range: subscription("t") } });
    await fixture.commit(member!, 5);
    await fixture.commit(member!, 6, { topic: "left" });
    expect(await deleteOffset("t")).toEqual({ partitionIndex: 0, errorCode: 86 });
    expect(await deleteOffset("left")).toEqual({ partitionIndex: 0, errorCode: 0 });
    expect([fixture.committed(), fixture.committed("g", "left")]).toEqual([5, -1]);
  });

  it("all topics count as subscribed during a rebalance", async () => {
    fixture = await GroupFixture.start();
    await fixture.commit({}, 5);
    void fixture.joinTwice();
    await settle();
    expect(await deleteOffset("t")).toEqual({ partitionIndex: 0, errorCode: 86 });
    expect(fixture.committed()).toBe(5);
  });

  it("NON_EMPTY_GROUP while there are members that are no consumers", async () => {
    fixture = await GroupFixture.start();
    const [member] = await fixture.stable(1, { protocolType: "connect", protocols: { p: "x" } });
    await fixture.commit(member!, 5);
    expect(await outcome(() => deleteOffset("t"))).toBe("NON_EMPTY_GROUP");
    fixture.leave(member!.memberId);
    expect(await deleteOffset("t")).toEqual({ partitionIndex: 0, errorCode: 0 });
    expect(fixture.committed()).toBe(-1);
  });

  it("GROUP_ID_NOT_FOUND for an unknown group", async () => {
    fixture = await GroupFixture.start();
    expect(await outcome(() => deleteOffset("t"))).toBe("GROUP_ID_NOT_FOUND");
  });
});

describe("describing and listing", () => {
  it("an unknown group is Dead, without an error", async () => {
    fixture = await GroupFixture.start();
    const nothing = { protocolType: "", protocolData: "", members: [] };
    expect(describeGroup("none")).toEqual({ groupId: "none", groupState: "Dead", ...nothing });
    await fixture.commit({}, 5);
    expect(describeGroup()).toEqual({ groupId: "g", groupState: "Empty", ...nothing });
  });

  it("a group has its state, and the metadata of its members only while it is stable", async () => {
    fixture = await GroupFixture.start();
    const joining = fixture.joinTwice({ protocols: { range: "me" } });
    await settle();
    expect(describeGroup()).toMatchObject({ groupState: "PreparingRebalance", protocolData: "" });
    await fixture.pass(600);
    const { memberId } = await joining;
    expect(describeGroup()).toMatchObject({ groupState: "CompletingRebalance", protocolType: "consumer" });
    expect(describeGroup().members[0]!.memberMetadata).toHaveLength(0);
    await fixture.sync({ memberId, generation: 1 }, { [memberId]: "mine" });
    const stable = describeGroup();
    expect(stable).toMatchObject({ groupState: "Stable", protocolData: "range" });
    const [member] = stable.members;
    const { memberMetadata, memberAssignment, ...facts } = member!;
    const { clientId, clientHost } = { clientId: "client", clientHost: "/127.0.0.1" };
    expect(facts).toEqual({ memberId, groupInstanceId: null, clientId, clientHost });
    expect([textOf(memberMetadata), textOf(memberAssignment)]).toEqual(["me", "mine"]);
    fixture.leave(memberId);
    await settle();
    expect(describeGroup()).toMatchObject({ groupState: "Empty", protocolType: "consumer", members: [] });
  });

  it("the list has each group once, with its state", async () => {
    fixture = await GroupFixture.start();
    await fixture.commit({ group: "offsets" }, 5);
    const [member] = await fixture.stable(1, { group: "empty" });
    fixture.leave(member!.memberId, { group: "empty" });
    await fixture.stable(1, { group: "stable" });
    void fixture.joinTwice({ group: "new" });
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
    fixture = await GroupFixture.start();
    const [member] = await fixture.stable();
    fixture.leave(member!.memberId);
    await settle();
    describeGroup();
    await fixture.shard().offsets.expire();
    expect([...fixture.shard().classic.activeGroups()]).toEqual([]);
  });
});
