// test: the topics and applications of a shop, which run alike on Apache Kafka and on Ottla.
import { execFile } from "node:child_process";
import { globSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual, promisify } from "node:util";
import kafkajs from "kafkajs";
import {
  type Admin,
  type AnyTopic,
  ClientError,
  Consumer,
  json,
  Producer,
  type RecordOf,
  string,
  topic,
} from "../../client/index.ts";
import { avro } from "../../registry/index.ts";
import { Streams } from "../../streams/index.ts";
import { kafkaLibs } from "../../tools/bench/systems/apache-kafka.ts";
import { until } from "../support/until.ts";

export interface Site {
  readonly bootstrap: string;
  /** Ottla's brokers announce their own. */
  readonly schemaRegistry?: string;
}

export const kafkaSettings = {
  "default.replication.factor": "3",
  "min.insync.replicas": "2",
  "group.initial.rebalance.delay.ms": "0",
  "offsets.topic.num.partitions": "3",
  "transaction.state.log.num.partitions": "3",
  "log.cleaner.backoff.ms": "500",
  "log.cleaner.dedupe.buffer.size": "4194304",
};

export const orderSchema = {
  type: "record",
  name: "Order",
  fields: [{ name: "product", type: "string" }],
} as const;
export const orders = topic("orders", { key: string(), value: avro(orderSchema) });
export const sold = topic("sold", { key: string(), value: json<number>() });

export const sales = new Streams("sales");
sales
  .stream(orders)
  .groupBy("by-product", ({ product }) => product, string())
  .count("counts")
  .to(sold);

export const placeOf = ({ partition, offset }: { partition: number; offset: number | string }): string =>
  `${partition}@${offset}`;

/** Sorted by partition and offset. */
export async function readAll<T extends AnyTopic>(
  site: Site,
  from: T,
  isolation: "readCommitted" | "readUncommitted" = "readCommitted",
): Promise<RecordOf<T>[]> {
  await using consumer = new Consumer({ ...site, topics: [from], isolation });
  const records = await Array.fromAsync(consumer.range({ topic: from }));
  return records.sort((a, b) => a.partition - b.partition || a.offset - b.offset);
}

/** Leaves gaps within and between batches. Later records are too young to compact at either end. */
export async function compactStock(site: Site, admin: Admin): Promise<void> {
  const configs = {
    "cleanup.policy": "compact",
    "min.cleanable.dirty.ratio": 0,
    "min.compaction.lag.ms": 3_600_000,
  };
  await admin.createTopics([{ name: "stock", partitions: 1, configs }]);
  await using producer = new Producer({ ...site, compression: "lz4" });
  // The next record with a current timestamp rolls the segment.
  const timestamp = Date.now() - 30 * 86_400_000;
  for (let round = 0; round < 10; round++) {
    const keys = ["tea", round % 2 === 0 ? "milk" : `rarity-${round}`, "coffee"];
    await Promise.all(
      keys.map((key) => producer.send({ topic: "stock", key, value: `${round}`, timestamp })),
    );
  }
  await producer.send({ topic: "stock", key: "sugar", value: "1" });
  const isCompacted = async () => isDeepStrictEqual(await stockOffsets(site), compactedOffsets);
  await until("the stock is compacted", isCompacted, {
    timeoutMs: 90_000,
    intervalMs: 250,
    retriesErrors: true,
  });
}

export const compactedOffsets = [4, 10, 16, 22, 25, 27, 28, 29, 30];
export const stockOffsets = async (site: Site): Promise<number[]> =>
  (await readAll(site, topic("stock"))).map(({ offset }) => offset).filter((offset) => offset <= 30);

/** Writes orders, stock and clicks until it is stopped. It aborts every third transaction. */
export class Checkout implements AsyncDisposable {
  /** The keys of the committed orders. */
  readonly confirmed: string[] = [];
  readonly #running: Promise<void>;
  #round = 0;
  #isStopped = false;

  constructor(site: Site, keyPrefix: string) {
    this.#running = this.#run(site, keyPrefix);
    // Reported by `rounds` and `stop`.
    this.#running.catch(() => (this.#isStopped = true));
  }

