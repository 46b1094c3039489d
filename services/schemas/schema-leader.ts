// shell: what the leader of _schemas does for all brokers: it hands out committed records, and decides writes
// one at a time.
//
// No id is given out twice, because a write is decided on a state that has every record of this leader's log,
// appended only if that log and the leader epoch are still the same, and answered once it is committed. A
// deposed leader can append but cannot commit. It cannot report the end of the log either, as it must first
// confirm its leadership.
import { limits } from "../../base/limits.ts";
import { Mailbox } from "../../base/mailbox.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { schemasTopic } from "../../cluster/metadata/schema-registry.ts";
import type { Partition } from "../../cluster/replication/partition.ts";
import { buildBatch } from "../../proto/batch/build.ts";
import { BrokerError, ErrorCode, ProtocolError } from "../../proto/errors.ts";
import { isReadOnly, readOnlyText } from "../../proto/mirror.ts";
import type {
  SchemaReadRequest,
  SchemaReadResponse,
  SchemaWriteRequest,
  SchemaWriteResponse,
} from "../../proto/peer/peer-api.ts";
import type { RegistryDecision, RegistryRequest, RegistryResponse } from "../../registry/core/exchange.ts";
import { errorResponse } from "../../registry/core/responses.ts";
import type { SlicedDecisions } from "../../registry/decisions/sliced-decisions.ts";
import { expectedError } from "../broker/lookups.ts";
import { readCommitted } from "./committed-records.ts";
import type { SchemaDeps } from "./schema-deps.ts";
import type { SchemaView } from "./schema-view.ts";
import { noRecordsRead, nothingWritten, usableTopic } from "./schemas-topic.ts";

const queuedWritesMax = 1_024;
const queuedBytesMax = 64 * limits.schemaBytesMax;
const batchBytesTarget = 512 * 1024;
/** More than a record needs beside its key and value. */
const recordOverheadBytes = 32;

const noError = { errorCode: ErrorCode.NONE, errorMessage: "" };

interface LeaderDeps extends SchemaDeps {
  readonly view: SchemaView;
  readonly decisions: SlicedDecisions;
}

export class SchemaLeader {
  readonly #deps: LeaderDeps;
  readonly #writes = new Mailbox({ name: "schema writes" });
  readonly #queued = { writes: 0, bytes: 0 };

  constructor(deps: LeaderDeps) {
    this.#deps = deps;
  }

  async read(request: SchemaReadRequest): Promise<SchemaReadResponse> {
    const { leadership, env } = this.#deps;
    try {
      const partition = this.#ledPartition();
      const { leaderEpoch } = partition;
      const isConfirmed = (await leadership.confirm([partition])).has(partition);
      if (!isConfirmed || partition.leaderEpoch !== leaderEpoch || partition.id.topicId !== request.topicId)
        throw this.#notLeader();
      return { ...noError, ...readCommitted(partition, request, env.codecs) };
    } catch (error) {
      const { code, message } =
        error instanceof ProtocolError
          ? new BrokerError("CORRUPT_MESSAGE", `${schemasTopic} cannot be read: ${error.message}`)
          : expectedError(error);
      return { ...noRecordsRead, errorCode: code, errorMessage: message };
    }
  }

