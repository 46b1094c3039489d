// Turns the results of the published run into the tables of the benchmarks page, and into its charts. Each
// table replaces the text between `<!-- NAME -->` and `<!-- end -->`.
import { figure } from "../../../../base/svg.ts";
import { clientCases } from "../../../bench/clients/clients.ts";
import { clientLabels } from "../../../bench/delivery/application.ts";
import { faults } from "../../../bench/delivery/faults.ts";
import { ratioOf, type Spread } from "../../../bench/measure/row.ts";
import { originText, ratioText, runsOf, table, valueText } from "./cells.ts";
import { everydayBlocks, everydayRatios, partitionsChart } from "./everyday-page.ts";
import { ratioChart } from "./ratio-chart.ts";
import type { Results, Variant } from "./results.ts";

/** Relative to docs/reference. */
export const pageName = "benchmarks.md";
export const resultsName = "bench/results.json";

/** A row of a table: its figure in the results, and the two sides that it compares. */
interface Row {
  label: string;
  key: string;
  unit: string;
  sides: readonly [string, string];
}

const defaults = ["ottla", "kafka"] as const;
const os = ["ottla os", "kafka"] as const;

function row(label: string, key: string, unit: string, sides: Row["sides"] = defaults): Row {
  return { label, key, unit, sides };
}

const setups = [
  ["1 replica, `os`", "produce-1", os],
  ["1 replica, defaults", "produce-1", defaults],
  ["3 replicas, `os`", "produce-3", os],
  ["3 replicas, defaults", "produce-3", defaults],
  ["3 replicas, `durable`", "produce-3", ["ottla", "kafka flush"]],
] as const;

const producing = setups.map(([title, section, sides]) => ({
  title,
  rows: [
    row("16 KiB", `${section} 16`, " MB/s", sides),
    row("64 KiB", `${section} 64`, " MB/s", sides),
    row("one record", `${section} single`, "/s", sides),
  ],
}));
const fetching = [row("64 KiB", "fetch 64", " MB/s", os), row("1 MiB", "fetch 1024", " MB/s", os)];
const streams = [row("Stateless map", "streams map", "/s"), row("Count by key", "streams count", "/s")];
const connect = [row("File to topic", "connect read", "/s"), row("Topic to file", "connect write", "/s")];

const variants: readonly (readonly [Variant, string])[] = [
  ["ottla", "Ottla"],
  ["ottla os", "Ottla, `os`"],
  ["kafka", "Kafka"],
];
const byPartitions = [
  [6, "produce-3 16"],
  [96, "partitions 96"],
  [1_000, "partitions 1000"],
] as const;

function ratioIn(results: Results, { key, sides }: Row): Spread | null {
  return ratioOf(runsOf(results, key, sides[0]), runsOf(results, key, sides[1]));
}

/** Only rates get a ratio, so that a higher ratio is always better. */
function cellsOf(results: Results, one: Row): string[] {
  const values = one.sides.map((side) => valueText(runsOf(results, one.key, side), one.unit));
  const ratio = one.unit.endsWith("/s") ? ratioIn(results, one) : null;
  return [one.label, ...values, ratioText(ratio)];
}

function machineText({ machine, versions, readAheadKiB, date }: Results): string {
  const { cores, cpu, memoryGiB, kernel, node } = machine;
  const disk = readAheadKiB === null ? "" : `, disk read-ahead ${readAheadKiB} KiB`;
  return (
    `Measured on ${date}: ${cores} cores (${cpu.trim()}), ${memoryGiB} GiB, Linux ${kernel}${disk}.\n` +
    `Ottla ${versions.ottla} on Node ${node.slice(1)}; ` +
    `Apache Kafka ${versions.kafka} on JDK ${versions.java}.`
  );
}

function warmUpText({ warmUps, repeated }: Results): string {
  const cut = warmUps.filter(({ ended }) => ended === "limit").map(({ name }) => `- ${name}`);
  return [
    ...(repeated.length === 0 ? [] : [`Runs that failed and were repeated: ${repeated.length}.`]),
    cut.length === 0
      ? "Every warm-up settled."
      : "These warm-ups reached their time limit before they settled:\n",
    ...cut,
  ].join("\n");
}

