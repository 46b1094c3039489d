// shell: admin calls to partition leaders about the transactions in their logs: listing open transactions,
// finding those that hang, and aborting them.
//
// A transaction hangs when its coordinator does not know that it includes the partition. No marker will ever
// end it there, so `readCommitted` consumers are blocked indefinitely.
//
// Source: KIP-664
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { isCopy, mirrorSettings } from "../../proto/mirror.ts";
import { looksCopied } from "../../proto/producer-ids.ts";
import { asError, brokerError, ClientError, isRetriable } from "../errors.ts";
import { quote } from "../options/read-options.ts";
import { groupByTopic, type TopicPartition, topicPartitionKey } from "../topic-partition.ts";
import type { AdminCalls } from "./admin-calls.ts";
import { describeConfigs } from "./config-calls.ts";
import { fetchDescriptions, listTopics, type TopicDescription } from "./topic-calls.ts";
import { describeTransactions, listTransactions } from "./transaction-calls.ts";

/** An idempotent or transactional producer that has recently written to a partition. */
export interface ProducerDescription {
  readonly producerId: number;
  readonly producerEpoch: number;
  /** Sequence number of its last record; -1 if unknown. */
  readonly lastSequence: number;
  /** Timestamp of its last record, in Unix ms; -1 if unknown. */
  readonly lastTimestamp: number;
  /** Leader epoch of the coordinator that ended its last transaction here; -1 if none has ended. */
  readonly coordinatorEpoch: number;
  /** Offset of the first record of its open transaction; -1 if none is open. */
  readonly startOffset: number;
}

export interface PartitionProducers extends TopicPartition {
  readonly producers: readonly ProducerDescription[];
}

/** An open transaction that no coordinator will end. */
export interface HangingTransaction extends TopicPartition, ProducerDescription {}

/** An open transaction in one partition, identified by its first record. */
export interface OpenTransaction extends TopicPartition {
  readonly startOffset: number;
}

export interface HangingQuery {
  /** @default all partitions */
  readonly partitions?: readonly TopicPartition[];
  /**
   * Only include transactions whose last record is older than this. It should be at least the brokers'
   * `transaction.max.timeout.ms`.
   * @default 900_000
   */
  readonly idleForMs?: number;
}

const transactionsTopic = "__transaction_state";
/** Kafka's default for `transaction.max.timeout.ms`. */
export const longestTimeoutMs: number = 900_000;
const partitionsPerRequest = 500;
const producerIdsPerRequest = 1_000;

type ProducersByPartition = Map<string, readonly ProducerDescription[]>;

interface MissingTopics {
  /** Treat a missing topic as having no producers, instead of failing. */
  readonly skipMissing?: boolean;
}

/** In the order of the partitions. */
export async function describeProducers(
  calls: AdminCalls,
  partitions: readonly TopicPartition[],
  options: MissingTopics = {},
): Promise<PartitionProducers[]> {
  const found: ProducersByPartition = new Map();
  await calls.retry("describe producers", async () => {
    const missing = partitions.filter((partition) => !found.has(topicPartitionKey(partition)));
    await requestProducers(calls, missing, found, options);
  });
  return partitions.map(({ topic, partition }) => {
    return { topic, partition, producers: found.get(topicPartitionKey({ topic, partition }))! };
  });
}

/** Adds the results from all leaders to `found`, then throws the first error. */
async function requestProducers(
  calls: AdminCalls,
  partitions: readonly TopicPartition[],
  found: ProducersByPartition,
  options: MissingTopics,
): Promise<void> {
  const names = [...new Set(partitions.map(({ topic }) => topic))];
  const topics = new Map((await fetchDescriptions(calls, names, options)).map((one) => [one.name, one]));
  const existing = partitions.filter((partition) => {
    const exists = topics.has(partition.topic);
    if (!exists) found.set(topicPartitionKey(partition), []);
    return exists;
  });
  const byLeader = Map.groupBy(existing, (one) => leaderIn(topics.get(one.topic)!, one));
  const problems = await Promise.all(
    [...byLeader].map(async ([leader, led]): Promise<Error | null> => {
      const first = led[0]!;
      if (leader < 0) return new ClientError("NO_LEADER", `${first.topic}-${first.partition} has no leader`);
      try {
        for (let index = 0; index < led.length; index += partitionsPerRequest)
          await requestProducersOf(calls, leader, led.slice(index, index + partitionsPerRequest), found);
        return null;
      } catch (error) {
        return asError(error);
      }
    }),
  );
  const failed = problems.filter((problem) => problem !== null);
  const problem = failed.find((each) => !isRetriable(each)) ?? failed[0];
  if (problem !== undefined) throw problem;
}

