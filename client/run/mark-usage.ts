// core: decides whether an `eachBatch` handler that returns has processed the records that it has not marked.
// The option `processedOn` settles that. Without it, a return counts unless the handler was interrupted and
// may be one that marks: it then gets the records again, because a repeat is better than a gap.
//
// A handler that never marks and pauses after every batch has to advance, although its calls are just those
// of one that has not reached its first mark. Two things tell them apart: whether the handler's code can mark
// at all, and whether it has looked at its last record. The calls alone cannot replace the first: an inline
// handler that takes the context for its signal would be repeated, and one that reads its batch and pauses
// before its first mark would lose it. A bound function hides its code, but not its number of parameters.
import type { RunSettings } from "./run-options.ts";

/**
 * "doubted": the records are passed again, although the handler may have processed them.
 * "assumed": they count as processed until the handler turns out to mark.
 */
export type UnmarkedRecords = "processed" | "unprocessed" | "doubted" | "assumed";

export interface BatchReturn {
  /** Its partition is paused, or the handler has paused and resumed it. */
  readonly wasPaused: boolean;
  /** Its partition is being closed, sought or revoked. */
  readonly isEnding: boolean;
  /** Null if the call was not watched. */
  readonly sawLastRecord: boolean | null;
  /** Records of its partition have been passed again before. */
  readonly wasDoubted: boolean;
}

type Marks = "yes" | "no" | "unknown";

export class MarkUsage {
  readonly #declared: RunSettings<never>["processedOn"];
  readonly #takesOnlyBatch: boolean;
  #marks: Marks;
  #isNew = true;
  #hasPaused = false;

  constructor({ processedOn, eachBatch }: Pick<RunSettings<never>, "processedOn" | "eachBatch">) {
    this.#declared = processedOn;
    const source = String(eachBatch);
    this.#marks = marksIn(source);
    this.#takesOnlyBatch = source.includes("[native code]") && eachBatch?.length === 1;
  }

  /** Watching slows a handler down, so it is limited to its first batches, unless it pauses. */
  get needsWatching(): boolean {
    return this.#declared === null && this.#marks === "unknown" && (this.#isNew || this.#hasPaused);
  }

  /** The handler has marked a record. Returns true if the "assumed" records have to be read again. */
  marked(): boolean {
    const wasUnknown = this.#marks === "unknown";
    this.#marks = "yes";
    return wasUnknown;
  }

  returned({ wasPaused, isEnding, sawLastRecord, wasDoubted }: BatchReturn): UnmarkedRecords {
    if (this.#declared !== null) return this.#declared === "mark" ? "unprocessed" : "processed";
    this.#hasPaused ||= wasPaused;
    this.#isNew &&= wasPaused || isEnding;
    if (this.#marks === "no" || !(wasPaused || isEnding)) return "processed";
    if (this.#marks === "yes" || sawLastRecord === false) return "doubted";
    if (!wasPaused) return "processed";
    return wasDoubted || this.#takesOnlyBatch ? "assumed" : "doubted";
  }
}

/** Whether the source of a handler uses `context.processed`; "unknown" if it passes the context on. */
export function marksIn(source: string): Marks {
  if (/\barguments\b|\[native code\]/.test(source)) return "unknown";
  if (/^[\w\s$#]*(=>|\(\s*(\{[^{}]*\}|[\w$]*)[\s,]*\))/.test(source)) return "no";
  const head = /^[\w\s$#]*\(\s*(?:\{[^{}]*\}|[\w$]+)\s*,\s*(\{[\w\s$,:]*\}|\w+)[\s,]*\)/.exec(source);
  if (head === null) return "unknown";
  const context = head[1]!;
  if (context.startsWith("{")) return /\bprocessed\b/.test(context) ? "yes" : "no";
  const uses = source.slice(head[0].length).matchAll(new RegExp(`\\b${context}\\b(?:\\??\\.(\\w+))?`, "g"));
  const members = Array.from(uses, ([, member]) => member);
  if (members.includes("processed")) return "yes";
  return members.includes(undefined) ? "unknown" : "no";
}
