// core: parses the syntax of java.util.regex.Pattern into a tree. Invalid patterns throw SyntaxError.
import { type CharTest, escapeClasses, isLineEnd, propertyClass, withCase } from "./character-classes.ts";

export type Anchor = (text: readonly number[], at: number) => boolean;

export type Node =
  | { readonly kind: "char"; readonly test: CharTest }
  | { readonly kind: "anchor"; readonly test: Anchor }
  | { readonly kind: "sequence" | "choice"; readonly nodes: readonly Node[] }
  | { readonly kind: "group"; readonly index: number; readonly body: Node }
  | {
      readonly kind: "repeat";
      readonly min: number;
      readonly max: number;
      readonly isLazy: boolean;
      readonly body: Node;
    }
  | { readonly kind: "atomic"; readonly body: Node }
  | {
      readonly kind: "lookaround";
      readonly isBehind: boolean;
      readonly isNegative: boolean;
      readonly body: Node;
    }
  | { readonly kind: "reference"; readonly index: number; readonly flags: string };

export interface PatternTree {
  readonly root: Node;
  readonly groupCount: number;
  readonly groupNames: ReadonlyMap<string, number>;
}

const depthMax = 100;
const lineFeed = 10;
const carriageReturn = 13;
const controls: Readonly<Record<string, number>> = { t: 9, n: 10, f: 12, r: 13, a: 7, e: 27 };
const isWordLike = propertyClass("javaLetterOrDigit", "")!;

const anchor = (test: Anchor): Node => ({ kind: "anchor", test });
/** What `(?i)` leaves in the tree. It cannot be repeated. */
const flagChange: Node = { kind: "sequence", nodes: [] };
const splitsLineBreak: Anchor = (text, at) => text[at - 1] === carriageReturn && text[at] === lineFeed;

const isWordBoundary: Anchor = (text, at) => {
  const isWord = (code: number | undefined): boolean =>
    code !== undefined && (code === 95 || isWordLike(code));
  return isWord(text[at - 1]) !== isWord(text[at]);
};

/** `$`: the end, or the position before a line break. Unless `isMultiline`, only the final break counts. */
function lineEnd(flags: string, isMultiline: boolean): Node {
  const isUnix = flags.includes("d");
  return anchor((text, at) => {
    if (at === text.length) return true;
    if (!isLineEnd(text[at]!, isUnix) || (!isUnix && splitsLineBreak(text, at))) return false;
    return isMultiline || at + (!isUnix && splitsLineBreak(text, at + 1) ? 2 : 1) === text.length;
  });
}

function lineStart(flags: string): Node {
  const isUnix = flags.includes("d");
  if (!flags.includes("m")) return anchor((_text, at) => at === 0);
  return anchor(
    (text, at) =>
      at < text.length &&
      (at === 0 || (isLineEnd(text[at - 1]!, isUnix) && (isUnix || !splitsLineBreak(text, at)))),
  );
}

/** Replaces `\Q…\E` with escapes of single characters. */
function withoutQuotes(pattern: string): string {
  return pattern.replace(/\\Q(.*?)(?:\\E|$)|\\./gsu, (all, literal?: string) =>
    literal === undefined
      ? all
      : [...literal].map((char) => `\\x{${char.codePointAt(0)!.toString(16)}}`).join(""),
  );
}

class Parser {
  readonly groupNames = new Map<string, number>();
  groupCount = 0;
  #rest: string;
  #flags = "";
  #depth = 0;

  constructor(pattern: string) {
    this.#rest = withoutQuotes(pattern);
  }

