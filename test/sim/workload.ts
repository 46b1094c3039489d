// test: the main load during faults: producers, consumers, and an admin that creates and deletes topics,
// all of them real clients on the simulated network.
import type { ClientEnv } from "../../base/ports/env.ts";
import { SeededRandom } from "../../base/virtual/seeded-random.ts";
import { sleep } from "../../base/with-timeout.ts";
import { AdminClient } from "../../client/admin/admin.ts";
import { ConsumerClient } from "../../client/consumer/consumer.ts";
import { ProducerClient } from "../../client/producer/producer.ts";
import { BrokerError } from "../../proto/errors.ts";
import type { Ledger, ReadRecord } from "./ledger.ts";
import type { Plan } from "./plan.ts";

export const safeTopic = "safe";
export const looseTopic = "loose";
/**
 * Unacknowledged records of one producer; the bound keeps a producer that is stuck from filling the memory.
 */
const outstandingMax = 200;

export interface WorkloadOptions {
  plan: Plan;
  /** A machine for each producer. */
  producerEnvs: readonly ClientEnv[];
  consumerEnv: ClientEnv;
  adminEnv: ClientEnv;
  bootstrap: string;
  ledger: Ledger;
  /** Called at the acknowledgement of a record. */
  onAcknowledged: (topic: string, partition: number, offset: number) => void;
  /** A client failed in a way that no fault explains. */
  onUnexpectedError: (what: string, error: unknown) => void;
}

export class Workload {
  readonly #options: WorkloadOptions;
  readonly #random: SeededRandom;
  readonly #producers: ProducerClient[] = [];
  readonly #consumers: ConsumerClient[] = [];
  readonly #running: Promise<void>[] = [];
  /**
   * Created topics by id, and what the cluster must list at the end. Names would not do: a delayed request
   * may create a topic of the same name again.
   */
  readonly topics = new Map<string, { name: string; state: "exists" | "deleted" | "unknown" }>();
  adminCalls = 0;
  #isOver = false;

  constructor(options: WorkloadOptions) {
    this.#options = options;
    this.#random = new SeededRandom(options.plan.seed).fork("workload");
  }

  /** Creates the topics; the cluster must be ready. */
  async prepare(): Promise<void> {
    const { adminEnv, bootstrap, plan } = this.#options;
    const admin = new AdminClient(adminEnv, { bootstrap, clientId: "prepare" });
    const configs = plan.topicSettings;
    const shape = { partitions: plan.partitions, replicationFactor: 3, configs };
    const created = await admin.createTopics([
      { name: safeTopic, ...shape },
      { name: looseTopic, ...shape, partitions: 1 },
    ]);
    for (const { name, topicId } of created) this.topics.set(topicId, { name, state: "exists" });
    await admin.close();
  }

  begin(): void {
    const { plan, producerEnvs } = this.#options;
    const { producers, acksOneProducers } = plan.load;
    for (let index = 0; index < producers + acksOneProducers; index++) {
      this.#running.push(this.#produce(producerEnvs[index]!, index, index < producers));
    }
    for (const topic of [safeTopic, looseTopic]) this.#running.push(this.#consume(topic));
    this.#running.push(this.#administrate());
  }

