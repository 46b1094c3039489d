// core: the groups of one shard as a state machine: replaying records is the only way to change them.
// Replaying in one call or in many gives equal states.
import type { Log } from "../../../base/ports/log.ts";
import { BrokerError, ProtocolError } from "../../../proto/errors.ts";
import type { ReplayEntry, StateMachine } from "../../machine/state-machine.ts";
import { BucketTable, type OwnedMaps, ownedMap } from "../shard/bucket-table.ts";
import {
  type ConsumerGroupImage,
  type CurrentAssignment,
  emptyConsumerGroup,
  type GroupImage,
  type GroupRecord,
  initialAssignment,
  type MemberMetadata,
  noPendingOffsets,
  type PendingOffset,
  type StoredOffset,
  type TransactionEndRecord,
  type WrittenRecord,
} from "./group-image.ts";
import { decodeGroupRecord, encodeGroupRecord } from "./record-codec.ts";
import { isShareRecord, replayShareRecord } from "./share-image.ts";

type GroupMachine = StateMachine<GroupTable, GroupRecord, undefined, WrittenRecord | TransactionEndRecord>;

export function createGroupMachine(name: string, log: Log, isLoading: () => boolean): GroupMachine {
  // During loading no one else holds a state, so its maps are changed in place instead of copied.
  let owned: OwnedMaps | undefined = new WeakSet();
  return {
    name,
    initial: noGroups,
    replay: (groups, entries) => {
      if (!isLoading()) owned = undefined;
      return { state: replayGroupRecords(groups, entries, owned), change: undefined };
    },
    encode: encodeGroupRecord,
    decode: (bytes) => {
      try {
        return decodeGroupRecord(bytes);
      } catch (error) {
        if (!(error instanceof BrokerError || error instanceof ProtocolError)) throw error;
        // Another program or a newer release wrote it. One such record must not stop all groups of the shard.
        log.error({ shard: name, error: error.message }, "could not read a group record");
        return { kind: "other" };
      }
    },
    // The log is compacted: it keeps the last record of every key.
    snapshots: null,
  };
}

/** Ids of the groups that have offsets in one open transaction, or had them before they were deleted. */
type GroupsInTransaction = ReadonlySet<string>;

/** The groups of one shard. */
export class GroupTable {
  readonly #groups: BucketTable<GroupImage>;
  /** By producer id. */
  readonly #transactions: BucketTable<GroupsInTransaction>;

  constructor(groups: BucketTable<GroupImage>, transactions: BucketTable<GroupsInTransaction>) {
    this.#groups = groups;
    this.#transactions = transactions;
  }

  get size(): number {
    return this.#groups.size;
  }

  get(groupId: string): GroupImage | null {
    return this.#groups.get(groupId);
  }

  values(): Iterable<GroupImage> {
    return this.#groups.values();
  }

  /** Null if the producer has no open transaction with offsets in this shard. */
  groupsInTransaction(producerId: number): GroupsInTransaction | null {
    return this.#transactions.get(String(producerId));
  }

  with(
    groups: ReadonlyMap<string, GroupImage | null>,
    transactions: ReadonlyMap<number, GroupsInTransaction | null>,
    owned: OwnedMaps,
  ): GroupTable {
    const changed = [...transactions].map(
      ([producerId, groupIds]) => [String(producerId), groupIds] as const,
    );
    return new GroupTable(
      this.#groups.with(groups, owned),
      changed.length === 0 ? this.#transactions : this.#transactions.with(changed, owned),
    );
  }
}

export const noGroups = new GroupTable(BucketTable.empty(), BucketTable.empty());

// ---- Replay ----

/**
 * `owned`: maps that this call may change in place; it adds the maps that it creates. Pass the same set to
 * the next call only if no one else has seen the state in between.
 */
export function replayGroupRecords(
  groups: GroupTable,
  entries: readonly ReplayEntry<GroupRecord>[],
  owned: OwnedMaps = new Set(),
): GroupTable {
  const draft = new TableDraft(groups, owned);
  for (const { record, envelope } of entries) {
    if (record.kind === "other") continue;
    if (record.kind === "transactionEnd") draft.endTransaction(record);
    else draft.replay(record, envelope.offset);
  }
  return draft.finish();
}

/** The groups and open transactions that the replayed records change. */
class TableDraft {
  readonly #base: GroupTable;
  readonly #owned: OwnedMaps;
  readonly #groups = new Map<string, GroupDraft>();
  readonly #transactions = new Map<number, GroupsInTransaction | null>();

