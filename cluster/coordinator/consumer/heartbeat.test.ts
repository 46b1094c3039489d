// test: the rules of ConsumerGroupHeartbeat: joining, revocation, epochs, subscriptions, invalid requests.
import { describe, expect, it } from "vitest";
import {
  heartbeatOf,
  joinOf,
  owning,
  refusal,
  TestGroup,
  testSettings,
} from "../../../test/support/coordinator/consumer-group.ts";
import { memberState } from "../state/group-image.ts";
import { decideHeartbeat } from "./heartbeat.ts";

describe("joining", () => {
  it("gives all partitions to the first member, and writes a record for each change", () => {
    const group = new TestGroup({ t: 3 });
    const reply = group.join("m1");
    expect(reply).toEqual({
      throttleTimeMs: 0,
      errorCode: 0,
      errorMessage: null,
      memberId: "m1",
      memberEpoch: 1,
      heartbeatIntervalMs: 5_000,
      assignment: { topicPartitions: owning({ t: [0, 1, 2] }) },
    });
    expect(group.records.map(({ kind }) => kind)).toEqual([
      "member",
      "subscribedTopics",
      "groupEpoch",
      "targetAssignment",
      "targetEpoch",
      "currentAssignment",
    ]);
    expect(group.timers).toContainEqual({ kind: "session", memberId: "m1", afterMs: 45_000 });
    expect(group.consumer.members.get("m1")).toMatchObject({ previousMemberEpoch: 0, clientId: "client" });
  });

  it("creates the id of a member in version 0 only", () => {
    const group = new TestGroup({ t: 1 });
    expect(refusal(() => group.join(""))).toBe("INVALID_REQUEST");
    group.apiVersion = 0;
    expect(group.join("").memberId).toMatch(/^new-/);
  });

  it("answers a repeated join in the same way, and writes nothing", () => {
    const group = new TestGroup({ t: 3 });
    const first = group.join("m1");
    expect(group.join("m1")).toEqual(first);
    expect(group.records).toEqual([]);
  });

  it("accepts a member that joins again without partitions, whatever its epoch", () => {
    const group = new TestGroup({ t: 4 });
    group.join("m1");
    group.join("m2");
    // m1 has to revoke two partitions, loses its connection and starts without any.
    group.heartbeat({ memberEpoch: 1, topicPartitions: owning({ t: [0, 1, 2, 3] }) });
    const again = group.join("m1");
    expect(again).toMatchObject({ memberEpoch: 2, assignment: { topicPartitions: owning({ t: [0, 1] }) } });
    expect(group.heartbeat({ memberId: "m2", memberEpoch: 2 }).assignment?.topicPartitions).toEqual(
      owning({ t: [2, 3] }),
    );
  });

  it("group.consumer.max.size limits new members, and not those that join again", () => {
    const group = new TestGroup({ t: 1 });
    group.settings = { ...testSettings, consumerGroupSizeMax: 2 };
    group.join("m1");
    group.join("m2", ["t"], { instanceId: "i2" });
    expect(refusal(() => group.join("m3"))).toBe("GROUP_MAX_SIZE_REACHED");
    group.join("m1");
    group.heartbeat({ memberId: "m2", instanceId: "i2", memberEpoch: -2 });
    group.join("m4", ["t"], { instanceId: "i2" });
    expect([...group.consumer.members.keys()]).toEqual(["m1", "m4"]);
  });

  it("accepts a member without topics", () => {
    const group = new TestGroup({ t: 1 });
    expect(group.join("m1", [])).toMatchObject({ memberEpoch: 1, assignment: { topicPartitions: [] } });
    expect(group.join("m2", ["nowhere"]).assignment).toEqual({ topicPartitions: [] });
  });
});

