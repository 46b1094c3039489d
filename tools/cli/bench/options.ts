// The options that the benchmarks share.
import { tmpdir } from "node:os";
import { type Command, Option } from "commander";
import { wholeNumber } from "../options/options.ts";
import { UsageError } from "../usage-error.ts";

/** Flush policies. In Kafka `os` is the default and `durable` means flush.messages=1. */
export const policies = ["os", "durable"] as const;

/** Default limit: on a slow machine three Kafka brokers need five minutes to settle. */
export const warmupSeconds = 360;
export const warmupText = "time limit for the warm-up, in seconds";

export interface OutputOptions {
  json?: boolean;
  report?: string;
  save?: string;
  html?: string;
}

export interface SystemOptions {
  /** A folder of scripts, or true if the option was given without one. */
  kafka?: string | true;
  against?: string;
  againstConfig?: string;
  data: string;
  built?: boolean;
}

export interface BenchCommandOptions extends SystemOptions, OutputOptions {
  pairs?: number;
  seconds?: number;
  warmup?: number;
  connections: number;
  depth: number;
  kafkaWarmup?: number;
  ottlaWarmup?: number;
  touchMemory?: boolean;
  quick?: boolean;
}

export function withOutput(command: Command): Command {
  return command
    .option("--report <file>", "also write the tables to a Markdown file")
    .option("--save <file>", "also write the results to a JSON file")
    .option("--json", "print JSON instead of tables");
}

/** The options that select the systems, and those of the output. */
export function withSystemOptions(command: Command, dataText: string): Command {
  const kafkaText =
    "compare with Apache Kafka, downloaded on first use (needs Java and Maven); " +
    "with a folder, start it with the up.sh, node.sh and down.sh in there";
  command
    .option("--kafka [folder]", kafkaText)
    .addOption(
      new Option("--against <host:port,...>", "compare with this running cluster").conflicts("kafka"),
    )
    .option("--against-config <file>", "client.properties with the TLS and login settings for --against")
    .option("--data <folder>", dataText, tmpdir())
    .option("--built", "run the built package (npm run build) instead of the sources");
  return withOutput(command);
}

export function withBench(command: Command): Command {
  command
    .option("--pairs <n>", "runs per system (5; with --quick 1)", wholeNumber(1))
    .option("--seconds <n>", "measured seconds per run (8; with --quick 2)", wholeNumber(1))
    .option("--warmup <n>", "seconds of unmeasured load before each run (3; with --quick 1)", wholeNumber(0))
    .option("--connections <n>", "connections of the load generator", wholeNumber(1), 12)
    .option("--depth <n>", "requests in flight per connection at maximum load", wholeNumber(1), 1)
    .option("--kafka-warmup <n>", `Kafka: ${warmupText} (${warmupSeconds}; with --quick 4)`, wholeNumber(0))
    .option("--ottla-warmup <n>", `the same for Ottla (${warmupSeconds}; with --quick 2)`, wholeNumber(0))
    .option("--touch-memory", "touch all free memory first; first access is slow on a new VM")
    .option("--quick", "make one short run, to check that the benchmark works");
  return withSystemOptions(command, "where to keep the temporary data of both systems");
}

export const flushText = "os, durable or both (Kafka: flush.messages=1 for durable)";

export function withFlush(command: Command, preset?: string): Command {
  return withBench(command).option("--flush <policy,...>", flushText, preset);
}

/** For benchmarks in which the flush policy applies to Ottla only. */
export function withOwnFlush(command: Command): Command {
  return withBench(command).option(
    "--flush <policy>",
    "Ottla's flush policy; Kafka uses its default",
    "durable",
  );
}

/** The options of a benchmark with `--flush`, and its own. */
export type Options<Own = unknown> = BenchCommandOptions & { flush: string } & Own;

export function flushOf({ flush }: { flush?: string }): string[] {
  return chosen(flush, policies, "--flush");
}

/** Parses a comma-separated list of whole numbers. */
export function numbers(least: number, most?: number): (text: string) => number[] {
  return (text) => text.split(",").map(wholeNumber(least, most));
}

/** The names in a comma-separated list, or all of them. */
export function chosen<Value extends string>(
  text: string | undefined,
  all: readonly Value[],
  option: string,
): Value[] {
  const names = text?.split(",") ?? all;
  const unknown = names.find((name) => !all.some((one) => one === name));
  if (unknown === undefined) return all.filter((one) => names.includes(one));
  throw new UsageError(`${option} "${unknown}" is unknown; expected one of ${all.join(", ")}`);
}
