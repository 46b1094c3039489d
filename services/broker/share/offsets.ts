// shell: DescribeShareGroupOffsets, AlterShareGroupOffsets and DeleteShareGroupOffsets.

import { type Uuid, zeroUuid } from "../../../base/uuid.ts";
import type { ShareDraft } from "../../../cluster/coordinator/share/share-draft.ts";
import { newShareState, statesOf, unknown } from "../../../cluster/coordinator/share/states.ts";
import { emptyShareGroup } from "../../../cluster/coordinator/state/share-image.ts";
import { findTopic } from "../../../cluster/metadata/image.ts";
import { isWellFormed, startOf } from "../../../cluster/share/window.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import type { RequestOf, ResponseOf } from "../../../proto/kafka/apis.ts";
import { isCopy } from "../../../proto/mirror.ts";
import { partitionKey } from "../../../proto/share.ts";
import type { BrokerDeps } from "../deps.ts";
import { errorFields } from "../error-fields.ts";
import { noError, shareHandlerOf } from "./groups.ts";

type RequestedGroup = RequestOf<"DescribeShareGroupOffsets">["groups"][number];
type DescribedTopics = ResponseOf<"DescribeShareGroupOffsets">["groups"][number]["topics"];

const errorCode = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
const noPartition = { errorCode, errorMessage: "there is no such topic or partition" };
const noOffsets = { errorCode, errorMessage: "the group has no offsets in this topic" };
const badOffset = { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: "offsets range from -1 to 2^52" };
const badRanges = { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: "the unfinished ranges are invalid" };

export async function handleDescribeShareGroupOffsets(
  deps: BrokerDeps,
  request: RequestOf<"DescribeShareGroupOffsets">,
): Promise<ResponseOf<"DescribeShareGroupOffsets">> {
  const groups = request.groups.map(async (group) => {
    const { groupId } = group;
    try {
      return { groupId, ...noError, topics: await describeOffsets(deps, group, request) };
    } catch (error) {
      return { groupId, ...errorFields(error), topics: [] };
    }
  });
  return { throttleTimeMs: 0, groups: await Promise.all(groups) };
}

async function describeOffsets(
  deps: BrokerDeps,
  { groupId, topics }: RequestedGroup,
  { asksForDelivery, asksForProgress }: RequestOf<"DescribeShareGroupOffsets">,
): Promise<DescribedTopics> {
  const { image } = deps.metadata;
  const group = shareHandlerOf(deps, groupId).find(groupId) ?? emptyShareGroup;
  const requested =
    topics?.map((one) => ({ ...one, topicId: findTopic(image, one.topicName)?.topicId ?? zeroUuid })) ??
    [...group.states.keys()].flatMap((topicId) => {
      const topic = image.topics.get(topicId);
      return topic ? [{ topicId, topicName: topic.name, partitions: [...topic.partitions.keys()] }] : [];
    });
  const known = requested.flatMap(({ topicId, partitions }) =>
    statesOf(group, image.topics.get(topicId), partitions).map((state) => ({ groupId, state })),
  );
  const surveyed = new Map((await deps.shares.survey(known)).map((one) => [partitionKey(one.state), one]));
  return requested.map(({ topicName, topicId, partitions }) => ({
    topicName,
    topicId,
    partitions: partitions.map((partition) => {
      const found = surveyed.get(partitionKey({ topicId, partition }));
      const delivery = asksForDelivery ? found : undefined;
      return {
        partitionIndex: partition,
        startOffset: found === undefined ? unknown : startOf(found.state),
        leaderEpoch: Math.max(0, found?.state.leaderEpoch ?? 0),
        lag: found?.lag ?? unknown,
        ...noError,
        heldRecords: delivery?.heldCount ?? unknown,
        failedRecords: delivery?.state.failedCount ?? unknown,
        problem: delivery?.problem ?? "",
        delayedRecords: delivery?.delayedCount ?? unknown,
        deletedRecords: delivery?.deletedCount ?? unknown,
        end: asksForProgress && found ? found.state.end : unknown,
        ranges: asksForProgress && found ? found.state.ranges : [],
      };
    }),
  }));
}

export async function handleAlterShareGroupOffsets(
  deps: BrokerDeps,
  { groupId, topics }: RequestOf<"AlterShareGroupOffsets">,
): Promise<ResponseOf<"AlterShareGroupOffsets">> {
  const responses = await changeOffsets(deps, groupId, (draft) =>
    topics.map(({ topicName, partitions, copyId }) => {
      const { image } = deps.metadata;
      const topic = findTopic(image, topicName);
      const applies = copyId === zeroUuid || (copyId === topic?.topicId && isCopy(image.mirrors.get(copyId)));
      const results = partitions.map(({ partitionIndex, startOffset, ...given }) => {
        if (topic?.partitions[partitionIndex] === undefined) return { partitionIndex, ...noPartition };
        const progress = given.end === unknown ? { end: startOffset, ranges: [] } : given;
        if (progress.end < unknown || progress.end > 2 ** 52) return { partitionIndex, ...badOffset };
        if (!isWellFormed(progress)) return { partitionIndex, ...badRanges };
        if (applies) draft.setProgress(topic, partitionIndex, progress);
        return { partitionIndex, ...noError };
      });
      return { topicName, topicId: topic?.topicId ?? zeroUuid, partitions: results };
    }),
  );
  return { throttleTimeMs: 0, ...noError, responses };
}

export async function handleDeleteShareGroupOffsets(
  deps: BrokerDeps,
  { groupId, topics }: RequestOf<"DeleteShareGroupOffsets">,
): Promise<ResponseOf<"DeleteShareGroupOffsets">> {
  const responses = await changeOffsets(deps, groupId, (draft) => {
    draft.requireGroup();
    const dropped = new Set<Uuid>();
    const results = topics.map(({ topicName }) => {
      const topicId = findTopic(deps.metadata.image, topicName)?.topicId ?? zeroUuid;
      dropped.add(topicId);
      return { topicName, topicId, ...(draft.group.states.has(topicId) ? noError : noOffsets) };
    });
    draft.dropTopics((topicId) => dropped.has(topicId));
    return results;
  });
  return { throttleTimeMs: 0, ...noError, responses };
}

/**
 * Changes a group without members, and tells the leaders to drop the states that they have loaded. A leader
 * that misses this is fenced at its next call to the coordinator.
 */
export async function changeOffsets<Reply>(
  deps: BrokerDeps,
  groupId: string,
  change: (draft: ShareDraft) => Reply,
): Promise<Reply> {
  const { reply, records, stateEpoch } = await shareHandlerOf(deps, groupId).change(groupId, (draft) => {
    draft.requireEmpty();
    return { reply: change(draft), records: draft.records, stateEpoch: draft.stateEpoch };
  });
  const changed = records.filter((record) => record.kind === "shareState");
  await deps.shares.survey(changed.map((at) => ({ groupId, state: newShareState(at, stateEpoch, unknown) })));
  return reply;
}