  constructor(base: GroupTable, owned: OwnedMaps) {
    this.#base = base;
    this.#owned = owned;
  }

  replay(record: WrittenRecord, recordOffset: number): void {
    this.#group(record.groupId).replay(record, recordOffset);
    if (record.kind !== "offset" || record.producer === undefined) return;
    const { producerId } = record.producer;
    const groupIds = this.#groupsInTransaction(producerId);
    if (!groupIds?.has(record.groupId))
      this.#transactions.set(producerId, new Set(groupIds).add(record.groupId));
  }

  endTransaction({ producerId, isCommit }: TransactionEndRecord): void {
    const groupIds = this.#groupsInTransaction(producerId);
    if (groupIds === null) return;
    for (const groupId of groupIds) this.#group(groupId).endTransaction(producerId, isCommit);
    this.#transactions.set(producerId, null);
  }

  finish(): GroupTable {
    if (this.#groups.size === 0) return this.#base;
    const groups = new Map([...this.#groups].map(([groupId, draft]) => [groupId, draft.finish()]));
    return this.#base.with(groups, this.#transactions, this.#owned);
  }

  #group(groupId: string): GroupDraft {
    const known = this.#groups.get(groupId);
    if (known !== undefined) return known;
    const draft = new GroupDraft(this.#base.get(groupId), groupId, this.#owned);
    this.#groups.set(groupId, draft);
    return draft;
  }

  #groupsInTransaction(producerId: number): GroupsInTransaction | null {
    const changed = this.#transactions.get(producerId);
    return changed === undefined ? this.#base.groupsInTransaction(producerId) : changed;
  }
}

const unknownMetadata: MemberMetadata = {
  instanceId: null,
  rackId: null,
  clientId: "",
  clientHost: "",
  subscribedTopicNames: [],
  subscribedTopicRegex: null,
  rebalanceTimeoutMs: -1,
  serverAssignor: null,
  classic: null,
};

interface TopicPartition {
  readonly topic: string;
  readonly partition: number;
}

type Mutable<T> = { -readonly [Key in keyof T]: T[Key] };

/** One group while records are replayed on it. Copies each map that is not owned before its first change. */
class GroupDraft {
  readonly #group: Mutable<GroupImage>;
  readonly #owned: OwnedMaps;
  #consumerCopy: Mutable<ConsumerGroupImage> | null = null;

  constructor(base: GroupImage | null, groupId: string, owned: OwnedMaps) {
    this.#owned = owned;
    this.#group =
      base === null
        ? { groupId, classic: null, consumer: null, offsets: new Map(), pendingOffsets: noPendingOffsets }
        : { ...base };
  }

  /** Null if nothing is left of the group. */
  finish(): GroupImage | null {
    const { classic, consumer, offsets, pendingOffsets } = this.#group;
    const isEmpty = classic === null && consumer === null && offsets.size === 0 && pendingOffsets.size === 0;
    return isEmpty && this.#group.share === undefined ? null : this.#group;
  }

  /** `recordOffset` is the record's offset in __consumer_offsets. */
  replay(record: WrittenRecord, recordOffset: number): void {
    if (record.kind === "offset") {
      const { topic, partition, value, producer } = record;
      if (value === null || producer === undefined)
        this.#setOffset({ topic, partition }, value, recordOffset);
      else this.#addPending({ topic, partition }, { value, recordOffset }, producer.producerId);
      return;
    }
    if (record.kind === "classicGroup") {
      this.#group.classic = record.value;
      return;
    }
    if (isShareRecord(record)) {
      this.#group.share = replayShareRecord(this.#group.share, record, this.#owned);
      return;
    }
    // A tombstone must not create a group that has ended.
    if (record.value === null && this.#group.consumer === null) return;
    switch (record.kind) {
      case "groupEpoch":
        if (record.value === null) this.#group.consumer = null;
        else this.#consumer().epoch = record.value.epoch;
        return;
      case "subscribedTopics":
        this.#consumer().topics = record.value ?? new Map();
        return;
      case "member":
        this.#replayMember(record.memberId, record.value);
        return;
      case "targetEpoch":
        this.#consumer().targetEpoch = record.value?.epoch ?? 0;
        return;
      case "targetAssignment": {
        const consumer = this.#consumer();
        const target = ownedMap(consumer.target, this.#owned);
        setOrDelete(target, record.memberId, record.value);
        consumer.target = target;
        return;
      }
      case "currentAssignment":
        this.#replayAssignment(record.memberId, record.value);
        return;
      case "regex": {
        const consumer = this.#consumer();
        const regexes = ownedMap(consumer.regexes, this.#owned);
        setOrDelete(regexes, record.regex, record.value);
        consumer.regexes = regexes;
      }
    }
  }

  #addPending({ topic, partition }: TopicPartition, offset: PendingOffset, producerId: number): void {
    const pending = ownedMap(this.#group.pendingOffsets, this.#owned);
    const ofProducer = ownedMap(pending.get(producerId) ?? new Map(), this.#owned);
    const ofTopic = ownedMap(ofProducer.get(topic) ?? new Map(), this.#owned);
    ofTopic.set(partition, offset);
    ofProducer.set(topic, ofTopic);
    pending.set(producerId, ofProducer);
    this.#group.pendingOffsets = pending;
  }

  endTransaction(producerId: number, isCommit: boolean): void {
    const ended = this.#group.pendingOffsets.get(producerId);
    if (ended === undefined) return;
    const pending = ownedMap(this.#group.pendingOffsets, this.#owned);
    pending.delete(producerId);
    this.#group.pendingOffsets = pending;
    if (!isCommit) return;
    for (const [topic, partitions] of ended)
      for (const [partition, { value, recordOffset }] of partitions)
        this.#setOffset({ topic, partition }, value, recordOffset);
  }

  #setOffset(at: TopicPartition, value: StoredOffset | null, recordOffset: number): void {
    this.#dropOlderPending(at, recordOffset);
    const { topic, partition } = at;
    if (value === null && !this.#group.offsets.get(topic)?.has(partition)) return;
    const offsets = ownedMap(this.#group.offsets, this.#owned);
    this.#group.offsets = offsets;
    const ofTopic = ownedMap(offsets.get(topic) ?? new Map(), this.#owned);
    setOrDelete(ofTopic, partition, value);
    if (ofTopic.size === 0) offsets.delete(topic);
    else offsets.set(topic, ofTopic);
  }

  /** Older offsets of the partition in open transactions will not take effect. */
  #dropOlderPending({ topic, partition }: TopicPartition, recordOffset: number): void {
    for (const [producerId, ofProducer] of this.#group.pendingOffsets) {
      const found = ofProducer.get(topic)?.get(partition);
      if (found === undefined || found.recordOffset > recordOffset) continue;
      const pending = ownedMap(this.#group.pendingOffsets, this.#owned);
      const topics = ownedMap(ofProducer, this.#owned);
      const partitions = ownedMap(topics.get(topic)!, this.#owned);
      partitions.delete(partition);
      if (partitions.size === 0) topics.delete(topic);
      else topics.set(topic, partitions);
      if (topics.size === 0) pending.delete(producerId);
      else pending.set(producerId, topics);
      this.#group.pendingOffsets = pending;
    }
  }

  #replayMember(memberId: string, metadata: MemberMetadata | null): void {
    const consumer = this.#consumer();
    const members = ownedMap(consumer.members, this.#owned);
    consumer.members = members;
    if (metadata === null) members.delete(memberId);
    else members.set(memberId, { ...initialAssignment, ...members.get(memberId), ...metadata, memberId });
  }

  #replayAssignment(memberId: string, assignment: CurrentAssignment | null): void {
    if (assignment === null && !this.#group.consumer!.members.has(memberId)) return;
    const consumer = this.#consumer();
    const members = ownedMap(consumer.members, this.#owned);
    consumer.members = members;
    // In a compacted log the member's metadata may come after its assignment.
    const member = members.get(memberId) ?? { ...unknownMetadata, ...initialAssignment, memberId };
    members.set(memberId, { ...member, ...(assignment ?? initialAssignment) });
  }

  /** Returns the group's consumer protocol state, ready to be changed. */
  #consumer(): Mutable<ConsumerGroupImage> {
    const current = this.#group.consumer;
    if (current !== null && this.#consumerCopy === current) return current;
    const copy = { ...(current ?? emptyConsumerGroup) };
    this.#consumerCopy = copy;
    this.#group.consumer = copy;
    return copy;
  }
}

function setOrDelete<K, V>(map: Map<K, V>, key: K, value: V | null): void {
  if (value === null) map.delete(key);
  else map.set(key, value);
}
