// test: static members of a classic group, through a coordinator over a partition in memory.
import { afterEach, describe, expect, it } from "vitest";
import { ErrorCode } from "../../../proto/errors.ts";
import { encodeSubscription } from "../../../proto/kafka/consumer-protocol.ts";
import { subscriptionOf } from "../../../test/support/coordinator/consumer-group.ts";
import {
  GroupFixture,
  isLeader,
  isSettled,
  outcome,
  settle,
  subscription,
  textOf,
} from "../../../test/support/coordinator/group-fixture.ts";

let fixture: GroupFixture;
afterEach(() => fixture.stop());

describe("static members", () => {
  it("an instance that restarts gets a new member id, without a rebalance", async () => {
    fixture = await GroupFixture.start();
    const [member] = await fixture.stable(1, { instance: "i" });
    const back = await fixture.join({ instance: "i" });
    expect(back).toMatchObject({ errorCode: 0, generationId: 1, skipAssignment: true });
    expect(back.memberId).not.toBe(member!.memberId);
    expect(isLeader(back)).toBe(true);
    expect(back.members.map(({ memberId }) => memberId)).toEqual([back.memberId]);
    expect(fixture.state()).toBe("Stable");
    const again = await fixture.sync({ memberId: back.memberId, generation: 1 }, {}, { instance: "i" });
    expect(textOf(again.assignment)).toBe(`for ${member!.memberId}`);
  });

  it("the new member id is in the log before the reply", async () => {
    fixture = await GroupFixture.start();
    await fixture.stable(1, { instance: "i" });
    fixture.partition.commitsAtOnce = false;
    const back = fixture.join({ instance: "i" });
    expect(await isSettled(back)).toBe(false);
    fixture.partition.commit();
    const { memberId } = await back;
    await fixture.failOver();
    expect(fixture.heartbeat({ memberId, generation: 1 }, { instance: "i" })).toBe(ErrorCode.NONE);
  });

  it("before version 9 a restarted leader gets its old member id as the leader", async () => {
    fixture = await GroupFixture.start();
    const [member] = await fixture.stable(1, { instance: "i" });
    const back = await fixture.join({ instance: "i", version: 5 });
    expect(back).toMatchObject({ errorCode: 0, skipAssignment: false, members: [] });
    expect(back.leader).toBe(member!.memberId);
  });

  it("the old member id is fenced, in every request", async () => {
    fixture = await GroupFixture.start();
    const [old] = await fixture.stable(1, { instance: "i" });
    await fixture.join({ instance: "i" });
    const { memberId, generation } = old!;
    const fenced = "FENCED_INSTANCE_ID";
    expect(await outcome(() => fixture.heartbeat(old!, { instance: "i" }))).toBe(fenced);
    expect(await outcome(() => fixture.sync(old!, {}, { instance: "i" }))).toBe(fenced);
    expect(await outcome(() => fixture.join({ memberId, instance: "i" }))).toBe(fenced);
    expect(await outcome(() => fixture.commit({ memberId, generation, instance: "i" }, 5))).toBe(fenced);
    expect(fixture.leave(memberId, { instance: "i" })).toEqual([ErrorCode.FENCED_INSTANCE_ID]);
    expect(fixture.state()).toBe("Stable");
  });

  it("a waiting join is fenced when the instance joins again", async () => {
    fixture = await GroupFixture.start();
    const first = fixture.join({ instance: "i" });
    const second = fixture.join({ instance: "i" });
    expect(await first).toMatchObject({ errorCode: ErrorCode.FENCED_INSTANCE_ID });
    await fixture.pass(600);
    expect(await second).toMatchObject({ errorCode: 0, generationId: 1 });
    expect(fixture.shard().classic.find("g")?.members.size).toBe(1);
  });

  it("other owned partitions are no change of the subscription", async () => {
    fixture = await GroupFixture.start();
    const had = subscriptionOf(["t", "u"], { t: [0, 1] });
    await fixture.stable(1, { instance: "i", protocols: { range: had } });
    const back = await fixture.join({
      instance: "i",
      protocols: { range: encodeSubscription({ topics: ["u", "t"] }, 3) },
    });
    expect(back).toMatchObject({ errorCode: 0, generationId: 1, skipAssignment: true });
    expect(fixture.state()).toBe("Stable");
  });

  it("a changed subscription causes a rebalance", async () => {
    fixture = await GroupFixture.start();
    await fixture.stable(1, { instance: "i" });
    const back = await fixture.join({ instance: "i", protocols: { range: subscription("t", "u") } });
    expect(back).toMatchObject({ errorCode: 0, generationId: 2 });
    expect(fixture.state()).toBe("CompletingRebalance");
  });

  it("a member id from a generation that the log lacks has to join again", async () => {
    fixture = await GroupFixture.start();
    await fixture.stable(1, { instance: "i" });
    const { memberId } = await fixture.join({ instance: "i", protocols: { range: subscription("t", "u") } });
    const newer = { memberId, generation: 2 };
    await fixture.failOver();
    const unknown = "UNKNOWN_MEMBER_ID";
    expect(await outcome(() => fixture.heartbeat(newer, { instance: "i" }))).toBe(unknown);
    expect(await outcome(() => fixture.sync(newer, {}, { instance: "i" }))).toBe(unknown);
    expect(await outcome(() => fixture.join({ memberId, instance: "i" }))).toBe(unknown);
    expect(await outcome(() => fixture.commit({ ...newer, instance: "i" }, 5))).toBe(unknown);
    expect(fixture.leave(memberId, { instance: "i" })).toEqual([ErrorCode.FENCED_INSTANCE_ID]);
    expect(await fixture.join({ instance: "i" })).toMatchObject({ errorCode: 0 });
    expect(fixture.shard().classic.find("g")?.members.size).toBe(1);
  });

  it("a new coordinator fences the older member id", async () => {
    fixture = await GroupFixture.start();
    const [old] = await fixture.stable(1, { instance: "i" });
    const { memberId } = await fixture.join({ instance: "i" });
    await fixture.failOver();
    expect(await outcome(() => fixture.heartbeat(old!, { instance: "i" }))).toBe("FENCED_INSTANCE_ID");
    expect(fixture.heartbeat({ memberId, generation: 1 }, { instance: "i" })).toBe(ErrorCode.NONE);
    const claims = { memberId: "i-other", generation: 2 };
    expect(await outcome(() => fixture.heartbeat(claims, { instance: "i" }))).toBe("FENCED_INSTANCE_ID");
    expect(await outcome(() => fixture.join({ memberId: "i-other", instance: "i" }))).toBe(
      "FENCED_INSTANCE_ID",
    );
  });

  it("an instance that restarts before the assignment causes a rebalance", async () => {
    fixture = await GroupFixture.start();
    const joining = fixture.join({ instance: "i" });
    await fixture.pass(600);
    await joining;
    expect(fixture.state()).toBe("CompletingRebalance");
    expect(await fixture.join({ instance: "i" })).toMatchObject({ errorCode: 0, generationId: 2 });
  });

  it("a closed instance stays a member until its session times out", async () => {
    fixture = await GroupFixture.start();
    await fixture.stable(1, { instance: "i", sessionMs: 6_000 });
    await fixture.pass(5_900);
    expect(fixture.state()).toBe("Stable");
    await fixture.pass(200);
    expect(fixture.state()).toBe("Empty");
    expect(fixture.shard().store.group("g")?.classic).toMatchObject({ members: [], generation: 2 });
  });

  it("an administrator removes an instance by its instance id alone", async () => {
    fixture = await GroupFixture.start();
    await fixture.stable(1, { instance: "i" });
    expect(fixture.leave("", { instance: "nobody" })).toEqual([ErrorCode.UNKNOWN_MEMBER_ID]);
    expect(fixture.leave("", { instance: "i" })).toEqual([ErrorCode.NONE]);
    await settle();
    expect(fixture.shard().store.group("g")?.classic).toMatchObject({ members: [] });
  });

  it("a rebalance does not wait for an absent instance, and keeps it as a member", async () => {
    fixture = await GroupFixture.start();
    const there = { sessionMs: 1_000_000, rebalanceMs: 10_000 };
    const [gone] = await fixture.stable(1, { ...there, instance: "i" });
    const newcomer = fixture.joinTwice(there);
    await fixture.pass(9_800);
    expect(await isSettled(newcomer)).toBe(false);
    await fixture.pass(400);
    const reply = await newcomer;
    expect(reply).toMatchObject({ errorCode: 0, generationId: 2 });
    expect(isLeader(reply)).toBe(true);
    expect(reply.members.map(({ memberId }) => memberId)).toContain(gone!.memberId);
  });
});
