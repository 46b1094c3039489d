// core: what an application needs from a cluster: the topics that each sub-topology reads, the number of its
// tasks, and the internal topics.
import type { FailureChain } from "../../client/core.ts";
import type { StreamsDefinition } from "../dsl/definition.ts";
import { StreamsError } from "../errors.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import { Flow, sourcesOf } from "../topology/flow.ts";
import type { Operator, SourceSpec } from "../topology/operator.ts";
import { type SubTopology, upstreamOf } from "../topology/topology.ts";
import { lineageOf } from "./lineage.ts";
import type { Feedback } from "./manifest.ts";
import { isManifestName, layoutOf, type StoreLayout } from "./manifest.ts";
import { type PartitionFacts, type Partitioning, planPartitions } from "./partitions.ts";
import { isPositionsName } from "./positions.ts";

export interface InternalTopic {
  readonly name: string;
  readonly kind: "repartition" | "changelog";
  readonly partitions: number;
  /** What the topic is for. */
  readonly reason: string;
  /** Null for a repartition topic. */
  readonly store: StoreSpec | null;
  readonly layout: StoreLayout | null;
  /** If its store aggregates a grouped table: the stores of that table. */
  readonly aggregated?: readonly StoreSpec[];
}

/** Operators that run together, in one task per partition. */
export interface PlannedSubTopology {
  readonly number: number;
  readonly operators: readonly Operator[];
  readonly sources: readonly SourceSpec[];
  /** The number of tasks: the partition count of its widest topic. */
  readonly partitions: number;
  /** The topics that it reads, by their names in the cluster. */
  readonly topics: ReadonlyMap<string, { readonly source: SourceSpec; readonly partitions: number }>;
  readonly stores: readonly StoreSpec[];
}

export interface Plan {
  readonly applicationId: string;
  readonly subTopologies: readonly PlannedSubTopology[];
  readonly internalTopics: readonly InternalTopic[];
  readonly warnings: readonly string[];
}

export function internalName(applicationId: string, name: string): string {
  return `${applicationId}-${name}`;
}

export function changelogName(applicationId: string, store: Pick<StoreSpec, "name">): string {
  return internalName(applicationId, `${store.name}-changelog`);
}

/** The topics that the tasks read, by their names in the cluster. */
export function inputTopicsOf({ subTopologies }: Pick<Plan, "subTopologies">): PlannedSubTopology["topics"] {
  return new Map(subTopologies.flatMap(({ topics }) => [...topics]));
}

/** True if the application could have an internal topic of this name. That does not make it the owner. */
export function isNamedLikeInternal(applicationId: string, topic: string): boolean {
  const prefix = internalName(applicationId, "");
  return topic.startsWith(prefix) && /.-(repartition|changelog)$/.test(topic.slice(prefix.length));
}

/** The external topics that the program names. */
export function outsideTopics({ graph }: StreamsDefinition): {
  readonly read: string[];
  readonly written: string[];
} {
  const { operators } = graph.topology;
  const read = operators.flatMap(({ source }) => (source === null || source.isInternal ? [] : source.topics));
  const written = operators
    .flatMap(({ sink, lateTopic }) => [sink?.repartition === null ? sink.name : null, lateTopic])
    .filter((name) => name !== null);
  const globals = graph.globalTables.map(({ topic }) => topic.name);
  return { read: [...new Set([...read, ...globals])], written: [...new Set(written)] };
}

/**
 * Returns the topics that each pattern selects. The application's own topics are left out, as it would
 * otherwise process what it writes without end. So are the retry topics of a selected topic, which repeat its
 * records. Throws StreamsError WRONG_TOPIC if patterns overlap.
 */
export function matchPatterns(
  app: StreamsDefinition,
  topics: readonly string[],
  onError: FailureChain | null,
): Map<SourceSpec, string[]> {
  const sources = app.graph.topology.operators.flatMap(({ source }) => (source?.pattern ? [source] : []));
  if (sources.length === 0) return new Map();
  const written = new Set([...outsideTopics(app).written, ...deadLetterTopics(app, topics, onError)]);
  const matches = new Map(sources.map((source): [SourceSpec, string[]] => [source, []]));
  for (const name of topics) {
    const isReserved =
      name.startsWith("__") || name.endsWith("-dlq") || isManifestName(name) || isPositionsName(name);
    if (isReserved || written.has(name) || isNamedLikeInternal(app.id, name)) continue;
    const [first, second] = sources.filter(({ pattern }) => pattern!.test(name));
    if (first === undefined) continue;
    const retried = /^(.+)-retry-\d+$/.exec(name)?.[1];
    if (retried !== undefined && topics.includes(retried) && first.pattern!.test(retried)) continue;
    if (second !== undefined) {
      const text = `the topic ${name} matches both ${first.pattern} and ${second.pattern}`;
      throw new StreamsError("WRONG_TOPIC", `${text}; a topic can have only one source, so narrow a pattern`);
    }
    matches.get(first)!.push(name);
  }
  return matches;
}

