// `ottla failover`: makes brokers fail under load, one after the other. Reports how long each phase
// of a failover took, and whether all acknowledged records are still there.

import { type Command, InvalidArgumentError, Option } from "commander";
import { syncDelay } from "../../../services/faults/slowness.ts";
import { flagsForCluster } from "../launch/cluster-folder.ts";
import { interruptedCode } from "../launch/end-signals.ts";
import { type ConnectionFlags, connectionOf, withConnection } from "../options/connection.ts";
import { type HttpFlags, httpAccessOf, withHttpAccess } from "../options/http-access.ts";
import { wholeNumber } from "../options/options.ts";
import { checkFiles, print, printJson, progress, table, writeFiles } from "../output/print.ts";
import { UsageError } from "../usage-error.ts";
import type { RunPlan } from "./helm-messages.ts";
import type { HelmFlags } from "./helm-run.ts";
import { Interruption } from "./interruption.ts";
import {
  type FailoverReport,
  type FailureKind,
  isSlowKind,
  type Round,
  tableHead,
  tableRows,
  verdictLine,
} from "./report.ts";
import { type KillChoice, killChoice } from "./round.ts";
import type { FailoverTarget } from "./target.ts";

interface FailoverCommandOptions extends Partial<ConnectionFlags>, HttpFlags, Partial<HelmFlags> {
  kill: KillChoice;
  pause?: boolean;
  isolate?: boolean;
  stop?: boolean;
  slow?: boolean;
  slowDisk?: boolean;
  syncDelayMs?: number;
  rounds: number;
  rate: number;
  data?: string;
  compose?: string;
  json?: boolean;
  svg?: string;
}

/** Each record is kept in memory until it is read back. */
const rateMax = 10_000;

export function addFailoverCommand(program: Command): void {
  const bootstrap = new Option(
    "--bootstrap <host:port,...>",
    "with --compose: the brokers' addresses as seen from this machine",
  );
  const command = withHttpAccess(withConnection(program.command("failover"), bootstrap));
  const accessOptions = [...command.options];
  const helm = new Option("--helm <release>", "use the pods of this Helm release, through kubectl");
  command
    .description("fail brokers or a consumer, time the recovery, and verify that nothing is lost")
    .requiredOption(
      "--kill <whom>",
      "leader, controller, follower, random, a broker's id, or consumer",
      choice,
    )
    .option("--pause", "freeze the broker instead of killing it; its connections stay open")
    .option("--isolate", "cut the broker off from the network instead of killing it")
    .option("--stop", "stop the broker gracefully instead of killing it")
    .option("--slow", "let the broker run only 5% of the time instead of killing it")
    .option("--slow-disk", "slow down the broker's disk instead of killing it; not with --compose or --helm")
    .option(
      "--sync-delay-ms <ms>",
      `with --slow-disk: time added to each sync (default: ${syncDelay.defaultMs})`,
      wholeNumber(1, syncDelay.maxMs),
    )
    .option(
      "--rounds <n>",
      "number of failovers; a slow broker gets one unless this is given",
      wholeNumber(1, 1_000),
      5,
    )
    .option("--rate <n>", "background load in records per second", wholeNumber(0, rateMax), 0)
    .option("--data <dir>", "use the `ottla dev` cluster in this folder (default: start a temporary cluster)")
    .option("--compose <file>", "use the containers of this Compose file")
    .addOption(helm.conflicts(["data", "compose"]))
    .option("--namespace <name>", "with --helm: the release's namespace (default: that of the context)")
    .option("--kube-context <name>", "with --helm: the kubectl context (default: the current one)")
    .option("--svg <file>", "write a chart of all rounds")
    .option("--json", "print JSON instead of a table")
    .action((options: FailoverCommandOptions) => {
      const given = accessOptions.find((one) => command.getOptionValueSource(one.attributeName()) === "cli");
      if (options.helm !== undefined && given !== undefined)
        throw new UsageError(`--helm uses the release's own addresses and logins; remove ${given.long}`);
      if (options.helm === undefined && (options.namespace ?? options.kubeContext) !== undefined)
        throw new UsageError("--namespace and --kube-context require --helm");
      // A broker that is slow again soon has to wait longer for each return.
      if (isSlowKind(strikeOf(options)) && command.getOptionValueSource("rounds") === "default")
        options.rounds = 1;
      return runCommand(options);
    });
}

function choice(text: string): KillChoice {
  try {
    return killChoice(text);
  } catch (error) {
    throw new InvalidArgumentError((error as Error).message);
  }
}

