// shell: finds the dead letters of a group that have not been sent back. redrive.ts sends them.
//
// Each group has a bookmark in each partition of a dead-letter topic. Bookmarks live in a compacted topic,
// because committed offsets expire after a week, and every letter that is kept longer would then run again.
import { messageOf } from "../../../base/message-of.ts";
import type { ClientEnv } from "../../../base/ports/env.ts";
import { withTimeout } from "../../../base/with-timeout.ts";
import type { AdminClient } from "../../../client/admin/admin.ts";
import { hasClientCode, isRetriable } from "../../../client/errors.ts";
import type { ConnectionConfig } from "../../../client/options/connection-options.ts";
import { batchBytesOf } from "../../../client/run/failure-headers.ts";
import { defaultDeadLetterTopic } from "../../../client/run/failure-policy.ts";
import type { TopicPartition } from "../../../client/topic-partition.ts";
import { readTable } from "../../../client/topics/topic-table.ts";
import type { ReadRecord } from "../../../proto/batch/read.ts";
import { redriveTopic } from "../tool-topics.ts";
import { type Letter, letterOf } from "./letter.ts";
import { LogReader, type Stretch } from "./log-reader.ts";

export interface ClusterAccess {
  readonly env: ClientEnv;
  readonly connection: ConnectionConfig;
  readonly admin: AdminClient;
}

export interface LetterOwner {
  readonly groupId: string;
  readonly isShare: boolean;
  /** Empty if the group has been deleted or its offsets have expired. */
  readonly topics: readonly string[];
}

/** Stored as JSON. All letters up to `offset` have been sent back, except for the listed ones. */
export interface Bookmark {
  readonly offset: number;
  /** Of the record at `offset`. It identifies the log and, unlike a topic id, survives a mirror. */
  readonly timestamp: number;
  readonly refused: readonly number[];
  /** Letters that were being sent, and may have arrived. */
  readonly inDoubt: readonly number[];
}

export interface Unread extends Stretch {
  readonly bookmark: Bookmark;
  /** The stored bookmark is from a log that was deleted or has lost its end. */
  readonly isReplaced: boolean;
}

export interface LetterCount {
  readonly topic: string;
  /** Null if they cannot be read. */
  readonly count: number | null;
  /** There was too much to read, so `count` is a lower bound. */
  readonly isPartial: boolean;
  readonly problem: string | null;
}

/** `place` is the letter's own partition. */
type OnLetter = (letter: Letter, place: TopicPartition) => void;

const noBookmark: Bookmark = { offset: -1, timestamp: -1, refused: [], inDoubt: [] };
/** The count comes with a group's lag, which is needed most while partitions have no leader. */
const countingMsMax = 3_000;
const countedBytesMax = 16 * 1024 * 1024;
/** The end of each partition is read first, so that a partial count includes the newest letters. */
const tailOffsets = 200;

export const bookmarkKey = (groupId: string, { topic, partition }: TopicPartition): string =>
  `${topic} ${partition} ${groupId}`;

export class Backlog implements Disposable {
  readonly #access: ClusterAccess;
  readonly #owner: LetterOwner;
  readonly #reader: LogReader;
  #bookmarks: Promise<Map<string, string>> | null = null;

  constructor(access: ClusterAccess, owner: LetterOwner) {
    this.#access = access;
    this.#owner = owner;
    // A pipeline writes its dead letters in transactions.
    this.#reader = new LogReader(access.env, access.connection, "readCommitted");
  }

  [Symbol.dispose](): void {
    this.#reader.close();
  }

