// port: where the cleaner reads and writes segments: in a thread of its own, or on the main thread in small
// steps. An executor decides nothing and does not change the log. Only plain data goes through this port.
import type { WrittenSegment } from "../segments/segment.ts";
import type { ActiveProducer, CleaningStats } from "./batch-cleaner.ts";
import type { HashSecret } from "./offset-map.ts";

/** A segment that accepts no more appends. */
export interface SealedSegment {
  readonly path: string;
  readonly baseOffset: number;
  readonly end: number;
  readonly size: number;
}

export interface CleaningJob {
  /** The whole segments that hold the dirty part. */
  readonly segments: readonly SealedSegment[];
  /** Keys are gathered from this offset on. */
  readonly firstDirty: number;
  /** Tombstones and markers from this offset on stay. */
  readonly purgeLimit: number;
  /** The offsets at which a leader epoch ends and the next one starts. */
  readonly epochBoundaries: readonly number[];
  readonly mapBytes: number;
  readonly secret: HashSecret;
  readonly nowMs: number;
  readonly deleteRetentionMs: number;
  readonly producers: readonly ActiveProducer[];
  /** The aborted transactions with records in the dirty part, packed by AbortedRecords. */
  readonly aborted: Float64Array;
}

export interface GatheredKeys {
  /** Keys were gathered up to here (exclusive). The rest needs another pass. */
  readonly end: number;
  readonly keys: number;
}

export interface RewriteJob {
  /** The segments to merge into one. */
  readonly segments: readonly SealedSegment[];
  /** Path of the file to write, which may exist. */
  readonly to: string;
  readonly indexIntervalBytes: number;
}

export interface Rewritten extends WrittenSegment {
  /** True if there was a single segment and nothing in it changed. */
  readonly isSame: boolean;
  readonly stats: CleaningStats;
  /** One past the last tombstone or marker that was purged from these segments; 0 if none was. */
  readonly purgedEnd: number;
  readonly bytesRead: number;
}

/** One pass over one log. Its calls come one at a time, and reject with CleaningError. */
export interface CleaningPass {
  gather(): Promise<GatheredKeys>;
  /**
   * Must be called in log order. When it resolves, the file's content is on stable storage, but its name is
   * not.
   */
  rewrite(job: RewriteJob): Promise<Rewritten>;
  /** Aborts any running call, and frees the memory. */
  end(): void;
}

export interface CleaningExecutor {
  begin(job: CleaningJob): CleaningPass;
  /** Limits the bytes read plus written per second; 0 means no limit. */
  setRate(bytesPerSecond: number): void;
  stop(): void;
}
