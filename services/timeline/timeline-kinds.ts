// core: the table of all kinds of events in a node's timeline. docs/operate/timeline.md is generated from it.
// The types make sure that it has exactly the kinds that the code records.
import type { ControllerEvent } from "../../cluster/controller/controller-events.ts";
import type { RaftTimelineEvent } from "../../cluster/raft/driver/raft-settings.ts";
import type { ReplicationEvent } from "../../cluster/replication/replication-deps.ts";

/** Kinds recorded by the node itself. */
type NodeEventKind = "started" | "stopping" | "elected" | "controller-lost";

/**
 * The connection closed, no response came for half a session, the controller refused the session, or another
 * controller became active.
 */
export type SessionLoss = "closed" | "silent" | "refused" | "moved";

/** Changes of a broker's session with the controller, recorded by the broker. */
export type SessionEvent =
  | { readonly kind: "session-opened"; readonly controller: number }
  | { readonly kind: "session-lost"; readonly controller: number; readonly reason: SessionLoss };

export type TimelineKind =
  | NodeEventKind
  | RaftTimelineEvent["kind"]
  | ControllerEvent["kind"]
  | ReplicationEvent["kind"]
  | SessionEvent["kind"];

interface KindNote {
  readonly by: "every node" | "active controller" | "broker" | "leader" | "follower" | "replica";
  /** The names of the values in `detail`, in order. */
  readonly fields: readonly string[];
  readonly meaning: string;
}

const replica = ["broker", "topic", "partition", "epoch"];
const replicaFields = (...further: string[]): string[] => [...replica, ...further];

export const timelineKinds: Readonly<Record<TimelineKind, KindNote>> = {
  started: {
    by: "every node",
    fields: ["node"],
    meaning: "the process has started and takes part in the cluster",
  },
  stopping: {
    by: "every node",
    fields: ["node"],
    meaning: "the node was asked to stop, and moves its leaderships to others",
  },
  "peer-heard": {
    by: "every node",
    fields: ["node", "peer"],
    meaning: "the first message arrived from another voter, at startup or after a lost connection",
  },
  "peer-connection-lost": {
    by: "every node",
    fields: ["node", "peer"],
    meaning: "the connection to another voter closed",
  },
  "pre-candidate": {
    by: "every node",
    fields: ["node", "term"],
    meaning:
      "the node knows no leader and asks whether it could be elected; recorded once until a leader is known",
  },
  candidate: {
    by: "every node",
    fields: ["node", "term"],
    meaning: "the node asks for votes to become the active controller in this term",
  },
  elected: {
    by: "every node",
    fields: ["node", "term"],
    meaning: "`node` is the leader of the metadata log; on that node itself: it was elected",
  },
  "controller-lost": {
    by: "every node",
    fields: ["node", "term"],
    meaning: "no leader of the metadata log is known; `node` is -1",
  },
  "session-opened": {
    by: "broker",
    fields: ["broker", "controller"],
    meaning: "the controller accepted this broker's session",
  },
  "session-lost": {
    by: "broker",
    fields: ["broker", "controller", "reason"],
    meaning:
      "the session ended: closed, silent (no response for half a session), refused, or moved (to another " +
      "controller)",
  },
  "controller-active": {
    by: "active controller",
    fields: ["epoch"],
    meaning: "this node is the active controller",
  },
  "controller-resigned": {
    by: "active controller",
    fields: ["epoch"],
    meaning: "this node is no longer the active controller",
  },
  "session-connection-lost": {
    by: "active controller",
    fields: ["broker"],
    meaning: "a broker's heartbeat connection closed; its session ends soon unless it reconnects",
  },
  "heartbeat-missed": {
    by: "active controller",
    fields: ["broker"],
    meaning: "a broker missed two heartbeats; recorded once until the next one arrives",
  },
  "session-expired": {
    by: "active controller",
    fields: ["broker"],
    meaning: "a broker's session expired because no heartbeat arrived in time",
  },
  registered: {
    by: "active controller",
    fields: ["broker", "brokerEpoch"],
    meaning: "a broker's process registered",
  },
  fenced: {
    by: "active controller",
    fields: ["broker"],
    meaning: "a broker was fenced: it leads no partition, and clients do not see it",
  },
  unfenced: {
    by: "active controller",
    fields: ["broker"],
    meaning: "a broker was unfenced: it can lead partitions, and clients see it",
  },
  "shutting-down": {
    by: "active controller",
    fields: ["broker"],
    meaning: "a broker is shutting down, and its leaderships move to others",
  },
  unregistered: {
    by: "active controller",
    fields: ["broker"],
    meaning: "a broker was removed from the cluster",
  },
  "replicas-changed": {
    by: "active controller",
    fields: ["topic", "partition", "replicas", "adding", "removing"],
    meaning: "a reassignment of a partition began, finished, or was cancelled",
  },
  "leader-moved": {
    by: "active controller",
    fields: ["topic", "partition", "from", "to", "epoch"],
    meaning: "a new leader epoch of a partition is committed; -1: it has no leader",
  },
  "unclean-election": {
    by: "active controller",
    fields: ["topic", "partition", "leader"],
    meaning: "the new leader may lack committed records, which are then lost",
  },
  "in-sync-changed": {
    by: "active controller",
    fields: ["topic", "partition", "isr", "left", "joined"],
    meaning: "a change of the in-sync replicas of a partition is committed",
  },
  "topic-created": {
    by: "active controller",
    fields: ["topic", "partitions"],
    meaning: "a topic was created",
  },
  "topic-deleted": {
    by: "active controller",
    fields: ["topic", "partitions"],
    meaning: "a topic was deleted",
  },
  "became-leader": {
    by: "leader",
    fields: replicaFields("end", "highWatermark"),
    meaning: "this broker leads the partition and accepts writes; `end` and `highWatermark` of its log",
  },
  "first-acknowledged-write": {
    by: "leader",
    fields: replicaFields("highWatermark"),
    meaning: "the first record written under this leader is committed: producers with acks=all get responses",
  },
  "in-sync-shrunk": {
    by: "leader",
    fields: replicaFields("isr", "left"),
    meaning: "replicas left the in-sync replicas of this leader",
  },
  "in-sync-expanded": {
    by: "leader",
    fields: replicaFields("isr", "joined"),
    meaning: "replicas joined the in-sync replicas of this leader",
  },
  "caught-up": {
    by: "follower",
    fields: replicaFields("end", "records"),
    meaning:
      "a replica that was behind has all committed records of its leader; `records` is how many it copied",
  },
  truncated: {
    by: "follower",
    fields: replicaFields("from", "to", "belowHighWatermark"),
    meaning: "a replica truncated its log from `from` to `to`: its leader does not have those records",
  },
  "replica-offline": {
    by: "replica",
    fields: replicaFields("reason"),
    meaning: "the log directory of a replica failed",
  },
};
