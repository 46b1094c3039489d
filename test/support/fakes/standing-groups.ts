// test: the records of a stable group with fixed members, for tests of listing, describing, resetting and
// deleting groups.
import { initialAssignment, type WrittenRecord } from "../../../cluster/coordinator/state/group-image.ts";
import type { MetadataImage } from "../../../cluster/metadata/image.ts";
import { encodeAssignment, encodeSubscription } from "../../../proto/kafka/consumer-protocol.ts";

interface StandingMember {
  memberId: string;
  instanceId?: string;
  clientId?: string;
  topics?: string[];
  /** Assigned partitions by topic. */
  assigned?: Record<string, number[]>;
  /** For a member of a classic group: replaces the encoded `assigned`. */
  assignmentBytes?: Uint8Array;
}

export interface StandingGroup {
  type?: "classic" | "consumer";
  protocolType?: string;
  members?: StandingMember[];
}

const epoch = 7;
const timeoutMs = 60_000;

export function recordsOfGroup(groupId: string, group: StandingGroup, image: MetadataImage): WrittenRecord[] {
  const { type, members = [], protocolType = members.length > 0 ? "consumer" : "" } = group;
  if (type === "consumer") {
    return [
      { kind: "groupEpoch", groupId, value: { epoch } },
      { kind: "targetEpoch", groupId, value: { epoch } },
      ...members.flatMap((member) => consumerMemberRecords(groupId, member, image)),
    ];
  }
  const leader = members[0]?.memberId ?? null;
  const protocol = leader === null ? null : "range";
  const value = { protocolType, generation: epoch, protocol, leader, stateSinceMs: -1 };
  return [{ kind: "classicGroup", groupId, value: { ...value, members: members.map(classicMember) } }];
}

function classicMember(member: StandingMember) {
  const { memberId, instanceId = null, clientId = "c", topics = [], assigned } = member;
  const assignedPartitions = Object.entries(assigned ?? {}).map(([topic, partitions]) => ({
    topic,
    partitions,
  }));
  const encoded = assigned === undefined ? new Uint8Array() : encodeAssignment({ assignedPartitions }, 0);
  return {
    memberId,
    groupInstanceId: instanceId,
    clientId,
    clientHost: "/10.0.0.1",
    rebalanceTimeoutMs: timeoutMs,
    sessionTimeoutMs: timeoutMs,
    subscription: encodeSubscription({ topics }, 1),
    assignment: member.assignmentBytes ?? encoded,
  };
}

function consumerMemberRecords(
  groupId: string,
  member: StandingMember,
  image: MetadataImage,
): WrittenRecord[] {
  const { memberId, instanceId = null, clientId = "c", topics = [] } = member;
  const assigned = new Map(
    Object.entries(member.assigned ?? {}).map(([name, indexes]) => [
      image.topicIdsByName.get(name)!,
      indexes,
    ]),
  );
  const value = {
    instanceId,
    rackId: "a",
    clientId,
    clientHost: "/10.0.0.2",
    subscribedTopicNames: topics,
    subscribedTopicRegex: null,
    rebalanceTimeoutMs: timeoutMs,
    serverAssignor: null,
    classic: null,
  };
  const current = { ...initialAssignment, memberEpoch: epoch, assigned };
  return [
    { kind: "member", groupId, memberId, value },
    { kind: "targetAssignment", groupId, memberId, value: assigned },
    { kind: "currentAssignment", groupId, memberId, value: current },
  ];
}
