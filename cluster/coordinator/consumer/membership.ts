// core: updates the group epoch, the target assignment and the member's next assignment when a member joins a
// consumer group, changes its subscription or reports its partitions. This applies to members of both
// protocols.
import type { Uuid } from "../../../base/uuid.ts";
import type { AssignedMember, ServerAssignor } from "../assignors/assignor.ts";
import { rangeAssignor } from "../assignors/range.ts";
import { uniformAssignor } from "../assignors/uniform.ts";
import type { CoordinatorSettings } from "../coordinator-settings.ts";
import {
  type ConsumerGroupImage,
  type ConsumerMember,
  initialAssignment,
  type MemberMetadata,
  memberState,
  noPartitions,
} from "../state/group-image.ts";
import { type ConsumerContext, type ConsumerDraft, metadataOf } from "./consumer-draft.ts";
import type { JoiningMember } from "./members.ts";
import { samePartitions } from "./partition-sets.ts";
import { type MemberReport, reconcile } from "./reconcile.ts";
import { areRegexesChanged, updateRegexes } from "./regexes.ts";
import {
  allTopicNames,
  areTopicsChanged,
  equalNames,
  existingTopics,
  sameTopics,
  topicIdsOf,
  topicNamesOf,
} from "./subscriptions.ts";

interface MemberUpdate extends JoiningMember {
  readonly memberId: string;
  readonly metadata: MemberMetadata;
  readonly report: MemberReport;
}

/** Writes all changes to the draft and returns the updated member. */
export function updateMember(
  draft: ConsumerDraft,
  update: MemberUpdate,
  context: ConsumerContext,
): ConsumerMember {
  const { memberId, known, replaced, metadata } = update;
  const before = known ?? replaced;
  if (replaced !== null) replaceStaticMember(draft, replaced, update);
  else if (known === null || !sameMetadata(metadataOf(known), metadata))
    draft.setMetadata(memberId, metadata);
  const isSubscriptionChanged =
    before === null ||
    before.subscribedTopicRegex !== metadata.subscribedTopicRegex ||
    !equalNames(before.subscribedTopicNames, metadata.subscribedTopicNames);
  updateEpoch(draft, isSubscriptionChanged, context);
  if (draft.group.epoch > draft.group.targetEpoch) updateTarget(draft, context.settings);
  reconcileMember(draft, memberId, update.report);
  return draft.group.members.get(memberId)!;
}

/** The new member gets both assignments of the old one, so no other member is affected. */
function replaceStaticMember(
  draft: ConsumerDraft,
  replaced: ConsumerMember,
  { memberId, metadata }: MemberUpdate,
): void {
  const target = draft.group.target.get(replaced.memberId);
  draft.removeMember(replaced.memberId);
  draft.setMetadata(memberId, metadata);
  if (target !== undefined) draft.setTargetAssignment(memberId, target);
  draft.setCurrentAssignment(memberId, {
    memberEpoch: initialAssignment.memberEpoch,
    previousMemberEpoch: initialAssignment.memberEpoch,
    state: replaced.state,
    assigned: replaced.assigned,
    pendingRevocation: replaced.pendingRevocation,
  });
}

/** Expressions come first, then topics, then the epoch, because each depends on those before it. */
function updateEpoch(draft: ConsumerDraft, isSubscriptionChanged: boolean, context: ConsumerContext): void {
  let isRaised = isSubscriptionChanged || draft.group.epoch === 0;
  if (isSubscriptionChanged || areRegexesChanged(draft.group, context)) {
    isRaised = updateRegexes(draft, context) || isRaised;
  }
  if (isRaised || areTopicsChanged(draft.group, context.image)) {
    isRaised = updateTopics(draft, context) || isRaised;
  }
  if (isRaised) draft.setEpoch(draft.group.epoch + 1);
}

/** Returns true if the subscribed topics changed. */
export function updateTopics(draft: ConsumerDraft, { image }: Pick<ConsumerContext, "image">): boolean {
  const topics = existingTopics(allTopicNames(draft.group), image);
  if (sameTopics(topics, draft.group.topics)) return false;
  draft.setTopics(topics);
  return true;
}

