// The writer of the S3 and HDFS sinks. It buffers records, and stores each round of files in three
// steps: it checks that their names are free, commits where the round ends, and uploads the files whole.
// file-rounds.ts explains why that puts each record into exactly one file.
import { forEachAtOnce } from "../../../base/for-each-at-once.ts";
import type { SinkContext, SinkWriter } from "../../connector.ts";
import { ConfigError, DataError, RetriableError } from "../../errors.ts";
import type { Flag } from "../../flags.ts";
import type { SinkRecord } from "../../record.ts";
import { lostDelete, rewriteAdvice, Tombstones } from "../tombstones.ts";
import type { FileLayout, OnTombstone, OutputFile, Rows, StorageOptions } from "./file-layout.ts";
import { FileRounds, idleNote, type Round } from "./file-rounds.ts";

export interface StoredFile {
  readonly size: number;
  /** The connector that wrote it, if the store records that. */
  readonly writer?: string | undefined;
}

/** Its methods throw RetriableError for a transient failure, and never DataError. */
export interface FileStore extends Disposable {
  /** Goes before a file's name in messages. */
  readonly root: string;
  /** Null if there is no such file. */
  stat(name: string): Promise<StoredFile | null>;
  read(name: string): Promise<Uint8Array>;
  /** The names that start with the file's prefix, or at least those that sort after its name. */
  list(file: OutputFile): Promise<string[]>;
  /** Readers never see a part of the file. Returns false if it exists and may not be replaced. */
  write(file: OutputFile, content: Uint8Array, mayReplace: boolean): Promise<boolean>;
}

/** A file in the store, with the offsets that its name shows. */
interface ListedFile {
  readonly name: string;
  readonly first: number;
  readonly last: number;
}

interface Partition {
  readonly topic: string;
  readonly partition: number;
  rounds: FileRounds<Rows>;
  /** Set while the partition is held back. Its records are dropped, and the next task reads them again. */
  held?: { readonly offset: number; readonly note: string };
  /** The files at later offsets when the task first wrote to a folder, by prefix and extension. */
  readonly ahead: Map<string, ListedFile[]>;
}

const partitionsAtOnce = 4;
const filesAtOnce = 4;
const listingsMax = 1_000;

const keyOf = (topic: string, partition: number): string => `${topic}-${partition}`;
const heldFlag = ({ topic, partition }: Partition): string => `held-partition:${keyOf(topic, partition)}`;

export class StorageWriter implements SinkWriter {
  readonly #context: SinkContext<StorageOptions>;
  readonly #layout: FileLayout;
  readonly #store: FileStore;
  readonly #partitions = new Map<string, Partition>();
  readonly #tombstones = new Tombstones();
  readonly #raise = (flag: Flag): void => this.#context.flags.raise(flag);
  /** True from the start of `write` until it succeeds, so also between a failure and its retry. */
  #isWriting = false;

  constructor(context: SinkContext<StorageOptions>, layout: FileLayout, store: FileStore) {
    this.#context = context;
    this.#layout = layout;
    this.#store = store;
    for (const warning of layout.warnings) context.warn(warning);
  }

  #partitionOf(topic: string, partition: number, note?: string): Partition {
    let found = this.#partitions.get(keyOf(topic, partition));
    if (found === undefined) {
      const rounds = new FileRounds<Rows>(this.#layout.rules, note ?? this.#context.noteOf(topic, partition));
      found = { topic, partition, rounds, ahead: new Map() };
      this.#partitions.set(keyOf(topic, partition), found);
    }
    return found;
  }

