// core: JSON inputs as records: a value per line, the elements of an array, or objects one after the other.
// The records keep their text, so numbers keep all digits.
import { afterString } from "../json-text.ts";
import { limits } from "../limits.ts";
import { messageOf } from "../message-of.ts";
import { isObject } from "../objects.ts";
import { utf8Text } from "./encoding.ts";
import { InputError, type OptionHint } from "./format-error.ts";
import { excerpt, type InputParser, type InputRecord, joined, LineSplitter, type TextLine } from "./lines.ts";

const lineFeed = 0x0a;
const carriageReturn = 0x0d;
const space = 0x20;
const tab = 0x09;
const quote = 0x22;
const backslash = 0x5c;
const comma = 0x2c;
const openList = 0x5b;
const closeList = 0x5d;
const openObject = 0x7b;
const closeObject = 0x7d;

const asText: OptionHint = { purpose: "to read the lines as they are", option: "format", value: "text" };

type Take = (record: InputRecord) => void;

export class JsonValues implements InputParser {
  /** Before the first byte, in an array, after its end, or in a sequence of objects. */
  #state: "start" | "array" | "after" | "objects" = "start";
  #line = 1;
  #isAfterReturn = false;
  /** Chunks of the current value. */
  #pieces: Uint8Array[] = [];
  #piecesBytes = 0;
  /** The line where the current value starts; 0 between values. */
  #beganIn = 0;
  #depth = 0;
  #isInText = false;
  #isEscaped = false;
  /** A comma was read, so another element must follow. */
  #isAfterComma = false;

