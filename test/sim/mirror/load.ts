// test: the applications of a mirror run: producers at both clusters, groups, and an admin.
import type { ClientEnv } from "../../../base/ports/env.ts";
import type { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import { sleep } from "../../../base/with-timeout.ts";
import { AdminClient } from "../../../client/admin/admin.ts";
import type { NewTopic } from "../../../client/admin/topic-calls.ts";
import { ClientError } from "../../../client/errors.ts";
import { ProducerClient } from "../../../client/producer/producer.ts";
import type { TopicPartition } from "../../../client/topic-partition.ts";
import { BrokerError } from "../../../proto/errors.ts";
import type { Focus } from "./focus.ts";
import type { Site } from "./site.ts";

/** Nothing is ever removed from this topic. */
export const keptTopic = "events";
export const compactedTopic = "table";
export const trimmedTopic = "trimmed";
export const groups = ["billing", "search"];
const producerKinds = ["plain", "idempotent", "transactional", "transactional"] as const;

export interface Acknowledgement extends TopicPartition {
  readonly offset: number;
  readonly key: string;
  readonly value: string | null;
}

export function firstTopics(random: SeededRandom, focus: Focus): NewTopic[] {
  const configs = {
    [keptTopic]: { "segment.bytes": 8_000 },
    [trimmedTopic]: { "segment.bytes": 1_000, "retention.ms": random.pick([-1, 1_000, 5_000]) },
    [compactedTopic]: {
      "segment.bytes": 1_000,
      "segment.ms": random.pick([200, 86_400_000]),
      "cleanup.policy": "compact",
      "min.cleanable.dirty.ratio": 0.01,
      "delete.retention.ms": random.pick([300, 1_000, 3_000, 86_400_000]),
      ...(focus === "purges" && { "segment.ms": 200, "delete.retention.ms": 300 }),
    },
  };
  return Object.entries(configs).map(([name, own]) => ({
    name,
    partitions: 1 + random.below(2),
    configs: own,
  }));
}

/** Faults and read-only topics make calls fail. */
export function ignoreRefusal(error: unknown): void {
  if (!(error instanceof ClientError || error instanceof BrokerError)) throw error;
}

export class Load {
  readonly acknowledged: Acknowledgement[] = [];
  /** The offset of each commit that was sent. A commit's metadata is its index here. */
  readonly commits: number[] = [];
  readonly #env: ClientEnv;
  readonly #random: SeededRandom;
  readonly #loops = new Set<{ kind: "producer" | "admin"; isStopped: boolean }>();
  readonly #keys: number;
  #records = 0;
  #producers = 0;

  constructor(env: ClientEnv, random: SeededRandom) {
    this.#env = env;
    this.#random = random;
    this.#keys = random.pick([3, 8, 20]);
  }

  /** True once the stopped programs have ended. */
  get hasStopped(): boolean {
    return !this.#loops.values().some(({ isStopped }) => isStopped);
  }

  stop(kind?: "admin"): void {
    for (const loop of this.#loops) loop.isStopped ||= kind === undefined || loop.kind === kind;
  }

  async #repeat(kind: "producer" | "admin", everyMs: number, step: () => Promise<unknown>): Promise<void> {
    const loop = { kind, isStopped: false };
    this.#loops.add(loop);
    while (!loop.isStopped) {
      await step().catch(ignoreRefusal);
      await sleep(this.#env.clock, this.#random.between(1, 2 * everyMs));
    }
    this.#loops.delete(loop);
  }

  produce(site: Site, everyMs: number, onlyTopic?: string): void {
    for (const kind of producerKinds) {
      const options = {
        bootstrap: site.producerBootstrap,
        idempotent: kind !== "plain",
        compression: this.#random.pick(["none", "none", "snappy"] as const),
        requestTimeoutMs: 1_000,
        deliveryTimeoutMs: 3_000,
        maxBlockMs: 2_000,
        ...(kind === "transactional" && {
          transactionalId: `writer-${this.#producers++}`,
          transactionTimeoutMs: 2_000,
        }),
      };
      let producer = new ProducerClient(this.#env, options);
      const write = async (): Promise<void> => {
        const transaction = kind === "transactional" ? producer.beginTransaction() : null;
        const records = [...this.#newRecords(site, onlyTopic), ...this.#newRecords(site, onlyTopic)];
        await Promise.all(
          records.map(async (record) => {
            const { offset } = await (transaction ?? producer).send(record);
            this.acknowledged.push({ ...record, offset });
          }),
        );
        if (transaction === null) return;
        await sleep(this.#env.clock, this.#random.between(0, this.#random.chance(0.1) ? 2_500 : 200));
        await (this.#random.chance(0.3) ? transaction.abort() : transaction.commit());
      };
      const restart = async (error: unknown): Promise<void> => {
        ignoreRefusal(error);
        await producer.close({ timeoutMs: 100 }).catch(ignoreRefusal);
        producer = new ProducerClient(this.#env, options);
      };
      void this.#repeat("producer", everyMs, () => write().catch(restart)).then(() =>
        producer.close({ timeoutMs: 100 }),
      );
    }
  }

  #newRecords(site: Site, onlyTopic: string | undefined): Omit<Acknowledgement, "offset">[] {
    const random = this.#random;
    const topic = onlyTopic ?? random.pick([compactedTopic, ...site.topics]);
    const partitions = site.replicas(topic).length;
    if (partitions === 0) return [];
    const partition = random.below(partitions);
    return Array.from({ length: 1 + random.below(3) }, () => ({
      topic,
      partition,
      key: `k${random.below(this.#keys)}`,
      value: random.chance(0.2) ? null : `${site.name}-${this.#records++}`.padEnd(random.below(60), "."),
    }));
  }

  /** Commits and rewinds offsets, deletes records, and adds topics and partitions if `grows`. */
  administer(site: Site, grows: boolean): void {
    const random = this.#random;
    const admin = new AdminClient(this.#env, { bootstrap: site.bootstrap, apiTimeoutMs: 3_000 });
    const step = async (): Promise<unknown> => {
      const topic = random.pick([trimmedTopic, ...site.topics]);
      const all = site.replicas(topic);
      const partition = random.below(Math.max(1, all.length));
      const end = all[partition]?.[0]?.highWatermark;
      if (end === undefined) return;
      const offset = random.chance(0.3) ? random.below(end + 1) : end;
      if (grows && random.chance(0.02))
        return admin.createTopics([{ name: `new-${site.name}`, partitions: 1 }]);
      if (grows && random.chance(0.03)) return admin.createPartitions([{ topic, partitions: 3 }]);
      if (topic === trimmedTopic && random.chance(0.2))
        return admin.deleteRecords([{ topic, partition, before: offset }]);
      const metadata = String(this.commits.push(offset) - 1);
      return admin.alterGroupOffsets(random.pick(groups), [{ topic, partition, offset, metadata }]);
    };
    void this.#repeat("admin", 200, step).then(() => admin.close());
  }
}
