// test: runs seeds for a test.
import { runSeeds } from "./runner.ts";

/** A line for each seed that fails or has no outcome, with the command that repeats it. */
export async function violationsOf(seeds: readonly string[]): Promise<string[]> {
  const outcomes = await runSeeds({ seeds, jobs: 2 });
  return seeds.flatMap((seed) => {
    const failure = outcomes.find((outcome) => outcome.seed === seed)?.failure;
    if (failure === null) return [];
    const why = failure === undefined ? "no outcome" : `${failure.invariant}: ${failure.message}`;
    return [`npm run sim -- --seed ${seed}: ${why}`];
  });
}
