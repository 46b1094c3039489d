// test: committing, fetching and expiring offsets, through a coordinator over a partition in memory.
import { afterEach, describe, expect, it } from "vitest";
import { ErrorCode } from "../../../proto/errors.ts";
import {
  GroupFixture,
  isSettled,
  outcome,
  settle,
  subscription,
} from "../../../test/support/coordinator/group-fixture.ts";

let fixture: GroupFixture;
afterEach(() => fixture.stop());

const day = 86_400_000;
const errorCodeOf = async (response: ReturnType<GroupFixture["commit"]>): Promise<number> =>
  (await response)[0]!.partitions[0]!.errorCode;

describe("who may commit", () => {
  it("a client that is no member, while the group has no members", async () => {
    fixture = await GroupFixture.start();
    expect(await errorCodeOf(fixture.commit({}, 5))).toBe(ErrorCode.NONE);
    expect(fixture.committed()).toBe(5);
    // Older clients send a member id although they are no members.
    expect(await errorCodeOf(fixture.commit({ memberId: "tool" }, 6))).toBe(ErrorCode.NONE);
    const [member] = await fixture.stable();
    fixture.leave(member!.memberId);
    expect(await errorCodeOf(fixture.commit({ memberId: "tool" }, 7))).toBe(ErrorCode.NONE);
    expect(fixture.committed()).toBe(7);
  });

  it("only members, while there are any", async () => {
    fixture = await GroupFixture.start();
    await fixture.stable();
    expect(await outcome(() => fixture.commit({}, 5))).toBe("UNKNOWN_MEMBER_ID");
    expect(await outcome(() => fixture.commit({ memberId: "m" }, 5))).toBe("UNKNOWN_MEMBER_ID");
    expect(fixture.committed()).toBe(-1);
  });

  it("members of the current generation", async () => {
    fixture = await GroupFixture.start();
    const [member] = await fixture.stable();
    expect(await errorCodeOf(fixture.commit(member!, 5))).toBe(ErrorCode.NONE);
    const old = { ...member!, generation: 0 };
    expect(await outcome(() => fixture.commit(old, 6))).toBe("ILLEGAL_GENERATION");
    expect(await outcome(() => fixture.commit({ ...old, generation: -1 }, 6))).toBe("ILLEGAL_GENERATION");
    expect(await outcome(() => fixture.commit({ ...old, memberId: "m" }, 6))).toBe("UNKNOWN_MEMBER_ID");
    expect(fixture.committed()).toBe(5);
  });

  it("members while others join, but not between joining and the assignment", async () => {
    fixture = await GroupFixture.start();
    const [member] = await fixture.stable();
    const back = fixture.joinTwice();
    await settle();
    expect(fixture.state()).toBe("PreparingRebalance");
    expect(await errorCodeOf(fixture.commit(member!, 5))).toBe(ErrorCode.NONE);
    const { generationId: generation } = await fixture.join({ memberId: member!.memberId });
    await back;
    expect(fixture.state()).toBe("CompletingRebalance");
    const commit = fixture.commit({ ...member!, generation }, 6);
    expect(await outcome(() => commit)).toBe("REBALANCE_IN_PROGRESS");
    expect(fixture.committed()).toBe(5);
  });

  it("no member of an unknown group: GROUP_ID_NOT_FOUND, before version 9 ILLEGAL_GENERATION", async () => {
    fixture = await GroupFixture.start();
    const who = { memberId: "m", generation: 1 };
    expect(await outcome(() => fixture.commit(who, 5, { version: 9 }))).toBe("GROUP_ID_NOT_FOUND");
    expect(await outcome(() => fixture.commit(who, 5, { version: 8 }))).toBe("ILLEGAL_GENERATION");
    expect(fixture.shard().store.group("g")).toBeNull();
    await fixture.commit({}, 5);
    expect(await outcome(() => fixture.commit(who, 6))).toBe("UNKNOWN_MEMBER_ID");
    expect(fixture.committed()).toBe(5);
  });

  it("metadata longer than offset.metadata.max.bytes is refused", async () => {
    fixture = await GroupFixture.start();
    const tooLarge = fixture.commit({}, 5, { metadata: "x".repeat(4_097) });
    expect(await errorCodeOf(tooLarge)).toBe(ErrorCode.OFFSET_METADATA_TOO_LARGE);
    expect(fixture.shard().store.group("g")).toBeNull();
    expect(await errorCodeOf(fixture.commit({}, 5, { metadata: "ä".repeat(2_049) }))).toBe(12);
    expect(await errorCodeOf(fixture.commit({}, 5, { metadata: "x".repeat(4_096) }))).toBe(ErrorCode.NONE);
    expect(fixture.committed()).toBe(5);
  });
});

