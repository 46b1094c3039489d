// test: checks the state that a compacted log represents, for all compacted topics including the
// coordinators'. However a replica has compacted or copied its log, a reader of committed records must find
// the same values and open transactions in it as in the full history, and a consumer must be able to resume
// anywhere.
import { realCodecs } from "../../../base/real/codecs.ts";
import type { Partition } from "../../../cluster/replication/partition.ts";
import { endOfEpochForReader } from "../../../cluster/replication/partition-reads.ts";
import { readTransactionMarker } from "../../../proto/batch/control.ts";
import { batch } from "../../../proto/batch/header.ts";
import { readRecords } from "../../../proto/batch/read.ts";
import { isCompacted } from "../compaction-load.ts";
import type { SimNode } from "../sim-node.ts";
import type { ClusterView } from "./cluster-view.ts";

interface Write {
  readonly key: string;
  readonly offset: number;
  readonly isTombstone: boolean;
}

/** The state that a reader of committed records builds from a sequence of batches. */
class LogState {
  end = 0;
  tombstones = 0;
  /** The last committed write of each key. */
  readonly values = new Map<string, Write>();
  /** The writes of open transactions, by producer id. */
  readonly open = new Map<number, Write[]>();
  /** Where the records of each leader epoch end. */
  readonly epochEnds = new Map<number, number>();

  add(bytes: Uint8Array): void {
    const producerId = batch.producerId(bytes, 0);
    this.end = batch.nextOffset(bytes, 0);
    this.epochEnds.set(batch.leaderEpoch(bytes, 0), this.end);
    if (batch.isControl(bytes, 0)) {
      const marker = readTransactionMarker(bytes, 0);
      if (marker?.isCommit === true) this.#apply(this.open.get(producerId) ?? []);
      if (marker !== null) this.open.delete(producerId);
      return;
    }
    const writes = readRecords(bytes, 0, realCodecs).map(({ key, value, offset }) => ({
      key: Buffer.from(key!).toString("latin1"),
      offset,
      isTombstone: value === null,
    }));
    if (!batch.isTransactional(bytes, 0)) this.#apply(writes);
    else this.open.set(producerId, [...(this.open.get(producerId) ?? []), ...writes]);
  }

  #apply(writes: readonly Write[]): void {
    for (const write of writes) {
      if (write.isTombstone) this.tombstones++;
      if (write.offset > (this.values.get(write.key)?.offset ?? -1)) this.values.set(write.key, write);
    }
  }

  /** The offset of the key's value; null if it has none at or above `start`. */
  offsetOf(key: string, start: number): number | null {
    const write = this.values.get(key);
    return write === undefined || write.isTombstone || write.offset < start ? null : write.offset;
  }
}

export class CompactedStateCheck {
  readonly #view: ClusterView;
  /** The history of all batches that were ever committed, by topic and partition. */
  readonly #histories = new Map<string, LogState>();
  readonly #ledEpochs = new WeakMap<Partition, number>();

  constructor(view: ClusterView) {
    this.#view = view;
  }

  get coordinatorTombstones(): number {
    const internal = [...this.#histories].filter(([name]) => name.startsWith("__"));
    return internal.reduce((sum, [, { tombstones }]) => sum + tombstones, 0);
  }

  checkNode(node: SimNode): void {
    for (const partition of this.#partitionsOf(node)) {
      if (!partition.isLeader) continue;
      const { leaderEpoch, id } = partition;
      if (this.#ledEpochs.get(partition) !== leaderEpoch) {
        this.#ledEpochs.set(partition, leaderEpoch);
        const current = this.#view.latest.topics.get(id.topicId)?.partitions[id.partition];
        // A broker that learns of its leadership late may lack what its successor has committed.
        if (current?.leaderEpoch === leaderEpoch) this.#compare(node, partition);
      }
      const history = this.#historyOf(partition);
      if (partition.highWatermark > history.end)
        this.#read(node, partition, history, partition.highWatermark);
    }
  }

  /** Checks every replica, when all are in sync. */
  final(): void {
    for (const node of this.#view.cluster.nodes)
      for (const partition of this.#partitionsOf(node)) this.#compare(node, partition);
  }

  *#partitionsOf(node: SimNode): Generator<Partition> {
    if (this.#view.plan.settings["log.cleaner.enable"] !== "true") return;
    for (const partition of node.running?.brokerServer?.replicas?.partitions() ?? [])
      if (partition.role !== "offline" && isCompacted(partition.id.topicName)) yield partition;
  }

  #historyOf(partition: Partition): LogState {
    const history = this.#histories.get(nameOf(partition)) ?? new LogState();
    this.#histories.set(nameOf(partition), history);
    return history;
  }

  #read(node: SimNode, partition: Partition, into: LogState, upTo: number): void {
    const log = this.#view.logOf(node, nameOf(partition));
    for (const one of log.batches(into.end)) {
      if (one.end > upTo) break;
      // Otherwise it is in an old segment that was merged into the one before, and is about to be deleted.
      if (one.base >= into.end) into.add(log.bytesOf(one).slice());
    }
  }

  /** For a replica that has all committed records. */
  #compare(node: SimNode, partition: Partition): void {
    const { checks } = this.#view;
    const history = this.#historyOf(partition);
    const { logStartOffset: start } = partition;
    const found = new LogState();
    found.end = this.#view.logOf(node, nameOf(partition)).find(start)?.base ?? start;
    this.#read(node, partition, found, history.end);
    const where = `${nameOf(partition)} on ${node.name} (${partition.role}), committed up to ${history.end}`;
    const unended = [...found.open.keys()].filter((producerId) => !history.open.has(producerId));
    checks.hold(
      "compaction: a replica has the end of every transaction that has ended",
      unended.length === 0,
      () => `${where}: it lacks the markers of the producers ${unended}`,
    );
    for (const key of new Set([...history.values.keys(), ...found.values.keys()])) {
      const expected = history.offsetOf(key, start);
      checks.hold(
        "compaction: a replica shows the committed value of every key",
        found.offsetOf(key, start) === expected,
        () =>
          `${where}: ${JSON.stringify(key)} has the value at ${found.offsetOf(key, start)}, not ${expected}`,
      );
    }
    for (const [epoch, end] of history.epochEnds) {
      const reported = endOfEpochForReader(partition.log, epoch);
      checks.hold(
        "compaction: no leader epoch ends before its committed records",
        reported.end >= end,
        () =>
          `${where}: the records of epoch ${epoch} end at ${end}; clients get ${JSON.stringify(reported)}`,
      );
    }
  }
}

function nameOf({ id }: Partition): string {
  return `${id.topicName}-${id.partition}`;
}
