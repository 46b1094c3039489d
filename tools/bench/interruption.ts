// Handles Ctrl-C during a benchmark. Usually the process exits at once, which also stops everything
// that it started. On a cluster that it did not start, it first aborts its loads and deletes its topics.
import { pollUntil } from "../operations/canary/failover.ts";

/** Cleanup timeout. After it, the process exits and lists what it could not delete. */
const removalMs = 5_000;
/** One key press may send two signals: one from the terminal, and one from the parent process. */
const sameKeyMs = 300;

const controller = new AbortController();
const toRemove = new Set<string>();

/** Aborted by the interruption. Loads and waits end with it. */
export const interruption: AbortSignal = controller.signal;

/** Registers something on a cluster that keeps running. Call the returned function once it is deleted. */
export function toBeRemoved(what: string): () => void {
  toRemove.add(what);
  return () => {
    toRemove.delete(what);
    if (interruption.aborted && toRemove.size === 0) process.exit(1);
  };
}

/** Turns signals into a normal exit, so that the exit handlers run and remove the clusters. */
export function endOnSignals(): void {
  let interruptedMs = Number.NaN;
  const onSignal = (): void => {
    const isRepeated = interruption.aborted && performance.now() - interruptedMs > sameKeyMs;
    if (toRemove.size === 0 || isRepeated) process.exit(1);
    if (interruption.aborted) return;
    interruptedMs = performance.now();
    process.stderr.write(`\nstopping and removing ${namesToRemove()}; press Ctrl-C again to exit now\n`);
    setTimeout(() => process.exit(1), removalMs);
    controller.abort(new Error("interrupted"));
  };
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, onSignal);
  process.once("exit", () => {
    if (toRemove.size > 0) process.stderr.write(`left behind: ${namesToRemove()}; remove it manually\n`);
  });
}

function namesToRemove(): string {
  return [...toRemove].join(", ");
}

/** Polls `check` until it returns true, the time is up, or the benchmark is interrupted. */
export function until(what: string, withinMs: number, check: () => Promise<boolean>): Promise<void> {
  return pollUntil(what, withinMs, check, interruption);
}
