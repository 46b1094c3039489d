// core: a share group as its records in __consumer_offsets describe it, and how those records change it.

import type { Uuid } from "../../../base/uuid.ts";
import type { ShareMemberValue } from "../../../proto/kafka/generated/messages.ts";
import type { PartitionId, SharePage, ShareState } from "../../../proto/peer/peer-api.ts";
import { partitionKey } from "../../../proto/share.ts";
import { type OwnedMaps, ownedMap } from "../shard/bucket-table.ts";

export type ShareMember = Readonly<ShareMemberValue>;

export interface ShareGroupImage {
  /** Rises whenever the assignment has to be computed again. */
  readonly epoch: number;
  readonly members: ReadonlyMap<string, ShareMember>;
  /** By topic id and partition. The partitions of a topic have no gaps. */
  readonly states: ReadonlyMap<Uuid, ReadonlyMap<number, ShareState>>;
  /** By `partitionKey` and page. The states themselves have none. */
  readonly pages: ReadonlyMap<string, ReadonlyMap<number, SharePage>>;
}

/** The fields of a state that only travel between a leader and the coordinator. */
export const noPages: Pick<ShareState, "pages" | "baseVersion"> = { pages: [], baseVersion: 0 };

export const emptyShareGroup: ShareGroupImage = {
  epoch: 0,
  members: new Map(),
  states: new Map(),
  pages: new Map(),
};

export function shareGroupStateOf({ members }: ShareGroupImage): "Empty" | "Stable" {
  return members.size === 0 ? "Empty" : "Stable";
}

/** A null value is a tombstone. That of `shareGroup` ends the group. */
export type ShareRecord = { readonly groupId: string } & (
  | { readonly kind: "shareGroup"; readonly value: { readonly epoch: number } | null }
  | { readonly kind: "shareMember"; readonly memberId: string; readonly value: ShareMember | null }
  | ({ readonly kind: "shareState"; readonly value: ShareState | null } & PartitionId)
  | ({
      readonly kind: "sharePage";
      readonly page: number;
      readonly value: Pick<SharePage, "ranges"> | null;
    } & PartitionId)
);

export function isShareRecord(record: { readonly kind: string }): record is ShareRecord {
  return record.kind.startsWith("share");
}

/** In a compacted log, any record of a group can be its first. */
export function replayShareRecord(
  before: ShareGroupImage | undefined,
  record: ShareRecord,
  owned: OwnedMaps,
): ShareGroupImage | undefined {
  if (record.value === null && before === undefined) return undefined;
  const group = before ?? emptyShareGroup;
  if (record.kind === "shareGroup") return record.value === null ? undefined : { ...group, ...record.value };
  if (record.kind === "shareMember")
    return { ...group, members: changed(group.members, record.memberId, record.value, owned) };
  if (record.kind === "sharePage") {
    const { page, value } = record;
    const key = partitionKey(record);
    const own = changed(group.pages.get(key) ?? new Map(), page, value && { ...value, page }, owned);
    return { ...group, pages: changed(group.pages, key, own.size > 0 ? own : null, owned) };
  }
  const { topicId, partition, value } = record;
  const ofTopic = changed(group.states.get(topicId) ?? new Map(), partition, value, owned);
  return { ...group, states: changed(group.states, topicId, ofTopic.size > 0 ? ofTopic : null, owned) };
}

function changed<K, V>(map: ReadonlyMap<K, V>, key: K, value: V | null, owned: OwnedMaps): Map<K, V> {
  const own = ownedMap(map, owned);
  if (value === null) own.delete(key);
  else own.set(key, value);
  return own;
}
