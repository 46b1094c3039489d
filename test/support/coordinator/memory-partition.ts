// test: a partition of __consumer_offsets in memory, through several leaderships. A test can hold back its
// high watermark, make appends and reads fail, and put in what a compacted log may have: gaps, control
// batches and records of other programs.
import { realCodecs } from "../../../base/real/codecs.ts";
import type { ProducerIdentity } from "../../../cluster/coordinator/shard/coordinator-topic.ts";
import type { LedLog } from "../../../cluster/coordinator/shard/partition-journal.ts";
import { ProducerState } from "../../../cluster/log/producer-state.ts";
import { TransactionGuards } from "../../../cluster/replication/transaction-guards.ts";
import type { BatchToBuild } from "../../../proto/batch/build.ts";
import { buildBatch } from "../../../proto/batch/build.ts";
import { batch } from "../../../proto/batch/header.ts";
import { BrokerError, type ErrorName, errorName } from "../../../proto/errors.ts";
import type { TransactionEnd } from "../../../proto/peer/peer-api.ts";

interface StoredBatch {
  readonly baseOffset: number;
  readonly end: number;
  readonly bytes: Uint8Array;
}

export class MemoryPartition {
  readonly #batches: StoredBatch[] = [];
  readonly #listeners = new Set<() => void>();
  /** As in the log of a broker: what it knows about producers and their transactions. */
  producers = new ProducerState();
  logStartOffset = 0;
  logEndOffset = 0;
  highWatermark = 0;
  leaderEpoch = 0;
  /** The high watermark follows each append at once. */
  commitsAtOnce = true;
  /** The error of every append. */
  appendError: ErrorName | null = null;
  /** The error of every read. */
  readError: ErrorName | null = null;
  reads = 0;

  get batches(): readonly StoredBatch[] {
    return this.#batches;
  }

  /** Starts a new leadership, which ends the last one. */
  lead(): LedLog {
    const leaderEpoch = ++this.leaderEpoch;
    const log = new Leadership(this, leaderEpoch);
    this.#notify();
    return log;
  }

  /** Another broker leads. */
  resign(): void {
    this.leaderEpoch++;
    this.#notify();
  }

  commit(to = this.logEndOffset): void {
    this.highWatermark = Math.max(this.highWatermark, to);
    this.#notify();
  }

  /** As when a replica that lacks them becomes leader. */
  loseUncommitted(): void {
    while (this.#batches.length > 0 && this.#batches.at(-1)!.end > this.highWatermark) this.#batches.pop();
    this.logEndOffset = this.highWatermark;
    this.producers = new ProducerState();
    for (const { bytes } of this.#batches) this.producers.append(bytes, 0, 0);
  }

  /** Appends a batch as an earlier leader would have, and commits it. */
  put(given: Omit<BatchToBuild, "codecs">): void {
    this.append(buildBatch({ ...given, codecs: realCodecs }));
    this.commit();
  }

  /** Leaves a gap of `count` offsets, as compaction does. */
  skip(count: number): void {
    this.logEndOffset += count;
    this.commit();
  }

  append(bytes: Uint8Array): StoredBatch {
    if (this.appendError !== null) throw new BrokerError(this.appendError, "the test wants this error");
    const baseOffset = this.logEndOffset;
    batch.setBaseOffset(bytes, 0, baseOffset);
    batch.setLeaderEpoch(bytes, 0, this.leaderEpoch);
    const stored = { baseOffset, end: batch.nextOffset(bytes, 0), bytes };
    this.#batches.push(stored);
    this.producers.append(bytes, 0, 0);
    this.logEndOffset = stored.end;
    if (this.commitsAtOnce) this.highWatermark = this.logEndOffset;
    return stored;
  }

  read(offset: number, maxBytes: number): Uint8Array {
    this.reads++;
    if (this.readError !== null) throw new BrokerError(this.readError, "the test wants this error");
    let first = 0;
    let last = this.#batches.length;
    while (first < last) {
      const middle = (first + last) >>> 1;
      if (this.#batches[middle]!.end <= offset) first = middle + 1;
      else last = middle;
    }
    const found: Uint8Array[] = [];
    let size = 0;
    for (let index = first; index < this.#batches.length; index++) {
      const { end, bytes } = this.#batches[index]!;
      if (end > this.highWatermark || (size > 0 && size + bytes.length > maxBytes)) break;
      found.push(bytes);
      size += bytes.length;
    }
    return Buffer.concat(found);
  }

  watch(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  get watchers(): number {
    return this.#listeners.size;
  }

  #notify(): void {
    for (const listener of [...this.#listeners]) setImmediate(listener);
  }
}

class Leadership implements LedLog {
  readonly name = "__consumer_offsets-0";
  readonly leaderEpoch: number;
  readonly #partition: MemoryPartition;
  readonly #guards = new TransactionGuards(10);

  constructor(partition: MemoryPartition, leaderEpoch: number) {
    this.#partition = partition;
    this.leaderEpoch = leaderEpoch;
  }

  get logStartOffset(): number {
    return this.#partition.logStartOffset;
  }
  get logEndOffset(): number {
    return this.#partition.logEndOffset;
  }
  get highWatermark(): number {
    return this.#partition.highWatermark;
  }
  get isLeader(): boolean {
    return this.#partition.leaderEpoch === this.leaderEpoch;
  }
  append(bytes: Uint8Array): { baseOffset: number; end: number } {
    if (!this.isLeader) throw new BrokerError("NOT_LEADER_OR_FOLLOWER", "another broker leads");
    return this.#partition.append(bytes);
  }
  read(offset: number, maxBytes: number): Uint8Array {
    return this.#partition.read(offset, maxBytes);
  }
  guardTransaction(producer: ProducerIdentity): ProducerIdentity | null {
    return this.#isOpen(producer) ? null : this.#guards.take(producer, -1);
  }
  useGuard(producer: ProducerIdentity, guard: ProducerIdentity | null): void {
    const { producerId } = producer;
    this.#guards.use(guard, { producerId, sequence: -1, isOpen: this.#isOpen(producer) });
  }
  #isOpen({ producerId, producerEpoch }: ProducerIdentity): boolean {
    return this.#partition.producers.hasOpenTransaction(producerId, producerEpoch);
  }
  needsMarker(end: TransactionEnd): boolean {
    if (this.#guards.isLate(end)) return false;
    const check = this.#partition.producers.checkMarker(end);
    if (check.kind === "refuse") throw new BrokerError(errorName(check.errorCode), check.message);
    this.#guards.end(end);
    return check.kind === "append";
  }
  watch(listener: () => void): () => void {
    return this.#partition.watch(listener);
  }
}
