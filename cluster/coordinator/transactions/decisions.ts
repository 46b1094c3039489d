// core: what a transaction coordinator decides for a transactional id. Nothing changes here: each function
// returns the transaction as it will be, and the reply.
//
// Sources: KIP-98; KIP-360 (a producer resumes after an error); KIP-890 (the epoch rises with each
// transaction); KAFKA-18019 (expired ids); Kafka, TransactionCoordinator and TransactionMetadata
import { BrokerError } from "../../../proto/errors.ts";
import type { TxnPartition } from "../../../proto/peer/peer-api.ts";
import type { ProducerIdentity } from "../shard/coordinator-topic.ts";
import { isEnding, isOver, noPartitions, type Transaction, type TxnPartitions } from "./transaction.ts";

/** The last epoch that a producer gets. The one above it is for the markers that end its transaction. */
const epochMax = 32_766;

/**
 * ending: an earlier transaction of the id is still being ended; decide again once that is over.
 * needsProducerId: decide again with a new producer id, because the epochs of the current one are used up.
 */
export type Reply<Done> =
  | ({ readonly kind: "done" } & Done)
  | { readonly kind: "ending" }
  | { readonly kind: "needsProducerId" };

interface Options {
  readonly nowMs: number;
  /** Null if none has been allocated yet. */
  readonly newProducerId: number | null;
}

interface Decided<Done> {
  /** Null if the transaction is unchanged. */
  readonly next: Transaction | null;
  readonly reply: Reply<Done>;
}

const ending = { next: null, reply: { kind: "ending" } } as const;
const needsProducerId = { next: null, reply: { kind: "needsProducerId" } } as const;

// ---- InitProducerId ----

export interface InitRequest {
  readonly transactionalId: string;
  readonly timeoutMs: number;
  /** The producer's current id and epoch; null for a new instance. */
  readonly present: ProducerIdentity | null;
}

/**
 * Some clients (@platformatic/kafka) start with this producer id and epoch 0 instead of -1, so it is never
 * assigned to a transactional id.
 */
export const reservedProducerId = 0;

/** Fences older instances, and first aborts what they have left open. Throws PRODUCER_FENCED. */
export function decideInit(
  current: Transaction | null,
  request: InitRequest,
  { nowMs, newProducerId, isRecentId = () => true }: Options & { isRecentId?(id: number): boolean },
): Decided<ProducerIdentity> {
  const { transactionalId, timeoutMs, present } = request;
  if (current === null && present !== null && !isPlaceholder(present))
    throw expired(transactionalId, present);
  const isRepeated = current !== null && present !== null && repeatsLast(current, present);
  if (current !== null && present !== null && !isRepeated && !isPresent(current, present))
    throw fenced(current, present);
  if (current !== null && isEnding(current.state)) return ending;
  if (current?.state === "Ongoing") {
    const next = present === null ? fence(current, nowMs) : abortKeepingProducer(current, nowMs);
    return { next, reply: { kind: "ending" } };
  }
  if (isRepeated && current.producerEpoch <= epochMax)
    return { next: { ...current, timeoutMs, updatedAtMs: nowMs }, reply: done(current) };
  const empty = {
    transactionalId,
    state: "Empty",
    timeoutMs,
    lastProducerEpoch: present?.producerEpoch ?? -1,
    nextProducerId: -1,
    partitions: noPartitions,
    startedAtMs: -1,
    updatedAtMs: nowMs,
    version: current?.version ?? 0,
  } as const;
  // A recovery or a restore can make the coordinator forget epochs that running producers still have.
  // Only a new instance changes its id for that, because a running one would take it for an expiry.
  const keepsId = current !== null && (present !== null || isRecentId(current.producerId));
  if (keepsId && current.producerEpoch < epochMax) {
    const { producerId, producerEpoch, previousProducerId } = current;
    const next = { ...empty, producerId, producerEpoch: producerEpoch + 1, previousProducerId };
    return { next, reply: done(next) };
  }
  if (newProducerId === null) return needsProducerId;
  const previousProducerId = current?.producerId ?? present?.producerId ?? -1;
  // Flink takes epoch 0 for an unused transactional id, and stops aborting its leftovers there.
  const producerEpoch = current !== null && current.producerEpoch < epochMax ? current.producerEpoch + 1 : 0;
  const next = { ...empty, producerId: newProducerId, producerEpoch, previousProducerId };
  return { next, reply: done(next) };
}

