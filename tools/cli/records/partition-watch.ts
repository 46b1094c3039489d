// Finds out which partitions `ottla consume` cannot read at present, and tells the user when that changes. A
// consumer just waits for such partitions, which looks as if they were empty.
import { realClientEnv } from "../../../base/real/client-env.ts";
import { pause } from "../../../base/real/pause.ts";
import { withTimeout } from "../../../base/with-timeout.ts";
import { AdminCalls, readAdminOptions } from "../../../client/admin/admin-calls.ts";
import { listOffsetsAt } from "../../../client/cluster/list-offsets.ts";
import { hasClientCode } from "../../../client/errors.ts";
import { sortPartitions, type TopicPartition } from "../../../client/topic-partition.ts";
import { type ConnectionFlags, connectionOf } from "../options/connection.ts";
import { fewNames, statusAdvice } from "../output/gaps.ts";
import { progress } from "../output/print.ts";

/** How long a leader has to answer, which also covers an election. */
const answerMs = 2_500;
/** How long a lookup continues after that, to find out whether the leader is merely slow. */
const lateAnswerMs = 30_000;
const intervalMs = 3_000;

export interface Availability {
  readonly available: readonly TopicPartition[];
  readonly missing: readonly TopicPartition[];
}

export const partitionsText = (partitions: readonly TopicPartition[]): string =>
  fewNames(sortPartitions(partitions).map(({ topic, partition }) => `${topic}-${partition}`));

export class PartitionWatch implements Disposable {
  readonly #env = realClientEnv({ logLevel: "error" });
  readonly #calls: AdminCalls;
  readonly #topics: readonly string[];
  readonly #chosen: ReadonlySet<number> | null;
  readonly #timestamp: number;
  readonly #closed = new AbortController();
  /** By leader: how long its last successful lookup took. */
  readonly #tookMs = new Map<number, number>();
  #reported = "";

  /**
   * `chosen` is null for all partitions. `needs` is the offset that the reader must look up: a leader without
   * a quorum of controllers reports only the earliest.
   */
  constructor(
    flags: ConnectionFlags,
    topics: readonly string[],
    chosen: readonly number[] | null,
    needs: "earliest" | "latest" = "earliest",
  ) {
    const settings = { ...connectionOf(flags), apiTimeoutMs: lateAnswerMs, allowAutoTopicCreation: false };
    this.#calls = new AdminCalls(this.#env, readAdminOptions(settings));
    this.#topics = topics;
    this.#timestamp = listOffsetsAt[needs];
    this.#chosen = chosen && new Set(chosen);
    for (const topic of topics) this.#calls.cluster.track(topic);
  }

  [Symbol.dispose](): void {
    this.#closed.abort();
    this.#calls.cluster.close();
  }

  /** Never rejects. A partition that fails for another reason counts as available: its consumer says why. */
  async check(): Promise<Availability> {
    const { cluster } = this.#calls;
    await withTimeout(this.#env.clock, answerMs, cluster.refreshed()).catch(() => {});
    const leaderOf = ({ topic, partition }: TopicPartition): number =>
      cluster.cache.partition(topic, partition)?.leader ?? -1;
    const all = this.#topics.flatMap((topic) =>
      (cluster.cache.topic(topic)?.partitions ?? [])
        .filter(({ partition }) => this.#chosen?.has(partition) ?? true)
        .map(({ partition }) => ({ topic, partition })),
    );
    const groups = [...Map.groupBy(all, leaderOf).values()];
    const answers = await Promise.all(groups.map((led) => this.#answers(leaderOf(led[0]!), led)));
    const missing = groups.filter((_, at) => !answers[at]).flat();
    if (!this.#closed.signal.aborted) this.#report(missing);
    return { available: groups.filter((_, at) => answers[at]).flat(), missing };
  }

  /** Resolves when it is disposed of. */
  async keepChecking(onChecked: (found: Availability) => void = () => {}): Promise<void> {
    const { signal } = this.#closed;
    for (;;) {
      await pause(this.#reported === "" ? intervalMs : intervalMs / 10, signal);
      const found = signal.aborted ? null : await this.check();
      if (found === null || signal.aborted) return;
      onChecked(found);
    }
  }

  async #answers(leader: number, led: readonly TopicPartition[]): Promise<boolean> {
    const { clock } = this.#env;
    const startMs = clock.monotonicMs();
    const lookUp = this.#calls.listOffsets(led.map((one) => ({ ...one, timestamp: this.#timestamp })));
    const answered = lookUp.then(
      () => {
        if (leader >= 0) this.#tookMs.set(leader, clock.monotonicMs() - startMs);
        return true;
      },
      (error) => !hasClientCode(error, "TIMED_OUT"),
    );
    const patienceMs = Math.max(answerMs, 2 * (this.#tookMs.get(leader) ?? 0));
    return await withTimeout(clock, patienceMs, answered, () => false);
  }

  #report(missing: readonly TopicPartition[]): void {
    const names = partitionsText(missing);
    if (names === this.#reported) return;
    this.#reported = names;
    if (names === "") progress("all partitions are available now");
    else
      progress(`warning: no leader responds for ${names}, whose records are missing so far; ${statusAdvice}`);
  }
}
