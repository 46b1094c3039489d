// core: groups of the consumer protocol as administrators see them: their state, ConsumerGroupDescribe, and
// the records that delete one.
import { BrokerError, ErrorCode } from "../../../proto/errors.ts";
import type { ResponseOf } from "../../../proto/kafka/apis.ts";
import type { MetadataImage } from "../../metadata/image.ts";
import type { CoordinatorSettings } from "../coordinator-settings.ts";
import {
  type ConsumerGroupImage,
  type ConsumerMember,
  type GroupImage,
  memberState,
  noPartitions,
  type PartitionsByTopic,
  type WrittenRecord,
} from "../state/group-image.ts";
import { tombstonesFor } from "./consumer-draft.ts";
import { chooseAssignor } from "./membership.ts";

/** Uses the state names of Kafka's tools, which show "Dead" for a group that does not exist. */
export function consumerGroupStateOf({
  members,
  epoch,
  targetEpoch,
}: ConsumerGroupImage): "Empty" | "Assigning" | "Reconciling" | "Stable" {
  if (members.size === 0) return "Empty";
  if (epoch > targetEpoch) return "Assigning";
  for (const { state, memberEpoch } of members.values()) {
    if (state !== memberState.stable || memberEpoch !== targetEpoch) return "Reconciling";
  }
  return "Stable";
}

type DescribedGroup = Omit<ResponseOf<"ConsumerGroupDescribe">["groups"][number], "authorizedOperations">;
type DescribedMember = DescribedGroup["members"][number];

const memberTypes = { classic: 0, consumer: 1 } as const;

/** If `group` is null or a classic group, the entry has the error GROUP_ID_NOT_FOUND. */
export function describeConsumerGroup(
  group: GroupImage | null,
  groupId: string,
  { image, settings }: { image: MetadataImage; settings: CoordinatorSettings },
): DescribedGroup {
  const consumer = group?.consumer ?? null;
  if (consumer === null) {
    return {
      errorCode: ErrorCode.GROUP_ID_NOT_FOUND,
      errorMessage: `there is no group '${groupId}' of the consumer protocol`,
      groupId,
      groupState: "",
      groupEpoch: 0,
      assignmentEpoch: 0,
      assignorName: "",
      members: [],
    };
  }
  return {
    errorCode: ErrorCode.NONE,
    errorMessage: null,
    groupId,
    groupState: consumerGroupStateOf(consumer),
    groupEpoch: consumer.epoch,
    assignmentEpoch: consumer.targetEpoch,
    assignorName: chooseAssignor(consumer, settings).name,
    members: [...consumer.members.values()].map((member) => describeMember(member, consumer, image)),
  };
}

function describeMember(
  member: ConsumerMember,
  { target }: ConsumerGroupImage,
  image: MetadataImage,
): DescribedMember {
  const targetAssignment = target.get(member.memberId) ?? noPartitions;
  return {
    memberId: member.memberId,
    instanceId: member.instanceId,
    rackId: member.rackId,
    memberEpoch: member.memberEpoch,
    clientId: member.clientId,
    clientHost: member.clientHost,
    subscribedTopicNames: [...member.subscribedTopicNames],
    subscribedTopicRegex: member.subscribedTopicRegex ?? "",
    assignment: { topicPartitions: describePartitions(member.assigned, image) },
    targetAssignment: { topicPartitions: describePartitions(targetAssignment, image) },
    memberType: member.classic === null ? memberTypes.consumer : memberTypes.classic,
  };
}

/** Omits deleted topics, whose names are unknown. */
function describePartitions(
  partitions: PartitionsByTopic,
  image: MetadataImage,
): DescribedMember["assignment"]["topicPartitions"] {
  return [...partitions].flatMap(([topicId, numbers]) => {
    const topic = image.topics.get(topicId);
    return topic === undefined ? [] : [{ topicId, topicName: topic.name, partitions: [...numbers] }];
  });
}

/** Returns the records that delete the group. Throws NON_EMPTY_GROUP. */
export function deleteConsumerGroup({ groupId, consumer }: GroupImage): readonly WrittenRecord[] {
  if (consumer === null) return [];
  if (consumer.members.size > 0) {
    const text = `group '${groupId}' has ${consumer.members.size} members; they must leave first`;
    throw new BrokerError("NON_EMPTY_GROUP", text);
  }
  return tombstonesFor(groupId, consumer);
}