function isPlaceholder({ producerId, producerEpoch }: ProducerIdentity): boolean {
  return producerId === reservedProducerId && producerEpoch === 0;
}

/**
 * Once an id has expired, its last producer cannot be distinguished from one that was fenced, so neither may
 * resume. Apache Kafka lets both resume. PRODUCER_FENCED is the error that clients treat as fatal here.
 */
function expired(transactionalId: string, { producerId }: ProducerIdentity): BrokerError {
  const text =
    `producer ${producerId} cannot resume: the transactional id "${transactionalId}" has expired ` +
    "(transactional.id.expiration.ms) or was used on another cluster, and a newer instance may have " +
    "taken over; create a new producer";
  return new BrokerError("PRODUCER_FENCED", text);
}

function done({ producerId, producerEpoch }: ProducerIdentity): Reply<ProducerIdentity> {
  return { kind: "done", producerId, producerEpoch };
}

/** The id and epoch that the producer has once it has received all responses. */
function presentIdentity({ producerId, producerEpoch, nextProducerId }: Transaction): ProducerIdentity {
  if (nextProducerId >= 0) return { producerId: nextProducerId, producerEpoch: 0 };
  return { producerId, producerEpoch };
}

function isPresent(current: Transaction, sent: ProducerIdentity): boolean {
  const { producerId, producerEpoch } = presentIdentity(current);
  return sent.producerId === producerId && sent.producerEpoch === producerEpoch && producerEpoch <= epochMax;
}

/** True if the producer missed the response to its last request, which changed its epoch. */
function repeatsLast(current: Transaction, sent: ProducerIdentity): boolean {
  const { producerId, producerEpoch, previousProducerId, lastProducerEpoch } = current;
  // Epochs that are used up restart at 0, so the preceding epoch belongs to the previous producer id.
  const lastProducerId = producerEpoch === 0 ? previousProducerId : producerId;
  return (
    sent.producerEpoch >= 0 && sent.producerEpoch === lastProducerEpoch && sent.producerId === lastProducerId
  );
}

function fenced(current: Transaction, sent: ProducerIdentity): BrokerError {
  const { producerId, producerEpoch } = presentIdentity(current);
  const text =
    `producer ${sent.producerId} of "${current.transactionalId}" sent epoch ${sent.producerEpoch}; now it ` +
    `is producer ${producerId} with epoch ${producerEpoch}: a newer instance has taken over, or the ` +
    "transaction took longer than its timeout";
  return new BrokerError("PRODUCER_FENCED", text);
}

// ---- Partitions ----

interface PartitionsRequest extends ProducerIdentity {
  readonly transactionalId: string;
  readonly partitions: readonly TxnPartition[];
}

/**
 * Adds partitions, which may start the transaction. Throws INVALID_PRODUCER_ID_MAPPING or PRODUCER_FENCED. In
 * `version` 2, the request comes from the partitions' leader instead of the client.
 */
export function decideAddPartitions(
  current: Transaction | null,
  request: PartitionsRequest,
  { nowMs, version }: { readonly nowMs: number; readonly version: number },
): Decided<object> {
  const transaction = checkProducer(current, request);
  if (isEnding(transaction.state)) return ending;
  const isOngoing = transaction.state === "Ongoing";
  const known = isOngoing ? transaction.partitions : noPartitions;
  const partitions = withPartitions(known, request.partitions);
  if (partitions === known) return { next: null, reply: { kind: "done" } };
  const next: Transaction = {
    ...transaction,
    state: "Ongoing",
    partitions,
    // The producer is using its new epoch, so it has received the response that carried it.
    lastProducerEpoch: -1,
    startedAtMs: isOngoing ? transaction.startedAtMs : nowMs,
    updatedAtMs: nowMs,
    version,
  };
  return { next, reply: { kind: "done" } };
}

