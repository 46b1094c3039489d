// shell: at least once for an application with internal topics. Its results are written at once. When they
// are acknowledged, the internal topics and the offsets follow in one transaction, which the group refuses if
// the tasks have another owner. So results can repeat, but state is exact.
//
// If the cluster offers no transactions, everything is written without one, until it does.
import type { ClientEnv } from "../../../base/ports/env.ts";
import { withTimeout } from "../../../base/with-timeout.ts";
import {
  asError,
  ClientError,
  hasBrokerCode,
  hasClientCode,
  isRetriable,
  type OffsetCommit,
} from "../../../client/core.ts";
import { BrokerError } from "../../../proto/errors.ts";
import {
  type ChangelogOutput,
  type GroupMember,
  PlainWrites,
  type PositionsOf,
  type TopicOutput,
  type TransactionalOptions,
  TransactionalWrites,
  type Writes,
} from "./writes.ts";

/** How long brokers may report no transaction coordinator, as they do while they create its log. */
const noCoordinatorMs = 5_000;
const pollMs = 250;
/** How long after a refusal transactions are tried again. */
const retryMs = 60_000;

interface FencedWritesDeps {
  readonly env: ClientEnv;
  readonly application: string;
  readonly options: TransactionalOptions;
  readonly member: GroupMember;
  readonly outputTopics: readonly string[];
  readonly internalTopics: ReadonlySet<string>;
}

export class FencedWrites implements Writes {
  readonly #deps: FencedWritesDeps;
  readonly #plain: PlainWrites;
  readonly #transactional: TransactionalWrites;
  /** Records of internal topics, for the next commit. */
  #internal: TopicOutput[] = [];
  #transactions: "unknown" | "available" | "unavailable" = "unknown";
  /** Settles when `#transactions` is known, or the attempt to find out has failed. */
  #known: PromiseWithResolvers<void> | null = null;
  #retryAtMs = Number.NEGATIVE_INFINITY;
  #isTransactional = true;
  /** Consecutive transactions that the broker has aborted for their duration. */
  #timeouts = 0;
  #isClosed = false;

  constructor(deps: FencedWritesDeps) {
    const { env, options, member, outputTopics, internalTopics } = deps;
    const { transactionalId: _id, transactionTimeoutMs: _timeoutMs, ...connection } = options;
    this.#deps = deps;
    this.#plain = new PlainWrites(env, connection, member, outputTopics);
    this.#transactional = new TransactionalWrites(env, options, member, [...internalTopics]);
  }

  get isTransactional(): boolean {
    return this.#isTransactional;
  }

  waitsForCommit(topic: string): boolean {
    return this.#deps.internalTopics.has(topic);
  }

  /** Only the first commit waits for the coordinator. */
  begin(): Promise<void> {
    this.#setUpIfDue();
    return Promise.resolve();
  }

