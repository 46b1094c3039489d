// core: the delivery states that a share group's coordinator keeps for the leaders of its partitions.
//
// Three numbers order the writes. The state epoch changes when an operator sets the offset, the leader epoch
// when another leader loads the state, and the version with each snapshot.

import type { Uuid } from "../../../base/uuid.ts";
import { BrokerError, ErrorCode } from "../../../proto/errors.ts";
import type { PartitionId, SharePage, ShareState, ShareSyncResult } from "../../../proto/peer/peer-api.ts";
import { partitionKey } from "../../../proto/share.ts";
import type { Decision } from "../../machine/state-machine.ts";
import type { TopicImage } from "../../metadata/image.ts";
import { noPages, type ShareGroupImage, type ShareRecord } from "../state/share-image.ts";

/** An epoch or offset that is not known yet. */
export const unknown = -1;

/** With an unknown `start`, the leader applies share.auto.offset.reset. */
export function newShareState(
  { topicId, partition }: PartitionId,
  stateEpoch: number,
  start: number,
): ShareState {
  const epochs = { stateEpoch, leaderEpoch: unknown, logEpoch: unknown };
  const counts = { failedCount: 0, deletedCount: 0 };
  return { topicId, partition, ...epochs, version: 0, end: start, ...counts, ranges: [], ...noPages };
}

/**
 * The ranges of these states include the delayed ones. Partitions that were added while the group had no
 * members have a state too, because it will read them from offset 0.
 */
export function statesOf(
  group: ShareGroupImage,
  topic: TopicImage | undefined,
  partitions: readonly number[] = [...(topic?.partitions.keys() ?? [])],
): ShareState[] {
  const stored = topic && group.states.get(topic.topicId);
  return partitions.flatMap((partition) => {
    const at = topic?.partitions[partition];
    return stored && at ? [wholeState(group, stored.get(partition) ?? newShareState(at, unknown, 0))] : [];
  });
}

function pagesOf({ pages }: ShareGroupImage, at: PartitionId): SharePage[] {
  return [...(pages.get(partitionKey(at))?.values() ?? [])];
}

export function wholeState(group: ShareGroupImage, state: ShareState): ShareState {
  const delayed = pagesOf(group, state).flatMap(({ ranges }) => ranges);
  if (delayed.length === 0) return state;
  return { ...state, ranges: [...state.ranges, ...delayed].sort((one, other) => one.first - other.first) };
}

function pageRecord(groupId: string, { topicId, partition }: PartitionId, one: SharePage): ShareRecord {
  const value = one.ranges.length === 0 ? null : { ranges: one.ranges };
  return { kind: "sharePage", groupId, topicId, partition, page: one.page, value };
}

export function deletePages(groupId: string, group: ShareGroupImage, at: PartitionId): ShareRecord[] {
  return pagesOf(group, at).map(({ page }) => pageRecord(groupId, at, { page, ranges: [] }));
}

export function stateRecord(groupId: string, value: ShareState): ShareRecord {
  return { kind: "shareState", groupId, topicId: value.topicId, partition: value.partition, value };
}

export function deleteStates(
  groupId: string,
  group: ShareGroupImage,
  isDeleted: (topicId: Uuid) => boolean,
): ShareRecord[] {
  const records: ShareRecord[] = [];
  for (const [topicId, partitions] of group.states)
    if (isDeleted(topicId))
      for (const partition of partitions.keys())
        records.push(...deletePages(groupId, group, { topicId, partition }), {
          kind: "shareState",
          groupId,
          topicId,
          partition,
          value: null,
        });
  return records;
}

/** Clients treat this code as the end of their locks, and carry on. */
export function replacedState(groupId: string): BrokerError {
  return new BrokerError("NOT_LEADER_OR_FOLLOWER", `the offsets of share group "${groupId}" were changed`);
}

/** Stores the given states, and loads those whose state epoch is unknown. */
export function decideSync(
  groupId: string,
  group: ShareGroupImage,
  states: readonly ShareState[],
): Decision<ShareRecord, ShareSyncResult[]> {
  const records: ShareRecord[] = [];
  const reply = states.map((sent): ShareSyncResult => {
    const stored = group.states.get(sent.topicId)?.get(sent.partition);
    const error = refusalOf(groupId, sent, stored);
    if (error !== null) return { errorCode: error.code, errorMessage: error.message, loaded: [] };
    const isLoad = sent.stateEpoch === unknown;
    const state = isLoad ? { ...stored!, leaderEpoch: sent.leaderEpoch } : sent;
    // A load always writes, because only a commit proves that this coordinator has the latest state.
    if (isLoad || state.leaderEpoch > stored!.leaderEpoch || state.version > stored!.version)
      records.push(
        stateRecord(groupId, { ...state, ...noPages }),
        ...state.pages.map((page) => pageRecord(groupId, state, page)),
      );
    const loaded = isLoad ? [{ ...state, pages: pagesOf(group, state) }] : [];
    return { errorCode: ErrorCode.NONE, errorMessage: "", loaded };
  });
  return { records, reply };
}

function refusalOf(groupId: string, sent: ShareState, stored: ShareState | undefined): BrokerError | null {
  if (stored === undefined) {
    const text = `share group "${groupId}" has not subscribed to this partition; join the group first`;
    return new BrokerError("UNKNOWN_TOPIC_OR_PARTITION", text);
  }
  if (sent.leaderEpoch < stored.leaderEpoch)
    return new BrokerError(
      "NOT_LEADER_OR_FOLLOWER",
      `the leader of epoch ${stored.leaderEpoch} has taken over`,
    );
  if (sent.stateEpoch === unknown) return null;
  if (sent.stateEpoch !== stored.stateEpoch) return replacedState(groupId);
  // After an unclean election, delayed records in the lost pages would pass for finished. The leader reloads.
  const text = `the coordinator of share group "${groupId}" has lost its latest progress`;
  return stored.version < sent.baseVersion ? new BrokerError("NOT_LEADER_OR_FOLLOWER", text) : null;
}
