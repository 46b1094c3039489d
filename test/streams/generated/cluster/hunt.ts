// test: runs many generated programs on simulated clusters, and reports failures and the faults that
// happened.
import { printProgram } from "../print.ts";
import { type ClusterOutcome, clusterProgramOf, runOnCluster } from "./run.ts";

const replayCommand = (seed: number): string =>
  `node test/streams/generated/main.ts --cluster --seed ${seed} --programs 1`;

export function describeFailure(seed: number, { problems }: ClusterOutcome): string {
  return [`seed ${seed} fails; replay it with: ${replayCommand(seed)}`, ...problems.slice(0, 6)].join("\n  ");
}

/** Returns the number of failed seeds. A single seed that fails is shown with its program, faults and log. */
export async function huntOnClusters(
  seeds: readonly number[],
  print: (text: string) => void,
): Promise<number> {
  const happened = new Map<string, number>();
  let failed = 0;
  for (const [index, seed] of seeds.entries()) {
    const program = clusterProgramOf(seed);
    const outcome = await runOnCluster(program, seed);
    for (const [what, count] of outcome.happened) happened.set(what, (happened.get(what) ?? 0) + count);
    if (outcome.problems.length > 0) {
      failed++;
      if (seeds.length === 1) print(`${printProgram(program)}\n\n${outcome.details}\n`);
      print(describeFailure(seed, outcome));
    }
    if ((index + 1) % 25 === 0) print(`${index + 1} of ${seeds.length} programs, ${failed} failed`);
  }
  for (const what of [...happened.keys()].sort()) print(`${String(happened.get(what)).padStart(8)}  ${what}`);
  print(`${seeds.length - failed} of ${seeds.length} programs agree with the model on clusters with faults`);
  return failed;
}
