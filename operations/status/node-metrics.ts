// core: finds the HTTP listener of a node, and derives its load from two readings of its /metrics.
import { addressText } from "../../client/options/connection-options.ts";

export const httpAboveKafka = 2;

/**
 * The HTTP address of a broker if it is not known: `ottla dev` puts HTTP two ports above the Kafka listener.
 */
export function httpBeside({ host, port }: { host: string; port: number }): string {
  return addressText({ host, port: port + httpAboveKafka });
}

/** The default timeout of transactions. A producer that needs longer has asked for it, or is stuck. */
const longTransactionSeconds = 60;

/** A note if a transaction has been open for too long; otherwise empty. */
export function longTransactionNotes(loads: readonly (NodeLoad | null)[]): string[] {
  const seconds = Math.max(0, ...loads.map((load) => load?.transactionSeconds ?? 0));
  if (seconds < longTransactionSeconds) return [];
  const effect = "It blocks read_committed consumers: ottla transactions list --open-for 1m";
  return [`a transaction has been open for ${Math.floor(seconds / 60)} min. ${effect}`];
}

export interface NodeLoad {
  /** Term of the metadata quorum on this broker. In this and the following fields null means unknown. */
  readonly term: number | null;
  readonly leads: number | null;
  readonly replicas: number | null;
  /** The highest replica lag on this broker, in records. */
  readonly lag: number | null;
  readonly inBytesPerSecond: number | null;
  readonly outBytesPerSecond: number | null;
  /** Percent of one core. */
  readonly cpuPercent: number | null;
  readonly memoryBytes: number | null;
  /** Age of the oldest open transaction that this broker coordinates; 0: none is open. */
  readonly transactionSeconds: number | null;
}

export interface MetricsReading {
  readonly atMs: number;
  readonly sums: ReadonlyMap<string, number | null>;
}

const names = {
  term: "kafka_server_raft_metrics_current_epoch",
  leads: "kafka_server_replicamanager_leadercount",
  replicas: "kafka_server_replicamanager_partitioncount",
  lag: "kafka_server_replicafetchermanager_maxlag",
  bytesIn: "kafka_server_brokertopicmetrics_bytesin_total",
  bytesOut: "kafka_server_brokertopicmetrics_bytesout_total",
  recordsIn: "kafka_server_brokertopicmetrics_messagesin_total",
  stall: "ottla_main_thread_held_max_ms",
  cpu: "process_cpu_seconds_total",
  memory: "process_resident_memory_bytes",
  transaction: "ottla_transactions_oldest_open_seconds",
} as const;

export function readMetrics(text: string, atMs: number): MetricsReading {
  return { atMs, sums: sumsOf(text, Object.values(names)) };
}

type Reader = (name: keyof typeof names) => number | null;

function readers(before: MetricsReading | null, now: MetricsReading): { value: Reader; rate: Reader } {
  const value = (name: keyof typeof names): number | null => now.sums.get(names[name]) ?? null;
  const rate = (name: keyof typeof names): number | null => {
    const was = before?.sums.get(names[name]) ?? null;
    const is = value(name);
    const seconds = before === null ? 0 : (now.atMs - before.atMs) / 1_000;
    return was === null || is === null || is < was || seconds <= 0 ? null : (is - was) / seconds;
  };
  return { value, rate };
}

export interface NodeActivity extends NodeLoad {
  readonly inRecordsPerSecond: number | null;
  /** The longest stall of the main thread in the last minute. */
  readonly stallMs: number | null;
}

export function activityOf(before: MetricsReading | null, now: MetricsReading): NodeActivity {
  const { value, rate } = readers(before, now);
  return { ...loadOf(before, now), inRecordsPerSecond: rate("recordsIn"), stallMs: value("stall") };
}

export function loadOf(before: MetricsReading | null, now: MetricsReading): NodeLoad {
  const { value, rate } = readers(before, now);
  const cpu = rate("cpu");
  return {
    term: value("term"),
    leads: value("leads"),
    replicas: value("replicas"),
    lag: value("lag"),
    inBytesPerSecond: rate("bytesIn"),
    outBytesPerSecond: rate("bytesOut"),
    cpuPercent: cpu === null ? null : cpu * 100,
    memoryBytes: value("memory"),
    transactionSeconds: value("transaction"),
  };
}

/** Sums all series of each metric. NaN counts as 0. Null if the metric does not exist. */
export function sumsOf(text: string, names: readonly string[]): Map<string, number | null> {
  const sums = new Map<string, number | null>(names.map((name) => [name, null]));
  for (const line of text.split("\n")) {
    // A counter has no series until it has counted something.
    const counter = /^# TYPE (\S+) counter$/.exec(line)?.[1];
    if (counter !== undefined && sums.get(counter) === null) sums.set(counter, 0);
    if (line === "" || line.startsWith("#")) continue;
    const nameEnd = line.search(/[{ ]/);
    const name = line.slice(0, nameEnd);
    const before = sums.get(name);
    if (before === undefined) continue;
    // Values of labels can contain braces, so the last one counts.
    const value = Number(
      line
        .slice(Math.max(nameEnd, line.lastIndexOf("}") + 1))
        .trim()
        .split(" ")[0],
    );
    sums.set(name, (before ?? 0) + (Number.isNaN(value) ? 0 : value));
  }
  return sums;
}
