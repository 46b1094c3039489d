// port: what tiered storage needs from the rest of the broker.
import type { MemoryBudget } from "../../base/memory-budget.ts";
import type { Env } from "../../base/ports/env.ts";
import type { ObjectStore } from "../../base/ports/object-store.ts";
import type { Uuid } from "../../base/uuid.ts";
import type { RetentionLimits } from "../log/replica-log.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { TierChange } from "../metadata/tiers.ts";
import type { Partition } from "../replication/partition.ts";

/** Of one topic. */
export interface TierSettings {
  /** If false, remote records stay readable, but none are added, and local retention rests. */
  readonly isUploading: boolean;
  readonly local: RetentionLimits;
  /** How long objects stay in the store once they are below the log start. */
  readonly deleteDelayMs: number;
}

/** Of the broker. */
export interface TieringSettings {
  readonly uploadIntervalMs: number;
  readonly uploadBytesPerSecond: number;
  readonly downloadBytesPerSecond: number;
  readonly mayDelete: boolean;
}

export interface TieringDeps extends Pick<Env, "clock" | "random" | "codecs" | "log" | "metrics"> {
  readonly clusterId: Uuid;
  /** `epoch` is that of its registration, -1 before it. */
  readonly broker: { readonly nodeId: number; readonly epoch: number };
  /** Null if this broker has no ottla.remote.url. */
  readonly store: ObjectStore | null;
  readonly memory: MemoryBudget;
  /** The image that the replicas have, or are being changed to. */
  image(): MetadataImage;
  /** False while the image may be older than this process. */
  isImageComplete(): boolean;
  replica(topicId: Uuid, partition: number): Partition | undefined;
  settings(): TieringSettings;
  topicSettings(topicName: string): TierSettings;
  /** Resolves once `image` has the change. After a BrokerError, it may or may not be committed. */
  commit(change: TierChange): Promise<void>;
}