/** The dead-letter topics that the policy would choose for the cluster's topics and for the operators. */
function deadLetterTopics(
  { id, graph }: StreamsDefinition,
  topics: readonly string[],
  onError: FailureChain | null,
): string[] {
  const stage = onError?.stages.find((each) => each.kind === "deadLetter");
  if (stage === undefined) return [];
  const names = graph.topology.operators.flatMap(({ label, stores }) => [
    label,
    ...stores.map(({ name }) => name),
  ]);
  return [...topics, ...names.map((name) => internalName(id, name))].flatMap((origin) => {
    try {
      const name = stage.topic(origin);
      return name === origin ? [] : [name];
    } catch {
      // The function may throw for topics that the application does not read.
      return [];
    }
  });
}

/**
 * `partitionCounts` has the topics that exist. Throws StreamsError WRONG_TOPIC if a source topic is missing,
 * or if topics that must be co-partitioned are not.
 */
export function planFor(
  app: StreamsDefinition,
  partitionCounts: ReadonlyMap<string, number>,
  onError: FailureChain | null = null,
): Plan {
  const subTopologies = app.graph.topology.subTopologies();
  if (subTopologies.length === 0)
    throw new StreamsError("INVALID_TOPOLOGY", `${app.id}: it has no source; call stream() or table()`);
  checkSourcesExist(app, partitionCounts);
  const matches = matchPatterns(app, [...partitionCounts.keys()].sort(), onError);
  const facts: PartitionFacts = {
    topicsOf: (source) =>
      new Map((matches.get(source) ?? source.topics).map((name) => [name, partitionCounts.get(name)!])),
    existing: (name) => partitionCounts.get(internalName(app.id, name)),
  };
  const partitioning = planPartitions(subTopologies, facts);
  const planned = subTopologies.map((each) => planSubTopology(app.id, each, facts, partitioning));
  const internalTopics = planInternalTopics(app, planned, partitioning);
  const unmatched = [...matches].flatMap(([{ pattern }, names]) => (names.length === 0 ? [pattern] : []));
  const unsized = internalTopics.find(
    ({ partitions, layout }) => partitions === 0 || layout?.partitions[0] === 0,
  );
  if (unsized !== undefined) {
    const text = `no topic matches ${unmatched.join(" or ")}, so ${unsized.name} cannot be sized`;
    const advice = 'create a matching topic, or set the count with .repartition("...", { partitions })';
    throw new StreamsError("WRONG_TOPIC", `${text}; ${advice}`);
  }
  const warnings = [
    ...partitioning.warnings,
    ...planned.flatMap(unpartitionedProcessors),
    ...flowWarnings(planned.flatMap(({ operators }) => operators)),
    ...unmatched.map((pattern) => `no topic matches ${pattern} yet`),
  ];
  return { applicationId: app.id, subTopologies: planned, internalTopics, warnings };
}

function flowWarnings(operators: readonly Operator[]): string[] {
  const flow = new Flow(operators, { canLag: () => true, isPartitioned: () => true, followsClock: false });
  const lookups = flow.circularLookups.map(
    ({ label }) =>
      `${label} can miss recent updates of its repartitioned table, which depends on its own stream; ` +
      "if that matters, keep that state in a processor, or join two tables instead",
  );
  const retimed = flow.retimedLinks.map(
    (topic) =>
      `${topic} is written by this application and read with a time option, so windows and joins cannot ` +
      "wait for the tasks that write it; set the option on the first source instead: results keep its time",
  );
  return [...lookups, ...retimed];
}

const keyChangingKinds = new Set(["map", "flatMap", "selectKey", "mapAsync", "process"]);

