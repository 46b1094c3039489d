// entry: hunts for generated programs whose results differ from the model's.
//   node test/streams/generated/main.ts [--programs 1000] [--seed S] [--failures 1] [--cluster]
import { parseArgs } from "node:util";
import { readSeed } from "../../parts/seed.ts";
import { huntOnClusters } from "./cluster/hunt.ts";
import { checkInDriver, driverFreedoms } from "./driver-run.ts";
import { programOf } from "./generator.ts";
import { runModel } from "./model.ts";
import { featuresOf, printProgram } from "./print.ts";
import type { Program } from "./program.ts";
import { smaller } from "./shrink.ts";

const { values: flags } = parseArgs({
  options: {
    programs: { type: "string", default: "1000" },
    seed: { type: "string", default: "fresh" },
    failures: { type: "string", default: "1" },
    cluster: { type: "boolean", default: false },
  },
});

function countOf(name: "programs" | "failures"): number {
  if (/^[1-9]\d*$/.test(flags[name])) return Number(flags[name]);
  console.error(`--${name} is ${JSON.stringify(flags[name])}; it must be a whole number from 1`);
  process.exit(2);
}

async function shrink(program: Program): Promise<Program> {
  for (const candidate of smaller(program))
    if ((await checkInDriver(candidate)).length > 0) return shrink(candidate);
  return program;
}

/** Program number `i` has the seed `firstSeed + i`. Returns whether all agreed with the model. */
async function hunt(firstSeed: number, programs: number, failuresMax: number): Promise<boolean> {
  const features = new Map<string, number>();
  let done = 0;
  let failures = 0;
  console.log(`Running ${programs} programs in the driver, from seed ${firstSeed}`);
  while (done < programs && failures < failuresMax) {
    const seed = firstSeed + done++;
    const program = programOf(seed, { freedom: driverFreedoms[seed % driverFreedoms.length]! });
    const expected = runModel(program);
    for (const feature of featuresOf(program, expected.active))
      features.set(feature, (features.get(feature) ?? 0) + 1);
    if (done % 1000 === 0) console.log(`${done} programs, ${failures} failed`);
    if ((await checkInDriver(program, expected)).length === 0) continue;
    failures++;
    const smallest = await shrink(program);
    console.log(`\nFAILED: node test/streams/generated/main.ts --seed ${seed} --programs 1`);
    console.log([printProgram(smallest), ...(await checkInDriver(smallest))].join("\n"));
  }
  if (failures === 0 && programs > 1) {
    console.log("\nPrograms per feature (an operator counts only if it produced output):");
    for (const name of [...features.keys()].sort())
      console.log(`${String(features.get(name)).padStart(7)}  ${name}`);
  }
  console.log(`\n${done - failures} of ${done} programs agree with the model`);
  return failures === 0;
}

const run = flags.cluster ? huntOnClusters : hunt;
process.exitCode = (await run(readSeed(flags.seed), countOf("programs"), countOf("failures"))) ? 0 : 1;
