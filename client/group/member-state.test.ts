// test: the state of members of both group protocols: their requests, and how responses change it. Also which
// offsets have to be committed, and subscriptions.
import { describe, expect, it } from "vitest";
import { ErrorCode } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { decodeMessage, defaultMessage, encodeMessage } from "../../proto/kafka/codec.ts";
import {
  decodeSubscription,
  encodeAssignment,
  encodeSubscription,
} from "../../proto/kafka/consumer-protocol.ts";
import { groupByTopic, type TopicPartition } from "../topic-partition.ts";
import type { AssignorMember } from "./assignors/assignor.ts";
import { knownAssignors } from "./assignors/known-assignors.ts";
import { assignmentChange, assignmentFault, ClassicMemberState } from "./classic-member-state.ts";
import { ConsumerMemberState } from "./consumer-member-state.ts";
import { matchTopics, readSubscription } from "./group-options.ts";
import { actionFor } from "./membership.ts";
import { CommitPositions } from "./offset-commit.ts";

const { range, cooperativeSticky, sticky } = knownAssignors;

/** "a0,b1": partition 0 of the topic a, and partition 1 of b. */
const partitions = (text: string): TopicPartition[] =>
  text === "" ? [] : text.split(",").map((item) => ({ topic: item[0]!, partition: Number(item.slice(1)) }));

describe("a member of the classic protocol", () => {
  function make(assignors = [range, cooperativeSticky]): ClassicMemberState {
    const times = { sessionTimeoutMs: 10, rebalanceTimeoutMs: 20 };
    return new ClassicMemberState({ groupId: "g", groupInstanceId: null, assignors, rackId: "r", ...times });
  }

  const joinResponse = (fields: object) => ({ ...defaultMessage(apis.JoinGroup.response), ...fields });
  const syncResponse = (fields: object) => ({ ...defaultMessage(apis.SyncGroup.response), ...fields });

  function join(member: ClassicMemberState, generationId: number, assigned: string): void {
    const response = joinResponse({
      generationId,
      memberId: "me",
      leader: "other",
      protocolName: range.name,
    });
    expect(member.joined(response)).toEqual({ kind: "follower" });
    const assignedPartitions = groupByTopic(partitions(assigned));
    member.synced(syncResponse({ assignment: encodeAssignment({ assignedPartitions }) }));
  }

  it("joins again with the id that it gets, and may become the leader", () => {
    const member = make();
    const first = member.joined(joinResponse({ errorCode: ErrorCode.MEMBER_ID_REQUIRED, memberId: "me" }));
    expect(first.kind).toBe("rejoin");
    expect([member.memberId, member.generationId]).toEqual(["me", -1]);
    const response = {
      generationId: 3,
      memberId: "me",
      leader: "me",
      protocolName: "range",
      skipAssignment: true,
      members: [{ memberId: "me", groupInstanceId: null, metadata: encodeSubscription({ topics: ["a"] }) }],
    };
    const members = [expect.objectContaining({ memberId: "me", topics: ["a"], ownedPartitions: [] })];
    const leader = { kind: "leader", isAssigned: true, assignor: range, members };
    expect(member.joined(joinResponse(response))).toEqual(leader);
    expect(member.isLeader).toBe(true);
    expect(member.joined(joinResponse({ ...response, protocolName: "odd" })).kind).toBe("fail");
    const damaged = [{ memberId: "me", groupInstanceId: null, metadata: new Uint8Array(1) }];
    expect(member.joined(joinResponse({ ...response, members: damaged })).kind).toBe("fail");
  });

  it("builds requests of every version", () => {
    const member = make();
    join(member, 4, "a0");
    const { JoinGroup, SyncGroup, Heartbeat, LeaveGroup } = apis;
    for (let version = 0; version <= 9; version++) {
      encodeMessage(JoinGroup.request, version, member.joinRequest(version, ["a"], [], "why"));
    }
    for (let version = 0; version <= 5; version++) {
      const sync = member.syncRequest(version, new Map([["me", partitions("a0")]]));
      encodeMessage(SyncGroup.request, version, sync);
      encodeMessage(LeaveGroup.request, version, member.leaveRequest(version, "why"));
    }
    for (let version = 0; version <= 4; version++) {
      const bytes = encodeMessage(Heartbeat.request, version, member.heartbeatRequest(version, true));
      const expected = { generationId: 4, memberId: "me" };
      expect(decodeMessage(Heartbeat.request, version, bytes)).toMatchObject(expected);
    }
  });

  it("names its owned partitions only when all its assignors are cooperative", () => {
    const subscriptionOf = (member: ClassicMemberState) => {
      const [protocol] = member.joinRequest(9, ["a"], partitions("a1,a0"), "").protocols;
      return decodeSubscription(protocol!.metadata)!;
    };
    const eager = make();
    const cooperative = make([cooperativeSticky]);
    for (const member of [eager, cooperative]) join(member, 7, "a0,a1");
    expect(subscriptionOf(eager)).toMatchObject({ ownedPartitions: [], generationId: 7, rackId: "r" });
    const ownedPartitions = [{ topic: "a", partitions: [0, 1] }];
    expect(subscriptionOf(cooperative)).toMatchObject({ ownedPartitions, generationId: 7 });
    expect(eager.partitionsToRevoke(partitions("a0,b1"), ["a"])).toEqual(partitions("a0,b1"));
    expect(cooperative.partitionsToRevoke(partitions("a0,b1"), ["a"])).toEqual(partitions("b1"));
    const stickyMember = make([sticky]);
    join(stickyMember, 7, "a0,a1");
    const past = { lastAssignment: partitions("a0,a1"), lastGenerationId: 7 };
    expect(Buffer.compare(subscriptionOf(stickyMember).userData!, sticky.userData(past)!)).toBe(0);
  });

  it("forgets its generation when it has ended, and its id when the coordinator does not know it", () => {
    const member = make();
    join(member, 2, "a0");
    expect(member.apply(actionFor("x", ErrorCode.ILLEGAL_GENERATION)).kind).toBe("lost");
    expect([member.memberId, member.generationId]).toEqual(["me", -1]);
    join(member, 3, "a0");
    expect(member.apply(actionFor("x", ErrorCode.REBALANCE_IN_PROGRESS)).kind).toBe("rejoin");
    expect(member.generationId).toBe(3);
    expect(member.synced(syncResponse({ errorCode: ErrorCode.UNKNOWN_MEMBER_ID })).kind).toBe("lost");
    expect(member.memberId).toBe("");
  });

  it("compares assignments, and finds invalid ones", () => {
    const change = { revoked: partitions("a0"), added: partitions("a2") };
    expect(assignmentChange(partitions("a0,a1"), partitions("a1,a2"))).toEqual(change);
    const members = [{ memberId: "m" } as AssignorMember];
    const faultOf = (memberId: string, assigned: string) =>
      assignmentFault(members, new Map([[memberId, partitions(assigned)]]));
    expect(faultOf("m", "a0")).toBe(null);
    expect(faultOf("x", "a0")).toBe("it names the member x, which is not in the group");
    expect(faultOf("m", "a0,a0")).toBe("it gives a-0 to m and to m");
  });
});