  async write(forwarded: SchemaWriteRequest): Promise<SchemaWriteResponse> {
    const { method, path, query, body, contentType, accept, timeoutMs } = forwarded;
    const headers = { "content-type": contentType ?? undefined, accept: accept ?? undefined };
    const deadlineMs = this.#deps.env.clock.monotonicMs() + timeoutMs;
    const queued = this.#queued;
    queued.writes++;
    queued.bytes += body.length;
    try {
      if (queued.writes > queuedWritesMax || queued.bytes > queuedBytesMax)
        throw new BrokerError("BROKER_NOT_AVAILABLE", "too many changes of schemas are waiting");
      const response = await this.#writes.post(() =>
        this.#write({ method, path, query, headers, body }, deadlineMs),
      );
      const type = response.headers["content-type"] ?? "application/json";
      return { ...noError, status: response.status, contentType: type, body: response.body };
    } catch (error) {
      const { code, message } = expectedError(error);
      return { ...nothingWritten, errorCode: code, errorMessage: message };
    } finally {
      queued.writes--;
      queued.bytes -= body.length;
    }
  }

  async #write(request: RegistryRequest, deadlineMs: number): Promise<RegistryResponse> {
    const { view, env } = this.#deps;
    const leftMs = (): number => Math.max(0, deadlineMs - env.clock.monotonicMs());
    const tooLate = (): never => {
      throw new BrokerError("BROKER_NOT_AVAILABLE", `the leader of ${schemasTopic} is too far behind`);
    };
    if (leftMs() === 0) tooLate();
    const partition = this.#ledPartition();
    const { leaderEpoch } = partition;
    const commit = (): Promise<void> =>
      partition.awaitCommitted({ end: partition.logEndOffset, leaderEpoch, timeoutMs: leftMs() });
    // The log may end with records of an earlier leader, or of a write that timed out.
    if (partition.highWatermark < partition.logEndOffset)
      await commit().catch((error: unknown) => {
        throw new BrokerError("NOT_ENOUGH_REPLICAS", expectedError(error).message);
      });
    await withTimeout(env.clock, leftMs(), view.catchUpOnce(), tooLate);

    const { topicId, offset } = view.position;
    const { state } = view;
    const { records, response } = await this.#deps.decisions.decide(() => state, request, deadlineMs);
    const isSame = this.#ledPartition() === partition && partition.leaderEpoch === leaderEpoch;
    if (!isSame || topicId !== partition.id.topicId || offset !== partition.logEndOffset)
      throw this.#notLeader();
    if (records.length === 0) return response;
    const { mirror } = partition.config;
    if (isReadOnly(mirror))
      return errorResponse(42205, `The ${readOnlyText(schemasTopic, mirror!)}.`, request);
    const batches = this.#batchesOf(records, partition.config.maxMessageBytes);
    if (batches === null) {
      const text = `The schema exceeds max.message.bytes of the topic ${schemasTopic}; raise that setting.`;
      return errorResponse(42209, text, request);
    }
    try {
      for (const batch of batches)
        partition.append({ batch, acks: -1, origin: "internal", currentLeaderEpoch: leaderEpoch });
      await commit();
    } catch (error) {
      if (partition.logEndOffset === offset && partition.leaderEpoch === leaderEpoch) throw error;
      throw new BrokerError("REQUEST_TIMED_OUT", expectedError(error).message);
    }
    // The next write, or this one's sender, waits for that round and reports its failure.
    view.catchUpOnce().catch(() => {});
    return response;
  }

  /** Null if one record is too large. Any prefix of a decision is safe, so it may span several batches. */
  #batchesOf(records: RegistryDecision["records"], bytesMax: number): Uint8Array[] | null {
    const { clock, codecs } = this.#deps.env;
    const timestamp = clock.wallMs();
    const groups: RegistryDecision["records"][number][][] = [];
    let bytes = Number.POSITIVE_INFINITY;
    for (const record of records) {
      const size = record.key.length + (record.value?.length ?? 0) + recordOverheadBytes;
      bytes += size;
      if (bytes > Math.min(batchBytesTarget, bytesMax / 2)) {
        groups.push([]);
        bytes = size;
      }
      groups.at(-1)!.push(record);
    }
    const batches = groups.map((group) =>
      buildBatch({ records: group.map(({ key, value }) => ({ key, value, timestamp })), codecs }),
    );
    return batches.some(({ length }) => length > bytesMax) ? null : batches;
  }

  /** Throws BrokerError. */
  #ledPartition(): Partition {
    const { metadata, replicas } = this.#deps;
    const topic = metadata.isComplete ? usableTopic(metadata.image) : null;
    const partition = topic === null ? undefined : replicas.partition(topic.topicId, 0);
    if (partition?.isLeader && partition.config.flushPolicy === "durable") return partition;
    throw this.#notLeader();
  }

  #notLeader(): BrokerError {
    const text = `broker ${this.#deps.config.nodeId} cannot confirm that it leads ${schemasTopic}`;
    return new BrokerError("NOT_LEADER_OR_FOLLOWER", text);
  }
}