function withPartitions(known: TxnPartitions, added: readonly TxnPartition[]): TxnPartitions {
  const changed = new Map<string, number[]>();
  for (const { topic, partition } of added) {
    const ofTopic = changed.get(topic) ?? [...(known.get(topic) ?? [])];
    if (ofTopic.includes(partition)) continue;
    ofTopic.push(partition);
    changed.set(topic, ofTopic);
  }
  return changed.size === 0 ? known : new Map([...known, ...changed]);
}

/** Which of the partitions the open transaction does not have. Throws as `decideAddPartitions` does. */
export function findMissingPartitions(
  current: Transaction | null,
  request: PartitionsRequest,
): Reply<{ readonly missing: readonly TxnPartition[] }> {
  const { state, partitions } = checkProducer(current, request);
  if (isEnding(state)) return { kind: "ending" };
  const missing = request.partitions.filter(
    ({ topic, partition }) => state !== "Ongoing" || partitions.get(topic)?.includes(partition) !== true,
  );
  return { kind: "done", missing };
}

function checkProducer(
  current: Transaction | null,
  sent: ProducerIdentity & { readonly transactionalId: string },
): Transaction {
  const { transactionalId, producerId } = sent;
  if (current !== null && isPresent(current, sent)) return current;
  const isOfId = producerId === current?.producerId || producerId === current?.previousProducerId;
  if (current !== null && isOfId && producerId >= 0) throw fenced(current, sent);
  const text = `producer ${producerId} does not belong to "${transactionalId}", or that id has expired`;
  throw new BrokerError("INVALID_PRODUCER_ID_MAPPING", text);
}

// ---- EndTxn ----

interface EndRequest extends ProducerIdentity {
  readonly transactionalId: string;
  readonly isCommit: boolean;
  /** In version 2, the epoch rises with each transaction, and the reply carries the new one. */
  readonly version: number;
}

/** Throws INVALID_PRODUCER_ID_MAPPING, PRODUCER_FENCED, INVALID_TXN_STATE, TRANSACTION_ABORTABLE. */
export function decideEnd(
  current: Transaction | null,
  request: EndRequest,
  options: Options,
): Decided<ProducerIdentity> {
  const { nowMs, newProducerId } = options;
  if (request.version < 2) return decideEndOfOlderClient(current, request, nowMs);
  if (current !== null && repeatsLast(current, request)) return repeatEnd(current, request, options);
  const transaction = checkProducer(current, request);
  const { state, producerEpoch } = transaction;
  if (isEnding(state)) return ending;
  if (state !== "Ongoing" && request.isCommit) throw wrongState(transaction, request);
  if (producerEpoch >= epochMax && newProducerId === null) return needsProducerId;
  const prepared: Transaction = {
    ...transaction,
    state: request.isCommit ? "PrepareCommit" : "PrepareAbort",
    producerEpoch: producerEpoch + 1,
    lastProducerEpoch: producerEpoch,
    nextProducerId: producerEpoch >= epochMax ? newProducerId! : -1,
    updatedAtMs: nowMs,
    version: 2,
  };
  // Without a transaction there are no partitions that need a marker. Only the epoch rises.
  const next = state === "Ongoing" ? prepared : complete(prepared, nowMs);
  return { next, reply: done(presentIdentity(prepared)) };
}

