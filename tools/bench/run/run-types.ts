// The description of a load, the results of its runs, and the interface that shows their progress.
import type { CompressionName } from "../../../base/ports/codecs.ts";
import type { WaitCounts, WaitSummary } from "../measure/histogram.ts";
import type { Spread } from "../measure/row.ts";

export interface LoadShape {
  /** Keyed JSON events through Ottla's producer, which forms its own batches, instead of prepared ones. */
  isEvents?: boolean;
  /** Size of each record's value. Only events have keys. */
  recordBytes: number;
  recordsPerBatch: number;
  codec: CompressionName;
  /** A file with the text for the values. */
  contentFile: string;
  /** Each has a connection to every leader and writes to all partitions. */
  producers: number;
  /** Requests in flight on each connection, in a closed loop. */
  depth: number;
  /** Null for as fast as possible. */
  recordsPerSecond: number | null;
  consumers: number;
  /** Whether the consumers share the topic as one group; otherwise each reads all of it. */
  isGroup: boolean;
  replicas: number;
  acks: -1 | 1 | 0;
  warmupMs: number;
  measureMs: number;
  /**
   * Set for a load of many minutes: refused requests are sent again and counted, and about `keptBytes` of
   * each replica are kept, so that it fits on any disk.
   */
  steady?: { keptBytes: number };
}

/** One of the measured loads. */
export interface Point {
  partitions: number;
  flush: string;
}

export interface RateSample {
  /** Time since the clock started. */
  atSeconds: number;
  recordsPerSecond: number;
  /** Bytes of values. */
  megabytesPerSecond: number;
}

export interface BrokerSample {
  atSeconds: number;
  /** Percent of one core. */
  cpuPercent: number;
  mebibytes: number;
}

export interface BrokerLoad {
  id: number;
  cpuPercent: number;
  mebibytesMax: number;
  samples: readonly BrokerSample[];
}

export interface ReadersResult {
  /** Sum of all consumers. */
  recordsPerSecond: number;
  megabytesPerSecond: number;
  /** Time from sending a batch until it was read, with a resolution of about 1 ms. */
  waits: WaitSummary;
  waitCounts: WaitCounts;
  overTime: readonly RateSample[];
}

/** Whether leaders, brokers and requests were steady during a long load. */
export interface Steadiness {
  /** Longest time without an acknowledged request. */
  longestSilenceMs: number;
  /** Number of leader changes in the topic after it was created. */
  leadersMoved: number;
  /** How often a broker was considered dead. */
  fenced: number;
  /** Longest time for which the main thread of a broker was busy; null if the brokers have no such metric. */
  heldMs: number | null;
  /** Reasons for sending requests again, with their number. */
  retries: Readonly<Record<string, number>>;
  /** Records that were acknowledged but are not in the topic. */
  missing: number;
}

export interface RunResult {
  seconds: number;
  records: number;
  recordsPerSecond: number;
  /** Bytes of values, before compression. */
  megabytesPerSecond: number;
  /** Bytes of whole batches, as they were sent. */
  batchMegabytesPerSecond: number;
  /** Time from when a request was sent, or was due, until its response; null with acks=0. */
  waits: WaitSummary | null;
  waitCounts: WaitCounts;
  overTime: readonly RateSample[];
  readers: ReadersResult | null;
  /** Empty if neither the processes nor the metrics of the brokers can be read. */
  brokers: readonly BrokerLoad[];
  loadCpuPercent: number;
  /** Number of all acknowledged records (with acks=0: of all sent ones), and of records in the topic. */
  acknowledged: number;
  topicRecords: number;
  /** Only for a steady load. */
  steadiness?: Steadiness;
}

/** The results of all runs of one system at one point. */
export interface SideSummary {
  /** Number of runs. */
  turns: number;
  recordsPerSecond: Spread;
  megabytesPerSecond: Spread;
  batchMegabytesPerSecond: Spread;
  /** Figures of the single runs; null with acks=0. */
  waits: WaitSpreads | null;
  readers: { recordsPerSecond: Spread; megabytesPerSecond: Spread; waits: WaitSpreads } | null;
  /** CPU of all brokers together, and memory of the largest one; null if unknown. */
  cpuPercent: Spread | null;
  mebibytesMax: Spread | null;
  loadCpuPercent: Spread;
  /** Longest times and sums over all runs. */
  steadiness?: Steadiness;
  /** Latency in ms that a share of the requests of all runs did not exceed. */
  curve: readonly CurvePoint[];
  readersCurve: readonly CurvePoint[];
}

export interface CurvePoint {
  share: number;
  ms: number;
}

export type WaitSpreads = Record<"p50Ms" | "p95Ms" | "p99Ms" | "p999Ms" | "maxMs", Spread>;

export interface SideResult {
  name: string;
  /** Its runs. */
  turns: readonly RunResult[];
  /** Null if a run failed. */
  summary: SideSummary | null;
  /** Reason of a failure; the runs before it are still in the result. */
  failed: string | null;
}

/** Ratio of the first side to another one, pair by pair. */
export interface PointRatio {
  over: string;
  throughput: Spread | null;
  p99: Spread | null;
  readersP99: Spread | null;
}

export interface PointResult extends Point {
  sides: readonly SideResult[];
  ratios: readonly PointRatio[];
}

type RunPhase = "creating the topic" | "warm-up" | "measuring" | "counting";

export interface ProgressListener {
  /** Called with the number of runs and the approximate length of each. */
  begin(runs: number, runMs: number): void;
  /** Called repeatedly while a system is warmed up before its first run. */
  warming(text: string): void;
  /** `name` contains the system and the point. */
  runBegins(name: string): void;
  phase(phase: RunPhase): void;
  rate(now: { recordsPerSecond: number; megabytesPerSecond: number }): void;
  /** Called after each run, with all runs so far of that system at that point. */
  measured?(point: PointResult): void;
  runEnds(): void;
  log(text: string): void;
  end(): void;
}
