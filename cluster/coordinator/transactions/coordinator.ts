// shell: the transactional ids that this broker coordinates: those in the partitions of __transaction_state
// that it leads.
import type { Clock, Timer } from "../../../base/ports/clock.ts";
import type { Codecs } from "../../../base/ports/codecs.ts";
import type { Log } from "../../../base/ports/log.ts";
import type { Metrics } from "../../../base/ports/metrics.ts";
import { BrokerError } from "../../../proto/errors.ts";
import type { TxnMarkersRequest, TxnMarkersResponse, TxnPartition } from "../../../proto/peer/peer-api.ts";
import { findTopic, type MetadataImage } from "../../metadata/image.ts";
import { transactionsTopic } from "../../metadata/internal-topics.ts";
import { metadataVersionOf, requiredVersion } from "../../metadata/metadata-version.ts";
import type { ProducerIdentity } from "../shard/coordinator-topic.ts";
import { LedShards } from "../shard/led-shards.ts";
import { LoadTurns } from "../shard/load-turns.ts";
import type { LedLog } from "../shard/partition-journal.ts";
import type { InitRequest } from "./decisions.ts";
import { MarkerSender } from "./marker-sender.ts";
import type { Transaction } from "./transaction.ts";
import { TransactionMetrics } from "./transaction-metrics.ts";
import { type TransactionContext, TransactionShard } from "./transaction-shard.ts";

export interface TransactionSettings {
  /** transaction.max.timeout.ms */
  readonly timeoutMaxMs: number;
  /** transactional.id.expiration.ms */
  readonly expirationMs: number;
  /** transaction.remove.expired.transaction.cleanup.interval.ms */
  readonly expirationCheckIntervalMs: number;
}

interface TransactionDeps {
  readonly nodeId: number;
  readonly clock: Clock;
  readonly codecs: Codecs;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly settings: TransactionSettings;
  readonly halt: (reason: string) => never;
  image(): MetadataImage;
  /** Null if this broker does not lead the partition. */
  ledLog(topicId: string, partition: number): LedLog | null;
  /** Resolves with an id that no producer has. Rejects with BrokerError. */
  newProducerId(): Promise<number>;
  /** False if the cluster may have been recovered or restored since it issued this producer id. */
  isRecentId(id: number): boolean;
  /** Sends the request to a broker, which may be this one. */
  writeMarkers(
    nodeId: number,
    request: TxnMarkersRequest,
    options: { timeoutMs: number },
  ): Promise<TxnMarkersResponse>;
}

/** A producer's request about the partitions that it writes to. */
export interface TxnPartitionsQuery extends ProducerIdentity {
  readonly transactionalId: string;
  readonly partitions: readonly TxnPartition[];
}

export interface EndTransaction extends ProducerIdentity {
  readonly transactionalId: string;
  readonly isCommit: boolean;
  /** In version 2, the epoch rises with each transaction, and the result carries the new one. */
  readonly version: number;
}

/**
 * Throws UNSUPPORTED_VERSION while the cluster may contain an older broker that does not support
 * transactions.
 */
export function requireTransactions(image: Pick<MetadataImage, "features">): void {
  if (metadataVersionOf(image) >= requiredVersion.transactions) return;
  const text =
    `transactions need metadata.version ${requiredVersion.transactions}: once all brokers run this ` +
    "release, raise it with `ottla cluster upgrade`";
  throw new BrokerError("UNSUPPORTED_VERSION", text);
}

export class TransactionCoordinator {
  readonly #deps: TransactionDeps;
  readonly #log: Log;
  readonly #markers: MarkerSender;
  readonly #metrics: TransactionMetrics;
  readonly #shards: LedShards<TransactionShard>;
  #expiryTimer: Timer | null = null;
  #isStopped = false;

