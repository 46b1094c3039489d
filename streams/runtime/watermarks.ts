// core: derives the watermarks of a sub-topology behind repartition topics: how far all upstream tasks have
// got in event time.
//
// It needs no control records. Each poll reads the group's committed offsets, and then the ends of the
// topics, and leaves a mark on each partition: "records after this offset have at least this timestamp, or
// were out of order at their source". A mark takes effect once the task that reads the partition has
// committed that far.
//
// - A source partition is marked with the highest timestamp that had arrived downstream before the poll: what
//   is appended from now on was appended after that record, so repartitioning has not reordered them.
// - A repartition topic is marked with the lowest progress of the tasks that write it. A task's progress is
//   the highest timestamp that it has written there, or the mark of its own inputs if that is higher. So a
//   task without records holds nobody back, but one with a backlog does, even while it has no owner.
import { type TopicPartition, topicPartitionKey } from "../../client/core.ts";
import { internalName, type Plan, type PlannedSubTopology } from "../plan/plan.ts";
import { highestMark, taskTime } from "../task/stream-time.ts";
import type { Operator } from "../topology/operator.ts";
import { dependsOnTime, upstreamOf } from "../topology/topology.ts";
import { decodeTimes, mergeTimes } from "./commit-metadata.ts";

/** A repartition topic, and what writes it. The topics of foreign-key joins form cycles and are left out. */
interface Link {
  readonly topic: string;
  readonly sink: Operator;
  readonly writer: PlannedSubTopology;
  /** The writer's topics that lead to the sink. */
  readonly inputs: readonly string[];
}

export interface CommittedPosition {
  readonly offset: number;
  readonly metadata: string;
}

function topicsLeadingTo(operators: readonly Operator[], { topics }: PlannedSubTopology): string[] {
  const sources = new Set(
    operators.flatMap((operator) => [...upstreamOf(operator)].map(({ source }) => source)),
  );
  return [...topics].flatMap(([name, { source }]) => (sources.has(source) ? [name] : []));
}

function linksOf({ applicationId, subTopologies }: Plan): Map<string, Link> {
  const links = new Map<string, Link>();
  for (const writer of subTopologies) {
    for (const sink of writer.operators) {
      if (sink.kind !== "repartition" && sink.kind !== "groupBy") continue;
      const inputs = topicsLeadingTo([sink], writer);
      const topic = internalName(applicationId, sink.sink!.name!);
      links.set(topic, { topic, sink, writer, inputs });
    }
  }
  return links;
}

/** The links that lead to these topics, directly or not. */
function linksBefore(
  topics: Iterable<string>,
  all: ReadonlyMap<string, Link>,
  found = new Set<Link>(),
): Set<Link> {
  for (const topic of topics) {
    const link = all.get(topic);
    if (link === undefined || found.has(link)) continue;
    found.add(link);
    linksBefore(link.inputs, all, found);
  }
  return found;
}

/** True if a sub-topology's own output comes back to it. */
function isOnCycle(start: PlannedSubTopology, all: ReadonlyMap<string, Link>): boolean {
  const writers = new Set<PlannedSubTopology>();
  const visit = ({ topics }: PlannedSubTopology): void => {
    for (const topic of topics.keys()) {
      const writer = all.get(topic)?.writer;
      if (writer === undefined || writers.has(writer)) continue;
      writers.add(writer);
      visit(writer);
    }
  };
  visit(start);
  return writers.has(start);
}

/**
 * False if no repartition topic leads to the operator or its stores, or all its records take a single path.
 */
function canBeReordered(
  operator: Operator,
  subTopology: PlannedSubTopology,
  all: ReadonlyMap<string, Link>,
): boolean {
  const partners = subTopology.operators.filter(({ stores }) =>
    stores.some((store) => operator.stores.includes(store)),
  );
  const topics = topicsLeadingTo([operator, ...partners], subTopology);
  const links = [...linksBefore(topics, all)];
  return links.some(({ inputs, writer }) => topics.length > 1 || inputs.length > 1 || writer.partitions > 1);
}

/** By number, the sub-topologies that depend on stream time and whose input repartitioning can reorder. */
export function watermarksFor(plan: Plan): Map<number, Watermarks> {
  const all = linksOf(plan);
  const found = new Map<number, Watermarks>();
  for (const subTopology of plan.subTopologies) {
    const isAtRisk = (operator: Operator): boolean =>
      dependsOnTime(operator) && canBeReordered(operator, subTopology, all);
    if (!subTopology.operators.some(isAtRisk)) continue;
    const links = [...linksBefore(subTopology.topics.keys(), all)];
    found.set(subTopology.number, new Watermarks(subTopology, links, all));
  }
  return found;
}

