// core: the windows that a program chooses, with their options.
import { ClientError } from "../../client/errors.ts";
import { type OptionRules, oneOf, readOptions, whole } from "../../client/options/read-options.ts";
import type { SessionWindows, SlidingWindows, TimeWindows } from "../operators/windows.ts";

interface CommonOptions {
  /**
   * How long a window accepts late records after its end, in ms. Time is that of the records: it goes on when
   * younger records come.
   * @default 0
   */
  readonly graceMs: number;
  /**
   * `"changes"`: each change of a window's result. `"final"`: one result, when the window is closed.
   * @default "changes"
   */
  readonly emit: "changes" | "final";
}

export interface TumblingOptions extends CommonOptions {
  /** Length of a window, in ms. */
  readonly sizeMs: number;
  /**
   * How long results can be queried after the window has closed, in ms.
   * @default 0
   */
  readonly keepMs: number;
}

export interface HoppingOptions extends TumblingOptions {
  /** A window begins so long after the one before it, in ms. */
  readonly advanceMs: number;
}

export interface SlidingOptions extends CommonOptions {
  /** Records of a window are at most so far apart, in ms. */
  readonly differenceMs: number;
}

export interface SessionOptions extends CommonOptions {
  /** A session ends when no record comes for longer than this, in ms. */
  readonly gapMs: number;
}

type Given<Options, Required extends keyof Options> = Partial<Options> & Pick<Options, Required>;

/** A record updates all of its windows in one unit of work, which must fit in memory. */
const windowsPerRecordMax = 10_000;
const longest = Number.MAX_SAFE_INTEGER;
const required = (min: number) => ({ ...whole(min, longest, 1), defaultValue: undefined });
const common: OptionRules<CommonOptions> = {
  graceMs: whole(0, longest, 0),
  emit: oneOf(["changes", "final"], "changes"),
};
const tumblingRules: OptionRules<TumblingOptions> = {
  ...common,
  sizeMs: required(1),
  keepMs: whole(0, longest, 0),
};
const hoppingRules: OptionRules<HoppingOptions> = { ...tumblingRules, advanceMs: required(1) };
const slidingRules: OptionRules<SlidingOptions> = { ...common, differenceMs: required(0) };
const sessionRules: OptionRules<SessionOptions> = { ...common, gapMs: required(0) };

/**
 * Windows of a fixed length that follow each other. They begin at multiples of `sizeMs` since 1970 (UTC). The
 * end does not belong to a window.
 *
 * Throws `ClientError` INVALID_OPTION.
 *
 * @example
 * orders.groupByKey().window(tumbling({ sizeMs: 60_000, graceMs: 5_000 })).count("orders-per-minute");
 */
export function tumbling(options: Given<TumblingOptions, "sizeMs">): TimeWindows {
  const { emit, ...read } = readOptions<TumblingOptions>("tumbling", tumblingRules, options);
  return { kind: "time", ...read, advanceMs: read.sizeMs, isFinal: emit === "final" };
}

/**
 * Windows of a fixed length that overlap: a record belongs to several. Throws `ClientError` INVALID_OPTION.
 */
export function hopping(options: Given<HoppingOptions, "sizeMs" | "advanceMs">): TimeWindows {
  const { emit, ...read } = readOptions<HoppingOptions>("hopping", hoppingRules, options);
  const { sizeMs, advanceMs } = read;
  if (advanceMs > sizeMs) {
    const text = `hopping: advanceMs is ${advanceMs}; it should be at most sizeMs (${sizeMs})`;
    throw new ClientError("INVALID_OPTION", `${text}, else records between two windows would be lost`);
  }
  const overlap = Math.ceil(sizeMs / advanceMs);
  if (overlap > windowsPerRecordMax) {
    const text = `hopping: each record would update ${overlap} windows (limit: ${windowsPerRecordMax})`;
    const least = Math.ceil(sizeMs / windowsPerRecordMax);
    const remedy = `raise advanceMs to at least ${least}, or use sliding(...)`;
    throw new ClientError("INVALID_OPTION", `${text}; ${remedy}`);
  }
  return { kind: "time", ...read, isFinal: emit === "final" };
}

/**
 * A window for each distinct set of records that are at most `differenceMs` apart. Both ends belong to it.
 * Throws `ClientError` INVALID_OPTION.
 */
export function sliding(options: Given<SlidingOptions, "differenceMs">): SlidingWindows {
  const { emit, ...read } = readOptions<SlidingOptions>("sliding", slidingRules, options);
  return { kind: "sliding", ...read, isFinal: emit === "final" };
}

/** A window for records of a key that follow each other closely. Throws `ClientError` INVALID_OPTION. */
export function session(options: Given<SessionOptions, "gapMs">): SessionWindows {
  const { emit, ...read } = readOptions<SessionOptions>("session", sessionRules, options);
  return { kind: "session", ...read, isFinal: emit === "final" };
}
