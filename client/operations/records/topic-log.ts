// shell: reads one topic at offsets that the caller chooses for each fetch. Unlike a consumer it keeps no
// positions, reads nothing ahead and joins no group. So a tool can read backwards, count its work, and carry
// on while some partitions are offline.
import type { ClientEnv } from "../../../base/ports/env.ts";
import type { ReadRecord } from "../../../proto/batch/read.ts";
import { wholeBatchBytes } from "../../../proto/batch/walk.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import type { FetchResponsePartitionData } from "../../../proto/kafka/generated/messages.ts";
import { Cluster } from "../../cluster/cluster.ts";
import { listOffsets, listOffsetsAt } from "../../cluster/list-offsets.ts";
import { BatchBuffer } from "../../consumer/batch-buffer.ts";
import type { ConsumerSettings } from "../../consumer/consumer-options.ts";
import { asError, brokerError, ClientError, hasClientCode, isRetriable } from "../../errors.ts";
import { partitionOfKey } from "../../producer/accumulator.ts";

export interface LogRecord extends ReadRecord {
  /** Only for a record of a transaction that has not been committed. */
  readonly transaction?: "aborted" | "open";
}

export interface LogAsk {
  readonly partition: number;
  readonly offset: number;
  /** The first batch of a response can be larger. */
  readonly bytes: number;
}

export type LogAnswer =
  | { readonly kind: "batches"; readonly batches: Pick<BatchBuffer, "take" | "skipIf" | "bytes"> }
  /** The response had room for records and contained none. `end` is how far this reader may read. */
  | { readonly kind: "empty"; readonly end: number }
  /** Other partitions used up the response. */
  | { readonly kind: "crowded" }
  /** The offset has been deleted, and the log now begins at `start`. */
  | { readonly kind: "deleted"; readonly start: number }
  /** A later fetch may succeed. */
  | { readonly kind: "failed"; readonly error: Error };

const responseBytes = 8 * 1024 * 1024;

export class TopicLog {
  readonly name: string;
  readonly #env: ClientEnv;
  readonly #settings: ConsumerSettings;
  readonly #cluster: Cluster;
  #id = "";
  #timesMissing = 0;

  constructor(env: ClientEnv, settings: ConsumerSettings, name: string) {
    this.name = name;
    this.#env = env;
    this.#settings = settings;
    this.#cluster = new Cluster(env, settings);
  }

  get id(): string {
    return this.#id;
  }

  get partitionCount(): number {
    return this.#cluster.cache.topic(this.name)?.partitions.length ?? 0;
  }

  /** Where the default partitioner puts this key today. */
  partitionOf(key: Uint8Array): number {
    return partitionOfKey(key, this.partitionCount);
  }

  /** Rejects with UNKNOWN_TOPIC, or with TOPIC_REPLACED if the topic has another id than the given one. */
  async open(id?: string): Promise<void> {
    const { apiTimeoutMs: timeoutMs, unknownTopicMs } = this.#settings;
    const { topicId } = await this.#cluster.topic(this.name, { timeoutMs, unknownTopicMs });
    this.#id = id ?? topicId;
    this.#checkId();
  }

  /** Calls in progress fail. */
  close(): void {
    this.#cluster.close();
  }

