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
import { Interruption } from "./interruption.ts";
import type { FailoverReport, FailureKind } from "./report.ts";
import { type KillChoice, killChoice } from "./round.ts";
import type { FailoverTarget } from "./target.ts";

interface FailoverCommandOptions extends Partial<ConnectionFlags>, HttpFlags {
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
  withHttpAccess(withConnection(program.command("failover"), bootstrap))
    .description("fail brokers under load, time each phase, and verify that nothing is lost")
    .requiredOption("--kill <whom>", "leader, controller, follower, random, or a broker's id", choice)
    .option("--pause", "freeze the broker instead of killing it; its connections stay open")
    .option("--isolate", "cut the broker off from the network instead of killing it")
    .option("--stop", "stop the broker gracefully instead of killing it")
    .option("--rounds <n>", "number of failovers", wholeNumber(1, 1_000), 5)
    .option("--rate <n>", "background load in records per second", wholeNumber(0, rateMax), 0)
    .option("--data <dir>", "use the `ottla dev` cluster in this folder (default: start a temporary cluster)")
    .option("--compose <file>", "use the containers of this Compose file")
    .option("--svg <file>", "write a chart of all rounds")
    .option("--json", "print JSON instead of a table")
    .action(runCommand);
}

function choice(text: string): KillChoice {
  try {
    return killChoice(text);
  } catch (error) {
    throw new InvalidArgumentError((error as Error).message);
  }
}

async function runCommand(options: FailoverCommandOptions): Promise<void> {
  const strike = strikeOf(options);
  checkFiles({ svg: options.svg });
  const httpAccess = await httpAccessOf(options);
  using interruption = new Interruption();
  const { signal } = interruption;
  try {
    const target = await targetOf(options, strike, signal);
    interruption.target = target;
    try {
      progress(`${target.name}, bootstrap ${target.bootstrap}`);
      const { runFailovers } = await import("./run.ts");
      const { kill: choice, rounds, rate } = options;
      const onBrokerDown = (id: number | null): void => void (interruption.downBroker = id);
      const connection = connectionOf(flagsFor(options, target));
      const run = { connection, httpAccess, choice, strike, rounds, rate, progress, signal, onBrokerDown };
      const report = await runFailovers(target, run);
      if (report.rounds.length > 0) await show(report, options);
      process.exitCode = report.held ? 0 : 1;
    } finally {
      await target.close();
    }
  } catch (error) {
    if (error !== signal.reason) throw error;
  }
  if (signal.aborted) process.exitCode ||= interruptedCode;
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
