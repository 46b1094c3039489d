// The specification of a load, its reports and its result, sent as JSON between a load process and its
// parent.
import type { CompressionName } from "../../../base/ports/codecs.ts";
import type { WaitCounts, WaitSummary } from "../measure/histogram.ts";
import type { BenchConnection } from "../systems/bench-cluster.ts";

export interface LoadTarget {
  connection: BenchConnection;
  topic: string;
  warmupMs: number;
  measureMs: number;
  /** Processes whose CPU time is measured as that of the system. */
  serverPids: readonly number[];
}

export interface ProduceLoad extends LoadTarget {
  kind: "produce";
  /** One producer with default settings sends the everyday events, and the other fields have no effect. */
  isEvents?: boolean | undefined;
  /** With 0 there are no responses or latencies; each connection sends as much as the broker accepts. */
  acks: -1 | 1 | 0;
  recordsPerBatch: number;
  valueBytes: number;
  /** Each batch is compressed once, before the clock starts; "none" by default. */
  codec?: CompressionName;
  /** A file with the text for the values. By default they consist of one repeated letter. */
  contentFile?: string;
  /** Number of all connections; each leader has at least one. */
  connections: number;
  /** Alternative to `connections`: number of connections to each leader. */
  connectionsPerLeader?: number;
  /**
   * If set, each batch contains the time of its sending, for the readers of the topic. The monotonic clock
   * of this machine plus this number of ms is Unix time.
   */
  stampOffsetMs?: number;
  /** Waits for the responses in flight at the end, so that the number of acknowledged records is exact. */
  isDrained?: boolean;
  /**
   * Requests that are refused, or in flight on a connection that ends, are sent again to the new leader
   * during the whole load, and counted. Otherwise a refusal while the clock runs is an error.
   */
  isRetrying?: boolean;
  /** Requests in flight on each connection, in a closed loop. */
  depth: number;
  /** Sends at this rate instead of in a closed loop. Latency then counts from when each request was due. */
  requestsPerSecond?: number | undefined;
  /** Ends after this number of requests, without a clock, to fill a topic. */
  requestsMax?: number;
  /** Writes to each partition once, again after a refusal, and ends; also without a clock. */
  isEachOnce?: boolean;
}

export interface FetchLoad extends LoadTarget {
  kind: "fetch";
  bytesMax: number;
  /** Size and number of records of every batch in the topic. */
  batchBytes: number;
  recordsPerBatch: number;
}

export interface EndToEndLoad extends LoadTarget {
  kind: "end-to-end";
  acks: -1 | 1;
  valueBytes: number;
  recordsPerSecond: number;
}

export interface CommitLoad extends LoadTarget {
  kind: "commits";
  groups: number;
  /** The groups are named with this prefix, a dash, and a number from 0. */
  groupPrefix: string;
  partitionsPerCommit: number;
  connections: number;
  /** Commits in flight on each connection, in a closed loop. */
  depth: number;
  /** Sends at this rate instead of in a closed loop. */
  perSecond?: number;
  /** Commits once for each group, again after a refusal, and ends, without a clock. */
  isEachOnce?: boolean;
}

/**
 * Readers of a topic while others write to it. Either each reads the whole topic, or all are members of one
 * group. They start and stop counting on request. Latency is the time from the stamp of a batch until it was
 * read, and each batch counts as a request.
 */
export interface ReadLoad extends LoadTarget {
  kind: "read";
  consumers: number;
  /**
   * If null, each reader reads everything with the load generator's own requests. Otherwise the readers are
   * members of this group, with Ottla's client.
   */
  groupId: string | null;
  /** First offset of each partition, by partition number. */
  starts: readonly number[];
  stampOffsetMs: number;
}

/** Groups with one member each, which only sends heartbeats. Latency is that of the heartbeats. */
export interface HeartbeatLoad extends LoadTarget {
  kind: "heartbeats";
  protocol: "classic" | "consumer";
  groups: number;
  groupPrefix: string;
}

/**
 * Reads the topic once from its start, without warm-up. Requests are records, and bytes are those of their
 * values.
 */
