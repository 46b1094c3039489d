// port: where the cleaner reads and writes segments: in a thread of its own, or on the main thread in small
// steps. An executor decides nothing and does not change the log. Only plain data goes through this port.
import type { WrittenSegment } from "../segment.ts";
import type { ActiveProducer, CleaningStats } from "./batch-cleaner.ts";
import type { HashSecret } from "./offset-map.ts";

/** A segment that takes no more appends. */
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
  /** They become one segment. */
  readonly segments: readonly SealedSegment[];
  /** Path of the file to write, which may exist. */
  readonly to: string;
  readonly indexIntervalBytes: number;
}

export interface Rewritten extends WrittenSegment {
  /** There was one segment, and nothing in it changed. */
  readonly isSame: boolean;
  readonly stats: CleaningStats;
  /** One past the last tombstone or marker that was purged from these segments; 0: none was. */
  readonly purgedEnd: number;
  readonly bytesRead: number;
}

/** One pass over one log. Its calls come one after the other, and reject with CleaningError. */
export interface CleaningPass {
  gather(): Promise<GatheredKeys>;
  /**
   * Called in the order of the log. When it resolves, the content of the file is on stable storage, its name
   * is not.
   */
  rewrite(job: RewriteJob): Promise<Rewritten>;
  /** Aborts a call that runs, and frees the memory. */
  end(): void;
}

export interface CleaningExecutor {
  begin(job: CleaningJob): CleaningPass;
  /** Limit for bytes read and written each second, together; 0: none. */
  setRate(bytesPerSecond: number): void;
  stop(): void;
}
