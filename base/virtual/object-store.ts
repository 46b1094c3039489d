// adapter: a simulated bucket. It outlives its clients: a request that has left a node takes effect even if
// the node crashes or aborts the call.
import { assert } from "../assert.ts";
import { checkKey, checkPrefix } from "../object-key.ts";
import type { Clock } from "../ports/clock.ts";
import type { ListQuery, ObjectPage, ObjectStore } from "../ports/object-store.ts";
import { StoreError } from "../store-error.ts";
import { untilAborted } from "../with-timeout.ts";
import type { VirtualScheduler } from "./scheduler.ts";
import type { SeededRandom } from "./seeded-random.ts";

/** Chances per request, from 0 to 1. */
export interface BucketFaults {
  /** A transient error, and no effect. */
  failBefore?: number;
  /** The request takes effect, but the caller gets a transient error. */
  failAfter?: number;
  /** The response takes up to `lateMaxMs`, or the request is lost and there is none. */
  stall?: number;
  /** A put gets no response, and takes effect up to `lateMaxMs` later. */
  latePut?: number;
}

type RequestKind = "put" | "get" | "list" | "delete";

export class VirtualBucket {
  readonly url: string;
  readonly objects = new Map<string, Uint8Array>();
  /** Includes the requests that failed. */
  readonly requests: Record<RequestKind, number> = { put: 0, get: 0, list: 0, delete: 0 };
  /** By reads from a position on. */
  readBytes = 0;
  faults: BucketFaults = {};
  /** While true, every new request fails with a transient error. */
  isDown = false;
  /** Added to every response. */
  latencyMs = 0;
  pageKeys = 7;
  lateMaxMs = 300_000;
  readonly #scheduler: VirtualScheduler;
  readonly #random: SeededRandom;

  constructor(world: { scheduler: VirtualScheduler; random: SeededRandom }, name = "bucket") {
    this.url = `s3://${name}/`;
    this.#scheduler = world.scheduler;
    this.#random = world.random.fork(`bucket ${name}`);
  }

  /** By default a client may write, and one that may write may delete. */
  connect({ clock }: { clock: Clock }, rights: { write?: boolean; delete?: boolean } = {}): ObjectStore {
    const { write = true } = rights;
    const allowed = { put: write, get: true, list: true, delete: rights.delete ?? write };
    const call = <T>(kind: RequestKind, key: string, signal: AbortSignal | undefined, effect: () => T) => {
      const error = (reason: string, isTransient = true) =>
        new StoreError(`Could not ${kind} ${this.url}${key}: ${reason}.`, { isTransient });
      const denied = (): never => {
        throw error("access denied", false);
      };
      if (signal?.aborted) return Promise.reject(error("aborted"));
      return untilAborted(signal, this.#request(clock, kind, allowed[kind] ? effect : denied, error), () => {
        throw error("aborted");
      });
    };
    return {
      url: this.url,
      put: async (key, parts, signal) => {
        checkKey(key);
        const bytes = new Uint8Array(Buffer.concat(parts));
        await call("put", key, signal, () => this.objects.set(key, bytes));
      },
      get: async (key, signal) => {
        checkKey(key);
        return await call("get", key, signal, () => {
          const bytes = this.objects.get(key);
          return bytes === undefined ? null : new Uint8Array(bytes);
        });
      },
      getRange: async (key, range, signal) => {
        checkKey(key);
        const [from, to] = "last" in range ? [-range.last] : [range.position, range.position + range.length];
        return await call("get", key, signal, () => {
          const bytes = this.objects.get(key)?.slice(from, to) ?? null;
          if (!("last" in range)) this.readBytes += bytes?.length ?? 0;
          return bytes;
        });
      },
      list: async (query, signal) => {
        checkPrefix(query.prefix);
        return await call("list", query.prefix, signal, () => this.#page(query));
      },
      delete: async ([...keys], signal) => {
        assert(keys.length <= 1_000, `a delete should have at most 1,000 keys, not ${keys.length}`);
        for (const key of keys) checkKey(key);
        if (keys.length === 0) return;
        await call("delete", keys[0]!, signal, () => keys.map((key) => this.objects.delete(key)));
      },
      close() {},
    };
  }

  #request<T>(
    clock: Clock,
    kind: RequestKind,
    effect: () => T,
    error: (reason: string) => Error,
  ): Promise<T> {
    const random = this.#random;
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    const inBucket = (delayMs: number, run: () => void) =>
      this.#scheduler.after(delayMs, { label: `bucket.${kind}`, life: null, run });
    const serve = (): (() => void) => {
      try {
        const result = effect();
        return () => resolve(result);
      } catch (denial) {
        return () => reject(denial);
      }
    };
    const arrive = (): void => {
      this.requests[kind]++;
      const { failBefore = 0, failAfter = 0, stall = 0, latePut = 0 } = this.faults;
      const respond = (run: () => void) => clock.after(this.latencyMs + random.between(1, 20), run);
      const lateMs = random.between(0, this.lateMaxMs);
      if (this.isDown || random.chance(failBefore)) respond(() => reject(error("the store is unavailable")));
      else if (kind === "put" && random.chance(latePut)) inBucket(lateMs, serve);
      else if (random.chance(stall)) {
        if (random.chance(0.5)) clock.after(lateMs, serve());
      } else {
        const settle = serve();
        respond(random.chance(failAfter) ? () => reject(error("the connection was reset")) : settle);
      }
    };
    // The client's clock comes first, so that a crashed process sends nothing.
    clock.after(0, () => inBucket(random.between(1, 20), arrive));
    return promise;
  }

  #page({ prefix, after = "", cursor }: ListQuery): ObjectPage {
    // As in S3, the cursor is not a key, and a page may be empty although more follow.
    const from = cursor?.slice(1) ?? after;
    const keys = [...this.objects.keys()].filter((key) => key.startsWith(prefix) && key > from).sort();
    const page = keys.slice(0, this.#random.chance(0.1) ? 0 : this.pageKeys);
    return {
      objects: page.map((key) => ({ key, bytes: this.objects.get(key)!.length })),
      cursor: page.length < keys.length ? `>${page.at(-1) ?? from}` : null,
    };
  }
}
