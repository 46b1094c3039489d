// core: the task configurations of a connector. A source's partitions are spread over its tasks, and the
// tasks of a sink are identical.
import type { ConnectorType } from "../config/connector-types.ts";
import type { SourcePartition } from "../connector.ts";
import { jsonText, parseJson } from "../data/json-text.ts";
import type { Config } from "../options.ts";
import { canonicalText } from "../state/offset-table.ts";

const partitionsKey = "ottla.partitions";

/** Java connectors whose task class is not their own name with `Task` in place of `Connector`. */
const taskClasses: Readonly<Record<string, string>> = {
  "io.confluent.connect.jdbc.JdbcSourceConnector": "io.confluent.connect.jdbc.source.JdbcSourceTask",
  "io.confluent.connect.jdbc.JdbcSinkConnector": "io.confluent.connect.jdbc.sink.JdbcSinkTask",
  "io.aiven.connect.jdbc.JdbcSourceConnector": "io.aiven.connect.jdbc.source.JdbcSourceTask",
  "io.aiven.connect.jdbc.JdbcSinkConnector": "io.aiven.connect.jdbc.sink.JdbcSinkTask",
  "io.aiven.kafka.connect.s3.AivenKafkaConnectS3SinkConnector": "io.aiven.kafka.connect.s3.S3SinkTask",
  "io.debezium.connector.jdbc.JdbcSinkConnector": "io.debezium.connector.jdbc.JdbcSinkConnectorTask",
  "io.debezium.connector.postgresql.PostgresConnector":
    "io.debezium.connector.postgresql.PostgresConnectorTask",
};

/** The `task.class` that Kafka Connect would store. A connector without a Java class keeps its name. */
export function taskClassOf({ className, aliases }: ConnectorType, given: string): string {
  const isMeant = (name: string): boolean =>
    [name, name.replace(/Connector$/, "")].some((full) => `.${full}`.endsWith(`.${given.trim()}`));
  const meant = [className, ...aliases].find(isMeant) ?? className;
  if (!meant.includes(".")) return meant;
  return taskClasses[meant] ?? meant.replace(/Connector$/, "Task");
}

/** A task's configuration without what the planner has added. */
export function userSettingsOf(task: Config): Config {
  const { "task.class": _class, [partitionsKey]: _partitions, ...own } = task;
  return own;
}

export function isPlannedFrom(task: Config, connector: Config): boolean {
  return canonicalText(userSettingsOf(task)) === canonicalText(userSettingsOf(connector));
}

/** Source partitions stay with their task when others are added or removed. */
export function sourceTasks(
  config: Config,
  taskClass: string,
  partitions: readonly SourcePartition[],
  tasksMax: number,
  before: readonly Config[],
): Config[] {
  const count = Math.min(Math.max(1, partitions.length), tasksMax);
  const left = new Map(partitions.map((partition) => [canonicalText(partition), partition]));
  const most = Math.ceil(partitions.length / count);
  const tasks = Array.from({ length: count }, (_, index) => {
    const own = partitionsOf(before[index] ?? {}).map(canonicalText);
    const kept = own.filter((name) => left.has(name)).slice(0, most);
    return kept.map((name) => {
      const partition = left.get(name)!;
      left.delete(name);
      return partition;
    });
  });
  for (const partition of left.values()) {
    tasks.reduce((least, task) => (task.length < least.length ? task : least)).push(partition);
  }
  return tasks.map((own) => ({ ...config, "task.class": taskClass, [partitionsKey]: jsonText(own) }));
}

export function sinkTasks(config: Config, taskClass: string, count: number): Config[] {
  return Array.from({ length: count }, () => ({ ...config, "task.class": taskClass }));
}

/** A task that a Java worker planned has none, until the connector replaces it. */
export function partitionsOf(task: Config): readonly SourcePartition[] {
  const text = task[partitionsKey];
  return text === undefined ? [] : (parseJson(text) as SourcePartition[]);
}

export interface PartitionProgress {
  readonly committed: number | null;
  readonly lag: number | null;
}

/** Tasks are added when the lag is more than this many seconds of work. */
const behindSeconds = 30;
/** A task is removed if the others would then use less than this share of their capacity. */
const targetLoad = 0.5;
const idleMs = 60_000;

/** For tasks.max=auto: derives the number of tasks from the commits of a sink's group. */
export class SinkScaler {
  #before: { readonly committed: number; readonly timeMs: number } | null = null;
  /** The highest rate that was observed, in records per second. */
  #capacityPerTask = 0;

  wantedTasks(tasks: number, partitions: readonly PartitionProgress[], nowMs: number): number {
    if (tasks < 1 || partitions.length === 0) return Math.max(1, tasks);
    const committed = partitions.reduce((sum, partition) => sum + (partition.committed ?? 0), 0);
    const lag = partitions.reduce((sum, partition) => sum + (partition.lag ?? 0), 0);
    const before = this.#before ?? { committed, timeMs: nowMs };
    this.#before = before;
    const passedMs = nowMs - before.timeMs;
    if (committed <= before.committed) {
      // If there is lag but no progress, the destination is down, and more tasks would not help.
      if (lag > 0 || passedMs < idleMs) return tasks;
      this.#before = { committed, timeMs: nowMs };
      return Math.max(1, tasks - 1);
    }
    this.#before = { committed, timeMs: nowMs };
    const rate = ((committed - before.committed) * 1_000) / Math.max(1, passedMs);
    this.#capacityPerTask = Math.max(this.#capacityPerTask, rate / tasks);
    if (lag > behindSeconds * rate) return Math.max(tasks, Math.min(partitions.length, tasks * 2));
    const hasSpareCapacity = rate < (tasks - 1) * this.#capacityPerTask * targetLoad;
    return hasSpareCapacity ? tasks - 1 : tasks;
  }
}
