// shell: Produce. All batches are appended before the handler returns, so that the requests of a connection
// keep their order; with acks=all the response then waits until they are committed. The result of one
// partition does not depend on the others. The first write of a transaction to a partition, and those behind
// it, wait for the coordinator of the transaction. A few kilobytes can take a long time to decompress, so
// when the time budget of this turn is used up, the remaining batches are copied and appended in later turns,
// still in order. Compression and schema validation may hold a request first, and keep the order too.
//
// Source: kafka-protocol Produce; acks 0 and 1 respond once the batch is in the page cache

import type { PartitionImage } from "../../cluster/metadata/image.ts";
import { isInternalTopic } from "../../cluster/metadata/internal-topics.ts";
import { isRegistryTopic, registryOwnsTopic } from "../../cluster/metadata/schema-registry.ts";
import type { TransactionGuard } from "../../cluster/replication/transaction-guards.ts";
import { RecordsRefused } from "../../proto/batch/validate.ts";
import type { RequestContext } from "../../proto/broker-api.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import type { RequestOf, ResponseOf } from "../../proto/kafka/apis.ts";
import type { BrokerDeps, ClientPartition, Refusals } from "./deps.ts";
import { isAfterFailure, noteFailure, type SentBatch, sentBatch } from "./failed-batches.ts";
import {
  expectedError,
  LeaderHints,
  noLeaderHint,
  requirePartition,
  requireReplica,
  requireStarted,
  requireTopicByName,
} from "./lookups.ts";
import { isTransactional, TransactionCheck } from "./transactions/transaction-check.ts";

type Request = RequestOf<"Produce">;
type Response = ResponseOf<"Produce">;
type Result = Response["responses"][number]["partitionResponses"][number];
type Acks = -1 | 0 | 1;
/** `refusals` is set only for a request that schema validation concerns. */
type Context = RequestContext & { readonly refusals?: Refusals };
type Appended = ReturnType<ClientPartition["append"]>;

export const firstVersionWithZstd = 7;
/** In earlier versions, the client adds the partitions to its transaction (KIP-890). */
const firstVersionThatAddsPartitions = 12;
/** The client id that may write to internal topics. */
export const adminClientId = "__admin_client";

interface Attempt {
  readonly index: number;
  /** Undefined when the topic or partition is unknown. */
  readonly partition: PartitionImage | undefined;
  readonly replica: ClientPartition | undefined;
  readonly outcome: Appended | BrokerError;
  readonly sent: SentBatch | null;
  /** Set when the batch is in the log but was not committed in time. */
  uncommitted: BrokerError | null;
}

interface TopicAttempts {
  readonly name: string;
  readonly attempts: readonly Attempt[];
}

/** Returns no promise if nothing has to be awaited, as is usual with acks 0 and 1. */
export function handleProduce(
  deps: BrokerDeps,
  request: Request,
  context: RequestContext,
): Response | Promise<Response> {
  if (deps.compression?.isActive) return compressAndProduce(deps, request, context);
  return produceAsIs(deps, request, context);
}

function compressAndProduce(
  deps: BrokerDeps,
  request: Request,
  context: RequestContext,
): Response | Promise<Response> {
  return deps.compression!.run(request, context, () => produceAsIs(deps, request, context));
}

function produceAsIs(
  deps: BrokerDeps,
  request: Request,
  context: RequestContext,
): Response | Promise<Response> {
  if (deps.validation?.concerns(request, context.signal)) return validateAndProduce(deps, request, context);
  return produce(deps, request, context);
}

function validateAndProduce(
  deps: BrokerDeps,
  request: Request,
  context: RequestContext,
): Response | Promise<Response> {
  return deps.validation!.run(request, context.signal, (refusals) =>
    produce(deps, request, { ...context, refusals }),
  );
}

function produce(deps: BrokerDeps, request: Request, context: Context): Response | Promise<Response> {
  if (hasTransactionalId(request)) return produceInTransaction(deps, request, context);
  try {
    const topics = appendAll(deps, request, context);
    if (Array.isArray(topics)) return acknowledge(deps, request, context, topics);
    return topics.then((appended) => acknowledge(deps, request, context, appended));
  } catch (error) {
    return Promise.reject(error);
  }
}

