// test: runs a program on kafkajs and then on another library, and returns the first difference.
import { Cluster } from "../../../testing/index.ts";
import { type GroupOptions, runGroup } from "./group.ts";
import { type Difference, firstDifference, type Outcome } from "./outcome.ts";
import { killsBrokers, oneLine, type Program, printProgram } from "./program.ts";
import { runSolo, type SoloOptions } from "./solo.ts";
import { type Library, original } from "./stage.ts";

export type RunOptions = SoloOptions & GroupOptions;

export async function outcomeOf(program: Program, library: Library, options: RunOptions): Promise<Outcome> {
  if (program.kind === "solo") return runSolo(program, library, options);
  if (!killsBrokers(program)) return runGroup(program, library, options);
  // A kill is noticed by its closed connections. The long session keeps a busy machine from causing more.
  const settings = { "broker.session.timeout.ms": 5_000, "default.replication.factor": 3 };
  await using cluster = await Cluster.start({ brokers: 3, settings });
  return await runGroup(program, library, { ...options, bootstrap: cluster.bootstrap, cluster });
}

/** A program that kills brokers gets a cluster of its own. */
export async function compare(
  program: Program,
  library: Library,
  options: RunOptions,
): Promise<Difference | null> {
  const expected = await outcomeOf(program, original, { bootstrap: options.bootstrap, patienceMs: 60_000 });
  const broken = expected.flatMap((observation) => observation["broken rules"] ?? []);
  if (broken.length > 0) return { step: 0, log: "kafkajs", text: `With kafkajs itself: ${oneLine(broken)}` };
  return firstDifference(expected, await outcomeOf(program, library, { ...options, expected }));
}

export function reportOf(family: string, seed: number, program: Program, { text }: Difference): string {
  const command = `node test/kafkajs/differential/main.ts --family ${family} --seed ${seed} --programs 1`;
  return [`FAILED: ${command}`, printProgram(program), text].join("\n");
}

/** Maps with at most `width` calls in flight. The programs mostly wait, so several share a core. */
export async function sideBySide<T, R>(
  items: readonly T[],
  width: number,
  work: (item: T) => Promise<R>,
): Promise<R[]> {
  const results: R[] = [];
  const queue = items.entries();
  const worker = async (): Promise<void> => {
    for (const [index, item] of queue) results[index] = await work(item);
  };
  await Promise.all(Array.from({ length: width }, worker));
  return results;
}
