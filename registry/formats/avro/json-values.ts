// core: encodes a value that is given as JSON: a field's default, or a record that a user typed.
import { Decimal } from "../../../base/decimal.ts";
import { type Json, JsonNumber, type JsonObject } from "../json-text.ts";
import { AvroOutput, checkDepth } from "./binary.ts";
import { decimalPattern, int32Of, pad, unitsOfDate, writeDecimal } from "./logical.ts";
import { AvroValueError, inField, inItem, listText, mismatch, nameText, typeText } from "./messages.ts";
import {
  type AvroField,
  type AvroRecord,
  type AvroType,
  type AvroUnion,
  decimalOf,
  isDate,
  isNamed,
  timeOf,
} from "./schema.ts";

/**
 * In a `default`, bytes are code points up to 255 and logical types do not count. In `plain` JSON, bytes are
 * base64, decimals are numbers, dates are ISO 8601, and an unknown field is an error.
 */
export type JsonStyle = "default" | "plain";

const notFinite = new Set<Json>(["NaN", "Infinity", "-Infinity"]);
const datePattern = /^((?:\d{4}|[+-]\d{6})-\d\d-\d\d)(T\d\d:\d\d(:\d\d(\.\d{1,3}0*)?)?(Z|[+-]\d\d:\d\d))?$/;

/** The encoded default. Throws AvroValueError if it does not fit the field's type. */
export function defaultBytes(field: AvroField): Uint8Array {
  const output = new AvroOutput();
  try {
    new JsonEncoder(output, "default").write(field.type, field.default ?? null, 0);
  } catch (error) {
    if (!(error instanceof AvroValueError)) throw error;
    throw new AvroValueError(`the schema's default is invalid: ${error.message}`, error.isLimit);
  }
  return output.result();
}

/** Writes a field's default. What it holds counts towards the value's limits, as it does for a reader. */
export function defaultWriter(field: AvroField): (output: AvroOutput, depth: number) => void {
  const bytes = defaultBytes(field);
  const json = field.default ?? null;
  if (!Array.isArray(json) && !(json instanceof Map)) return (output) => output.fixed(bytes);
  return (output, depth) => new JsonEncoder(output, "default").write(field.type, json, depth);
}

function longOf(json: Json): bigint | null {
  if (!(json instanceof JsonNumber) || json.text.length > 20 || !json.isInteger) return null;
  const value = BigInt(json.text);
  return BigInt.asIntN(64, value) === value ? value : null;
}

function dateOf(text: string): Date | null {
  const day = datePattern.exec(text)?.[1];
  // Date would turn 30 February into a day in March.
  return day !== undefined && new Date(day).toJSON()?.startsWith(day) ? new Date(text) : null;
}

/** In either alphabet, padded or not. Node would drop whatever does not fit. */
function isBase64(text: string): boolean {
  const bare = text
    .replace(/={1,2}$/, "")
    .replaceAll("+", "-")
    .replaceAll("/", "_");
  return Buffer.from(bare, "base64url").toString("base64url") === bare;
}

const labels = new WeakMap<AvroUnion, readonly string[]>();

/** What `$type` calls each branch. A type may be named `map`, so a repeated label gets its index. */
export function branchLabels(union: AvroUnion): readonly string[] {
  if (!labels.has(union)) {
    const found = new Set<string>();
    for (const [index, type] of union.branches.entries()) {
      let label = isNamed(type) ? type.name : type.kind;
      while (found.has(label)) label += `#${index}`;
      found.add(label);
    }
    labels.set(union, [...found]);
  }
  return labels.get(union)!;
}

export class JsonEncoder {
  private readonly output: AvroOutput;
  private readonly isPlain: boolean;

  constructor(output: AvroOutput, style: JsonStyle) {
    this.output = output;
    this.isPlain = style === "plain";
  }

  /** Judges only the outermost level. */
  private accepts(type: AvroType, json: Json): boolean {
    if (this.isPlain && typeof json === "string" && isDate(type)) return dateOf(json) !== null;
    if (this.isPlain && decimalOf(type) !== null) {
      return json instanceof JsonNumber || (typeof json === "string" && decimalPattern.test(json));
    }
    switch (type.kind) {
      case "null":
        return json === null;
      case "boolean":
        return typeof json === "boolean";
      case "int":
        return int32Of(json) !== null;
      case "long":
        return longOf(json) !== null;
      case "float":
      case "double":
        return json instanceof JsonNumber || notFinite.has(json);
      case "bytes":
      case "fixed":
        return typeof json === "string" && (this.isPlain ? isBase64(json) : !/[\u0100-\uffff]/.test(json));
      case "string":
        return typeof json === "string";
      case "enum":
        return typeof json === "string" && type.indexes.has(json);
      case "array":
        return Array.isArray(json);
      case "map":
      case "record":
        return json instanceof Map;
      case "union":
        return true;
    }
  }

  private expected(type: AvroType): string {
    if (type.kind === "enum") return `one of ${listText(type.symbols, nameText)}`;
    if (this.isPlain && isDate(type))
      return "an ISO 8601 date such as 2024-02-29 or 2024-02-29T10:00:00.000+01:00, in whole milliseconds";
    if (this.isPlain && decimalOf(type) !== null) return "a decimal number";
    return this.isPlain && (type.kind === "bytes" || type.kind === "fixed") ? "base64" : typeText(type);
  }

