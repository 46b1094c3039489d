// Reads the tables that enter the capture while the stream is running.
//
// A snapshot holds up the stream, and so all other tables. A table that is large, or that a long transaction
// is loading, is therefore backfilled instead, if it has a key.
import type { SourceContext, SourceRecord } from "../../connector.ts";
import { fullMessage } from "../../errors.ts";
import type { Backfill } from "./backfill.ts";
import type { Capture, Target } from "./capture.ts";
import type { Position } from "./offsets.ts";
import {
  beginSnapshot,
  checkReadable,
  queryOf,
  readSnapshot,
  UnreadableTable,
  waitForWriters,
} from "./snapshot.ts";
import { backfillFlag } from "./table-flags.ts";
import { fullName, type Survey } from "./table-selection.ts";

const rowsMax = 100_000;
const writersMs = 3_000;

const oidsOf = ({ members }: Target): number[] => members.map(({ table }) => table.oid);

export async function* readPending(
  context: Pick<SourceContext, "log" | "stalled">,
  { capture, backfill }: { readonly capture: Capture; readonly backfill: Backfill },
  survey: Survey,
  position: Position,
): AsyncGenerator<readonly SourceRecord[]> {
  const { known, flags, server } = capture;
  if (known.pending.length === 0) return;
  const isBusy = !(await waitForWriters(capture, context, writersMs));
  for (const target of await capture.targets(survey)) {
    const pending = oidsOf(target).filter((oid) => known.pending.includes(oid));
    if (pending.length === 0) continue;
    const isWhole = pending.length === target.members.length;
    const mayBackfill = isWhole && !server.isStandby && queryOf(capture, survey, target).order.length > 0;
    const name = fullName(target.table);
    const skip = (): void => {
      known.note(name, known.repeatsOf(name) ? { repeats: undefined } : { lacksRows: true });
      known.skipSnapshot(pending);
    };
    if (mayBackfill && (isBusy || capture.rowsIn(target.table.oid) >= rowsMax)) {
      backfill.add(target.table.oid, false, "repair");
      skip();
      continue;
    }
    await checkReadable(capture, survey, [target]).catch((error: unknown) => {
      if (!(error instanceof UnreadableTable)) throw error;
      const problem = `Consumers lack the existing rows of ${name}, because ${fullMessage(error)}`;
      flags.raise(backfillFlag(flags, name, false, problem));
      skip();
    });
  }
  if (known.pending.length === 0) return;
  if (isBusy) await waitForWriters(capture, context);
  await beginSnapshot(capture.session);
  yield* readSnapshot(capture, position, null, context.log);
}
