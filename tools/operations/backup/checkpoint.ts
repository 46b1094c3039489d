// core: what a backup stores, and under which keys. docs/reference/backup-format.md describes both.
//
//     checkpoints/0000000041-20270104T211500Z-3f9c2a7be1d0
//     drafts/0000000042-20270104T212030Z-77b1c09d2e4a
//     topics/orders.5d41402abc4b/0/0000000041-a1b2c3d4e5f6
//
// Every key has the number of the checkpoint that it was written for, and a random part, so nothing is ever
// overwritten. A checkpoint refers only to objects with its own number, and to those that its predecessor
// refers to. That rule is all that pruning and concurrent runs rely on (prune.ts).
import type { TopicPartition } from "../../../client/topic-partition.ts";
import type { ShareState } from "../../../proto/peer/peer-api.ts";
import type { Acl } from "../../../proto/security/acl.ts";
import type { StoredLog } from "./stored-log.ts";

export interface StoredPartition extends StoredLog {
  /** The offsets of commit markers whose transactions came after the checkpoint. A restore aborts those. */
  readonly undone: readonly number[];
}

export interface StoredTopic {
  readonly name: string;
  readonly topicId: string;
  /** Its folder under topics/. */
  readonly folder: string;
  readonly replicationFactor: number;
  /** The effective values, and the names of those that are set on the topic itself. */
  readonly settings: { readonly values: Readonly<Record<string, string>>; readonly own: readonly string[] };
  readonly partitions: readonly StoredPartition[];
}

export interface StoredOffset extends TopicPartition {
  readonly offset: number;
  readonly metadata?: string;
  /** For a share group, if its cluster tells which records are unfinished. */
  readonly progress?: Pick<ShareState, "end" | "ranges"> | undefined;
}

export interface StoredGroup {
  readonly id: string;
  readonly isShare: boolean;
  readonly offsets: readonly StoredOffset[];
  /** Only share groups have any. */
  readonly settings: Readonly<Record<string, string>>;
}

/** A topic that earlier checkpoints have. `number` is that of the last one. */
export interface FormerTopic {
  readonly name: string;
  readonly topicId: string;
  readonly number: number;
  readonly offsets: number;
}

export interface Checkpoint {
  readonly id: string;
  /** The checkpoint from which it continues. */
  readonly parentId: string | null;
  /** Unix time at which the cluster was in this state. */
  readonly takenMs: number;
  readonly clusterId: string;
  /** The ids of the brokers' internal topics. Together with the others, they identify the cluster. */
  readonly internalIds: readonly string[];
  readonly topics: readonly StoredTopic[];
  readonly groups: readonly StoredGroup[];
  readonly acls: readonly Acl[];
  readonly formerTopics: readonly FormerTopic[];
  /** How the checkpoint is incomplete or inconsistent, with remedies. */
  readonly problems: readonly string[];
  /** What it lacks by design. */
  readonly notes: readonly string[];
  /** The number of the newest checkpoint without problems, up to this one; 0 if there is none. */
  readonly lastClean: number;
}

/** What a long run has uploaded so far, from which the next run continues. */
export interface Draft {
  readonly parentId: string | null;
  /** By `logFolder`. */
  readonly logs: Readonly<Record<string, StoredLog>>;
  /** The topics that were copied again because the cluster had lost records. */
  readonly truncated: readonly string[];
}

export const checkpointsPrefix = "checkpoints/";
export const draftsPrefix = "drafts/";
export const topicsPrefix = "topics/";

const timedId = /^\d{10}-(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z-[\da-f]{12}$/;
const spanKey = /^(topics\/[\w.-]+\/\d+\/)(\d{10}-[\da-f]{12})$/;

export function numberText(number: number): string {
  return String(number).padStart(10, "0");
}

/** Of a checkpoint, draft or span. */
export function numberOf(id: string): number {
  return Number(id.slice(0, 10));
}

/** For a checkpoint or draft. `random` has 12 hexadecimal digits. */
export function timedIdOf(number: number, timeMs: number, random: string): string {
  return `${numberText(number)}-${new Date(timeMs).toISOString().replace(/[-:]|\.\d+/g, "")}-${random}`;
}

export function isTimedId(id: string): boolean {
  return timedId.test(id);
}

/** Unix ms, rounded down to the second. */
export function timeOf(id: string): number {
  return Date.parse(id.replace(timedId, "$1-$2-$3T$4:$5:$6Z"));
}

/** For messages, as in "checkpoint 41 (2027-01-04T21:15:00Z)". */
export function checkpointText(id: string): string {
  return `checkpoint ${numberOf(id)} (${new Date(timeOf(id)).toISOString().replace(".000", "")})`;
}

export function logFolder({ folder }: Pick<StoredTopic, "folder">, partition: number): string {
  return `${topicsPrefix}${folder}/${partition}/`;
}

/** Null for a key that a backup did not write. */
export function parseSpanKey(key: string): { folder: string; id: string } | null {
  const match = spanKey.exec(key);
  return match && { folder: match[1]!, id: match[2]! };
}

/** An upper bound for its records, since markers and compacted records count. */
export function offsetsIn({ partitions }: StoredTopic): number {
  return partitions.reduce((sum, { start, end }) => sum + end - start, 0);
}

export function settingsOf({ settings }: Pick<StoredTopic, "settings">): {
  values: Map<string, string>;
  own: Set<string>;
} {
  return { values: new Map(Object.entries(settings.values)), own: new Set(settings.own) };
}
