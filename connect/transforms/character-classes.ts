// core: the named character classes of Java's regular expressions, and its rules for ignoring case.
import { orElse } from "../errors.ts";

export type CharTest = (codePoint: number) => boolean;

/** The names in `classes` for `\d` and the like. */
export const escapeClasses: Readonly<Record<string, string>> = {
  d: "Digit",
  s: "Space",
  w: "Word",
  h: "HorizontalSpace",
  v: "VerticalSpace",
};

/** Each class in ASCII, and under the flag U. Both are the inside of a JavaScript class. */
const classes = new Map<string, readonly [ascii: string, unicode?: string]>([
  ["Lower", ["a-z", "\\p{Lowercase}"]],
  ["Upper", ["A-Z", "\\p{Uppercase}"]],
  ["Alpha", ["a-zA-Z", "\\p{Alphabetic}"]],
  ["Digit", ["0-9", "\\p{Nd}"]],
  ["Alnum", ["a-zA-Z0-9", "\\p{Alphabetic}\\p{Nd}"]],
  ["Punct", ["!-/:-@\\[-`{-~", "\\p{P}"]],
  ["Graph", ["!-~", "^\\p{Z}\\p{Cc}\\p{Cs}\\p{Cn}"]],
  ["Print", [" -~", "^\\p{Zl}\\p{Zp}\\p{Cc}\\p{Cs}\\p{Cn}"]],
  ["Blank", [" \\t", "\\p{Zs}\\t"]],
  ["Cntrl", ["\\0-\\x1f\\x7f", "\\p{Cc}"]],
  ["XDigit", ["0-9a-fA-F", "\\p{Nd}\\p{Hex_Digit}"]],
  ["Space", [" \\t-\\r", "\\p{White_Space}"]],
  ["Word", ["\\w", "\\p{Alphabetic}\\p{M}\\p{Nd}\\p{Pc}\\p{Join_Control}"]],
  ["ASCII", ["\\0-\\x7f"]],
  ["HorizontalSpace", ["\\t\\u180e\\p{Zs}"]],
  ["VerticalSpace", ["\\n-\\r\\x85\\u2028\\u2029"]],
  ["javaLowerCase", ["\\p{Lowercase}"]],
  ["javaUpperCase", ["\\p{Uppercase}"]],
  ["javaLetter", ["\\p{L}"]],
  ["javaDigit", ["\\p{Nd}"]],
  ["javaLetterOrDigit", ["\\p{L}\\p{Nd}"]],
  ["javaAlphabetic", ["\\p{Alphabetic}"]],
]);

function compile(members: string): CharTest | null {
  const pattern = orElse(() => new RegExp(`[${members}]`, "u"), null);
  return pattern && ((code) => pattern.test(String.fromCodePoint(code)));
}

/** A general category, binary property or script. */
function unicodeClass(name: string): CharTest | null {
  if (!/^\w+(=\w+)?$/.test(name)) return null;
  const bare = name.replace(/^Is/, "");
  const members = classes.get(bare);
  if (members !== undefined) return compile(members[1] ?? members[0]);
  const property = bare.replace(/^script=/, "sc=").replace(/^general_category=/, "gc=");
  return compile(`\\p{${property}}`) ?? (bare === name ? null : compile(`\\p{sc=${bare}}`));
}

/** The class `\p{name}`, or null if it is unknown. Unicode blocks such as `InGreek` are not supported. */
export function propertyClass(name: string, flags: string): CharTest | null {
  const members = classes.get(name);
  const isUnicode = members === undefined || name.startsWith("java") || flags.includes("U");
  const test = members ? compile((isUnicode ? members[1] : null) ?? members[0]) : unicodeClass(name);
  if (test === null || !flags.includes("i") || !/Lower|Upper|L[lut]$/.test(name)) return test;
  return withCase(test, isUnicode ? "iu" : "i");
}

/** Applies the flag i, which covers only ASCII unless the flag u is set as well. */
export function withCase(test: CharTest, flags: string): CharTest {
  if (!flags.includes("i")) return test;
  const limit = flags.includes("u") ? Infinity : 128;
  return (code) => {
    if (test(code)) return true;
    const char = String.fromCodePoint(code);
    const others = code < limit ? [char.toLowerCase(), char.toUpperCase()] : [];
    return others.some((other) => other.length === char.length && test(other.codePointAt(0)!));
  };
}

export function isLineEnd(code: number, isUnix: boolean): boolean {
  return code === 10 || (!isUnix && (code === 13 || code === 0x85 || code === 0x2028 || code === 0x2029));
}
