// port: what the leader's side of share groups needs from the rest of the broker.
import type { MemoryBudget, MemoryHold } from "../../base/memory-budget.ts";
import type { Env } from "../../base/ports/env.ts";
import type { Uuid } from "../../base/uuid.ts";
import type { DeadLettersRequest, ShareSyncRequest, ShareSyncResponse } from "../../proto/peer/peer-api.ts";
import type { ShareBrokerSettings } from "../metadata/group-configs.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { Partition } from "../replication/partition.ts";

export type SharedReplica = Pick<
  Partition,
  | "id"
  | "isLeader"
  | "leaderEpoch"
  | "possibleSuccessors"
  | "read"
  | "watch"
  | "logStartOffset"
  | "highWatermark"
  | "lastStableOffset"
  | "latestOffset"
  | "offsetForTimestamp"
  | "endOfEpoch"
>;

export interface ShareDeps extends Pick<Env, "clock" | "codecs" | "log" | "metrics"> {
  readonly settings: ShareBrokerSettings;
  readonly memory: MemoryBudget;
  image(): MetadataImage;
  replica(topicId: Uuid, partition: number): SharedReplica | undefined;
  /** Calls the group's coordinator. After a BrokerError, the states may or may not have been stored. */
  sync(request: ShareSyncRequest): Promise<ShareSyncResponse>;
  /** Resolves once the batch is committed. Rejects with BrokerError. */
  appendDeadLetters(request: DeadLettersRequest): Promise<void>;
}

export type RecordEvent =
  | "delivered"
  | "accepted"
  | "released"
  | "expired"
  | "rejected"
  | "exhausted"
  | "dead_lettered"
  | "removed";

export interface ShareContext extends ShareDeps {
  /** The memory of all sessions and windows. */
  readonly hold: MemoryHold;
  /**
   * That of their delayed records, and how many windows have any in each group that does. They get half the
   * share of `hold`.
   */
  readonly delays: { readonly hold: MemoryHold; readonly windows: Map<string, number> };
  lacksMemory(): boolean;
  /** Stands still while the broker does. */
  pacedMs(): number;
  count(event: RecordEvent, records: number): void;
}