  constructor(deps: TransactionDeps) {
    const { nodeId, clock, codecs, settings, halt } = deps;
    this.#deps = deps;
    this.#log = deps.log.child({ component: "transactions" });
    const image = (): MetadataImage => deps.image();
    this.#markers = new MarkerSender({
      clock,
      log: this.#log,
      image,
      writeMarkers: (id, request, options) => deps.writeMarkers(id, request, options),
    });
    this.#metrics = new TransactionMetrics(deps.metrics, {
      transactions: () => this.all(),
      markersPending: () => this.#markers.count,
      wallMs: () => clock.wallMs(),
    });
    this.#shards = new LedShards({
      nodeId,
      clock,
      topic: transactionsTopic,
      keyName: "transactional id",
      image,
      ledLog: (topicId, partition) => deps.ledLog(topicId, partition),
      // Called after this constructor, when `context` exists.
      createShard: (partition, ledLog) => this.#createShard(partition, ledLog, context),
    });
    const context: TransactionContext = {
      clock,
      codecs,
      log: this.#log,
      halt,
      metrics: this.#metrics,
      markers: this.#markers,
      pacedClock: this.#shards.pacedClock,
      loadTurns: new LoadTurns(clock),
      expirationMs: settings.expirationMs,
      newProducerId: () => deps.newProducerId(),
      isRecentId: (id) => deps.isRecentId(id),
    };
    this.#scheduleExpiry();
  }

  #createShard(partition: number, ledLog: LedLog, context: TransactionContext): TransactionShard {
    const shard: TransactionShard = new TransactionShard(partition, ledLog, context, {
      onLoaded: (stats) => this.#metrics.observeLoad(stats),
      onEnded: (reason) => {
        this.#log.info(
          { partition, reason },
          "this broker stopped coordinating the transactions of a partition",
        );
        this.#shards.ended(shard);
      },
    });
    return shard;
  }

  stop(): void {
    this.#isStopped = true;
    this.#expiryTimer?.cancel();
    this.#markers.stop();
    this.#shards.stop();
  }

  /** Call this once the broker's replicas match the image. */
  imageChanged(): void {
    if (this.#isStopped) return;
    this.#shards.imageChanged();
    this.#markers.imageChanged();
  }

  // ---- Requests. All reject with BrokerError, also when another broker coordinates the id. ----

  /**
   * Gives the producer an id and a new epoch, which fences older instances of it. First aborts the
   * transaction that they have left open.
   */
  async init(request: InitRequest): Promise<ProducerIdentity> {
    const { timeoutMaxMs } = this.#deps.settings;
    if (request.timeoutMs <= 0 || request.timeoutMs > timeoutMaxMs) {
      const text =
        `the transaction timeout of "${request.transactionalId}" is ${request.timeoutMs} ms; it must be ` +
        `1 to ${timeoutMaxMs} (transaction.max.timeout.ms)`;
      throw new BrokerError("INVALID_TRANSACTION_TIMEOUT", text);
    }
    return await this.#shardFor(request.transactionalId).init(request);
  }

  /** In `version` 2, the request comes from the partitions' leader instead of the client. */
  async addPartitions(request: TxnPartitionsQuery, version: number): Promise<void> {
    // Markers could never be written to partitions that this broker does not know.
    for (const { topic, partition } of request.partitions) {
      if (findTopic(this.#deps.image(), topic)?.partitions[partition] !== undefined) continue;
      throw new BrokerError("UNKNOWN_TOPIC_OR_PARTITION", `there is no partition ${topic}-${partition} here`);
    }
    await this.#shardFor(request.transactionalId).addPartitions(request, version);
  }

  /** The partitions that the open transaction does not have. */
  async missingPartitions(request: TxnPartitionsQuery): Promise<readonly TxnPartition[]> {
    return await this.#shardFor(request.transactionalId).missingPartitions(request);
  }

  /** Resolves once the outcome is committed. The markers are written afterwards. */
  async end(request: EndTransaction): Promise<ProducerIdentity> {
    return await this.#shardFor(request.transactionalId).end(request);
  }

  #shardFor(transactionalId: string): TransactionShard {
    // Checked first, because a broker that has just started knows neither metadata.version nor its shards.
    const shard = this.#shards.shardFor(transactionalId);
    requireTransactions(this.#deps.image());
    return shard;
  }

  // ---- For administrators and metrics ----

  get isLoading(): boolean {
    return [...this.#shards.all()].some(({ store }) => !store.isLoaded);
  }

  loadedShards(): Iterable<TransactionShard> {
    return this.#shards.loaded();
  }

  /** Reflects committed records only, and covers all loaded shards. */
  *all(): Generator<Transaction> {
    for (const { store } of this.loadedShards()) yield* store.committed.values();
  }

  /** Null if there is no such id. Throws NOT_COORDINATOR, COORDINATOR_LOAD_IN_PROGRESS. */
  find(transactionalId: string): Transaction | null {
    return this.#shardFor(transactionalId).store.committed.get(transactionalId);
  }

  // ---- Expiry ----

  /** The next check starts some time after the last one has ended. */
  #scheduleExpiry(): void {
    if (this.#isStopped) return;
    this.#expiryTimer = this.#deps.clock.after(this.#deps.settings.expirationCheckIntervalMs, () => {
      void this.#expire().then(() => this.#scheduleExpiry());
    });
  }

  async #expire(): Promise<void> {
    for (const shard of [...this.#shards.loaded()]) {
      if (this.#isStopped) return;
      await shard.expire();
    }
  }
}