  /** Ends the load. Resolves when every record is acknowledged or failed, and all clients are closed. */
  async end(): Promise<void> {
    this.#isOver = true;
    // A copy, because each consumer that ends removes itself from the array.
    await Promise.all([...this.#consumers].map((consumer) => consumer.close()));
    await Promise.all(this.#running);
  }

  // ---- Producers ----

  async #produce(env: ClientEnv, index: number, isSafe: boolean): Promise<void> {
    const { bootstrap, plan, ledger } = this.#options;
    const random = this.#random.fork(`producer ${index}`);
    const { everyMs, keys, valueBytes } = plan.load;
    const name = `p${index}`;
    const topic = isSafe ? safeTopic : looseTopic;
    const producer = new ProducerClient(env, {
      bootstrap,
      clientId: name,
      acks: isSafe ? "all" : 1,
      lingerMs: random.pick([0, 2, 10]),
      batchBytes: random.pick([500, 4_000, 65_536]),
      compression: random.pick(["none", "none", "gzip", "lz4"]),
      deliveryTimeoutMs: random.pick([4_000, 20_000, 60_000]),
      requestTimeoutMs: random.pick([1_000, 3_000]),
    });
    this.#producers.push(producer);
    const filler = "x".repeat(valueBytes);
    let outstanding = 0;
    for (let number = 0; !this.#isOver; number++) {
      await sleep(env.clock, random.between(0, 2 * everyMs));
      if (outstanding >= outstandingMax) continue;
      const key = `key-${random.below(keys)}`;
      const record = ledger.send({ topic, key, number, producer: name, isSafe });
      outstanding++;
      const value = `${record.id} ${filler.slice(0, random.below(valueBytes))}`;
      await producer.enqueue({ topic, key, value }, (error, delivery) => {
        outstanding--;
        if (error !== null) return ledger.fail(record);
        ledger.acknowledge(record, delivery!);
        if (isSafe && delivery!.offset >= 0)
          this.#options.onAcknowledged(topic, delivery!.partition, delivery!.offset);
      });
    }
    await producer.flush();
    await producer.close();
  }

  // ---- Consumers ----

  async #consume(topic: string): Promise<void> {
    const { bootstrap, consumerEnv, ledger, onUnexpectedError } = this.#options;
    const random = this.#random.fork(`consumer ${topic}`);
    const next = new Map<number, number>();
    while (!this.#isOver) {
      const options = { bootstrap, clientId: `reads ${topic}`, requestTimeoutMs: 2_000, maxWaitMs: 200 };
      // With a rack, it reads from a follower in that rack, which must have the same records.
      const rack = random.pick(["", "rack-0", "rack-1"]);
      // Small fetches make the brokers read ahead.
      const partitionBytes = random.pick([500, 2_000, 1_048_576]);
      const consumer = new ConsumerClient(consumerEnv, {
        ...options,
        rack,
        partitionBytes,
        apiTimeoutMs: 5_000,
      });
      this.#consumers.push(consumer);
      try {
        await this.#assign(consumer, topic, next);
        let left = 200 + random.below(2_000);
        for await (const record of consumer) {
          const found = readRecordOf(record);
          ledger.see(found);
          next.set(found.partition, found.offset + 1);
          if (--left === 0) break;
        }
      } catch (error) {
        if (!isCausedByFaults(error)) onUnexpectedError(`a consumer of ${topic}`, error);
      }
      await consumer.close();
      this.#consumers.splice(this.#consumers.indexOf(consumer), 1);
      if (!this.#isOver) await sleep(consumerEnv.clock, 50);
    }
  }

  /** Continues where the previous consumer stopped: it must neither miss nor repeat a record. */
  async #assign(consumer: ConsumerClient, topic: string, next: ReadonlyMap<number, number>): Promise<void> {
    const count = topic === safeTopic ? this.#options.plan.partitions : 1;
    const partitions = Array.from({ length: count }, (_, partition) => partition);
    await consumer.assign(
      partitions.map((partition) => {
        const offset = next.get(partition);
        return { topic, partition, from: offset === undefined ? ("earliest" as const) : { offset } };
      }),
    );
  }

  // ---- Topics that are created and deleted ----

  async #administrate(): Promise<void> {
    const { adminEnv, bootstrap, plan } = this.#options;
    const random = this.#random.fork("admin");
    const admin = new AdminClient(adminEnv, { bootstrap, clientId: "admin", requestTimeoutMs: 2_000 });
    for (let number = 0; !this.#isOver; number++) {
      const name = `passing-${number}`;
      await sleep(adminEnv.clock, random.between(200, 2_000));
      if (this.#isOver) break;
      const partitions = 1 + random.below(3);
      const created = await this.#try(() =>
        admin.createTopics([{ name, partitions, replicationFactor: 3, configs: plan.topicSettings }]),
      );
      const topicId = created?.[0]?.topicId ?? null;
      if (topicId !== null) this.topics.set(topicId, { name, state: "exists" });
      await this.#try(() => admin.describeTopics([name]));
      await sleep(adminEnv.clock, random.between(0, 800));
      if (random.chance(0.3)) continue;
      if (topicId !== null) this.topics.set(topicId, { name, state: "unknown" });
      const deleted = await this.#try(async () => {
        await admin.deleteTopics([name]);
        return true;
      });
      if (deleted && topicId !== null) this.topics.set(topicId, { name, state: "deleted" });
    }
    await admin.close();
  }

  async #try<T>(call: () => Promise<T>): Promise<T | null> {
    this.adminCalls++;
    try {
      return await call();
    } catch (error) {
      if (!isCausedByFaults(error)) this.#options.onUnexpectedError("an admin", error);
      return null;
    }
  }

  // ---- After the faults ----

  /** All records of a topic as a new consumer reads them, sorted by partition and offset. */
  async readAll(topic: string): Promise<ReadRecord[]> {
    const { bootstrap, consumerEnv } = this.#options;
    // Only retention and DeleteRecords may delete records ahead of a reader.
    const offsetReset = topic === safeTopic || topic === looseTopic ? "error" : "earliest";
    // With several fetches for each segment, most records are read ahead.
    const options = { bootstrap, clientId: "verify", partitionBytes: 4_000 };
    const consumer = new ConsumerClient(consumerEnv, { ...options, offsetReset });
    await consumer.assign([{ topic, from: "earliest" }]);
    const found: ReadRecord[] = [];
    for await (const record of consumer.readToEnd()) found.push(readRecordOf(record));
    await consumer.close();
    return found.sort((a, b) => a.partition - b.partition || a.offset - b.offset);
  }

  /** The ids of all topics. */
  async listTopics(): Promise<string[]> {
    const { bootstrap, adminEnv } = this.#options;
    const admin = new AdminClient(adminEnv, { bootstrap, clientId: "verify" });
    const topics = await admin.listTopics();
    await admin.close();
    return topics.map(({ topicId }) => topicId);
  }
}

/** Whether faults explain the error: a timeout, or a refusal that is temporary. */
export function isCausedByFaults(error: unknown): boolean {
  if (error instanceof BrokerError) return faultErrorNames.has(error.errorName);
  const code = (error as { code?: string }).code ?? "";
  return ["TIMED_OUT", "CLUSTER_UNREACHABLE", "CLOSED", "UNKNOWN_TOPIC"].includes(code);
}

const faultErrorNames: ReadonlySet<string> = new Set([
  "REQUEST_TIMED_OUT",
  "NOT_CONTROLLER",
  "UNKNOWN_TOPIC_OR_PARTITION",
  "TOPIC_ALREADY_EXISTS",
  "INVALID_REPLICATION_FACTOR",
  "LEADER_NOT_AVAILABLE",
  "BROKER_NOT_AVAILABLE",
  "NETWORK_EXCEPTION",
]);

export function readRecordOf(record: {
  topic: string;
  partition: number;
  offset: number;
  key: unknown;
  value: unknown;
}): ReadRecord {
  const text = (value: unknown): string => Buffer.from((value ?? []) as Uint8Array).toString();
  const { topic, partition, offset } = record;
  return { topic, partition, offset, key: text(record.key), value: text(record.value) };
}
