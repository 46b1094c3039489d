// core: builds and validates Raft messages, and merges those of one turn. The fields of each kind:
//
//   hello          first message on a stream, or from a node that is not a voter and hears no leader.
//                  granted: the sender can be a voter; echo: for the transport (driver/voter-link.ts);
//                  commitEnd, payload (its recorded voters): of the sender, in the first message
//   preVote, vote  previousEnd, previousEpoch: end and last epoch of the sender's log; transfer. A pre-vote
//                  has the term in which the sender would campaign
//   *Reply         granted. A granted pre-vote has the term of the request, a refused one that of the sender
//   append         payload: batches that follow (previousEnd, previousEpoch); commitEnd; round: number of the
//                  message, unique in a term. Without batches it is a heartbeat, a probe or a new commit end.
//                  (0, -1) matches every log
//   appendReply    granted: the log agrees with the leader's up to previousEnd, and is on disk up to
//                  durableEnd; round: the newest seen. Refused: the logs can agree up to (previousEpoch,
//                  previousEnd) at most; round: that of the refused append
//   snapshot       payload: bytes of snapshot (snapshotEnd, snapshotEpoch) from piecePosition on; lastPiece;
//                  round
//   snapshotReply  piecePosition: the next piece that is needed; granted: no more is needed, durableEnd as in
//                  appendReply; round: that of the piece
//   timeoutNow     the receiver should campaign at once
//   voters         for a node that looks for the leader. payload: the voters in the sender's log (a
//                  VotersRecord); commitEnd: of the sender
import { limits } from "../../../base/limits.ts";
import type { RaftMessage, RaftMessageKind } from "../../../proto/peer/peer-api.ts";
import { spansOf } from "./log-matching.ts";

export const noBytes = new Uint8Array(0);

/** Terms are leader epochs, which have 31 bits in a record batch. */
const termMax = 2 ** 31 - 1;

export type MessageFields = Partial<RaftMessage> & Pick<RaftMessage, "kind" | "toId" | "term">;

/** Fields that are not given get empty values. */
export function makeMessage(
  from: { nodeId: number; directoryId: string; clusterId: string; versionMax: number; foundedMs?: number },
  fields: MessageFields,
): RaftMessage {
  return {
    clusterId: from.clusterId,
    fromId: from.nodeId,
    fromDirectoryId: from.directoryId,
    foundedMs: from.foundedMs ?? 0,
    previousEnd: 0,
    previousEpoch: 0,
    payload: noBytes,
    commitEnd: 0,
    round: 0,
    slowdown: 0,
    granted: false,
    durableEnd: 0,
    snapshotEnd: 0,
    snapshotEpoch: 0,
    piecePosition: 0,
    lastPiece: false,
    transfer: false,
    echo: false,
    seekers: 0,
    versionMax: from.versionMax,
    ...fields,
  };
}

const isCount = (value: number): boolean => Number.isSafeInteger(value) && value >= 0;

/** Why a message cannot come from a node of this cluster; null when it can. */
export function reasonToReject(
  message: RaftMessage,
  self: { nodeId: number; clusterId: string },
): string | null {
  const { term, fromId, toId, clusterId } = message;
  if (clusterId !== self.clusterId) return `it is from cluster "${clusterId}", not "${self.clusterId}"`;
  if (toId !== self.nodeId) return `it is for node ${toId}, not ${self.nodeId}`;
  if (fromId === self.nodeId) return `another node claims this node's id ${fromId}`;
  if (!isCount(fromId)) return `node id ${fromId} is impossible`;
  if (!isCount(term) || term > termMax) return `term ${term} is impossible`;
  const { previousEnd, previousEpoch, commitEnd, round, durableEnd } = message;
  const { snapshotEnd, snapshotEpoch, piecePosition } = message;
  const counts = [previousEnd, commitEnd, round, durableEnd, snapshotEnd, piecePosition];
  if (!counts.every(isCount)) return `one of its offsets ${counts} is impossible`;
  const epochs = [previousEpoch, snapshotEpoch];
  if (!epochs.every((epoch) => Number.isSafeInteger(epoch) && epoch >= -1)) {
    return `one of its epochs ${epochs} is impossible`;
  }
  return null;
}

const kindsOfLeaders: ReadonlySet<RaftMessageKind> = new Set(["append", "snapshot", "timeoutNow"]);

/** Only the leader of a term sends these kinds. */
export function isFromLeader(message: RaftMessage): boolean {
  return kindsOfLeaders.has(message.kind);
}

interface Run {
  readonly messages: RaftMessage[];
  end: number;
  bytes: number;
}

/** Merges consecutive appends, so that the follower writes to its log only once. */
export function mergeAppends(messages: readonly RaftMessage[]): RaftMessage[] {
  const merged: RaftMessage[] = [];
  let run: Run | null = null;
  for (const message of messages) {
    const end = message.kind === "append" ? endOf(message) : null;
    if (run !== null && end !== null && follows(run, message)) {
      run.messages.push(message);
      run.end = end;
      run.bytes += message.payload.length;
      continue;
    }
    if (run !== null) merged.push(joinRun(run));
    run = end === null ? null : { messages: [message], end, bytes: message.payload.length };
    if (end === null) merged.push(message);
  }
  if (run !== null) merged.push(joinRun(run));
  return merged;
}

/** The end offset of an append's batches; null if the append must not be merged. */
function endOf({ payload, previousEnd }: RaftMessage): number | null {
  if (payload.length === 0) return previousEnd;
  return spansOf(payload, previousEnd)?.at(-1)?.next ?? null;
}

function follows(run: Run, message: RaftMessage): boolean {
  const first = run.messages[0]!;
  return (
    message.fromId === first.fromId &&
    message.fromDirectoryId === first.fromDirectoryId &&
    message.term === first.term &&
    message.previousEnd === run.end &&
    run.bytes + message.payload.length <= limits.peerMessageBytesMax
  );
}

function joinRun({ messages }: Run): RaftMessage {
  const [first] = messages;
  const last = messages.at(-1)!;
  if (messages.length === 1) return first!;
  const payloads = messages.map(({ payload }) => payload).filter((payload) => payload.length > 0);
  const payload = payloads.length === 1 ? payloads[0]! : Buffer.concat(payloads);
  const commitEnd = Math.max(...messages.map((message) => message.commitEnd));
  return { ...first!, payload, commitEnd, round: last.round };
}
