// One thing that pages poll, such as the list of topics. It is loaded only when it is read, once
// for all viewers. If its origin fails or falls silent, the last data is still served, with its age.
import { pause } from "../../../base/real/pause.ts";
import { type Problem, problemOf } from "./problem.ts";

export interface Reading<T> {
  readonly data: T;
  readonly ageMs: number;
  /** Why the data is old. Null if it is current. */
  readonly problem: Problem | null;
}

/** How long a page waits for new data if there is older data to show. */
const pageWaitMs = 700;
/** A load that takes this long is reported as a silent origin. */
const silentMs = 2_500;

export class Source<T> {
  readonly #load: () => Promise<T>;
  readonly #freshMs: number;
  #last: { readonly data: T; readonly atMs: number } | null = null;
  #failure: { readonly error: unknown } | null = null;
  #loading: { readonly done: Promise<void>; readonly sinceMs: number } | null = null;
  #isOutdated = false;

  /** Data younger than `freshMs` is not loaded again. */
  constructor(load: () => Promise<T>, freshMs = 900) {
    this.#load = load;
    this.#freshMs = freshMs;
  }

  /** Rejects if there is no data yet, or if the origin now denies it or says that it is gone. */
  async read(): Promise<Reading<T>> {
    if (this.#isOutdated || this.#last === null || performance.now() - this.#last.atMs > this.#freshMs) {
      const { done, sinceMs } = (this.#loading ??= this.#start());
      const leftMs = Math.max(0, sinceMs + pageWaitMs - performance.now());
      await (this.#last === null ? done : Promise.race([done, pause(leftMs)]));
    }
    if (this.#last !== null)
      return { data: this.#last.data, ageMs: performance.now() - this.#last.atMs, problem: this.#problem() };
    // No data and no failure means that `outdate` has discarded the load.
    if (this.#failure === null) return await this.read();
    throw this.#failure.error;
  }

  /** Like `read`, but it waits for a load in progress, however long that takes. */
  async readFresh(): Promise<Reading<T>> {
    const reading = await this.read();
    if (this.#loading === null) return reading;
    await this.#loading.done;
    if (this.#last === null) return await this.read();
    return { data: this.#last.data, ageMs: performance.now() - this.#last.atMs, problem: this.#problem() };
  }

  /** The data counts as old. Unlike `outdate`, it keeps a load in progress. */
  expire(): void {
    this.#isOutdated = true;
  }

  /** Call it when the origin is another one. The last data is never served again. */
  clear(): void {
    this.#last = null;
    this.#failure = null;
    this.#loading = null;
  }

  /** Call it after a change. The next `read` loads again, and a load in progress is ignored. */
  outdate(): void {
    this.#isOutdated = true;
    this.#loading = null;
  }

  #start(): { done: Promise<void>; sinceMs: number } {
    const loading = { done: Promise.resolve(), sinceMs: performance.now() };
    const finish = (outcome: { data: T } | { error: unknown }): void => {
      if (this.#loading !== loading) return;
      this.#loading = null;
      this.#failure = "error" in outcome ? outcome : null;
      if ("data" in outcome) {
        this.#last = { data: outcome.data, atMs: performance.now() };
        this.#isOutdated = false;
      } else if (["denied", "missing"].includes(problemOf(outcome.error).kind)) this.#last = null;
    };
    loading.done = Promise.try(this.#load).then(
      (data) => finish({ data }),
      (error: unknown) => finish({ error }),
    );
    return loading;
  }

  #problem(): Problem | null {
    if (this.#failure !== null) return problemOf(this.#failure.error);
    if (this.#loading === null || performance.now() - this.#loading.sinceMs < silentMs) return null;
    return { kind: "unavailable", message: "The last request has not been answered yet." };
  }
}

/** A source per name, such as one for each topic. Only the most recently read ones are kept. */
export class Sources<T> {
  readonly #sources = new Map<string, Source<T>>();
  readonly #load: (name: string) => Promise<T>;
  readonly #freshMs: number | undefined;

  constructor(load: (name: string) => Promise<T>, freshMs?: number) {
    this.#load = load;
    this.#freshMs = freshMs;
  }

  read(name: string): Promise<Reading<T>> {
    const source = this.#sources.get(name) ?? new Source(() => this.#load(name), this.#freshMs);
    this.#sources.delete(name);
    this.#sources.set(name, source);
    if (this.#sources.size > sourcesMax) this.#sources.delete(this.#sources.keys().next().value!);
    return source.read();
  }

  clear(): void {
    for (const source of this.#sources.values()) source.clear();
  }

  /** Without a name, all of them. */
  outdate(name?: string): void {
    for (const [one, source] of this.#sources) if (name === undefined || name === one) source.outdate();
  }
}

const sourcesMax = 100;
