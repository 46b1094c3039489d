// Kafka's FileStreamSource: follows a file like `tail -F`, and emits each line as a record.
import { createReadStream, fstatSync } from "node:fs";
import { stat } from "node:fs/promises";
import { Socket } from "node:net";
import { dirname } from "node:path";
import { addAbortSignal, type Readable } from "node:stream";
import { isatty, ReadStream } from "node:tty";
import { isMainThread } from "node:worker_threads";
import { crc32 } from "node:zlib";
import { type Encoding, encodingOf } from "../../../base/formats/encoding.ts";
import { type Source, type SourceContext, type SourceRecord, source } from "../../connector.ts";
import type { Schema } from "../../data/schema.ts";
import { ConfigError, DataError } from "../../errors.ts";
import { duration, filePath, integer, type OptionsOf, oneOf, text, unset } from "../../options.ts";
import { copyOffset, DeferredOffset } from "../../task/source-offsets.ts";
import { findWriters, nullIfMissing } from "./file-access.ts";
import { charset, formatProblem } from "./format-options.ts";
import { contextBytes, contextOf, type Line, LineDecoder } from "./line-decoder.ts";
import { FolderChanged, headBytes, type LogFile, type LogPosition } from "./log-file.ts";
import { LogFolder, type LogOffset } from "./log-folder.ts";
import { mayHaveChanged, numberings } from "./rotation-order.ts";
import { planRest, planStart, type RotationProblem } from "./rotation-plan.ts";

const table = {
  file: filePath("The file to read. By default, standard input.", null, {
    importance: "HIGH",
  }),
  topic: text("The topic to write to."),
  "file.charset": charset("The encoding of a file without a byte order mark. By default UTF-8."),
  "file.invalid.bytes": oneOf(
    "With fail, invalid bytes make a bad record; replace keeps the line and warns.",
    ["fail", "replace"],
    "fail",
  ),
  "file.rotation.numbering": unset(
    oneOf("How rotated files are numbered. In doubt, auto fails instead of flagging.", numberings, "auto"),
  ),
  "file.missing.lines": unset(
    oneOf("For a rotated file that is gone or unreadable, instead of a flag.", ["fail", "skip"], "fail"),
  ),
  "batch.size": integer("The maximum number of lines in a batch.", 2_000, { min: 1 }),
  "poll.interval.ms": duration("Polling interval in milliseconds.", 500),
};

type Context = SourceContext<OptionsOf<typeof table>, LogOffset>;
type Batches = AsyncGenerator<SourceRecord<LogOffset>[]>;

const valueSchema: Schema = { type: "string" };
const lineBytesMax = 64 * 1024 * 1024;
const numberingOption = "file.rotation.numbering";
const preexistingMax = 32;
/** How far the clock of a file server may be behind. */
const clockSkewMs = 600_000;

function encodingFor(name: string, head: Uint8Array, { options }: Context): Encoding {
  try {
    return encodingOf(head, true, options["file.charset"])!;
  } catch (error) {
    throw new DataError(`${name}: ${formatProblem(error)}`);
  }
}

/** A checksum for every line would take much of the task's time. */
class LineOffset extends DeferredOffset {
  readonly #line: Line;
  readonly #offsetOf: (line: Line) => LogOffset;

  constructor(line: Line, offsetOf: (line: Line) => LogOffset) {
    super();
    this.#line = line;
    this.#offsetOf = offsetOf;
  }

  compute(): LogOffset {
    return this.#offsetOf(this.#line);
  }
}

/** Computes the offset of the last record, where the source resumes. */
function withLastOffset(batch: SourceRecord<LogOffset>[]): SourceRecord<LogOffset>[] {
  const last = batch.at(-1)!;
  return last.offset === undefined ? batch : batch.with(-1, { ...last, offset: copyOffset(last.offset) });
}

/** `offsetOf` is null for standard input, which has no offsets. */
function* batchesOf(
  lines: readonly Line[],
  name: string,
  offsetOf: ((line: Line) => LogOffset) | null,
  { options, warn, reject }: Context,
): Generator<SourceRecord<LogOffset>[]> {
  let batch: SourceRecord<LogOffset>[] = [];
  for (const line of lines) {
    const { text: value, isValid, start } = line;
    const isRejected = !isValid && options["file.invalid.bytes"] === "fail";
    if (batch.length >= options["batch.size"] || (isRejected && batch.length > 0)) {
      yield withLastOffset(batch);
      batch = [];
    }
    if (isRejected) {
      reject(
        `${name}: the line at byte ${start} has bytes that are invalid in its encoding. Set file.charset ` +
          "(for example to windows-1252), or set file.invalid.bytes=replace.",
      );
    } else if (!isValid) warn(`${name} has invalid bytes, which are replaced with U+FFFD.`);
    if (offsetOf !== null) {
      const offset = new LineOffset(line, offsetOf) as unknown as LogOffset;
      batch.push(isRejected ? { offset } : { value, valueSchema, offset });
    } else if (!isRejected) batch.push({ value, valueSchema });
  }
  if (batch.length > 0) yield withLastOffset(batch);
}

