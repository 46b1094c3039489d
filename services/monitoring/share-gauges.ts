// shell: the gauges of the share groups that this broker coordinates.
import { limits } from "../../base/limits.ts";
import type { Observation } from "../../base/ports/metrics.ts";
import { statesOf } from "../../cluster/coordinator/share/states.ts";
import type { GroupImage } from "../../cluster/coordinator/state/group-image.ts";
import type { BrokerShares, GroupState, SurveyedState } from "../coordination/broker-shares.ts";
import type { GroupLagsDeps } from "./group-lags.ts";
import { ScrapedValue } from "./scraped-value.ts";

type Fold = (total: number, partition: SurveyedState) => number;

const gauges: readonly (readonly [name: string, help: string, fold: Fold])[] = [
  [
    "waiting_records",
    "Records that wait for a worker",
    (sum, one) => sum + Math.max(0, one.lag - one.heldCount - one.delayedCount),
  ],
  ["held_records", "Records that workers hold", (sum, one) => sum + Math.max(0, one.heldCount)],
  ["delayed_records", "Records that wait for a delayed retry", (sum, one) => sum + one.delayedCount],
  [
    "deleted_records",
    "Records that were deleted before they were finished, since the group was last reset or moved",
    (sum, one) => sum + one.deletedCount,
  ],
  [
    "retention_ratio",
    "How much of the topic's retention the oldest unfinished record has used",
    (max, one) => Math.max(max, one.retentionPercent / 100),
  ],
  [
    "failed_records",
    "Records that were rejected, ran out of attempts or became dead letters since the last reset or move",
    (sum, one) => sum + one.state.failedCount,
  ],
  ["waiting_seconds", "Age of the oldest waiting record", (max, one) => Math.max(max, one.waitedSeconds)],
  [
    "blocked_partitions",
    "Partitions with a full window, or that cannot store their progress or dead letters",
    (sum, one) => sum + Number(one.problem !== ""),
  ],
  [
    "unknown_partitions",
    "Partitions whose leader did not answer",
    (sum, one) => sum + Number(one.heldCount < 0),
  ],
];

/** Returns the function to call before a scrape. */
export function observeShareGroups(
  { clock, metrics, groups, image }: GroupLagsDeps,
  shares: Pick<BrokerShares, "survey">,
): () => Promise<void> {
  const shareGroups = (): GroupImage[] =>
    [...groups.committedGroups()]
      .filter(({ share }) => share !== undefined)
      .slice(0, limits.groupLagSeriesMax);
  const byTopic = new ScrapedValue(clock, async () => {
    const states = shareGroups().flatMap(({ groupId, share }): GroupState[] =>
      [...share!.states.keys()]
        .flatMap((topicId) => statesOf(share!, image().topics.get(topicId)))
        .map((state) => ({ groupId, state })),
    );
    const surveyed = await shares.survey(states, { asksForAge: true });
    const grouped = Map.groupBy(surveyed, ({ groupId, state }) => state.topicId + groupId);
    return [...grouped.values()].slice(0, limits.groupLagSeriesMax);
  });
  for (const [name, help, fold] of gauges)
    metrics.observed(`ottla_share_${name}`, help, ["group", "topic"], () =>
      (byTopic.value ?? []).flatMap((partitions): Observation[] => {
        const { groupId: group, state } = partitions[0]!;
        const topic = image().topics.get(state.topicId)?.name;
        return topic === undefined ? [] : [{ labels: { group, topic }, value: partitions.reduce(fold, 0) }];
      }),
    );
  metrics.observed("ottla_share_members", "Members of a share group", ["group"], () =>
    shareGroups().map(({ groupId, share }) => ({ labels: { group: groupId }, value: share!.members.size })),
  );
  return () => byTopic.refresh();
}
