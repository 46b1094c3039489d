// shell: what a run commits when it gives up partitions or ends. Each step takes a bounded time and never
// rejects: records that are processed and not committed are read again, which is at least once.
import type { ClientEnv } from "../../base/ports/env.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { asError } from "../errors.ts";
import type { TopicPartition } from "../topic-partition.ts";
import type { HandledPartitions } from "./handled-partitions.ts";
import type { HandlerCall } from "./handler-calls.ts";
import type { HandledPartition } from "./jobs.ts";
import type { RunSource } from "./run-source.ts";

/** The last commit has what is left of `closeTimeoutMs`, within these limits. */
const lastCommitMinMs = 1_000;
export const lastCommitMaxMs = 2_000;

export class LastCommits<R> {
  readonly #env: Pick<ClientEnv, "clock" | "log">;
  readonly #source: RunSource<R>;
  readonly #partitions: HandledPartitions<R>;
  readonly #undone: HandlerCall<R>[] = [];
  /** By partition: the index of the furthest work whose handler has failed. */
  readonly #failedAt = new WeakMap<HandledPartition<R>, number>();
  /** The commit at the end of the run, once it has begun. */
  #ending: Promise<void> | null = null;

  constructor(env: Pick<ClientEnv, "clock" | "log">, source: RunSource<R>, partitions: HandledPartitions<R>) {
    this.#env = env;
    this.#source = source;
    this.#partitions = partitions;
  }

  threw(call: HandlerCall<R>, isAborted: boolean): void {
    const { partition, index } = call;
    if (!isAborted) this.#failedAt.set(partition, Math.max(index, this.#failedAt.get(partition) ?? -1));
    if (call.isUndone) this.#undone.push(call);
  }

  /** A handler is closing the consumer, and may end the process next. */
  beforeLeaving(): Promise<void> {
    return this.#within(lastCommitMaxMs, () => this.#source.commitAtEnd());
  }

  atRevocation(revoked: readonly TopicPartition[], handled: readonly HandledPartition<R>[]): Promise<void> {
    return this.#within(lastCommitMaxMs, async () => {
      // An ending run has retired its partitions, and its commit may be waiting for this very rebalance.
      if (this.#ending !== null) await this.#ending;
      await this.#commitOwed(handled);
      await this.#commitStarts(revoked, handled);
    });
  }

  atEnd(handled: readonly HandledPartition<R>[], leftMs: number): Promise<void> {
    this.#ending = this.#within(leftMs, async () => {
      const takenBack = this.#undone.map(({ partition, job, marked }) =>
        this.#source.takeBack(partition, job.records[marked]?.raw.offset ?? Number.POSITIVE_INFINITY),
      );
      await Promise.all([...takenBack, this.#source.commitAtEnd(), this.#commitOwed(handled)]);
      await this.#commitStarts(null, handled);
    });
    return this.#ending;
  }

  /**
   * With `autoCommit` off: commits what the application has asked to commit while an earlier record was
   * unfinished, and records that the policy has finished after its last commit.
   */
  async #commitOwed(handled: readonly HandledPartition<R>[]): Promise<void> {
    const owing = handled.filter(({ commits }) => commits.isOwed && !commits.isInDoubt);
    if (!this.#partitions.hasManualCommits || owing.length === 0) return;
    await this.#source.commitBelow(
      owing.map(({ topic, partition, commits }) => ({ topic, partition, offset: commits.firstUncommitted })),
    );
  }

  /** Without commits or a failing record, the run may only be watching the latest records. */
  async #commitStarts(
    partitions: readonly TopicPartition[] | null,
    handled: readonly HandledPartition<R>[],
  ): Promise<void> {
    const isLeftFailing = (one: HandledPartition<R>): boolean =>
      one.prefix.lowest <= (this.#failedAt.get(one) ?? -1);
    if (handled.some(isLeftFailing) || this.#partitions.hasManualCommits)
      await this.#source.commitStarts(partitions);
  }

  async #within(leftMs: number, commit: () => Promise<void>): Promise<void> {
    const { clock, log } = this.#env;
    const committed = commit().catch((error: unknown) => {
      log.warn({ reason: asError(error).message }, "the last commit of a run failed");
    });
    await withTimeout(clock, Math.min(lastCommitMaxMs, Math.max(lastCommitMinMs, leftMs)), committed);
  }
}