export interface GroupReadLoad extends LoadTarget {
  kind: "group-read";
  client: "ottla" | "kafkajs";
  handler: "batch" | "record";
  groupId: string;
  /** Number of records in the topic. */
  records: number;
}

/**
 * The transaction protocol (KIP-890). With the older one, the client adds each partition to the
 * transaction before it writes there.
 */
export type TransactionProtocol = "newer" | "older";

/**
 * One producer of Ottla's client writes as much as the brokers accept. Latency is that of its commits, and
 * only records and bytes are counted exactly.
 */
export interface StreamLoad extends LoadTarget {
  kind: "stream";
  /** Null: it writes without transactions. */
  protocol: TransactionProtocol | null;
  commitEveryMs: number;
  /** Replaces the default batching, whose small buffer leaves little for each of many partitions. */
  batching?: { bufferBytes: number; batchBytes: number; lingerMs: number };
  valueBytes: number;
}

/** One producer of Ottla's client commits small transactions, in sequence. Each is a request. */
export interface TransactionLoad extends LoadTarget {
  kind: "transactions";
  protocol: TransactionProtocol;
  recordsPerTransaction: number;
  valueBytes: number;
  /** Begins transactions at this rate instead of back to back. Latency counts from when each was due. */
  perSecond?: number;
}

/** Writes this number of transactions and ends, without a clock. The result has the committed ones. */
export interface TransactionFill extends LoadTarget {
  kind: "transaction-fill";
  producers: number;
  transactions: number;
  recordsPerTransaction: number;
  valueBytes: number;
  /** Every Nth transaction is aborted, after all its records have reached the log. */
  abortedEvery: number;
}

/**
 * One consumer of Ottla's client reads the whole topic repeatedly. Each pass is a request, with the
 * bytes of all records in the log, aborted ones included.
 */
export interface WholeReadLoad extends LoadTarget {
  kind: "whole-read";
  isolation: "readCommitted" | "readUncommitted";
  /** Records that the consumer has to return each time; any other number is an error. */
  records: number;
  logBytes: number;
}

export type LoadSpec =
  | ProduceLoad
  | ReadLoad
  | FetchLoad
  | EndToEndLoad
  | CommitLoad
  | HeartbeatLoad
  | GroupReadLoad
  | StreamLoad
  | TransactionLoad
  | TransactionFill
  | WholeReadLoad;

/** What was counted since the last sample, including the time of warm-up. */
export interface LoadSample {
  seconds: number;
  records: number;
  bytes: number;
}

/**
 * Reports of a running load: its readers are ready, the measured time started or ended, and samples during
 * the whole time.
 */
export type LoadEvent =
  | { event: "ready" | "began" | "ended" }
  | { event: "sample"; isMeasuring: boolean; sample: LoadSample };

/** Commands from the parent process. */
export type LoadCommand = "begin" | "end";

/** Connection between a load and the parent process while the load runs. */
export interface LoadLink {
  send(event: LoadEvent): void;
  /** Called for each command. */
  onCommand(listener: (command: LoadCommand) => void): void;
}

export interface LoadResult {
  /** Length of the measured time. */
  seconds: number;
  requests: number;
  records: number;
  bytes: number;
  waits: WaitSummary;
  /** The latency histogram, so that several results can be combined. */
  waitCounts: WaitCounts;
  /** Number of all records, including those before and after the measured time. */
  recordsInAll: number;
  /** Error names with their number. A row with errors is left out. */
  errors: Record<string, number>;
  /** For a load that retries: the reasons for sending requests again, with their number. */
  retries: Record<string, number>;
  /** Longest time without a successful response. */
  longestSilenceMs: number;
  /** Longest time without a successful response for a single partition; 0 for loads that do not record it. */
  partitionSilenceMs: number;
  loadCpuSeconds: number;
  /** CPU time of all server processes together; null if their ids are not known. */
  serverCpuSeconds: number | null;
  /** Resident memory of each server process at the end of the measured time. */
  serverMiB: number[];
}