/** Throws ClientError INVALID_OPTION if the topic does not have the partition. */
function leaderIn({ partitions }: TopicDescription, { topic, partition }: TopicPartition): number {
  const found = partitions.find((each) => each.partition === partition);
  if (found !== undefined) return found.leader;
  const text = `describe producers: ${topic} has the partitions 0 to ${partitions.length - 1}`;
  throw new ClientError("INVALID_OPTION", `${text}, not ${quote(partition)}`);
}

async function requestProducersOf(
  calls: AdminCalls,
  leader: number,
  partitions: readonly TopicPartition[],
  found: ProducersByPartition,
): Promise<void> {
  const topics = groupByTopic(partitions).map(({ topic: name, partitions: partitionIndexes }) => ({
    name,
    partitionIndexes,
  }));
  const response = await calls.cluster.toBroker(leader, "control", apis.DescribeProducers, { topics });
  let problem: Error | null = null;
  for (const { name: topic, partitions: rows } of response.topics) {
    for (const { partitionIndex: partition, errorCode, errorMessage, activeProducers } of rows) {
      if (errorCode !== ErrorCode.NONE) {
        problem ??= brokerError(`describe the producers of ${topic}-${partition}`, errorCode, errorMessage);
        continue;
      }
      const producers = activeProducers.map(({ currentTxnStartOffset: startOffset, ...producer }) => ({
        ...producer,
        startOffset,
      }));
      found.set(topicPartitionKey({ topic, partition }), producers);
    }
  }
  if (problem !== null) throw problem;
  const leftOut = partitions.find((partition) => !found.has(topicPartitionKey(partition)));
  if (leftOut === undefined) return;
  const text = `describe producers: the response omits ${leftOut.topic}-${leftOut.partition}`;
  throw new ClientError("MALFORMED_ANSWER", text);
}

/** By topic and partition. */
export async function findHangingTransactions(
  calls: AdminCalls,
  { partitions, idleForMs = longestTimeoutMs }: HangingQuery,
): Promise<HangingTransaction[]> {
  const nowMs = calls.wallMs();
  const isIdle = ({ lastTimestamp }: HangingTransaction): boolean => nowMs - lastTimestamp > idleForMs;
  // A topic can be deleted after it was listed.
  const all =
    partitions === undefined
      ? await openIn(calls, await allPartitions(calls), { skipMissing: true })
      : await openIn(calls, partitions, {});
  const open = await withoutMirrored(calls, all.filter(isIdle));
  if (open.length === 0) return [];
  const expected = await partitionsToBeEnded(
    calls,
    open.map(({ producerId }) => producerId),
  );
  const isForgotten = (one: HangingTransaction): boolean => !expected.has(endKey(one.producerId, one));
  const suspects = open.filter(isForgotten);
  // The coordinator may have ended a transaction after the leader described it.
  const stillOpen = new Set((await openIn(calls, suspects, { skipMissing: true })).map(openKey));
  return suspects.filter((suspect) => stillOpen.has(openKey(suspect)));
}

/** A mirrored transaction has its coordinator at the source. Its copied marker or a failover ends it. */
async function withoutMirrored(
  calls: AdminCalls,
  open: readonly HangingTransaction[],
): Promise<HangingTransaction[]> {
  const copies = new Set(open.filter(({ producerId }) => looksCopied(producerId)).map(({ topic }) => topic));
  for (const name of copies) {
    // For a user who may not read the settings, the id has to decide.
    const [found] = await describeConfigs(calls, [{ type: "topic", name }], {}).catch(() => []);
    const state = found?.configs.find((one) => one.name === mirrorSettings.state)?.value ?? "";
    if (found !== undefined && !isCopy({ state })) copies.delete(name);
  }
  return open.filter(({ topic, producerId }) => !copies.has(topic) || !looksCopied(producerId));
}

async function allPartitions(calls: AdminCalls): Promise<TopicPartition[]> {
  const topics = await listTopics(calls, { internal: true });
  return topics.flatMap(({ name: topic, partitions }) =>
    Array.from({ length: partitions }, (_, partition) => ({ topic, partition })),
  );
}

