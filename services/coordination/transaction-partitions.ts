// shell: asks the coordinator of a transaction whether partitions belong to it, or adds them. The leader of a
// partition does that before the first write of the transaction, so that every partition with its records
// gets its marker.
import { coordinatorPartition } from "../../cluster/coordinator/shard/coordinator-topic.ts";
import type { TransactionCoordinator } from "../../cluster/coordinator/transactions/coordinator.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { transactionsTopic } from "../../cluster/metadata/internal-topics.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import type {
  PeerCaller,
  TxnPartitionResult,
  TxnPartitionsRequest,
  TxnPartitionsResponse,
} from "../../proto/peer/peer-api.ts";

/** The coordinator waits up to five seconds for the previous transaction to end. */
const requestTimeoutMs = 12_000;

interface TransactionPartitionsOptions {
  readonly nodeId: number;
  readonly coordinator: TransactionCoordinator;
  image(): MetadataImage;
  connect(nodeId: number): PeerCaller;
}

export class TransactionPartitions {
  readonly #options: TransactionPartitionsOptions;

  constructor(options: TransactionPartitionsOptions) {
    this.#options = options;
  }

  /** Asks the coordinator of the id, which may be this broker. One result for each partition, in order. */
  async confirm(request: TxnPartitionsRequest): Promise<readonly TxnPartitionResult[]> {
    const { image, nodeId, connect } = this.#options;
    const topicId = image().topicIdsByName.get(transactionsTopic);
    const partitions = topicId === undefined ? [] : (image().topics.get(topicId)?.partitions ?? []);
    const leader =
      partitions.length === 0
        ? -1
        : partitions[coordinatorPartition(request.transactionalId, partitions.length)]!.leader;
    if (leader === nodeId) return (await this.serve(request)).results;
    try {
      if (leader < 0) throw new Error("it has no leader");
      return (await connect(leader).addTxnPartitions(request, { timeoutMs: requestTimeoutMs })).results;
    } catch (error) {
      const text = `the coordinator of "${request.transactionalId}" does not answer: ${String(error)}`;
      return allFailed(request, new BrokerError("COORDINATOR_NOT_AVAILABLE", text));
    }
  }

  /** The coordinator's side: serves the request of another broker, or of this one. */
  async serve(request: TxnPartitionsRequest): Promise<TxnPartitionsResponse> {
    const { coordinator } = this.#options;
    const { transactionalId, partitions, verifyOnly } = request;
    try {
      if (!verifyOnly) await coordinator.addPartitions(request, 2);
      const missing = new Set(verifyOnly ? await coordinator.missingPartitions(request) : []);
      const results = partitions.map((at) => {
        if (!missing.has(at)) return { ...at, errorCode: ErrorCode.NONE, errorMessage: "" };
        const text = `the transaction of "${transactionalId}" does not have ${at.topic}-${at.partition}`;
        return { ...at, errorCode: ErrorCode.TRANSACTION_ABORTABLE, errorMessage: text };
      });
      return { results };
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      return { results: allFailed(request, error) };
    }
  }
}

function allFailed({ partitions }: TxnPartitionsRequest, error: BrokerError): TxnPartitionResult[] {
  return partitions.map((at) => ({ ...at, errorCode: error.code, errorMessage: error.message }));
}
