// core: committed offsets, and which of a member's offsets need committing. An automatic commit never moves
// an acknowledged offset backwards, unless there has been a seek since.
import { type Uuid, zeroUuid } from "../../base/uuid.ts";
import { ClientError } from "../errors.ts";
import { quote } from "../options/read-options.ts";
import { type TopicPartition, topicPartitionKey } from "../topic-partition.ts";
import { withoutMark } from "./start-mark.ts";

export interface OffsetCommit extends TopicPartition {
  /** Offset of the next record to read. */
  readonly offset: number;
  /** A string stored with the offset; at most 4096 bytes by default (offset.metadata.max.bytes). */
  readonly metadata?: string | null;
}

export interface CommittedOffset extends TopicPartition {
  readonly offset: number;
  /** Leader epoch of the previous record; -1 if unknown. */
  readonly leaderEpoch: number;
  readonly metadata: string;
}

/** An offset to be sent in OffsetCommit. */
export interface CommitEntry extends OffsetCommit {
  readonly leaderEpoch: number;
  /** The topic that it was read from, if that is known. */
  readonly topicId?: Uuid | undefined;
  /** Stored instead of empty metadata; see start-mark.ts. */
  readonly mark?: string | undefined;
}

/** A consumer's identity within its group. */
export interface GroupMetadata {
  readonly groupId: string;
  /**
   * The generation in the classic protocol, the member epoch in the consumer protocol; -1 if not a member.
   */
  readonly generationOrMemberEpoch: number;
  readonly memberId: string;
  readonly groupInstanceId: string | null;
}

/** What a transaction can ask of the consumer behind `groupMetadata()`. */
interface MetadataConsumer {
  /** Adds the topic ids. Throws if the offsets cannot be committed at the moment. */
  complete(offsets: readonly CommitEntry[]): readonly CommitEntry[];
  committed(offsets: readonly OffsetCommit[]): void;
  /**
   * Returns up-to-date metadata. Set only if this one lacks a generation because a classic member was
   * joining.
   */
  readonly current: (() => GroupMetadata) | null;
  /** Null unless the consumer had left the group. */
  readonly former: FormerMember | null;
}

export interface FormerMember {
  /** The group keeps its place until its session expires. */
  readonly isStatic: boolean;
  /** See `CommitPositions.lastOwn`. */
  ownOffsetOf(partition: TopicPartition): number;
}

// Registered, because the producer can come from another copy of the client.
const metadataConsumer = Symbol.for("ottla.metadataConsumer");

/** Attaches the consumer to its group metadata, as a hidden property. */
export function withConsumer(group: GroupMetadata, consumer: MetadataConsumer): GroupMetadata {
  return Object.defineProperty(group, metadataConsumer, { value: consumer });
}

/** Null unless `group` came from `groupMetadata()`. */
export function consumerOf(group: GroupMetadata): MetadataConsumer | null {
  return (group as { [metadataConsumer]?: MetadataConsumer })[metadataConsumer] ?? null;
}

/** Offsets of a group, to be committed with a transaction. */
export interface GroupOffsets {
  readonly offsets: readonly OffsetCommit[];
  /**
   * The member that read these offsets: `consumer.groupMetadata()`. If you pass a function, it is called
   * before each attempt, so the commit survives a rebalance in which the member keeps its partitions. The
   * function should throw if they have been reassigned.
   */
  readonly group: GroupMetadata | (() => GroupMetadata);
  /** Called once they are committed. */
  readonly onCommitted?: () => void;
}

/** Checked `GroupOffsets`. */
export interface TransactionOffsets extends Pick<GroupOffsets, "group"> {
  readonly offsets: readonly CommitEntry[];
}

/** How far a partition may be committed. */
interface CommitPosition extends TopicPartition {
  /** Every record before it is processed. */
  readonly offset: number;
  readonly leaderEpoch: number;
  /** The reader's position id, which changes with each seek. */
  readonly positionId: number;
  readonly topicId?: Uuid | undefined;
  /** The reader has moved on to a new topic of the same name. */
  readonly hasChangedTopic?: boolean;
}

/** What the brokers have stored for a partition. */
interface Stored {
  /** -1 if there is none. */
  readonly offset: number;
  readonly topicId?: Uuid | undefined;
  readonly metadata: string;
}

export class CommitPositions {
  /** Returns the mark for offsets of a topic, or "". */
  markFor: (topic: string, topicId: Uuid | undefined) => string = () => "";
  readonly #acknowledged = new Map<string, Stored & { readonly positionId: number }>();
  /** Partitions that were given up while the application still held uncommitted records from them. */
  readonly #cutOff = new Map<string, TopicPartition>();
  readonly #own = new Map<string, number>();

  /** The committed offset of a partition when it is assigned. */
  add(partition: TopicPartition, offset: number, positionId: number, stored: Partial<Stored> = {}): void {
    const { topicId, metadata = "" } = stored;
    this.#acknowledged.set(topicPartitionKey(partition), { offset, positionId, topicId, metadata });
    this.#own.set(topicPartitionKey(partition), offset);
  }

  /** This consumer has committed these offsets, perhaps through a transaction. */
  noteOwn(offsets: readonly OffsetCommit[]): void {
    for (const one of offsets) this.#own.set(topicPartitionKey(one), one.offset);
  }

