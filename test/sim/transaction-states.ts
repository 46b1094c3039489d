// test: checks the order of records in __transaction_state: which state may follow which, and what must not
// change in between.
import type { Transaction, TransactionState } from "../../cluster/coordinator/transactions/transaction.ts";

const next: Readonly<Record<TransactionState, readonly TransactionState[]>> = {
  // Without a transaction, an abort only raises the epoch.
  Empty: ["Empty", "Ongoing", "CompleteAbort"],
  Ongoing: ["Ongoing", "PrepareCommit", "PrepareAbort"],
  PrepareCommit: ["CompleteCommit"],
  PrepareAbort: ["CompleteAbort"],
  CompleteCommit: ["Empty", "Ongoing", "CompleteCommit", "CompleteAbort"],
  CompleteAbort: ["Empty", "Ongoing", "CompleteAbort"],
  Dead: [],
  PrepareEpochFence: [],
};

/**
 * Returns why the record `after` must not follow `before`, or null if it may. `after` is null if the id has
 * expired.
 */
export function transitionProblem(before: Transaction | null, after: Transaction | null): string | null {
  if (after === null) return before === null || isOver(before) ? null : `it expired while ${before.state}`;
  if (before === null) return after.state === "Empty" ? null : `it begins with ${after.state}`;
  if (!next[before.state].includes(after.state)) return `from ${before.state} to ${after.state}`;
  return epochProblem(before, after) ?? partitionsProblem(before, after);
}

function isOver({ state }: Transaction): boolean {
  return state === "Empty" || state === "CompleteCommit" || state === "CompleteAbort";
}

function epochProblem(before: Transaction, after: Transaction): string | null {
  const change = `${textOf(before)}, then ${textOf(after)}`;
  const isSameId = before.producerId === after.producerId;
  const isFirstEpoch = [0, before.producerEpoch + 1].includes(after.producerEpoch);
  if (!isSameId) return isOver(after) && isFirstEpoch ? null : `another producer: ${change}`;
  const raised = after.producerEpoch - before.producerEpoch;
  if (raised < 0) return `the epoch went back: ${change}`;
  const isDecided = after.state === "PrepareCommit" || after.state === "PrepareAbort";
  if (isDecided && after.version >= 2 && raised !== 1) return `the epoch was not raised: ${change}`;
  if (after.state === "Ongoing" && raised !== 0) return `the epoch was raised: ${change}`;
  return null;
}

function partitionsProblem(before: Transaction, after: Transaction): string | null {
  if (isOver(after)) return after.partitions.size === 0 ? null : `it is over, and has partitions`;
  if (before.state !== "Ongoing") return null;
  for (const [topic, partitions] of before.partitions) {
    const lost = partitions.filter((partition) => !after.partitions.get(topic)?.includes(partition));
    if (lost.length > 0) return `it lost partitions ${lost} of ${topic}`;
  }
  return null;
}

function textOf({ state, producerId, producerEpoch }: Transaction): string {
  return `${state} of producer ${producerId}, epoch ${producerEpoch}`;
}