describe("fetching", () => {
  it("a partition without a committed offset has offset -1 and no error", async () => {
    fixture = await GroupFixture.start();
    const ask = () => fixture.shard().offsets.fetch("g", [{ name: "t", partitionIndexes: [0, 7] }]);
    const nothing = { committedOffset: -1, committedLeaderEpoch: -1, metadata: "", errorCode: 0 };
    const all = { name: "t", partitions: [0, 7].map((partitionIndex) => ({ partitionIndex, ...nothing })) };
    expect(ask()).toEqual([all]);
    await fixture.commit({}, 5, { metadata: "m" });
    expect(ask()[0]!.partitions).toEqual([
      { partitionIndex: 0, committedOffset: 5, committedLeaderEpoch: 3, metadata: "m", errorCode: 0 },
      { partitionIndex: 7, ...nothing },
    ]);
  });

  it("a request without topics gets all offsets of the group", async () => {
    fixture = await GroupFixture.start();
    expect(fixture.shard().offsets.fetch("g", null)).toEqual([]);
    for (const topic of ["a", "b"])
      for (const partition of [0, 1]) await fixture.commit({}, 10 + partition, { topic, partition });
    const fetched = fixture.shard().offsets.fetch("g", null);
    const short = fetched.map(({ name, partitions }) => [name, partitions.map((one) => one.committedOffset)]);
    expect(short).toEqual([
      ["a", [10, 11]],
      ["b", [10, 11]],
    ]);
    expect(fixture.shard().offsets.fetch("g", [])).toEqual([]);
  });

  it("an offset is fetched, and its commit answered, once the log has committed it", async () => {
    fixture = await GroupFixture.start();
    await fixture.commit({}, 5);
    fixture.partition.commitsAtOnce = false;
    const commit = fixture.commit({}, 6);
    expect(await isSettled(commit)).toBe(false);
    expect(fixture.committed()).toBe(5);
    fixture.partition.commit();
    expect(await errorCodeOf(commit)).toBe(ErrorCode.NONE);
    expect(fixture.committed()).toBe(6);
  });
});

