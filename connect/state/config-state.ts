// core: connectors, their tasks and their target states, replayed from Kafka Connect's config topic.
import { isObject } from "../data/schema.ts";
import type { Config } from "../options.ts";

export type TargetState = "STARTED" | "PAUSED" | "STOPPED";

export interface ConnectorEntry {
  readonly name: string;
  readonly config: Config;
  readonly target: TargetState;
  /** The task configurations as of the last commit record. */
  readonly tasks: readonly Config[];
  /** Changes with each change of `tasks`. */
  readonly tasksVersion: number;
  /** Changes with each change of `config`. */
  readonly configVersion: number;
  /** True if compaction has removed some of its tasks, which then have to be planned again. */
  readonly isInconsistent: boolean;
  /** The task count of the last fencing, or null if there was none since `tasks` changed. */
  readonly fencedTasks: number | null;
  /** The highest task count since the last fencing. Each of these tasks may still have a producer. */
  readonly possibleWriters: number;
}

/** A record that asks the running workers to do something. */
export type ConfigCommand =
  | {
      readonly kind: "restart";
      readonly connector: string;
      readonly withTasks: boolean;
      readonly onlyFailed: boolean;
    }
  | { readonly kind: "logger"; readonly name: string; readonly level: string };

export interface ConfigTopicRecord {
  readonly key: string;
  /** Null for a tombstone. */
  readonly value: unknown;
}

/** `config` is null while only other records of the connector have been read. */
type MutableEntry = {
  -readonly [Field in Exclude<keyof ConnectorEntry, "config">]: ConnectorEntry[Field];
} & {
  config: Config | null;
  /** Task configurations that wait for their commit record. */
  uncommitted: Map<number, Config>;
};

export class ConfigState {
  readonly #entries = new Map<string, MutableEntry>();
  #version = 0;

  /** The offset after the last record. */
  get version(): number {
    return this.#version;
  }

  /** In the order of their names. */
  get connectors(): ConnectorEntry[] {
    return [...this.#entries.keys()]
      .sort()
      .map((name) => this.get(name))
      .filter((entry) => entry !== null);
  }

  get(name: string): ConnectorEntry | null {
    const entry = this.#entries.get(name);
    if (entry === undefined || entry.config === null) return null;
    const { uncommitted: _, ...fields } = entry;
    return { ...fields, config: entry.config };
  }

  #entry(name: string): MutableEntry {
    let entry = this.#entries.get(name);
    if (entry === undefined) {
      entry = {
        name,
        config: null,
        configVersion: 0,
        target: "STARTED",
        uncommitted: new Map(),
        tasks: [],
        tasksVersion: 0,
        isInconsistent: false,
        fencedTasks: null,
        possibleWriters: 0,
      };
      this.#entries.set(name, entry);
    }
    return entry;
  }

  /** Records of unknown kinds have no effect, as in Kafka. */
  apply(offset: number, { key, value }: ConfigTopicRecord): ConfigCommand | null {
    this.#version = offset + 1;
    const fields = isObject(value) ? value : null;
    const after = (prefix: string): string | null =>
      key.startsWith(prefix) ? key.slice(prefix.length) : null;
    const restarted = after("restart-connector-");
    if (restarted !== null && fields !== null) {
      const withTasks = fields["include-tasks"] === true;
      return { kind: "restart", connector: restarted, withTasks, onlyFailed: fields["only-failed"] === true };
    }
    const logger = after("logger-cluster-");
    if (logger !== null && typeof fields?.level === "string")
      return { kind: "logger", name: logger, level: fields.level };
    const connector = after("connector-");
    if (connector !== null) this.#applyConfig(connector, fields);
    const target = after("target-state-");
    if (target !== null) this.#entry(target).target = targetOf(fields);
    const committed = after("commit-");
    if (committed !== null && typeof fields?.tasks === "number") this.#commitTasks(committed, fields.tasks);
    const fenced = after("tasks-fencing-");
    if (fenced !== null && typeof fields?.["task-count"] === "number") {
      this.#entry(fenced).fencedTasks = fields["task-count"];
      this.#entry(fenced).possibleWriters = fields["task-count"];
    }
    // The name may contain hyphens too.
    const task = /^task-(.+)-(\d+)$/.exec(key);
    if (task !== null && isObject(fields?.properties)) {
      this.#entry(task[1]!).uncommitted.set(Number(task[2]), fields.properties as Config);
    }
    return null;
  }

  #applyConfig(name: string, fields: Readonly<Record<string, unknown>> | null): void {
    if (fields === null) {
      this.#entries.delete(name);
      return;
    }
    const entry = this.#entry(name);
    entry.config = fields.properties as Config;
    entry.configVersion = this.#version;
  }

  /** Task configurations take effect together, with their commit record. */
  #commitTasks(name: string, count: number): void {
    const entry = this.#entry(name);
    const length = Math.min(count, entry.uncommitted.size + 1);
    const tasks = Array.from({ length }, (_, index) => entry.uncommitted.get(index));
    entry.isInconsistent = tasks.includes(undefined);
    entry.possibleWriters = Math.max(entry.possibleWriters, length);
    entry.tasks = entry.isInconsistent ? [] : (tasks as Config[]);
    entry.uncommitted = new Map();
    entry.tasksVersion = this.#version;
    entry.fencedTasks = null;
  }
}

/** STOPPED is stored in `state.v2`, and as PAUSED in `state` for older Java workers. */
function targetOf(fields: Readonly<Record<string, unknown>> | null): TargetState {
  const state = fields?.["state.v2"] ?? fields?.state;
  return state === "PAUSED" || state === "STOPPED" ? state : "STARTED";
}

export const configRecords = {
  connector: (name: string, config: Config): ConfigTopicRecord => ({
    key: `connector-${name}`,
    value: { properties: config },
  }),
  tasks: (name: string, tasks: readonly Config[]): ConfigTopicRecord[] => [
    ...tasks.map((properties, index) => ({ key: `task-${name}-${index}`, value: { properties } })),
    { key: `commit-${name}`, value: { tasks: tasks.length } },
  ],
  target: (name: string, target: TargetState): ConfigTopicRecord => ({
    key: `target-state-${name}`,
    value: target === "STOPPED" ? { state: "PAUSED", "state.v2": "STOPPED" } : { state: target },
  }),
  fencing: (name: string, count: number): ConfigTopicRecord => ({
    key: `tasks-fencing-${name}`,
    value: { "task-count": count },
  }),
  restart: (name: string, withTasks: boolean, onlyFailed: boolean): ConfigTopicRecord => ({
    key: `restart-connector-${name}`,
    value: { "include-tasks": withTasks, "only-failed": onlyFailed },
  }),
  logger: (name: string, level: string): ConfigTopicRecord => ({
    key: `logger-cluster-${name}`,
    value: { level },
  }),
  deletion: (name: string): ConfigTopicRecord[] => [
    { key: `connector-${name}`, value: null },
    { key: `target-state-${name}`, value: null },
    // Otherwise its tasks would take effect again once compaction has removed the tombstones.
    { key: `commit-${name}`, value: null },
  ],
};
