// Decides which partition's handler runs next, and when a failed one is tried again. Each partition has one
// job at a time: a batch or a seek.
//
// Failures are counted in rounds, as in kafkajs. After one, every other partition that has messages gets one
// more batch, and then all of them wait for the retry. So a bad message does not starve the others.
import type { Logger, RetryOptions } from "kafkajs";
import type { Clock } from "../../../base/ports/clock.ts";
import { sleep } from "../../../base/with-timeout.ts";
import type { PartitionFeed } from "../../consumer/partition-feed.ts";
import { asError } from "../../errors.ts";
import { translateError } from "../error-translation.ts";
import { KafkaJSNonRetriableError } from "../errors.ts";
import { RetrySchedule } from "../retry.ts";
import type { Batch } from "./batch.ts";
import type { Commits } from "./commits.ts";
import type { FetchReports } from "./fetch-reports.ts";
import type { HandlerCalls } from "./handler-calls.ts";
import type { OwnedPartition } from "./owned-partition.ts";

/** The pause before a batch comes again that its handler has neither resolved nor failed. */
const unresolvedPauseMs = 2;

/** Errors of these types make a member join again, and do not count as failures. */
const rejoinTypes: readonly unknown[] = [
  "REBALANCE_IN_PROGRESS",
  "NOT_COORDINATOR_FOR_GROUP",
  "ILLEGAL_GENERATION",
  "UNKNOWN_MEMBER_ID",
];
/** These end the run as they are. */
const finalNames = ["KafkaJSNotImplemented", "KafkaJSNoBrokerAvailableError"];

interface SchedulerDeps {
  readonly feed: PartitionFeed;
  readonly owned: ReadonlyMap<string, OwnedPartition>;
  readonly calls: HandlerCalls;
  readonly commits: Commits;
  readonly fetches: FetchReports;
  readonly hasJoined: () => boolean;
  /** False while the member joins. */
  readonly isAssigned: () => boolean;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly retry: RetryOptions | undefined;
  readonly concurrency: number;
  readonly batchBytes: number;
  readonly stopped: AbortSignal;
  readonly rejoin: (reason: string) => void;
}

export class Scheduler {
  readonly #deps: SchedulerDeps;
  /** By key, so that a partition that comes back waits for the handler that still has it. */
  readonly #jobs = new Map<string, { readonly owned: OwnedPartition; readonly done: Promise<void> }>();
  #batches = 0;
  /** Runs each time before jobs are started. */
  #beforeJobs: (() => void) | null = null;
  /** In the order of their turns. */
  #queue = new Set<OwnedPartition>();
  #schedule: RetrySchedule;
  #failed: { readonly error: Error; readonly served: Set<OwnedPartition> } | null = null;

  constructor(deps: SchedulerDeps) {
    this.#deps = deps;
    this.#schedule = new RetrySchedule(deps.retry);
  }

  /** Call after each change of `owned`. A new generation starts without failures. */
  assignmentChanged(): void {
    this.#queue = new Set(this.#deps.owned.values());
    this.#schedule = new RetrySchedule(this.#deps.retry);
    this.#deps.feed.wake();
  }

  /** Whether a handler is still busy with the partition although the member has lost it. */
  isStillHandled(key: string): boolean {
    return this.#jobs.get(key)?.owned.state === "gone";
  }

