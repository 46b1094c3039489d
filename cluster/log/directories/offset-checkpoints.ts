// shell: the offsets that a log directory keeps of its logs: recovery points, log start offsets, high
// watermarks and how far each log is compacted. There is one checkpoint file for each kind, replaced as a
// whole.
//
// The files have Kafka's text format with a checksum behind it. A file whose checksum is wrong is not used.
//
//   version, count, one entry a line, then "crc32c" and the checksum of the lines before it in hex
//
// Version 0 has "topic partition offset" (Kafka's). Version 1 adds the topic id, so that entries of a deleted
// topic do not count for a later one of the same name.
import type { Env } from "../../../base/ports/env.ts";
import { readWholeFile, replaceFile } from "../durability/atomic-file.ts";
import { baseOffsetsOf, folderName } from "../file-names.ts";
import type { FoundLog } from "./partition-folders.ts";

/**
 * `cleaner`: end of the part of a log that compaction has cleaned. `purged`: tombstones and transaction
 * markers below it may be missing (purges.ts). `expired`: see producer-expiry.ts.
 */
type CheckpointKind = "recovery" | "start" | "highWatermark" | "purged" | "cleaner" | "expired";

const fileNames: Readonly<Record<CheckpointKind, string>> = {
  recovery: "recovery-point-offset-checkpoint",
  start: "log-start-offset-checkpoint",
  highWatermark: "replication-offset-checkpoint",
  purged: "purged-offset-checkpoint",
  cleaner: "cleaner-offset-checkpoint",
  expired: "expired-producers-offset-checkpoint",
};
const kinds: readonly CheckpointKind[] = [
  "recovery",
  "start",
  "highWatermark",
  "purged",
  "cleaner",
  "expired",
];

type CheckpointEnv = Pick<Env, "disk" | "codecs" | "log">;

/** Logs are named by their folders: topic-partition. */
export class OffsetCheckpoints {
  readonly #env: CheckpointEnv;
  readonly #directory: string;
  readonly #entries: Record<CheckpointKind, Map<string, CheckpointEntry>>;
  /** The offsets that are on stable storage. */
  readonly #stored: Record<CheckpointKind, ReadonlyMap<string, CheckpointEntry>>;
  /** Kinds whose file is out of date. */
  readonly #dirty = new Set<CheckpointKind>();
  readonly #topicIds = new Map<string, string>();
  readonly #movedHere = new Set<string>();
  /** True if the log start offset checkpoint is missing or damaged. */
  #lacksStarts = false;
  /** True if the recovery point checkpoint was missing or damaged. */
  lacksRecoveryPoints = false;

