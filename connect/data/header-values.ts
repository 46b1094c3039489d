// core: infers the type of a header from its text, like Kafka's `Values.parseString`: 123 is a number,
// 2019-08-23 a date and [1,2] an array. Where Kafka would round a number or drop part of the text, the
// value gets a wider type or stays a string.
import { DataError } from "../errors.ts";
import { LongNumber } from "./json-text.ts";
import { temporalValue } from "./logical-types.ts";
import { integerBits, isFloatType, roundToFloat32, toDecimal } from "./numbers.ts";
import {
  type Data,
  Decimal,
  dateSchema,
  decimalSchema,
  exactNumber,
  type Schema,
  type SchemaType,
  timeSchema,
  timestampSchema,
} from "./schema.ts";

const temporalForms: readonly (readonly [RegExp, Schema])[] = [
  [/^\d{4}-\d{2}-\d{2}$/, dateSchema],
  [/^\d{2}:\d{2}:\d{2}\.\d{3}Z$/, timeSchema],
  [/^\d{4}-\d{2}-\d{2}T\d{2}:\d{2}:\d{2}\.\d{3}Z$/, timestampSchema],
];
/**
 * Numbers as JSON or Java prints them. `007`, `+4930` and `12e4` do not match: they are often identifiers.
 */
const numberPattern = /^-?(?:0|[1-9]\d{0,999})(?:\.\d{1,1000})?(?:(?:[eE][+-]|(?<=\.\d+)E)\d{1,3})?$/;
const numberTypes: readonly SchemaType[] = ["int8", "int16", "int32", "int64", "float32", "float64"];
const stringSchema: Schema = { type: "string" };
/** A header that is nested more deeply stays a string. */
const depthMax = 100;

export function guessValue(text: string): Data {
  const asString: Data = { schema: stringSchema, value: text };
  // Quotes and null have a meaning only inside an array or map.
  if (/^\s*("|$|null\s*$)/.test(text)) return asString;
  const parser = new ValueParser(text);
  const found = parser.parse(0);
  return found !== null && parser.isAtEnd ? found : asString;
}

function parseScalar(text: string): Data | null {
  if (text === "true" || text === "false") return { schema: { type: "boolean" }, value: text === "true" };
  if (text === "null") return { schema: null, value: null };
  return numberPattern.test(text) ? parseNumber(text) : parseTemporal(text);
}

function parseTemporal(text: string): Data | null {
  const schema = temporalForms.find(([pattern]) => pattern.test(text))?.[1];
  if (schema === undefined) return null;
  try {
    return { schema, value: temporalValue(text.replace(/Z$/, ""), schema) };
  } catch (error) {
    if (error instanceof DataError) return null;
    throw error;
  }
}

/** Uses the smallest type that holds the number. */
function parseNumber(text: string): Data {
  const decimal = Decimal.parse(text);
  // No printer of floats writes `1.10`.
  const { unscaled: digits, scale } = decimal;
  if (/\.\d+0$/.test(text)) return { schema: decimalSchema(scale), value: new LongNumber(digits, scale) };
  if (decimal.stripped().scale <= 0) {
    const { unscaled } = decimal.withScale(0);
    const type = numberTypes
      .slice(0, 4)
      .find((name) => BigInt.asIntN(integerBits[name]!, unscaled) === unscaled);
    if (type !== undefined) return { schema: { type }, value: exactNumber(unscaled) };
  }
  const value = decimal.toNumber();
  if (/[.eE]/.test(text) && Number.isFinite(value) && toDecimal(value).equals(decimal)) {
    return { schema: { type: roundToFloat32(value) === value ? "float32" : "float64" }, value };
  }
  return { schema: decimalSchema(decimal.scale), value: decimal };
}

class ValueParser {
  readonly #text: string;
  #at = 0;

  constructor(text: string) {
    this.#text = text;
  }

  get isAtEnd(): boolean {
    this.#skipSpace();
    return this.#at === this.#text.length;
  }

  #skipSpace(): void {
    while (this.#text.charCodeAt(this.#at) <= 32) this.#at++;
  }

  #take(token: string): boolean {
    this.#skipSpace();
    if (this.#text[this.#at] !== token) return false;
    this.#at++;
    return true;
  }

  /** Null if the text is not a value. */
  parse(depth: number): Data | null {
    if (depth > depthMax) return null;
    if (this.#take("[")) return this.#parseArray(depth + 1);
    if (this.#take("{")) return this.#parseMap(depth + 1);
    if (this.#take('"')) return this.#parseString();
    // The colons of a time do not separate a key from its value.
    const tokenPattern = /(?:\d{4}-\d{2}-\d{2}T)?\d{2}:\d{2}:\d{2}\.\d{3}Z|[^[\]{},:"]*/y;
    tokenPattern.lastIndex = this.#at;
    const token = tokenPattern.exec(this.#text)![0];
    this.#at += token.length;
    return parseScalar(token.trim());
  }

  #parseString(): Data | null {
    const start = this.#at;
    while (this.#at < this.#text.length && this.#text[this.#at] !== '"') {
      this.#at += this.#text[this.#at] === "\\" ? 2 : 1;
    }
    if (this.#at >= this.#text.length) return null;
    const value = this.#text.slice(start, this.#at++).replace(/\\(["\\])/g, "$1");
    return parseTemporal(value) ?? { schema: stringSchema, value };
  }

  #parseArray(depth: number): Data | null {
    const items: Data[] = [];
    while (!this.#take("]")) {
      if (items.length > 0 && !this.#take(",")) return null;
      if (this.#take("]")) break;
      const item = this.parse(depth);
      if (item === null) return null;
      items.push(item);
    }
    const schema = commonSchema(items);
    return { schema: schema && { type: "array", items: schema }, value: items.map(({ value }) => value) };
  }

  #parseMap(depth: number): Data | null {
    const keys: Data[] = [];
    const values: Data[] = [];
    while (!this.#take("}")) {
      const key = this.parse(depth);
      if (key === null || key.value === null || !this.#take(":")) return null;
      const value = this.parse(depth);
      if (value === null) return null;
      keys.push(key);
      values.push(value);
      this.#take(",");
    }
    const keySchema = commonSchema(keys);
    const valueSchema = commonSchema(values);
    const pairs = keys.map(({ value }, index) => [value, values[index]!.value] as const);
    return {
      schema: keySchema && valueSchema && { type: "map", keys: keySchema, values: valueSchema },
      value: pairs.every(([key]) => typeof key === "string") ? Object.fromEntries(pairs) : new Map(pairs),
    };
  }
}

/** The smallest type that holds all of the items, or null if there is none. */
function commonSchema(items: readonly Data[]): Schema | null {
  const first = items[0]?.schema ?? null;
  const firstText = JSON.stringify(first);
  if (items.every(({ schema }) => schema === first || JSON.stringify(schema) === firstText)) return first;
  let widest = 0;
  for (const { schema } of items) {
    const rank = schema === null || schema.name !== undefined ? -1 : numberTypes.indexOf(schema.type);
    if (rank < 0) return null;
    widest = Math.max(widest, rank);
  }
  const type = numberTypes[widest]!;
  if (!isFloatType(type)) return { type };
  if (items.some(({ value }) => typeof value === "bigint")) return null;
  return { type: items.every(({ value }) => roundToFloat32(value as number) === value) ? type : "float64" };
}
