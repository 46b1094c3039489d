// shell: Fetch. Reads the requested partitions; if they have less than the client wants, and no errors, it
// waits until one of them changes, time is up or the client has gone, and reads again. Sessions decide which
// partitions a request is for and which results the response carries; the reads are the same with and without
// one.
//
// Source: kafka-protocol Fetch; KIP-74 (the first batch is sent whole), KIP-227 (sessions)
import { limits } from "../../base/limits.ts";
import { Sweeper } from "../../base/sweeper.ts";
import { zeroUuid } from "../../base/uuid.ts";
import { waitForChange } from "../../base/with-timeout.ts";
import type { MetadataImage, PartitionImage, TopicImage } from "../../cluster/metadata/image.ts";
import { findTopic } from "../../cluster/metadata/image.ts";
import { endOfBatches, selectReadReplica } from "../../cluster/replication/partition-reads.ts";
import type { NotLoadedError } from "../../cluster/replication/remote-log.ts";
import { batch } from "../../proto/batch/header.ts";
import type { RequestContext, Rights } from "../../proto/broker-api.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import type { RequestOf, ResponseOf } from "../../proto/kafka/apis.ts";
import { rackAwareSelector } from "../config/broker-settings.ts";
import type { BrokerDeps, ClientPartition } from "./deps.ts";
import { type PartitionProgress, ReadAhead } from "./fetch-read-ahead.ts";
import { FetchSessions, sessionErrorResponse } from "./fetch-sessions.ts";
import {
  brokerAddress,
  type CurrentLeader,
  expectedError,
  isAlive,
  LeaderHints,
  noLeaderHint,
  requireReplica,
} from "./lookups.ts";
import { ResponseSpace } from "./response-space.ts";

type FetchResponse = ResponseOf<"Fetch">;

const sessionIdleMsMax = 600_000;
/** How long a fetch without records waits for tiered storage, even if its client asked for less. */
const remoteWaitMs = 2_000;

export class FetchHandler {
  readonly #deps: BrokerDeps;
  readonly #sessions: FetchSessions;
  readonly #readAhead: ReadAhead;
  /** Requests that wait for data. */
  #waiting = 0;
  readonly #sweeper: Sweeper;

