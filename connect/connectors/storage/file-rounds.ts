// Groups the records of one partition into files, and decides where they end.
//
// All open files of a partition end at the same offset, the cut, and together they are a round. A cut may
// depend on the clock or on memory, so it is committed as a note, beside the offset of the round's first
// record, before any file of the round is written. The task that resumes after a crash cuts at the noted
// offset, and so writes the same records to the same names.
import type { Schema } from "../../data/schema.ts";

export interface RoundRules {
  /** The number of records that ends a round. */
  readonly flushSize: number;
  /** A record that is this much later than the round's first starts a new round. Negative turns it off. */
  readonly rotateMs: number;
  /** Whether the schedule ends a round that started at `startedMs`. */
  readonly isDue: (startedMs: number, nowMs: number) => boolean;
  /**
   * Set if folders are based on wall-clock time. A round then covers one folder, and its note includes the
   * time.
   */
  readonly clockFolder: ((timeMs: number) => string) | null;
  /** Whether a record can join the file of its schema, although records of another schema came between. */
  readonly mergesSchemas: boolean;
}

/** A record in the form in which it waits for its file. */
export interface Entry<Row> {
  readonly offset: number;
  readonly timeMs: number | null;
  readonly folder: string;
  /** Rows of different layouts, such as Parquet schemas, cannot share a file. */
  readonly layout: string;
  readonly bytes: number;
  readonly row: Row;
  readonly schema: Schema | null;
  /** Null if the record keeps its schema, and "supersedes" if later records are to get that schema too. */
  readonly projectedTo: (schema: Schema) => Entry<Row> | "supersedes" | null;
}

export interface BufferedFile<Row> {
  readonly folder: string;
  readonly layout: string;
  readonly firstOffset: number;
  lastOffset: number;
  readonly rows: Row[];
}

interface Cut {
  /** The offset after the round. */
  readonly offset: number;
  /** The wall-clock time that names the round's folder. */
  readonly clockMs: number | null;
  /** Whether a record was projected, or joined an earlier file. Without this mark, a replay does neither. */
  readonly isMerged: boolean;
}

export interface Round<Row> {
  readonly files: readonly BufferedFile<Row>[];
  readonly firstOffset: number;
  readonly bytes: number;
  readonly cut: Cut;
  /** Whether its file names are known to be free, or to belong to an earlier attempt at this round. */
  isClaimed: boolean;
  /** Whether an earlier task has claimed them, and so may have written some. */
  isReplay: boolean;
}

interface OpenRound<Row> {
  readonly files: BufferedFile<Row>[];
  readonly filesOf: Map<string, BufferedFile<Row>[]>;
  /** The schema to which records are projected. */
  schema: Schema | null;
  isMerged: boolean;
  readonly firstOffset: number;
  firstTimeMs: number | null;
  readonly startedMs: number;
  count: number;
  bytes: number;
}

/** Keeps a note well within Kafka's default offset.metadata.max.bytes of 4096. */
const cutsPerNote = 50;

/** `cuts=200m,300@1768638600000 from=100`, or `cuts=` between rounds. The short form is `cut=200`. */
const notePattern = /^cuts?=([\d@,m]*)(?: from=(\d+))?$/;

export const idleNote = "cuts=";

const cutText = ({ offset, clockMs, isMerged }: Cut): string =>
  `${offset}${clockMs === null ? "" : `@${clockMs}`}${isMerged ? "m" : ""}`;

function readNote(note: string): { readonly cuts: Cut[]; readonly from: number } {
  const [, list = "", from = 0] = notePattern.exec(note) ?? [];
  const cuts = (list === "" ? [] : list.split(",")).map((text) => {
    const [offset, clockMs = null] = text.split("@").map((part) => Number.parseInt(part, 10));
    return { offset: offset!, clockMs, isMerged: text.endsWith("m") };
  });
  return { cuts, from: Number(from) };
}

export class FileRounds<Row> {
  /** True after a note of the short form, whose writer may have left files beyond its one cut. */
  followsUnnotedFiles: boolean;
  readonly #rules: RoundRules;
  /** Cuts of the committed note that the records have not reached yet. They override all rules. */
  #replayed: Cut[];
  readonly #replayedFrom: number;
  #open: OpenRound<Row> | null = null;
  readonly #ended: Round<Row>[] = [];
  #nextOffset: number | null = null;

  /** `note` is what was committed with the offset at which the partition continues. */
  constructor(rules: RoundRules, note: string) {
    const { cuts, from } = readNote(note);
    this.#rules = rules;
    this.#replayed = cuts;
    this.#replayedFrom = from;
    this.followsUnnotedFiles = note.startsWith("cut=");
  }

  /** The offset after the last record, or null before the first. */
  get nextOffset(): number | null {
    return this.#nextOffset;
  }