/** Handles a retry after a lost response, or an EndTxn for a transaction that the coordinator aborted. */
function repeatEnd(
  current: Transaction,
  request: EndRequest,
  { nowMs, newProducerId }: Options,
): Decided<ProducerIdentity> {
  const { state, producerEpoch, nextProducerId } = current;
  const isCommitted = state === "PrepareCommit" || state === "CompleteCommit";
  const isAborted = state === "PrepareAbort" || state === "CompleteAbort";
  // The producer has reinitialized since then, so this is a delayed old request.
  if (!isCommitted && !isAborted) throw fenced(current, request);
  if (request.isCommit && isAborted) {
    const text =
      `the transaction of "${request.transactionalId}" was aborted: it took longer than its timeout, or ` +
      "its producer has aborted it";
    throw new BrokerError("TRANSACTION_ABORTABLE", text);
  }
  if (request.isCommit !== isCommitted) throw wrongState(current, request);
  if (nextProducerId >= 0 || producerEpoch <= epochMax)
    return { next: null, reply: done(presentIdentity(current)) };
  // It was aborted after its timeout, in the last epoch of the producer id.
  if (newProducerId === null) return needsProducerId;
  const renewed = { ...current, nextProducerId: newProducerId, updatedAtMs: nowMs };
  const next = isEnding(state) ? renewed : complete(renewed, nowMs);
  return { next, reply: done(presentIdentity(renewed)) };
}

function decideEndOfOlderClient(
  current: Transaction | null,
  request: EndRequest,
  nowMs: number,
): Decided<ProducerIdentity> {
  const transaction = checkProducer(current, request);
  const { state } = transaction;
  const { isCommit } = request;
  if (state === "Ongoing") {
    const next: Transaction = {
      ...transaction,
      state: isCommit ? "PrepareCommit" : "PrepareAbort",
      updatedAtMs: nowMs,
      version: 0,
    };
    return { next, reply: done(transaction) };
  }
  if (state === (isCommit ? "PrepareCommit" : "PrepareAbort")) return ending;
  if (state === (isCommit ? "CompleteCommit" : "CompleteAbort"))
    return { next: null, reply: done(transaction) };
  throw wrongState(transaction, request);
}

function wrongState({ transactionalId, state }: Transaction, { isCommit }: EndRequest): BrokerError {
  const wanted = isCommit ? "commit" : "abort";
  const text = `cannot ${wanted} the transaction of "${transactionalId}": its state is ${state}`;
  return new BrokerError("INVALID_TXN_STATE", text);
}

// ---- Without a request ----

/** Called once all markers are written. */
export function complete(transaction: Transaction, nowMs: number): Transaction {
  const { state, nextProducerId, producerId } = transaction;
  const over = {
    ...transaction,
    state: state === "PrepareCommit" ? "CompleteCommit" : "CompleteAbort",
    partitions: noPartitions,
    updatedAtMs: nowMs,
  } as const;
  if (nextProducerId < 0) return over;
  return {
    ...over,
    producerId: nextProducerId,
    producerEpoch: 0,
    previousProducerId: producerId,
    nextProducerId: -1,
  };
}

/**
 * Aborts a transaction for a new instance of its producer. The higher epoch fences the old one permanently.
 */
function fence(transaction: Transaction, nowMs: number): Transaction {
  return {
    ...transaction,
    state: "PrepareAbort",
    producerEpoch: transaction.producerEpoch + 1,
    lastProducerEpoch: -1,
    updatedAtMs: nowMs,
    version: 2,
  };
}

/**
 * Aborts a transaction after its timeout, or when its producer reinitializes. The producer can continue with
 * the next transaction, unless another instance has taken over.
 */
export function abortKeepingProducer(transaction: Transaction, nowMs: number): Transaction {
  return { ...fence(transaction, nowMs), lastProducerEpoch: transaction.producerEpoch };
}

export function hasExpired(transaction: Transaction, nowMs: number, expirationMs: number): boolean {
  return isOver(transaction) && transaction.updatedAtMs + expirationMs <= nowMs;
}
