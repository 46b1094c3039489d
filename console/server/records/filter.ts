// adapter: turns the conditions of a search into a test of a record's raw bytes. Conditions are data, and no
// part of them is ever evaluated as code.

import { compareDecimal, parseDecimal } from "../../../base/compare-decimal.ts";
import { conditionFields, conditionOperators } from "../../../base/formats/conditions.ts";
import { decoderNames } from "../../../base/formats/decoders.ts";
import type { RecordContent } from "../../../base/formats/record-line.ts";
import { flag, object, oneOf, optional, refuse, text, type ValueOf } from "../input.ts";
import { ProblemError } from "../problem.ts";
import type { Decoding } from "./decoding.ts";
import { parsePath, someAtPath, stringAt } from "./json-path.ts";
import type { Patterns } from "./patterns.ts";

export const conditionShape = object({
  field: oneOf(conditionFields),
  /** The header's name, or the path in the value. */
  name: optional(text(1_000)),
  operator: oneOf(conditionOperators),
  text: optional(text(10_000)),
  /** `text` gives bytes in hex. */
  isHex: optional(flag),
  isNot: optional(flag),
  ignoresCase: optional(flag),
  isOr: optional(flag),
});

export const decoderFields = {
  keyDecoder: optional(oneOf(decoderNames)),
  valueDecoder: optional(oneOf(decoderNames)),
};

export type Condition = ValueOf<typeof conditionShape>;

/** A promise only for a registered value, or a regular expression that is too costly for the main thread. */
type Verdict = boolean | Promise<boolean>;
export type Filter = (record: RecordContent) => Verdict;
type Test = (bytes: Buffer) => Verdict;

export const asBuffer = (bytes: Uint8Array): Buffer =>
  bytes instanceof Buffer ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

/** Throws a ProblemError for an unusable condition. With `decoding`, paths reach registered values. */
export function compileFilter(
  conditions: readonly Condition[],
  patterns: Patterns,
  decoding?: Decoding,
): Filter {
  const costOf = ({ field, operator }: Condition): number =>
    (operator === "matches" ? 2 : 0) + (field === "json" ? 1 : 0);
  const filters = conditions
    .toSorted((a, b) => costOf(a) - costOf(b))
    .map((one) => {
      const filter = compile(one, patterns);
      return one.field === "json" && decoding ? onDecodedValue(filter, decoding) : filter;
    });
  const from = (first: number, record: RecordContent): Verdict => {
    for (let at = first; at < filters.length; at++) {
      const verdict = filters[at]!(record);
      if (verdict === false) return false;
      if (verdict !== true) return verdict.then((isMatch) => isMatch && from(at + 1, record));
    }
    return true;
  };
  return (record) => from(0, record);
}

/** While the registry is away, the verdict rejects, so that no match is missed unnoticed. */
function onDecodedValue(filter: Filter, decoding: Decoding): Filter {
  return (record) => {
    if (!decoding.applies(record, "value")) return filter(record);
    return decoding.decode(record, "value").then((decoded) => {
      if (decoded !== null && "problem" in decoded && decoded.isSkipped) {
        const remedy = "Narrow the range, or search without a JSON path.";
        throw new ProblemError("unavailable", `The search could miss records: ${decoded.problem}. ${remedy}`);
      }
      // If a header names the schema, the stored bytes may be plain JSON.
      if (decoded === null || !("json" in decoded)) return filter(record);
      return filter({ ...record, value: Buffer.from(decoded.json) });
    });
  };
}

/**
 * Byte strings that every matching record contains. JSON paths have none, because an escape can hide their
 * text.
 */
export function needlesOf(conditions: readonly Condition[]): Buffer[] {
  return conditions
    .filter(({ field, operator }) => field !== "json" && (operator === "contains" || operator === "equals"))
    .map(operandOf);
}

export function operandOf({ text = "", isHex }: Condition): Buffer {
  if (!isHex) return Buffer.from(text);
  const digits = text.replace(/\s/g, "");
  if (digits.length % 2 !== 0 || /[^0-9a-f]/i.test(digits)) refuse("Hex", "pairs of the digits 0-9 and a-f");
  return Buffer.from(digits, "hex");
}

function compile(condition: Condition, patterns: Patterns): Filter {
  const { field, name = "" } = condition;
  const test = testOf(condition, patterns);
  if (field === "key") return ({ key }) => key !== null && test(asBuffer(key));
  if (field === "value") return ({ value }) => value !== null && test(asBuffer(value));
  if (field === "json") return jsonFilter(condition, test);
  if (condition.operator === "exists") return ({ headers }) => headers.some(({ key }) => key === name);
  return ({ headers }) => {
    let verdict: Verdict = false;
    for (const { key, value } of headers)
      if (key === name && value !== null) verdict = either(verdict, test, asBuffer(value));
    return verdict;
  };
}

function either(before: Verdict, test: Test, bytes: Buffer): Verdict {
  return typeof before === "boolean" ? before || test(bytes) : before.then((is) => is || test(bytes));
}

function testOf(condition: Condition, patterns: Patterns): Test {
  const { operator, text = "", isHex } = condition;
  if (operator === "exists") return () => true;
  if (operator === "matches")
    return isHex ? refuse("A regular expression", "text, not hex") : patterns.compile(text);
  const operand = operandOf(condition);
  if (operator === "contains") return (bytes) => bytes.includes(operand);
  if (operator === "equals") return (bytes) => bytes.length === operand.length && bytes.equals(operand);
  const sign = operator === "less" ? -1 : 1;
  const number = isHex ? null : parseDecimal(text);
  if (number === null) return (bytes) => sign * bytes.compare(operand) > 0;
  return (bytes) => startsNumber(bytes[0]) && sign * compareDecimal(bytes.toString("latin1"), number) > 0;
}

const startsNumber = (byte = 0): boolean => byte === 0x2d || (byte >= 0x30 && byte <= 0x39);

function jsonFilter(condition: Condition, test: Test): Filter {
  const { name = "", operator, text = "", isHex } = condition;
  const steps = parsePath(name) ?? refuse(`The path "${name}"`, "like order.items[0].id or items[*].id");
  const number = operator === "equals" && !isHex ? parseDecimal(text) : null;
  const needle =
    operator === "contains" || (operator === "equals" && number === null) ? operandOf(condition) : null;
  // As bytes, null would come after every date.
  const isForStrings = (operator === "less" || operator === "greater") && (isHex || !parseDecimal(text));
  return ({ value }) => {
    if (value === null) return false;
    const bytes = asBuffer(value);
    // Only an escape can hide the text.
    if (needle !== null && !bytes.includes(needle) && !bytes.includes(0x5c)) return false;
    let verdict = false as Verdict;
    someAtPath(bytes, steps, (from, to) => {
      if (bytes[from] === 0x22) verdict = either(verdict, test, stringAt(bytes, from, to));
      else if (isForStrings) return false;
      else if (number === null) verdict = either(verdict, test, bytes.subarray(from, to));
      else verdict = compareDecimal(bytes.toString("latin1", from, to), number) === 0;
      return verdict === true;
    });
    return typeof verdict === "boolean"
      ? verdict && isJson(bytes)
      : verdict.then((is) => is && isJson(bytes));
  };
}

function isJson(bytes: Buffer): boolean {
  try {
    JSON.parse(bytes.toString("utf8").replace(/^\uFEFF/, ""));
    return true;
  } catch {
    return false;
  }
}
