// test: runs many generated programs on simulated clusters, and reports failures and the faults that
// happened.
import { printProgram } from "../print.ts";
import { type ClusterOutcome, clusterProgramOf, runOnCluster } from "./run.ts";

export function describeFailure(seed: number, { problems }: ClusterOutcome): string {
  const replay = `node test/streams/generated/main.ts --cluster --seed ${seed} --programs 1`;
  return [`FAILED: ${replay}`, ...problems].join("\n");
}

/**
 * Program number `i` has the seed `firstSeed + i`. Returns whether all agreed with the model. A replay of one
 * program also shows its operators, settings and faults.
 */
export async function huntOnClusters(
  firstSeed: number,
  programs: number,
  failuresMax: number,
): Promise<boolean> {
  const happened = new Map<string, number>();
  let done = 0;
  let failures = 0;
  console.log(`Running ${programs} programs on simulated clusters with faults, from seed ${firstSeed}`);
  while (done < programs && failures < failuresMax) {
    const seed = firstSeed + done++;
    const program = clusterProgramOf(seed);
    const outcome = await runOnCluster(program, seed);
    for (const [what, count] of outcome.happened) happened.set(what, (happened.get(what) ?? 0) + count);
    if (programs === 1) console.log(`${printProgram(program)}\n\n${outcome.details}`);
    if (outcome.problems.length > 0) {
      failures++;
      console.log(`\n${describeFailure(seed, outcome)}\n`);
    }
    if (done % 50 === 0) console.log(`${done} programs, ${failures} failed`);
  }
  console.log("\nFaults that happened, and checks that were made:");
  for (const what of [...happened.keys()].sort())
    console.log(`${String(happened.get(what)).padStart(7)}  ${what}`);
  console.log(`\n${done - failures} of ${done} programs agree with the model`);
  return failures === 0;
}
