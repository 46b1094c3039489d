// shell: a transactional producer's requests to its own coordinator and to group coordinators. Each is
// retried until it succeeds, fails permanently, or `maxBlockMs` has passed.
//
// There are two protocols. In the newer one (`transaction.version` 2) brokers add partitions to a transaction
// when they are written to, and its end returns the epoch of the next one. In the older one the client adds
// them first.
//
// Sources: KIP-98; KIP-360 (InitProducerId with id and epoch); KIP-447 (offsets with the member that commits
// them); KIP-890 (the newer protocol)
import { Backoff } from "../../base/backoff.ts";
import type { ClientEnv } from "../../base/ports/env.ts";
import { ErrorCode, type ErrorName, errorInfo } from "../../proto/errors.ts";
import { type ApiDefinition, apis } from "../../proto/kafka/apis.ts";
import type { Cluster } from "../cluster/cluster.ts";
import type { RequestBody } from "../connection/connection.ts";
import {
  asError,
  brokerError,
  ClientError,
  hasBrokerCode,
  hasClientCode,
  isRetriable,
  mayHaveBeenWritten,
} from "../errors.ts";
import { CommitGuard } from "../group/commit-guard.ts";
import { CoordinatorConnection } from "../group/coordinator-connection.ts";
import {
  type CommitEntry,
  commitTopics,
  consumerOf,
  type FormerMember,
  type GroupMetadata,
  type TransactionOffsets,
  withoutMarks,
} from "../group/offset-commit.ts";
import { groupByTopic, type TopicPartition } from "../topic-partition.ts";
import type { ProducerIdentity } from "./batch.ts";
import { checkNobodyTookOver } from "./former-member.ts";
import type { ProducerSettings } from "./producer-options.ts";

const versionFeature = "transaction.version";
const newProtocolLevel = 2;
/**
 * From this version on, InitProducerId carries the current id and epoch. Without them, a fenced producer
 * could resume.
 */
const firstInitVersion = 3;
/** With earlier versions, the group cannot fence the member. */
const firstOffsetVersion = 3;
const firstNewOffsetVersion = 5;
const firstNewEndVersion = 5;
/** Later versions are for brokers. */
const lastAddVersion = 3;

/** How often a waiting request checks whether the coordinator has moved, as it does when a broker dies. */
const checkCoordinatorMs = 1_000;
/** Delay before the second attempt. The coordinator may still be completing the previous transaction. */
const retryMinMs = 10;

export interface Started {
  readonly identity: ProducerIdentity;
  readonly isNewProtocol: boolean;
}

/** How a transaction controls its requests. */
export interface RequestScope {
  /** Returns false once the transaction is over, which stops the retries. */
  readonly shouldContinue: () => boolean;
  /** Called when an attempt has failed, but may have been carried out, or may still be. */
  readonly onDoubt: () => void;
}

interface Attempts extends Partial<RequestScope> {
  readonly what: string;
  readonly coordinator: CoordinatorConnection;
  readonly onProblem?: (problem: Error) => void;
}

/** An error code in a response, and the partition that it is about. */
interface Fault {
  readonly code: number;
  readonly at: string;
}

export class TransactionRequests {
  /** Why the last attempt of `init` has failed; null after one has succeeded. */
  initProblem: Error | null = null;
  readonly #env: ClientEnv;
  readonly #cluster: Cluster;
  readonly #settings: ProducerSettings;
  readonly #transactionalId: string;
  readonly #coordinator: CoordinatorConnection;
  readonly #guard: CommitGuard;
  /** By group id. */
  readonly #groups = new Map<string, CoordinatorConnection>();

  constructor(env: ClientEnv, cluster: Cluster, settings: ProducerSettings) {
    this.#env = env;
    this.#cluster = cluster;
    this.#guard = new CommitGuard(env, cluster, settings.onEvent);
    this.#settings = settings;
    this.#transactionalId = settings.transactionalId!;
    const key = this.#transactionalId;
    this.#coordinator = new CoordinatorConnection(env, cluster, settings, key, "transaction");
  }

