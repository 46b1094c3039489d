// shell: the requests of transactional producers to their coordinator: InitProducerId, AddPartitionsToTxn,
// AddOffsetsToTxn, EndTxn.
//
// Sources: KIP-98; KIP-360 (InitProducerId with id and epoch); KIP-890 (EndTxn 5 returns the next epoch)
import type { MetadataImage } from "../../../cluster/metadata/image.ts";
import { findTopic } from "../../../cluster/metadata/image.ts";
import { offsetsTopic, transactionsTopic } from "../../../cluster/metadata/internal-topics.ts";
import type { RequestContext } from "../../../proto/broker-api.ts";
import { BrokerError, ErrorCode, type ErrorName } from "../../../proto/errors.ts";
import type { RequestOf, ResponseOf } from "../../../proto/kafka/apis.ts";
import type { BrokerDeps } from "../deps.ts";
import { offsetsPartitionOf, validateGroupId, validateTransactionalId } from "../find-coordinator.ts";

/** From this version on the epoch rises with each transaction. */
const firstEndVersionWithEpoch = 5;

export async function handleInitProducerId(
  deps: BrokerDeps,
  request: RequestOf<"InitProducerId">,
): Promise<ResponseOf<"InitProducerId">> {
  const { transactionalId, transactionTimeoutMs: timeoutMs, producerId, producerEpoch } = request;
  if (producerId < 0 !== producerEpoch < 0) {
    const text = `producer id ${producerId} came with epoch ${producerEpoch}; both are needed, or neither`;
    throw new BrokerError("INVALID_REQUEST", text);
  }
  if (transactionalId === null) {
    const id = await deps.producerIds.take();
    return { throttleTimeMs: 0, errorCode: ErrorCode.NONE, producerId: id, producerEpoch: 0 };
  }
  validateTransactionalId(transactionalId);
  const present = producerId < 0 ? null : { producerId, producerEpoch };
  const identity = await deps.transactions.init({ transactionalId, timeoutMs, present });
  return { throttleTimeMs: 0, errorCode: ErrorCode.NONE, ...identity };
}

type AddedTopic = ResponseOf<"AddPartitionsToTxn">["resultsByTopicV3AndBelow"][number];

/** All partitions are added, or none. */
export async function handleAddPartitionsToTxn(
  deps: BrokerDeps,
  request: RequestOf<"AddPartitionsToTxn">,
): Promise<ResponseOf<"AddPartitionsToTxn">> {
  const { v3AndBelowTransactionalId: transactionalId, v3AndBelowTopics: topics } = request;
  validateTransactionalId(transactionalId);
  const { image } = deps.metadata;
  const checked = topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map((partition) => ({
      partition,
      problem: partitionProblem(image, name, partition),
    })),
  }));
  const isComplete = checked.every(({ partitions }) => partitions.every(({ problem }) => problem === null));
  if (isComplete) {
    const partitions = topics.flatMap(({ name: topic, partitions: indexes }) =>
      indexes.map((partition) => ({ topic, partition })),
    );
    const producerId = request.v3AndBelowProducerId;
    const producerEpoch = request.v3AndBelowProducerEpoch;
    await deps.transactions.addPartitions({ transactionalId, producerId, producerEpoch, partitions }, 0);
  }
  const results = checked.map(
    ({ name, partitions }): AddedTopic => ({
      name,
      resultsByPartition: partitions.map(({ partition: partitionIndex, problem }) => ({
        partitionIndex,
        partitionErrorCode: ErrorCode[problem ?? (isComplete ? "NONE" : "OPERATION_NOT_ATTEMPTED")],
      })),
    }),
  );
  return {
    throttleTimeMs: 0,
    errorCode: ErrorCode.NONE,
    resultsByTransaction: [],
    resultsByTopicV3AndBelow: results,
  };
}

/** Null: the partition can be part of a transaction. */
function partitionProblem(image: MetadataImage, name: string, partition: number): ErrorName | null {
  if (name === transactionsTopic) return "INVALID_TOPIC_EXCEPTION";
  return findTopic(image, name)?.partitions[partition] === undefined ? "UNKNOWN_TOPIC_OR_PARTITION" : null;
}

/** Adds the partition of __consumer_offsets that has the group's offsets. */
export async function handleAddOffsetsToTxn(
  deps: BrokerDeps,
  { transactionalId, producerId, producerEpoch, groupId }: RequestOf<"AddOffsetsToTxn">,
  context: RequestContext,
): Promise<ResponseOf<"AddOffsetsToTxn">> {
  validateTransactionalId(transactionalId);
  validateGroupId(groupId);
  const partition = await offsetsPartitionOf(deps, groupId, context);
  const partitions = [{ topic: offsetsTopic, partition }];
  await deps.transactions.addPartitions({ transactionalId, producerId, producerEpoch, partitions }, 0);
  return { throttleTimeMs: 0, errorCode: ErrorCode.NONE };
}

export async function handleEndTxn(
  deps: BrokerDeps,
  request: RequestOf<"EndTxn">,
  { apiVersion }: RequestContext,
): Promise<ResponseOf<"EndTxn">> {
  const { transactionalId, producerId, producerEpoch, committed: isCommit } = request;
  validateTransactionalId(transactionalId);
  const version = apiVersion >= firstEndVersionWithEpoch ? 2 : 0;
  const end = { transactionalId, producerId, producerEpoch, isCommit, version };
  const identity = await deps.transactions.end(end);
  return { throttleTimeMs: 0, errorCode: ErrorCode.NONE, ...identity };
}
