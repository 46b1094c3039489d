// shell: the requests of administrators about transactions: ListTransactions, DescribeTransactions,
// DescribeProducers, and WriteTxnMarkers, with which they end a transaction that its coordinator has lost.
//
// Source: KIP-664, KIP-994 (filter by duration)
import {
  type Transaction,
  transactionStates,
} from "../../../cluster/coordinator/transactions/transaction.ts";
import { transactionsTopic } from "../../../cluster/metadata/internal-topics.ts";
import type { RequestContext } from "../../../proto/broker-api.ts";
import { BrokerError, ErrorCode, type ErrorName, errorName } from "../../../proto/errors.ts";
import type { RequestOf, ResponseOf } from "../../../proto/kafka/apis.ts";
import type { BrokerDeps } from "../deps.ts";
import { validateTransactionalId } from "../find-coordinator.ts";
import {
  expectedError,
  requirePartition,
  requireReplica,
  requireStarted,
  requireTopicByName,
} from "../lookups.ts";
import { mapInTurns } from "../map-in-turns.ts";

/** The ids that this broker coordinates. Clients ask every broker. */
export async function handleListTransactions(
  { transactions, clock }: BrokerDeps,
  { stateFilters, producerIdFilters, durationFilter }: RequestOf<"ListTransactions">,
): Promise<ResponseOf<"ListTransactions">> {
  if (transactions.isLoading) throw new BrokerError("COORDINATOR_LOAD_IN_PROGRESS");
  const nowMs = clock.wallMs();
  const states = new Set(stateFilters);
  const producerIds = new Set(producerIdFilters);
  const isWanted = ({ state, producerId, startedAtMs }: Transaction): boolean => {
    if (states.size > 0 && !states.has(state)) return false;
    if (producerIds.size > 0 && !producerIds.has(producerId)) return false;
    return durationFilter < 0 || (startedAtMs >= 0 && nowMs - startedAtMs > durationFilter);
  };
  const listed = [...transactions.all()].filter(isWanted);
  return {
    throttleTimeMs: 0,
    errorCode: ErrorCode.NONE,
    unknownStateFilters: stateFilters.filter((name) => !transactionStates.some((state) => state === name)),
    transactionStates: listed.map(({ transactionalId, producerId, state: transactionState }) => ({
      transactionalId,
      producerId,
      transactionState,
    })),
  };
}

type DescribedTransaction = ResponseOf<"DescribeTransactions">["transactionStates"][number];

export async function handleDescribeTransactions(
  { transactions }: BrokerDeps,
  { transactionalIds }: RequestOf<"DescribeTransactions">,
): Promise<ResponseOf<"DescribeTransactions">> {
  const describe = (transactionalId: string): DescribedTransaction => {
    try {
      validateTransactionalId(transactionalId);
      const found = transactions.find(transactionalId);
      if (found === null) throw new BrokerError("TRANSACTIONAL_ID_NOT_FOUND");
      return {
        errorCode: ErrorCode.NONE,
        transactionalId,
        transactionState: found.state,
        transactionTimeoutMs: found.timeoutMs,
        transactionStartTimeMs: found.startedAtMs,
        producerId: found.producerId,
        producerEpoch: found.producerEpoch,
        topics: [...found.partitions].map(([topic, partitions]) => ({ topic, partitions: [...partitions] })),
      };
    } catch (error) {
      return {
        errorCode: expectedError(error).code,
        transactionalId,
        transactionState: "",
        transactionTimeoutMs: 0,
        transactionStartTimeMs: -1,
        producerId: -1,
        producerEpoch: -1,
        topics: [],
      };
    }
  };
  return { throttleTimeMs: 0, transactionStates: transactionalIds.map(describe) };
}

type DescribedPartition = ResponseOf<"DescribeProducers">["topics"][number]["partitions"][number];

/** The producers that a partition knows, from its leader. */
export async function handleDescribeProducers(
  deps: BrokerDeps,
  { topics }: RequestOf<"DescribeProducers">,
): Promise<ResponseOf<"DescribeProducers">> {
  const describe = (name: string, partitionIndex: number): DescribedPartition => {
    try {
      requireStarted(deps);
      const partition = requirePartition(requireTopicByName(deps.metadata.image, name), partitionIndex);
      const activeProducers = requireReplica(deps, partition)
        .producers()
        .map(({ transactionStart, ...producer }) => ({
          ...producer,
          currentTxnStartOffset: transactionStart,
        }));
      return { partitionIndex, errorCode: ErrorCode.NONE, errorMessage: null, activeProducers };
    } catch (error) {
      const { code: errorCode, message: errorMessage } = expectedError(error);
      return { partitionIndex, errorCode, errorMessage, activeProducers: [] };
    }
  };
  const described = topics.map(({ name, partitionIndexes }) => ({
    name,
    partitions: partitionIndexes.map((partition) => describe(name, partition)),
  }));
  return { throttleTimeMs: 0, topics: described };
}

/**
 * Writes the markers in the partitions that this broker leads, as the coordinator of the request would. With
 * the producer's epoch they end its transaction, whoever coordinates it.
 */
export async function handleWriteTxnMarkers(
  { markerWriter }: BrokerDeps,
  { markers }: RequestOf<"WriteTxnMarkers">,
  { turns }: RequestContext,
): Promise<ResponseOf<"WriteTxnMarkers">> {
  const wanted = markers.flatMap((marker) =>
    marker.topics.flatMap(({ name: topic, partitionIndexes }) =>
      partitionIndexes.map((partition) => ({ marker, at: { topic, partition } })),
    ),
  );
  const write = async ({ marker, at }: (typeof wanted)[number]): Promise<number> => {
    // Its records decide transactions, and are never part of one.
    if (at.topic === transactionsTopic) return ErrorCode.INVALID_TOPIC_EXCEPTION;
    const { producerId, producerEpoch, coordinatorEpoch, transactionResult: isCommit } = marker;
    const end = { producerId, producerEpoch, coordinatorEpoch, isCommit, raisesEpoch: false, endNumber: 0 };
    const { results } = await markerWriter.write({ markers: [{ ...end, partitions: [at] }] });
    const name = errorName(results[0]!.errorCode);
    return ErrorCode[markerErrors[name] ?? name];
  };
  const codes = await Promise.all(await mapInTurns(turns, wanted, write));
  let next = 0;
  const written = markers.map(({ producerId, topics }) => ({
    producerId,
    topics: topics.map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex, errorCode: codes[next++]! })),
    })),
  }));
  return { markers: written };
}

/** __consumer_offsets has its markers from a coordinator. Administrators ask the leader of a partition. */
const markerErrors: Partial<Record<ErrorName, ErrorName>> = {
  NOT_COORDINATOR: "NOT_LEADER_OR_FOLLOWER",
  COORDINATOR_NOT_AVAILABLE: "NOT_LEADER_OR_FOLLOWER",
  COORDINATOR_LOAD_IN_PROGRESS: "NOT_LEADER_OR_FOLLOWER",
};
