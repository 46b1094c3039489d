// test: the committed batches of one log, copied from the leaders that committed them. The logs of all
// replicas are compared with it.
import { type DiskBatch, type DiskLog, indexOf } from "./disk-log.ts";

export interface CommittedBatch {
  readonly base: number;
  readonly end: number;
  readonly crc: number;
  readonly epoch: number;
  /** Kept in runs with tiered storage, where no replica may have the batch any more. */
  readonly bytes?: Uint8Array;
}

export class CommittedLog {
  readonly name: string;
  readonly batches: CommittedBatch[] = [];
  end = 0;
  readonly #keepsBytes: boolean;

  constructor(name: string, keepsBytes = false) {
    this.name = name;
    this.#keepsBytes = keepsBytes;
  }

  /** Adds whole batches below `committedEnd` from the log of the leader that committed them. */
  extend(log: DiskLog, committedEnd: number): void {
    if (committedEnd <= this.end) return;
    for (const one of log.batches(this.end)) {
      const { base, end, crc, epoch } = one;
      if (end > committedEnd) break;
      if (base < this.end) continue;
      this.batches.push({
        base,
        end,
        crc,
        epoch,
        ...(this.#keepsBytes && { bytes: log.bytesOf(one).slice() }),
      });
      this.end = end;
    }
  }

  /**
   * Compares the batches of a replica from offset `from` up to `end`. Returns the first difference, or
   * null. The replica may have deleted the start of its log, but must have everything after that.
   */
  difference(log: DiskLog, range: { from: number; end: number }): string | null {
    const end = Math.min(range.end, this.end);
    const start = Math.max(range.from, log.start);
    let at = indexOf(this.batches, start);
    // Records may have been deleted up to the middle of a batch.
    let next = Math.max(this.batches[at]?.base ?? end, log.end === start ? start : 0);
    if (next >= end) return null;
    for (const found of log.batches(next)) {
      const expected = this.batches[at];
      if (expected === undefined || expected.base >= end) return null;
      if (!isSame(found, expected)) return `it has ${text(found)} where ${text(expected)} was committed`;
      next = expected.end;
      at++;
    }
    return next >= end ? null : `it ends at ${log.end}, and ${end} was committed`;
  }

  /** The committed batch that contains the offset. */
  at(offset: number): CommittedBatch | null {
    const found = this.batches[indexOf(this.batches, offset)];
    return found !== undefined && found.base <= offset ? found : null;
  }
}

function isSame(one: DiskBatch, other: CommittedBatch): boolean {
  return (
    one.base === other.base && one.end === other.end && one.crc === other.crc && one.epoch === other.epoch
  );
}

function text({ base, end, crc, epoch }: CommittedBatch): string {
  return `offsets ${base} to ${end} of epoch ${epoch} (crc ${crc.toString(16)})`;
}
