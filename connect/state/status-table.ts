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

export function statusRecord(work: WorkName, status: WorkStatus): ConfigTopicRecord {
  const { state, trace, workerId, generation, version } = status;
  return {
    key: workKey(work),
    value: { state, trace, worker_id: workerId, generation, ...(version === null ? {} : { version }) },
  };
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
