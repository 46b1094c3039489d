// core: how errors name types, values and places. Names in a stored schema may contain any character.
import { DataError } from "../../../base/data-error.ts";
import { Decimal } from "../../../base/decimal.ts";
import { quoted } from "../../../base/quoted.ts";
import { JsonNumber } from "../json-text.ts";
import { type AvroType, isNamed, logicalOf } from "./schema.ts";

const pathMax = 200;
const listedMax = 8;

export function nameText(name: string): string {
  return /^[\p{L}\p{N}_.]{1,120}$/u.test(name) ? name : quoted(name);
}

export function listText<Item>(items: readonly Item[], text: (item: Item) => string): string {
  const rest = items.length > listedMax ? ` and ${items.length - listedMax} more` : "";
  return items.slice(0, listedMax).map(text).join(", ") + rest;
}

export function typeText(type: AvroType): string {
  if (type.kind === "union") return `[${listText(type.branches, typeText)}]`;
  const text = isNamed(type) ? `${type.kind} ${nameText(type.name)}` : type.kind;
  const logical = logicalOf(type);
  return logical === null ? text : `${text} (${logical.name})`;
}

export function valueText(value: unknown): string {
  if (typeof value === "string") return quoted(value);
  if (typeof value === "function" || typeof value === "symbol") return `a ${typeof value}`;
  if (typeof value !== "object" || value === null) return shortened(String(value));
  if (value instanceof JsonNumber) return shortened(value.text);
  if (value instanceof Uint8Array) return `${value.length} bytes`;
  if (value instanceof Date) return Number.isNaN(value.getTime()) ? "an invalid Date" : value.toISOString();
  if (Array.isArray(value)) return "an array";
  return value instanceof Decimal ? `the Decimal ${shortened(String(value))}` : "an object";
}

function shortened(text: string): string {
  return text.length > pathMax ? `${text.slice(0, pathMax / 2)}…${text.slice(1 - pathMax / 2)}` : text;
}

/** The path of a field in a schema, such as `lines[].tax`. */
export function fieldPath(parent: string, field: string): string {
  return shortened(parent === "" ? nameText(field) : `${parent}.${nameText(field)}`);
}

/** A value or a payload that does not fit its schema. The message begins with the place: `lines[2].tax`. */
export class AvroValueError extends DataError {
  readonly problem: string;
  /** No other branch of a union should be tried. */
  readonly isLimit: boolean;
  private path = "";

  constructor(problem: string, isLimit = false) {
    super(problem);
    this.problem = problem;
    this.isLimit = isLimit;
  }

  /** Puts `step` in front of the place. */
  within(step: string): this {
    this.path = shortened(
      this.path === "" || this.path[0] === "[" ? step + this.path : `${step}.${this.path}`,
    );
    this.message = `${this.path}: ${this.problem}`;
    return this;
  }
}

function within(error: unknown, step: string): unknown {
  if (error instanceof AvroValueError) return error.within(step);
  return error instanceof DataError ? new AvroValueError(error.message).within(step) : error;
}

export function inField(error: unknown, name: string): unknown {
  return within(error, nameText(name));
}

export function inItem(error: unknown, key: string | number): unknown {
  return within(error, `[${typeof key === "string" ? quoted(key) : key}]`);
}

export function mismatch(expected: string, value: unknown): AvroValueError {
  return new AvroValueError(`expected ${expected}, found ${valueText(value)}`);
}