async function produceInTransaction(
  deps: BrokerDeps,
  request: Request & { transactionalId: string },
  context: RequestContext,
): Promise<Response> {
  return await acknowledge(deps, request, context, await appendInTransaction(deps, request, context));
}

function acknowledge(
  deps: BrokerDeps,
  { acks, timeoutMs }: Request,
  context: RequestContext,
  topics: readonly TopicAttempts[],
): Response | Promise<Response> {
  if (context.request) context.request.holdsMemory = false;
  const pending =
    acks === -1 ? allCommitted(deps, context, topics, Math.max(0, timeoutMs)) : lateWrites(topics);
  if (pending === null) return responseOf(deps, context, topics);
  return pending.then(() => responseOf(deps, context, topics));
}

function responseOf(deps: BrokerDeps, context: RequestContext, topics: readonly TopicAttempts[]): Response {
  const hints = new LeaderHints(deps.metadata.image, context.listenerName);
  // Here and in `appendAll`, `map` with its closures would allocate a fifth of what the request does.
  const responses: Response["responses"] = new Array(topics.length);
  for (let topic = 0; topic < topics.length; topic++) {
    const { name, attempts } = topics[topic]!;
    const partitionResponses: Result[] = new Array(attempts.length);
    for (let at = 0; at < attempts.length; at++) partitionResponses[at] = resultOf(attempts[at]!, hints);
    responses[topic] = { name, partitionResponses };
  }
  return { responses, throttleTimeMs: 0, nodeEndpoints: hints.endpoints };
}

function hasTransactionalId(request: Request): request is Request & { transactionalId: string } {
  return request.transactionalId !== null;
}

function appendAll(
  deps: BrokerDeps,
  request: Request,
  context: RequestContext,
): TopicAttempts[] | Promise<TopicAttempts[]> {
  let later: LaterAppends | null = null;
  const topics: TopicAttempts[] = new Array(request.topicData.length);
  for (let topic = 0; topic < topics.length; topic++) {
    const { name, partitionData } = request.topicData[topic]!;
    const attempts: Attempt[] = new Array(partitionData.length);
    for (let at = 0; at < attempts.length; at++) {
      const data = partitionData[at]!;
      const item = { request, context, name, index: data.index, records: data.records };
      if (later === null && !context.turns?.isOver) attempts[at] = attempt(deps, item);
      else (later ??= []).push({ item: withOwnRecords(item), attempts, at });
      // The batch was copied or refused. Without this, waiting requests would hold the records in memory.
      data.records = null;
    }
    topics[topic] = { name, attempts };
  }
  if (later === null) return topics;
  const appended = context.turns!.mapLater(later, ({ item, attempts, at }) => {
    attempts[at] = attempt(deps, item);
  });
  return appended.then(() => topics);
}

type LaterAppends = { readonly item: Item; readonly attempts: Attempt[]; readonly at: number }[];

/** For an append after the handler has returned, when the caller may have reused its buffer. */
function withOwnRecords(item: Item): Item {
  const { records, context } = item;
  if (records === null) return item;
  return { ...item, records: Buffer.from(records), invalid: context.refusals?.get(records) };
}

/** Appends in a later turn if this one is used up. */
function attemptOrDefer(deps: BrokerDeps, item: Item, target?: Target): Attempt | Promise<Attempt> {
  const { turns } = item.context;
  // A follower has taken no guard, so it must refuse before it can become the leader.
  const isRefused = target !== undefined && target.replica?.isLeader !== true;
  if (isRefused || !turns?.isOver) return attempt(deps, item, target);
  return turns.mapLater([withOwnRecords(item)], (own) => attempt(deps, own)).then(([one]) => one!);
}

/**
 * Partitions to which the transaction has not written yet wait until its coordinator has confirmed them. The
 * others are written before this function returns its promise.
 */
