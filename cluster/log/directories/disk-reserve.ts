// core: who may use how much of a disk's reserve (ottla.log.dir.reserve.bytes). As a disk fills up, writers
// are refused in this order; the numbers are the free space at that point with the default of 16 MiB:
//
//   producers      16 MiB
//   replicas       10 MiB   followers, so that they take what their leaders have just accepted: the marker
//                           of an open transaction comes after that
//   groups          5 MiB   joins and offset commits
//   transactions    4 MiB   state and markers, so that read_committed consumers get past open transactions;
//                           also followers of both internal topics
//   metadata        0       the metadata log; votes, checkpoints and indexes are never refused either
import { batch } from "../../../proto/batch/header.ts";

/** The writers that may use a part of the reserve. */
export type ReserveUser = "replicas" | "groups" | "transactions" | "metadata";

/** A larger reserve gives groups more time, but the metadata needs no more than this. */
const metadataBytesMax = 64 * 1024 * 1024;

/** The bytes that a writer must leave free. A writer of `false` may not use the reserve at all. */
export function bytesLeftFree(reserveBytes: number, user: ReserveUser | false): number {
  const metadataBytes = Math.min(reserveBytes / 4, metadataBytesMax);
  switch (user) {
    case false:
      return reserveBytes;
    case "replicas":
      return reserveBytes - metadataBytes * 1.5;
    case "groups":
      return metadataBytes * 1.25;
    case "transactions":
      return metadataBytes;
    case "metadata":
      return 0;
  }
}

/** Which writer an append counts as. `logUser` is the one that applies to appends on the log's leader. */
export function reserveUserOf(
  batches: Uint8Array,
  { logUser, isLeader }: { logUser: ReserveUser | false; isLeader: boolean },
): ReserveUser | false {
  if (logUser === "metadata") return logUser;
  if (hasOnlyMarkers(batches)) return "transactions";
  if (isLeader) return logUser;
  return logUser === false ? "replicas" : "transactions";
}

function hasOnlyMarkers(batches: Uint8Array): boolean {
  for (let at = 0; at < batches.length; at += batch.byteLength(batches, at))
    if (!batch.isControl(batches, at)) return false;
  return true;
}
