// adapter: notices uncaught exceptions, without changing what the process does about them.

/** A program that is still running after this time has decided to carry on. */
const memoryMs = 10_000;

let crashedMs: number | null = null;

/** Returns a function that tells whether there has just been one. */
export function watchCrashes(): () => boolean {
  if (crashedMs === null) {
    crashedMs = Number.NEGATIVE_INFINITY;
    process.on("uncaughtExceptionMonitor", () => (crashedMs = performance.now()));
  }
  return () => performance.now() - crashedMs! < memoryMs;
}
