// shell: the sync journal of a log directory. It makes small appends to many logs durable with one sync, by
// copying them into one file. The logs' own files are synced later, and much less often. After a crash,
// journal-replay.ts restores what they lack.
//
// It alternates between two files. Blocks go to the current one. The previous one is retired once all of its
// logs have synced their own files. A log that the journal cannot take goes through the sync rounds.
//
// Invariants: one block is written at a time; a file is invalid on stable storage before it is overwritten;
// the older file is always retired first, so a cancellation outlives the entries that it cancels.
import { isDiskFull } from "../../../base/disk-error.ts";
import type { Timer } from "../../../base/ports/clock.ts";
import type { DiskFile } from "../../../base/ports/disk.ts";
import type { Env } from "../../../base/ports/env.ts";
import type { Counter } from "../../../base/ports/metrics.ts";
import type { DiskRoom } from "../directories/directory-health.ts";
import type { DiskBacklog } from "./disk-backlog.ts";
import {
  blockHeaderBytes,
  cancelEntry,
  createdEntry,
  type EntryToWrite,
  entryBytes,
  journalFileNames,
  saltBytes,
  writeBlock,
} from "./journal-format.ts";
import type { LogTail, TailEntry, TailPoint } from "./log-tail.ts";
import { SlowSyncLog, type Syncable, type SyncRounds } from "./sync-rounds.ts";

const MiB = 1024 * 1024;
/** Bounds the disk space of a file, and what a start after a crash has to read. */
const fileBytesMax = 64 * MiB;
/**
 * The journal rotates at this size, which leaves the current file enough room until the other one is retired.
 */
const rotationBytes = fileBytesMax - 8 * MiB;
/** The journal of a quiet directory is retired after this long. */
const rotationMs = 10_000;
/** A block is built and written in one turn of the event loop. */
const blockBytesMax = 2 * MiB;
const retryMs = 200;
/** The files are emptied this often, because they may have copies of records that were deleted since. */
const eraseEveryMs = 600_000;
/** A single log's appends must be this small, and this close together to begin a generation. */
const loneAppends = { bytesMax: 8 * 1024, gapMsMax: 100 };

export interface JournaledLog extends Syncable {
  readonly tail: LogTail;
  /** The journal has everything up to this point on stable storage. */
  journaled(to: TailPoint): void;
}

interface JournalOptions {
  readonly env: Pick<Env, "clock" | "disk" | "codecs" | "log" | "metrics" | "random">;
  readonly path: string;
  readonly rounds: SyncRounds;
  readonly backlog: DiskBacklog<Syncable>;
  readonly room: DiskRoom;
  writeCheckpoints(): Promise<void>;
  onSynced(ms: number): void;
  onFailed(error: unknown): void;
}

/** The use of one file, from its first block until it is retired. */
class Generation {
  readonly number: number;
  /** Where the next block goes. */
  position = 0;
  /** The folder names of the logs that have entries. */
  readonly names = new Set<string>();
  /** The logs whose own files may lack their entries, each with the number of its last block. */
  readonly unsynced = new Map<JournaledLog, number>();
  /** The labels of the logs that a replay would create from the entries here. */
  readonly newLogs = new Set<Uint8Array>();
  hasDeletedLogs = false;
  /** A block has had several entries. */
  isShared = false;
  /** The disk was full. */
  refusesRecords = false;

  constructor(number: number) {
    this.number = number;
  }
}

interface Slot {
  readonly file: DiskFile;
  size: number;
  isNamed: boolean;
  isErasureDue: boolean;
}

/** An entry without batches. */
interface Mark {
  readonly entry: EntryToWrite;
  readonly resolve: (isDurable: boolean) => void;
}