  /** The offset of the first record that is not stored, or null if all are. */
  get firstUnstored(): number | null {
    return (this.#ended[0] ?? this.#open)?.firstOffset ?? null;
  }

  /** The memory that `end` would release. */
  get openBytes(): number {
    return this.#replayed.length > 0 ? 0 : (this.#open?.bytes ?? 0);
  }

  get endedBytes(): number {
    return this.#ended.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** The rounds to write next, in order. */
  get pending(): readonly Round<Row>[] {
    return this.#ended.slice(0, cutsPerNote);
  }

  get note(): string {
    const { pending } = this;
    const unclaimed = pending.findIndex(({ isClaimed }) => !isClaimed);
    const claimed = unclaimed < 0 ? pending : pending.slice(0, unclaimed);
    const cuts = [...claimed.map(({ cut }) => cut), ...this.#replayed];
    if (cuts.length === 0) return this.followsUnnotedFiles ? "cut=" : idleNote;
    return `cuts=${cuts.map(cutText).join(",")} from=${this.firstUnstored ?? this.#replayedFrom}`;
  }

  /** The rounds that may be written, because the committed note has their cuts. */
  writable(committedNote: string): readonly Round<Row>[] {
    const noted = new Set(readNote(committedNote).cuts.map(cutText));
    const { pending } = this;
    const end = pending.findIndex(({ cut, isClaimed }) => !isClaimed || !noted.has(cutText(cut)));
    return end < 0 ? pending : pending.slice(0, end);
  }

  /** All files of the oldest ended round are stored. */
  stored(): void {
    this.#ended.shift();
  }

  /** Call this first for each record. Returns the wall-clock time that applies to it. */
  begin(offset: number, nowMs: number): number {
    // The note is about other records if the consumer had to reset its offset.
    if (this.#nextOffset === null && offset < this.#replayedFrom) this.#replayed = [];
    this.#reach(offset);
    return this.#replayed[0]?.clockMs ?? nowMs;
  }

  /** The record at this offset goes into no file. */
  skip(offset: number): void {
    this.#nextOffset = offset + 1;
    this.#reach(offset + 1);
  }

  add(entry: Entry<Row>, nowMs: number): void {
    const { offset } = entry;
    if (this.#startsRound(entry, nowMs)) this.end();
    this.#open ??= {
      files: [],
      filesOf: new Map(),
      schema: null,
      isMerged: false,
      firstOffset: offset,
      firstTimeMs: entry.timeMs,
      startedMs: nowMs,
      count: 0,
      bytes: 0,
    };
    const open = this.#open;
    this.#place(entry, open);
    open.firstTimeMs ??= entry.timeMs;
    open.count++;
    open.bytes += entry.bytes;
    this.skip(offset);
    if (open.count >= this.#rules.flushSize) this.end();
  }

  #place(entry: Entry<Row>, open: OpenRound<Row>): void {
    const merges = this.#replayed[0]?.isMerged ?? this.#rules.mergesSchemas;
    const projected = merges && open.schema !== null ? entry.projectedTo(open.schema) : "supersedes";
    if (projected === "supersedes") open.schema = entry.schema;
    const { offset, folder, layout, row } = projected === "supersedes" ? entry : (projected ?? entry);
    const files = open.filesOf.get(folder) ?? [];
    let file = merges ? files.findLast((it) => it.layout === layout) : files.at(-1);
    open.isMerged ||= row !== entry.row || (file !== undefined && file !== files.at(-1));
    if (file?.layout !== layout) {
      file = { folder, layout, firstOffset: offset, lastOffset: offset, rows: [] };
      open.files.push(file);
      open.filesOf.set(folder, files);
      files.push(file);
    }
    file.rows.push(row);
    file.lastOffset = offset;
  }

  #startsRound({ timeMs }: Entry<Row>, nowMs: number): boolean {
    if (this.#open === null) return false;
    const { rotateMs, clockFolder } = this.#rules;
    const { firstTimeMs, startedMs } = this.#open;
    if (clockFolder !== null && clockFolder(startedMs) !== clockFolder(nowMs)) return true;
    return rotateMs >= 0 && timeMs !== null && firstTimeMs !== null && timeMs - firstTimeMs >= rotateMs;
  }

  tick(nowMs: number): void {
    if (this.#open !== null && this.#rules.isDue(this.#open.startedMs, nowMs)) this.end();
  }

  /** Ends the open round, unless it is a replay that has to reach its noted cut. */
  end(): void {
    if (this.#open === null || this.#replayed.length > 0) return;
    const clockMs = this.#rules.clockFolder === null ? null : this.#open.startedMs;
    this.#close({ offset: this.#nextOffset!, clockMs, isMerged: this.#open.isMerged }, false);
  }

  #reach(offset: number): void {
    while (this.#replayed[0] !== undefined && this.#replayed[0].offset <= offset) {
      this.#close(this.#replayed.shift()!, true);
    }
  }

  #close(cut: Cut, isReplay: boolean): void {
    if (this.#open === null) return;
    const { files, firstOffset, bytes } = this.#open;
    this.#ended.push({ files, firstOffset, bytes, cut, isClaimed: isReplay, isReplay });
    this.#open = null;
  }
}
