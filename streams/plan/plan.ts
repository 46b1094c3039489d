// core: what an application needs from a cluster: how many tasks it has, and which internal topics with how
// many partitions.

import type { StreamsDefinition } from "../dsl/definition.ts";
import { StreamsError } from "../errors.ts";
import { topicNameOf } from "../operators/repartition.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { Operator, SourceSpec } from "../topology/operator.ts";
import type { SubTopology } from "../topology/topology.ts";

export interface InternalTopic {
  readonly name: string;
  readonly kind: "repartition" | "changelog";
  readonly partitions: number;
  /** Topic settings, by Kafka's names. */
  readonly configs: Readonly<Record<string, string>>;
  /** Why it is there. */
  readonly reason: string;
}

/** Operators that run together: a task for each partition. */
export interface PlannedSubTopology {
  readonly number: number;
  readonly operators: readonly Operator[];
  readonly sources: readonly SourceSpec[];
  readonly partitions: number;
  /** With the names that they have in the cluster, and the partitions that each of them has. */
  readonly topics: ReadonlyMap<string, { readonly source: SourceSpec; readonly partitions: number }>;
  readonly stores: readonly StoreSpec[];
}

export interface Plan {
  readonly applicationId: string;
  readonly subTopologies: readonly PlannedSubTopology[];
  readonly internalTopics: readonly InternalTopic[];
}

export function internalName(applicationId: string, name: string): string {
  return `${applicationId}-${name}`;
}

export function changelogName(applicationId: string, store: StoreSpec): string | null {
  if (store.changelog === null) return null;
  return store.changelog === "own"
    ? internalName(applicationId, `${store.name}-changelog`)
    : store.changelog.topic;
}

/** The topics of the program that it reads, and those that it writes. */
export function outsideTopics({ graph }: StreamsDefinition): {
  readonly read: string[];
  readonly written: string[];
} {
  const { operators } = graph.topology;
  const read = operators.flatMap(({ source }) => (source === null || source.isInternal ? [] : source.topics));
  const written = operators.flatMap(({ sink }) =>
    sink === null || sink.name === null || sink.repartition !== null ? [] : [sink.name],
  );
  const globals = graph.globalTables.map(({ topic }) => topic.name);
  return { read: [...new Set([...read, ...globals])], written: [...new Set(written)] };
}

/**
 * `partitionCounts`: of the topics that exist. Throws StreamsError WRONG_TOPIC if one that is read is
 * missing, or topics that are joined have different numbers of partitions.
 */
export function planFor(app: StreamsDefinition, partitionCounts: ReadonlyMap<string, number>): Plan {
  const subTopologies = app.graph.topology.subTopologies();
  if (subTopologies.length === 0)
    throw new StreamsError("INVALID_TOPOLOGY", `${app.id}: nothing is read; call stream()`);
  checkSources(app, partitionCounts);
  const counts = countPartitions(subTopologies, partitionCounts);
  for (const subTopology of subTopologies) checkSamePartitions(subTopology, partitionCounts);
  const planned = subTopologies.map((subTopology) =>
    planSubTopology(app.id, subTopology, counts, partitionCounts),
  );
  return { applicationId: app.id, subTopologies: planned, internalTopics: planTopics(app.id, planned) };
}

function checkSources(app: StreamsDefinition, partitionCounts: ReadonlyMap<string, number>): void {
  const missing = outsideTopics(app).read.filter((name) => !partitionCounts.has(name));
  if (missing.length === 0) return;
  const what = missing.length === 1 ? `the topic ${missing[0]}` : `the topics ${missing.join(", ")}`;
  const advice = `create ${missing.length === 1 ? "it" : "them"} with: ottla topic create ${missing[0]}`;
  throw new StreamsError(
    "WRONG_TOPIC",
    `${app.id} reads ${what}, which the cluster does not have; ${advice}`,
  );
}

