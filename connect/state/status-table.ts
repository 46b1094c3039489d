// core: what runs where, replayed from Kafka Connect's status topic.
import { isObject } from "../data/schema.ts";
import type { ConfigTopicRecord } from "./config-state.ts";

export type WorkState = "UNASSIGNED" | "RUNNING" | "PAUSED" | "FAILED" | "RESTARTING" | "STOPPED";

export interface WorkStatus {
  readonly state: WorkState;
  /** Why it has failed or makes no progress. */
  readonly trace: string | null;
  readonly workerId: string;
  readonly generation: number;
  readonly version: string | null;
  readonly warnings: readonly string[];
  readonly lastProgressMs: number | null;
}

/** A connector, or one of its tasks. */
export interface WorkName {
  readonly connector: string;
  /** Null for the connector itself. */
  readonly task: number | null;
}

export function workKey({ connector, task }: WorkName): string {
  return task === null ? `status-connector-${connector}` : `status-task-${connector}-${task}`;
}

export class StatusTable {
  readonly #statuses = new Map<string, WorkStatus>();
  readonly #topics = new Map<string, Set<string>>();

  apply({ key, value }: ConfigTopicRecord): void {
    const topic = /^status-topic-(.+):connector-(.+)$/.exec(key);
    if (topic !== null) {
      const [, name = "", connector = ""] = topic;
      const topics = this.#topics.get(connector) ?? new Set();
      if (value === null) topics.delete(name);
      else topics.add(name);
      this.#topics.set(connector, topics);
      return;
    }
    if (!isObject(value)) {
      this.#statuses.delete(key);
      return;
    }
    this.#statuses.set(key, {
      state: value.state as WorkState,
      trace: typeof value.trace === "string" ? value.trace : null,
      workerId: String(value.worker_id),
      generation: Number(value.generation ?? 0),
      version: typeof value.version === "string" ? value.version : null,
      warnings: Array.isArray(value.warnings) ? value.warnings.map(String) : [],
      lastProgressMs: Date.parse(String(value.last_progress)) || null,
    });
  }

  get(work: WorkName): WorkStatus | null {
    return this.#statuses.get(workKey(work)) ?? null;
  }

  topicsOf(connector: string): string[] {
    return [...(this.#topics.get(connector) ?? [])].sort();
  }

  /** Returns tombstones for the statuses of connectors and tasks that no longer exist. */
  orphans(isKnown: (work: WorkName) => boolean): ConfigTopicRecord[] {
    return [...this.#statuses.keys()].flatMap((key) => {
      const task = /^status-task-(.+)-(\d+)$/.exec(key);
      const connector = /^status-connector-(.+)$/.exec(key);
      const work =
        task === null
          ? { connector: connector?.[1] ?? "", task: null }
          : { connector: task[1]!, task: Number(task[2]) };
      return isKnown(work) ? [] : [{ key, value: null }];
    });
  }
}

/** As the REST API shows it. Kafka Connect has neither `warnings` nor `last_progress`. */
export function statusFields(status: WorkStatus): object {
  const { state, workerId, version, trace, warnings, lastProgressMs } = status;
  return {
    state,
    worker_id: workerId,
    ...(version !== null && { version }),
    ...(trace !== null && { trace }),
    ...(warnings.length > 0 && { warnings }),
    ...(lastProgressMs !== null && { last_progress: new Date(lastProgressMs).toISOString() }),
  };
}

export function statusRecord(work: WorkName, status: WorkStatus): ConfigTopicRecord {
  const { trace, generation } = status;
  return { key: workKey(work), value: { ...statusFields(status), trace, generation } };
}

export function topicRecord(
  connector: string,
  topic: string,
  task: number,
  timeMs: number,
): ConfigTopicRecord {
  const value = { topic: { name: topic, connector, task, discoverTimestamp: timeMs } };
  return { key: `status-topic-${topic}:connector-${connector}`, value };
}
