// core: the metadata with which a cluster continues after it has lost the majority of its voters. It is the
// survivor's image in a new generation, in the state after a full stop: all brokers are fenced, and each
// partition waits for one of its eligible replicas. The lost brokers keep their replicas, so that
// replacements with the same ids copy them.
import { generationOf, perGeneration, startOf } from "../../proto/peer/generations.ts";
import { positionAfterRecovery } from "../../proto/producer-ids.ts";
import { type MetadataImage, machineOf, type PartitionImage } from "./image.ts";
import { tieringConfigs } from "./tiers.ts";

/**
 * inSync: a surviving replica has every committed record, as far as the image knows. behind: the only
 * surviving replica was out of sync, and leads anyway. undecided: several were, so an unclean election must
 * find the longest. lost: no replica survives.
 */
export type PartitionFate = "inSync" | "behind" | "undecided" | "lost";

export interface Recovery {
  readonly generation: number;
  readonly term: number;
  /** The ids of the nodes that will not return. Their extra brokers are lost with them. */
  readonly lostIds: readonly number[];
}

export function recoveredImage(image: MetadataImage, { generation, term, lostIds }: Recovery): MetadataImage {
  const generations = generation - generationOf(image.end);
  const skipped = generations * perGeneration.epochs;
  const recover = (partition: PartitionImage): PartitionImage => ({
    ...partition,
    leader: -1,
    isr: [],
    elr: fateOf(image, partition, lostIds).eligible,
    lastKnownElr: [],
    leaderEpoch: partition.leaderEpoch + skipped,
    partitionEpoch: partition.partitionEpoch + skipped,
  });
  return {
    ...image,
    end: startOf(generation),
    epoch: term,
    configs: withDeletionPaused(image),
    nextProducerId: positionAfterRecovery(image.nextProducerId, generations),
    brokers: new Map([...image.brokers].map(([id, broker]) => [id, { ...broker, fenced: true }])),
    topics: new Map(
      [...image.topics].map(([id, topic]) => [id, { ...topic, partitions: topic.partitions.map(recover) }]),
    ),
  };
}

/** This may be a rehearsal on a copy, while the original cluster still needs its remote records. */
function withDeletionPaused({ configs, tiers, retiredTiers }: MetadataImage): MetadataImage["configs"] {
  if (tiers.size + retiredTiers.size === 0) return configs;
  const ofAllBrokers = new Map(configs.get("broker:")).set(tieringConfigs.mayDelete, "false");
  return new Map(configs).set("broker:", ofAllBrokers);
}

/** A lost replica stays eligible while no other one is, because its disk may still turn up. */
export function fateOf(
  image: MetadataImage,
  { replicas, isr, elr }: PartitionImage,
  lostIds: readonly number[],
): { readonly fate: PartitionFate; readonly eligible: readonly number[] } {
  const complete = replicas.filter((id) => isr.includes(id) || elr.includes(id));
  const surviving = replicas.filter((id) => !lostIds.includes(machineOf(image, id)));
  const inSync = surviving.filter((id) => complete.includes(id));
  if (inSync.length > 0) return { fate: "inSync", eligible: inSync };
  if (surviving.length === 1) return { fate: "behind", eligible: surviving };
  return { fate: surviving.length === 0 ? "lost" : "undecided", eligible: complete };
}
