// shell: sends batches to the leaders of their partitions and handles the responses. The queues decide which
// batch is next; this file groups them into requests, one for each broker and turn of the event loop.
import type { ClientEnv } from "../../base/ports/env.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import type {
  ProduceResponse,
  ProduceResponsePartitionProduceResponse,
} from "../../proto/kafka/generated/messages.ts";
import type { Cluster } from "../cluster/cluster.ts";
import type { BrokerInfo } from "../cluster/metadata-cache.ts";
import type { Connection } from "../connection/connection.ts";
import { asError, brokerError, ClientError, isRefusal, isRetriable, mayHaveBeenWritten } from "../errors.ts";
import { emitEvent } from "../events.ts";
import { DueTimer } from "../timers.ts";
import type { Accumulator } from "./accumulator.ts";
import {
  canShareRequest,
  codesOfBadRecords,
  defaultWriteSettings,
  type WriteSettings,
} from "./atomic-group.ts";
import { type Batch, unacknowledged, type Written } from "./batch.ts";
import {
  actionOf,
  ambiguousError,
  backoffMs,
  batchFacts,
  closedBatchError,
  deletedTopicError,
  denialOf,
  expiredError,
  refusedError,
} from "./batch-errors.ts";
import { Identity } from "./identity.ts";
import {
  type InFlightRequest,
  InFlightRequests,
  type QueuedBatch,
  slowAfterMs,
} from "./in-flight-requests.ts";
import { DeletedTopics, MissingPartitions } from "./missing-partitions.ts";
import type { PartitionQueue } from "./partition-queue.ts";
import {
  bytesInRequest,
  type EncodedBatch,
  leaderHint,
  partitionResponses,
  produceApi,
  produceOutcome,
  produceRequest,
  type SenderTransaction,
  sharedBytesMax,
} from "./produce-request.ts";
import type { ProducerSettings } from "./producer-options.ts";
import type { PendingRecord } from "./record.ts";
import { RetryLimit } from "./retry-limit.ts";

interface SenderEvents {
  /** The records of a batch have their results, and their memory can be released. */
  onReported(bytes: number): void;
  /** Fails a record that is in no batch. */
  failRecord(record: PendingRecord, error: Error): void;
  /** True while a flush or a full buffer waits for the batches. */
  skipsLinger(): boolean;
  /** While it returns false, no batch is sent or retried. */
  maySend(): boolean;
}

const readyPollMs = 5;
const heldPollMs = 20;

export class Sender {
  readonly #env: ClientEnv;
  readonly #cluster: Cluster;
  readonly #settings: ProducerSettings;
  readonly #accumulator: Accumulator;
  readonly #events: SenderEvents;
  readonly #identity: Identity;
  readonly #inFlight: InFlightRequests;
  readonly #deletedTopics: DeletedTopics;
  readonly #defaults: WriteSettings;
  readonly #retryLimit: RetryLimit | null;
  /** By id of a broker whose connection is awaited: when to check that it is still a leader. */
  readonly #connecting = new Map<number, number>();
  /** By broker id: why the last attempt to connect failed. */
  readonly #connectProblems = new Map<number, Error>();
  /** By broker id: the last connection that carried records with acks 0. */
  readonly #unacknowledged = new Map<number, Connection>();
  readonly #timer: DueTimer;
  readonly #transaction: SenderTransaction | null;
  /** Callers waiting until no request is in flight. */
  #waitingForIdle: (() => void)[] = [];
  #isWoken = false;
  #isClosed = false;
  /**
   * The queue at which a request starts to collect batches. It changes, so that large queues do not starve
   * others.
   */
  #firstQueue = 0;