  constructor(env: CheckpointEnv, directory: string) {
    this.#env = env;
    this.#directory = directory;
    this.#entries = {
      recovery: this.#read("recovery"),
      start: this.#read("start"),
      highWatermark: this.#read("highWatermark"),
      purged: this.#read("purged"),
      cleaner: this.#read("cleaner"),
      expired: this.#read("expired"),
    };
    const { recovery, start, highWatermark, purged, cleaner, expired } = this.#entries;
    this.#stored = {
      recovery: new Map(recovery),
      start: new Map(start),
      highWatermark: new Map(highWatermark),
      purged: new Map(purged),
      cleaner: new Map(cleaner),
      expired: new Map(expired),
    };
    // The file is damaged, or the log was cleaned by a release that did not write it. Anything cleaned may
    // have been purged.
    for (const [name, entry] of cleaner) {
      if (purged.has(name)) continue;
      purged.set(name, entry);
      this.#dirty.add("purged");
    }
  }

  /**
   * Registers the logs that were found in the directory. If there is no checkpoint of log start offsets, each
   * log starts at its first segment, as does one that a clean shutdown did not know. That offset is stored,
   * so that a lost first segment is noticed from then on.
   */
  addFound(logs: readonly FoundLog[], wasClean: boolean): void {
    const { disk } = this.#env;
    for (const log of logs) {
      const name = folderName(log);
      this.setTopicId(name, log.topicId);
      const isMovedHere = wasClean && !this.has(name);
      if (isMovedHere && !this.lacksRecoveryPoints) this.#movedHere.add(name);
      if (!this.#lacksStarts && !isMovedHere) continue;
      const firstBase = baseOffsetsOf(disk.list(`${this.#directory}/${name}`))[0] ?? 0;
      if (firstBase > 0) this.set("start", name, firstBase);
    }
    if (this.#lacksStarts) this.#dirty.add("start");
    // If the file is missing at a later start, that shows that files have vanished.
    if (this.lacksRecoveryPoints) this.#dirty.add("recovery");
  }

  /** True if the clean shutdown before this process knew no records of this log. */
  wasMovedHere(name: string): boolean {
    return this.#movedHere.has(name);
  }

  /** For a log that was moved here: copies its entries from its former directory, unless these are newer. */
  takeOver(name: string, former: OffsetCheckpoints): void {
    if (former.get("recovery", name) < this.get("recovery", name)) return;
    for (const kind of kinds) this.set(kind, name, Math.max(this.get(kind, name), former.get(kind, name)));
  }

  /** Drops entries that were written for another topic of this name. */
  setTopicId(name: string, topicId: string): void {
    this.#topicIds.set(name, topicId);
    for (const kind of kinds) {
      const entry = this.#entries[kind].get(name);
      if (entry === undefined || entry.topicId === null || entry.topicId === topicId) continue;
      this.#entries[kind].delete(name);
      this.#dirty.add(kind);
    }
  }

  /** The topic id that the recovery point or high watermark of this log was stored with; else null. */
  topicIdOf(name: string): string | null {
    const { recovery, highWatermark } = this.#entries;
    return recovery.get(name)?.topicId ?? highWatermark.get(name)?.topicId ?? null;
  }

  get(kind: CheckpointKind, name: string): number {
    return this.#entries[kind].get(name)?.offset ?? 0;
  }

  /** The offset that the next start would find if the process died now. It may also find a later one. */
  stored(kind: CheckpointKind, name: string): number {
    const entry = this.#stored[kind].get(name);
    if (entry === undefined) return 0;
    return entry.topicId === null || entry.topicId === this.#topicIds.get(name) ? entry.offset : 0;
  }

  /** The logs that had committed records on stable storage. */
  *withRecords(): Generator<FoundLog> {
    for (const [name, { offset, topicId }] of this.#entries.recovery) {
      if (topicId === null || offset <= this.get("start", name)) continue;
      const dash = name.lastIndexOf("-");
      yield { topicName: name.slice(0, dash), partition: Number(name.slice(dash + 1)), topicId };
    }
  }

  /** True if a log with this name existed and had records. */
  has(name: string): boolean {
    // A follower stores its leader's purged end before it has any records. Earlier releases delete a log
    // without its expired end.
    return kinds.some((kind) => kind !== "purged" && kind !== "expired" && this.get(kind, name) > 0);
  }

  set(kind: CheckpointKind, name: string, offset: number): void {
    const entries = this.#entries[kind];
    const topicId = this.#topicIds.get(name) ?? null;
    const known = entries.get(name);
    if (known !== undefined && known.offset === offset && known.topicId === topicId) return;
    entries.set(name, { offset, topicId });
    this.#dirty.add(kind);
  }

  /** The log was truncated to `end`. Returns whether one of the lowered offsets was above it. */
  truncate(name: string, end: number): boolean {
    const above = (["recovery", "cleaner", "expired"] as const).filter((kind) => this.get(kind, name) > end);
    for (const kind of above) this.set(kind, name, end);
    return above.length > 0;
  }

  forget(name: string): void {
    this.#topicIds.delete(name);
    for (const kind of kinds) if (this.#entries[kind].delete(name)) this.#dirty.add(kind);
  }

  /**
   * Writes the files that are out of date; they are on stable storage when this resolves. The order matters:
   * a lowered recovery point must be on disk before the log start offset that moved after it. After an error
   * the next call writes what is missing.
   */
  async write(): Promise<void> {
    const dirty = kinds.filter((kind) => this.#dirty.has(kind));
    const { codecs, disk } = this.#env;
    const written = dirty.map((kind) => new Map(this.#entries[kind]));
    const contents = written.map((entries) =>
      withChecksum(formatCheckpoint(entries), (bytes) => codecs.crc32c(bytes)),
    );
    this.#dirty.clear();
    for (const [index, kind] of dirty.entries()) {
      try {
        await replaceFile(disk, this.#directory, fileNames[kind], contents[index]!);
        this.#stored[kind] = written[index]!;
      } catch (error) {
        for (const unwritten of dirty.slice(index)) this.#dirty.add(unwritten);
        throw error;
      }
    }
  }

  #read(kind: CheckpointKind): Map<string, CheckpointEntry> {
    const { codecs, disk, log } = this.#env;
    const file = `${this.#directory}/${fileNames[kind]}`;
    const bytes = readWholeFile(disk, file);
    const text = bytes === null ? null : verifiedText(bytes, (part) => codecs.crc32c(part));
    const entries = text === null ? null : parseCheckpoint(text);
    if (entries === null && bytes !== null) log.warn({ file }, "ignoring a damaged checkpoint");
    if (entries === null && kind === "start") this.#lacksStarts = true;
    if (entries === null && kind === "recovery") this.lacksRecoveryPoints = true;
    return entries ?? new Map();
  }
}

// ---- The format ----

interface CheckpointEntry {
  readonly offset: number;
  /** Null in files of version 0: the entry counts for any topic of the name. */
  readonly topicId: string | null;
}

type Crc = (bytes: Uint8Array) => number;

/** The lines as they are in the file. */
export function withChecksum(text: string, crc32c: Crc): Uint8Array {
  return Buffer.from(`${text}crc32c ${crc32c(Buffer.from(text)).toString(16).padStart(8, "0")}\n`);
}

/** The text before the checksum; null when the checksum is wrong or missing. */
export function verifiedText(bytes: Uint8Array, crc32c: Crc): string | null {
  const whole = Buffer.from(bytes).toString("utf8");
  const checksumAt = whole.lastIndexOf("crc32c ");
  if (checksumAt < 0) return null;
  const text = whole.slice(0, checksumAt);
  return Buffer.compare(withChecksum(text, crc32c), bytes) === 0 ? text : null;
}

export function formatCheckpoint(entries: ReadonlyMap<string, CheckpointEntry>): string {
  const lines = [...entries].map(([name, { offset, topicId }]) => {
    const dash = name.lastIndexOf("-");
    return `${name.slice(0, dash)} ${name.slice(dash + 1)} ${offset} ${topicId ?? "-"}\n`;
  });
  return `1\n${entries.size}\n${lines.join("")}`;
}

/** Null when the text is incomplete or of an unknown version. */
export function parseCheckpoint(text: string): Map<string, CheckpointEntry> | null {
  const lines = text.split("\n");
  const count = Number(lines[1]);
  if ((lines[0] !== "0" && lines[0] !== "1") || !Number.isInteger(count) || lines.length < count + 2)
    return null;
  const entries = new Map<string, CheckpointEntry>();
  for (const line of lines.slice(2, 2 + count)) {
    const [topic, partition, offset, topicId] = line.split(" ");
    if (!topic || !partition || !offset || !Number.isSafeInteger(Number(offset))) return null;
    const id = topicId === undefined || topicId === "-" ? null : topicId;
    entries.set(`${topic}-${partition}`, { offset: Number(offset), topicId: id });
  }
  return entries;
}
