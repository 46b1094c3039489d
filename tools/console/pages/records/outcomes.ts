// Updates the rows of a live view whose transaction has ended.
import type { Ended } from "../../server/records/follow.ts";
import type { Row } from "../../server/records/rows.ts";

export function withOutcomes(rows: Row[], ended: readonly Ended[]): Row[] {
  if (ended.length === 0) return rows;
  const outcomes = new Map(
    ended.map(({ partition, offset, outcome }) => [`${partition}:${offset}`, outcome]),
  );
  return rows.map((row) => {
    const outcome = outcomes.get(`${row.partition}:${row.offset}`);
    if (outcome === undefined) return row;
    const { transaction: _, ...rest } = row;
    return outcome === "aborted" ? { ...rest, transaction: outcome } : rest;
  });
}
