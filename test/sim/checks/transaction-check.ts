// test: transactions in the logs of the brokers: the last stable offset of each replica, the markers, and the
// states in __transaction_state, checked when they are committed.
import { realCodecs } from "../../../base/real/codecs.ts";
import { packRecord } from "../../../cluster/coordinator/shard/coordinator-topic.ts";
import {
  decodeTransactionRecord,
  isEnding,
  type Transaction,
} from "../../../cluster/coordinator/transactions/transaction.ts";
import type { TransactionShard } from "../../../cluster/coordinator/transactions/transaction-shard.ts";
import { transactionsTopic } from "../../../cluster/metadata/internal-topics.ts";
import type { Partition } from "../../../cluster/replication/partition.ts";
import { batch } from "../../../proto/batch/header.ts";
import { readRecords } from "../../../proto/batch/read.ts";
import type { SimNode } from "../sim-node.ts";
import { transitionProblem } from "../transaction-states.ts";
import { type Marker, type OpenTransaction, UnstableLog } from "../unstable-log.ts";
import type { ClusterView } from "./cluster-view.ts";

interface Remembered {
  readonly highWatermark: number;
  readonly logEnd: number;
  readonly leaderEpoch: number;
  readonly lastStable: number;
}

export class TransactionCheck {
  readonly #view: ClusterView;
  /** By topic id and partition. */
  readonly #logs = new Map<string, UnstableLog>();
  readonly #remembered = new WeakMap<Partition, Remembered>();
  /** The committed transactions by id, for each partition of __transaction_state. */
  readonly #states = new Map<number, Map<string, Transaction>>();
  /** The committed end at the last check, by the store of a loaded partition. */
  readonly #checkedEnds = new WeakMap<TransactionShard["store"], number>();
  /** By producer id and epoch of the markers. */
  readonly #outcomes = new Map<string, { readonly isCommit: boolean; readonly where: string }>();
  /** Markers of transactions that had records in the partition. */
  markers = 0;
  /** Partitions of __transaction_state that a coordinator has loaded with records in them. */
  loaded = 0;

  constructor(view: ClusterView) {
    this.#view = view;
  }

  /** The transactions that are open in these topics, as text. */
  openIn(topics: readonly string[]): string[] {
    return [...this.#logs.values()].flatMap(({ name, topic, open }) =>
      topics.includes(topic)
        ? [...open.values()].map((one) => `${name} at ${one.firstOffset}, producer ${one.producerId}`)
        : [],
    );
  }

  checkNode(node: SimNode): void {
    if (this.#view.plan.transactions === null) return;
    const server = node.running?.brokerServer;
    for (const partition of server?.replicas?.partitions() ?? [])
      if (partition.role !== "offline") this.#checkPartition(node, partition);
    for (const { store } of server?.transactions.loadedShards() ?? []) this.#checkStore(node, store);
  }

  // ---- The last stable offset ----

  #checkPartition(node: SimNode, partition: Partition): void {
    const { highWatermark, logEndOffset: logEnd, leaderEpoch } = partition;
    const before = this.#remembered.get(partition);
    if (before?.highWatermark === highWatermark && before.logEnd === logEnd) return;
    const log = this.#logOf(partition);
    if (partition.isLeader && highWatermark > log.end) this.#extend(node, partition, log);
    const lastStable = partition.log.lastStableOffset(highWatermark);
    const { checks } = this.#view;
    const where = `${log.name} on ${node.name} (${partition.role}) with high watermark ${highWatermark}`;
    // A tiered transaction has ended, but a follower may not know yet that its marker is committed.
    const least = this.#view.plan.tiered === null ? 0 : partition.log.startOffset;
    const expected = Math.max(least, log.lastStableOffset(highWatermark));
    checks.hold(
      "transactions: the last stable offset is where the first open transaction begins",
      lastStable === expected || lastStable === this.#lastStableOnDisk(node, log, highWatermark),
      () => `${where}: it is ${lastStable}, and should be ${expected}`,
    );
    // PartitionCheck reports a high watermark that moves backwards.
    checks.hold(
      "transactions: the last stable offset never goes back",
      before?.leaderEpoch !== leaderEpoch ||
        highWatermark < before.highWatermark ||
        lastStable >= before.lastStable,
      () => `${where}: from ${before?.lastStable} to ${lastStable}`,
    );
    this.#remembered.set(partition, { highWatermark, logEnd, leaderEpoch, lastStable });
  }

