// core: metadata.version, the metadata level that the whole cluster uses. Each release knows a range of
// levels, and the metadata holds the cluster's level. A record or field that an older release would misread
// is written only from the level that introduced it. So brokers can be upgraded one by one, and back again,
// until an operator raises the level.
//
//   1  the basic records; only builds before release 0.1 are limited to it
//   2  reassignments (replicas being added and removed, in PartitionRecord and PartitionChangeRecord)
//   3  transactions: all brokers write markers, and hide what is not committed
//   4  security: records for ACLs, SCRAM users and quotas
//   5  several brokers on a node: registrations name the node, and controllers keep replicas apart;
//      the sync journal, whose records an older release would not restore after a power cut
//   6  mirrors: their records, and topics that refuse producers; compression.type is applied
//   7  share groups: all brokers serve them; settings of groups, and of dead-letter topics
//   8  delayed records of share groups, which are stored in pages; locks that members can reclaim;
//      tiered storage
//
// Sources: KIP-584 (features), KIP-778 (upgrades of KRaft)
import type { MetadataImage, MetadataVersionRange } from "./image.ts";

/** Kafka's name for the feature; the levels are Ottla's own. */
export const metadataVersionFeature = "metadata.version";

/**
 * Levels that this release knows. A new level gets the next number, and at least two later releases know it.
 */
export const knownVersions: MetadataVersionRange = { min: 1, max: 8 };

/** The level that each feature needs. */
export const requiredVersion = {
  reassignments: 2,
  transactions: 3,
  security: 4,
  extraBrokers: 5,
  syncJournal: 5,
  mirrors: 6,
  compression: 6,
  shareGroups: 7,
  delayedRecords: 8,
  tiering: 8,
} as const;

/**
 * A config of the topics that had a compression.type when it had no effect. Their consumers may lack the
 * codec, so it is applied only once it is set again.
 */
export const dormantCompressionMark = "ottla.compression.dormant";

/**
 * The transaction protocol version, with Kafka's levels (KIP-890). It is not stored, because it follows from
 * metadata.version: once transactions are enabled, coordinators serve clients of all levels.
 */
export const transactionVersionFeature = "transaction.version";
export const transactionVersionMax = 2;

/** Returns 0 if transactions are not enabled. */
export function transactionVersionOf(metadataVersion: number): number {
  return metadataVersion >= requiredVersion.transactions ? transactionVersionMax : 0;
}

/** It also follows from metadata.version. Kafka's level 2 adds dead letters (KIP-1191). */
export const shareVersionFeature = "share.version";
export const shareVersionMax = 2;

/** Returns 0 if share groups are not enabled. */
export function shareVersionOf(metadataVersion: number): number {
  return metadataVersion >= requiredVersion.shareGroups ? shareVersionMax : 0;
}

/** The levels of a build before release 0.1, which sends none when it registers. */
export const preReleaseVersions: MetadataVersionRange = { min: 1, max: 1 };

/** The cluster's level; 0 before the first controller has set it. */
export function metadataVersionOf(image: Pick<MetadataImage, "features">): number {
  return image.features.get(metadataVersionFeature) ?? 0;
}

/** Why the cluster cannot have `things`, which need the level `required`; null if it can. */
export function levelTooLow(image: MetadataImage, things: string, required: number): string | null {
  const level = metadataVersionOf(image);
  if (level >= required) return null;
  return (
    `${things} need ${metadataVersionFeature} ${required}, and this cluster has ${level}: ` +
    "upgrade all nodes, then run: ottla cluster upgrade"
  );
}

/** Why a node that knows `range` cannot be part of a cluster on this level; null if it can. */
export function metadataVersionProblem(level: number, range: MetadataVersionRange): string | null {
  if (level === 0 || (level >= range.min && level <= range.max)) return null;
  const knows = range.min === range.max ? `${range.max}` : `${range.min} to ${range.max}`;
  const remedy =
    level > range.max
      ? "start a release that knows it, or lower the level first, where that is possible"
      : "raise the level with the release before this one first";
  return `${metadataVersionFeature} of this cluster is ${level}, and this release knows ${knows}: ${remedy}`;
}