  async hasTransactions(): Promise<boolean> {
    this.#setUpIfDue();
    if (this.#transactions === "unknown") await this.#known!.promise;
    return this.#transactions === "available";
  }

  #setUpIfDue(): void {
    if (this.#transactions === "available" || this.#known !== null) return;
    if (this.#deps.env.clock.monotonicMs() < this.#retryAtMs) return;
    const known = Promise.withResolvers<void>();
    this.#known = known;
    known.promise.catch(() => {});
    void this.#setUp().then(
      () => {
        this.#known = null;
        known.resolve();
      },
      (error: unknown) => {
        this.#known = null;
        known.reject(error);
      },
    );
  }

  async #setUp(): Promise<void> {
    const { env, application } = this.#deps;
    try {
      await this.#watchCoordinator(this.#transactional.begin());
    } catch (error) {
      const isRefused = error instanceof BrokerError || hasClientCode(error, "UNSUPPORTED_BY_BROKER");
      if (isRefused && !isRetriable(error)) return this.#fallBack(asError(error), retryMs);
      // The next commit fails for the same reason, and the restart replaces the producer.
      if (!hasClientCode(error, "PRODUCER_FENCED")) {
        if (this.#transactions === "unknown") throw error;
        this.#retryAtMs = env.clock.monotonicMs() + retryMs;
        return;
      }
    }
    if (this.#transactions === "unavailable")
      env.log.info({ application }, "transactions are available, and protect the state from the next commit");
    this.#transactions = "available";
  }

  /**
   * A broker that cannot create or write its transaction log reports a transient error forever. An outage
   * differs in that requests fail, or the group has no coordinator either.
   */
  async #watchCoordinator(begun: Promise<void>): Promise<void> {
    const { env, member } = this.#deps;
    const ended = begun.then(() => true);
    let sinceMs = env.clock.monotonicMs();
    while (this.#transactions === "unknown" && !(await withTimeout(env.clock, pollMs, ended))) {
      const problem = this.#transactional.beginProblem;
      const nowMs = env.clock.monotonicMs();
      if (!hasBrokerCode(problem, "COORDINATOR_NOT_AVAILABLE")) sinceMs = nowMs;
      else if (nowMs - sinceMs >= noCoordinatorMs && member.consumer.isSessionConfirmed)
        this.#fallBack(problem!, retryMs);
    }
    await ended;
  }

  #fallBack(reason: Error, forMs: number): void {
    const { env, application } = this.#deps;
    const isNew = this.#transactions !== "unavailable";
    this.#transactions = "unavailable";
    this.#retryAtMs = env.clock.monotonicMs() + forMs;
    this.#known?.resolve();
    if (!isNew || this.#isClosed) return;
    const text =
      "transactions are not available, so state is written without them: after a crash or a long pause, " +
      "counts and aggregates can be too high or too low, and joins can keep outdated rows";
    env.log.warn({ application, reason: reason.message }, `${text}; ${remedyFor(reason, application)}`);
  }

  async write(outputs: readonly TopicOutput[]): Promise<void> {
    for (const output of outputs) if (this.waitsForCommit(output.topic)) this.#internal.push(output);
    await this.#plain.write(outputs.filter(({ topic }) => !this.waitsForCommit(topic)));
  }

  writeAhead(output: TopicOutput): Promise<void> {
    return this.#plain.writeAhead(output);
  }

  async commit(
    changelogs: readonly ChangelogOutput[],
    findOffsets: () => readonly OffsetCommit[],
    positionsOf?: PositionsOf,
  ): Promise<void> {
    const internal = this.#internal.splice(0);
    this.#setUpIfDue();
    // The transaction begins afterwards, so that a slow output topic cannot time it out.
    await this.#plain.flush();
    if (internal.length === 0 && changelogs.length === 0 && findOffsets().length === 0) return;
    this.#isTransactional = await this.hasTransactions();
    if (!this.#isTransactional) {
      await this.#plain.write(internal);
      return await this.#plain.commit(changelogs, findOffsets, positionsOf);
    }
    const { clock } = this.#deps.env;
    const startMs = clock.monotonicMs();
    try {
      await this.#transactional.write(internal);
      await this.#transactional.commit(changelogs, findOffsets, positionsOf);
      this.#timeouts = 0;
    } catch (error) {
      throw this.#failed(asError(error), clock.monotonicMs() - startMs);
    }
  }

  /** Returns the error to report. */
  #failed(error: Error, tookMs: number): Error {
    const causes = causesOf(error);
    const refusal = causes.find(isRefusalOfTransactions);
    if (refusal !== undefined) {
      // Such a broker would accept the setup again, and refuse the next commit.
      this.#fallBack(refusal, refusal instanceof BrokerError ? retryMs : Number.POSITIVE_INFINITY);
      return new ClientError("TRANSACTION_ABORTED", error.message, { cause: error, retriable: true });
    }
    const isTimedOut = tookMs >= this.#transactional.timeoutMs && causes.some(isEndedByBroker);
    this.#timeouts = isTimedOut ? this.#timeouts + 1 : 0;
    // A single timeout can be due to a pause. If commits are always this slow, as under a quota, none would
    // ever succeed.
    if (this.#timeouts >= 2) {
      const { env, application } = this.#deps;
      const transactionTimeoutMs = Math.ceil(2 * tookMs);
      env.log.warn({ application, transactionTimeoutMs }, "commits are slow; raising transactionTimeoutMs");
      this.#transactional.timeoutMs = transactionTimeoutMs;
      this.#timeouts = 0;
    }
    // If a refused record has aborted the transaction, report the refusal, as happens without transactions.
    return hasClientCode(error, "TRANSACTION_ABORTED") && !error.retriable ? (causes[1] ?? error) : error;
  }

  async abort(error: Error): Promise<void> {
    this.#internal = [];
    await Promise.all([this.#plain.abort(error), this.#transactional.abort(error)]);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([this.#plain.close(), this.#transactional.close()]);
  }
}

/** The error, its cause, and so on. */
function causesOf(error: Error): Error[] {
  return error.cause instanceof Error ? [error, ...causesOf(error.cause)] : [error];
}

function isRefusalOfTransactions(error: Error): boolean {
  return (
    hasBrokerCode(error, "TRANSACTIONAL_ID_AUTHORIZATION_FAILED") ||
    hasBrokerCode(error, "INVALID_TRANSACTION_TIMEOUT") ||
    hasClientCode(error, "UNSUPPORTED_BY_BROKER")
  );
}

function isEndedByBroker(error: Error): boolean {
  const names = ["PRODUCER_FENCED", "INVALID_PRODUCER_EPOCH", "INVALID_TXN_STATE"] as const;
  return names.some((name) => hasBrokerCode(error, name));
}

function remedyFor(reason: Error, application: string): string {
  if (hasBrokerCode(reason, "TRANSACTIONAL_ID_AUTHORIZATION_FAILED"))
    return `allow this user to write to the transactional ids with the prefix ${application}-`;
  if (hasBrokerCode(reason, "INVALID_TRANSACTION_TIMEOUT"))
    return "set transactionTimeoutMs to at most the brokers' transaction.max.timeout.ms";
  if (hasBrokerCode(reason, "COORDINATOR_NOT_AVAILABLE"))
    return "check the brokers' transaction.state.log.replication.factor and transaction.state.log.min.isr";
  return "use brokers that support the transactions of Kafka 2.5 or later";
}