function clientsText(results: Results): string {
  if (results.clients === undefined) return "Not measured.";
  const sides = ["kafkajs", "@platformatic/kafka", "ottla/kafkajs", "ottla"];
  const cell = (key: string, side: string): string => {
    const runs = runsOf(results, key, side);
    const ratio = side === "kafkajs" ? null : ratioOf(runs, runsOf(results, key, "kafkajs"));
    return runs.length === 0 ? "" : valueText(runs, ratio ? ` (**${ratio.median.toFixed(2)}**)` : "");
  };
  const rows = Object.entries(clientCases).map(([key, label]) => [
    label,
    ...sides.map((side) => cell(`clients ${key}`, side)),
  ]);
  return `${table(["", ...sides.map((side) => `\`${side}\``)], rows)}\n\n${originText(results.clients)}`;
}

/** Each figure is that of the worst victim. */
function failoverText(results: Results): string {
  if (results.failover === undefined) return "Not measured.";
  const cell = (key: string): string => {
    const [ottla, kafka] = defaults.map((side) =>
      valueText(runsOf(results, key, side), "", (all) => Math.max(...all)),
    );
    return `**${ottla}** (${kafka})`;
  };
  const rows = Object.entries(faults).map(([key, fault]) => [
    `${fault.label}, ${fault.figure}`,
    ...Object.keys(clientLabels).map((client) => cell(`failover ${key} ${client}`)),
  ]);
  const head = ["**Ottla** (Kafka), ms", ...Object.values(clientLabels)];
  return `${table(head, rows)}\n\n${originText(results.failover)}`;
}

function blocksOf(results: Results): Record<string, string> {
  const head = ["Ottla", "Kafka", "Ratio"];
  const compared = (first: string, rows: readonly Row[], names = head): string =>
    table(
      [first, ...names],
      rows.map((one) => cellsOf(results, one)),
    );
  const byVariant = (
    rows: readonly (readonly [string, (side: string) => string])[],
    sides = variants,
  ): string =>
    table(
      ["", ...sides.map(([, name]) => name)],
      rows.map(([label, text]) => [label, ...sides.map(([side]) => text(side))]),
    );
  const value = (key: string, unit: string) => (side: string) => valueText(runsOf(results, key, side), unit);
  const waits = (key: string) => (side: string) =>
    `${value(`latency ${key} p50`, "")(side)} (${value(`latency ${key} p99`, "")(side)})`;
  const latencies = [
    ["Produce", waits("produce")],
    ["End to end", waits("end to end")],
  ] as const;
  const withEarlier = results.earlier
    ? variants.toSpliced(1, 0, ["earlier", `Ottla ${results.earlier}`])
    : variants;
  const hasSync = runsOf(results, "latency sync p99", "disk").length > 0;
  const syncText = hasSync
    ? `\n\nOne sync of this disk, at the same rate, takes ${waits("sync")("disk")}.`
    : "";
  const library = results.versions.checksum;
  const [own, zlib] = ["ottla", "zlib.crc32"].map(value("checksum 16", " GB/s"));
  return {
    ...everydayBlocks(results),
    machine: machineText(results),
    "warm-up": warmUpText(results),
    produce: table(
      ["", "Request", ...head],
      producing.flatMap(({ title, rows }) =>
        rows.map((one, at) => [at ? "" : title, ...cellsOf(results, one)]),
      ),
    ),
    fetch: compared("Fetch", fetching),
    checksum: `With ${library}, Ottla checks 16 KiB batches at ${own}; \`zlib.crc32\` reaches ${zlib}.`,
    latency: `${byVariant(latencies, withEarlier)}${syncText}`,
    partitions: byVariant([
      ...byPartitions.map(([count, key]) => [`${figure(count)} partitions`, value(key, " MB/s")] as const),
      ["Creating 1,000", value("partitions created", " ms")],
      ["Then writing to each", value("partitions written", " ms")],
    ]),
    failover: failoverText(results),
    start: compared(
      "",
      [
        row("First acknowledged write", "start first", " ms"),
        row("Memory after ten idle seconds", "start idle MiB", " MiB"),
        row("Memory while producing", "produce-3 16 MiB", " MiB"),
      ],
      head.slice(0, 2),
    ),
    clients: clientsText(results),
    streams: compared("", [...streams, row("Start to first result", "streams start", " ms")]),
    connect: compared("", [
      ...connect,
      row("Worker startup", "connect start", " ms"),
      row("Memory, one task", "connect one", " MiB"),
      row("Memory, ten tasks", "connect ten", " MiB"),
      row("Takeover from a killed worker", "connect takeover", " ms"),
    ]),
  };
}

function chartsOf(results: Results): Record<string, string> {
  const groups = [
    ...producing.map(({ title, rows }) => ({ title: `Producing, ${title.replaceAll("`", "")}`, rows })),
    { title: "Fetching older records", rows: fetching },
    { title: "Streams", rows: streams },
    { title: "Connect", rows: connect },
  ].map(({ title, rows }) => ({
    title,
    bars: rows.map((one) => ({ label: one.label, ratio: ratioIn(results, one) })),
  }));
  return {
    "bench/ratios.svg": ratioChart("Ottla's throughput divided by Kafka's", [
      ...everydayRatios(results),
      ...groups,
    ]),
    "bench/partitions.svg": partitionsChart(results),
  };
}

/** The page and its charts, by their path in docs/reference. Throws if the page lacks a table's markers. */
export function filesOf(results: Results, page: string): Record<string, string> {
  let filled = page;
  for (const [name, text] of Object.entries(blocksOf(results))) {
    const block = new RegExp(`<!-- ${name} -->\n(?:(?!<!--)[^])*<!-- end -->`);
    if (!block.test(filled)) throw new Error(`${pageName} needs the lines <!-- ${name} --> and <!-- end -->`);
    filled = filled.replace(block, () => `<!-- ${name} -->\n\n${text}\n\n<!-- end -->`);
  }
  return { [pageName]: filled, ...chartsOf(results) };
}
