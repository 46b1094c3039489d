// shell: runs tasks in the thread of the caller: for tests, simulations, and programs that embed a worker.
import type { ClientEnv } from "../../base/ports/env.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { readTaskPolicy } from "../config/task-policy.ts";
import type { RunningTask } from "../task/task.ts";
import { TaskMetrics } from "../task/task-metrics.ts";
import { failureOf, startTask, type WorkerContext } from "./start-task.ts";
import type { HostedTask, TaskEvents, TaskHost, TaskSpec } from "./task-host.ts";

/** The time for closing its clients, after a task has given up waiting for its connector. */
const closeMs = 5_000;

export class InProcessHost implements TaskHost {
  readonly #env: ClientEnv;
  readonly #context: WorkerContext;

  constructor(env: ClientEnv, context: WorkerContext) {
    this.#env = env;
    this.#context = context;
  }

  start(spec: TaskSpec, isPaused: boolean, events: TaskEvents): HostedTask {
    const metrics = new TaskMetrics();
    let running: RunningTask;
    try {
      running = startTask(this.#env, this.#context, spec, events, metrics);
    } catch (error) {
      const failure = failureOf(error);
      this.#env.clock.endOfTurn(() => events.onEnd(failure));
      return { metrics, pause: () => {}, resume: () => {}, stop: async () => {} };
    }
    if (isPaused) running.pause();
    const ended = running.ended.then(
      () => events.onEnd(null),
      (error: unknown) => events.onEnd(failureOf(error)),
    );
    return {
      metrics,
      pause: () => running.pause(),
      resume: () => running.resume(),
      stop: async () => {
        running.stop();
        const { stopTimeoutMs } = readTaskPolicy(this.#context.config).policy;
        await withTimeout(this.#env.clock, stopTimeoutMs + closeMs, ended);
      },
    };
  }
}
