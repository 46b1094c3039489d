// core: what clients can read of a partition: committed records, from the leader or a follower; and offsets
// by name, timestamp or leader epoch, from the leader. Also the choice of the replica to read from.
//
// Sources: kafka-protocol Fetch, ListOffsets, OffsetForLeaderEpoch; KIP-207 (OFFSET_NOT_AVAILABLE), KIP-392
// (reads from followers), KIP-595 (diverging epoch in a fetch); Kafka, RackAwareReplicaSelector
import { batch } from "../../proto/batch/header.ts";
import { BrokerError } from "../../proto/errors.ts";
import type { AbortedTransaction, BatchesAhead, EpochEnd, ReplicaLog } from "../log/replica-log.ts";
import type { TierPointer } from "../metadata/tiers.ts";
import type { LeaderState } from "./leader-state.ts";
import { endOfRemoteEpoch, NotLoadedError, type RemoteLog, remoteEpochAt } from "./remote-log.ts";

export type Isolation = "readUncommitted" | "readCommitted";

export interface PartitionReadOptions {
  offset: number;
  maxBytes: number;
  /** Returns the first batch whole, even if it is larger than `maxBytes`. */
  minOneBatch: boolean;
  isolation: Isolation;
  /** The expected leader epoch; -1 or absent: any. */
  currentLeaderEpoch?: number;
  /** Leader epoch of the last record that the reader has; -1 or absent: unknown. */
  lastFetchedEpoch?: number;
  /** True if a follower may respond (Fetch version 11 and later). Default: false. */
  mayReadFollower?: boolean;
  /** Room for the records in a buffer of the reader. */
  room?: RecordsRoom;
  /** What was read ahead for this reader. It changes nothing in the result. */
  ahead?: BatchesAhead | undefined;
  /**
   * If the read would wait for the disk, it returns no records and calls this. `loaded` resolves when the
   * reader should try again.
   */
  onCold?: ((loaded: Promise<void>) => void) | undefined;
  /** Like `onCold`, for records in tiered storage. Without it, the read throws this error. */
  onRemote?: ((error: NotLoadedError) => void) | undefined;
}

/** The remote part of a partition. Only its leader has the log. */
export interface RemotePart {
  readonly pointer: TierPointer;
  readonly log: RemoteLog | null;
}

interface RecordsRoom {
  readonly free: Uint8Array | undefined;
  /** Keeps these bytes, if they are at the front of `free`. */
  take(bytes: Uint8Array): void;
}

export interface PartitionRead {
  /** Whole batches, owned by the caller, or in its `room` or `ahead`. The first may begin before `offset`. */
  records: Uint8Array;
  highWatermark: number;
  lastStableOffset: number;
  logStartOffset: number;
  /** Where this reader has to stop: the high watermark, or the last stable offset. */
  readableEnd: number;
  /** The transactions whose records a reader of committed records must skip. */
  abortedTransactions: AbortedTransaction[];
  /** Where the reader's log diverges from this one, in which case there are no records; else null. */
  diverging: EpochEnd | null;
}

export interface OffsetResult {
  /** -1 if there is no such record. */
  offset: number;
  timestamp: number;
  leaderEpoch: number;
}

const noRecords = new Uint8Array(0);
const noTransactions: AbortedTransaction[] = [];
const noOffset: Readonly<OffsetResult> = { offset: -1, timestamp: -1, leaderEpoch: -1 };

/** A leader or a follower. */
interface ReadableReplica {
  readonly log: ReplicaLog;
  readonly highWatermark: number;
}

interface LeaderReplica extends ReadableReplica {
  readonly state: LeaderState;
}

/** Where readers of committed records stop. The first records of the open transaction may be deleted. */
export function lastStableOffsetOf({ log, highWatermark }: ReadableReplica): number {
  return Math.max(log.startOffset, log.lastStableOffset(highWatermark));
}

