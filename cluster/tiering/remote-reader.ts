// shell: a leader's reads of one partition from the store. A read answers from memory, or starts a download
// and throws NotLoadedError. Downloads outlive the requests that started them, so a retry gets
// further. A reader that is sequential and fast has its next chunks downloaded ahead of it.
import { StoreError } from "../../base/store-error.ts";
import { sleep } from "../../base/with-timeout.ts";
import { batch } from "../../proto/batch/header.ts";
import { readTimestamps } from "../../proto/batch/read.ts";
import { BrokerError, ProtocolError } from "../../proto/errors.ts";
import type { TimestampHit } from "../log/replica-log.ts";
import type { TierPointer } from "../metadata/tiers.ts";
import { NotLoadedError, type RemoteBatches, type RemoteLog } from "../replication/remote-log.ts";
import type { Bucket } from "./bucket.ts";
import type { HeldChunk } from "./download-memory.ts";
import { firstObject, LostObjectError, rootOf, type Search, spansFrom } from "./history.ts";
import { chunksOf, type PlacedChunk, type Span, type Trailer } from "./objects.ts";

const retryMs = 500;
/** For clients, who must not learn where the store is. */
const failureText = "tiered storage cannot serve these records now; `ottla cluster status` says why";
const chunksPerRequestMax = 8;
const chunksAheadMax = 32;
/** A reader that takes longer for a chunk gains little from reading ahead, and would hold its memory. */
const fastReaderMs = 1_000;
/** Lookups by time that are in progress, or whose results wait for their requests. */
const lookupsMax = 64;
const lookupLifeMs = 60_000;

export interface ReadPartition {
  readonly prefix: string;
  readonly pointer: TierPointer;
  readonly localStart: number;
  readonly isActive: boolean;
  readonly signal: AbortSignal;
  objectLost(error: LostObjectError): void;
  chunkLoaded(base: number, objectEnd: number): void;
}

interface LoadedChunk extends HeldChunk {
  readonly base: number;
  readonly end: number;
  readonly batches: Uint8Array;
  readonly aborted: Trailer["aborted"];
  /** How many chunks in a row were read before it. */
  streak: number;
  firstReadMs: number | null;
}

interface Download {
  readonly base: number;
  /** Only `base + 1` until the chunks are known. */
  end: number;
  /** 0 until they are known. */
  chunkCount: number;
  error: NotLoadedError;
}

interface Lookup<Result> {
  readonly start: number;
  readonly startedMs: number;
  outcome: NotLoadedError | Result;
}

/** `hit` is null if no record below `end` qualifies. */
interface TimeResult {
  readonly hit: TimestampHit | null;
  readonly end: number;
}

export class RemoteReader implements Omit<RemoteLog, "raiseStart"> {
  readonly #bucket: Bucket;
  readonly #partition: ReadPartition;
  readonly #chunks = new Set<LoadedChunk>();
  readonly #downloads = new Set<Download>();
  readonly #lookups = new Map<number, Lookup<TimeResult>>();
  #latest: Lookup<{ readonly timestamp: number; readonly end: number }> | null = null;
  /** The ends of the chunks that were last read to their end, with their streaks. */
  readonly #streaks = new Map<number, { readonly streak: number; readonly untilMs: number }>();

  constructor(bucket: Bucket, partition: ReadPartition) {
    this.#bucket = bucket;
    this.#partition = partition;
  }

