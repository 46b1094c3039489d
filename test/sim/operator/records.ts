// test: the load of an operator's run, and the fate of each acknowledged record.
import type { ClientEnv } from "../../../base/ports/env.ts";
import type { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import { sleep } from "../../../base/with-timeout.ts";
import { ConsumerClient } from "../../../client/consumer/consumer.ts";
import { ProducerClient } from "../../../client/producer/producer.ts";
import type { CheckCounts } from "../invariants.ts";

/** One topic with a single replica, and one with a replica on each broker. */
export const topics = ["single", "shared"] as const;
export const partitions = 3;

export interface Acknowledged {
  /** As topic-partition. */
  readonly log: string;
  /** As "OFFSET VALUE". Values are unique. */
  readonly key: string;
}

export class Records {
  /** The records that must be on some disk. */
  kept = new Set<Acknowledged>();
  /** Those of them that an unclean election has given up. */
  givenUp = new Set<Acknowledged>();
  acknowledged = 0;
  readonly #env: ClientEnv;
  readonly #bootstrap: string;
  readonly #checks: CheckCounts;
  readonly #random: SeededRandom;
  #sent = 0;

  constructor(options: { env: ClientEnv; bootstrap: string; checks: CheckCounts; random: SeededRandom }) {
    this.#env = options.env;
    this.#bootstrap = options.bootstrap;
    this.#checks = options.checks;
    this.#random = options.random;
  }

  /** Writes to all partitions until the returned function is called. That resolves with the failures. */
  write(): () => Promise<number> {
    const options = {
      bootstrap: this.#bootstrap,
      deliveryTimeoutMs: 2_000,
      requestTimeoutMs: 1_000,
      maxBlockMs: 2_000,
    };
    let isOver = false;
    let failures = 0;
    const run = async (topic: string, partition: number): Promise<void> => {
      const producer = new ProducerClient(this.#env, options);
      do {
        const value = `${this.#sent++} ${"x".repeat(this.#random.below(300))}`;
        try {
          const { offset } = await producer.send({ topic, partition, value });
          this.acknowledged++;
          if (offset >= 0) this.kept.add({ log: `${topic}-${partition}`, key: `${offset} ${value}` });
        } catch {
          failures++;
        }
        await sleep(this.#env.clock, this.#random.between(20, 400));
      } while (!isOver);
      await producer.close().catch(() => {});
    };
    const running = topics.flatMap((topic) => Array.from({ length: partitions }, (_, n) => run(topic, n)));
    return async () => {
      isOver = true;
      await Promise.all(running);
      return failures;
    };
  }

  /** Null if some partition cannot be read to its end. */
  async read(): Promise<Set<string> | null> {
    const consumer = new ConsumerClient(this.#env, { bootstrap: this.#bootstrap, apiTimeoutMs: 2_000 });
    const found = new Set<string>();
    const read = async (): Promise<Set<string>> => {
      await consumer.assign(topics.map((topic) => ({ topic, from: "earliest" })));
      for await (const { offset, value } of consumer.readToEnd())
        found.add(`${offset} ${Buffer.from(value as Uint8Array)}`);
      return found;
    };
    const result = await Promise.race([
      read().catch(() => null),
      sleep(this.#env.clock, 3_000).then(() => null),
    ]);
    await consumer.close().catch(() => {});
    return result;
  }

  /** The operator has destroyed the last copies of the records that are not among these. */
  keepOnly(intact: ReadonlySet<string>): void {
    this.kept = new Set([...this.kept].filter(({ key }) => intact.has(key)));
  }

  checkDisks(intact: ReadonlySet<string>, after: string): void {
    for (const { log, key } of this.kept) {
      this.#checks.hold(
        "operator: an acknowledged record that is intact on some disk is never deleted",
        intact.has(key),
        () => `after ${after}, no disk has offset ${key.split(" ")[0]} of ${log}`,
      );
    }
  }

  /** `mayGiveUp`: the logs whose leader may lack records that only a folder set aside has. */
  checkRead(found: ReadonlySet<string>, mayGiveUp: (log: string) => boolean, after: string): void {
    for (const record of this.kept) {
      if (this.givenUp.has(record)) continue;
      const isRead = found.has(record.key);
      if (!isRead && mayGiveUp(record.log)) this.givenUp.add(record);
      else
        this.#checks.hold(
          "operator: an acknowledged record that is intact on some disk can be read again",
          isRead,
          () => `after ${after}, offset ${record.key.split(" ")[0]} of ${record.log} is not read`,
        );
    }
  }
}
