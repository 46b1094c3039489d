// What transactions cost, with Ottla's client on both systems: the rate of a producer that commits
// repeatedly, small transactions in sequence, and readers of committed records. Loads that are
// compared with each other run in one process in the order A B B A, so that slow changes of the machine
// affect them equally.
import type { WarmLoad } from "./both-systems.ts";
import { type Bench, compareRows } from "./compare.ts";
import type {
  LoadResult,
  LoadSpec,
  LoadTarget,
  TransactionLoad,
  TransactionProtocol,
} from "./load/load-spec.ts";
import { cpuCosts, type LoadTotals, latencies, megabytesPerSecond, totalsOf } from "./load/results.ts";
import { LoadProcess, runLoad, targetOf } from "./load/run-load.ts";
import type { BenchRow, Measurement } from "./measure/row.ts";
import type { LoadTimes } from "./produce.ts";
import type { BenchCluster } from "./systems/bench-cluster.ts";
import { withTopic } from "./topics.ts";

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

const valueBytes = 1_024;
const abortedEvery = 10;

export function measureTransactions(
  bench: Bench,
  clusters: readonly BenchCluster[],
  name: TransactionCase,
  shape: TransactionShape,
): Promise<BenchRow[]> {
  const { partitions, flush, commitEveryMs } = shape;
  const headsOf = (subject: string, names: readonly [string, string, string]) => ({
    plain: { name: `${subject}, ${names[0]}`, unit: "MB/s", flush },
    transactional: { name: `${subject}, ${names[1]}`, unit: "MB/s", flush },
    share: { name: `${subject}, ${names[2]}`, unit: "of the rate", flush },
  });
  if (name === "interval") {
    const commits = `a commit every ${commitEveryMs} ms`;
    const names = ["no transactions", commits, `${commits}, over no transactions`] as const;
    return compareRows(bench, clusters, headsOf(`one producer, ${partitions} partitions`, names), (cluster) =>
      withTarget(bench, cluster, shape, (target) =>
        sideBySide(bench, streamLoads(target, shape), ({ waits, seconds }) => {
          return { "transactions/s": waits.count / seconds, "p50 ms": waits.p50Ms, "p99 ms": waits.p99Ms };
        }),
      ),
    );
  }
  if (name !== "read") return measureSmall(bench, clusters, name, shape);
  const consumer = `one consumer, ${partitions} partitions, every ${abortedEvery}th transaction aborted`;
  const heads = headsOf(consumer, ["all records", "committed records", "committed over all records"]);
  return compareRows(bench, clusters, heads, (cluster) =>
    withTarget(bench, cluster, shape, async (target) => sideBySide(bench, await readLoads(target, shape))),
  );
}

/** The load that warms the brokers before a case. */
export function warmingFor(name: TransactionCase, shape: TransactionShape): WarmLoad {
  const warming = (
    label: string,
    specOf: (target: LoadTarget) => LoadSpec | Promise<LoadSpec>,
  ): WarmLoad => ({
    name: label,
    run: (times, cluster) =>
      withTarget(times, cluster, shape, async (target) => runLoad(await specOf(target))),
  });
  if (name === "read") {
    return warming(
      "reads of committed records",
      async (target) => (await readLoads(target, shape)).transactional,
    );
  }
  return name === "interval"
    ? warming(
        `a commit every ${shape.commitEveryMs} ms`,
        (target) => streamLoads(target, shape).transactional,
      )
    : warming(smallName(name, shape), (target) => smallLoad(target, shape, name));
}

function withTarget<Result>(
  times: LoadTimes,
  cluster: BenchCluster,
  { partitions, flush }: TransactionShape,
  work: (target: LoadTarget) => Promise<Result>,
): Promise<Result> {
  return withTopic(cluster, { partitions, replicas: 3, flush }, (topic) =>
    work(targetOf(times, cluster, topic)),
  );
}

/** The same load without and with transactions. */
type LoadPair = Record<"plain" | "transactional", LoadSpec>;

function streamLoads(target: LoadTarget, { commitEveryMs }: TransactionShape): LoadPair {
  const load = { kind: "stream", ...target, commitEveryMs, valueBytes } as const;
  return { plain: { ...load, protocol: null }, transactional: { ...load, protocol: "newer" } };
}

/** Fills the topic first. */
async function readLoads(target: LoadTarget, shape: TransactionShape): Promise<LoadPair> {
  const { mebibytes, recordsPerTransaction } = shape;
  const transactions = Math.ceil((mebibytes * 2 ** 20) / (recordsPerTransaction * valueBytes));
  const fill = { producers: 4, transactions, recordsPerTransaction, valueBytes, abortedEvery };
  const { records: committed } = await runLoad({ kind: "transaction-fill", ...target, ...fill });
  const records = transactions * recordsPerTransaction;
  const load = { kind: "whole-read", ...target, logBytes: records * valueBytes } as const;
  return {
    plain: { ...load, isolation: "readUncommitted", records },
    transactional: { ...load, isolation: "readCommitted", records: committed },
  };
}

const abba = ["plain", "transactional", "transactional", "plain"] as const;
const order = [...abba, ...abba];
/** Before each part: longer than the time between two commits. */
const settleMs = 250;

/** `figuresOf` gives further figures of the transactional load. */
async function sideBySide(
  { warmupMs, measureMs }: LoadTimes,
  loads: LoadPair,
  figuresOf: (totals: LoadTotals) => Record<string, number> = () => ({}),
): Promise<Record<keyof LoadPair | "share", Measurement>> {
  const warming = Object.values(loads).map((load) => ({ ...load, warmupMs: warmupMs / 2, measureMs: 0 }));
  const part = { warmupMs: settleMs, measureMs: (2 * measureMs) / order.length };
  const { results } = new LoadProcess([...warming, ...order.map((name) => ({ ...loads[name], ...part }))]);
  const parts = (await results).slice(warming.length);
  const totalOf = (name: keyof LoadPair): LoadTotals => totalsOf(parts.filter((_, at) => order[at] === name));
  const plain = totalOf("plain");
  const other = totalOf("transactional");
  return {
    plain: { value: megabytesPerSecond(plain), also: cpuCosts(plain) },
    transactional: { value: megabytesPerSecond(other), also: { ...figuresOf(other), ...cpuCosts(other) } },
    share: { value: megabytesPerSecond(other) / megabytesPerSecond(plain) },
  };
}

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
    rate: { name, unit: "transactions/s", flush },
    wait: { name: `${name}, at half of that rate`, unit: "ms p99", flush },
  };
  const figuresOf = (result: LoadResult): Record<string, number> => {
    return { "transactions/s": result.requests / result.seconds, ...latencies(result), ...cpuCosts(result) };
  };
  return compareRows(bench, clusters, heads, (cluster) =>
    withTarget(bench, cluster, shape, async (target) => {
      const load = smallLoad(target, shape, protocol);
      const most = await runLoad(load);
      const rate = most.requests / most.seconds;
      const half = await runLoad({ ...load, perSecond: rate / 2 });
      return {
        rate: { value: rate, also: figuresOf(most) },
        wait: { value: half.waits.p99Ms, also: figuresOf(half) },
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
  return { kind: "transactions", ...target, protocol, recordsPerTransaction, valueBytes };
}
