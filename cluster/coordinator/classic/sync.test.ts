// test: SyncGroup, Heartbeat and LeaveGroup of the classic protocol, through a coordinator over a partition
// in memory.
import { afterEach, describe, expect, it } from "vitest";
import { ErrorCode } from "../../../proto/errors.ts";
import {
  type FixtureMember,
  GroupFixture,
  isSettled,
  outcome,
  settle,
  textOf,
  toFixtureMember,
} from "../../../test/support/coordinator/group-fixture.ts";

let fixture: GroupFixture;
afterEach(() => fixture.stop());

/** Members that have joined and not synced, the leader first. */
async function completing(count: number, options = {}): Promise<FixtureMember[]> {
  fixture = await GroupFixture.start();
  const joins = Array.from({ length: count }, () => fixture.joinTwice(options));
  await fixture.pass(1_200);
  const members = (await Promise.all(joins)).map(toFixtureMember);
  return members.sort((one, other) => other.joined.members.length - one.joined.members.length);
}

describe("assignments", () => {
  it("members get their assignments once the log has committed them", async () => {
    const [leader, follower] = await completing(2);
    const early = fixture.sync(follower!);
    expect(await isSettled(early)).toBe(false);
    fixture.partition.commitsAtOnce = false;
    const { memberId } = follower!;
    const leading = fixture.sync(leader!, { [memberId]: "yours", [leader!.memberId]: "mine" });
    expect(await isSettled(leading)).toBe(false);
    expect(fixture.state()).toBe("CompletingRebalance");
    fixture.partition.commit();
    expect(textOf((await leading).assignment)).toBe("mine");
    expect(textOf((await early).assignment)).toBe("yours");
    expect(fixture.state()).toBe("Stable");
  });

  it("assignments outlive the coordinator", async () => {
    fixture = await GroupFixture.start();
    const [leader, follower] = await fixture.stable(2);
    await fixture.failOver();
    expect(fixture.state()).toBe("Stable");
    expect(fixture.heartbeat(follower!)).toBe(ErrorCode.NONE);
    expect(textOf((await fixture.sync(follower!)).assignment)).toBe(`for ${follower!.memberId}`);
    expect(textOf((await fixture.sync(leader!)).assignment)).toBe(`for ${leader!.memberId}`);
  });

  it("if the log refuses the assignments, all members get an error and a rebalance starts", async () => {
    const [leader, follower] = await completing(2);
    const waiting = fixture.sync(follower!);
    fixture.partition.appendError = "NOT_ENOUGH_REPLICAS";
    const leading = fixture.sync(leader!, { [leader!.memberId]: "mine" });
    expect(await outcome(() => leading)).toBe("COORDINATOR_NOT_AVAILABLE");
    expect(await outcome(() => waiting)).toBe("COORDINATOR_NOT_AVAILABLE");
    expect(fixture.state()).toBe("PreparingRebalance");
    expect(fixture.heartbeat(follower!)).toBe(ErrorCode.REBALANCE_IN_PROGRESS);
    fixture.partition.appendError = null;
    const back = [leader!, follower!].map(({ memberId }) => fixture.join({ memberId }));
    for (const { generationId } of await Promise.all(back)) expect(generationId).toBe(2);
  });

  it("assignments are ignored after another rebalance has started", async () => {
    const [leader, follower] = await completing(2);
    fixture.partition.commitsAtOnce = false;
    const leading = fixture.sync(leader!, { [leader!.memberId]: "old" });
    const newcomer = fixture.joinTwice();
    await settle();
    expect(await outcome(() => leading)).toBe("REBALANCE_IN_PROGRESS");
    fixture.partition.commit();
    await settle();
    expect(fixture.state()).toBe("PreparingRebalance");
    const back = [leader!, follower!].map(({ memberId }) => fixture.join({ memberId }));
    expect(await newcomer).toMatchObject({ generationId: 2 });
    await Promise.all(back);
  });

  it("a member that the leader left out gets an empty assignment", async () => {
    const [leader, follower] = await completing(2);
    const leading = fixture.sync(leader!, { [leader!.memberId]: "all", stranger: "none" });
    expect(textOf((await leading).assignment)).toBe("all");
    expect((await fixture.sync(follower!)).assignment).toHaveLength(0);
  });

  it("other generations, unknown members and other protocols are refused", async () => {
    const [leader] = await completing(1);
    const old = { memberId: leader!.memberId, generation: 0 };
    expect(await outcome(() => fixture.sync(old))).toBe("ILLEGAL_GENERATION");
    expect(await outcome(() => fixture.sync({ ...leader!, generation: 2 }))).toBe("ILLEGAL_GENERATION");
    expect(await outcome(() => fixture.sync({ memberId: "who", generation: 1 }))).toBe("UNKNOWN_MEMBER_ID");
    const inconsistent = "INCONSISTENT_GROUP_PROTOCOL";
    expect(await outcome(() => fixture.sync(leader!, {}, { type: "connect" }))).toBe(inconsistent);
    expect(await outcome(() => fixture.sync(leader!, {}, { protocol: "sticky" }))).toBe(inconsistent);
    expect(fixture.state()).toBe("CompletingRebalance");
    expect(await outcome(() => fixture.sync(leader!, {}, { group: "none" }))).toBe("UNKNOWN_MEMBER_ID");
    const response = await fixture.sync(leader!, {}, { type: "consumer", protocol: "range" });
    expect(response).toMatchObject({ errorCode: 0, protocolType: "consumer", protocolName: "range" });
  });

  it("REBALANCE_IN_PROGRESS while members join", async () => {
    fixture = await GroupFixture.start();
    const [member] = await fixture.stable();
    void fixture.joinTwice();
    await settle();
    expect(fixture.state()).toBe("PreparingRebalance");
    expect(await outcome(() => fixture.sync(member!))).toBe("REBALANCE_IN_PROGRESS");
  });

  it("a leader that does not sync is removed after the rebalance timeout", async () => {
    const [leader, follower] = await completing(2, { sessionMs: 60_000, rebalanceMs: 8_000 });
    const waiting = fixture.sync(follower!);
    await fixture.pass(7_500);
    expect(await isSettled(waiting)).toBe(false);
    await fixture.pass(700);
    expect(await outcome(() => waiting)).toBe("REBALANCE_IN_PROGRESS");
    expect(await outcome(() => fixture.heartbeat(leader!))).toBe("UNKNOWN_MEMBER_ID");
    expect(await fixture.join({ memberId: follower!.memberId })).toMatchObject({ generationId: 2 });
  });

  it("a follower that does not sync is removed too, although it sends heartbeats", async () => {
    const [leader, follower] = await completing(2, { sessionMs: 60_000, rebalanceMs: 8_000 });
    await fixture.sync(leader!);
    expect(fixture.state()).toBe("Stable");
    await fixture.pass(7_000);
    expect(fixture.heartbeat(follower!)).toBe(ErrorCode.NONE);
    await fixture.pass(1_200);
    expect(await outcome(() => fixture.heartbeat(follower!))).toBe("UNKNOWN_MEMBER_ID");
    expect(fixture.heartbeat(leader!)).toBe(ErrorCode.REBALANCE_IN_PROGRESS);
  });

  it("a follower that syncs late stays a member", async () => {
    const [leader, follower] = await completing(2, { sessionMs: 60_000, rebalanceMs: 8_000 });
    await fixture.sync(leader!, { [follower!.memberId]: "late" });
    await fixture.pass(6_000);
    expect(textOf((await fixture.sync(follower!)).assignment)).toBe("late");
    await fixture.pass(6_000);
    expect(fixture.state()).toBe("Stable");
  });

  it("only the last of two syncs of one member gets the assignment", async () => {
    const [leader, follower] = await completing(2);
    const first = fixture.sync(follower!);
    const second = fixture.sync(follower!);
    expect(await outcome(() => first)).toBe("REBALANCE_IN_PROGRESS");
    await fixture.sync(leader!, { [follower!.memberId]: "once" });
    expect(textOf((await second).assignment)).toBe("once");
  });
});

