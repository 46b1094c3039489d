// An ordinary application beside the failures: a producer and a consumer group with default settings, on a
// topic that is spread over all brokers. It times each record from `send` to a member.
import { pause } from "../../../base/real/pause.ts";
import { type Admin, type Consumer, Producer } from "../../../client/index.ts";
import { createTopic, pollUntil } from "../../operations/canary/failover.ts";
import type { CommandConnection } from "../options/connection.ts";
import { ClusterFailure } from "../usage-error.ts";
import { calmAfterMs, delayOf, type Trip } from "./delays.ts";
import { consumeNumbers, groupMember } from "./group-member.ts";
import type { Delay } from "./report.ts";
import { readBack } from "./steady-load.ts";
import { type Verification, verify } from "./verify-records.ts";

const intervalMs = 10;
const keys = 200;
const replicas = 3;
/** Longer than the clients' default timeouts for a delivery and a session. */
const arrivalMs = 130_000;
/** A broker that was slow repeatedly is kept waiting for minutes. */
const returnMs = 1_200_000;
/** Long enough for every partition to get records. */
const sampleMs = 1_000;

/** The records before a failure, and the number of the first one after it. */
export interface Baseline {
  readonly calm: readonly Trip[];
  readonly from: number;
}

export interface ApplicationOptions {
  readonly connection: CommandConnection;
  readonly admin: Admin;
  /** Also the id of the group. */
  readonly topic: string;
  readonly signal: AbortSignal;
}

const recordOf = (number: number): { key: string; value: string } => ({
  key: `key-${number % keys}`,
  value: String(number),
});

export class Application {
  readonly topic: string;
  readonly acknowledged = new Set<number>();
  readonly #options: ApplicationOptions;
  readonly #producer: Producer;
  readonly #consumer: Consumer;
  readonly #timer: NodeJS.Timeout;
  /** By record number. */
  readonly #trips: Trip[] = [];
  readonly #onTheirWay = new Set<number>();
  #consumerError: unknown = null;

  /** Resolves when records arrive. The caller deletes the topic, also if this rejects. */
  static async start(options: ApplicationOptions): Promise<Application> {
    const { admin, topic, signal } = options;
    const partitions = Math.max(12, (await admin.describeCluster()).brokers.length);
    await createTopic(admin, topic, { partitions, replicas }, signal);
    // Changes nothing, but fails now if the login may not elect leaders, which `settle` does.
    await admin.electLeaders({ partitions: [{ topic, partition: 0 }] });
    const application = new Application(options);
    try {
      application.#send();
      await application.#drain();
      if (application.#trips[0]!.receivedMs === null)
        throw new ClusterFailure(`the first record of ${topic} did not reach its consumer group`);
    } catch (error) {
      await application.close();
      throw error;
    }
    return application;
  }

  private constructor(options: ApplicationOptions) {
    this.#options = options;
    this.topic = options.topic;
    this.#producer = new Producer(options.connection);
    this.#consumer = groupMember(options.connection, this.topic);
    consumeNumbers(this.#consumer, this.topic, (number) => this.receive(number)).catch((error: unknown) => {
      this.#consumerError = error;
    });
    this.#timer = setInterval(() => this.#send(), intervalMs);
  }

  /** A member got this record. After a consumer's crash, some arrive twice. */
  receive(number: number): void {
    if (this.#onTheirWay.delete(number)) this.#trips[number]!.receivedMs = performance.now();
  }

  /** Waits until all replicas are in sync, and gives an earlier victim its share of the leaders back. */
  async settle(): Promise<void> {
    const { admin, topic, signal } = this.#options;
    const isSettled = async (): Promise<boolean> => {
      const { partitions } = (await admin.describeTopics([topic]))[0]!;
      if (partitions.every(({ isr }) => isr.length === replicas)) {
        const moved = partitions.filter((one) => one.leader !== one.replicas[0]);
        if (moved.length === 0) return true;
        await admin.electLeaders({ partitions: moved.map(({ partition }) => ({ topic, partition })) });
      }
      await pause(200, signal);
      return false;
    };
    await pollUntil(
      `${topic} has its preferred leaders and all replicas in sync`,
      returnMs,
      isSettled,
      signal,
    );
  }

  /** Measures the calm delay. The failure should follow at once. */
  async baseline(): Promise<Baseline> {
    // The clients first learn of leaders that have moved.
    await pause(sampleMs / 2, this.#options.signal);
    await this.#drain();
    const from = this.#trips.length;
    await pause(sampleMs, this.#options.signal);
    const calm = this.#trips.slice(from, await this.#drain());
    // Records that are on their way now meet the failure too.
    return { calm, from: from + calm.length };
  }

  calmAfterMs({ calm, from }: Baseline): number | null {
    return calmAfterMs(calm, this.#trips.slice(from), performance.now());
  }

  /** Call it while the failure lasts. It covers the records that are sent until the group has caught up. */
  async delaySince({ calm, from }: Baseline): Promise<Delay> {
    await pause(sampleMs, this.#options.signal);
    await this.#drain();
    return delayOf(calm, this.#trips.slice(from, await this.#drain()), performance.now());
  }

  /** Stops producing, and reads the topic back. */
  async verdict(): Promise<Verification> {
    clearInterval(this.#timer);
    await this.#producer.close();
    const found = await readBack(this.#options.connection, this.topic);
    return verify({
      sent: new Map(this.#trips.map((_, number) => [number, recordOf(number)])),
      acknowledged: this.acknowledged,
      seen: found.map((one) => ({ ...one, number: Number(one.value) })),
    });
  }

  /** Also deletes the group. Never rejects. */
  async close(): Promise<void> {
    const { admin, topic } = this.#options;
    clearInterval(this.#timer);
    await Promise.allSettled([this.#producer.close({ timeoutMs: 0 }), this.#consumer.close()]);
    await admin.deleteGroups([topic]).catch(() => undefined);
  }

  #send(): void {
    const number = this.#trips.push({ sentMs: performance.now(), receivedMs: null }) - 1;
    this.#onTheirWay.add(number);
    this.#producer.send({ topic: this.topic, ...recordOf(number) }).then(
      () => this.acknowledged.add(number),
      // It is reported as undelivered.
      () => this.#onTheirWay.delete(number),
    );
  }

  /** Waits for the records that were sent so far, or gives up on them. Returns their count. */
  async #drain(): Promise<number> {
    const { signal } = this.#options;
    const count = this.#trips.length;
    for (const number of [...this.#onTheirWay]) {
      while (this.#onTheirWay.has(number) && performance.now() - this.#trips[number]!.sentMs < arrivalMs) {
        if (this.#consumerError !== null) throw this.#consumerError;
        await pause(intervalMs);
        signal.throwIfAborted();
      }
    }
    signal.throwIfAborted();
    return count;
  }
}
