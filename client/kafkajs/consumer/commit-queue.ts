// Sends commits one at a time, in the order of the calls. Those that wait share the next request, since
// programs may commit each message without waiting, and many partitions may finish a batch at once.
import { hasClientCode, isRefusal } from "../../errors.ts";
import type { OffsetCommit } from "../../group/offset-commit.ts";
import { topicPartitionKey } from "../../topic-partition.ts";

/** Calls `entries` before each attempt. */
type Send = (entries: () => readonly OffsetCommit[]) => Promise<void>;

interface Call {
  readonly entries: readonly OffsetCommit[];
  readonly objection: () => Error | null;
  readonly done: PromiseWithResolvers<void>;
}

export class CommitQueue {
  readonly #send: Send;
  readonly #waiting: Call[] = [];
  /** The calls of the request in flight; null if there is none. */
  #sending: readonly Call[] | null = null;

  constructor(send: Send) {
    this.#send = send;
  }

  /** If `objection` returns an error before an attempt, the call rejects with it. */
  commit(entries: readonly OffsetCommit[], objection: () => Error | null): Promise<void> {
    const done = Promise.withResolvers<void>();
    this.#waiting.push({ entries, objection, done });
    if (this.#sending === null) void this.#sendAll();
    return done.promise;
  }

  /** Resolves once the calls so far have ended. Later ones do not count, because they may never cease. */
  async flush(): Promise<void> {
    await Promise.allSettled([...(this.#sending ?? []), ...this.#waiting].map(({ done }) => done.promise));
  }

  async #sendAll(): Promise<void> {
    while (this.#waiting.length > 0) {
      this.#sending = this.#waiting.splice(0);
      await this.#sendMerged(this.#sending);
    }
    this.#sending = null;
  }

  /** Never rejects. */
  async #sendMerged(given: readonly Call[]): Promise<void> {
    const calls = new Set(given);
    const entries = (): OffsetCommit[] => {
      const latest = new Map<string, OffsetCommit>();
      for (const call of calls) {
        const objection = call.objection();
        if (objection === null) for (const entry of call.entries) latest.set(topicPartitionKey(entry), entry);
        else if (calls.delete(call)) call.done.reject(objection);
      }
      return [...latest.values()];
    };
    try {
      await this.#send(entries);
      for (const { done } of calls) done.resolve();
    } catch (error) {
      const affectsAll =
        given.length === 1 ||
        isRefusal(error) ||
        hasClientCode(error, "TIMED_OUT", "COMMIT_FENCED", "CLOSED");
      // One wrong call must not fail the others.
      for (const call of calls) {
        if (affectsAll) call.done.reject(error);
        else await this.#sendMerged([call]);
      }
    }
  }
}