describe("heartbeats", () => {
  it("REBALANCE_IN_PROGRESS while members join, and the session is renewed", async () => {
    fixture = await GroupFixture.start();
    const [member] = await fixture.stable(1, { sessionMs: 6_000, rebalanceMs: 60_000 });
    void fixture.joinTwice({ rebalanceMs: 60_000 });
    for (let at = 0; at < 3; at++) {
      await fixture.pass(5_000);
      expect(fixture.heartbeat(member!)).toBe(ErrorCode.REBALANCE_IN_PROGRESS);
    }
    await fixture.pass(6_100);
    expect(await outcome(() => fixture.heartbeat(member!))).toBe("UNKNOWN_MEMBER_ID");
  });

  it("NONE before the assignment and in a stable group", async () => {
    const [leader] = await completing(1);
    expect(fixture.heartbeat(leader!)).toBe(ErrorCode.NONE);
    await fixture.sync(leader!);
    expect(fixture.heartbeat(leader!)).toBe(ErrorCode.NONE);
  });

  it("unknown members, other generations and unknown groups are refused", async () => {
    fixture = await GroupFixture.start();
    expect(await outcome(() => fixture.heartbeat({ memberId: "m", generation: 1 }))).toBe(
      "UNKNOWN_MEMBER_ID",
    );
    const [member] = await fixture.stable();
    const unknown = "UNKNOWN_MEMBER_ID";
    expect(await outcome(() => fixture.heartbeat({ memberId: "m", generation: 1 }))).toBe(unknown);
    expect(await outcome(() => fixture.heartbeat({ ...member!, generation: 0 }))).toBe("ILLEGAL_GENERATION");
    expect(await outcome(() => fixture.heartbeat({ ...member!, generation: 2 }))).toBe("ILLEGAL_GENERATION");
    expect(await outcome(() => fixture.heartbeat(member!, { instance: "i" }))).toBe(unknown);
    fixture.leave(member!.memberId);
    expect(await outcome(() => fixture.heartbeat(member!))).toBe(unknown);
    await settle();
    expect(await outcome(() => fixture.heartbeat(member!))).toBe(unknown);
  });

  it("a session times out without heartbeats and commits", async () => {
    fixture = await GroupFixture.start();
    const [leader, other] = await fixture.stable(2, { sessionMs: 6_000 });
    for (let at = 0; at < 2; at++) {
      await fixture.pass(4_000);
      fixture.heartbeat(leader!);
      await fixture.commit(other!, at);
    }
    expect(fixture.state()).toBe("Stable");
    await fixture.pass(4_000);
    fixture.heartbeat(leader!);
    await fixture.pass(2_100);
    expect(fixture.heartbeat(leader!)).toBe(ErrorCode.REBALANCE_IN_PROGRESS);
    expect(await outcome(() => fixture.heartbeat(other!))).toBe("UNKNOWN_MEMBER_ID");
  });

  it("a session does not time out while a join waits", async () => {
    fixture = await GroupFixture.start();
    const [one, other] = await fixture.stable(2, { sessionMs: 6_000, rebalanceMs: 60_000 });
    const back = fixture.join({ memberId: one!.memberId, sessionMs: 6_000, rebalanceMs: 60_000 });
    for (let at = 0; at < 4; at++) {
      await fixture.pass(5_000);
      fixture.heartbeat(other!);
    }
    expect(await isSettled(back)).toBe(false);
    await fixture.pass(6_100);
    expect(await back).toMatchObject({ errorCode: 0, generationId: 2 });
  });
});