it.each([
  ["NOT_COORDINATOR", "findCoordinator"],
  ["COORDINATOR_NOT_AVAILABLE", "findCoordinator"],
  ["COORDINATOR_LOAD_IN_PROGRESS", "retry"],
  ["UNSTABLE_OFFSET_COMMIT", "retry"],
  ["FENCED_MEMBER_EPOCH", "lost"],
  ["STALE_MEMBER_EPOCH", "staleEpoch"],
  ["FENCED_INSTANCE_ID", "fail"],
  ["INCONSISTENT_GROUP_PROTOCOL", "fail"],
  ["GROUP_MAX_SIZE_REACHED", "fail"],
] as const)("the action for %s is %s", (name, kind) => {
  expect(actionFor("x", ErrorCode[name]).kind).toBe(kind);
});

describe("a member of the consumer protocol", () => {
  const ofA = (...numbers: number[]) => numbers.map((partition) => ({ topicId: "A", partition }));
  const make = (groupInstanceId: string | null = null) => {
    const settings = { groupId: "g", groupInstanceId, rackId: "r", rebalanceTimeoutMs: 9 };
    const member = new ConsumerMemberState("me", { ...settings, remoteAssignor: "range" });
    member.subscribe(["b", "a"], null);
    return member;
  };
  const response = (memberEpoch: number, assigned: number[] | null, errorCode = 0) => ({
    ...defaultMessage(apis.ConsumerGroupHeartbeat.response),
    memberEpoch,
    errorCode,
    assignment: assigned === null ? null : { topicPartitions: [{ topicId: "A", partitions: assigned }] },
  });

  it("joins again if its group was removed while it was away", () => {
    const member = make();
    member.handleResponse(response(1, [0]));
    expect(member.handleResponse(response(0, null, ErrorCode.GROUP_ID_NOT_FOUND)).kind).toBe("lost");
    // In answer to a join it means that the group has the other protocol.
    expect(member.handleResponse(response(0, null, ErrorCode.GROUP_ID_NOT_FOUND)).kind).toBe("fail");
  });

  it("reports partitions that it is still adding, so that the broker gives them to nobody else", () => {
    const member = make();
    member.heartbeat(1);
    member.handleResponse(response(1, [0, 1]));
    member.reconcile();
    member.heartbeat(1);
    member.handleResponse(response(1, [0]));
    member.failed();
    expect(member.heartbeat(1).topicPartitions).toEqual([{ topicId: "A", partitions: [0, 1] }]);
  });

  it("reports everything at first and after a failure, otherwise only changes", () => {
    const member = make();
    const everything = {
      rebalanceTimeoutMs: 9,
      subscribedTopicNames: ["a", "b"],
      serverAssignor: "range",
      rackId: "r",
    };
    expect(member.heartbeat(1)).toMatchObject({ memberEpoch: 0, ...everything, topicPartitions: [] });
    member.handleResponse(response(1, [0, 1]));
    const nothing = { rebalanceTimeoutMs: -1, subscribedTopicNames: null, serverAssignor: null };
    expect(member.heartbeat(1)).toMatchObject({ memberEpoch: 1, ...nothing, topicPartitions: null });
    expect(member.reconcile()).toEqual({ revoked: [], added: ofA(0, 1) });
    expect(member.heartbeat(1).topicPartitions, "not before the change is complete").toBe(null);
    expect(member.hasChanges).toBe(false);
    member.reconciled(ofA(0, 1));
    expect(member.hasChanges).toBe(true);
    expect(member.heartbeat(1).topicPartitions).toEqual([{ topicId: "A", partitions: [0, 1] }]);
    member.failed();
    expect(member.heartbeat(1)).toMatchObject({ ...everything, memberEpoch: 1 });
    member.handleResponse(response(1, null));
    expect(member.heartbeat(1)).toMatchObject({ ...nothing, topicPartitions: null });
  });

  it("sends an empty expression to remove an earlier one", () => {
    const member = make();
    expect([member.subscribe(["b", "a"], null), member.subscribe(["a"], "x.*")]).toEqual([false, true]);
    expect(member.heartbeat(1)).toMatchObject({ subscribedTopicNames: ["a"], subscribedTopicRegex: "x.*" });
    member.handleResponse(response(1, null));
    member.subscribe(["a"], null);
    expect(member.heartbeat(1).subscribedTopicRegex).toBe("");
    expect("subscribedTopicRegex" in member.heartbeat(0)).toBe(false);
  });

  it("completes one change of its partitions before the next", () => {
    const member = make();
    member.heartbeat(1);
    member.handleResponse(response(1, [0, 1]));
    member.reconcile();
    member.reconciled(ofA(0, 1));
    member.heartbeat(1);
    member.handleResponse(response(1, [1]));
    expect(member.reconcile()).toEqual({ revoked: ofA(0), added: [] });
    member.heartbeat(1);
    member.handleResponse(response(1, [1, 2]));
    expect(member.reconcile()).toBe(null);
    member.reconciled(ofA(1));
    expect(member.reconcile()).toEqual({ revoked: [], added: ofA(2) });
  });

  it("joins again with the same id when it is fenced", () => {
    const member = make();
    member.heartbeat(1);
    member.handleResponse(response(5, [0]));
    member.reconcile();
    member.reconciled(ofA(0));
    expect(member.handleResponse(response(0, null, ErrorCode.FENCED_MEMBER_EPOCH)).kind).toBe("lost");
    expect([member.epoch, member.owned, member.reconcile()]).toEqual([0, [], null]);
    expect(member.heartbeat(1)).toMatchObject({ memberEpoch: 0, topicPartitions: [], memberId: "me" });
    expect(member.handleResponse(response(0, null, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)).kind).toBe(
      "retry",
    );
  });

  it("leaves with epoch -2 if it is a static member that will return", () => {
    expect(make().leaveHeartbeat(false).memberEpoch).toBe(-1);
    expect(make("i").leaveHeartbeat(false)).toMatchObject({ memberEpoch: -2, instanceId: "i" });
    expect(make("i").leaveHeartbeat(true)).toMatchObject({ memberEpoch: -1, instanceId: "i" });
  });
});

