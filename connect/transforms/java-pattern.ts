// core: Java's regular expressions, for the patterns in users' configurations. JavaScript's own differ in
// syntax and can backtrack for hours, and re2js lacks the lookarounds that topic patterns often use.
import { quoted } from "../../base/quoted.ts";
import type { ConfigError } from "../errors.ts";
import { type Match, PatternMatcher } from "./pattern-matcher.ts";
import { type PatternTree, parsePattern } from "./pattern-syntax.ts";
import { invalidValue } from "./transform-type.ts";

const lengthMax = 20_000;

const codePoints = (text: string): number[] => Array.from(text, (char) => char.codePointAt(0)!);
const textOf = (codes: readonly number[]): string => codes.map((code) => String.fromCodePoint(code)).join("");

/** Undefined if the group did not take part. Group 0 is the whole match. */
function captured({ end, captures }: Match, group: number, text: readonly number[]): string | undefined {
  const [from, to] = group === 0 ? [0, end] : captures.slice(3 * group);
  return from! < 0 ? undefined : textOf(text.slice(from, to));
}

/**
 * A pattern that matches only whole strings, like Java's `Matcher.matches`. It is a RegExp so that a consumer
 * can subscribe to it, but `source` is in Java's syntax: do not compile that again.
 */
class JavaPattern extends RegExp {
  readonly #pattern: string;
  readonly #option: string;
  readonly #tree: PatternTree;
  readonly #matcher: PatternMatcher;

  constructor(pattern: string, option: string) {
    super("(?!)");
    this.#pattern = pattern;
    this.#option = option;
    try {
      if (pattern.length > lengthMax) throw new SyntaxError(`it is longer than ${lengthMax} characters`);
      this.#tree = parsePattern(pattern);
      this.#matcher = new PatternMatcher(this.#tree);
    } catch (error) {
      if (!(error instanceof SyntaxError)) throw error;
      throw invalid(pattern, option, `not a valid regular expression: ${error.message}`);
    }
  }

  override get source(): string {
    return this.#pattern;
  }

  #match(text: readonly number[], isWhole: boolean): Match | null {
    try {
      return this.#matcher.match(text, isWhole);
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      const advice = "simplify its lookarounds or backreferences";
      const reason = `it backtracks too much on ${quoted(textOf(text))}; ${advice}`;
      throw invalid(this.#pattern, this.#option, reason);
    }
  }

  /** Throws ConfigError if the pattern has lookarounds or backreferences and takes too many steps. */
  override test(text: string): boolean {
    return this.#match(codePoints(text), true) !== null;
  }

  /** Throws like `test`. */
  override exec(input: string): RegExpExecArray | null {
    const text = codePoints(input);
    const match = this.#match(text, true);
    if (match === null) return null;
    const captures = Array.from({ length: this.#tree.groupCount + 1 }, (_, at) => captured(match, at, text));
    const groups = Object.fromEntries(
      [...this.#tree.groupNames].map(([name, index]) => [name, captures[index]]),
    );
    return Object.assign(captures, { index: 0, input, groups }) as RegExpExecArray;
  }

  /**
   * Returns Java's `replaceFirst` for strings that match. The first match of a lazy pattern can be shorter
   * than the string, whose rest is then kept. Throws ConfigError for the setting `option`.
   */
  replacer(replacement: string, option: string): (text: string) => string {
    const parts = this.#parseReplacement(replacement, option);
    return (input) => {
      const text = codePoints(input);
      const match = this.#match(text, false);
      if (match === null) return input;
      const filled = parts.map((part) => (typeof part === "string" ? part : captured(match, part, text)));
      return filled.join("") + textOf(text.slice(match.end));
    };
  }

  /** Literal text, and the numbers of groups. */
  #parseReplacement(replacement: string, option: string): (string | number)[] {
    const { groupCount, groupNames } = this.#tree;
    const refuse = (reason: string): never => {
      throw invalid(replacement, option, reason);
    };
    return [...replacement.matchAll(/\\(.)|\$(\d+)|\$\{(\w+)\}|[^\\$]+|./gs)].flatMap(
      ([all, escaped, digits, name]): (string | number)[] => {
        if (name !== undefined)
          return [groupNames.get(name) ?? refuse(`the pattern has no group named ${name}`)];
        if (all === "$" || all === "\\") return refuse(`write \\${all} for a literal ${all}`);
        if (digits === undefined) return [escaped ?? all];
        // A reference takes as many digits as still name a group.
        let length = 1;
        while (length < digits.length && Number(digits.slice(0, length + 1)) <= groupCount) length++;
        const index = Number(digits.slice(0, length));
        return index > groupCount
          ? refuse(`the pattern has no group ${index}`)
          : [index, digits.slice(length)];
      },
    );
  }
}

function invalid(value: string, option: string, reason: string): ConfigError {
  return invalidValue(value.length > 200 ? `${value.slice(0, 200)}…` : value, option, reason);
}

/** Compiles the value of the setting `option`. Throws ConfigError. */
export function javaPattern(pattern: string, option: string): JavaPattern {
  return new JavaPattern(pattern, option);
}
