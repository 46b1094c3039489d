// Measures a load at some points (partition counts, flush policies) on one or two systems, shows
// progress and writes the report. The exit code is 1 if a point failed or acknowledged records are missing.
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type { Command } from "commander";
import { version } from "../../../base/version.ts";
import { type System, type Systems, withSystems } from "../../bench/both-systems.ts";
import type { Bench } from "../../bench/compare.ts";
import { measurePoints, warmingLoad } from "../../bench/run/measure-points.ts";
import { estimatedRunMs } from "../../bench/run/points.ts";
import type { LoadShape, ProgressListener, SideResult } from "../../bench/run/run-types.ts";
import type { ExistingCluster } from "../../bench/systems/clusters.ts";
import { spanText } from "../output/amounts.ts";
import { UsageError } from "../usage-error.ts";
import { flushOfAll, type LoadOptions, loadShapeOf } from "./load-shape.ts";
import { benchOf, deliver, prepare } from "./measure.ts";
import type { BenchCommandOptions } from "./options.ts";
import { ProgressBar, parentListener } from "./progress-bar.ts";
import { type PointsReport, pointsText, reportJson } from "./report.ts";
import { runHtml } from "./run-html.ts";
import { type PlaceOptions, runningOf, systemsOf } from "./systems.ts";

export interface PointsOptions
  extends Omit<LoadOptions, "replicas">,
    PlaceOptions,
    Omit<BenchCommandOptions, "connections"> {
  replicas?: number;
  title?: string;
  name?: string;
  againstName?: string;
  progress?: boolean;
}

interface PointsPlan {
  title: string;
  partitions: readonly number[];
  /** Null if not given: a running cluster keeps its policy, and a new one uses `flushPreset`. */
  flush: readonly string[] | null;
  flushPreset: readonly string[];
  brokers: number;
  /** Measured seconds of the other system's runs, if they differ. */
  otherSeconds?: number | undefined;
  /** Set for loads of many minutes. */
  steady?: LoadShape["steady"];
}

export async function runPoints(options: PointsOptions, command: Command, plan: PointsPlan): Promise<void> {
  const head = await prepare(options, command);
  const { systems, flush, brokers, replicas } = await chooseSystems(options, plan);
  const progress = options.json && !options.progress ? parentListener() : new ProgressBar(process.stderr);
  const bench: Bench = {
    ...benchOf(options),
    progress: (text) => progress.log(text),
    warming: (text) => progress.warming(text),
  };
  const { pairs, warmupMs, measureMs, warmUps } = bench;
  const { partitions, steady, otherSeconds = measureMs / 1_000 } = plan;
  const load = {
    ...loadShapeOf({ ...options, replicas }, { warmupMs, measureMs }, contentFile()),
    ...(steady && { steady }),
  };
  const shapes = [load, { ...load, measureMs: otherSeconds * 1_000 }].slice(0, systems.length);
  const wanted = {
    brokers: [brokers],
    flush,
    warmReplicas: replicas,
    warmLoads: [warmingLoad(load)],
    // Retention must run often: a steady load writes more in minutes than a disk holds.
    ...(steady && { settings: { "log.retention.check.interval.ms": "5000" } }),
  };
  const date = new Date().toISOString();
  announce(progress, { systems, flush, partitions, pairs, shapes });
  let measured: PointsReport["systems"] = [];
  const points = await withSystems(bench, systems, wanted, (round) => {
    const contenders = round.clusters.map((cluster, at) => ({
      name: systems[at]!.label!,
      cluster,
      shape: shapes[at]!,
    }));
    measured = contenders.map(({ name, cluster }) => ({
      name,
      system: cluster.name,
      bootstrap: cluster.connection.bootstrap,
    }));
    const all = partitions.map((count) => ({ partitions: count, flush: round.flush }));
    return measurePoints(contenders, all, { pairs, progress });
  }).finally(() => progress.end());
  const { title = `${plan.title}: ${namesOf(systems)}` } = options;
  const report = {
    title,
    ...head,
    date,
    ottla: version,
    systems: measured,
    warmUps,
    load,
    pairs,
    points,
  };
  deliver(options, reportJson(report), [pointsText(report)], () => runHtml(report));
  const isWhole = ({ failed, summary }: SideResult): boolean =>
    failed === null && (summary?.steadiness?.missing ?? 0) === 0;
  if (!points.every(({ sides }) => sides.every(isWhole))) process.exitCode = 1;
}

