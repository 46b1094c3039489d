// adapter: what transactions cost, with Ottla's client on both systems: the rate of a producer that commits
// repeatedly, small transactions in sequence, and readers of committed records. Loads that are
// compared with each other run in one process in the order A B B A, so that slow changes of the machine
// affect them equally.
import { type Bench, compareSides } from "./compare.ts";
import { joinedResult } from "./load/joined-result.ts";
import type {
  LoadResult,
  LoadSpec,
  StreamLoad,
  TransactionLoad,
  TransactionProtocol,
  WholeReadLoad,
} from "./load/load-spec.ts";
import { runLoad, runLoads } from "./load/run-load.ts";
import type { BenchRow, Measurement, RowHead } from "./measure/row.ts";
import { cpuCosts, type LoadTimes } from "./produce.ts";
import type { BenchCluster } from "./systems/bench-cluster.ts";
import { type BenchTopic, withTopic } from "./topics.ts";
import type { WarmLoad } from "./warm-cluster.ts";

export const transactionCases = ["interval", "newer", "older", "read"] as const;
export type TransactionCase = (typeof transactionCases)[number];

export interface TransactionShape {
  partitions: number;
  flush: string;
  /** Commit interval of the producer that writes at full speed. */
  commitEveryMs: number;
  recordsPerTransaction: number;
  /** Size of the topic that is read. */
  mebibytes: number;
}

const replicas = 3;
const valueBytes = 1_024;

export function measureTransactions(
  bench: Bench,
  clusters: readonly BenchCluster[],
  name: TransactionCase,
  shape: TransactionShape,
): Promise<BenchRow[]> {
  if (name === "interval") return measureInterval(bench, clusters, shape);
  if (name === "read") return measureReading(bench, clusters, shape);
  return measureSmall(bench, clusters, name, shape);
}

/** The load that warms the brokers before a case. */
export function warmingFor(name: TransactionCase, shape: TransactionShape): WarmLoad {
  if (name === "read") {
    const run: WarmLoad["run"] = (times, cluster) =>
      withReadTopic(cluster, shape, (filled) => runLoad(readLoad(times, filled, "readCommitted")));
    return { name: "reads of committed records", run };
  }
  const isStream = name === "interval";
  return {
    name: isStream ? `a commit every ${shape.commitEveryMs} ms` : smallName(name, shape),
    run: (times, cluster) =>
      withTopic(cluster, topicOf(shape), (topic) => {
        const target = targetOf(times, cluster, topic);
        return runLoad(isStream ? streamLoad(target, shape, "newer") : smallLoad(target, shape, name));
      }),
  };
}

// ---- A producer that writes as much as it can ----

function measureInterval(
  bench: Bench,
  clusters: readonly BenchCluster[],
  shape: TransactionShape,
): Promise<BenchRow[]> {
  const { partitions, flush, commitEveryMs } = shape;
  const producer = `one producer, ${partitions} partitions`;
  const commits = `a commit every ${commitEveryMs} ms`;
  const head = { unit: "MB/s", flush, isLowerBetter: false };
  const heads = {
    plain: { ...head, name: `${producer}, no transactions` },
    committing: { ...head, name: `${producer}, ${commits}` },
    share: { ...head, unit: "of the rate", name: `${producer}, ${commits}, over no transactions` },
  };
  return onEach(bench, clusters, heads, (cluster) =>
    withTopic(cluster, topicOf(shape), async (topic) => {
      const target = targetOf(bench, cluster, topic);
      const { first: plain, second: committing } = await inTurns(bench, {
        first: streamLoad(target, shape, null),
        second: streamLoad(target, shape, "newer"),
      });
      const { waits, seconds } = committing;
      const ends = { "transactions/s": waits.count / seconds, "p50 ms": waits.p50Ms, "p99 ms": waits.p99Ms };
      return {
        plain: { value: rateOf(plain), also: cpuCosts(plain) },
        committing: { value: rateOf(committing), also: { ...ends, ...cpuCosts(committing) } },
        share: { value: rateOf(committing) / rateOf(plain), also: {} },
      };
    }),
  );
}

function streamLoad(
  target: LoadTarget,
  { commitEveryMs }: TransactionShape,
  protocol: TransactionProtocol | null,
): StreamLoad {
  return { kind: "stream", ...target, protocol, commitEveryMs, valueBytes };
}

// ---- Small transactions ----

/** The latency is measured at half of the rate that the same system has just reached. */
function measureSmall(
  bench: Bench,
  clusters: readonly BenchCluster[],
  protocol: TransactionProtocol,
  shape: TransactionShape,
): Promise<BenchRow[]> {
  const { partitions, flush } = shape;
  const name = `${smallName(protocol, shape)}, ${partitions} partitions`;
  const heads = {
    rate: { name, unit: "transactions/s", flush, isLowerBetter: false },
    wait: { name: `${name}, at half of that rate`, unit: "ms p99", flush, isLowerBetter: true },
  };
  return onEach(bench, clusters, heads, (cluster) =>
    withTopic(cluster, topicOf(shape), async (topic) => {
      const load = smallLoad(targetOf(bench, cluster, topic), shape, protocol);
      const most = await runLoad(load);
      const rate = most.requests / most.seconds;
      const half = await runLoad({ ...load, perSecond: rate / 2 });
      return {
        rate: { value: rate, also: smallCosts(most) },
        wait: { value: half.waits.p99Ms, also: smallCosts(half) },
      };
    }),
  );
}

