// core: JSON that keeps the order of keys and the digits of numbers, which `JSON.parse` does not.
import { limits } from "../../base/limits.ts";
import { SchemaError } from "./schema-error.ts";

/** A number as it was written. */
export class JsonNumber {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }

  /** The nearest double. */
  get value(): number {
    return Number(this.text);
  }

  /** Written without a fraction or an exponent. */
  get isInteger(): boolean {
    return !/[.eE]/.test(this.text);
  }
}

export type JsonObject = Map<string, Json>;
export type Json = null | boolean | string | JsonNumber | Json[] | JsonObject;

/** One level of a schema takes up to three levels of JSON: the type, its list of fields and the field. */
export const jsonDepthMax: number = 3 * limits.schemaDepthMax + 3;

/** Of two equal keys, the last value stands in the place of the first. Throws SchemaError. */
export function parseJson(
  text: string,
  depthMax: number = jsonDepthMax,
  options: { readonly allowsComments?: boolean } = {},
): Json {
  const parser = new JsonParser(text, depthMax, options.allowsComments ?? false);
  const value = parser.value(1);
  if (parser.peek() !== undefined) throw parser.expected("the end of the text");
  return value;
}

const numberPattern = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;
const words = [
  ["null", null],
  ["true", true],
  ["false", false],
] as const;

class JsonParser {
  private readonly text: string;
  private readonly depthMax: number;
  private readonly allowsComments: boolean;
  private at = 0;

  constructor(text: string, depthMax: number, allowsComments: boolean) {
    this.allowsComments = allowsComments;
    this.text = text;
    this.depthMax = depthMax;
  }

  /** The next character that is not white space. */
  peek(): string | undefined {
    for (; ; this.at++) {
      const next = this.text[this.at];
      if (next === "/" && this.allowsComments && this.skipsComment()) continue;
      if (next !== " " && next !== "\n" && next !== "\r" && next !== "\t") return next;
    }
  }

  /** Moves to the last character of a comment. */
  private skipsComment(): boolean {
    const { text, at } = this;
    const isLine = text[at + 1] === "/";
    const end = isLine || text[at + 1] === "*" ? text.indexOf(isLine ? "\n" : "*/", at + 2) : -1;
    if (isLine) this.at = end < 0 ? text.length - 1 : end;
    else if (end >= 0) this.at = end + 1;
    return isLine || end >= 0;
  }

  expected(what: string): SchemaError {
    const before = this.text.slice(0, this.at);
    const place = `line ${before.split("\n").length}, column ${this.at - before.lastIndexOf("\n")}`;
    const rest = this.text.slice(this.at, this.at + 20);
    const found = rest === "" ? "the text ends" : `found ${JSON.stringify(rest)}`;
    return new SchemaError(`invalid JSON at ${place}: expected ${what}, but ${found}`);
  }

  value(depth: number): Json {
    const next = this.peek();
    if (next === '"') return this.string();
    if (next === "{" || next === "[") {
      if (depth > this.depthMax) throw new SchemaError(`the JSON is nested more than ${this.depthMax} deep`);
      this.at++;
      return next === "{" ? this.object(depth) : this.array(depth);
    }
    for (const [word, value] of words) {
      if (!this.text.startsWith(word, this.at)) continue;
      this.at += word.length;
      return value;
    }
    numberPattern.lastIndex = this.at;
    const digits = numberPattern.exec(this.text)?.[0];
    if (digits === undefined) throw this.expected("a value");
    this.at += digits.length;
    return new JsonNumber(digits);
  }

  private takes(character: string): boolean {
    if (this.peek() !== character) return false;
    this.at++;
    return true;
  }

  private object(depth: number): JsonObject {
    const object: JsonObject = new Map();
    if (this.takes("}")) return object;
    do {
      if (this.peek() !== '"') throw this.expected("a key in double quotes");
      const key = this.string();
      if (!this.takes(":")) throw this.expected('":"');
      object.set(key, this.value(depth + 1));
    } while (this.takes(","));
    if (!this.takes("}")) throw this.expected('"," or "}"');
    return object;
  }

  private array(depth: number): Json[] {
    const array: Json[] = [];
    if (this.takes("]")) return array;
    do array.push(this.value(depth + 1));
    while (this.takes(","));
    if (!this.takes("]")) throw this.expected('"," or "]"');
    return array;
  }

  private string(): string {
    const { text } = this;
    let end = this.at + 1;
    while (end < text.length && text[end] !== '"') end += text[end] === "\\" ? 2 : 1;
    try {
      const value = JSON.parse(text.slice(this.at, end + 1)) as string;
      this.at = end + 1;
      return value;
    } catch {
      throw this.expected("a closed string with valid escapes and no control characters");
    }
  }
}

export interface JsonPrinting {
  /** Sorts the keys of all objects by UTF-16 code units, as Java does. */
  readonly sortsKeys?: boolean;
  /** The default is the number's own text. */
  readonly number?: (number: JsonNumber) => string;
}

/** Without white space, and with strings escaped as Jackson escapes them. */
export function printJson(value: Json, options: JsonPrinting = {}): string {
  if (typeof value === "string") return printJsonString(value);
  if (value instanceof JsonNumber) return options.number?.(value) ?? value.text;
  if (Array.isArray(value)) return `[${value.map((item) => printJson(item, options)).join(",")}]`;
  if (!(value instanceof Map)) return String(value);
  const keys = options.sortsKeys ? [...value.keys()].sort() : [...value.keys()];
  return `{${keys.map((key) => `${printJsonString(key)}:${printJson(value.get(key)!, options)}`).join(",")}}`;
}

/** Like `JSON.stringify`, but with Jackson's capital hex digits. */
export function printJsonString(text: string): string {
  const printed = JSON.stringify(text);
  if (!printed.includes("\\u")) return printed;
  return printed.replace(/\\(?:u([0-9a-f]{4})|.)/g, (all, hex?: string) =>
    hex === undefined ? all : `\\u${hex.toUpperCase()}`,
  );
}

/** What `JSON.parse` would have returned, so numbers may be rounded. */
export function plainJson(value: Json): unknown {
  if (value instanceof JsonNumber) return value.value;
  if (Array.isArray(value)) return value.map(plainJson);
  if (!(value instanceof Map)) return value;
  return Object.fromEntries([...value].map(([key, item]) => [key, plainJson(item)]));
}
