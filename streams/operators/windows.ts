// core: the kinds of windows, and when they close. One rule decides whether a record is late, when the final
// result is emitted, and when the window expires.

export interface TimeWindows {
  readonly kind: "time";
  readonly sizeMs: number;
  /** The distance between the starts of two windows. */
  readonly advanceMs: number;
  readonly graceMs: number;
  /** How long a window can be queried after it has closed. */
  readonly keepMs: number;
  readonly isFinal: boolean;
}

export interface SlidingWindows {
  readonly kind: "sliding";
  readonly differenceMs: number;
  readonly graceMs: number;
  readonly isFinal: boolean;
}

export interface SessionWindows {
  readonly kind: "session";
  readonly gapMs: number;
  readonly graceMs: number;
  readonly isFinal: boolean;
}

export type Windows = TimeWindows | SlidingWindows | SessionWindows;

/**
 * The key of a windowed table. `end` is exclusive for tumbling and hopping windows, and inclusive for the
 * others.
 */
export interface Windowed<Key> {
  readonly key: Key;
  /** In ms since 1970, like `end`. */
  readonly start: number;
  readonly end: number;
}

/** Windows that end before this time are closed. */
export function closeTimeOf(windows: Windows, streamTime: number): number {
  if (windows.kind === "session") return streamTime - windows.gapMs - windows.graceMs;
  // The end of a time window is exclusive.
  return windows.kind === "time" ? streamTime - windows.graceMs + 1 : streamTime - windows.graceMs;
}

/** The start of the first window that contains the timestamp. No window starts before 1970. */
export function firstStart({ sizeMs, advanceMs }: TimeWindows, timestamp: number): number {
  return Math.floor(Math.max(0, timestamp - sizeMs + advanceMs) / advanceMs) * advanceMs;
}
