// test: groups that change their protocol, and groups with members of both protocols.
import { describe, expect, it } from "vitest";
import {
  classicGroupOf,
  owning,
  type PartitionsByName,
  partitionsIn,
  refusal,
  subscriptionOf,
  TestGroup,
  testSettings,
} from "../../../test/support/coordinator/consumer-group.ts";
import { decideClassicLeave } from "./classic-members.ts";
import { consumerGroupStateOf } from "./describe.ts";

const rebalanceInProgress = 27;
const protocolsFor = (topics: string[], owned: PartitionsByName, name = "range") => [
  { name, metadata: subscriptionOf(topics, owned) },
];

describe("an upgrade from the classic protocol", () => {
  it("keeps the members with their assignments, and makes them join again", () => {
    const group = TestGroup.fromClassic(classicGroupOf({ a: { t: [0, 1] }, b: { t: [2, 3] } }));
    expect(group.join("m1")).toMatchObject({ memberEpoch: 8, assignment: { topicPartitions: [] } });
    expect(group.conversion).toEqual({ to: "consumer" });
    expect(group.state!.classic).toBe(null);
    expect(group.consumer.members.get("a")).toMatchObject({
      memberEpoch: 7,
      rebalanceTimeoutMs: 20_000,
      clientId: "old",
      subscribedTopicNames: ["t"],
      classic: { sessionTimeoutMs: 10_000, protocols: [{ name: "range" }] },
    });
    expect(group.timers).toEqual(
      expect.arrayContaining([
        { kind: "session", memberId: "a", afterMs: 10_000 },
        { kind: "session", memberId: "b", afterMs: 10_000 },
        { kind: "session", memberId: "m1", afterMs: 45_000 },
      ]),
    );

    // b has to revoke a partition: it joins, learns what it keeps, revokes the rest, and joins again.
    expect(group.classicHeartbeat("b", 7)).toBe(rebalanceInProgress);
    expect(group.timers).toContainEqual({ kind: "join", memberId: "b", afterMs: 20_000 });
    const first = group.classicJoin({ memberId: "b", protocols: protocolsFor(["t"], { t: [2, 3] }) });
    const target = Object.fromEntries(group.consumer.target.get("b")!)["id-t"]!;
    expect(target).toHaveLength(1);
    expect(first.generationId).toBe(7);
    expect(partitionsIn(group.classicSync("b", 7).assignment)).toEqual({ t: target });
    expect(group.classicHeartbeat("b", 7)).toBe(rebalanceInProgress);
    expect(
      group.classicJoin({ memberId: "b", protocols: protocolsFor(["t"], { t: target as number[] }) }),
    ).toMatchObject({
      generationId: 8,
      leader: "",
      protocolName: "range",
      members: [],
    });
    expect(partitionsIn(group.classicSync("b", 8).assignment)).toEqual({ t: target });
    expect(group.timers).toContainEqual({ kind: "cancelSync", memberId: "b" });

    const mine = Object.fromEntries(group.consumer.target.get("a")!)["id-t"]!;
    group.classicJoin({ memberId: "a", protocols: protocolsFor(["t"], { t: mine as number[] }) });
    expect(group.classicHeartbeat("a", 8)).toBe(0);
    group.heartbeat({ memberId: "m1", memberEpoch: 8 });
    expect(consumerGroupStateOf(group.consumer)).toBe("Stable");
    expect(group.assigned("m1").t).toHaveLength(1);
  });

  it("keeps the assignment of a static member that changes its protocol", () => {
    const value = classicGroupOf({ a: { t: [0, 1] }, b: { t: [2, 3] } });
    const [a, b] = value.members;
    const group = TestGroup.fromClassic({ ...value, members: [{ ...a!, groupInstanceId: "i" }, b!] });
    const joined = group.join("s", ["t"], { instanceId: "i" });
    expect(joined.assignment?.topicPartitions).toEqual(owning({ t: [0, 1] }));
    expect([...group.consumer.members.keys()].sort()).toEqual(["b", "s"]);
    expect(group.timers).toContainEqual({ kind: "cancelAll", memberId: "a" });
  });

  it("keeps the offsets of an empty group", () => {
    const group = TestGroup.fromClassic(classicGroupOf({}, { protocol: null }));
    group.replay([
      {
        kind: "offset",
        groupId: "orders",
        topic: "t",
        partition: 0,
        value: { offset: 5, leaderEpoch: -1, metadata: "", committedAtMs: 1, expiresAtMs: -1, topicId: null },
      },
    ]);
    expect(group.join("m1").memberEpoch).toBe(1);
    expect(group.state!.classic).toBe(null);
    expect(group.state!.offsets.get("t")?.get(0)?.offset).toBe(5);
  });

  it.each([
    [
      "the settings forbid it",
      {},
      { settings: { ...testSettings, consumerMigrationPolicy: "downgrade" as const } },
    ],
    ["it is too large", {}, { settings: { ...testSettings, consumerGroupSizeMax: 0 } }],
    ["its members are no consumers", { protocolType: "connect" }, {}],
    ["it has no protocol yet", { protocol: null }, {}],
    ["its first rebalance is not over", { members: [] }, { classicProtocols: new Map([["a", []]]) }],
  ])("is refused if %s", (_, change, context) => {
    const group = TestGroup.fromClassic(classicGroupOf({ a: { t: [0] } }, change));
    const before = group.state;
    expect(refusal(() => group.join("m1", ["t"], {}, context))).toBe("GROUP_ID_NOT_FOUND");
    expect(group.state).toBe(before);
  });

  it("is refused if a subscription has an unknown format", () => {
    const value = classicGroupOf({ a: { t: [0] } });
    const members = value.members.map((one) => ({ ...one, subscription: Uint8Array.of(0, 0, 9) }));
    const group = TestGroup.fromClassic({ ...value, members });
    expect(refusal(() => group.join("m1"))).toBe("GROUP_ID_NOT_FOUND");
    expect(refusal(() => group.heartbeat({ memberEpoch: 3 }))).toBe("GROUP_ID_NOT_FOUND");
  });

  it("leaves a partition that two members have with the first", () => {
    const group = TestGroup.fromClassic(classicGroupOf({ a: { t: [0, 1] }, b: { t: [1, 2, 3] } }));
    group.join("m1");
    expect(group.consumer.members.get("b")!.assigned.get("id-t")).not.toContain(1);
  });

  it("uses all protocols of the members if it knows them", () => {
    const group = TestGroup.fromClassic(classicGroupOf({ a: { t: [0] } }));
    const protocols = ["range", "sticky"].map((name) => ({ name, metadata: subscriptionOf(["t"]) }));
    group.join("m1", ["t"], {}, { classicProtocols: new Map([["a", protocols]]) });
    expect(group.classicJoin({ memberId: "c", protocols: protocolsFor(["t"], {}, "sticky") }).errorCode).toBe(
      0,
    );
  });
});

