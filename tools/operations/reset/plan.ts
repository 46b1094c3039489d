// core: plans the new offset of each partition in an offset reset. A new offset always lies between the log
// start and log end offsets; if that changes the requested offset, the row has a note about it.

export type ResetTarget =
  | { readonly kind: "earliest" | "latest" | "current" }
  | { readonly kind: "offset"; readonly offset: number }
  | { readonly kind: "shift"; readonly by: number }
  | { readonly kind: "time"; readonly timestamp: number }
  | { readonly kind: "file"; readonly path: string };

/** Partitions of a topic; null for all. */
export interface TopicPartitions {
  readonly topic: string;
  readonly partitions: readonly number[] | null;
}

/** The facts about one partition. */
export interface ResetFacts {
  readonly topic: string;
  readonly partition: number;
  /** -1 if nothing is committed. */
  readonly committed: number;
  readonly logStart: number;
  readonly logEnd: number;
  /** Offset of the first record at the requested time, or the offset from the file; -1 if there is none. */
  readonly found: number;
}

export interface ResetRow {
  readonly topic: string;
  readonly partition: number;
  /** Null if nothing is committed. */
  readonly now: number | null;
  /** Null if the offset stays as it is. */
  readonly new: number | null;
  /** The change of the offset; null if either offset is null. */
  readonly difference: number | null;
  readonly note: string;
}

export function planReset(target: ResetTarget, partitions: readonly ResetFacts[]): ResetRow[] {
  return partitions.map((facts) => {
    const { topic, partition, committed, logStart, logEnd } = facts;
    const now = committed < 0 ? null : committed;
    const { offset, note } = wanted(target, facts);
    if (offset === null) return { topic, partition, now, new: null, difference: null, note };
    const to = Math.min(logEnd, Math.max(logStart, offset));
    const notes = [note, clipping(offset, to, facts)].filter((each) => each !== "");
    const difference = now === null ? null : to - now;
    return { topic, partition, now, new: to, difference, note: notes.join("; ") };
  });
}

function wanted(target: ResetTarget, facts: ResetFacts): { offset: number | null; note: string } {
  const { committed, logStart, logEnd, found } = facts;
  switch (target.kind) {
    case "earliest":
      return { offset: logStart, note: "" };
    case "latest":
      return { offset: logEnd, note: "" };
    case "current":
      if (committed >= 0) return { offset: committed, note: "" };
      return { offset: logEnd, note: "nothing committed: the end" };
    case "offset":
      return { offset: target.offset, note: "" };
    case "shift":
      if (committed >= 0) return { offset: committed + target.by, note: "" };
      return { offset: null, note: "nothing committed: left alone" };
    case "time":
      return found < 0 ? { offset: logEnd, note: "no record so late: the end" } : { offset: found, note: "" };
    case "file":
      return { offset: found, note: "" };
  }
}

function clipping(requested: number, to: number, { logStart, logEnd }: ResetFacts): string {
  if (requested === to) return "";
  return requested < to
    ? `the log begins at ${logStart}, not ${requested}`
    : `the log ends at ${logEnd}, not ${requested}`;
}
