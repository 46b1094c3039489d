// test: reads a topic's committed records, first while it is being written and then to its end. Each new
// consumer resumes where the last one stopped, and reads from the leader or a follower.
import type { ClientEnv } from "../../base/ports/env.ts";
import type { SeededRandom } from "../../base/virtual/seeded-random.ts";
import { sleep } from "../../base/with-timeout.ts";
import { ConsumerClient } from "../../client/consumer/consumer.ts";
import type { ReadRecord } from "./ledger.ts";
import { isCausedByFaults, readRecordOf } from "./workload.ts";

export interface CommittedReaderOptions {
  readonly env: ClientEnv;
  readonly bootstrap: string;
  readonly topic: string;
  readonly partitions: number;
  readonly random: SeededRandom;
  readonly onRecord: (record: ReadRecord) => void;
}

export class CommittedReader {
  readonly #options: CommittedReaderOptions;
  readonly #next = new Map<number, number>();
  #consumer: ConsumerClient | null = null;
  #isOver = false;

  constructor(options: CommittedReaderOptions) {
    this.#options = options;
  }

  /** Reads until `stop`. Rejects with errors that no fault explains. */
  async readAlong(): Promise<void> {
    const { env, random } = this.#options;
    while (!this.#isOver) {
      let left = 50 + random.below(500);
      await this.#read(async (consumer) => {
        for await (const record of consumer) {
          this.#note(readRecordOf(record));
          if (--left === 0) break;
        }
      });
      if (!this.#isOver) await sleep(env.clock, 50);
    }
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await this.#consumer?.close();
  }

  /** Reads up to the last stable offsets. */
  async readToEnd(): Promise<void> {
    for (let hasRead = false; !hasRead; ) {
      await this.#read(async (consumer) => {
        for await (const record of consumer.readToEnd()) this.#note(readRecordOf(record));
        hasRead = true;
      });
      if (!hasRead) await sleep(this.#options.env.clock, 50);
    }
  }

  async #read(iterate: (consumer: ConsumerClient) => Promise<void>): Promise<void> {
    const { env, bootstrap, topic, partitions, random } = this.#options;
    const consumer = new ConsumerClient(env, {
      bootstrap,
      clientId: `reads committed records of ${topic}`,
      isolation: "readCommitted",
      rack: random.pick(["", "rack-0", "rack-1"]),
      requestTimeoutMs: 2_000,
      maxWaitMs: 200,
      apiTimeoutMs: 5_000,
    });
    this.#consumer = consumer;
    try {
      const all = Array.from({ length: partitions }, (_, partition) => partition);
      await consumer.assign(
        all.map((partition) => {
          const offset = this.#next.get(partition);
          return { topic, partition, from: offset === undefined ? ("earliest" as const) : { offset } };
        }),
      );
      await iterate(consumer);
    } catch (error) {
      if (!isCausedByFaults(error)) throw error;
    } finally {
      await consumer.close();
    }
  }

  #note(found: ReadRecord): void {
    this.#next.set(found.partition, found.offset + 1);
    this.#options.onRecord(found);
  }
}
