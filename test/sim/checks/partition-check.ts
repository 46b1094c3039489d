// test: the replicas of partitions, checked after every event of their broker: one leader for each leader
// epoch, committed records on every leader and in-sync replica, a high watermark that never goes back, and
// producer state that matches the log.

import type { PartitionLog } from "../../../cluster/log/partition-log.ts";
import type { Partition } from "../../../cluster/replication/partition.ts";
import { batch } from "../../../proto/batch/header.ts";
import type { CommittedLog } from "../committed-log.ts";
import { isCompacted } from "../compaction-load.ts";
import type { DiskLog } from "../disk-log.ts";
import { expiryMs } from "../plan.ts";
import type { SimNode } from "../sim-node.ts";
import { pointerOf } from "../tiered/bucket-check.ts";
import { riskyTopic } from "../tiered/plan.ts";
import type { ClusterView } from "./cluster-view.ts";

interface Remembered {
  life: number;
  partition: Partition;
  committed: CommittedLog;
  directoryId: string | null;
  highWatermark: number;
  leaderEpoch: number;
  ledEpoch: number;
  logEnd: number;
  localStart: number;
}

export class PartitionCheck {
  readonly #view: ClusterView;
  readonly #producers: ProducerCheck;
  /** The node that led, by partition and leader epoch. */
  readonly #leaders = new Map<string, string>();
  readonly #remembered = new Map<string, Remembered>();
  /** The same data by partition object, for speed, because it is used after every event. */
  readonly #byPartition = new WeakMap<Partition, Remembered>();
  truncations = 0;
  /** Replicas that were recreated in another log directory after theirs was lost. */
  recreated = 0;
  /** Followers that discarded a compacted log. */
  copiedAgain = 0;

  constructor(view: ClusterView) {
    this.#view = view;
    this.#producers = new ProducerCheck(view);
  }

  checkNode(node: SimNode): void {
    const replicas = node.running?.brokerServer?.replicas;
    if (replicas === undefined) return;
    for (const partition of replicas.partitions()) {
      if (partition.role !== "offline" && partition.id.topicName !== riskyTopic)
        this.#checkPartition(node, partition);
    }
  }

  /** Checks that every in-sync replica has all committed records; after each new image, and at the end. */
  checkInSyncSets(): void {
    const { latest } = this.#view;
    for (const topic of latest.topics.values()) {
      for (const { topicId, partition } of topic.partitions) {
        this.#checkInSyncSet(`${topic.name}-${partition}`, { topicId, partition });
      }
    }
  }

