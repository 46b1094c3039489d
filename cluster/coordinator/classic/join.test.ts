// test: JoinGroup of the classic protocol, through a coordinator over a partition in memory.
import { afterEach, describe, expect, it } from "vitest";
import { limits } from "../../../base/limits.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import {
  bytesOf,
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

describe("member ids", () => {
  it("a new member gets its id first, from version 4 on", async () => {
    fixture = await GroupFixture.start();
    const first = await fixture.join({ version: 4 });
    expect(first).toMatchObject({ errorCode: ErrorCode.MEMBER_ID_REQUIRED, generationId: -1, members: [] });
    expect(first.memberId).toMatch(/^client-./);
    expect(fixture.state()).toBe("Empty");
    const [member] = await fixture.stable();
    expect(member!.joined).toMatchObject({ errorCode: 0, generationId: 1 });
  });

  it("a new member joins at once in versions 0 to 3", async () => {
    for (const version of [0, 1, 2, 3]) {
      fixture = await GroupFixture.start();
      const joining = fixture.join({ version });
      await fixture.pass(600);
      expect(await joining).toMatchObject({ errorCode: 0, generationId: 1 });
      fixture.stop();
    }
  });

  it("an id that no client joins with expires after the session timeout", async () => {
    fixture = await GroupFixture.start();
    const { memberId } = await fixture.join({ sessionMs: 6_000 });
    await fixture.pass(5_900);
    expect(fixture.shard().classic.find("g")?.pendingMembers.has(memberId)).toBe(true);
    await fixture.pass(200);
    expect(await outcome(() => fixture.join({ memberId, sessionMs: 6_000 }))).toBe("UNKNOWN_MEMBER_ID");
    expect(fixture.state()).toBe("none");
  });

  it("an id that no client joins with causes no rebalance", async () => {
    fixture = await GroupFixture.start();
    const [member] = await fixture.stable(1, { sessionMs: 60_000 });
    const { memberId } = await fixture.join({ sessionMs: 6_000 });
    await fixture.pass(6_200);
    expect(fixture.state()).toBe("Stable");
    expect(fixture.heartbeat(member!)).toBe(ErrorCode.NONE);
    const other = await fixture.join({ sessionMs: 6_000 });
    expect(fixture.leave(other.memberId)).toEqual([ErrorCode.NONE]);
    expect(fixture.state()).toBe("Stable");
    expect(fixture.leave(memberId)).toEqual([ErrorCode.UNKNOWN_MEMBER_ID]);
  });

  it("a rebalance waits for clients that have just got an id", async () => {
    fixture = await GroupFixture.start();
    const [member] = await fixture.stable(1, { sessionMs: 60_000 });
    const { memberId } = await fixture.join({ sessionMs: 6_000 });
    const rejoin = fixture.join({ memberId: member!.memberId, sessionMs: 60_000 });
    expect(await isSettled(rejoin)).toBe(false);
    fixture.leave(memberId);
    expect(await rejoin).toMatchObject({ errorCode: 0, generationId: 2 });
  });

  it("an unknown member id is refused, whether the group exists or not", async () => {
    fixture = await GroupFixture.start();
    expect(await outcome(() => fixture.join({ memberId: "who" }))).toBe("UNKNOWN_MEMBER_ID");
    await fixture.stable();
    expect(await outcome(() => fixture.join({ memberId: "who" }))).toBe("UNKNOWN_MEMBER_ID");
  });
});

