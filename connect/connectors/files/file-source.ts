// adapter: Kafka's FileStreamSource: follows a file like `tail -F`, and emits each line as a record.
import { createReadStream, fstatSync } from "node:fs";
import { stat } from "node:fs/promises";
import { Socket } from "node:net";
import { addAbortSignal, type Readable } from "node:stream";
import { isatty, ReadStream } from "node:tty";
import { isMainThread } from "node:worker_threads";
import { crc32 } from "node:zlib";
import { type Encoding, encodingOf } from "../../../base/formats/encoding.ts";
import { type Source, type SourceContext, type SourceRecord, source } from "../../connector.ts";
import type { Schema } from "../../data/schema.ts";
import { ConfigError, DataError } from "../../errors.ts";
import { duration, filePath, integer, type OptionsOf, oneOf, text } from "../../options.ts";
import { charset } from "./charset-option.ts";
import { formatProblem } from "./format-problem.ts";
import { contextBytes, type Line, LineDecoder } from "./line-decoder.ts";
import {
  doubtBetween,
  FolderChanged,
  LogFile,
  type LogOffset,
  type RotatedFile,
  rotatedFiles,
} from "./log-file.ts";

const table = {
  file: filePath("The file to read. Without it, the connector reads standard input.", null, {
    importance: "HIGH",
  }),
  topic: text("The topic to write to."),
  "file.charset": charset("The encoding of a file without a byte order mark. By default UTF-8."),
  "file.invalid.bytes": oneOf(
    "What to do with invalid bytes: fail the line (errors.tolerance applies), or replace them and warn.",
    ["fail", "replace"],
    "fail",
  ),
  "batch.size": integer("The maximum number of lines in a batch.", 2_000, { min: 1 }),
  "poll.interval.ms": duration("How often to check for new lines, in milliseconds.", 500),
};

type Context = SourceContext<OptionsOf<typeof table>, LogOffset>;
type Batches = AsyncGenerator<SourceRecord<LogOffset>[]>;

const valueSchema: Schema = { type: "string" };
const lineBytesMax = 64 * 1024 * 1024;

function encodingFor(name: string, head: Uint8Array, { options }: Context): Encoding {
  try {
    return encodingOf(head, true, options["file.charset"])!;
  } catch (error) {
    throw new DataError(`${name}: ${formatProblem(error)}`);
  }
}

/** `inode` is null for standard input, which has no offsets. */
function* batchesOf(
  lines: readonly Line[],
  name: string,
  inode: string | null,
  { options, warn, reject }: Context,
): Generator<SourceRecord<LogOffset>[]> {
  let batch: SourceRecord<LogOffset>[] = [];
  for (const { text: value, isValid, start, end, context } of lines) {
    const isRejected = !isValid && options["file.invalid.bytes"] === "fail";
    if (batch.length >= options["batch.size"] || (isRejected && batch.length > 0)) {
      yield batch;
      batch = [];
    }
    if (isRejected) {
      reject(
        `${name}: the line at byte ${start} has bytes that are invalid in its encoding. Set file.charset ` +
          "(for example to windows-1252), or set file.invalid.bytes=replace.",
      );
    } else if (!isValid) warn(`${name} has invalid bytes, which are replaced with U+FFFD.`);
    if (inode !== null) {
      const offset = { position: end, inode, checksum: crc32(context) };
      batch.push(isRejected ? { offset } : { value, valueSchema, offset });
    } else if (!isRejected) batch.push({ value, valueSchema });
  }
  if (batch.length > 0) yield batch;
}

function checkLength({ pendingBytes }: LineDecoder, name: string): void {
  if (pendingBytes > lineBytesMax) throw new DataError(`${name} has a line of more than 64 MiB.`);
}

