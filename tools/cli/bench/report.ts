// The reports of benchmarks: their types, which are also the JSON of --json, and their tables.
import { figure } from "../../../base/svg.ts";
import type { BenchRow, SideName, Spread } from "../../bench/measure/row.ts";
import { retriesOf, unsteadyText } from "../../bench/run/points.ts";
import type {
  LoadShape,
  Point,
  PointRatio,
  PointResult,
  SideSummary,
  Steadiness,
  WaitSpreads,
} from "../../bench/run/run-types.ts";
import type { Machine } from "../../bench/systems/bench-cluster.ts";
import { type WarmUp, warmUpText } from "../../bench/warm-up.ts";

export interface ReportHead {
  machine: Machine;
  command: string;
  /** Warm-up of each system before its first run. */
  warmUps: readonly WarmUp[];
}

/** The report of a fixed benchmark. */
export interface BenchReport extends ReportHead {
  rows: readonly BenchRow[];
  missing: readonly { row: string; reason: string }[];
}

/** The report of a load that the user describes. */
export interface PointsReport extends ReportHead {
  title: string;
  /** When the benchmark started, in ISO 8601. */
  date: string;
  ottla: string;
  systems: readonly { name: string; system: string; bootstrap: string }[];
  load: LoadShape;
  pairs: number;
  points: readonly PointResult[];
}

/** Either report as one table, for the terminal and for Markdown. */
export interface ReportText extends ReportHead {
  title?: string;
  head: readonly string[];
  rows: readonly (readonly string[])[];
  notes: readonly string[];
}

/** The first columns of every table name the measurement and the system. */
export const nameColumns = 3;

export function machineLine({ cores, cpu, memoryGiB, kernel, node }: Machine): string {
  return `${cores} cores (${cpu}), ${memoryGiB} GiB, Linux ${kernel}, Node ${node}; all on one machine`;
}

export function introLines({ title, machine, warmUps }: ReportText): string[] {
  return [...(title === undefined ? [] : [title]), machineLine(machine), ...warmUps.map(warmUpText)];
}

export function markdown(text: ReportText): string {
  const { command, head, rows, notes } = text;
  const table = [head, head.map(() => "---"), ...rows].map((cells) => `| ${cells.join(" | ")} |`);
  const intro = introLines(text).map((line) => `* ${line}`);
  const blocks = [
    `    ${command}`,
    intro.join("\n"),
    ...(rows.length > 0 ? [table.join("\n")] : []),
    ...notes,
  ];
  return `${blocks.join("\n\n")}\n`;
}

/** A line for each side of each row. */
export function rowsText(report: BenchReport): ReportText {
  const sides = report.rows.flatMap((row) =>
    Object.entries(row.sides).map(([name, side], at) => ({ row, name: name as SideName, ...side, at })),
  );
  const further = [...new Set(sides.flatMap(({ also }) => Object.keys(also)))];
  return {
    ...report,
    head: ["", "flush", "system", "median (min-max)", "ottla / other", ...further, "runs"],
    rows: sides.map(({ row, name, value, also, turns, at }) => [
      ...(at === 0 ? [row.name, row.flush] : ["", ""]),
      name,
      `${value.median} (${value.min}-${value.max}) ${row.unit}`,
      ratioText(row.ratios[name] ?? null) ?? "",
      ...further.map((column) => String(also[column] ?? "-")),
      String(turns),
    ]),
    notes: report.missing.map(({ row, reason }) => `left out: ${row}: ${reason}`),
  };
}

/** The report without its latency histograms, which the curves summarize. */
export function reportJson(report: PointsReport): unknown {
  return JSON.parse(JSON.stringify(report, (name, value) => (name === "waitCounts" ? undefined : value)));
}

