// test: clients that keep making every kind of write, one at a time, and note when one fails or is slow:
// records to a partition of each broker, committed offsets, transactions, and changes of the metadata.
import type { ClientEnv } from "../../base/ports/env.ts";
import { sleep } from "../../base/with-timeout.ts";
import { AdminClient } from "../../client/admin/admin.ts";
import { ClientError } from "../../client/errors.ts";
import { ProducerClient } from "../../client/producer/producer.ts";
import { BrokerError } from "../../proto/errors.ts";
import type { Ledger } from "./ledger.ts";
import type { Plan } from "./plan.ts";

export const probedTopic = "probed";
const transactedTopic = "probed-in-transactions";
const pauseMs = 500;
const slowMs = 1_500;
const timeouts = { requestTimeoutMs: 2_000, apiTimeoutMs: 4_000 };
const producerTimeouts = { requestTimeoutMs: 2_000, deliveryTimeoutMs: 4_000, maxBlockMs: 4_000 };

interface WriteProbesOptions {
  readonly plan: Plan;
  readonly env: ClientEnv;
  readonly bootstrap: string;
  readonly ledger: Ledger;
  readonly onAcknowledged: (topic: string, partition: number, offset: number) => void;
}

interface Probe {
  readonly name: string;
  /** When the write that is in flight began, or the last one. */
  beganMs: number;
  /** When a write last failed, or was slow. */
  troubledMs: number;
  trouble: string;
}

export class WriteProbes {
  readonly #options: WriteProbesOptions;
  readonly #probes: Probe[] = [];
  readonly #running: Promise<void>[] = [];
  readonly #clients: { close(): Promise<void> }[] = [];
  #longestProduceMs = 0;
  #isOver = false;

  constructor(options: WriteProbesOptions) {
    this.#options = options;
  }

  get #nowMs(): number {
    return this.#options.env.clock.monotonicMs();
  }

  /** For how long all writes have succeeded promptly. */
  get steadyForMs(): number {
    let shortest = Number.POSITIVE_INFINITY;
    for (const probe of this.#probes) shortest = Math.min(shortest, this.#steadyForMs(probe));
    return shortest;
  }

  #steadyForMs({ beganMs, troubledMs }: Probe): number {
    return this.#nowMs - beganMs > slowMs + pauseMs ? 0 : this.#nowMs - troubledMs;
  }

  /** The slowest record that was acknowledged since the last call; 0 if there was none. */
  takeLongestProduceMs(): number {
    const longestMs = this.#longestProduceMs;
    this.#longestProduceMs = 0;
    return longestMs;
  }

  /** The probes that had trouble within `ms`. */
  describe(ms: number): string {
    const troubled = this.#probes.filter((probe) => this.#steadyForMs(probe) < ms);
    return troubled.map(({ name, trouble }) => `${name}: ${trouble}`).join("\n");
  }

  /** Resolves once every probe has written. */
  async begin(): Promise<void> {
    const { env, bootstrap, plan } = this.#options;
    const admin = new AdminClient(env, { bootstrap, clientId: "probes", ...timeouts });
    this.#clients.push(admin);
    const shape = { partitions: plan.brokers, replicationFactor: 3, configs: plan.topicSettings };
    await admin.createTopics([probedTopic, transactedTopic].map((name) => ({ name, ...shape })));
    const partitions = Array.from({ length: plan.brokers }, (_, partition) => partition);
    const subject = { type: "topic", name: transactedTopic } as const;
    const started = [
      ...partitions.map((partition) => this.#produce(partition)),
      this.#keep("metadata", (number) =>
        admin.alterConfigs([{ subject, set: { "segment.ms": 1e9 + number } }]),
      ),
    ];
    // Otherwise the coordinators would create 50 partitions each.
    if ("offsets.topic.num.partitions" in plan.settings)
      for (const group of ["probes-a", "probes-b", "probes-c"]) {
        const commit = (offset: number) =>
          admin.alterGroupOffsets(group, [{ topic: probedTopic, partition: 0, offset }]);
        started.push(this.#keep(group, commit));
      }
    if ("transaction.state.log.num.partitions" in plan.settings)
      for (const id of ["transacts-a", "transacts-b", "transacts-c"])
        started.push(this.#transact(id, partitions));
    await Promise.all(started);
  }

  async end(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#running);
    await Promise.all(this.#clients.map((client) => client.close()));
  }

  #produce(partition: number): Promise<void> {
    const { env, bootstrap, ledger, onAcknowledged } = this.#options;
    const name = `${probedTopic}-${partition}`;
    const producer = new ProducerClient(env, { bootstrap, clientId: name, ...producerTimeouts });
    this.#clients.push(producer);
    return this.#keep(name, async (number) => {
      const record = ledger.send({ topic: probedTopic, key: name, number, producer: name, isSafe: true });
      const value = `${record.id} ${"x".repeat(1_000)}`;
      const sentMs = this.#nowMs;
      try {
        const delivery = await producer.send({ topic: probedTopic, partition, key: name, value });
        this.#longestProduceMs = Math.max(this.#longestProduceMs, this.#nowMs - sentMs);
        ledger.acknowledge(record, delivery);
        if (delivery.offset >= 0) onAcknowledged(probedTopic, partition, delivery.offset);
      } catch (error) {
        ledger.fail(record);
        throw error;
      }
    });
  }

  /** After a failure a new producer takes over, as a restarted program would. */
  #transact(transactionalId: string, partitions: readonly number[]): Promise<void> {
    const { env, bootstrap } = this.#options;
    const options = { bootstrap, transactionalId, clientId: transactionalId, ...producerTimeouts };
    let producer = new ProducerClient(env, options);
    this.#clients.push({ close: () => producer.close() });
    return this.#keep(transactionalId, async (number) => {
      try {
        const transaction = producer.beginTransaction();
        for (const partition of partitions)
          void transaction.send({ topic: transactedTopic, partition, value: `${transactionalId} ${number}` });
        await transaction.commit();
      } catch (error) {
        await producer.close({ timeoutMs: 0 });
        producer = new ProducerClient(env, options);
        throw error;
      }
    });
  }

  /** Repeats a write until the end. Resolves after its first success. */
  #keep(name: string, write: (number: number) => Promise<unknown>): Promise<void> {
    const probe: Probe = { name, beganMs: this.#nowMs, troubledMs: this.#nowMs, trouble: "no answer" };
    this.#probes.push(probe);
    const { promise, resolve } = Promise.withResolvers<void>();
    const run = async (): Promise<void> => {
      for (let number = 0; !this.#isOver; number++) {
        probe.beganMs = this.#nowMs;
        const trouble = await write(number).then(() => null, troubleOf);
        const tookMs = this.#nowMs - probe.beganMs;
        if (trouble === null) resolve();
        if (trouble !== null || tookMs > slowMs) {
          probe.troubledMs = this.#nowMs;
          probe.trouble = trouble ?? `a write took ${Math.round(tookMs)} ms`;
        }
        await sleep(this.#options.env.clock, pauseMs);
      }
    };
    this.#running.push(run());
    return promise;
  }
}

function troubleOf(error: unknown): string {
  if (error instanceof ClientError || error instanceof BrokerError) return error.message;
  throw error;
}