  async rounds(count: number): Promise<void> {
    const last = this.#round + count;
    await until(`the checkout has made ${count} rounds`, () => this.#isStopped || this.#round >= last);
    if (this.#isStopped) await this.#running;
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#running;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async #run(site: Site, keyPrefix: string): Promise<void> {
    await using transactional = new Producer({ ...site, transactionalId: "checkout", compression: "zstd" });
    await using plain = new Producer({ ...site, compression: "gzip" });
    for (; !this.#isStopped; this.#round++) {
      const keys = Array.from({ length: 10 }, (_, at) => `${keyPrefix}-${this.#round}-${at}`);
      const stock = this.#round % 5 === 0 ? null : `${this.#round}`;
      await Promise.all([
        this.#order(transactional, keys),
        plain.send({ topic: "stock", key: `product-${this.#round % 7}`, value: stock }),
        ...keys.map((key) => plain.send({ topic: "clicks", key, value: "buy", headers: { session: key } })),
        // Limits the load.
        sleep(400),
      ]);
    }
  }

  async #order(producer: Producer, keys: readonly string[]): Promise<void> {
    const declined = new Error("the payment was declined");
    try {
      await producer.transaction(async (tx) => {
        await Promise.all(
          keys.map((key, at) => tx.send({ topic: orders, key, value: { product: `product-${at % 7}` } })),
        );
        if (this.#round % 3 === 1) throw declined;
      });
      this.confirmed.push(...keys);
    } catch (error) {
      const isAborted = error instanceof ClientError && error.code === "TRANSACTION_ABORTED";
      if (error !== declined && !isAborted) throw error;
    }
  }
}

/** Runs the Java group, and returns the places of the orders that it has read. */
export type Billing = (site: Site, limit?: number) => Promise<string[]>;

export async function compileBilling(folder: string): Promise<Billing> {
  const run = (command: string, args: string[]) => promisify(execFile)(command, args, { timeout: 120_000 });
  const jars = globSync(join(await kafkaLibs(), "{kafka-clients,slf4j-api,zstd-jni}-*.jar"));
  const classes = ["-cp", [folder, ...jars].join(":")];
  const quickStart = "-XX:TieredStopAtLevel=1";
  await run("javac", [
    `-J${quickStart}`,
    ...classes,
    "-d",
    folder,
    join(import.meta.dirname, "Billing.java"),
  ]);
  return async ({ bootstrap }, limit = 1_000_000) => {
    const { stdout } = await run("java", [quickStart, ...classes, "Billing", bootstrap, String(limit)]);
    return stdout.match(/^\d+@\d+$/gm) ?? [];
  };
}

export interface Analytics extends AsyncDisposable {
  /** The places of the clicks that it has read. */
  readonly seen: readonly string[];
  /** Waits until it has read the last click that each partition has now. */
  caughtUp(): Promise<void>;
  stop(): Promise<void>;
}

/** Starts the kafkajs group. */
export async function startAnalytics(site: Site): Promise<Analytics> {
  const kafka = new kafkajs.Kafka({
    brokers: site.bootstrap.split(","),
    logLevel: kafkajs.logLevel.NOTHING,
    connectionTimeout: 10_000,
    retry: { retries: 60, maxRetryTime: 1_000 },
  });
  const consumer = kafka.consumer({ groupId: "analytics", maxWaitTimeInMs: 500 });
  const seen: string[] = [];
  await consumer.subscribe({ topic: "clicks", fromBeginning: true });
  await consumer.run({
    eachMessage: async ({ partition, message: { offset } }) => void seen.push(placeOf({ partition, offset })),
  });
  const caughtUp = async (): Promise<void> => {
    const last = new Map((await readAll(site, topic("clicks"))).map((one) => [one.partition, placeOf(one)]));
    await until("kafkajs has caught up", () => last.values().every((place) => seen.includes(place)));
  };
  const stop = (): Promise<void> => consumer.disconnect();
  return { seen, caughtUp, stop, [Symbol.asyncDispose]: stop };
}
