// shell: finds the offsets that only the target has, such as those of a group that was never mirrored. A
// recovered topic gets the source's groups instead of its own, so these would be lost.
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { listGroups } from "../../../client/admin/group-calls.ts";
import { type TopicPartition, topicPartitionKey } from "../../../client/topic-partition.ts";
import { surveyGroups } from "../survey/survey.ts";
import type { MirrorEnds } from "./ends.ts";

export interface OwnOffset extends TopicPartition {
  readonly groupId: string;
  readonly isShareGroup: boolean;
  /** The start offset in a share group. */
  readonly offset: number;
}

/** Groups that the login may not see are left out at the target, and count as absent at the source. */
export async function offsetsOnlyHere(
  { source, target }: MirrorEnds,
  topics: ReadonlySet<string>,
): Promise<OwnOffset[]> {
  const ids = (await listGroups(target, {})).map(({ groupId }) => groupId);
  const here = (await offsetsOf(target, ids)).filter(({ topic }) => topics.has(topic));
  const there = await offsetsOf(source, [...new Set(here.map(({ groupId }) => groupId))]);
  const keyOf = (one: OwnOffset): string => `${topicPartitionKey(one)} ${one.groupId}`;
  const known = new Set(there.map(keyOf));
  return here.filter((one) => !known.has(keyOf(one)));
}

async function offsetsOf(calls: AdminCalls, ids: readonly string[]): Promise<OwnOffset[]> {
  return (await surveyGroups(calls, ids)).flatMap(({ groupId, offsets, shared }) =>
    (offsets instanceof Error ? [] : offsets).flatMap(({ topic, partition, offset }) =>
      offset !== null && offset >= 0 ? [{ groupId, isShareGroup: !!shared, topic, partition, offset }] : [],
    ),
  );
}
