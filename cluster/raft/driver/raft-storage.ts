// shell: the files of a Raft node: opens the vote, the latest snapshot and the log, checks that they are
// consistent, and trims the log after a snapshot.
import type { Env } from "../../../base/ports/env.ts";
import type { Uuid } from "../../../base/uuid.ts";
import { batch } from "../../../proto/batch/header.ts";
import { generationOf } from "../../../proto/peer/generations.ts";
import { retryWhileDiskFull } from "../../log/durability/atomic-file.ts";
import type { ReplicaLog } from "../../log/replica-log.ts";
import type { HardState } from "../core/events.ts";
import { type FormerVoterState, readFormerVoter } from "./former-voter.ts";
import { type Snapshot, SnapshotStore } from "./snapshot-store.ts";
import { VoteFile } from "./vote-file.ts";

export interface RaftStorage {
  readonly voteFile: VoteFile;
  readonly hardState: HardState;
  readonly snapshots: SnapshotStore;
  readonly snapshot: Snapshot | null;
  readonly formerVoter: FormerVoterState | null;
}

/** Throws an Error if the files are inconsistent. */
export async function openStorage(options: {
  env: Env;
  folder: string;
  nodeId: number;
  directoryId: Uuid;
  log: ReplicaLog;
}): Promise<RaftStorage> {
  const { env, folder, nodeId, directoryId, log } = options;
  const { disk, codecs } = env;
  const voteFile = new VoteFile({ disk, codecs, folder, nodeId, directoryId });
  const found = voteFile.read();
  const snapshots = new SnapshotStore(await env.kv.open(`${folder}/snapshots`), codecs);
  try {
    const snapshot = await snapshots.load();
    const isUsed = log.end > 0 || snapshot !== null;
    if (found === null && isUsed) {
      throw new Error(
        `the metadata folder "${folder}" has a log up to ${log.end} but no vote file: without its vote ` +
          "this node could vote twice in a term; remove it from the voters and add it again with an empty " +
          "folder",
      );
    }
    const hardState = found ?? { term: 0, vote: null };
    if (found === null) await retryWhileDiskFull(env.clock, () => voteFile.write(hardState));
    else await voteFile.syncFolder();
    alignLog(log, snapshot, folder);
    const formerVoter = readFormerVoter(disk, folder, generationOf(log.end));
    return { voteFile, hardState, snapshots, snapshot, formerVoter };
  } catch (error) {
    await snapshots.close();
    throw error;
  }
}

function alignLog(log: ReplicaLog, snapshot: Snapshot | null, folder: string): void {
  const end = snapshot?.end ?? 0;
  if (log.startOffset > end) {
    throw new Error(
      `the metadata log in "${folder}" begins at ${log.startOffset}, but the latest snapshot ends ` +
        `at ${end}: the entries in between are missing`,
    );
  }
  if (snapshot === null || end === log.startOffset) return;
  // The log lacks entries that the snapshot covers, or has different ones, because a crash lost entries or
  // undid a truncation. The snapshot reached the disk before the log was changed, so the snapshot wins.
  if (log.end >= end && log.epochAt(end - 1) === snapshot.epoch) return;
  log.truncateFullyAndStartAt(end);
  log.requestSync();
}

const trailingOffsetsByDefault = 10_000;

/** Deletes what the snapshot covers, except for `trailing` offsets for followers that are a little behind. */
export function trimLog(log: ReplicaLog, snapshotEnd: number, trailing = trailingOffsetsByDefault): void {
  const target = Math.max(log.startOffset, Math.min(snapshotEnd, log.end) - trailing);
  const start = batchBaseAt(log, target);
  if (start > log.startOffset) log.raiseStart(start);
}

/**
 * Base offset of the batch that holds `offset`; at the log end, `offset` itself. The log start must be at a
 * batch, because snapshots and appends end at one.
 */
export function batchBaseAt(log: ReplicaLog, offset: number): number {
  if (offset >= log.end) return offset;
  const bytes = log.read({ from: offset, upTo: offset + 1, maxBytes: 1, minOneBatch: true });
  return batch.baseOffset(bytes, 0);
}
