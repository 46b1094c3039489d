// core: the repairs that the examination of a log plans, and a description of what they lose.
import { paddedOffset } from "../file-names.ts";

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

/** True unless the repairs only correct headers. */
export function losesRecords(repairs: readonly SegmentRepair[]): boolean {
  return repairs.some(({ holes }) => holes.length > 0);
}

export function lossLines(repairs: readonly SegmentRepair[]): string[] {
  return repairs.flatMap(({ baseOffset, holes, corrected, unknownOutcomes }) => {
    const file = `${paddedOffset(baseOffset)}.log`;
    const lost = holes.map(({ from, to, damaged: { position, length } }) => {
      const cause =
        length === 0 ? `missing from ${file}` : `${length} damaged bytes at ${position} of ${file}`;
      if (from === to) return `any records in place of offset ${from} are lost (${cause})`;
      return `${to - from === 1 ? `offset ${from} is` : `offsets ${from} to ${to - 1} are`} lost (${cause})`;
    });
    const transactions = unknownOutcomes.map(
      ({ producerId, firstOffset, isAborted }) =>
        `the transaction of producer ${producerId} from offset ${firstOffset} may have lost its marker, so ` +
        (isAborted
          ? "its records before the damage count as aborted"
          : "it ends with that producer's next one"),
    );
    const headers =
      `${corrected} intact ` + `${corrected === 1 ? "batch has" : "batches have"} a wrong offset or epoch`;
    return [...lost, ...transactions, ...(corrected > 0 ? [`${headers} in ${file}; no record is lost`] : [])];
  });
}