async function appendInTransaction(
  deps: BrokerDeps,
  request: Request & { transactionalId: string },
  context: RequestContext,
): Promise<TopicAttempts[]> {
  const check = new TransactionCheck(request.transactionalId);
  const topics = request.topicData.map(({ name, partitionData }) => {
    const writes = partitionData.map(({ index, records }) => {
      const item = { request, context, name, index, records };
      const target = findTarget(deps, item);
      return { item, target, guard: check.guard({ topic: name, partition: index }, target.replica, records) };
    });
    for (const data of partitionData) data.records = null;
    return { name, writes };
  });
  check.start(deps, context.apiVersion < firstVersionThatAddsPartitions);
  const attempts = topics.map(({ writes }) =>
    writes.map(({ item, target, guard }) =>
      guard === null
        ? attemptOrDefer(deps, item, target)
        : attemptOnceConfirmed(deps, { ...item, guard }, check.confirmationOf(guard)),
    ),
  );
  const settled = await Promise.all(attempts.map((ofTopic) => Promise.all(ofTopic)));
  return topics.map(({ name }, index) => ({ name, attempts: settled[index]! }));
}

async function attemptOnceConfirmed(
  deps: BrokerDeps,
  item: Item,
  confirmed: Promise<BrokerError | null>,
): Promise<Attempt> {
  // The caller may reuse the buffer before the coordinator responds.
  const records = Buffer.from(item.records!);
  const refusal = await confirmed;
  // The leader may have changed.
  return attemptOrDefer(deps, { ...item, records, refusal });
}

/**
 * Waits for the writes that have not reached the page cache; null if there are none. There are some only
 * while the disk is too slow for all that is written.
 */
function lateWrites(topics: readonly TopicAttempts[]): Promise<unknown> | null {
  let late: Promise<void>[] | null = null;
  for (const { attempts } of topics) {
    for (const one of attempts) {
      const written = one.outcome instanceof BrokerError ? null : one.replica?.whenWritten();
      if (written == null) continue;
      late ??= [];
      late.push(written.catch((error) => void (one.uncommitted = expectedError(error))));
    }
  }
  return late === null ? null : Promise.all(late);
}

/** Most requests are for one partition, and then need no Promise.all. */
function allCommitted(
  deps: BrokerDeps,
  context: RequestContext,
  topics: readonly TopicAttempts[],
  timeoutMs: number,
): Promise<unknown> {
  const first = topics[0];
  if (topics.length === 1 && first!.attempts.length === 1)
    return commit(deps, context, first!.attempts[0]!, timeoutMs);
  return Promise.all(
    topics.flatMap(({ attempts }) => attempts.map((one) => commit(deps, context, one, timeoutMs))),
  );
}

interface Item {
  readonly request: Request;
  readonly context: Context;
  readonly name: string;
  readonly index: number;
  readonly records: Uint8Array | null;
  /** Set for a transaction's first write to the partition. */
  readonly guard?: TransactionGuard;
  /** Why the coordinator of the transaction refuses the write. */
  readonly refusal?: BrokerError | null;
  /** Why schema validation refuses the records, if they are a copy of those that it has seen. */
  readonly invalid?: BrokerError | undefined;
}

type Target =
  | { readonly partition: PartitionImage; readonly replica: ClientPartition }
  /** Nothing can be written there, or schema validation refuses the records. */
  | {
      readonly partition: PartitionImage | undefined;
      readonly replica: undefined;
      readonly problem: BrokerError;
    };

function findTarget(deps: BrokerDeps, item: Item): Target {
  const { request, context, name, index, records } = item;
  let partition: PartitionImage | undefined;
  try {
    checkRequest(request);
    requireStarted(deps);
    partition = requirePartition(requireTopicByName(deps.metadata.image, name), index);
    checkTopic(name, request, context);
    if (isRegistryTopic(deps.metadata.image, name))
      throw new BrokerError("INVALID_TOPIC_EXCEPTION", `cannot write to "${name}": ${registryOwnsTopic}`);
    const replica = requireReplica(deps, partition);
    const refusal = item.invalid ?? (records === null ? undefined : context.refusals?.get(records));
    // A follower's refusal would hide from the client that it has to look for the leader.
    if (refusal !== undefined && replica.isLeader) throw refusal;
    return { partition, replica };
  } catch (error) {
    return { partition, replica: undefined, problem: expectedError(error) };
  }
}