function namesOf(systems: Systems): string {
  return systems.map(({ label }) => label).join(" and ");
}

/** Says what will be measured, and about how long that takes. */
function announce(
  progress: ProgressListener,
  plan: {
    systems: Systems;
    flush: readonly string[];
    partitions: readonly number[];
    pairs: number;
    shapes: readonly LoadShape[];
  },
): void {
  const { systems, flush, partitions, pairs, shapes } = plan;
  const lengths = shapes.flatMap(({ warmupMs, measureMs }) =>
    partitions.map((count) => estimatedRunMs(warmupMs + measureMs, count)),
  );
  const runs = lengths.length * flush.length * pairs;
  const runMs = lengths.reduce((sum, ms) => sum + ms, 0) / lengths.length;
  const warmupMs = systems[0].warmupMs * flush.length + (systems[1]?.warmupMs ?? 0);
  const before = warmupMs === 0 ? "" : `, after a warm-up of at most ${spanText(warmupMs)}`;
  progress.log(
    `${namesOf(systems)}; flush ${flush.join(" and ")}; ${partitions.join(", ")} partitions: ` +
      `${runs} ${runs === 1 ? "run" : "runs"}, about ${spanText(runs * runMs)}${before}`,
  );
  progress.begin(runs, runMs);
}

/** The path differs between a clone and the built package. */
function contentFile(): string {
  const paths = ["../../../data/flights.csv", "../../../../data/flights.csv"];
  const files = paths.map((path) => fileURLToPath(new URL(path, import.meta.url)));
  return files.find((file) => existsSync(file)) ?? files[0]!;
}

const productNames = { ottla: "Ottla", kafka: "Apache Kafka" } as const;

/** Uses running clusters where the options name them, and finds a load that fits all systems. */
async function chooseSystems(
  options: PointsOptions,
  plan: PointsPlan,
): Promise<{ systems: Systems; flush: readonly string[]; brokers: number; replicas: number }> {
  if (options.content !== undefined && !existsSync(options.content)) {
    throw new UsageError(`--content ${options.content}: there is no such file`);
  }
  const [ottla, kafka] = systemsOf(options);
  const [first, other] = await runningOf(options);
  const running = [first, other].flatMap((one) =>
    one === null ? [] : { ...one, system: one.cluster.name, bootstrap: one.cluster.connection.bootstrap },
  );
  const flush = flushOfAll(running, plan.flush, first?.cluster.name === "kafka" ? ["os"] : plan.flushPreset);
  const brokers = first?.brokers ?? plan.brokers;
  const least = Math.min(brokers, other?.brokers ?? brokers);
  const { replicas = Math.min(3, least), name = productNames[first?.cluster.name ?? "ottla"] } = options;
  if (replicas > least) {
    throw new UsageError(`--replicas ${replicas}: there are ${least} brokers, so the maximum is ${least}`);
  }
  const product = productNames[other?.cluster.name ?? "kafka"];
  const { againstName = product === name ? `${product} (the other)` : product } = options;
  if (kafka !== undefined && name === againstName) {
    throw new UsageError(`--name and --against-name are both "${name}"; use different names`);
  }
  const labelled = (system: System, label: string, existing: ExistingCluster | null): System => {
    return { ...system, label, start: existing === null ? system.start : async () => existing.cluster };
  };
  const own = labelled(ottla, name, first);
  return { brokers, replicas, flush, systems: kafka ? [own, labelled(kafka, againstName, other)] : [own] };
}
