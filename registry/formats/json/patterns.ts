// core: matches the patterns of a stranger's schema in linear time, with RE2.
import { RE2JS } from "re2js";

/** Longer patterns, or ones that repeat so much, take too long to compile. */
const patternLengthMax = 1_000;
const repetitionsMax = 20_000;

/** RE2 has no lookarounds and no backreferences. Returns null for those, and for very large patterns. */
export function compilePattern(pattern: string): RE2JS | null {
  if (pattern.length > patternLengthMax) return null;
  let repetitions = 0;
  for (const [, count] of pattern.matchAll(/(\d+),?\}/g)) repetitions += Number(count);
  if (repetitions > repetitionsMax) return null;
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
      compiled = compilePattern(pattern);
      this.#compiled.set(pattern, compiled);
      this.#spend(500 + 10 * (compiled?.programSize() ?? 0));
    }
    this.#spend(1 + ((compiled?.programSize() ?? 0) * text.length) / 100);
    return compiled?.matcher(text).find() ?? null;
  }
}
