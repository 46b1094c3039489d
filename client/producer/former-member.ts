// shell: fences a consumer that has left its group. Brokers take a transaction's offsets without a generation
// from anyone, so the producer has to find out whether someone else may have read the same records.
import { ErrorCode } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { brokerError, ClientError } from "../errors.ts";
import type { CoordinatorConnection } from "../group/coordinator-connection.ts";
import type { FormerMember } from "../group/offset-commit.ts";
import { groupByTopic, type TopicPartition } from "../topic-partition.ts";

/**
 * Call it after TxnOffsetCommit: a member that joins later waits for the transaction. Rejects
 * with ClientError COMMIT_FENCED, or like a request.
 */
export async function checkNobodyTookOver(
  coordinator: CoordinatorConnection,
  groupId: string,
  partitions: readonly TopicPartition[],
  { isStatic, ownOffsetOf }: FormerMember,
): Promise<void> {
  const what = `commit offsets of group ${groupId}`;
  const fenced = (reason: string): ClientError => {
    const text = `the consumer has left the group, and ${reason}; commit before close() or unsubscribe()`;
    return new ClientError("COMMIT_FENCED", `${what}: ${text}`);
  };
  // Unlike the requests that describe groups, this one covers both protocols.
  const listed = await coordinator.request("control", apis.ListGroups, {}, { versions: { min: 4 } });
  if (listed.errorCode !== ErrorCode.NONE) throw brokerError(what, listed.errorCode);
  const state = listed.groups.find((group) => group.groupId === groupId)?.groupState ?? "Dead";
  if (!isStatic && state !== "Empty" && state !== "Dead") throw fenced("the group has members");

  const topics = groupByTopic(partitions).map((one) => ({
    name: one.topic,
    partitionIndexes: one.partitions,
  }));
  const body = (version: number) => (version < 8 ? { groupId, topics } : { groups: [{ groupId, topics }] });
  const response = await coordinator.request("control", apis.OffsetFetch, body);
  const group = response.groups[0] ?? response;
  if (group.errorCode !== ErrorCode.NONE) throw brokerError(what, group.errorCode);
  for (const { name: topic, partitions: rows } of group.topics) {
    for (const { partitionIndex: partition, committedOffset, errorCode } of rows) {
      if (errorCode !== ErrorCode.NONE) throw brokerError(`${what}: ${topic}-${partition}`, errorCode);
      if (committedOffset > ownOffsetOf({ topic, partition }))
        throw fenced(`someone else has committed ${topic}-${partition} since`);
    }
  }
}
