// shell: copies committed records aside before a follower truncates them. Its leader lacks them after an
// unclean election, or because it has lost files or was restored, so this may be their last copy.
import { DiskError, isDiskFull } from "../../base/disk-error.ts";
import { batch } from "../../proto/batch/header.ts";
import { walkBatches } from "../../proto/batch/walk.ts";
import { BrokerError } from "../../proto/errors.ts";
import type { LogDirectory } from "./directories/log-directory.ts";
import { paddedOffset } from "./file-names.ts";
import type { PartitionLog } from "./partition-log.ts";

const stepBytes = 1024 * 1024;

/** The records from an offset on. */
export interface Tail {
  readonly from: number;
  /** False if that is unknown. */
  readonly isCommitted: boolean;
}

interface Copy {
  readonly from: number;
  readonly end: number;
  readonly truncations: number;
  isDone: boolean;
}

const copies = new WeakMap<PartitionLog, Copy>();

/**
 * Must be called until it returns true: the records from `from` on are then on stable storage in a folder of
 * their own. Throws DiskFullError while committed ones do not fit.
 */
export function keepTail(directory: LogDirectory, log: PartitionLog, { from, isCommitted }: Tail): boolean {
  const { end, truncations, folder } = log;
  const known = copies.get(log);
  if (known?.isDone === false) return false;
  if (known?.end === end && known.truncations === truncations && known.from <= from) return true;
  const bytes = log.segments
    .filter((segment) => segment.end > from)
    .reduce(
      (sum, segment) => sum + segment.size - (segment.baseOffset < from ? segment.positionOf(from) : 0),
      0,
    );
  const hasRoom = directory.room.has(bytes, "replicas");
  // They were almost certainly never acknowledged, and the partition may need this replica to accept writes.
  if (!hasRoom && !isCommitted) return true;
  if (!hasRoom)
    throw directory.full(`${bytes} bytes of ${folder.name} must be set aside before they are truncated`);
  const copy = { from, end, truncations, isDone: false };
  copies.set(log, copy);
  const reason =
    `offsets ${from} to ${end - 1} of ${folder.name} were truncated because the leader lacked them. ` +
    (isCommitted
      ? "They include committed records"
      : "Unless it has lost files while both brokers were down, they were never committed");
  directory.aside
    .keep(folder.name, reason, (path) => write(directory, log, copy, path))
    .then(
      () => {
        copy.isDone = true;
      },
      (error: unknown) => {
        if (isDiskFull(error) && !isCommitted) copy.isDone = true;
        else copies.delete(log);
        if (error instanceof DiskError && !isDiskFull(error)) directory.failed(error);
        else if (!(error instanceof DiskError || error instanceof BrokerError)) throw error;
      },
    );
  return false;
}

async function write({ env }: LogDirectory, log: PartitionLog, copy: Copy, path: string): Promise<void> {
  const file = env.disk.open(`${path}/${paddedOffset(copy.from)}.log`, { create: true });
  try {
    let position = 0;
    for (let next = copy.from; next < copy.end; ) {
      if (log.isClosed || log.truncations !== copy.truncations)
        throw new BrokerError("KAFKA_STORAGE_ERROR", `${log.folder.name} has changed`);
      // Retention may have deleted some of them meanwhile.
      const from = Math.max(next, log.startOffset);
      const bytes = log.read({ from, upTo: copy.end, maxBytes: stepBytes, minOneBatch: true, isKept: true });
      if (bytes.length === 0) break;
      for (const { at } of walkBatches(bytes)) next = batch.nextOffset(bytes, at);
      await file.writeInBackground([bytes], position);
      position += bytes.length;
    }
    await file.sync();
  } finally {
    file.close();
  }
}
