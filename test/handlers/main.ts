// test: hunts for generated scenarios in which the client breaks a rule of the model.
//   node test/handlers/main.ts [--scenarios 1000] [--seed S] [--failures 1] [--shrink] [--trace]
import { parseArgs } from "node:util";
import { readSeed } from "../parts/seed.ts";
import { scenarioOf } from "./generator.ts";
import { runScenario } from "./run.ts";
import { printScenario, type Scenario } from "./scenario.ts";
import { shrink } from "./shrink.ts";

const { values: flags } = parseArgs({
  options: {
    scenarios: { type: "string", default: "1000" },
    seed: { type: "string", default: "fresh" },
    failures: { type: "string", default: "1" },
    shrink: { type: "boolean", default: false },
    trace: { type: "boolean", default: false },
  },
});

const shownLines = 60;

function countOf(name: "scenarios" | "failures"): number {
  if (/^[1-9]\d*$/.test(flags[name])) return Number(flags[name]);
  console.error(`--${name} is ${JSON.stringify(flags[name])}; it must be a whole number from 1`);
  process.exit(2);
}

async function show(scenario: Scenario): Promise<void> {
  const { lines } = await runScenario(scenario, { withLogs: flags.trace });
  const left = flags.trace ? 0 : Math.max(0, lines.length - shownLines);
  console.log(printScenario(scenario));
  console.log(left === 0 ? "History:" : `History, without its first ${left} lines (--trace shows all):`);
  console.log(lines.slice(left).join("\n"));
}

/** Scenario number `i` has the seed `firstSeed + i`. Returns whether all passed. */
async function hunt(firstSeed: number, scenarios: number, failuresMax: number): Promise<boolean> {
  const features = new Map<string, number>();
  const seedsByRule = new Map<string, number[]>();
  let done = 0;
  let failures = 0;
  console.log(`Running ${scenarios} scenarios, from seed ${firstSeed}`);
  while (done < scenarios && failures < failuresMax) {
    const scenario = scenarioOf(firstSeed + done++);
    const { violation, features: seen } = await runScenario(scenario);
    for (const feature of seen) features.set(feature, (features.get(feature) ?? 0) + 1);
    if (violation !== null) {
      const { rule, text } = violation;
      failures++;
      seedsByRule.set(rule, [...(seedsByRule.get(rule) ?? []), scenario.seed]);
      console.log(`\nFAILED: node test/handlers/main.ts --seed ${scenario.seed} --scenarios 1 --shrink`);
      console.log(`Broken rule: ${rule}: ${text}`);
      const fails = async (one: Scenario): Promise<boolean> =>
        (await runScenario(one)).violation?.rule === rule;
      await show(flags.shrink ? await shrink(scenario, fails) : scenario);
    } else if (flags.trace) await show(scenario);
    if (done % 100 === 0) console.log(`${done} scenarios, ${failures} failed`);
  }
  if (done > 1) {
    console.log("\nScenarios in which each feature occurred:");
    for (const name of [...features.keys()].sort())
      console.log(`${String(features.get(name)).padStart(7)}  ${name}`);
    for (const [rule, seeds] of seedsByRule) console.log(`Broken: ${rule} (seeds ${seeds.join(" ")})`);
  }
  console.log(`\n${done - failures} of ${done} scenarios passed`);
  return failures === 0;
}

process.exitCode = (await hunt(readSeed(flags.seed), countOf("scenarios"), countOf("failures"))) ? 0 : 1;
