// shell: asks the cluster about positions: whether the records that were read are still in a new leader's log
// (KIP-320), and where to continue when the position is not in the log.
import type { ClientEnv } from "../../base/ports/env.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { listOffsets, listOffsetsAt, type OffsetAnswer, type OffsetQuery } from "../cluster/list-offsets.ts";
import type { PartitionInfo } from "../cluster/metadata-cache.ts";
import { brokerError, ClientError, LogTruncationError, OffsetOutOfRangeError } from "../errors.ts";
import type { ConsumerSettings } from "./consumer-options.ts";
import type { PartitionReader } from "./partition-reader.ts";

/** For this long, a leader whose log ends before the position is assumed to have been deposed. */
const deposedLeaderMs = 5_000;

export class PositionCheck {
  readonly offsetResetOf: (topic: string) => ConsumerSettings["offsetReset"];
  readonly #env: ClientEnv;
  readonly #cluster: Cluster;
  readonly #settings: ConsumerSettings;

  constructor(
    env: ClientEnv,
    cluster: Cluster,
    settings: ConsumerSettings,
    offsetResetOf = (_topic: string): ConsumerSettings["offsetReset"] => settings.offsetReset,
  ) {
    this.offsetResetOf = offsetResetOf;
    this.#env = env;
    this.#cluster = cluster;
    this.#settings = settings;
  }

  lookUp(queries: readonly OffsetQuery[]): Promise<OffsetAnswer[]> {
    const { apiTimeoutMs: timeoutMs, retryBackoffMs, retryBackoffMaxMs, isolation } = this.#settings;
    const isCommittedOnly = isolation === "readCommitted";
    const options = { isCommittedOnly, timeoutMs, retryBackoffMs, retryBackoffMaxMs };
    return listOffsets(this.#env, this.#cluster, queries, options);
  }

  /**
   * Checks the position against the log of a new leader. Throws LogTruncationError when records that were
   * read are gone. Throws the retriable OFFSET_NOT_AVAILABLE when the leader is older than the epoch of the
   * position: a committed offset may have a newer epoch than the metadata here, and then that leader was
   * deposed and does not have the newer records.
   */
  async againstLeader(reader: PartitionReader, info: PartitionInfo): Promise<void> {
    const { topic, partition, version, fetchEpoch } = reader;
    const { leader, leaderEpoch } = info;
    if (leaderEpoch < fetchEpoch && this.#mayBeDeposed(reader))
      throw brokerError(`check the position in ${topic}-${partition}`, ErrorCode.OFFSET_NOT_AVAILABLE);
    const asked = { partition, currentLeaderEpoch: leaderEpoch, leaderEpoch: fetchEpoch };
    const end = await this.#endOfEpoch(leader, topic, asked);
    if (reader.version !== version || reader.validate(leaderEpoch, end)) return;
    throw new LogTruncationError({ topic, partition, offset: reader.position }, end);
  }

  /** An offset of -1 means that the leader has no epoch that old, or does not support the request. */
  async #endOfEpoch(
    leader: number,
    topic: string,
    asked: { partition: number; currentLeaderEpoch: number; leaderEpoch: number },
  ): Promise<{ epoch: number; offset: number }> {
    const what = `check the position in ${topic}-${asked.partition}`;
    const { OffsetForLeaderEpoch: api } = apis;
    const body = { replicaId: -1, topics: [{ topic, partitions: [asked] }] };
    try {
      const answer = await this.#cluster.toBroker(leader, "control", api, body, { versions: { min: 2 } });
      const row = answer.topics[0]?.partitions[0];
      if (row === undefined) throw new ClientError("MALFORMED_ANSWER", `${what}: the response is empty`);
      if (row.errorCode !== ErrorCode.NONE) throw brokerError(what, row.errorCode, row);
      return { epoch: row.leaderEpoch, offset: row.endOffset };
    } catch (error) {
      const isUnsupported = error instanceof ClientError && error.code === "UNSUPPORTED_BY_BROKER";
      if (!isUnsupported) throw error;
      return { epoch: -1, offset: -1 };
    }
  }

  /**
   * Handles a recreated topic, whose offsets refer to different records. Continues from the log start, since
   * none of the new topic has been read, or throws ClientError TOPIC_REPLACED.
   */
  async replaced(reader: PartitionReader): Promise<void> {
    const { topic, partition, version, position } = reader;
    if (this.#settings.offsetReset === "error") {
      const what = `read ${topic}-${partition} at offset ${position}`;
      throw new ClientError("TOPIC_REPLACED", `${what}: the topic was deleted and created again`);
    }
    const [start] = await this.lookUp([{ topic, partition, timestamp: listOffsetsAt.earliest }]);
    if (reader.version !== version) return;
    this.#env.log.warn(
      { topic, partition, to: start!.offset },
      "the topic was recreated; reading it from the beginning",
    );
    reader.seek(start!.offset, start!.leaderEpoch);
    // Do not wait for the next fetch: the partition may be paused and get committed in the meantime.
    reader.isOfTopic(this.#cluster.cache.topic(topic)?.topicId ?? null);
  }

  /**
   * Handles an out-of-range position: applies `offsetReset`, or throws OffsetOutOfRangeError. A deposed
   * leader that has not heard of its successor can have a log that ends before the committed end. So a
   * position past the log end is retried for a while (OFFSET_NOT_AVAILABLE), with metadata from other
   * brokers.
   */
  async outOfRange(reader: PartitionReader): Promise<void> {
    const { topic, partition, version, fetchOffset } = reader;
    const [start, end] = await this.lookUp([
      { topic, partition, timestamp: listOffsetsAt.earliest },
      { topic, partition, timestamp: listOffsetsAt.latest },
    ]);
    if (reader.version !== version) return;
    // It is in range after all: the broker that refused the fetch had older data.
    if (fetchOffset >= start!.offset && fetchOffset <= end!.offset) return;
    if (fetchOffset > end!.offset && this.#mayBeDeposed(reader)) {
      const what = `read ${topic}-${partition} at offset ${fetchOffset}`;
      throw brokerError(what, ErrorCode.OFFSET_NOT_AVAILABLE);
    }
    if (this.#settings.offsetReset === "error") {
      throw new OffsetOutOfRangeError({ topic, partition, offset: fetchOffset }, start!.offset, end!.offset);
    }
    const to = this.offsetResetOf(topic) === "earliest" ? start! : end!;
    const facts = { topic, partition, from: fetchOffset, to: to.offset };
    this.#env.log.warn(facts, "the position is out of range; resetting the offset");
    reader.seek(to.offset, to.leaderEpoch);
  }

  #mayBeDeposed(reader: PartitionReader): boolean {
    const passedMs = reader.beyondEndForMs(this.#env.clock.monotonicMs());
    return passedMs < Math.min(deposedLeaderMs, this.#settings.apiTimeoutMs);
  }
}
