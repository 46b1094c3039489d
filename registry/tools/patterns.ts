// adapter: the regular expressions of one search. RE2 takes linear time, but that can still be a minute for
// a large value. So costly matches run on a thread, which is ended with the search.
import { extname } from "node:path";
import { Worker } from "node:worker_threads";
import { RE2JS } from "re2js";
import { FilterError } from "./text-tests.ts";

const instructionsMax = 5_000;
/** Bytes times instructions that the main thread matches in one turn: some tens of milliseconds at worst. */
const inlineStepsMax = 500_000;
const matchMsMax = 30_000;

export class Patterns {
  readonly #signal: AbortSignal;
  #thread: Worker | null = null;
  #steps = 0;

  /** The thread ends when `signal` aborts. */
  constructor(signal: AbortSignal) {
    this.#signal = signal;
    signal.addEventListener("abort", () => void this.#thread?.terminate(), { once: true });
  }

  /** A test must not be called while the promise of another is pending. */
  compile(given: string, ignoresCase: boolean): (bytes: Buffer) => boolean | Promise<boolean> {
    // An error quotes the expression, so it is checked as it was given.
    check(given);
    const source = ignoresCase ? `(?i)${given}` : given;
    const pattern = RE2JS.compile(source);
    const size = pattern.programSize();
    return (bytes) => {
      const steps = (bytes.length + 1) * size;
      if (steps > inlineStepsMax) return this.#onThread(source, bytes);
      const isMatch = pattern.test(bytes.toString("utf8"));
      // One record can have any number of values at a path, so its tests also have to yield to the event
      // loop.
      this.#steps += steps;
      if (this.#steps < inlineStepsMax) return isMatch;
      this.#steps = 0;
      return new Promise((resolve, reject) =>
        setImmediate(() => (this.#signal.aborted ? reject(this.#signal.reason) : resolve(isMatch))),
      );
    };
  }

  async #onThread(source: string, bytes: Buffer): Promise<boolean> {
    this.#signal.throwIfAborted();
    this.#thread ??= new Worker(new URL(`./pattern-thread${extname(import.meta.url)}`, import.meta.url), {
      execArgv: [],
    });
    const thread = this.#thread;
    const { promise, resolve, reject } = Promise.withResolvers<boolean>();
    const tooSlow = `The regular expression takes over ${matchMsMax / 1_000} seconds for one record.`;
    const timer = setTimeout(() => reject(new FilterError("invalid", tooSlow)), matchMsMax);
    const ended = (): void => reject(this.#signal.reason);
    thread.once("message", resolve).once("error", reject).once("exit", ended);
    const copy = new Uint8Array(bytes);
    thread.postMessage({ source, bytes: copy }, [copy.buffer]);
    try {
      return await promise;
    } finally {
      clearTimeout(timer);
      thread.off("message", resolve).off("error", reject).off("exit", ended);
    }
  }
}

function check(source: string): void {
  try {
    if (source.length > 1_000) throw new Error("it has more than 1,000 characters");
    if (RE2JS.compile(source).programSize() > instructionsMax) throw new Error("it repeats too much");
  } catch (error) {
    throw new FilterError("invalid", `The regular expression cannot be used: ${(error as Error).message}`);
  }
}
