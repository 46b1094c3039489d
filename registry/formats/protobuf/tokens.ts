// core: splits the text of a .proto file into tokens, and says where an error is.
import { SchemaError } from "../schema-error.ts";

type TokenKind = "name" | "number" | "string" | "symbol" | "end";

const space = /\s+|\/\/[^\n]*/y;
const name = /[A-Za-z_]\w*/y;
const number = /0[xX][0-9a-fA-F]+|(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?[fF]?/y;
const escapes = /\\(?:([0-7]{1,3})|[xX]([0-9a-fA-F]{1,2})|u([0-9a-fA-F]{4})|U([0-9a-fA-F]{8})|(.))/gs;
const letters = new Map(Object.entries({ a: 7, b: 8, f: 12, n: 10, r: 13, t: 9, v: 11 }));

/** The bytes that the inside of a string literal stands for. */
export function unescaped(literal: string): Uint8Array {
  const bytewise = (text: string): string => Buffer.from(text).toString("latin1");
  const replace = (all: string, ...[octal, hex, short, long, other]: (string | undefined)[]): string => {
    if (other !== undefined) return String.fromCharCode(letters.get(other) ?? other.charCodeAt(0));
    const code = Number.parseInt((octal ?? hex ?? short ?? long)!, octal === undefined ? 16 : 8);
    if (octal !== undefined || hex !== undefined) return String.fromCharCode(code & 0xff);
    return code > 0x10ffff ? all : bytewise(String.fromCodePoint(code));
  };
  const pairs = /(?<!\\)\\u(d[89ab][0-9a-f]{2})\\u(d[c-f][0-9a-f]{2})/gi;
  const joined = literal.replace(pairs, (_, high: string, low: string) =>
    String.fromCharCode(Number.parseInt(high, 16), Number.parseInt(low, 16)),
  );
  return Buffer.from(bytewise(joined).replace(escapes, replace), "latin1");
}

export class Tokens {
  kind: TokenKind = "end";
  /** The current token. A string has its quotes. */
  text = "";
  readonly #source: string;
  #start = 0;

  constructor(source: string) {
    this.#source = source;
    this.next();
  }

  /** Returns the current token and moves past it. */
  next(): string {
    const passed = this.text;
    this.#start += passed.length;
    this.#skipSpace();
    const first = this.#source[this.#start];
    if (first === undefined) this.#set("end", "");
    else if (first === '"' || first === "'") this.#set("string", this.#string(first));
    else if (!this.#match("name", name) && !this.#match("number", number)) this.#set("symbol", first);
    return passed;
  }

  accept(text: string): boolean {
    if (this.text !== text) return false;
    this.next();
    return true;
  }

  expect(text: string): void {
    if (!this.accept(text)) throw this.unexpected(`"${text}"`);
  }

  take(kind: TokenKind, what: string): string {
    if (this.kind !== kind) throw this.unexpected(what);
    return this.next();
  }

  unexpected(what: string): SchemaError {
    const found = this.kind === "end" ? "the end of the text" : JSON.stringify(this.text.slice(0, 40));
    return this.error(`expected ${what}, found ${found}`);
  }

  error(problem: string): SchemaError {
    const before = this.#source.slice(0, this.#start);
    const column = this.#start - before.lastIndexOf("\n");
    return new SchemaError(`line ${before.split("\n").length}, column ${column}: ${problem}`);
  }

  #set(kind: TokenKind, text: string): void {
    this.kind = kind;
    this.text = text;
  }

  #match(kind: TokenKind, pattern: RegExp): boolean {
    pattern.lastIndex = this.#start;
    if (!pattern.test(this.#source)) return false;
    this.#set(kind, this.#source.slice(this.#start, pattern.lastIndex));
    return true;
  }

  #skipSpace(): void {
    for (;;) {
      space.lastIndex = this.#start;
      if (space.test(this.#source)) this.#start = space.lastIndex;
      else if (this.#source.startsWith("/*", this.#start)) {
        const end = this.#source.indexOf("*/", this.#start + 2);
        if (end < 0) throw this.error("this comment is never closed");
        this.#start = end + 2;
      } else return;
    }
  }

  #string(quote: string): string {
    const source = this.#source;
    for (let at = this.#start + 1; at < source.length; at += source[at] === "\\" ? 2 : 1) {
      if (source[at] === quote) return source.slice(this.#start, at + 1);
    }
    throw this.error("this string is never closed");
  }
}
