// test: static members of a classic group, through a coordinator over a partition in memory.
import { afterEach, describe, expect, it } from "vitest";
import { ErrorCode } from "../../../proto/errors.ts";
import { encodeSubscription } from "../../../proto/kafka/consumer-protocol.ts";
import { subscriptionOf } from "../../../test/support/coordinator/consumer-group.ts";
import {
  GroupStage,
  isLeader,
  isSettled,
  outcome,
  settle,
  subscription,
  textOf,
} from "../../../test/support/coordinator/group-fixture.ts";

let stage: GroupStage;
afterEach(() => stage.stop());

describe("static members", () => {
  it("an instance that restarts gets a new member id, without a rebalance", async () => {
    stage = await GroupStage.start();
    const [member] = await stage.stable(1, { instance: "i" });
    const back = await stage.join({ instance: "i" });
    expect(back).toMatchObject({ errorCode: 0, generationId: 1, skipAssignment: true });
    expect(back.memberId).not.toBe(member!.memberId);
    expect(isLeader(back)).toBe(true);
    expect(back.members.map(({ memberId }) => memberId)).toEqual([back.memberId]);
    expect(stage.state()).toBe("Stable");
    const again = await stage.sync({ memberId: back.memberId, generation: 1 }, {}, { instance: "i" });
    expect(textOf(again.assignment)).toBe(`for ${member!.memberId}`);
  });

  it("the new member id is in the log before the reply", async () => {
    stage = await GroupStage.start();
    await stage.stable(1, { instance: "i" });
    stage.partition.commitsAtOnce = false;
    const back = stage.join({ instance: "i" });
    expect(await isSettled(back)).toBe(false);
    stage.partition.commit();
    const { memberId } = await back;
    await stage.failOver();
    expect(stage.heartbeat({ memberId, generation: 1 }, { instance: "i" })).toBe(ErrorCode.NONE);
  });

  it("before version 9 a restarted leader gets its old member id as the leader", async () => {
    stage = await GroupStage.start();
    const [member] = await stage.stable(1, { instance: "i" });
    const back = await stage.join({ instance: "i", version: 5 });
    expect(back).toMatchObject({ errorCode: 0, skipAssignment: false, members: [] });
    expect(back.leader).toBe(member!.memberId);
  });

  it("the old member id is fenced, in every request", async () => {
    stage = await GroupStage.start();
    const [old] = await stage.stable(1, { instance: "i" });
    await stage.join({ instance: "i" });
    const { memberId, generation } = old!;
    const fenced = "FENCED_INSTANCE_ID";
    expect(await outcome(() => stage.heartbeat(old!, { instance: "i" }))).toBe(fenced);
    expect(await outcome(() => stage.sync(old!, {}, { instance: "i" }))).toBe(fenced);
    expect(await outcome(() => stage.join({ memberId, instance: "i" }))).toBe(fenced);
    expect(await outcome(() => stage.commit({ memberId, generation, instance: "i" }, 5))).toBe(fenced);
    expect(stage.leave(memberId, { instance: "i" })).toEqual([ErrorCode.FENCED_INSTANCE_ID]);
    expect(stage.state()).toBe("Stable");
  });

  it("a waiting join is fenced when the instance joins again", async () => {
    stage = await GroupStage.start();
    const first = stage.join({ instance: "i" });
    const second = stage.join({ instance: "i" });
    expect(await first).toMatchObject({ errorCode: ErrorCode.FENCED_INSTANCE_ID });
    await stage.pass(600);
    expect(await second).toMatchObject({ errorCode: 0, generationId: 1 });
    expect(stage.shard().classic.find("g")?.members.size).toBe(1);
  });

  it("other owned partitions are no change of the subscription", async () => {
    stage = await GroupStage.start();
    const had = subscriptionOf(["t", "u"], { t: [0, 1] });
    await stage.stable(1, { instance: "i", protocols: { range: had } });
    const back = await stage.join({
      instance: "i",
      protocols: { range: encodeSubscription({ topics: ["u", "t"] }, 3) },
    });
    expect(back).toMatchObject({ errorCode: 0, generationId: 1, skipAssignment: true });
    expect(stage.state()).toBe("Stable");
  });

  it("a changed subscription causes a rebalance", async () => {
    stage = await GroupStage.start();
    await stage.stable(1, { instance: "i" });
    const back = await stage.join({ instance: "i", protocols: { range: subscription("t", "u") } });
    expect(back).toMatchObject({ errorCode: 0, generationId: 2 });
    expect(stage.state()).toBe("CompletingRebalance");
  });

  it("a member id from a generation that the log lacks has to join again", async () => {
    stage = await GroupStage.start();
    await stage.stable(1, { instance: "i" });
    const { memberId } = await stage.join({ instance: "i", protocols: { range: subscription("t", "u") } });
    const newer = { memberId, generation: 2 };
    await stage.failOver();
    const unknown = "UNKNOWN_MEMBER_ID";
    expect(await outcome(() => stage.heartbeat(newer, { instance: "i" }))).toBe(unknown);
    expect(await outcome(() => stage.sync(newer, {}, { instance: "i" }))).toBe(unknown);
    expect(await outcome(() => stage.join({ memberId, instance: "i" }))).toBe(unknown);
    expect(await outcome(() => stage.commit({ ...newer, instance: "i" }, 5))).toBe(unknown);
    expect(stage.leave(memberId, { instance: "i" })).toEqual([ErrorCode.FENCED_INSTANCE_ID]);
    expect(await stage.join({ instance: "i" })).toMatchObject({ errorCode: 0 });
    expect(stage.shard().classic.find("g")?.members.size).toBe(1);
  });

  it("a new coordinator fences the older member id", async () => {
    stage = await GroupStage.start();
    const [old] = await stage.stable(1, { instance: "i" });
    const { memberId } = await stage.join({ instance: "i" });
    await stage.failOver();
    expect(await outcome(() => stage.heartbeat(old!, { instance: "i" }))).toBe("FENCED_INSTANCE_ID");
    expect(stage.heartbeat({ memberId, generation: 1 }, { instance: "i" })).toBe(ErrorCode.NONE);
    const claims = { memberId: "i-other", generation: 2 };
    expect(await outcome(() => stage.heartbeat(claims, { instance: "i" }))).toBe("FENCED_INSTANCE_ID");
    expect(await outcome(() => stage.join({ memberId: "i-other", instance: "i" }))).toBe(
      "FENCED_INSTANCE_ID",
    );
  });

  it("an instance that restarts before the assignment causes a rebalance", async () => {
    stage = await GroupStage.start();
    const joining = stage.join({ instance: "i" });
    await stage.pass(600);
    await joining;
    expect(stage.state()).toBe("CompletingRebalance");
    expect(await stage.join({ instance: "i" })).toMatchObject({ errorCode: 0, generationId: 2 });
  });

  it("a closed instance stays a member until its session times out", async () => {
    stage = await GroupStage.start();
    await stage.stable(1, { instance: "i", sessionMs: 6_000 });
    await stage.pass(5_900);
    expect(stage.state()).toBe("Stable");
    await stage.pass(200);
    expect(stage.state()).toBe("Empty");
    expect(stage.shard().store.group("g")?.classic).toMatchObject({ members: [], generation: 2 });
  });

  it("an administrator removes an instance by its instance id alone", async () => {
    stage = await GroupStage.start();
    await stage.stable(1, { instance: "i" });
    expect(stage.leave("", { instance: "nobody" })).toEqual([ErrorCode.UNKNOWN_MEMBER_ID]);
    expect(stage.leave("", { instance: "i" })).toEqual([ErrorCode.NONE]);
    await settle();
    expect(stage.shard().store.group("g")?.classic).toMatchObject({ members: [] });
  });

  it("a rebalance does not wait for an absent instance, and keeps it as a member", async () => {
    stage = await GroupStage.start();
    const there = { sessionMs: 1_000_000, rebalanceMs: 10_000 };
    const [gone] = await stage.stable(1, { ...there, instance: "i" });
    const newcomer = stage.joinTwice(there);
    await stage.pass(9_800);
    expect(await isSettled(newcomer)).toBe(false);
    await stage.pass(400);
    const reply = await newcomer;
    expect(reply).toMatchObject({ errorCode: 0, generationId: 2 });
    expect(isLeader(reply)).toBe(true);
    expect(reply.members.map(({ memberId }) => memberId)).toContain(gone!.memberId);
  });
});
