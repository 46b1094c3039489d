// shell: keeps the rows of tasks that other instances work on, so that this one can go on with them at once.
import { ConsumerClient } from "../../client/consumer/consumer.ts";
import { asError } from "../../client/errors.ts";
import { topicPartitionKey } from "../../client/topic-partition.ts";
import { findEnds, type ReaderParts } from "./changelog-reader.ts";
import type { StoredRows } from "./task-state.ts";

/** A copy that lacks so many changes at most is as good as the rows themselves. */
const lagMax = 10_000;

export class RowCopies {
  readonly #parts: ReaderParts;
  readonly #rowsOf: (task: string) => readonly StoredRows[];
  readonly #onError: (error: Error) => void;
  #tasks: readonly string[] = [];
  #consumer: ConsumerClient | null = null;
  #reading: Promise<void> = Promise.resolve();
  #stopped = new AbortController();

  constructor(
    parts: ReaderParts,
    rowsOf: (task: string) => readonly StoredRows[],
    onError: (error: Error) => void,
  ) {
    this.#parts = parts;
    this.#rowsOf = rowsOf;
    this.#onError = onError;
  }

  /** Keeps the rows of these tasks and of no others. When it resolves, nothing changes the rows of others. */
  async keep(tasks: readonly string[]): Promise<void> {
    if (tasks.join() === this.#tasks.join()) return;
    await this.stop();
    this.#tasks = tasks;
    if (tasks.length === 0) return;
    this.#stopped = new AbortController();
    this.#reading = this.#read(this.#stopped.signal).catch((error: unknown) => this.#onError(asError(error)));
  }

  async #read(signal: AbortSignal): Promise<void> {
    const { env, connection, isolation } = this.#parts;
    const stores = this.#tasks.flatMap((task) => this.#rowsOf(task));
    const all = await findEnds(this.#parts, stores, { endOf: () => null, committedEndOf: () => 0 }, signal);
    if (signal.aborted || all.length === 0) return;
    const rowsBy = new Map(
      all.map((one) => {
        const { changelog, partition } = one.rows;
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
      all.map(({ rows, first }) => ({
        topic: rows.changelog!,
        partition: rows.partition,
        from: { offset: first },
      })),
    );
    for await (const { topic, partition, records, nextOffset } of consumer.batches()) {
      const { rows, reader } = rowsBy.get(topicPartitionKey({ topic, partition }))!;
      await rows.restore(reader, records, nextOffset);
    }
  }

  /** Whether the rows of the task are here, but for the last changes. */
  has(task: string): boolean {
    const lags = this.#consumer?.lag() ?? [];
    return this.#rowsOf(task).every(({ changelog, partition }) => {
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
