// shell: the requests with which an Ottla cluster's mirrors are read and changed.
import { limits } from "../../../base/limits.ts";
import { compareText } from "../../../base/text.ts";
import { zeroUuid } from "../../../base/uuid.ts";
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { brokerError, ClientError, hasClientCode } from "../../../client/errors.ts";
import type { TopicPartition } from "../../../client/topic-partition.ts";
import { BrokerError, ErrorCode } from "../../../proto/errors.ts";
import { apis, type RequestOf } from "../../../proto/kafka/apis.ts";
import type { Input } from "../../../proto/kafka/schema.ts";
import { endsNoteKey, type MirrorState, processNotePrefix, type TopicMirror } from "../../../proto/mirror.ts";
import { findLeaders, type ListedTopic, partitionsOf } from "./ends.ts";
import type { LogState, MirroredTopic } from "./partition-copy.ts";

export interface Mirrors {
  /** The brokers' time, unix ms. */
  readonly nowMs: number;
  /** Sorted by name. */
  readonly topics: readonly MirroredTopic[];
  readonly notes: ReadonlyMap<string, string>;
}

export type MirrorChange = Input<RequestOf<"AlterMirrors">["topics"][number]>;
export type MirrorNote = RequestOf<"AlterMirrors">["notes"][number];

const itemsPerRequest = limits.mirrorChangesMax;
const partitionsPerRequest = 2_000;

/** Rejects with UNSUPPORTED_BY_BROKER at Apache Kafka and at older releases. */
export async function describeMirrors(calls: AdminCalls, notePrefix = processNotePrefix): Promise<Mirrors> {
  const what = "describe the mirrors";
  return await calls.retry(what, async () => {
    // The broker that makes this client's changes has applied them.
    const response = await calls.toController(apis.DescribeMirrors, { notePrefix }).catch((error) => {
      if (!hasClientCode(error, "UNSUPPORTED_BY_BROKER")) throw error;
      const text = "cannot hold mirrors: all its brokers must run Ottla 0.5 or later";
      throw new ClientError("UNSUPPORTED_BY_BROKER", `the cluster at ${calls.settings.bootstrap} ${text}`);
    });
    const { errorCode, errorMessage, nowMs } = response;
    if (errorCode !== ErrorCode.NONE) throw brokerError(what, errorCode, errorMessage);
    const topics = (response.topics as MirroredTopic[]).sort((one, other) =>
      compareText(one.name, other.name),
    );
    return { nowMs, topics, notes: new Map(response.notes.map(({ key, value }) => [key, value])) };
  });
}

/** A change that applies only while the topic is still in the state in which it was seen. */
export function changeOf(
  { name, topicId, mirror }: ListedTopic & { readonly mirror?: TopicMirror | undefined },
  fields: MirrorChange["mirror"],
): MirrorChange {
  return { name, topicId, expectedState: mirror?.state ?? "", mirror: { ...mirror, ...fields } };
}

/** `ends` is in the order of `partitionsOf`. A topic with thousands of partitions may get no note. */
export function endsNotes(
  topics: readonly ListedTopic[],
  ends: readonly number[],
  sinceMs: number,
): MirrorNote[] {
  let at = 0;
  return topics
    .map(({ topicId, partitions }) => ({
      key: endsNoteKey(topicId),
      value: `${sinceMs} ${ends.slice(at, (at += partitions))}`,
    }))
    .filter((note) => JSON.stringify(note).length <= limits.mirrorEntryLengthMax);
}

/** Returns the errors of single topics, by name. */
export async function tryAlterMirrors(
  calls: AdminCalls,
  changes: readonly MirrorChange[],
  notes: readonly MirrorNote[] = [],
): Promise<Map<string, BrokerError>> {
  const what = "change the mirrors";
  const errors = new Map<string, BrokerError>();
  const left = { topics: [...changes], notes: [...notes] };
  while (left.topics.length + left.notes.length > 0) {
    let created = 0;
    const tooMany = left.topics.findIndex(({ topicId = zeroUuid, numPartitions = 0 }, at) => {
      if (topicId === zeroUuid) created += numPartitions;
      return at === itemsPerRequest || (at > 0 && created > partitionsPerRequest);
    });
    const topics = left.topics.splice(0, tooMany < 0 ? itemsPerRequest : tooMany);
    const body = { topics, notes: left.notes.splice(0, itemsPerRequest) };
    await calls.retry(what, async () => {
      const response = await calls.toController(apis.AlterMirrors, body);
      if (response.errorCode !== ErrorCode.NONE)
        throw brokerError(what, response.errorCode, response.errorMessage);
      for (const { name, errorCode, errorMessage } of response.topics)
        if (errorCode !== ErrorCode.NONE)
          errors.set(name, brokerError(`topic ${name}`, errorCode, errorMessage));
    });
  }
  return errors;
}

export async function alterMirrors(...args: Parameters<typeof tryAlterMirrors>): Promise<void> {
  const [error] = (await tryAlterMirrors(...args)).values();
  if (error !== undefined) throw error;
}

/**
 * Waits until every leader acts on `state`, and returns their logs in the order of `partitionsOf`. A log that
 * has stopped taking records is then final, because its end is committed too.
 */
export async function logsInState(
  calls: AdminCalls,
  topics: readonly ListedTopic[],
  state: MirrorState,
): Promise<(TopicPartition & LogState)[]> {
  const { cluster } = calls;
  const ids = new Map(topics.map(({ name, topicId }) => [name, topicId]));
  const wanted = partitionsOf(topics);
  const found = new Map<TopicPartition, LogState>();
  const mustBeCommitted = state === "READ_ONLY" || state === "FAILED";
  const ask = async (leader: number, led: readonly TopicPartition[]): Promise<void> => {
    if (leader < 0) throw new ClientError("NO_LEADER", `${led[0]!.topic}-${led[0]!.partition} has no leader`);
    const partitions = led.map(({ topic, partition }) => ({ topicId: ids.get(topic)!, partition }));
    const response = await cluster.toBroker(leader, "produce", apis.MirrorAppend, { partitions });
    for (const [at, one] of led.entries()) {
      const row = response.partitions[at];
      const { errorCode, errorMessage } = row ?? response;
      const name = `${one.topic}-${one.partition}`;
      if (row === undefined || errorCode !== ErrorCode.NONE) throw brokerError(name, errorCode, errorMessage);
      if (row.state !== state || (mustBeCommitted && row.highWatermark < row.logEndOffset))
        throw new BrokerError("OFFSET_NOT_AVAILABLE", `${name} is not ${state} on all its replicas`);
      found.set(one, row);
    }
  };
  await findLeaders(calls, wanted);
  await calls.retry("ask the partitions' leaders", async () => {
    const missing = wanted.filter((one) => !found.has(one));
    const byLeader = Map.groupBy(missing, (one) => cluster.cache.partition(one.topic, one.partition)?.leader);
    await Promise.all([...byLeader].map(([leader = -1, led]) => ask(leader, led)));
  });
  return wanted.map((one) => ({ ...one, ...found.get(one)! }));
}
