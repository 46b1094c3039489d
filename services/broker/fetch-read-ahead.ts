// shell: reads and verifies a consumer's next records while it is busy with the last response. A fetch that
// begins where an earlier one ended is sequential. If it leaves records behind, the next ones are read once
// its response has been sent, and the next response is sent from that buffer without a copy.
//
// Nothing here decides what a consumer gets. Each fetch makes all its checks and then offers the batches to
// the log, which ignores them if their segment was truncated or replaced.
//
// Invariants: a buffer belongs to one expected fetch, one response or the free list. Together they
// stay within `bytesMax`, and each is released within three sweeps of its last use.
import { limits } from "../../base/limits.ts";
import { type MemoryBudget, MemoryHold } from "../../base/memory-budget.ts";
import type { Clock } from "../../base/ports/clock.ts";
import type { BatchesAhead } from "../../cluster/log/replica-log.ts";
import type { RequestContext } from "../../proto/broker-api.ts";
import type { ClientPartition } from "./deps.ts";

const MiB = 1024 * 1024;
/** It borrows no more than this, and no more than an eighth of the memory budget. */
const bytesMax = 32 * MiB;
const partitionBytesMax = 4 * MiB;
/**
 * No further partitions of a response are read ahead beyond these limits. A fast consumer would be back
 * before that work is done, and the bytes would have left the CPU's cache when they are sent.
 */
const responseBytes = MiB;
const responsePartitionsMax = 4;
const readersPerPartitionMax = 16;
export const sweepEveryMs = 1_000;
const marginBytes = limits.responseMarginBytes;

type Replica = Pick<ClientPartition, "readAhead">;

/** The fetch that would continue an earlier one. */
export interface ExpectedFetch {
  readonly replica: Replica;
  readonly offset: number;
  readonly maxBytes: number;
  batches: BatchesAhead | undefined;
  buffer: Uint8Array | null;
  /** True once it has seen a sweep. The next one removes it. */
  isOld: boolean;
  isRemoved: boolean;
}

/** What a response carries for one partition. */
export interface PartitionProgress {
  readonly replica: Replica;
  readonly expected: ExpectedFetch | undefined;
  readonly records: Uint8Array;
  /** The offset after the records. */
  readonly next: number;
  /** True if the consumer may read beyond `next`. */
  readonly isBehind: boolean;
  /** The most that its next fetch can take from this partition. */
  readonly maxBytes: number;
}

export class ReadAhead {
  readonly #clock: Clock;
  readonly #budget: MemoryBudget;
  /** Oldest first. */
  readonly #expected = new Map<Replica, ExpectedFetch[]>();
  /** Buffers that responses use. True once one has seen a sweep. The next sweep leaves it to its response. */
  readonly #inResponses = new Map<Uint8Array, boolean>();
  /** In the order in which they became free. */
  readonly #free: Uint8Array[] = [];
  /** How many of those have not been used since the last sweep. */
  #unusedCount = 0;
  readonly #memory: MemoryHold;
  #isSweepPlanned = false;

  constructor(clock: Clock, budget: MemoryBudget) {
    this.#clock = clock;
    this.#budget = budget;
    this.#memory = new MemoryHold(budget.of.caches);
  }

  /** The memory that it holds. */
  get bytes(): number {
    return this.#memory.bytes;
  }

  /** Its batches may be used until the next `await`, or longer if `served` is called before. */
  expected(replica: Replica, offset: number): ExpectedFetch | undefined {
    return this.#expected.get(replica)?.find((one) => one.offset === offset);
  }

