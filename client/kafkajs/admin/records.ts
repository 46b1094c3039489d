// Admin calls about the records of a topic: looking up their offsets, and deleting them.
import type { Admin, SeekEntry } from "kafkajs";
import { ErrorCode } from "../../../proto/errors.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { listOffsets, listOffsetsAt } from "../../cluster/list-offsets.ts";
import { ClientError } from "../../errors.ts";
import { protocolError } from "../error-translation.ts";
import { KafkaJSBrokerNotFound, KafkaJSDeleteTopicRecordsError } from "../errors.ts";
import { type AdminCall, hasFailed, type StartCall, throwFirstError } from "./admin-call.ts";
import { checkTopicName, refuse, toInt64, toTimeoutMs } from "./arguments.ts";

/** The topic may be new, or a leader may be changing. */
const leaderCodes = [
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.LEADER_NOT_AVAILABLE,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.UNKNOWN_LEADER_EPOCH,
  ErrorCode.OFFSET_NOT_AVAILABLE,
];

export function recordCalls(
  start: StartCall,
): Pick<Admin, "fetchTopicOffsets" | "fetchTopicOffsetsByTimestamp" | "deleteTopicRecords"> {
  return {
    async fetchTopicOffsets(topic) {
      checkTopicName(topic);
      return await fetchWatermarks(await start(), topic);
    },

    async fetchTopicOffsetsByTimestamp(topic, timestamp) {
      checkTopicName(topic);
      const at = toInt64(timestamp ?? listOffsetsAt.latest);
      // The end comes first: a record that arrives between the two lookups is then not skipped.
      const rows = await lookUpOffsets(await start(), topic, listOffsetsAt.latest, at);
      return rows.map(({ partition, first, second }) => ({
        partition,
        offset: String(second < 0 ? first : second),
      }));
    },

    async deleteTopicRecords({ topic, partitions }) {
      if (!topic || typeof topic !== "string") refuse(`Invalid topic "${topic}"`);
      if (!partitions || partitions.length === 0) refuse("Invalid partitions");
      const call = await start();
      checkDeletions(call, topic, partitions, await fetchWatermarks(call, topic));
      const pending = new Set(partitions);
      await call.retrying({ codes: "all" }, () => deleteRecords(call, topic, pending));
    },
  };
}

export async function fetchWatermarks(
  call: AdminCall,
  topic: string,
): ReturnType<Admin["fetchTopicOffsets"]> {
  const rows = await lookUpOffsets(call, topic, listOffsetsAt.latest, listOffsetsAt.earliest);
  return rows.map(({ partition, first, second }) => ({
    partition,
    offset: String(first),
    high: String(first),
    low: String(second),
  }));
}

/** Two lookups in each partition, one after the other. The rows are in the order of their leaders. */
function lookUpOffsets(
  call: AdminCall,
  topic: string,
  firstAt: number,
  secondAt: number,
): Promise<{ partition: number; first: number; second: number }[]> {
  const oneAttempt = { isCommittedOnly: true, timeoutMs: 0, retryBackoffMs: 1, retryBackoffMaxMs: 1 };
  return call.retrying({ codes: leaderCodes }, async () => {
    const partitions = (await call.partitionsOf(topic)).toSorted(
      (one, other) => one.leaderId - other.leaderId,
    );
    throwFirstError(partitions);
    const lookUp = (timestamp: number) => {
      const queries = partitions.map(({ partitionIndex: partition }) => ({ topic, partition, timestamp }));
      return listOffsets(call.env, call.cluster, queries, oneAttempt).catch((error) => {
        throw error instanceof ClientError && error.code === "TIMED_OUT" ? error.cause : error;
      });
    };
    const firsts = await lookUp(firstAt);
    const seconds = await lookUp(secondAt);
    return firsts.map(({ partition, offset }, index) => ({
      partition,
      first: offset,
      second: seconds[index]!.offset,
    }));
  });
}

function checkDeletions(
  call: AdminCall,
  topic: string,
  deletions: readonly SeekEntry[],
  watermarks: readonly { readonly partition: number; readonly low: string }[],
): void {
  const lows = new Map(watermarks.map(({ partition, low }) => [partition, Number(low)]));
  for (const { partition, offset } of deletions) {
    if (Number(offset) === -1 || !(Number(offset) < (lows.get(partition) ?? Number.NaN))) continue;
    call.logger?.warn(
      "The requested offset is before the earliest offset maintained on the partition - no records will be " +
        "deleted from this partition",
      { topic, partition, offset },
    );
  }
  const partitions = deletions
    .filter(({ partition }) => !lows.has(partition))
    .map(({ partition, offset }) => {
      const error = new KafkaJSBrokerNotFound("Could not find the leader for the partition", {
        retriable: false,
      });
      return { partition, offset, error };
    });
  if (partitions.length > 0) throw new KafkaJSDeleteTopicRecordsError({ partitions });
}

/** One attempt. Removes what is done from `pending`, since repeating -1 would delete newer records too. */
async function deleteRecords(call: AdminCall, topic: string, pending: Set<SeekEntry>): Promise<void> {
  const leaders = new Map((await call.partitionsOf(topic)).map((row) => [row.partitionIndex, row.leaderId]));
  const byLeader = Map.groupBy(pending, ({ partition }) => leaders.get(partition) ?? -1);
  const send = async (leader: number, entries: readonly SeekEntry[]) => {
    const partitions = entries.map(({ partition, offset }) => ({
      partitionIndex: partition,
      offset: toInt64(offset),
    }));
    if (leader < 0) return partitions.map((row) => ({ ...row, errorCode: ErrorCode.LEADER_NOT_AVAILABLE }));
    const body = { topics: [{ name: topic, partitions }], timeoutMs: toTimeoutMs() };
    const { topics } = await call.cluster.toBroker(leader, "control", apis.DeleteRecords, body);
    return topics.flatMap((row) => row.partitions);
  };
  const outcomes = await Promise.allSettled(
    [...byLeader].map(async ([leader, entries]) => {
      const failed = (await send(leader, entries)).filter(hasFailed);
      return entries.flatMap((entry) => {
        const row = failed.find(({ partitionIndex }) => partitionIndex === entry.partition);
        if (row)
          return [{ partition: entry.partition, offset: entry.offset, error: protocolError(row.errorCode) }];
        pending.delete(entry);
        return [];
      });
    }),
  );
  const partitions = outcomes.flatMap((outcome) => {
    if (outcome.status === "rejected") throw outcome.reason;
    return outcome.value;
  });
  if (partitions.length > 0) throw new KafkaJSDeleteTopicRecordsError({ partitions });
}
