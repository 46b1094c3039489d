// core: which transactions are open, for how long, and which of them may be aborted.
import type { TransactionDescription, TransactionState } from "../../admin/transaction-calls.ts";

/** The transaction is open, or its outcome is being written. */
export const openStates: readonly TransactionState[] = ["Ongoing", "PrepareCommit", "PrepareAbort"];

/** How long the transaction has been open; null if it has ended. */
export function openMsOf({ state, startedAtMs }: TransactionDescription, nowMs: number): number | null {
  return openStates.includes(state) && startedAtMs >= 0 ? Math.max(0, nowMs - startedAtMs) : null;
}

/** An idle producer may continue, and an outcome that is decided cannot change. */
export function isAbortable({ state }: Pick<TransactionDescription, "state">): boolean {
  return state === "Ongoing";
}
