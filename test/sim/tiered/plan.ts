// test: how a `tiered-` seed sets up tiered storage. Objects and segments are tiny, and local retention is
// short, so that a record is only in the bucket a second or two after it was written.
import type { BucketFaults } from "../../../base/virtual/object-store.ts";
import { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import { aimOf } from "../subjects.ts";

export const remoteUrl = "s3://history/";
export const deleteDelayMs = 700;
/** This topic allows unclean elections, so only the records in the bucket are certain to stay. */
export const riskyTopic = "risky";

/** What can happen to the bucket, or to one broker's access to it, for a while. */
export const bucketTroubles = ["down", "denied", "damagedReads", "missingReads", "unmounted"] as const;
export type BucketTrouble = (typeof bucketTroubles)[number];

export interface TieredPlan {
  /** Broker settings. */
  readonly settings: Readonly<Record<string, string>>;
  readonly topicSettings: Readonly<Record<string, string>>;
  readonly requestFaults: BucketFaults;
  readonly troubles: readonly BucketTrouble[];
  /** One broker has wrong keys for this long after the start, ms. */
  readonly lockedOutMs: number;
  /** Tiering and uploads are switched off and on. */
  readonly hasSwitches: boolean;
  /** Topics are written, and then deleted or switched off together with their history. */
  readonly hasRetirements: boolean;
  /** The run lasts until retired tiers are deleted, which takes over a minute of virtual time. */
  readonly awaitsRetired: boolean;
  readonly hasUncleanElections: boolean;
  /** The bucket is still down while the cluster recovers from the other faults. */
  readonly endsWithOutage: boolean;
}

export function tieredPlanOf(seed: string): TieredPlan | null {
  if (aimOf(seed) !== "tiered") return null;
  const random = new SeededRandom(seed).fork("tiers");
  // A request without a response costs 20 s of virtual time.
  const loses = random.chance(0.15);
  const hasRetirements = random.chance(0.25);
  const failing = (): number => random.pick([0, 0, 0.02, 0.1]);
  const losing = (): number => (loses ? random.pick([0.003, 0.02]) : 0);
  return {
    settings: {
      "ottla.remote.url": remoteUrl,
      "ottla.remote.upload.interval.ms": String(random.pick([0, 0, 0, 500, 1_500])),
      // The small budgets give objects several chunks, and make downloads wait for memory.
      "ottla.memory.budget.bytes": String(random.pick([2 ** 17, 2 ** 17, 2 ** 19, 2 ** 28])),
    },
    topicSettings: {
      "remote.storage.enable": "true",
      "segment.bytes": String(random.pick([1_000, 2_000, 5_000])),
      "file.delete.delay.ms": String(deleteDelayMs),
      ...random.pick<Record<string, string>>([
        { "local.retention.bytes": "0" },
        { "local.retention.ms": "1" },
        { "local.retention.ms": "400" },
      ]),
    },
    requestFaults: { failBefore: failing(), failAfter: failing(), stall: losing(), latePut: losing() },
    troubles: bucketTroubles.filter(() => random.chance(0.35)),
    lockedOutMs: random.chance(0.15) ? random.between(3_000, 7_000) : 0,
    hasSwitches: random.chance(0.35),
    hasRetirements,
    awaitsRetired: hasRetirements && random.chance(0.4),
    hasUncleanElections: random.chance(0.3),
    endsWithOutage: random.chance(0.3),
  };
}
