// test: a run with random faults: handlers that fail, hang or are slow, producers that fail, partitions that
// are revoked, lost and assigned again, and crashes. No record is lost, the order is kept, and only processed
// records are reported as processed.
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { SeededRandom } from "../../base/virtual/seeded-random.ts";
import { BrokerError } from "../../proto/errors.ts";
import { type FakeConsumer, type FakeRecord, FakeRunWorld } from "../../test/support/fakes/fake-run.ts";
import { ClientError } from "../errors.ts";
import { deadLetter, type FailurePolicy, retry, retryTopics, skip } from "./failure-policy.ts";
import type { RunOptions } from "./run-options.ts";
import type { RunRecord } from "./run-source.ts";
import type { Runner } from "./runner.ts";
import type { RunOrder } from "./work-queue.ts";

const partitions = 3;
const total = 120;
const keys = [null, "a", "b", "c", "d"];

const textOf = (record: RunRecord): string => Buffer.from(record.value!).toString();

class RandomRun {
  readonly fake: FakeRunWorld;
  readonly random: SeededRandom;
  readonly order: RunOrder;
  readonly concurrency: number;
  readonly isBatchwise: boolean;
  readonly policy: FailurePolicy;
  readonly failRate: number;
  /** By topic: values that a handler processed, or that were written to a later topic of the policy. */
  readonly safe = new Map<string, Set<string>>();
  consumer!: FakeConsumer;
  runner!: Runner<FakeRecord>;
  /** Calls of handlers that run for this consumer, without those of earlier consumers. */
  readonly running = new Set<object>();
  mostRunning = 0;
  isFaultless = false;

  constructor(seed: number) {
    this.fake = new FakeRunWorld(seed, { t: partitions });
    this.random = new SeededRandom(seed).fork("life");
    this.order = this.random.pick(["key", "partition", "none"] as const);
    this.concurrency = 1 + this.random.below(8);
    this.isBatchwise = this.random.chance(0.3);
    this.policy = this.random.pick([
      retry({ attempts: 3, backoffMs: 20 })
        .orElse(retryTopics({ delaysMs: [200, 1_500] }))
        .orElse(deadLetter()),
      retry({ attempts: 2, backoffMs: 500 }).orElse(deadLetter()),
      retryTopics({ delaysMs: [100] }).orElse(deadLetter()),
      retry({ attempts: 4, backoffMs: 5, jitter: 1 }).orElse(skip()),
      retry({ attempts: 1_000, backoffMs: 10, maxBackoffMs: 50 }).orElse(skip()),
    ]);
    this.failRate = this.random.float() * 0.4;
    this.fake.onSend = () => this.failSometimes(0.5);
    this.fake.onSent = async (record) => {
      await this.failSometimes(0.2);
      // The record is acknowledged, so it counts as processed in the topics before.
      for (const topic of this.earlierTopics(record.topic))
        this.mark(topic, Buffer.from(record.value!).toString());
    };
    this.fake.onProcessed = (topic, _partition, records) => {
      for (const record of records) {
        const value = textOf(record);
        if (value.startsWith("-")) continue;
        const isSkipped = this.fake.events.some(
          (event) =>
            event.kind === "recordSkipped" && event.topic === topic && event.offset === record.offset,
        );
        expect(isSkipped || this.safe.get(topic)?.has(value) === true, `${topic} ${value}`).toBe(true);
      }
    };
  }

  /** Topics from which a record may have been moved to this one. */
  earlierTopics(topic: string): string[] {
    const known = ["t", "t-retry-1", "t-retry-2", "t-dlq"];
    return known.slice(0, known.indexOf(topic));
  }

  mark(topic: string, value: string): void {
    const values = this.safe.get(topic) ?? new Set();
    this.safe.set(topic, values.add(value));
  }

  async failSometimes(rate: number): Promise<void> {
    await this.fake.sleep(this.random.below(this.isFaultless ? 2 : 100));
    if (this.isFaultless || !this.random.chance(rate * this.failRate)) return;
    throw this.random.chance(0.5)
      ? new ClientError("DELIVERY_TIMED_OUT", "send: too late")
      : new BrokerError("NOT_ENOUGH_REPLICAS", "send: one is missing");
  }

  /** When a handler gets a record, all earlier ones of its order must be processed. */
  checkOrder(consumer: FakeConsumer, record: FakeRecord): void {
    if (this.order === "none" && !this.isBatchwise) return;
    const owned = consumer.owned.get(`${record.topic} ${record.partition}`);
    const isOne = this.order === "partition" || this.isBatchwise;
    for (const earlier of this.fake.log(record.topic, record.partition)) {
      if (earlier.offset >= record.offset) break;
      const key = earlier.key === null ? null : Buffer.from(earlier.key).toString();
      const value = textOf(earlier);
      if (owned === undefined || earlier.offset < owned.processed || (!isOne && key !== record.key)) continue;
      if (value.startsWith("-") || this.batchOf(record).has(value)) continue;
      const isSkipped = this.fake.events.some(
        (event) =>
          event.kind === "recordSkipped" && event.topic === record.topic && event.offset === earlier.offset,
      );
      const text = `${record.value} of ${record.topic} before ${value}`;
      expect(isSkipped || this.safe.get(record.topic)?.has(value) === true, text).toBe(true);
    }
  }