describe("a partition that moves", () => {
  it("is revoked, released and then assigned", () => {
    const group = new TestGroup({ t: 3 });
    group.join("m1");
    const joined = group.join("m2");
    expect(joined).toMatchObject({ memberEpoch: 2, assignment: { topicPartitions: [] } });
    expect(group.consumer.members.get("m2")!.state).toBe(memberState.unreleasedPartitions);
    // It sends heartbeats more often until it has all its partitions.
    expect(group.heartbeat({ memberId: "m2", memberEpoch: 2 }).heartbeatIntervalMs).toBe(200);

    // m1 has to revoke one partition, and stays in its epoch.
    const asked = group.heartbeat({ memberEpoch: 1, topicPartitions: owning({ t: [0, 1, 2] }) });
    expect(asked).toMatchObject({ memberEpoch: 1, assignment: { topicPartitions: owning({ t: [0, 1] }) } });
    expect(group.timers).toContainEqual({
      kind: "revocation",
      memberId: "m1",
      memberEpoch: 1,
      afterMs: 30_000,
    });
    // m1 still owns it, so nothing changes.
    const still = group.heartbeat({ memberEpoch: 1, topicPartitions: owning({ t: [0, 1, 2] }) });
    expect(still).toMatchObject({ memberEpoch: 1, assignment: null });
    expect(group.records).toEqual([]);
    expect(group.heartbeat({ memberEpoch: 1 })).toMatchObject({ memberEpoch: 1, assignment: null });
    expect(group.heartbeat({ memberId: "m2", memberEpoch: 2 }).assignment).toBe(null);

    const given = group.heartbeat({ memberEpoch: 1, topicPartitions: owning({ t: [0, 1] }) });
    expect(given).toMatchObject({ memberEpoch: 2, assignment: null });
    expect(group.timers).toContainEqual({ kind: "cancelRevocation", memberId: "m1" });
    const got = group.heartbeat({ memberId: "m2", memberEpoch: 2 });
    expect(got).toMatchObject({ memberEpoch: 2, assignment: { topicPartitions: owning({ t: [2] }) } });
    expect(group.consumer.members.get("m2")!.state).toBe(memberState.stable);
    group.heartbeat({ memberId: "m2", memberEpoch: 2, topicPartitions: owning({ t: [2] }) });
    expect(group.records).toEqual([]);
  });

  it("keeps its owner in the old epoch until all revocations are confirmed", () => {
    const group = new TestGroup({ t: 6 });
    group.join("m1");
    group.join("m2");
    group.heartbeat({ memberEpoch: 1, topicPartitions: owning({ t: [0, 1, 2, 3, 4, 5] }) });
    group.join("m3");
    const more = group.heartbeat({ memberEpoch: 1, topicPartitions: owning({ t: [0, 1, 2] }) });
    expect(more).toMatchObject({ memberEpoch: 1, assignment: { topicPartitions: owning({ t: [0, 1] }) } });
    expect(group.heartbeat({ memberEpoch: 1, topicPartitions: owning({ t: [0, 1] }) }).memberEpoch).toBe(3);
    group.heartbeat({ memberId: "m2", memberEpoch: 2 });
    group.heartbeat({ memberId: "m3", memberEpoch: 3 });
    expect([group.assigned("m2").t, group.assigned("m3").t].map((numbers) => numbers?.length)).toEqual([
      2, 2,
    ]);
  });

  it("is in the response again after a full request, or one of the last epoch", () => {
    const group = new TestGroup({ t: 2 });
    group.join("m1");
    group.join("m2");
    group.heartbeat({ memberEpoch: 1, topicPartitions: owning({ t: [0, 1] }) });
    const moved = group.heartbeat({ memberEpoch: 1, topicPartitions: owning({ t: [0] }) });
    expect(moved.memberEpoch).toBe(2);
    // The client did not get that response.
    const again = group.heartbeat({ memberEpoch: 1, topicPartitions: owning({ t: [0] }) });
    expect(again).toMatchObject({ memberEpoch: 2, assignment: { topicPartitions: owning({ t: [0] }) } });
    const full = joinOf("m1", ["t"], { memberEpoch: 2, topicPartitions: owning({ t: [0] }) });
    expect(group.heartbeat(full).assignment).not.toBe(null);
    expect(group.records).toEqual([]);
  });
});