  /** If `present` is null, this is a new producer, which fences others with the same id. */
  async init(present: ProducerIdentity | null): Promise<Started> {
    const transactionalId = this.#transactionalId;
    const { transactionTimeoutMs } = this.#settings;
    const { producerId, epoch: producerEpoch } = present ?? { producerId: -1, epoch: -1 };
    const body = { transactionalId, transactionTimeoutMs, producerId, producerEpoch };
    const what = `start the transactions of ${transactionalId}`;
    const coordinator = this.#coordinator;
    const onProblem = (problem: Error): void => {
      this.initProblem = problem;
    };
    return await this.#repeat({ what, coordinator, onProblem }, async () => {
      const isNewProtocol = await coordinator.hasFeature(versionFeature, newProtocolLevel);
      const versions = { min: firstInitVersion };
      const response = await this.#send(coordinator, what, apis.InitProducerId, body, versions, ownFault);
      this.initProblem = null;
      return { identity: { producerId: response.producerId, epoch: response.producerEpoch }, isNewProtocol };
    });
  }

  /** For the older protocol: before the first write to a partition. */
  async addPartitions(
    { producerId, epoch }: ProducerIdentity,
    partitions: readonly TopicPartition[],
    scope: RequestScope,
  ): Promise<void> {
    const body = {
      v3AndBelowTransactionalId: this.#transactionalId,
      v3AndBelowProducerId: producerId,
      v3AndBelowProducerEpoch: epoch,
      v3AndBelowTopics: groupByTopic(partitions).map(({ topic: name, partitions: indexes }) => {
        return { name, partitions: indexes };
      }),
    };
    const what = `add partitions to the transaction of ${this.#transactionalId}`;
    const coordinator = this.#coordinator;
    const versions = { max: lastAddVersion };
    await this.#repeat({ what, coordinator, ...scope }, () =>
      this.#send(coordinator, what, apis.AddPartitionsToTxn, body, versions, (response) =>
        mainFault(
          response.resultsByTopicV3AndBelow.flatMap(({ name, resultsByPartition }) =>
            resultsByPartition.map(({ partitionIndex, partitionErrorCode: code }) => {
              return { code, at: `${name}-${partitionIndex}` };
            }),
          ),
        ),
      ),
    );
  }

  /**
   * Commits offsets with the transaction. Rejects with ClientError COMMIT_FENCED if the group has given the
   * partitions to another member.
   */
  async commitOffsets(
    { identity, isNewProtocol }: Started,
    { offsets, group }: TransactionOffsets,
    scope: RequestScope,
  ): Promise<void> {
    const { clock } = this.#env;
    const untilMs = clock.monotonicMs() + this.#settings.maxBlockMs;
    const backoff = this.#backoff();
    let isAdded = isNewProtocol;
    let completed: readonly CommitEntry[] | null = null;
    for (;;) {
      try {
        const member = typeof group === "function" ? group() : group;
        // Checked on each attempt, because the consumer refuses offsets of a partition that it has lost
        // meanwhile.
        const consumer = consumerOf(member);
        const latest = consumer?.complete(offsets) ?? offsets;
        completed ??= latest;
        if (!isAdded) await this.#addGroup(identity, member.groupId, scope);
        isAdded = true;
        const shouldContinue = (): boolean => {
          // Throws if the partitions were lost since: they may be assigned again at an older offset.
          if (typeof group === "function") group();
          return scope.shouldContinue();
        };
        const started = { identity, isNewProtocol };
        await this.#commitOffsetsAs(member, started, completed, { ...scope, shouldContinue });
        if (consumer?.former) await this.#checkFormerMember(member, offsets, consumer.former, scope);
        return;
      } catch (error) {
        if (!isOf(error, refusalsOfMembers)) throw error;
        // A member that keeps its partitions in a rebalance soon has its new generation or epoch.
        const isTransient = isOf(error, refusalsInRebalances) && typeof group === "function";
        if (!isTransient || !scope.shouldContinue() || clock.monotonicMs() >= untilMs)
          throw new ClientError("COMMIT_FENCED", asError(error).message, { cause: error });
        await this.#cluster.sleeper.sleep(backoff.nextMs());
      }
    }
  }

  #checkFormerMember(
    { groupId }: GroupMetadata,
    partitions: readonly TopicPartition[],
    former: FormerMember,
    { shouldContinue }: RequestScope,
  ): Promise<void> {
    const coordinator = this.#groupCoordinator(groupId);
    return this.#repeat({ what: `look for members of group ${groupId}`, coordinator, shouldContinue }, () =>
      checkNobodyTookOver(coordinator, groupId, partitions, former),
    );
  }

  async #addGroup({ producerId, epoch }: ProducerIdentity, groupId: string, scope: RequestScope) {
    const transactionalId = this.#transactionalId;
    const body = { transactionalId, producerId, producerEpoch: epoch, groupId };
    const what = `add offsets of group ${groupId} to the transaction of ${transactionalId}`;
    const coordinator = this.#coordinator;
    await this.#repeat({ what, coordinator, ...scope }, () =>
      this.#send(coordinator, what, apis.AddOffsetsToTxn, body, {}, ownFault),
    );
  }

  async #commitOffsetsAs(
    { groupId, memberId, groupInstanceId, generationOrMemberEpoch: generationId }: GroupMetadata,
    { identity, isNewProtocol }: Started,
    offsets: readonly CommitEntry[],
    scope: RequestScope,
  ): Promise<void> {
    const transactionalId = this.#transactionalId;
    const { producerId, epoch: producerEpoch } = identity;
    const member = { generationId, memberId, groupInstanceId };
    const body = { transactionalId, groupId, producerId, producerEpoch, ...member };
    const what = `commit offsets of group ${groupId} in the transaction of ${transactionalId}`;
    const coordinator = this.#groupCoordinator(groupId);
    const versions = isNewProtocol
      ? { min: firstNewOffsetVersion }
      : { min: firstOffsetVersion, max: firstNewOffsetVersion - 1 };
    const commit = async (entries: readonly CommitEntry[]): Promise<void> => {
      try {
        const request = { ...body, topics: commitTopics(entries) };
        await this.#send(coordinator, what, apis.TxnOffsetCommit, request, versions, (response) =>
          mainFault(
            response.topics.flatMap(({ name, partitions }) =>
              partitions.map(({ partitionIndex, errorCode: code }) => {
                return { code, at: `${name}-${partitionIndex}` };
              }),
            ),
          ),
        );
      } catch (error) {
        if (isOf(error, ["UNKNOWN_TOPIC_ID", "UNKNOWN_TOPIC_OR_PARTITION"])) this.#guard.doubt();
        const plain = hasBrokerCode(error, "OFFSET_METADATA_TOO_LARGE") ? withoutMarks(entries) : null;
        if (plain === null) throw error;
        await commit(plain);
      }
    };
    await this.#repeat({ what, coordinator, ...scope }, async () => {
      const faults = await this.#guard.inspect(coordinator, offsets);
      if ([...faults.values()].includes("disputed")) throw brokerError(what, ErrorCode.UNKNOWN_TOPIC_ID);
      // The transaction may have ended, or the partitions may have been lost, in the meantime.
      if (!scope.shouldContinue())
        throw new ClientError("TRANSACTION_ABORTED", `${what}: the transaction was aborted`);
      await commit(this.#guard.withoutGone(groupId, offsets, faults));
    });
  }

  /**
   * Resolves with the identity for the next transaction; null if the current one can be reused. After a
   * failure, `onDoubt` was called if the transaction may have been ended nevertheless.
   */
  async end(
    { identity, isNewProtocol }: Started,
    isCommit: boolean,
    onDoubt: () => void = () => {},
  ): Promise<ProducerIdentity | null> {
    const transactionalId = this.#transactionalId;
    const { producerId, epoch: producerEpoch } = identity;
    const body = { transactionalId, producerId, producerEpoch, committed: isCommit };
    const what = `${isCommit ? "commit" : "abort"} the transaction of ${transactionalId}`;
    const coordinator = this.#coordinator;
    const versions = isNewProtocol ? { min: firstNewEndVersion } : { max: firstNewEndVersion - 1 };
    const response = await this.#repeat({ what, coordinator, onDoubt }, () =>
      this.#send(coordinator, what, apis.EndTxn, body, versions, ownFault),
    );
    return isNewProtocol ? { producerId: response.producerId, epoch: response.producerEpoch } : null;
  }

  #groupCoordinator(groupId: string): CoordinatorConnection {
    let connection = this.#groups.get(groupId);
    if (connection === undefined) {
      connection = new CoordinatorConnection(this.#env, this.#cluster, this.#settings, groupId);
      this.#groups.set(groupId, connection);
    }
    return connection;
  }

  /** Rejects with BrokerError for an error code in the response. */
  async #send<Req, Res>(
    coordinator: CoordinatorConnection,
    what: string,
    api: ApiDefinition<Req, Res>,
    body: RequestBody<Req>,
    versions: { readonly min?: number; readonly max?: number },
    faultIn: (response: Res) => Fault | null,
  ): Promise<Res> {
    const response = await coordinator.waitingRequest(api, body, { versions }, checkCoordinatorMs);
    const fault = faultIn(response);
    if (fault === null) return response;
    throw brokerError(fault.at === "" ? what : `${what}: ${fault.at}`, fault.code, response as object);
  }

  /**
   * Rejects with BrokerError, or ClientError TIMED_OUT, CLOSED, TRANSACTION_ABORTED or UNSUPPORTED_BY_BROKER.
   */
  async #repeat<T>(attempts: Attempts, attempt: () => Promise<T>): Promise<T> {
    const { what, coordinator, shouldContinue, onDoubt } = attempts;
    const { clock } = this.#env;
    const backoff = this.#backoff();
    const startMs = clock.monotonicMs();
    for (;;) {
      let problem: Error;
      let isSent = false;
      try {
        await coordinator.find();
        isSent = true;
        return await attempt();
      } catch (error) {
        problem = asError(error);
      }
      attempts.onProblem?.(problem);
      if (isSent && isDoubtful(problem)) onDoubt?.();
      const waitedMs = clock.monotonicMs() - startMs;
      if (!this.#canRetry(problem, waitedMs)) throw problem;
      if (!isOf(problem, coordinatorErrorCodes)) coordinator.forget();
      if (shouldContinue?.() === false)
        throw new ClientError("TRANSACTION_ABORTED", `${what}: the transaction was aborted`);
      const { maxBlockMs } = this.#settings;
      if (waitedMs >= maxBlockMs) {
        const text = `${what}: not done within ${maxBlockMs} ms: ${problem.message}`;
        throw new ClientError("TIMED_OUT", text, { cause: problem });
      }
      await this.#cluster.sleeper.sleep(backoff.nextMs());
    }
  }

  #canRetry(problem: Error, waitedMs: number): boolean {
    // A new topic takes a moment to reach all brokers. A deleted one never does.
    const isUnknown = hasBrokerCode(problem, "UNKNOWN_TOPIC_OR_PARTITION");
    if (isUnknown && waitedMs >= this.#settings.unknownTopicMs) return false;
    return isRetriable(problem);
  }

  #backoff(): Backoff {
    const { retryBackoffMs, retryBackoffMaxMs: maxMs } = this.#settings;
    return new Backoff({ baseMs: Math.min(retryBackoffMs, retryMinMs), maxMs }, this.#env.random);
  }
}

