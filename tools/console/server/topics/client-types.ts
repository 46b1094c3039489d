// The client's types that the API passes on, for the pages, which may not import the client.

export type { LagRow, TotalLag } from "../../../../client/core.ts";
export type {
  ConfigEntry,
  ConfigSource,
  GroupListing,
  GroupMember,
  GroupState,
  ShareDelivery,
} from "../../../../client/index.ts";
export type { LetterCount } from "../../../operations/dead-letters/backlog.ts";
export type { TierTotals } from "../../../operations/status/tier-totals.ts";
export type { PartitionLog } from "../../../operations/survey/topic-logs.ts";
