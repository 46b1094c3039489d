// shell: lets one part of a client wait for another. A wake-up carries no data, so waiters recheck their
// condition. If nobody is waiting, the next wait returns immediately, so no wake-up is lost.
import type { Clock } from "../base/ports/clock.ts";

export class WakeSignal {
  #isSet = false;
  #waiting: PromiseWithResolvers<void> | null = null;

  get isAwaited(): boolean {
    return this.#waiting !== null;
  }

  wake(): void {
    const waiting = this.#waiting;
    this.#waiting = null;
    if (waiting === null) this.#isSet = true;
    else waiting.resolve();
  }

  wait(): Promise<void> {
    if (this.#isSet) {
      this.#isSet = false;
      return Promise.resolve();
    }
    this.#waiting ??= Promise.withResolvers();
    return this.#waiting.promise;
  }

  async waitAtMost(clock: Clock, timeoutMs: number): Promise<void> {
    const timer = clock.after(timeoutMs, () => this.wake());
    await this.wait();
    timer.cancel();
  }
}
