// test: share groups that work through a topic while brokers fail, and their workers crash, stall and
// restart. In the end every job must have succeeded or have a dead letter.
import type { ClientEnv } from "../../../base/ports/env.ts";
import { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import { sleep } from "../../../base/with-timeout.ts";
import { AdminClient } from "../../../client/admin/admin.ts";
import { ConsumerClient } from "../../../client/consumer/consumer.ts";
import { ClientError } from "../../../client/errors.ts";
import { ProducerClient } from "../../../client/producer/producer.ts";
import { deadLetter, retry, retryAfter } from "../../../client/run/failure-policy.ts";
import { ShareConsumerClient } from "../../../client/share/share-consumer.ts";
import { BrokerError } from "../../../proto/errors.ts";
import { deadLetterHeaders } from "../../../proto/share.ts";
import type { GroupLoadOptions } from "../group-load.ts";
import { Violation } from "../invariants.ts";
import { Program } from "../program.ts";
import { isCausedByFaults, readRecordOf } from "../workload.ts";
import { DeliveryCheck } from "./delivery-check.ts";
import { jobsTopic, lettersTopic, type QueueGroupPlan, type QueuePlan } from "./plan.ts";

const movedTopic = `${jobsTopic}-dlq`;

interface QueueLoadOptions extends Omit<GroupLoadOptions, "groupLoad" | "groups" | "ledger"> {
  readonly plan: QueuePlan;
  /** The committed end of each partition of the jobs. */
  committedEnds(): number[];
}

interface Place {
  readonly partition: number | string;
  readonly offset: number | string;
}

const keyOf = (groupId: string, { partition, offset }: Place): string => `${groupId}/${partition}/${offset}`;
const textOf = (bytes: unknown): string => Buffer.from((bytes ?? []) as Uint8Array).toString();

export class QueueLoad {
  readonly check: DeliveryCheck;
  readonly machines: string[] = [];
  readonly #options: QueueLoadOptions;
  readonly #random: SeededRandom;
  readonly #programs: Program[] = [];
  readonly #succeeded = new Set<string>();
  readonly #rejected = new Set<string>();
  readonly #received: ReturnType<typeof readRecordOf>[] = [];
  #writing: Promise<unknown> = Promise.resolve();
  #working: Promise<unknown> = Promise.resolve();
  /** Records of partition 0 below it may have been deleted. */
  #deletedEnd = 0;
  #isCalm = false;
  #isOver = false;

  constructor(options: QueueLoadOptions) {
    const { seed, plan, world, env, onUnexpectedError, onViolation } = options;
    this.#options = options;
    this.#random = new SeededRandom(seed).fork("queue workers");
    this.check = new DeliveryCheck({ ...options, nowMs: () => world.scheduler.nowMs });
    for (const group of plan.groups)
      for (let index = 0; index < group.workers; index++) {
        const name = `${group.groupId}-w${index}`;
        const random = this.#random.fork(name);
        const hang = new Violation("stuck", "groups: a member closes within a bounded time", name);
        const program = new Program({
          machine: world.addNode(name),
          clock: env.clock,
          random,
          run: (own, stop) => this.#work(own, group, random, stop),
          onError: (error) => (isCausedByFaults(error) ? undefined : onUnexpectedError(name, error)),
          onHang: () => onViolation(hang),
        });
        this.#programs.push(program);
        this.machines.push(name);
      }
  }

  async prepare(): Promise<void> {
    const { env, bootstrap, plan } = this.#options;
    await using admin = new AdminClient(env, { bootstrap });
    const configs = { "min.insync.replicas": "2", "segment.bytes": "16384", "retention.ms": "-1" };
    const topic = { partitions: plan.partitions, replicationFactor: 3, configs };
    await admin.createTopics([
      { ...topic, name: jobsTopic },
      { ...topic, name: movedTopic },
      {
        ...topic,
        name: lettersTopic,
        configs: { ...configs, "errors.deadletterqueue.group.enable": "true" },
      },
    ]);
    for (const { groupId, lockMs, attemptsMax, windowRecords } of plan.groups) {
      const set = {
        "share.auto.offset.reset": "earliest",
        "share.isolation.level": "read_committed",
        "share.record.lock.duration.ms": lockMs,
        "share.delivery.count.limit": attemptsMax,
        "share.partition.max.record.locks": windowRecords,
        "errors.deadletterqueue.topic.name": lettersTopic,
        "errors.deadletterqueue.copy.record.enable": true,
      };
      await admin.alterConfigs([{ subject: { type: "group", name: groupId }, set }]);
    }
    // The workers should be busy when the first fault strikes.
    const until = { isCalm: () => this.#isCalm || this.#random.chance(0.5), isOver: () => this.#isOver };
    this.#working = Promise.all(this.#programs.map((program) => program.keepRunning(until)));
    await sleep(env.clock, this.#random.pick([200, 1_500, 1_500]));
  }

  begin(): void {
    const { hasTransactions, deletesRecords } = this.#options.plan;
    this.#writing = Promise.all([
      this.#write(),
      hasTransactions && this.#transact(),
      deletesRecords && this.#delete(),
    ]);
  }

  /** Resolves once every group has finished every offset. */
  async end(): Promise<void> {
    const { env, plan, committedEnds } = this.#options;
    this.#isCalm = true;
    await this.#writing;
    const isDone = ({ groupId }: QueueGroupPlan): boolean =>
      committedEnds().every((end, partition) => this.check.startOf(groupId, partition) >= end);
    do await sleep(env.clock, 500);
    while (!plan.groups.every(isDone));
    this.#isOver = true;
    await this.#working;
  }

  describe(): string {
    const ends = this.#options.committedEnds();
    const startsOf = (groupId: string): number[] => ends.map((_, at) => this.check.startOf(groupId, at));
    return this.#options.plan.groups
      .map(({ groupId }) => `${groupId} at ${startsOf(groupId)} of ${ends}`)
      .join();
  }

  // ---- Writers ----

  async #write(): Promise<void> {
    const { env, bootstrap } = this.#options;
    const random = this.#random.fork("writer");
    const compression = random.pick(["none", "gzip"] as const);
    await using producer = new ProducerClient(env, { bootstrap, lingerMs: 5, compression });
    for (let number = 0; !this.#isCalm; await sleep(env.clock, random.between(20, 150)))
      for (let left = random.pick([1, 1, 3, 20]); left > 0; left--) {
        const value = `${number++} ${Buffer.from(random.bytes(random.below(150))).toString("hex")}`;
        await producer.enqueue({ topic: jobsTopic, value }, () => {});
      }
  }

  async #transact(): Promise<void> {
    const { env, bootstrap } = this.#options;
    const random = this.#random.fork("transactions");
    const options = { bootstrap, transactionalId: "jobs", transactionTimeoutMs: 2_000 };
    while (!this.#isCalm) {
      await using producer = new ProducerClient(env, options);
      try {
        for (; !this.#isCalm; await sleep(env.clock, random.between(20, 200))) {
          const transaction = producer.beginTransaction();
          for (let left = 1 + random.below(3); left > 0; left--)
            await transaction.send({ topic: jobsTopic, value: `in a transaction ${random.below(1e9)}` });
          await (random.chance(0.4) ? transaction.abort() : transaction.commit());
        }
      } catch (error) {
        if (!(error instanceof ClientError || error instanceof BrokerError)) throw error;
      }
    }
  }

  async #delete(): Promise<void> {
    const { env, bootstrap, committedEnds } = this.#options;
    await using admin = new AdminClient(env, { bootstrap });
    await sleep(env.clock, this.#random.between(1_000, 8_000));
    this.#deletedEnd = Math.max(0, committedEnds()[0]! - this.#random.below(10));
    await admin.deleteRecords([{ topic: jobsTopic, partition: 0, before: this.#deletedEnd }]).catch(() => {});
  }

  // ---- Workers ----

  async #work(
    env: ClientEnv,
    group: QueueGroupPlan,
    random: SeededRandom,
    signal: AbortSignal,
  ): Promise<void> {
    const { groupId, style, lockMs, delayMs } = group;
    const { bootstrap } = this.#options;
    await using consumer = new ShareConsumerClient(env, {
      bootstrap,
      groupId,
      signal,
      requestTimeoutMs: 4_000,
    });
    await consumer.subscribe([jobsTopic]);
    const attempt = async (record: Parameters<typeof readRecordOf>[0]): Promise<boolean> => {
      this.#received.push(readRecordOf(record));
      if (random.chance(0.5))
        await sleep(env.clock, random.between(0, random.chance(0.01) ? 2 * lockMs : 30));
      const succeeds = record.offset % 37 !== 5 && random.chance(0.9);
      if (succeeds) this.#succeeded.add(keyOf(groupId, record));
      return succeeds;
    };
    if (style === "run") {
      await consumer.run({
        concurrency: random.pick([2, 4, 16]),
        onError: retry({ attempts: 2, retryBackoffMs: delayMs || 20 }).orElse(deadLetter()),
        eachRecord: async (record) => {
          if (await attempt(record)) return;
          throw delayMs > 0 && random.chance(0.3)
            ? retryAfter(random.below(delayMs))
            : new Error("the job failed");
        },
      });
      return;
    }
    for await (const record of consumer.records({ fetchRecords: random.pick([3, 10, 50]) }))
      void attempt(record).then((succeeds) => {
        if (succeeds) return record.accept();
        if (random.chance(0.8)) return record.release({ delayMs: random.pick([0, delayMs]) });
        this.#rejected.add(keyOf(groupId, record));
        return record.reject();
      });
  }

  // ---- The outcome ----

  async verify(): Promise<void> {
    const { checks, plan } = this.#options;
    const jobs = await this.#readAll(jobsTopic);
    const values = new Map(jobs.map((job) => [keyOf("", job), job.value]));
    const checkValue = (at: Place, value: string): void => {
      if (Number(at.partition) === 0 && Number(at.offset) < this.#deletedEnd) return;
      const text = (): string => `${keyOf("", at)} is "${values.get(keyOf("", at))}", not "${value}"`;
      checks.hold(
        "queues: jobs and dead letters are committed records",
        values.get(keyOf("", at)) === value,
        text,
      );
    };
    for (const record of this.#received) checkValue(record, record.value);
    const failed = new Set<string>();
    for (const [topic, prefix] of Object.entries({
      [movedTopic]: "ottla-error-",
      [lettersTopic]: "__dlq.errors.",
    }))
      for (const { headers, value } of await this.#readAll(topic)) {
        const at = { partition: headers.get(`${prefix}partition`)!, offset: headers.get(`${prefix}offset`)! };
        const { groupId, attemptsMax } = plan.groups.find(
          (one) => one.groupId === headers.get(`${prefix}group`),
        )!;
        const key = keyOf(groupId, at);
        checkValue(at, value);
        const isExhausted = Number(headers.get(deadLetterHeaders.deliveryCount)) === attemptsMax;
        if (topic === movedTopic || isExhausted || this.#rejected.has(key)) failed.add(key);
      }
    for (const key of plan.groups.flatMap(({ groupId }) => jobs.map((job) => keyOf(groupId, job)))) {
      const [, partition, offset] = key.split("/").map(Number);
      const hasEnded =
        this.#succeeded.has(key) || failed.has(key) || (partition === 0 && offset! < this.#deletedEnd);
      checks.hold("queues: every job succeeds, has a dead letter or is deleted", hasEnded, () => key);
    }
  }

  async #readAll(topic: string): Promise<(Place & { value: string; headers: Map<string, string> })[]> {
    const { env, bootstrap } = this.#options;
    await using consumer = new ConsumerClient(env, { bootstrap, isolation: "readCommitted" });
    await consumer.assign([{ topic, from: "earliest" }]);
    return await Array.fromAsync(consumer.readToEnd(), (record) => ({
      ...readRecordOf(record),
      headers: new Map(record.headers.map(({ key, value }) => [key, textOf(value)])),
    }));
  }
}