  /**
   * The offset of each partition, or the transient error that prevents finding it. "readable" is the last
   * stable offset for a reader of committed records. A time after the last record gives -1.
   */
  async offsets(
    partitions: readonly number[],
    at: "start" | "end" | "readable" | { readonly time: number },
    timeoutMs: number,
  ): Promise<Map<number, number | Error>> {
    const { earliest, latest } = listOffsetsAt;
    const timestamp = typeof at === "object" ? at.time : at === "start" ? earliest : latest;
    const isCommittedOnly = at === "readable" && this.#settings.isolation === "readCommitted";
    const lookup = { ...this.#settings, isCommittedOnly, timeoutMs };
    const found = new Map<number, number | Error>();
    const ask = async (group: readonly number[]): Promise<void> => {
      const queries = group.map((partition) => ({ topic: this.name, partition, timestamp }));
      try {
        for (const { partition, offset } of await listOffsets(this.#env, this.#cluster, queries, lookup))
          found.set(partition, offset);
      } catch (error) {
        if (!hasClientCode(error, "TIMED_OUT")) throw error;
        for (const partition of group) found.set(partition, asError(asError(error).cause ?? error));
      }
    };
    await Promise.all([...Map.groupBy(partitions, (one) => this.#leaderOf(one)).values()].map(ask));
    this.#checkId();
    return found;
  }

  /** One request to each leader, without waiting for new records. Rejects if retrying would not help. */
  async fetch(asks: readonly LogAsk[]): Promise<Map<number, LogAnswer>> {
    const byLeader = Map.groupBy(asks, ({ partition }) => this.#leaderOf(partition));
    const answers = await Promise.all([...byLeader].map(([id, group]) => this.#fetchFrom(id, group)));
    return new Map(answers.flat());
  }

  /** Call it after failures. Rejects if the topic has been deleted or replaced. */
  async refresh(): Promise<void> {
    this.#cluster.requestRefresh();
    await this.#cluster.refreshed();
    this.#checkId();
    const isMissing = this.#cluster.cache.errorOf(this.name) === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
    this.#timesMissing = isMissing ? this.#timesMissing + 1 : 0;
    // One broker may not know a new topic yet.
    if (this.#timesMissing >= 3)
      throw new ClientError("UNKNOWN_TOPIC", `The topic ${this.name} has been deleted.`);
  }

  #checkId(): void {
    if (this.#cluster.cache.topic(this.name)?.topicId === this.#id) return;
    throw new ClientError("TOPIC_REPLACED", `The topic ${this.name} has been deleted and created again.`);
  }

  #leaderOf(partition: number): number {
    return this.#cluster.cache.partition(this.name, partition)?.leader ?? -1;
  }

  async #fetchFrom(leader: number, asks: readonly LogAsk[]): Promise<[number, LogAnswer][]> {
    const partitions = asks.map(({ partition, offset, bytes }) => ({
      partition,
      currentLeaderEpoch: this.#cluster.cache.partition(this.name, partition)?.leaderEpoch ?? -1,
      fetchOffset: offset,
      partitionMaxBytes: bytes,
    }));
    const body = {
      replicaId: -1,
      maxWaitMs: 0,
      // With 0, a broker leaves out records that it would have to load from its disk.
      minBytes: 1,
      maxBytes: responseBytes,
      isolationLevel: this.#settings.isolation === "readCommitted" ? 1 : 0,
      topics: [{ topic: this.name, topicId: this.#id, partitions }],
    };
    let rows: FetchResponsePartitionData[];
    try {
      if (leader < 0) throw new ClientError("NO_LEADER", "no leader");
      const response = await this.#cluster.toBroker(leader, "fetch", apis.Fetch, body);
      if (response.errorCode !== ErrorCode.NONE) throw brokerError(`read ${this.name}`, response.errorCode);
      rows = response.responses.flatMap((topic) => topic.partitions);
    } catch (error) {
      if (leader >= 0 && !isRetriable(error)) throw error;
      return asks.map(({ partition }) => [partition, { kind: "failed", error: asError(error) }]);
    }
    const byPartition = new Map(rows.map((row) => [row.partitionIndex, row]));
    const hasRecords = rows.some(({ records }) => records !== null && records.length > 0);
    const answers = await Promise.all(
      asks.map((ask) => this.#answerOf(ask, byPartition.get(ask.partition), hasRecords)),
    );
    if (asks.length > 1) await this.#confirmGaps(leader, asks, answers);
    return asks.map(({ partition }, at) => [partition, answers[at]!]);
  }

  /**
   * An error or a gap in one partition makes a broker respond without waiting for its disk. So a partition
   * counts as empty before its end only if it was fetched alone.
   */
  async #confirmGaps(leader: number, asks: readonly LogAsk[], answers: LogAnswer[]): Promise<void> {
    let isDone = false;
    for (const [at, ask] of asks.entries()) {
      const answer = answers[at]!;
      if (answer.kind !== "empty" || ask.offset >= answer.end) continue;
      answers[at] = isDone ? { kind: "crowded" } : (await this.#fetchFrom(leader, [ask]))[0]![1];
      isDone = answers[at].kind !== "empty";
    }
  }

  async #answerOf(
    { partition, offset }: LogAsk,
    row: FetchResponsePartitionData | undefined,
    hasRecords: boolean,
  ): Promise<LogAnswer> {
    const name = `${this.name}-${partition}`;
    if (row === undefined)
      return { kind: "failed", error: new ClientError("TIMED_OUT", "a quota is throttling the reads") };
    if (row.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) {
      const start = (await this.offsets([partition], "start", 1_000)).get(partition)!;
      if (typeof start !== "number") return { kind: "failed", error: start };
      if (start > offset) return { kind: "deleted", start };
      const error = new ClientError("LOG_TRUNCATED", `${name} now ends before offset ${offset}`);
      return { kind: "failed", error };
    }
    if (row.errorCode !== ErrorCode.NONE) {
      const error = brokerError(`read ${name}`, row.errorCode);
      const isStale =
        row.errorCode === ErrorCode.UNKNOWN_TOPIC_ID || row.errorCode === ErrorCode.FENCED_LEADER_EPOCH;
      if (!error.retriable && !isStale) throw error;
      return { kind: "failed", error };
    }
    if (row.records !== null && wholeBatchBytes(row.records, 0) > 0) {
      const batches = new BatchBuffer(name, this.#env.codecs, true);
      batches.add(row.records, row.abortedTransactions ?? []);
      return { kind: "batches", batches };
    }
    const end = this.#settings.isolation === "readCommitted" ? row.lastStableOffset : row.highWatermark;
    return hasRecords && offset < end ? { kind: "crowded" } : { kind: "empty", end };
  }
}
