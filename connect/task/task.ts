// port: a task of a connector: what it is given, and what it reports.
import type { ClientEnv } from "../../base/ports/env.ts";
import type { ConnectorSettings } from "../config/connector-settings.ts";
import type { RecordSteps } from "../config/record-steps.ts";
import type { SourcePartition } from "../connector.ts";
import type { Config } from "../options.ts";
import type { StoredSourceOffset } from "../state/offset-table.ts";
import type { TaskMetrics } from "./task-metrics.ts";

export interface TaskParts {
  readonly env: ClientEnv;
  readonly bootstrap: string;
  readonly connector: string;
  readonly task: number;
  readonly settings: ConnectorSettings;
  readonly steps: RecordSteps;
  /** With the values of its variables. */
  readonly config: Config;
  readonly worker: Config;
  /** Of a source: the parts that this task reads. */
  readonly partitions: readonly SourcePartition[];
  readonly offsetsTopic: string;
  /** `connect-cluster`, for example: begins the names of transactional ids. */
  readonly groupId: string;
  /** Of the connector, as of the moment of the call. */
  readonly loadOffsets: () => Promise<readonly StoredSourceOffset[]>;
  /** The task has begun to work. */
  readonly onRunning: () => void;
  /** A topic that it reads or writes, once. */
  readonly onTopic: (topic: string) => void;
  readonly metrics: TaskMetrics;
  /** Hides secrets in text that leaves the task other than through `env.log` or as its failure. */
  readonly redact: (text: string) => string;
  readonly checkPath: (path: string) => void;
}

export interface RunningTask {
  /** Resolves when the task has stopped, and rejects when it has failed. */
  readonly ended: Promise<void>;
  pause(): void;
  resume(): void;
  /** Finishes what is under way, and stores offsets. */
  stop(): void;
}
