// port: where tasks run: each in a thread of its own, or all in the thread of the caller.
import type { SourcePartition } from "../connector.ts";
import type { Config } from "../options.ts";
import type { StoredSourceOffset } from "../state/offset-table.ts";
import type { TaskMetrics } from "../task/task-metrics.ts";

/** Plain data, which can be sent to a thread. */
export interface TaskSpec {
  readonly connector: string;
  readonly task: number;
  /** With variables, as the user wrote it. */
  readonly config: Config;
  readonly partitions: readonly SourcePartition[];
}

export interface ConnectorTaskFailure {
  readonly message: string;
  readonly stack: string;
  /** The configuration is at fault: the same would happen again. */
  readonly isConfig: boolean;
  /** The record that could not go on, as a text; null: another reason. */
  readonly place: string | null;
}

export interface TaskEvents {
  readonly loadOffsets: (connector: string) => Promise<readonly StoredSourceOffset[]>;
  readonly onRunning: () => void;
  readonly onTopic: (topic: string) => void;
  /** Called once. Null: the task was stopped. */
  readonly onEnd: (failure: ConnectorTaskFailure | null) => void;
}

export interface HostedTask {
  readonly metrics: TaskMetrics;
  pause(): void;
  resume(): void;
  /** Resolves when nothing of the task runs, whatever its connector does. */
  stop(): Promise<void>;
}

export interface TaskHost {
  start(spec: TaskSpec, isPaused: boolean, events: TaskEvents): HostedTask;
}