async function runCommand(options: FailoverCommandOptions): Promise<void> {
  const { kill: choice, rounds, rate, helm } = options;
  const plan: RunPlan = { choice, strike: strikeOf(options), rounds, rate };
  checkStrike(options, plan.strike);
  checkFiles({ svg: options.svg });
  using interruption = new Interruption();
  const { signal } = interruption;
  try {
    if (helm === undefined) await runHere(options, plan, interruption);
    else {
      const { runOnRelease } = await import("./helm-run.ts");
      await conclude(await runOnRelease({ ...options, helm }, plan, interruption), options);
    }
  } catch (error) {
    if (error !== signal.reason) throw error;
  }
  if (signal.aborted) process.exitCode ||= interruptedCode;
}

async function runHere(
  options: FailoverCommandOptions,
  plan: RunPlan,
  interruption: Interruption,
): Promise<void> {
  const { signal } = interruption;
  const httpAccess = await httpAccessOf(options);
  const target = await targetOf(options, plan.strike, signal);
  interruption.target = target;
  try {
    progress(`${target.name}, bootstrap ${target.bootstrap}`);
    const { runFailovers } = await import("./run.ts");
    const onBrokerDown = (id: number | null): void => void (interruption.downBroker = id);
    const flags = flagsFor(options, target);
    const run = {
      ...plan,
      flags,
      connection: connectionOf(flags),
      httpAccess,
      progress,
      signal,
      onBrokerDown,
    };
    await conclude(await runFailovers(target, run), options);
  } finally {
    await target.close();
  }
}

async function conclude(report: FailoverReport<Round>, options: FailoverCommandOptions): Promise<void> {
  if (report.rounds.length > 0) await show(report, options);
  process.exitCode = report.held && !report.rounds.some(({ delay }) => delay?.undelivered) ? 0 : 1;
}

function flagsFor(options: FailoverCommandOptions, { bootstrap }: FailoverTarget): ConnectionFlags {
  if (options.data !== undefined) return flagsForCluster(options.data, options);
  // A temporary cluster has no security, whatever login the environment holds for another one.
  return options.compose === undefined ? { bootstrap } : { ...options, bootstrap };
}

function strikeOf({ pause, isolate, stop, slow, slowDisk }: FailoverCommandOptions): FailureKind {
  const chosen = [
    pause && "pause",
    isolate && "isolate",
    stop && "stop",
    slow && "slow",
    slowDisk && "slow-disk",
  ].filter((kind) => kind) as FailureKind[];
  if (chosen.length > 1)
    throw new UsageError(`--${chosen.join(" and --")} cannot be combined; choose one kind of failure`);
  return chosen[0] ?? "kill";
}

function checkStrike(
  { kill, syncDelayMs, compose, helm }: FailoverCommandOptions,
  strike: FailureKind,
): void {
  if (syncDelayMs !== undefined && strike !== "slow-disk")
    throw new UsageError("--sync-delay-ms requires --slow-disk");
  if (kill === "consumer" && strike !== "kill")
    throw new UsageError(`--${strike} applies only to brokers; remove it to kill a consumer`);
  if (kill === "follower" && isSlowKind(strike))
    throw new UsageError(
      `--${strike} measures a broker that leads some partitions and follows others; use --kill leader`,
    );
  if (strike === "slow-disk" && (compose ?? helm) !== undefined)
    throw new UsageError(
      "--slow-disk needs a temporary cluster or that of `ottla dev` (--data), because other brokers have " +
        "no way to slow their disks; use --slow for containers and pods",
    );
}

async function targetOf(
  options: FailoverCommandOptions,
  strike: FailureKind,
  signal: AbortSignal,
): Promise<FailoverTarget> {
  const { data, compose, bootstrap, syncDelayMs = syncDelay.defaultMs } = options;
  if (data !== undefined && compose !== undefined)
    throw new UsageError("--data and --compose cannot be combined; omit both to use a temporary cluster");
  if (bootstrap !== undefined && compose === undefined)
    throw new UsageError(
      "--bootstrap requires --compose: this command cannot stop the brokers of other clusters",
    );
  if (compose !== undefined)
    return await (await import("./compose-target.ts")).composeTarget(compose, bootstrap);
  if (data !== undefined) return (await import("./dev-target.ts")).devTarget(data, strike, syncDelayMs);
  return await (await import("./dev-target.ts")).ownTarget(strike, syncDelayMs, signal);
}

async function show(report: FailoverReport<Round>, { json, svg }: FailoverCommandOptions): Promise<void> {
  if (json) printJson(report);
  else {
    print(table(tableHead, tableRows(report)));
    print(`\n${verdictLine(report)}`);
  }
  if (svg === undefined) return;
  const { failoverPicture } = await import("./picture.ts");
  writeFiles({ svg }, { svg: () => failoverPicture(report) });
  progress(`chart written to ${svg}`);
}