it("commits are due for later offsets, and for earlier ones only after a seek", () => {
  const at = (offset: number, positionId: number) => {
    return { topic: "a", partition: 0, offset, leaderEpoch: 1, positionId };
  };
  const positions = new CommitPositions();
  const dueOf = (offset: number, positionId: number): number[] =>
    positions.due([at(offset, positionId)]).map((entry) => entry.offset);
  positions.add({ topic: "a", partition: 0 }, 5, 1);
  expect([dueOf(5, 1), dueOf(4, 1), dueOf(7, 1)]).toEqual([[], [], [7]]);
  positions.acknowledge(positions.due([at(7, 1)]), () => 1);
  expect([dueOf(7, 1), dueOf(6, 1), dueOf(2, 2)]).toEqual([[], [], [2]]);
  // The partition was lost, or its position changed by a seek, before the response came.
  positions.acknowledge(positions.due([at(2, 2)]), () => null);
  expect([dueOf(2, 2), dueOf(-1, 3)]).toEqual([[2], []]);
});

describe("a subscription", () => {
  const nameOf = (item: string | { name: string }): string => (typeof item === "string" ? item : item.name);

  it("is a list of topics or a pattern", () => {
    expect(readSubscription(["a", "a", "b"], nameOf as never)).toEqual({ kind: "names", topics: ["a", "b"] });
    expect(readSubscription({ re2: "a.*" }, nameOf as never)).toEqual({ kind: "brokerPattern", re2: "a.*" });
    for (const wrong of [[], "a", { re2: "" }, null]) {
      expect(() => readSubscription(wrong as never, nameOf as never)).toThrow("subscribe: topics is");
    }
  });

  it("by a pattern does not include internal topics", () => {
    const topics = ["ab", "b", "abc"].map((name) => ({ name, isInternal: name === "abc" }));
    expect(matchTopics(/^a/g, topics)).toEqual(["ab"]);
    expect(matchTopics(/b/gy, topics)).toEqual(["ab", "b"]);
  });
});