function checkLength({ pendingBytes }: LineDecoder, name: string): void {
  if (pendingBytes > lineBytesMax) throw new DataError(`${name} has a line of more than 64 MiB.`);
}

async function* readLines(
  file: LogFile,
  { position, checksum }: LogPosition,
  isComplete: boolean,
  context: Context,
  offsetAt: (position: LogPosition) => LogOffset,
): Batches {
  const start = await file.bytes(0, headBytes);
  const encoding = encodingFor(file.path, start, context);
  const whole = start.length === headBytes ? crc32(start) : null;
  const offsetOf = (line: Line): LogOffset => {
    const { end } = line;
    const at = { position: end, inode: file.inode, checksum: crc32(contextOf(line)) };
    const head = end > start.length ? whole : crc32(start.subarray(0, end));
    return offsetAt(head === null ? at : { ...at, head });
  };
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
    yield* batchesOf(decoder.push(chunk), file.path, offsetOf, context);
    checkLength(decoder, file.path);
  }
  if (isComplete && decoder !== null && !file.isDamaged)
    yield* batchesOf(decoder.push(new Uint8Array(0), true), file.path, offsetOf, context);
}

const startOf = ({ inode }: LogFile): LogPosition => ({ position: 0, inode, checksum: 0 });

/** Kafka counts characters instead of bytes, so its positions can be in the middle of a line. */
async function lineStartBefore(file: LogFile, position: number, context: Context): Promise<LogPosition> {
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

/** The files of an offset stay open between polls, so that their ends can be read if they are deleted. */
interface HeldFiles {
  file: LogFile | null;
  /** Undefined until it has been searched for. */
  previous?: LogFile | null;
}

const heldFiles = new WeakMap<AbortSignal, HeldFiles>();

/** One poll: the rest of the file that the offset is in, any files rotated since, then the current file. */
class Poll {
  readonly #path: string;
  readonly #context: Context;
  readonly #held: HeldFiles;
  readonly #folder: LogFolder;
  #offset: LogOffset;
  /** The last file that this poll has finished reading. */
  #left: LogFile | null = null;

  constructor(path: string, context: Context) {
    const { signal } = context;
    const closeHeld = () =>
      Promise.allSettled(Object.values(heldFiles.get(signal)!).map((file) => file?.close()));
    if (!heldFiles.has(signal)) signal.addEventListener("abort", closeHeld, { once: true });
    this.#path = path;
    this.#context = context;
    this.#offset = context.offset;
    this.#held = heldFiles.get(signal) ?? { file: null };
    const opened = Object.values(this.#held).filter((file) => file !== null);
    this.#folder = new LogFolder(path, (file) => context.checkPath(file), opened);
    heldFiles.set(signal, { file: null });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const kept = this.#context.signal.aborted ? [] : Object.values(this.#held);
    heldFiles.set(this.#context.signal, this.#held);
    await this.#folder.closeExcept(kept);
  }

  async *read(): Batches {
    const { offset, stalled } = this.#context;
    if (!Number.isSafeInteger(offset.position) || offset.position < 0)
      throw new ConfigError('The stored offset should be {"position": N}, where N is a number of bytes.');
    const current = await this.#folder.open(this.#path, false);
    stalled(current === null ? `${this.#path} does not exist` : null);
    const { size = 0, modifiedMs = 0 } = (await current?.status()) ?? {};
    const file = await this.#firstFile(current);
    if (file !== null) {
      const { preexisting: _, ...rest } = offset;
      if (offset.checksum === undefined) this.#offset = { ...rest, ...startOf(file) };
      this.#held.file = file;
      yield* this.#lateLines();
    }
    if (file !== null && file !== current) {
      if (!(yield* this.#afterRotation(file, current))) return;
    } else if (current === null) return yield* this.#noteAbsence();
    else if (file === null) {
      const isInside = offset.checksum === undefined && offset.position <= size;
      if (!isInside) await this.#checkTruncation(current);
      const start = isInside
        ? await lineStartBefore(current, offset.position, this.#context)
        : startOf(current);
      this.#offset = { ...start, modifiedMs, older: (await this.#folder.rotated()).length };
      this.#held.file = current;
      yield [{ offset: this.#offset }];
    }
    this.#offset = { ...this.#offset, modifiedMs };
    yield* this.#lines(current!, false);
  }

  /** Stores which rotated files precede a log that has never existed, so that later ones stand out. */
  async *#noteAbsence(): Batches {
    const { position, checksum, preexisting } = this.#offset;
    if (position > 0 || checksum !== undefined || preexisting !== undefined) return;
    const hasFolder = (await stat(dirname(this.#path)).catch(nullIfMissing)) !== null;
    const listed = hasFolder ? await this.#folder.rotated() : [];
    // Just late enough that none of them counts as changed, even if its time was rounded down.
    const newestMs = listed.at(-1)?.modifiedMs ?? 0;
    const afterNewestMs = newestMs + (newestMs % 1_000 === 0 ? 1_000 : 1);
    // Old files may turn up later, as with a folder that is mounted late, and one may be dated in the future.
    const nowMs = Date.now();
    const modifiedMs = Math.max(nowMs - clockSkewMs, afterNewestMs > nowMs + 1_000 ? 0 : afterNewestMs);
    const ends: string[] = [];
    // The newest ones can still get a later time, by compression or a copy.
    for (const [index, rotated] of listed.entries()) {
      if (index < listed.length - preexistingMax && !mayHaveChanged(rotated, modifiedMs)) continue;
      const end = await (await this.#folder.openRotated(rotated))?.end();
      if (end !== undefined && end.position > 0)
        ends.push(`${end.position}:${end.checksum}:${rotated.inode}`);
    }
    yield [{ offset: { position, modifiedMs, older: listed.length, preexisting: ends.join() } }];
  }

  /** Lines that were appended to the previous file after the writer seemed to have left it. */
  async *#lateLines(): Batches {
    const { previous } = this.#offset;
    if (previous === undefined) return;
    if (this.#held.previous === undefined)
      this.#held.previous = await this.#folder.find(
        previous,
        this.#held.file,
        previous.position > contextBytes,
      );
    const file = this.#held.previous;
    if (file === null) return;
    const { size, isDeleted } = await file.status();
    if (!file.isCompressed && !isDeleted && size <= previous.position) return;
    const isComplete = await isClosed(file);
    const from = this.#offset;
    const offsetAt = (at: LogPosition): LogOffset => ({ ...from, previous: at });
    for await (const batch of readLines(file, previous, isComplete, this.#context, offsetAt)) {
      this.#offset = batch.at(-1)!.offset!;
      yield batch;
    }
    // Closing it releases its disk space.
    if (isDeleted && isComplete) delete this.#held.previous;
  }

  /** Reads the rotated files. Returns true if the current file is next. */
  async *#afterRotation(
    file: LogFile,
    current: LogFile | null,
  ): AsyncGenerator<SourceRecord<LogOffset>[], boolean> {
    const head = (await current?.bytes(0, contextBytes)) ?? Buffer.alloc(0);
    // If the task stops below, it may not find this file again.
    yield* this.#lines(file, file.isCompressed);
    const later = await this.#rotatedAfter(file, current, head.length > 0);
    let last = file;
    for (const next of head.length > 0 ? [...later, current!] : later) {
      yield* this.#lines(last, await isClosed(last));
      // If the log was copied and truncated again meanwhile, the next poll finds that copy.
      if (next === current && !head.equals(await current.bytes(0, head.length))) return false;
      const { modifiedMs, older, previous: _, ...previous } = this.#offset;
      const count = next === current ? (await this.#folder.rotated()).length : (older ?? Number.NaN) + 1;
      const history = {
        ...(modifiedMs === undefined ? {} : { modifiedMs }),
        ...(count >= 0 ? { older: count } : {}),
      };
      this.#offset = { ...startOf(next), ...history, previous };
      this.#left = last;
      last = next;
    }
    if (last !== current && last !== file) yield* this.#lines(last, last.isCompressed);
    return last === current;
  }

  /** Reads from the offset. */
  async *#lines(file: LogFile, isComplete: boolean): Batches {
    const { head: _, ...from } = this.#offset;
    const offsetAt = (at: LogPosition): LogOffset => ({ ...from, ...at });
    for await (const batch of readLines(file, from, isComplete, this.#context, offsetAt)) {
      this.#offset = batch.at(-1)!.offset!;
      if (this.#left !== null) this.#held.previous = this.#left;
      this.#held.file = file;
      yield batch;
    }
    if (file.isDamaged) this.#missing(`${file.path} is damaged. Restore it`);
  }

  /** The files that were rotated after `file` and before `current`, oldest first. */
  async #rotatedAfter(file: LogFile, current: LogFile | null, isStarted: boolean): Promise<LogFile[]> {
    const { options } = this.#context;
    const around = { current, previous: this.#held.previous };
    const found = await this.#folder.successors(file, around, this.#offset, options[numberingOption]);
    const plan = planRest(found, { isStarted, readsMisplaced: options["file.missing.lines"] === null });
    this.#report(plan.problems);
    return plan.files.map((next) => next.file!);
  }

  /** The file that the offset was taken in, or a copy of it. For a log that was absent, its first file. */
  async #firstFile(current: LogFile | null): Promise<LogFile | null> {
    const { offset, options } = this.#context;
    const { position, modifiedMs } = offset;
    if (offset.checksum === undefined && (offset.preexisting === undefined || position > 0)) return null;
    const isInCurrent = (await current?.contains(offset)) === true;
    const isSame = isInCurrent && current!.inode === offset.inode;
    if (isSame && (await current!.status()).modifiedMs === modifiedMs) return current;
    const { file } = this.#held;
    if (!isSame && file !== null && file.inode !== current?.inode && (await file.contains(offset))) {
      // Editors and rsync replace a file with a longer copy.
      const isReplaced = isInCurrent && position > 0 && (await file.status()).isDeleted;
      if (!isReplaced || !(await current!.contains(await file.end()))) return file;
    }
    const listed = await this.#folder.rotated(current);
    const { renamed, matches } = await this.#folder.matching(offset, current);
    const { first, problems } = planStart(renamed, matches, listed, options[numberingOption]);
    this.#report(problems);
    if (first !== undefined) return await this.#folder.openRotated(first);
    return isInCurrent ? current : await this.#folder.find(offset, current, true);
  }

  /** The content of the offset is gone. Nothing is missing if the task had just read all of it. */
  async #checkTruncation(current: LogFile): Promise<void> {
    const { offset, options, warn } = this.#context;
    const { file } = this.#held;
    let isRead =
      file?.inode === current.inode && Date.now() - file.caughtUpMs < options["poll.interval.ms"] + 5_000;
    // A copy can end before the offset, because the log is truncated some time after it is copied.
    for (const rotated of await this.#folder.rotated()) {
      if (rotated.isCertain && rotated.modifiedMs > (offset.modifiedMs ?? 0))
        isRead &&= (await (await this.#folder.openRotated(rotated))?.startsLike(offset)) === true;
    }
    if (isRead) return warn(`${this.#path} was truncated, and is read from its start.`);
    this.#missing(
      `${this.#path} was truncated or replaced, and no rotated file has the lines after byte ` +
        `${offset.position}. Restore or decompress the old content, for example as ${this.#path}.1`,
    );
  }

  /** Throws ConfigError at the first problem that the options do not tolerate. */
  #report(problems: readonly RotationProblem[]): void {
    const reports: Record<RotationProblem["kind"], (path: string) => void> = {
      gapAfter: (path) => this.#missing(`A file that was rotated after ${path} is missing. Restore it`),
      unreadable: (path) => this.#missing(`${path} cannot be read. Make it readable, or decompress it`),
      numberingInDoubt: () => this.#doubtNumbering(),
      misplaced: (path) => this.#misplaced(path),
      mayBeForeign: (path) =>
        this.#context.warn(`${path} may be another log or a backup, so it is not read.`),
    };
    for (const { kind, path } of problems) reports[kind](path);
  }

  #missing(problem: string): void {
    const { options, warn, flags } = this.#context;
    const option = "file.missing.lines";
    if (options[option] === "fail")
      throw new ConfigError(`${problem}. To continue without those lines, set ${option}=skip.`, option);
    const loss = `Lines may have been skipped: ${problem}.`;
    warn(loss);
    if (options[option] === null) flags.raise({ id: "missing-lines:log", problem: loss });
  }

  #doubtNumbering(): void {
    const problem =
      `The order of the rotated files of ${this.#path} is not certain, so lines may be repeated or out of ` +
      `order. Set ${numberingOption} to highest-is-oldest (logrotate) or highest-is-newest (Log4j 2).`;
    if (this.#context.options[numberingOption] === "auto") throw new ConfigError(problem, numberingOption);
    this.#context.flags.raise({ id: "order:numbers", problem, set: [numberingOption, "highest-is-oldest"] });
  }

  #misplaced(path: string): void {
    const { options, flags } = this.#context;
    const problem =
      `${path} may have unread lines, but its name does not say where it belongs. ` +
      "Name the rotated files alike, with numbers or dates that start with the year";
    if (options["file.missing.lines"] !== null) this.#missing(problem);
    else flags.raise({ id: "order:names", problem: `${problem}. Lines may be repeated or out of order.` });
  }
}

/** True if no visible writer can complete the last line of a rotated file. */
async function isClosed(file: LogFile): Promise<boolean> {
  return file.isCompressed || !(await findWriters()(file.procPath));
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
