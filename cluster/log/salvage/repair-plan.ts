// port: what the examination of a log finds, and its repair carries out.

export interface IntactBatch {
  readonly position: number;
  readonly bytes: Uint8Array;
}

export interface ByteRange {
  readonly position: number;
  readonly length: number;
}

/** Adjacent batches of the old file. They get this epoch, and a single batch this base offset. */
export interface CopiedRange extends ByteRange {
  readonly epoch?: number;
  readonly baseOffset?: number;
}

/** The offsets [from, to). They are equal if it is unknown how many the damaged bytes held. */
export interface LostRange {
  readonly from: number;
  readonly to: number;
}

export interface Hole extends LostRange {
  readonly damaged: ByteRange;
  /** The first bytes of the damage, if its length field spans exactly all of it: it is one batch. */
  readonly header: Uint8Array | null;
}

export interface SegmentRepair {
  readonly baseOffset: number;
  /** The contents of the new file. */
  readonly pieces: readonly (CopiedRange | Uint8Array)[];
  readonly holes: readonly Hole[];
  /** The number of batches that get another base offset or epoch. */
  readonly corrected: number;
  readonly unknownOutcomes: readonly UnknownOutcome[];
}

export interface UnknownOutcome {
  readonly producerId: number;
  readonly firstOffset: number;
  /** False if the hole had no offset left for a marker. */
  readonly isAborted: boolean;
}