describe("classic members of a consumer group", () => {
  function mixed(): TestGroup {
    const group = new TestGroup({ t: 4, u: 2 });
    group.join("m1");
    return group;
  }

  it("get their ids first, from version 4 on", () => {
    const group = mixed();
    const first = group.classicJoin({});
    expect(first).toMatchObject({ errorCode: 79, generationId: -1, protocolType: null, protocolName: null });
    expect(group.records).toEqual([]);
    expect(group.classicJoin({ memberId: first.memberId })).toMatchObject({
      errorCode: 0,
      memberId: first.memberId,
    });
    expect(group.classicJoin({}, 3)).toMatchObject({
      errorCode: 0,
      memberId: expect.stringMatching(/^new-/),
    });
  });

  it("get free partitions, and later those that others revoke", () => {
    const group = mixed();
    const joined = group.classicJoin({ memberId: "c" });
    expect(joined.generationId).toBe(2);
    expect(group.timers).toEqual([
      { kind: "cancelJoin", memberId: "c" },
      { kind: "session", memberId: "c", afterMs: 10_000 },
      { kind: "sync", memberId: "c", afterMs: 20_000 },
    ]);
    expect(partitionsIn(group.classicSync("c", 2).assignment)).toEqual({});
    expect(group.classicHeartbeat("c", 2)).toBe(0);
    group.heartbeat({ memberEpoch: 1, topicPartitions: owning({ t: [0, 1, 2, 3] }) });
    expect(group.classicHeartbeat("c", 2)).toBe(0);
    group.heartbeat({ memberEpoch: 1, topicPartitions: owning({ t: [0, 1] }) });
    expect(group.classicHeartbeat("c", 2)).toBe(rebalanceInProgress);
    expect(group.classicJoin({ memberId: "c" }).generationId).toBe(2);
    expect(partitionsIn(group.classicSync("c", 2).assignment)).toEqual({ t: [2, 3] });
    expect(group.classicHeartbeat("c", 2)).toBe(0);
  });

  it("have to join again if there is a newer epoch at their sync", () => {
    const group = mixed();
    const { generationId } = group.classicJoin({ memberId: "c" });
    group.join("m2");
    expect(group.classicSync("c", generationId)).toMatchObject({ errorCode: rebalanceInProgress });
    expect(group.timers).toEqual([{ kind: "join", memberId: "c", afterMs: 20_000 }]);
  });

  it.each([
    ["another type", { protocolType: "connect" }, "INCONSISTENT_GROUP_PROTOCOL"],
    ["no protocol", { protocols: [] }, "INCONSISTENT_GROUP_PROTOCOL"],
    ["no shared protocol", { protocols: protocolsFor(["t"], {}, "other") }, "INCONSISTENT_GROUP_PROTOCOL"],
    [
      "bytes of something else",
      { protocols: [{ name: "range", metadata: new Uint8Array(1) }] },
      "INCONSISTENT_GROUP_PROTOCOL",
    ],
    [
      "a subscription no record can hold",
      { protocols: [{ name: "range", metadata: new Uint8Array(2e6) }] },
      "INVALID_REQUEST",
    ],
    ["too short a session", { sessionTimeoutMs: 1 }, "INVALID_SESSION_TIMEOUT"],
    ["an unknown instance id, and a member id", { groupInstanceId: "i", memberId: "z" }, "UNKNOWN_MEMBER_ID"],
  ])("cannot join with %s", (_, change, expected) => {
    const group = mixed();
    group.classicJoin({ memberId: "c" });
    expect(refusal(() => group.classicJoin({ memberId: "d", ...change }))).toBe(expected);
  });

  it("have to send their generation and their protocol", () => {
    const group = mixed();
    const { generationId } = group.classicJoin({ memberId: "c" });
    expect(refusal(() => group.classicSync("c", generationId + 1))).toBe("ILLEGAL_GENERATION");
    expect(refusal(() => group.classicHeartbeat("c", generationId - 1))).toBe("ILLEGAL_GENERATION");
    expect(refusal(() => group.classicHeartbeat("nobody", 1))).toBe("UNKNOWN_MEMBER_ID");
    expect(refusal(() => group.classicHeartbeat("m1", 1))).toBe("UNKNOWN_MEMBER_ID");
    const other = { protocolName: "other" };
    expect(refusal(() => group.classicSync("c", generationId, other))).toBe("INCONSISTENT_GROUP_PROTOCOL");
    const type = { protocolType: "connect" };
    expect(refusal(() => group.classicSync("c", generationId, type))).toBe("INCONSISTENT_GROUP_PROTOCOL");
  });

  it("keep copies of the metadata, not views into the request", () => {
    const group = mixed();
    const protocols = protocolsFor(["t"], {});
    group.classicJoin({ memberId: "c", protocols });
    protocols[0]!.metadata.fill(0xff);
    group.classicJoin({ memberId: "c" });
    expect(group.records).toEqual([]);
  });

  it("leave with an error code each; administrators remove any member by its instance id", () => {
    const group = mixed();
    group.join("m2", ["t"], { instanceId: "i2" });
    group.classicJoin({ memberId: "c" });
    const reply = group.classicLeave([
      { memberId: "c", groupInstanceId: null },
      { memberId: "nobody", groupInstanceId: null },
      { memberId: "", groupInstanceId: "i2" },
      { memberId: "wrong", groupInstanceId: "i2" },
      { memberId: "", groupInstanceId: "i3" },
    ]);
    expect(reply.members.map((one) => one.errorCode)).toEqual([0, 25, 0, 82, 25]);
    expect([...group.consumer.members.keys()]).toEqual(["m1"]);
    expect(group.timers).toEqual([
      { kind: "cancelAll", memberId: "c" },
      { kind: "cancelAll", memberId: "m2" },
    ]);
    const nobody = decideClassicLeave(
      group.consumerGroup,
      { groupId: "orders", memberId: "nobody", members: [] },
      group.context(),
    );
    expect(nobody).toMatchObject({ records: [], reply: { errorCode: 25, members: [] } });
  });

  it("may be static, and may come back with the consumer protocol", () => {
    const group = mixed();
    const { memberId } = group.classicJoin({ groupInstanceId: "i" });
    const again = group.classicJoin({ groupInstanceId: "i" });
    expect(again.memberId).not.toBe(memberId);
    expect(group.consumer.epoch).toBe(2);
    expect(refusal(() => group.classicJoin({ groupInstanceId: "i", memberId }))).toBe("FENCED_INSTANCE_ID");
    group.join("s2", ["t"], { instanceId: "i" });
    expect([...group.consumer.members.keys()].sort()).toEqual(["m1", "s2"]);
    expect(group.consumer.epoch).toBe(2);
  });
});

