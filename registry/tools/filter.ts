// core: turns the conditions of a search into a test of a record, for the console and `ottla consume`.
// Conditions apply to what is displayed: the decoded text if there is one, and otherwise the stored bytes.
// They are data, and no part of them is ever evaluated as code.

import { asBuffer } from "../../base/as-buffer.ts";
import { compareDecimal, parseDecimal } from "../../base/compare-decimal.ts";
import { alternativesOf, type Condition } from "../../base/formats/conditions.ts";
import {
  type Decoded,
  type DecoderName,
  type Decoders,
  decodePlain,
  decoderOf,
  isPlainDecoder,
  type PartName,
} from "../../base/formats/decoders.ts";
import type { RecordContent } from "../../base/formats/record-line.ts";
import { schemaKeyOf } from "../../proto/schemas/framing.ts";
import { parsePath, someAtPath, stringAt } from "./json-path.ts";
import {
  either,
  FilterError,
  isHexText,
  isJson,
  needlesOf,
  operandOf,
  orShownInHex,
  type PatternSource,
  type Test,
  testOf,
  type Verdict,
} from "./text-tests.ts";

/** One call at a time. */
export type Filter<R = RecordContent> = (record: R) => Verdict;

export interface PartDecoding<R = RecordContent> {
  readonly decoders: Decoders;
  readonly undecoded?: Undecoded | undefined;
  /** Whether the part may have a registered schema. */
  applies(record: R, part: PartName): boolean;
  /** Rejects or waits while the registry is away, so that no match is missed unnoticed. */
  decode(record: R, part: PartName): Promise<Decoded | null>;
}

/** The part whose decoded text a condition reads. Null if it reads only stored bytes. */
export function decodedPartOf({ field, operator, isHex }: Condition, decoders: Decoders): PartName | null {
  if (field === "header" || (field !== "json" && (isHex || operator === "exists"))) return null;
  const part = field === "key" ? "key" : "value";
  return decoderOf(decoders, part) === "text" ? null : part;
}

/** Throws FilterError for an unusable condition. */
export function compileFilter<R extends RecordContent>(
  conditions: readonly Condition[],
  patterns: PatternSource,
  decoding: PartDecoding<R>,
): Filter<R> {
  const once = onceForEachRecord(decoding);
  const costOf = (one: Condition): number =>
    (one.operator === "matches" ? 4 : 0) +
    (one.field === "json" ? 2 : 0) +
    (decodedPartOf(one, decoding.decoders) === null ? 0 : 1);
  const signed = (condition: Condition): Filter<R> => {
    const filter = compile(withoutQuotes(condition), patterns, once);
    if (!condition.isNot) return filter;
    return (record) => {
      const verdict = filter(record);
      return typeof verdict === "boolean" ? !verdict : verdict.then((is) => !is);
    };
  };
  const alternatives = alternativesOf(conditions).map((all) =>
    until(false, all.sort((a, b) => costOf(a) - costOf(b)).map(signed)),
  );
  return until(true, alternatives);
}

/** Tries the filters until one has the verdict `decisive`: false joins them with "and", true with "or". */
export function until<R>(decisive: boolean, filters: readonly Filter<R>[]): Filter<R> {
  if (filters.length === 1) return filters[0]!;
  const from = (first: number, record: R): Verdict => {
    for (let at = first; at < filters.length; at++) {
      const verdict = filters[at]!(record);
      if (verdict === decisive) return decisive;
      if (typeof verdict !== "boolean")
        return verdict.then((is) => (is === decisive ? decisive : from(at + 1, record)));
    }
    return !decisive;
  };
  return (record) => from(0, record);
}

/** Strips the quotes of a string that was copied from displayed JSON, which would distort a comparison. */
function withoutQuotes(condition: Condition): Condition {
  const { field, operator, text = "" } = condition;
  const isOrder = field === "json" && (operator === "less" || operator === "greater");
  return isOrder && /^"[^"]*"$/.test(text) ? { ...condition, text: text.slice(1, -1) } : condition;
}

