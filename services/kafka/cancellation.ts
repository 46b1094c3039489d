// core: tells the waiting requests of a connection that their client has gone.
import type { ClientConnection } from "../../proto/broker-api.ts";

export class Cancellation implements ClientConnection {
  cancelled = false;
  isClosedByClient = false;
  readonly isCrowded: () => boolean;
  readonly #listeners = new Set<() => void>();

  constructor(isCrowded: () => boolean = () => false) {
    this.isCrowded = isCrowded;
  }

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