describe("epochs", () => {
  const twoMembers = (): TestGroup => {
    const group = new TestGroup({ t: 2 });
    group.join("m1");
    group.join("m2");
    group.heartbeat({ memberEpoch: 1, topicPartitions: owning({ t: [0, 1] }) });
    group.heartbeat({ memberEpoch: 1, topicPartitions: owning({ t: [0] }) });
    return group;
  };

  it.each([
    ["ahead", { memberEpoch: 3 }],
    ["one epoch behind, without its partitions", { memberEpoch: 1 }],
    [
      "one epoch behind, with more partitions than assigned",
      { memberEpoch: 1, topicPartitions: owning({ t: [0, 1] }) },
    ],
    [
      "one epoch behind, with partitions of another topic",
      { memberEpoch: 1, topicPartitions: owning({ u: [0] }) },
    ],
  ])("fence a member that is %s", (_, request) => {
    expect(refusal(() => twoMembers().heartbeat(request))).toBe("FENCED_MEMBER_EPOCH");
  });

  it("accept the last epoch until the member has sent the new one", () => {
    const group = new TestGroup({ t: 4, u: 4 });
    group.join("m1", ["t"]);
    group.join("m2", ["t"]);
    group.heartbeat({ memberEpoch: 1, topicPartitions: owning({ t: [0, 1, 2, 3] }) });
    // m1 revokes 2 and 3 and gets epoch 2, but the response is lost.
    group.heartbeat({ memberEpoch: 1, topicPartitions: owning({ t: [0, 1] }) });
    // m2 leaves, and m1 gets them back in epoch 3. That response is lost too.
    group.heartbeat({ memberId: "m2", memberEpoch: -1 });
    const back = group.heartbeat({ memberEpoch: 1, topicPartitions: owning({ t: [0, 1] }) });
    expect(back).toMatchObject({
      memberEpoch: 3,
      assignment: { topicPartitions: owning({ t: [0, 1, 2, 3] }) },
    });
    expect(group.heartbeat({ memberEpoch: 1, topicPartitions: owning({ t: [0, 1] }) }).memberEpoch).toBe(3);
  });

  it("refuse unknown groups and members", () => {
    const group = new TestGroup({ t: 1 });
    expect(refusal(() => group.heartbeat({ memberEpoch: 5 }))).toBe("GROUP_ID_NOT_FOUND");
    expect(refusal(() => group.heartbeat({ memberEpoch: -1 }))).toBe("GROUP_ID_NOT_FOUND");
    group.join("m1");
    expect(refusal(() => group.heartbeat({ memberId: "m9", memberEpoch: 1 }))).toBe("UNKNOWN_MEMBER_ID");
    expect(refusal(() => group.heartbeat({ memberId: "m9", memberEpoch: -1 }))).toBe("UNKNOWN_MEMBER_ID");
  });

  it("fence a member in an unknown state until it joins again", () => {
    const group = new TestGroup({ t: 1 });
    group.join("m1");
    const member = { ...group.consumer.members.get("m1")!, state: 77 };
    group.replay([{ kind: "currentAssignment", groupId: "orders", memberId: "m1", value: member }]);
    expect(refusal(() => group.heartbeat({ memberEpoch: 1 }))).toBe("FENCED_MEMBER_EPOCH");
    group.join("m1");
    expect(group.consumer.members.get("m1")!.state).toBe(memberState.stable);
  });
});