function smallName(protocol: TransactionProtocol, { recordsPerTransaction }: TransactionShape): string {
  return `transactions of ${recordsPerTransaction} records, ${protocol} protocol`;
}

function smallLoad(
  target: LoadTarget,
  { recordsPerTransaction }: TransactionShape,
  protocol: TransactionProtocol,
): TransactionLoad {
  return { kind: "transactions", ...target, protocol, recordsPerTransaction, valueBytes, perSecond: null };
}

function smallCosts(result: LoadResult): Record<string, number> {
  const { requests, seconds, waits } = result;
  return {
    "transactions/s": requests / seconds,
    "p50 ms": waits.p50Ms,
    "p99 ms": waits.p99Ms,
    "max ms": waits.maxMs,
    ...cpuCosts(result),
  };
}

// ---- Readers ----

const abortedEvery = 10;
const fillingProducers = 4;

interface FilledTopic {
  cluster: BenchCluster;
  topic: string;
  /** Number of all records, and of the committed ones. */
  records: number;
  committed: number;
}

function measureReading(
  bench: Bench,
  clusters: readonly BenchCluster[],
  shape: TransactionShape,
): Promise<BenchRow[]> {
  const { partitions, flush } = shape;
  const consumer = `one consumer, ${partitions} partitions, every ${abortedEvery}th transaction aborted`;
  const head = { unit: "MB/s", flush, isLowerBetter: false };
  const heads = {
    all: { ...head, name: `${consumer}, all records` },
    committed: { ...head, name: `${consumer}, committed records` },
    share: { ...head, unit: "of the rate", name: `${consumer}, committed over all records` },
  };
  return onEach(bench, clusters, heads, (cluster) =>
    withReadTopic(cluster, shape, async (filled) => {
      const { first: all, second: committed } = await inTurns(bench, {
        first: readLoad(bench, filled, "readUncommitted"),
        second: readLoad(bench, filled, "readCommitted"),
      });
      return {
        all: { value: rateOf(all), also: cpuCosts(all) },
        committed: { value: rateOf(committed), also: cpuCosts(committed) },
        share: { value: rateOf(committed) / rateOf(all), also: {} },
      };
    }),
  );
}

function readLoad(
  times: Pick<LoadTimes, "warmupMs" | "measureMs">,
  { cluster, topic, records: all, committed }: FilledTopic,
  isolation: WholeReadLoad["isolation"],
): WholeReadLoad {
  const records = isolation === "readCommitted" ? committed : all;
  const logBytes = all * valueBytes;
  return { kind: "whole-read", ...targetOf(times, cluster, topic), isolation, records, logBytes };
}

function withReadTopic<Result>(
  cluster: BenchCluster,
  shape: TransactionShape,
  work: (filled: FilledTopic) => Promise<Result>,
): Promise<Result> {
  const { mebibytes, recordsPerTransaction } = shape;
  const transactions = Math.ceil((mebibytes * 2 ** 20) / (recordsPerTransaction * valueBytes));
  return withTopic(cluster, topicOf(shape), async (topic) => {
    const { records: committed } = await runLoad({
      kind: "transaction-fill",
      ...targetOf({ warmupMs: 0, measureMs: 0 }, cluster, topic),
      producers: fillingProducers,
      transactions,
      recordsPerTransaction,
      valueBytes,
      abortedEvery,
    });
    return await work({ cluster, topic, records: transactions * recordsPerTransaction, committed });
  });
}

// ---- For all of them ----

type LoadTarget = Pick<StreamLoad, "connection" | "topic" | "serverPids" | "warmupMs" | "measureMs">;

function targetOf(
  { warmupMs, measureMs }: Pick<LoadTimes, "warmupMs" | "measureMs">,
  cluster: BenchCluster,
  topic: string,
): LoadTarget {
  const { connection } = cluster;
  return { connection, topic, serverPids: [...cluster.pids().values()], warmupMs, measureMs };
}

function topicOf({ partitions, flush }: TransactionShape): BenchTopic {
  return { partitions, replicas, flush };
}

function onEach<Key extends string>(
  bench: Bench,
  clusters: readonly BenchCluster[],
  heads: Readonly<Record<Key, RowHead>>,
  measure: (cluster: BenchCluster) => Promise<Record<Key, Measurement>>,
): Promise<BenchRow[]> {
  const sides = clusters.map((cluster) => ({ name: cluster.system, measure: () => measure(cluster) }));
  return compareSides(bench, heads, sides);
}

const order = ["first", "second", "second", "first", "first", "second", "second", "first"] as const;
/** Before each part: longer than the time between two commits. */
const settleMs = 250;

async function inTurns(
  { warmupMs, measureMs }: LoadTimes,
  loads: Readonly<Record<"first" | "second", LoadSpec>>,
): Promise<Record<"first" | "second", LoadResult>> {
  const warming = { warmupMs: warmupMs / 2, measureMs: 0 };
  const part = { warmupMs: settleMs, measureMs: (2 * measureMs) / order.length };
  const results = await runLoads([
    { ...loads.first, ...warming },
    { ...loads.second, ...warming },
    ...order.map((name) => ({ ...loads[name], ...part })),
  ]);
  const measured = results.slice(2);
  const of = (name: "first" | "second") => joinedResult(measured.filter((_, index) => order[index] === name));
  return { first: of("first"), second: of("second") };
}

/** In MB/s. */
function rateOf({ bytes, seconds }: LoadResult): number {
  return bytes / seconds / 1e6;
}
