// Checks and times one pass of a worker over a backlog. SharePasses.java follows the same rules.

/** The clock skips this share of the jobs at each end, where consumers join or wait on an empty queue. */
export const untimedShare = 0.1;

/** Every job from `first` on must be handled once, and then confirmed once by the server. */
export class Tally {
  readonly #result = Promise.withResolvers<number>();
  /** Resolves with the confirmed jobs per second, once all are confirmed. */
  readonly rate: Promise<number> = this.#result.promise;
  readonly fail: (error: unknown) => void = this.#result.reject;
  readonly #first: number;
  readonly #steps: Uint8Array;
  readonly #untimed: number;
  #startMs = 0;
  #endMs = 0;
  confirmed = 0;

  constructor(first: number, jobs: number) {
    this.#first = first;
    this.#steps = new Uint8Array(jobs);
    this.#untimed = Math.ceil(jobs * untimedShare);
  }

  handle(id: number): void {
    if (this.#steps[id - this.#first]!++ !== 0) this.fail(new Error(`job ${id} is repeated or unknown`));
  }

  confirm(id: number): void {
    if (this.#steps[id - this.#first]!++ !== 1)
      this.fail(new Error(`job ${id} was confirmed twice, or without being handled`));
    const jobs = this.#steps.length;
    if (++this.confirmed === this.#untimed) this.#startMs = performance.now();
    if (this.confirmed === jobs - this.#untimed) this.#endMs = performance.now();
    if (this.confirmed === jobs)
      this.#result.resolve((1_000 * (jobs - 2 * this.#untimed)) / (this.#endMs - this.#startMs));
  }
}