function attempt(deps: BrokerDeps, item: Item, target = findTarget(deps, item)): Attempt {
  const { context, name, index, records } = item;
  const { partition, replica } = target;
  const sent = sentBatch(name, index, records);
  const followsFailure = sent !== null && isAfterFailure(context.signal, sent, deps.clock);
  const outcome =
    target.replica === undefined ? target.problem : append(target.replica, item, followsFailure);
  if (outcome instanceof BrokerError) failed(deps, context, sent, outcome);
  return { index, partition, replica, outcome, sent, uncommitted: null };
}

function append(replica: ClientPartition, item: Item, followsFailure: boolean): Appended | BrokerError {
  const { request, context, records } = item;
  if (item.refusal) return item.refusal;
  try {
    return replica.append({
      batch: checkedRecords(records, request),
      guard: item.guard,
      acks: request.acks as Acks,
      allowsZstd: context.apiVersion >= firstVersionWithZstd,
      followsFailure,
    });
  } catch (error) {
    return expectedError(error);
  }
}

function failed(deps: BrokerDeps, context: RequestContext, sent: SentBatch | null, error: BrokerError): void {
  if (sent !== null && error.retriable) noteFailure(context.signal, sent, deps.clock.monotonicMs());
}

function checkRequest({ acks }: Request): void {
  if (acks !== -1 && acks !== 0 && acks !== 1) {
    throw new BrokerError("INVALID_REQUIRED_ACKS", `acks is ${acks}; it must be -1 (all), 0 or 1`);
  }
}

function checkTopic(name: string, { transactionalId }: Request, { clientId }: RequestContext): void {
  if (!isInternalTopic(name) || (clientId === adminClientId && transactionalId === null)) return;
  throw new BrokerError("INVALID_TOPIC_EXCEPTION", `"${name}" is internal; clients cannot write to it`);
}

function checkedRecords(records: Uint8Array | null, { transactionalId }: Request): Uint8Array {
  if (records === null || records.length === 0) {
    throw new BrokerError("INVALID_RECORD", "there are no records; one batch is needed for every partition");
  }
  if (transactionalId === null && isTransactional(records)) {
    const text = "the batch is transactional, and the request has no transactional id";
    throw new BrokerError("TRANSACTIONAL_ID_AUTHORIZATION_FAILED", text);
  }
  return records;
}

async function commit(
  deps: BrokerDeps,
  context: RequestContext,
  one: Attempt,
  timeoutMs: number,
): Promise<void> {
  if (one.outcome instanceof BrokerError || one.replica === undefined) return;
  const { end, leaderEpoch } = one.outcome;
  try {
    await one.replica.awaitCommitted({ end, leaderEpoch, timeoutMs });
  } catch (error) {
    one.uncommitted = expectedError(error);
    // After a timeout, many clients send to the same broker again without looking for a new leader.
    if (one.uncommitted.errorName === "REQUEST_TIMED_OUT" && deps.hasLostController()) {
      const text = `broker ${deps.nodeId} reaches neither the controller nor all in-sync replicas`;
      one.uncommitted = new BrokerError("NOT_LEADER_OR_FOLLOWER", text);
    }
    // This replica may truncate the batch, and then lead again.
    failed(deps, context, one.sent, one.uncommitted);
  }
}

function recordErrorsOf(error: BrokerError): Result["recordErrors"] {
  if (!(error instanceof RecordsRefused)) return [];
  return error.records.map(({ index, reason }) => ({ batchIndex: index, batchIndexErrorMessage: reason }));
}

function resultOf(one: Attempt, hints: LeaderHints): Result {
  const { index, outcome, uncommitted } = one;
  const error = outcome instanceof BrokerError ? outcome : uncommitted;
  if (outcome instanceof BrokerError || error !== null) {
    return {
      index,
      errorCode: error!.code,
      baseOffset: -1,
      logAppendTimeMs: -1,
      logStartOffset: -1,
      recordErrors: recordErrorsOf(error!),
      errorMessage: error!.message,
      currentLeader: hints.hint(error!.code, one.partition),
    };
  }
  return {
    index,
    errorCode: ErrorCode.NONE,
    baseOffset: outcome.baseOffset,
    logAppendTimeMs: outcome.logAppendTimeMs,
    logStartOffset: outcome.logStartOffset,
    recordErrors: [],
    errorMessage: null,
    currentLeader: noLeaderHint,
  };
}
