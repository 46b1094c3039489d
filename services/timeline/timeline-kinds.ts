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
    meaning: "the process started",
  },
  stopping: {
    by: "every node",
    fields: ["node"],
    meaning: "the node was asked to stop",
  },
  "peer-heard": {
    by: "every node",
    fields: ["node", "peer"],
    meaning: "another voter was heard from",
  },
  "peer-connection-lost": {
    by: "every node",
    fields: ["node", "peer"],
    meaning: "the connection to another voter closed",
  },
  "pre-candidate": {
    by: "every node",
    fields: ["node", "term"],
    meaning: "the node knows no leader, and starts a pre-vote",
  },
  candidate: {
    by: "every node",
    fields: ["node", "term"],
    meaning: "the node requests votes",
  },
  elected: {
    by: "every node",
    fields: ["node", "term"],
    meaning: "`node` leads the metadata log",
  },
  "controller-lost": {
    by: "every node",
    fields: ["node", "term"],
    meaning: "the metadata log has no known leader",
  },
  "session-opened": {
    by: "broker",
    fields: ["broker", "controller"],
    meaning: "the controller accepted this broker's session",
  },
  "session-lost": {
    by: "broker",
    fields: ["broker", "controller", "reason"],
    meaning: "the session ended: closed, silent, refused or moved",
  },
  "controller-active": {
    by: "active controller",
    fields: ["epoch"],
    meaning: "this node became the active controller",
  },
  "controller-resigned": {
    by: "active controller",
    fields: ["epoch"],
    meaning: "this node resigned",
  },
  "session-connection-lost": {
    by: "active controller",
    fields: ["broker"],
    meaning: "a broker's heartbeat connection closed",
  },
  "heartbeat-missed": {
    by: "active controller",
    fields: ["broker"],
    meaning: "a broker missed two heartbeats",
  },
  "session-expired": {
    by: "active controller",
    fields: ["broker"],
    meaning: "a broker's session expired",
  },
  registered: {
    by: "active controller",
    fields: ["broker", "brokerEpoch"],
    meaning: "a broker registered",
  },
  fenced: {
    by: "active controller",
    fields: ["broker"],
    meaning: "a broker was fenced, and hidden from clients",
  },
  unfenced: {
    by: "active controller",
    fields: ["broker"],
    meaning: "a broker can lead partitions",
  },
  "broker-set-aside": {
    by: "active controller",
    fields: ["broker", "evidence"],
    meaning: "a slow broker was set aside",
  },
  "broker-reinstated": {
    by: "active controller",
    fields: ["broker", "evidence"],
    meaning: "a broker is no longer set aside",
  },
  "shutting-down": {
    by: "active controller",
    fields: ["broker"],
    meaning: "a broker is handing over its leaderships",
  },
  unregistered: {
    by: "active controller",
    fields: ["broker"],
    meaning: "a broker was removed from the cluster",
  },
  "replicas-changed": {
    by: "active controller",
    fields: ["topic", "partition", "replicas", "adding", "removing"],
    meaning: "a reassignment began, finished or was cancelled",
  },
  "leader-moved": {
    by: "active controller",
    fields: ["topic", "partition", "from", "to", "epoch"],
    meaning: "a new leader epoch began; -1 means no leader",
  },
  "unclean-election": {
    by: "active controller",
    fields: ["topic", "partition", "leader"],
    meaning: "the new leader may lack committed records",
  },
  "in-sync-changed": {
    by: "active controller",
    fields: ["topic", "partition", "isr", "left", "joined"],
    meaning: "an ISR change was committed",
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
    meaning: "this broker leads the partition",
  },
  "first-acknowledged-write": {
    by: "leader",
    fields: replicaFields("highWatermark"),
    meaning: "this leader committed its first record",
  },
  "in-sync-shrunk": {
    by: "leader",
    fields: replicaFields("isr", "left"),
    meaning: "replicas left the ISR",
  },
  "in-sync-expanded": {
    by: "leader",
    fields: replicaFields("isr", "joined"),
    meaning: "replicas joined the ISR",
  },
  "caught-up": {
    by: "follower",
    fields: replicaFields("end", "records"),
    meaning: "a replica caught up by copying `records` records",
  },
  truncated: {
    by: "follower",
    fields: replicaFields("from", "to", "belowHighWatermark"),
    meaning: "a replica dropped records that its leader lacks",
  },
  "replica-offline": {
    by: "replica",
    fields: replicaFields("reason"),
    meaning: "a replica's log directory failed",
  },
};