  /** Rejects if they are denied: letters would otherwise pass for unsent. */
  #readBookmarks(): Promise<Map<string, string>> {
    const { env, connection, admin } = this.#access;
    this.#bookmarks ??= admin.describeTopics([redriveTopic]).then(
      () => readTable({ env, connection, topic: redriveTopic, consumer: { isolation: "readCommitted" } }),
      (error) => (hasClientCode(error, "UNKNOWN_TOPIC") ? new Map() : Promise.reject(error)),
    );
    return this.#bookmarks;
  }

  /** The default dead-letter topics, the one in the group's settings, and those of earlier redrives. */
  async topics(): Promise<string[]> {
    const { admin } = this.#access;
    const { groupId, isShare, topics } = this.#owner;
    const unlessDenied = (error: unknown): [] => {
      if (isRetriable(error)) throw error;
      return [];
    };
    const existing = (await admin.listTopics()).map(({ name }) => name);
    const names = new Set(topics.map(defaultDeadLetterTopic));
    const [settings] = isShare
      ? await admin.describeConfigs([{ type: "group", name: groupId }]).catch(unlessDenied)
      : [];
    names.add(
      settings?.configs.find(({ name }) => name === "errors.deadletterqueue.topic.name")?.value ?? "",
    );
    for (const [key] of existing.includes(redriveTopic)
      ? await this.#readBookmarks().catch(unlessDenied)
      : []) {
      const [topic, , ...owner] = key.split(" ");
      if (owner.join(" ") === groupId) names.add(topic!);
    }
    return existing.filter((name) => names.has(name));
  }

  /** What each partition has now. Letters that arrive later are left out, so that a redrive ends. */
  async unread(topic: string): Promise<Unread[]> {
    const { admin } = this.#access;
    const bookmarks = await this.#readBookmarks();
    const starts = await admin.listOffsets({ topic, at: "earliest" });
    const ends = await admin.listOffsets({ topic, at: "latest", isolation: "readCommitted" });
    const found: Unread[] = [];
    for (const [at, { partition, offset: first }] of starts.entries()) {
      const end = ends[at]!.offset;
      const text = bookmarks.get(bookmarkKey(this.#owner.groupId, { topic, partition }));
      const stored: Bookmark = text === undefined ? noBookmark : JSON.parse(text);
      const marked =
        stored.offset < first ? null : await this.#reader.at({ topic, partition, offset: stored.offset });
      const isReplaced = stored.offset >= end || (marked !== null && marked.timestamp !== stored.timestamp);
      const kept = (offsets: readonly number[]): number[] => offsets.filter((offset) => offset >= first);
      const bookmark = isReplaced
        ? noBookmark
        : { ...stored, refused: kept(stored.refused), inDoubt: kept(stored.inDoubt) };
      const start = Math.max(first, Math.min(bookmark.offset + 1, ...bookmark.refused, ...bookmark.inDoubt));
      found.push({ topic, partition, start, end, bookmark, isReplaced });
    }
    return found;
  }

  /** Each record of the stretch, with its letter if that is the group's and has not been sent back. */
  async *read(unread: Unread): AsyncGenerator<[ReadRecord, Letter | null]> {
    const { groupId, topics } = this.#owner;
    const { offset, refused, inDoubt } = unread.bookmark;
    const open = new Set([...refused, ...inDoubt]);
    const mayRead = (topic: string): boolean => topics.length === 0 || topics.includes(topic);
    for await (const records of this.#reader.batches(unread))
      for (const record of records)
        yield [
          record,
          record.offset > offset || open.has(record.offset) ? letterOf(record, groupId, mayRead) : null,
        ];
  }

  async count(topic: string, onLetter?: OnLetter): Promise<LetterCount> {
    let count = 0;
    let bytes = 0;
    try {
      const all = await this.unread(topic);
      const tails = all.map((one) => ({ ...one, start: Math.max(one.start, one.end - tailOffsets) }));
      for (const unread of [...tails, ...all.map((one, at) => ({ ...one, end: tails[at]!.start }))])
        for await (const [record, letter] of this.read(unread)) {
          if (letter !== null) {
            count++;
            onLetter?.(letter, unread);
          }
          bytes += batchBytesOf(record);
          if (bytes > countedBytesMax) return { topic, count, isPartial: true, problem: null };
        }
      return { topic, count, isPartial: false, problem: null };
    } catch (error) {
      return { topic, count: null, isPartial: false, problem: messageOf(error) };
    }
  }
}

export async function countDeadLetters(
  access: ClusterAccess,
  owner: LetterOwner,
  onLetter?: OnLetter,
): Promise<LetterCount[]> {
  using backlog = new Backlog(access, owner);
  const countAll = async (): Promise<LetterCount[]> => {
    const counts: LetterCount[] = [];
    for (const topic of await backlog.topics()) counts.push(await backlog.count(topic, onLetter));
    return counts;
  };
  return await withTimeout(access.env.clock, countingMsMax, countAll(), (): never => {
    throw new Error(`it takes more than ${countingMsMax / 1_000} s; \`ottla group redrive\` counts them too`);
  });
}
