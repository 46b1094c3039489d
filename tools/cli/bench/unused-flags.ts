// The flags that a benchmark inherits from `withBench` although they have no effect on it.
import type { Command } from "commander";
import { progress } from "../output/print.ts";
import { UsageError } from "../usage-error.ts";

const timing = ["--seconds", "--warmup"];
const shape = ["--connections", "--depth"];
const warmUp = ["--kafka-warmup", "--ottla-warmup"];
const load = [...timing, ...shape, ...warmUp];

/** These benchmarks do not use the load generator at all. */
const refused: Readonly<Record<string, readonly string[]>> = {
  console: [...load, "--against-config"],
  import: [...load, "--against-config"],
  testing: [...load, "--against-config"],
  checksum: [...load, "--against-config"],
  clients: [...shape, ...warmUp, "--against-config"],
  mirror: [...load, "--against-config"],
  queues: ["--warmup", ...shape, "--against", "--against-config"],
  connect: load,
  streams: load,
  start: load,
};

/** These use some of the flags. They only warn about the others, which published commands pass to them. */
const ignored: Readonly<Record<string, readonly string[]>> = {
  failover: ["--pairs", "--seconds", ...shape, ...warmUp],
  memory: warmUp,
  cores: warmUp,
  stuck: timing,
  many: timing,
  idle: ["--warmup"],
};

/** The help does not offer flags that would be refused. */
export function hideRefusedFlags(bench: Command): void {
  for (const command of bench.commands)
    for (const option of command.options)
      if (refused[command.name()]?.includes(option.long ?? "")) option.hideHelp();
}

/** Throws UsageError for a flag that the benchmark refuses. */
export function checkUnusedFlags(command: Command, warn: (text: string) => void = progress): void {
  const name = command.name();
  for (const option of command.options) {
    if (command.getOptionValueSource(option.attributeName()) !== "cli") continue;
    const { long = "" } = option;
    const text = `${long} has no effect on bench ${name}`;
    if (refused[name]?.includes(long)) throw new UsageError(text);
    if (ignored[name]?.includes(long)) warn(text);
  }
}

/** The arguments of `bench all` without the flags that this benchmark does not use. Each has one value. */
export function argumentsFor(name: string, given: readonly string[]): string[] {
  const unused = refused[name] ?? ignored[name] ?? [];
  return given.filter(
    (word, index) => !unused.includes(word.split("=")[0]!) && !unused.includes(given[index - 1] ?? ""),
  );
}