describe("waiting for members", () => {
  it("an empty group waits for group.initial.rebalance.delay.ms", async () => {
    fixture = await GroupFixture.start({ initialRebalanceDelayMs: 3_000 });
    const joining = fixture.joinTwice();
    await fixture.pass(2_900);
    expect(await isSettled(joining)).toBe(false);
    await fixture.pass(200);
    expect(await joining).toMatchObject({ generationId: 1 });
  });

  it("each new member extends that wait, up to the rebalance timeout", async () => {
    fixture = await GroupFixture.start({ initialRebalanceDelayMs: 3_000 });
    const joins = [fixture.joinTwice({ rebalanceMs: 7_000 })];
    for (let at = 0; at < 3; at++) {
      await fixture.pass(2_000);
      joins.push(fixture.joinTwice({ rebalanceMs: 7_000 }));
    }
    expect(await isSettled(joins[0]!)).toBe(false);
    await fixture.pass(1_200);
    const replies = await Promise.all(joins);
    expect(replies.map(({ generationId }) => generationId)).toEqual([1, 1, 1, 1]);
    expect(replies.filter(isLeader)).toHaveLength(1);
  });

  it("the first generation starts at once if the delay is 0", async () => {
    fixture = await GroupFixture.start({ initialRebalanceDelayMs: 0 });
    const joining = fixture.joinTwice();
    await fixture.pass(50);
    expect(await joining).toMatchObject({ generationId: 1 });
  });

  it("a later rebalance waits for all members", async () => {
    fixture = await GroupFixture.start();
    const members = await fixture.stable(2);
    const newcomer = fixture.joinTwice();
    await settle();
    const [first, second] = members.map(({ memberId }) => memberId);
    const one = fixture.join({ memberId: first! });
    expect(await isSettled(newcomer)).toBe(false);
    const other = fixture.join({ memberId: second! });
    const replies = await Promise.all([newcomer, one, other]);
    expect(replies.map(({ generationId }) => generationId)).toEqual([2, 2, 2]);
  });

  it("a member that does not join within the longest rebalance timeout is removed", async () => {
    fixture = await GroupFixture.start();
    const slow = { sessionMs: 60_000, rebalanceMs: 20_000 };
    const [laggard] = await fixture.stable(1, slow);
    const newcomer = fixture.joinTwice({ rebalanceMs: 5_000 });
    await fixture.pass(19_800);
    expect(fixture.heartbeat(laggard!)).toBe(ErrorCode.REBALANCE_IN_PROGRESS);
    expect(await isSettled(newcomer)).toBe(false);
    await fixture.pass(400);
    const reply = await newcomer;
    expect(reply.members).toHaveLength(1);
    expect(await outcome(() => fixture.heartbeat(laggard!))).toBe("UNKNOWN_MEMBER_ID");
  });

  it("a new member is removed after five minutes without a reply", async () => {
    fixture = await GroupFixture.start();
    const [member] = await fixture.stable(1, { sessionMs: 1_800_000, rebalanceMs: 1_800_000 });
    const newcomer = fixture.joinTwice();
    await fixture.pass(299_000);
    expect(await isSettled(newcomer)).toBe(false);
    await fixture.pass(1_500);
    expect(await newcomer).toMatchObject({ errorCode: ErrorCode.UNKNOWN_MEMBER_ID });
    expect(fixture.heartbeat(member!)).toBe(ErrorCode.REBALANCE_IN_PROGRESS);
  });
});

