// shell: the transactions of one producer as their coordinator sees them: the producer id and its epoch, the
// partitions and offsets of the open transaction, and its end.
//
//     needs an identity --InitProducerId--> ready --first record--> open --EndTxn--> ready
//             ^                                                      |
//             +--- refused, or aborted (older protocol) <-- unsettled <--- EndTxn without an answer
//
// An unsettled transaction may be open in the cluster. It is aborted before the next one starts.
//
// Coordinators forget a transactional id that is not used, and with it which producers were fenced. So a
// producer whose id has expired counts as fenced (KAFKA-18019), and an idle one renews its id in time.
import type { ClientEnv } from "../../base/ports/env.ts";
import { BrokerError } from "../../proto/errors.ts";
import type { VersionRange } from "../../proto/kafka/schema.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { asError, ClientError, hasBrokerCode, hasClientCode } from "../errors.ts";
import type { TransactionOffsets } from "../group/offset-commit.ts";
import type { Sleeper } from "../timers.ts";
import { type TopicPartition, topicPartitionKey } from "../topic-partition.ts";
import type { ProducerIdentity } from "./batch.ts";
import type { SenderTransaction } from "./produce-request.ts";
import type { ProducerSettings } from "./producer-options.ts";
import { type RequestScope, type Started, TransactionRequests } from "./transaction-requests.ts";

const firstNewProduceVersion = 12;
/**
 * From this epoch on, an abort followed by InitProducerId may exhaust the epochs and return a new producer
 * id.
 */
const firstEpochNearEnd = 32_764;

interface OpenTransaction {
  /** Called when it cannot be committed. */
  readonly onFailed: (error: Error) => void;
  /** It is being aborted: no more requests for it. */
  isOver: boolean;
  /** Monotonic; null until the coordinator knows about it. */
  startedMs: number | null;
  /** The coordinator could not be reached. */
  isUnreachable: boolean;
  /** A request to commit it may have been carried out. */
  isInDoubt: boolean;
  /** A request had no response, and may still arrive. */
  hasLateRequest: boolean;
  isWaitingForIdentity: boolean;
  /** Older protocol: by key, the partitions that it has, and those that are to be added. */
  readonly added: Set<string>;
  readonly missing: Map<string, TopicPartition>;
  adding: Promise<void> | null;
  /** Offsets are sent one at a time, so that older ones never arrive last. */
  lastOffsets: Promise<void>;
}

export class TransactionSession implements SenderTransaction {
  readonly transactionalId: string;
  readonly #env: ClientEnv;
  readonly #settings: ProducerSettings;
  readonly #requests: TransactionRequests;
  readonly #onReady: () => void;
  #state: "needs an identity" | "ready" | "unsettled" = "needs an identity";
  /** The latest identity; null for a new producer. */
  #started: Started | null = null;
  #starting: Promise<void> | null = null;
  #renewing: Promise<void> | null = null;
  #open: OpenTransaction | null = null;
  /** The last transaction, if it is not known whether it was committed. */
  #uncertain: OpenTransaction | null = null;
  /** Set if a newer producer has taken over, or may have. */
  #fenced: ClientError | null = null;
  /** Monotonic: when the coordinator last noted that the id is in use. */
  #usedAtMs = 0;
  readonly #sleeper: Sleeper;

  /** `onReady` is called when waiting batches can be sent. */
  constructor(env: ClientEnv, cluster: Cluster, settings: ProducerSettings, onReady: () => void) {
    this.#env = env;
    this.#settings = settings;
    this.transactionalId = settings.transactionalId!;
    this.#requests = new TransactionRequests(env, cluster, settings);
    this.#sleeper = cluster.sleeper;
    this.#onReady = onReady;
  }

  get isNewProtocol(): boolean {
    return this.#started?.isNewProtocol === true;
  }

  /** The latest identity. A producer that takes over another's is fenced if that one would have been. */
  get started(): Started | null {
    return this.#started;
  }

  set started(started: Started | null) {
    this.#started = started;
  }

  get fatalError(): Error | null {
    return this.#fenced;
  }

  get initProblem(): Error | null {
    return this.#requests.initProblem;
  }

  // ---- For the sender ----

