// shell: the metrics of a worker, with the names that exporters give to Kafka Connect's.
import type { Metrics, Observation } from "../../base/ports/metrics.ts";
import { TaskMetrics } from "../task/task-metrics.ts";
import type { Herder } from "./herder.ts";

type Gauge = readonly [name: string, help: string, value: (metrics: TaskMetrics) => number | null];

/** By the start of their names. */
const gauges: Readonly<Record<string, readonly Gauge[]>> = {
  source_task: [
    ["source_record_poll_total", "Records read from the source.", (task) => task.recordsRead],
    ["source_record_write_total", "Records that were written to topics.", (task) => task.recordsWritten],
    [
      "source_record_active_count",
      "Records that have not been written yet.",
      (task) => Math.max(0, task.recordsRead - task.recordsWritten - task.skipped),
    ],
    ["poll_batch_max_time_ms", "Duration of the longest call to the source.", (task) => task.callMaxMs],
  ],
  sink_task: [
    ["sink_record_read_total", "Records that were read from topics.", (task) => task.recordsRead],
    ["sink_record_send_total", "Records that the sink has stored.", (task) => task.recordsWritten],
    ["sink_record_lag_max", "Records that the task has yet to read.", (task) => task.lag],
    ["partition_count", "Partitions that the task reads.", (task) => task.partitions],
    ["put_batch_max_time_ms", "Duration of the longest call to the sink.", (task) => task.callMaxMs],
    [
      "put_batch_avg_time_ms",
      "Average duration of a call to the sink.",
      (task) => (task.calls === 0 ? 0 : task.callMs / task.calls),
    ],
  ],
  task_error: [
    ["total_record_errors", "Bad records, and failed calls and writes.", (task) => task.errors],
    ["total_records_skipped", "Records that failed and were skipped.", (task) => task.skipped],
    ["total_retries", "Retries after transient errors.", (task) => task.retries],
    [
      "deadletterqueue_produce_requests",
      "Records written to the dead-letter topic.",
      (task) => task.deadLetters,
    ],
    [
      "last_error_timestamp",
      "When something last failed, in milliseconds since 1970.",
      (task) => task.lastErrorMs,
    ],
  ],
};

/** What `ottla connect status` shows of each task on this worker. */
export interface TaskReport extends TaskMetrics {
  readonly connector: string;
  readonly task: number;
  /** Milliseconds until a failed task restarts, or null if no restart is scheduled. */
  readonly nextAttemptMs: number | null;
}

export function describeTasks(herder: Herder): TaskReport[] {
  return [...herder.jobs.values()].map(({ spec: { connector, task }, metrics, nextAttemptMs }) => ({
    ...(metrics ?? new TaskMetrics()),
    connector,
    task,
    nextAttemptMs,
  }));
}

function* observations(herder: Herder, group: string, value: Gauge[2]): Iterable<Observation> {
  for (const { spec, metrics } of herder.jobs.values()) {
    if (group !== "task_error" && group !== `${herder.kindOf(spec.connector)}_task`) continue;
    const found = metrics && value(metrics);
    if (found !== null)
      yield { labels: { connector: spec.connector, task: String(spec.task) }, value: found };
  }
}

export function observeWorker(metrics: Metrics, herder: Herder): void {
  for (const [group, ofGroup] of Object.entries(gauges)) {
    for (const [name, help, value] of ofGroup) {
      const observe = (): Iterable<Observation> => observations(herder, group, value);
      metrics.observed(`kafka_connect_${group}_${name}`, help, ["connector", "task"], observe);
    }
  }
  metrics.observed("kafka_connect_connector_flag_count", "Flags that are raised.", ["connector"], () =>
    herder.connectors.map((connector) => ({
      labels: { connector },
      value: herder.state.flags.of(connector).length,
    })),
  );
  const count = (name: string, help: string, counted: () => number): void =>
    metrics.observed(`kafka_connect_worker_${name}`, help, [], () => [{ labels: {}, value: counted() }]);
  count("connector_count", "Connectors assigned to this worker.", () => herder.connectors.length);
  count("task_count", "Tasks on this worker.", () => herder.jobs.size);
  count("failed_task_count", "Tasks on this worker that have failed.", () => {
    return [...herder.jobs.values()].filter(({ failure }) => failure !== null).length;
  });
}