  /** Records that are in the same call of a handler. */
  readonly #batches = new Map<string, ReadonlySet<string>>();

  batchOf(record: FakeRecord): ReadonlySet<string> {
    return this.#batches.get(record.value) ?? new Set();
  }

  async handle(consumer: FakeConsumer, records: readonly FakeRecord[], signal: AbortSignal): Promise<void> {
    const isMine = (): boolean => consumer === this.consumer && !signal.aborted;
    const batch = new Set(records.map(({ value }) => value));
    for (const record of records) this.#batches.set(record.value, batch);
    for (const record of records) this.checkOrder(consumer, record);
    const call = {};
    const leave = (): void => void this.running.delete(call);
    if (isMine()) this.running.add(call);
    signal.addEventListener("abort", leave);
    this.mostRunning = Math.max(this.mostRunning, this.running.size);
    try {
      const draw = this.isFaultless ? 1 : this.random.float();
      if (draw < 0.01) await new Promise(() => {});
      if (draw > 0.2) await this.fake.sleep(this.random.below(this.isFaultless ? 2 : 60));
      if (!this.isFaultless && this.random.chance(this.failRate)) throw new Error("it failed");
      if (isMine()) for (const { topic, value } of records) this.mark(topic, value);
    } finally {
      leave();
    }
  }

  begin(): void {
    const consumer = this.fake.consumer(["t"]);
    consumer.recordsMax = 1 + this.random.below(10);
    this.consumer = consumer;
    this.running.clear();
    const common = {
      concurrency: this.concurrency,
      onError: this.policy,
      graceMs: 100,
      closeTimeoutMs: 300,
      shouldRetry: () => this.isFaultless || !this.random.chance(0.1),
    };
    const options: RunOptions<FakeRecord> = this.isBatchwise
      ? {
          ...common,
          batchRecords: 1 + this.random.below(12),
          eachBatch: (batch, { signal }) => this.handle(consumer, batch.records, signal),
        }
      : {
          ...common,
          order: this.order,
          eachRecord: (record, { signal }) => this.handle(consumer, [record], signal),
        };
    this.runner = consumer.runner(options);
    const { runner } = this;
    runner.start(["t"]).catch(() => {
      // The policy stopped the run, or a dead letter could not be written. A program would start it again.
      if (this.runner === runner) this.begin();
    });
  }

  async feed(): Promise<void> {
    for (let number = 0; number < total; number++) {
      const mark = this.random.chance(0.03) ? "!" : this.random.chance(0.03) ? "-" : "";
      const record = { key: this.random.pick(keys), value: `${mark}${number}`, gap: this.random.below(2) };
      this.fake.append("t", { ...record, partition: this.random.below(partitions) });
      await this.fake.sleep(this.random.below(40));
    }
  }

  async disturb(): Promise<void> {
    for (let round = 0; round < 25; round++) {
      await this.fake.sleep(this.random.below(400));
      const { consumer, runner } = this;
      const partitions = [...consumer.owned.values()].map(({ topicPartition }) => topicPartition);
      const some = partitions.filter(() => this.random.chance(0.4));
      const draw = this.random.below(6);
      if (draw === 0) {
        consumer.crash();
        this.begin();
      } else if (draw === 1) {
        await runner.stop();
        if (this.runner === runner) this.begin();
      } else if (draw < 5) {
        await consumer.giveUp(some, draw < 4 ? "revoked" : "lost");
        await this.fake.sleep(this.random.below(100));
        for (const topicPartition of some)
          if (!consumer.owned.has(`${topicPartition.topic} ${topicPartition.partition}`))
            consumer.own(topicPartition);
      } else {
        void consumer.commit();
      }
    }
  }

  /** All records are reported as processed. */
  isDone(): boolean {
    return [...this.consumer.owned.values()].every(({ topicPartition, processed }) => {
      const last = this.fake.log(topicPartition.topic, topicPartition.partition).at(-1);
      return last === undefined || processed > last.offset;
    });
  }
}

async function runSeed(seed: number): Promise<void> {
  const run = new RandomRun(seed);
  const { world } = run.fake;
  run.begin();
  await world.run(Promise.all([run.feed(), run.disturb()]), { withinMs: 600_000 });
  run.isFaultless = true;
  // A handler that hangs blocks its partition until the run stops.
  await world.run(run.runner.stop());
  run.begin();
  const isDone = (): boolean => run.isDone();
  expect(await world.runUntil(isDone, { withinMs: 120_000 }), "all is processed").toBe("done");
  await world.run(run.runner.stop());
  expect(run.mostRunning).toBeLessThanOrEqual(run.concurrency);
  const ends = new Set([...(run.safe.get("t") ?? []), ...run.fake.values("t-dlq")]);
  const skipped = run.fake.events.filter((event) => event.kind === "recordSkipped").length;
  const left = run.fake.values("t").filter((value) => !value.startsWith("-") && !ends.has(value));
  expect(left.length).toBeLessThanOrEqual(skipped);
}

describe("a run", () => {
  it("loses no record and keeps the order despite random faults", async () => {
    const seeds = fc.integer({ min: 1, max: 1_000_000 });
    const numRuns = Number(process.env.CLIENT_RUNS ?? 25);
    await fc.assert(fc.asyncProperty(seeds, runSeed), { numRuns, endOnFailure: true });
  }, 120_000);
});