describe("leaving", () => {
  it("starts a rebalance at once", async () => {
    fixture = await GroupFixture.start();
    const [leader, follower] = await fixture.stable(2);
    expect(fixture.leave(leader!.memberId)).toEqual([ErrorCode.NONE]);
    expect(fixture.heartbeat(follower!)).toBe(ErrorCode.REBALANCE_IN_PROGRESS);
    const back = await fixture.join({ memberId: follower!.memberId });
    expect(back).toMatchObject({ generationId: 2, leader: follower!.memberId });
  });

  it("returns an error code for each member", async () => {
    fixture = await GroupFixture.start();
    const [leader, follower] = await fixture.stable(2);
    const leavers = [leader!.memberId, "who", follower!.memberId, leader!.memberId].map((memberId) => ({
      memberId,
      groupInstanceId: null,
    }));
    const { NONE, UNKNOWN_MEMBER_ID } = ErrorCode;
    const expected = [NONE, UNKNOWN_MEMBER_ID, NONE, UNKNOWN_MEMBER_ID];
    expect(fixture.shard().classic.leave("g", leavers)).toEqual(expected);
    await settle();
    expect(fixture.state()).toBe("Empty");
    expect(await outcome(() => fixture.leave("m", { group: "none" }))).toBe("UNKNOWN_MEMBER_ID");
  });

  it("answers a waiting sync of the member, and joins of others", async () => {
    const [leader, follower] = await completing(2);
    const syncing = fixture.sync(follower!);
    fixture.leave(follower!.memberId);
    expect(await outcome(() => syncing)).toBe("UNKNOWN_MEMBER_ID");
    const joining = fixture.join({ memberId: leader!.memberId });
    const newcomer = fixture.join({ version: 3 });
    expect(await joining).toMatchObject({ generationId: 2 });
    fixture.leave(leader!.memberId);
    expect(await newcomer).toMatchObject({ errorCode: 0 });
  });
});
