// core: names of the files and folders in a log directory.
//
//   flights-0/                        the log of partition 0 of topic flights
//     BASE.log, .index, .timeindex    segment with this base offset (20 digits), and its indexes
//     BASE.txnindex                   its aborted transactions, if there are any
//     BASE.log.START.deleted          segment that was deleted when the log start offset moved to START
//     BASE.log.cleaned                segment that the cleaner has written and that is not in the log yet
//     OFFSET.snapshot                 producer state up to this offset
//     OFFSET.inherited                producer state of a tiered log whose first segment begins here
//     OFFSET.resume                   lets recovery begin at this offset, within a segment

/** Marks files and folders that are being deleted. */
export const deletedSuffix = "-delete";
/** Earlier releases marked the folder of a damaged log like this, until the controller knew about it. */
export const damagedSuffix = "-damaged";
/** Marks a folder that only an operator removes (set-aside.ts). */
export const setAsideSuffix = "-aside";
/** Says why its folder was set aside, or is about to be. */
export const reasonFile = "set-aside.txt";
export const resumeSuffix = ".resume";
export const inheritedSuffix = ".inherited";
export const cleanedSuffix = ".cleaned";

const segmentPattern = /^(\d{20})\.log$/;

export function folderName({ topicName, partition }: { topicName: string; partition: number }): string {
  return `${topicName}-${partition}`;
}

export function paddedOffset(offset: number): string {
  return String(offset).padStart(20, "0");
}

/** Base offsets of the segments among these names, in the order of the names. */
export function baseOffsetsOf(names: readonly string[]): number[] {
  return names.flatMap((name) => segmentPattern.exec(name)?.[1] ?? []).map(Number);
}
