// shell: reads ranges of many partitions, with markers and aborted records. A broker fills a response in the
// order of the request, so the partitions come a few at a time and in large pieces, however many there are.
import { forEachAtOnce } from "../../../base/for-each-at-once.ts";
import type { ClientEnv } from "../../../base/ports/env.ts";
import { zeroUuid } from "../../../base/uuid.ts";
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { areDifferentTopics } from "../../../client/cluster/metadata-cache.ts";
import { topicIdsFrom } from "../../../client/consumer/fetch-session-handler.ts";
import { asError, brokerError, ClientError, isRetriable } from "../../../client/errors.ts";
import { type TopicPartition, topicPartitionKey } from "../../../client/topic-partition.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import { apis, type ResponseOf } from "../../../proto/kafka/apis.ts";
import { offsetsOf } from "../mirror/ends.ts";
import { wholeBatches } from "../mirror/partition-copy.ts";

export interface LogRead extends TopicPartition {
  readonly topicId: string;
  readonly fetchOffset: number;
  readonly isDone: boolean;
  /** Takes one or more whole batches, of which the first has or follows `fetchOffset`. */
  take(batches: Uint8Array): void;
  /** The records before `start` have been deleted. */
  skipTo(start: number): void;
  /** A request has failed, so the next batches may come from another leader. */
  interrupt?(): void;
}

export interface ReadOptions {
  readonly fetchBytes: number;
  /** How long a partition may fail, once no other is being read, before it is given up. */
  readonly patienceMs: number;
  /**
   * Called after each response with the size of its records. Reading waits for it, and ends if it rejects.
   */
  afterFetch?(bytes: number): Promise<void>;
}

type Row = ResponseOf<"Fetch">["responses"][number]["partitions"][number];

const brokersAtOnce = 4;
const partitionsPerRequest = 200;
const retryMs = 500;

/** Returns the errors of the reads that were given up. The client must know the partitions' leaders. */
export async function readLogs<Read extends LogRead>(
  { clock }: ClientEnv,
  calls: AdminCalls,
  reads: readonly Read[],
  options: ReadOptions,
): Promise<Map<Read, Error>> {
  const { cluster } = calls;
  const errors = new Map<Read, Error>();
  /** Since when. */
  const failing = new Map<Read, number>();
  for (let left = reads.filter(({ isDone }) => !isDone); left.length > 0; ) {
    const failed = new Map<Read, Error>();
    const offsets = left.map(({ fetchOffset }) => fetchOffset);
    const byLeader = Map.groupBy(
      left,
      (one) => cluster.cache.partition(one.topic, one.partition)?.leader ?? -1,
    );
    await forEachAtOnce([...byLeader], brokersAtOnce, ([leader, led]) =>
      readFrom(calls, leader, led, failed, options),
    );
    const nowMs = clock.monotonicMs();
    // This may move a position back, to a batch that is read again, so it comes before the comparison.
    for (const read of failed.keys()) read.interrupt?.();
    // Reading the others can take hours, in which a partition gets only one attempt.
    if (left.some(({ fetchOffset }, at) => fetchOffset > offsets[at]!)) failing.clear();
    for (const [read, error] of failed) {
      if (!failing.has(read)) failing.set(read, nowMs);
      const isDeleted =
        cluster.cache.errorOf(read.topic) === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION ||
        areDifferentTopics(cluster.cache.topic(read.topic)?.topicId, read.topicId);
      const isLate = nowMs - failing.get(read)! >= options.patienceMs;
      if (isDeleted || isLate || !isRetriable(error)) errors.set(read, error);
    }
    left = [...failed.keys()].filter((one) => !errors.has(one));
    if (left.length === 0) break;
    await cluster.sleeper.sleep(retryMs);
    await cluster.refreshedAtOnce();
  }
  return errors;
}

/** Continues until each read is done or has failed once. */
async function readFrom<Read extends LogRead>(
  calls: AdminCalls,
  leader: number,
  reads: readonly Read[],
  failed: Map<Read, Error>,
  options: ReadOptions,
): Promise<void> {
  for (let left = reads; left.length > 0; left = left.filter((one) => !one.isDone && !failed.has(one))) {
    const some = left.slice(0, partitionsPerRequest);
    const rows = await fetchRows(calls, leader, some, options.fetchBytes).catch(asError);
    if (rows instanceof Error) {
      for (const read of left) failed.set(read, rows);
      return;
    }
    let bytes = 0;
    for (const read of some) {
      const row = rows.get(topicPartitionKey(read));
      try {
        if (row?.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) await skipDeleted(calls, read);
        else if (row?.errorCode) throw brokerError("fetch", row.errorCode);
        const batches = wholeBatches(row?.records ?? new Uint8Array(0));
        bytes += batches.length;
        if (batches.length > 0) read.take(batches);
      } catch (error) {
        failed.set(read, asError(error));
      }
    }
    // A response is sure to have one batch, however large. With tiered storage, it may be any partition's.
    const first = some[0]!;
    if (bytes === 0 && !rows.get(topicPartitionKey(first))?.errorCode && !failed.has(first))
      failed.set(first, notAvailable(first));
    await options.afterFetch?.(bytes);
  }
}

function notAvailable({ fetchOffset }: LogRead): Error {
  return brokerError(`fetch at offset ${fetchOffset}`, ErrorCode.OFFSET_NOT_AVAILABLE);
}

async function skipDeleted(calls: AdminCalls, read: LogRead): Promise<void> {
  const [start] = await offsetsOf(calls, [read], "start");
  if (start! <= read.fetchOffset) throw notAvailable(read);
  read.skipTo(start!);
}

async function fetchRows(
  { cluster }: AdminCalls,
  leader: number,
  reads: readonly LogRead[],
  maxBytes: number,
): Promise<Map<string, Row>> {
  if (leader < 0) throw new ClientError("NO_LEADER", "it has no leader");
  const topics = [...Map.groupBy(reads, ({ topic }) => topic)].map(([topic, ofTopic]) => ({
    topic,
    topicId: ofTopic[0]!.topicId,
    partitions: ofTopic.map(({ partition, fetchOffset }) => ({
      partition,
      currentLeaderEpoch: cluster.cache.partition(topic, partition)?.leaderEpoch ?? -1,
      fetchOffset,
      partitionMaxBytes: maxBytes,
    })),
  }));
  const versions = topics.some(({ topicId }) => topicId === zeroUuid) ? { max: topicIdsFrom - 1 } : {};
  const body = { maxWaitMs: 0, minBytes: 0, maxBytes, topics };
  const response = await cluster.toBroker(leader, "fetch", apis.Fetch, body, { versions });
  if (response.errorCode !== ErrorCode.NONE) throw brokerError("fetch", response.errorCode);
  const names = new Map(topics.map(({ topic, topicId }) => [topicId, topic]));
  return new Map(
    response.responses.flatMap(({ topic, topicId, partitions }) =>
      partitions.map((row) => {
        const at = { topic: topic || names.get(topicId)!, partition: row.partitionIndex };
        return [topicPartitionKey(at), row] as const;
      }),
    ),
  );
}
