// shell: before the first write of a transaction to a partition, asks the coordinator whether the transaction
// has this partition. Otherwise a write that arrives after the end of its transaction would begin another one
// that never ends, and hide everything after it from readers of committed records.
//
// Source: KIP-890. From Produce 12 on the leader adds the partition itself; before, it only verifies what the
// client has added.
import type { TransactionGuard } from "../../../cluster/replication/transaction-guards.ts";
import { batch, batchHeaderBytes } from "../../../proto/batch/header.ts";
import { BrokerError, ErrorCode, type ErrorName, errorName } from "../../../proto/errors.ts";
import type { TxnPartition, TxnPartitionResult } from "../../../proto/peer/peer-api.ts";
import type { BrokerDeps, ClientPartition } from "../deps.ts";

/** Resolves with null if the write may proceed, else with the reason. */
type Confirmation = Promise<BrokerError | null>;

interface KnownConfirmation {
  readonly transactionalId: string;
  readonly confirmed: Confirmation;
}

/**
 * Further writes to the same partition wait for the same response, and then proceed in order. A guard without
 * an entry has to be confirmed, or was refused.
 */
const confirmations = new WeakMap<TransactionGuard, KnownConfirmation>();

interface GuardedWrite {
  readonly at: TxnPartition;
  readonly guard: TransactionGuard;
}

/** The check for one Produce request. */
export class TransactionCheck {
  readonly #transactionalId: string;
  readonly #guarded: GuardedWrite[] = [];
  #producer: TransactionGuard | null = null;

  constructor(transactionalId: string) {
    this.#transactionalId = transactionalId;
  }

  /**
   * Null: the batch needs no confirmation, or the append will refuse it. Throws INVALID_PRODUCER_ID_MAPPING
   * for a second producer, whose partitions the coordinator would not be asked for.
   */
  guard(
    at: TxnPartition,
    replica: Pick<ClientPartition, "isLeader" | "guardTransaction"> | undefined,
    records: Uint8Array | null,
  ): TransactionGuard | null {
    if (records === null || !isTransactional(records)) return null;
    const producer = {
      producerId: batch.producerId(records, 0),
      producerEpoch: batch.producerEpoch(records, 0),
    };
    this.#producer ??= producer;
    const { producerId, producerEpoch } = this.#producer;
    if (producer.producerId !== producerId || producer.producerEpoch !== producerEpoch) {
      const text =
        `the request of "${this.#transactionalId}" has batches of producer ${producerId} in epoch ` +
        `${producerEpoch}, and of producer ${producer.producerId} in epoch ${producer.producerEpoch}`;
      throw new BrokerError("INVALID_PRODUCER_ID_MAPPING", text);
    }
    if (replica === undefined || !replica.isLeader) return null;
    const guard = replica.guardTransaction(producer, batch.baseSequence(records, 0));
    if (guard !== null) this.#guarded.push({ at, guard });
    return guard;
  }

  /**
   * Requests confirmation for all partitions that need it, in one request. `verifyOnly`: the client has added
   * them. Afterwards each guard has a confirmation.
   */
  start(deps: Pick<BrokerDeps, "transactionPartitions">, verifyOnly: boolean): void {
    const transactionalId = this.#transactionalId;
    const unconfirmed = this.#guarded.filter(
      ({ guard }) => confirmations.get(guard)?.transactionalId !== transactionalId,
    );
    if (unconfirmed.length === 0) return;
    const { producerId, producerEpoch } = unconfirmed[0]!.guard;
    const partitions = unconfirmed.map(({ at }) => at);
    const request = { transactionalId, producerId, producerEpoch, verifyOnly, partitions };
    const response = deps.transactionPartitions.confirm(request);
    for (const [index, { guard }] of unconfirmed.entries()) {
      const confirmed = response.then((results) => problemOf(results[index]));
      confirmations.set(guard, { transactionalId, confirmed });
      // The next write asks again.
      const forget = (): void => {
        if (confirmations.get(guard)?.confirmed === confirmed) confirmations.delete(guard);
      };
      confirmed.then((problem) => {
        if (problem !== null) forget();
      }, forget);
    }
  }

  confirmationOf(guard: TransactionGuard): Confirmation {
    return confirmations.get(guard)!.confirmed;
  }
}

export function isTransactional(records: Uint8Array): boolean {
  return records.length >= batchHeaderBytes && batch.isTransactional(records, 0);
}

/** Errors of a coordinator that producers do not expect from the leader of a partition. */
const producedErrors: Partial<Record<ErrorName, ErrorName>> = {
  PRODUCER_FENCED: "INVALID_PRODUCER_EPOCH",
  // The client tries again, and does not ask for new metadata first.
  CONCURRENT_TRANSACTIONS: "NOT_ENOUGH_REPLICAS",
  COORDINATOR_LOAD_IN_PROGRESS: "NOT_ENOUGH_REPLICAS",
  COORDINATOR_NOT_AVAILABLE: "NOT_ENOUGH_REPLICAS",
  NOT_COORDINATOR: "NOT_ENOUGH_REPLICAS",
  NOT_LEADER_OR_FOLLOWER: "NOT_ENOUGH_REPLICAS",
  UNKNOWN_TOPIC_OR_PARTITION: "NOT_ENOUGH_REPLICAS",
};

function problemOf(result: TxnPartitionResult | undefined): BrokerError | null {
  if (result === undefined) return new BrokerError("NOT_ENOUGH_REPLICAS", "the coordinator did not respond");
  if (result.errorCode === ErrorCode.NONE) return null;
  const name = errorName(result.errorCode);
  return new BrokerError(producedErrors[name] ?? name, result.errorMessage);
}
