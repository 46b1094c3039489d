// core: combines the turns of one point: median, minimum and maximum of each figure, the latencies of all
// turns together, and the ratio of the first side to each other one. Also estimates how long a run takes.
import type { ProduceLoad } from "../load/load-spec.ts";
import { type WaitCounts, WaitHistogram, type WaitSummary } from "../measure/histogram.ts";
import { pairRatios, type Spread, spread } from "../measure/row.ts";
import type {
  CurvePoint,
  PointRatio,
  PointResult,
  RunPoint,
  RunShape,
  SideResult,
  SideSummary,
  Steadiness,
  TurnResult,
  WaitSpreads,
} from "./run-types.ts";

const shares = [
  ...[0, 0.1, 0.2, 0.3, 0.4, 0.5, 0.6, 0.7, 0.75, 0.8, 0.85, 0.9, 0.925, 0.95, 0.97, 0.98],
  ...[0.99, 0.9925, 0.995, 0.997, 0.998, 0.999, 0.9995, 0.9998, 0.9999, 0.99999],
];

interface SideTurns {
  name: string;
  turns: readonly TurnResult[];
  failed: string | null;
}

export function pointResult(point: RunPoint, sides: readonly SideTurns[]): PointResult {
  const results = sides.map((side): SideResult => {
    const isWhole = side.failed === null && side.turns.length > 0;
    return { ...side, summary: isWhole ? sideSummary(side.turns) : null };
  });
  const [first, ...others] = results;
  const ratios = others.flatMap((other) => (first === undefined ? [] : [ratioOf(first, other)]));
  return { ...point, sides: results, ratios };
}

function sideSummary(turns: readonly TurnResult[]): SideSummary {
  const of = (figure: (turn: TurnResult) => number): Spread => spread(turns.map(figure));
  const known = turns.every(({ brokers }) => brokers.length > 0);
  const waits = turns.flatMap((turn) => (turn.waits === null ? [] : [turn.waits]));
  const readers = turns.flatMap((turn) => (turn.readers === null ? [] : [turn.readers]));
  const steadiness = steadinessOf(turns);
  return {
    ...(steadiness === null ? {} : { steadiness }),
    turns: turns.length,
    recordsPerSecond: of((turn) => turn.recordsPerSecond),
    megabytesPerSecond: of((turn) => turn.megabytesPerSecond),
    batchMegabytesPerSecond: of((turn) => turn.batchMegabytesPerSecond),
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
    loadCpuPercent: of((turn) => turn.loadCpuPercent),
    curve: waitCurve(turns.map(({ waitCounts }) => waitCounts)),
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

function ratioOf(first: SideResult, other: SideResult): PointRatio {
  const isWhole = first.failed === null && other.failed === null;
  const ratio = (figure: (turn: TurnResult) => number): Spread | null =>
    isWhole ? pairRatios(first.turns.map(figure), other.turns.map(figure)) : null;
  return {
    over: other.name,
    throughput: ratio((turn) => turn.recordsPerSecond),
    p99: ratio((turn) => turn.waits?.p99Ms ?? Number.NaN),
    readersP99: ratio((turn) => turn.readers?.waits.p99Ms ?? Number.NaN),
  };
}

/** Longest times and sums over all turns; null where no turn has a value. */
function steadinessOf(turns: readonly { steadiness?: Steadiness }[]): Steadiness | null {
  const all = turns.flatMap(({ steadiness }) => (steadiness === undefined ? [] : [steadiness]));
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

/**
 * Approximate time to create a topic, write to it once, count its records and delete it; more with many
 * partitions.
 */
const aroundMs = 3_000;
const aroundPartitionMs = 8;

export function turnMs(times: { warmupMs: number; measureMs: number }, partitions: number): number {
  return times.warmupMs + times.measureMs + aroundMs + partitions * aroundPartitionMs;
}

export function runMs(
  times: { warmupMs: number; measureMs: number },
  run: { partitions: readonly number[]; systems: number; pairs: number },
): number {
  const { partitions, systems, pairs } = run;
  const once = partitions.reduce((sum, count) => sum + turnMs(times, count), 0);
  return once * systems * pairs;
}

type ShapeLoad = Pick<
  ProduceLoad,
  | "acks"
  | "recordsPerBatch"
  | "valueBytes"
  | "codec"
  | "contentFile"
  | "depth"
  | "connections"
  | "connectionsPerLeader"
  | "requestsPerSecond"
  | "isRetrying"
>;

export function shapeLoad(shape: RunShape): ShapeLoad {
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
    requestsPerSecond: recordsPerSecond === null ? null : recordsPerSecond / recordsPerBatch,
    isRetrying: shape.steady !== undefined,
  };
}

/** The same load without a rate limit: at a given rate a cold system is as fast as a warm one. */
export function warmingLoad(shape: RunShape): ShapeLoad {
  // Without responses the rate of the system would be unknown.
  return { ...shapeLoad(shape), acks: shape.acks === 0 ? 1 : shape.acks, requestsPerSecond: null };
}
