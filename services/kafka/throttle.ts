// shell: holds back a connection whose client has exceeded a quota. The response is sent at once and names
// the throttle time; the connection then starts no request for that long, whether or not the client obeys.
//
// Source: KIP-219
import type { Clock, Timer } from "../../base/ports/clock.ts";
import type { QuotaMeter } from "../../proto/broker-api.ts";

export class Throttle {
  readonly #clock: Clock;
  readonly #onEnd: () => void;
  #timer: Timer | null = null;
  #untilMs = 0;

  constructor(clock: Clock, onEnd: () => void) {
    this.#clock = clock;
    this.#onEnd = onEnd;
  }

  get isActive(): boolean {
    return this.#timer !== null;
  }

  /**
   * Counts a request whose handler has returned its promise. The throttle begins now, because Produce
   * requests that are queued behind this one would otherwise start before its response is known.
   */
  started(meter: QuotaMeter, request: { startedMs: number; producedBytes: number }): void {
    if (request.producedBytes > 0) meter.produced(request.producedBytes);
    meter.worked(this.#clock.monotonicMs() - request.startedMs);
    this.#extend(meter.throttleTimeMs);
  }

  /** Writes the throttle time into `response`, and returns the one that the controller had put there. */
  applyTo(meter: QuotaMeter | null, response: unknown): number {
    const fields = (response ?? {}) as { throttleTimeMs?: number };
    const controllerMs = fields.throttleTimeMs ?? 0;
    const delayMs = Math.max(controllerMs, meter?.throttleTimeMs ?? 0);
    if (delayMs === 0) return 0;
    if ("throttleTimeMs" in fields) fields.throttleTimeMs = delayMs;
    this.#extend(delayMs);
    return controllerMs;
  }

  cancel(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #extend(delayMs: number): void {
    const untilMs = this.#clock.monotonicMs() + delayMs;
    if (delayMs === 0 || (this.isActive && untilMs <= this.#untilMs)) return;
    this.cancel();
    this.#untilMs = untilMs;
    this.#timer = this.#clock.after(delayMs, () => {
      this.#timer = null;
      this.#onEnd();
    });
  }
}