/** The load in words. */
export function loadText(load: LoadShape): string {
  const replicas = `${load.replicas} ${load.replicas === 1 ? "replica" : "replicas"}`;
  if (load.isEvents)
    return `keyed JSON events of ${load.recordBytes} bytes; ${replicas}; one producer with default settings`;
  const batch = `${load.recordsPerBatch} ${load.recordsPerBatch === 1 ? "record" : "records"} a batch`;
  const acks = load.acks === -1 ? "all" : String(load.acks);
  const rate =
    load.recordsPerSecond === null
      ? `as fast as possible (${load.depth} in flight per connection)`
      : `${figure(load.recordsPerSecond)} records/s`;
  const readers = load.isGroup ? `${load.consumers} in one group` : `${load.consumers}, each reading all`;
  return [
    `records of ${figure(load.recordBytes)} bytes`,
    load.codec === "none" ? batch : `${batch}, ${load.codec}`,
    `acks=${acks}`,
    replicas,
    `${load.producers} ${load.producers === 1 ? "producer" : "producers"}, ${rate}`,
    ...(load.consumers === 0 ? [] : [`consumers: ${readers}`]),
  ].join("; ");
}

interface RunCells {
  head: readonly string[];
  rows: readonly { cells: readonly string[]; failed: string | null }[];
}

interface Column {
  head: string;
  /** `ratios` compare this system with the others. Only the first system has any. */
  of: (summary: SideSummary, ratios: readonly PointRatio[]) => string | null;
}

/** The maximum is over all runs, because the median of maxima would hide a stall. */
const latencies = [
  ["p50 ms", ({ p50Ms }) => p50Ms.median],
  ["p95 ms", ({ p95Ms }) => p95Ms.median],
  ["p99 ms", ({ p99Ms }) => p99Ms.median],
  ["p99.9 ms", ({ p999Ms }) => p999Ms.median],
  ["max ms", ({ maxMs }) => maxMs.max],
] as const satisfies readonly [string, (waits: WaitSpreads) => number][];
const readerFigures: readonly string[] = ["p50 ms", "p99 ms", "max ms"];

function columnsOf(points: readonly PointResult[]): Column[] {
  const others = [...new Set(points.flatMap(({ ratios }) => ratios.map(({ over }) => over)))];
  // The ratio is in the row of the first system, in a column named after the other one.
  const ratios = (key: "throughput" | "p99"): Column[] =>
    others.map((name) => ({
      head: `${key} over ${name}`,
      of: (_, all) => ratioText(all.find(({ over }) => over === name)?.[key] ?? null),
    }));
  return [
    { head: "MB/s", of: ({ megabytesPerSecond }) => spreadText(megabytesPerSecond) },
    { head: "records/s", of: ({ recordsPerSecond }) => figure(recordsPerSecond.median) },
    ...ratios("throughput"),
    ...latencies.map(([head, wait]): Column => {
      return { head, of: ({ waits }) => waits && figure(wait(waits)) };
    }),
    ...ratios("p99"),
    steady("longest silence ms", ({ longestSilenceMs }) => longestSilenceMs),
    steady("thread held ms", ({ heldMs }) => heldMs),
    steady("leaders moved", ({ leadersMoved }) => leadersMoved),
    steady("brokers fenced", ({ fenced }) => fenced),
    steady("sent again", retriesOf),
    steady("records missing", ({ missing }) => missing),
    { head: "consumers MB/s", of: ({ readers }) => readers && spreadText(readers.megabytesPerSecond) },
    ...latencies
      .filter(([head]) => readerFigures.includes(head))
      .map(([head, wait]): Column => {
        return { head: `end to end ${head}`, of: ({ readers }) => readers && figure(wait(readers.waits)) };
      }),
    { head: "brokers CPU %", of: ({ cpuPercent }) => cpuPercent && figure(cpuPercent.median) },
    { head: "MiB a broker", of: ({ mebibytesMax }) => mebibytesMax && figure(mebibytesMax.median) },
    { head: "load CPU %", of: ({ loadCpuPercent }) => figure(loadCpuPercent.median) },
    { head: "runs", of: ({ turns }) => String(turns) },
  ];
}

