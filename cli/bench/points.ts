// adapter: measures a load at some points (numbers of partitions, flush policies) on one or two systems,
// shows progress and writes the report. The exit code is 1 if a point failed or acknowledged records are
// missing.

import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type { Command } from "commander";
import { typedCommand } from "../../base/shell-command.ts";
import { version } from "../../base/version.ts";
import { type Systems, withSystems } from "../../bench/both-systems.ts";
import type { Bench } from "../../bench/compare.ts";
import { endOnSignals } from "../../bench/interruption.ts";
import { touchMemory } from "../../bench/measure/machine.ts";
import { runMs, warmingLoad } from "../../bench/run/points.ts";
import type { PointResult, RunShape, RunWatcher, SideResult } from "../../bench/run/run-types.ts";
import { type Contender, measurePoints } from "../../bench/run/turn.ts";
import type { BenchCluster } from "../../bench/systems/bench-cluster.ts";
import { type ExistingCluster, existingCluster } from "../../bench/systems/clusters.ts";
import { writing } from "../../bench/warm-cluster.ts";
import type { WarmUp } from "../../bench/warm-up.ts";
import { ClusterFolder } from "../launch/cluster-folder.ts";
import { type CommandConnection, connectionOf, otherConnectionOf } from "../options/connection.ts";
import { type HttpFlags, httpAccessOf } from "../options/http-access.ts";
import { spanText } from "../output/amounts.ts";
import { checkFiles, printJson, type ReportFiles, writeFiles } from "../output/print.ts";
import { UsageError } from "../usage-error.ts";
import { type KafkaOption, kafkaStarter } from "./kafka-option.ts";
import { flushOfAll, type LoadOptions, type RunningSystem, runShapeOf } from "./load-shape.ts";
import { parentWatcher } from "./parent-watcher.ts";
import { ProgressBar } from "./progress-bar.ts";
import { type MeasuredSystem, type RunReport, reportJson } from "./report.ts";
import { ottlaFrom } from "./run.ts";
import { runHtml } from "./run-html.ts";
import { runMarkdown, showRun, thisMachine } from "./table.ts";

type Options = Omit<PointsOptions, "replicas"> &
  SystemOptions & { replicas?: number; touchMemory?: boolean; quick?: boolean };

export async function runPoints(options: Options, command: Command, plan: PointsPlan): Promise<void> {
  checkFiles(filesOf(options));
  endOnSignals();
  const chosen = await chooseSystems(options, plan);
  const { steady } = plan;
  const shape = {
    ...runShapeOf({ ...options, replicas: chosen.replicas }, plan.times, contentFile()),
    ...(steady === undefined ? {} : { steady }),
  };
  const watcher = options.json && !options.progress ? parentWatcher() : new ProgressBar(process.stderr);
  sayPlan(watcher, plan, chosen);
  if (options.touchMemory) await touchMemory();
  const date = new Date().toISOString();
  const seen = new Map<string, MeasuredSystem>();
  const warmUps: WarmUp[] = [];
  const points = await measureAll({ plan, chosen, shape, watcher, seen, warmUps, options });
  const report: RunReport = {
    title: options.title ?? titleOf(plan, [...seen.keys()]),
    command: typedCommand(["ottla", "bench", command.name(), ...process.argv.slice(4)]),
    date,
    ottla: version,
    machine: thisMachine(),
    systems: [...seen.values()],
    warmUps,
    load: shape,
    pairs: plan.pairs,
    points,
  };
  deliver(report, options);
  const isWhole = ({ failed, summary }: SideResult): boolean =>
    failed === null && (summary?.steadiness?.missing ?? 0) === 0;
  if (!points.every(({ sides }) => sides.every(isWhole))) process.exitCode = 1;
}

