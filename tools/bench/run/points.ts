// Combines the runs of one point: median, minimum and maximum of each figure, the latencies of all
// runs together, and the ratio of the first side to each other one. Also estimates how long a run takes.
import type { LoadTarget, ProduceLoad } from "../load/load-spec.ts";
import { type WaitCounts, WaitHistogram, type WaitSummary } from "../measure/histogram.ts";
import { ratioOf, type SideRuns, type Spread, spread } from "../measure/row.ts";
import type {
  CurvePoint,
  LoadShape,
  Point,
  PointRatio,
  PointResult,
  RunResult,
  SideResult,
  SideSummary,
  Steadiness,
  WaitSpreads,
} from "./run-types.ts";

const shares = [
  ...[0, 0.1, 0.2, 0.3, 0.4, 0.5, 0.6, 0.7, 0.75, 0.8, 0.85, 0.9, 0.925, 0.95, 0.97, 0.98],
  ...[0.99, 0.9925, 0.995, 0.997, 0.998, 0.999, 0.9995, 0.9998, 0.9999, 0.99999],
];

export function pointResult({ partitions, flush }: Point, all: readonly SideRuns<RunResult>[]): PointResult {
  const sides = all.map(({ name, runs, failed }): SideResult => {
    return {
      name,
      turns: runs,
      failed,
      summary: failed === null && runs.length > 0 ? sideSummary(runs) : null,
    };
  });
  return { partitions, flush, sides, ratios: all.slice(1).map((other) => ratiosOf(all[0]!, other)) };
}

function sideSummary(runs: readonly RunResult[]): SideSummary {
  const of = (figure: (run: RunResult) => number): Spread => spread(runs.map(figure));
  const known = runs.every(({ brokers }) => brokers.length > 0);
  const waits = runs.flatMap((run) => (run.waits === null ? [] : [run.waits]));
  const readers = runs.flatMap((run) => (run.readers === null ? [] : [run.readers]));
  const steadiness = steadinessOf(runs);
  return {
    ...(steadiness === null ? {} : { steadiness }),
    turns: runs.length,
    recordsPerSecond: of((run) => run.recordsPerSecond),
    megabytesPerSecond: of((run) => run.megabytesPerSecond),
    batchMegabytesPerSecond: of((run) => run.batchMegabytesPerSecond),
    waits: waits.length === 0 ? null : waitSpreads(waits),
    readers:
      readers.length === 0
        ? null
        : {
            recordsPerSecond: spread(readers.map((one) => one.recordsPerSecond)),
            megabytesPerSecond: spread(readers.map((one) => one.megabytesPerSecond)),
            waits: waitSpreads(readers.map((one) => one.waits)),
          },
    cpuPercent: known ? of(({ brokers }) => brokers.reduce((sum, one) => sum + one.cpuPercent, 0)) : null,
    mebibytesMax: known ? of(({ brokers }) => Math.max(...brokers.map((one) => one.mebibytesMax))) : null,
    loadCpuPercent: of((run) => run.loadCpuPercent),
    curve: waitCurve(runs.map(({ waitCounts }) => waitCounts)),
    readersCurve: waitCurve(readers.map(({ waitCounts }) => waitCounts)),
  };
}

/** Omits percentiles with too few samples: with 500 latencies, p99.9 would just be the maximum. */
export function waitCurve(counts: readonly WaitCounts[]): CurvePoint[] {
  const all = new WaitHistogram();
  for (const one of counts) all.addAll(one);
  return shares
    .filter((share) => all.count > 0 && all.count * (1 - share) > 0.999)
    .map((share) => ({ share, ms: all.quantileMs(share) }));
}

function waitSpreads(waits: readonly WaitSummary[]): WaitSpreads {
  const of = (key: keyof WaitSpreads): Spread => spread(waits.map((one) => one[key]));
  return {
    p50Ms: of("p50Ms"),
    p95Ms: of("p95Ms"),
    p99Ms: of("p99Ms"),
    p999Ms: of("p999Ms"),
    maxMs: of("maxMs"),
  };
}

function ratiosOf(first: SideRuns<RunResult>, other: SideRuns<RunResult>): PointRatio {
  const isWhole = first.failed === null && other.failed === null;
  const ratio = (figure: (run: RunResult) => number): Spread | null =>
    isWhole ? ratioOf(first.runs.map(figure), other.runs.map(figure)) : null;
  return {
    over: other.name,
    throughput: ratio((run) => run.recordsPerSecond),
    p99: ratio((run) => run.waits?.p99Ms ?? Number.NaN),
    readersP99: ratio((run) => run.readers?.waits.p99Ms ?? Number.NaN),
  };
}

/** Longest times and sums over all runs; null where no run has a value. */
function steadinessOf(runs: readonly { steadiness?: Steadiness }[]): Steadiness | null {
  const all = runs.flatMap(({ steadiness }) => (steadiness === undefined ? [] : [steadiness]));
  if (all.length === 0) return null;
  const sum = (figure: (one: Steadiness) => number): number =>
    all.reduce((total, one) => total + figure(one), 0);
  const retries: Record<string, number> = {};
  for (const one of all) {
    for (const [reason, times] of Object.entries(one.retries))
      retries[reason] = (retries[reason] ?? 0) + times;
  }
  const held = all.flatMap(({ heldMs }) => (heldMs === null ? [] : [heldMs]));
  return {
    longestSilenceMs: Math.max(...all.map(({ longestSilenceMs }) => longestSilenceMs)),
    heldMs: held.length === 0 ? null : Math.max(...held),
    leadersMoved: sum(({ leadersMoved }) => leadersMoved),
    fenced: sum(({ fenced }) => fenced),
    missing: sum(({ missing }) => missing),
    retries,
  };
}

export function retriesOf({ retries }: Steadiness): number {
  return Object.values(retries).reduce((sum, times) => sum + times, 0);
}

/**
 * For example `brokers fenced: 2; leaders moved: 5; sent again: REQUEST_TIMED_OUT (3)`; null if nothing
 * happened.
 */
export function unsteadyText(steadiness: Steadiness): string | null {
  const { fenced, leadersMoved, missing, retries } = steadiness;
  const reasons = Object.entries(retries).map(([reason, times]) => `${reason} (${times})`);
  const changes = [
    ...(missing === 0 ? [] : [`${missing} acknowledged records missing`]),
    ...(fenced === 0 ? [] : [`brokers fenced: ${fenced}`]),
    ...(leadersMoved === 0 ? [] : [`leaders moved: ${leadersMoved}`]),
    ...(reasons.length === 0 ? [] : [`sent again: ${reasons.join(", ")}`]),
  ];
  return changes.length === 0 ? null : changes.join("; ");
}

/** Approximate length of a run. Creating and deleting the topic takes longer with many partitions. */
export function estimatedRunMs(loadMs: number, partitions: number): number {
  return loadMs + 3_000 + partitions * 8;
}

export function shapeLoad(shape: LoadShape): Omit<ProduceLoad, keyof LoadTarget | "kind"> {
  const { acks, recordsPerBatch, recordBytes, codec, contentFile, depth } = shape;
  const { producers, recordsPerSecond } = shape;
  return {
    acks,
    recordsPerBatch,
    codec,
    contentFile,
    depth,
    valueBytes: recordBytes,
    connections: producers,
    connectionsPerLeader: producers,
    requestsPerSecond: recordsPerSecond === null ? undefined : recordsPerSecond / recordsPerBatch,
    isEvents: shape.isEvents,
    isRetrying: shape.steady !== undefined,
  };
}
