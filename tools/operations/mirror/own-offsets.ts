// shell: finds the offsets that only the target has, such as those of a group that was never mirrored. A
// recovered topic gets the source's groups instead of its own, so these would be lost.
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { listGroups } from "../../../client/admin/group-calls.ts";
import { describeTopics, listTopics } from "../../../client/admin/topic-calls.ts";
import { hasBrokerCode, hasClientCode } from "../../../client/errors.ts";
import { type TopicPartition, topicPartitionKey } from "../../../client/topic-partition.ts";
import { type SurveyedGroup, surveyGroups } from "../survey/survey.ts";
import { type MirrorEnds, someOf } from "./ends.ts";

export interface OwnOffset extends TopicPartition {
  readonly groupId: string;
  readonly isShareGroup: boolean;
  /** The start offset in a share group. */
  readonly offset: number;
  /** False if the source could not report on the group, and so may have a newer offset. */
  readonly isConfirmed: boolean;
}

interface Options {
  /** Warn instead of rejecting if a coordinator of the target is unavailable. */
  readonly mayBeIncomplete: boolean;
  readonly onMessage: (text: string) => void;
}

const offsetsTopic = "__consumer_offsets";

/** Rejects if a coordinator of the target is unavailable, since its groups would seem to lack offsets. */
export async function offsetsOnlyHere(
  { source, target }: Pick<MirrorEnds, "source" | "target">,
  topics: ReadonlySet<string>,
  { mayBeIncomplete, onMessage }: Options,
): Promise<OwnOffset[]> {
  if (topics.size === 0) return [];
  const ids = (await listGroups(target, {})).map(({ groupId }) => groupId);
  const groups = await surveyGroups(target, ids);
  const outage =
    groups.flatMap(failuresOf).find((error) => hasClientCode(error, "TIMED_OUT"))?.message ??
    (await offlineCoordinators(target));
  if (outage !== null && !mayBeIncomplete) {
    const remedy =
      "run this command again once the brokers at --bootstrap respond (--force would lose those offsets)";
    throw new Error(`cannot save the groups' offsets, so no topic was emptied; ${remedy}: ${outage}`);
  }
  if (outage !== null) onMessage(`warning: the offsets of some groups cannot be saved: ${outage}`);
  const isDenied = (error: Error): boolean => hasBrokerCode(error, "GROUP_AUTHORIZATION_FAILED");
  const hidden = groups.filter((one) => failuresOf(one).some(isDenied)).map(({ groupId }) => groupId);
  if (hidden.length > 0)
    onMessage(
      "warning: if these groups have offsets in the recovered topics, saving them needs DESCRIBE on the " +
        `group, which the login at --bootstrap lacks: ${someOf(hidden)}`,
    );
  const here = offsetsIn(groups).filter(({ topic }) => topics.has(topic));
  const there = await surveyGroups(source, [...new Set(here.map(({ groupId }) => groupId))]);
  const unconfirmed = new Set(there.filter((one) => failuresOf(one).length > 0).map((one) => one.groupId));
  const keyOf = (one: TopicPartition & { groupId: string }): string =>
    `${topicPartitionKey(one)} ${one.groupId}`;
  const known = new Set(offsetsIn(there).map(keyOf));
  return here
    .filter((one) => !known.has(keyOf(one)))
    .map((one) => ({ ...one, isConfirmed: !unconfirmed.has(one.groupId) }));
}

function failuresOf({ description, offsets }: SurveyedGroup): Error[] {
  return [description, offsets]
    .filter((answer) => answer instanceof Error)
    .filter((error) => !hasBrokerCode(error, "GROUP_ID_NOT_FOUND"));
}

/** No broker lists the groups of an offline partition. Null if there is none, or if the login cannot tell. */
async function offlineCoordinators(target: AdminCalls): Promise<string | null> {
  const visible = await listTopics(target, { internal: true });
  if (!visible.some(({ name }) => name === offsetsTopic)) return null;
  const { partitions } = (await describeTopics(target, [offsetsTopic]))[0]!;
  const offline = partitions.filter(({ leader }) => leader < 0);
  if (offline.length === 0) return null;
  return `there is no leader for ${someOf(offline.map(({ partition }) => `${offsetsTopic}-${partition}`))}`;
}

function offsetsIn(groups: readonly SurveyedGroup[]): Omit<OwnOffset, "isConfirmed">[] {
  return groups.flatMap(({ groupId, offsets, shared }) =>
    (offsets instanceof Error ? [] : offsets).flatMap(({ topic, partition, offset }) =>
      offset !== null && offset >= 0 ? [{ groupId, isShareGroup: !!shared, topic, partition, offset }] : [],
    ),
  );
}