async function openIn(
  calls: AdminCalls,
  partitions: readonly TopicPartition[],
  options: MissingTopics,
): Promise<HangingTransaction[]> {
  const described = await describeProducers(calls, partitions, options);
  return described.flatMap(({ topic, partition, producers }) =>
    producers
      .filter(({ startOffset }) => startOffset >= 0)
      .map((producer) => ({ topic, partition, ...producer })),
  );
}

function openKey({ producerId, startOffset, ...partition }: HangingTransaction): string {
  return `${producerId} ${startOffset} ${topicPartitionKey(partition)}`;
}

function endKey(producerId: number, partition: TopicPartition): string {
  return `${producerId} ${topicPartitionKey(partition)}`;
}

/** The partitions in which coordinators will end the open transactions of these producers, by `endKey`. */
async function partitionsToBeEnded(
  calls: AdminCalls,
  producerIds: readonly number[],
): Promise<ReadonlySet<string>> {
  await requireCoordinators(calls);
  const wanted = [...new Set(producerIds)];
  const ids: string[] = [];
  for (let index = 0; index < wanted.length; index += producerIdsPerRequest) {
    const some = wanted.slice(index, index + producerIdsPerRequest);
    const listed = await listTransactions(calls, { producerIds: some });
    ids.push(...listed.map(({ transactionalId }) => transactionalId));
  }
  const described = await describeTransactions(calls, ids, { skipMissing: true });
  return new Set(
    described.flatMap(({ producerId, partitions }) => partitions.map((one) => endKey(producerId, one))),
  );
}

/** If a coordinator were missing, all of its transactions would appear to hang. */
async function requireCoordinators(calls: AdminCalls): Promise<void> {
  await calls.retry("find the coordinators of all transactions", async () => {
    // If the topic does not exist, no transaction has ever run.
    const [topic] = await fetchDescriptions(calls, [transactionsTopic], { skipMissing: true });
    const leaderless = topic?.partitions.find(({ leader }) => leader < 0);
    if (leaderless === undefined) return;
    throw new ClientError("NO_LEADER", `${transactionsTopic}-${leaderless.partition} has no leader`);
  });
}

export async function abortTransaction(calls: AdminCalls, transaction: OpenTransaction): Promise<void> {
  const { topic, partition, startOffset } = transaction;
  const what = `abort the transaction at offset ${startOffset} of ${topic}-${partition}`;
  /** The transaction that an earlier attempt may have aborted. */
  let sent: ProducerDescription | null = null;
  await calls.retry(what, async () => {
    const found: ProducersByPartition = new Map();
    await requestProducers(calls, [{ topic, partition }], found, {});
    const open = found.get(topicPartitionKey(transaction))!.filter((producer) => producer.startOffset >= 0);
    const producer = open.find((one) => one.startOffset === startOffset) ?? sent;
    if (producer === null)
      throw new BrokerError("INVALID_TXN_STATE", `${what}: no open transaction starts there`);
    // It has ended, and another marker would abort the next transaction of the same producer.
    if (open.some((one) => one.producerId === producer.producerId && one.startOffset !== startOffset)) return;
    sent = producer;
    await writeAbortMarker(calls, what, { topic, partition, ...producer });
  });
}

async function writeAbortMarker(calls: AdminCalls, what: string, at: HangingTransaction): Promise<void> {
  const { topic, partition, producerId, producerEpoch, coordinatorEpoch } = at;
  const leader = calls.cluster.cache.partition(topic, partition)?.leader ?? -1;
  const marker = {
    producerId,
    producerEpoch,
    // Every coordinator has at least leader epoch 0.
    coordinatorEpoch: Math.max(0, coordinatorEpoch),
    transactionResult: false,
    topics: [{ name: topic, partitionIndexes: [partition] }],
  };
  const response = await calls.cluster.toBroker(leader, "control", apis.WriteTxnMarkers, {
    markers: [marker],
  });
  const result = response.markers[0]?.topics[0]?.partitions[0];
  if (result === undefined) throw new ClientError("MALFORMED_ANSWER", `${what}: the response is empty`);
  if (result.errorCode !== ErrorCode.NONE) throw brokerError(what, result.errorCode, result);
}
