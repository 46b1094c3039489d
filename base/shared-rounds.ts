// shell: lets many callers share one round trip that must begin after their call. One round runs at a time,
// and the calls that arrive meanwhile share the next one.

export class SharedRounds<Result> {
  readonly #run: () => Promise<Result>;
  /** The round that has not begun yet. */
  #next: Promise<Result> | null = null;
  /** Resolves when the latest round has ended. */
  #idle: Promise<unknown> = Promise.resolve();

  constructor(run: () => Promise<Result>) {
    this.#run = run;
  }

  /** Settles with the outcome of a round that begins after this call. */
  join(): Promise<Result> {
    if (this.#next !== null) return this.#next;
    const round = this.#idle.then(() => {
      this.#next = null;
      return this.#run();
    });
    this.#next = round;
    this.#idle = round.catch(() => {});
    return round;
  }
}