  async write(records: readonly SinkRecord[]): Promise<void> {
    const isRetry = this.#isWriting;
    this.#isWriting = true;
    await this.#layout.load();
    await this.#storeEnded();
    const limit = this.#context.options["max.buffered.bytes"];
    const all = (): FileRounds<Rows>[] => [...this.#partitions.values()].map(({ rounds }) => rounds);
    if (all().reduce((sum, { endedBytes }) => sum + endedBytes, 0) > limit) {
      throw new RetriableError("Files that are waiting for an offset commit exceed max.buffered.bytes.");
    }
    const deletes = this.#tombstones.deletesIn(records);
    for (const record of records) {
      const { topic, partition, offset } = record.origin;
      if (this.#partitionOf(topic, partition).held !== undefined) continue;
      if (offset < (this.#partitionOf(topic, partition).rounds.nextOffset ?? 0)) {
        if (isRetry) continue;
        this.#restart(topic, partition);
      }
      const { rounds } = this.#partitionOf(topic, partition);
      const reason = this.#buffer(record, rounds, deletes.has(record));
      if (reason === null) continue;
      await this.#context.reject(record, reason);
      rounds.skip(offset);
    }
    let kept = 0;
    for (const rounds of all().sort((a, b) => a.openBytes - b.openBytes)) {
      kept += rounds.openBytes;
      if (kept > limit) rounds.end();
    }
    await this.#storeEnded();
    this.#isWriting = false;
  }

  /** The consumer has reset its offset, so the buffered records no longer exist under their offsets. */
  #restart(topic: string, partition: number): void {
    this.#context.warn(
      `The offsets of ${keyOf(topic, partition)} went back. Its unfinished files are discarded.`,
    );
    this.release(topic, partition);
    this.#partitionOf(topic, partition, idleNote);
  }

  /** What becomes of a tombstone unless behavior.on.null.values is set. */
  #defaultFor(record: SinkRecord, isDelete: boolean): OnTombstone {
    const { options, skipsBadRecords, warn } = this.#context;
    if (skipsBadRecords) return "fail";
    if (!isDelete || options["behavior.on.null.values"] !== null) return "ignore";
    if (record.key === null) {
      this.#raise(lostDelete(record));
      return "ignore";
    }
    warn(
      `The keys that ${record.origin.topic} deletes are in the folder ${this.#layout.tombstoneFolder}, ` +
        "apart from its rows. To get each delete as a row, in order, set ExtractNewRecordState's " +
        rewriteAdvice,
    );
    return "write";
  }

