// shell: the metrics of a worker, with the names that exporters give to Kafka Connect's.
import type { Metrics, Observation } from "../../base/ports/metrics.ts";
import { newMetrics, type TaskMetrics } from "../task/task-metrics.ts";
import type { Herder } from "./herder.ts";

interface Shown {
  readonly name: string;
  readonly help: string;
  readonly kind: "source" | "sink" | "both";
  readonly value: (metrics: TaskMetrics) => number | null;
}

const shown: readonly Shown[] = [
  {
    name: "source_task_source_record_poll_total",
    help: "Records read from the source.",
    kind: "source",
    value: ({ recordsRead }) => recordsRead,
  },
  {
    name: "source_task_source_record_write_total",
    help: "Records that were written to topics.",
    kind: "source",
    value: ({ recordsWritten }) => recordsWritten,
  },
  {
    name: "source_task_source_record_active_count",
    help: "Records that have not been written yet.",
    kind: "source",
    value: ({ recordsRead, recordsWritten, skipped }) => Math.max(0, recordsRead - recordsWritten - skipped),
  },
  {
    name: "source_task_poll_batch_max_time_ms",
    help: "Duration of the longest call to the source.",
    kind: "source",
    value: ({ callMaxMs }) => callMaxMs,
  },
  {
    name: "sink_task_sink_record_read_total",
    help: "Records that were read from topics.",
    kind: "sink",
    value: ({ recordsRead }) => recordsRead,
  },
  {
    name: "sink_task_sink_record_send_total",
    help: "Records that the sink has stored.",
    kind: "sink",
    value: ({ recordsWritten }) => recordsWritten,
  },
  {
    name: "sink_task_sink_record_lag_max",
    help: "Records that the task has yet to read.",
    kind: "sink",
    value: ({ lag }) => lag,
  },
  {
    name: "sink_task_partition_count",
    help: "Partitions that the task reads.",
    kind: "sink",
    value: ({ partitions }) => partitions,
  },
  {
    name: "sink_task_put_batch_max_time_ms",
    help: "Duration of the longest call to the sink.",
    kind: "sink",
    value: ({ callMaxMs }) => callMaxMs,
  },
  {
    name: "sink_task_put_batch_avg_time_ms",
    help: "Average duration of a call to the sink.",
    kind: "sink",
    value: ({ callMs, calls }) => (calls === 0 ? 0 : callMs / calls),
  },
  {
    name: "task_error_total_record_errors",
    help: "Bad records, and failed calls and writes.",
    kind: "both",
    value: ({ errors }) => errors,
  },
  {
    name: "task_error_total_records_skipped",
    help: "Records that failed and were skipped.",
    kind: "both",
    value: ({ skipped }) => skipped,
  },
  {
    name: "task_error_total_retries",
    help: "Retries after transient errors.",
    kind: "both",
    value: ({ retries }) => retries,
  },
  {
    name: "task_error_deadletterqueue_produce_requests",
    help: "Records written to the dead-letter topic.",
    kind: "both",
    value: ({ deadLetters }) => deadLetters,
  },
  {
    name: "task_error_last_error_timestamp",
    help: "When something last failed, in milliseconds since 1970.",
    kind: "both",
    value: ({ lastErrorMs }) => lastErrorMs,
  },
];

/** What `ottla connect status` shows of each task on this worker. */
export interface TaskReport extends TaskMetrics {
  readonly connector: string;
  readonly task: number;
  /** Milliseconds until a failed task restarts, or null if no restart is scheduled. */
  readonly nextAttemptMs: number | null;
}

function splitJob(job: string): { connector: string; task: string } {
  const at = job.lastIndexOf("-");
  return { connector: job.slice(0, at), task: job.slice(at + 1) };
}

export function describeTasks(herder: Herder): TaskReport[] {
  return [...herder.jobs].map(([id, job]) => {
    const { connector, task } = splitJob(id);
    return {
      ...(job.metrics ?? newMetrics()),
      connector,
      task: Number(task),
      nextAttemptMs: job.nextAttemptMs,
    };
  });
}

export function observeWorker(metrics: Metrics, herder: Herder): void {
  const kindOf = (connector: string): string => herder.kindOf(connector);
  for (const { name, help, kind, value } of shown) {
    metrics.observed(
      `kafka_connect_${name}`,
      help,
      ["connector", "task"],
      function* (): Iterable<Observation> {
        for (const [id, job] of herder.jobs) {
          const labels = splitJob(id);
          const found = job.metrics === null ? null : value(job.metrics);
          if (found === null || (kind !== "both" && kindOf(labels.connector) !== kind)) continue;
          yield { labels, value: found };
        }
      },
    );
  }
  const count = (name: string, help: string, counted: () => number): void =>
    metrics.observed(`kafka_connect_worker_${name}`, help, [], () => [{ labels: {}, value: counted() }]);
  count("connector_count", "Connectors assigned to this worker.", () => herder.connectorCount);
  count("task_count", "Tasks on this worker.", () => herder.jobs.size);
  count("failed_task_count", "Tasks on this worker that have failed.", () => {
    return [...herder.jobs.values()].filter(({ failure }) => failure !== null).length;
  });
}
