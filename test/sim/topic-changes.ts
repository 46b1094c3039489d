// test: changes a topic while a producer writes to it: adds partitions, alters settings, deletes the oldest
// records, and elects preferred leaders. Records that no request deleted must stay.
import type { ClientEnv } from "../../base/ports/env.ts";
import { SeededRandom } from "../../base/virtual/seeded-random.ts";
import { sleep } from "../../base/with-timeout.ts";
import { AdminClient } from "../../client/admin/admin.ts";
import { ProducerClient } from "../../client/producer/producer.ts";
import { BrokerError } from "../../proto/errors.ts";
import type { Ledger } from "./ledger.ts";
import { aimOf, takesPart } from "./subjects.ts";
import { isCausedByFaults } from "./workload.ts";

export const changingTopic = "shifting";
const outstandingMax = 100;
const partitionsMax = 5;
const staleLeaderMs = 10_000;

export interface TopicChangesOptions {
  readonly seed: string;
  readonly env: ClientEnv;
  readonly bootstrap: string;
  readonly ledger: Ledger;
  readonly onUnexpectedError: (what: string, error: unknown) => void;
}

export function hasTopicChanges(seed: string): boolean {
  return takesPart(seed, null, new SeededRandom(seed).fork("shifting").chance(0.4));
}

export class TopicChanges {
  readonly #options: TopicChangesOptions;
  readonly #random: SeededRandom;
  readonly #running: Promise<void>[] = [];
  /** The highest log start offset that a DeleteRecords request, answered or not, asked for, by partition. */
  readonly #requestedStarts = new Map<number, number>();
  /** The offset after the last acknowledged record, by partition. */
  readonly #ends = new Map<number, number>();
  changes = 0;
  #partitions = 2;
  #isOver = false;

  constructor(options: TopicChangesOptions) {
    this.#options = options;
    this.#random = new SeededRandom(options.seed).fork("shifting changes");
  }

  startOf(partition: number): number {
    return this.#requestedStarts.get(partition) ?? 0;
  }

  async prepare(): Promise<void> {
    const { env, bootstrap } = this.#options;
    const admin = new AdminClient(env, { bootstrap, clientId: "prepares shifting" });
    const configs = { "min.insync.replicas": "2", "segment.bytes": "8192", "retention.ms": "-1" };
    await admin.createTopics([{ name: changingTopic, partitions: 2, replicationFactor: 3, configs }]);
    await admin.close();
  }

  begin(): void {
    this.#running.push(this.#produce(), this.#change());
  }

  async end(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#running);
  }

  async #produce(): Promise<void> {
    const { env, bootstrap, ledger, seed } = this.#options;
    const random = this.#random.fork("producer");
    const options = { bootstrap, clientId: "shifter", acks: "all", lingerMs: 5 } as const;
    const producer = new ProducerClient(env, options);
    let outstanding = 0;
    for (let number = 0; !this.#isOver; number++) {
      await sleep(env.clock, random.between(2, aimOf(seed) === "tiered" ? 80 : 20));
      if (outstanding >= outstandingMax) continue;
      const partition = random.below(this.#partitions);
      // With a partition for each key, new partitions do not move keys.
      const key = `key-${partition}`;
      const record = ledger.send({ topic: changingTopic, key, number, producer: "shifter", isSafe: true });
      outstanding++;
      const value = `${record.id} ${"x".repeat(random.below(500))}`;
      await producer.enqueue({ topic: changingTopic, partition, key, value }, (error, delivery) => {
        outstanding--;
        if (error !== null) return ledger.fail(record);
        ledger.acknowledge(record, delivery!);
        this.#ends.set(partition, Math.max(delivery!.offset + 1, this.#ends.get(partition) ?? 0));
      });
    }
    await producer.flush();
    await producer.close();
  }

  async #change(): Promise<void> {
    const { env, bootstrap } = this.#options;
    const admin = new AdminClient(env, {
      bootstrap,
      clientId: "changes shifting",
      requestTimeoutMs: 2_000,
      apiTimeoutMs: 5_000,
    });
    const kinds = [this.#grow, this.#configure, this.#deleteRecords, this.#elect];
    while (!this.#isOver) {
      await sleep(env.clock, this.#random.between(100, 1_000));
      if (this.#isOver) break;
      const change = this.#random.pick(kinds);
      try {
        await change.call(this, admin);
        this.changes++;
      } catch (error) {
        if (!isCausedByFaults(error) && !isExpected(error))
          this.#options.onUnexpectedError("a change of the topic", error);
      }
    }
    await admin.close();
  }

  async #grow(admin: AdminClient): Promise<void> {
    const partitions = this.#partitions + 1;
    if (partitions > partitionsMax) return;
    await admin.createPartitions([{ topic: changingTopic, partitions }]);
    this.#partitions = partitions;
  }

  async #configure(admin: AdminClient): Promise<void> {
    const subject = { type: "topic", name: changingTopic } as const;
    const set = {
      "segment.bytes": this.#random.pick(["2048", "8192", "65536"]),
      "min.insync.replicas": this.#random.pick(["2", "2", "3"]),
    };
    await admin.alterConfigs([{ subject, set }]);
    const subjectOfAll = { type: "allBrokers" } as const;
    await admin.alterConfigs([
      { subject: subjectOfAll, set: { "log.roll.ms": this.#random.pick([700, 90_000]) } },
    ]);
  }

  async #deleteRecords(admin: AdminClient): Promise<void> {
    const partition = this.#random.below(this.#partitions);
    const end = this.#ends.get(partition) ?? 0;
    const before = Math.floor(end * this.#random.float());
    if (before === 0) return;
    this.#requestedStarts.set(partition, Math.max(before, this.startOf(partition)));
    await this.#retryOutOfRange(() => admin.deleteRecords([{ topic: changingTopic, partition, before }]));
  }

  /** A deposed leader that does not know it yet may lack these records, for a short time. */
  async #retryOutOfRange(call: () => Promise<unknown>): Promise<void> {
    const { clock } = this.#options.env;
    const untilMs = clock.monotonicMs() + staleLeaderMs;
    for (;;) {
      try {
        await call();
        return;
      } catch (error) {
        const isOutOfRange = error instanceof BrokerError && error.errorName === "OFFSET_OUT_OF_RANGE";
        if (!isOutOfRange || clock.monotonicMs() > untilMs) throw error;
        await sleep(this.#options.env.clock, 500);
      }
    }
  }

  async #elect(admin: AdminClient): Promise<void> {
    await admin.electLeaders({ election: "preferred" });
  }
}

function isExpected(error: unknown): boolean {
  // A request whose response was lost has added the partition already.
  return error instanceof BrokerError && error.errorName === "INVALID_PARTITIONS";
}
