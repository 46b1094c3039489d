// core: reads the batches that a selection asks for, and returns the bytes of its records.
import type { MemoryBudget } from "../../base/memory-budget.ts";
import type { Codecs } from "../../base/ports/codecs.ts";
import { batch } from "../../proto/batch/header.ts";
import { walkBatches } from "../../proto/batch/walk.ts";
import { BrokerError, ProtocolError } from "../../proto/errors.ts";
import type { PartitionRead, PartitionReadOptions } from "../replication/partition-reads.ts";
import type { Selection } from "./selection.ts";
import { SlicedBatch } from "./sliced-batch.ts";
import { type Span, sizeOf } from "./window.ts";

/** Bounds the work of one turn when released records are scattered, or many batches were aborted. */
const readsMax = 16;
const readBytesMin = 1_024;
/** Slicing a smaller batch costs more than sending it. */
const slicedBytesMin = 1_024;

export type DeliveryRead = Pick<
  PartitionReadOptions,
  "maxBytes" | "minOneBatch" | "room" | "onCold" | "onRemote"
>;

interface ReaderDeps {
  readonly codecs: Codecs;
  readonly memory: MemoryBudget;
}

interface Readable {
  read(options: PartitionReadOptions): PartitionRead;
}

export class DeliveryReader {
  readonly #replica: Readable;
  readonly #deps: ReaderDeps;
  /** The last batch of which only a part was delivered. */
  #cached: SlicedBatch | null = null;
  #isolation: PartitionReadOptions["isolation"] = "readUncommitted";
  #bytesPerRecord = 128;

  constructor(replica: Readable, deps: ReaderDeps) {
    this.#replica = replica;
    this.#deps = deps;
  }

  /** Fills `selection` with records below `end`. Throws what the replica throws. */
  read(
    selection: Selection,
    { end, isolation }: { readonly end: number; readonly isolation: PartitionReadOptions["isolation"] },
    { maxBytes, minOneBatch, room, onCold, onRemote }: DeliveryRead,
  ): Uint8Array {
    if (isolation !== this.#isolation) this.dropCache();
    this.#isolation = isolation;
    const parts: Uint8Array[] = [];
    const readBuffers: ArrayBufferLike[] = [];
    let bytesLeft = maxBytes;
    for (let reads = 0; reads < readsMax; reads++) {
      const offset = selection.next;
      const isFirst = minOneBatch && reads === 0;
      if (offset === null || offset >= end || (bytesLeft <= 0 && !isFirst)) break;
      const cached = this.#cached;
      if (cached !== null && reads === 0 && offset >= cached.first && offset <= cached.last) {
        parts.push(cached.slice(selection.offer(cached, true)!));
        bytesLeft -= parts[0]!.length;
        continue;
      }
      const expected = Math.max(readBytesMin * 2 ** reads, selection.wantedCount * this.#bytesPerRecord);
      const options = {
        offset,
        isolation,
        onCold,
        onRemote,
        maxBytes: Math.min(bytesLeft, expected),
        minOneBatch: true,
      };
      const read = this.#replica.read(room === undefined ? options : { ...options, room });
      readBuffers.push(read.records.buffer);
      bytesLeft -= read.records.length;
      if (read.records.length === 0 || (bytesLeft < 0 && !isFirst)) break;
      this.#offerBatches(selection, read, parts);
    }
    const records = parts.length === 1 ? parts[0]! : Buffer.concat(parts);
    // The room knows what was read into it, but not the slices and copies.
    if (!readBuffers.includes(records.buffer)) room?.take(records);
    return records;
  }

  dropCache(): void {
    this.#deps.memory.of.caches.add(-(this.#cached?.memoryBytes ?? 0));
    this.#cached = null;
  }

  #offerBatches(selection: Selection, read: PartitionRead, parts: Uint8Array[]): void {
    const { records } = read;
    const upcoming = read.abortedTransactions.toSorted((one, other) => other.firstOffset - one.firstOffset);
    const abortedProducers = new Set<number>();
    for (const { at, byteLength } of walkBatches(records)) {
      const { next } = selection;
      if (next === null) return;
      const span = { first: batch.baseOffset(records, at), last: batch.lastOffset(records, at) };
      while (upcoming.length > 0 && upcoming.at(-1)!.firstOffset <= span.last)
        abortedProducers.add(upcoming.pop()!.producerId);
      const producerId = batch.producerId(records, at);
      const isControl = batch.isControl(records, at);
      if (isControl) abortedProducers.delete(producerId);
      if (span.last < next) continue;
      const isAborted = batch.isTransactional(records, at) && abortedProducers.has(producerId);
      const chosen = selection.offer(span, !isControl && !isAborted && batch.recordCount(records, at) > 0);
      if (chosen === null) continue;
      this.#bytesPerRecord = Math.ceil(byteLength / sizeOf(span));
      const stored = records.subarray(at, at + byteLength);
      append(parts, sizeOf(chosen) < sizeOf(span) ? this.#slice(stored, chosen) : stored);
    }
  }

  #slice(stored: Uint8Array, chosen: Span): Uint8Array {
    const { codecs, memory } = this.#deps;
    if (stored.length < slicedBytesMin || memory.unused < memory.bytes / 2) return stored;
    this.dropCache();
    try {
      this.#cached = new SlicedBatch(stored, codecs);
    } catch (error) {
      // The client finds the damage too, and reports it.
      if (error instanceof BrokerError || error instanceof ProtocolError) return stored;
      throw error;
    }
    memory.of.caches.add(this.#cached.memoryBytes);
    return this.#cached.slice(chosen);
  }
}

/** Extends the last part if `bytes` follow it in memory. */
function append(parts: Uint8Array[], bytes: Uint8Array): void {
  const last = parts.at(-1);
  if (last?.buffer === bytes.buffer && last.byteOffset + last.length === bytes.byteOffset)
    parts[parts.length - 1] = new Uint8Array(last.buffer, last.byteOffset, last.length + bytes.length);
  else parts.push(bytes);
}