  #lastStableOnDisk(node: SimNode, log: UnstableLog, highWatermark: number): number {
    const disk = this.#view.logOf(node, log.name);
    const batches = Array.from(disk.batches(log.lastStableOffset(highWatermark)), (one) => disk.bytesOf(one));
    return log.lastStableOffsetWith(batches, highWatermark);
  }

  #logOf({ id: { topicId, topicName, partition } }: Partition): UnstableLog {
    const key = `${topicId}/${partition}`;
    const log = this.#logs.get(key) ?? new UnstableLog(topicName, partition);
    this.#logs.set(key, log);
    return log;
  }

  // ---- Committed records ----

  /** Adds what this leader has committed. */
  #extend(node: SimNode, { highWatermark }: Partition, log: UnstableLog): void {
    const disk = this.#view.logOf(node, log.name);
    for (const one of disk.batches(log.end)) {
      if (one.end > highWatermark) return;
      if (one.base < log.end) continue;
      const bytes = disk.bytesOf(one);
      if (log.topic === transactionsTopic) this.#addStates(log.partition, bytes);
      const known = log.open.get(batch.producerId(bytes, 0));
      if (batch.isTransactional(bytes, 0) && !batch.isControl(bytes, 0)) this.#checkWrite(log, bytes);
      const marker = log.add(bytes);
      if (marker !== null && known !== undefined) this.#checkMarker(log, marker, known);
    }
  }

  /** With the newer protocol each transaction has an epoch of its own. */
  #checkWrite({ name, open }: UnstableLog, bytes: Uint8Array): void {
    const producerId = batch.producerId(bytes, 0);
    const epoch = batch.producerEpoch(bytes, 0);
    if (open.get(producerId)?.producerEpoch === epoch) return;
    for (const log of this.#logs.values()) {
      const other = log.open.get(producerId)?.producerEpoch ?? epoch;
      this.#view.checks.hold(
        "transactions: a producer has one open transaction",
        other === epoch,
        () => `producer ${producerId}: epoch ${epoch} in ${name}, and epoch ${other} is open in ${log.name}`,
      );
    }
  }

  /** Markers without a higher epoch can be of several transactions. */
  #checkMarker(log: UnstableLog, marker: Marker, { producerEpoch }: OpenTransaction): void {
    this.markers++;
    if (marker.producerEpoch === producerEpoch) return;
    const key = `${marker.producerId}/${marker.producerEpoch}`;
    const first = this.#outcomes.get(key) ?? { isCommit: marker.isCommit, where: log.name };
    this.#outcomes.set(key, first);
    this.#view.checks.hold(
      "transactions: all markers of a transaction say the same",
      first.isCommit === marker.isCommit,
      () =>
        `producer ${marker.producerId}, epoch ${marker.producerEpoch}: ${textOf(first.isCommit)} in ` +
        `${first.where}, and ${textOf(marker.isCommit)} in ${log.name}`,
    );
  }

  // ---- Coordinators ----

  #statesOf(partition: number): Map<string, Transaction> {
    const states = this.#states.get(partition) ?? new Map<string, Transaction>();
    this.#states.set(partition, states);
    return states;
  }

  #addStates(partition: number, bytes: Uint8Array): void {
    const { checks } = this.#view;
    const states = this.#statesOf(partition);
    for (const { offset, key, value } of readRecords(bytes, 0, realCodecs)) {
      const { transactionalId, transaction } = decodeTransactionRecord(packRecord({ key: key!, value }))!;
      const before = states.get(transactionalId) ?? null;
      const problem = transitionProblem(before, transaction);
      checks.hold(
        "transactions: only allowed state transitions",
        problem === null,
        () => `${transactionsTopic}-${partition} at ${offset}, ${transactionalId}: ${problem}`,
      );
      if (before !== null && isEnding(before.state)) this.#checkComplete(before);
      if (transaction === null) states.delete(transactionalId);
      else states.set(transactionalId, transaction);
    }
  }

  /** `transaction` is the state before it completed. */
  #checkComplete({ transactionalId, producerId, partitions }: Transaction): void {
    const open = [...this.#logs.values()].filter(
      (log) => partitions.get(log.topic)?.includes(log.partition) && log.open.has(producerId),
    );
    this.#view.checks.hold(
      "transactions: a transaction is complete once all its markers are committed",
      open.length === 0,
      () => `${transactionalId}, producer ${producerId}: no marker in ${open.map(({ name }) => name)}`,
    );
  }

  #checkStore(node: SimNode, store: TransactionShard["store"]): void {
    const { committedEnd, partition } = store;
    const before = this.#checkedEnds.get(store);
    if (before === committedEnd) return;
    if (before === undefined && committedEnd > 0) this.loaded++;
    this.#checkedEnds.set(store, committedEnd);
    const log = [...this.#logs.values()].find(
      (one) => one.topic === transactionsTopic && one.partition === partition,
    );
    // A deposed coordinator may learn about commits late, or never.
    if (log?.end !== committedEnd) return;
    const expected = textOfAll(this.#statesOf(partition).values());
    const found = textOfAll(store.committed.values());
    this.#view.checks.hold(
      "transactions: a coordinator has the committed state of all its transactions",
      found === expected,
      () => `${log.name} at ${committedEnd} on ${node.name} is ${found}; committed was ${expected}`,
    );
  }
}

function textOf(isCommit: boolean): string {
  return isCommit ? "commit" : "abort";
}

function textOfAll(transactions: Iterable<Transaction>): string {
  const all = [...transactions].sort((one, other) => (one.transactionalId < other.transactionalId ? -1 : 1));
  return JSON.stringify(all, (_key, value) => (value instanceof Map ? [...value] : value));
}
