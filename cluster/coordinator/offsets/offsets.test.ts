// test: committing, fetching and expiring offsets, through a coordinator over a partition in memory.
import { afterEach, describe, expect, it } from "vitest";
import { ErrorCode } from "../../../proto/errors.ts";
import {
  GroupStage,
  isSettled,
  outcome,
  settle,
  subscription,
} from "../../../test/support/coordinator/group-fixture.ts";

let stage: GroupStage;
afterEach(() => stage.stop());

const day = 86_400_000;
const errorCodeOf = async (answer: ReturnType<GroupStage["commit"]>): Promise<number> =>
  (await answer)[0]!.partitions[0]!.errorCode;

describe("who may commit", () => {
  it("a client that is no member, while the group has no members", async () => {
    stage = await GroupStage.start();
    expect(await errorCodeOf(stage.commit({}, 5))).toBe(ErrorCode.NONE);
    expect(stage.committed()).toBe(5);
    // Older clients send a member id although they are no members.
    expect(await errorCodeOf(stage.commit({ memberId: "tool" }, 6))).toBe(ErrorCode.NONE);
    const [member] = await stage.stable();
    stage.leave(member!.memberId);
    expect(await errorCodeOf(stage.commit({ memberId: "tool" }, 7))).toBe(ErrorCode.NONE);
    expect(stage.committed()).toBe(7);
  });

  it("only members, while there are any", async () => {
    stage = await GroupStage.start();
    await stage.stable();
    expect(await outcome(() => stage.commit({}, 5))).toBe("UNKNOWN_MEMBER_ID");
    expect(await outcome(() => stage.commit({ memberId: "m" }, 5))).toBe("UNKNOWN_MEMBER_ID");
    expect(stage.committed()).toBe(-1);
  });

  it("members of the current generation", async () => {
    stage = await GroupStage.start();
    const [member] = await stage.stable();
    expect(await errorCodeOf(stage.commit(member!, 5))).toBe(ErrorCode.NONE);
    const old = { ...member!, generation: 0 };
    expect(await outcome(() => stage.commit(old, 6))).toBe("ILLEGAL_GENERATION");
    expect(await outcome(() => stage.commit({ ...old, generation: -1 }, 6))).toBe("ILLEGAL_GENERATION");
    expect(await outcome(() => stage.commit({ ...old, memberId: "m" }, 6))).toBe("UNKNOWN_MEMBER_ID");
    expect(stage.committed()).toBe(5);
  });

  it("members while others join, but not between joining and the assignment", async () => {
    stage = await GroupStage.start();
    const [member] = await stage.stable();
    const back = stage.joinTwice();
    await settle();
    expect(stage.state()).toBe("PreparingRebalance");
    expect(await errorCodeOf(stage.commit(member!, 5))).toBe(ErrorCode.NONE);
    const { generationId: generation } = await stage.join({ memberId: member!.memberId });
    await back;
    expect(stage.state()).toBe("CompletingRebalance");
    const commit = stage.commit({ ...member!, generation }, 6);
    expect(await outcome(() => commit)).toBe("REBALANCE_IN_PROGRESS");
    expect(stage.committed()).toBe(5);
  });

  it("no member of an unknown group: GROUP_ID_NOT_FOUND, before version 9 ILLEGAL_GENERATION", async () => {
    stage = await GroupStage.start();
    const who = { memberId: "m", generation: 1 };
    expect(await outcome(() => stage.commit(who, 5, { version: 9 }))).toBe("GROUP_ID_NOT_FOUND");
    expect(await outcome(() => stage.commit(who, 5, { version: 8 }))).toBe("ILLEGAL_GENERATION");
    expect(stage.shard().store.group("g")).toBeNull();
    await stage.commit({}, 5);
    expect(await outcome(() => stage.commit(who, 6))).toBe("UNKNOWN_MEMBER_ID");
    expect(stage.committed()).toBe(5);
  });

  it("metadata longer than offset.metadata.max.bytes is refused", async () => {
    stage = await GroupStage.start();
    const tooLarge = stage.commit({}, 5, { metadata: "x".repeat(4_097) });
    expect(await errorCodeOf(tooLarge)).toBe(ErrorCode.OFFSET_METADATA_TOO_LARGE);
    expect(stage.shard().store.group("g")).toBeNull();
    expect(await errorCodeOf(stage.commit({}, 5, { metadata: "ä".repeat(2_049) }))).toBe(12);
    expect(await errorCodeOf(stage.commit({}, 5, { metadata: "x".repeat(4_096) }))).toBe(ErrorCode.NONE);
    expect(stage.committed()).toBe(5);
  });
});

