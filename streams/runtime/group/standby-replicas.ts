// shell: standby and warm-up replicas. They follow the changelogs of tasks that run elsewhere, so that this
// instance can take those tasks over without a long restore.
import { asError } from "../../../client/core.ts";
import type { ConsumerClient } from "../../../client/shells.ts";
import { followChangelogs, type ReaderDeps } from "../restore/changelog-reader.ts";
import type { StoreReplica } from "../restore/task-state.ts";

/** A replica that lags by at most this many offsets counts as caught up. */
const acceptableLag = 10_000;

export class StandbyReplicas {
  readonly #deps: ReaderDeps;
  readonly #replicasOf: (task: string) => readonly StoreReplica[];
  readonly #onError: (error: Error) => void;
  #tasks: readonly string[] = [];
  #consumer: ConsumerClient | null = null;
  #following: Promise<void> = Promise.resolve();
  #stopped = new AbortController();

  constructor(
    deps: ReaderDeps,
    replicasOf: (task: string) => readonly StoreReplica[],
    onError: (error: Error) => void,
  ) {
    this.#deps = deps;
    this.#replicasOf = replicasOf;
    this.#onError = onError;
  }

  /** Follows exactly these tasks, none of which may be active here. After an error, it starts again. */
  async keep(tasks: readonly string[]): Promise<void> {
    if (tasks.join() === this.#tasks.join()) return;
    await this.stop();
    this.#tasks = tasks;
    if (tasks.length === 0) return;
    this.#stopped = new AbortController();
    const { signal } = this.#stopped;
    const leases = tasks.flatMap((task) => this.#replicasOf(task)).map((replica) => replica.claim());
    const onReading = (consumer: ConsumerClient): void => {
      this.#consumer = consumer;
    };
    this.#following = followChangelogs(this.#deps, leases, onReading, signal).catch((error: unknown) => {
      if (signal.aborted) return;
      this.#tasks = [];
      this.#consumer = null;
      this.#onError(asError(error));
    });
  }

  get replicas(): StoreReplica[] {
    return this.#tasks.flatMap((task) => this.#replicasOf(task));
  }

  /** True if all replicas of the task are caught up. */
  has(task: string): boolean {
    const lags = this.#consumer?.lag() ?? [];
    return this.#replicasOf(task).every(({ changelog, partition, offset }) => {
      const found = lags.find((each) => each.topic === changelog && each.partition === partition);
      if (found === undefined || found.lag === null) return false;
      // The consumer runs ahead of the disk, whose offset is what the group's leader goes by.
      return found.lag === 0 || found.lag + found.position - offset <= acceptableLag;
    });
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    await this.#following;
    this.#consumer = null;
    this.#tasks = [];
  }
}