  constructor(deps: BrokerDeps) {
    this.#deps = deps;
    const slots = deps.config.values.need("max.incremental.fetch.session.cache.slots");
    this.#sessions = new FetchSessions({ slots, random: deps.random, memory: deps.memory.of.sessions });
    this.#readAhead = new ReadAhead(deps.clock, deps.memory);
    // A consumer that pauses for longer starts a new session, as it would open a new connection.
    const { connectionIdleMs } = deps.config;
    const idleMs = connectionIdleMs < 0 ? sessionIdleMsMax : Math.min(connectionIdleMs, sessionIdleMsMax);
    this.#sweeper = new Sweeper(deps.clock, Math.max(1_000, idleMs / 10), () => {
      this.#sessions.expire(deps.clock.monotonicMs() - idleMs);
      return this.#sessions.size;
    });
  }

  async handle(received: FetchRequest, context: RequestContext): Promise<FetchResponse> {
    checkRequest(received);
    const { clock } = this.#deps;
    const usesTopicIds = context.apiVersion >= firstVersionWithTopicIds;
    const startedMs = clock.monotonicMs();
    const scope = this.#sessions.open(received, usesTopicIds, startedMs, context.principal);
    if (typeof scope === "string") return sessionErrorResponse(scope);
    const request = scope.topics === received.topics ? received : { ...received, topics: scope.topics };
    const deadlineMs = startedMs + Math.max(0, request.maxWaitMs);
    const room = new ResponseSpace(context.responseBuffers, this.#deps.memory.of.responses);
    const readAhead = this.#readAhead;
    const options: ReadingOptions = { room, readAhead, skipsUncached: true, unconfirmed: undefined };
    let fetched: FetchedPartitions;
    for (;;) {
      try {
        fetched = readPartitions(this.#deps, request, context, options);
      } finally {
        room.endTurn();
      }
      const { isEnough, lacksMemory, loading, downloads, replicas } = fetched;
      if (context.signal.cancelled || (!lacksMemory && (isEnough || options.unconfirmed))) break;
      const untilMs = fetched.awaitsDownload ? Math.max(deadlineMs, startedMs + remoteWaitMs) : deadlineMs;
      const leftMs = this.#waiting < limits.waitingFetchesMax ? untilMs - clock.monotonicMs() : 0;
      if (!lacksMemory && loading.length === 0 && leftMs <= 0 && !this.#deps.hasLostController()) break;
      // A waiting fetch holds no records.
      room.clear();
      fetched.responses.length = fetched.progress.length = 0;
      if (loading.length > 0) {
        await Promise.all(loading);
        options.skipsUncached = false;
      } else if (lacksMemory) await room.awaitTurn(context.signal);
      else if (leftMs > 0) {
        const sources = request.isolationLevel === 1 ? replicas.map(stableOffsetOf) : replicas;
        await this.#waitForChange([...sources, ...downloads], leftMs, context);
        options.skipsUncached = true;
      } else {
        options.unconfirmed = await this.#unconfirmedLeaders(replicas);
        options.skipsUncached = false;
      }
    }
    if (fetched.lacksMemory || context.quota?.admitFetch(recordBytesOf(fetched.responses)) === false) {
      room.clear();
      // An existing session continues and has noted nothing of these results. A new one is not created.
      const sessionId = received.sessionEpoch > 0 ? received.sessionId : 0;
      return { throttleTimeMs: 0, errorCode: ErrorCode.NONE, sessionId, responses: [], nodeEndpoints: [] };
    }
    // Nothing may be awaited between the last read and this call: the records can be in its buffers.
    readAhead.served(fetched.progress, context);
    const { sessionId, responses } = scope.respond(fetched.responses, clock.monotonicMs());
    if (sessionId !== 0) this.#sweeper.schedule();
    const { endpoints: nodeEndpoints } = fetched.hints;
    return { throttleTimeMs: 0, errorCode: ErrorCode.NONE, sessionId, responses, nodeEndpoints };
  }

  /**
   * A leader that is cut off would keep its consumers waiting while its successor takes writes. If only the
   * controllers are down, the followers confirm it.
   */
  async #unconfirmedLeaders(replicas: readonly ClientPartition[]): Promise<Set<ClientPartition>> {
    const leaders = replicas.filter(({ isLeader }) => isLeader);
    const confirmed = await this.#deps.leadership.confirm(leaders);
    return new Set(leaders.filter((replica) => !confirmed.has(replica)));
  }

  /** Resolves when a partition has changed, after `timeoutMs`, or when the client has gone. */
  async #waitForChange(
    partitions: readonly Pick<ClientPartition, "watch">[],
    timeoutMs: number,
    { signal }: RequestContext,
  ): Promise<void> {
    const cancelled = { watch: (listener: () => void) => signal.onCancel(listener) };
    this.#waiting += 1;
    await waitForChange(this.#deps.clock, timeoutMs, [...partitions, cancelled]);
    this.#waiting -= 1;
  }
}

/**
 * For readers of committed records. While a transaction is open, the high watermark may move a thousand times
 * a second, without making any record visible to them.
 */
function stableOffsetOf(replica: ClientPartition): Pick<ClientPartition, "watch"> {
  const { lastStableOffset, leaderEpoch, role } = replica;
  return {
    watch: (listener) =>
      replica.watch(() => {
        const isSameRole = replica.role === role && replica.leaderEpoch === leaderEpoch;
        if (!isSameRole || replica.lastStableOffset !== lastStableOffset) listener();
      }),
  };
}

function recordBytesOf(topics: readonly TopicResult[]): number {
  let bytes = 0;
  for (const { partitions } of topics) for (const { records } of partitions) bytes += records?.length ?? 0;
  return bytes;
}

function checkRequest({ replicaId, replicaState }: FetchRequest): void {
  if (replicaId >= 0 || replicaState.replicaId >= 0) {
    const text = "brokers replicate over their own protocol; a fetch is for consumers";
    throw new BrokerError("CLUSTER_AUTHORIZATION_FAILED", text);
  }
}

type FetchRequest = RequestOf<"Fetch">;
type RequestedTopic = FetchRequest["topics"][number];
type RequestedPartition = RequestedTopic["partitions"][number];
type TopicResult = ResponseOf<"Fetch">["responses"][number];
type PartitionResult = TopicResult["partitions"][number];

interface FetchedPartitions {
  readonly responses: TopicResult[];
  /**
   * There are as many records as the client wants or its limits allow, or something that must be sent at
   * once: an error, or a log that diverges from the client's.
   */
  readonly isEnough: boolean;
  /** The memory budget had no room for the records, so these results must not be sent. */
  readonly lacksMemory: boolean;
  /** The partitions that could be read. */
  readonly replicas: ClientPartition[];
  readonly hints: LeaderHints;
  /** Loads of records from the disk into memory. Until they end, their partitions seem to have no records. */
  readonly loading: readonly Promise<void>[];
  /** Loads from tiered storage, which outlive the request. No partition waits for those of another. */
  readonly downloads: readonly NotLoadedError[];
  /** One of those is in progress, and there are no records yet. */
  readonly awaitsDownload: boolean;
  /** The partitions whose reader is behind, or was until this read. */
  readonly progress: PartitionProgress[];
}

interface ReadingOptions {
  readonly room: ResponseSpace;
  readonly readAhead: ReadAhead;
  /**
   * Records that are not in memory are left out, and their load is started. Otherwise the read waits for the
   * disk, and blocks the thread.
   */
  skipsUncached: boolean;
  /**
   * Leaders that may have been replaced. Once they have no more records, they make the client refresh its
   * metadata.
   */
  unconfirmed: ReadonlySet<ClientPartition> | undefined;
  /** The partition with which a rationed read begins, counted over all topics. */
  first?: number;
}

const firstVersionWithTopicIds = 13;
/** From this version on clients send their rack, and a follower may serve them. */
const firstVersionWithRack = 11;
const nothing = new Uint8Array(0);

function readPartitions(
  deps: BrokerDeps,
  request: FetchRequest,
  context: RequestContext,
  options: ReadingOptions,
): FetchedPartitions {
  const reader = new Reader(deps, request, context, options);
  const responses = reader.readAll();
  const { replicas, hints, loading, progress, downloads, awaitsDownload } = reader;
  // As with the disk, a response without records or errors would suggest that none exist.
  if (awaitsDownload)
    for (const result of reader.downloading)
      Object.assign(
        result,
        errorResult(result.partitionIndex, ErrorCode.REPLICA_NOT_AVAILABLE, noLeaderHint),
      );
  const lacksMemory = reader.lacksMemory || !options.room.mayKeep();
  // A request without partitions has nothing to wait for.
  const isEnough = (reader.isEnough && !reader.looksLikeGap) || replicas.length === 0;
  return { responses, isEnough, lacksMemory, replicas, hints, loading, downloads, awaitsDownload, progress };
}

class Reader {
  readonly replicas: ClientPartition[] = [];
  readonly hints: LeaderHints;
  readonly loading: Promise<void>[] = [];
  readonly downloads: NotLoadedError[] = [];
  /** The results of the partitions whose download is in progress. */
  readonly downloading: PartitionResult[] = [];
  readonly progress: PartitionProgress[] = [];
  readonly #deps: BrokerDeps;
  readonly #request: FetchRequest;
  readonly #options: ReadingOptions;
  readonly #byId: boolean;
  readonly #knowsFollowers: boolean;
  readonly #rack: string;
  readonly #listenerName: string;
  readonly #rights: Rights | undefined;
  readonly #bytesWanted: number;
  readonly #bytesMax: number;
  /** True if the memory budget allows less than the client does. */
  readonly #isRationed: boolean;
  readonly #isExhausted: boolean;
  #bytesLeft: number;
  /** The bytes of batches with records. Batches without any are sent only when time is up. */
  #bytes = 0;
  /** What counts towards `#bytesWanted`. */
  #bytesCounted = 0;
  #mustRespond = false;
  #isCutShort = false;

  constructor(deps: BrokerDeps, request: FetchRequest, context: RequestContext, options: ReadingOptions) {
    this.#deps = deps;
    this.#request = request;
    this.#options = options;
    this.#byId = context.apiVersion >= firstVersionWithTopicIds;
    this.#knowsFollowers = context.apiVersion >= firstVersionWithRack;
    const isRackAware = deps.config.values.get("replica.selector.class") === rackAwareSelector;
    this.#rack = isRackAware && this.#knowsFollowers ? request.rackId : "";
    this.#listenerName = context.listenerName;
    this.#rights = context.rights;
    const quotaBytes = context.quota?.fetchBytesMax ?? request.maxBytes;
    this.#bytesMax = Math.max(0, Math.min(request.maxBytes, deps.config.fetchBytesMax, quotaBytes));
    const { bytes, isExhausted } = options.room.allowance();
    this.#isRationed = bytes < this.#bytesMax;
    this.#isExhausted = isExhausted;
    this.#bytesLeft = Math.min(bytes, this.#bytesMax);
    this.#bytesWanted = Math.min(request.minBytes, this.#bytesLeft);
    this.hints = new LeaderHints(deps.metadata.image, context.listenerName);
  }

  /** Nothing is free, and even the first batch is too large to be sent regardless. */
  get lacksMemory(): boolean {
    return this.#isExhausted && this.#isCutShort && this.#bytes === 0;
  }

  get isEnough(): boolean {
    return (
      this.#mustRespond || (this.#isCutShort && this.#bytes > 0) || this.#bytesCounted >= this.#bytesWanted
    );
  }

  /** Records are still loading, but a response with neither records nor errors suggests that none exist. */
  get looksLikeGap(): boolean {
    return this.loading.length + this.downloads.length > 0 && this.#bytes === 0 && !this.#mustRespond;
  }

  get awaitsDownload(): boolean {
    return this.downloading.length > 0 && this.#bytes === 0;
  }

  readAll(): TopicResult[] {
    const first = this.#firstToRead();
    return first === 0 ? this.#request.topics.map((topic) => this.#topic(topic)) : this.#readRotated(first);
  }

  #topic(requested: RequestedTopic): TopicResult {
    const found = this.#readableTopic(requested);
    const partitions = requested.partitions.map((partition) => this.#partition(found, partition));
    return { topic: requested.topic, topicId: this.#byId ? requested.topicId : zeroUuid, partitions };
  }

  /** The results are still in the order of the request. */
  #readRotated(first: number): TopicResult[] {
    const { topics } = this.#request;
    const found = topics.map((topic) => this.#readableTopic(topic));
    const results = topics.map(({ topic, topicId, partitions }) => ({
      topic,
      topicId: this.#byId ? topicId : zeroUuid,
      partitions: new Array<PartitionResult>(partitions.length),
    }));
    const readRange = (from: number, to: number): void => {
      for (let topic = 0, before = 0; topic < topics.length && before < to; topic++) {
        const { partitions } = topics[topic]!;
        for (let at = Math.max(0, from - before); at < partitions.length && before + at < to; at++)
          results[topic]!.partitions[at] = this.#partition(found[topic]!, partitions[at]!);
        before += partitions.length;
      }
    };
    readRange(first, Number.POSITIVE_INFINITY);
    readRange(0, first);
    return results;
  }

  /**
   * A client whose own limits leave room for all its partitions need not rotate them. If the budget may cut
   * the response short, every other read therefore begins at a random one, or the last ones would starve.
   * The rest keep the client's order, by which it gets batches above its limit for a partition (KIP-74).
   */
  #firstToRead(): number {
    if (!this.#isRationed) return 0;
    let count = 0;
    let bytes = 0;
    for (const { partitions } of this.#request.topics) {
      count += partitions.length;
      for (const { partitionMaxBytes } of partitions) bytes += partitionMaxBytes;
    }
    if (bytes <= this.#bytesLeft) return 0;
    // Each read of one request begins at the same partition, whose records may have been loaded for it.
    this.#options.first ??= Math.max(0, Math.floor((2 * this.#deps.random.float() - 1) * count));
    return this.#options.first;
  }

  /**
   * The topic or an error code. The right to read is checked before a name is looked up, so that hidden and
   * missing topics look alike.
   */
  #readableTopic({ topic, topicId }: RequestedTopic): TopicImage | number {
    const { image, isCurrent } = this.#deps.metadata;
    // This broker leads nothing yet, and may not know the topic.
    if (!isCurrent) return ErrorCode.NOT_LEADER_OR_FOLLOWER;
    const byId = this.#byId ? image.topics.get(topicId) : null;
    if (byId === undefined) return ErrorCode.UNKNOWN_TOPIC_ID;
    const denial = this.#rights?.denial("READ", "TOPIC", byId?.name ?? topic);
    return denial?.code ?? byId ?? findTopic(image, topic) ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
  }

  #partition(topic: TopicImage | number, requested: RequestedPartition): PartitionResult {
    // Throwing would take longer than all the rest, and a request may list 100,000 such partitions.
    if (typeof topic === "number") return this.#failed(requested, topic);
    const partition = topic.partitions[requested.partition];
    if (partition === undefined) return this.#failed(requested, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
    try {
      const replica = requireReplica(this.#deps, partition);
      const before = this.downloads.length;
      const result = this.#read(replica, requested);
      const download = this.downloads[before];
      // The error does not end the wait, or the client would ask again at once.
      if (download?.hasFailed) return errorResult(requested.partition, download.code, noLeaderHint);
      if (download !== undefined) this.downloading.push(result);
      if (result.records?.length || !this.#options.unconfirmed?.has(replica)) return result;
      throw new BrokerError(
        "NOT_LEADER_OR_FOLLOWER",
        "this broker cannot confirm that it is still the leader",
      );
    } catch (error) {
      return this.#failed(requested, expectedError(error).code, partition);
    }
  }

  #failed(requested: RequestedPartition, code: number, partition?: PartitionImage): PartitionResult {
    this.#mustRespond = true;
    return errorResult(requested.partition, code, this.hints.hint(code, partition));
  }

  #read(replica: ClientPartition, requested: RequestedPartition): PartitionResult {
    const isCommitted = this.#request.isolationLevel === 1;
    const preferred = this.#rack === "" ? null : this.#preferredReplica(replica, requested);
    const maxBytes =
      preferred === null ? Math.max(0, Math.min(requested.partitionMaxBytes, this.#bytesLeft)) : 0;
    const { room, readAhead, skipsUncached } = this.#options;
    const expected = readAhead.expected(replica, requested.fetchOffset);
    const loadingBefore = this.loading.length + this.downloads.length;
    const result = replica.read({
      offset: requested.fetchOffset,
      maxBytes,
      // The first records are sent even if they are larger than the limit. Otherwise the client could never
      // get past them.
      minOneBatch: this.#bytes === 0 && preferred === null && !this.#isExhausted,
      isolation: isCommitted ? "readCommitted" : "readUncommitted",
      currentLeaderEpoch: requested.currentLeaderEpoch,
      lastFetchedEpoch: requested.lastFetchedEpoch,
      mayReadFollower: this.#knowsFollowers,
      room,
      ahead: expected?.batches,
      onCold: skipsUncached ? (loading) => void this.loading.push(loading) : undefined,
      onRemote: (error) => void this.downloads.push(error),
    });
    const isUncached = this.loading.length + this.downloads.length > loadingBefore;
    this.replicas.push(replica);
    const { records, diverging } = result;
    const bytes = holdsRecords(records) ? records.length : 0;
    this.#bytes += bytes;
    this.#bytesCounted += bytes;
    const next = endOfBatches(records, requested.fetchOffset);
    const isBehind = next < result.readableEnd;
    // As in Kafka, a read that ended at its limit counts as `maxBytes`: waiting would not bring more.
    if (!this.isEnough && !isUncached && isBehind) this.#bytesCounted += Math.max(0, maxBytes - bytes);
    if (records.length > 0 && (isBehind || expected !== undefined)) {
      const nextBytesMax = Math.min(requested.partitionMaxBytes, this.#bytesMax);
      this.progress.push({ replica, expected, records, next, isBehind, maxBytes: nextBytesMax });
    }
    this.#bytesLeft = Math.max(0, this.#bytesLeft - records.length);
    if (diverging !== null || preferred !== null) this.#mustRespond = true;
    else if (
      isBehind &&
      !isUncached &&
      (this.#isExhausted || (this.#isRationed && maxBytes < requested.partitionMaxBytes))
    ) {
      // What is left is less than a batch. Offering it to each further partition would cost a read each.
      this.#bytesLeft = 0;
      this.#isCutShort = true;
    }
    return {
      partitionIndex: requested.partition,
      errorCode: ErrorCode.NONE,
      highWatermark: result.highWatermark,
      lastStableOffset: result.lastStableOffset,
      logStartOffset: result.logStartOffset,
      divergingEpoch: diverging === null ? noEpochEnd : { epoch: diverging.epoch, endOffset: diverging.end },
      currentLeader: noLeaderHint,
      snapshotId: noSnapshot,
      abortedTransactions: isCommitted ? result.abortedTransactions : null,
      preferredReadReplica: preferred ?? -1,
      records,
    };
  }

  #preferredReplica(replica: ClientPartition, { fetchOffset: offset }: RequestedPartition): number | null {
    const { nodeId, metadata } = this.#deps;
    const reader = { image: metadata.image, listenerName: this.#listenerName, nodeId };
    return preferredReplica(replica, { ...reader, rack: this.#rack, offset });
  }
}

/** Compaction leaves batches without records. When a read starts with one, it contains nothing else. */
function holdsRecords(records: Uint8Array): boolean {
  return records.length > 0 && batch.recordCount(records, 0) > 0;
}

const noEpochEnd = { epoch: -1, endOffset: -1 };
const noSnapshot = { epoch: -1, endOffset: -1 };

function errorResult(
  partitionIndex: number,
  errorCode: number,
  currentLeader: CurrentLeader,
): PartitionResult {
  return {
    partitionIndex,
    errorCode,
    highWatermark: -1,
    lastStableOffset: -1,
    logStartOffset: -1,
    divergingEpoch: noEpochEnd,
    currentLeader,
    snapshotId: noSnapshot,
    abortedTransactions: null,
    preferredReadReplica: -1,
    records: nothing,
  };
}

/**
 * Returns null if the client should stay with this broker. A follower never sends clients to another
 * broker.
 */
function preferredReplica(
  replica: Pick<ClientPartition, "isLeader" | "inSyncFollowers">,
  reader: {
    readonly image: MetadataImage;
    readonly listenerName: string;
    readonly nodeId: number;
    readonly rack: string;
    readonly offset: number;
  },
): number | null {
  if (!replica.isLeader) return null;
  const { image, listenerName, nodeId, rack, offset } = reader;
  const followers = [];
  for (const follower of replica.inSyncFollowers()) {
    const broker = image.brokers.get(follower.nodeId);
    if (broker === undefined || !isAlive(image, broker.id)) continue;
    if (brokerAddress(broker, listenerName) !== null) followers.push({ ...follower, rack: broker.rack });
  }
  return selectReadReplica({ rack, offset, leaderRack: image.brokers.get(nodeId)?.rack ?? null, followers });
}
