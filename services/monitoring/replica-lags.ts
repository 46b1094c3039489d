// shell: reports where this broker's replicas end, and how long the records at given offsets have waited.
//
// A consumer that has read everything may have committed an offset below the end, because it is never given
// transaction markers, aborted records, or what compaction has removed. On an idle topic it stays there, so
// the wait counts from the next real record. Finding that record reads the log, once for each offset.
import type { Clock, Timer } from "../../base/ports/clock.ts";
import { sleep, withTimeout } from "../../base/with-timeout.ts";
import type { Partition } from "../../cluster/replication/partition.ts";
import type { ReplicaSet } from "../../cluster/replication/replica-set.ts";
import { batch } from "../../proto/batch/header.ts";
import { BrokerError } from "../../proto/errors.ts";
import type { PartitionLagsRequest, PartitionLagsResponse } from "../../proto/peer/peer-api.ts";
import { ArrivalTimes } from "./arrival-times.ts";

const sampleEveryMs = 5_000;
/** How long a request searches logs, with one read per turn. The next request continues from there. */
const searchMs = 200;
const readBytes = 16 * 1024;
/** Searches are forgotten in two generations of this size. */
const searchesMax = 25_000;

/** The search for the first record from a committed offset on. */
interface Search {
  /** There is no such record below this offset. */
  readonly next: number;
  readonly isDone: boolean;
}

type Replicas = Pick<ReplicaSet, "partition" | "partitions">;

const isServing = ({ role }: Partition): boolean => role === "leader" || role === "follower";

export class ReplicaLags {
  readonly #clock: Clock;
  readonly #replicas: Replicas;
  readonly #arrivals = new WeakMap<Partition, ArrivalTimes>();
  #searches = new Map<string, Search>();
  #olderSearches = new Map<string, Search>();
  #timer: Timer | null;

  constructor(clock: Clock, replicas: Replicas) {
    this.#clock = clock;
    this.#replicas = replicas;
    this.#timer = clock.after(sampleEveryMs, () => this.#sample());
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  async serve(request: PartitionLagsRequest): Promise<PartitionLagsResponse> {
    await this.#searchLogs(request);
    const partitions = request.partitions.map((query) => {
      const replica = this.#serving(query);
      if (replica === null) return { logStartOffset: 0, highWatermark: -1, waitedSeconds: [] };
      const waitedSeconds = query.offsets.map((offset) =>
        Math.floor(this.#waitedMs(replica, this.#searchOf(replica, offset).next) / 1_000),
      );
      return { logStartOffset: replica.logStartOffset, highWatermark: replica.highWatermark, waitedSeconds };
    });
    return { partitions };
  }

  #sample(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const replica of this.#replicas.partitions()) {
      if (!isServing(replica) || replica.highWatermark <= 0) continue;
      if (!this.#arrivals.has(replica)) this.#arrivals.set(replica, new ArrivalTimes());
      this.#arrivals.get(replica)!.sample(replica.highWatermark, nowMs);
    }
    this.#timer = this.#clock.after(sampleEveryMs, () => this.#sample());
  }

  #serving({ topicId, partition }: { topicId: string; partition: number }): Partition | null {
    const replica = this.#replicas.partition(topicId, partition);
    return this.#timer !== null && replica !== undefined && isServing(replica) ? replica : null;
  }

  #waitedMs(replica: Partition, offset: number): number {
    if (offset >= replica.highWatermark) return 0;
    return this.#arrivals.get(replica)?.waitedMs(offset, this.#clock.monotonicMs()) ?? 0;
  }

  #searchOf(replica: Partition, offset: number): Search {
    const key = keyOf(replica, offset);
    const known = this.#searches.get(key) ?? this.#olderSearches.get(key);
    const start = replica.logStartOffset;
    if (known === undefined || known.next < start) return { next: Math.max(offset, start), isDone: false };
    this.#remember(key, known);
    return known;
  }

  #remember(key: string, search: Search): void {
    if (this.#searches.set(key, search).size < searchesMax) return;
    this.#olderSearches = this.#searches;
    this.#searches = new Map();
  }

  /** Where the search continues; null if it is done, or cannot change the result. */
  #nextToRead(replica: Partition, offset: number): number | null {
    if (this.#waitedMs(replica, offset) === 0 || this.#serving(replica.id) !== replica) return null;
    const { next, isDone } = this.#searchOf(replica, offset);
    // An offset in tiered storage counts as a record: monitoring never waits for the store.
    return isDone || next >= replica.lastStableOffset || next < replica.log.startOffset ? null : next;
  }

  async #searchLogs({ partitions }: PartitionLagsRequest): Promise<void> {
    const open = partitions.flatMap((query) => {
      const replica = this.#serving(query);
      if (replica === null) return [];
      return query.offsets
        .filter((offset) => this.#nextToRead(replica, offset) !== null)
        .map((offset) => ({ replica, offset, lag: replica.highWatermark - offset }));
    });
    // A small lag is the most likely to consist of markers only.
    open.sort((one, other) => one.lag - other.lag);
    const deadlineMs = this.#clock.monotonicMs() + searchMs;
    // An unfinished search goes to the back of the queue, so that a long one holds up no other.
    for (const item of open) {
      const leftMs = deadlineMs - this.#clock.monotonicMs();
      if (leftMs <= 0) return;
      const pause = this.#searchOnce(item.replica, item.offset);
      if (pause === null) continue;
      await withTimeout(this.#clock, leftMs, pause);
      open.push(item);
    }
  }

  /** Returns what to wait for before the next read; null if the search has ended. */
  #searchOnce(replica: Partition, offset: number): Promise<void> | null {
    const from = this.#nextToRead(replica, offset);
    if (from === null) return null;
    try {
      const loaded = replica.log.preload({ from, maxBytes: readBytes });
      if (loaded !== null) return loaded;
      this.#remember(keyOf(replica, offset), searchBatches(replica, from));
      return sleep(this.#clock, 1);
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      this.#remember(keyOf(replica, offset), { next: from, isDone: true });
      replica.handleStorageError(error);
      return null;
    }
  }
}

/** Includes the leader epoch at the offset, which differs if an unclean election has rewritten the log. */
function keyOf({ id, log }: Partition, offset: number): string {
  return `${id.topicId} ${id.partition} ${offset} ${log.epochAt(offset)}`;
}

function searchBatches({ log, lastStableOffset: upTo }: Partition, from: number): Search {
  const bytes = log.read({ from, upTo, maxBytes: readBytes, minOneBatch: true });
  let next = bytes.length === 0 ? upTo : from;
  for (let at = 0; at < bytes.length; at += batch.byteLength(bytes, at)) {
    const range = { from: Math.max(from, batch.baseOffset(bytes, at)), upTo: batch.nextOffset(bytes, at) };
    const isSkipped =
      batch.isControl(bytes, at) ||
      batch.recordCount(bytes, at) === 0 ||
      (batch.isTransactional(bytes, at) &&
        log.abortedTransactions(range).some(({ producerId }) => producerId === batch.producerId(bytes, at)));
    if (!isSkipped) return { next: range.from, isDone: true };
    next = range.upTo;
  }
  return { next, isDone: false };
}