describe("fetching", () => {
  it("a partition without a committed offset has offset -1 and no error", async () => {
    stage = await GroupStage.start();
    const ask = () => stage.shard().offsets.fetch("g", [{ name: "t", partitionIndexes: [0, 7] }]);
    const nothing = { committedOffset: -1, committedLeaderEpoch: -1, metadata: "", errorCode: 0 };
    const all = { name: "t", partitions: [0, 7].map((partitionIndex) => ({ partitionIndex, ...nothing })) };
    expect(ask()).toEqual([all]);
    await stage.commit({}, 5, { metadata: "m" });
    expect(ask()[0]!.partitions).toEqual([
      { partitionIndex: 0, committedOffset: 5, committedLeaderEpoch: 3, metadata: "m", errorCode: 0 },
      { partitionIndex: 7, ...nothing },
    ]);
  });

  it("a request without topics gets all offsets of the group", async () => {
    stage = await GroupStage.start();
    expect(stage.shard().offsets.fetch("g", null)).toEqual([]);
    for (const topic of ["a", "b"])
      for (const partition of [0, 1]) await stage.commit({}, 10 + partition, { topic, partition });
    const fetched = stage.shard().offsets.fetch("g", null);
    const short = fetched.map(({ name, partitions }) => [name, partitions.map((one) => one.committedOffset)]);
    expect(short).toEqual([
      ["a", [10, 11]],
      ["b", [10, 11]],
    ]);
    expect(stage.shard().offsets.fetch("g", [])).toEqual([]);
  });

  it("an offset is fetched, and its commit answered, once the log has committed it", async () => {
    stage = await GroupStage.start();
    await stage.commit({}, 5);
    stage.partition.commitsAtOnce = false;
    const commit = stage.commit({}, 6);
    expect(await isSettled(commit)).toBe(false);
    expect(stage.committed()).toBe(5);
    stage.partition.commit();
    expect(await errorCodeOf(commit)).toBe(ErrorCode.NONE);
    expect(stage.committed()).toBe(6);
  });
});

