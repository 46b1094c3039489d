// Sends commits one at a time, in the order of the calls. Programs may commit each message without waiting,
// so such commits share a request while they wait.
import { hasClientCode, isRefusal } from "../../client/errors.ts";
import type { OffsetCommit } from "../../client/group/offset-commit.ts";
import { topicPartitionKey } from "../../client/topic-partition.ts";

type Send = (entries: readonly OffsetCommit[]) => Promise<void>;

interface Call {
  readonly entries: readonly OffsetCommit[];
  readonly done: PromiseWithResolvers<void>;
}

export class CommitQueue {
  readonly #waiting: { readonly send: Send; readonly calls: Call[] }[] = [];
  #isSending = false;

  /** Consecutive calls with the same `send` are merged. */
  commit(entries: readonly OffsetCommit[], send: Send): Promise<void> {
    const call = { entries, done: Promise.withResolvers<void>() };
    const last = this.#waiting.at(-1);
    if (last?.send === send) last.calls.push(call);
    else this.#waiting.push({ send, calls: [call] });
    if (!this.#isSending) void this.#sendAll();
    return call.done.promise;
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true;
    for (let next = this.#waiting.shift(); next; next = this.#waiting.shift())
      await sendMerged(next.calls, next.send);
    this.#isSending = false;
  }
}

/** Never rejects. */
async function sendMerged(calls: readonly Call[], send: Send): Promise<void> {
  const entries = calls.flatMap((call) => call.entries);
  try {
    await send([...new Map(entries.map((entry) => [topicPartitionKey(entry), entry])).values()]);
    for (const { done } of calls) done.resolve();
  } catch (error) {
    const affectsAll =
      calls.length === 1 || isRefusal(error) || hasClientCode(error, "TIMED_OUT", "COMMIT_FENCED", "CLOSED");
    // One wrong call must not fail the others.
    for (const call of calls) {
      if (affectsAll) call.done.reject(error);
      else await sendMerged([call], send);
    }
  }
}