describe("the subscription", () => {
  it("raises the epoch when a member changes it", () => {
    const group = new TestGroup({ t: 1, u: 1 });
    group.join("m1", ["t"]);
    const reply = group.heartbeat({
      memberEpoch: 1,
      subscribedTopicNames: ["u", "u"],
      topicPartitions: [],
    });
    expect(reply).toMatchObject({ memberEpoch: 2, assignment: { topicPartitions: owning({ u: [0] }) } });
    expect([...group.consumer.topics.keys()]).toEqual(["u"]);
    expect(group.consumer.members.get("m1")!.subscribedTopicNames).toEqual(["u"]);
  });

  it("does not raise the epoch when only other metadata changes", () => {
    const group = new TestGroup({ t: 1 });
    group.join("m1");
    group.heartbeat({ memberEpoch: 1, rackId: "r1", serverAssignor: "range", rebalanceTimeoutMs: 9_000 });
    expect(group.records.map((record) => record.kind)).toEqual(["member"]);
    const facts = { rackId: "r1", serverAssignor: "range", rebalanceTimeoutMs: 9_000 };
    expect(group.consumer.members.get("m1")).toMatchObject(facts);
  });

  it.each([
    ["grows", { t: 3 }, { t: [0, 1, 2] }],
    ["is deleted", {}, {}],
    ["is created again", { "t@other": 2 }, { other: [0, 1] }],
  ])("follows when a topic %s", (_, topics, expected) => {
    const group = new TestGroup({ t: 2 });
    group.join("m1", ["t"]);
    group.setTopics(topics);
    group.heartbeat({ memberEpoch: 1 });
    group.heartbeat({ memberEpoch: group.consumer.members.get("m1")!.memberEpoch, topicPartitions: [] });
    expect(group.consumer.epoch).toBe(2);
    expect(group.consumer.members.get("m1")).toMatchObject({ memberEpoch: 2, state: memberState.stable });
    expect(group.assigned("m1")).toEqual(expected);
  });

  it("includes a topic that is created later", () => {
    const group = new TestGroup({});
    const other = new TestGroup({});
    group.join("m1", ["late"]);
    other.join("m1", ["elsewhere"]);
    group.setTopics({ late: 1 });
    other.image = group.image;
    other.heartbeat({ memberEpoch: 1 });
    expect(other.records).toEqual([]);
    expect(group.heartbeat({ memberEpoch: 1 }).assignment?.topicPartitions).toEqual(owning({ late: [0] }));
  });

  it("ignores other topics", () => {
    const group = new TestGroup({ t: 2 });
    group.join("m1");
    group.setTopics({ t: 2, u: 5 });
    group.heartbeat({ memberEpoch: 1 });
    expect(group.records).toEqual([]);
  });

  it("uses the assignor that most members request", () => {
    const group = new TestGroup({ t: 2, u: 2 });
    group.join("m1", ["t", "u"], { serverAssignor: "range" });
    group.join("m2", ["t", "u"]);
    expect(Object.fromEntries(group.consumer.target.get("m1")!)).toEqual({ "id-t": [0], "id-u": [0] });
    expect(refusal(() => group.join("m3", ["t"], { serverAssignor: "mine" }))).toBe("UNSUPPORTED_ASSIGNOR");
  });
});