describe("expiry", () => {
  /** Checks all groups, after the wall clock has advanced by `ms`. */
  async function later(ms: number): Promise<void> {
    stage.clock.wallSkewMs += ms;
    await stage.shard().offsets.expire();
    await settle();
  }

  it("offsets of a group that never had members expire by the time of their commit", async () => {
    stage = await GroupStage.start();
    await stage.commit({}, 5);
    await later(6 * day);
    await stage.commit({}, 6, { partition: 1 });
    await later(day);
    expect([stage.committed(), stage.committed("g", "t", 1)]).toEqual([-1, 6]);
    await later(6 * day);
    expect(stage.shard().store.group("g")).toBeNull();
    await stage.failOver();
    expect(stage.shard().store.group("g")).toBeNull();
  });

  it("offsets of an empty group expire by the time since which it is empty", async () => {
    stage = await GroupStage.start();
    const [member] = await stage.stable();
    await stage.commit(member!, 5);
    await later(30 * day);
    expect(stage.committed()).toBe(5);
    stage.leave(member!.memberId);
    await settle();
    await later(7 * day - 1_000);
    expect(stage.committed()).toBe(5);
    await later(2_000);
    expect(stage.committed()).toBe(-1);
    expect(stage.shard().store.group("g")).toBeNull();
  });

  it("offsets of unsubscribed topics expire by the time of their commit", async () => {
    stage = await GroupStage.start();
    const [member] = await stage.stable(1, { protocols: { range: subscription("t") } });
    await stage.commit(member!, 5);
    await stage.commit(member!, 6, { topic: "left" });
    await later(7 * day);
    expect([stage.committed(), stage.committed("g", "left")]).toEqual([5, -1]);
    expect(stage.state()).toBe("Stable");
  });

  it("nothing expires while the subscribed topics are unknown", async () => {
    stage = await GroupStage.start();
    const [member] = await stage.stable(1, { protocols: { range: "not a subscription" } });
    await stage.commit(member!, 6, { topic: "other" });
    await later(30 * day);
    expect(stage.committed("g", "other")).toBe(6);
    void stage.join({ memberId: member!.memberId, protocols: { range: "not a subscription" } });
    await later(30 * day);
    expect(stage.committed("g", "other")).toBe(6);
  });

  it("nothing expires while members are no consumers", async () => {
    stage = await GroupStage.start();
    const [member] = await stage.stable(1, { protocolType: "connect", protocols: { sessioned: "x" } });
    await stage.commit(member!, 6);
    await later(30 * day);
    expect(stage.committed()).toBe(6);
  });

  it("a retention time in the request (versions 2 to 4) replaces the setting", async () => {
    stage = await GroupStage.start();
    await stage.commit({}, 5, { version: 2, keepMs: 1_000 });
    await stage.commit({}, 6, { version: 2, keepMs: 30 * day, partition: 1 });
    await stage.failOver();
    await later(1_000);
    expect([stage.committed(), stage.committed("g", "t", 1)]).toEqual([-1, 6]);
    await later(8 * day);
    expect(stage.committed("g", "t", 1)).toBe(6);
  });

  it("nothing expires when the wall clock jumps back", async () => {
    stage = await GroupStage.start();
    await stage.commit({}, 5);
    await later(-30 * day);
    expect(stage.committed()).toBe(5);
    await stage.commit({}, 6, { partition: 1 });
    await later(30 * day);
    // The second was committed a month ago, by the wall clock.
    expect([stage.committed(), stage.committed("g", "t", 1)]).toEqual([5, -1]);
  });

  it("a jump of the wall clock ends no session", async () => {
    stage = await GroupStage.start();
    const [member] = await stage.stable();
    for (const jump of [30 * day, -60 * day]) {
      stage.clock.wallSkewMs += jump;
      await stage.pass(200);
      expect(stage.heartbeat(member!)).toBe(ErrorCode.NONE);
    }
  });

  it("the check runs every offsets.retention.check.interval.ms", async () => {
    stage = await GroupStage.start({ offsetsRetentionCheckIntervalMs: 2_000, offsetsRetentionMs: 5_000 });
    await stage.commit({}, 5);
    await stage.pass(4_500);
    expect(stage.committed()).toBe(5);
    await stage.pass(2_000);
    expect(stage.committed()).toBe(-1);
  });

  it("does not wait for pending commits if there is nothing to expire", async () => {
    stage = await GroupStage.start();
    await stage.commit({ group: "a" }, 5);
    stage.partition.commitsAtOnce = false;
    const commit = stage.commit({ group: "b" }, 5);
    await settle();
    expect(await isSettled(stage.shard().offsets.expire())).toBe(true);
    stage.partition.commit();
    await commit;
  });
});

async function deleteTopics(...names: string[]): Promise<void> {
  stage.deleteTopics(...names);
  await settle();
}

