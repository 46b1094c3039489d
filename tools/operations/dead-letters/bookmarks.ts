// shell: reads how far a group's dead letters have been sent back. sender.ts writes it.
//
// Each group has a bookmark in each partition of a dead-letter topic. Bookmarks live in a compacted topic,
// because committed offsets expire after a week, and every letter that is kept longer would then run again.
//
// That topic is the group's own, so that teams cannot touch each other's progress. Release 0.5, and logins
// with the ACLs for it, use one topic for all groups. A redrive reads and writes both as far as they exist
// and it may, and copies the group's part of the shared one for the logins that may not.
import type { ClientEnv } from "../../../base/ports/env.ts";
import type { AdminClient } from "../../../client/admin/admin.ts";
import { hasBrokerCode, hasClientCode } from "../../../client/errors.ts";
import type { ConnectionConfig } from "../../../client/options/connection-options.ts";
import type { TopicPartition } from "../../../client/topic-partition.ts";
import { readTable } from "../../../client/topics/topic-table.ts";
import { redriveTopicOf, sharedRedriveTopic } from "../../../proto/security/redrive-names.ts";
import { grantCommand } from "../access/visibility.ts";

export interface ClusterAccess {
  readonly env: ClientEnv;
  readonly connection: ConnectionConfig;
  readonly admin: AdminClient;
}

/** Stored as JSON. All letters up to `offset` have been sent back, except for the listed ones. */
export interface Bookmark {
  readonly offset: number;
  /** Of the record at `offset`. It identifies the log and, unlike a topic id, survives a mirror. */
  readonly timestamp: number;
  readonly refused: readonly number[];
  /** Letters that were being sent, and may have arrived. */
  readonly inDoubt: readonly number[];
  /** How to find their copies: by this timestamp, in the topic `to` or else in their own. */
  readonly sending?: { readonly timestamp: number; readonly to?: string | undefined } | undefined;
  /** The latest redrives, oldest first. The letters from each offset on were not sent before its time. */
  readonly runs?: readonly (readonly [offset: number, ms: number])[] | undefined;
  /** Every letter has gone to its own topic, so all that topic's readers have got it. */
  readonly isDirect?: boolean | undefined;
}

/** The group's entries in one topic. */
type Table = ReadonlyMap<string, string> | "missing" | "denied";

export interface Progress {
  readonly own: Table;
  readonly shared: Table;
}

export const noBookmark: Bookmark = { offset: -1, timestamp: -1, refused: [], inDoubt: [] };

export const bookmarkKey = (groupId: string, { topic, partition }: TopicPartition): string =>
  `${topic} ${partition} ${groupId}`;

export function parseBookmarkKey(key: string): { topic: string; groupId: string } {
  const [topic = "", , ...group] = key.split(" ");
  return { topic, groupId: group.join(" ") };
}

/** Marks that the group's topic has everything that the shared one had. */
export const copiedKey = (groupId: string): string => bookmarkKey(groupId, { topic: "", partition: -1 });

export const entriesOf = (table: Table): ReadonlyMap<string, string> =>
  typeof table === "string" ? new Map() : table;

async function readEntries(access: ClusterAccess, topic: string, groupId: string): Promise<Table> {
  const { env, connection, admin } = access;
  try {
    await admin.describeTopics([topic]);
    const all = await readTable({ env, connection, topic, consumer: { isolation: "readCommitted" } });
    return new Map([...all].filter(([key]) => parseBookmarkKey(key).groupId === groupId));
  } catch (error) {
    if (hasClientCode(error, "UNKNOWN_TOPIC")) return "missing";
    if (hasBrokerCode(error, "TOPIC_AUTHORIZATION_FAILED")) return "denied";
    throw error;
  }
}

export function grantOfProgress(access: ClusterAccess, groupId: string): Promise<string> {
  return grantCommand(access, ["create,read,write", `topic:${redriveTopicOf(groupId)}`]);
}

export async function readProgress(access: ClusterAccess, groupId: string): Promise<Progress> {
  const [own, shared] = await Promise.all([
    readEntries(access, redriveTopicOf(groupId), groupId),
    readEntries(access, sharedRedriveTopic, groupId),
  ]);
  return { own, shared };
}

/** Rejects if both topics are denied: letters would otherwise pass for unsent. */
export function checkReadable(groupId: string, { own, shared }: Progress): void {
  if (own !== "denied" || shared !== "denied") return;
  throw new Error(
    "this login may not read which letters have been sent back. Give it the role worker, consumer with " +
      `failure-topics, or read on the dead letters and on topic:${redriveTopicOf(groupId)}`,
  );
}

/** Null unless the group's progress may be entirely in a topic that this login cannot read. */
export async function doubtAbout(
  access: ClusterAccess,
  groupId: string,
  { own, shared }: Progress,
): Promise<string | null> {
  if (entriesOf(own).size + entriesOf(shared).size > 0 || ![own, shared].includes("denied")) return null;
  const [topic, remedy] =
    own === "denied"
      ? [redriveTopicOf(groupId), `To allow the check, run ${await grantOfProgress(access, groupId)}`]
      : [
          sharedRedriveTopic,
          "An administrator can end this for all groups with `ottla group migrate-redrives --execute`",
        ];
  return (
    `cannot check which letters have been sent back, because this login may not read ${topic}. ${remedy}. ` +
    "Without it, letters may be sent twice"
  );
}

/** For two bookmarks in the same log. A letter has been sent back if either says so. */
export function merged(one: Bookmark, other: Bookmark): Bookmark {
  const isOpen = (at: number): boolean =>
    [one, other].every(
      ({ offset, refused, inDoubt }) => at > offset || [...refused, ...inDoubt].includes(at),
    );
  const open = (list: "refused" | "inDoubt"): number[] =>
    [...new Set([...one[list], ...other[list]])].filter(isOpen);
  const isDirect = one.isDirect && other.isDirect;
  return {
    ...(other.offset > one.offset ? other : one),
    isDirect,
    refused: open("refused"),
    inDoubt: open("inDoubt"),
  };
}