describe("expiry", () => {
  /** Checks all groups, after the wall clock has advanced by `ms`. */
  async function later(ms: number): Promise<void> {
    fixture.clock.wallSkewMs += ms;
    await fixture.shard().offsets.expire();
    await settle();
  }

  it("offsets of a group that never had members expire by the time of their commit", async () => {
    fixture = await GroupFixture.start();
    await fixture.commit({}, 5);
    await later(6 * day);
    await fixture.commit({}, 6, { partition: 1 });
    await later(day);
    expect([fixture.committed(), fixture.committed("g", "t", 1)]).toEqual([-1, 6]);
    await later(6 * day);
    expect(fixture.shard().store.group("g")).toBeNull();
    await fixture.failOver();
    expect(fixture.shard().store.group("g")).toBeNull();
  });

  it("offsets of an empty group expire by the time since which it is empty", async () => {
    fixture = await GroupFixture.start();
    const [member] = await fixture.stable();
    await fixture.commit(member!, 5);
    await later(30 * day);
    expect(fixture.committed()).toBe(5);
    fixture.leave(member!.memberId);
    await settle();
    await later(7 * day - 1_000);
    expect(fixture.committed()).toBe(5);
    await later(2_000);
    expect(fixture.committed()).toBe(-1);
    expect(fixture.shard().store.group("g")).toBeNull();
  });

  it("offsets of unsubscribed topics expire by the time of their commit", async () => {
    fixture = await GroupFixture.start();
    const [member] = await fixture.stable(1, { protocols: { range: subscription("t") } });
    await fixture.commit(member!, 5);
    await fixture.commit(member!, 6, { topic: "left" });
    await later(7 * day);
    expect([fixture.committed(), fixture.committed("g", "left")]).toEqual([5, -1]);
    expect(fixture.state()).toBe("Stable");
  });

  it("nothing expires while the subscribed topics are unknown", async () => {
    fixture = await GroupFixture.start();
    const [member] = await fixture.stable(1, { protocols: { range: "not a subscription" } });
    await fixture.commit(member!, 6, { topic: "other" });
    await later(30 * day);
    expect(fixture.committed("g", "other")).toBe(6);
    void fixture.join({ memberId: member!.memberId, protocols: { range: "not a subscription" } });
    await later(30 * day);
    expect(fixture.committed("g", "other")).toBe(6);
  });

  it("nothing expires while members are no consumers", async () => {
    fixture = await GroupFixture.start();
    const [member] = await fixture.stable(1, { protocolType: "connect", protocols: { sessioned: "x" } });
    await fixture.commit(member!, 6);
    await later(30 * day);
    expect(fixture.committed()).toBe(6);
  });

  it("a retention time in the request (versions 2 to 4) replaces the setting", async () => {
    fixture = await GroupFixture.start();
    await fixture.commit({}, 5, { version: 2, keepMs: 1_000 });
    await fixture.commit({}, 6, { version: 2, keepMs: 30 * day, partition: 1 });
    await fixture.failOver();
    await later(1_000);
    expect([fixture.committed(), fixture.committed("g", "t", 1)]).toEqual([-1, 6]);
    await later(8 * day);
    expect(fixture.committed("g", "t", 1)).toBe(6);
  });

  it("nothing expires when the wall clock jumps back", async () => {
    fixture = await GroupFixture.start();
    await fixture.commit({}, 5);
    await later(-30 * day);
    expect(fixture.committed()).toBe(5);
    await fixture.commit({}, 6, { partition: 1 });
    await later(30 * day);
    // The second was committed a month ago, by the wall clock.
    expect([fixture.committed(), fixture.committed("g", "t", 1)]).toEqual([5, -1]);
  });

  it("a jump of the wall clock ends no session", async () => {
    fixture = await GroupFixture.start();
    const [member] = await fixture.stable();
    for (const jump of [30 * day, -60 * day]) {
      fixture.clock.wallSkewMs += jump;
      await fixture.pass(200);
      expect(fixture.heartbeat(member!)).toBe(ErrorCode.NONE);
    }
  });

  it("the check runs every offsets.retention.check.interval.ms", async () => {
    fixture = await GroupFixture.start({ offsetsRetentionCheckIntervalMs: 2_000, offsetsRetentionMs: 5_000 });
    await fixture.commit({}, 5);
    await fixture.pass(4_500);
    expect(fixture.committed()).toBe(5);
    await fixture.pass(2_000);
    expect(fixture.committed()).toBe(-1);
  });

  it("does not wait for pending commits if there is nothing to expire", async () => {
    fixture = await GroupFixture.start();
    await fixture.commit({ group: "a" }, 5);
    fixture.partition.commitsAtOnce = false;
    const commit = fixture.commit({ group: "b" }, 5);
    await settle();
    expect(await isSettled(fixture.shard().offsets.expire())).toBe(true);
    fixture.partition.commit();
    await commit;
  });
});

async function deleteTopics(...names: string[]): Promise<void> {
  fixture.deleteTopics(...names);
  await settle();
}

