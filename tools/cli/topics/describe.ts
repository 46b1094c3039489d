// `ottla topic describe`: the replicas of each partition from the metadata, and its offsets and size from its
// leader. A leader that does not answer leaves only its own figures out.
import type { TopicDescription } from "../../../client/index.ts";
import type { PartitionTier } from "../../operations/status/tier-totals.ts";
import type { PartitionLog } from "../../operations/survey/topic-logs.ts";
import { connectionOf } from "../options/connection.ts";
import { type ConnectionFlags, withReader } from "../options/options.ts";
import { bytesText } from "../output/amounts.ts";
import { fewNames, statusAdvice } from "../output/gaps.ts";
import { print, printJson, progress, table } from "../output/print.ts";
import { noteHiddenTiers, tiersText } from "./tiering.ts";

/** Each note takes a few requests. */
const notedTopicsMax = 3;
/** How long a leader has to answer. */
const leaderMs = 3_000;

/** By partition. */
type Logs = ReadonlyMap<number, PartitionLog>;

export async function describe(names: string[], options: ConnectionFlags): Promise<void> {
  const topics = await withReader(options, (admin) => admin.describeTopics(names));
  const found = await logsOf(names, options);
  const logsIn = ({ name }: TopicDescription): Logs => found.get(name) ?? new Map();
  if (options.json) printJson(topics.map((topic) => toJson(topic, logsIn(topic))));
  for (const topic of options.json ? [] : topics) {
    print(`${topic.name}  id ${topic.topicId}\n${partitionTable(topic, logsIn(topic))}`);
    const tiers = tiersIn(logsIn(topic));
    if (tiers.size > 0) print(tiersText(topic, tiers));
    else if (topics.length <= notedTopicsMax) await noteHiddenTiers(topic.name, options);
  }
  const unknown = topics.flatMap((topic) =>
    topic.partitions
      .filter(({ partition }) => (logsIn(topic).get(partition)?.end ?? null) === null)
      .map(({ partition }) => `${topic.name}-${partition}`),
  );
  if (unknown.length > 0)
    progress(`warning: no leader has reported the offsets of ${fewNames(unknown)}; ${statusAdvice}`);
}

/** By topic. Never rejects. */
async function logsOf(names: readonly string[], options: ConnectionFlags): Promise<Map<string, Logs>> {
  const { Survey } = await import("../../operations/survey/survey.ts");
  const { mayDescribeCluster } = await import("../../operations/access/visibility.ts");
  const env = (await import("../../../base/real/client-env.ts")).realClientEnv({ logLevel: "error" });
  const timeouts = { connectTimeoutMs: leaderMs, requestTimeoutMs: leaderMs, apiTimeoutMs: leaderMs };
  const survey = new Survey(env, { ...connectionOf(options), ...timeouts }, leaderMs);
  const found = new Map<string, Logs>();
  try {
    // A request for the sizes that is denied would be logged and counted as such.
    const withSizes = (await mayDescribeCluster(survey.calls)) !== false;
    for (const [name, logs] of await survey.logs(names, { withSizes }))
      if (!(logs instanceof Error))
        found.set(name, new Map(logs.partitions.map((one) => [one.partition, one])));
  } catch {
    // The caller names the partitions without figures.
  } finally {
    survey.close();
  }
  return found;
}

function tiersIn(logs: Logs): Map<number, PartitionTier> {
  return new Map([...logs].flatMap(([partition, { tier }]) => (tier ? [[partition, tier]] : [])));
}

function toJson(topic: TopicDescription, logs: Logs): object {
  const isTiered = tiersIn(logs).size > 0;
  const partitions = topic.partitions.map((one) => {
    const { start = null, end = null, sizeBytes = null, tier } = logs.get(one.partition) ?? {};
    const { topic: _topic, partition: _partition, ...figures } = tier ?? {};
    return {
      ...one,
      startOffset: start,
      endOffset: end,
      sizeBytes,
      ...(isTiered && { tier: tier ? figures : null }),
    };
  });
  return { ...topic, partitions };
}

function partitionTable({ partitions }: TopicDescription, logs: Logs): string {
  const rows = partitions.map(({ partition, leader, leaderEpoch, replicas, isr }) => {
    const { start = null, end = null, sizeBytes = null } = logs.get(partition) ?? {};
    return [
      partition,
      leader < 0 ? "none" : leader,
      leaderEpoch,
      replicas.join(" "),
      isr.join(" "),
      start,
      end,
      sizeBytes === null ? null : bytesText(sizeBytes),
      leader < 0 ? "offline" : isr.length < replicas.length ? "under-replicated" : "",
    ];
  });
  const head = ["partition", "leader", "epoch", "replicas", "in sync", "log start", "log end", "size", ""];
  return table(head, rows);
}
