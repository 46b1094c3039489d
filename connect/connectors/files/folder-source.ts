// Reads the CSV, JSON and text files that appear in a folder. Each poll lists the folder and reads what is
// new. A file is moved or deleted only when a stored offset says that this version of it has been read.
import { realpath, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import {
  type Problems,
  type Source,
  type SourceContext,
  type SourceRecord,
  source,
} from "../../connector.ts";
import { ConfigError, DataError } from "../../errors.ts";
import { javaPattern } from "../../transforms/java-pattern.ts";
import { findWriters, systemCode } from "./file-access.ts";
import {
  type FoundFile,
  failedFolder,
  finishedFolder,
  isUnchanged,
  listFiles,
  moveInto,
} from "./folder-files.ts";
import { type FolderOptions, folderOptions } from "./folder-options.ts";
import { type FileProgress, type FolderOffset, FolderProgress, trackedFilesMax } from "./folder-progress.ts";
import { problemIn, RecordBuilder, type Row, readRows, recordProblems, wasCutOff } from "./folder-records.ts";
import { checkHeader, continuedUpload, lastLineOf, removeAndWatch, stillWatched } from "./folder-uploads.ts";

type Context = SourceContext<FolderOptions, FolderOffset>;
type Batches = AsyncGenerator<SourceRecord<FolderOffset>[]>;

/** How long a poll waits for its offset to be stored. After that, the next poll cleans up. */
const storeWaitMs = 2_000;
/** The defaults of `file.minimum.age.ms`. */
const ageMs = { ended: 1_000, open: 10_000 };

const heldPrefix = "held-file:";
const heldFlagsMax = 20;
/** An error about one of these is a stop that the user has asked for. */
const stoppingOptions: readonly unknown[] = ["errors.stop.on.flag", "parser.timestamp.repeated.hour"];
/** Why each task holds files back, by name and version, so that it does not parse them at every poll. */
const heldFiles = new WeakMap<AbortSignal, Map<string, string>>();

function dayOf(ms: number): string {
  const date = new Date(ms);
  return new Date(ms - date.getTimezoneOffset() * 60_000).toISOString().slice(0, 10);
}

class Poll {
  readonly #context: Context;
  readonly #progress: FolderProgress;
  readonly #isPreview: boolean;
  /** Files to move or delete. */
  readonly #leaving = new Set<FoundFile>();
  /** The reasons for the task's status. */
  readonly #problems: string[] = [];
  /** Uploads in progress, for the task's status. */
  readonly #uploads: string[] = [];
  readonly #held = new Map<string, string>();
  /** True if the task has refused to skip a bad record. */
  #hasBadRecord = false;
  #writers: ReturnType<typeof findWriters> | null = null;
  /** An offset that was stored and has not been acted on. */
  #stored: FolderOffset | null = null;

  constructor(context: Context, isPreview: boolean) {
    this.#context = context;
    this.#progress = new FolderProgress(context.offset);
    this.#isPreview = isPreview;
    context.onStored((offset) => {
      this.#stored = offset;
    });
  }

  async *read(): Batches {
    const { options, signal, stalled, warn, flags } = this.#context;
    const { files, problems, isComplete } = await listFiles(this.#context);
    this.#problems.push(...problems);
    const hasShrunk = isComplete && this.#progress.keepOnly(files.map(({ name }) => name));
    const unversioned = new Set(this.#context.offset.done);
    for (const { name, version } of files)
      if (unversioned.has(name))
        this.#progress.set(name, { state: "done", version, records: 0, checksum: 0 });
    if (hasShrunk || unversioned.size > 0) yield this.#offset();
    let failure: DataError | null = null;
    try {
      let minimumAgeMs = options["file.minimum.age.ms"] ?? ageMs.ended;
      for (const file of files) {
        if (file.ageMs < minimumAgeMs) continue;
        // Later files wait for this one, except those that were complete before its last write. Otherwise a
        // steady supply of uploads would block them forever.
        if ((yield* this.#take(file)) === "wait") minimumAgeMs = file.ageMs + ageMs.ended;
        yield* this.#cleanUp();
      }
    } catch (error) {
      if (!(error instanceof DataError)) throw error;
      failure = error;
    }
    heldFiles.set(signal, this.#held);
    for (const id of isComplete ? flags.ids : []) {
      if (id.startsWith(heldPrefix) && !files.some(({ name }) => id === heldPrefix + name)) flags.clear(id);
    }
    const watched = this.#progress.removed;
    this.#progress.removed = await stillWatched(watched, this.#context);
    // The offset that this poll started with may not have been stored yet.
    if (this.#leaving.size > 0 || this.#progress.removed.length < watched.length) yield this.#offset();
    for (let ms = 0; this.#leaving.size > 0 && ms < storeWaitMs && !signal.aborted; ms += 20) {
      if (this.#stored === null) await sleep(20);
      yield* this.#cleanUp();
    }
    for (const problem of this.#problems) warn(problem);
    const reasons = [...this.#problems, ...this.#uploads];
    const [first = null, ...others] = reasons;
    stalled(others.length === 0 ? first : `${first} (and ${others.length} more)`);
    if (failure !== null) throw failure;
    const pauseMs = options["empty.poll.wait.ms"] - options["poll.interval.ms"];
    if (files.length === 0 && pauseMs > 0 && !this.#isPreview)
      await sleep(pauseMs, null, { signal }).catch(() => {});
  }

  #offset(): SourceRecord<FolderOffset>[] {
    return [{ offset: this.#progress.offset() }];
  }

  /** "wait" keeps later files from overtaking this one. */
  async *#take(file: FoundFile): AsyncGenerator<SourceRecord<FolderOffset>[], "wait" | undefined> {
    const { options, checkPath, warn, signal, flags } = this.#context;
    const { name, path, version } = file;
    const held = heldFiles.get(signal)?.get(name + version);
    if (held !== undefined) return this.#hold(file, held);
    const known = this.#progress.get(name);
    if (known === null && this.#progress.size >= trackedFilesMax) {
      const problem = `the folder has ${trackedFilesMax} files that have been read; remove some to continue`;
      if (!this.#problems.includes(problem)) this.#problems.push(problem);
      return;
    }
    const isKept = options["cleanup.policy"] === "NONE";
    if (known?.version === version && isKept && known.state !== "failed") return;
    this.#writers ??= findWriters();
    const isOpen = await this.#writers(path);
    if (isOpen && !isKept) this.#uploads.push(`${path} is still open for writing`);
    if (known?.version !== version) {
      let state: FileProgress["state"] = "done";
      let mark: string | null = null;
      try {
        checkPath(path);
        const lastLine = await lastLineOf(file, options);
        if (isOpen && lastLine !== "ended") return;
        const isYoung = file.ageMs < (options["file.minimum.age.ms"] ?? ageMs.open);
        if (lastLine === "open" && isYoung && !this.#isPreview) return file.size > 0 ? "wait" : undefined;
        mark = file.identity + (lastLine === "open" ? "~" : "");
        if (lastLine !== "unknown") await checkHeader(file, this.#context, this.#progress.removed);
        // After a crash, the offset can still list a file that has been removed.
        const isNew = !isKept && known?.mark && known.mark.replace("~", "") !== file.identity;
        yield* this.#records(file, isNew ? null : known);
      } catch (error) {
        if (error instanceof ConfigError && mark !== null) {
          if (options["halt.on.error"] || stoppingOptions.includes(error.option)) throw error;
          return this.#hold(file, error.message);
        }
        // A file that is still being written looks invalid.
        if ((isOpen && mark !== null) || !(await isUnchanged(file))) return;
        if (systemCode(error) !== null || mark === null) {
          this.#problems.push(`${path} cannot be read: ${(error as Error).message}`);
          return;
        }
        const problem = problemIn(path, error).replace(/\.$/, "");
        if (options["halt.on.error"] ?? this.#hasBadRecord)
          throw new DataError(`${problem}. Correct the file, or set halt.on.error=false to set it aside.`);
        if (options["halt.on.error"] === null)
          return this.#hold(file, `${problem}. Correct or remove the file.`);
        warn(`${problem}. The file belongs in ${failedFolder(options)}.`);
        state = "failed";
      }
      if (!(await isUnchanged(file))) return;
      const { records = 0, checksum } = this.#progress.get(name) ?? {};
      this.#progress.set(name, { state, version, records, checksum: checksum ?? 0, mark });
      flags.clear(heldPrefix + name);
      yield this.#offset();
    }
    const leaves = !isOpen && (!isKept || this.#progress.get(name)?.state === "failed");
    if (leaves && !this.#isPreview) this.#leaving.add(file);
  }

  /** The file stays where it is, and continues after its last record once it changes. */
  #hold({ name, version }: FoundFile, problem: string): undefined {
    this.#held.set(name + version, problem);
    this.#problems.push(problem);
    if (this.#held.size <= heldFlagsMax) this.#context.flags.raise({ id: heldPrefix + name, problem });
  }

  /** Ends early if the file changes, because its last row may then be incomplete. */
  async *#records(file: FoundFile, known: FileProgress | null): Batches {
    const { options, reject } = this.#context;
    const skipped = known !== null && (await this.#startsWith(file, known)) ? known.records : 0;
    if (skipped === 0 && (await isUnchanged(file))) this.#progress.delete(file.name);
    const others = this.#progress.offset();
    const builder = new RecordBuilder(file, this.#context);
    for await (const rows of readRows(file.path, options)) {
      if (!(await isUnchanged(file))) return;
      let batch: SourceRecord<FolderOffset>[] = [];
      let last: Row | null = null;
      try {
        for (const row of rows) {
          const { records, checksum } = row;
          if (records <= skipped) {
            last = row;
            continue;
          }
          const offset = { ...others, file: file.name, records, checksum };
          try {
            batch.push({ ...builder.record(row), offset });
          } catch (error) {
            if (batch.length > 0) yield batch;
            if (error instanceof ConfigError) throw error;
            batch = [{ offset }];
            this.#hasBadRecord = true;
            reject(problemIn(file.path, error));
            this.#hasBadRecord = false;
          }
          last = row;
          if (batch.length < options["batch.size"]) continue;
          yield batch;
          batch = [];
        }
      } finally {
        if (last !== null && last.records >= skipped) {
          const { records, checksum } = last;
          this.#progress.set(file.name, { state: "open", version: "", records, checksum });
        }
      }
      if (batch.length > 0) yield batch;
    }
  }

  /** True if the file starts with the records that were read under its name. */
  async #startsWith(file: FoundFile, { records, checksum, mark }: FileProgress): Promise<boolean> {
    if (records === 0) return false;
    try {
      for await (const rows of readRows(file.path, this.#context.options)) {
        const last = rows.find((row) => row.records === records);
        if (last === undefined) continue;
        if (checksum === null || last.checksum === checksum) return true;
        if (mark !== `${file.identity}~` || !wasCutOff(last, checksum)) return false;
        const problem = `has grown in line ${last.input.line}, which has been read`;
        throw new ConfigError(
          continuedUpload(file.path, problem, "Rename the file to read it from its start"),
        );
      }
    } catch (error) {
      if (systemCode(error) !== null || error instanceof ConfigError) throw error;
    }
    return false;
  }

  async *#cleanUp(): Batches {
    if (this.#stored === null) return;
    const stored = new FolderProgress(this.#stored);
    this.#stored = null;
    for (const file of this.#leaving) {
      if (!this.#progress.agreesWith(stored, file.name)) continue;
      this.#leaving.delete(file);
      try {
        if (!(await isUnchanged(file))) continue;
        // An altered offset can list a file as read that was never opened, and so never checked.
        this.#context.checkPath(file.path);
        const remove = (): Promise<string | null> => this.#remove(file);
        this.#progress.removed = await removeAndWatch(file, this.#context, this.#progress.removed, remove);
      } catch (error) {
        this.#problems.push(`${file.path} has been read but cannot be removed: ${(error as Error).message}`);
        continue;
      }
      // The next file may have the same name and the same rows.
      this.#progress.delete(file.name);
      yield this.#offset();
    }
  }

  /** Returns the path to watch. A failed file has none, because the user may correct it there. */
  async #remove(file: FoundFile): Promise<string | null> {
    const { options, checkPath, flags, warn } = this.#context;
    const policy = options["cleanup.policy"];
    // A flag means that rows may have been misread, and the file may be their last copy.
    const isSpared = policy === "DELETE" && flags.ids.values().some((id) => !id.startsWith(heldPrefix));
    if (isSpared) warn(`While a flag is raised, files are moved to ${failedFolder(options)}, not deleted.`);
    const hasFailed = isSpared || this.#progress.get(file.name)?.state === "failed";
    if (policy === "DELETE" && !hasFailed) return await rm(file.path, { force: true }).then(() => null);
    const finished = join(finishedFolder(options), policy === "MOVEBYDATE" ? dayOf(file.modifiedMs) : "");
    const folder = hasFailed ? failedFolder(options) : finished;
    checkPath(folder);
    const path = await moveInto(folder, file);
    return hasFailed ? null : path;
  }
}

async function folderProblems(options: FolderOptions): Promise<Problems> {
  const input = options["input.path"];
  if ((await stat(input).catch(() => null))?.isDirectory() !== true)
    return { "input.path": `There is no folder ${input}.` };
  try {
    javaPattern(options["input.file.pattern"], "input.file.pattern");
  } catch (error) {
    return { "input.file.pattern": (error as Error).message };
  }
  // A file that is moved into the input folder would be read again and again.
  const real = await realpath(input);
  const isInput = async (path: string): Promise<boolean> => (await realpath(path).catch(() => null)) === real;
  if (options["cleanup.policy"].startsWith("MOVE") && (await isInput(finishedFolder(options))))
    return { "finished.path": "finished.path should differ from input.path; or set cleanup.policy=NONE." };
  if (options["halt.on.error"] === false && (await isInput(failedFolder(options))))
    return { "error.path": "error.path should differ from input.path." };
  return {};
}

export const folderSource: Source = source({
  name: "folder-source",
  help: "Reads the CSV, JSON and text files that appear in a folder.",
  options: folderOptions,
  start: {} as FolderOffset,
  partitions: ({ options }) => [{ folder: options["input.path"] }],
  check: async ({ options }) => ({ ...recordProblems(options), ...(await folderProblems(options)) }),
  read: (context) => new Poll(context, false).read(),
  sample: (context) => new Poll(context, true).read(),
});