  /** Called when a response is final. */
  served(
    partitions: readonly PartitionProgress[],
    context: Pick<RequestContext, "responseBuffers" | "signal">,
  ): void {
    const { responseBuffers, signal } = context;
    if (responseBuffers === undefined || partitions.length === 0) return;
    // All buffers are handed over first, because a request may list a partition twice.
    for (const { expected, records } of partitions) {
      const buffer = expected?.buffer ?? null;
      if (buffer === null || buffer.buffer !== records.buffer) continue;
      expected!.buffer = null;
      this.#inResponses.set(buffer, false);
      responseBuffers.hold(buffer, () => {
        if (this.#inResponses.delete(buffer)) this.#free.push(buffer);
      });
    }
    const due = this.#advance(partitions);
    if (due.length === 0) return;
    const readDue = (): void => {
      for (const one of due) if (!one.isRemoved && !signal.cancelled) this.#read(one);
    };
    // A microtask runs after the other responses of the turn have been written, and costs less than a turn.
    responseBuffers.hold(null, () => void Promise.resolve().then(readDue));
  }

  /** Notes where the next fetches would begin. Returns those of sequential readers. */
  #advance(partitions: readonly PartitionProgress[]): ExpectedFetch[] {
    const due: ExpectedFetch[] = [];
    let bytes = 0;
    let count = 0;
    for (const { replica, expected, records, next, isBehind, maxBytes } of partitions) {
      if (expected !== undefined) this.#remove(expected);
      if (!isBehind || bytes >= responseBytes || count === responsePartitionsMax) continue;
      // Batches that exceed the consumer's limit are sent one at a time, and would not fit into the buffer.
      if (records.length > maxBytes || maxBytes > partitionBytesMax) continue;
      bytes += maxBytes;
      count++;
      const following = this.#expect(replica, next, maxBytes);
      if (expected !== undefined) due.push(following);
    }
    return due;
  }

  #expect(replica: Replica, offset: number, maxBytes: number): ExpectedFetch {
    const one = {
      replica,
      offset,
      maxBytes,
      batches: undefined,
      buffer: null,
      isOld: false,
      isRemoved: false,
    };
    const all = this.#expected.get(replica) ?? [];
    if (all.length === 0) this.#expected.set(replica, all);
    if (all.length === readersPerPartitionMax) this.#remove(all[0]!);
    all.push(one);
    this.#planSweep();
    return one;
  }

  #remove(one: ExpectedFetch): void {
    if (one.isRemoved) return;
    one.isRemoved = true;
    const all = this.#expected.get(one.replica)!;
    all.splice(all.indexOf(one), 1);
    this.#release(one);
  }

  #read(one: ExpectedFetch): void {
    const allocate = (bytes: number): Uint8Array | null => {
      one.buffer = this.#take(bytes);
      return one.buffer?.subarray(marginBytes) ?? null;
    };
    try {
      one.batches =
        one.replica.readAhead({ from: one.offset, maxBytes: one.maxBytes, allocate }) ?? undefined;
    } catch {
      // The fetch that needs these bytes runs into the same error, and reports it.
    }
    if (one.batches === undefined) this.#release(one);
  }

  // ---- Memory ----

  /** Sizes are powers of two, so that buffers can be reused. Null at the limit. */
  #take(recordBytes: number): Uint8Array | null {
    // Buffers that stay unused are released by the sweeps.
    if (this.#budget.unused < 0 || this.#budget.of.responses.isShort) return null;
    const size = 2 ** (32 - Math.clz32(recordBytes - 1)) + 2 * marginBytes;
    const at = this.#free.findLastIndex(({ length }) => length === size);
    if (at >= 0) {
      if (at < this.#unusedCount) this.#unusedCount--;
      return this.#free.splice(at, 1)[0]!;
    }
    const { bytes, unused } = this.#budget;
    if (this.bytes + size > Math.min(bytesMax, bytes / 8) || size > unused) return null;
    this.#memory.add(size);
    return Buffer.allocUnsafeSlow(size);
  }

  #release(one: ExpectedFetch): void {
    if (one.buffer !== null) this.#free.push(one.buffer);
    one.buffer = null;
    one.batches = undefined;
  }

  #planSweep(): void {
    if (this.#isSweepPlanned) return;
    this.#isSweepPlanned = true;
    this.#clock.after(sweepEveryMs, () => this.#sweep());
  }

  #sweep(): void {
    this.#isSweepPlanned = false;
    for (const [replica, all] of this.#expected) {
      for (const one of all.filter(({ isOld }) => isOld)) this.#remove(one);
      for (const one of all) one.isOld = true;
      if (all.length === 0) this.#expected.delete(replica);
    }
    // A response that is dropped may never return its buffer.
    for (const [buffer, isOld] of this.#inResponses) {
      if (!isOld) this.#inResponses.set(buffer, true);
      else if (this.#inResponses.delete(buffer)) this.#memory.add(-buffer.length);
    }
    const isIdle = this.#expected.size === 0 && this.#inResponses.size === 0;
    for (const { length } of this.#free.splice(0, isIdle ? this.#free.length : this.#unusedCount))
      this.#memory.add(-length);
    this.#unusedCount = this.#free.length;
    if (!isIdle) this.#planSweep();
  }
}
