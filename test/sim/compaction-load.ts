// test: the load on a compacted topic: a producer that overwrites and deletes keys, and a consumer that
// reads the whole topic again and again.

import type { ClientEnv } from "../../base/ports/env.ts";
import { SeededRandom } from "../../base/virtual/seeded-random.ts";
import { sleep } from "../../base/with-timeout.ts";
import { AdminClient } from "../../client/admin/admin.ts";
import { ConsumerClient } from "../../client/consumer/consumer.ts";
import { ProducerClient } from "../../client/producer/producer.ts";
import { offsetsTopic, transactionsTopic } from "../../cluster/metadata/internal-topics.ts";
import type { CheckCounts } from "./invariants.ts";
import type { CompactionPlan } from "./plan.ts";
import { isCausedByFaults } from "./workload.ts";

export const compactedTopic = "compacted";
/** Compacted, and written in transactions. */
export const changelogTopic = "changelog";
export const compactedPartitions = [0, 1] as const;
const outstandingMax = 100;

export interface CompactionLoadOptions {
  readonly seed: string;
  readonly compaction: CompactionPlan;
  readonly env: ClientEnv;
  readonly bootstrap: string;
  readonly checks: CheckCounts;
  readonly onUnexpectedError: (what: string, error: unknown) => void;
}

interface Sent {
  readonly key: string;
  readonly value: string | null;
  state: "sent" | "acknowledged" | "failed";
  partition: number;
  offset: number;
}

interface Found {
  readonly partition: number;
  readonly offset: number;
  readonly key: string;
  readonly value: string | null;
}

export class CompactionLoad {
  readonly #options: CompactionLoadOptions;
  readonly #sent: Sent[] = [];
  readonly #running: Promise<void>[] = [];
  #consumer: ConsumerClient | null = null;
  #isOver = false;

  constructor(options: CompactionLoadOptions) {
    this.#options = options;
  }

  async prepare(): Promise<void> {
    const { env, bootstrap, compaction } = this.#options;
    const admin = new AdminClient(env, { bootstrap, clientId: "prepares compacted" });
    const shape = { partitions: compactedPartitions.length, replicationFactor: 3 };
    await admin.createTopics([{ name: compactedTopic, ...shape, configs: compaction.topicSettings }]);
    await admin.close();
  }

  begin(): void {
    this.#running.push(this.#produce(), this.#consume());
  }

  async end(): Promise<void> {
    this.#isOver = true;
    await this.#consumer?.close();
    await Promise.all(this.#running);
  }

  async #produce(): Promise<void> {
    const { env, bootstrap, seed, compaction } = this.#options;
    const random = new SeededRandom(seed).fork("compacted producer");
    const producer = new ProducerClient(env, {
      bootstrap,
      clientId: "compacter",
      acks: "all",
      lingerMs: random.pick([0, 5, 20]),
      compression: random.pick(["none", "gzip", "lz4"]),
    });
    let outstanding = 0;
    while (!this.#isOver) {
      await sleep(env.clock, random.between(1, compaction.pauseMsMax));
      if (outstanding >= outstandingMax) continue;
      const number = this.#sent.length;
      const value = random.chance(0.15) ? null : `${number} ${"x".repeat(random.below(200))}`;
      const key = `key-${random.below(compaction.keys)}`;
      const sent: Sent = { key, value, state: "sent", partition: -1, offset: -1 };
      this.#sent.push(sent);
      outstanding++;
      await producer.enqueue({ topic: compactedTopic, key, value }, (error, delivery) => {
        outstanding--;
        sent.state = error === null ? "acknowledged" : "failed";
        if (error === null) ({ partition: sent.partition, offset: sent.offset } = delivery!);
      });
    }
    await producer.flush();
    await producer.close();
  }

  async #consume(): Promise<void> {
    const { env, onUnexpectedError } = this.#options;
    while (!this.#isOver) {
      try {
        await this.read();
      } catch (error) {
        if (!isCausedByFaults(error)) onUnexpectedError("a consumer of compacted", error);
      }
      if (!this.#isOver) await sleep(env.clock, 400);
    }
  }

  /** Reads the whole topic. Returns the records sorted by partition and offset. */
  async read(): Promise<Found[]> {
    const { env, bootstrap } = this.#options;
    const options = { bootstrap, clientId: "reads compacted", requestTimeoutMs: 2_000, maxWaitMs: 200 };
    const consumer = new ConsumerClient(env, { ...options, apiTimeoutMs: 5_000, offsetReset: "earliest" });
    this.#consumer = consumer;
    const found: Found[] = [];
    try {
      await consumer.assign([{ topic: compactedTopic, from: "earliest" }]);
      for await (const { partition, offset, key, value } of consumer.readToEnd()) {
        const record = { partition, offset, key: textOf(key)!, value: textOf(value) };
        this.#checkSent(record);
        found.push(record);
      }
    } finally {
      await consumer.close();
    }
    return found.sort((a, b) => a.partition - b.partition || a.offset - b.offset);
  }

  #checkSent(found: Found): void {
    const number = found.value === null ? -1 : Number.parseInt(found.value, 10);
    const sent = this.#sent[number];
    this.#options.checks.hold(
      "client: only sent records are read",
      found.value === null || (sent?.key === found.key && sent.value === found.value),
      () => `${compactedTopic}-${found.partition} at ${found.offset}: ${found.key} ${found.value}`,
    );
  }

  /** `found`: all records after the faults. Those below the log start offset `start` may be deleted. */
  verify(found: readonly Found[], start: (partition: number) => number): void {
    const last = new Map(found.map((one) => [`${one.partition}/${one.key}`, one]));
    const deleted = new Map<string, number>();
    for (const { key, value, partition, offset, state } of this.#sent) {
      if (value !== null) continue;
      // A record without an acknowledgement may be at any offset.
      const deletedAt = state === "acknowledged" ? offset : Number.POSITIVE_INFINITY;
      for (const one of partition < 0 ? compactedPartitions : [partition])
        deleted.set(`${one}/${key}`, Math.max(deletedAt, deleted.get(`${one}/${key}`) ?? -1));
    }
    for (const { key, value, partition, offset, state } of this.#sent) {
      if (state !== "acknowledged" || offset < start(partition)) continue;
      const name = `${partition}/${key}`;
      const isThere = (last.get(name)?.offset ?? -1) >= offset;
      this.#options.checks.hold(
        "compaction: the last value of every key stays",
        isThere || value === null || (deleted.get(name) ?? -1) > offset,
        () => `${name}: the value at ${offset} is lost; the last one is ${JSON.stringify(last.get(name))}`,
      );
    }
  }
}

function textOf(part: unknown): string | null {
  return part === null ? null : Buffer.from(part as Uint8Array).toString();
}

/** Each replica compacts these topics by itself, so their logs differ. CompactionCheck compares them. */
export function isCompacted(topicName: string): boolean {
  return [compactedTopic, changelogTopic, offsetsTopic, transactionsTopic].includes(topicName);
}
