// core: derives the watermarks of links: how far all the tasks that write them have got in event time. See
// topology/flow.ts.
//
// It needs no control records. Each poll reads the group's committed offsets, and then the ends of the
// topics, and leaves a mark on each partition: "records after this offset have at least this timestamp, or
// were out of order at their source". A mark takes effect once the task that reads the partition has
// committed that far.
//
// - A source partition has got as far as the highest timestamp that was read from it. It is marked only while
//   it is idle, so that it holds nobody back. A backlog or an open transaction does, even without an owner.
// - A link is marked with the lowest progress of the tasks that write it. A task's progress is that of its
//   slowest input, or its oldest pending result if that is older.
import { type TopicPartition, topicPartitionKey } from "../../client/core.ts";
import type { Plan, PlannedSubTopology } from "../plan/plan.ts";
import { epochName, holdName, lagName, nextName, timelessName, versionName } from "../task/holds.ts";
import { highestMark, taskTime } from "../task/stream-time.ts";
import { allUpstream, type Flow, sourcesOf } from "../topology/flow.ts";
import type { Operator, SourceSpec } from "../topology/operator.ts";
import { type CommittedTimes, decodeTimes, mergeTimes } from "./commit/commit-metadata.ts";

export interface PartitionEnd extends TopicPartition {
  readonly offset: number;
}

/** The group's committed offsets at one moment. */
export class Positions {
  readonly #offsets: ReadonlyMap<string, PartitionEnd & { readonly metadata: string }>;
  readonly #times = new Map<string, CommittedTimes>();
  readonly #merged = new Map<string, ReadonlyMap<string, number>>();

  constructor(offsets: readonly (PartitionEnd & { readonly metadata: string })[]) {
    this.#offsets = new Map(offsets.map((offset) => [topicPartitionKey(offset), offset]));
  }

  offsetOf(partition: TopicPartition): number {
    return this.#offsets.get(topicPartitionKey(partition))?.offset ?? 0;
  }

  timesOf(partition: TopicPartition): CommittedTimes {
    const key = topicPartitionKey(partition);
    if (!this.#times.has(key)) this.#times.set(key, decodeTimes(this.#offsets.get(key)?.metadata ?? ""));
    return this.#times.get(key)!;
  }

  #ofTask({ topics }: PlannedSubTopology, partition: number): CommittedTimes[] {
    return [...topics.keys()].map((topic) => this.timesOf({ topic, partition }));
  }

