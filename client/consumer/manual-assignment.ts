// shell: manual assignment: resolves each partition's start and end offsets, and picks up new partitions of
// topics that were assigned as a whole.
import type { ClientEnv } from "../../base/ports/env.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { listOffsetsAt, type OffsetQuery, type OffsetResult } from "../cluster/list-offsets.ts";
import { asError, ClientError } from "../errors.ts";
import { closedError } from "../timers.ts";
import type { AnyTopic } from "../topics/topic.ts";
import type { AssignedPartition, AssignedPartitions } from "./assigned-partitions.ts";
import {
  type Assignment,
  type ConsumerSettings,
  endTargetOf,
  type From,
  startTargetOf,
  type To,
} from "./consumer-options.ts";
import type { TopicTable } from "./consumer-record.ts";
import { PartitionReader } from "./partition-reader.ts";
import type { PositionCheck } from "./position-check.ts";

/** Topics that are assigned as a whole are checked for new partitions at least this often. */
const topicCheckMs = 5_000;

interface ManualAssignmentDeps<T extends AnyTopic> {
  readonly env: ClientEnv;
  readonly cluster: Cluster;
  readonly settings: ConsumerSettings;
  readonly topics: TopicTable<T>;
  readonly check: PositionCheck;
  readonly assigned: AssignedPartitions;
  /** True as soon as the consumer is being closed; its connections may still be open then. */
  readonly isClosed: () => boolean;
}

interface PartitionRange {
  readonly topic: AnyTopic;
  readonly partition: number;
  readonly from: From;
  readonly to: To | undefined;
}

/** A topic whose partitions are all read, with no end offset. */
interface WholeTopic {
  readonly topic: AnyTopic;
  partitions: number;
}

export class ManualAssignment<T extends AnyTopic> {
  readonly #deps: ManualAssignmentDeps<T>;
  #assignmentIds = 0;
  #wholeTopics: readonly WholeTopic[] = [];
  #isWatching = false;

  constructor(deps: ManualAssignmentDeps<T>) {
    this.#deps = deps;
  }