function onceForEachRecord<R>(decoding: PartDecoding<R>): PartDecoding<R> {
  const last: Partial<Record<PartName, { record: R; decoded: Promise<Decoded | null> }>> = {};
  return {
    decoders: decoding.decoders,
    undecoded: decoding.undecoded,
    applies: (record, part) => decoding.applies(record, part),
    decode(record, part) {
      if (last[part]?.record !== record) last[part] = { record, decoded: decoding.decode(record, part) };
      return last[part].decoded;
    },
  };
}

function compile<R extends RecordContent>(
  condition: Condition,
  patterns: PatternSource,
  decoding: PartDecoding<R>,
): Filter<R> {
  const { field } = condition;
  const test = testOf(condition, patterns);
  if (field === "header") return headerFilter(condition, orShownInHex(condition, test));
  const decoder = decoderOf(decoding.decoders, field === "key" ? "key" : "value");
  const onBytes =
    field === "json" ? pathTest(condition, test) : decoder === "text" ? test : orShownInHex(condition, test);
  const stored: Filter =
    field === "key"
      ? ({ key }) => key !== null && onBytes(asBuffer(key))
      : ({ value }) => value !== null && onBytes(asBuffer(value));
  const part = decodedPartOf(condition, decoding.decoders);
  if (part === null) return stored;
  const undecoded = (record: R, problem: string): Verdict => {
    decoding.undecoded?.note(record, part, problem);
    return stored(record);
  };
  if (isPlainDecoder(decoder)) {
    if (meansBytes(condition, decoder)) return compile({ ...condition, isHex: true }, patterns, decoding);
    const onText = field === "json" ? onBytes : plainTest(condition, decoder, test, patterns);
    return (record) => {
      const bytes = record[part];
      const decoded = bytes && decodePlain(decoder, bytes);
      if (decoded !== null && "problem" in decoded) return undecoded(record, decoded.problem);
      return decoded !== null && "text" in decoded ? onText(Buffer.from(decoded.text)) : stored(record);
    };
  }
  const onJson = field === "json" ? onBytes : jsonTest(condition, test, patterns);
  const noRegistry = "it may name a schema, but the cluster has no schema registry";
  return (record) => {
    if (!decoding.applies(record, part))
      return schemaKeyOf(record[part], part, record.headers) ? undecoded(record, noRegistry) : stored(record);
    return decoding.decode(record, part).then((decoded) => {
      if (decoded !== null && "json" in decoded) return onJson(Buffer.from(decoded.json));
      if (decoded === null || !("problem" in decoded)) return undecoded(record, noRegistry);
      // A JSON path cannot match binary data, so such a condition assumes that the record's schema is
      // missing.
      if (decoded.isBinary && field !== "json") return stored(record);
      if (decoded.reading !== undefined) return either(stored(record), onJson, Buffer.from(decoded.reading));
      if (!decoded.isSkipped) return undecoded(record, decoded.problem);
      const remedy = `To search the stored bytes, choose the ${part} decoder "text".`;
      throw new FilterError("unavailable", `The search could miss records: ${decoded.problem}. ${remedy}`);
    });
  };
}

/** Where bytes are displayed in hex, digits mean whole bytes, with or without spaces and in either case. */
export function meansBytes({ field, operator, text = "" }: Condition, decoder: DecoderName): boolean {
  return decoder === "hex" && field !== "json" && operator !== "matches" && isHexText(text);
}

/** A number equals any spelling of it, and a UUID has no case. */
function plainTest(condition: Condition, decoder: DecoderName, test: Test, patterns: PatternSource): Test {
  if (decoder === "uuid" || decoder === "hex") return testOf({ ...condition, ignoresCase: true }, patterns);
  return orEqualNumber(condition, test);
}

function orEqualNumber({ operator, text = "" }: Condition, test: Test): Test {
  const number = operator === "equals" ? parseDecimal(text) : null;
  return number === null ? test : (bytes) => compareDecimal(bytes.toString("latin1"), number) === 0;
}