  /** The highest value that the task has committed for a checkpoint; -1 if there is none. */
  checkpointOf(subTopology: PlannedSubTopology, partition: number, name: string): number {
    const task = `${subTopology.number}_${partition}`;
    if (!this.#merged.has(task)) this.#merged.set(task, mergeTimes(this.#ofTask(subTopology, partition)));
    return this.#merged.get(task)!.get(highestMark + name) ?? -1;
  }

  /** What `Holds.publish` has added to the task's latest commit. */
  publishedBy(subTopology: PlannedSubTopology, partition: number): ReadonlyMap<string, number> {
    const versionOf = (times: ReadonlyMap<string, number>): number => times.get(versionName) ?? 0;
    return this.#ofTask(subTopology, partition)
      .map(({ operators }) => operators)
      .reduce((latest, each) => (versionOf(each) > versionOf(latest) ? each : latest));
  }

  /** The offset after the partition's last record with a usable time, as far as commits show. */
  timedEndOf(subTopology: PlannedSubTopology, end: PartitionEnd): number {
    return this.publishedBy(subTopology, end.partition).get(timelessName(end.topic)) ?? end.offset;
  }

  /** The highest timestamp that waits for a watermark in any task of the sub-topology; -1 if none does. */
  waitingIn(subTopology: PlannedSubTopology): number {
    let waiting = -1;
    for (let partition = 0; partition < subTopology.partitions; partition++) {
      const times = mergeTimes(this.#ofTask(subTopology, partition));
      const highest = times.get(highestMark + taskTime) ?? -1;
      if (highest > (times.get(taskTime) ?? -1)) waiting = Math.max(waiting, highest);
    }
    return waiting;
  }
}

interface Writer {
  readonly sink: Operator;
  readonly subTopology: PlannedSubTopology;
  /** Its topics that lead to the sink. */
  readonly inputs: readonly string[];
  /** True if a processor may give records other timestamps on the way. */
  readonly isRetimed: boolean;
}

/** Stream time also waits for the results that operators still hold back, and a lookup does not. */
type Purpose = "stream time" | "lookup";

interface Mark {
  readonly offset: number;
  readonly time: number;
}

/** While a task is stalled, marks beyond this number replace the latest one. */
const marksMax = 1_000;

function topicsOf(sources: readonly SourceSpec[], { topics }: PlannedSubTopology): string[] {
  return [...topics].flatMap(([name, { source }]) => (sources.includes(source) ? [name] : []));
}

export class Watermarks {
  /** The topics whose ends `advance` needs, upstream first. */
  readonly topics: string[] = [];
  /** By link. */
  readonly #writers = new Map<string, readonly Writer[]>();
  readonly #purpose: Purpose;
  /** By partition: the marks that its task has not reached, and the time of the last one that it has. */
  readonly #marks = new Map<string, Mark[]>();
  readonly #reached = new Map<string, number>();
  /** Those of the tasks that write links, when the marks were left. */
  #epochs = "";
  #ends: readonly PartitionEnd[] = [];
  #positions = new Positions([]);
  #trustedMs = Number.POSITIVE_INFINITY;

  /** Follows the progress of `sources`. */
  constructor({ subTopologies }: Plan, flow: Flow, sources: readonly SourceSpec[], purpose: Purpose) {
    this.#purpose = purpose;
    const followed = flow.before(sources);
    const upstreamFirst = subTopologies
      .flatMap(({ topics }) => [...topics])
      .filter(([, { source }]) => followed.has(source))
      .map(([topic, { source }]) => ({ topic, source, depth: flow.before([source]).size }))
      .sort((one, other) => one.depth - other.depth);
    for (const { topic, source } of upstreamFirst) {
      this.topics.push(topic);
      const writers = flow.sinksOf(source).map((sink): Writer => {
        const subTopology = subTopologies.find(({ operators }) => operators.includes(sink))!;
        const isRetimed = [...allUpstream([sink])].some(({ kind }) => kind === "process");
        return { sink, subTopology, inputs: topicsOf(sourcesOf([sink]), subTopology), isRetimed };
      });
      if (writers.length > 0) this.#writers.set(topic, writers);
    }
  }

  /**
   * Takes the committed offsets, and the ends of the topics as read after them. `idleTimeOf` returns how far
   * a source partition counts as having got once it is read to that end, or -1 unless it is idle. Without a
   * mark, its timestamps take it no further than `trustedMs`.
   */
  advance(
    positions: Positions,
    ends: readonly PartitionEnd[],
    idleTimeOf: (end: PartitionEnd) => number,
    trustedMs = Number.POSITIVE_INFINITY,
  ): void {
    this.#trustedMs = trustedMs;
    this.#positions = positions;
    if (this.#purpose === "lookup") this.#checkEpochs();
    for (const end of this.#ends) this.#reach(end);
    const byTopic = Map.groupBy(ends, ({ topic }) => topic);
    this.#ends = this.topics.flatMap((topic) => byTopic.get(topic) ?? []);
    for (const topic of this.topics) {
      const progress = this.#ofWriters(topic, (writer, partition) => this.#progressOf(writer, partition));
      const time = this.#writers.has(topic) ? Math.min(...progress) : null;
      for (const end of byTopic.get(topic) ?? []) this.#mark(end, time ?? idleTimeOf(end));
    }
  }

  #ofWriters(topic: string, read: (writer: Writer, partition: number) => number): number[] {
    return (this.#writers.get(topic) ?? []).flatMap((writer) =>
      Array.from({ length: writer.subTopology.partitions }, (_, partition) => read(writer, partition)),
    );
  }

  /**
   * A foreign-key join that has lost its superseded values delivers their updates only with newer ones, which
   * can be behind the marks.
   */
  #checkEpochs(): void {
    const epochOf = ({ subTopology }: Writer, partition: number): number =>
      this.#positions.checkpointOf(subTopology, partition, epochName);
    const epochs = this.topics.map((topic) => this.#ofWriters(topic, epochOf)).join();
    if (epochs === this.#epochs) return;
    this.#epochs = epochs;
    this.#marks.clear();
    this.#reached.clear();
  }

  #mark(end: PartitionEnd, time: number): void {
    const key = topicPartitionKey(end);
    const marks = this.#marks.get(key) ?? [];
    this.#marks.set(key, marks);
    if (time <= (marks.at(-1)?.time ?? this.#reached.get(key) ?? -1)) return;
    if (marks.length >= marksMax || marks.at(-1)?.offset === end.offset) marks.pop();
    marks.push({ offset: end.offset, time });
    this.#reach(end);
  }

  #reach(partition: TopicPartition): void {
    const key = topicPartitionKey(partition);
    const marks = this.#marks.get(key) ?? [];
    const committed = this.#positions.offsetOf(partition);
    while (marks.length > 0 && marks[0]!.offset <= committed) this.#reached.set(key, marks.shift()!.time);
  }

  #progressOf({ sink, subTopology, inputs, isRetimed }: Writer, partition: number): number {
    const published = this.#positions.publishedBy(subTopology, partition);
    const lagMs = isRetimed ? (published.get(lagName) ?? 0) : 0;
    const isLookup = this.#purpose === "lookup";
    let progress = (isLookup ? null : published.get(holdName(sink))) ?? Number.POSITIVE_INFINITY;
    for (const topic of inputs) {
      if (partition >= subTopology.topics.get(topic)!.partitions) continue;
      const nextMs = isLookup ? this.#positions.checkpointOf(subTopology, partition, nextName(topic)) : -1;
      progress = Math.min(progress, Math.max(this.of({ topic, partition }, lagMs), nextMs - lagMs));
    }
    return progress;
  }

  /** The partition's watermark: no record that its task has yet to commit is older. */
  of(partition: TopicPartition, lagMs = 0): number {
    const reached = this.#reached.get(topicPartitionKey(partition)) ?? -1;
    if (this.#writers.has(partition.topic)) return reached;
    return Math.max(reached, Math.min(this.#trustedMs, this.#positions.timesOf(partition).time - lagMs));
  }

  /** The link's watermark at an offset: no record from there on is older. */
  at(link: TopicPartition, offset: number): number {
    const marks = this.#marks.get(topicPartitionKey(link));
    return marks?.findLast((mark) => mark.offset <= offset)?.time ?? this.of(link);
  }

  /** A source partition that has not got as far as `time`. */
  sourceBefore(time: number): PartitionEnd | undefined {
    return this.#ends.find((end) => !this.#writers.has(end.topic) && this.of(end) < time);
  }

  /** The partitions that have not got as far as `time`, and have uncommitted records. */
  backlogsBefore(time: number): PartitionEnd[] {
    return this.#ends
      .filter((end) => this.of(end) < time && this.#positions.offsetOf(end) < end.offset)
      .map((end) => ({ ...end, offset: this.#positions.offsetOf(end) }));
  }
}