function reconcileMember(draft: ConsumerDraft, memberId: string, report: MemberReport): void {
  const member = draft.group.members.get(memberId)!;
  const assignment = reconcile(draft.group, member, report);
  if (assignment === null) return;
  draft.setCurrentAssignment(memberId, assignment);
  // Classic members have timers for their joins and syncs instead.
  if (member.classic !== null) return;
  if (assignment.state === memberState.unrevokedPartitions) {
    const { memberEpoch } = assignment;
    draft.timers.push({ kind: "revocation", memberId, memberEpoch, afterMs: member.rebalanceTimeoutMs });
  } else draft.timers.push({ kind: "cancelRevocation", memberId });
}

function sameMetadata(one: MemberMetadata, other: MemberMetadata): boolean {
  return (
    one.instanceId === other.instanceId &&
    one.rackId === other.rackId &&
    one.clientId === other.clientId &&
    one.clientHost === other.clientHost &&
    one.subscribedTopicRegex === other.subscribedTopicRegex &&
    one.rebalanceTimeoutMs === other.rebalanceTimeoutMs &&
    one.serverAssignor === other.serverAssignor &&
    equalNames(one.subscribedTopicNames, other.subscribedTopicNames) &&
    sameClassicMetadata(one.classic, other.classic)
  );
}

function sameClassicMetadata(one: MemberMetadata["classic"], other: MemberMetadata["classic"]): boolean {
  if (one === null || other === null) return one === other;
  return (
    one.sessionTimeoutMs === other.sessionTimeoutMs &&
    one.protocols.length === other.protocols.length &&
    one.protocols.every(({ name, metadata }, index) => {
      const same = other.protocols[index]!;
      return name === same.name && Buffer.compare(metadata, same.metadata) === 0;
    })
  );
}

// ---- The target assignment ----

const serverAssignors: readonly ServerAssignor[] = [uniformAssignor, rangeAssignor];

/** Computes the target assignment for the group's epoch, and writes the differences. */
function updateTarget(draft: ConsumerDraft, settings: CoordinatorSettings): void {
  const { members, topics, target, regexes, epoch } = draft.group;
  const topicIdsByNames = new Map<readonly string[], readonly Uuid[]>();
  const assignedMembers: AssignedMember[] = [...members.values()].map((member) => {
    const { memberId, instanceId, assigned } = member;
    const names = topicNamesOf(member, regexes);
    const topicIds = topicIdsByNames.get(names) ?? topicIdsOf(names, topics);
    topicIdsByNames.set(names, topicIds);
    return { memberId, instanceId, topicIds, assigned, target: target.get(memberId) ?? noPartitions };
  });
  const partitionCounts = new Map(
    [...topics.values()].map(({ topicId, partitions }) => [topicId, partitions]),
  );
  const assignor = chooseAssignor(draft.group, settings);
  const assignment = assignor.assign({ members: assignedMembers, partitionCounts });
  for (const { memberId } of assignedMembers) {
    const before = target.get(memberId);
    const after = assignment.get(memberId) ?? noPartitions;
    if (before === undefined || !samePartitions(before, after)) draft.setTargetAssignment(memberId, after);
  }
  draft.setTargetEpoch(epoch);
}

/**
 * Returns the assignor that most members ask for. If none has a preference, returns the first configured one.
 */
export function chooseAssignor(
  { members }: ConsumerGroupImage,
  settings: CoordinatorSettings,
): ServerAssignor {
  const votes = new Map(settings.consumerAssignors.map((name) => [name, 0]));
  for (const { serverAssignor } of members.values()) {
    const count = serverAssignor === null ? undefined : votes.get(serverAssignor);
    if (count !== undefined) votes.set(serverAssignor!, count + 1);
  }
  let chosen: ServerAssignor | null = null;
  let mostVotes = -1;
  for (const [name, count] of votes) {
    const assignor = serverAssignors.find((one) => one.name === name);
    if (assignor === undefined || count <= mostVotes) continue;
    chosen = assignor;
    mostVotes = count;
  }
  return chosen ?? uniformAssignor;
}