  /** If it rejects, the previous assignment remains in effect. */
  async assign(assignments: readonly Assignment<T>[]): Promise<void> {
    const { cluster, assigned, topics, isClosed } = this.#deps;
    const ranges = (await Promise.all(assignments.map((item) => this.#expand(item)))).flat();
    const located = await this.#locate(ranges);
    if (isClosed()) throw closedError();
    const kept = new Set(ranges.map(({ topic }) => topic.name));
    for (const { reader } of assigned.all) if (!kept.has(reader.topic)) cluster.untrack(reader.topic);
    assigned.set(located);
    this.#wholeTopics = assignments
      .filter(({ partition, to }) => partition === undefined && to === undefined)
      .map((item) => topics.find(item.topic, "assign"))
      .map((topic) => ({ topic, partitions: this.#partitionsOf(topic) }));
    if (this.#wholeTopics.length === 0 || this.#isWatching) return;
    this.#isWatching = true;
    // It rejects only when the client is closed.
    this.#watch().catch(() => {});
  }

  /** Learns of added partitions and recreated topics now, for a read to the end. Rejects like `assign`. */
  async catchUp(isStopped: () => boolean): Promise<void> {
    const { cluster, assigned } = this.#deps;
    if (assigned.isOfGroup) return;
    // If the login is refused, the offset lookup that follows reports it.
    await cluster.refreshedAtOnce().catch(() => {});
    if (isStopped()) return;
    for (const topic of this.#wholeTopics) {
      this.#dropPartitions(topic);
      await this.#addPartitions(topic);
    }
  }

  #partitionsOf({ name }: AnyTopic): number {
    return this.#deps.cluster.cache.topic(name)?.partitions.length ?? 0;
  }

  async #expand({
    topic: given,
    partition,
    from = "earliest",
    to,
  }: Assignment<T>): Promise<PartitionRange[]> {
    const { topics, settings, cluster } = this.#deps;
    const topic = topics.find(given, "assign");
    const { apiTimeoutMs: timeoutMs, unknownTopicMs } = settings;
    const info = await cluster.topic(topic.name, { timeoutMs, unknownTopicMs });
    const count = info.partitions.length;
    if (partition === undefined) {
      return info.partitions.map((each) => ({ topic, partition: each.partition, from, to }));
    }
    if (!Number.isInteger(partition) || partition < 0 || partition >= count) {
      const text = `assign: ${topic.name} has the partitions 0 to ${count - 1}, not ${partition}`;
      throw new ClientError("INVALID_OPTION", text);
    }
    return [{ topic, partition, from, to }];
  }

  /** Resolves times and ends of logs to offsets. */
  async #locate(ranges: readonly PartitionRange[]): Promise<AssignedPartition[]> {
    const { check, env, settings, cluster } = this.#deps;
    const starts: OffsetQuery[] = [];
    const ends: OffsetQuery[] = [];
    const addQuery = (queries: OffsetQuery[], { topic, partition }: PartitionRange, timestamp: number) => {
      const query = { topic: topic.name, partition, timestamp };
      queries.push(query);
      return query;
    };
    const lookups = ranges.map((range) => {
      const from = startTargetOf(range.from);
      const to = endTargetOf(range.to);
      return {
        range,
        from: "offset" in from ? from : addQuery(starts, range, from.timestamp),
        to: to === null || "offset" in to ? to : addQuery(ends, range, to.timestamp),
        // A time after the last record means the log end.
        latest: to !== null && "timestamp" in to ? addQuery(ends, range, listOffsetsAt.latest) : null,
      };
    });
    const bounds = lookups.flatMap(({ to }) =>
      to === null || "offset" in to ? [] : [{ topic: to.topic, partition: to.partition, to }],
    );
    await check.waitForCommitted(bounds, this.#deps.isClosed);
    const queries = [...starts, ...ends];
    const found = (await Promise.all([check.lookUpStarts(starts), check.lookUp(ends)])).flat();
    const results = new Map(found.map((result, index) => [queries[index]!, result]));
    return lookups.map(({ range: { topic, partition }, from, to, latest }) => {
      const logEnd = latest === null ? null : results.get(latest)!;
      const orLogEnd = (result: OffsetResult): OffsetResult => (result.offset < 0 ? logEnd! : result);
      const start = "offset" in from ? { offset: from.offset, leaderEpoch: -1 } : results.get(from)!;
      const end = to === null || "offset" in to ? to : orLogEnd(results.get(to)!);
      const reader = new PartitionReader(
        {
          topic: topic.name,
          partition,
          offset: start.offset,
          leaderEpoch: start.leaderEpoch,
          end: end?.offset ?? null,
          assignmentId: ++this.#assignmentIds,
          topicId: cluster.cache.topic(topic.name)?.topicId,
        },
        env.codecs,
        settings,
      );
      return { reader, topic };
    });
  }

  async #watch(): Promise<void> {
    const { cluster, settings, env } = this.#deps;
    for (;;) {
      await cluster.sleeper.sleep(Math.min(topicCheckMs, settings.metadataMaxAgeMs));
      if (this.#wholeTopics.length === 0) continue;
      // The fetcher reports a refused login.
      await cluster.refreshed().catch(() => {});
      for (const topic of this.#wholeTopics) {
        try {
          this.#dropPartitions(topic);
          await this.#addPartitions(topic);
        } catch (error) {
          if (cluster.isClosed) return;
          env.log.warn({ reason: asError(error).message }, "cannot read the new partitions yet; retrying");
        }
      }
    }
  }

  /** Gives up the partitions that a recreated topic no longer has, once their records have been processed. */
  #dropPartitions(whole: WholeTopic): void {
    const { assigned, cluster } = this.#deps;
    const count = this.#partitionsOf(whole.topic);
    const surplus = assigned.all.filter(({ reader }) => {
      return reader.topic === whole.topic.name && reader.partition >= count;
    });
    const isDone = ({ reader }: AssignedPartition): boolean =>
      cluster.topicIds.isReplaced(reader.topicId ?? undefined) &&
      reader.failure === null &&
      reader.bufferedBytes === 0 &&
      reader.processedOffset === reader.position;
    if (surplus.length === 0 || !surplus.every(isDone) || !this.#wholeTopics.includes(whole)) return;
    whole.partitions = count;
    assigned.set(assigned.all.filter((item) => !surplus.includes(item)));
  }

  /** New partitions are read from the beginning. */
  async #addPartitions(whole: WholeTopic): Promise<void> {
    const { assigned, isClosed } = this.#deps;
    const { topic, partitions: before } = whole;
    const count = this.#partitionsOf(topic);
    if (count <= before) return;
    const added = Array.from({ length: count - before }, (_, n): PartitionRange => {
      return { topic, partition: before + n, from: "earliest", to: undefined };
    });
    const located = await this.#locate(added);
    // The application may have assigned something else meanwhile.
    if (!this.#wholeTopics.includes(whole) || isClosed()) return;
    if (whole.partitions !== before) return await this.#addPartitions(whole);
    whole.partitions = count;
    assigned.set([...assigned.all, ...located]);
  }
}
