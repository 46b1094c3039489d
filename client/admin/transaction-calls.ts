// shell: admin calls to the coordinators of transactions: listing and describing transactions, and fencing
// producers, which aborts what they have left open.
//
// Sources: KIP-664; KIP-994 (filter by duration)
import { compareText } from "../../base/text.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import type { Coordinator } from "../cluster/coordinators.ts";
import { brokerError } from "../errors.ts";
import { flattenTopics, sortPartitions, type TopicPartition } from "../topic-partition.ts";
import type { AdminCalls } from "./admin-calls.ts";
import {
  type CoordinatorRequest,
  checkFilter,
  onCoordinators,
  throwFailures,
} from "./coordinator-requests.ts";

const transactionStates = [
  "Unknown",
  "Empty",
  "Ongoing",
  "PrepareCommit",
  "PrepareAbort",
  "CompleteCommit",
  "CompleteAbort",
  "Dead",
  "PrepareEpochFence",
] as const;

/**
 * "Ongoing": the transaction is open. "PrepareCommit" and "PrepareAbort": its outcome is decided, and is
 * being written to its partitions. The other states have no open transaction.
 */
export type TransactionState = (typeof transactionStates)[number];

const openStates: readonly TransactionState[] = ["Ongoing", "PrepareCommit", "PrepareAbort"];

export interface TransactionListing {
  readonly transactionalId: string;
  readonly state: TransactionState;
  readonly producerId: number;
  readonly coordinatorId: number;
}

/** Omit all fields to list every transactional id. */
export interface TransactionFilter {
  readonly states?: readonly TransactionState[];
  readonly producerIds?: readonly number[];
  /** Only transactions that have been open for longer than this. Requires Kafka 3.8 or later. */
  readonly openForMs?: number;
}

export interface TransactionDescription {
  readonly transactionalId: string;
  readonly state: TransactionState;
  readonly producerId: number;
  readonly producerEpoch: number;
  /** The coordinator aborts a transaction that is open for longer. */
  readonly timeoutMs: number;
  /** When the current or most recent transaction started, in Unix ms; -1 if there has been none. */
  readonly startedAtMs: number;
  /** The partitions in the transaction that do not have its outcome yet, sorted by topic and partition. */
  readonly partitions: readonly TopicPartition[];
  readonly coordinator: Coordinator;
}

function stateOf(name: string): TransactionState {
  return transactionStates.find((state) => state === name) ?? "Unknown";
}

/** Sorted by id. Asks every broker, because each knows only the transactions that it coordinates. */
export async function listTransactions(
  calls: AdminCalls,
  filter: TransactionFilter,
): Promise<TransactionListing[]> {
  const what = "list transactions";
  const { states = [], producerIds = [], openForMs = -1 } = filter;
  checkFilter(what, "states", states, transactionStates);
  const hasDuration = openForMs >= 0;
  // Brokers apply the duration to transactions that have ended, too.
  const stateFilters = hasDuration
    ? openStates.filter((state) => states.length === 0 || states.includes(state))
    : states;
  if (hasDuration && stateFilters.length === 0) return [];
  const body = { stateFilters, producerIdFilters: producerIds, durationFilter: openForMs };
  const versions = { min: hasDuration ? 1 : 0 };
  const attempt = async (): Promise<TransactionListing[][]> =>
    await calls.onEveryBroker(what, async (coordinatorId) => {
      const { cluster } = calls;
      const response = await cluster.toBroker(coordinatorId, "control", apis.ListTransactions, body, {
        versions,
      });
      if (response.errorCode !== ErrorCode.NONE)
        throw brokerError(`list the transactions of broker ${coordinatorId}`, response.errorCode, response);
      return response.transactionStates.map(({ transactionalId, producerId, transactionState }) => ({
        transactionalId,
        state: stateOf(transactionState),
        producerId,
        coordinatorId,
      }));
    });
  const listings = (await calls.retry(what, attempt)).flat();
  // While a coordinator moves, two brokers may list its transactions.
  const byId = new Map(listings.map((listing) => [listing.transactionalId, listing]));
  return [...byId.values()].sort((one, other) => compareText(one.transactionalId, other.transactionalId));
}

/**
 * In the order of the ids. Rejects with BrokerError TRANSACTIONAL_ID_NOT_FOUND when there is no such id; with
 * `skipMissing` it is left out.
 */
export async function describeTransactions(
  calls: AdminCalls,
  ids: readonly string[],
  options: { readonly skipMissing?: boolean } = {},
): Promise<TransactionDescription[]> {
  const query = { kind: "transaction", what: "describe transactions", ids } as const;
  const results = await onCoordinators(calls, query, describeSome);
  return ids.flatMap((id) => {
    const result = results.get(id)!;
    if (result === null && options.skipMissing === true) return [];
    if (result === null) throw notFound(id);
    if (result instanceof Error) throw result;
    return [result];
  });
}

function notFound(id: string): Error {
  return brokerError(`describe the transaction of ${id}`, ErrorCode.TRANSACTIONAL_ID_NOT_FOUND);
}

/** Null if there is no such id. */
async function describeSome({
  ids,
  coordinator,
  send,
}: CoordinatorRequest): Promise<Map<string, TransactionDescription | null | Error>> {
  const { transactionStates: rows } = await send(apis.DescribeTransactions, { transactionalIds: ids });
  return new Map(
    rows.map((whole): [string, TransactionDescription | null | Error] => {
      const { transactionalId, errorCode, ...row } = whole;
      if (errorCode === ErrorCode.TRANSACTIONAL_ID_NOT_FOUND) return [transactionalId, null];
      if (errorCode !== ErrorCode.NONE)
        return [
          transactionalId,
          brokerError(`describe the transaction of ${transactionalId}`, errorCode, whole),
        ];
      const description: TransactionDescription = {
        transactionalId,
        state: stateOf(row.transactionState),
        producerId: row.producerId,
        producerEpoch: row.producerEpoch,
        timeoutMs: row.transactionTimeoutMs,
        startedAtMs: row.transactionStartTimeMs,
        partitions: sortPartitions(flattenTopics(row.topics)),
        coordinator,
      };
      return [transactionalId, description];
    }),
  );
}

/** If an id does not exist, rejects without changing anything. */
export async function fenceProducers(calls: AdminCalls, ids: readonly string[]): Promise<void> {
  const described = await describeTransactions(calls, ids);
  const timeouts = new Map(described.map(({ transactionalId, timeoutMs }) => [transactionalId, timeoutMs]));
  const query = { kind: "transaction", what: "fence producers", ids } as const;
  const results = await onCoordinators(calls, query, async ({ ids: coordinated, send }) => {
    const fenced = new Map<string, Error | null>();
    for (const transactionalId of coordinated) {
      // The coordinator keeps the timeout until a producer sets another one.
      const body = { transactionalId, transactionTimeoutMs: timeouts.get(transactionalId)! };
      const response = await send(apis.InitProducerId, body);
      const { errorCode } = response;
      const what = `fence the producer of ${transactionalId}`;
      fenced.set(
        transactionalId,
        errorCode === ErrorCode.NONE ? null : brokerError(what, errorCode, response),
      );
    }
    return fenced;
  });
  throwFailures(results);
}