  /** The last offset that this consumer has found or committed, even if it has given up the partition. */
  lastOwn(partition: TopicPartition): number {
    return this.#own.get(topicPartitionKey(partition)) ?? -1;
  }

  /** Adds the mark, if this consumer writes one. */
  marked(entry: CommitEntry): CommitEntry {
    const mark = this.markFor(entry.topic, entry.topicId);
    return mark === "" ? entry : { ...entry, mark };
  }

  /** The offset that the group is known to have for the partition; -1 if there is none. */
  acknowledged(partition: TopicPartition): number {
    return this.#acknowledged.get(topicPartitionKey(partition))?.offset ?? -1;
  }

  /** The partitions are given up. */
  remove(partitions: readonly (TopicPartition & { readonly hasUncommitted: boolean })[]): void {
    for (const { topic, partition, hasUncommitted } of partitions) {
      const key = topicPartitionKey({ topic, partition });
      this.#acknowledged.delete(key);
      if (hasUncommitted) this.#cutOff.set(key, { topic, partition });
    }
  }

  isCutOff(partition: TopicPartition): boolean {
    return this.#cutOff.has(topicPartitionKey(partition));
  }

  /** The partitions that were cut off since the last call: other members read their records again. */
  takeCutOff(): readonly TopicPartition[] {
    const cutOff = [...this.#cutOff.values()];
    this.#cutOff.clear();
    return cutOff;
  }

  /** The positions that need committing. */
  due(positions: readonly CommitPosition[]): CommitEntry[] {
    const entries: CommitEntry[] = [];
    for (const position of positions) {
      const { topic, partition, offset, leaderEpoch, positionId, topicId } = position;
      if (offset < 0) continue;
      const known = this.#acknowledged.get(topicPartitionKey(position));
      const entry = this.marked({ topic, partition, offset, leaderEpoch, metadata: "", topicId });
      const isDue =
        known === undefined ||
        (position.hasChangedTopic === true && known.topicId !== topicId) ||
        (offset === known.offset && hasOutdatedMark(known, entry)) ||
        (known.positionId === positionId ? offset > known.offset : offset !== known.offset);
      if (isDue) entries.push(entry);
    }
    return entries;
  }

  /**
   * Records that the brokers have stored these offsets. `positionIdOf` returns null for partitions that were
   * sought or lost since.
   */
  acknowledge(
    entries: readonly CommitEntry[],
    positionIdOf: (partition: TopicPartition) => number | null,
  ): void {
    this.noteOwn(entries);
    for (const entry of entries) {
      const positionId = positionIdOf(entry);
      const stored = { topicId: entry.topicId, metadata: metadataOf(entry) };
      if (positionId !== null) this.add(entry, entry.offset, positionId, stored);
    }
  }
}

function metadataOf({ metadata, mark }: CommitEntry): string {
  return metadata || (mark ?? "");
}

/** The subscription has changed since the commit, or the commit had no mark. */
function hasOutdatedMark({ metadata }: Stored, { mark }: CommitEntry): boolean {
  return mark !== undefined && mark !== metadata && withoutMark(metadata) === "";
}

/** For brokers whose `offset.metadata.max.bytes` is too small for marks. Null if there are none. */
export function withoutMarks(entries: readonly CommitEntry[]): CommitEntry[] | null {
  if (entries.every(({ mark }) => mark === undefined)) return null;
  return entries.map((entry) => ({ ...entry, mark: undefined }));
}

interface CommitTopic {
  name: string;
  topicId: Uuid;
  partitions: {
    partitionIndex: number;
    committedOffset: number;
    committedLeaderEpoch: number;
    committedMetadata: string;
  }[];
}

/** The topics of an OffsetCommit or TxnOffsetCommit request. The last entry of a partition counts. */
export function commitTopics(entries: readonly CommitEntry[]): CommitTopic[] {
  const last = new Map(entries.map((entry) => [topicPartitionKey(entry), entry]));
  const topics = Map.groupBy(last.values(), ({ topic, topicId = zeroUuid }) => `${topicId} ${topic}`);
  return [...topics.values()].map((ofTopic) => ({
    name: ofTopic[0]!.topic,
    topicId: ofTopic[0]!.topicId ?? zeroUuid,
    partitions: ofTopic.map((entry) => ({
      partitionIndex: entry.partition,
      committedOffset: entry.offset,
      committedLeaderEpoch: entry.leaderEpoch,
      committedMetadata: metadataOf(entry),
    })),
  }));
}

/** Checks an offset passed by the application. Throws ClientError INVALID_OPTION. */
export function readCommit(given: OffsetCommit, call: string): CommitEntry {
  const { topic, partition, offset, metadata } = given;
  const isTopic = typeof topic === "string" && topic !== "";
  const isPartition = Number.isInteger(partition) && partition >= 0;
  if (isTopic && isPartition && Number.isSafeInteger(offset) && offset >= 0) {
    const { leaderEpoch, topicId, mark } = given as Partial<CommitEntry>;
    const entry = {
      topic,
      partition,
      offset,
      metadata: metadata ?? "",
      leaderEpoch: leaderEpoch ?? -1,
      topicId,
    };
    return typeof mark === "string" ? { ...entry, mark } : entry;
  }
  const shown = `${quote(topic)}, partition ${quote(partition)}, offset ${quote(offset)}`;
  const text = `${call}: ${shown}; it should be a topic's name, and whole numbers of 0 or more`;
  throw new ClientError("INVALID_OPTION", text);
}
