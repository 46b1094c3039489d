// shell: the admin calls that look up the offsets of topics by position or time.
import { listOffsetsAt, type OffsetQuery, type OffsetResult } from "../cluster/list-offsets.ts";
import { ClientError } from "../errors.ts";
import { quote } from "../options/read-options.ts";
import type { TopicPartition } from "../topic-partition.ts";
import type { AdminCalls } from "./admin-calls.ts";

/**
 * Which offset to look up: the start or end of the log, the first record at or after a timestamp (a Date or
 * Unix ms), or the record with the largest timestamp.
 */
export type OffsetPlace = "earliest" | "latest" | "maxTimestamp" | { readonly timestamp: number | Date };

/** One partition's result from `listOffsets`. */
export interface OffsetListing {
  readonly topic: string;
  readonly partition: number;
  /** -1 if there is no record at or after the timestamp. */
  readonly offset: number;
  /** The record's timestamp; -1 for "earliest" and "latest". */
  readonly timestamp: number;
  /** Leader epoch of the record; -1 if unknown. */
  readonly leaderEpoch: number;
}

export interface LogOffsetQuery {
  readonly topic: string;
  /** @default all partitions */
  readonly partition?: number;
  readonly at: OffsetPlace;
  /**
   * With `"readCommitted"`, `"latest"` is the first offset of an open transaction, if there is one.
   * @default "readUncommitted"
   */
  readonly isolation?: "readUncommitted" | "readCommitted";
}

export async function listLogOffsets(calls: AdminCalls, query: LogOffsetQuery): Promise<OffsetListing[]> {
  const { topic, partition } = query;
  const timestamp = timestampOf(query.at);
  const { cluster, settings } = calls;
  const info = await cluster.topic(topic, { timeoutMs: settings.apiTimeoutMs, unknownTopicMs: 0 });
  const partitions = info.partitions.map((each) => each.partition);
  if (partition !== undefined && !partitions.includes(partition)) {
    const text = `list offsets: ${topic} has the partitions 0 to ${partitions.length - 1}`;
    throw new ClientError("INVALID_OPTION", `${text}, not ${partition}`);
  }
  const wanted = partition === undefined ? partitions : [partition];
  const queries = wanted.map((each) => ({ topic, partition: each, timestamp }));
  const results = await calls.listOffsets(queries, query.isolation === "readCommitted");
  return results.map((result) => ({
    topic,
    partition: result.partition,
    offset: result.offset,
    timestamp: result.foundTimestamp,
    leaderEpoch: result.leaderEpoch,
  }));
}

/** The high watermarks of all partitions of the topics, with one request to each leader. */
export async function listLogEnds(calls: AdminCalls, topics: readonly string[]): Promise<OffsetResult[]> {
  return await calls.listOffsets(await endQueries(calls, topics));
}

export interface LogBounds extends TopicPartition {
  /** Undefined if the leader has not answered in time. */
  readonly start: number | undefined;
  readonly end: number | undefined;
}

/** The first and end offsets of all partitions of the topics. The leaders have `waitMs` to answer. */
export async function listLogBounds(
  calls: AdminCalls,
  topics: readonly string[],
  waitMs: number,
): Promise<LogBounds[]> {
  const ends = await endQueries(calls, topics);
  const starts = ends.map((query) => ({ ...query, timestamp: listOffsetsAt.earliest }));
  const found = await calls.listOffsetsWithin([...starts, ...ends], waitMs);
  return ends.map((query, at) => ({
    topic: query.topic,
    partition: query.partition,
    start: found.get(starts[at]!)?.offset,
    end: found.get(query)?.offset,
  }));
}

async function endQueries(calls: AdminCalls, topics: readonly string[]): Promise<OffsetQuery[]> {
  const options = { timeoutMs: calls.settings.apiTimeoutMs, unknownTopicMs: 0 };
  const queries = topics.map(async (topic) => {
    const { partitions } = await calls.cluster.topic(topic, options);
    return partitions.map(({ partition }) => ({ topic, partition, timestamp: listOffsetsAt.latest }));
  });
  return (await Promise.all(queries)).flat();
}

function timestampOf(at: OffsetPlace): number {
  if (typeof at === "string" && Object.hasOwn(listOffsetsAt, at)) return listOffsetsAt[at];
  if (typeof at === "object" && at !== null) {
    const timestamp = typeof at.timestamp === "number" ? at.timestamp : at.timestamp.getTime();
    if (Number.isSafeInteger(timestamp) && timestamp >= 0) return timestamp;
  }
  const expected = '"earliest", "latest", "maxTimestamp" or { timestamp }';
  throw new ClientError("INVALID_OPTION", `list offsets: at is ${quote(at)}; it should be ${expected}`);
}
