// Finds the values that a new mask comes too late for.
import type { Capture, Target } from "./capture.ts";
import { backfillFlag, flagId } from "./table-flags.ts";
import { fullName } from "./table-selection.ts";

/** Flags the compacted topics that would keep the values of a newly masked or excluded column forever. */
export async function flagRevealedColumns(capture: Capture, targets: readonly Target[]): Promise<void> {
  const { known, flags, written } = capture;
  const hidden = new Set(capture.protectedColumns.newNames);
  for (const { table, definition, format } of hidden.size > 0 ? targets : []) {
    const name = fullName(table);
    const column = definition.columns.find(
      (each) => hidden.has(`${name}.${each.name}`) && known.hasHad(name, each.number),
    );
    const topic = column && capture.topicOfDeletes(format);
    if (!topic || !(await written?.describe(topic))?.isOnlyCompacted) continue;
    const problem =
      `${name}.${column.name} is hidden from now on, but the compacted topic ${topic} keeps its earlier ` +
      "values. The repair replaces each row, and compaction later removes the old ones. Files keep them, " +
      "and so does a SQL copy of an excluded column, until you drop it there.";
    flags.raise({ ...backfillFlag(flags, name, false, problem), id: flagId("revealed-values", name) });
  }
}
