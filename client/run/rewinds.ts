// shell: changes of position during a run: after a seek, and after a commit that was fenced or whose outcome
// is unknown. The handlers of the former position end before any record of the new one starts.
import type { ClientEnv } from "../../base/ports/env.ts";
import { sleep } from "../../base/with-timeout.ts";
import { asError, causeIn, hasClientCode, isRetriable } from "../errors.ts";
import { topicPartitionKey } from "../topic-partition.ts";
import { withCall } from "./current-call.ts";
import { handlerError } from "./failed-records.ts";
import type { HandledPartitions } from "./handled-partitions.ts";
import type { HandlerCall } from "./handler-calls.ts";
import type { HandledPartition } from "./jobs.ts";
import type { RunSource } from "./run-source.ts";

interface RewindsDeps<R> {
  readonly env: Pick<ClientEnv, "clock" | "log">;
  readonly source: RunSource<R>;
  readonly partitions: HandledPartitions<R>;
  /** Aborted when the run ends. */
  readonly signal: AbortSignal;
  /** Records of the partition's new position can start. */
  readonly onRetired: (partition: HandledPartition<R>) => void;
  /** Ends the run. */
  readonly onError: (error: unknown) => void;
}

/** A record whose commit is fenced this often in a row ends the run. That outlasts a rebalance. */
const rewindsMax = 60;
const rewindDelayMaxMs = 1_000;

export class Rewinds<R> {
  readonly #deps: RewindsDeps<R>;
  /** By partition: the last record whose commit was fenced or uncertain, and how often. */
  readonly #rewinds = new Map<string, { readonly offset: number; readonly count: number }>();

  constructor(deps: RewindsDeps<R>) {
    this.#deps = deps;
  }

  /** True if the handler's error is about a commit rather than the record, so that no policy applies. */
  takeOver(call: HandlerCall<R>, error: unknown): boolean {
    const { job, partition, firstOffset: offset } = call;
    const isFenced = causeIn(error, (cause) => hasClientCode(cause, "COMMIT_FENCED")) !== null;
    const isUncertain = (partition.commits.uncertainOffset ?? -1) > offset;
    if (isFenced || isUncertain) {
      const last = this.#rewinds.get(topicPartitionKey(partition));
      const count = last?.offset === offset ? last.count + 1 : 1;
      this.#rewinds.set(topicPartitionKey(partition), { offset, count });
      const delayMs = Math.min(rewindDelayMaxMs, 10 * 2 ** count);
      const facts = { topic: partition.topic, partition: partition.partition, offset };
      const level = isUncertain || delayMs === rewindDelayMaxMs ? "warn" : "info";
      this.#deps.env.log[level](
        { ...facts, reason: asError(error).message },
        "a commit failed; reading again",
      );
      if (count >= rewindsMax)
        this.#deps.onError(handlerError(job, `its commit failed ${count} times`, error));
      else if (call.usesTransaction) this.rewindUncommitted(partition, delayMs);
      else this.#rewind(partition, delayMs);
    } else if (call.hasAbortedOthers) {
      this.#deps.onError(
        handlerError(job, "its transaction was aborted with the results of earlier records", error),
      );
    } else if (!partition.isRewinding) return false;
    return true;
  }

  /**
   * Reads all records again that are not committed, in this partition and in those whose results may have
   * been in a transaction that failed. Their handlers end first.
   */
  rewindUncommitted(also: HandledPartition<R> | null, delayMs = 0): void {
    for (const partition of this.#deps.partitions.all()) {
      const { firstUncommitted, uncertainOffset } = partition.commits;
      if (partition === also || Number.isFinite(firstUncommitted) || uncertainOffset !== null)
        this.#rewind(partition, delayMs);
    }
  }

  /** The position has changed. Records from the new one start once the running handlers have ended. */
  supersede(partition: HandledPartition<R>): void {
    if (partition.isSuperseded || partition.isRewinding) return;
    partition.isSuperseded = true;
    if (partition.running === 0) this.#forget(partition);
    else this.#drain(partition).then(() => this.#forget(partition), this.#deps.onError);
  }

  #rewind(partition: HandledPartition<R>, delayMs: number): void {
    if (partition.isSuperseded || partition.isRewinding) return;
    partition.isRewinding = true;
    // The caller may be a handler, which the new work must not belong to.
    withCall(undefined, () => this.#seekBack(partition, delayMs)).catch(this.#deps.onError);
  }

  async #seekBack(partition: HandledPartition<R>, delayMs: number): Promise<void> {
    const { env, source } = this.#deps;
    const { commits } = partition;
    await Promise.all([this.#drain(partition), sleep(env.clock, delayMs, this.#deps.signal)]);
    while (!partition.isRetired) {
      try {
        const offsetsInDoubt = commits.offsetsInDoubt();
        await source.rewind(partition, { offset: commits.firstUncommitted, offsetsInDoubt });
        this.#forget(partition);
      } catch (error) {
        if (!isRetriable(error) && !partition.isRetired) throw error;
      }
    }
  }

  #drain(partition: HandledPartition<R>): Promise<void> {
    partition.isPaused = true;
    this.#deps.source.pause([partition]);
    return this.#deps.partitions.drain([partition]);
  }

  /** Drops the records of a partition's former position, and continues with those of the new one. */
  #forget(partition: HandledPartition<R>): void {
    if (partition.isRetired) return;
    this.#deps.partitions.retire(partition);
    if (partition.isPaused) this.#deps.source.resume([partition]);
    this.#deps.onRetired(partition);
  }
}
