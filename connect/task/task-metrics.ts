// core: the metrics of a task, as plain data, so that a thread can send them.

export class TaskMetrics {
  /** Read from the source or from topics. */
  recordsRead = 0;
  /** Written to topics or to the sink. */
  recordsWritten = 0;
  /** The total and the maximum duration of the connector's `read` or `write` calls, and their number. */
  callMs = 0;
  callMaxMs = 0;
  calls = 0;
  errors = 0;
  skipped = 0;
  retries = 0;
  deadLetters = 0;
  lastErrorMs: number | null = null;
  commits = 0;
  commitFailures = 0;
  /** The records that a sink has yet to read, or null if that is unknown. */
  lag: number | null = null;
  partitions = 0;
  /** Why the task makes no progress, or null. */
  trouble: string | null = null;
  /** When Kafka last acknowledged a source's records or a sink's offsets. */
  lastProgressMs: number | null = null;
  /** The connector's most recent warnings, oldest first. */
  warnings: readonly string[] = [];
}

export function countCall(metrics: TaskMetrics, tookMs: number): void {
  metrics.calls++;
  metrics.callMs += tookMs;
  metrics.callMaxMs = Math.max(metrics.callMaxMs, tookMs);
}