describe("a new generation", () => {
  it("only the leader gets the members with their metadata", async () => {
    fixture = await GroupFixture.start();
    const [leader, ...others] = await fixture.stable(3, { protocols: { range: "me" } });
    expect(leader!.joined.members.map(({ metadata }) => textOf(metadata))).toEqual(["me", "me", "me"]);
    for (const { joined } of others) expect(joined).toMatchObject({ leader: leader!.memberId, members: [] });
  });

  it("the generation grows by one each time, also when the group becomes empty", async () => {
    fixture = await GroupFixture.start();
    for (const generation of [1, 3, 5]) {
      const [member] = await fixture.stable();
      expect(member!.generation).toBe(generation);
      fixture.leave(member!.memberId);
      await settle();
      expect(fixture.shard().store.group("g")?.classic?.generation).toBe(generation + 1);
    }
  });

  it("the protocol is the one that most members prefer, of those that all support", async () => {
    fixture = await GroupFixture.start();
    const ask = (...names: string[]) =>
      fixture.joinTwice({ protocols: Object.fromEntries(names.map((name) => [name, name])) });
    const joins = [ask("sticky", "range"), ask("range", "sticky"), ask("other", "range", "sticky")];
    await fixture.pass(1_100);
    const replies = await Promise.all(joins);
    for (const { protocolName } of replies) expect(protocolName).toBe("range");
  });

  it("INCONSISTENT_GROUP_PROTOCOL without a shared protocol, or with another type", async () => {
    fixture = await GroupFixture.start();
    await fixture.stable();
    const inconsistent = "INCONSISTENT_GROUP_PROTOCOL";
    expect(await outcome(() => fixture.join({ protocols: { sticky: "x" } }))).toBe(inconsistent);
    expect(await outcome(() => fixture.join({ protocolType: "connect" }))).toBe(inconsistent);
    expect(await outcome(() => fixture.join({ protocolType: "" }))).toBe(inconsistent);
    expect(await outcome(() => fixture.join({ protocols: {} }))).toBe(inconsistent);
    expect(await outcome(() => fixture.join({ group: "new", protocols: {} }))).toBe(inconsistent);
    expect(await outcome(() => fixture.join({ group: "new", protocolType: "" }))).toBe(inconsistent);
    expect(fixture.state()).toBe("Stable");
  });

  it("a member that joins twice gets the same generation", async () => {
    fixture = await GroupFixture.start();
    const joins = [fixture.joinTwice(), fixture.joinTwice()];
    await fixture.pass(1_100);
    const replies = await Promise.all(joins);
    const again = await Promise.all(replies.map(({ memberId }) => fixture.join({ memberId })));
    expect(again).toEqual(replies);
    expect(fixture.state()).toBe("CompletingRebalance");
  });

  it("a follower of a stable group gets the same reply; the leader starts a rebalance", async () => {
    fixture = await GroupFixture.start();
    const [leader, follower] = await fixture.stable(2);
    expect(await fixture.join({ memberId: follower!.memberId })).toEqual(follower!.joined);
    expect(fixture.state()).toBe("Stable");
    void fixture.join({ memberId: leader!.memberId });
    await settle();
    expect(fixture.state()).toBe("PreparingRebalance");
  });

  it("group.max.size limits new members, and not those that join again", async () => {
    fixture = await GroupFixture.start({ groupSizeMax: 2 });
    const [leader, follower] = await fixture.stable(2);
    expect(await outcome(() => fixture.join())).toBe("GROUP_MAX_SIZE_REACHED");
    expect(await outcome(() => fixture.join({ version: 3 }))).toBe("GROUP_MAX_SIZE_REACHED");
    expect(fixture.state()).toBe("Stable");
    const joins = [leader!, follower!].map(({ memberId }) => fixture.join({ memberId }));
    expect(await joins[1]).toMatchObject({ errorCode: 0 });
  });

  it("a new group is not kept if too many requests wait for rebalances", async () => {
    fixture = await GroupFixture.start();
    const protocols = { range: subscription("t") };
    const groupSize = 100;
    for (let count = 0; count < limits.groupRequestsWaitingMax; count++)
      void fixture.join({ group: `g${Math.floor(count / groupSize)}`, version: 3, protocols });
    expect(await outcome(() => fixture.join({ group: "new", version: 3 }))).toBe("COORDINATOR_NOT_AVAILABLE");
    expect(fixture.state("new")).toBe("none");
    expect(fixture.state("g0")).toBe("PreparingRebalance");
  });
});

describe("versions of JoinGroup", () => {
  it("the protocol name of an error is null from version 7 on, and empty before", async () => {
    fixture = await GroupFixture.start();
    for (const version of [4, 5, 6]) expect((await fixture.join({ version })).protocolName).toBe("");
    for (const version of [7, 8, 9]) expect((await fixture.join({ version })).protocolName).toBe(null);
  });

  it("a waiting request gets its error in its own version", async () => {
    fixture = await GroupFixture.start();
    const old = fixture.join({ version: 1 });
    const young = fixture.joinTwice({ version: 9 });
    await settle();
    fixture.resign();
    await settle();
    const code = ErrorCode.NOT_COORDINATOR;
    expect(await old).toMatchObject({ errorCode: code, protocolName: "" });
    expect(await young).toMatchObject({ errorCode: code, protocolName: null });
  });

  it("the metadata of a member outlives the coordinator", async () => {
    fixture = await GroupFixture.start();
    await fixture.stable(1, { protocols: { range: bytesOf("mine") } });
    await fixture.failOver();
    const group = fixture.shard().classic.find("g")!;
    const [member] = group.members.values();
    expect(textOf(member!.metadataFor("range"))).toBe("mine");
  });
});
