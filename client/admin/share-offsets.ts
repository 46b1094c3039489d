// shell: admin calls about the start offsets of share groups (KIP-932).
import type { Uuid } from "../../base/uuid.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { apis, type ResponseOf } from "../../proto/kafka/apis.ts";
import type { ShareState } from "../../proto/peer/peer-api.ts";
import { brokerError, ClientError } from "../errors.ts";
import { quote } from "../options/read-options.ts";
import { sortPartitions, type TopicPartition, topicPartitionKey } from "../topic-partition.ts";
import type { AdminCalls } from "./admin-calls.ts";
import { onCoordinator, onCoordinators } from "./coordinator-requests.ts";
import type { ShareGroupOffset } from "./share-delivery.ts";

export interface NewShareGroupOffset extends TopicPartition {
  /** The first offset to deliver. */
  readonly offset: number;
}

/** The offsets below `end` are finished, except for `ranges`, which have their attempts and delays. */
export type ShareProgress = Pick<ShareState, "end" | "ranges">;

interface Outcome {
  readonly errorCode: number;
  readonly errorMessage: string | null;
}

export async function listShareOffsets(calls: AdminCalls, groupId: string): Promise<ShareGroupOffset[]> {
  const offsets = (await tryListShareOffsets(calls, [groupId])).get(groupId)!;
  if (offsets instanceof Error) throw offsets;
  return offsets;
}

/** Returns each group's offsets or error. */
export async function tryListShareOffsets(
  calls: AdminCalls,
  ids: readonly string[],
): Promise<Map<string, ShareGroupOffset[] | Error>> {
  if (ids.length === 0) return new Map();
  return await onCoordinators(
    calls,
    { kind: "group", what: "list share group offsets", ids },
    async (some) => {
      const groups = some.ids.map((groupId) => ({ groupId, topics: null }));
      const response = await some.send(apis.DescribeShareGroupOffsets, { groups, asksForDelivery: true });
      return new Map(response.groups.map((group) => [group.groupId, toShareOffsets(group)]));
    },
  );
}

export function toShareOffsets(
  group: ResponseOf<"DescribeShareGroupOffsets">["groups"][number],
): ShareGroupOffset[] | Error {
  if (group.errorCode === ErrorCode.GROUP_ID_NOT_FOUND) return [];
  const known = (count: number): number | null => (count < 0 ? null : count);
  const offsets = group.topics.flatMap(({ topicName: topic, partitions }) =>
    partitions.map((row): ShareGroupOffset => {
      // One partition without a leader must not hide the others.
      const error = errorIn("its state is unavailable", row);
      const lag = error ? null : known(row.lag);
      const held = known(row.heldRecords);
      const delayed = known(row.delayedRecords);
      return {
        topic,
        partition: row.partitionIndex,
        offset: error ? null : row.startOffset,
        lag,
        waiting: lag === null || held === null ? null : Math.max(0, lag - held - (delayed ?? 0)),
        held,
        delayed,
        failed: known(row.failedRecords),
        deleted: known(row.deletedRecords),
        problem: error?.message ?? (row.problem || null),
      };
    }),
  );
  return errorIn(`list the offsets of share group ${group.groupId}`, group) ?? sortPartitions(offsets);
}

/** By `topicPartitionKey`. It is empty on Apache Kafka, and on releases before 0.6. */
export async function listShareProgress(
  calls: AdminCalls,
  groupId: string,
): Promise<Map<string, ShareProgress>> {
  const what = `list the progress of share group ${groupId}`;
  const found = new Map<string, ShareProgress>();
  await onCoordinator(calls, { kind: "group", what, id: groupId }, async ({ send }) => {
    const request = { groups: [{ groupId, topics: null }], asksForProgress: true };
    const [group] = (await send(apis.DescribeShareGroupOffsets, request)).groups;
    for (const { topicName: topic, partitions } of group!.topics)
      for (const { partitionIndex: partition, end, ranges } of partitions)
        if (end >= 0) found.set(topicPartitionKey({ topic, partition }), { end, ranges });
    return group!.errorCode === ErrorCode.GROUP_ID_NOT_FOUND ? null : errorIn(what, group!);
  });
  return found;
}

/** With `copyIdOf`, a late request of a mirror cannot rewind a group whose topics have been promoted. */
export async function alterShareOffsets(
  calls: AdminCalls,
  groupId: string,
  offsets: readonly NewShareGroupOffset[],
  copyIdOf?: (topic: string) => Uuid | undefined,
  progressOf?: (partition: TopicPartition) => ShareProgress | undefined,
): Promise<void> {
  const what = `alter the offsets of share group ${groupId}`;
  for (const { topic, partition, offset } of offsets) {
    if (Number.isSafeInteger(offset) && offset >= 0) continue;
    const text = `${what}: the offset of ${topic}-${partition} is ${quote(offset)}`;
    throw new ClientError("INVALID_OPTION", `${text}; it should be a whole number of 0 or more`);
  }
  if (offsets.length === 0) return;
  const topics = [...Map.groupBy(offsets, ({ topic }) => topic)].map(([topicName, rows]) => ({
    topicName,
    copyId: copyIdOf?.(topicName),
    partitions: rows.map((one) => ({
      partitionIndex: one.partition,
      startOffset: one.offset,
      ...progressOf?.(one),
    })),
  }));
  await onCoordinator(calls, { kind: "group", what, id: groupId }, async ({ send }) => {
    const response = await send(apis.AlterShareGroupOffsets, { groupId, topics });
    const rows = response.responses.flatMap(({ topicName, partitions }) =>
      partitions.map((row) => ({ ...row, name: `${topicName}-${row.partitionIndex}` })),
    );
    return errorIn(what, response) ?? refusalIn(what, rows);
  });
}

export async function deleteShareOffsets(
  calls: AdminCalls,
  groupId: string,
  names: readonly string[],
): Promise<void> {
  if (names.length === 0) return;
  const what = `delete offsets of share group ${groupId}`;
  const topics = [...new Set(names)].map((topicName) => ({ topicName }));
  await onCoordinator(calls, { kind: "group", what, id: groupId }, async ({ send, retries }) => {
    const response = await send(apis.DeleteShareGroupOffsets, { groupId, topics });
    const rows = response.responses
      // An earlier attempt may have deleted them.
      .filter(({ errorCode }) => retries === 0 || errorCode !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
      .map((row) => ({ ...row, name: row.topicName }));
    return errorIn(what, response) ?? refusalIn(what, rows);
  });
}

function errorIn(what: string, { errorCode, errorMessage }: Outcome): Error | null {
  if (errorCode === ErrorCode.NONE) return null;
  const isLive = errorCode === ErrorCode.NON_EMPTY_GROUP;
  const error = brokerError(
    what,
    errorCode,
    isLive ? "it has active members; stop them first" : errorMessage,
  );
  // The broker's own error is retriable.
  return errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    ? new ClientError("UNKNOWN_TOPIC", error.message)
    : error;
}

function refusalIn(what: string, rows: readonly (Outcome & { readonly name: string })[]): Error | null {
  const refused = rows.filter(({ errorCode }) => errorCode !== ErrorCode.NONE);
  if (refused[0] === undefined) return null;
  const others = rows.length === 1 ? "" : ` (${rows.length - refused.length} of ${rows.length} succeeded)`;
  return errorIn(`${what}: ${refused[0].name}${others}`, refused[0]);
}
