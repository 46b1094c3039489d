// shell: one pass of the cleaner over one log. It gathers the last offset of each key in the dirty part, and
// then rewrites each group of segments without the records that have a later one for their key.

import { DiskError, isDiskFull } from "../../../base/disk-error.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Codecs } from "../../../base/ports/codecs.ts";
import type { Disk } from "../../../base/ports/disk.ts";
import { sleep } from "../../../base/with-timeout.ts";
import { BatchFilter } from "../../../proto/batch/filter.ts";
import { batch } from "../../../proto/batch/header.ts";
import { BrokerError, ProtocolError } from "../../../proto/errors.ts";
import { AbortedRecords, BatchCleaner, emptyStats } from "./batch-cleaner.ts";
import { RateLimit } from "./cleanable.ts";
import type {
  CleaningExecutor,
  CleaningJob,
  CleaningPass,
  GatheredKeys,
  RewriteJob,
  Rewritten,
  SealedSegment,
} from "./cleaning-executor.ts";
import { OffsetMap } from "./offset-map.ts";
import { CleaningError, SegmentReader, SegmentWriter } from "./segment-copy.ts";

interface PassEnv {
  readonly disk: Disk;
  readonly codecs: Codecs;
  /** The pass calls `pause` each time it has processed this many bytes. */
  readonly stepBytes: number;
  /** `bytes` were read or written since the last call. The pass continues when this resolves. */
  pause(bytes: number): Promise<void>;
}

export class LocalCleaningPass implements CleaningPass {
  readonly #job: CleaningJob;
  readonly #env: PassEnv;
  readonly #aborted: AbortedRecords;
  /** Null before the keys are gathered, and after the end. */
  #cleaner: BatchCleaner | null = null;
  #map: OffsetMap | null = null;
  #isEnded = false;
  /** Read or written since the last pause. */
  #stepBytes = 0;

  constructor(job: CleaningJob, env: PassEnv) {
    this.#job = job;
    this.#env = env;
    this.#aborted = new AbortedRecords(job.aborted);
  }

  end(): void {
    this.#isEnded = true;
    this.#cleaner = null;
    this.#map?.release();
    this.#map = null;
  }

