// Follows the end of a topic. Every record is read and examined, but at most 100 a second are sent.
// When more arrive, the oldest that wait are dropped and counted.

import { pause } from "../../../../base/real/pause.ts";
import { hasClientCode } from "../../../../client/core.ts";
import type { Filter } from "../../../../registry/tools/filter.ts";
import { truncated } from "../../../operations/records/anchors.ts";
import type { Marker } from "../../../operations/records/log-batches.ts";
import type { LogFetchResult, LogRecord, TopicLog } from "../../../operations/records/topic-log.ts";
import { flag, list, object, optional, text, type ValueOf, whole } from "../input.ts";
import { offlineReason } from "../plain-message.ts";
import { withoutSecrets } from "./config-records.ts";
import type { Decoding } from "./decoding.ts";
import { type Offline, type Send, TimeSlice } from "./reading.ts";
import { type Row, rowOf } from "./rows.ts";
import { partitionsMax } from "./search-range.ts";

/** The most rows of open transactions that are tracked: twice as many as a page keeps. */
const openMax = 2_000;

const openShape = object({ partition: whole(), offset: whole(), producerId: whole() });

/** An offset of -1 stands for the end of a partition that could not be reached yet. */
export const positionsShape = object({
  topicId: text(64),
  offsets: list(
    object({ partition: whole(), offset: whole(-1), epoch: optional(whole()), hasRecord: optional(flag) }),
    partitionsMax,
  ),
  /** The rows that were sent while their transaction was open, until it ends. */
  open: optional(list(openShape, openMax)),
});

export type Positions = ValueOf<typeof positionsShape>;

export interface Ended {
  readonly partition: number;
  readonly offset: number;
  readonly outcome: Marker["outcome"];
}

export interface FollowLine {
  /** Since the last line, oldest first. */
  readonly rows: readonly Row[];
  /** Rows of this or an earlier line that are marked as open, and whose transaction has ended. */
  readonly ended: readonly Ended[];
  /** Matches that were dropped since the last line, and offsets that were deleted before they were read. */
  readonly skipped: number;
  readonly deleted: number;
  /** Since the last line: records that did not match as stored bytes and could not be decoded. */
  readonly undecoded: number;
  readonly offline: readonly Offline[];
  /** Where to resume: after all that was sent or counted. */
  readonly positions: Positions;
}

const tickMs = 200;
const rowsPerTick = 20;
const quietMs = 2_000;
const retryMs = 1_000;
/** How many matches may wait: a second's worth, or after a pause all that a page keeps. */
const waitingMax = { live: 100, resumed: 1_000 };

export class Follow {
  readonly #log: TopicLog;
  readonly #filter: Filter;
  readonly #decoding: Decoding;
  readonly #signal: AbortSignal;
  readonly #slice: TimeSlice;
  readonly #offsets = new Map<number, number>();
  readonly #offline = new Map<number, string>();
  #waiting: Row[] = [];
  #open: ValueOf<typeof openShape>[] = [];
  #ended: Ended[] = [];
  #waitingMax = waitingMax.live;
  #skipped = 0;
  #deleted = 0;
  #hasOverflowed = false;
  #rotation = 0;

  constructor(log: TopicLog, filter: Filter, decoding: Decoding, signal: AbortSignal) {
    this.#decoding = decoding;
    this.#log = log;
    this.#filter = filter;
    this.#signal = signal;
    this.#slice = new TimeSlice(signal);
  }

