// adapter: which handler call the running code belongs to, across `await`. This is how `commit`, `close` and
// `sendOffsets` know the current record. It involves no time or I/O, so the simulation uses it too.

import { AsyncLocalStorage } from "node:async_hooks";
import { sharedValue } from "../../base/shared-identity.ts";
import type { GroupOffsets, TransactionOffsets } from "../group/offset-commit.ts";

/** A transaction's offsets, from `sendOffsets` until the transaction ends. */
export interface OffsetClaim extends TransactionOffsets {
  /** Resolves once earlier offsets of these partitions have been sent: the last to arrive would win. */
  readonly ready: Promise<unknown>;
  /** They have reached the coordinator, or never will. */
  sent(): void;
  /** "uncertain" may be followed by another outcome. */
  ended(outcome: "committed" | "aborted" | "uncertain"): void;
}

/** Checks a transaction's offsets against the records of a run. */
export interface OffsetClaims {
  /**
   * `begunBy` is the call in which the transaction began. Returns null if the offsets belong to another
   * group. Throws ClientError COMMIT_FENCED or INVALID_OPTION.
   */
  claim(offsets: TransactionOffsets, begunBy: CurrentCall | undefined): OffsetClaim | null;
}

export interface CurrentCall {
  readonly run: OffsetClaims;
  /** The handler begins a transaction. Returns the function that reports its end. */
  beginTransaction(): (isCommitted: boolean) => void;
}

/** Marks offsets that come from a consumer with a run, so that they are claimed outside handlers too. */
export const runOfOffsets = Symbol.for("ottla.runOfOffsets");

// A producer and a consumer can come from different copies of the client.
const storage = sharedValue("currentCall", () => new AsyncLocalStorage<CurrentCall | undefined>());

/** Timers and callbacks that a handler has started keep its call after it has ended. */
export function currentCall(): CurrentCall | undefined {
  return storage.getStore();
}

export function withCall<Result>(call: CurrentCall | undefined, work: () => Result): Result {
  return storage.run(call, work);
}

/** The run that has to approve these offsets, if any. */
export function runOf(offsets: GroupOffsets): OffsetClaims | undefined {
  return (offsets as { [runOfOffsets]?: OffsetClaims })[runOfOffsets] ?? currentCall()?.run;
}