  get produceVersions(): Partial<VersionRange> {
    return this.isNewProtocol ? { min: firstNewProduceVersion } : { max: firstNewProduceVersion - 1 };
  }

  identityFor(partition: TopicPartition): ProducerIdentity | null {
    const open = this.#open;
    if (open === null || open.isOver) return null;
    if (this.#state !== "ready") {
      this.#startFor(open);
      return null;
    }
    if (!this.isNewProtocol && !open.added.has(topicPartitionKey(partition))) {
      this.#addPartition(open, partition);
      return null;
    }
    this.#markStarted(open);
    return this.#started!.identity;
  }

  #markStarted(open: OpenTransaction): void {
    open.startedMs ??= this.#env.clock.monotonicMs();
  }

  // ---- The life of a transaction ----

  /**
   * Sends nothing: the transaction starts with its first record or offset. Throws ClientError
   * PRODUCER_FENCED.
   */
  begin(onFailed: (error: Error) => void): void {
    if (this.#fenced !== null) throw this.#fenced;
    this.#uncertain = null;
    this.#open = {
      onFailed,
      isOver: false,
      startedMs: null,
      isUnreachable: false,
      isInDoubt: false,
      hasLateRequest: false,
      isWaitingForIdentity: false,
      added: new Set(),
      missing: new Map(),
      adding: null,
      lastOffsets: Promise.resolve(),
    };
  }

  /**
   * All records must be delivered. Rejects with ClientError COMMIT_UNCERTAIN, after which it can be called
   * again until the next transaction begins; any other error must be followed by `abort`.
   */
  async commit(): Promise<void> {
    const open = this.#open ?? this.#uncertain;
    if (open === null) {
      const text = "commit: the producer has moved on and can no longer check whether it was committed";
      throw new ClientError("COMMIT_UNCERTAIN", text, { mayHaveBeenWritten: true });
    }
    this.#open = open;
    this.#uncertain = null;
    if (open.startedMs !== null) await this.#commit(open);
    this.#open = null;
  }

  async #commit(open: OpenTransaction): Promise<void> {
    open.isUnreachable = false;
    try {
      await this.#endWithCommit(open);
      // With the older protocol, it could count for the next transaction. A new epoch fences it.
      if (!this.isNewProtocol && (open.isInDoubt || open.hasLateRequest)) this.#state = "needs an identity";
    } catch (error) {
      // A denial says nothing about what an earlier request has done.
      const isDenied = hasBrokerCode(error, "TRANSACTIONAL_ID_AUTHORIZATION_FAILED");
      if ((error instanceof BrokerError && !isDenied) || hasClientCode(error, "PRODUCER_FENCED")) throw error;
      open.isUnreachable = true;
      if (!open.isInDoubt) throw error;
      this.#open = null;
      this.#uncertain = open;
      this.#state = "unsettled";
      const text = `no broker confirmed whether the transaction was committed: ${asError(error).message}`;
      throw new ClientError("COMMIT_UNCERTAIN", text, { cause: error, mayHaveBeenWritten: true });
    }
  }

  async #endWithCommit(open: OpenTransaction): Promise<void> {
    try {
      await this.#end(true, () => {
        open.isInDoubt = true;
      });
    } catch (error) {
      // An earlier request may have committed it before a newer producer took over. If there is none, the
      // transaction was aborted after its timeout.
      if (open.isInDoubt && isFencing(error)) await this.#init({ mayHaveExpired: false });
      throw error;
    }
  }

  /**
   * All records must have failed before. With the older protocol, none may be in flight. Rejects with
   * ClientError PRODUCER_FENCED or CLOSED. If the coordinator cannot be reached, the next transaction aborts
   * this one, or its timeout does.
   */
  async abort(): Promise<void> {
    const open = this.#open;
    if (open === null) return;
    open.isOver = true;
    try {
      if (open.startedMs === null) return;
      if (this.#fenced !== null) throw this.#fenced;
      // With the older protocol, a late request would get into the next transaction.
      if (!this.isNewProtocol) await Promise.all([open.adding, open.lastOffsets]);
      this.#state = "unsettled";
      if (!open.isUnreachable) await this.#settle();
    } catch (error) {
      if (hasClientCode(error, "PRODUCER_FENCED", "CLOSED")) throw error;
      const facts = { transactionalId: this.transactionalId, reason: asError(error).message };
      this.#env.log.debug(facts, "a transaction is not aborted yet");
    } finally {
      this.#open = null;
    }
  }

  /** How long the open transaction has taken, if that is longer than its timeout; otherwise null. */
  get overdueMs(): number | null {
    const startedMs = this.#open?.startedMs ?? null;
    if (startedMs === null) return null;
    const passedMs = this.#env.clock.monotonicMs() - startedMs;
    return passedMs >= this.#settings.transactionTimeoutMs ? Math.round(passedMs) : null;
  }

  async #end(isCommit: boolean, onDoubt?: () => void): Promise<void> {
    const { isNewProtocol } = this.#started!;
    const next = await this.#requests.end(this.#started!, isCommit, onDoubt).catch((error: unknown) => {
      throw hasBrokerCode(error, "INVALID_PRODUCER_ID_MAPPING") ? this.#fenceAsExpired(error) : error;
    });
    this.#usedAtMs = this.#env.clock.monotonicMs();
    // Without an identity, the next InitProducerId would pass for that of a new producer.
    if (next !== null && next.producerId >= 0) this.#started = { identity: next, isNewProtocol };
    // With the older protocol, a new epoch fences late batches of an aborted transaction.
    const isReady = next === null ? isCommit : next.producerId >= 0;
    this.#state = isReady ? "ready" : "needs an identity";
  }

  // ---- The identity ----

  /** Aborts what an earlier producer with the same id has left open. Rejects like `commit`. */
  async start(): Promise<void> {
    if (this.#fenced !== null) throw this.#fenced;
    if (this.#state === "ready") return;
    this.#starting ??= this.#startOnce().finally(() => {
      this.#starting = null;
    });
    await this.#starting;
  }

  #startFor(open: OpenTransaction): void {
    if (open.isWaitingForIdentity) return;
    open.isWaitingForIdentity = true;
    this.start()
      .then(() => this.#onReady(), open.onFailed)
      .finally(() => {
        open.isWaitingForIdentity = false;
      });
  }

  async #startOnce(): Promise<void> {
    if (this.#state === "unsettled") await this.#settle();
    if (this.#state === "needs an identity") await this.#init({ mayHaveExpired: true });
  }

  /** Aborts the last transaction, if it is open. */
  async #settle(): Promise<void> {
    this.#uncertain = null;
    try {
      await this.#end(false);
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      // Either it is over, or another producer has taken over. Only this request can tell which.
      this.#state = "needs an identity";
      await this.#init({ mayHaveExpired: false });
    }
  }

  /** `mayHaveExpired` is false if the coordinator has just shown that it knows the id. */
  async #init({ mayHaveExpired }: { readonly mayHaveExpired: boolean }): Promise<void> {
    const present = this.#started?.identity ?? null;
    const started = await this.#requests.init(present).catch((error: unknown) => {
      if (!isFencing(error)) throw error;
      const { overdueMs } = this;
      const how = overdueMs === null ? "" : `the transaction took ${overdueMs} ms and was aborted, or `;
      const text = `${how}a newer producer with the transactional id ${this.transactionalId} has taken over`;
      throw this.#fence(mayHaveExpired ? `${text}, or the id has expired` : text, error);
    });
    // Apache Kafka treats an expired id like a new one, and returns another producer id.
    const keepsProducerId = present !== null && present.epoch < firstEpochNearEnd;
    if (keepsProducerId && started.identity.producerId !== present.producerId) throw this.#fenceAsExpired();
    this.#started = started;
    this.#state = "ready";
    this.#usedAtMs = this.#env.clock.monotonicMs();
    // It rejects only when the client is closed.
    this.#renewing ??= this.#keepRenewing().catch(() => {});
  }

  #fenceAsExpired(cause: unknown = new BrokerError("INVALID_PRODUCER_ID_MAPPING")): ClientError {
    const text =
      `the transactional id ${this.transactionalId} has expired (transactional.id.expiration.ms) or was ` +
      "used on another cluster, and a newer producer may have taken over; create a new producer to continue";
    return this.#fence(text, cause);
  }

  #fence(text: string, cause: unknown): ClientError {
    const mayHaveBeenWritten = this.#open?.isInDoubt === true;
    this.#fenced = new ClientError("PRODUCER_FENCED", text, { cause, mayHaveBeenWritten });
    return this.#fenced;
  }

  /** Asks for the next epoch whenever the id was not used for `transactionalIdRenewalMs`. */
  async #keepRenewing(): Promise<void> {
    const { clock, log } = this.#env;
    const { transactionalIdRenewalMs: renewalMs } = this.#settings;
    const leftMs = (): number => this.#usedAtMs + renewalMs - clock.monotonicMs();
    while (this.#fenced === null) {
      await this.#sleeper.sleep(leftMs() > 0 ? Math.ceil(leftMs()) : renewalMs);
      if (leftMs() > 0 || !this.#isIdle) continue;
      if (this.#state === "ready") this.#state = "needs an identity";
      await this.start().catch((error: unknown) => {
        if (this.#sleeper.isClosed) return;
        const facts = { transactionalId: this.transactionalId, reason: asError(error).message };
        log.warn(facts, "the transactional id of an idle producer was not renewed");
      });
    }
  }

  /** No transaction needs the current epoch: none has sent anything, and no commit can be repeated. */
  get #isIdle(): boolean {
    const open = this.#open;
    return open === null ? this.#uncertain === null : open.startedMs === null && open.adding === null;
  }

  // ---- Partitions, in the older protocol ----

  #addPartition(open: OpenTransaction, { topic, partition }: TopicPartition): void {
    open.missing.set(topicPartitionKey({ topic, partition }), { topic, partition });
    open.adding ??= this.#addPartitions(open).finally(() => {
      open.adding = null;
    });
  }

  /** Never rejects. */
  async #addPartitions(open: OpenTransaction): Promise<void> {
    try {
      while (open.missing.size > 0 && !open.isOver) {
        // Lets other partitions that get batches in this turn of the event loop share the request.
        await new Promise<void>((resolve) => this.#env.clock.endOfTurn(resolve));
        if (open.isOver) return;
        this.#markStarted(open);
        const partitions = [...open.missing];
        const { identity } = this.#started!;
        await this.#requests.addPartitions(
          identity,
          partitions.map(([, partition]) => partition),
          scopeOf(open),
        );
        for (const [key] of partitions) {
          open.missing.delete(key);
          open.added.add(key);
        }
        this.#onReady();
      }
    } catch (error) {
      open.isUnreachable = hasClientCode(error, "TIMED_OUT");
      const { message } = asError(error);
      const isDeleted = hasBrokerCode(error, "UNKNOWN_TOPIC_OR_PARTITION");
      open.onFailed(isDeleted ? new ClientError("UNKNOWN_TOPIC", message, { cause: error }) : asError(error));
    }
  }

  // ---- Offsets ----

  /**
   * Commits offsets with the transaction. Rejects with ClientError COMMIT_FENCED if the group has given the
   * partitions to another member, and with what the brokers refuse. They are sent after `ready`.
   */
  addOffsets(offsets: TransactionOffsets, ready?: Promise<unknown>): Promise<void> {
    const open = this.#open!;
    const before = ready === undefined ? open.lastOffsets : Promise.all([open.lastOffsets, ready]);
    const added = before.then(() => this.#addOffsets(open, offsets));
    open.lastOffsets = added.catch(() => {});
    return added;
  }

  async #addOffsets(open: OpenTransaction, offsets: TransactionOffsets): Promise<void> {
    await this.start();
    if (open.isOver) throw new ClientError("TRANSACTION_ABORTED", "sendOffsets: the transaction was aborted");
    this.#markStarted(open);
    await this.#requests.commitOffsets(this.#started!, offsets, scopeOf(open));
  }
}

function isFencing(error: unknown): boolean {
  return hasBrokerCode(error, "PRODUCER_FENCED") || hasBrokerCode(error, "INVALID_PRODUCER_EPOCH");
}

function scopeOf(open: OpenTransaction): RequestScope {
  return {
    shouldContinue: () => !open.isOver,
    onDoubt: () => {
      open.hasLateRequest = true;
    },
  };
}
