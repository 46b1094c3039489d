// test: one scenario on one system: its servers, worker processes, jobs and ledger, and the final audit.
import { spawn } from "node:child_process";
import { closeSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Child, scratchFolder } from "../../../tools/bench/child.ts";
import type { Work, WorkerSpec } from "./job.ts";
import { LedgerReader } from "./ledger.ts";
import type { Server, System } from "./systems.ts";

export interface TrialShape {
  workers: number;
  /** Default: 1. */
  brokers?: number;
  /** For many quick jobs; see `ledgerWriter`. */
  isBuffered?: boolean;
}

export interface Worker {
  id: number;
  child: Child<{ isReady: true }>;
}

const workerMain = join(import.meta.dirname, "worker-main.ts");

/** Polls until `holds` returns true. A timeout is a result here, so it returns false instead of throwing. */
export async function within(
  ms: number,
  holds: () => boolean | Promise<boolean>,
  intervalMs = 500,
): Promise<boolean> {
  for (const endMs = Date.now() + ms; !(await holds()); await sleep(intervalMs))
    if (Date.now() > endMs) return false;
  return true;
}

export class Trial {
  readonly system: System;
  readonly server: Server;
  readonly ledger: LedgerReader;
  /** Those that have not been told to stop. */
  readonly workers = new Set<Worker>();
  readonly #stack: AsyncDisposableStack;
  readonly #folder: string;
  readonly #shape: TrialShape;
  readonly #postponed = new Set<number>();
  #sent = 0;
  #started = 0;

  private constructor(
    stack: AsyncDisposableStack,
    system: System,
    server: Server,
    folder: string,
    shape: TrialShape,
  ) {
    this.system = system;
    this.server = server;
    this.ledger = stack.use(new LedgerReader(join(folder, "ledger")));
    this.#stack = stack;
    this.#folder = folder;
    this.#shape = shape;
  }

  /** Resolves once the workers are ready. Disposing of `stack` stops all processes and removes all files. */
  static async start(stack: AsyncDisposableStack, system: System, shape: TrialShape): Promise<Trial> {
    const folder = stack.use(scratchFolder(tmpdir(), "ottla-bad-day-")).path;
    const server = await system.start(stack, folder, shape.brokers ?? 1);
    const trial = new Trial(stack, system, server, folder, shape);
    await Promise.all(Array.from({ length: shape.workers }, () => trial.startWorker()));
    return trial;
  }

  async startWorker(): Promise<void> {
    const id = ++this.#started;
    const { isBuffered = false } = this.#shape;
    const spec: WorkerSpec = { address: this.server.address, worker: id, folder: this.#folder, isBuffered };
    const log = openSync(this.#logPath(id), "a");
    const spawned = spawn(process.execPath, [workerMain, JSON.stringify(spec)], {
      stdio: ["ignore", log, log, "ipc"],
    });
    closeSync(log);
    const child: Worker["child"] = this.#stack.use(new Child(`worker ${id}`, spawned));
    this.workers.add({ id, child });
    let isReady = false;
    spawned.once("message", () => (isReady = true));
    await within(120_000, () => isReady || child.ended.aborted, 50);
    if (!isReady) throw new Error(`worker ${id} did not become ready: ${this.#lastOutput(id)}`);
  }

  /** Sends SIGTERM, and SIGKILL after `graceMs`. */
  async stopWorker(worker: Worker, graceMs: number): Promise<void> {
    // A worker that has crashed stays listed, so that the audit reports it.
    if (!worker.child.ended.aborted) this.workers.delete(worker);
    // A little early, so that a race with a worker's timer of the same length does not decide the result.
    const timer = setTimeout(() => worker.child.stop(), graceMs - 50);
    await worker.child.stop("SIGTERM");
    clearTimeout(timer);
  }

  /** Adds jobs, and returns their ids. */
  async send(count: number, workOf: (index: number) => Work): Promise<number[]> {
    const jobs = Array.from({ length: count }, (_, index) => ({ id: this.#sent++, ...workOf(index) }));
    for (const job of jobs) if (job.postponeMs !== undefined) this.#postponed.add(job.id);
    for (let at = 0; at < count; at += 5_000) await this.server.send(jobs.slice(at, at + 5_000));
    return jobs.map(({ id }) => id);
  }

  /**
   * Adds five jobs per second while `continues` returns true for the time since the start, and catches up
   * after a slow call. Returns the times of sending by job id.
   */
  async trickle(work: Work, continues: (elapsedMs: number) => boolean): Promise<Map<number, number>> {
    const sentMs = new Map<number, number>();
    const startMs = Date.now();
    for (let dueMs = 0; continues(dueMs); dueMs += 200) {
      await sleep(Math.max(0, startMs + dueMs - Date.now()));
      const nowMs = Date.now();
      sentMs.set((await this.send(1, () => work))[0]!, nowMs);
    }
    return sentMs;
  }

  /** Lets the long jobs with this gate finish. */
  open(gate: string): void {
    writeFileSync(join(this.#folder, gate), "");
  }

  /** Waits until each of these long jobs is dead or runs on a current worker. */
  allRunning(ids: readonly number[], ms: number): Promise<boolean> {
    return within(
      ms,
      async () => {
        const dead = await this.server.dead();
        const jobs = this.ledger.read();
        const current = [...this.workers].map(({ id }) => id);
        return ids.every(
          (id) =>
            dead.includes(id) || (jobs[id]?.lastEvent === "started" && current.includes(jobs[id].worker)),
        );
      },
      1_000,
    );
  }

  /** Waits until every job is finished, dead or postponed as it asked. */
  settle(ms: number): Promise<boolean> {
    return within(ms, async () => (await this.#unsettled()).length === 0, 1_000);
  }

  /** Stops the workers, and returns what is wrong apart from the scenario's result. */
  async audit(): Promise<string[]> {
    const crashed = [...this.workers].filter(({ child }) => child.ended.aborted);
    await Promise.all([...this.workers].map((worker) => this.stopWorker(worker, 15_000)));
    const problems = crashed.map(({ id, child }) => `${child.ended.reason.message}: ${this.#lastOutput(id)}`);
    const dead = new Set(await this.server.dead());
    const jobs = this.ledger.read();
    const lists = {
      "are neither finished nor dead": await this.#unsettled(),
      "were postponed, but ran early or are dead": [...this.#postponed].filter(
        (id) => dead.has(id) || (jobs[id]?.starts ?? 0) > 1,
      ),
    };
    for (const [what, ids] of Object.entries(lists))
      if (ids.length > 0) problems.push(`${ids.length} of ${this.#sent} jobs ${what}, such as job ${ids[0]}`);
    return problems;
  }

  async #unsettled(): Promise<number[]> {
    const dead = new Set(await this.server.dead());
    const jobs = this.ledger.read();
    const ids: number[] = [];
    for (let id = 0; id < this.#sent; id++)
      if (!jobs[id]?.finishedMs && jobs[id]?.lastEvent !== "postponed" && !dead.has(id)) ids.push(id);
    return ids;
  }

  #logPath(worker: number): string {
    return join(this.#folder, `worker-${worker}.log`);
  }

  #lastOutput(worker: number): string {
    return readFileSync(this.#logPath(worker), "utf8").trim().slice(-600);
  }
}