  /** Returns why the record is a bad one, or null. */
  #buffer(record: SinkRecord, rounds: FileRounds<Rows>, isDelete: boolean): string | null {
    const { topic, offset } = record.origin;
    if (record.topic !== topic) {
      this.#context.warn("A transform renames the topic, but files are named after the original one.");
    }
    const nowMs = Date.now();
    try {
      const byDefault = this.#defaultFor(record, isDelete);
      const entry = this.#layout.entryOf(record, rounds.begin(offset, nowMs), this.#raise, byDefault);
      if (entry === null) rounds.skip(offset);
      else rounds.add(entry, nowMs);
      return null;
    } catch (error) {
      if (!(error instanceof DataError)) throw error;
      return error.message;
    }
  }

  async tick(): Promise<void> {
    for (const { rounds } of this.#partitions.values()) rounds.tick(Date.now());
    await this.#storeEnded();
  }

  /** Returns early if the commit fails, as it can during a rebalance. The next tick tries again. */
  async #storeEnded(): Promise<void> {
    const { commit, noteOf, flags } = this.#context;
    for (;;) {
      const due = [...this.#partitions.values()].filter(({ rounds }) => rounds.pending.length > 0);
      if (due.length === 0) return;
      await this.#forEachPartition(due, (partition) => this.#claim(partition));
      await commit();
      const writable = ({ topic, partition, rounds }: Partition): readonly Round<Rows>[] =>
        rounds.writable(noteOf(topic, partition));
      if (due.every((owner) => writable(owner).length === 0)) return;
      await this.#forEachPartition(due, async (owner) => {
        for (const round of writable(owner)) {
          await this.#forEachFile(owner, round, (file) => this.#upload(round, file));
          owner.rounds.stored();
          flags.clear(heldFlag(owner));
        }
      });
    }
  }

  /** Holds back a partition whose files would destroy or repeat records, and continues with the others. */
  #forEachPartition(due: readonly Partition[], run: (owner: Partition) => Promise<void>): Promise<void> {
    const { options, flags } = this.#context;
    return forEachAtOnce(due, partitionsAtOnce, (owner) =>
      run(owner).catch((error: unknown) => {
        const option = error instanceof ConfigError ? error.option : null;
        const isConflict = option === "behavior.on.existing.files" && options[option] === null;
        if (!isConflict && option !== "topics.dir") throw error;
        owner.held = { offset: owner.rounds.firstUnstored!, note: owner.rounds.note };
        owner.rounds = new FileRounds(this.#layout.rules, idleNote);
        const problem = `${(error as Error).message} The partition is held back until the task restarts.`;
        flags.raise({ id: heldFlag(owner), problem, repair: flags.command("restart") });
      }),
    );
  }

  /** Works on several folders at once, so that the files of each appear in the order of their offsets. */
  async #forEachFile(
    { topic, partition }: Partition,
    round: Round<Rows>,
    run: (file: OutputFile) => Promise<void>,
  ): Promise<void> {
    const folders = [...Map.groupBy(round.files, ({ folder }) => folder).values()];
    await forEachAtOnce(folders, filesAtOnce, async (files) => {
      for (const file of files.flatMap((item) => this.#layout.outputsOf(topic, partition, item)))
        await run(file);
    });
  }

  /** Throws if a new round would replace a file that holds other records, or repeat those of a file. */
  async #claim(owner: Partition): Promise<void> {
    const { rounds } = owner;
    const isChecked = this.#context.options["behavior.on.existing.files"] !== "overwrite";
    for (const round of rounds.pending.filter(({ isClaimed }) => !isClaimed)) {
      let isAnyTaken = false;
      await this.#forEachFile(owner, round, async (file) => {
        const stored = isChecked ? await this.#store.stat(file.name) : null;
        if (isChecked && !rounds.followsUnnotedFiles) await this.#checkOverlap(owner, round, file);
        if (stored === null) return;
        isAnyTaken = true;
        // A recreated topic starts at zero.
        if (rounds.followsUnnotedFiles && round.firstOffset > 0) round.isReplay = true;
        else if (!(await this.#isIdentical(file, stored))) throw this.#conflict(file.name);
      });
      round.isClaimed = true;
      rounds.followsUnnotedFiles &&= isAnyTaken && round.firstOffset > 0;
    }
  }

  /** After a reset, files can begin and end at other offsets, and so repeat records under free names. */
  async #checkOverlap(
    { topic, partition, ahead }: Partition,
    round: Round<Rows>,
    file: OutputFile,
  ): Promise<void> {
    const { prefix, extension, firstOffset, lastOffset } = file;
    let listed = ahead.get(prefix + extension);
    if (listed === undefined) {
      const delimiter = RegExp.escape(this.#context.options["file.delim"]);
      const pattern = new RegExp(`^(\\d+)(?:${delimiter}(\\d+))?${RegExp.escape(extension)}$`);
      // Without a delimiter, a name does not show its offsets.
      listed = (delimiter === "" ? [] : await this.#store.list(file)).flatMap((name) => {
        const [, first, last = first] = pattern.exec(name.slice(prefix.length)) ?? [];
        return Number(last) >= firstOffset ? { name, first: Number(first), last: Number(last) } : [];
      });
      if (ahead.size >= listingsMax) ahead.clear();
      ahead.set(prefix + extension, listed);
    }
    // The files of a round overlap if its schemas alternate.
    const isOwn = (name: string): boolean =>
      round.files.some((it) => this.#layout.outputsOf(topic, partition, it).some((own) => own.name === name));
    const other = listed.find(
      ({ name, first, last }) => first <= lastOffset && last >= firstOffset && !isOwn(name),
    );
    if (other !== undefined) throw this.#conflict(other.name, `with offsets of ${file.name}`);
  }

  /** Another connector may have taken the name since it was claimed. */
  async #upload(round: Round<Rows>, file: OutputFile): Promise<void> {
    const { connector, options, commit } = this.#context;
    const mayReplace =
      options["behavior.on.existing.files"] === "overwrite" ||
      (round.isReplay && ((await this.#store.stat(file.name))?.writer ?? connector) === connector);
    if (await this.#store.write(file, await file.content(), mayReplace)) return;
    const stored = await this.#store.stat(file.name);
    if (stored !== null && (await this.#isIdentical(file, stored))) return;
    // Withdraws the note, or the next task would take the file for its own unfinished work.
    round.isClaimed = false;
    await commit();
    throw this.#conflict(file.name, stored === null ? "and the connector may not read it" : undefined);
  }

  async #isIdentical(file: OutputFile, { size }: StoredFile): Promise<boolean> {
    const content = await file.content();
    return content.length === size && Buffer.compare(content, await this.#store.read(file.name)) === 0;
  }

  #conflict(name: string, how = "with different content"): ConfigError {
    return new ConfigError(
      `${this.#store.root}${name} already exists ${how}. The topic may have been recreated or the offsets ` +
        "reset, or another connector writes there. Move or delete the old files, or change topics.dir. " +
        "behavior.on.existing.files=overwrite replaces only files of the same name, so the other old files " +
        "would duplicate records.",
      "behavior.on.existing.files",
    );
  }

  safe(topic: string, partition: number): number | null {
    const { held, rounds } = this.#partitionOf(topic, partition);
    const { firstUnstored, nextOffset } = rounds;
    // Infinity also covers records that transforms dropped, but not those of an unfinished `write`.
    return held?.offset ?? firstUnstored ?? (this.#isWriting ? nextOffset : Number.POSITIVE_INFINITY);
  }

  note(topic: string, partition: number): string {
    const { held, rounds } = this.#partitionOf(topic, partition);
    return (held ?? rounds).note;
  }

  release(topic: string, partition: number): void {
    this.#partitions.delete(keyOf(topic, partition));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#store[Symbol.dispose]();
  }
}
