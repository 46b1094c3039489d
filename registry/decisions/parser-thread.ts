// shell: runs the registry's parser jobs on another thread, which exists only while there are jobs. Parsing
// one schema can take seconds and exhaust the heap, which then ends only that thread, not the node.
import type { Timer } from "../../base/ports/clock.ts";
import type { Env } from "../../base/ports/env.ts";
import type { Thread, Threads } from "../../base/ports/threads.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { BrokerError } from "../../proto/errors.ts";
import type { JobOutcome, SchemaJob } from "../core/schema-jobs.ts";

const idleMs = 60_000;
/** Only stops a job that would otherwise keep all others waiting. Clients have given up long before. */
const jobTimeoutMs = 60_000;

/** Next to this module, in the sources and in the built package. */
const threadMain = (): URL =>
  new URL(import.meta.url.endsWith(".ts") ? "./thread-main.ts" : "./thread-main.js", import.meta.url);

export class ParserThread {
  readonly #env: Pick<Env, "clock" | "log">;
  readonly #threads: Threads;
  #thread: Thread<SchemaJob, JobOutcome> | null = null;
  #idleTimer: Timer | null = null;
  #isStopped = false;

  constructor(env: Pick<Env, "clock" | "log">, threads: Threads) {
    this.#env = env;
    this.#threads = threads;
  }

  /** One job at a time. Rejects with BrokerError if a later attempt may succeed. */
  async run(job: SchemaJob): Promise<JobOutcome> {
    const { clock, log } = this.#env;
    const unavailable = (reason: string): never => {
      throw new BrokerError("BROKER_NOT_AVAILABLE", reason);
    };
    if (this.#isStopped) unavailable("this node is stopping");
    this.#idleTimer?.cancel();
    const isFresh = this.#thread === null;
    try {
      this.#thread ??= this.#threads.start(threadMain());
      const outcome = await withTimeout(clock, jobTimeoutMs, this.#thread.call(job), () =>
        unavailable(`working on the schema took more than ${jobTimeoutMs} ms; split it into smaller ones`),
      );
      this.#idleTimer = clock.after(idleMs, () => this.#endThread());
      return outcome;
    } catch (error) {
      this.#endThread();
      if (this.#isStopped) unavailable("this node is stopping");
      log.warn({ job: job.kind, error: String(error) }, "the thread that parses schemas has failed");
      if ((error as { code?: unknown }).code !== "ERR_WORKER_OUT_OF_MEMORY") throw error;
      // The thread may have run out of memory because of what earlier jobs left in its cache.
      if (!isFresh) return await this.run(job);
      const remedy = "split it, or raise Node's --max-old-space-size";
      return { invalid: `parsing and comparing it needs more memory than this node has; ${remedy}` };
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#idleTimer?.cancel();
    this.#endThread();
  }

  #endThread(): void {
    this.#thread?.stop();
    this.#thread = null;
  }
}