  parse(): Node {
    const root = this.#choice();
    if (this.#rest !== "") throw new SyntaxError("there is a ) without a (");
    return root;
  }

  #take(pattern: RegExp): RegExpExecArray | null {
    const found = pattern.exec(this.#rest);
    if (found !== null) this.#rest = this.#rest.slice(found[0].length);
    return found;
  }

  /** Like `#take`, at a place where the flag x allows spaces and comments. */
  #token(pattern: RegExp): RegExpExecArray | null {
    while (this.#flags.includes("x") && this.#take(/^(?:[ \t-\r]|#.*)/) !== null);
    return this.#take(pattern);
  }

  #nested<T>(parse: () => T): T {
    if (++this.#depth > depthMax) throw new SyntaxError(`it is nested more than ${depthMax} levels deep`);
    const result = parse();
    this.#depth--;
    return result;
  }

  #choice(): Node {
    const branches: Node[] = [];
    do {
      const nodes: Node[] = [];
      while (this.#token(/^(?=[|)]|$)/) === null) nodes.push(this.#repeat(this.#atom()));
      branches.push({ kind: "sequence", nodes });
    } while (this.#take(/^\|/) !== null);
    return branches.length === 1 ? branches[0]! : { kind: "choice", nodes: branches };
  }

  #repeat(body: Node): Node {
    if (body === flagChange) return body;
    const found = this.#token(/^(?:([*+?])|\{(\d+)(,(\d*))?\})/);
    if (found === null) return body;
    const [, sign, from, comma, to] = found;
    const min = sign === undefined ? Number(from) : Number(sign === "+");
    const max = sign === "?" ? 1 : sign !== undefined || to === "" ? Infinity : comma ? Number(to) : min;
    if (max < min) throw new SyntaxError(`the range ${found[0]} is reversed`);
    const mode = this.#token(/^[?+]/)?.[0];
    const node: Node = { kind: "repeat", min, max, isLazy: mode === "?", body };
    return mode === "+" ? { kind: "atomic", body: node } : node;
  }

  #atom(): Node {
    // Java lets a count follow nothing, and then repeats nothing.
    if (/^\{\d+(,\d*)?\}/.test(this.#rest)) return { kind: "sequence", nodes: [] };
    const char = this.#take(/^./su)![0];
    const flags = this.#flags;
    switch (char) {
      case "(":
        return this.#nested(() => this.#group());
      case "[":
        return { kind: "char", test: this.#class() };
      case ".": {
        const isUnix = flags.includes("d");
        return { kind: "char", test: flags.includes("s") ? () => true : (code) => !isLineEnd(code, isUnix) };
      }
      case "^":
        return lineStart(flags);
      case "$":
        return lineEnd(flags, flags.includes("m"));
      case "\\":
        return this.#specialEscape() ?? { kind: "char", test: this.#test(this.#escape()) };
      case "*":
      case "+":
      case "?":
        throw new SyntaxError(`there is nothing before ${char} to repeat; .* matches any text`);
      default:
        return { kind: "char", test: this.#test(char.codePointAt(0)!) };
    }
  }

  #test(from: number | CharTest, to = from as number): CharTest {
    return typeof from === "function" ? from : withCase((code) => code >= from && code <= to, this.#flags);
  }

  #group(): Node {
    const outerFlags = this.#flags;
    const body = (): Node => {
      const node = this.#choice();
      if (this.#take(/^\)/) === null) throw new SyntaxError("a ( is not closed");
      this.#flags = outerFlags;
      return node;
    };
    const lookaround = this.#take(/^\?(<?)([=!])/);
    if (lookaround !== null)
      return {
        kind: "lookaround",
        isBehind: lookaround[1] === "<",
        isNegative: lookaround[2] === "!",
        body: body(),
      };
    if (this.#take(/^\?>/) !== null) return { kind: "atomic", body: body() };
    const flags = this.#take(/^\?([idmsuxU]*)(?:-([idmsuxU]*))?([:)])/);
    if (flags !== null) {
      const [, on = "", off = "", end] = flags;
      const all = new Set(outerFlags + on.replace("U", "Uu"));
      this.#flags = [...all.difference(new Set(off.replace("U", "Uu")))].join("");
      return end === ":" ? body() : flagChange;
    }
    const name = this.#take(/^\?<(\w+)>/)?.[1];
    if (this.#rest.startsWith("?"))
      throw new SyntaxError(`(${this.#rest.slice(0, 2)} does not start a known group`);
    const index = ++this.groupCount;
    if (name !== undefined) {
      if (this.groupNames.has(name)) throw new SyntaxError(`two groups are named ${name}`);
      this.groupNames.set(name, index);
    }
    return { kind: "group", index, body: body() };
  }

  /** Escapes that do not stand for one character. */
  #specialEscape(): Node | null {
    const flags = this.#flags;
    const name = this.#take(/^k<(\w+)>/)?.[1];
    if (name !== undefined) {
      const index = this.groupNames.get(name);
      if (index === undefined) throw new SyntaxError(`no group is named ${name}`);
      return { kind: "reference", index, flags };
    }
    let digits = this.#take(/^[1-9]/)?.[0];
    if (digits !== undefined) {
      while (/^\d/.test(this.#rest) && Number(digits + this.#rest[0]) <= this.groupCount) {
        digits += this.#take(/^\d/)![0];
      }
      return { kind: "reference", index: Number(digits), flags };
    }
    const letter = this.#take(/^[AGzZbBR]/)?.[0];
    if (letter === undefined) return null;
    if (letter === "R") return new Parser(String.raw`\r\n|\v`).parse();
    if (letter === "Z") return lineEnd(flags, false);
    if (letter === "z") return anchor((text, at) => at === text.length);
    if (letter === "A" || letter === "G") return lineStart("");
    return anchor((text, at) => isWordBoundary(text, at) === (letter === "b"));
  }

  /** A code point, or a class such as `\d`. */
  #escape(): number | CharTest {
    const pair = this.#take(/^u([dD][89abAB][\da-fA-F]{2})\\u([dD][c-fC-F][\da-fA-F]{2})/);
    if (pair !== null)
      return String.fromCharCode(...pair.slice(1).map((hex) => Number(`0x${hex}`))).codePointAt(0)!;
    const hex = this.#take(/^(?:x([\da-fA-F]{2})|x\{([\da-fA-F]{1,6})\}|u([\da-fA-F]{4}))/);
    if (hex !== null) return Number(`0x${hex[1] ?? hex[2] ?? hex[3]}`);
    const octal = this.#take(/^0([0-3][0-7]{2}|[0-7]{1,2})/);
    if (octal !== null) return Number(`0o${octal[1]}`);
    const control = this.#take(/^c(.)/s);
    if (control !== null) return control[1]!.charCodeAt(0) ^ 64;
    const property = this.#take(/^([pP])(?:\{([^}]*)\}|([A-Z]))/);
    if (property !== null) {
      const test = propertyClass(property[2] ?? property[3]!, this.#flags);
      if (test === null) throw new SyntaxError(`\\${property[0]} is not a supported character property`);
      return property[1] === "p" ? test : (code) => !test(code);
    }
    const char = this.#take(/^./su)?.[0];
    if (char === undefined) throw new SyntaxError("it ends with a backslash");
    if (!/[a-zA-Z\d]/.test(char)) return char.codePointAt(0)!;
    const name = escapeClasses[char.toLowerCase()];
    const test = name === undefined ? null : propertyClass(name, this.#flags);
    if (test !== null) return char === char.toLowerCase() ? test : (code) => !test(code);
    if (controls[char] === undefined) throw new SyntaxError(`\\${char} is not a supported escape`);
    return controls[char];
  }

  /** After the opening bracket. Negation applies to the whole class, including nested ones and `&&`. */
  #class(): CharTest {
    const isNegated = this.#take(/^\^/) !== null;
    const unions: CharTest[][] = [[]];
    for (let isFirst = true; isFirst || this.#token(/^\]/) === null; isFirst = false) {
      if (this.#token(/^&&/) !== null) unions.push([]);
      else if (this.#take(/^\[/) !== null) unions.at(-1)!.push(this.#nested(() => this.#class()));
      else unions.at(-1)!.push(this.#range());
    }
    const parts = unions.filter((tests) => tests.length > 0);
    return (code) => parts.every((tests) => tests.some((test) => test(code))) !== isNegated;
  }

  #range(): CharTest {
    const member = (): number | CharTest => {
      const char = this.#token(/^./su)?.[0];
      if (char === undefined) throw new SyntaxError("a [ is not closed");
      return char === "\\" ? this.#escape() : char.codePointAt(0)!;
    };
    const from = member();
    if (typeof from === "function" || this.#token(/^-(?![[\]])/) === null) return this.#test(from);
    const to = member();
    if (typeof to === "function" || to < from) throw new SyntaxError("a range of characters is invalid");
    return this.#test(from, to);
  }
}

export function parsePattern(pattern: string): PatternTree {
  const parser = new Parser(pattern);
  const root = parser.parse();
  return { root, groupCount: parser.groupCount, groupNames: parser.groupNames };
}