  write(type: AvroType, json: Json, depth: number): void {
    const { output } = this;
    // Other defaults can include this one many times, so its text is charged to the budget of steps.
    const length = typeof json === "string" ? json.length : json instanceof JsonNumber ? json.text.length : 0;
    output.spend(this.isPlain ? 0 : 1 + length * (type.kind === "union" ? type.branches.length : 1));
    if (!this.accepts(type, json)) throw mismatch(this.expected(type), json);
    const decimal = this.isPlain ? decimalOf(type) : null;
    if (decimal !== null) {
      writeDecimal(
        output,
        type,
        decimal,
        Decimal.parse(json instanceof JsonNumber ? json.text : String(json)),
      );
    } else if (typeof json === "string" && isDate(type)) {
      output.long(unitsOfDate(dateOf(json), timeOf(type)?.name === "date"));
    } else if (type.kind === "union") this.union(type, json, depth);
    else if (type.kind === "record") this.record(type, json as JsonObject, depth);
    else if (type.kind === "array") this.items(type.items, json as Json[], depth);
    else if (type.kind === "map") this.items(type.values, json as JsonObject, depth);
    else if (type.kind !== "null") {
      const start = output.at;
      this.scalar(type, json);
      if (!this.isPlain) output.spend(4 * (output.at - start));
    }
  }

  /** Other registries accept a default with half of a surrogate pair, so it must stay usable. */
  private string(text: string): void {
    this.output.string(this.isPlain ? text : text.toWellFormed());
  }

  private scalar(type: AvroType, json: Json): void {
    const { output } = this;
    if (type.kind === "boolean") output.byte(json === true ? 1 : 0);
    else if (type.kind === "int" || type.kind === "long") output.bigLong(longOf(json)!);
    else if (type.kind === "string") this.string(json as string);
    else if (type.kind === "enum") output.int(type.indexes.get(json as string)!);
    else if (type.kind === "float" || type.kind === "double") {
      const value = json instanceof JsonNumber ? json.value : Number(json);
      const stored = type.kind === "float" ? Math.fround(value) : value;
      if (this.isPlain && json instanceof JsonNumber && !Number.isFinite(stored)) {
        throw mismatch(`a number in the range of a ${type.kind}`, json);
      }
      output[type.kind](value);
    } else {
      const bytes = Buffer.from(json as string, this.isPlain ? "base64" : "latin1");
      if (type.kind !== "fixed") output.sized(bytes);
      else if (this.isPlain && bytes.length !== type.size) throw mismatch(`${type.size} bytes`, bytes);
      else {
        // Java cuts or fills a default of another size.
        output.fixed(bytes.subarray(0, type.size));
        pad(output, Math.max(0, type.size - bytes.length), 0);
      }
    }
  }

  /** The branches that a bare value may be meant for, in the order in which they are tried. */
  candidates(union: AvroUnion, json: Json): [index: number, type: AvroType][] {
    let fitting = [...union.branches.entries()].filter(([, type]) => this.accepts(type, json));
    if (this.isPlain && json instanceof Map) {
      const named = fitting.filter(([, type]) => type.kind === "record" && type.name === json.get("$type"));
      if (named.length > 0) fitting = named;
    } else if (this.isPlain && json instanceof JsonNumber) {
      const loss = ({ kind }: AvroType): number => {
        if (kind === "float" && Math.fround(json.value) !== json.value) return 2;
        return (kind === "float" || kind === "double") && String(json.value) !== json.text ? 1 : 0;
      };
      fitting.sort(([, one], [, other]) => loss(one) - loss(other));
    }
    return fitting;
  }

  private union(union: AvroUnion, json: Json, depth: number): void {
    this.output.spend(union.branches.length);
    if (this.isPlain && json instanceof Map && json.size === 2 && json.has("$value")) {
      const index = branchLabels(union).indexOf(json.get("$type") as string);
      if (index >= 0) {
        this.output.int(index);
        this.write(union.branches[index]!, json.get("$value")!, depth);
        return;
      }
    }
    const fitting = this.candidates(union, json);
    if (fitting.length === 0) throw mismatch(typeText(union), json);
    this.output.firstOf(fitting, ([index, type]) => {
      this.output.int(index);
      this.write(type, json, depth);
    });
  }

  private record(record: AvroRecord, json: JsonObject, depth: number): void {
    checkDepth(depth);
    this.output.spend(1 + record.fields.length);
    if (this.isPlain) {
      const names = new Set(record.fields.map(({ name }) => name));
      for (const [key, value] of json) {
        if (names.has(key) || (key === "$type" && value === record.name)) continue;
        throw inField(new AvroValueError(`${typeText(record)} has no such field`), key);
      }
    }
    const defaults = this.isPlain ? new JsonEncoder(this.output, "default") : this;
    const start = this.output.at;
    for (const field of record.fields) {
      const value = json.get(field.name);
      try {
        if (value !== undefined) this.write(field.type, value, depth + 1);
        else if (field.default !== undefined) defaults.write(field.type, field.default, depth + 1);
        else throw new AvroValueError("the field is missing and has no default");
      } catch (error) {
        throw inField(error, field.name);
      }
    }
    this.output.endRecord(start);
  }

  private items(type: AvroType, json: Json[] | JsonObject, depth: number): void {
    checkDepth(depth);
    this.output.block(Array.isArray(json) ? json.length : json.size);
    for (const [key, item] of json.entries()) {
      try {
        if (typeof key === "string") {
          if (!this.isPlain) this.output.spend(13 * key.length);
          this.string(key);
        }
        this.write(type, item, depth + 1);
      } catch (error) {
        throw inItem(error, key);
      }
    }
    this.output.byte(0);
  }
}
