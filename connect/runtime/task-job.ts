// shell: one task on this worker: starts it, reports its state, and starts it again after a failure.
import type { Timer } from "../../base/ports/clock.ts";
import type { StoredSourceOffset } from "../state/offset-table.ts";
import type { TaskMetrics } from "../task/task-metrics.ts";
import type { JobParts } from "./connector-job.ts";
import { RestartRules } from "./restart-rules.ts";
import type { ConnectorTaskFailure, HostedTask, TaskHost, TaskSpec } from "./task-host.ts";

export interface TaskJobParts extends JobParts {
  readonly host: TaskHost;
  readonly onTopic: (topic: string) => void;
  /** Rejects if the task belongs to an earlier configuration. */
  readonly loadOffsets: () => Promise<readonly StoredSourceOffset[]>;
  readonly restartsFailed: boolean;
}

export class TaskJob {
  readonly #parts: TaskJobParts;
  readonly #spec: TaskSpec;
  readonly #rules = new RestartRules();
  #hosted: HostedTask | null = null;
  #timer: Timer | null = null;
  #nextAttemptMs: number | null = null;
  #failure: ConnectorTaskFailure | null = null;
  #isPaused: boolean;
  #isStopped = false;
  #restarting: Promise<void> | null = null;

  constructor(parts: TaskJobParts, spec: TaskSpec, isPaused: boolean) {
    this.#parts = parts;
    this.#spec = spec;
    this.#isPaused = isPaused;
    this.#start();
  }

  get metrics(): TaskMetrics | null {
    return this.#hosted?.metrics ?? null;
  }

  get failure(): ConnectorTaskFailure | null {
    return this.#failure;
  }

  /** Milliseconds until a failed task starts again; null: it does not. */
  get nextAttemptMs(): number | null {
    if (this.#nextAttemptMs === null) return null;
    return Math.max(0, Math.round(this.#nextAttemptMs - this.#parts.env.clock.monotonicMs()));
  }

  #start(): void {
    const { env, host, loadOffsets, onState, onTopic } = this.#parts;
    this.#timer = null;
    this.#nextAttemptMs = null;
    this.#rules.started(env.clock.monotonicMs());
    let hosted: HostedTask | null = null;
    const isCurrent = (): boolean => this.#hosted === hosted && !this.#isStopped;
    hosted = host.start(this.#spec, this.#isPaused, {
      loadOffsets,
      onTopic,
      onRunning: () => {
        if (!isCurrent()) return;
        this.#failure = null;
        env.log.info({ connector: this.#spec.connector, task: this.#spec.task }, "task started");
        onState(this.#isPaused ? "PAUSED" : "RUNNING", null);
      },
      onEnd: (failure) => {
        if (isCurrent() && failure !== null) this.#failed(failure);
      },
    });
    this.#hosted = hosted;
  }

  #failed(failure: ConnectorTaskFailure): void {
    const { env, onState, restartsFailed } = this.#parts;
    const { connector, task } = this.#spec;
    this.#failure = failure;
    const nowMs = env.clock.monotonicMs();
    const pauseMs = restartsFailed ? this.#rules.failed(failure, nowMs) : null;
    const next =
      pauseMs === null ? "it stays stopped until it is restarted" : `it starts again in ${pauseMs} ms`;
    env.log.error({ connector, task }, `${failure.message}; ${next}`);
    onState("FAILED", failure);
    if (pauseMs === null) return;
    this.#nextAttemptMs = nowMs + pauseMs;
    this.#timer = env.clock.after(pauseMs, () => this.#start());
  }

  setPaused(isPaused: boolean): void {
    if (isPaused === this.#isPaused) return;
    this.#isPaused = isPaused;
    if (isPaused) this.#hosted?.pause();
    else this.#hosted?.resume();
    if (this.#failure === null) this.#parts.onState(isPaused ? "PAUSED" : "RUNNING", null);
  }

  /** A call during a restart is part of it: two would start the task twice. */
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
    await hosted?.stop();
    if (!this.#isStopped) this.#start();
  }

  /** Resolves when nothing of the task runs. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    await this.#restarting;
    await this.#hosted?.stop();
  }
}
