// Writes the demo's input at a steady rate and records which records were acknowledged.
import { pause } from "../../../base/real/pause.ts";
import type { Producer } from "../../../client/index.ts";
import { ClusterFailure } from "../usage-error.ts";
import type { DemoRecord } from "./source.ts";

export interface Feed {
  /** Sends the records that were held back. */
  release(): void;
  /** Resolves when the producer has taken all records. */
  done: Promise<void>;
  /** Resolves when the condition holds. Rejects if a record fails or the input ends first. */
  until(condition: () => boolean): Promise<void>;
  /** The partition with the most acknowledged records. */
  busiest(): number;
  /** Calls `run` once, when the next record of this partition that is sent from now on is acknowledged. */
  onFirstAcknowledged(partition: number, run: () => void): void;
}

interface FeedOptions {
  producer: Producer;
  source: readonly DemoRecord[];
  topic: string;
  deliveries: Deliveries;
  perSecond: number;
  /** Number of records at the end that wait for `release`. */
  heldBack: number;
}

export function startFeed(options: FeedOptions): Feed {
  const { producer, topic, deliveries } = options;
  const perPartition = new Map<number, number>();
  const waiting: { condition: () => boolean; resolve: () => void; reject: (error: Error) => void }[] = [];
  let first: { partition: number; after: number; run: () => void } | null = null;

  const check = (): void => {
    const [failure] = deliveries.failed;
    for (const wait of waiting.splice(0)) {
      if (failure !== undefined)
        wait.reject(new ClusterFailure(`record ${failure[0]} of the input was refused: ${failure[1]}`));
      else if (wait.condition()) wait.resolve();
      else waiting.push(wait);
    }
  };

  const sendOne = async (record: DemoRecord): Promise<void> => {
    deliveries.noteSent(performance.now());
    const { number, key, value, timestamp } = record;
    const headers = [{ key: "number", value: Buffer.from(String(number)) }];
    await producer.enqueue({ topic, key, value, timestamp, headers }, (error, delivered) => {
      if (error) deliveries.noteFailed(number, error.message, performance.now());
      else {
        deliveries.noteAcknowledged(number, performance.now());
        const { partition } = delivered!;
        perPartition.set(partition, (perPartition.get(partition) ?? 0) + 1);
        if (first !== null && first.partition === partition && number >= first.after) {
          first.run();
          first = null;
        }
      }
      check();
    });
    check();
  };

  const released = Promise.withResolvers<void>();
  const done = feedAll(options, sendOne, released.promise);
  // Callers of `done` and `until` get the error.
  done.catch(() => {});
  return {
    done,
    release: () => released.resolve(),
    until: (condition) => {
      if (condition()) return Promise.resolve();
      const held = new Promise<void>((resolve, reject) => waiting.push({ condition, resolve, reject }));
      const ended = done.then(() => {
        throw new ClusterFailure("the input ended before the demo could continue");
      });
      return Promise.race([held, ended]);
    },
    busiest: () => [...perPartition].sort((a, b) => b[1] - a[1])[0]?.[0] ?? 0,
    onFirstAcknowledged: (partition, run) => {
      first = { partition, after: deliveries.sent, run };
    },
  };
}

async function feedAll(
  { source, perSecond, heldBack }: FeedOptions,
  sendOne: (record: DemoRecord) => Promise<void>,
  released: Promise<void>,
): Promise<void> {
  const began = performance.now();
  for (const record of source) {
    const dueMs = began + (record.number * 1_000) / perSecond;
    const early = dueMs - performance.now();
    // Records are sent in groups of 10 ms, because timers are no more precise than that under load.
    if (early > 10) await pause(early);
    if (record.number === source.length - heldBack) await released;
    await sendOne(record);
  }
}

export class Deliveries {
  readonly acknowledged = new Set<number>();
  readonly failed = new Map<number, string>();
  sent = 0;
  #lastMs: number | null = null;
  #longest = { ms: 0, endedMs: 0 };

  inFlight(): number {
    return this.sent - this.acknowledged.size - this.failed.size;
  }

  noteSent(nowMs: number): void {
    // A gap counts only while the producer waits for an acknowledgement.
    if (this.inFlight() === 0) this.#lastMs = nowMs;
    this.sent++;
  }

  noteAcknowledged(number: number, nowMs: number): void {
    this.acknowledged.add(number);
    this.#close(nowMs);
  }

  noteFailed(number: number, reason: string, nowMs: number): void {
    this.failed.set(number, reason);
    this.#close(nowMs);
  }

  /** The longest time between two acknowledgements. */
  longestGap(): { ms: number; endedMs: number } {
    return this.#longest;
  }

  #close(nowMs: number): void {
    if (this.#lastMs !== null && nowMs - this.#lastMs > this.#longest.ms) {
      this.#longest = { ms: nowMs - this.#lastMs, endedMs: nowMs };
    }
    this.#lastMs = nowMs;
  }
}
