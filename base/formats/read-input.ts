// adapter: reads files and standard input as records, for the command line and Connect. Each chunk is
// decompressed, converted to UTF-8 (encoding.ts) and passed to the parser (csv.ts, json.ts or lines.ts) that
// format.ts selects. It reads only as fast as the caller consumes records, and keeps one chunk in memory.
import { createReadStream } from "node:fs";
import { readFile, stat } from "node:fs/promises";
import { basename, extname } from "node:path";
import { pipeline, Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import { limits } from "../limits.ts";
import { CsvTable, type TableLayout } from "./csv.ts";
import { type Encoding, encodingOf, isGzip, Recoder, textOf } from "./encoding.ts";
import { type Format, type FormatOptions, formatOf } from "./format.ts";
import { errorInFile, FormatError } from "./format-error.ts";
import { JsonLines, JsonValues } from "./json.ts";
import { type InputParser, type InputRecord, joined, TextLines } from "./lines.ts";

export interface InputOptions extends Pick<FormatOptions, "format" | "delimiter" | "key" | "isText"> {
  /** Null for standard input. */
  readonly path: string | null;
  readonly encoding: string | null;
  readonly allowsShortRows: boolean;
  /** Lines at the start that are not part of the content, such as a title. */
  readonly skippedLines?: number;
  readonly layout?: TableLayout;
}

export const defaultInput: Omit<InputOptions, "path"> = {
  format: null,
  delimiter: null,
  key: null,
  isText: false,
  encoding: null,
  allowsShortRows: false,
};

export interface OpenInput {
  readonly name: string;
  readonly format: Format;
  /** Standard input cannot be read a second time. */
  readonly isStream: boolean;
  /**
   * Records in the order of the file, a few at a time. Throws FormatError with the line, after the records
   * before the error.
   */
  readonly records: AsyncGenerator<readonly InputRecord[]>;
  /** Stops reading, even while a reader waits for records. */
  close(): void;
}

/** Throws FormatError if the file cannot be read. `name` stands for the file in the message. */
export async function checkReadable(path: string, name = path): Promise<void> {
  const problem = await stat(path).then(
    (found) => (found.isDirectory() ? "it is a folder" : null),
    (error: Error) => error.message,
  );
  if (problem !== null) throw new FormatError(`cannot read ${name}: ${problem}`);
}

/** Resolves when the format is known. Rejects with FormatError. */
export async function openInput(options: InputOptions): Promise<OpenInput> {
  const { path } = options;
  if (path !== null) await checkReadable(path);
  const name = path ?? "standard input";
  const source = path === null ? process.stdin : createReadStream(path);
  try {
    return { ...(await open(name, source, options)), close: () => void source.destroy() };
  } catch (error) {
    throw errorInFile(name, error);
  }
}

async function open(
  name: string,
  source: AsyncIterable<Uint8Array>,
  options: InputOptions,
): Promise<Omit<OpenInput, "close">> {
  const packed = new InspectedStream(source);
  const isPacked = await packed.until(isGzip);
  const bytes = isPacked ? new InspectedStream(unpacked(packed.all())) : packed;
  const encoding = await bytes.until((head, isWhole) => encodingOf(head, isWhole, options.encoding));
  const { skippedLines = 0 } = options;
  const decoded = recoded(bytes.all(), encoding);
  const text = new InspectedStream(skippedLines === 0 ? decoded : withLinesEmptied(decoded, skippedLines));
  const fileName = basename(options.path ?? "").replace(/\.gz$/i, "");
  const extension = extname(fileName).slice(1).toLowerCase();
  const format = await text.until((head, isWhole) => {
    const isLast = isWhole || head.length >= limits.inputHeadBytes;
    const isPiped = options.path === null;
    return formatOf(
      { text: new TextDecoder().decode(head), isWhole, isLast },
      { ...options, extension, isPiped },
    );
  });
  return {
    name,
    format,
    isStream: options.path === null,
    records: recordsOf(name, text.all(), parserOf(format, options)),
  };
}

function parserOf(format: Format, { allowsShortRows, layout }: InputOptions): InputParser {
  if (format.kind === "csv") return new CsvTable({ ...layout, delimiter: format.delimiter, allowsShortRows });
  if (format.kind === "jsonl") return new JsonLines(format.isChecked);
  return format.kind === "json" ? new JsonValues() : new TextLines();
}

/** A stream whose first bytes can be inspected before it is read. */
class InspectedStream {
  readonly #chunks: AsyncIterator<Uint8Array>;
  #head: Uint8Array = new Uint8Array(0);
  #isWhole = false;

  constructor(chunks: AsyncIterable<Uint8Array>) {
    this.#chunks = chunks[Symbol.asyncIterator]();
  }

  /** Reads until `decide` returns a result. With `isWhole` it must return one. */
  async until<T>(decide: (head: Uint8Array, isWhole: boolean) => T | null): Promise<T> {
    for (;;) {
      const decision = this.#head.length > 0 || this.#isWhole ? decide(this.#head, this.#isWhole) : null;
      if (decision !== null) return decision;
      const { done, value } = await this.#chunks.next();
      if (done) this.#isWhole = true;
      else this.#head = joined([this.#head, value]);
    }
  }

  async *all(): AsyncGenerator<Uint8Array> {
    try {
      if (this.#head.length > 0) yield this.#head;
      this.#head = new Uint8Array(0);
      while (!this.#isWhole) {
        const { done, value } = await this.#chunks.next();
        if (done) return;
        yield value;
      }
    } finally {
      await this.#chunks.return?.();
    }
  }
}

function unpacked(chunks: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
  const gunzip = createGunzip({ chunkSize: 64 * 1024 });
  // The reader of the stream gets the errors.
  pipeline(Readable.from(chunks, { objectMode: false }), gunzip, () => {});
  return gunzip;
}

async function* recoded(
  chunks: AsyncIterable<Uint8Array>,
  { name, markBytes }: Encoding,
): AsyncGenerator<Uint8Array> {
  const recoder = name === "utf-8" ? null : new Recoder(name);
  let skip = markBytes;
  for await (const chunk of chunks) {
    const bytes = skip === 0 ? chunk : chunk.subarray(skip);
    skip = Math.max(0, skip - chunk.length);
    yield recoder === null ? bytes : recoder.push(bytes);
  }
  if (recoder !== null) yield recoder.push(new Uint8Array(0), true);
}

/** Parsers skip empty lines but count them, so errors still name the right line. */
async function* withLinesEmptied(
  chunks: AsyncIterable<Uint8Array>,
  count: number,
): AsyncGenerator<Uint8Array> {
  let left = count;
  let isAfterReturn = false;
  for await (const chunk of chunks) {
    const ends: number[] = [];
    let at = 0;
    for (; at < chunk.length && (left > 0 || (isAfterReturn && chunk[at] === 0x0a)); at++) {
      const isEnd = chunk[at] === 0x0d || (chunk[at] === 0x0a && !isAfterReturn);
      isAfterReturn = chunk[at] === 0x0d;
      if (!isEnd) continue;
      ends.push(0x0a);
      left--;
    }
    if (at < chunk.length) isAfterReturn = false;
    yield at === 0 ? chunk : joined([Uint8Array.from(ends), chunk.subarray(at)]);
  }
}

async function* recordsOf(
  name: string,
  chunks: AsyncIterable<Uint8Array>,
  parser: InputParser,
): AsyncGenerator<readonly InputRecord[]> {
  let found: InputRecord[] = [];
  const take = (record: InputRecord): void => void found.push(record);
  const parsed = (parse: () => void): { records: InputRecord[]; fault: unknown } => {
    found = [];
    let fault: unknown = null;
    try {
      parse();
    } catch (error) {
      fault = error;
    }
    return { records: found, fault };
  };
  try {
    for await (const chunk of chunks) {
      const { records, fault } = parsed(() => parser.push(chunk, take));
      if (records.length > 0) yield records;
      if (fault !== null) throw fault;
    }
  } catch (error) {
    throw errorInFile(name, error);
  }
  const { records, fault } = parsed(() => parser.end(take));
  if (records.length > 0) yield records;
  if (fault !== null) throw errorInFile(name, fault);
}

/** Reads a whole file. `option` is the option that named it. Rejects with FormatError. */
export async function readTextFile(path: string, option: string): Promise<string> {
  const name = `${option} ${path}`;
  try {
    const { size } = await stat(path);
    if (size > limits.inputFileBytesMax)
      throw new FormatError(`it has ${size} bytes; the limit is ${limits.inputFileBytesMax}`);
    return textOf(await readFile(path));
  } catch (error) {
    throw errorInFile(name, error);
  }
}