async function* readLines(file: LogFile, from: LogOffset, isComplete: boolean, context: Context): Batches {
  const { position, checksum } = from;
  const encoding = encodingFor(file.path, await file.bytes(0, 4), context);
  const contextLength = Math.min(position, contextBytes);
  let decoder: LineDecoder | null = null;
  let head: Buffer = Buffer.alloc(0);
  for await (let chunk of file.chunks(position - contextLength)) {
    if (decoder === null) {
      head = Buffer.concat([head, chunk]);
      if (head.length < contextLength) continue;
      // The file may have been truncated since it was checked.
      if (crc32(head.subarray(0, contextLength)) !== checksum) return;
      decoder = new LineDecoder(encoding, position, head.subarray(0, contextLength));
      chunk = head.subarray(contextLength);
    }
    yield* batchesOf(decoder.push(chunk), file.path, file.inode, context);
    checkLength(decoder, file.path);
  }
  if (isComplete && decoder !== null)
    yield* batchesOf(decoder.push(new Uint8Array(0), true), file.path, file.inode, context);
}

const startOf = ({ inode }: LogFile): LogOffset => ({ position: 0, inode, checksum: 0 });

/** Kafka counts characters instead of bytes, so its positions can be in the middle of a line. */
async function lineStartBefore(file: LogFile, position: number, context: Context): Promise<LogOffset> {
  const { name } = encodingFor(file.path, await file.bytes(0, 4), context);
  const unit = name.startsWith("utf-16") ? 2 : 1;
  for (let end = position - (position % unit); end > 0; ) {
    const from = Math.max(0, end - 65_536);
    const block = await file.bytes(from, end - from);
    for (let at = block.length - unit; at >= 0; at -= unit) {
      const code = name === "utf-16be" ? block.readUIntBE(at, unit) : block.readUIntLE(at, unit);
      if (code !== 0x0a && code !== 0x0d) continue;
      const start = from + at + unit;
      return { position: start, inode: file.inode, checksum: crc32(await file.contextAt(start)) };
    }
    end = from;
  }
  return startOf(file);
}

/**
 * The file that each task read last. It stays open between polls, so its end can be read if it is deleted.
 */
const lastFiles = new WeakMap<AbortSignal, { file: LogFile | null }>();

function lastFileOf(signal: AbortSignal): { file: LogFile | null } {
  const last = lastFiles.get(signal) ?? { file: null };
  if (!lastFiles.has(signal)) {
    lastFiles.set(signal, last);
    signal.addEventListener("abort", () => void last.file?.close().catch(() => {}), { once: true });
  }
  return last;
}

/** One poll: the rest of the file that the offset is in, any files rotated since, then the current file. */
class Poll {
  readonly #path: string;
  readonly #context: Context;
  readonly #last: { file: LogFile | null };
  readonly #opened: LogFile[] = [];
  /** The file that the latest offset is in. */
  #previous: LogFile | null;