describe("a deleted topic", () => {
  it("loses its offsets in every group", async () => {
    fixture = await GroupFixture.start();
    await Promise.all([
      fixture.commit({}, 5),
      fixture.commit({}, 6, { partition: 1 }),
      fixture.commit({}, 7, { topic: "u" }),
      fixture.commit({ group: "h" }, 8),
    ]);
    await deleteTopics("t", "w");
    const left = () => [fixture.committed(), fixture.committed("g", "t", 1), fixture.committed("g", "u")];
    expect(left()).toEqual([-1, -1, 7]);
    expect(fixture.committed("h")).toBe(-1);
    await fixture.failOver();
    expect(left()).toEqual([-1, -1, 7]);
  });

  it("loses pending commits too, but not those for a new topic of the same name", async () => {
    fixture = await GroupFixture.start();
    const late = fixture.commit({}, 5);
    await deleteTopics("t");
    await late;
    expect(fixture.committed()).toBe(-1);
    fixture.createTopics("t");
    await fixture.commit({}, 9);
    await fixture.shard().offsets.expire();
    await settle();
    expect(fixture.committed()).toBe(9);
  });

  it("loses its offsets also when others are deleted at the same time", async () => {
    fixture = await GroupFixture.start();
    const groups = Array.from({ length: 450 }, (_, n) => `g${n}`);
    const topics = ["t", "u", "v"];
    await Promise.all(
      groups.flatMap((group) => topics.map((topic) => fixture.commit({ group }, 5, { topic }))),
    );
    for (const topic of topics) {
      fixture.deleteTopics(topic);
      await new Promise((resolve) => setImmediate(resolve));
    }
    const has = (group: string) => topics.filter((topic) => fixture.committed(group, topic) >= 0);
    const left = () => groups.flatMap(has);
    await expect.poll(left).toEqual([]);
  });

  it("loses its offsets later if the log refuses that, or groups are being loaded", async () => {
    fixture = await GroupFixture.start();
    await fixture.commit({}, 5);
    fixture.partition.appendError = "NOT_ENOUGH_REPLICAS";
    await deleteTopics("t");
    expect(fixture.committed()).toBe(5);
    fixture.partition.appendError = null;
    await fixture.shard().offsets.expire();
    await settle();
    expect(fixture.committed()).toBe(-1);

    fixture.createTopics("t");
    await fixture.commit({}, 6);
    fixture.resign();
    await settle();
    fixture.lead();
    expect(fixture.coordinator.isLoading).toBe(true);
    await deleteTopics("t");
    await settle();
    expect(fixture.committed()).toBe(-1);
  });

  it("loses its offsets although its coordinator stopped before it had deleted them", async () => {
    fixture = await GroupFixture.start();
    await Promise.all([fixture.commit({}, 5), fixture.commit({}, 6, { topic: "u" })]);
    fixture.resign();
    await deleteTopics("t");
    fixture.createTopics("t");
    fixture.lead();
    await settle();
    expect([fixture.committed(), fixture.committed("g", "u")]).toEqual([-1, 6]);
    expect([...fixture.shard().store.group("g")!.offsets.keys()]).toEqual(["u"]);
    await fixture.commit({}, 7);
    await fixture.failOver();
    expect(fixture.committed()).toBe(7);
  });

  it("loses offsets that an older release has written, if no new topic has its name", async () => {
    fixture = await GroupFixture.start();
    // As with an expiry time, the record has no topic id.
    for (const topic of ["t", "u"]) await fixture.commit({}, 5, { topic, version: 2, keepMs: day });
    fixture.resign();
    await deleteTopics("t");
    fixture.lead();
    await settle();
    expect([...fixture.shard().store.group("g")!.offsets.keys()]).toEqual(["u"]);
  });

  it("has no offset for the next topic of its name, not even until it is deleted", async () => {
    fixture = await GroupFixture.start();
    await fixture.commit({}, 5);
    fixture.partition.appendError = "NOT_ENOUGH_REPLICAS";
    await deleteTopics("t");
    fixture.createTopics("t");
    expect(fixture.shard().store.group("g")?.offsets.get("t")?.get(0)?.offset).toBe(5);
    expect(fixture.committed()).toBe(-1);
  });
});
