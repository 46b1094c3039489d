// A producer that writes numbered records at a steady rate, and checks that read them back: no
// acknowledged record may be missing, duplicated or out of order.
import { pause } from "../../../base/real/pause.ts";
import { Consumer, Producer } from "../../../client/index.ts";
import { type ConnectionConfig, pickConnection } from "../../../client/options/connection-options.ts";
import { numberedValue } from "../../operations/canary/one-writer.ts";
import { isCorrect, type Seen, type Verification, verify } from "./verify-records.ts";

export class SteadyLoad {
  readonly topic: string;
  readonly acknowledged = new Set<number>();
  readonly sent = new Map<number, { key: string; value: string }>();
  readonly failures: string[] = [];
  /** Longest time between two acknowledgements in ms. */
  longestGapMs = 0;
  #producer: Producer;
  #connection: ConnectionConfig;
  #stopped = false;
  #running: Promise<void>;
  #lastMs = performance.now();

  constructor(options: ConnectionConfig & { topic: string; perSecond: number; keys: number }) {
    this.#connection = pickConnection(options);
    this.topic = options.topic;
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
      await this.#producer.enqueue({ topic: this.topic, ...item, headers }, (error) => {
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
    const seen = await readBack(this.#connection, this.topic);
    const verdict = verify({ sent: this.sent, acknowledged: this.acknowledged, seen });
    return { ...verdict, holds: isCorrect(verdict) };
  }
}

/** All records of a topic. The number is that in the header "number", or -1. */
export async function readBack(connection: ConnectionConfig, topic: string): Promise<Seen[]> {
  await using consumer = new Consumer(connection);
  await consumer.assign([{ topic, from: "earliest" }]);
  const text = (bytes: Uint8Array | null): string => Buffer.from(bytes ?? []).toString();
  const seen: Seen[] = [];
  for await (const { key, value, headers, partition, offset } of consumer.readToEnd()) {
    const header = headers.find((one) => one.key === "number")?.value;
    const number = header ? Number(text(header)) : -1;
    seen.push({ number, key: text(key), value: text(value), partition, offset });
  }
  return seen;
}

/** Numbers 0 to `acknowledged`, exclusive, were acknowledged; the next one may have been written too. */
export async function verifyTopic(
  connection: ConnectionConfig,
  topic: string,
  acknowledged: number,
): Promise<Verification> {
  const found = await readBack(connection, topic);
  const seen = found.map((one) => ({ ...one, number: Number.parseInt(one.value, 10), key: "" }));
  const numbers = Array.from({ length: acknowledged + 1 }, (_, number) => number);
  return verify({
    sent: new Map(numbers.map((number) => [number, { key: "", value: numberedValue(number) }])),
    acknowledged: new Set(numbers.slice(0, acknowledged)),
    seen,
  });
}