/** For the JSON of a whole key or value. Its strings count both as displayed and without their escapes. */
function jsonTest(condition: Condition, onString: Test, patterns: PatternSource): Test {
  const { operator, text = "" } = condition;
  // Decoded JSON has no white space between its tokens, but it is displayed with some.
  const isWhole = operator === "equals" && isJson(Buffer.from(text));
  const compact = isWhole ? text.replace(/("(?:[^"\\]|\\.)*")|\s+/g, "$1") : text;
  const test = compact === text ? onString : testOf({ ...condition, text: compact }, patterns);
  const isOrder = operator === "less" || operator === "greater";
  const onOthers = orEqualNumber(condition, test);
  return (json) => {
    if (json[0] === 0x22) return either(!isOrder && test(json), onString, stringAt(json, 0, json.length));
    if (isOrder || !json.includes(0x5c)) return onOthers(json);
    const unescaped = json.toString().replace(/\\(u.{4}|.)/g, (escaped) => JSON.parse(`"${escaped}"`));
    return either(test(json), test, Buffer.from(unescaped));
  };
}

function headerFilter({ name = "", operator }: Condition, test: Test): Filter {
  if (operator === "exists") return ({ headers }) => headers.some(({ key }) => key === name);
  return ({ headers }) => {
    let verdict: Verdict = false;
    for (const { key, value } of headers)
      if (key === name && value !== null) verdict = either(verdict, test, asBuffer(value));
    return verdict;
  };
}

function pathTest(condition: Condition, test: Test): Test {
  const { name = "", operator, text = "", isHex } = condition;
  const steps = parsePath(name);
  if (steps === null)
    throw new FilterError("invalid", `The path "${name}" should be like order.items[0].id or items[*].id.`);
  const number = operator === "equals" && !isHex ? parseDecimal(text) : null;
  const needles = number === null ? needlesOf(condition) : [];
  // Such a comparison applies only to strings: compared as bytes, `null` would be greater than every date.
  const isForStrings = (operator === "less" || operator === "greater") && (isHex || !parseDecimal(text));
  // A text with escapes or quotes may have been copied from the displayed JSON.
  const isLiteral = operator === "contains" || operator === "equals";
  const mayBeEscaped = isLiteral && operandOf(condition).includes(0x5c);
  const mayBeQuoted = isLiteral && operandOf(condition).includes(0x22);
  return (bytes) => {
    // Only an escape can hide the text.
    for (const needle of needles) if (!bytes.includes(needle) && !bytes.includes(0x5c)) return false;
    let verdict = false as Verdict;
    someAtPath(bytes, steps, (from, to) => {
      if (bytes[from] === 0x22) {
        verdict = either(verdict, test, stringAt(bytes, from, to));
        if (mayBeEscaped) verdict = either(verdict, test, bytes.subarray(from + 1, to - 1));
        if (mayBeQuoted) verdict = either(verdict, test, bytes.subarray(from, to));
      } else if (isForStrings) return false;
      else if (number === null) verdict = either(verdict, test, bytes.subarray(from, to));
      else verdict = compareDecimal(bytes.toString("latin1", from, to), number) === 0;
      return verdict === true;
    });
    return typeof verdict === "boolean"
      ? verdict && isJson(bytes)
      : verdict.then((is) => is && isJson(bytes));
  };
}

/** Counts the records that did not match a search, which could test only their stored bytes. */
export class Undecoded {
  count = 0;
  /** Why the first one was not decoded. */
  problem: string | null = null;
  #last: { record: object; part: PartName; problem: string } | null = null;

  /** For the filter. Other conditions may still make the record a match. */
  note(record: object, part: PartName, problem: string): void {
    this.#last = { record, part, problem };
  }

  /** Call it for each record that does not match, before the next is tested. True if it was counted. */
  passOver(record: object): boolean {
    if (this.#last?.record !== record) return false;
    this.problem ??= `${this.#last.part}: ${this.#last.problem}`;
    this.#last = null;
    this.count++;
    return true;
  }
}
