// core: groups that change their protocol while their members keep running. A classic group is upgraded when
// a member of the consumer protocol joins it. The group is downgraded when the last such member leaves. In
// between it has members of both protocols.
//
// Source: KIP-848, "Upgrade", "Downgrade"
import { compareText } from "../../../base/text.ts";
import type { Uuid } from "../../../base/uuid.ts";
import { BrokerError } from "../../../proto/errors.ts";
import {
  assignmentVersionFor,
  consumerProtocolType,
  decodeAssignment,
  decodeSubscription,
  encodeAssignment,
} from "../../../proto/kafka/consumer-protocol.ts";
import { findTopic, type MetadataImage } from "../../metadata/image.ts";
import type { CoordinatorSettings } from "../coordinator-settings.ts";
import {
  type ClassicGroupImage,
  type ClassicMemberImage,
  type ClassicMemberMetadata,
  type ConsumerGroupImage,
  type MemberProtocols,
  memberState,
  noPartitions,
  type PartitionsByTopic,
} from "../state/group-image.ts";
import {
  type ConsumerContext,
  type ConsumerDecision,
  ConsumerDraft,
  tombstonesFor,
} from "./consumer-draft.ts";
import { consumerGroupStateOf } from "./describe.ts";
import { difference, fromPartitionList } from "./partition-sets.ts";
import { normalizeNames } from "./subscriptions.ts";

// ---- From the classic protocol ----

/**
 * Returns a draft with the members and their assignments. The member that caused the upgrade joins next,
 * which raises the epoch, so the others have to rejoin at their next heartbeat. Throws GROUP_ID_NOT_FOUND if
 * the group cannot change its protocol.
 */
export function upgradeGroup(
  groupId: string,
  classic: ClassicGroupImage,
  context: ConsumerContext,
): ConsumerDraft {
  const { consumerMigrationPolicy: policy, consumerGroupSizeMax } = context.settings;
  if (policy !== "bidirectional" && policy !== "upgrade") {
    throw cannotUpgrade(groupId, `group.consumer.migration.policy is ${policy}`);
  }
  const { protocolType, protocol, members, generation } = classic;
  if (protocolType !== consumerProtocolType || protocol === null) {
    throw cannotUpgrade(groupId, `its protocol type is '${protocolType}', not '${consumerProtocolType}'`);
  }
  if (members.length > consumerGroupSizeMax) {
    const text = `it has ${members.length} members, and group.consumer.max.size is ${consumerGroupSizeMax}`;
    throw cannotUpgrade(groupId, text);
  }
  const draft = new ConsumerDraft(groupId, null);
  draft.records.push({ kind: "classicGroup", groupId, value: null });
  draft.setEpoch(generation);
  const assignments = members.map((member) => addClassicMember(draft, member, protocol, context));
  removeDuplicates(assignments);
  members.forEach(({ memberId, sessionTimeoutMs }, index) => {
    const assigned = assignments[index]!;
    draft.setTargetAssignment(memberId, assigned);
    draft.setCurrentAssignment(memberId, {
      memberEpoch: generation,
      previousMemberEpoch: generation,
      state: memberState.stable,
      assigned,
      pendingRevocation: noPartitions,
    });
    draft.timers.push({ kind: "session", memberId, afterMs: sessionTimeoutMs });
  });
  draft.setTargetEpoch(generation);
  return draft;
}

/** Returns the member's assignment. */
function addClassicMember(
  draft: ConsumerDraft,
  member: ClassicMemberImage,
  protocol: string,
  { image, classicProtocols }: ConsumerContext,
): PartitionsByTopic {
  const { memberId } = member;
  const subscription = decodeSubscription(member.subscription);
  const assignment = decodeAssignment(member.assignment);
  if (subscription === null || assignment === null) {
    const text = `the subscription or the assignment of member ${memberId} has an unknown format`;
    throw cannotUpgrade(draft.groupId, text);
  }
  draft.setMetadata(memberId, {
    instanceId: member.groupInstanceId,
    rackId: subscription.rackId,
    clientId: member.clientId,
    clientHost: member.clientHost,
    subscribedTopicNames: normalizeNames(subscription.topics, draft.group),
    subscribedTopicRegex: null,
    rebalanceTimeoutMs: member.rebalanceTimeoutMs,
    serverAssignor: null,
    classic: {
      sessionTimeoutMs: member.sessionTimeoutMs,
      protocols: classicProtocols?.get(memberId) ?? [{ name: protocol, metadata: member.subscription }],
    },
  });
  return toPartitionsByTopic(assignment.assignedPartitions, image);
}

/** A client-side assignor may assign a partition to two members. The first one keeps it. */
function removeDuplicates(assignments: PartitionsByTopic[]): void {
  const taken = new Map<Uuid, Set<number>>();
  assignments.forEach((partitions, index) => {
    const duplicates = new Map<Uuid, readonly number[]>();
    for (const [topicId, numbers] of partitions) {
      const ofTopic = taken.get(topicId) ?? new Set();
      taken.set(topicId, ofTopic);
      const repeated = numbers.filter((number) => ofTopic.has(number));
      if (repeated.length > 0) duplicates.set(topicId, repeated);
      for (const number of numbers) ofTopic.add(number);
    }
    if (duplicates.size > 0) assignments[index] = difference(partitions, duplicates);
  });
}

