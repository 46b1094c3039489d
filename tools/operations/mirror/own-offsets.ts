// shell: finds the offsets that only the target has, such as those of a group that was never mirrored. A
// recovered topic gets the source's groups instead of its own, so these would be lost.
import { listGroups } from "../../../client/admin/group-calls.ts";
import { hasClientCode } from "../../../client/errors.ts";
import { type TopicPartition, topicPartitionKey } from "../../../client/topic-partition.ts";
import { type SurveyedGroup, surveyGroups } from "../survey/survey.ts";
import type { MirrorEnds } from "./ends.ts";

export interface OwnOffset extends TopicPartition {
  readonly groupId: string;
  readonly isShareGroup: boolean;
  /** The start offset in a share group. */
  readonly offset: number;
}

/**
 * Groups that the login may not see are left out at the target, and count as absent at the source. Rejects
 * if a coordinator of the target does not respond, because its groups would seem to have no offsets.
 */
export async function offsetsOnlyHere(
  { source, target }: Pick<MirrorEnds, "source" | "target">,
  topics: ReadonlySet<string>,
): Promise<OwnOffset[]> {
  if (topics.size === 0) return [];
  const ids = (await listGroups(target, {})).map(({ groupId }) => groupId);
  const groups = await surveyGroups(target, ids);
  const cause = groups
    .flatMap(({ description, offsets }) => [description, offsets])
    .find((answer) => hasClientCode(answer, "TIMED_OUT"));
  if (cause instanceof Error) {
    const remedy = "run this command again once the brokers at --bootstrap respond";
    throw new Error(`cannot save the groups' offsets, so no topic was emptied; ${remedy}: ${cause.message}`);
  }
  const here = offsetsIn(groups).filter(({ topic }) => topics.has(topic));
  const there = offsetsIn(await surveyGroups(source, [...new Set(here.map(({ groupId }) => groupId))]));
  const keyOf = (one: OwnOffset): string => `${topicPartitionKey(one)} ${one.groupId}`;
  const known = new Set(there.map(keyOf));
  return here.filter((one) => !known.has(keyOf(one)));
}

function offsetsIn(groups: readonly SurveyedGroup[]): OwnOffset[] {
  return groups.flatMap(({ groupId, offsets, shared }) =>
    (offsets instanceof Error ? [] : offsets).flatMap(({ topic, partition, offset }) =>
      offset !== null && offset >= 0 ? [{ groupId, isShareGroup: !!shared, topic, partition, offset }] : [],
    ),
  );
}