  push(chunk: Uint8Array, take: Take): void {
    let from = this.#beganIn > 0 ? 0 : -1;
    for (let at = 0; at < chunk.length; at++) {
      const byte = chunk[at]!;
      if (this.#isInText) {
        this.#textByte(byte);
        continue;
      }
      this.#countLine(byte);
      if (this.#depth === 0 && this.#beganIn > 0 && (byte === comma || byte === closeList)) {
        this.#finish(chunk.subarray(from, at), take);
        from = -1;
        this.#isAfterComma = byte === comma;
        if (byte === closeList) this.#state = "after";
        continue;
      }
      if (this.#beganIn === 0) {
        if (isSpace(byte) || this.#isBetween(byte)) continue;
        this.#beganIn = this.#line;
        from = at;
      }
      if (byte === quote) this.#isInText = true;
      else if (byte === openList || byte === openObject) this.#depth++;
      else if ((byte === closeList || byte === closeObject) && --this.#depth === 0) {
        if (this.#state !== "objects") continue;
        this.#finish(chunk.subarray(from, at + 1), take);
        from = -1;
      }
    }
    if (from >= 0) this.#keep(chunk.subarray(from));
  }

  end(_take: Take): void {
    if (this.#beganIn > 0) throw new InputError(this.#beganIn, "a JSON value is incomplete");
    if (this.#state === "array")
      throw new InputError(this.#line, "the JSON array is not closed; is the file truncated?");
  }

  #textByte(byte: number): void {
    if (this.#isEscaped) this.#isEscaped = false;
    else if (byte === backslash) this.#isEscaped = true;
    else if (byte === quote) this.#isInText = false;
  }

  #countLine(byte: number): void {
    if (byte === carriageReturn || (byte === lineFeed && !this.#isAfterReturn)) this.#line++;
    this.#isAfterReturn = byte === carriageReturn;
  }

  /** Handles a byte between values. Returns false if a value starts with it. */
  #isBetween(byte: number): boolean {
    if (this.#state === "start") {
      this.#state = byte === openList ? "array" : "objects";
      if (byte === openList) return true;
    }
    if (this.#state === "after") throw new InputError(this.#line, "unexpected text after the JSON array");
    if (this.#state === "objects") {
      if (byte === openObject) return false;
      throw new InputError(this.#line, "expected a JSON object", asText);
    }
    if (byte === closeList && !this.#isAfterComma) {
      this.#state = "after";
      return true;
    }
    if (byte !== comma && byte !== closeList) return false;
    throw new InputError(this.#line, "a value is missing in the JSON array");
  }

  #keep(bytes: Uint8Array): void {
    this.#pieces.push(bytes);
    this.#piecesBytes += bytes.length;
    if (this.#piecesBytes <= limits.inputRecordBytesMax) return;
    throw new InputError(this.#beganIn, `the JSON value is longer than ${limits.inputRecordBytesMax} bytes`);
  }

  #finish(last: Uint8Array, take: Take): void {
    const line = this.#beganIn;
    const text = utf8Text(joined([...this.#pieces, last]), line).trimEnd();
    [this.#pieces, this.#piecesBytes, this.#beganIn] = [[], 0, 0];
    const record = new JsonRecord(line, /[\r\n]/.test(text) ? onOneLine(text) : text, () => text);
    record.content();
    take(record);
  }
}

function isSpace(byte: number): boolean {
  return byte === space || byte === lineFeed || byte === carriageReturn || byte === tab;
}

/** Removes white space between the parts of the value. */
function onOneLine(text: string): string {
  const kept: string[] = [];
  let from = 0;
  while (from < text.length) {
    const open = text.indexOf('"', from);
    kept.push(text.slice(from, open < 0 ? text.length : open).replace(/\s+/g, ""));
    if (open < 0) break;
    from = afterString(text, open);
    kept.push(text.slice(open, from));
  }
  return kept.join("");
}

/** The third argument of a reviver (proposal "JSON.parse source text access"). */
type SourceReviver = (this: unknown, key: string, value: unknown, context: { source?: string }) => unknown;
const parseWithSource = JSON.parse as (text: string, reviver: SourceReviver) => unknown;

class JsonRecord implements InputRecord {
  readonly line: number;
  readonly value: Uint8Array | string;
  readonly #text: () => string;
  #content: unknown;
  #isParsed = false;

  /** `text` is called when the content is needed. */
  constructor(line: number, value: Uint8Array | string, text: () => string) {
    this.line = line;
    this.value = value;
    this.#text = text;
  }

  /** Throws InputError if the text is not JSON. */
  content(): unknown {
    if (this.#isParsed) return this.#content;
    const text = this.#text();
    try {
      this.#content = JSON.parse(text);
    } catch (error) {
      const reason = messageOf(error);
      // The rest of the message repeats the text.
      const why = reason.replace(/^(.*?)(?:, | in JSON| is not valid).*$/s, "$1");
      throw new InputError(this.line, `this is not JSON: ${excerpt(text)} (${why})`, asText);
    }
    this.#isParsed = true;
    return this.#content;
  }

  names(): readonly string[] {
    const content = this.content();
    return isObject(content) ? Object.keys(content) : [];
  }

  field(name: string): string | null | undefined {
    const content = this.content();
    if (!isObject(content) || !Object.hasOwn(content, name)) return undefined;
    const value = content[name];
    if (value === null) return null;
    if (typeof value === "object") {
      const kind = Array.isArray(value) ? "an array" : "an object";
      throw new InputError(
        this.line,
        `the field ${excerpt(name)} is ${kind}; it should be a string or a number`,
      );
    }
    const isLong = typeof value === "number" && Number.isInteger(value) && !Number.isSafeInteger(value);
    return isLong ? sourceOf(this.#text(), name) : String(value);
  }
}

/** The digits of a number as they are in the text. A parsed number would lose some. */
function sourceOf(text: string, name: string): string {
  const found = new Map<unknown, string>();
  const root = parseWithSource(text, function (key, value, { source }) {
    if (key === name && source !== undefined) found.set(this, source);
    return value;
  });
  return found.get(root)!;
}

export class JsonLines implements InputParser {
  readonly #lines = new LineSplitter();
  readonly #isChecked: boolean;

  /** With `isChecked` a line that is not JSON is refused, even if no field is needed. */
  constructor(isChecked: boolean) {
    this.#isChecked = isChecked;
  }

  push(chunk: Uint8Array, take: (record: InputRecord) => void): void {
    this.#lines.push(chunk, (line) => this.#line(line, take));
  }

  end(take: (record: InputRecord) => void): void {
    this.#lines.end((line) => this.#line(line, take));
  }

  #line({ bytes, number }: TextLine, take: (record: InputRecord) => void): void {
    if (bytes.length === 0 || (this.#isChecked && isBlank(bytes))) return;
    const record = new JsonRecord(number, bytes, () => utf8Text(bytes, number));
    if (this.#isChecked) record.content();
    take(record);
  }
}

function isBlank(bytes: Uint8Array): boolean {
  return bytes.every((byte) => byte === 0x20 || byte === 0x09);
}
