// core: matches the patterns of a stranger's schema in linear time, with RE2.
import { RE2JS } from "re2js";

/** Longer patterns, or ones that repeat so much, take too long to compile. */
const patternLengthMax = 1_000;
const expandedSizeMax = 50_000;

/** Returns null for lookarounds and backreferences, which RE2 lacks, for `(?i)` and for large patterns. */
export function compilePattern(pattern: string): RE2JS | null {
  if (pattern.length > patternLengthMax) return null;
  // With the flag i, RE2 goes through each range letter by letter, which can take seconds.
  if (/\(\?[a-zA-Z-]*i/.test(pattern)) return null;
  // RE2 writes out counted repetitions, and refuses nested ones that multiply to more than 1,000.
  let size = pattern.length;
  let factor = 1;
  for (const [, group, least, most] of pattern.matchAll(/(\)?)\{(\d+),?(\d*)\}/g)) {
    const count = Math.max(1, Number(least), Number(most));
    if (group === "") size += count;
    else factor = Math.min(1_000, factor * count);
  }
  if (size * factor > expandedSizeMax) return null;
  try {
    return RE2JS.compile(RE2JS.translateRegExp(pattern));
  } catch {
    return null;
  }
}

/** Compiles each pattern once, and reports its work to `spend`. */
export class Patterns {
  readonly #compiled = new Map<string, RE2JS | null>();
  readonly #spend: (steps: number) => void;

  constructor(spend: (steps: number) => void) {
    this.#spend = spend;
  }

  /** Null if the pattern cannot be compiled. */
  matches(pattern: string, text: string): boolean | null {
    let compiled = this.#compiled.get(pattern);
    if (compiled === undefined) {
      // A Unicode class is hundreds of ranges, although it counts as one instruction.
      const classes = pattern.match(/\\p/gi)?.length ?? 0;
      this.#spend(500 + 20 * Math.min(pattern.length, patternLengthMax) + 2_000 * classes);
      compiled = compilePattern(pattern);
      this.#compiled.set(pattern, compiled);
      this.#spend((classes > 0 ? 100 : 10) * (compiled?.programSize() ?? 0));
    }
    this.#spend(1 + ((compiled?.programSize() ?? 0) * text.length) / 100);
    return compiled?.matcher(text).find() ?? null;
  }
}
