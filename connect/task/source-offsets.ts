// core: tracks which source offsets may be stored: those for which all earlier records of the same source
// partition have been acknowledged. Source partitions do not wait for each other.
import { setField } from "../../base/objects.ts";

/**
 * Stands for an offset that is expensive to compute. Of a list of records, a task usually needs only the last
 * offset, and the others only if a record fails.
 */
export abstract class DeferredOffset {
  /** Returns the same offset whenever it is called. */
  abstract compute(): object;
}

/**
 * Copies plain objects and arrays at every depth. A source may keep changing an offset that it has received
 * or yielded, which would move its `start`, or store an offset ahead of the records. A DeferredOffset is
 * computed.
 */
export function copyOffset<T>(offset: T): T {
  if (typeof offset !== "object" || offset === null) return offset;
  if (offset instanceof DeferredOffset) return copyOffset(offset.compute()) as T;
  if (Array.isArray(offset)) return offset.map(copyOffset) as T;
  const prototype = Object.getPrototypeOf(offset);
  if (prototype !== Object.prototype && prototype !== null) return offset;
  const copy: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(offset)) setField(copy, name, copyOffset(value));
  return copy as T;
}

/** Records that were sent together, with the offset after them. */
export interface Submission<Offset> {
  readonly partitionKey: string;
  readonly offset: Offset | null;
}

interface Open<Offset> extends Submission<Offset> {
  isWritten: boolean;
}

export class SourceOffsets<Offset> {
  readonly #open = new Map<string, Open<Offset>[]>();
  readonly #ready = new Map<string, Offset>();

  /** The submissions of a source partition are stored in the order of these calls. */
  submit(partitionKey: string, offset: Offset | null): Submission<Offset> {
    const submission = { partitionKey, offset, isWritten: false };
    const queue = this.#open.get(partitionKey);
    if (queue === undefined) this.#open.set(partitionKey, [submission]);
    else queue.push(submission);
    return submission;
  }

  written(submission: Submission<Offset>): void {
    (submission as Open<Offset>).isWritten = true;
    const queue = this.#open.get(submission.partitionKey) ?? [];
    let count = 0;
    while (queue[count]?.isWritten === true) {
      const { partitionKey, offset } = queue[count]!;
      if (offset !== null) this.#ready.set(partitionKey, offset);
      count++;
    }
    queue.splice(0, count);
    if (queue.length === 0) this.#open.delete(submission.partitionKey);
  }

  /** Removes and returns the latest offset of each source partition that may be stored. */
  take(): Map<string, Offset> {
    const taken = new Map(this.#ready);
    this.#ready.clear();
    return taken;
  }

  /** For offsets that could not be stored. `take` returns them again, unless there are later ones. */
  putBack(offsets: ReadonlyMap<string, Offset>): void {
    for (const [partitionKey, offset] of offsets)
      if (!this.#ready.has(partitionKey)) this.#ready.set(partitionKey, offset);
  }
}