  #checkPartition(node: SimNode, partition: Partition): void {
    const remembered = this.#rememberedOf(node, partition);
    const { committed } = remembered;
    const { leaderEpoch, highWatermark } = partition;
    if (partition.isLeader && remembered.ledEpoch !== leaderEpoch) {
      remembered.ledEpoch = leaderEpoch;
      this.#checkNewLeader(node, partition, committed);
      this.#producers.check(node, partition);
    }
    const { logEndOffset } = partition;
    if (logEndOffset < remembered.logEnd) {
      this.truncations++;
      this.#producers.check(node, partition);
    }
    // A replica whose log was empty has taken its producer state from the leader.
    const { startOffset } = partition.log;
    if (
      this.#view.plan.tiered !== null &&
      startOffset > remembered.localStart &&
      startOffset < logEndOffset
    ) {
      remembered.localStart = startOffset;
      this.#producers.check(node, partition);
    }
    remembered.logEnd = logEndOffset;
    if (remembered.highWatermark === highWatermark) return;
    const { checks } = this.#view;
    const folder = `${partition.id.topicName}-${partition.id.partition}`;
    if (remembered.leaderEpoch === leaderEpoch) {
      checks.hold(
        "partition: the high watermark never goes back",
        highWatermark > remembered.highWatermark || this.#mayCopyAgain(node, partition),
        () => `${folder} on ${node.name}: from ${remembered.highWatermark} to ${highWatermark}`,
      );
    }
    const log = this.#view.logOf(node, folder);
    this.#checkHighWatermark({ node, partition, committed, log, from: remembered.highWatermark });
    remembered.highWatermark = highWatermark;
    remembered.leaderEpoch = leaderEpoch;
  }

  /**
   * A follower that has missed purged tombstones or markers discards its compacted log. That is safe only if
   * it cannot be elected.
   */
  #mayCopyAgain(node: SimNode, partition: Partition): boolean {
    const { topicId, topicName, partition: index } = partition.id;
    const { isr = [], elr = [] } = this.#view.latest.topics.get(topicId)?.partitions[index] ?? {};
    if (!isCompacted(topicName) || partition.isLeader || [...isr, ...elr].includes(node.id)) return false;
    this.copiedAgain++;
    return partition.highWatermark === partition.logStartOffset;
  }

  /** A new process, or another log directory, gets a new entry. */
  #rememberedOf(node: SimNode, partition: Partition): Remembered {
    const { id, directoryId } = partition;
    const same = this.#byPartition.get(partition);
    if (same !== undefined && same.life === node.lives && same.directoryId === directoryId) return same;
    const key = `${node.id}/${id.topicId}/${id.partition}`;
    const known = this.#remembered.get(key);
    if (known?.life === node.lives && known.directoryId !== directoryId) this.recreated++;
    const committed = this.#view.committedOf(id.topicId, id.partition);
    const fresh = {
      life: node.lives,
      directoryId,
      partition,
      committed,
      highWatermark: 0,
      leaderEpoch: -1,
      ledEpoch: -1,
      logEnd: 0,
      localStart: 0,
    };
    this.#remembered.set(key, fresh);
    this.#byPartition.set(partition, fresh);
    return fresh;
  }

  #checkNewLeader(node: SimNode, partition: Partition, committed: CommittedLog): void {
    const { checks } = this.#view;
    const { topicId, topicName, partition: index } = partition.id;
    const folder = `${topicName}-${index}`;
    const key = `${topicId}/${index}/${partition.leaderEpoch}`;
    const who = `${node.name}, process ${node.lives}`;
    const other = this.#leaders.get(key);
    checks.hold(
      "partition: one leader per leader epoch",
      other === undefined || other === who,
      () => `${folder} in leader epoch ${partition.leaderEpoch}: ${other} and ${who}`,
    );
    this.#leaders.set(key, who);
    // A broker that learns of its leadership only after a newer leader exists cannot commit anything.
    const now = this.#view.latest.topics.get(topicId)?.partitions[index];
    if (now === undefined || now.leaderEpoch > partition.leaderEpoch) return;
    if (isCompacted(topicName)) return;
    const difference = committed.difference(this.#view.logOf(node, folder), { from: 0, end: committed.end });
    checks.hold(
      "partition: a leader has all committed records",
      difference === null,
      () => `${folder} on ${node.name}, epoch ${partition.leaderEpoch}: ${difference}`,
    );
  }

  #checkHighWatermark(at: {
    node: SimNode;
    partition: Partition;
    committed: CommittedLog;
    log: DiskLog;
    from: number;
  }): void {
    const { node, partition, committed, log } = at;
    const { checks } = this.#view;
    const { topicName, topicId, partition: index } = partition.id;
    const { highWatermark } = partition;
    const where = `${topicName}-${index} on ${node.name}`;
    checks.hold(
      "partition: the high watermark is within the log",
      highWatermark <= log.end,
      () => `${where}: high watermark ${highWatermark}, log end ${log.end}`,
    );
    // Each replica compacts independently, so CompactionCheck compares these.
    if (isCompacted(topicName)) return;
    const from = Math.min(at.from, highWatermark);
    const difference = committed.difference(log, { from, end: highWatermark });
    checks.hold(
      "partition: a committed record is the same on every replica",
      difference === null,
      () => `${where}: ${difference}`,
    );
    if (highWatermark <= committed.end) return;
    checks.hold(
      "partition: only a leader commits",
      partition.isLeader,
      () => `${where} is ${partition.role} with ${highWatermark} committed; the leader has ${committed.end}`,
    );
    checks.hold(
      "partition: nothing is committed below min.insync.replicas",
      partition.leaderRole?.state.isBelowMinIsr !== true,
      () => `${where}: committed up to ${highWatermark} with ISR ${partition.leaderRole?.state.isr}`,
    );
    committed.extend(log, highWatermark);
    this.#checkInSyncSet(`${topicName}-${index}`, { topicId, partition: index });
  }

  #checkInSyncSet(folder: string, { topicId, partition }: { topicId: string; partition: number }): void {
    const { cluster, latest, plan, checks } = this.#view;
    const committed = this.#view.committedOf(topicId, partition);
    const image = latest.topics.get(topicId)?.partitions[partition];
    if (image === undefined || committed.end === 0) return;
    const expected = committed.batches.at(-1)!;
    for (const id of image.isr) {
      if (this.#view.mayLackRecords(id)) continue;
      const node = cluster.node(id);
      const log = this.#view.logOf(node, folder);
      const open = node.running?.brokerServer?.replicas?.partition(topicId, partition);
      const isOpen = open !== undefined && open.role !== "offline";
      // Retention has deleted the batch. RetentionCheck checks the log start offset.
      if (expected.end <= (isOpen ? log.start : log.startAfterGaps)) continue;
      const found = log.find(expected.base);
      const hasBatch = found?.crc === expected.crc && found.epoch === expected.epoch;
      checks.hold(
        "partition: every in-sync replica has all committed records",
        hasBatch
          ? plan.flushPolicy === "os" || log.wouldSurvive(found)
          : !isOpen && log.isJournaled(expected),
        () =>
          `${folder}: broker ${id} of the ISR ${image.isr} ` +
          `${hasBatch ? "has not synced" : "lacks"} the batch ${expected.base} to ${expected.end} of epoch ` +
          `${expected.epoch}; its log ends at ${log.end}`,
      );
    }
  }
}