describe("a deleted topic", () => {
  it("loses its offsets in every group", async () => {
    stage = await GroupStage.start();
    await Promise.all([
      stage.commit({}, 5),
      stage.commit({}, 6, { partition: 1 }),
      stage.commit({}, 7, { topic: "u" }),
      stage.commit({ group: "h" }, 8),
    ]);
    await deleteTopics("t", "w");
    const left = () => [stage.committed(), stage.committed("g", "t", 1), stage.committed("g", "u")];
    expect(left()).toEqual([-1, -1, 7]);
    expect(stage.committed("h")).toBe(-1);
    await stage.failOver();
    expect(left()).toEqual([-1, -1, 7]);
  });

  it("loses pending commits too, but not those for a new topic of the same name", async () => {
    stage = await GroupStage.start();
    const late = stage.commit({}, 5);
    await deleteTopics("t");
    await late;
    expect(stage.committed()).toBe(-1);
    stage.createTopics("t");
    await stage.commit({}, 9);
    await stage.shard().offsets.expire();
    await settle();
    expect(stage.committed()).toBe(9);
  });

  it("loses its offsets also when others are deleted at the same time", async () => {
    stage = await GroupStage.start();
    const groups = Array.from({ length: 450 }, (_, n) => `g${n}`);
    const topics = ["t", "u", "v"];
    await Promise.all(
      groups.flatMap((group) => topics.map((topic) => stage.commit({ group }, 5, { topic }))),
    );
    for (const topic of topics) {
      stage.deleteTopics(topic);
      await new Promise((resolve) => setImmediate(resolve));
    }
    const has = (group: string) => topics.filter((topic) => stage.committed(group, topic) >= 0);
    const left = () => groups.flatMap(has);
    await expect.poll(left).toEqual([]);
  });

  it("loses its offsets later if the log refuses that, or groups are being loaded", async () => {
    stage = await GroupStage.start();
    await stage.commit({}, 5);
    stage.partition.appendError = "NOT_ENOUGH_REPLICAS";
    await deleteTopics("t");
    expect(stage.committed()).toBe(5);
    stage.partition.appendError = null;
    await stage.shard().offsets.expire();
    await settle();
    expect(stage.committed()).toBe(-1);

    stage.createTopics("t");
    await stage.commit({}, 6);
    stage.resign();
    await settle();
    stage.lead();
    expect(stage.coordinator.isLoading).toBe(true);
    await deleteTopics("t");
    await settle();
    expect(stage.committed()).toBe(-1);
  });

  it("loses its offsets although its coordinator stopped before it had deleted them", async () => {
    stage = await GroupStage.start();
    await Promise.all([stage.commit({}, 5), stage.commit({}, 6, { topic: "u" })]);
    stage.resign();
    await deleteTopics("t");
    stage.createTopics("t");
    stage.lead();
    await settle();
    expect([stage.committed(), stage.committed("g", "u")]).toEqual([-1, 6]);
    expect([...stage.shard().store.group("g")!.offsets.keys()]).toEqual(["u"]);
    await stage.commit({}, 7);
    await stage.failOver();
    expect(stage.committed()).toBe(7);
  });

  it("loses offsets that an older release has written, if no new topic has its name", async () => {
    stage = await GroupStage.start();
    // As with an expiry time, the record has no topic id.
    for (const topic of ["t", "u"]) await stage.commit({}, 5, { topic, version: 2, keepMs: day });
    stage.resign();
    await deleteTopics("t");
    stage.lead();
    await settle();
    expect([...stage.shard().store.group("g")!.offsets.keys()]).toEqual(["u"]);
  });

  it("has no offset for the next topic of its name, not even until it is deleted", async () => {
    stage = await GroupStage.start();
    await stage.commit({}, 5);
    stage.partition.appendError = "NOT_ENOUGH_REPLICAS";
    await deleteTopics("t");
    stage.createTopics("t");
    expect(stage.shard().store.group("g")?.offsets.get("t")?.get(0)?.offset).toBe(5);
    expect(stage.committed()).toBe(-1);
  });
});
