// adapter: a producer that writes numbered records at a steady rate, and checks that read them back: no
// acknowledged record may be missing, duplicated or out of order.
import { pause } from "../../base/real/pause.ts";
import { Consumer, Producer } from "../../client/index.ts";
import { type ConnectionConfig, pickConnection } from "../../client/options/connection-options.ts";
import { numberedValue } from "../../operations/canary/one-writer.ts";
import type { TopicVerdict } from "./report.ts";
import { isCorrect, type Seen, type Verification, verify } from "./verify-records.ts";

export class SteadyLoad {
  readonly acknowledged = new Set<number>();
  readonly sent = new Map<number, { key: string; value: string }>();
  readonly failures: string[] = [];
  /** Longest time between two acknowledgements in ms. */
  longestGapMs = 0;
  #producer: Producer;
  #topic: string;
  #connection: ConnectionConfig;
  #stopped = false;
  #running: Promise<void>;
  #lastMs = performance.now();

  constructor(options: ConnectionConfig & { topic: string; perSecond: number; keys: number }) {
    this.#connection = pickConnection(options);
    this.#topic = options.topic;
    this.#producer = new Producer({ ...this.#connection, acks: "all", lingerMs: 2 });
    this.#running = this.#run(options.perSecond, options.keys);
  }

  async #run(perSecond: number, keys: number): Promise<void> {
    const began = performance.now();
    for (let number = 0; !this.#stopped; number++) {
      const early = began + (number * 1_000) / perSecond - performance.now();
      if (early > 5) await pause(early);
      const item = { key: `key-${number % keys}`, value: `value-${number}` };
      this.sent.set(number, item);
      const headers = [{ key: "number", value: Buffer.from(String(number)) }];
      await this.#producer.enqueue({ topic: this.#topic, ...item, headers }, (error) => {
        const now = performance.now();
        this.longestGapMs = Math.max(this.longestGapMs, now - this.#lastMs);
        this.#lastMs = now;
        if (error) this.failures.push(error.message);
        else this.acknowledged.add(number);
      });
    }
  }

  /** Resolves when `more` further records were acknowledged. */
  async progress(more: number, timeoutMs = 60_000): Promise<void> {
    const target = this.acknowledged.size + more;
    const deadline = performance.now() + timeoutMs;
    while (this.acknowledged.size < target) {
      if (performance.now() > deadline) {
        throw new Error(
          `${target - this.acknowledged.size} of ${more} acknowledgements missing after ${timeoutMs} ms; ` +
            `failures: ${this.failures.slice(0, 3).join("; ") || "none"}`,
        );
      }
      await pause(10);
    }
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#running;
    await this.#producer.flush();
    await this.#producer.close();
  }

  /** Stops without waiting for acknowledgements. */
  abandon(): void {
    this.#stopped = true;
    this.#running.catch(() => {});
    void this.#producer.close().catch(() => {});
  }

  /** Reads everything back with a fresh consumer. */
  async verdict(): Promise<Verification & { holds: boolean }> {
    const consumer = new Consumer(this.#connection);
    const seen: Seen[] = [];
    await consumer.assign([{ topic: this.#topic, from: "earliest" }]);
    for await (const record of consumer.readToEnd()) {
      const number = record.headers.find((header) => header.key === "number")?.value;
      seen.push({
        number: number ? Number(Buffer.from(number).toString()) : -1,
        key: Buffer.from(record.key ?? []).toString(),
        value: Buffer.from(record.value ?? []).toString(),
        partition: record.partition,
        offset: record.offset,
      });
    }
    await consumer.close();
    const verdict = verify({ sent: this.sent, acknowledged: this.acknowledged, seen });
    return { ...verdict, holds: isCorrect(verdict) };
  }
}

/** Numbers 0 to `acknowledged`, exclusive, were acknowledged; the next one may have been written too. */
export async function verifyTopic(
  connection: ConnectionConfig,
  topic: string,
  acknowledged: number,
): Promise<TopicVerdict> {
  const consumer = new Consumer(connection);
  const seen: { number: number; key: string; value: string; partition: number; offset: number }[] = [];
  try {
    await consumer.assign([{ topic, from: "earliest" }]);
    for await (const { value, partition, offset } of consumer.readToEnd()) {
      const text = Buffer.from(value ?? []).toString();
      seen.push({ number: Number.parseInt(text, 10), key: "", value: text, partition, offset });
    }
  } finally {
    await consumer.close();
  }
  const numbers = Array.from({ length: acknowledged + 1 }, (_, number) => number);
  const { read, missing, duplicated, outOfOrder, foreign } = verify({
    sent: new Map(numbers.map((number) => [number, { key: "", value: numberedValue(number) }])),
    acknowledged: new Set(numbers.slice(0, acknowledged)),
    seen,
  });
  return { topic, acknowledged, read, missing, duplicated, outOfOrder, foreign };
}
