// test: runs a pipeline on a simulated cluster with faults, lagging partitions and open transactions, and
// compares it with the batch.
import { SeededRandom } from "../../../../base/virtual/seeded-random.ts";
import { partitionOfKey } from "../../../../client/producer/accumulator.ts";
import type { Chunk, PartitionFeed, TopicRecord } from "../cluster/feed.ts";
import { applicationId, type Hardship, surroundingsOf } from "../cluster/scenario.ts";
import type { Scenario } from "../cluster/simulation.ts";
import type { Expiry } from "../cluster/store-sizes.ts";
import { differences, type Outputs } from "./batch.ts";
import { definePipeline, keptMark } from "./define.ts";
import { firstCloserMs, isSink, isTable, type Pipeline, recordsOf, topicsOf } from "./pipeline.ts";

/** Behind a repartition topic, stream time waits this long for a silent partition even without the option. */
const idleWaitMs = 2_000;

export function pipelineScenarioOf(pipeline: Pipeline, seed: number, omitted: readonly Hardship[]): Scenario {
  const random = new SeededRandom(seed).fork("scenario");
  const partitions = random.pick([1, 2, 2, 3]);
  const sources = topicsOf(pipeline.nodes);
  const sinks = pipeline.nodes.filter(isSink).map(({ id }) => `out-${id}`);
  const records = recordsOf(pipeline).map(({ topic, key, value, timestamp }): TopicRecord => {
    const bytes = { key: Buffer.from(key), value: Buffer.from(JSON.stringify(value)) };
    return { topic, partition: partitionOfKey(bytes.key, partitions), ...bytes, timestamp };
  });
  const hasClosers = pipeline.closeIdleAfterMs === null;
  const pace = { lags: hasClosers && random.chance(0.7), hasTransactions: random.chance(0.35) };
  const waitsForInput = pace.lags && (sources.length > 1 || random.chance(0.3)) && pipeline.isLive !== true;
  const feeds = Map.groupBy(records, ({ topic, partition }) => `${topic} ${partition}`).values();
  const surroundings = surroundingsOf(random, seed, omitted);
  // Records that are processed again can be older than the history of a versioned table.
  const canRewind = pipeline.nodes.every((node) => node.op !== "table" || node.historyMs === 0);
  const changes = ["lost", canRewind ? "back" : "lost"] as const;
  const offsets = random.chance(0.2) && !omitted.includes("offsets") ? random.pick(changes) : null;
  return {
    ...surroundings,
    applicationId,
    define: (app, pause, work) => {
      definePipeline(pipeline, app, { pause, work });
      return {};
    },
    mayEndWith: () => false,
    topics: [
      ...sources.map((name) => ({ name, partitions, isCompacted: false, role: "source" as const })),
      ...sinks.map((name) => ({ name, partitions, isCompacted: false, role: "sink" as const })),
    ],
    feeds:
      pipeline.isLive === true
        ? [liveFeedOf(pipeline, records, random)]
        : [...feeds].map((partitionFeed) => feedOf(partitionFeed, pace, random)),
    // The steps only spread the faults over the time in which the feeds are written.
    steps: [[], [], [], []],
    stepMs: random.pick([100, 400, 1_000]),
    backlog: 0,
    finalWaitsMs: [],
    ...(offsets !== null && { offsetChange: { kind: offsets, afterStep: random.below(5) } }),
    isComplete: (written) => differences(pipeline, outputsOf(written), true).length === 0,
    ...(hasClosers && !omitted.includes("retention") && { expiry: expiryOf(pipeline, records) }),
    callMs: Math.min(surroundings.callMs, 300),
    options: {
      ...surroundings.options,
      closeIdleAfterMs: pipeline.closeIdleAfterMs,
      ...(pace.hasTransactions && { isolation: "readCommitted" }),
      ...(waitsForInput && { idleWaitMs }),
    },
  };
}

function expiryOf(pipeline: Pipeline, records: readonly TopicRecord[]): Expiry {
  const roundMs = firstCloserMs(pipeline);
  const closers = records.filter(({ timestamp }) => timestamp === records.at(-1)!.timestamp);
  return {
    beforeMs: roundMs / 2,
    isExempt: (store) => store.includes(keptMark),
    moreInput: (round) => closers.map((one) => ({ ...one, timestamp: one.timestamp + round * roundMs })),
  };
}

/** A feed is never silent for long enough to count as idle, unless it has an open transaction. */
function feedOf(
  records: readonly TopicRecord[],
  { lags, hasTransactions }: { readonly lags: boolean; readonly hasTransactions: boolean },
  random: SeededRandom,
): PartitionFeed {
  const count = lags ? Math.min(records.length, random.pick([1, 3, 6])) : 1;
  const delayMs = random.pick([0.05, 0.4, 0.4]) * idleWaitMs;
  const openAt = hasTransactions && random.chance(0.5) ? random.below(count) : -1;
  return Array.from({ length: count }, (_, index): Chunk => {
    // Most of a feed are closers, so the early chunks are smaller.
    const boundary = (at: number): number => Math.max(at, Math.floor(records.length * (at / count) ** 2));
    const chunk = { records: records.slice(boundary(index), boundary(index + 1)), delayMs: index && delayMs };
    if (index !== openAt) return chunk;
    const aborted = random.chance(0.5) ? [records[0]!, records.at(-1)!] : [];
    return { ...chunk, aborted, openMs: random.between(1.5, 2.5) * idleWaitMs };
  });
}

/** One feed for all partitions, in which tables win ties. The first gap lets the instances start. */
function liveFeedOf(
  { nodes }: Pipeline,
  records: readonly TopicRecord[],
  random: SeededRandom,
): PartitionFeed {
  const gapMs = random.pick([2, 10, 40]);
  const tables = topicsOf(nodes.filter(isTable));
  const turnOf = ({ topic, timestamp }: TopicRecord): number =>
    2 * timestamp + Number(!tables.includes(topic));
  const sorted = records.toSorted((one, other) => turnOf(one) - turnOf(other));
  return [...Map.groupBy(sorted, turnOf).values()].map((chunk, index) => ({
    records: chunk,
    delayMs: index === 1 ? 1_000 : random.pick([0, 1, 1, 1, 10]) * gapMs,
  }));
}

export function outputsOf(records: readonly TopicRecord[]): Outputs {
  const outputs = records.map(({ topic, key, value, timestamp }) => ({
    sink: topic.slice("out-".length),
    key: Buffer.from(key!).toString(),
    ids: value === null ? null : JSON.parse(Buffer.from(value).toString()),
    timestamp,
  }));
  return Map.groupBy(outputs, ({ sink }) => sink);
}