describe("a downgrade to the classic protocol", () => {
  function mixed(): TestGroup {
    const group = new TestGroup({ t: 4 });
    group.join("m1", ["t"], { instanceId: "i1" });
    group.classicJoin({ memberId: "c" });
    group.heartbeat({ instanceId: "i1", memberEpoch: 1, topicPartitions: owning({ t: [0, 1] }) });
    group.classicJoin({ memberId: "c" });
    return group;
  }

  it.each([
    ["leaves", (group: TestGroup) => group.classicLeave([{ memberId: "m1", groupInstanceId: null }])],
    ["times out", (group: TestGroup) => group.expire({ memberId: "m1", timer: "session" })],
  ])("happens when the last member of the consumer protocol %s", (_, end) => {
    const group = mixed();
    end(group);
    expect(group.state).toMatchObject({
      consumer: null,
      classic: {
        protocolType: "consumer",
        generation: 2,
        protocol: "range",
        leader: "c",
        stateSinceMs: 1_000_000,
        members: [{ memberId: "c", sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 20_000 }],
      },
    });
    const [member] = group.state!.classic!.members;
    expect(partitionsIn(member!.assignment)).toEqual({ t: [2, 3] });
    expect(group.conversion).toMatchObject({
      to: "classic",
      needsRebalance: true,
      image: group.state!.classic,
    });
    const protocols = group.conversion?.to === "classic" ? group.conversion.protocols : new Map();
    expect(protocols.get("c")).toMatchObject([{ name: "range" }]);
    expect(group.timers).toEqual([
      { kind: "cancelAll", memberId: "m1" },
      { kind: "cancelAll", memberId: "c" },
    ]);
  });

  it("happens without a rebalance when a static member comes back with the classic protocol", () => {
    const group = mixed();
    const joined = group.classicJoin({ groupInstanceId: "i1" });
    expect(group.conversion).toMatchObject({ to: "classic", needsRebalance: false });
    expect(joined.generationId).toBe(group.state!.classic!.generation);
    const assigned = group.state!.classic!.members.map((one) => [one.memberId, partitionsIn(one.assignment)]);
    expect(Object.fromEntries(assigned)).toEqual({ c: { t: [2, 3] }, [joined.memberId]: { t: [0, 1] } });
  });

  it.each([
    ["the settings forbid it", { consumerMigrationPolicy: "upgrade" as const }],
    ["it is too large", { groupSizeMax: 0 }],
  ])("does not happen if %s", (_, change) => {
    const group = mixed();
    group.settings = { ...testSettings, ...change };
    group.expire({ memberId: "m1", timer: "session" });
    expect([...group.consumer.members.keys()]).toEqual(["c"]);
    expect(group.classicHeartbeat("c", 2)).toBe(rebalanceInProgress);
  });

  it("does not happen if no member is left", () => {
    const group = new TestGroup({ t: 4 });
    group.join("m1");
    group.expire({ memberId: "m1", timer: "session" });
    expect(group.consumer.members.size).toBe(0);
    expect(group.conversion).toBe(null);
  });
});
