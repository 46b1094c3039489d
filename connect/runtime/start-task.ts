// shell: starts a task from its description. Secrets are redacted from its log lines and errors.

import type { ClientEnv } from "../../base/ports/env.ts";
import type { Log, LogFields } from "../../base/ports/log.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import type { ConnectionConfig } from "../../client/core.ts";
import { readRecordSteps } from "../config/record-steps.ts";
import { type ResolveContext, resolveConnector, revealPartition } from "../config/resolve-connector.ts";
import { type Redact, redactTree } from "../config/secrets.ts";
import { fullMessage } from "../errors.ts";
import { throwFirstProblem } from "../options.ts";
import { SinkTask } from "../task/sink-task.ts";
import { SourceTask } from "../task/source-task.ts";
import { StageError } from "../task/stage-error.ts";
import type { RunningTask, WorkerLink } from "../task/task.ts";
import { TaskFlags } from "../task/task-flags.ts";
import type { TaskMetrics } from "../task/task-metrics.ts";
import { logThrough } from "./log-lines.ts";
import type { ConnectorTaskFailure, TaskSpec } from "./task-host.ts";

/** How long a task that has ended waits for its last flags to be stored. */
const lastFlagsMs = 2_000;

/** The worker as its tasks see it. */
export interface WorkerContext extends ResolveContext {
  readonly connection: ConnectionConfig;
  readonly groupId: string;
  readonly offsetsTopic: string;
}

/** Carries a redacted failure to the task's host. It has no `cause`, which would still hold the secrets. */
class TaskFailed extends Error {
  readonly failure: ConnectorTaskFailure;

  constructor(failure: ConnectorTaskFailure) {
    super(failure.message);
    this.failure = failure;
  }
}

export function failureOf(error: unknown, redact: Redact = (text) => text): ConnectorTaskFailure {
  if (error instanceof TaskFailed) return error.failure;
  const badRecord = error instanceof StageError ? error : null;
  return {
    message: redact(fullMessage(error)),
    stack: redact(error instanceof Error ? (error.stack ?? error.message) : String(error)),
    // By name, because a user's module can have its own copy of the class.
    isConfig: (error instanceof Error && error.name === "ConfigError") || badRecord?.isPermanent === true,
    place: badRecord?.recordId ?? null,
  };
}

/** Each line gets the connector's name, which selects its log level. */
function taskLog(log: Log, { connector, task }: TaskSpec, redact: Redact): Log {
  return logThrough((level, fields, message) =>
    log[level]({ ...(redactTree(fields, redact) as LogFields), connector, task }, redact(String(message))),
  );
}

export function startTask(
  env: ClientEnv,
  context: WorkerContext,
  spec: TaskSpec,
  link: WorkerLink,
  metrics: TaskMetrics,
): RunningTask {
  // Source partitions are data: a file's name must not be resolved as a variable.
  const { "ottla.partitions": _partitions, ...raw } = spec.config;
  const { config, settings, problems, redact } = resolveConnector(context, raw);
  throwFirstProblem(problems);
  const fail = (error: unknown): never => {
    throw new TaskFailed(failureOf(error, redact));
  };
  const { connector, task } = spec;
  try {
    const shared = { ...link, env: { ...env, log: taskLog(env.log, spec, redact) }, connector, redact };
    const flags = new TaskFlags({ ...shared, config: raw, stopsOnFlag: settings.stopsOnFlag });
    const deps = {
      ...shared,
      flags,
      connection: context.connection,
      task,
      settings,
      steps: readRecordSteps(config, context, flags),
      worker: context.config,
      partitions: spec.partitions.map((partition) => revealPartition(partition, config)),
      offsetsTopic: context.offsetsTopic,
      groupId: context.groupId,
      metrics,
      checkPath: context.checkPath,
    };
    const running = settings.type.connector.kind === "source" ? new SourceTask(deps) : new SinkTask(deps);
    const closeFlags = (): Promise<unknown> =>
      withTimeout(env.clock, lastFlagsMs, flags.stored()).finally(() => flags.close());
    return {
      ended: running.ended.finally(closeFlags).catch(fail),
      pause: () => running.pause(),
      resume: () => running.resume(),
      stop: () => running.stop(),
    };
  } catch (error) {
    return fail(error);
  }
}
