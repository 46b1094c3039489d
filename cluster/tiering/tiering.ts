// shell: tiered storage on one broker. Leaders upload their stable records as objects, and the controller
// commits a pointer to the last one (cluster/metadata/tiers.ts). The pointer's start is the log start that
// clients see, while `ReplicaLog.startOffset` is where the local log begins. Followers know only the latter.
//
// This code deletes last copies, by these rules:
//
// 1. A local segment goes only if it lies below the committed end, and every in-sync replica has found the
//    store's marker. An upload is committed only if the marker is still there after it.
// 2. The controller commits a pointer only for the current leader, and only on top of the previous one.
// 3. An object goes only if it ends at or below the committed start. That includes those of deposed leaders.
// 4. A whole folder goes only if the metadata lists it as retired. Unknown folders are left alone.
// 5. Nothing leaves the store while the metadata may be an old copy, until an operator confirms.
//
// A broker without a store and without tiered topics runs none of this, not even a timer.
import { limits } from "../../base/limits.ts";
import type { Timer } from "../../base/ports/clock.ts";
import type { Observation } from "../../base/ports/metrics.ts";
import { StoreError } from "../../base/store-error.ts";
import { BrokerError } from "../../proto/errors.ts";
import type { RetentionLimits } from "../log/replica-log.ts";
import type { TierPointer } from "../metadata/tiers.ts";
import type { Partition } from "../replication/partition.ts";
import type { RemoteTiers, TopicIdPartition } from "../replication/replication-deps.ts";
import { Bucket } from "./bucket.ts";
import type { TieringDeps } from "./deps.ts";
import { LostObjectError } from "./history.ts";
import { PartitionTier, type TierJob, type TierStatus } from "./partition-tier.ts";
import { RetiredFolders } from "./retired-folders.ts";
import type { StoreLink } from "./store-link.ts";

const tickMs = 1_000;
const jobsMax = 16;
const retryMs = 2_000;

interface Slot {
  readonly tier: PartitionTier;
  isBusy: boolean;
  /** A job that keeps failing, such as a deletion that is denied, must not hold up the other kinds. */
  readonly retryAtMs: Partial<Record<TierJob["kind"], number>>;
}

export class Tiering implements RemoteTiers {
  readonly #deps: TieringDeps;
  readonly #bucket: Bucket;
  readonly #retired: RetiredFolders;
  readonly #slots = new Map<Partition, Slot>();
  /** The partitions that may have a job, in the order of their turns. */
  readonly #queue = new Set<Slot>();
  #jobs = 0;
  #jobBytes = 0;
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(deps: TieringDeps) {
    this.#deps = deps;
    this.#bucket = new Bucket(deps);
    this.#retired = new RetiredFolders(deps, this.#bucket.link);
    this.#observe();
  }

  get link(): Pick<StoreLink, "url" | "markerUrl" | "failure" | "isMarkerMissing"> {
    return this.#bucket.link;
  }

