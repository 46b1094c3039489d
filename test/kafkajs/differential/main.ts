// test: hunts for generated programs on which the replacement differs from kafkajs.
//   node test/kafkajs/differential/main.ts [--family solo|rebalances|mixed|kills] [--programs 100] [--seed S]
//     [--shrink] [--self] [--bootstrap host:port]
// --self compares kafkajs with itself, which must pass after every change to the generator.
import { parseArgs } from "node:util";
import { Cluster } from "../../../testing/index.ts";
import { readSeed } from "../../parts/seed.ts";
import { compare, reportOf, sideBySide } from "./comparison.ts";
import { type Family, families } from "./generator.ts";
import type { Difference } from "./outcome.ts";
import type { Program, SoloProgram } from "./program.ts";
import { original, replacement } from "./stage.ts";

const { values: flags } = parseArgs({
  options: {
    family: { type: "string", default: "solo" },
    programs: { type: "string", default: "100" },
    seed: { type: "string", default: "fresh" },
    shrink: { type: "boolean", default: false },
    self: { type: "boolean", default: false },
    bootstrap: { type: "string" },
  },
});
if (!Object.hasOwn(families, flags.family) || !/^[1-9]\d*$/.test(flags.programs)) {
  console.error(
    `--family must be one of ${Object.keys(families).join(", ")}, and --programs a number from 1`,
  );
  process.exit(2);
}

await using cluster = await Cluster.start({ brokers: 1 });
const options = {
  bootstrap: flags.bootstrap ?? cluster.bootstrap,
  patienceMs: flags.family === "solo" ? 5_000 : 30_000,
};
const check = (program: Program): Promise<Difference | null> =>
  compare(program, flags.self ? original : replacement, options).catch((error) => ({
    step: 0,
    log: "kafkajs",
    text: String(error.stack),
  }));

/** The program with one step or one message less. */
function smaller(program: SoloProgram): SoloProgram[] {
  const { steps } = program;
  const withFewerMessages = steps.flatMap((step, at) =>
    "messages" in step && step.messages.length > 1
      ? step.messages.map((_, index) =>
          steps.with(at, { ...step, messages: step.messages.toSpliced(index, 1) }),
        )
      : [],
  );
  const withFewerSteps = steps.map((_, at) => steps.toSpliced(at, 1));
  return [...withFewerSteps, ...withFewerMessages].map((some) => ({ ...program, steps: some }));
}

async function shrink(program: SoloProgram, difference: Difference): Promise<[Program, Difference]> {
  const cut = { ...program, steps: program.steps.slice(0, difference.step + 1) };
  const candidates = smaller(cut);
  for (let from = 0; from < candidates.length; from += 6) {
    const found = await Promise.all(candidates.slice(from, from + 6).map(check));
    const index = found.findIndex((one) => one?.log === difference.log);
    if (index >= 0) return shrink(candidates[from + index]!, found[index]!);
  }
  return [cut, difference];
}

const firstSeed = readSeed(flags.seed);
const seeds = Array.from({ length: Number(flags.programs) }, (_, index) => firstSeed + index);
console.log(`Running ${seeds.length} programs, from seed ${firstSeed}`);
const passed = await sideBySide(seeds, flags.family === "kills" ? 2 : 8, async (seed) => {
  const program = families[flags.family as Family](seed);
  const found = await check(program);
  if (found === null) return true;
  const [shown, difference] =
    flags.shrink && program.kind === "solo" ? await shrink(program, found) : [program, found];
  console.log(`\n${reportOf(flags.family, seed, shown, difference)}`);
  return false;
});
console.log(`\n${passed.filter(Boolean).length} of ${seeds.length} programs agreed`);
process.exitCode = passed.every(Boolean) ? 0 : 1;