describe("static members", () => {
  const join = (group: TestGroup, memberId: string): unknown =>
    group.join(memberId, ["t"], { instanceId: "i1" });

  it("come back with a new member id and the same assignment", () => {
    const group = new TestGroup({ t: 4 });
    join(group, "s1");
    group.join("m2");
    group.heartbeat({
      memberId: "s1",
      instanceId: "i1",
      memberEpoch: 1,
      topicPartitions: owning({ t: [0, 1] }),
    });
    group.heartbeat({ memberId: "m2", memberEpoch: 2 });
    const { epoch } = group.consumer;
    const before = group.assigned("s1");
    expect(before).toEqual({ t: [0, 1] });

    expect(refusal(() => join(group, "s2"))).toBe("UNRELEASED_INSTANCE_ID");
    const left = group.heartbeat({ memberId: "s1", instanceId: "i1", memberEpoch: -2 });
    expect(left).toMatchObject({ memberId: "s1", memberEpoch: -2, assignment: null });
    expect(group.timers).not.toContainEqual(expect.objectContaining({ kind: "cancelAll" }));
    const again = { memberId: "s1", instanceId: "i1", memberEpoch: epoch };
    expect(refusal(() => group.heartbeat(again))).toBe("FENCED_MEMBER_EPOCH");

    expect(join(group, "s2")).toMatchObject({
      memberId: "s2",
      memberEpoch: epoch,
      assignment: { topicPartitions: owning(before as never) },
    });
    expect(group.consumer.epoch).toBe(epoch);
    expect(group.timers).toContainEqual({ kind: "cancelAll", memberId: "s1" });
    expect([...group.consumer.members.keys()].sort()).toEqual(["m2", "s2"]);
    expect(refusal(() => group.heartbeat(again))).toBe("FENCED_INSTANCE_ID");
  });

  it("may repeat a join", () => {
    const group = new TestGroup({ t: 1 });
    const first = join(group, "s1");
    expect(join(group, "s1")).toEqual(first);
  });

  it("leave for good with epoch -1, and need their instance id for it", () => {
    const group = new TestGroup({ t: 1 });
    join(group, "s1");
    const leave = { memberEpoch: -1, instanceId: "i1" };
    expect(refusal(() => group.heartbeat({ ...leave, memberId: "other" }))).toBe("FENCED_INSTANCE_ID");
    expect(refusal(() => group.heartbeat({ ...leave, memberId: "s1", instanceId: "i2" }))).toBe(
      "UNKNOWN_MEMBER_ID",
    );
    group.heartbeat({ ...leave, memberId: "s1" });
    expect(group.consumer.members.size).toBe(0);
    expect(group.timers).toEqual([{ kind: "cancelAll", memberId: "s1" }]);
  });

  it("keep their assignment when they come back with other topics", () => {
    const group = new TestGroup({ t: 2, u: 1 });
    join(group, "s1");
    group.heartbeat({ memberId: "s1", instanceId: "i1", memberEpoch: -2 });
    const back = group.join("s2", ["t", "u"], { instanceId: "i1" });
    expect(back).toMatchObject({
      memberEpoch: 2,
      assignment: { topicPartitions: owning({ t: [0, 1], u: [0] }) },
    });
  });
});

describe("an invalid request", () => {
  it.each([
    ["has no group", { groupId: " " }],
    ["has an empty instance id", { instanceId: "" }],
    ["has an empty rack id", { rackId: " " }],
    ["joins without a rebalance timeout", { rebalanceTimeoutMs: -1 }],
    ["joins with partitions", { topicPartitions: owning({ t: [0] }) }],
    ["joins without a list of partitions", { topicPartitions: null }],
    ["joins without a subscription", { subscribedTopicNames: null }],
    ["has an epoch below -2", { memberEpoch: -3 }],
    ["has epoch -2 without an instance id", { memberEpoch: -2 }],
    ["leaves without a member id", { memberId: "", memberEpoch: -1 }],
    ["has an id that is too long for a record", { memberId: "m".repeat(10_000) }],
    ["has topic names that are too long for a record", { subscribedTopicNames: ["t".repeat(2_000_000)] }],
  ])("is refused if it %s", (_, change) => {
    const group = new TestGroup({ t: 1 });
    const request = { ...joinOf("m1"), ...change };
    expect(refusal(() => decideHeartbeat(null, request, group.context()))).toBe("INVALID_REQUEST");
  });

  it("is every one while the protocol is off", () => {
    const group = new TestGroup({ t: 1 });
    group.settings = { ...testSettings, consumerProtocolEnabled: false };
    expect(refusal(() => group.join("m1"))).toBe("UNSUPPORTED_VERSION");
  });

  it("a decision does not change the state that it is made from", () => {
    const group = new TestGroup({ t: 2 });
    group.join("m1");
    const state = group.state!;
    const copy = structuredClone(state);
    decideHeartbeat(state, joinOf("m2"), group.context());
    decideHeartbeat(state, heartbeatOf({ memberEpoch: -1 }), group.context());
    expect(state).toEqual(copy);
  });
});
