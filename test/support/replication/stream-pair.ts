// test: an ordered stream of messages between two nodes in virtual time, which can be slow or break.
import type { VirtualScheduler } from "../../../base/virtual/scheduler.ts";
import type { PeerStream, PeerStreamEvents } from "../../../proto/peer/peer-api.ts";

/** Both ends of a stream. Messages take `delayMs()` and stay in order. `cut` loses those on their way. */
export class StreamPair<A, B> {
  readonly left: PeerStream<A, B>;
  readonly right: PeerStream<B, A>;
  readonly #scheduler: VirtualScheduler;
  #open = true;
  #leftEvents: PeerStreamEvents<B> | null = null;
  #rightEvents: PeerStreamEvents<A> | null = null;

  constructor(scheduler: VirtualScheduler, delayMs: () => number, isBlackHole: () => boolean) {
    this.#scheduler = scheduler;
    const direction = <T>(deliver: (message: T) => void) => {
      let lastMs = 0;
      // A connection has no gaps: after one lost message, all later ones are lost.
      let isLost = false;
      return (message: T): void => {
        isLost ||= isBlackHole();
        if (!this.#open || isLost) return;
        const atMs = Math.max(scheduler.nowMs + delayMs(), lastMs);
        lastMs = atMs;
        const run = (): void => {
          if (this.#open) deliver(message);
        };
        scheduler.at(atMs, { label: "stream.message", life: null, run });
      };
    };
    this.left = {
      start: (events) => {
        this.#leftEvents = events;
      },
      send: direction((message: A) => this.#rightEvents?.onMessage(message)),
      close: () => this.cut(),
    };
    this.right = {
      start: (events) => {
        this.#rightEvents = events;
      },
      send: direction((message: B) => this.#leftEvents?.onMessage(message)),
      close: () => this.cut(),
    };
  }

  get isOpen(): boolean {
    return this.#open;
  }

  cut(): void {
    if (!this.#open) return;
    this.#open = false;
    const run = (): void => {
      this.#leftEvents?.onClose(null);
      this.#rightEvents?.onClose(null);
    };
    this.#scheduler.after(1, { label: "stream.close", life: null, run });
  }
}
