// `ottla failover`: makes brokers fail under load, one after the other. Reports how long each phase
// of a failover took, and whether all acknowledged records are still there.

import { type Command, InvalidArgumentError, Option } from "commander";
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
import type { FailoverReport, FailureKind } from "./report.ts";
import { type KillChoice, killChoice } from "./round.ts";
import type { FailoverTarget } from "./target.ts";

interface FailoverCommandOptions extends Partial<ConnectionFlags>, HttpFlags, Partial<HelmFlags> {
  kill: KillChoice;
  pause?: boolean;
  isolate?: boolean;
  stop?: boolean;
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
    .description("fail brokers under load, time each phase, and verify that nothing is lost")
    .requiredOption("--kill <whom>", "leader, controller, follower, random, or a broker's id", choice)
    .option("--pause", "freeze the broker instead of killing it; its connections stay open")
    .option("--isolate", "cut the broker off from the network instead of killing it")
    .option("--stop", "stop the broker gracefully instead of killing it")
    .option("--rounds <n>", "number of failovers", wholeNumber(1, 1_000), 5)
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
    const connection = connectionOf(flagsFor(options, target));
    const run = { ...plan, connection, httpAccess, progress, signal, onBrokerDown };
    await conclude(await runFailovers(target, run), options);
  } finally {
    await target.close();
  }
}

async function conclude(report: FailoverReport, options: FailoverCommandOptions): Promise<void> {
  if (report.rounds.length > 0) await show(report, options);
  process.exitCode = report.held ? 0 : 1;
}

function flagsFor(options: FailoverCommandOptions, { bootstrap }: FailoverTarget): ConnectionFlags {
  if (options.data !== undefined) return flagsForCluster(options.data, options);
  // A temporary cluster has no security, whatever login the environment holds for another one.
  return options.compose === undefined ? { bootstrap } : { ...options, bootstrap };
}

function strikeOf({ pause, isolate, stop }: FailoverCommandOptions): FailureKind {
  const chosen = [pause && "pause", isolate && "isolate", stop && "stop"].filter(
    (kind) => kind,
  ) as FailureKind[];
  if (chosen.length > 1)
    throw new UsageError(`--${chosen.join(" and --")} cannot be combined; choose one kind of failure`);
  return chosen[0] ?? "kill";
}

async function targetOf(
  options: FailoverCommandOptions,
  strike: FailureKind,
  signal: AbortSignal,
): Promise<FailoverTarget> {
  const { data, compose, bootstrap } = options;
  if (data !== undefined && compose !== undefined)
    throw new UsageError("--data and --compose cannot be combined; omit both to use a temporary cluster");
  if (bootstrap !== undefined && compose === undefined)
    throw new UsageError(
      "--bootstrap requires --compose: this command cannot stop the brokers of other clusters",
    );
  if (compose !== undefined)
    return await (await import("./compose-target.ts")).composeTarget(compose, bootstrap);
  if (data !== undefined) return (await import("./dev-target.ts")).devTarget(data, strike);
  return await (await import("./dev-target.ts")).ownTarget(strike, signal);
}

async function show(report: FailoverReport, { json, svg }: FailoverCommandOptions): Promise<void> {
  const { tableHead, tableRows, verdictLine } = await import("./report.ts");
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