/** Position of baseSequence in the header of a batch. */
const baseSequencePosition = 53;
const sequences = 0x8000_0000;

/**
 * For each producer, the replica must recognize its last batch as a duplicate, and accept the next one. This
 * can go wrong after a truncation, and when a replica becomes leader.
 */
class ProducerCheck {
  readonly #view: ClusterView;

  constructor(view: ClusterView) {
    this.#view = view;
  }

  check(node: SimNode, partition: Partition): void {
    const { topicName, partition: index } = partition.id;
    const log = this.#view.logOf(node, `${topicName}-${index}`);
    // The files may be newer or older than the replica's state. Compare only when both end at the same
    // offset.
    if (log.end !== partition.logEndOffset) return;
    for (const last of lastOfEach(this.#batchesOf(partition, log))) {
      const bytes = last.bytes.slice();
      // A marker may have raised the epoch. Offsets in transactions have no sequence numbers.
      if (batch.isControl(bytes, 0) || batch.baseSequence(bytes, 0) < 0) continue;
      const ageMs = (partition.log as PartitionLog).folder.env.clock.wallMs() - batch.maxTimestamp(bytes, 0);
      if (last.end <= partition.log.producerExpiry.end && ageMs >= expiryMs / 2) continue;
      const what = `producer ${batch.producerId(bytes, 0)} wrote the batch that ends at ${last.end}`;
      const where = `${topicName}-${index} on ${node.name} (${partition.role})`;
      const retry = partition.log.checkSequence(bytes, 0);
      this.#view.checks.hold(
        "partition: producer state matches the log",
        retry.kind === "duplicate" && retry.lastOffset === last.end - 1,
        () => `${where}: ${what}; a retry gives ${JSON.stringify(retry)}`,
      );
      const next = partition.log.checkSequence(nextBatch(bytes), 0);
      // As in Kafka, a leader whose log restarted above deleted records writes their retries again. The next
      // batch may be among those records too.
      const isDeleted = next.kind === "duplicate" && next.lastOffset < partition.logStartOffset;
      this.#view.checks.hold(
        "partition: producer state matches the log",
        next.kind === "append" || isDeleted,
        () => `${where}: ${what}; the next batch gives ${JSON.stringify(next)}`,
      );
    }
  }

  /** The batches of both tiers. */
  *#batchesOf({ id: { topicId, partition }, isLeader }: Partition, log: DiskLog): Iterable<WrittenBatch> {
    const start = pointerOf(this.#view.latest, topicId, partition)?.start ?? log.start;
    if (start < log.start && (isLeader || log.end > log.start)) {
      const { batches } = this.#view.committedOf(topicId, partition);
      // A follower that has restarted empty gets the producer state just before its first batch. That state
      // lacks what the leader has forgotten because of later batches, which the follower has yet to copy.
      const idOf = (bytes: Uint8Array | null): number => (bytes === null ? -1 : batch.producerId(bytes, 0));
      const goOn = new Set(batches.filter(({ end }) => end > log.end).map(({ bytes }) => idOf(bytes)));
      for (const { base, end, bytes } of batches)
        if (base >= start && end <= log.start && !goOn.has(idOf(bytes))) yield { end, bytes: bytes! };
    }
    for (const one of log.batches()) yield { end: one.end, bytes: log.bytesOf(one) };
  }
}

interface WrittenBatch {
  readonly end: number;
  readonly bytes: Uint8Array;
}

function lastOfEach(batches: Iterable<WrittenBatch>): Iterable<WrittenBatch> {
  const last = new Map<number, WrittenBatch>();
  for (const one of batches) {
    const id = batch.producerId(one.bytes, 0);
    if (id >= 0) last.set(id, one);
  }
  return last.values();
}

/** Only the fields that `checkSequence` reads are right. */
function nextBatch(bytes: Uint8Array): Uint8Array {
  const next = bytes.slice();
  const sequence = (batch.baseSequence(bytes, 0) + batch.lastOffsetDelta(bytes, 0) + 1) % sequences;
  new DataView(next.buffer, next.byteOffset).setInt32(baseSequencePosition, sequence);
  return next;
}
