// test: a load that fills compacted topics with records for compaction to purge: transactions that commit and
// abort on a changelog, and groups that are deleted, which leaves tombstones in __consumer_offsets.
import { SeededRandom } from "../../base/virtual/seeded-random.ts";
import { sleep } from "../../base/with-timeout.ts";
import { AdminClient } from "../../client/admin/admin.ts";
import { ClientError } from "../../client/errors.ts";
import { ProducerClient } from "../../client/producer/producer.ts";
import { BrokerError } from "../../proto/errors.ts";
import { type CompactionLoadOptions, changelogTopic } from "./compaction-load.ts";
import { outcomeOfError, producerOptionsOf } from "./transaction-writer.ts";

const timeoutMs = 3_000;

/** CompactedStateCheck compares the resulting replicas. */
export class ChangelogLoad {
  readonly #options: CompactionLoadOptions;
  readonly #random: SeededRandom;
  #running: Promise<void>[] = [];
  #count = 0;
  #isOver = false;

  constructor(options: CompactionLoadOptions) {
    this.#options = options;
    this.#random = new SeededRandom(options.seed).fork("changelog");
  }

  async prepare(): Promise<void> {
    const { env, bootstrap, compaction } = this.#options;
    const admin = new AdminClient(env, { bootstrap, clientId: "prepares changelog" });
    const configs = { ...compaction.topicSettings, "segment.bytes": "1000" };
    await admin.createTopics([{ name: changelogTopic, partitions: 1, replicationFactor: 3, configs }]);
    await admin.close();
  }

  /** May be called again after `end`. */
  begin(): void {
    this.#isOver = false;
    // The slow writer's transactions are often open when a broker leaves.
    const running = [this.#write("fast", 30), this.#write("slow", 600), this.#churnGroups()];
    this.#running = running.map((one) =>
      one.catch((error) => this.#options.onUnexpectedError("the load on the changelog", error)),
    );
  }

  async end(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#running);
  }

  async #write(name: string, openMsMax: number): Promise<void> {
    const { env, bootstrap } = this.#options;
    while (!this.#isOver) {
      const transactionalId = `${name} changelog writer ${this.#count++}`;
      const options = producerOptionsOf({ bootstrap, transactionalId, timeoutMs, random: this.#random });
      const producer = new ProducerClient(env, options);
      let outcome = "done";
      while (!this.#isOver && outcome === "done")
        outcome = await this.#writeOne(producer, openMsMax).then(() => "done", outcomeOfError);
      await producer.close({ timeoutMs });
    }
  }

  async #writeOne(producer: ProducerClient, openMsMax: number): Promise<void> {
    const { env, compaction } = this.#options;
    const random = this.#random;
    await sleep(env.clock, random.between(5, 150));
    const transaction = producer.beginTransaction();
    for (let left = 1 + random.below(3); left > 0; left--) {
      const value = random.chance(0.2) ? null : `${this.#count++} ${"x".repeat(random.below(150))}`;
      void transaction.send({ topic: changelogTopic, key: `key-${random.below(compaction.keys)}`, value });
    }
    await sleep(env.clock, random.between(0, openMsMax));
    await (random.chance(0.4) ? transaction.abort() : transaction.commit());
  }

  async #churnGroups(): Promise<void> {
    const { env, bootstrap } = this.#options;
    const random = this.#random;
    const timeouts = { requestTimeoutMs: 2_000, apiTimeoutMs: 4_000 };
    const admin = new AdminClient(env, { bootstrap, clientId: "churns groups", ...timeouts });
    while (!this.#isOver) {
      await sleep(env.clock, random.between(10, 150));
      const group = `short-lived-${random.below(30)}`;
      const offset = {
        topic: changelogTopic,
        partition: 0,
        offset: this.#count++,
        metadata: "x".repeat(600),
      };
      try {
        await (random.chance(0.3) ? admin.deleteGroups([group]) : admin.alterGroupOffsets(group, [offset]));
      } catch (error) {
        // The group may not exist, or its coordinator may be down. Only the logs are checked.
        if (!(error instanceof BrokerError || error instanceof ClientError)) throw error;
      }
    }
    await admin.close();
  }
}
