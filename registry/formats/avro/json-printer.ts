// core: prints a raw Avro value as the plain JSON from which JsonEncoder writes the same value again.

import { Decimal } from "../../../base/decimal.ts";
import { countDecoded } from "../../../base/decoding-budget.ts";
import { type Json, JsonNumber } from "../json-text.ts";
import { AvroOutput } from "./binary.ts";
import { branchLabels, JsonEncoder } from "./json-values.ts";
import { dayMs } from "./logical.ts";
import { AvroValueError } from "./messages.ts";
import {
  type AvroRecord,
  type AvroType,
  type AvroUnion,
  decimalOf,
  isDate,
  type RawBranch,
} from "./schema.ts";

/** Names and the zeros of decimals are not in the payload, so a few bytes can stand for a lot of text. */
const jsonLengthMax = 64 << 20;
/** In a wider union, a scalar always names its branch, because testing each branch would take too long. */
const testedBranchesMax = 32;

const reader = new JsonEncoder(new AvroOutput(), "plain");
const objectCounts = new WeakMap<AvroUnion, number>();

/** Whether several branches are objects in JSON. */
function hasRivalObjects(union: AvroUnion): boolean {
  if (!objectCounts.has(union)) {
    objectCounts.set(union, union.branches.filter(({ kind }) => kind === "record" || kind === "map").length);
  }
  return objectCounts.get(union)! > 1;
}

function scalarOf(type: AvroType, value: unknown): Json {
  if (value instanceof Uint8Array) {
    const decimal = decimalOf(type);
    if (decimal === null) return Buffer.from(value).toString("base64");
    return new JsonNumber(String(Decimal.fromBytes(value, decimal.scale)));
  }
  if (typeof value !== "number" && typeof value !== "bigint") return value as Json;
  if (isDate(type)) {
    const date = new Date(Number(value) * (type.kind === "int" ? dayMs : 1));
    if (!Number.isNaN(date.getTime())) return date.toISOString();
  }
  if (!Number.isFinite(Number(value))) return String(value);
  return new JsonNumber(Object.is(value, -0) ? "-0.0" : String(value));
}

function isScalarReadAs(union: AvroUnion, branch: number, value: unknown): boolean {
  const { branches } = union;
  if (value === null || (branches.length === 2 && branches.some(({ kind }) => kind === "null"))) return true;
  if (branches.length > testedBranchesMax) return false;
  const type = branches[branch]!;
  const candidates = reader.candidates(union, scalarOf(type, value));
  // A decimal with too many digits is refused by its own branch, and must not slip into the next.
  return candidates[0]?.[0] === branch && (candidates.length === 1 || decimalOf(type) === null);
}

export class JsonPrinter {
  private length = 0;

  private counted(text: string): string {
    countDecoded(text.length >> 3);
    if ((this.length += text.length + 1) <= jsonLengthMax) return text;
    throw new AvroValueError(`as JSON, the value has more than ${jsonLengthMax} characters`, true);
  }

  private entry(key: string, text: string): string {
    return `${this.counted(JSON.stringify(key))}:${text}`;
  }

  print(type: AvroType, value: unknown): string {
    if (type.kind === "union") return this.union(type, value as RawBranch);
    if (type.kind === "record") return this.record(type, value as unknown[], false);
    if (type.kind === "array") {
      return `[${(value as unknown[]).map((item) => this.print(type.items, item)).join(",")}]`;
    }
    if (type.kind === "map") {
      const entries = [...(value as Map<string, unknown>)];
      return `{${entries.map(([key, item]) => this.entry(key, this.print(type.values, item))).join(",")}}`;
    }
    const json = scalarOf(type, value);
    return this.counted(json instanceof JsonNumber ? json.text : JSON.stringify(json));
  }

  private record(record: AvroRecord, values: readonly unknown[], hasTag: boolean): string {
    const entries = record.fields.map(({ name, type }, i) => this.entry(name, this.print(type, values[i])));
    if (hasTag) entries.unshift(this.entry("$type", this.counted(JSON.stringify(record.name))));
    return `{${entries.join(",")}}`;
  }

  private union(union: AvroUnion, { branch, value }: RawBranch): string {
    const type = union.branches[branch]!;
    if (type.kind === "record") {
      const clashes = type.fields.some(({ name }) => name === "$type" || name === "$value");
      if (!clashes) return this.record(type, value as unknown[], hasRivalObjects(union));
    } else if (type.kind === "map") {
      if (!hasRivalObjects(union) && !(value as Map<string, unknown>).has("$value")) {
        return this.print(type, value);
      }
    } else if (type.kind === "array" || isScalarReadAs(union, branch, value)) return this.print(type, value);
    const label = this.counted(JSON.stringify(branchLabels(union)[branch]));
    return `{${this.entry("$type", label)},${this.entry("$value", this.print(type, value))}}`;
  }
}