/** The number of tasks of each sub-topology. */
function countPartitions(
  subTopologies: readonly SubTopology[],
  partitionCounts: ReadonlyMap<string, number>,
): ReadonlyMap<SubTopology, number> {
  const fixed = new Map<SubTopology, number>();
  for (const subTopology of subTopologies) {
    const outside = subTopology.sources.filter(({ isInternal }) => !isInternal);
    const found = outside.flatMap(({ topics }) => topics.map((name) => partitionCounts.get(name)!));
    if (found.length > 0) fixed.set(subTopology, Math.max(...found));
  }
  const counts = new Map(subTopologies.map((subTopology) => [subTopology, fixed.get(subTopology) ?? 1]));
  const givenTo = (subTopology: SubTopology): number => {
    const names = new Set(subTopology.sources.flatMap(({ topics }) => topics));
    const leading = subTopologies.flatMap((from) =>
      from.operators.flatMap(({ sink }) => {
        if (sink === null || sink.repartition === null || !names.has(sink.name!)) return [];
        return [sink.repartition.partitions ?? counts.get(from)!];
      }),
    );
    return Math.max(1, ...leading);
  };
  // Each round carries the numbers one sub-topology further.
  for (let round = 0; round < subTopologies.length; round++)
    for (const subTopology of subTopologies)
      if (!fixed.has(subTopology)) counts.set(subTopology, givenTo(subTopology));
  return counts;
}

/** Topics that lead to an operator within its sub-topology. */
function topicsBefore(operator: Operator, found = new Set<SourceSpec>()): Set<SourceSpec> {
  if (operator.source !== null) found.add(operator.source);
  for (const input of operator.inputs) topicsBefore(input, found);
  return found;
}

function checkSamePartitions({ operators }: SubTopology, partitionCounts: ReadonlyMap<string, number>): void {
  for (const operator of operators) {
    if (!operator.needsSamePartitions) continue;
    const partners = operators.filter((other) =>
      other.stores.some((store) => operator.stores.includes(store)),
    );
    const sources = new Set([operator, ...partners].flatMap((each) => [...topicsBefore(each)]));
    const names = [...sources].filter(({ isInternal }) => !isInternal).flatMap(({ topics }) => topics);
    const counts = names.map((name) => partitionCounts.get(name)!);
    if (new Set(counts).size <= 1) continue;
    const list = names.map((name, index) => `${name} has ${counts[index]}`).join(", ");
    const text = `${operator.label}: its topics need equal numbers of partitions, but ${list}`;
    const advice = `send one of them through .repartition("...", { partitions: ${Math.max(...counts)} })`;
    throw new StreamsError("WRONG_TOPIC", `${text}; ${advice}`);
  }
}

function planSubTopology(
  applicationId: string,
  subTopology: SubTopology,
  counts: ReadonlyMap<SubTopology, number>,
  partitionCounts: ReadonlyMap<string, number>,
): PlannedSubTopology {
  const partitions = counts.get(subTopology)!;
  const topics = new Map<string, { source: SourceSpec; partitions: number }>();
  for (const source of subTopology.sources) {
    for (const name of source.topics) {
      if (source.isInternal) topics.set(internalName(applicationId, name), { source, partitions });
      else topics.set(name, { source, partitions: partitionCounts.get(name)! });
    }
  }
  const { number, operators, sources, stores } = subTopology;
  return { number, operators, sources, partitions, topics, stores };
}

function planTopics(applicationId: string, subTopologies: readonly PlannedSubTopology[]): InternalTopic[] {
  const topics: InternalTopic[] = [];
  const readers = new Map(
    subTopologies.flatMap((subTopology) =>
      subTopology.sources.flatMap(({ topics: names }) => names.map((name) => [name, subTopology])),
    ),
  );
  for (const { operators, partitions, stores } of subTopologies) {
    for (const { sink, label } of operators) {
      if (sink === null || sink.repartition === null) continue;
      topics.push({
        name: internalName(applicationId, topicNameOf(sink.repartition)),
        kind: "repartition",
        partitions: readers.get(sink.name!)!.partitions,
        configs: { "cleanup.policy": "delete", "retention.ms": "-1", "segment.bytes": "52428800" },
        reason: `${label}: brings records with the same key together`,
      });
    }
    for (const store of stores) {
      if (store.changelog !== "own") continue;
      topics.push({
        name: changelogName(applicationId, store)!,
        kind: "changelog",
        partitions,
        configs: changelogConfigs(store),
        reason: `keeps the entries of the store ${store.name}`,
      });
    }
  }
  return [...new Map(topics.map((topic) => [topic.name, topic])).values()];
}

/**
 * Retention would go by the times of the records, and delete the windows of old data at once. So Streams
 * deletes what has expired by itself, which the policy "delete" allows.
 */
function changelogConfigs({ kind }: StoreSpec): Record<string, string> {
  if (kind === "table") return { "cleanup.policy": "compact" };
  return { "cleanup.policy": "compact,delete", "retention.ms": "-1" };
}
