// core: settings of a Raft node: its identity, its voters and its timing.
import type { Env } from "../../../base/ports/env.ts";
import type { Uuid } from "../../../base/uuid.ts";
import type { PeerAddress, Peers } from "../../../proto/peer/peer-api.ts";
import type { ReplicaLog } from "../../log/replica-log.ts";
import type { JournalEvents } from "../../machine/state-machine.ts";
import type { RaftTicks } from "../core/events.ts";

/** Without a directory id, any directory is accepted at first (see core/voters.ts). */
export interface ConfiguredVoter {
  readonly id: number;
  readonly host: string;
  readonly port: number;
  readonly directoryId?: Uuid;
}

export interface RaftTiming {
  /** The minimum time without a leader before an election. The actual time is up to twice as long. */
  readonly electionTimeoutMs: number;
  readonly tickMs: number;
  readonly heartbeatTicks: number;
}

/** There are 20 ticks in an election timeout, and a heartbeat every third tick. */
export function raftTiming(electionTimeoutMs = 1_000): RaftTiming {
  return { electionTimeoutMs, tickMs: Math.max(5, Math.floor(electionTimeoutMs / 20)), heartbeatTicks: 3 };
}

export function ticksOf({ electionTimeoutMs, tickMs, heartbeatTicks }: RaftTiming): RaftTicks {
  const election = Math.max(2, Math.round(electionTimeoutMs / tickMs));
  return { election, heartbeat: heartbeatTicks, seek: Math.min(election, heartbeatTicks + 1) };
}

/** Events of elections and connections, for the timeline of the node. */
export type RaftTimelineEvent =
  /** The node asks for pre-votes, for the first time since it last heard from a leader. */
  | { readonly kind: "pre-candidate"; readonly term: number }
  /** The node asks for votes. */
  | { readonly kind: "candidate"; readonly term: number }
  /** A message came from a voter, for the first time since the connection was opened. */
  | { readonly kind: "peer-heard"; readonly peer: number }
  /** The connection to a voter broke after a message had come. */
  | { readonly kind: "peer-connection-lost"; readonly peer: number };

export interface RaftNodeOptions {
  readonly env: Env;
  readonly clusterId: string;
  readonly nodeId: number;
  /**
   * The id of the folder with the log and the votes. The same node id with another directory is a different
   * voter.
   */
  readonly directoryId: Uuid;
  /** Differs for each process. Default: the directory's id. */
  readonly processId?: Uuid;
  /** Whether the node can be a voter, and lead. Default: true. */
  readonly mayVote?: boolean;
  /** As the only voter with an empty log, it first listens for an existing cluster (founding.ts). */
  readonly mayHaveLostLog?: boolean;
  /** No setting confirms `clusterId`. */
  readonly lacksClusterId?: boolean;
  /** The largest metadata.version that this node supports. Default: 0. */
  readonly versionMax?: number;
  /** All configured voters. */
  readonly voters: readonly ConfiguredVoter[];
  /** Another address of a voter, for when the settings lack it and the recorded one does not work. */
  otherAddressOf?(id: number): PeerAddress | null;
  /** An open log. The owner closes it after `stop`. */
  readonly log: ReplicaLog;
  /** An existing folder for the vote file and the snapshots. */
  readonly folder: string;
  /** These connections carry only Raft messages, so that data cannot delay them. */
  readonly peers: Peers;
  readonly events: JournalEvents;
  readonly timing?: RaftTiming;
  onTimelineEvent?(event: RaftTimelineEvent): void;
  /**
   * Offsets to keep in the log before the end of a snapshot, for followers that are a little behind. Default:
   * 10,000.
   */
  readonly trailingOffsets?: number;
}