function steady(head: string, of: (steadiness: Steadiness) => number | null): Column {
  const text = (value: number | null): string | null => (value === null ? null : figure(value));
  return { head, of: ({ steadiness }) => (steadiness === undefined ? null : text(of(steadiness))) };
}

/** A row for each system at each point, without columns that have no figure. */
export function runCells(points: readonly PointResult[]): RunCells {
  const columns = columnsOf(points);
  const rows = points.flatMap((point) => point.sides.map((side) => ({ point, side })));
  const figures = rows.map(({ point, side }) => {
    const ratios = side === point.sides[0] ? point.ratios : [];
    return columns.map(({ of }) => (side.summary === null ? null : of(side.summary, ratios)));
  });
  const hasFigures = columns.map((_, column) => figures.some((row) => row[column] !== null));
  const isShown = (_: unknown, column: number): boolean => hasFigures[column]!;
  return {
    head: ["partitions", "flush", "system", ...columns.filter(isShown).map(({ head }) => head)],
    rows: rows.map(({ point, side }, at) => ({
      cells: [
        String(point.partitions),
        point.flush,
        side.name,
        ...figures[at]!.filter(isShown).map((cell) => cell ?? "-"),
      ],
      failed: side.failed,
    })),
  };
}

/** Like `6 partitions, flush os`. */
export function pointText({ partitions, flush }: Point): string {
  return `${figure(partitions)} ${partitions === 1 ? "partition" : "partitions"}, flush ${flush}`;
}

/** Failed points, one line each. */
export function failuresOf(points: readonly PointResult[]): string[] {
  return points.flatMap((point) =>
    point.sides.flatMap((side) =>
      side.failed === null ? [] : `failed: ${side.name}, ${pointText(point)}: ${side.failed}`,
    ),
  );
}

/** Leader changes, retries and lost records under a steady load, one line for each system and point. */
export function unsteadyLines(points: readonly PointResult[]): string[] {
  return points.flatMap((point) =>
    point.sides.flatMap(({ name, summary }) => {
      const changes = summary?.steadiness && unsteadyText(summary.steadiness);
      return changes ? [`${name}, ${pointText(point)}: ${changes}`] : [];
    }),
  );
}

/** Like `Ottla over Apache Kafka, 6 partitions, flush os: throughput 1.9 (1.7-2.2), p99 0.4 (0.3-0.6)`. */
export function ratioLines(points: readonly PointResult[]): string[] {
  return points.flatMap((point) =>
    point.ratios.flatMap(({ over, throughput, p99, readersP99 }) => {
      const parts = [
        ["throughput", ratioText(throughput)],
        ["p99", ratioText(p99)],
        ["end to end p99", ratioText(readersP99)],
      ].flatMap(([name, text]) => (text === null ? [] : [`${name} ${text}`]));
      const first = point.sides[0]?.name;
      return parts.length === 0 ? [] : [`${first} over ${over}, ${pointText(point)}: ${parts.join(", ")}`];
    }),
  );
}

/** Median of the pairs, with minimum and maximum. */
export function ratioText(ratio: Spread | null): string | null {
  if (ratio === null) return null;
  const [median, min, max] = [ratio.median, ratio.min, ratio.max].map((value) => value.toFixed(2));
  return `${median}x (${min}-${max})`;
}

function spreadText({ median, min, max }: Spread): string {
  return min === max ? figure(median) : `${figure(median)} (${figure(min)}-${figure(max)})`;
}

export function pointsText(report: PointsReport): ReportText {
  const { title, load, points } = report;
  const { head, rows } = runCells(points);
  return {
    ...report,
    title: `${title}: ${loadText(load)}`,
    head,
    rows: rows.filter(({ failed }) => failed === null).map(({ cells }) => cells),
    notes: [...ratioLines(points), ...unsteadyLines(points), ...failuresOf(points)],
  };
}
