// test: what compaction may do to a log: remaining records keep their content and offset, the last value of
// each key stays, and deleted values do not come back. Compares the replicas of the compacted topic with
// what leaders committed, whenever their files have changed, after each start, and when they become
// leaders.

import { realCodecs } from "../../../base/real/codecs.ts";
import type { Partition } from "../../../cluster/replication/partition.ts";
import { batch } from "../../../proto/batch/header.ts";
import { readRecords } from "../../../proto/batch/read.ts";
import { compactedPartitions, compactedTopic } from "../compaction-load.ts";
import type { DiskBatch, DiskLog } from "../disk-log.ts";
import type { CompactionPlan } from "../plan.ts";
import type { SimNode } from "../sim-node.ts";
import type { ClusterView } from "./cluster-view.ts";

/** The clocks of the nodes differ a little. */
const clockToleranceMs = 100;

interface Record {
  readonly key: string;
  readonly value: string | null;
  /** Virtual time. */
  readonly committedMs: number;
}

/** All records of a partition that were ever committed, by offset. */
interface CommittedRecords {
  readonly records: (Record | undefined)[];
  end: number;
  /** The highest log start offset of a leader. */
  start: number;
}

interface Remembered {
  readonly life: number;
  readonly directoryId: string | null;
  readonly sizeBytes: number;
  readonly ledEpoch: number;
}