async function measureAll(run: {
  plan: PointsPlan;
  chosen: ChosenSystems;
  shape: RunShape;
  watcher: RunWatcher;
  seen: Map<string, MeasuredSystem>;
  warmUps: WarmUp[];
  options: Options;
}): Promise<PointResult[]> {
  const { plan, chosen, shape, watcher, seen, warmUps, options } = run;
  const { pairs, times } = plan;
  const bench: Bench = {
    pairs,
    ...times,
    connections: 12,
    depth: 1,
    isQuick: options.quick ?? false,
    missing: [],
    warmUps,
    progress: (text) => watcher.say(text),
    warming: (text) => watcher.warming(text),
  };
  const wanted = {
    brokers: [chosen.brokers],
    flush: chosen.flush,
    warmReplicas: chosen.replicas,
    warmLoads: [writing("the measured load", "16", warmingLoad(shape))],
    // Retention must run often: a steady load writes more in minutes than a disk holds.
    ...(shape.steady === undefined ? {} : { settings: { "log.retention.check.interval.ms": "5000" } }),
  };
  const all: PointResult[] = [];
  const turns = plan.partitions.length * chosen.names.length * pairs * chosen.flush.length;
  watcher.begin(turns, wholeMs(plan, chosen) / turns);
  try {
    await withSystems(bench, chosen.systems, wanted, async ({ clusters, flush }) => {
      const contenders = clusters.map((cluster, index): Contender => {
        return { name: chosen.names[index]!, cluster, measureMs: timesOf(plan, index).measureMs };
      });
      for (const { name, cluster } of contenders) seen.set(name, measuredSystem(name, cluster));
      const points = plan.partitions.map((partitions) => ({ partitions, flush }));
      all.push(...(await measurePoints(contenders, points, shape, { pairs, watcher })));
    });
  } finally {
    watcher.end();
  }
  return all;
}

function measuredSystem(name: string, { system, connection }: BenchCluster): MeasuredSystem {
  return { name, system, bootstrap: connection.bootstrap };
}

function sayPlan(watcher: RunWatcher, plan: PointsPlan, { names, flush, systems }: ChosenSystems): void {
  const { partitions, pairs } = plan;
  const { ottla, kafka } = systems.warmupMs;
  const warmupMs = ottla * flush.length + (names.length > 1 ? kafka : 0);
  const ms = wholeMs(plan, { names, flush });
  const before = warmupMs === 0 ? "" : `, after a warm-up of at most ${spanText(warmupMs)}`;
  const turns = partitions.length * names.length * flush.length * pairs;
  watcher.say(
    `${names.join(" and ")}; flush ${flush.join(" and ")}; ${partitions.join(", ")} partitions: ` +
      `${turns} ${turns === 1 ? "turn" : "turns"}, about ${spanText(ms)}${before}`,
  );
}

/** Without the warm-up of the systems. */
function wholeMs(plan: PointsPlan, { names, flush }: Pick<ChosenSystems, "names" | "flush">): number {
  const { partitions, pairs } = plan;
  const ofEach = names.map((_, index) =>
    runMs(timesOf(plan, index), { partitions, systems: flush.length, pairs }),
  );
  return ofEach.reduce((sum, ms) => sum + ms, 0);
}

/** Turn durations for the first system (0) or the other one. */
function timesOf({ times, otherMeasureMs }: PointsPlan, index: number): PointsPlan["times"] {
  return index === 0 ? times : { ...times, measureMs: otherMeasureMs ?? times.measureMs };
}

function titleOf({ title }: PointsPlan, names: readonly string[]): string {
  return `${title}: ${names.join(" and ")}`;
}

/** Prints the report first, so that a file that cannot be written does not lose it. */
function deliver(report: RunReport, options: Options): void {
  if (options.json) printJson(reportJson(report));
  else showRun(report);
  writeFiles(filesOf(options), {
    html: () => runHtml(report),
    report: () => runMarkdown(report),
    save: () => `${JSON.stringify(reportJson(report), null, 2)}\n`,
  });
}

function filesOf({ html, save, report }: Options): ReportFiles {
  return { html, save, report };
}

/** The path differs between a clone and the built package. */
function contentFile(): string {
  const paths = ["../../data/flights.csv", "../../../data/flights.csv"];
  const files = paths.map((path) => fileURLToPath(new URL(path, import.meta.url)));
  return files.find((file) => existsSync(file)) ?? files[0]!;
}

interface SystemOptions extends PlaceOptions, Pick<ReportOptions, "name" | "againstName"> {
  data: string;
  built?: boolean;
  kafka?: KafkaOption;
  against?: string;
  againstConfig?: string;
  replicas?: number;
  content?: string;
}

interface ChosenSystems {
  systems: Systems;
  /** Names of the first system and, if there is one, of the other. */
  names: readonly string[];
  flush: readonly string[];
  brokers: number;
  replicas: number;
}

