// core: tests a text against one condition. The text is UTF-8, and is compared as bytes wherever possible.
import { compareDecimal, parseDecimal } from "../../base/compare-decimal.ts";
import type { Condition } from "../../base/formats/conditions.ts";
import { indentJson } from "../../base/indent-json.ts";
import { isJson as isJsonText } from "../../base/json-text.ts";
import { nanosecondsOf } from "../../base/times.ts";

/** A promise only for a registered part, or a regular expression that is too costly for the main thread. */
export type Verdict = boolean | Promise<boolean>;
export type Test = (bytes: Buffer) => Verdict;

export interface PatternSource {
  compile(source: string, ignoresCase: boolean): Test;
}

export function either(before: Verdict, test: Test, bytes: Buffer): Verdict {
  return typeof before === "boolean" ? before || test(bytes) : before.then((is) => is || test(bytes));
}

export const isHexText = (text: string): boolean => /^([0-9a-f]{2})*$/i.test(text.replace(/\s/g, ""));

export function operandOf({ text = "", isHex }: Condition): Buffer {
  if (!isHex) return Buffer.from(text);
  if (!isHexText(text)) throw new FilterError("invalid", "Hex should be pairs of the digits 0-9 and a-f.");
  return Buffer.from(text.replace(/\s/g, ""), "hex");
}

/** The bytes that a text such as "00 2a" stands for, since binary data is displayed like that. */
export function shownBytesOf({ field, operator, text = "", isHex }: Condition): Buffer | null {
  if (isHex || field === "json" || (operator !== "contains" && operator !== "equals")) return null;
  const digits = /^\s*(?:hex\s+)?([0-9a-f]{2}(?:\s+[0-9a-f]{2})*)\s*$/i.exec(text)?.[1];
  return digits === undefined ? null : Buffer.from(digits.replace(/\s/g, ""), "hex");
}

const isBinary = (bytes: Buffer): boolean =>
  bytes.includes(0) || !Buffer.from(bytes.toString()).equals(bytes);

/** For stored bytes, which are displayed in hex unless they are text. */
export function orShownInHex(condition: Condition, test: Test): Test {
  const operand = shownBytesOf(condition);
  if (operand === null) return test;
  const isEquals = condition.operator === "equals";
  return (bytes) =>
    ((isEquals ? bytes.equals(operand) : bytes.includes(operand)) && isBinary(bytes)) || test(bytes);
}

/** Both directions are needed for ß, ẞ and the final sigma. The dot of a Turkish İ is dropped. */
const folded = (text: string): string => text.toLowerCase().toUpperCase().replaceAll("I\u0307", "I");

/** How invisible characters are displayed. */
const displayEscape = /\\(?:[nrt]|u[0-9a-f]{4}|u\{[0-9a-f]{5}\})/g;
/** The space that indented JSON has after a field's name. */
const displaySpace = /(?<=":) /g;

/** The text, and what else is displayed as this text. */
export function spellingsOf(text: string): string[] {
  const unescaped = text.replace(displayEscape, (shown) => {
    const short = { "\\n": "\n", "\\r": "\r", "\\t": "\t" }[shown];
    const character = short ?? String.fromCodePoint(Number.parseInt(shown.replace(/[\\u{}]/g, ""), 16));
    return /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/u.test(character) ? character : shown;
  });
  return unescaped === text ? [text] : [text, unescaped];
}

/** Byte strings that every text contains which passes the condition's test. */
export function needlesOf(condition: Condition): Buffer[] {
  const { operator, text = "", isHex, ignoresCase } = condition;
  if (operator !== "contains" && operator !== "equals") return [];
  if (isHex) return [operandOf(condition)];
  if (ignoresCase || (operator === "equals" && nanosecondsOf(text) !== null)) return [];
  // White space around the colon is gone when JSON is indented.
  const pieces = text.search(displaySpace) < 0 ? [text] : text.split(/[\s:]/);
  return pieces.flatMap((piece) => piece.split(displayEscape)).map((piece) => Buffer.from(piece));
}

/** Ignores `isNot`. Text that was copied from the screen passes, even if the screen has added to it. */
export function testOf(condition: Condition, patterns: PatternSource): Test {
  const { operator, text = "", isHex, ignoresCase = false } = condition;
  if (operator === "exists") return () => true;
  if (operator === "matches") {
    if (isHex) throw new FilterError("invalid", "A regular expression should be text, not hex.");
    return patterns.compile(text, ignoresCase);
  }
  if (isHex || operator === "less" || operator === "greater") return comparison(condition);
  const [literal, unescaped] = spellingsOf(text).map((one) => comparison({ ...condition, text: one }));
  const stored = unescaped ? (bytes: Buffer) => literal!(bytes) || unescaped(bytes) : literal!;
  if (operator === "equals" || text.search(displaySpace) < 0) return stored;
  const needles = needlesOf(condition);
  return (bytes) => {
    if (stored(bytes)) return true;
    if (!needles.every((needle) => bytes.includes(needle)) || !isJson(bytes)) return false;
    // Deep nesting makes indented text many times longer.
    return stored(Buffer.from(indentJson(bytes.toString(), 16 * bytes.length + 4_096).text));
  };
}

/** Two times with zones compare as instants. */
function comparison(condition: Condition): (bytes: Buffer) => boolean {
  const { operator, text = "", isHex } = condition;
  const otherwise = plainComparison(condition);
  const wanted = isHex || operator === "contains" ? null : nanosecondsOf(text);
  if (wanted === null) return otherwise;
  return (bytes) => {
    const instant = bytes.length <= instantBytesMax ? nanosecondsOf(bytes.toString("latin1")) : null;
    if (instant === null) return otherwise(bytes);
    return operator === "equals"
      ? instant === wanted
      : operator === "less"
        ? instant < wanted
        : instant > wanted;
  };
}

const instantBytesMax = "2026-01-31T12:00:00.123456789+05:30".length;

function plainComparison(condition: Condition): (bytes: Buffer) => boolean {
  const { operator, text = "", isHex } = condition;
  const ignoresCase = condition.ignoresCase && !isHex;
  const operand = ignoresCase ? Buffer.from(folded(text)) : operandOf(condition);
  const sign = operator === "less" ? -1 : 1;
  const number = isHex || operator === "contains" || operator === "equals" ? null : parseDecimal(text);
  if (number !== null)
    return (bytes) => startsNumber(bytes[0]) && sign * compareDecimal(bytes.toString("latin1"), number) > 0;
  if (ignoresCase) {
    const wanted = operand.toString();
    if (operator === "contains") return (bytes) => folded(bytes.toString()).includes(wanted);
    if (operator === "equals") return (bytes) => folded(bytes.toString()) === wanted;
    return (bytes) => sign * Buffer.from(folded(bytes.toString())).compare(operand) > 0;
  }
  if (operator === "contains") return (bytes) => bytes.includes(operand);
  if (operator === "equals") return (bytes) => bytes.length === operand.length && bytes.equals(operand);
  return (bytes) => sign * bytes.compare(operand) > 0;
}

const startsNumber = (byte = 0): boolean =>
  byte === 0x2b || byte === 0x2d || byte === 0x2e || (byte >= 0x30 && byte <= 0x39);

export function isJson(bytes: Buffer): boolean {
  return isJsonText(bytes.toString("utf8"));
}

/** Why a search cannot be made. */
export class FilterError extends Error {
  override readonly name = "FilterError";
  /** "invalid": the conditions are at fault. "unavailable": the search could miss records. */
  readonly kind: "invalid" | "unavailable";

  constructor(kind: FilterError["kind"], message: string) {
    super(message);
    this.kind = kind;
  }
}