export class CompactionCheck {
  readonly #view: ClusterView;
  readonly #compaction: CompactionPlan | null;
  readonly #committed: readonly CommittedRecords[] = compactedPartitions.map(() => ({
    records: [],
    end: 0,
    start: 0,
  }));
  readonly #remembered = new Map<string, Remembered>();
  /** The records of batches that were read before. */
  readonly #decoded = new WeakMap<DiskBatch, { offset: number; key: string; value: string | null }[]>();
  /** The most records that compaction had removed from a replica. */
  removedMax = 0;
  /** The most tombstones that compaction had removed from a replica. */
  tombstonesRemovedMax = 0;

  constructor(view: ClusterView) {
    this.#view = view;
    this.#compaction = view.plan.compaction;
  }

  startOf(partition: number): number {
    return this.#committed[partition]!.start;
  }

  checkNode(node: SimNode): void {
    if (this.#compaction === null) return;
    for (const partition of this.#partitionsOf(node)) this.#checkPartition(node, partition);
  }

  *#partitionsOf(node: SimNode): Generator<Partition> {
    const topicId = this.#view.latest.topicIdsByName.get(compactedTopic);
    if (topicId === undefined) return;
    for (const index of compactedPartitions) {
      const partition = node.running?.brokerServer?.replicas?.partition(topicId, index);
      if (partition !== undefined && partition.role !== "offline") yield partition;
    }
  }

  #checkPartition(node: SimNode, partition: Partition): void {
    const { partition: index } = partition.id;
    const folder = `${compactedTopic}-${index}`;
    const committed = this.#committed[index]!;
    if (partition.isLeader) {
      const { highWatermark } = partition;
      committed.start = Math.max(committed.start, partition.logStartOffset);
      if (highWatermark > committed.end)
        this.#extend(committed, this.#view.logOf(node, folder), highWatermark);
    }
    const key = `${node.id}/${index}`;
    const before = this.#remembered.get(key);
    const { leaderEpoch, directoryId } = partition;
    const { sizeBytes } = partition.log;
    const isSame = before?.life === node.lives && before.directoryId === directoryId;
    const leads = partition.isLeader && before?.ledEpoch !== leaderEpoch;
    // Records that were appended to a checked log need no check.
    const hasOnlyGrown = isSame && sizeBytes >= before.sizeBytes && !leads;
    const ledEpoch = partition.isLeader ? leaderEpoch : (before?.ledEpoch ?? -1);
    if (!isSame || leads || sizeBytes !== before.sizeBytes)
      this.#remembered.set(key, { life: node.lives, directoryId, sizeBytes, ledEpoch });
    if (hasOnlyGrown) return;
    const log = this.#view.logOf(node, folder);
    const now = this.#view.latest.topics.get(partition.id.topicId)?.partitions[index];
    const isCurrentLeader = leads && now !== undefined && now.leaderEpoch <= leaderEpoch;
    const upTo = isCurrentLeader ? committed.end : Math.min(partition.highWatermark, committed.end);
    const where = `n${node.id}, ${index}`;
    const deleted = log.deletedTooEarly();
    this.#view.checks.hold(
      "compaction: old segments stay until their replacement is durable",
      deleted.length === 0,
      () => `${where}: a power cut could lose ${deleted.join(", ")}`,
    );
    this.#compare(committed, log, { upTo, start: partition.logStartOffset, where });
  }

  /** Checks every replica after the faults. */
  final(): void {
    if (this.#compaction === null) return;
    for (const node of this.#view.cluster.nodes) {
      for (const partition of this.#partitionsOf(node)) {
        const { partition: index } = partition.id;
        const log = this.#view.logOf(node, `${compactedTopic}-${index}`);
        const committed = this.#committed[index]!;
        const where = `n${node.id}, ${index}, after the faults`;
        const { logStartOffset: start } = partition;
        this.#compare(committed, log, { upTo: committed.end, start, where });
      }
    }
  }

  #extend(committed: CommittedRecords, log: DiskLog, upTo: number): void {
    const committedMs = this.#view.cluster.world.scheduler.nowMs;
    for (const one of log.batches(committed.end)) {
      if (one.end > upTo) break;
      if (one.base < committed.end) continue;
      for (const { offset, key, value } of this.#decode(log, one))
        committed.records[offset] = { key, value, committedMs };
      committed.end = one.end;
    }
  }

  #decode(log: DiskLog, one: DiskBatch) {
    const known = this.#decoded.get(one);
    if (known !== undefined) return known;
    const bytes = log.bytesOf(one).slice();
    const isData = !batch.isControl(bytes, 0);
    const records = isData ? readRecords(bytes, 0, realCodecs) : [];
    const decoded = records.map(({ offset, key, value }) => ({
      offset,
      key: Buffer.from(key!).toString(),
      value: value === null ? null : Buffer.from(value).toString(),
    }));
    this.#decoded.set(one, decoded);
    return decoded;
  }

  #compare(
    committed: CommittedRecords,
    log: DiskLog,
    at: { upTo: number; start: number; where: string },
  ): void {
    const { upTo, start, where } = at;
    const found = this.#readRemaining(committed, log, at);
    const last = new Map<string, number>();
    let committedCount = 0;
    for (let offset = start; offset < committed.end; offset++) {
      const one = committed.records[offset];
      if (one === undefined) continue;
      if (offset < upTo) committedCount++;
      last.set(one.key, offset);
    }
    this.removedMax = Math.max(this.removedMax, committedCount - found.size);
    let tombstonesRemoved = 0;
    for (const [key, offset] of last) {
      // A newer value above `upTo` may already have removed the older ones on the leader that this replica
      // copies.
      if (offset >= upTo) continue;
      const isThere = found.has(offset);
      const { value, committedMs } = committed.records[offset]!;
      this.#view.checks.hold(
        "compaction: the last value of every key stays",
        isThere || value === null,
        () => `${where}: the last value of ${key} at ${offset} is lost; ${upTo} is committed`,
      );
      if (isThere) continue;
      tombstonesRemoved++;
      this.#checkRemovedTombstone(key, { offset, committedMs, where, found, committed });
    }
    this.tombstonesRemovedMax = Math.max(this.tombstonesRemovedMax, tombstonesRemoved);
  }

  #checkRemovedTombstone(
    key: string,
    at: {
      offset: number;
      committedMs: number;
      where: string;
      found: ReadonlySet<number>;
      committed: CommittedRecords;
    },
  ): void {
    const { offset, committedMs, where, found, committed } = at;
    const { checks, cluster } = this.#view;
    const isClockRight = cluster.world.stats.clockJumps === 0;
    const dueMs = committedMs + this.#compaction!.deleteRetentionMs - clockToleranceMs;
    checks.hold(
      "compaction: a tombstone stays for delete.retention.ms",
      !isClockRight || cluster.world.scheduler.nowMs >= dueMs,
      () => `${where}: the tombstone of ${key} at ${offset} was removed before ${dueMs}`,
    );
    const older = [...found].find((one) => one < offset && committed.records[one]!.key === key);
    checks.hold(
      "compaction: deleted values do not come back",
      older === undefined,
      () => `${where}: the tombstone of ${key} at ${offset} is removed, but the value at ${older} is there`,
    );
  }

  /** Returns the offsets that the replica has, and checks their records. */
  #readRemaining(
    committed: CommittedRecords,
    log: DiskLog,
    { upTo, start, where }: { upTo: number; start: number; where: string },
  ) {
    const found = new Set<number>();
    let next = 0;
    for (const one of log.batches()) {
      // An old segment that was merged into the one before it, and is about to be deleted.
      if (one.base < next) continue;
      next = one.end;
      if (one.end > upTo) break;
      for (const { offset, key, value } of this.#decode(log, one)) {
        if (offset < start) continue;
        const expected = committed.records[offset];
        this.#view.checks.hold(
          "compaction: remaining records keep their content and offset",
          expected?.key === key && expected.value === value,
          () => `${where}: ${offset} has ${key} ${value}, not ${expected?.key} ${expected?.value}`,
        );
        found.add(offset);
      }
    }
    return found;
  }
}
