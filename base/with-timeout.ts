// shell: sleeps, timeouts and abortable waits. They take the caller's clock, so they also work in the
// simulation. Code without a Clock uses real/pause.ts or node:timers/promises.
import type { Clock } from "./ports/clock.ts";

/**
 * Settles as `work` does, unless `timeoutMs` passes first. Then it resolves with the result of `onTimeout`
 * (undefined by default) or rejects with its error. `work` is not cancelled; a late outcome is ignored.
 */
export function withTimeout<T, Late = undefined>(
  clock: Clock,
  timeoutMs: number,
  work: Promise<T>,
  onTimeout?: () => Late,
): Promise<T | Late> {
  return new Promise((resolve, reject) => {
    const timer = clock.after(Math.max(0, timeoutMs), () => {
      try {
        resolve(onTimeout?.() as Late);
      } catch (error) {
        reject(error);
      }
    });
    work.then(
      (value) => {
        timer.cancel();
        resolve(value);
      },
      (error: unknown) => {
        timer.cancel();
        reject(error);
      },
    );
  });
}

/** Like `withTimeout`, but gives up when `signal` aborts, or at once if it already has. */
export function untilAborted<T, Aborted = undefined>(
  signal: AbortSignal | undefined,
  work: Promise<T>,
  onAbort?: () => Aborted,
): Promise<T | Aborted> {
  if (signal === undefined) return work;
  return new Promise((resolve, reject) => {
    const abort = (): void => {
      try {
        resolve(onAbort?.() as Aborted);
      } catch (error) {
        reject(error);
      }
    };
    if (signal.aborted) abort();
    else signal.addEventListener("abort", abort, { once: true });
    void work.then(resolve, reject).then(() => signal.removeEventListener("abort", abort));
  });
}

/** Resolves after `delayMs`, or as soon as `signal` aborts. It never rejects: check `signal.aborted`. */
export function sleep(clock: Clock, delayMs: number, signal?: AbortSignal): Promise<void> {
  if (signal?.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    const end = (): void => {
      timer.cancel();
      signal?.removeEventListener("abort", end);
      resolve();
    };
    const timer = clock.after(delayMs, signal === undefined ? resolve : end);
    signal?.addEventListener("abort", end);
  });
}

interface Watchable {
  /** Calls `listener` after each change, until the returned function is called. */
  watch(listener: () => void): () => void;
}

/**
 * Resolves with true once one of `sources` has changed and `isReached` holds, or with false after
 * `timeoutMs`. Rejects if `isReached` throws. The caller checks the condition first: this function only does
 * so after a change.
 */
export async function waitForChange(
  clock: Clock,
  timeoutMs: number,
  sources: readonly Watchable[],
  isReached: () => boolean = () => true,
): Promise<boolean> {
  const { promise, resolve, reject } = Promise.withResolvers<boolean>();
  const check = (): void => {
    try {
      if (isReached()) resolve(true);
    } catch (error) {
      reject(error);
    }
  };
  const stops = sources.map((source) => source.watch(check));
  const timer = clock.after(Math.max(0, timeoutMs), () => resolve(false));
  try {
    return await promise;
  } finally {
    timer.cancel();
    for (const stop of stops) stop();
  }
}
