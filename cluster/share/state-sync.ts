// shell: loads and stores the delivery states of one group at its coordinator. One call is in flight at a
// time, and takes along everything that has changed since the previous one.
//
// A state is a numbered snapshot, so storing it late or twice does no harm. A failed call is therefore just
// repeated, and workers keep their locks through a failover of the coordinator.
import { limits } from "../../base/limits.ts";
import { sleep } from "../../base/with-timeout.ts";
import { BrokerError } from "../../proto/errors.ts";
import type { ShareState, ShareSyncResult } from "../../proto/peer/peer-api.ts";
import type { ShareContext } from "./deps.ts";

const statesPerCallMax = 200;
const retryMs = 100;
/** A call that takes longer counts as stalled. */
const patienceMs = 250;

export interface Synced {
  /** Null if there is nothing to send any more. */
  toSync(): ShareState | null;
  synced(sent: ShareState, result: ShareSyncResult): void;
}

export class StateSync {
  readonly groupId: string;
  /** Why the last call failed; empty if it succeeded. */
  failure = "";
  readonly #context: ShareContext;
  readonly #due = new Set<Synced>();
  #isRunning = false;
  #waitingSinceMs = Number.POSITIVE_INFINITY;
  #stalledMs = 0;

  constructor(groupId: string, context: ShareContext) {
    this.groupId = groupId;
    this.#context = context;
  }

  /**
   * The time for the group's locks. It stands still while the coordinator does not answer, because a member
   * whose acknowledgement is waiting cannot send its renewals.
   */
  get lockTimeMs(): number {
    return Math.min(this.#context.pacedMs(), this.#waitingSinceMs + patienceMs) - this.#stalledMs;
  }

  request(item: Synced): void {
    this.#due.add(item);
    if (this.#isRunning) return;
    this.#isRunning = true;
    void this.#run();
  }

  async #run(): Promise<void> {
    const { clock, pacedMs } = this.#context;
    // The other partitions of the same request join this call.
    await Promise.resolve();
    while (this.#due.size > 0) {
      this.#waitingSinceMs = pacedMs();
      while (!(await this.#call())) await sleep(clock, retryMs);
      this.#stalledMs = pacedMs() - this.lockTimeMs;
      this.#waitingSinceMs = Number.POSITIVE_INFINITY;
    }
    this.#isRunning = false;
  }

  /** Returns false if the call has to be repeated. */
  async #call(): Promise<boolean> {
    const items: Synced[] = [];
    const states: ShareState[] = [];
    let rangeCount = 0;
    for (const item of this.#due) {
      if (states.length >= statesPerCallMax || rangeCount >= limits.shareUnfinishedRecordsMax / 2) break;
      this.#due.delete(item);
      const state = item.toSync();
      if (state === null) continue;
      items.push(item);
      states.push(state);
      for (const { ranges } of [state, ...state.pages]) rangeCount += ranges.length;
    }
    if (states.length === 0) return true;
    let results: readonly ShareSyncResult[];
    try {
      ({ results } = await this.#context.sync({ groupId: this.groupId, states }));
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      this.failure = `the group's coordinator cannot store its progress: ${error.message}`;
      for (const item of items) this.#due.add(item);
      return false;
    }
    this.failure = "";
    for (const [index, item] of items.entries()) item.synced(states[index]!, results[index]!);
    return true;
  }
}