  constructor(path: string, context: Context) {
    this.#path = path;
    this.#context = context;
    this.#last = lastFileOf(context.signal);
    this.#previous = this.#last.file;
    this.#last.file = null;
    if (this.#previous !== null) this.#opened.push(this.#previous);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const kept = this.#context.signal.aborted ? null : this.#previous;
    this.#last.file = kept;
    await Promise.all(this.#opened.filter((file) => file !== kept).map((file) => file.close()));
  }

  async *read(): Batches {
    const { offset, stalled, warn } = this.#context;
    if (!Number.isSafeInteger(offset.position) || offset.position < 0)
      throw new ConfigError('The stored offset should be {"position": N}, where N is a number of bytes.');
    const current = await this.#open(this.#path, false);
    stalled(current === null ? `${this.#path} does not exist` : null);
    const file = offset.checksum === undefined ? null : await this.#fileOf(offset, current);
    if (file !== null) this.#previous = file;
    if (file === null) {
      if (current === null) return;
      const { size, modifiedMs } = await current.status();
      const isInside = offset.checksum === undefined && offset.position <= size;
      if (!isInside) {
        warn(
          `${this.#path} was truncated or replaced, and its earlier content was not found. Any lines after ` +
            `byte ${offset.position} of that content are lost. The new content is read from its start.`,
        );
      }
      const start = isInside
        ? await lineStartBefore(current, offset.position, this.#context)
        : startOf(current);
      this.#previous = current;
      yield [{ offset: start.position === 0 ? { ...start, modifiedMs } : start }];
      yield* this.#lines(current, start, false);
    } else if (file === current) yield* this.#lines(current, offset, false);
    else yield* this.#afterRotation(file, current);
  }

  async *#afterRotation(file: LogFile, current: LogFile | null): Batches {
    const { offset } = this.#context;
    const head = (await current?.bytes(0, contextBytes)) ?? Buffer.alloc(0);
    // The writer may append to the rotated file until it has written to the new one.
    const hasMovedOn = current !== null && head.length > 0;
    const later = await this.#rotatedAfter(file, current);
    for (const [index, next] of [file, ...later].entries()) {
      const isComplete = hasMovedOn || next.isCompressed || index < later.length;
      yield* this.#lines(next, index === 0 ? offset : startOf(next), isComplete);
    }
    // If the log was copied and truncated again meanwhile, the next poll finds that copy.
    if (hasMovedOn && head.equals(await current.bytes(0, head.length)))
      yield* this.#lines(current, startOf(current), false);
  }

  /** The files that were rotated after `file` and before `current`, oldest first. */
  async #rotatedAfter(file: LogFile, current: LogFile | null): Promise<LogFile[]> {
    const { warn } = this.#context;
    const { modifiedMs } = await file.status();
    const listed = await rotatedFiles(this.#path);
    const own = listed.find(({ inode }) => inode === file.inode) ?? (await this.#copyOf(file, listed));
    const ownIndex = own === null ? -1 : listed.indexOf(own);
    const later: LogFile[] = [];
    const unordered = new Set<LogFile>();
    let before = own;
    for (const [index, rotated] of listed.entries()) {
      if (rotated.inode === current?.inode && index > ownIndex) break;
      if (rotated === own || rotated.inode === current?.inode) continue;
      const isInSeries = rotated.series === own?.series;
      const isNewer = rotated.modifiedMs > modifiedMs;
      if (isInSeries && index < ownIndex) {
        if (isNewer) warn(`${rotated.path} has changed, but is not read: its name marks it as an older log.`);
      } else if (isInSeries || (isNewer && rotated.isCertain)) {
        const doubt = isInSeries ? doubtBetween(before!, rotated) : null;
        if (doubt !== null) warn(doubt);
        if (isInSeries) before = rotated;
        const next = await this.#openRotated(rotated);
        if (next !== null) later.push(next);
        if (next !== null && !isInSeries) unordered.add(next);
      }
    }
    for (const next of unordered) {
      const end = await next.end();
      const others = [file, ...later, current].filter((other) => other !== next);
      const isCopy = (await Promise.all(others.map((other) => other?.contains(end)))).includes(true);
      if (isCopy) later.splice(later.indexOf(next), 1);
      else
        warn(`${next.path} is read as a rotated file. Its position was inferred from its modification time.`);
    }
    return later;
  }

  /** The copy that a deleted file has left, usually a compressed one. */
  async #copyOf(file: LogFile, listed: readonly RotatedFile[]): Promise<RotatedFile | null> {
    const { modifiedMs } = await file.status();
    const end = await file.end();
    for (const rotated of end.position === 0 ? [] : listed) {
      // Some tools round the time down to a second.
      if (!rotated.isCertain || rotated.modifiedMs < modifiedMs - 1_000) continue;
      if ((await (await this.#openRotated(rotated))?.contains(end)) === true) return rotated;
    }
    return null;
  }

  async *#lines(file: LogFile, from: LogOffset, isComplete: boolean): Batches {
    for await (const batch of readLines(file, from, isComplete, this.#context)) {
      this.#previous = file;
      yield batch;
    }
  }

  /** Finds the file that the offset was taken in, or a copy of it. */
  async #fileOf(offset: LogOffset, current: LogFile | null): Promise<LogFile | null> {
    const isInCurrent = (await current?.contains(offset)) === true;
    if (isInCurrent && current?.inode === offset.inode) return (await this.#firstCopy(current)) ?? current;
    const previous = this.#previous;
    if (previous !== null && previous.inode !== current?.inode && (await previous.contains(offset))) {
      // Editors and rsync replace a file with a longer copy.
      const isReplaced = isInCurrent && offset.position > 0 && (await previous.status()).isDeleted;
      return isReplaced ? current : previous;
    }
    const rotated = (await rotatedFiles(this.#path)).filter(({ inode }) => inode !== current?.inode);
    const renamed = rotated.filter(({ inode, isCompressed }) => inode === offset.inode && !isCompressed);
    const copies = rotated.filter(({ isCompressed }) => current !== null || !isCompressed).reverse();
    // A backup may end before the log did.
    copies.sort((one, other) => Number(other.isCertain) - Number(one.isCertain));
    for (const candidate of isInCurrent || offset.position === 0 ? renamed : [...renamed, ...copies]) {
      const file = await this.#openRotated(candidate);
      if ((await file?.contains(offset)) === true) return file;
    }
    return isInCurrent ? ((await this.#firstCopy(current)) ?? current) : null;
  }

  /** For an offset at position 0, which every file contains: the first file that was rotated since then. */
  async #firstCopy(current: LogFile | null): Promise<LogFile | null> {
    const since = this.#context.offset.modifiedMs;
    if (since === undefined || current === null || (await current.status()).modifiedMs === since) return null;
    const first = (await rotatedFiles(this.#path)).find(
      ({ inode, isCertain, modifiedMs }) => isCertain && inode !== current.inode && modifiedMs > since,
    );
    return first === undefined ? null : await this.#openRotated(first);
  }

  async #open(path: string, isCompressed: boolean): Promise<LogFile | null> {
    this.#context.checkPath(path);
    const file = await LogFile.open(path, isCompressed);
    if (file !== null) this.#opened.push(file);
    return file;
  }

  /** One unreadable old file must not block the log forever. */
  async #openRotated({ path, inode, isCompressed }: RotatedFile): Promise<LogFile | null> {
    try {
      if (isCompressed && !path.endsWith(".gz")) throw new Error("only gzip files can be unpacked");
      const file = await this.#open(path, isCompressed);
      if (file?.inode !== inode) throw new FolderChanged();
      await file.bytes(0, 1);
      return file;
    } catch (error) {
      if (error instanceof FolderChanged) throw error;
      this.#context.warn(`The rotated file ${path} is skipped: ${(error as Error).message}`);
      return null;
    }
  }
}

/** In a task's thread, `process.stdin` is always empty. */
function standardInput(): Readable {
  if (isMainThread) return process.stdin;
  if (isatty(0)) return new ReadStream(0);
  const status = fstatSync(0);
  if (status.isFIFO() || status.isSocket()) return new Socket({ fd: 0, writable: false });
  return createReadStream("", { fd: 0, autoClose: false });
}

async function* readStandardInput(context: Context): Batches {
  const name = "standard input";
  const input = standardInput();
  if (input.destroyed) return;
  let decoder: LineDecoder | null = null;
  for await (const chunk of addAbortSignal(context.signal, input) as AsyncIterable<Buffer>) {
    decoder ??= new LineDecoder(encodingFor(name, chunk, context), 0, new Uint8Array(0));
    yield* batchesOf(decoder.push(chunk), name, null, context);
    checkLength(decoder, name);
  }
  if (decoder !== null) yield* batchesOf(decoder.push(new Uint8Array(0), true), name, null, context);
  context.stalled("standard input has ended");
}

export const fileSource: Source = source({
  name: "file-source",
  help: "Follows a file and writes each line as a record.",
  options: table,
  start: { position: 0 } as LogOffset,
  partitions: ({ options }) => (options.file ? [{ filename: options.file }] : [{}]),
  async check({ options }): Promise<Record<string, string>> {
    const found = options.file ? await stat(options.file).catch(() => null) : null;
    if (found === null || found.isFile()) return {};
    const remedy = found.isDirectory() ? "For a folder, use folder-source." : "Pipe it to standard input.";
    return { file: `${options.file} is not a regular file. ${remedy}` };
  },
  async *read(context) {
    if (!context.options.file) return yield* readStandardInput(context);
    await using poll = new Poll(context.options.file, context);
    try {
      yield* poll.read();
    } catch (error) {
      // The next poll searches again.
      if (!(error instanceof FolderChanged)) throw error;
    }
  },
});