function cannotUpgrade(groupId: string, why: string): BrokerError {
  const text = `group '${groupId}' uses the classic protocol, and cannot be upgraded: ${why}`;
  return new BrokerError("GROUP_ID_NOT_FOUND", text);
}

// ---- To the classic protocol ----

/**
 * `before`: the group in the log; `after`: the group with the changes of the request. Null if the group keeps
 * its protocol, because it still has members of the consumer protocol, has no members, or cannot change.
 */
export function downgradeGroup(
  groupId: string,
  { before, after }: { before: ConsumerGroupImage; after: ConsumerGroupImage },
  context: ConsumerContext,
): Omit<ConsumerDecision<unknown>, "reply"> | null {
  if (!canDowngrade(before, after, context.settings)) return null;
  const protocols: MemberProtocols = new Map(
    [...after.members.values()].map(({ memberId, classic }) => [memberId, classic!.protocols]),
  );
  const protocol = chooseSharedProtocol([...protocols.values()]);
  if (protocol === null) return null;
  const image = toClassicGroup(after, protocol, context);
  if (image === null) return null;
  const hasLostMember = after.members.size < before.members.size;
  const needsRebalance = hasLostMember || consumerGroupStateOf(after) !== "Stable";
  const memberIds = new Set([...before.members.keys(), ...after.members.keys()]);
  return {
    records: [...tombstonesFor(groupId, before), { kind: "classicGroup", groupId, value: image }],
    timers: [...memberIds].map((memberId) => ({ kind: "cancelAll", memberId })),
    conversion: { to: "classic", image, protocols, needsRebalance },
  };
}

function canDowngrade(
  before: ConsumerGroupImage,
  after: ConsumerGroupImage,
  { consumerMigrationPolicy: policy, groupSizeMax }: CoordinatorSettings,
): boolean {
  if (policy !== "bidirectional" && policy !== "downgrade") return false;
  if (after.members.size === 0 || after.members.size > groupSizeMax) return false;
  const wasMixed = [...before.members.values()].some((member) => member.classic === null);
  return wasMixed && [...after.members.values()].every((member) => member.classic !== null);
}

/** Among the protocols that all members support, returns the one that most prefer. */
function chooseSharedProtocol(all: readonly ClassicMemberMetadata["protocols"][]): string | null {
  const counts = new Map<string, number>();
  for (const protocols of all) {
    for (const name of new Set(protocols.map((protocol) => protocol.name)))
      counts.set(name, (counts.get(name) ?? 0) + 1);
  }
  const votes = new Map<string, number>();
  for (const protocols of all) {
    const preferred = protocols.find(({ name }) => counts.get(name) === all.length)?.name;
    if (preferred !== undefined) votes.set(preferred, (votes.get(preferred) ?? 0) + 1);
  }
  const ranked = [...votes].sort(
    ([one, votesOfOne], [other, votesOfOther]) => votesOfOther - votesOfOne || compareText(one, other),
  );
  return ranked[0]?.[0] ?? null;
}

/** The members get their target assignments. Null if a subscription has an unknown format. */
function toClassicGroup(
  { members, target, epoch }: ConsumerGroupImage,
  protocol: string,
  { image, now }: ConsumerContext,
): ClassicGroupImage | null {
  const classicMembers: ClassicMemberImage[] = [];
  for (const member of members.values()) {
    const classic = member.classic!;
    const subscription = classic.protocols.find(({ name }) => name === protocol)!.metadata;
    if (decodeSubscription(subscription) === null) return null;
    classicMembers.push({
      memberId: member.memberId,
      groupInstanceId: member.instanceId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      rebalanceTimeoutMs: member.rebalanceTimeoutMs,
      sessionTimeoutMs: classic.sessionTimeoutMs,
      subscription,
      assignment: encodeAssignmentFor(target.get(member.memberId) ?? noPartitions, subscription, image),
    });
  }
  return {
    protocolType: consumerProtocolType,
    generation: epoch,
    protocol,
    leader: classicMembers[0]!.memberId,
    stateSinceMs: now.wallMs,
    members: classicMembers,
  };
}

// ---- Partitions of classic members, which identify topics by name ----

/** Omits topics that do not exist. */
export function toPartitionsByTopic(
  partitions: readonly { readonly topic: string; readonly partitions: readonly number[] }[],
  image: MetadataImage,
): PartitionsByTopic {
  return fromPartitionList(
    partitions.flatMap(({ topic: name, partitions: numbers }) => {
      const topic = findTopic(image, name);
      return topic === undefined ? [] : [{ topicId: topic.topicId, partitions: [...numbers] }];
    }),
  );
}

/** Uses a version that a member with this subscription can read. Omits topics that do not exist. */
export function encodeAssignmentFor(
  partitions: PartitionsByTopic,
  subscription: Uint8Array,
  image: MetadataImage,
): Uint8Array {
  const assignedPartitions = [...partitions].flatMap(([topicId, numbers]) => {
    const topic = image.topics.get(topicId);
    return topic === undefined ? [] : [{ topic: topic.name, partitions: numbers }];
  });
  return encodeAssignment({ assignedPartitions }, assignmentVersionFor(subscription));
}