const productNames = { ottla: "Ottla", kafka: "Apache Kafka" } as const;

async function chooseSystems(
  options: SystemOptions,
  plan: Pick<PointsPlan, "brokers" | "flush" | "flushPreset" | "systemWarmupMs">,
): Promise<ChosenSystems> {
  const { data, kafka, against, built: isBuilt = false, content } = options;
  if (content !== undefined && !existsSync(content)) {
    throw new UsageError(`--content ${content}: there is no such file`);
  }
  const startKafka = kafkaStarter(kafka, data);
  const existing = await existingOf(options);
  const other =
    against === undefined ? null : await reached(otherConnectionOf(against, options.againstConfig), {});
  const running = [existing, other].flatMap((one) => (one === null ? [] : [runningSystem(one)]));
  const preset = existing?.cluster.system === "kafka" ? ["os"] : plan.flushPreset;
  const flush = flushOfAll(running, plan.flush, preset);
  const brokers = existing?.brokers ?? plan.brokers;
  const least = Math.min(brokers, other?.brokers ?? brokers);
  const replicas = options.replicas ?? Math.min(3, least);
  if (replicas > least) {
    throw new UsageError(`--replicas ${replicas}: there are ${least} brokers, so the maximum is ${least}`);
  }
  const first = options.name ?? productNames[existing?.cluster.system ?? "ottla"];
  const names = [first];
  const otherSystem = other?.cluster.system ?? (kafka === undefined ? null : "kafka");
  if (otherSystem !== null) names.push(options.againstName ?? otherName(productNames[otherSystem], first));
  if (names.length > 1 && names[0] === names[1]) {
    throw new UsageError(`--name and --against-name are both "${first}"; use different names`);
  }
  return {
    names,
    brokers,
    replicas,
    flush,
    systems: {
      startOttla: existing === null ? ottlaFrom({ data, isBuilt }) : async () => existing.cluster,
      startKafka: other !== null ? async () => other.cluster : startKafka,
      warmupMs: plan.systemWarmupMs,
      names: { ottla: names[0]!, kafka: names[1] ?? names[0]! },
    },
  };
}

function runningSystem({ cluster, flushPolicy }: ExistingCluster): RunningSystem {
  return { system: cluster.system, bootstrap: cluster.connection.bootstrap, flushPolicy };
}

function otherName(name: string, first: string): string {
  return name === first ? `${name} (the other)` : name;
}

/** Null if no cluster runs and a new one is to be started. */
async function existingOf(options: SystemOptions): Promise<ExistingCluster | null> {
  const { bootstrap, data, metrics } = options;
  const file = new ClusterFolder(data).read();
  const at = bootstrap ?? file?.bootstrap;
  if (at === undefined) return null;
  return await reached(connectionOf({ ...options, bootstrap: at }), {
    known: file?.brokers ?? [],
    httpAccess: await httpAccessOf(options),
    ...(metrics === undefined ? {} : { metrics: metrics.split(",") }),
    ...(file?.bootstrap === at ? { folder: data } : {}),
  });
}

async function reached(
  connection: CommandConnection,
  options: Parameters<typeof existingCluster>[1],
): Promise<ExistingCluster> {
  try {
    return await existingCluster(connection, options);
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new Error(`no cluster answers at ${connection.bootstrap}: ${reason}; check the address`);
  }
}

interface PointsPlan {
  partitions: readonly number[];
  /** Null if not given: a running cluster keeps its policy, and a new one uses `flushPreset`. */
  flush: readonly string[] | null;
  flushPreset: readonly string[];
  brokers: number;
  pairs: number;
  times: { warmupMs: number; measureMs: number };
  /** Measured time of the other system's turns, if it differs. */
  otherMeasureMs?: number;
  systemWarmupMs: Readonly<Record<"ottla" | "kafka", number>>;
  title: string;
  /** Set for loads of many minutes. */
  steady?: NonNullable<RunShape["steady"]>;
}

export interface ReportOptions {
  title?: string;
  name?: string;
  againstName?: string;
  html?: string;
  save?: string;
  report?: string;
  json?: boolean;
  progress?: boolean;
}

export interface PlaceOptions extends HttpFlags {
  bootstrap?: string;
  metrics?: string;
}

export type PointsOptions = LoadOptions & ReportOptions & PlaceOptions;