export class SyncJournal {
  readonly #options: JournalOptions;
  readonly #slowSyncs: SlowSyncLog;
  readonly #files: (Slot | undefined)[] = [];
  readonly #bytes: Counter;
  readonly #waiting = new Set<JournaledLog>();
  #marks: Mark[] = [];
  /** The labels of deleted logs that a replay would create again. */
  #deletedNewLogs: Uint8Array[] = [];
  /** False if the directory may have lost a folder since its last sync. */
  #areNamesSynced = false;
  #current = new Generation(0);
  #previous: Generation | null = null;
  #salt: Uint8Array | null = null;
  #buffer = Buffer.alloc(0);
  #blocks = 0;
  #loneAppendMs = Number.NEGATIVE_INFINITY;
  #writing: Promise<void> | null = null;
  #retiring: Promise<void> | null = null;
  #isScheduled = false;
  #timer: Timer | null = null;
  #eraseTimer: Timer | null = null;
  #state: "open" | "stopping" | "ended" = "open";

  constructor(options: JournalOptions) {
    this.#options = options;
    this.#slowSyncs = new SlowSyncLog({ ...options.env, path: options.path });
    this.#bytes = options.env.metrics.counter(
      "ottla_log_journal_bytes_total",
      "Bytes written to sync journals",
    );
  }

  /** Requests a sync that a writer is waiting for. */
  request(log: JournaledLog): void {
    if (this.#state === "open" && log.tail.fitsJournal) {
      this.#waiting.add(log);
      this.#schedule();
    } else this.#options.rounds.request(log);
  }

  /** For how long the current block has waited for the disk. */
  get stalledMs(): number {
    return this.#slowSyncs.stalledMs;
  }

  /** The number of blocks so far. A sync of a log's files covers its entries in all earlier blocks. */
  get blocks(): number {
    return this.#blocks;
  }

  /** The log has synced its own files. `blocks` is from when that sync began. */
  filesSynced(log: JournaledLog, blocks: number): void {
    for (const unsynced of [this.#current.unsynced, this.#previous?.unsynced])
      if (unsynced !== undefined && (unsynced.get(log) ?? 0) <= blocks) unsynced.delete(log);
    this.#retire();
  }

  /**
   * Lets a log that has no folder yet use the journal from its first append on. Returns false if the journal
   * still has entries of an earlier log with its name, because their cancellation would hit the new ones.
   */
  admitNew(log: JournaledLog): boolean {
    if (this.has(log)) return false;
    // A power cut must not bring back the folder of an earlier log once records of this one are durable.
    this.#areNamesSynced = false;
    log.tail.beginAtOrigin();
    return true;
  }

  /** The log was deleted, and has been removed from the checkpoints in memory. */
  forget(log: JournaledLog): void {
    this.#waiting.delete(log);
    if (this.wouldCreate(log)) this.#deletedNewLogs.push(log.tail.label);
    for (const generation of [this.#current, this.#previous])
      if (generation?.unsynced.delete(log) === true) generation.hasDeletedLogs = true;
    this.#retire();
  }

  /** True if a replay would create the folder of this log, in case it is missing. */
  wouldCreate({ tail: { label } }: JournaledLog): boolean {
    return this.#current.newLogs.has(label) || this.#previous?.newLogs.has(label) === true;
  }

  /**
   * The log has synced its own files, which may soon have more than the journal. If they are missing after a
   * crash, they were moved or lost, and a replay must not put a shorter log in their place.
   */
  async noteCreated({ tail: { label } }: JournaledLog): Promise<void> {
    if (!(await this.#mark(createdEntry(label)))) return;
    for (const generation of [this.#current, this.#previous]) generation?.newLogs.delete(label);
  }

  /** True if a replay could find entries with the name of this log. */
  has({ tail }: JournaledLog): boolean {
    return this.#current.names.has(tail.name) || this.#previous?.names.has(tail.name) === true;
  }

  /**
   * Makes sure that no replay brings back what a truncation has removed from this log. Its own files must
   * have been synced since. Resolves with false if the disk is full or has failed.
   */
  cancel({ tail }: JournaledLog): Promise<boolean> {
    return this.#mark(cancelEntry(tail.label));
  }

  async #mark(entry: EntryToWrite): Promise<boolean> {
    if (this.#state === "ended") return false;
    this.#schedule();
    return new Promise((resolve) => this.#marks.push({ entry, resolve }));
  }

  get hasDeletedNewLogs(): boolean {
    return this.#deletedNewLogs.length > 0;
  }

  /**
   * Runs `writeCheckpoints`, and then cancels the new logs that it has forgotten. Until then, or if the disk
   * is full, a crash undoes their deletion.
   */
  async cancelDeletedAfter(writeCheckpoints: () => Promise<void>): Promise<void> {
    const count = this.#deletedNewLogs.length;
    await writeCheckpoints();
    await Promise.all(this.#deletedNewLogs.splice(0, count).map((label) => this.#mark(cancelEntry(label))));
  }

  // ---- Writing ----

  #schedule(): void {
    if (this.#isScheduled || this.#writing !== null) return;
    this.#isScheduled = true;
    this.#options.env.clock.endOfTurn(() => {
      this.#isScheduled = false;
      this.#begin();
    });
  }

  #begin(): void {
    if (this.#state === "ended" || this.#writing !== null) return;
    const tails = this.#takeTails();
    const marks = this.#marks.splice(0);
    if (tails.size === 0 && marks.length === 0) return;
    const ended = (isDurable: boolean): void => {
      this.#writing = null;
      for (const { resolve } of marks) resolve(isDurable);
      if (this.#state === "ended") return;
      for (const [log, { to }] of tails) {
        if (isDurable) log.journaled(to);
        else this.#options.rounds.request(log);
      }
      if (this.#current.position >= rotationBytes && this.#previous === null) this.#syncAllLogs();
      this.#retire();
      if (this.#waiting.size > 0 || this.#marks.length > 0) this.#schedule();
    };
    const entries = [...marks.map(({ entry }) => entry), ...tails.values()];
    this.#writing = this.#write(entries, tails.keys()).then(ended, (error) => {
      this.#failed(error);
      ended(false);
    });
  }

  /** The entries of the next block. The logs that it cannot take are passed on to the sync rounds. */
  #takeTails(): Map<JournaledLog, TailEntry> {
    const tails = new Map<JournaledLog, TailEntry>();
    let bytes = blockHeaderBytes;
    for (const log of this.#waiting) {
      if (bytes >= blockBytesMax) break;
      this.#waiting.delete(log);
      const entry = log.tail.fitsJournal ? log.tail.entry() : null;
      if (entry === null) this.#options.rounds.request(log);
      else if (entry.length > 0) {
        tails.set(log, entry);
        bytes += entryBytes(entry);
      }
    }
    if (this.#paysOff(tails.size, bytes) && this.#accepts(bytes)) return tails;
    for (const log of [...tails.keys(), ...this.#waiting]) this.#options.rounds.request(log);
    this.#waiting.clear();
    return new Map();
  }

  /**
   * A single log saves no sync here, but overwriting a file syncs faster than growing one. That outweighs the
   * cost of retiring a generation only if the log is busy.
   */
  #paysOff(logs: number, bytes: number): boolean {
    const { isShared, position } = this.#current;
    if (logs !== 1 || isShared) return logs > 0;
    if (bytes > loneAppends.bytesMax) return false;
    if (position > 0) return true;
    const previousMs = this.#loneAppendMs;
    this.#loneAppendMs = this.#options.env.clock.monotonicMs();
    return this.#loneAppendMs - previousMs <= loneAppends.gapMsMax;
  }

  /** The journal writes everything twice, so it avoids a disk that is slow or nearly full. */
  #accepts(bytes: number): boolean {
    const { backlog, room } = this.#options;
    const { number, position, refusesRecords } = this.#current;
    if (this.#state !== "open" || refusesRecords || position + bytes > fileBytesMax) return false;
    // The room is required even if the file does not grow, because a replay on a full disk has to wait.
    const growth = Math.max(0, position + bytes - (this.#files[number % 2]?.size ?? 0));
    return !backlog.isSlow && !backlog.isClosed && room.has(growth + fileBytesMax, false);
  }

  /** Resolves with false if the disk is full. The next block then overwrites whatever was written. */
  async #write(entries: readonly EntryToWrite[], logs: Iterable<JournaledLog>): Promise<boolean> {
    const { env, backlog, room, onSynced } = this.#options;
    const generation = this.#current;
    const { position } = generation;
    const block = this.#build(entries);
    this.#blocks++;
    generation.isShared ||= entries.length > 1;
    for (const log of logs) {
      generation.names.add(log.tail.name);
      generation.unsynced.set(log, this.#blocks);
    }
    const newLogs = entries.filter(({ from, length }) => from.position === 0 && length > 0);
    for (const { label } of newLogs) generation.newLogs.add(label);
    this.#timer ??= env.clock.after(rotationMs, () => this.#onTimer());
    const beganMs = env.clock.monotonicMs();
    this.#slowSyncs.began(entries.length);
    try {
      const slot = this.#slotOf(generation);
      if (backlog.isSlow || slot.file.writeWouldBlock === true)
        await slot.file.writeInBackground([block], position);
      else {
        slot.file.writeAt([block], position);
        backlog.tookMs(env.clock.monotonicMs() - beganMs);
      }
      room.took(Math.max(0, position + block.length - slot.size));
      slot.size = Math.max(slot.size, position + block.length);
      await (slot.file.syncData?.() ?? slot.file.sync());
      if (!slot.isNamed || (newLogs.length > 0 && !this.#areNamesSynced)) await this.#syncNames();
      slot.isNamed = true;
      generation.position += block.length;
      this.#bytes.add(block.length);
      onSynced(env.clock.monotonicMs() - beganMs);
      return true;
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      room.wasFull();
      generation.refusesRecords = true;
      return false;
    } finally {
      this.#slowSyncs.ended(env.clock.monotonicMs() - beganMs);
    }
  }

  async #syncNames(): Promise<void> {
    this.#areNamesSynced = true;
    try {
      await this.#options.env.disk.syncDirectory(this.#options.path);
    } catch (error) {
      this.#areNamesSynced = false;
      throw error;
    }
  }

  #build(entries: readonly EntryToWrite[]): Buffer {
    const { codecs, random } = this.#options.env;
    const bytes = entries.reduce((sum, entry) => sum + entryBytes(entry), blockHeaderBytes);
    if (bytes > this.#buffer.length) this.#buffer = Buffer.allocUnsafeSlow(Math.ceil(1.5 * bytes));
    const block = this.#buffer.subarray(0, bytes);
    this.#salt ??= random.bytes(saltBytes);
    writeBlock(block, entries, { generation: this.#current.number, salt: this.#salt, codecs });
    return block;
  }

  #slotOf({ number }: Generation): Slot {
    const { env, path } = this.#options;
    const index = number % 2;
    this.#files[index] ??= {
      file: env.disk.open(`${path}/${journalFileNames[index]}`, { create: true }),
      size: 0,
      isNamed: false,
      isErasureDue: false,
    };
    return this.#files[index];
  }

  // ---- Rotation ----

  #onTimer(): void {
    this.#timer = null;
    this.#syncAllLogs();
    if (this.#state === "open" && this.#isCurrentUsed)
      this.#timer = this.#options.env.clock.after(rotationMs, () => this.#onTimer());
  }

  get #isCurrentUsed(): boolean {
    const { position, names, refusesRecords } = this.#current;
    return position > 0 || names.size > 0 || refusesRecords;
  }

  /**
   * This goes through the backlog, so that the backlog does not request the same syncs again a moment later.
   */
  #syncAllLogs(): void {
    if (this.#current.unsynced.size > 0) this.#options.backlog.requestSyncOfAll();
    this.rotate();
  }

  /** Switches to the other file, if that is free. Called whenever all logs are about to be synced. */
  rotate(): void {
    if (this.#state !== "open" || this.#previous !== null || !this.#isCurrentUsed) return;
    this.#timer?.cancel();
    this.#timer = null;
    this.#previous = this.#current;
    this.#current = new Generation(this.#previous.number + 1);
    for (const log of this.#previous.unsynced.keys()) this.#options.rounds.requestInBackground(log);
    this.#retire();
  }

  #retire(): void {
    const generation = this.#previous;
    if (generation === null || generation.unsynced.size > 0) return;
    if (this.#state !== "open" || this.#retiring !== null) return;
    this.#retiring = this.#invalidate(generation).then(
      () => {
        this.#retiring = null;
        this.#previous = null;
        this.#eraseRetired();
      },
      (error) => {
        this.#retiring = null;
        if (isDiskFull(error)) this.#options.env.clock.after(retryMs, () => this.#retire());
        else this.#failed(error);
      },
    );
  }

  async #invalidate(generation: Generation): Promise<void> {
    // The last block of this generation may still be on its way.
    await this.#writing;
    // Until then, a deleted log that a power cut brings back would be shorter than its recovery point.
    if (generation.hasDeletedLogs) await this.#options.writeCheckpoints();
    const slot = this.#files[generation.number % 2];
    if (slot === undefined || this.#state === "ended") return;
    await slot.file.writeInBackground([new Uint8Array(blockHeaderBytes)], 0);
    await slot.file.sync();
  }

  /** Needs no sync: the files are already invalid on stable storage, and a start removes them. */
  #eraseRetired(): void {
    if (this.#state !== "open") return;
    const { env, backlog } = this.#options;
    for (const [index, slot] of this.#files.entries()) {
      const isCurrent = index === this.#current.number % 2;
      const isInUse = isCurrent ? this.#isCurrentUsed || this.#writing !== null : this.#previous !== null;
      if (slot?.isErasureDue !== true || isInUse || backlog.isSlow) continue;
      try {
        slot.file.truncate(0);
        slot.size = 0;
        slot.isErasureDue = false;
      } catch (error) {
        if (!isDiskFull(error)) return void this.#failed(error);
      }
    }
    if (!this.#files.some((slot) => slot !== undefined && slot.size > 0)) return;
    this.#eraseTimer ??= env.clock.after(eraseEveryMs, () => {
      this.#eraseTimer = null;
      for (const slot of this.#files) if (slot !== undefined) slot.isErasureDue = true;
      this.#eraseRetired();
    });
  }

  // ---- Closing ----

  /** From now on, logs sync their own files. Marks are still written. */
  stop(): void {
    if (this.#state === "open") this.#state = "stopping";
    this.#timer?.cancel();
    for (const log of this.#waiting) this.#options.rounds.request(log);
    this.#waiting.clear();
  }

  /** Resolves when nothing is being written. Call `stop` first. */
  async idle(): Promise<void> {
    while (this.#writing !== null || this.#retiring !== null) await (this.#writing ?? this.#retiring);
  }

  #failed(error: unknown): void {
    this.end();
    // In a separate turn: if this handler threw, the rejection might be unhandled and end the process.
    this.#options.env.clock.endOfTurn(() => this.#options.onFailed(error));
  }

  /** The directory has failed or is being closed. The files stay as they are. */
  end(): void {
    this.#state = "ended";
    this.#eraseTimer?.cancel();
    this.#timer?.cancel();
    this.#waiting.clear();
    for (const { resolve } of this.#marks.splice(0)) resolve(false);
  }

  closeFiles(): void {
    this.end();
    for (const slot of this.#files.splice(0)) slot?.file.close();
  }
}
