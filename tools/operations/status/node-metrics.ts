// core: finds the HTTP listener of a node, and derives its load from two readings of its /metrics.
import { addressText } from "../../../client/options/connection-options.ts";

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
  /** By metric and labels. */
  readonly series: ReadonlyMap<string, ReadonlyMap<string, number>>;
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
  return { atMs, series: seriesOf(text, Object.values(names)) };
}

type Reader = (name: keyof typeof names) => number | null;

function readers(before: MetricsReading | null, now: MetricsReading): { value: Reader; rate: Reader } {
  const value = (name: keyof typeof names): number | null => sumOf(now.series.get(names[name]));
  const rate = (name: keyof typeof names): number | null => {
    const was = before?.series.get(names[name]);
    const is = now.series.get(names[name]);
    const seconds = before === null ? 0 : (now.atMs - before.atMs) / 1_000;
    if (was === undefined || is === undefined || seconds <= 0) return null;
    // Series by series, because those of deleted topics disappear.
    const growths = [...is].map(([labels, count]) => count - (was.get(labels) ?? 0));
    return growths.some((growth) => growth < 0) ? null : sumOf(growths)! / seconds;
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

function sumOf(series: { values(): Iterable<number> } | undefined): number | null {
  return series === undefined ? null : [...series.values()].reduce((sum, value) => sum + value, 0);
}

/** The series of those metrics that exist. NaN counts as 0. */
export function seriesOf(text: string, names: readonly string[]): Map<string, Map<string, number>> {
  const found = new Map<string, Map<string, number>>();
  for (const line of text.split("\n")) {
    // A counter has no series until it has counted something.
    const counter = /^# TYPE (\S+) counter$/.exec(line)?.[1];
    if (counter !== undefined && names.includes(counter)) found.set(counter, new Map());
    if (line === "" || line.startsWith("#")) continue;
    const nameEnd = line.search(/[{ ]/);
    const name = line.slice(0, nameEnd);
    if (!names.includes(name)) continue;
    // Values of labels can contain braces, so the last one counts.
    const labelsEnd = Math.max(nameEnd, line.lastIndexOf("}") + 1);
    const value = Number(line.slice(labelsEnd).trim().split(" ")[0]);
    const series = found.get(name) ?? new Map<string, number>();
    found.set(name, series.set(line.slice(nameEnd, labelsEnd), value || 0));
  }
  // The keys are slices, which would keep the whole text alive.
  return structuredClone(found);
}

/** The labels in a key of `seriesOf`, such as `{topic="orders"}`. */
export function labelsOf(series: string): Record<string, string> {
  const unescaped = (text: string): string => text.replace(/\\(.)/gs, (_, one) => (one === "n" ? "\n" : one));
  const pairs = series.matchAll(/(\w+)="((?:[^"\\]|\\.)*)"/gs);
  return Object.fromEntries(pairs.map(([, name, value]) => [name, unescaped(value!)]));
}
