// shell: periodic work on the partitions that this broker leads, such as retention.
import type { Clock, Timer } from "../../base/ports/clock.ts";
import type { Partition } from "../../cluster/replication/partition.ts";

const partitionsPerTurn = 20;
/** A round takes up to a quarter of the interval between rounds. */
const pauseMsMax = 200;

interface LeaderRoundsOptions {
  readonly clock: Clock;
  readonly intervalMs: number;
  partitions(): Iterable<Partition>;
  visit(partition: Partition): void;
}

/**
 * Visits a few partitions per turn. Those of a topic often reach their retention limit at the same time, and
 * the disk should not get all the deletions at once.
 */
export class LeaderRounds {
  readonly #options: LeaderRoundsOptions;
  /** Partitions that this round has not checked yet. */
  #left: Partition[] = [];
  #pauseMs = 0;
  #timer: Timer | null = null;

  constructor(options: LeaderRoundsOptions) {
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
      this.#pauseMs = Math.min(pauseMsMax, this.#options.intervalMs / 4 / turns);
      this.#check();
    });
  }

  #check(): void {
    for (const partition of this.#left.splice(0, partitionsPerTurn)) this.#options.visit(partition);
    if (this.#left.length === 0) this.#planRound();
    else this.#timer = this.#options.clock.after(this.#pauseMs, () => this.#check());
  }
}
