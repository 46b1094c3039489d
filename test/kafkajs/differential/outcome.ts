// test: what a run observed, and the first difference between two runs.
import { isDeepStrictEqual } from "node:util";
import { oneLine } from "./program.ts";
import type { Library } from "./stage.ts";

/** Named logs. The order within a log is compared; the order across logs depends on timing. */
export type Observation = Record<string, unknown[]>;

/** One observation per step of a solo program, or one for the whole of a group program. */
export type Outcome = Observation[];

export interface Difference {
  readonly step: number;
  readonly log: string;
  readonly text: string;
}

export function firstDifference(expected: Outcome, actual: Outcome): Difference | null {
  for (let step = 0; step < Math.max(expected.length, actual.length); step++) {
    for (const log of new Set(["problems", ...Object.keys({ ...expected[step], ...actual[step] })])) {
      const left = expected[step]?.[log] ?? [];
      const right = actual[step]?.[log] ?? [];
      if (isDeepStrictEqual(left, right)) continue;
      let at = 0;
      while (at < left.length && isDeepStrictEqual(left[at], right[at])) at++;
      const lines = (label: string, entries: unknown[]): string[] =>
        entries.map((entry) => `  ${label} ${oneLine(entry)}`);
      const text = [
        `Step ${step}, log "${log}", entry ${at}:`,
        ...lines("both    ", left.slice(Math.max(0, at - 3), at)),
        ...lines("expected", left.length > at ? left.slice(at, at + 3) : ["nothing more"]),
        ...lines("actual  ", right.length > at ? right.slice(at, at + 3) : ["nothing more"]),
      ];
      return { step, log, text: text.join("\n") };
    }
  }
  return null;
}

/** Ids and times. Only their types are compared. */
const varying = new Set([
  "memberId",
  "leaderId",
  "duration",
  "retryTime",
  "clientHost",
  "producerId",
  "producerEpoch",
  "firstSequence",
]);

/** A copy that can be compared across runs and libraries. `prefix` is removed from names. */
export function comparable(value: unknown, library: Library, prefix: string): unknown {
  const copy = (inner: unknown): unknown => comparable(inner, library, prefix);
  if (typeof value === "string") return value.replaceAll(prefix, "");
  if (typeof value !== "object" || value === null) return value;
  if (Buffer.isBuffer(value)) return `Buffer(${copy(String(value))})`;
  if (Array.isArray(value)) return value.map(copy);
  if (value instanceof Error) {
    const { name, message, retriable, cause, type, code, retryCount } = value as Error &
      Record<string, unknown>;
    const classes = Object.entries(library)
      .filter(([key, kind]) => key.startsWith("KafkaJS") && value instanceof (kind as new () => unknown))
      .map(([key]) => key);
    return copy({ classes: classes.sort(), name, message, retriable, cause, type, code, retryCount });
  }
  // kafkajs leaks its own class for 64-bit integers where its types promise a string.
  if (value.constructor?.name === "Long") return String(value);
  return Object.fromEntries(
    Object.entries(value)
      .filter(([, inner]) => inner !== undefined)
      .map(([key, inner]) => [copy(key), varying.has(key) ? typeof inner : copy(inner)]),
  );
}