  gather(): Promise<GatheredKeys> {
    return this.#withCleaningErrors(async () => {
      const { segments, mapBytes, secret, firstDirty, producers, nowMs, deleteRetentionMs } = this.#job;
      const { purgeLimit, epochBoundaries } = this.#job;
      const { end } = segments.at(-1)!;
      const keysMax = Math.max(1, end - firstDirty);
      const map = new OffsetMap({ bytes: mapBytes, keysMax, secret });
      this.#map = map;
      const mapEnd = await this.#gatherKeys(map);
      this.#cleaner = new BatchCleaner({
        map,
        mapEnd,
        firstDirty,
        purgeLimit,
        epochBoundaries,
        aborted: this.#aborted,
        producers,
        nowMs,
        deleteRetentionMs,
        codecs: this.#env.codecs,
      });
      return { end: mapEnd, keys: map.size };
    });
  }

  /** Returns the offset up to which the map has all keys. */
  async #gatherKeys(map: OffsetMap): Promise<number> {
    const { segments, firstDirty } = this.#job;
    let mapEnd = firstDirty;
    await this.#forEachBatch(segments, (reader) => {
      const { bytes, at } = reader;
      let isFull = false;
      const hasKeys = !batch.isControl(bytes, at) && !this.#aborted.has(bytes, at);
      if (hasKeys && batch.lastOffset(bytes, at) >= firstDirty) {
        // The filter keeps no record here. It only visits them.
        this.#decode(reader, () =>
          new BatchFilter(bytes, at, this.#env.codecs).run((record, offset) => {
            if (isFull || offset < firstDirty) return false;
            if (record.keyLength < 0 || map.put(record.bytes, record.keyAt, record.keyLength, offset))
              mapEnd = Math.max(mapEnd, offset + 1);
            else isFull = true;
            return false;
          }),
        );
      }
      if (!isFull) mapEnd = Math.max(mapEnd, batch.nextOffset(bytes, at));
      return !isFull;
    });
    return mapEnd;
  }

  rewrite(job: RewriteJob): Promise<Rewritten> {
    return this.#withCleaningErrors(async () => {
      const cleaner = this.#cleaner;
      if (cleaner === null || this.#isEnded) throw this.#ended(job.to);
      cleaner.stats = emptyStats();
      cleaner.purgedEnd = 0;
      const { to: path, indexIntervalBytes } = job;
      const { baseOffset } = job.segments[0]!;
      const writer = new SegmentWriter({ disk: this.#env.disk, path, baseOffset, indexIntervalBytes });
      try {
        return await this.#rewrite(job, cleaner, writer);
      } finally {
        writer.close();
      }
    });
  }

  async #rewrite(job: RewriteJob, cleaner: BatchCleaner, writer: SegmentWriter): Promise<Rewritten> {
    const { end } = job.segments.at(-1)!;
    let isSame = job.segments.length === 1;
    let bytesRead = 0;
    const clean = (reader: SegmentReader): boolean => {
      const { bytes, at } = reader;
      const isLast = batch.nextOffset(bytes, at) === end;
      const left = this.#decode(reader, () => cleaner.clean(bytes, at, isLast));
      bytesRead += batch.byteLength(bytes, at);
      if (left === null) isSame = false;
      else {
        isSame &&= left.buffer === bytes.buffer;
        writer.append(left);
      }
      return true;
    };
    const flush = async (): Promise<void> => {
      if (writer.isDue) this.#stepBytes += await writer.flush();
    };
    await this.#forEachBatch(job.segments, clean, flush);
    const written = await writer.finish(cleaner.endSegment());
    return { ...written, isSame, bytesRead, stats: cleaner.stats, purgedEnd: cleaner.purgedEnd };
  }

  /**
   * Calls `each` with the reader at every batch, until it returns false. Calls `beforePause` before each
   * pause. Returns the end offset of the last batch.
   */
  async #forEachBatch(
    segments: readonly SealedSegment[],
    each: (reader: SegmentReader) => boolean,
    beforePause: () => Promise<void> = async () => {},
  ): Promise<number> {
    let end = segments[0]?.baseOffset ?? 0;
    for (const segment of segments) {
      const reader = new SegmentReader(segment, this.#env);
      try {
        while (reader.next()) {
          end = batch.nextOffset(reader.bytes, reader.at);
          const goesOn = each(reader);
          this.#stepBytes += batch.byteLength(reader.bytes, reader.at);
          if (this.#stepBytes >= this.#env.stepBytes) {
            await beforePause();
            await this.#pause(segment.path);
          }
          if (!goesOn) return end;
        }
      } finally {
        reader.close();
      }
    }
    return end;
  }

  async #pause(path: string): Promise<void> {
    const bytes = this.#stepBytes;
    this.#stepBytes = 0;
    await this.#env.pause(bytes);
    if (this.#isEnded) throw this.#ended(path);
  }

  #ended(path: string): CleaningError {
    return new CleaningError({ kind: "ended", path, position: 0, what: "the pass was aborted" });
  }

  /**
   * Runs `decode` on the reader's current batch. Its CRC is valid, so a batch that cannot be decoded was
   * written that way, and the log is not damaged.
   */
  #decode<T>(reader: SegmentReader, decode: () => T): T {
    try {
      return decode();
    } catch (error) {
      if (!(error instanceof ProtocolError || error instanceof BrokerError)) throw error;
      const { path, position } = reader;
      throw new CleaningError({ kind: "unreadable", path, position, what: error.message });
    }
  }

  async #withCleaningErrors<T>(run: () => Promise<T>): Promise<T> {
    try {
      return await run();
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      const kind = isDiskFull(error) ? "full" : "disk";
      throw new CleaningError({ kind, path: error.path, position: 0, what: error.message });
    }
  }
}

/** A step takes less than a millisecond. */
const stepBytes = 64 * 1024;
const pauseMs = 1;

/**
 * Runs passes on the main thread, in small steps: for simulations, tests, and several brokers in one process.
 */
export class StepwiseExecutor implements CleaningExecutor {
  readonly #env: { readonly clock: Clock; readonly disk: Disk; readonly codecs: Codecs };
  readonly #limit = new RateLimit(0);
  readonly #passes = new Set<LocalCleaningPass>();

  constructor(env: { readonly clock: Clock; readonly disk: Disk; readonly codecs: Codecs }) {
    this.#env = env;
  }

  setRate(bytesPerSecond: number): void {
    this.#limit.bytesPerSecond = bytesPerSecond;
  }

  begin(job: CleaningJob): CleaningPass {
    const { clock, disk, codecs } = this.#env;
    const pause = (bytes: number): Promise<void> =>
      sleep(clock, Math.max(pauseMs, this.#limit.delayMs(bytes, clock.monotonicMs())));
    const pass = new LocalCleaningPass(job, { disk, codecs, stepBytes, pause });
    this.#passes.add(pass);
    return {
      gather: () => pass.gather(),
      rewrite: (rewriteJob) => pass.rewrite(rewriteJob),
      end: () => {
        pass.end();
        this.#passes.delete(pass);
      },
    };
  }

  stop(): void {
    for (const pass of this.#passes) pass.end();
    this.#passes.clear();
  }
}
