// shell: reconstructs what a table held at the committed offset of its source topic, for a table whose
// changelog was not written up to there. That is the case after an upgrade from a release that kept no
// changelog for such tables, and when a program starts to store a table that it only passed through.
//
// The source decides wherever it still has a valid record of a key before the committed offset. For keys that
// compaction or retention has removed, the state folder of the earlier release and the existing changelog
// fill in. The result is collected on disk, because a table may be larger than the heap.

import { untilAborted } from "../../../base/with-timeout.ts";
import type { CommittedOffset } from "../../../client/core.ts";
import type { SchemaInput } from "../../schemas/schema-input.ts";
import { withTimestamp } from "../../state/entry.ts";
import type { DiskChange } from "../../state/state-disk.ts";
import {
  decodeJson,
  endOf,
  entriesPrefix,
  progressKey,
  type StoreProgress,
  seedPrefix,
  withPrefix,
} from "../../state/state-keys.ts";
import type { StoreChange } from "../../state/store.ts";
import { InputQueue, type RawRecord } from "../../task/input-queue.ts";
import type { AnyCodec, SourceSpec } from "../../topology/operator.ts";
import { openReader } from "../topics/topic-owners.ts";
import type { ReaderDeps } from "./changelog-reader.ts";
import type { StoreReplica } from "./task-state.ts";

export interface SeedInput {
  readonly reader: ReaderDeps;
  /** Caught up with its changelog. */
  readonly replica: StoreReplica;
  readonly source: SourceSpec;
  /** True if the sub-topology has other tasks too. */
  readonly isPartitioned: boolean;
  readonly committed: CommittedOffset;
  readonly aheadMaxMs: number;
  readonly signal: AbortSignal;
  /** True once this seed no longer owns the task. */
  isCancelled(): boolean;
  onProgress(done: number, left: number): void;
}

// In the scratch space, a key has either an entry, which starts with an 8-byte timestamp, or one of these.
const deleted = Buffer.of(0);
/** The source has the key, but only in records that are invalid or not yet consumed. */
const unknown = Buffer.of(1);

/** An older folder could hold keys whose tombstones compaction has removed since. */
const folderAgeMaxMs = 12 * 3_600_000;

const isEntry = (value: Uint8Array): boolean => value.length >= 8;
const isKnown = (value: Uint8Array | null): boolean => value !== null && !isSame(value, unknown);
const isSame = (one: Uint8Array, other: Uint8Array): boolean => Buffer.compare(one, other) === 0;

export class TableSeed {
  readonly #input: SeedInput;
  readonly #scratch: Uint8Array;
  readonly #stored: Uint8Array;
  /** True if a key that the scratch space lacks is known not to be in the table. */
  #isComplete = false;
  /** True if the earlier folder has supplied all keys. The source may have others that were skipped. */
  #hasAllKeys = false;

  constructor(input: SeedInput) {
    const { spec, partition } = input.replica;
    this.#input = input;
    this.#scratch = seedPrefix(spec.name, partition);
    this.#stored = entriesPrefix(spec, partition);
  }