export function readPartition(
  replica: ReadableReplica,
  options: PartitionReadOptions,
  remote: RemotePart | null = null,
): PartitionRead {
  const { log, highWatermark } = replica;
  const { offset, maxBytes, minOneBatch, lastFetchedEpoch = -1, room, onCold } = options;
  const lastStableOffset = lastStableOffsetOf(replica);
  const isCommitted = options.isolation === "readCommitted";
  const readableEnd = isCommitted ? lastStableOffset : highWatermark;
  const logStartOffset = remote?.pointer.start ?? log.startOffset;
  const result = {
    highWatermark,
    lastStableOffset,
    logStartOffset,
    readableEnd,
    abortedTransactions: noTransactions,
  };
  if (offset < logStartOffset) throw outOfRange(logStartOffset, log.end, offset);
  if (offset < log.startOffset && remote!.log === null)
    throw new BrokerError("NOT_LEADER_OR_FOLLOWER", "only the leader reads from tiered storage");
  const diverges = ({ epoch, end }: EpochEnd): boolean => epoch !== lastFetchedEpoch || end < offset;
  // The first lookup is in memory; the second may read the disk.
  if (lastFetchedEpoch >= 0 && diverges(log.endOfEpoch(lastFetchedEpoch))) {
    const found = endOfEpochForReader(log, lastFetchedEpoch, remote?.pointer);
    if (diverges(found)) return { ...result, records: noRecords, diverging: found };
  }
  if (offset > log.end) throw outOfRange(logStartOffset, log.end, offset);
  if (offset >= readableEnd || (maxBytes === 0 && !minOneBatch))
    return { ...result, records: noRecords, diverging: null };
  if (offset < log.startOffset) {
    const batches = readRemote(remote!.log!, options, { localStart: log.startOffset, readableEnd });
    if (batches !== null) return { ...result, ...batches, diverging: null };
    return readPartition(replica, { ...options, offset: log.startOffset, lastFetchedEpoch: -1 }, remote);
  }
  const loaded = onCold === undefined ? null : log.preload({ from: offset, maxBytes });
  if (loaded !== null) {
    onCold!(loaded);
    return { ...result, records: noRecords, diverging: null };
  }
  const into = room?.free;
  const read = log.read({
    from: offset,
    upTo: readableEnd,
    maxBytes,
    minOneBatch,
    skipsEmptyBatches: true,
    into,
    isKept: true,
    ahead: options.ahead,
  });
  // A read that stops at an open transaction may use a few bytes of a large buffer, and would keep all of it.
  const isBorrowed = read.buffer === into?.buffer || read.buffer === options.ahead?.bytes.buffer;
  const records = isBorrowed || 2 * read.length >= read.buffer.byteLength ? read : Buffer.from(read);
  room?.take(records);
  const abortedTransactions =
    isCommitted && records.length > 0
      ? log.abortedTransactions({ from: offset, upTo: endOfBatches(records, offset) })
      : noTransactions;
  return { ...result, records, abortedTransactions, diverging: null };
}

/** Skips empty batches, as a local read does. Null if the next record is in the local log. */
function readRemote(
  remote: RemoteLog,
  { offset, maxBytes, minOneBatch, isolation, room, onRemote }: PartitionReadOptions,
  { localStart, readableEnd }: { readonly localStart: number; readonly readableEnd: number },
): Pick<PartitionRead, "records" | "abortedTransactions"> | null {
  const nothing = { records: noRecords, abortedTransactions: noTransactions };
  try {
    const read = (from: number) => remote.read({ from, upTo: readableEnd, maxBytes });
    let found = read(offset);
    while (batch.recordCount(found.records, 0) === 0) {
      const next = batch.nextOffset(found.records, 0);
      if (next >= readableEnd) break;
      if (next >= localStart) return null;
      found = read(next);
    }
    const { length } = found.records;
    if (length > maxBytes && !minOneBatch) return nothing;
    const into = room?.free;
    const records = into && length <= into.length ? into.subarray(0, length) : Buffer.allocUnsafeSlow(length);
    records.set(found.records);
    room?.take(records);
    const isCommitted = isolation === "readCommitted";
    return { records, abortedTransactions: isCommitted ? found.abortedTransactions : noTransactions };
  } catch (error) {
    if (!(error instanceof NotLoadedError) || onRemote === undefined) throw error;
    onRemote(error);
    return nothing;
  }
}

/** The offset after the last of these whole batches, which were read at offset `from`. */
export function endOfBatches(bytes: Uint8Array, from: number): number {
  let end = from;
  for (let at = 0; at < bytes.length; at += batch.byteLength(bytes, at)) end = batch.nextOffset(bytes, at);
  return end;
}

/**
 * The end of `epoch` for a client, which treats an end below its position as a truncation. If the records are
 * gone, the client gets the latest possible end: the log start after retention, or the end of a gap left by
 * compaction. Followers get the earliest possible end, since they must not keep records that the leader
 * lacks.
 */
