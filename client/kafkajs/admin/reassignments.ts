// Admin calls that move partitions to other brokers, and list the moves in progress.
import type {
  Admin,
  ListPartitionReassignmentsResponse,
  PartitionReassignment,
  TopicPartitions,
} from "kafkajs";
import { ErrorCode } from "../../../proto/errors.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { protocolFacts } from "../error-translation.ts";
import { KafkaJSAggregateError, KafkaJSAlterPartitionReassignmentsError } from "../errors.ts";
import { hasFailed, type StartCall, throwFirstError } from "./admin-call.ts";
import { checkTopicEntries, refuse, toInt32, toTimeoutMs } from "./arguments.ts";

const rule = { codes: [ErrorCode.NOT_CONTROLLER], warning: "Could not reassign partitions" };

export function reassignmentCalls(
  start: StartCall,
): Pick<Admin, "alterPartitionReassignments" | "listPartitionReassignments"> {
  return {
    async alterPartitionReassignments({ topics, timeout }) {
      checkTopicEntries("topics", topics);
      const body = { topics: topics.map(toMoves), timeoutMs: toTimeoutMs(timeout) };
      const call = await start();
      await call.retrying(rule, async () => {
        const response = await call.toController(apis.AlterPartitionReassignments, body);
        const errorOf = (code: number, topic?: string, partition?: number) =>
          new KafkaJSAlterPartitionReassignmentsError(protocolFacts(code), topic!, partition!);
        if (hasFailed(response)) throw errorOf(response.errorCode);
        const errors = response.responses.flatMap(({ name, partitions }) =>
          partitions.filter(hasFailed).map((row) => errorOf(row.errorCode, name, row.partitionIndex)),
        );
        if (errors.length > 0)
          throw new KafkaJSAggregateError("Errors altering partition reassignments", errors);
      });
    },

    async listPartitionReassignments({ topics, timeout }) {
      if (topics) checkTopicEntries("topics", topics);
      const body = { topics: topics ? topics.map(toSelection) : null, timeoutMs: toTimeoutMs(timeout) };
      const call = await start();
      return await call.retrying(rule, async () => {
        const response = await call.toController(apis.ListPartitionReassignments, body);
        throwFirstError([response]);
        // kafkajs declares the fields `topic` and `partitionIndex`, but returns these.
        const moving = response.topics.map(({ name, partitions }) => ({
          name,
          partitions: partitions.map(({ partitionIndex, replicas, addingReplicas, removingReplicas }) => ({
            partition: partitionIndex,
            replicas,
            addingReplicas,
            removingReplicas,
          })),
        }));
        return { topics: moving } as unknown as ListPartitionReassignmentsResponse;
      });
    },
  };
}

function isInvalidId(id: unknown): boolean {
  return typeof id !== "number" || id < 0;
}

function toMoves({ topic, partitionAssignment }: PartitionReassignment) {
  if (!Array.isArray(partitionAssignment))
    refuse(`Invalid partitions array: ${partitionAssignment} for topic: ${topic}`);
  const partitions = partitionAssignment.map(({ partition, replicas }) => {
    if (isInvalidId(partition)) refuse(`Invalid partitions index: ${partition} for topic: ${topic}`);
    const problem = `Invalid replica assignment: ${replicas} for topic: ${topic} on partition: ${partition}`;
    if (!Array.isArray(replicas)) refuse(problem);
    if (replicas.some(isInvalidId)) refuse(`${problem}. Replicas must be a non negative number`);
    return { partitionIndex: toInt32(partition), replicas: replicas.map(toInt32) };
  });
  return { name: topic, partitions };
}

function toSelection({ topic, partitions }: TopicPartitions) {
  const problem = `Invalid partition array: ${partitions} for topic: ${topic}`;
  if (!Array.isArray(partitions)) refuse(problem);
  if (partitions.some(isInvalidId))
    refuse(`${problem}. The partition indices have to be a valid number greater than 0.`);
  return { name: topic, partitionIndexes: partitions.map(toInt32) };
}