/** Unlike the other stateful operators, a processor does not repartition its input. */
function unpartitionedProcessors({ operators, partitions }: PlannedSubTopology): string[] {
  return operators.flatMap((operator) => {
    if (operator.kind !== "process" || operator.stores.length === 0 || partitions < 2) return [];
    const changer = [...upstreamOf(operator)].find(
      (each) => each !== operator && keyChangingKinds.has(each.kind),
    );
    if (changer === undefined) return [];
    const text = `${operator.label} follows ${changer.label}, which can change keys`;
    const advice = 'if it does, and the stores rely on the key, call .repartition("...") in between';
    return [`${text}, so equal keys may reach different partitions of its stores; ${advice}`];
  });
}

function checkSourcesExist(app: StreamsDefinition, partitionCounts: ReadonlyMap<string, number>): void {
  const missing = outsideTopics(app).read.filter((name) => !partitionCounts.has(name));
  if (missing.length === 0) return;
  const what = missing.length === 1 ? `the topic ${missing[0]}` : `the topics ${missing.join(", ")}`;
  const advice = `create ${missing.length === 1 ? "it" : "them"} with: ottla topic create ${missing[0]}`;
  throw new StreamsError(
    "WRONG_TOPIC",
    `${app.id} reads ${what}, which the cluster does not have; ${advice}`,
  );
}

function planSubTopology(
  applicationId: string,
  { number, operators, sources, stores }: SubTopology,
  facts: PartitionFacts,
  partitioning: Partitioning,
): PlannedSubTopology {
  const topics = new Map<string, { source: SourceSpec; partitions: number }>();
  for (const source of sources) {
    const counts: Iterable<[string, number]> = source.isInternal
      ? [[internalName(applicationId, source.topics[0]!), partitioning.sources.get(source)!]]
      : facts.topicsOf(source);
    for (const [name, partitions] of counts) topics.set(name, { source, partitions });
  }
  const partitions = Math.max(0, ...[...topics.values()].map((topic) => topic.partitions));
  return { number, operators, sources, partitions, topics, stores };
}

function planInternalTopics(
  { id, graph }: StreamsDefinition,
  subTopologies: readonly PlannedSubTopology[],
  partitioning: Partitioning,
): InternalTopic[] {
  const topics = new Map<string, InternalTopic>();
  const read = inputTopicsOf({ subTopologies });
  for (const { operators, partitions, stores } of subTopologies) {
    for (const { sink, label } of operators) {
      if (sink === null || sink.repartition === null) continue;
      const name = internalName(id, sink.name!);
      const reason = `${label}: brings records with the same key together`;
      const count = read.get(name)!.partitions;
      topics.set(name, { name, kind: "repartition", partitions: count, reason, store: null, layout: null });
    }
    for (const store of stores) {
      const name = changelogName(id, store);
      const lineage = lineageOf(graph.topology.operators, store);
      const { aggregated } = lineage;
      const layout = layoutOf(store, graph.storeWindows.get(store), partitioning.stores.get(store)!, lineage);
      const reason = `backs up the store ${store.name}`;
      topics.set(name, { name, kind: "changelog", partitions, reason, store, layout, aggregated });
    }
  }
  return [...topics.values()];
}

/** The sources whose records lead to a topic that `source` reads. */
export function sourcesBefore({ subTopologies }: Plan, name: string, source: SourceSpec): Set<SourceSpec> {
  const operators = subTopologies.flatMap((each) => each.operators);
  const feeding = ({ topics, isInternal }: SourceSpec): SourceSpec[] =>
    sourcesOf(
      operators.filter(({ sink, lateTopic }) =>
        topics.some(
          (topic) =>
            (sink?.name === topic && (sink.repartition !== null) === isInternal) ||
            (lateTopic === topic && !isInternal),
        ),
      ),
    );
  const before = new Set(feeding({ ...source, topics: [name] }));
  for (const each of before) for (const earlier of feeding(each)) before.add(earlier);
  return before;
}

/**
 * The topics that an application both writes and reads as a stream. After a reset it writes their records
 * again, so reading the old ones too would process everything twice. A table converges instead.
 */
export function feedbackOf(plan: Plan): Feedback {
  const intermediate: string[] = [];
  const cyclic: string[] = [];
  for (const [topic, { source }] of inputTopicsOf(plan)) {
    if (source.isInternal || source.isTable || source.pattern !== undefined) continue;
    const before = sourcesBefore(plan, topic, source);
    if (before.size > 0) (before.has(source) ? cyclic : intermediate).push(topic);
  }
  return { intermediate: intermediate.sort(), cyclic: cyclic.sort() };
}
