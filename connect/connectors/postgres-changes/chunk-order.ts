// Checks that the stream has a place for a chunk of a backfill. Transactions can become visible in another
// order than that of their commit records, so a snapshot may have missed one and seen the next.
import type { Message, RowMessage } from "./pgoutput.ts";

export interface ChunkSnapshot {
  /** What the snapshot has seen committed before this LSN. */
  readonly walEnd: bigint;
  readonly sees: (xid: number) => boolean;
}

/**
 * A chunk goes before the first transaction that it has not seen. Returns false if it includes a change that
 * comes later, and null if only further messages can tell.
 */
export function fitsInto(
  messages: readonly Message[],
  { walEnd, sees }: ChunkSnapshot,
  hasRow: (change: RowMessage) => boolean,
): boolean | null {
  let isAfterChunk = false;
  let isSeen = false;
  for (const message of messages) {
    if (message.tag === "keepalive" && message.lsn >= walEnd) return true;
    if (message.tag === "commit" && message.endLsn >= walEnd) return true;
    if (message.tag === "row" && isAfterChunk && isSeen && hasRow(message)) return false;
    if (message.tag !== "begin") continue;
    if (message.commitLsn >= walEnd) return true;
    isSeen = sees(message.xid);
    isAfterChunk ||= !isSeen;
  }
  return isAfterChunk ? null : true;
}
