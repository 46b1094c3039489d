// shell: `ottla log dump`: the intact records in a folder of segments, as a reader of committed records would
// get them.
import type { Env } from "../../base/ports/env.ts";
import { logOfLabel } from "../../cluster/log/durability/journal-format.ts";
import { readJournal } from "../../cluster/log/durability/journal-replay.ts";
import { baseOffsetsOf } from "../../cluster/log/file-names.ts";
import { OpenTransactions } from "../../cluster/log/open-transactions.ts";
import { segmentPath } from "../../cluster/log/salvage/examine-log.ts";
import { FileWindow, intactBatches } from "../../cluster/log/salvage/intact-batches.ts";
import { batch } from "../../proto/batch/header.ts";
import { type ReadRecord, readRecords } from "../../proto/batch/read.ts";

type DumpEnv = Pick<Env, "disk" | "codecs">;

export interface DumpSummary {
  records: number;
  /** Of transactions that were aborted, span damage, or have no marker in the folder. */
  uncommittedRecords: number;
  damagedBytes: number;
}

/** Counts in `summary` as it goes. */
export function* dumpFolder(env: DumpEnv, folder: string, summary: DumpSummary): Generator<ReadRecord> {
  const committedFirsts = new Set<number>();
  const interruptedFirsts = new Set<number>();
  let open = new OpenTransactions();
  for (const bytes of batchesIn(env, folder)) {
    if (typeof bytes === "number") {
      // Their markers may be lost, and the next ones those of later transactions.
      for (const [, firstOffset] of open) interruptedFirsts.add(firstOffset);
      continue;
    }
    const ended = open.note(bytes, 0);
    if (ended?.isCommit === true && !interruptedFirsts.has(ended.firstOffset))
      committedFirsts.add(ended.firstOffset);
  }
  open = new OpenTransactions();
  for (const bytes of batchesIn(env, folder)) {
    if (typeof bytes === "number") {
      summary.damagedBytes += bytes;
      continue;
    }
    open.note(bytes, 0);
    if (batch.isControl(bytes, 0)) continue;
    const isCommitted =
      !batch.isTransactional(bytes, 0) || committedFirsts.has(open.firstOffsetOf(batch.producerId(bytes, 0)));
    summary[isCommitted ? "records" : "uncommittedRecords"] += batch.recordCount(bytes, 0);
    if (isCommitted) yield* readRecords(bytes, 0, env.codecs);
  }
}

export function hasSegmentsToDump({ disk }: DumpEnv, folder: string): boolean {
  return disk.isDirectory(folder) && baseOffsetsOf(disk.list(folder)).length > 0;
}

/** True if the sync journal of this directory has records of the log with this name. */
export async function isInJournal(env: Env, directory: string, name: string): Promise<boolean> {
  const { runs } = await readJournal(env, directory);
  return runs.keys().some((label) => logOfLabel(label).name === name);
}

/** Yields the number of damaged bytes in their place. */
function* batchesIn({ disk, codecs }: DumpEnv, folder: string): Generator<Uint8Array | number> {
  for (const from of baseOffsetsOf(disk.list(folder))) {
    const opened = disk.open(segmentPath(folder, from), { create: false });
    try {
      const file = new FileWindow(opened);
      let position = 0;
      for (const found of intactBatches(file, codecs, { from, to: Number.POSITIVE_INFINITY })) {
        if (found === null) continue;
        if (found.position > position) yield found.position - position;
        position = found.position + found.bytes.length;
        yield found.bytes;
      }
      if (position < file.size) yield file.size - position;
    } finally {
      opened.close();
    }
  }
}
