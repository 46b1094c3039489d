// core: describes what the repairs of a log lose.
import { paddedOffset } from "../file-names.ts";
import type { SegmentRepair } from "./repair-plan.ts";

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
