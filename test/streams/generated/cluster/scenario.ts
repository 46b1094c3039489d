// test: draws from a seed how a generated program runs on a cluster: its options, partitions, the pace of its
// input, and its faults.
import { SeededRandom } from "../../../../base/virtual/seeded-random.ts";
import { partitionOfKey } from "../../../../client/producer/accumulator.ts";
import { StreamsError } from "../../../../streams/errors.ts";
import { type DefineOptions, define, encodeInput } from "../define.ts";
import { allows, type InputRecord, type Node, outputOf, type Program } from "../program.ts";
import { faultKinds } from "./faults.ts";
import type { Scenario, ScenarioTopic, TopicRecord } from "./simulation.ts";

export const applicationId = "generated";

export function scenarioOf(program: Program, seed: number): Scenario {
  const random = new SeededRandom(seed).fork("scenario");
  const isExact = random.chance(0.7);
  const records = program.inputs.filter((input) => input.kind === "record");
  const partitions = allows(program, "partitions") ? random.pick([1, 2, 2, 3]) : 1;
  const stepMax = random.pick([1, 3, 8, records.length]);
  const topics = topicsOf(program, records, { partitions, compacts: stepMax <= 8 && random.chance(0.7) });
  const steps = stepsOf(program, records, { topics, stepMax, random });
  // Crashes have the most moments worth hitting, so they are drawn more often.
  const kinds = [...faultKinds, "crash" as const].filter(() => random.chance(0.6));
  return {
    seed: String(seed),
    applicationId,
    ...applicationOf(program, random.chance(0.08) ? { oversizedBytes: 1_100_000 } : {}),
    topics,
    steps,
    backlog: stepMax > 8 && random.chance(0.7) ? 2 : 1,
    finalWaitsMs: program.nodes.flatMap(finalWaitOf),
    options: {
      guarantee: isExact ? "exactlyOnce" : "atLeastOnce",
      commitIntervalMs: random.pick([2, 20, 100, 400]),
      copies: random.pick([0, 0, 1, 2]),
      cacheRows: random.pick([0, 2, 100_000]),
    },
    brokers: random.pick(isExact ? [1, 1, 2] : [1, 2, 2]),
    instances: 1 + random.below(3),
    // Some calls outlast the session timeout.
    callMs: random.pick([1, 1, 10, 10, 10, 60, 60, 300, 2_500]),
    faultKinds: kinds.length > 0 ? kinds : ["crash"],
    faults: 2 + random.below(9),
    folderFaults: random.pick([0.2, 0.5, 0.9]),
    compactsChangelogs: random.chance(0.6),
  };
}

/**
 * Behind a repartition topic, `suppress` waits for the watermark, which takes several polls for each topic.
 */
function finalWaitOf(node: Node): number[] {
  if (node.op === "suppress") return [5_000];
  return node.op === "process" && node.timer?.clock === "wall" ? [2 * node.timer.everyMs + 500] : [];
}

/** Once `stop()` has ended an instance, every instance that starts runs the corrected program. */
function applicationOf(program: Program, options: DefineOptions): Pick<Scenario, "define" | "mayEndWith"> {
  let isCorrected = false;
  return {
    define: (app, pause) => {
      const { onError } = define(program, app, { ...options, pause, isCorrected });
      return { onError };
    },
    mayEndWith: (error) => {
      const isStop =
        program.policy === "stop" && error instanceof StreamsError && error.code === "STEP_FAILED";
      isCorrected ||= isStop;
      return isStop;
    },
  };
}

function topicsOf(
  program: Program,
  records: readonly InputRecord[],
  { partitions, compacts }: { readonly partitions: number; readonly compacts: boolean },
): ScenarioTopic[] {
  const isRead = (name: string, op: string): boolean =>
    program.nodes.some((node) => node.op === op && "topic" in node && node.topic === name);
  const sources = program.topics.flatMap(({ name, isPreloaded }): ScenarioTopic[] => {
    const isStream = program.nodes.some((node) => node.op === "stream" && node.topics.includes(name));
    const hasKeys = records.every(({ topic, key }) => topic !== name || key !== null);
    const isCompacted = compacts && isRead(name, "table") && hasKeys && !isPreloaded;
    return [{ name, partitions, isCompacted, role: isStream || isRead(name, "table") ? "source" : "global" }];
  });
  const sinks = program.nodes.flatMap((node): ScenarioTopic[] =>
    node.op === "to" ? [{ name: outputOf(node), partitions, isCompacted: false, role: "sink" }] : [],
  );
  return [...sources, ...sinks];
}

/**
 * The first step has the preloaded records. No step has two records with the same key for a compacted topic,
 * since compaction could remove the first one before the application has read it.
 */
function stepsOf(
  program: Program,
  records: readonly InputRecord[],
  draws: {
    readonly topics: readonly ScenarioTopic[];
    readonly stepMax: number;
    readonly random: SeededRandom;
  },
): TopicRecord[][] {
  const { topics, stepMax, random } = draws;
  const preloaded: TopicRecord[] = [];
  const steps: TopicRecord[][] = [];
  const keys = new Set<string>();
  let room = 0;
  for (const input of records) {
    const { name, partitions, isCompacted } = topics.find(({ name }) => name === input.topic)!;
    const { key, value, timestamp } = encodeInput(input);
    const partition = key === null ? random.below(partitions) : partitionOfKey(key, partitions);
    const record = { topic: name, partition, key, value, timestamp };
    if (program.topics.some((topic) => topic.name === name && topic.isPreloaded)) {
      preloaded.push(record);
      continue;
    }
    if (room === 0 || (isCompacted && keys.has(`${name} ${input.key}`))) {
      steps.push([]);
      keys.clear();
      room = stepMax > 8 ? stepMax : 1 + random.below(stepMax);
    }
    steps.at(-1)!.push(record);
    keys.add(`${name} ${input.key}`);
    room--;
  }
  return [preloaded, ...steps];
}
