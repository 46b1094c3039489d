// shell: requests to a Raft leader that wait for their result: appends, changes of the voters, and leadership
// transfers.
import { limits } from "../../../base/limits.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Codecs } from "../../../base/ports/codecs.ts";
import { buildBatch } from "../../../proto/batch/build.ts";
import { BrokerError } from "../../../proto/errors.ts";
import type { AppendResult } from "../../machine/state-machine.ts";
import type { RaftEvent, VoterChange, VoterRefusal } from "../core/events.ts";

interface Waiting {
  readonly end: number;
  readonly done: PromiseWithResolvers<void>;
}

/**
 * This leader's pending appends. Those of one turn are written together at the start of the next. Their
 * offsets are known in advance, because nothing else is appended in between.
 */
export class Proposals {
  private readonly codecs: Codecs;
  private batches: Uint8Array[] = [];
  private term = -1;
  /** The log end offset including `batches`; null if there are none. */
  private nextEnd: number | null = null;
  /** In order of `end`. */
  private waiting: Waiting[] = [];

  constructor(codecs: Codecs) {
    this.codecs = codecs;
  }

  /**
   * Adds the records as one batch after `logEnd`. Throws BrokerError if it is too large, or too many wait.
   */
  add(
    records: readonly Uint8Array[],
    options: { term: number; timestamp: number; logEnd: number },
  ): AppendResult {
    const { term, timestamp, logEnd } = options;
    if (this.waiting.length >= limits.raftProposalsPendingMax) {
      const text = `${this.waiting.length} metadata changes are already waiting to commit`;
      throw new BrokerError("THROTTLING_QUOTA_EXCEEDED", `${text}; try again later`);
    }
    const bytes = buildBatch({
      codecs: this.codecs,
      records: records.map((value) => ({ key: null, value, timestamp })),
    });
    if (bytes.length > limits.raftProposalBytesMax) {
      const text = `a metadata change takes ${bytes.length} bytes`;
      const bound = `at most ${limits.raftProposalBytesMax} are allowed`;
      throw new BrokerError("RECORD_LIST_TOO_LARGE", `${text}; ${bound}`);
    }
    const baseOffset = this.nextEnd ?? logEnd;
    const end = baseOffset + records.length;
    this.term = term;
    this.nextEnd = end;
    this.batches.push(bytes);
    const done = Promise.withResolvers<void>();
    // Without this, a rejection that the caller does not handle would end the process.
    done.promise.catch(() => {});
    this.waiting.push({ end, done });
    return { baseOffset, committed: done.promise };
  }

  /** All batches that were added since the last call; null when there are none. */
  take(): { term: number; batches: Uint8Array; end: number } | null {
    const { batches, term, nextEnd } = this;
    if (nextEnd === null) return null;
    this.batches = [];
    this.nextEnd = null;
    return { term, batches: batches.length === 1 ? batches[0]! : Buffer.concat(batches), end: nextEnd };
  }

  /** The state machine has applied everything below `end`. */
  committed(end: number): void {
    let count = 0;
    while (count < this.waiting.length && this.waiting[count]!.end <= end) count += 1;
    for (const { done } of this.waiting.splice(0, count)) done.resolve();
  }

  /** Leadership was lost. The appends may be committed anyway. */
  lose(why: string): void {
    const { waiting } = this;
    this.waiting = [];
    this.batches = [];
    this.nextEnd = null;
    for (const { done } of waiting) done.reject(new BrokerError("NOT_CONTROLLER", why));
  }
}

interface Waiter {
  resolve(): void;
  reject(error: BrokerError): void;
}

/** Changes of the voters, each with a number under which the core reports its end. */
export class VoterRequests {
  private readonly post: (event: RaftEvent) => void;
  private readonly waiters = new Map<number, Waiter>();
  private lastNumber = 0;

  constructor(post: (event: RaftEvent) => void) {
    this.post = post;
  }

  request(change: VoterChange): Promise<void> {
    const number = ++this.lastNumber;
    return new Promise((resolve, reject) => {
      this.waiters.set(number, { resolve, reject });
      this.post({ kind: "changeVoters", number, change });
    });
  }

  ended(number: number, refusal: VoterRefusal | null): void {
    const waiter = this.waiters.get(number);
    this.waiters.delete(number);
    if (refusal === null) waiter?.resolve();
    else waiter?.reject(new BrokerError(refusal.error, refusal.text));
  }

  /** The node is stopping, so the results will never be known. */
  lose(): void {
    const text = "this node is shutting down; the voter change may or may not have been made";
    for (const number of [...this.waiters.keys()]) this.ended(number, { error: "REQUEST_TIMED_OUT", text });
  }
}

/** Requests that wait until this node no longer leads, or the transfer has failed. */
export class TransferWaiters {
  private readonly clock: Clock;
  private waiters: ((isOver: boolean) => void)[] = [];

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Resolves with the argument of `settle`, or with false after the timeout. */
  wait(timeoutMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      const timer = this.clock.after(timeoutMs, () => settle(false));
      const settle = (isOver: boolean): void => {
        timer.cancel();
        this.waiters = this.waiters.filter((one) => one !== settle);
        resolve(isOver);
      };
      this.waiters.push(settle);
    });
  }

  settle(isOver: boolean): void {
    for (const settle of [...this.waiters]) settle(isOver);
  }
}
