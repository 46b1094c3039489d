// port: what a running task depends on, and how it is controlled.

import type { ClientEnv } from "../../base/ports/env.ts";
import type { ConnectionConfig } from "../../client/core.ts";
import type { ConnectorSettings } from "../config/connector-settings.ts";
import type { RecordSteps } from "../config/record-steps.ts";
import type { Feed, SourcePartition } from "../connector.ts";
import type { Config } from "../options.ts";
import type { StoredSourceOffset } from "../state/offset-table.ts";
import type { FlagStore, TaskFlags } from "./task-flags.ts";
import type { TaskMetrics } from "./task-metrics.ts";

/** A task's calls to its worker. */
export interface WorkerLink extends FlagStore {
  /**
   * Resolves with every offset of the connector that was stored in the worker's topic before the call.
   * Rejects if the task belongs to an earlier configuration.
   */
  readonly loadOffsets: () => Promise<readonly StoredSourceOffset[]>;
  readonly loadFeeds: () => Promise<readonly Feed[]>;
  /** The other sources that have written to a topic, as far as topics are tracked. */
  readonly loadOtherWriters: (topic: string) => Promise<readonly string[]>;
  /** Called when the task has started. */
  readonly onRunning: () => void;
  /** Called for each topic that the task reads or writes. */
  readonly onTopic: (topic: string) => void;
}

export interface TaskDeps extends WorkerLink {
  readonly env: ClientEnv;
  readonly connection: ConnectionConfig;
  readonly connector: string;
  readonly task: number;
  readonly settings: ConnectorSettings;
  readonly steps: RecordSteps;
  readonly worker: Config;
  /** The source partitions that this task reads. Empty for a sink. */
  readonly partitions: readonly SourcePartition[];
  readonly offsetsTopic: string;
  /** The workers' group, which is the prefix of transactional ids and instance ids. */
  readonly groupId: string;
  readonly metrics: TaskMetrics;
  readonly flags: TaskFlags;
  /** Hides secrets in text that leaves the task other than through `env.log` or as its failure. */
  readonly redact: (text: string) => string;
  readonly checkPath: (path: string) => void;
}

export interface RunningTask {
  /** Resolves when the task has stopped, and rejects when it has failed. */
  readonly ended: Promise<void>;
  pause(): void;
  resume(): void;
  /** Finishes what is in progress and commits its offsets. */
  stop(): void;
}