  /** The tiered partitions that this broker leads. */
  led(): PartitionTier[] {
    return [...this.#slots.values()].map(({ tier }) => tier).filter(({ isActive }) => isActive);
  }

  pointerOf({ topicId, partition }: TopicIdPartition): TierPointer | null {
    return this.#deps.image().tiers.get(topicId)?.pointers.get(partition) ?? null;
  }

  remoteLogOf({ topicId, partition: index }: Omit<TopicIdPartition, "topicName">): PartitionTier | null {
    const tierId = this.#deps.image().tiers.get(topicId)?.id;
    const partition = tierId === undefined ? undefined : this.#deps.replica(topicId, index);
    if (!partition?.isLeader) return null;
    const known = this.#slots.get(partition)?.tier;
    if (known?.role === partition.leaderRole && known.tierId === tierId) return known;
    known?.close();
    const tier = new PartitionTier(this.#bucket, partition, tierId!);
    this.#slots.set(partition, { tier, isBusy: false, retryAtMs: {} });
    return tier;
  }

  /** Null unless the partition is tiered and led here. */
  statusOf({ id }: Pick<Partition, "id">): TierStatus | null {
    const tier = this.remoteLogOf(id);
    return tier && this.#withDisk(tier, () => tier.status());
  }

  /** False if the partition is not tiered. */
  enforceRetention({ id }: Partition, limits: RetentionLimits): boolean {
    const tier = this.remoteLogOf(id);
    if (tier !== null) this.#withDisk(tier, () => tier.enforceRetention(limits));
    return tier !== null;
  }

  imageChanged(): void {
    const { store, image, clock } = this.#deps;
    if (this.#timer !== null || this.#isStopped || (store === null && image().tiers.size === 0)) return;
    this.#timer = clock.after(0, () => this.#tick());
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    for (const { tier } of this.#slots.values()) tier.close();
    this.#bucket.link.close();
  }

  // ---- Periodic work ----

  #tick(): void {
    const { clock, image, broker, isImageComplete } = this.#deps;
    const nowMs = clock.monotonicMs();
    this.#timer = clock.after(tickMs, () => this.#tick());
    if (!isImageComplete()) return;
    for (const topicId of image().tiers.keys())
      for (const { partition, leader } of image().topics.get(topicId)!.partitions)
        if (leader === broker.nodeId) this.remoteLogOf({ topicId, partition });
    for (const [partition, slot] of this.#slots) {
      const { tier } = slot;
      if (tier.isActive) {
        this.#withDisk(tier, () => tier.tick());
        this.#queue.add(slot);
      } else {
        tier.close();
        this.#slots.delete(partition);
      }
    }
    this.#bucket.link.tick(nowMs);
    this.#bucket.memory.dropIdle(nowMs);
    this.#bucket.memory.admitWaiting(nowMs);
    this.#retired.tick(nowMs);
    this.#startJobs();
  }

  #startJobs(): void {
    const nowMs = this.#deps.clock.monotonicMs();
    for (const slot of this.#queue) {
      if (this.#jobs >= jobsMax) return;
      const { tier, isBusy, retryAtMs } = slot;
      const isReady = ({ kind }: TierJob): boolean => nowMs >= (retryAtMs[kind] ?? 0);
      const job = isBusy || !tier.isActive ? null : this.#withDisk(tier, () => tier.jobs().find(isReady));
      // The partition keeps its turn, or small uploads would starve the large ones.
      if (job && this.#jobBytes > 0 && this.#jobBytes + job.bytes > this.#bucket.uploadBytesMax) return;
      this.#queue.delete(slot);
      if (job) void this.#run(slot, job);
    }
  }

  async #run(slot: Slot, job: TierJob): Promise<void> {
    const { clock, log } = this.#deps;
    const { tier } = slot;
    this.#count(slot, job, 1);
    try {
      await job.run();
    } catch (error) {
      if (error instanceof LostObjectError) tier.objectLost(error);
      else if (error instanceof BrokerError) tier.partition.handleStorageError(error);
      else if (!(error instanceof StoreError)) throw error;
      log.debug(
        { ...tier.partition.id, job: job.kind, error: error.message },
        "tiered storage will try again",
      );
      slot.retryAtMs[job.kind] = clock.monotonicMs() + retryMs;
    }
    this.#count(slot, job, -1);
    this.#queue.add(slot);
    this.#startJobs();
  }

  #count(slot: Slot, { bytes }: TierJob, by: 1 | -1): void {
    slot.isBusy = by > 0;
    this.#jobs += by;
    this.#jobBytes += by * bytes;
    this.#deps.memory.of.remote.add(by * bytes);
  }

  #withDisk<T>(tier: PartitionTier, run: () => T): T | null {
    try {
      return run();
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      tier.partition.handleStorageError(error);
      return null;
    }
  }

  // ---- Metrics ----

  #observe(): void {
    const { metrics, settings } = this.#deps;
    const statuses = (): { tier: PartitionTier; status: TierStatus }[] =>
      this.led().flatMap((tier) => {
        const status = this.statusOf(tier.partition);
        return status === null ? [] : [{ tier, status }];
      });
    const byTopic = (name: string, help: string, read: (status: TierStatus, tier: PartitionTier) => number) =>
      metrics.observed(`ottla_remote_${name}`, help, ["topic"], (): Observation[] => {
        const combine = name.endsWith("_seconds") ? Math.max : (one: number, other: number) => one + other;
        const values = new Map<string, number>();
        for (const { tier, status } of statuses()) {
          const hasLabel = values.has(tier.topicName) || values.size < limits.topicLabelsMax;
          const topic = hasLabel ? tier.topicName : "other";
          values.set(topic, combine(values.get(topic) ?? 0, read(status, tier)));
        }
        return [...values].map(([topic, value]) => ({ labels: { topic }, value }));
      });
    byTopic("bytes", "Bytes in tiered storage, of partitions led here", (status) => status.remoteBytes);
    byTopic("local_bytes", "Bytes on disk, of tiered partitions led here", (_, tier) => tier.log.sizeBytes);
    byTopic("upload_lag_bytes", "Bytes that are not uploaded yet", (status) => status.uploadLagBytes);
    const waited = "How long the oldest record that is not uploaded has waited";
    byTopic("upload_lag_seconds", waited, (status) => status.uploadLagMs / 1_000);
    const overdue = "The largest upload lag beyond ottla.remote.upload.interval.ms";
    metrics.observed("ottla_remote_upload_overdue_seconds", overdue, [], () => {
      const lagMs = statuses().reduce((most, { status }) => Math.max(most, status.uploadLagMs), 0);
      return [{ labels: {}, value: Math.max(0, lagMs - settings().uploadIntervalMs) / 1_000 }];
    });
  }
}
