// port: where tasks run: each in a thread of its own, or all in the thread of the caller.

import type { SourcePartition } from "../connector.ts";
import type { Config } from "../options.ts";
import type { WorkerLink } from "../task/task.ts";
import type { TaskMetrics } from "../task/task-metrics.ts";

/** Plain data, which can be sent to a thread. */
export interface TaskSpec {
  readonly connector: string;
  readonly task: number;
  /** Its variables are not resolved yet. */
  readonly config: Config;
  readonly partitions: readonly SourcePartition[];
}

export interface ConnectorTaskFailure {
  readonly message: string;
  readonly stack: string;
  /** True if only a change of the configuration can help. */
  readonly isConfig: boolean;
  /** Identifies the bad record, if that is what failed the task. */
  readonly place: string | null;
}

export interface TaskEvents extends WorkerLink {
  /** Called once, with null if the task was stopped. */
  readonly onEnd: (failure: ConnectorTaskFailure | null) => void;
}

export interface HostedTask {
  readonly metrics: TaskMetrics;
  pause(): void;
  resume(): void;
  /** Resolves when the task has ended or has been abandoned, whatever its connector does. */
  stop(): Promise<void>;
}

export interface TaskHost {
  start(spec: TaskSpec, isPaused: boolean, events: TaskEvents): HostedTask;
}
