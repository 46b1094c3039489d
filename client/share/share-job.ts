// shell: one record in a run, and the context of each call of its handler.
import type { Clock } from "../../base/ports/clock.ts";
import type { Scope } from "../../base/ports/tracing.ts";
import type { CurrentCall, OffsetClaims } from "../run/current-call.ts";
import type { RecordOrigin } from "../run/failure-headers.ts";
import { bytesOf, type FailedJob, retryStateOf } from "../run/jobs.ts";
import type { RunTopic } from "../run/retry-topics.ts";
import type { HeldRecord } from "./partition-locks.ts";
import type { ShareContext } from "./share-options.ts";

export class ShareJob implements FailedJob {
  readonly held: HeldRecord;
  readonly partition: FailedJob["partition"];
  readonly receivedMs: number;
  readonly bytes: number;
  readonly processed = 0;
  attempts: number;
  /** Its attempts that have failed. The broker keeps this, and the next two, for the next delivery. */
  failures: number;
  sparedSinceMs: number;
  sparedFailures: number;
  hasRun = false;
  decodeError: Error | null = null;
  scope: Scope | null = null;
  /** It has been started or has waited for a delay, so it is not merely fetched ahead. */
  isBegun = false;
  wasTraced = false;
  /** Interrupts what the job is doing: a call, a delay, or a write to another topic. */
  step: { abort(reason: Error): void } | null = null;

  constructor(held: HeldRecord, runTopic: RunTopic, nowMs: number) {
    this.held = held;
    this.partition = { topic: held.owner.topic, partition: held.owner.partition, runTopic };
    this.receivedMs = nowMs;
    this.attempts = this.failures = held.failures;
    this.sparedSinceMs = held.sparedSinceMs;
    this.sparedFailures = held.sparedFailures;
    this.bytes = bytesOf(held.raw);
  }

  get records(): readonly HeldRecord[] {
    return [this.held];
  }

  /** The same for its copies in retry topics. */
  get originKey(): string {
    const { topic, partition, offset } = retryStateOf(this, this.held).origin;
    return `${topic} ${partition} ${offset}`;
  }
}

/** Acknowledgements cannot join a transaction. */
const noClaims: OffsetClaims = { claim: () => null };

export class ShareCall implements ShareContext, CurrentCall {
  readonly deliveryCount: number;
  readonly attempt: number;
  readonly run = noClaims;
  readonly startedMs: number;
  /** The handler waits for the consumer to close. */
  isLeaving = false;
  readonly #job: ShareJob;
  readonly #clock: Clock;
  readonly #overruns: Map<string, number>;
  #controller: AbortController | null = null;
  #isRunning = true;

  constructor(job: ShareJob, clock: Clock, overruns: Map<string, number>) {
    this.#clock = clock;
    this.#overruns = overruns;
    this.#job = job;
    this.startedMs = clock.monotonicMs();
    this.deliveryCount = job.held.deliveryCount;
    const earlier = job.partition.runTopic.level > 0 ? retryStateOf(job, job.held).attempts : 0;
    // A handler may count on this number to reach its fallback, so it rises during an outage too.
    this.attempt = earlier + job.attempts + job.sparedFailures;
  }

  get job(): ShareJob {
    return this.#job;
  }

  get origin(): RecordOrigin {
    return retryStateOf(this.#job, this.#job.held).origin;
  }

  /** Created when a handler reads it, which most never do. */
  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    return this.#controller.signal;
  }

  get isAborted(): boolean {
    return this.#controller?.signal.aborted ?? false;
  }

  handlerEnded(): void {
    this.#isRunning = false;
    if (this.isAborted) this.#overruns.delete(this.#job.originKey);
  }

  abort(reason: Error): void {
    if (this.#isRunning && !this.isAborted)
      this.#overruns.set(this.#job.originKey, this.#clock.monotonicMs());
    this.#controller ??= new AbortController();
    this.#controller.abort(reason);
  }

  beginTransaction(): () => void {
    return () => {};
  }
}
