// core: lets the loops of a task wait while it is paused.

export class PauseGate {
  #open: PromiseWithResolvers<void> | null = null;

  get isClosed(): boolean {
    return this.#open !== null;
  }

  close(): void {
    this.#open ??= Promise.withResolvers();
  }

  open(): void {
    this.#open?.resolve();
    this.#open = null;
  }

  /** Returns null if the gate is open. */
  passed(): Promise<void> | null {
    return this.#open?.promise ?? null;
  }
}
