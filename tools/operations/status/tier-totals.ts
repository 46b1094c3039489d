// core: what leaders report about tiered partitions, and the totals that displays show.
import type { ResponseOf } from "../../../proto/kafka/apis.ts";

/** `localBytes` is the size of the leader's replica. Its older part is usually remote as well. */
export type PartitionTier = ResponseOf<"DescribeLogDirs">["tiers"][number];

export type TierTotals = Pick<PartitionTier, "localBytes" | "remoteBytes" | "uploadLagBytes" | "uploadLagMs">;

export function tierTotals(tiers: readonly PartitionTier[]): TierTotals {
  const sum = (field: keyof TierTotals): number => tiers.reduce((all, one) => all + one[field], 0);
  return {
    localBytes: sum("localBytes"),
    remoteBytes: sum("remoteBytes"),
    uploadLagBytes: sum("uploadLagBytes"),
    uploadLagMs: tiers.reduce((longest, one) => Math.max(longest, one.uploadLagMs), 0),
  };
}

/** The size of a partition's records. Those in both tiers count once, unless uploads are off. */
export function wholeBytes(tier: PartitionTier): number {
  const { state, localBytes, remoteBytes, uploadLagBytes } = tier;
  if (tier.localStartOffset <= tier.logStartOffset) return localBytes;
  return remoteBytes + (state === "uploading" ? uploadLagBytes : localBytes);
}

export interface TieringSummary extends TierTotals {
  readonly topics: number;
  /** Those of tiered topics that no leader has reported, and that the totals therefore lack. */
  readonly unknownPartitions: number;
}

/** Null if no topic is tiered. `reported` has what each broker said; a deposed leader's does not count. */
export function tieringSummary(
  reported: ReadonlyMap<number, readonly PartitionTier[]>,
  topics: readonly { name: string; partitions: readonly { leader: number }[] }[],
): TieringSummary | null {
  const byName = new Map(topics.map(({ name, partitions }) => [name, partitions]));
  const tiers = [...reported].flatMap(([id, some]) =>
    some.filter(({ topic, partition }) => byName.get(topic)?.[partition]?.leader === id),
  );
  if (tiers.length === 0) return null;
  const names = [...new Set(tiers.map(({ topic }) => topic))];
  const partitions = names.reduce((all, name) => all + byName.get(name)!.length, 0);
  return { topics: names.length, unknownPartitions: partitions - tiers.length, ...tierTotals(tiers) };
}
