// core: connectors, their tasks and wanted states, replayed from the topic of configurations in Kafka
// Connect's format.
import { isObject } from "../data/schema.ts";
import type { Config } from "../options.ts";

export type TargetState = "STARTED" | "PAUSED" | "STOPPED";

export interface ConnectorEntry {
  readonly name: string;
  readonly config: Config;
  readonly target: TargetState;
  /** Settings of each task, of the last complete round. */
  readonly tasks: readonly Config[];
  /** Changes with each change of `tasks`. */
  readonly tasksVersion: number;
  /** Changes with each change of `config`. */
  readonly configVersion: number;
  /** Compaction has removed some of its tasks: they have to be made again. */
  readonly isInconsistent: boolean;
  /** For exactly once: as many tasks as may still have a producer, fenced since `tasks` changed. */
  readonly fencedTasks: number | null;
}

/** A command that came while the worker follows the topic. */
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
  /** Null: a tombstone. */
  readonly value: unknown;
}

interface MutableEntry {
  config: Config | null;
  configVersion: number;
  target: TargetState;
  /** Tasks since the last commit. */
  coming: Map<number, Config>;
  tasks: Config[];
  tasksVersion: number;
  isInconsistent: boolean;
  fencedTasks: number | null;
}

const isText = (value: unknown): value is string => typeof value === "string";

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
    const { config, target, tasks, tasksVersion, configVersion, isInconsistent, fencedTasks } = entry;
    return {
      name,
      config,
      target,
      tasks: isInconsistent ? [] : tasks,
      tasksVersion,
      configVersion,
      isInconsistent,
      fencedTasks,
    };
  }

  #entry(name: string): MutableEntry {
    let entry = this.#entries.get(name);
    if (entry === undefined) {
      entry = {
        config: null,
        configVersion: 0,
        target: "STARTED",
        coming: new Map(),
        tasks: [],
        tasksVersion: 0,
        isInconsistent: false,
        fencedTasks: null,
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
    if (logger !== null && isText(fields?.level))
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
    }
    // The name may contain hyphens too.
    const task = /^task-(.+)-(\d+)$/.exec(key);
    if (task !== null && isObject(fields?.properties)) {
      this.#entry(task[1]!).coming.set(Number(task[2]), fields.properties as Config);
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

  /** Tasks count only once all of a round are there. */
  #commitTasks(name: string, count: number): void {
    const entry = this.#entry(name);
    const tasks = Array.from({ length: count }, (_, index) => entry.coming.get(index));
    entry.isInconsistent = tasks.includes(undefined);
    if (!entry.isInconsistent) entry.tasks = tasks as Config[];
    entry.coming = new Map();
    entry.tasksVersion = this.#version;
    entry.fencedTasks = null;
  }
}

/** A stopped connector is also a paused one, for workers that know no stop. */
function targetOf(fields: Readonly<Record<string, unknown>> | null): TargetState {
  const state = fields?.["state.v2"] ?? fields?.state;
  return state === "PAUSED" || state === "STOPPED" ? state : "STARTED";
}

export const configRecords = {
  connector: (name: string, config: Config): ConfigTopicRecord => ({
    key: `connector-${name}`,
    value: { properties: config },
  }),
  /** With the last record the tasks count. */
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
  ],
};
