// The tables and charts of everyday work on the benchmarks page.
import { figure } from "../../../../base/svg.ts";
import { type Work, works } from "../../../bench/everyday/jobs.ts";
import { ratioOf, type Spread, spread } from "../../../bench/measure/row.ts";
import { type ChartSeries, chartFile } from "../chart.ts";
import { originText, ratioText, runsOf, table, valueText } from "./cells.ts";
import { coreWorks, largeBuffer, partitionCounts } from "./everyday.ts";
import type { RatioGroup } from "./ratio-chart.ts";
import type { EverydaySection, Results } from "./results.ts";

interface Row {
  label: string;
  key: string;
}

const labels: Record<Work, string> = {
  plain: "Producing",
  lz4: "With lz4",
  zstd: "With zstd",
  gzip: "With gzip",
  readers: "Three consumers",
  transactions: "Transactions",
  commits: "Offset commits",
};

function rowsOf(section: EverydaySection, wanted: readonly Work[]): Row[] {
  return wanted.map((work) => ({ label: labels[work], key: `${section} ${work}` }));
}

const tuned = { label: "Transactions, Kafka tuned", key: "everyday-tuned transactions" };
const main = rowsOf("everyday", works).toSpliced(works.indexOf("transactions") + 1, 0, tuned);
const variations = [
  { title: "TLS", rows: rowsOf("everyday-tls", coreWorks) },
  { title: "librdkafka", rows: rowsOf("everyday-librdkafka", coreWorks) },
  { title: "Delay", rows: rowsOf("everyday-delay", coreWorks) },
];

const byPartitions: Row[] = [
  ...partitionCounts.map((count) => ({
    label: `${figure(count)} ${count === 1 ? "partition" : "partitions"}`,
    key: `everyday-partitions ${count}`,
  })),
  {
    label: `The same with a ${largeBuffer.mebibytes} MiB buffer`,
    key: `everyday-partitions ${largeBuffer.key}`,
  },
];

function ratioAt(results: Results, key: string): Spread | null {
  return ratioOf(runsOf(results, key, "ottla"), runsOf(results, key, "kafka"));
}

function tableOf(results: Results, rows: readonly Row[], earlier?: string): string {
  const names = { ottla: "Ottla", ...(earlier && { earlier: `Ottla ${earlier}` }), kafka: "Kafka" };
  const values = (key: string): string[] =>
    Object.keys(names).map((side) => valueText(runsOf(results, key, side), ""));
  return table(
    ["Per second", ...Object.values(names), "Ottla ÷ Kafka", "CPU µs (same order)"],
    rows.map(({ label, key }) => [
      label,
      ...values(key),
      ratioText(ratioAt(results, key)),
      values(`${key} CPU`).join("; "),
    ]),
  );
}

export function everydayBlocks(results: Results): Record<string, string> {
  const origin = results.everyday;
  if (origin === undefined)
    return { everyday: "Not measured.", variations: "Not measured.", counts: "Not measured." };
  const varied = variations.flatMap(({ title, rows }) =>
    rows.map(({ label, key }) => ({ label: `${title}: ${label.toLowerCase()}`, key })),
  );
  const added = valueText(runsOf(results, "everyday-delay round trip", "proxy"), " ms");
  const held = (side: string): string =>
    valueText(runsOf(results, "everyday-delay plain held ms", side), " ms");
  const note =
    `The idle proxy added ${added} per round trip. While producing, each direction averaged at least\n` +
    `${held("ottla")} for Ottla and ${held("kafka")} for Kafka.`;
  return {
    everyday: `${tableOf(results, main, origin.earlier)}\n\n${originText(origin)}`,
    variations: `${tableOf(results, varied, origin.earlier)}\n\n${note}`,
    counts: tableOf(
      results,
      byPartitions.filter(({ key }) => ratioAt(results, key) !== null),
      origin.earlier,
    ),
  };
}

export function everydayRatios(results: Results): RatioGroup[] {
  if (results.everyday === undefined) return [];
  return [{ title: "Everyday work", rows: main }, ...variations].map(({ title, rows }) => ({
    title,
    bars: rows.map(({ label, key }) => ({ label, ratio: ratioAt(results, key) })),
  }));
}

export function partitionsChart(results: Results): string {
  const series = ["Ottla", "Kafka"].map((name, colour): ChartSeries => {
    const points = partitionCounts.map((x) => {
      const runs = runsOf(results, `everyday-partitions ${x}`, name.toLowerCase());
      if (runs.length === 0) return { x, y: null };
      const { median: y, min: low, max: high } = spread(runs.map((rate) => rate / 1_000));
      return { x, y, low, high };
    });
    return { name, colour, dash: 0, points, hasDots: true };
  });
  // With a thousands separator, the last label would be cut off.
  const ticks = partitionCounts.map((at) => ({ at, label: String(at) }));
  return chartFile({
    title: "Producing to three replicas with the Java client",
    x: { label: "partitions (log scale)", scale: "log", ticks },
    y: { label: "thousand records/s", scale: "linear" },
    series,
  });
}
