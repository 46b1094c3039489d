// shell: keeps the entries of tasks that other instances work on, so that this one can go on with them at
// once.
import { ConsumerClient } from "../../client/consumer/consumer.ts";
import { asError } from "../../client/errors.ts";
import { topicPartitionKey } from "../../client/topic-partition.ts";
import { findEnds, type ReaderDeps } from "./changelog-reader.ts";
import type { StoreReplica } from "./task-state.ts";

/** A copy that lacks so many changes at most is as good as the entries themselves. */
const lagMax = 10_000;

export class StandbyReplicas {
  readonly #deps: ReaderDeps;
  readonly #entriesOf: (task: string) => readonly StoreReplica[];
  readonly #onError: (error: Error) => void;
  #tasks: readonly string[] = [];
  #consumer: ConsumerClient | null = null;
  #reading: Promise<void> = Promise.resolve();
  #stopped = new AbortController();

  constructor(
    deps: ReaderDeps,
    entriesOf: (task: string) => readonly StoreReplica[],
    onError: (error: Error) => void,
  ) {
    this.#deps = deps;
    this.#entriesOf = entriesOf;
    this.#onError = onError;
  }

  /**
   * Keeps the entries of these tasks and of no others. When it resolves, nothing changes the entries of
   * others.
   */
  async keep(tasks: readonly string[]): Promise<void> {
    if (tasks.join() === this.#tasks.join()) return;
    await this.stop();
    this.#tasks = tasks;
    if (tasks.length === 0) return;
    this.#stopped = new AbortController();
    this.#reading = this.#read(this.#stopped.signal).catch((error: unknown) => this.#onError(asError(error)));
  }

  async #read(signal: AbortSignal): Promise<void> {
    const { env, connection, isolation } = this.#deps;
    const stores = this.#tasks.flatMap((task) => this.#entriesOf(task));
    const all = await findEnds(this.#deps, stores, { endOf: () => null, committedEndOf: () => 0 }, signal);
    if (signal.aborted || all.length === 0) return;
    const entriesBy = new Map(
      all.map((one) => {
        const { changelog, partition } = one.entries;
        return [topicPartitionKey({ topic: changelog!, partition }), one];
      }),
    );
    await using consumer = new ConsumerClient(env, {
      ...connection,
      isolation,
      offsetReset: "earliest",
      signal,
    });
    this.#consumer = consumer;
    await consumer.assign(
      all.map(({ entries, first }) => ({
        topic: entries.changelog!,
        partition: entries.partition,
        from: { offset: first },
      })),
    );
    for await (const { topic, partition, records, nextOffset } of consumer.batches()) {
      const { entries, reader } = entriesBy.get(topicPartitionKey({ topic, partition }))!;
      await entries.restore(reader, records, nextOffset);
    }
  }

  /** Whether the entries of the task are here, but for the last changes. */
  has(task: string): boolean {
    const lags = this.#consumer?.lag() ?? [];
    return this.#entriesOf(task).every(({ changelog, partition }) => {
      const found = lags.find((each) => each.topic === changelog && each.partition === partition);
      return found !== undefined && found.lag !== null && found.lag <= lagMax;
    });
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    await this.#reading;
    this.#consumer = null;
    this.#tasks = [];
  }
}
