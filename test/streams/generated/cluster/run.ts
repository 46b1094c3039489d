// test: runs a generated program on a simulated cluster with faults, and compares its results with the
// model's.
import { SeededRandom } from "../../../../base/virtual/seeded-random.ts";
import { analyze } from "../analysis.ts";
import { differences, letterOf } from "../compare.ts";
import { programOf } from "../generator.ts";
import { type Output, type Results, runModel } from "../model.ts";
import { differences as batchDifferences } from "../pipelines/batch.ts";
import { outputsOf, pipelineScenarioOf } from "../pipelines/cluster-run.ts";
import { isPipelineSeed, pipelineOf } from "../pipelines/generator.ts";
import { printPipeline } from "../pipelines/pipeline.ts";
import { printProgram } from "../print.ts";
import { type Node, type Program, Structure } from "../program.ts";
import { differencesWithRepeats } from "./at-least-once.ts";
import { positionsRefused } from "./faults.ts";
import type { Chunk, PartitionFeed } from "./feed.ts";
import { type Hardship, scenarioOf } from "./scenario.ts";
import { type Scenario, type Simulated, simulate } from "./simulation.ts";

export interface ClusterOutcome {
  readonly seed: number;
  readonly omitted: readonly Hardship[];
  /** Empty if the run agrees with the model. */
  readonly problems: readonly string[];
  /** How often each fault happened and each kind of check was made. */
  readonly happened: ReadonlyMap<string, number>;
  /** The program, the drawn settings and the log of the instances. */
  readonly details: string;
}

/** A commit takes longer than the intervals that suit the driver. */
const wallTimerFactor = 15;

function clusterProgramOf(seed: number): Program {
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
  const records = drawn.inputs.filter((input) => input.kind === "record");
  records.sort((one, other) => one.timestamp - other.timestamp);
  // The last input advances the model's clock.
  const sorted = { ...drawn, inputs: [...records, drawn.inputs.at(-1)!] };
  let program: Program = sorted;
  for (const [index, node] of drawn.nodes.entries()) {
    if (node.op !== "aggregate" || node.window === null || !structure.isBehindRepartition(node)) continue;
    const nodes = program.nodes.with(index, { ...node, window: { ...node.window, graceMs: 0 } });
    if (analyze({ ...program, nodes }) !== null) program = { ...program, nodes };
  }
  return program === sorted ? null : program;
}

/** A program, how it runs, and how its results are judged. */
interface Case {
  readonly text: string;
  readonly scenario: Scenario;
  readonly oracle: string;
  differences(simulated: Simulated, mayRepeat: boolean): string[];
}

function caseOf(seed: number, omitted: readonly Hardship[]): Case {
  if (isPipelineSeed(seed) && !omitted.includes("pipelines")) {
    const pipeline = pipelineOf(seed);
    return {
      text: printPipeline(pipeline),
      scenario: pipelineScenarioOf(pipeline, seed, omitted),
      oracle: "pipeline equals the batch",
      differences: ({ records, dropped }, mayRepeat) => [
        ...batchDifferences(pipeline, outputsOf(records), mayRepeat),
        ...dropped.filter((one) => !one.endsWith("no match")).map((one) => `records were dropped by ${one}`),
      ],
    };
  }
  const program = clusterProgramOf(seed);
  return {
    text: printProgram(program),
    scenario: scenarioOf(program, seed, omitted),
    oracle: "program equals the model",
    differences: (simulated, mayRepeat) =>
      (mayRepeat ? differencesWithRepeats : differences)(program, runModel(program), resultsOf(simulated)),
  };
}

/** After these, atLeastOnce may repeat output. */
const interruptions = [
  "crash",
  "pause",
  "connection reset",
  "refusal",
  "stop and correction",
  "uncommitted work repeated by a live instance",
];

export async function runOnCluster(seed: number, omitted: readonly Hardship[] = []): Promise<ClusterOutcome> {
  const { text, scenario, oracle, differences } = caseOf(seed, omitted);
  const simulated = await simulate(scenario);
  if (simulated === null)
    return { seed, omitted, problems: [], happened: new Map([["stop without positions", 1]]), details: text };
  const happened = new Map(simulated.happened);
  const outcome = {
    seed,
    omitted,
    happened,
    details: [text, "", describe(scenario), simulated.log].join("\n"),
  };
  if (simulated.failure !== null) return { ...outcome, problems: [simulated.failure] };
  const { guarantee } = scenario.options;
  const isInterrupted = guarantee === "atLeastOnce" && interruptions.some((what) => happened.has(what));
  const isRewound =
    happened.has("offsets moved back") || (happened.has("offsets lost") && happened.has(positionsRefused));
  const mayRepeat = isInterrupted || isRewound;
  happened.set(`checked: ${guarantee} ${oracle}${mayRepeat ? ", but for repeats" : ""}`, 1);
  if (scenario.workMs !== undefined) happened.set("slow function", 1);
  for (const partitionFeed of scenario.feeds ?? []) {
    const topics = new Set(partitionFeed.flatMap(({ records }) => records.map(({ topic }) => topic)));
    if (partitionFeed.length > 1) happened.set(topics.size > 1 ? "live input" : "lagging partition", 1);
    if (partitionFeed.some(({ openMs }) => openMs)) happened.set("open transaction in the input", 1);
  }
  return { ...outcome, problems: [...differences(simulated, mayRepeat), ...simulated.problems] };
}

function describe({ steps, feeds = [], topics, ...settings }: Scenario): string {
  const chunkText = ({ records, delayMs, openMs }: Chunk): string =>
    `+${delayMs} ms: ${records.length}${openMs === undefined ? "" : ` open for ${Math.round(openMs)} ms`}`;
  const feedText = (partitionFeed: PartitionFeed): string =>
    `${partitionFeed[0]!.records[0]!.topic}-${partitionFeed[0]!.records[0]!.partition}: ${partitionFeed.map(chunkText).join(", ")}`;
  const sizes = { partitions: topics[0]!.partitions, steps: steps.map(({ length }) => length) };
  return [JSON.stringify({ ...settings, ...sizes }), ...feeds.map(feedText)].join("\n");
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