  /** Ends only by rejecting. A partition that `resumed` lacks is new, and is read from its start. */
  async run(partitions: number[], resumed: Positions | undefined, send: Send<FollowLine>): Promise<void> {
    const known = new Map(resumed?.offsets.map(({ partition, offset }) => [partition, offset]));
    for (const partition of partitions)
      this.#offsets.set(partition, known.get(partition) ?? (resumed ? 0 : -1));
    for (const { epoch = -1, ...position } of resumed?.offsets ?? [])
      if (position.offset >= 0) this.#log.anchors.set({ ...position, epoch });
    this.#open = resumed?.open ?? [];
    if (resumed) this.#waitingMax = waitingMax.resumed;
    await this.#findEnds();
    await send(this.#line());
    for (let sentMs = performance.now(), retriedMs = sentMs; ; ) {
      const retries = this.#offline.size > 0 && performance.now() - retriedMs > retryMs;
      if (retries) {
        await this.#log.refresh();
        await this.#findEnds();
      }
      const isAtEnd = await this.#read(retries);
      if (retries) retriedMs = performance.now();
      if (isAtEnd && (this.#hasOverflowed || this.#waiting.length <= waitingMax.live))
        this.#waitingMax = waitingMax.live;
      const sinceMs = performance.now() - sentMs;
      const hasNews =
        retries || this.#waiting.length + this.#ended.length + this.#skipped + this.#deleted > 0;
      if (sinceMs >= (hasNews ? tickMs : quietMs)) {
        await send(this.#line());
        sentMs = performance.now();
      }
      if (isAtEnd) await pause(tickMs, this.#signal);
      await this.#slice.yield();
    }
  }

  async #findEnds(): Promise<void> {
    const unknown = [...this.#offsets].filter(([, offset]) => offset < 0).map(([partition]) => partition);
    for (const [partition, end] of await this.#log.offsets(unknown, "readable", 500)) {
      if (typeof end === "number") this.#offsets.set(partition, end);
      else this.#offline.set(partition, end.message);
    }
  }

  /** Resolves with true if little or nothing more can be read now. */
  async #read(retries: boolean): Promise<boolean> {
    const bytes = 1024 * 1024;
    const requests = [...this.#offsets]
      .filter(([partition, offset]) => offset >= 0 && (retries || !this.#offline.has(partition)))
      .map(([partition, offset]) => ({ partition, offset, bytes }));
    // Brokers fill a response in the order of the request.
    const first = this.#rotation++ % Math.max(1, requests.length);
    const results = await this.#log.fetch([...requests.slice(first), ...requests.slice(0, first)]);
    let isAtEnd = true;
    for (const [partition, result] of results) {
      // Waiting until the log is long enough again would skip the records that take the lost offsets.
      if (result.kind === "failed" && hasClientCode(result.error, "LOG_TRUNCATED"))
        throw truncated(partition);
      if (result.kind === "failed") this.#offline.set(partition, result.error.message);
      else this.#offline.delete(partition);
      if (result.kind === "deleted") {
        this.#deleted += result.start - this.#offsets.get(partition)!;
        this.#offsets.set(partition, result.start);
        // The epoch of the last record that was read has ended before the new start.
        this.#log.anchors.set({ partition, offset: result.start, epoch: result.leaderEpoch });
      }
      if (result.kind === "crowded" || result.kind === "deleted") isAtEnd = false;
      if (result.kind !== "batches") continue;
      if (result.batches.bytes > bytes / 16) isAtEnd = false;
      await this.#examine(partition, result);
    }
    return isAtEnd;
  }

  async #examine(partition: number, { batches }: LogFetchResult & { kind: "batches" }): Promise<void> {
    let matches: LogRecord[] = [];
    while (batches.bytes > 0) {
      const offset = this.#offsets.get(partition)!;
      const { records, nextOffset, leaderEpoch: epoch } = batches.take(offset, null)!;
      for (const record of records.map(withoutSecrets)) {
        const verdict = this.#filter(record);
        if (verdict === true || (verdict !== false && (await verdict))) matches.push(record);
        else this.#decoding.undecoded.passOver(record);
        if (this.#slice.isOver) await this.#slice.yield();
      }
      matches = this.#newest(matches);
      this.#offsets.set(partition, Math.max(offset, nextOffset));
      if (nextOffset > offset)
        this.#log.anchors.set({ partition, offset: nextOffset, epoch, hasRecord: true });
    }
    this.#end(partition, batches.markers);
    for (const record of matches) {
      this.#waiting.push(await rowOf(partition, record, this.#decoding));
      const { offset, transaction, producerId } = record;
      if (transaction === "open") this.#open.push({ partition, offset, producerId: producerId! });
      if (this.#slice.isOver) await this.#slice.yield();
    }
    this.#waiting = this.#newest(this.#waiting);
    this.#open = this.#open.slice(-openMax);
  }

  #end(partition: number, markers: readonly Marker[]): void {
    if (this.#open.length === 0 || markers.length === 0) return;
    const byProducer = Map.groupBy(markers, ({ producerId }) => producerId);
    this.#open = this.#open.filter(({ offset, producerId, ...row }) => {
      const marker =
        row.partition === partition && byProducer.get(producerId)?.find((one) => one.offset > offset);
      if (!marker) return true;
      this.#ended.push({ partition, offset, outcome: marker.outcome });
      return false;
    });
  }

  #newest<T>(matches: T[]): T[] {
    const excess = matches.length - this.#waitingMax;
    if (excess <= 0) return matches;
    this.#skipped += excess;
    this.#hasOverflowed = true;
    return matches.slice(excess);
  }

  #line(): FollowLine {
    this.#waiting = byTime(this.#waiting);
    const rows = this.#waiting.splice(0, rowsPerTick);
    const unsent = new Map(this.#waiting.toReversed().map((row) => [row.partition, row]));
    const offsets = [...this.#offsets].map(([partition, offset]) => {
      const row = unsent.get(partition);
      if (row === undefined) return { ...this.#log.anchors.get(partition), partition, offset };
      const { leaderEpoch: epoch = -1 } = row;
      return { partition, offset: row.offset, ...(epoch >= 0 && { epoch, hasRecord: true }) };
    });
    const isSent = ({ partition, offset }: { partition: number; offset: number }): boolean =>
      offset < (unsent.get(partition)?.offset ?? Infinity);
    const open = this.#open.filter(isSent);
    const ended = this.#ended.filter(isSent);
    this.#ended = this.#ended.filter((one) => !isSent(one));
    const offline = [...this.#offline].map(([partition, reason]) => ({
      partition,
      reason: offlineReason(reason),
    }));
    const counts = {
      skipped: this.#skipped,
      deleted: this.#deleted,
      undecoded: this.#decoding.undecoded.count,
    };
    this.#decoding.undecoded.count = 0;
    this.#skipped = 0;
    this.#deleted = 0;
    return { rows, ended, ...counts, offline, positions: { topicId: this.#log.id, offsets, open } };
  }
}

/** Sorts by timestamp without changing the order within a partition. */
function byTime(rows: readonly Row[]): Row[] {
  const latest = new Map<number, number>();
  const ranked = rows.map((row) => {
    const rank = Math.max(row.timestamp, latest.get(row.partition) ?? row.timestamp);
    latest.set(row.partition, rank);
    return { row, rank };
  });
  return ranked.sort((a, b) => a.rank - b.rank).map(({ row }) => row);
}
