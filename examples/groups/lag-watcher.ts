// Prints the lag of consumer groups, and warns if it exceeds a threshold.
//
//     node lag-watcher.ts --threshold 1000 order-workers log-analysis
//     node lag-watcher.ts --once --threshold 1000 order-workers || notify-somebody
//
// Exit code, from the last check: 0 if no group exceeded the threshold, 1 if one did, 2 if the check failed.
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { Admin, type GroupLag } from "ottla";

export interface Watch {
  readonly bootstrap: string;
  readonly groups: readonly string[];
  /** Highest lag of a group, in records, that is still fine. */
  readonly threshold: number;
  readonly everyMs: number;
  /** Ends after the first check. */
  readonly once?: boolean;
  readonly signal: AbortSignal;
  /** Called for each group after each check. */
  readonly onLag: (lag: GroupLag, isTooHigh: boolean) => void;
  /** Called when a check failed. It is repeated after `everyMs`. */
  readonly onError: (error: Error) => void;
}

/** The result of the last check. "unknown": it failed, or there was none. */
export type LagStatus = "fine" | "behind" | "unknown";

export async function watchLag(watch: Watch): Promise<LagStatus> {
  const { bootstrap, groups, threshold, everyMs, once = false, signal, onLag, onError } = watch;
  await using admin = new Admin({ bootstrap, apiTimeoutMs: 10_000 });
  let status: LagStatus = "unknown";
  while (!signal.aborted) {
    try {
      const lags = await admin.groupLags(groups);
      for (const lag of lags) onLag(lag, lag.lag > threshold);
      status = lags.some(({ lag }) => lag > threshold) ? "behind" : "fine";
    } catch (error) {
      // The group does not exist yet, or the cluster is not available. The next check may succeed.
      status = "unknown";
      onError(error as Error);
    }
    if (once) break;
    // An abort rejects the sleep and ends the loop.
    await sleep(everyMs, undefined, { signal }).catch(() => {});
  }
  return status;
}

function print({ groupId, lag, partitions }: GroupLag, isTooHigh: boolean): void {
  console.log(`${new Date().toISOString()} ${groupId}: lag ${lag}`);
  if (!isTooHigh) return;
  const [worst] = [...partitions].sort((one, other) => other.lag - one.lag);
  if (worst === undefined) return;
  const reader =
    worst.member === null ? "no member reads it" : `read by ${worst.member.clientId || "a member"}`;
  console.warn(`  too high, most in ${worst.topic}-${worst.partition}: ${worst.lag}, ${reader}`);
}

if (import.meta.main) {
  const { values, positionals } = parseArgs({
    options: {
      threshold: { type: "string", default: "1000" },
      every: { type: "string", default: "5" },
      once: { type: "boolean", default: false },
    },
    allowPositionals: true,
  });
  const threshold = Number(values.threshold);
  const everyMs = Number(values.every) * 1_000;
  if (positionals.length === 0 || !(threshold >= 0) || !(everyMs > 0)) {
    console.error("usage: node lag-watcher.ts [--once] [--threshold RECORDS] [--every SECONDS] GROUP...");
    process.exit(2);
  }
  const stop = new AbortController();
  for (const name of ["SIGINT", "SIGTERM"]) process.once(name, () => stop.abort());
  const status = await watchLag({
    bootstrap: process.env.BOOTSTRAP ?? "127.0.0.1:9092",
    groups: positionals,
    threshold,
    everyMs,
    once: values.once,
    signal: stop.signal,
    onLag: print,
    onError: (error) => console.error(error.message),
  });
  process.exitCode = { fine: 0, behind: 1, unknown: 2 }[status];
}
