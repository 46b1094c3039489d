// The events FETCH_START and FETCH. kafkajs fetches between batches, and programs rely on that: a fetch
// without a batch means that everything has been handled. So these events follow the handlers, not the
// requests that fetch ahead. Here a fetch starts when there is nothing to handle, and ends with the next
// batch, or once the brokers have confirmed that there is none.
import { sleep } from "../../../base/with-timeout.ts";
import type { ConsumerParts } from "./consumer-parts.ts";

const checkMs = 100;

export class FetchReports {
  readonly #parts: ConsumerParts;
  /** The brokers of the fetch that has started; null if none has. */
  #brokers: readonly number[] | null = null;
  #startMs = Number.NEGATIVE_INFINITY;
  #hasBatchEnded = false;

  constructor(parts: ConsumerParts) {
    this.#parts = parts;
  }

  /** No handler is running, and no partition has messages. */
  idle(): void {
    if (this.#brokers === null) this.#start();
  }

  batchStarting(): void {
    // A consumer that is never idle reports fetches too, since liveness checks watch them.
    if (this.#hasBatchEnded && this.#nowMs - this.#startMs >= checkMs) this.idle();
    this.#end();
  }

  batchEnded(): void {
    this.#hasBatchEnded = true;
  }

  /** Reports fetches that bring nothing, until `stopped`. `isCaughtUp` gets a monotonic time. */
  async watch(isCaughtUp: (sinceMs: number) => boolean, stopped: AbortSignal): Promise<void> {
    const { link, options } = this.#parts;
    const waitMs = Number(options.maxWaitTimeInMs ?? 5_000) || 0;
    // Without topics, the link has not needed to know the brokers yet.
    if (link.cluster.cache.brokers.length === 0) void link.cluster.refreshIfStale();
    while (!stopped.aborted) {
      if (this.#brokers !== null && this.#nowMs - this.#startMs >= waitMs && isCaughtUp(this.#startMs)) {
        this.#end();
        this.#start();
      }
      await sleep(link.env.clock, checkMs, stopped);
    }
  }

  get #nowMs(): number {
    return this.#parts.link.env.clock.monotonicMs();
  }

  /** `nodeId` is a string in kafkajs, although its types say otherwise. */
  #start(): void {
    const { link, events } = this.#parts;
    this.#brokers = link.isConnected ? link.cluster.cache.brokers.map(({ id }) => id) : [];
    this.#startMs = this.#nowMs;
    this.#hasBatchEnded = false;
    for (const id of this.#brokers) events.emit("FETCH_START", { nodeId: String(id) });
  }

  #end(): void {
    const brokers = this.#brokers ?? [];
    const duration = Math.round(this.#nowMs - this.#startMs);
    this.#brokers = null;
    for (const id of brokers)
      this.#parts.events.emit("FETCH", { numberOfBatches: 0, duration, nodeId: String(id) });
  }
}
