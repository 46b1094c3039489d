// core: tells the waiting requests of a connection that their client has gone.
import type { CancelSignal } from "../../proto/broker-api.ts";

export class Cancellation implements CancelSignal {
  cancelled = false;
  readonly #listeners = new Set<() => void>();

  onCancel(run: () => void): () => void {
    if (this.cancelled) run();
    else this.#listeners.add(run);
    return () => void this.#listeners.delete(run);
  }

  cancel(): void {
    if (this.cancelled) return;
    this.cancelled = true;
    for (const run of [...this.#listeners]) run();
    this.#listeners.clear();
  }
}
