// core: the metrics of a task, as plain data, so that a thread can send them.

export interface TaskMetrics {
  /** Read from the source or from topics. */
  recordsRead: number;
  /** Written to topics or to the sink. */
  recordsWritten: number;
  /** The total and the maximum duration of the connector's `read` or `write` calls, and their number. */
  callMs: number;
  callMaxMs: number;
  calls: number;
  errors: number;
  skipped: number;
  retries: number;
  deadLetters: number;
  lastErrorMs: number | null;
  commits: number;
  commitFailures: number;
  /** The records that a sink has yet to read, or null if that is unknown. */
  lag: number | null;
  partitions: number;
  /** Why the task makes no progress, or null. */
  trouble: string | null;
  /** When Kafka last acknowledged a source's records or a sink's offsets. */
  lastProgressMs: number | null;
  /** The connector's most recent warnings, oldest first. */
  warnings: readonly string[];
}

export function newMetrics(): TaskMetrics {
  return {
    recordsRead: 0,
    recordsWritten: 0,
    callMs: 0,
    callMaxMs: 0,
    calls: 0,
    errors: 0,
    skipped: 0,
    retries: 0,
    deadLetters: 0,
    lastErrorMs: null,
    commits: 0,
    commitFailures: 0,
    lag: null,
    partitions: 0,
    trouble: null,
    lastProgressMs: null,
    warnings: [],
  };
}

export function countCall(metrics: TaskMetrics, tookMs: number): void {
  metrics.calls++;
  metrics.callMs += tookMs;
  metrics.callMaxMs = Math.max(metrics.callMaxMs, tookMs);
}
