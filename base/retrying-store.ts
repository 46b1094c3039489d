// shell: gives an ObjectStore's calls deadlines, and retries them after transient errors.
import { Backoff } from "./backoff.ts";
import type { ClientEnv } from "./ports/env.ts";
import type { ListedObject, ObjectStore } from "./ports/object-store.ts";
import { StoreError } from "./store-error.ts";
import { sleep, untilAborted, withTimeout } from "./with-timeout.ts";

export interface RetryOptions {
  readonly env: Pick<ClientEnv, "clock" | "random">;
  /** Aborts all calls, as `close` does. They reject with a permanent StoreError. */
  readonly signal?: AbortSignal | undefined;
  /** How long to retry each call. An attempt in progress still runs until its own deadline. */
  readonly patienceMs: number;
  onRetry?(message: string): void;
}

/** The first deadline of a call. It is extended for the bytes of all puts in flight, which share the link. */
const deadlineMs = 20_000;
const bytesPerMs = 250;
/** Each missed deadline doubles the next one, up to this factor. */
const growthMax = 32;

export function retryingStore(store: ObjectStore, options: RetryOptions): ObjectStore {
  const { clock, random } = options.env;
  const closed = new AbortController();
  let putBytes = 0;

  async function call<T>(
    action: string,
    own: AbortSignal | undefined,
    run: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const signal = AbortSignal.any([closed.signal, options.signal, own].filter((one) => one !== undefined));
    const backoff = new Backoff({ baseMs: 200, maxMs: 10_000, jitter: 0.5 }, random);
    const startMs = clock.monotonicMs();
    const aborted = (): never => {
      const cause: unknown = signal.reason;
      throw new StoreError(`Could not ${action}: the call was aborted.`, { isTransient: false, cause });
    };
    let growth = 1;
    while (!signal.aborted) {
      const attempt = new AbortController();
      try {
        const work = untilAborted(signal, run(attempt.signal), aborted);
        return await withTimeout(clock, deadlineMs * growth, work, () => {
          const extraMs = (putBytes / bytesPerMs) * growth;
          return withTimeout(clock, extraMs, work, () => {
            const message = `Could not ${action}: timed out after ${seconds(deadlineMs * growth + extraMs)}.`;
            growth = Math.min(2 * growth, growthMax);
            throw new StoreError(message, { isTransient: true });
          });
        });
      } catch (error) {
        attempt.abort();
        if (signal.aborted) break;
        if (!(error instanceof StoreError && error.isTransient) || options.patienceMs === 0) throw error;
        const spentMs = clock.monotonicMs() - startMs;
        if (spentMs >= options.patienceMs) {
          const message = `${error.message} Gave up after ${seconds(spentMs)}.`;
          throw new StoreError(message, { isTransient: true, cause: error });
        }
        options.onRetry?.(error.message);
        await sleep(clock, Math.min(backoff.nextMs(), options.patienceMs - spentMs), signal);
      }
    }
    return aborted();
  }

  const { url } = store;
  return {
    url,
    put(key, parts, own) {
      const bytes = parts.reduce((sum, part) => sum + part.length, 0);
      putBytes += bytes;
      const written = call(`write ${url}${key}`, own, (signal) => store.put(key, parts, signal));
      return written.finally(() => (putBytes -= bytes));
    },
    get: (key, own) => call(`read ${url}${key}`, own, (signal) => store.get(key, signal)),
    getRange: (key, range, own) =>
      call(`read ${url}${key}`, own, (signal) => store.getRange(key, range, signal)),
    list: (query, own) => call(`list ${url}${query.prefix}`, own, (signal) => store.list(query, signal)),
    delete: (keys, own) => call(`delete from ${url}`, own, (signal) => store.delete(keys, signal)),
    close() {
      closed.abort();
      store.close();
    },
  };
}

/** The objects under `prefix` whose keys are greater than `after`, in ascending order. */
export async function* listAll(
  store: ObjectStore,
  prefix: string,
  after?: string,
): AsyncGenerator<ListedObject> {
  let cursor: string | undefined;
  do {
    const page = await store.list({ prefix, after, cursor });
    yield* page.objects;
    cursor = page.cursor ?? undefined;
  } while (cursor !== undefined);
}

const seconds = (ms: number): string => `${Math.round(ms / 1_000)} s`;
