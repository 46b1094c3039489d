// shell: a task on this worker. It starts the task, reports its status, and restarts it after a failure.

import type { Timer } from "../../base/ports/clock.ts";
import type { WorkerLink } from "../task/task.ts";
import type { TaskMetrics } from "../task/task-metrics.ts";
import type { JobDeps } from "./connector-job.ts";
import { RestartRules } from "./restart-rules.ts";
import type { StatusNotes } from "./status-reporter.ts";
import type { ConnectorTaskFailure, HostedTask, TaskHost, TaskSpec } from "./task-host.ts";

/** Warnings, and a reason whose wording keeps changing, go to the status topic at most this often. */
const rewordMs = 3_000;
/** The interval for the time of progress. It is long, because each worker reads the topic at its start. */
const progressMs = 60_000;

export interface TaskJobDeps extends JobDeps {
  readonly link: Omit<WorkerLink, "onRunning">;
  readonly host: TaskHost;
  readonly restartsFailed: boolean;
}

interface Reported extends StatusNotes {
  /** Why the task makes no progress. */
  readonly reason: string | null;
  readonly atMs: number;
}

export class TaskJob {
  readonly spec: TaskSpec;
  readonly #deps: TaskJobDeps;
  readonly #rules = new RestartRules();
  #hosted: HostedTask | null = null;
  #timer: Timer | null = null;
  #nextAttemptMs: number | null = null;
  #failure: ConnectorTaskFailure | null = null;
  #isPaused: boolean;
  #isStopped = false;
  /** True from a start until the task ends. */
  #isAlive = false;
  #reported: Reported = { reason: null, atMs: 0 };
  #restarting: Promise<void> | null = null;

  constructor(deps: TaskJobDeps, spec: TaskSpec, isPaused: boolean) {
    this.#deps = deps;
    this.spec = spec;
    this.#isPaused = isPaused;
    this.#start();
  }

  get metrics(): TaskMetrics | null {
    const metrics = this.#hosted?.metrics ?? null;
    // The lag of a paused or failed task is stale, so it is left out.
    return metrics === null || (this.#isAlive && !this.#isPaused) ? metrics : { ...metrics, lag: null };
  }

  get failure(): ConnectorTaskFailure | null {
    return this.#failure;
  }

  /** Milliseconds until a failed task restarts, or null if no restart is scheduled. */
  get nextAttemptMs(): number | null {
    if (this.#nextAttemptMs === null) return null;
    return Math.max(0, Math.round(this.#nextAttemptMs - this.#deps.env.clock.monotonicMs()));
  }

  #start(): void {
    const { env, host } = this.#deps;
    this.#timer = null;
    this.#nextAttemptMs = null;
    this.#reported = { reason: null, atMs: 0 };
    this.#rules.started(env.clock.monotonicMs());
    this.#isAlive = true;
    let hosted: HostedTask | null = null;
    const isCurrent = (): boolean => this.#hosted === hosted && !this.#isStopped;
    hosted = host.start(this.spec, this.#isPaused, {
      ...this.#deps.link,
      onRunning: () => {
        if (!isCurrent()) return;
        env.log.info({ connector: this.spec.connector, task: this.spec.task }, "task started");
        this.#reportAlive(null);
      },
      onEnd: (failure) => {
        if (isCurrent() && failure !== null) this.#failed(failure);
      },
    });
    this.#hosted = hosted;
  }

  #failed(failure: ConnectorTaskFailure): void {
    const { env, report, restartsFailed } = this.#deps;
    const { connector, task } = this.spec;
    this.#failure = failure;
    this.#isAlive = false;
    const nowMs = env.clock.monotonicMs();
    const delayMs = restartsFailed ? this.#rules.failed(failure, nowMs) : null;
    const next =
      delayMs === null ? "the task stays failed until you restart it" : `restarting in ${delayMs} ms`;
    env.log.error({ connector, task }, `${failure.message}; ${next}`);
    report("FAILED", `${failure.message}\n${failure.stack}`, this.metrics ?? {});
    if (delayMs === null) return;
    this.#nextAttemptMs = nowMs + delayMs;
    this.#timer = env.clock.after(delayMs, () => this.#start());
  }

  setPaused(isPaused: boolean): void {
    if (isPaused === this.#isPaused) return;
    this.#isPaused = isPaused;
    if (isPaused) this.#hosted?.pause();
    else this.#hosted?.resume();
    if (this.#failure === null) this.#reportAlive(null);
  }

  #reportAlive(reason: string | null): void {
    this.#failure = null;
    const { warnings = [], lastProgressMs = null } = this.metrics ?? {};
    this.#reported = { reason, warnings, lastProgressMs, atMs: this.#deps.env.clock.monotonicMs() };
    this.#deps.report(this.#isPaused ? "PAUSED" : "RUNNING", reason, this.#reported);
  }

  /** Updates the stall, the warnings and the time of progress in the task's status. Call it periodically. */
  updateStatus(): void {
    const { metrics } = this;
    if (!this.#isAlive || this.#isStopped || metrics === null) return;
    const reason = this.#isPaused ? null : metrics.trouble;
    if (reason === null && this.#failure !== null) return;
    const { reason: reported, warnings = [], lastProgressMs = null, atMs } = this.#reported;
    const ageMs = this.#deps.env.clock.monotonicMs() - atMs;
    const isReworded = reason !== reported || metrics.warnings.at(-1) !== warnings.at(-1);
    const hasProgress = metrics.lastProgressMs !== lastProgressMs;
    const isDue =
      (reason === null) !== (reported === null) ||
      (isReworded && ageMs >= rewordMs) ||
      (hasProgress && (lastProgressMs === null || ageMs >= progressMs));
    if (isDue) this.#reportAlive(reason);
  }

  /** A call during a restart joins it, because two restarts would start the task twice. */
  restart(): Promise<void> {
    this.#restarting ??= this.#restart().finally(() => {
      this.#restarting = null;
    });
    return this.#restarting;
  }

  async #restart(): Promise<void> {
    this.#timer?.cancel();
    const hosted = this.#hosted;
    this.#hosted = null;
    this.#isAlive = false;
    await hosted?.stop();
    if (!this.#isStopped) this.#start();
  }

  /** Resolves when the task has ended. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    await this.#restarting;
    await this.#hosted?.stop();
  }
}
