// test: writes the input of each source partition at a pace of its own, whatever the application does.
import type { ClientEnv } from "../../../../base/ports/env.ts";
import { sleep } from "../../../../base/with-timeout.ts";
import { ProducerClient } from "../../../../client/producer/producer.ts";

export interface TopicRecord {
  readonly topic: string;
  readonly partition: number;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly timestamp: number;
}

export interface Chunk {
  readonly records: readonly TopicRecord[];
  /** The silence before it. */
  readonly delayMs: number;
  /** If given, it is written in a transaction that stays open this long. */
  readonly openMs?: number;
  /** Written before it, in a transaction that is aborted. */
  readonly aborted?: readonly TopicRecord[];
}

/** The input of one partition. */
export type PartitionFeed = readonly Chunk[];

export class Feed {
  /** Resolves when the first chunk of every feed is in its log. */
  readonly begun: Promise<unknown>;
  readonly ended: Promise<unknown>;
  readonly #env: ClientEnv;
  readonly #bootstrap: string;
  readonly #producer: ProducerClient;

  constructor(env: ClientEnv, bootstrap: string, producer: ProducerClient, feeds: readonly PartitionFeed[]) {
    this.#env = env;
    this.#bootstrap = bootstrap;
    this.#producer = producer;
    const firsts = feeds.map(() => Promise.withResolvers<void>());
    this.ended = Promise.all(
      feeds.map((partitionFeed, at) => this.#write(`lane-${at}`, partitionFeed, firsts[at]!.resolve)),
    );
    this.begun = Promise.race([this.ended, Promise.all(firsts.map(({ promise }) => promise))]);
  }

  async #write(transactionalId: string, partitionFeed: PartitionFeed, onWritten: () => void): Promise<void> {
    const { clock } = this.#env;
    for (const { records, delayMs, openMs, aborted = [] } of partitionFeed) {
      await sleep(clock, delayMs);
      if (openMs === undefined) {
        await Promise.all(records.map((record) => this.#producer.send(record)));
        onWritten();
        continue;
      }
      await using producer = new ProducerClient(this.#env, { bootstrap: this.#bootstrap, transactionalId });
      if (aborted.length > 0) {
        const transaction = producer.beginTransaction();
        await Promise.all(aborted.map((record) => transaction.send(record)));
        await transaction.abort();
      }
      await producer.transaction(async (transaction) => {
        await Promise.all(records.map((record) => transaction.send(record)));
        onWritten();
        await sleep(clock, openMs);
      });
    }
  }
}
