// core: which transactions are open, for how long, and which of them may be aborted.

interface Described {
  readonly state: string;
  readonly startedAtMs: number;
}

/** The transaction is open, or its outcome is being written. */
export const openStates = ["Ongoing", "PrepareCommit", "PrepareAbort"] as const;

export function isOpen({ state }: Described): boolean {
  return openStates.some((open) => open === state);
}

/** How long the transaction has been open; null if it has ended. */
export function openMsOf(one: Described, nowMs: number): number | null {
  return isOpen(one) && one.startedAtMs >= 0 ? Math.max(0, nowMs - one.startedAtMs) : null;
}

/** An idle producer may continue, and an outcome that is decided cannot change. */
export function isAbortable({ state }: Described): boolean {
  return state === "Ongoing";
}