interface Mark {
  readonly offset: number;
  readonly time: number;
}

/** While a task is stalled, marks beyond this number replace the latest one. */
const marksMax = 1_000;

export class Watermarks {
  /** The topics whose ends `mark` needs. */
  readonly topics: readonly { readonly name: string; readonly isInternal: boolean }[];
  readonly #subTopology: PlannedSubTopology;
  readonly #links: ReadonlyMap<string, Link>;
  /** The links whose writer may still hold results in windows that its own watermark has not closed. */
  readonly #delayed: ReadonlySet<Link>;
  /** By partition: the marks that its task has not reached, and the time of the last one that it has. */
  readonly #marks = new Map<string, Mark[]>();
  readonly #reached = new Map<string, number>();
  /** By repartition topic, as of the last call of `committed`. */
  readonly #progress = new Map<string, number>();

  constructor(subTopology: PlannedSubTopology, links: readonly Link[], all: ReadonlyMap<string, Link>) {
    this.#subTopology = subTopology;
    this.#links = new Map(links.map((link) => [link.topic, link]));
    this.#delayed = new Set(
      links.filter(
        ({ sink, writer }) => [...upstreamOf(sink)].some(dependsOnTime) && !isOnCycle(writer, all),
      ),
    );
    const topics = new Map(
      [subTopology, ...links.map(({ writer }) => writer)].flatMap((each) => [...each.topics]),
    );
    const marked = new Set(links.flatMap(({ topic, inputs }) => [topic, ...inputs]));
    this.topics = [...marked].map((name) => ({ name, isInternal: topics.get(name)!.source.isInternal }));
  }

  /** Takes the group's committed offsets, by `topicPartitionKey`. */
  committed(positions: ReadonlyMap<string, CommittedPosition>): void {
    for (const [key, marks] of this.#marks) {
      const committed = positions.get(key)?.offset ?? 0;
      while (marks.length > 0 && marks[0]!.offset <= committed) this.#reached.set(key, marks.shift()!.time);
    }
    for (const link of this.#links.values()) {
      let progress = Number.POSITIVE_INFINITY;
      for (let partition = 0; partition < link.writer.partitions; partition++)
        progress = Math.min(progress, this.#progressOf(link, partition, positions));
      this.#progress.set(link.topic, progress);
    }
  }

  #progressOf(link: Link, partition: number, positions: ReadonlyMap<string, CommittedPosition>): number {
    const { writer, sink } = link;
    const metadataOf = (topic: string): string =>
      positions.get(topicPartitionKey({ topic, partition }))?.metadata ?? "";
    const times = mergeTimes([...writer.topics.keys()].map((topic) => decodeTimes(metadataOf(topic))));
    const own = times.get(taskTime) ?? -1;
    const written = Math.max(
      times.get(highestMark + sink.sink!.name) ?? -1,
      times.get(sink.sink!.name!) ?? own,
    );
    const inputs = link.inputs.filter((topic) => partition < writer.topics.get(topic)!.partitions);
    // What the writer has read from a repartition topic may itself be ahead of slower tasks.
    const ordered = Math.min(
      written,
      this.#lowestReached(
        inputs.filter((topic) => this.#links.has(topic)),
        partition,
      ),
    );
    const progress = Math.max(ordered, this.#lowestReached(inputs, partition));
    const isHeldBack = this.#delayed.has(link) && (times.get(highestMark + taskTime) ?? -1) > own;
    return isHeldBack ? Math.min(progress, own) : progress;
  }

  #lowestReached(topics: readonly string[], partition: number): number {
    const times = topics.map((topic) => this.#reached.get(topicPartitionKey({ topic, partition })) ?? -1);
    return Math.min(...times);
  }

  /**
   * Takes the ends of the topics, read after the offsets of the last `committed`. `arrived` is the highest
   * timestamp that the sub-topology had received before that.
   */
  mark(ends: readonly (TopicPartition & { readonly offset: number })[], arrived: number): void {
    for (const end of ends) {
      const key = topicPartitionKey(end);
      const marks = this.#marks.get(key) ?? [];
      this.#marks.set(key, marks);
      const time = this.#progress.get(end.topic) ?? arrived;
      if (time <= (marks.at(-1)?.time ?? this.#reached.get(key) ?? -1)) continue;
      if (marks.length >= marksMax || marks.at(-1)?.offset === end.offset) marks.pop();
      marks.push({ offset: end.offset, time });
    }
  }

  /** The watermark of one of the sub-topology's tasks. */
  of(partition: number): number {
    const topics = [...this.#subTopology.topics].flatMap(([topic, { partitions }]) =>
      this.#links.has(topic) && partition < partitions ? [topic] : [],
    );
    return this.#lowestReached(topics, partition);
  }
}