  get #nowMs(): number {
    return this.#bucket.deps.clock.monotonicMs();
  }

  close(): void {
    for (const chunk of this.#chunks) this.#bucket.memory.drop(chunk);
  }

  // ---- Records ----

  read({ from, upTo, maxBytes }: Parameters<RemoteLog["read"]>[0]): RemoteBatches {
    const chunk = holding(this.#chunks, from);
    const run = this.#streaks.get(from);
    // The wait for a download does not count against the reader.
    if (run !== undefined && this.#nowMs <= run.untilMs)
      this.#streaks.set(from, { ...run, untilMs: Number.POSITIVE_INFINITY });
    else this.#streaks.delete(from);
    if (chunk === undefined) throw (holding(this.#downloads, from) ?? this.#download(from, 1)).error;
    const { batches } = chunk;
    let begin = 0;
    while (batch.nextOffset(batches, begin) <= from) begin += batch.byteLength(batches, begin);
    let at = begin;
    let end: number;
    do {
      end = batch.nextOffset(batches, at);
      at += batch.byteLength(batches, at);
    } while (end < Math.min(chunk.end, upTo) && at + batch.byteLength(batches, at) - begin <= maxBytes);
    const abortedTransactions = chunk.aborted
      .filter(([, firstOffset, markerOffset]) => firstOffset < end && markerOffset >= from)
      .map(([producerId, firstOffset]) => ({ producerId, firstOffset }));
    // The caller may have no room for a batch above its limit.
    this.#noteRead(
      chunk,
      end >= chunk.end && (at - begin <= maxBytes || chunk.bytes > this.#bucket.chunkBytes),
    );
    return { records: batches.subarray(begin, at), abortedTransactions };
  }

  #noteRead(chunk: LoadedChunk, isToEnd: boolean): void {
    chunk.usedMs = this.#nowMs;
    chunk.firstReadMs ??= this.#nowMs;
    const isFast = this.#nowMs - chunk.firstReadMs <= fastReaderMs;
    chunk.streak = this.#streaks.get(chunk.base)?.streak ?? (isFast ? chunk.streak : 0);
    this.#streaks.delete(chunk.base);
    if (isToEnd) {
      chunk.isRead = true;
      this.#streaks.set(chunk.end, { streak: chunk.streak + 1, untilMs: this.#nowMs + fastReaderMs });
      if (this.#streaks.size > lookupsMax) this.#streaks.delete(this.#streaks.keys().next().value!);
      // Not at once, since a fetch that has to wait for memory reads the same records again.
      this.#bucket.deps.clock.endOfTurn(() => this.#bucket.memory.admitWaiting(this.#nowMs));
    }
    this.#readAhead(chunk);
  }

  /** The distance doubles with each chunk that was read, so a single lookup downloads nothing extra. */
  #readAhead(read: LoadedChunk): void {
    const { chunkBytes, memory, downloads } = this.#bucket;
    const wanted = read.streak === 0 ? 0 : Math.min(chunksAheadMax, 2 ** read.streak);
    let offset = read.end;
    let ahead = 0;
    while (ahead < chunksAheadMax) {
      const next = holding(this.#chunks, offset) ?? holding(this.#downloads, offset);
      if (next === undefined) break;
      if ("batches" in next) next.usedMs = this.#nowMs;
      else if (next.chunkCount === 0 || next.error.hasFailed) return;
      ahead += "batches" in next ? 1 : next.chunkCount;
      offset = next.end;
    }
    // The chunks of one request share a buffer, which is freed only with the last of them.
    const count = Math.min(wanted, chunksPerRequestMax, Math.ceil(memory.bytesMax / chunkBytes / 8));
    if (count === 0 || ahead + count > wanted) return;
    if (offset >= Math.min(this.#partition.localStart, this.#partition.pointer.end)) return;
    // Under a rate limit, readers that have nothing come first.
    if (downloads.isBehind || !memory.tryReserve(count * chunkBytes, this.#nowMs)) return;
    this.#download(offset, count, () => this.#readAhead(read));
  }

  /** `onPlaced` is given for a download whose memory is already reserved. */
  #download(from: number, count: number, onPlaced?: () => void): Download {
    const download = { base: from, end: from + 1, chunkCount: 0, error: new NotLoadedError() };
    const load = async (): Promise<void> => {
      const object = await this.#objectAt(from);
      const trailer = await this.#bucket.trailer(this.#partition.prefix, object.key);
      const all = chunksOf(trailer, from, object.end);
      let bytes = 0;
      const chunks = all.filter((one, at) => {
        bytes += one.bytes;
        return at === 0 || bytes <= count * this.#bucket.chunkBytes;
      });
      Object.assign(download, { end: chunks.at(-1)!.end, chunkCount: chunks.length });
      const loading = this.#loadChunks(trailer, chunks);
      onPlaced?.();
      for (const [at, batches] of (await loading).entries()) this.#hold(chunks[at]!, batches, trailer);
    };
    this.#downloads.add(download);
    const loaded = this.#withMemory(count, onPlaced !== undefined, load);
    void this.#settle(loaded, download.error, (failure) => {
      if (failure === null) this.#downloads.delete(download);
      else Object.assign(download, { error: failure, end: from + 1 });
    });
    return download;
  }

  async #objectAt(offset: number): Promise<Span> {
    const { pointer, localStart } = this.#partition;
    if (offset >= pointer.end || pointer.key === "")
      throw new BrokerError(
        "REPLICA_NOT_AVAILABLE",
        `offsets ${pointer.end} to ${localStart - 1} are missing`,
      );
    return (await this.#search(firstObject(rootOf(pointer), Math.max(offset, pointer.start))))!;
  }

  async #loadChunks({ key }: Trailer, chunks: readonly PlacedChunk[]): Promise<Uint8Array[]> {
    const bytes = chunks.reduce((sum, one) => sum + one.bytes, 0);
    await this.#bucket.downloads.take(bytes, this.#partition.signal);
    return await this.#bucket.chunks(key, chunks);
  }

  #hold({ base, end }: PlacedChunk, batches: Uint8Array, trailer: Trailer, isRead = false): void {
    if (!this.#partition.isActive || holding(this.#chunks, end - 1) !== undefined) return;
    this.#partition.chunkLoaded(base, trailer.own.end);
    const aborted = trailer.aborted.filter(([, first, marker]) => first < end && marker >= base);
    const times = { loadedMs: this.#nowMs, usedMs: this.#nowMs };
    const drop = (): void => void this.#chunks.delete(chunk);
    const chunk = {
      base,
      end,
      batches,
      aborted,
      bytes: batches.length,
      ...times,
      isRead,
      streak: 0,
      firstReadMs: null,
      drop,
    };
    this.#chunks.add(chunk);
    this.#bucket.memory.hold(chunk);
  }

  // ---- Lookups by time ----

  findTimestamp(timestamp: number): TimestampHit | null {
    const { pointer, localStart } = this.#partition;
    if (pointer.start >= localStart || (timestamp > pointer.maxTimestamp && pointer.end >= localStart))
      return null;
    const known = this.#lookups.get(timestamp);
    if (known?.outcome instanceof NotLoadedError) throw known.outcome;
    const { hit = null, end = -1 } = known?.outcome ?? {};
    if (hit === null ? end >= localStart : hit.offset >= pointer.start) return hit;
    for (const [key, { startedMs, outcome }] of this.#lookups) {
      const isStale = this.#lookups.size >= lookupsMax || this.#nowMs - startedMs > lookupLifeMs;
      if (isStale && !(outcome instanceof NotLoadedError)) this.#lookups.delete(key);
    }
    if (this.#lookups.size >= lookupsMax) throw this.#lookups.values().next().value!.outcome;
    const lookup = this.#lookUp(
      () => this.#firstSince(timestamp),
      () => this.#lookups.delete(timestamp),
    );
    this.#lookups.set(timestamp, lookup);
    throw lookup.outcome;
  }

  async #firstSince(timestamp: number): Promise<TimeResult> {
    const { pointer, localStart } = this.#partition;
    const isWanted = (part: { readonly maxTimestamp: number }): boolean => part.maxTimestamp >= timestamp;
    for (let from = pointer.start; from < pointer.end; ) {
      const object = await this.#search(firstObject(rootOf(pointer), from, isWanted));
      if (object === null) break;
      if (object.base >= localStart) return { hit: null, end: object.base };
      const trailer = await this.#bucket.trailer(this.#partition.prefix, object.key);
      for (const chunk of chunksOf(trailer, from, object.end).filter(isWanted)) {
        const hits = await this.#hitsIn(trailer, chunk, { from, timestamp });
        const hit = hits.next().value;
        if (hit !== undefined) return { hit, end: hit.offset };
      }
      from = object.end;
    }
    if (pointer.end < localStart) await this.#objectAt(pointer.end);
    return { hit: null, end: pointer.end };
  }

  /** The records of a chunk from `from` on that have at least this timestamp. The reader comes next. */
  async #hitsIn(trailer: Trailer, chunk: PlacedChunk, least: { from: number; timestamp: number }) {
    let batches = holding(this.#chunks, chunk.end - 1)?.batches;
    if (batches === undefined) {
      [batches] = (await this.#loadChunks(trailer, [chunk])) as [Uint8Array];
      // The chunk counts as read, so that it keeps no other lookup waiting for memory.
      this.#hold(chunk, batches, trailer, true);
    }
    const { codecs } = this.#bucket.deps;
    return (function* (): Generator<TimestampHit, undefined> {
      for (let at = 0; at < batches.length; at += batch.byteLength(batches, at)) {
        if (batch.maxTimestamp(batches, at) < least.timestamp || batch.nextOffset(batches, at) <= least.from)
          continue;
        const leaderEpoch = batch.leaderEpoch(batches, at);
        for (const { offset, timestamp } of readTimestamps(batches, at, codecs))
          if (offset >= least.from && offset < chunk.end && timestamp >= least.timestamp)
            yield { offset, timestamp, leaderEpoch };
      }
    })();
  }

  maxTimestamp(): number {
    const { pointer, localStart } = this.#partition;
    if (pointer.start >= localStart || pointer.key === "") return -1;
    const known = this.#latest;
    if (known?.outcome instanceof NotLoadedError) throw known.outcome;
    if (known?.start === pointer.start && known.outcome.end >= Math.min(localStart, pointer.end))
      return known.outcome.timestamp;
    this.#latest = this.#lookUp(
      () => this.#findMaxTimestamp(),
      () => {
        this.#latest = null;
      },
    );
    throw this.#latest.outcome;
  }

  /** The pointer's largest timestamp may belong to a record that was deleted since. */
  async #findMaxTimestamp(): Promise<{ timestamp: number; end: number }> {
    const { pointer } = this.#partition;
    const { start: from, end } = pointer;
    if (pointer.key === "") return { timestamp: -1, end };
    const [first, ...later] = await this.#search(spansFrom(rootOf(pointer), from));
    if (first!.base >= from) later.push(first!);
    let timestamp = Math.max(-1, ...later.map(({ maxTimestamp }) => maxTimestamp));
    if (first!.maxTimestamp <= timestamp) return { timestamp, end };
    const trailer = await this.#bucket.trailer(this.#partition.prefix, first!.key);
    const [cut, ...whole] = chunksOf(trailer, from, first!.end);
    timestamp = whole.reduce((most, chunk) => Math.max(most, chunk.maxTimestamp), timestamp);
    for (const hit of await this.#hitsIn(trailer, cut!, { from, timestamp }))
      timestamp = Math.max(timestamp, hit.timestamp);
    return { timestamp, end };
  }

  #lookUp<Result>(find: () => Promise<Result>, forget: () => void): Lookup<Result> {
    const pending = new NotLoadedError();
    const { start } = this.#partition.pointer;
    const lookup: Lookup<Result> = { start, startedMs: this.#nowMs, outcome: pending };
    const found = this.#withMemory(1, false, async () => {
      lookup.outcome = await find();
    });
    void this.#settle(found, pending, (failure) => {
      if (failure !== null) lookup.outcome = failure;
      else if (lookup.outcome instanceof NotLoadedError) forget();
    });
    return lookup;
  }

  // ---- Running a download ----

  #search<Result>(search: Search<Result>): Promise<Result> {
    return this.#bucket.search(this.#partition.prefix, search);
  }

  async #withMemory(chunks: number, isReserved: boolean, load: () => Promise<void>): Promise<void> {
    const { memory, chunkBytes } = this.#bucket;
    const bytes = chunks * chunkBytes;
    if (!isReserved) await new Promise<void>((admit) => memory.reserve(bytes, admit, this.#nowMs));
    try {
      if (this.#partition.isActive) await load();
    } finally {
      memory.release(bytes, this.#nowMs);
    }
  }

  /** Calls `update` with a failure, which readers get for a moment, and with null once the work is over. */
  async #settle(
    work: Promise<void>,
    pending: NotLoadedError,
    update: (failure: NotLoadedError | null) => void,
  ): Promise<void> {
    let last = pending;
    try {
      await work;
    } catch (error) {
      const isExpected = [StoreError, LostObjectError, BrokerError, ProtocolError];
      if (!isExpected.some((kind) => error instanceof kind)) throw error;
      if (error instanceof LostObjectError) this.#partition.objectLost(error);
      last = new NotLoadedError(failureText);
      update(last);
      pending.end();
      await sleep(this.#bucket.deps.clock, retryMs);
    }
    update(null);
    last.end();
  }
}

function holding<Range extends { readonly base: number; readonly end: number }>(
  ranges: ReadonlySet<Range>,
  offset: number,
): Range | undefined {
  for (const range of ranges) if (range.base <= offset && offset < range.end) return range;
  return undefined;
}