  /** The result is incomplete if the seed is cancelled meanwhile. */
  async collect(): Promise<void> {
    await this.#input.replica.disk.deleteRange(this.#scratch, endOf(this.#scratch));
    const { reader, committed, replica, isCancelled } = this.#input;
    const { topic, partition } = committed;
    const start = (await reader.admin.listOffsets({ topic, partition, at: "earliest" }))[0]!.offset;
    const unusable = await this.#readEarlierFolder(start);
    await this.#readSource(start);
    if (isCancelled()) return;
    if (start > 0 && !this.#hasAllKeys && replica.offset === 0) {
      const text =
        "a table is filled from a topic that has lost its oldest records, so entries may be missing";
      reader.env.log.warn({ topic, partition }, text);
    }
    if (unusable === 0) return;
    let entries = 0;
    for await (const [, value] of this.#entries(this.#scratch)) if (!isKnown(value)) entries++;
    const text =
      "entries that are no longer in the table's topic could not be recovered from the state folder";
    if (entries > 0) reader.env.log.warn({ topic, partition, entries }, text);
  }

  /** The changelog records that turn the replica into the collected table. */
  async *changes(): AsyncGenerator<StoreChange> {
    const { disk } = this.#input.replica;
    for await (const [key, value] of this.#entries(this.#scratch)) {
      if (!isKnown(value)) continue;
      const stored = disk.get(withPrefix(this.#stored, key));
      if (!isEntry(value)) {
        if (stored !== null) yield { ...changeOf(key, stored), value: null };
      } else if (stored === null || !isSame(stored, value)) yield changeOf(key, value);
    }
    if (!this.#isComplete) return;
    for await (const [key, stored] of this.#entries(this.#stored))
      if (disk.get(withPrefix(this.#scratch, key)) === null) yield { ...changeOf(key, stored), value: null };
  }

  async *#entries(prefix: Uint8Array): AsyncGenerator<readonly [Uint8Array, Uint8Array]> {
    for await (const chunk of this.#input.replica.disk.entries(prefix, endOf(prefix)))
      for (const [key, value] of chunk) yield [key.subarray(prefix.length), value];
  }

  async #readSource(start: number): Promise<void> {
    const { reader, replica, committed, signal, isCancelled, onProgress } = this.#input;
    const { isolation, admin } = reader;
    const { topic, partition } = committed;
    const [latest] = await admin.listOffsets({ topic, partition, at: "latest", isolation });
    this.#isComplete ||= start === 0;
    // Later records are read only to distinguish a key that was overwritten and compacted from a deleted one.
    const end = replica.offset > 0 ? Math.max(committed.offset, latest!.offset) : committed.offset;
    if (start >= end) return;
    await using consumer = openReader({ ...reader, signal }, isolation);
    await consumer.assign([{ topic, partition, from: { offset: start }, to: { offset: end } }]);
    const schemas = reader.schemas?.input(this.#input.source, topic, this.#input.isPartitioned) ?? null;
    const queue = this.#createQueue(schemas);
    for await (const { records, nextOffset } of consumer.batches()) {
      if (isCancelled()) break;
      queue.add(records, nextOffset);
      await replica.disk.write(this.#drain(queue));
      while (queue.size > 0) {
        await untilAborted(signal, schemas!.ready, () => signal?.throwIfAborted());
        if (isCancelled()) return;
        await replica.disk.write(this.#drain(queue));
      }
      onProgress(nextOffset - start, Math.max(0, end - nextOffset));
    }
  }

  /** Uses the same queue as a task, so that the same records are rejected. */
  #createQueue(schemas: SchemaInput | null): InputQueue {
    const { reader, source, committed, aheadMaxMs } = this.#input;
    const { topic, partition } = committed;
    const wallMs = (): number => reader.env.clock.wallMs();
    return new InputQueue({
      source,
      topic,
      partition,
      position: -1,
      schemas,
      skipsValues: false,
      wallMs,
      aheadMaxMs,
    });
  }

  #drain(queue: InputQueue): DiskChange[] {
    const { replica, committed } = this.#input;
    const batch = new Map<string, DiskChange>();
    for (let head = queue.head; head !== null; head = queue.head) {
      queue.shift(0);
      const encoded = head.key === null ? null : tryEncode(replica.spec.key, head.key);
      if (encoded === null) continue;
      const key = Buffer.concat([this.#scratch, encoded]);
      if (this.#hasAllKeys && replica.disk.get(key) === null) continue;
      const id = key.toString("latin1");
      const isApplied = head.problem === null && head.raw.offset < committed.offset;
      const value = isApplied ? this.#entryOf(head.raw, head.value, head.timestamp) : null;
      if (value !== null) batch.set(id, { key, value });
      else if (!batch.has(id) && replica.disk.get(key) === null) batch.set(id, { key, value: unknown });
    }
    return [...batch.values()];
  }

  /** Null if the store's codec refuses the value. */
  #entryOf(raw: RawRecord, value: unknown, timestamp: number): Uint8Array | null {
    const { spec } = this.#input.replica;
    if (value === null || value === undefined) return deleted;
    const bytes = spec.holdsSourceBytes === true ? raw.value : tryEncode(spec.value, value);
    return bytes === null ? null : withTimestamp(timestamp, bytes);
  }

  /**
   * Starts from the copy that an earlier release has left, if that is at the committed offset or the source
   * still has all that follows it. Returns how many of its values are unusable.
   */
  async #readEarlierFolder(start: number): Promise<number> {
    const { reader, replica, source, committed, isCancelled } = this.#input;
    const { spec, partition, disk } = replica;
    if (spec.holdsSourceBytes !== true) return 0;
    const progress = decodeJson<StoreProgress>(disk.get(progressKey({ name: spec.name }, partition)));
    if (progress === null || progress.changelogId !== undefined || progress.offset > committed.offset)
      return 0;
    const isCurrent = progress.offset === committed.offset;
    const isRecent = reader.env.clock.wallMs() - progress.savedMs <= folderAgeMaxMs;
    if (!isCurrent && !(isRecent && progress.offset >= start)) return 0;
    const prefix = entriesPrefix({ name: spec.name }, partition);
    let unusable = 0;
    let hasAllKeys = isCurrent;
    for await (const chunk of disk.entries(prefix, endOf(prefix))) {
      if (isCancelled()) return 0;
      const batch: DiskChange[] = [];
      for (const [diskKey, entry] of chunk) {
        const decoded = decodeIfStable(source.key, diskKey.subarray(prefix.length));
        const encoded = decoded === null ? null : tryEncode(spec.key, decoded);
        hasAllKeys &&= encoded !== null;
        // The changelog may be newer than a folder that is behind.
        if (encoded === null || (!isCurrent && disk.get(withPrefix(this.#stored, encoded)) !== null))
          continue;
        const isUsable = decodeIfStable(source.value, entry.subarray(8)) !== null;
        if (!isUsable) unusable++;
        batch.push({ key: withPrefix(this.#scratch, encoded), value: isUsable ? entry : unknown });
      }
      await disk.write(batch);
    }
    this.#isComplete = isCurrent;
    this.#hasAllKeys = hasAllKeys;
    return unusable;
  }
}

/** Deletes the scratch space, and the copy of the table that an earlier release has left. */
export async function discardSeedData({ spec, partition, disk }: StoreReplica): Promise<void> {
  const scratch = seedPrefix(spec.name, partition);
  await disk.deleteRange(scratch, endOf(scratch));
  if (spec.holdsSourceBytes !== true) return;
  const earlier = entriesPrefix({ name: spec.name }, partition);
  await disk.write([{ key: progressKey({ name: spec.name }, partition), value: null }]);
  await disk.deleteRange(earlier, endOf(earlier));
}

function changeOf(key: Uint8Array, entry: Uint8Array): StoreChange {
  const timestamp = Number(new DataView(entry.buffer, entry.byteOffset).getBigInt64(0));
  return { key, value: entry.subarray(8), timestamp };
}

function tryEncode(codec: AnyCodec, value: unknown): Uint8Array | null {
  try {
    return codec.encode(value);
  } catch {
    return null;
  }
}

/**
 * Earlier releases stored decoded values by encoding them again. Decoding those bytes applies a schema's
 * transform a second time, so they are usable only if a further round trip changes nothing. Otherwise null.
 */
function decodeIfStable(codec: AnyCodec, bytes: Uint8Array): unknown {
  try {
    const value = codec.decode(bytes);
    const once = codec.encode(value)!;
    return isSame(once, codec.encode(codec.decode(once))!) ? value : null;
  } catch {
    return null;
  }
}