/** Retriable errors of a broker that is the coordinator. After others, it is looked for again. */
const coordinatorErrorCodes: readonly ErrorName[] = [
  "COORDINATOR_LOAD_IN_PROGRESS",
  "CONCURRENT_TRANSACTIONS",
  "UNKNOWN_TOPIC_OR_PARTITION",
  "UNKNOWN_TOPIC_ID",
];

/** The member is not in the group, or the group has changed since it got its partitions. */
const refusalsOfMembers: readonly ErrorName[] = [
  "ILLEGAL_GENERATION",
  "UNKNOWN_MEMBER_ID",
  "FENCED_INSTANCE_ID",
  "STALE_MEMBER_EPOCH",
  "FENCED_MEMBER_EPOCH",
  "REBALANCE_IN_PROGRESS",
];

const refusalsInRebalances: readonly ErrorName[] = [
  "ILLEGAL_GENERATION",
  "STALE_MEMBER_EPOCH",
  "REBALANCE_IN_PROGRESS",
];

function isOf(error: unknown, names: readonly ErrorName[]): boolean {
  return names.some((name) => hasBrokerCode(error, name));
}

/** The request may have been carried out. Closing the client ends requests that are in progress. */
function isDoubtful(problem: Error): boolean {
  if (hasClientCode(problem, "CLOSED")) return true;
  return isRetriable(problem) && mayHaveBeenWritten(problem);
}

function ownFault({ errorCode: code }: { readonly errorCode: number }): Fault | null {
  return code === ErrorCode.NONE ? null : { code, at: "" };
}

/** Prefers a non-retriable error. OPERATION_NOT_ATTEMPTED only reflects an error in another partition. */
function mainFault(results: readonly Fault[]): Fault | null {
  const faults = results.filter(({ code }) => code !== ErrorCode.NONE);
  const causes = faults.filter(({ code }) => code !== ErrorCode.OPERATION_NOT_ATTEMPTED);
  return causes.find(({ code }) => !errorInfo(code).retriable) ?? causes[0] ?? faults[0] ?? null;
}
