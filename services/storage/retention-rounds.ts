// shell: applies retention to the partitions that this broker leads.
import type { Clock, Timer } from "../../base/ports/clock.ts";
import type { Partition } from "../../cluster/replication/partition.ts";
import type { RetentionConfig } from "../config/dynamic-settings.ts";

const partitionsPerTurn = 20;
/** A round of retention takes up to a quarter of the interval between rounds. */
const retentionPauseMsMax = 200;

interface RetentionRoundsOptions {
  readonly clock: Clock;
  /** log.retention.check.interval.ms */
  readonly intervalMs: number;
  partitions(): Iterable<Partition>;
  retentionOf(topicName: string): RetentionConfig;
}

/**
 * Removes old segments of the partitions that this broker leads, a few partitions a turn. Those of a topic
 * often reach their limit at the same time, and the disk should not get all the deletions at once.
 */
export class RetentionRounds {
  readonly #options: RetentionRoundsOptions;
  /** Partitions that this round has not checked yet. */
  #left: Partition[] = [];
  #pauseMs = 0;
  #timer: Timer | null = null;

  constructor(options: RetentionRoundsOptions) {
    this.#options = options;
    this.#planRound();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#left = [];
  }

  #planRound(): void {
    this.#timer = this.#options.clock.after(this.#options.intervalMs, () => {
      this.#left = [...this.#options.partitions()].filter(({ isLeader }) => isLeader);
      const turns = Math.ceil(this.#left.length / partitionsPerTurn);
      this.#pauseMs = Math.min(retentionPauseMsMax, this.#options.intervalMs / 4 / turns);
      this.#check();
    });
  }

  #check(): void {
    for (const partition of this.#left.splice(0, partitionsPerTurn)) this.#enforce(partition);
    if (this.#left.length === 0) this.#planRound();
    else this.#timer = this.#options.clock.after(this.#pauseMs, () => this.#check());
  }

  #enforce(partition: Partition): void {
    const { deletes, ...limits } = this.#options.retentionOf(partition.id.topicName);
    if (deletes && (limits.retentionMs >= 0 || limits.retentionBytes >= 0))
      partition.leaderRole?.enforceRetention(limits);
  }
}
