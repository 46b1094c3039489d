// shell: a running broker's salvage of a damaged log that no other replica can replace.
import { DiskError, isDiskFull } from "../../../base/disk-error.ts";
import { BrokerError } from "../../../proto/errors.ts";
import { SalvageCancelledError } from "../directories/damaged-logs.ts";
import type { LogDirectory } from "../directories/log-directory.ts";
import { LogDamagedError } from "../recovery.ts";

/** Resolves with false if it failed, and should be tried again later. */
export async function salvageInBroker(
  directory: LogDirectory,
  name: string,
  options: { epochMax: number; open(): Promise<void> },
): Promise<boolean> {
  const { log } = directory.env;
  log.warn({ log: name }, "salvaging a damaged log, because no other replica can lead its partition");
  try {
    await directory.damaged.salvage(name, { ...options, isAccepted: false });
  } catch (error) {
    if (error instanceof SalvageCancelledError) return true;
    const isExpected =
      error instanceof DiskError || error instanceof BrokerError || error instanceof LogDamagedError;
    if (!isExpected) throw error;
    log.error({ log: name, error: error.message }, "could not salvage a log");
    if (error instanceof DiskError && !isDiskFull(error)) directory.failed(error);
    return false;
  }
  const text =
    "salvaged a log. Its partition stays offline until you accept the " +
    "loss with `ottla cluster elect-leaders " +
    "--unclean`; `ottla cluster status` lists what is lost";
  log.warn({ log: name }, text);
  return true;
}
