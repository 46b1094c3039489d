// core: what both group protocols share: the interface that a group session drives, the member's identity in
// requests, and how errors are handled.
import { ErrorCode } from "../../proto/errors.ts";
import { asError, brokerError, hasClientCode, isRetriable } from "../errors.ts";

/** The identity that a member sends in its requests. */
export interface MemberIdentity {
  /** Empty if not a member. */
  readonly memberId: string;
  /** -1 if not a member. */
  readonly generationOrMemberEpoch: number;
  readonly groupInstanceId: string | null;
  readonly protocol: "classic" | "consumer" | null;
}

export interface Membership {
  identity(): MemberIdentity;
  /** True while the member is outside the group, or has yet to complete a join that is due. */
  readonly isJoining: boolean;
  /** Joins, and stays a member until `stop`. Rejects with the error that permanently ends the membership. */
  run(): Promise<void>;
  subscriptionChanged(): void;
  /** The application has requested a rebalance. */
  rejoin(reason: string): void;
  /** A commit was refused. */
  commitRefused(action: ErrorAction): void;
  /** The application has stopped polling. Leaves the group until `resume`, losing all partitions. */
  suspend(): void;
  resume(): void;
  /** Ends the membership without a request to the group; `run` resolves soon. */
  stop(): void;
  /** After `stop`: sends the request to leave the group. Never rejects. */
  leave(options: { isForGood: boolean; reason: string; timeoutMs: number }): Promise<void>;
}

export interface MembershipEvents {
  /** Called for each new generation or member epoch. */
  joined(how: { assignor: string | null; isLeader: boolean; leaderId: string | null }): void;
  rejoining(reason: string): void;
  /** The coordinator has accepted a heartbeat. */
  confirmed(): void;
  /** The member left voluntarily. */
  left(reason: string): void;
}

/** What a member does after a response or a failed request. */
export type ErrorAction =
  | { readonly kind: "none" }
  /** Send the request again after a while. */
  | { readonly kind: "retry"; readonly error: Error }
  /** The broker is not the coordinator, or cannot be reached: find the coordinator, then retry. */
  | { readonly kind: "findCoordinator"; readonly error: Error }
  /** The group is rebalancing: rejoin. */
  | { readonly kind: "rejoin"; readonly error: Error }
  /** The member was removed and lost all its partitions: join as a new member, with a new id if necessary. */
  | { readonly kind: "lost"; readonly error: Error; readonly needsNewId: boolean }
  /** The request had an older epoch of this member; the next heartbeat returns the current one. */
  | { readonly kind: "staleEpoch"; readonly error: Error }
  | { readonly kind: "fail"; readonly error: Error };

export const noAction: ErrorAction = { kind: "none" };

/** Maps an error code to an action, for heartbeats, joins, syncs, commits and offset fetches alike. */
export function actionFor(what: string, code: number, detail: string | object | null = null): ErrorAction {
  if (code === ErrorCode.NONE) return noAction;
  const error = brokerError(what, code, detail);
  switch (code) {
    case ErrorCode.NOT_COORDINATOR:
    case ErrorCode.COORDINATOR_NOT_AVAILABLE:
      return { kind: "findCoordinator", error };
    case ErrorCode.REBALANCE_IN_PROGRESS:
      return { kind: "rejoin", error };
    case ErrorCode.UNKNOWN_MEMBER_ID:
      return { kind: "lost", error, needsNewId: true };
    case ErrorCode.ILLEGAL_GENERATION:
    case ErrorCode.FENCED_MEMBER_EPOCH:
      return { kind: "lost", error, needsNewId: false };
    // The group keeps the partitions of a static member that died until its session is over.
    case ErrorCode.UNRELEASED_INSTANCE_ID:
      return { kind: "retry", error };
    case ErrorCode.STALE_MEMBER_EPOCH:
      return { kind: "staleEpoch", error };
    default:
      return { kind: error.retriable ? "retry" : "fail", error };
  }
}

/** The action for a request that got no response. */
export function actionForFailure(failure: unknown): ErrorAction {
  const error = asError(failure);
  const isClosed = hasClientCode(error, "CLOSED");
  return { kind: isRetriable(error) && !isClosed ? "findCoordinator" : "fail", error };
}
