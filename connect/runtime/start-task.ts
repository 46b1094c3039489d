// shell: makes a running task of its description: fills in variables, reads the settings, and starts it.
import type { ClientEnv } from "../../base/ports/env.ts";
import { needConnectorSettings } from "../config/connector-settings.ts";
import type { ConnectorTypes } from "../config/connector-types.ts";
import { readRecordSteps, type WorkerContext } from "../config/record-steps.ts";
import { fillConfig, type LookUp } from "../config/variables.ts";
import { ConfigError, fullMessage } from "../errors.ts";
import type { Config } from "../options.ts";
import { SinkTask } from "../task/sink-task.ts";
import { SourceTask } from "../task/source-task.ts";
import { StageError } from "../task/stage-error.ts";
import type { RunningTask } from "../task/task.ts";
import type { TaskMetrics } from "../task/task-metrics.ts";
import type { ConnectorTaskFailure, TaskEvents, TaskSpec } from "./task-host.ts";

/** The worker, as its tasks see it. */
export interface WorkerFacts extends WorkerContext {
  readonly bootstrap: string;
  readonly groupId: string;
  readonly offsetsTopic: string;
  readonly types: ConnectorTypes;
  /** Names of config providers, and their values. */
  readonly providers: readonly string[];
  readonly lookUp: LookUp;
}

export function filledConfig({ providers, lookUp }: WorkerFacts, config: Config): Config {
  return fillConfig(config, providers, lookUp);
}

/** Throws ConfigError. */
export function startTask(
  env: ClientEnv,
  facts: WorkerFacts,
  spec: TaskSpec,
  events: Pick<TaskEvents, "loadOffsets" | "onRunning" | "onTopic">,
  metrics: TaskMetrics,
): RunningTask {
  const config = filledConfig(facts, spec.config);
  const settings = needConnectorSettings(facts.types.need(config), config, facts);
  const { connector, task, partitions } = spec;
  const parts = {
    env,
    bootstrap: facts.bootstrap,
    connector,
    task,
    settings,
    steps: readRecordSteps(config, facts),
    config,
    worker: facts.config,
    partitions,
    offsetsTopic: facts.offsetsTopic,
    groupId: facts.groupId,
    loadOffsets: () => events.loadOffsets(connector),
    onRunning: events.onRunning,
    onTopic: events.onTopic,
    metrics,
  };
  return settings.type.connector.kind === "source" ? new SourceTask(parts) : new SinkTask(parts);
}

export function failureOf(error: unknown): ConnectorTaskFailure {
  const place = error instanceof StageError ? error.details.place : null;
  return {
    message: fullMessage(error),
    stack: error instanceof Error ? (error.stack ?? error.message) : String(error),
    isConfig: error instanceof ConfigError,
    place: place === null ? null : `${place.topic}-${place.partition}@${place.offset}`,
  };
}