  constructor(
    env: ClientEnv,
    cluster: Cluster,
    settings: ProducerSettings,
    accumulator: Accumulator,
    events: SenderEvents,
    transaction: SenderTransaction | null = null,
  ) {
    this.#env = env;
    this.#transaction = transaction;
    this.#cluster = cluster;
    this.#settings = settings;
    this.#accumulator = accumulator;
    this.#events = events;
    this.#inFlight = new InFlightRequests(cluster);
    this.#deletedTopics = new DeletedTopics(settings.unknownTopicMs);
    this.#defaults = defaultWriteSettings(settings);
    const { retryDelayMs: delayMs, maxBlockMs } = settings;
    this.#retryLimit = delayMs && new RetryLimit({ delayMs, maxBlockMs, fail: this.#fail.bind(this) });
    this.#timer = new DueTimer(env.clock, () => {
      if (!this.#isClosed) this.#drain();
    });
    this.#identity = new Identity(env, cluster, settings, (refusal) => this.#onIdentity(refusal));
    const missingPartitions = new MissingPartitions({
      codecs: env.codecs,
      cache: cluster.cache,
      settings,
      accumulator,
      failQueue: (queue, errorOf) => this.#failQueue(queue, errorOf),
      failRecord: events.failRecord,
    });
    cluster.onUpdate(() => {
      this.#inFlight.dropFormerLeaders();
      this.#failDeletedTopics();
      if (cluster.lastProblem === null) missingPartitions.afterRefresh(env.clock.monotonicMs());
      // A partition without a known leader needs metadata, which the client cannot get.
      this.#failIfRefused(cluster.refusal, (leader) => cluster.cache.broker(leader) === null);
      this.#retryLimit?.afterRefresh(
        [...accumulator.active].filter(
          (queue) => queue.needsIdentity || cluster.cache.broker(this.#leaderOf(queue)) === null,
        ),
        cluster.lastProblem ?? this.#identity.lastProblem,
        env.clock.monotonicMs(),
      );
      this.wake();
    });
  }

  /**
   * Gets the producer id and connects to the leaders of these topics before there are records for them. The
   * metadata is not kept, so that the first record is partitioned by the topic as it is then. Never rejects.
   */
  async connectAhead(topics: readonly string[]): Promise<void> {
    const body = { topics: topics.map((name) => ({ name })), allowAutoTopicCreation: false };
    // If the problem lasts, the first record runs into it and reports it.
    const response = await this.#cluster.toAny(apis.Metadata, body).catch(() => null);
    if (response === null || this.#isClosed) return;
    if (this.#settings.idempotent && this.#transaction === null) this.#identity.get(-1);
    const leaders = new Set(response.topics.flatMap((topic) => topic.partitions.map((one) => one.leaderId)));
    for (const { nodeId, host, port } of response.brokers)
      if (leaders.has(nodeId))
        this.#cluster.connections.tryAddress({ host, port }, "produce").catch(() => {});
  }

  /** Schedules a pass over the queues for the end of this turn of the event loop. */
  wake(): void {
    if (this.#isWoken || this.#isClosed) return;
    this.#isWoken = true;
    this.#cluster.health.wake();
    this.#env.clock.endOfTurn(() => {
      this.#isWoken = false;
      if (!this.#isClosed) this.#drain();
    });
  }

  /** Fails all records that are not delivered yet. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#timer.close();
    for (const queue of this.#accumulator.active)
      for (const batch of queue.batches) this.#reportFailure(batch, closedBatchError(batch));
    this.#accumulator.active.clear();
  }

  /** Fails all records that are not delivered yet. Requests in flight may still write some of them. */
  failAll(error: Error): void {
    for (const queue of [...this.#accumulator.active]) this.#failQueue(queue, () => error);
    this.wake();
  }

  #failQueue(queue: PartitionQueue, errorOf: (batch: Batch) => Error): void {
    for (const batch of [...queue.batches]) {
      if (batch.hasExpired) continue;
      const error = errorOf(batch);
      if (batch.connection === null) queue.drop(batch);
      else queue.expireInFlight(batch);
      this.#reportFailure(batch, error);
    }
  }

  #failIfRefused(error: Error | null, isAffected: (leader: number) => boolean): void {
    if (!isRefusal(error)) return;
    for (const queue of [...this.#accumulator.active])
      if (isAffected(this.#leaderOf(queue))) this.#failQueue(queue, (batch) => refusedError(batch, error));
  }

  #failDeletedTopics(): void {
    const cluster = this.#cluster;
    if (cluster.lastProblem !== null) return;
    const unknown = [...this.#accumulator.active].filter(
      ({ topic, batches }) =>
        cluster.cache.errorOf(topic) === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION &&
        batches.some(({ hasExpired }) => !hasExpired),
    );
    const byTopic = Map.groupBy(unknown, ({ topic }) => topic);
    for (const topic of this.#deletedTopics.afterRefresh(byTopic.keys(), this.#env.clock.monotonicMs())) {
      // Later records look the topic up from scratch: it may be created again.
      cluster.untrack(topic);
      for (const queue of byTopic.get(topic)!) this.#failQueue(queue, deletedTopicError);
    }
  }

  /** Resolves when no request is in flight. */
  idle(): Promise<void> {
    if (this.#inFlight.isEmpty) return Promise.resolve();
    return new Promise((resolve) => this.#waitingForIdle.push(resolve));
  }

  get hasUnacknowledged(): boolean {
    return this.#unacknowledged.size > 0;
  }

  /** Waits until the brokers have read the records with acks 0, which closing a connection would discard. */
  async drainUnacknowledged(timeoutMs: number): Promise<void> {
    await Promise.all([...this.#unacknowledged.values()].map((one) => one.caughtUp(timeoutMs)));
  }

  #drain(): void {
    const nowMs = this.#env.clock.monotonicMs();
    const byLeader = new Map<number, PartitionQueue[]>();
    let dueMs = this.#inFlight.checkWaits(nowMs);
    let isLeaderMissing = false;
    for (const queue of this.#accumulator.active) {
      this.#expireBatches(queue, nowMs);
      for (const batch of queue.closeGap()) this.#reportFailure(batch, ambiguousError(batch));
      if (queue.isEmpty) {
        this.#accumulator.active.delete(queue);
        continue;
      }
      dueMs = Math.min(dueMs, queue.nextDueMs(nowMs));
      if (!this.#prepareIdentity(queue)) continue;
      const leader = this.#leaderOf(queue);
      if (this.#cluster.cache.broker(leader) === null) {
        isLeaderMissing = true;
        continue;
      }
      queue.setLeader(leader);
      const queues = byLeader.get(leader);
      if (queues === undefined) byLeader.set(leader, [queue]);
      else queues.push(queue);
    }
    if (byLeader.size > 0 && !this.#events.maySend()) {
      this.#timer.atLatest(nowMs + heldPollMs);
      return;
    }
    for (const [leader, queues] of byLeader) {
      dueMs = Math.min(dueMs, this.#sendTo(this.#cluster.cache.broker(leader)!, queues, nowMs));
    }
    if (isLeaderMissing) this.#cluster.requestRefresh();
    // With no connection and no work left, the deadline of a finished batch must not keep the process alive.
    if (this.#accumulator.active.size === 0 && this.#cluster.lastProblem !== null) this.#timer.clear();
    this.#timer.atLatest(dueMs);
  }

  /** Returns false if the queue has to wait for its producer id, or for its transaction. */
  #prepareIdentity(queue: PartitionQueue): boolean {
    if (this.#transaction !== null) {
      // What is left of an aborted transaction does not belong to the next one.
      if (!queue.hasWaiting) return false;
      const identity = this.#transaction.identityFor(queue);
      return identity !== null && (queue.identity === identity || queue.restart(identity));
    }
    if (!queue.needsIdentity) return true;
    const identity = this.#identity.get(queue.usedUpProducerId);
    if (identity !== null) queue.setIdentity(identity);
    return identity !== null;
  }

  /** Returns when to try again if nothing else happens first; Infinity for never. */
  #sendTo(broker: BrokerInfo, queues: readonly PartitionQueue[], nowMs: number): number {
    const skipsLinger = this.#events.skipsLinger();
    const connection = this.#cluster.connections.ready(broker, "produce");
    if (connection === null) return this.#awaitConnection(broker, nowMs);
    this.#cluster.refreshIfOverdue(nowMs);
    if (connection.throttledUntilMs > nowMs) return connection.throttledUntilMs;
    while (connection.isOpen && connection.inFlight < this.#settings.maxInFlight) {
      const batches: QueuedBatch[] = [];
      let shared: WriteSettings | null = null;
      let room = sharedBytesMax(this.#settings.maxRequestBytes);
      for (let index = 0; index < queues.length; index++) {
        const queue = queues[(this.#firstQueue + index) % queues.length]!;
        const batch = queue.nextToSend(connection, nowMs, skipsLinger);
        if (batch === null) continue;
        const settings = batch.atomic ?? this.#defaults;
        // Records with acks 0 count as delivered once they are sent, so the connection must not hold them
        // back. Without responses, a backlog is the only sign that the broker throttles the client.
        if (shared === null && settings.acks === 0 && (!connection.isReady(nowMs) || connection.isBackedUp))
          return nowMs + readyPollMs;
        shared ??= settings;
        if (!canShareRequest(shared, settings)) continue;
        if (batches.length > 0 && bytesInRequest(batch) > room) continue;
        room -= bytesInRequest(batch);
        batches.push({ queue, batch });
        queue.onSend(batch, connection);
        if (batch.sentCount === 1) this.#accumulator.onBatchSent(batch);
      }
      if (shared === null) break;
      this.#firstQueue = (this.#firstQueue + 1) & 0xffff;
      this.#send({ broker, connection, batches }, shared);
    }
    // The requests of a producer that shares the connection do not wake this one when they end.
    return connection.inFlight >= this.#settings.maxInFlight && this.#inFlight.isEmpty
      ? nowMs + readyPollMs
      : Number.POSITIVE_INFINITY;
  }

  #awaitConnection(broker: BrokerInfo, nowMs: number): number {
    const dueMs = this.#connecting.get(broker.id);
    if (dueMs === undefined) this.#connect(broker);
    const isSlow = dueMs !== undefined && nowMs >= dueMs;
    if (dueMs === undefined || isSlow) this.#connecting.set(broker.id, nowMs + slowAfterMs);
    // The broker may be dead: then metadata must be refreshed more often than connections are tried.
    // With acks 0, closing the connection is also how a former leader refuses records.
    if (this.#unacknowledged.delete(broker.id) || this.#connectProblems.has(broker.id) || isSlow)
      this.#cluster.requestRefresh();
    return this.#connecting.get(broker.id)!;
  }

  #connect(broker: BrokerInfo): void {
    this.#cluster.connections
      .connect(broker, "produce")
      .then(
        () => void this.#connectProblems.delete(broker.id),
        (error: Error) => {
          this.#connectProblems.set(broker.id, error);
          if (!this.#isClosed) this.#failIfRefused(error, (leader) => leader === broker.id);
          for (const queue of [...this.#accumulator.active])
            if (this.#leaderOf(queue) === broker.id)
              this.#retryLimit?.afterConnectFailure(queue, error, this.#env.clock.monotonicMs());
          this.#cluster.requestRefresh();
        },
      )
      .finally(() => {
        this.#connecting.delete(broker.id);
        this.wake();
      });
  }

  #send(
    { broker, connection, batches: candidates }: InFlightRequest,
    { acks, timeoutMs }: WriteSettings,
  ): void {
    let versionMin = 3;
    const encoded: EncodedBatch[] = [];
    const batches: QueuedBatch[] = [];
    for (const item of candidates) {
      const { batch } = item;
      const { compression } = batch.atomic ?? this.#defaults;
      if (compression === "zstd") versionMin = 7;
      try {
        const bytes = batch.encode(this.#env.codecs, compression, this.#transaction !== null);
        encoded.push({ batch, bytes });
        batches.push(item);
      } catch (error) {
        this.#fail(item.queue, batch, asError(error));
      }
    }
    if (batches.length === 0) return;
    const transactionalId = this.#transaction?.transactionalId ?? null;
    const body = produceRequest(encoded, { acks, timeoutMs, transactionalId });
    const versions = { min: versionMin, ...this.#transaction?.produceVersions };
    const options = { timeoutMs: this.#settings.requestTimeoutMs, versions };
    const request: InFlightRequest = { broker, connection, batches };
    if (acks === 0) {
      try {
        connection.sendWithoutResponse(produceApi, body, options);
        this.#unacknowledged.set(broker.id, connection);
        for (const item of batches) this.#complete(item, unacknowledged);
        this.wake();
      } catch (error) {
        this.#onRequestFailed(request, asError(error));
      }
      return;
    }
    this.#inFlight.add(request);
    connection.request(produceApi, body, options).then(
      (response) => this.#onResponse(request, response),
      (error: Error) => this.#onRequestFailed(request, error),
    );
    this.#timer.atLatest(this.#env.clock.monotonicMs() + slowAfterMs);
  }

  #endRequest(request: InFlightRequest): void {
    this.#inFlight.delete(request);
    if (!this.#inFlight.isEmpty) return;
    for (const resolve of this.#waitingForIdle.splice(0)) resolve();
  }

  #onResponse(request: InFlightRequest, response: ProduceResponse): void {
    this.#endRequest(request);
    if (this.#isClosed) return;
    const responses = partitionResponses(response);
    for (const item of request.batches) {
      const { batch } = item;
      const partitionResponse = responses.get(batch.topic)?.get(batch.partition);
      if (partitionResponse !== undefined) {
        this.#onBatchResponse(item, partitionResponse, response, request);
        continue;
      }
      const text = `${actionOf(batch)}: the response does not contain the partition`;
      batch.lastError = new ClientError("MALFORMED_ANSWER", text);
      batch.mayHaveBeenWritten = true;
      this.#retry(item, request.broker);
    }
    this.wake();
  }

  #onBatchResponse(
    item: QueuedBatch,
    partitionResponse: ProduceResponsePartitionProduceResponse,
    response: ProduceResponse,
    { broker, connection }: InFlightRequest,
  ): void {
    const { batch, queue } = item;
    const outcome = produceOutcome(partitionResponse, this.#settings.idempotent);
    if (partitionResponse.errorCode !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
      this.#deletedTopics.exists(batch.topic);
    if (outcome.kind === "written") {
      this.#complete(item, outcome);
      return;
    }
    const action = `${actionOf(batch)} at broker ${broker.id}`;
    const { errorCode, errorMessage } = partitionResponse;
    if (batch.atomic !== null && codesOfBadRecords.has(errorCode)) {
      if (this.#split(item, outcome.kind === "tooLarge")) return;
      if (outcome.kind !== "retry") queue.takeBackSequence(batch);
    }
    if (outcome.kind === "refused") {
      const transactionalId = this.#transaction?.transactionalId ?? null;
      const denial = denialOf(batch, partitionResponse, connection.who, transactionalId);
      const error = brokerError(action, errorCode, denial ?? outcome.message);
      if (batch.mayHaveBeenWritten) error.mayHaveBeenWritten = true;
      this.#fail(queue, batch, error);
      return;
    }
    const error = brokerError(action, errorCode, errorMessage);
    batch.lastError = error;
    if (outcome.kind === "tooLarge") {
      if (batch.mayHaveBeenWritten) error.mayHaveBeenWritten = true;
      if (!this.#split(item, true)) this.#fail(queue, batch, error);
      return;
    }
    // Sequence gaps in a transaction need no repair, because the next transaction has a new epoch.
    if (outcome.kind === "sequenceError" && this.#transaction !== null && queue.batches[0] === batch) {
      this.#fail(queue, batch, error);
      return;
    }
    if (outcome.kind === "sequenceError") {
      const { topic, partition, sequence } = batch;
      this.#env.log.debug({ topic, partition, sequence, reason: error.message }, "sequence refused");
      if (queue.onSequenceError(batch, this.#retryAtMs(batch)) === "ambiguous") {
        this.#reportFailure(batch, ambiguousError(batch));
      }
      return;
    }
    if (!outcome.wroteNothing) batch.mayHaveBeenWritten = true;
    const knowsNewLeader =
      outcome.leaderMayHaveChanged && this.#cluster.applyHint(leaderHint(batch, partitionResponse, response));
    if (outcome.leaderMayHaveChanged && !knowsNewLeader) this.#cluster.requestRefresh();
    this.#retry(item, broker, knowsNewLeader);
  }

  /** There is no backoff if the batch goes to another broker than the one at which it has failed. */
  #retry({ queue, batch }: QueuedBatch, failedAt: BrokerInfo, isDue = false): void {
    if (this.#retryLimit?.afterFailure(queue, batch, this.#env.clock.monotonicMs()) === false) return;
    const atMs = this.#retryLimit?.retryAtMs(batch, this.#retryAtMs(batch)) ?? this.#retryAtMs(batch);
    this.#reportRetry(batch);
    queue.retry(batch, isDue || this.#leaderOf(batch) !== failedAt.id ? 0 : atMs);
  }

  /** Returns false if the batch cannot be split. */
  #split({ batch, queue }: QueuedBatch, isTooLarge: boolean): boolean {
    if (!queue.split(batch, this.#env.codecs, this.#env.clock.monotonicMs(), isTooLarge)) return false;
    const { topic, partition, recordCount: records, byteLength: bytes } = batch;
    this.#env.log.debug({ topic, partition, records, bytes }, "splitting a batch that was refused");
    this.#reportRetry(batch);
    return true;
  }

  /** No response will come. */
  #onRequestFailed(request: InFlightRequest, error: Error): void {
    this.#endRequest(request);
    if (this.#isClosed) return;
    for (const { batch, queue } of request.batches) {
      if (!isRetriable(error)) {
        this.#fail(queue, batch, error);
        continue;
      }
      if (mayHaveBeenWritten(error)) batch.mayHaveBeenWritten = true;
      batch.lastError = error;
      this.#retry({ queue, batch }, request.broker);
    }
    this.#cluster.requestRefresh();
    this.wake();
  }

  #complete({ batch, queue }: QueuedBatch, written: Written): void {
    const nowMs = this.#env.clock.monotonicMs();
    queue.onWritten(batch, nowMs);
    const { onEvent } = this.#settings;
    if (onEvent !== null) {
      emitEvent(onEvent, {
        kind: "batchDelivered",
        ...batchFacts(batch),
        waitedMs: nowMs - batch.createdAtMs,
      });
    }
    const bytes = batch.reservedBytes;
    batch.reservedBytes = 0;
    batch.reportSuccess(written, this.#onReportThrew);
    if (bytes > 0) this.#events.onReported(bytes);
  }

  #fail(queue: PartitionQueue, batch: Batch, error: Error): void {
    queue.drop(batch);
    if (!batch.hasExpired) this.#reportFailure(batch, error);
    this.wake();
  }

  #reportFailure(batch: Batch, error: Error): void {
    const bytes = batch.reservedBytes;
    batch.reservedBytes = 0;
    const { onEvent } = this.#settings;
    if (onEvent !== null) emitEvent(onEvent, { kind: "batchFailed", ...batchFacts(batch), error });
    batch.reportFailure(error, this.#onReportThrew);
    if (bytes > 0) this.#events.onReported(bytes);
  }

  #reportRetry(batch: Batch): void {
    const { onEvent } = this.#settings;
    if (onEvent === null || batch.lastError === null) return;
    emitEvent(onEvent, { kind: "batchRetried", ...batchFacts(batch), error: batch.lastError });
  }

  readonly #onReportThrew = (error: Error): void => {
    this.#env.log.error({ reason: error.message }, "a delivery callback threw an error");
  };

  #expireBatches(queue: PartitionQueue, nowMs: number): void {
    for (const batch of queue.expired(nowMs)) {
      const error = expiredError(batch, this.#settings.deliveryTimeoutMs, this.lastProblemOf(batch));
      if (batch.connection !== null) queue.expireInFlight(batch);
      else queue.drop(batch);
      this.#reportFailure(batch, error);
    }
  }

  lastProblemOf(batch: Batch): Error | null {
    return (
      batch.lastError ??
      this.#connectProblems.get(this.#leaderOf(batch)) ??
      this.#identity.lastProblem ??
      this.#cluster.lastProblem
    );
  }

  /** There is a producer id, or the cluster refused one. */
  #onIdentity(refusal: Error | null): void {
    if (refusal !== null) {
      for (const queue of [...this.#accumulator.active]) {
        if (!queue.needsIdentity) continue;
        for (const batch of [...queue.batches]) {
          queue.drop(batch);
          this.#reportFailure(batch, refusal);
        }
      }
    }
    this.wake();
  }

  #retryAtMs(batch: Batch): number {
    return this.#env.clock.monotonicMs() + backoffMs(this.#settings, batch, this.#env.random.float());
  }

  #leaderOf({ topic, partition }: { topic: string; partition: number }): number {
    return this.#cluster.cache.partition(topic, partition)?.leader ?? -1;
  }
}
