// core: builds the DescribeQuorum request and interprets its response (KIP-595).
import { ErrorCode } from "../../proto/errors.ts";
import type { ResponseOf } from "../../proto/kafka/apis.ts";
import { brokerError } from "../errors.ts";

export interface QuorumMember {
  readonly id: number;
  /** Identifies the directory of its metadata log; all zeros if unknown. */
  readonly directoryId: string;
  readonly logEndOffset: number;
  /** When it last fetched, in Unix ms; -1 if unknown. */
  readonly lastFetchMs: number;
  /** When it was last caught up, in Unix ms; -1 if unknown. */
  readonly lastCaughtUpMs: number;
}

export interface QuorumDescription {
  readonly leaderId: number;
  /** The leader's term. */
  readonly leaderEpoch: number;
  /** The metadata log is committed below this offset. */
  readonly highWatermark: number;
  readonly voters: readonly QuorumMember[];
  readonly observers: readonly QuorumMember[];
  /** Addresses at which other nodes reach it; empty if the brokers do not report them. */
  readonly nodes: readonly { readonly id: number; readonly host: string; readonly port: number }[];
}

const metadataTopic = "__cluster_metadata";

export const quorumRequest = { topics: [{ topicName: metadataTopic, partitions: [{ partitionIndex: 0 }] }] };

/** Throws BrokerError if the response has an error code. */
export function readQuorum(response: ResponseOf<"DescribeQuorum">): QuorumDescription {
  const partition = response.topics[0]?.partitions[0];
  const code = response.errorCode !== ErrorCode.NONE ? response.errorCode : (partition?.errorCode ?? -1);
  if (partition === undefined || code !== ErrorCode.NONE) {
    throw brokerError("describe the quorum", code, response.errorMessage ?? partition?.errorMessage ?? null);
  }
  const toMember = (row: (typeof partition.currentVoters)[number]): QuorumMember => ({
    id: row.replicaId,
    directoryId: row.replicaDirectoryId,
    logEndOffset: row.logEndOffset,
    lastFetchMs: row.lastFetchTimestamp,
    lastCaughtUpMs: row.lastCaughtUpTimestamp,
  });
  return {
    leaderId: partition.leaderId,
    leaderEpoch: partition.leaderEpoch,
    highWatermark: partition.highWatermark,
    voters: partition.currentVoters.map(toMember),
    observers: partition.observers.map(toMember),
    nodes: response.nodes.flatMap(({ nodeId: id, listeners: [listener] }) =>
      listener === undefined ? [] : [{ id, host: listener.host, port: listener.port }],
    ),
  };
}
