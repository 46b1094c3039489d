// shell: decides requests in short slices, so that large schemas with many versions do not keep the broker's
// one thread from its heartbeats. Requests take turns, and share the time of a slice.
import type { Clock } from "../../base/ports/clock.ts";
import { BrokerError } from "../../proto/errors.ts";
import type { RegistryDecision, RegistryRequest } from "../../registry/core/exchange.ts";
import type { RegistryCore } from "../../registry/core/registry-core.ts";
import type { RegistryState } from "../../registry/core/state.ts";

/** A slice also finishes the version that it is working on. */
const sliceMs = 50;

export class SlicedDecisions {
  readonly #core: RegistryCore;
  readonly #clock: Clock;
  #lastSlice: Promise<unknown> = Promise.resolve();
  /** Since other work last had its turn. */
  #spentMs = 0;

  constructor(core: RegistryCore, clock: Clock) {
    this.#core = core;
    this.#clock = clock;
  }

  /** Rejects with BrokerError at the deadline, which is a monotonic time. */
  async decide(
    state: RegistryState,
    request: RegistryRequest,
    deadlineMs: number,
  ): Promise<RegistryDecision> {
    const clock = this.#clock;
    const resume = this.#core.begin(state, request);
    let startMs = 0;
    const rest = async (): Promise<void> => {
      this.#spentMs += clock.monotonicMs() - startMs;
      if (this.#spentMs < sliceMs) return;
      this.#spentMs = 0;
      await new Promise<void>((resolve) => clock.endOfTurn(resolve));
    };
    for (;;) {
      const slice = this.#lastSlice.then(() => {
        startMs = clock.monotonicMs();
        if (startMs < deadlineMs) return resume(() => clock.monotonicMs() > startMs + sliceMs);
        throw new BrokerError(
          "BROKER_NOT_AVAILABLE",
          "the request was not decided in time (if its subject has many large versions, delete old ones or " +
            "choose a level that is not transitive)",
        );
      });
      this.#lastSlice = slice.then(rest, rest);
      const decision = await slice;
      if (decision !== null) return decision;
    }
  }
}
