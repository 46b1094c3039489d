// shell: decides and encodes large proposals over several turns, so that the node keeps sending and receiving
// heartbeats. A small proposal is appended at once, unless others are ahead of it.
//
// Invariants: one proposal is in progress at a time, so the speculative state does not change under it. All
// proposals of the runtime must therefore come through this queue. The records of each remain one batch.
import type { Clock } from "../../base/ports/clock.ts";
import type { EncodedRecord, MachineRuntime } from "./runtime.ts";
import type { Decision } from "./state-machine.ts";
import type { Steps } from "./steps.ts";

const turnMs = 20;
/** Ends turns in virtual time too, which stands still during work. */
const stepsPerTurn = 1_000;

export class ProposalQueue<State, Rec, Change, Written> {
  readonly #runtime: MachineRuntime<State, Rec, Change, Written>;
  readonly #clock: Clock;
  readonly #queue: Steps<void>[] = [];

  constructor(runtime: MachineRuntime<State, Rec, Change, Written>, clock: Clock) {
    this.#runtime = runtime;
    this.#clock = clock;
  }

  /** True if a new proposal would be decided later, on another state than the current one. */
  get isBusy(): boolean {
    return this.#queue.length > 0;
  }

  /** Like `MachineRuntime.propose`. */
  propose<Reply>(decide: (state: State) => Steps<Decision<Written, Reply>>): Promise<Reply> {
    const { epoch } = this.#runtime;
    const refusal = this.#runtime.refusal(epoch, this.#queue.length);
    if (refusal !== null) return Promise.reject(refusal);
    return new Promise((resolve) => {
      if (this.#queue.push(this.#proposal(epoch, this.#encoded(decide), resolve)) === 1) this.#turn();
    });
  }

  *#encoded<Reply>(
    decide: (state: State) => Steps<Decision<Written, Reply>>,
  ): Steps<Decision<EncodedRecord<Rec>, Reply>> {
    const decision = yield* decide(this.#runtime.speculative!);
    const records: EncodedRecord<Rec>[] = [];
    for (const record of decision.records) {
      records.push(this.#runtime.encode(record));
      yield;
    }
    return { ...decision, records };
  }

  *#proposal<Reply>(
    epoch: number | null,
    steps: Steps<Decision<EncodedRecord<Rec>, Reply>>,
    settle: (reply: Promise<Reply>) => void,
  ): Steps<void> {
    for (;;) {
      let step: ReturnType<typeof steps.next>;
      try {
        const refusal = this.#runtime.refusal(epoch);
        if (refusal !== null) throw refusal;
        step = steps.next();
      } catch (error) {
        return settle(this.#runtime.failDecision(error));
      }
      const { done, value } = step;
      if (done === true) return settle(this.#runtime.proposeEncoded(() => value));
      yield;
    }
  }

  #turn(): void {
    const endMs = this.#clock.monotonicMs() + turnMs;
    for (let left = stepsPerTurn; left > 0 && this.isBusy; left--) {
      if (this.#queue[0]!.next().done === true) this.#queue.shift();
      if (this.#clock.monotonicMs() >= endMs) break;
    }
    if (this.isBusy) this.#clock.endOfTurn(() => this.#turn());
  }
}
