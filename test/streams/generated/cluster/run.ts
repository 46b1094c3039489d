// test: runs a generated program on a simulated cluster with faults, and compares its results with the
// model's.
import { SeededRandom } from "../../../../base/virtual/seeded-random.ts";
import { analyze } from "../analysis.ts";
import { differences, letterOf } from "../compare.ts";
import { programOf } from "../generator.ts";
import { type Output, type Results, runModel } from "../model.ts";
import { type Node, type Program, Structure } from "../program.ts";
import { findMissing } from "./at-least-once.ts";
import { scenarioOf } from "./scenario.ts";
import { type Simulated, simulate } from "./simulation.ts";

export interface ClusterOutcome {
  /** Empty if the run agrees with the model. */
  readonly problems: readonly string[];
  /** How often each fault happened and each kind of check was made. */
  readonly happened: ReadonlyMap<string, number>;
  /** The drawn settings and the log of the instances. */
  readonly details: string;
}

/** A commit takes longer than the intervals that suit the driver. */
const wallTimerFactor = 15;

export function clusterProgramOf(seed: number): Program {
  const random = new SeededRandom(seed).fork("program");
  const freedom = random.pick(["timing", "timing", "partitions", "partitions", "in order"] as const);
  for (let draw = seed; ; draw = random.uint32() >>> 1) {
    const drawn = programOf(draw, { freedom: freedom === "timing" ? freedom : "partitions" });
    const program = freedom === "in order" ? withRecordsInOrder(drawn) : drawn;
    if (program?.nodes.some(({ op }) => op === "to"))
      return { ...program, nodes: program.nodes.map(slowDown) };
  }
}

function slowDown(node: Node): Node {
  if (node.op !== "process" || node.timer?.clock !== "wall") return node;
  return { ...node, timer: { ...node.timer, everyMs: node.timer.everyMs * wallTimerFactor } };
}

/**
 * Sorts the input by time, and takes the grace period from the windows behind repartition topics. No record
 * is late for the model, and none may be on a cluster, however far apart the upstream tasks are. Null if the
 * program has no such window.
 */
function withRecordsInOrder(drawn: Program): Program | null {
  const structure = new Structure(drawn.nodes);
  const isBehindRepartition = (node: Node): boolean =>
    node.from.some(
      (_, side) => structure.isRepartitioned(node, side) || isBehindRepartition(structure.input(node, side)),
    );
  const records = drawn.inputs.filter((input) => input.kind === "record");
  records.sort((one, other) => one.timestamp - other.timestamp);
  // The last input advances the model's clock.
  const sorted = { ...drawn, inputs: [...records, drawn.inputs.at(-1)!] };
  let program: Program = sorted;
  for (const [index, node] of drawn.nodes.entries()) {
    if (node.op !== "aggregate" || node.window === null || !isBehindRepartition(node)) continue;
    const nodes = program.nodes.with(index, { ...node, window: { ...node.window, graceMs: 0 } });
    if (analyze({ ...program, nodes }) !== null) program = { ...program, nodes };
  }
  return program === sorted ? null : program;
}

export async function runOnCluster(program: Program, seed: number): Promise<ClusterOutcome> {
  const scenario = scenarioOf(program, seed);
  const simulated = await simulate(scenario);
  const happened = new Map(simulated.happened);
  const { steps, ...settings } = scenario;
  const details = `${JSON.stringify({ ...settings, steps: steps.map(({ length }) => length) })}\n${simulated.log}`;
  if (simulated.failure !== null) return { problems: [simulated.failure], happened, details };
  const expected = runModel(program);
  const actual = resultsOf(simulated);
  const { guarantee } = scenario.options;
  const hasZombies = ["pause", "connection reset"].some((fault) => happened.has(fault));
  const repeats = ["crash", "stop and correction", "uncommitted work repeated by a live instance"];
  if (guarantee === "exactlyOnce" || !(hasZombies || repeats.some((what) => happened.has(what)))) {
    happened.set(`checked: ${guarantee} program equals the model`, 1);
    return { problems: differences(program, expected, actual), happened, details };
  }
  const { problems, checked } = findMissing(program, { expected, actual, hasZombies });
  happened.set(`checked: atLeastOnce program ${checked > 0 ? "misses no result" : "only finishes"}`, 1);
  return { problems, happened, details };
}

function resultsOf({ records }: Simulated): Results {
  const text = (bytes: Uint8Array | null): string | null =>
    bytes === null ? null : Buffer.from(bytes).toString();
  const outputs = new Map<string, Output[]>();
  const deadLetters: string[] = [];
  for (const { topic, key, value, timestamp } of records) {
    if (topic.endsWith("-dlq")) {
      deadLetters.push(letterOf(topic.slice(0, -"-dlq".length), key));
      continue;
    }
    if (!outputs.has(topic)) outputs.set(topic, []);
    outputs.get(topic)!.push({ key: text(key), value: JSON.parse(text(value) ?? "null"), timestamp });
  }
  return { outputs, deadLetters, tables: new Map() };
}
