// adapter: runs passes of the cleaner in a worker thread, which exists only while there is something to
// clean.
import { Worker } from "node:worker_threads";
import { clearTimeout, setTimeout } from "../../base/timers.ts";
import type {
  CleaningExecutor,
  CleaningJob,
  CleaningPass,
  GatheredKeys,
  RewriteJob,
  Rewritten,
} from "../../cluster/log/cleaning/cleaning-executor.ts";
import { CleaningError, type CleaningErrorFields } from "../../cluster/log/cleaning/segment-copy.ts";

const idleMs = 30_000;
/** Next to this module, in the sources and in the built package. */
const threadMain = new URL(
  import.meta.url.endsWith(".ts") ? "./thread-main.ts" : "./thread-main.js",
  import.meta.url,
);

/** `pass` is the number of a pass. `call` is the number that matches a result to its call. */
export type ToCleanerThread =
  | { readonly kind: "begin"; readonly pass: number; readonly job: CleaningJob }
  | { readonly kind: "gather"; readonly pass: number; readonly call: number }
  | { readonly kind: "rewrite"; readonly pass: number; readonly call: number; readonly job: RewriteJob }
  | { readonly kind: "end"; readonly pass: number }
  | { readonly kind: "rate"; readonly bytesPerSecond: number };

export type FromCleanerThread =
  | { readonly call: number; readonly value: GatheredKeys | Rewritten }
  | { readonly call: number; readonly error: CleaningErrorFields }
  /** An unexpected error. The thread is abandoned. */
  | { readonly call: number; readonly failure: string };

interface PendingCall {
  resolve(value: GatheredKeys | Rewritten): void;
  reject(error: Error): void;
}

export class CleanerThread implements CleaningExecutor {
  readonly #onFailed: (what: string) => void;
  #thread: Worker | null = null;
  #rate = 0;
  /** The last number given to a pass or a call. */
  #lastNumber = 0;
  readonly #calls = new Map<number, PendingCall>();
  readonly #passes = new Set<number>();
  #idleTimer: NodeJS.Timeout | null = null;

  /** `onFailed`: the thread has failed. The next pass gets a new one. */
  constructor(onFailed: (what: string) => void) {
    this.#onFailed = onFailed;
  }

  setRate(bytesPerSecond: number): void {
    if (this.#rate === bytesPerSecond) return;
    this.#rate = bytesPerSecond;
    this.#thread?.postMessage({ kind: "rate", bytesPerSecond } satisfies ToCleanerThread);
  }

  begin(job: CleaningJob): CleaningPass {
    const pass = ++this.#lastNumber;
    const thread = this.#startThread();
    this.#passes.add(pass);
    thread.postMessage({ kind: "begin", pass, job } satisfies ToCleanerThread);
    return {
      gather: async () =>
        (await this.#call(thread, (call) => ({ kind: "gather", pass, call }))) as GatheredKeys,
      rewrite: async (rewriteJob) =>
        (await this.#call(thread, (call) => ({ kind: "rewrite", pass, call, job: rewriteJob }))) as Rewritten,
      end: () => {
        if (!this.#passes.delete(pass)) return;
        if (this.#thread === thread) thread.postMessage({ kind: "end", pass } satisfies ToCleanerThread);
        this.#stopWhenIdle();
      },
    };
  }

  stop(): void {
    this.#stopThread("the node is stopping");
  }

  #startThread(): Worker {
    if (this.#idleTimer !== null) clearTimeout(this.#idleTimer);
    this.#idleTimer = null;
    if (this.#thread !== null) return this.#thread;
    const execArgv = process.sourceMapsEnabled ? ["--enable-source-maps"] : [];
    const thread = new Worker(threadMain, { execArgv, resourceLimits: { maxYoungGenerationSizeMb: 6 } });
    this.#thread = thread;
    // The process can end while the thread still runs.
    thread.unref();
    thread.on("message", (message: FromCleanerThread) => this.#onResult(message));
    thread.on("error", (error) => this.#failed(thread, error.stack ?? error.message));
    thread.on("exit", (code) => this.#failed(thread, `it ended with ${code}`));
    thread.postMessage({ kind: "rate", bytesPerSecond: this.#rate } satisfies ToCleanerThread);
    return thread;
  }

  #call(thread: Worker, message: (call: number) => ToCleanerThread): Promise<GatheredKeys | Rewritten> {
    if (this.#thread !== thread) return Promise.reject(endedError("its thread has ended"));
    const call = ++this.#lastNumber;
    return new Promise((resolve, reject) => {
      this.#calls.set(call, { resolve, reject });
      thread.postMessage(message(call));
    });
  }

  #onResult(message: FromCleanerThread): void {
    const pending = this.#calls.get(message.call);
    this.#calls.delete(message.call);
    if (pending === undefined) return;
    if ("value" in message) pending.resolve(message.value);
    else if ("error" in message) pending.reject(new CleaningError(message.error));
    else {
      pending.reject(endedError(message.failure));
      this.#failed(this.#thread, message.failure);
    }
  }

  #failed(thread: Worker | null, what: string): void {
    if (thread === null || this.#thread !== thread) return;
    this.#onFailed(what);
    this.#stopThread(what);
  }

  #stopThread(why: string): void {
    const thread = this.#thread;
    this.#thread = null;
    if (this.#idleTimer !== null) clearTimeout(this.#idleTimer);
    this.#idleTimer = null;
    this.#passes.clear();
    const calls = [...this.#calls.values()];
    this.#calls.clear();
    for (const { reject } of calls) reject(endedError(why));
    void thread?.terminate();
  }

  #stopWhenIdle(): void {
    if (this.#passes.size > 0 || this.#thread === null || this.#idleTimer !== null) return;
    this.#idleTimer = setTimeout(() => this.#stopThread("idle"), idleMs);
    this.#idleTimer.unref();
  }
}

function endedError(what: string): CleaningError {
  return new CleaningError({ kind: "ended", path: "", position: 0, what });
}