  /** Resolves once the running jobs have ended, apart from those whose partitions are gone. */
  async drained(): Promise<void> {
    await Promise.all([...this.#jobs.values()].map(({ owned, done }) => owned.state !== "gone" && done));
  }

  /** Once the jobs that are running have ended, lets the present partitions start no more. */
  drainAfterRunningJobs(): Promise<void> {
    const jobs = [...this.#jobs.values()];
    const partitions = [...this.#queue];
    return new Promise((resolve) => {
      this.#beforeJobs = () => {
        if (jobs.some((job) => this.#jobs.get(job.owned.key) === job)) return;
        for (const owned of partitions) if (owned.state === "owned") owned.state = "draining";
        this.#beforeJobs = null;
        resolve();
      };
      this.#deps.feed.wake();
    });
  }

  /** Runs until `stopped`. Rejects with the error that crashes the consumer. */
  async run(): Promise<void> {
    const { feed, clock, stopped, fetches, isAssigned, owned } = this.#deps;
    while (!stopped.aborted) {
      try {
        feed.check();
      } catch (thrown) {
        const error = translateError(thrown);
        const isWrapped = this.#deps.hasJoined() && (error as { retriable?: boolean }).retriable === false;
        throw isWrapped ? new KafkaJSNonRetriableError(error, { cause: error.cause ?? error }) : error;
      }
      this.#beforeJobs?.();
      this.#startJobs();
      if (this.#failed === null || this.#jobs.size > 0) {
        const isIdle = this.#jobs.size === 0 && owned.values().every(({ state }) => state === "owned");
        if (isIdle && isAssigned()) fetches.idle();
        await feed.changed();
        continue;
      }
      const { error } = this.#failed;
      this.#failed = null;
      if (finalNames.includes(error.name)) throw error;
      await sleep(clock, this.#schedule.delayAfter(error), stopped);
    }
  }

  /** For seeks that are still pending when their partitions are given up. Call it once no job is running. */
  async finishSeeks(): Promise<void> {
    for (const owned of this.#queue)
      if (owned.seekTo !== null && this.#deps.calls.autoCommit) await this.#seek(owned);
  }

  #startJobs(): void {
    const { concurrency, stopped, calls, commits } = this.#deps;
    const served: OwnedPartition[] = [];
    for (const owned of this.#queue) {
      if (stopped.aborted) return;
      if (owned.state !== "owned" || this.#jobs.has(owned.key) || this.#failed?.served.has(owned)) continue;
      if (owned.seekTo !== null) this.#start(owned, () => this.#seek(owned));
      else if (this.#batches < concurrency && !owned.isPaused) {
        const batch = this.#take(owned);
        const isReset = batch === null && owned.committed < 0 && owned.resolved >= 0;
        if (isReset && calls.autoCommit) this.#start(owned, () => commits.commitSeek(owned));
        if (batch === null) continue;
        served.push(owned);
        this.#failed?.served.add(owned);
        this.#batches++;
        this.#start(owned, () => this.#handle(owned, batch));
      }
    }
    for (const owned of served) if (this.#queue.delete(owned)) this.#queue.add(owned);
  }

  #take(owned: OwnedPartition): Batch | null {
    const { batchBytes, logger } = this.#deps;
    try {
      return owned.take(batchBytes);
    } catch (error) {
      const truncation = owned.passTruncation();
      if (truncation === null) this.#fail(owned, translateError(error));
      else logger.warn(truncation.message, { topic: owned.topic, partition: owned.partition });
      return null;
    }
  }

  #start(owned: OwnedPartition, job: () => Promise<void>): void {
    // The job must be listed before a handler can look for it, as `stop` does.
    const done = Promise.resolve()
      .then(job)
      .catch((error: unknown) => this.#fail(owned, error))
      .finally(() => {
        this.#jobs.delete(owned.key);
        this.#deps.feed.wake();
      });
    this.#jobs.set(owned.key, { owned, done });
  }

  async #handle(owned: OwnedPartition, batch: Batch): Promise<void> {
    const { calls, clock, stopped, fetches } = this.#deps;
    const from = owned.resolved;
    try {
      fetches.batchStarting();
      await calls.handle(owned, batch);
      fetches.batchEnded();
      if (owned.resolved === from && owned.state === "owned") await sleep(clock, unresolvedPauseMs, stopped);
    } finally {
      this.#batches--;
    }
  }

  async #seek(owned: OwnedPartition): Promise<void> {
    const { calls, commits } = this.#deps;
    await owned.seek().catch((error: unknown) => Promise.reject(translateError(error)));
    if (calls.autoCommit && owned.state !== "gone") await commits.commitSeek(owned);
  }

  #fail(owned: OwnedPartition, thrown: unknown): void {
    const error = typeof thrown === "object" && thrown !== null ? (thrown as Error) : asError(thrown);
    // `commitOffsets` wraps its errors.
    const { type, cause } = error as { type?: unknown; cause?: { type?: unknown } };
    if (
      rejoinTypes.includes(type) ||
      (error instanceof KafkaJSNonRetriableError && rejoinTypes.includes(cause?.type))
    ) {
      if (owned.state !== "owned") return;
      owned.state = "revoking";
      this.#deps.rejoin(error.message);
      return;
    }
    this.#failed ??= { error, served: new Set([...this.#jobs.values()].map((job) => job.owned)) };
    this.#failed.served.add(owned);
  }
}