export function endOfEpochForReader(log: ReplicaLog, epoch: number, pointer?: TierPointer | null): EpochEnd {
  const found = log.endOfEpoch(epoch);
  if (epoch < 0) return found;
  if (found.epoch < 0 && pointer) return endOfRemoteEpoch(pointer, epoch, log.afterGap(log.startOffset));
  if (found.epoch < 0) return { epoch, end: log.afterGap(log.startOffset) };
  const end = log.afterGap(found.end);
  return end > found.end ? { epoch, end } : found;
}

function outOfRange(start: number, end: number, offset: number): BrokerError {
  const text = `offset ${offset} is not in the log, which has offsets ${start} to ${end}`;
  return new BrokerError("OFFSET_OUT_OF_RANGE", text);
}

// ---- Offsets ----

export function latestOffset(leader: LeaderReplica, isolation: Isolation): OffsetResult {
  const { state } = leader;
  if (!state.knowsLatest) throw notAvailable(state);
  return { offset: readableEndOf(leader, isolation), timestamp: -1, leaderEpoch: state.leaderEpoch };
}

function readableEndOf(replica: ReadableReplica, isolation: Isolation): number {
  return isolation === "readCommitted" ? lastStableOffsetOf(replica) : replica.highWatermark;
}

export function earliestOffset(
  { log, state }: LeaderReplica,
  pointer: TierPointer | null = null,
): OffsetResult {
  const startOffset = pointer?.start ?? log.startOffset;
  if (startOffset < log.startOffset)
    return { offset: startOffset, timestamp: -1, leaderEpoch: remoteEpochAt(pointer!, startOffset) };
  const leaderEpoch = startOffset < log.end ? log.epochAt(startOffset) : state.leaderEpoch;
  return { offset: startOffset, timestamp: -1, leaderEpoch };
}

export function latestTieredOffset(pointer: TierPointer | null): OffsetResult {
  if (pointer === null || pointer.key === "") return noOffset;
  return { offset: pointer.end - 1, timestamp: -1, leaderEpoch: remoteEpochAt(pointer, pointer.end - 1) };
}

/** The first record with a timestamp >= `timestamp`. */
export function offsetForTimestamp(
  leader: LeaderReplica,
  { timestamp, isolation }: { readonly timestamp: number; readonly isolation: Isolation },
  remote: RemoteLog | null = null,
): OffsetResult {
  const { log, state } = leader;
  const found =
    remote?.findTimestamp(timestamp) ??
    log.findTimestamp(timestamp, { upTo: readableEndOf(leader, isolation) });
  if (found !== null) return found;
  // The record may be committed without this leader knowing it yet.
  if (!state.knowsLatest) throw notAvailable(state);
  return noOffset;
}

export function maxTimestamp(
  leader: LeaderReplica,
  isolation: Isolation,
  remote: RemotePart | null = null,
): OffsetResult {
  if (!leader.state.knowsLatest) throw notAvailable(leader.state);
  const local = leader.log.findMaxTimestamp({ upTo: readableEndOf(leader, isolation) }) ?? noOffset;
  if (!remote?.log || local.timestamp > remote.pointer.maxTimestamp) return local;
  return remote.log.findTimestamp(Math.max(local.timestamp, remote.log.maxTimestamp())) ?? local;
}

function notAvailable({ leaderEpoch, highWatermark, epochStart }: LeaderState): BrokerError {
  const text =
    `the new leader of epoch ${leaderEpoch} knows the high watermark only up to ${highWatermark}, ` +
    `not to the start of its epoch at ${epochStart}`;
  return new BrokerError("OFFSET_NOT_AVAILABLE", text);
}

// ---- Reads from followers ----

/** An in-sync follower that the consumer can reach. */
export interface ReadCandidate {
  readonly nodeId: number;
  readonly rack: string | null;
  readonly logStartOffset: number;
  readonly logEndOffset: number;
}

/**
 * Selects a follower in the consumer's rack that has the offset, or null to read from the leader. Prefers the
 * highest log end offset, then the lowest id.
 */
export function selectReadReplica(options: {
  rack: string;
  offset: number;
  leaderRack: string | null;
  followers: readonly ReadCandidate[];
}): number | null {
  const { rack, offset, leaderRack, followers } = options;
  if (rack === "" || leaderRack === rack) return null;
  let best: ReadCandidate | null = null;
  for (const follower of followers) {
    if (follower.rack !== rack) continue;
    if (offset < follower.logStartOffset || offset > follower.logEndOffset) continue;
    const ahead = best === null ? 1 : follower.logEndOffset - best.logEndOffset;
    if (best === null || ahead > 0 || (ahead === 0 && follower.nodeId < best.nodeId)) best = follower;
  }
  return best?.nodeId ?? null;
}
