// test: the applications of a shop that is backed up. With those of test/moving/shop.ts, they write in every
// way that a checkpoint must cut, and read in every way that a restore must resume.
import { once } from "node:events";
import kafkajs from "kafkajs";
import { realClientEnv } from "../../base/real/client-env.ts";
import { pause } from "../../base/real/pause.ts";
import { Consumer, json, Producer, ShareConsumer, string, topic } from "../../client/index.ts";
import { ConnectWorker, source } from "../../connect/index.ts";
import { avro } from "../../registry/index.ts";
import { Checkout, orders, placeOf, type Site, sales, startAnalytics } from "../moving/shop.ts";
import { until } from "../support/until.ts";

export const transfers = topic("transfers", { key: string(), value: string() });
export const clicks = topic("clicks", { key: string() });
/** Both hold 0, 1, 2, ... from a source connector; the first exactly once. */
export const imports = ["imports-exact", "imports-plain"].map((name) =>
  topic(name, { value: json<number>() }),
);

export function reviews(version = "") {
  const fields = [{ name: "text", type: "string" }] as const;
  return topic("reviews", {
    key: string(),
    value: avro({ type: "record", name: "Review", doc: version, fields }),
  });
}

/** Runs applications until it is stopped, and keeps their failures. */
class Applications implements AsyncDisposable {
  readonly #stop = new AbortController();
  readonly #running: Promise<unknown>[] = [];
  readonly #failures: unknown[] = [];

  protected start(application: (signal: AbortSignal) => Promise<unknown>): void {
    this.#running.push(application(this.#stop.signal).catch((error) => this.#failures.push(error)));
  }

  /** Waits until `missing` returns nothing. Rejects as soon as an application has failed. */
  async until(what: string, missing: () => readonly string[]): Promise<void> {
    const isThere = (): boolean => {
      if (this.#failures.length > 0) throw this.#failures[0];
      return missing().length === 0;
    };
    await until(what, isThere, { timeoutMs: 120_000, state: () => `missing: ${missing().slice(0, 30)}` });
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await Promise.all(this.#running);
    if (this.#failures.length > 0) throw this.#failures.splice(0)[0];
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}

const aborted = async (signal: AbortSignal): Promise<unknown> => signal.aborted || once(signal, "abort");

/** Every key starts with `prefix`. Within a transaction, keys differ only in their last part. */
export class Writers extends Applications {
  readonly #checkout: Checkout;
  readonly #transfers: string[] = [];
  readonly #reviews: string[] = [];

  constructor(site: Site, prefix: string) {
    super();
    this.#checkout = new Checkout(site, prefix);
    this.start((signal) => aborted(signal).then(() => this.#checkout.stop()));
    this.start((signal) => this.#transfer(site, prefix, signal));
    this.start((signal) => this.#review(site, prefix, signal));
  }

  /** By topic, the keys of the records that have been committed so far. */
  confirmed(): Record<"orders" | "transfers" | "reviews", string[]> {
    const { confirmed } = this.#checkout;
    return { orders: [...confirmed], transfers: [...this.#transfers], reviews: [...this.#reviews] };
  }

  async progress(): Promise<void> {
    const counts = () => Object.entries(this.confirmed()).map(([name, { length }]) => ({ name, length }));
    const before = counts();
    await this.#checkout.rounds(3);
    await this.until("every producer has written more", () =>
      counts().flatMap(({ name, length }, at) => (length > before[at]!.length ? [] : [name])),
    );
  }

  /** kafkajs has the older transaction protocol, in which a commit does not raise the producer's epoch. */
  async #transfer({ bootstrap }: Site, prefix: string, signal: AbortSignal): Promise<void> {
    const brokers = bootstrap.split(",");
    const kafka = new kafkajs.Kafka({
      brokers,
      logLevel: kafkajs.logLevel.NOTHING,
      connectionTimeout: 10_000,
    });
    const options = { transactionalId: "teller", createPartitioner: kafkajs.Partitioners.DefaultPartitioner };
    for (let round = 0; !signal.aborted; await pause(100, signal)) {
      const producer = kafka.producer({ ...options, retry: { retries: 3, initialRetryTime: 50 } });
      try {
        await producer.connect();
        for (; !signal.aborted; await pause(50, signal)) {
          round++;
          const messages = [0, 1, 2].map((at) => ({
            partition: at,
            key: `${prefix}-${round}-${at}`,
            value: "1",
          }));
          const transaction = await producer.transaction();
          // When a leader moves, kafkajs can drop messages of a send that covers several partitions.
          for (const message of messages)
            await transaction.send({ topic: transfers.name, messages: [message] });
          await (round % 3 === 0 ? transaction.abort() : transaction.commit());
          if (round % 3 !== 0) this.#transfers.push(...messages.map(({ key }) => key));
        }
      } catch (error) {
        // When a broker dies, kafkajs needs a new producer.
        if (!(error instanceof kafkajs.KafkaJSError)) throw error;
      } finally {
        await producer.disconnect();
      }
    }
  }

  /** Each review has a new schema, so every checkpoint must cut the registry too. */
  async #review(site: Site, prefix: string, signal: AbortSignal): Promise<void> {
    await using producer = new Producer(site);
    for (; !signal.aborted; await pause(300, signal)) {
      const key = `${prefix}-${this.#reviews.length}`;
      await producer.send({ topic: reviews(key), key, value: { text: key } });
      this.#reviews.push(key);
    }
  }
}

/** A group of Ottla's consumer that reads orders. */
export class OrderReader extends Applications {
  readonly seen: string[] = [];

  constructor(site: Site, groupId: string) {
    super();
    this.start(async (signal) => {
      await using consumer = new Consumer({ ...site, groupId, topics: [orders], offsetReset: "earliest" });
      await consumer.subscribe([orders]);
      void aborted(signal).then(() => consumer.close());
      for await (const record of consumer) this.seen.push(placeOf(record));
    });
  }
}

/** Two consumer groups, a queue worker, Streams, and a Connect worker with its sources. */
export class Readers extends Applications {
  /** The place of the job that `holdJob` keeps unfinished. */
  heldJob: string | null = null;
  #holds = false;
  readonly #shipping: OrderReader;
  readonly #mailed: string[] = [];
  #analysed: readonly string[] = [];

  /** Without `createsConnectors`, the worker must find them in the cluster. */
  constructor(site: Site, stateFolder: string, { createsConnectors = false } = {}) {
    super();
    this.#shipping = new OrderReader(site, "shipping");
    this.start((signal) => aborted(signal).then(() => this.#shipping.stop()));
    this.start(async (signal) => {
      await using analytics = await startAnalytics(site);
      this.#analysed = analytics.seen;
      await aborted(signal);
    });
    this.start(async (signal) => {
      const options = {
        guarantee: "exactlyOnce",
        commitIntervalMs: 200,
        stateFolder,
        onEvent: null,
      } as const;
      await using running = await sales.start({ ...site, ...options });
      await Promise.race([running.ended, aborted(signal)]);
    });
    this.start((signal) => this.#mail(site, signal));
    this.start((signal) => runConnect(site, createsConnectors, signal));
  }

  /** By group, the places of the records that it has processed so far. */
  seen(): Record<"shipping" | "analytics" | "mailers", string[]> {
    return { shipping: [...this.#shipping.seen], analytics: [...this.#analysed], mailers: [...this.#mailed] };
  }

  /** Leaves a gap in the queue: the worker never finishes its next job, but does finish later ones. */
  async holdJob(): Promise<void> {
    this.#holds = true;
    await this.until("the worker has another job", () => (this.heldJob === null ? ["a job"] : []));
  }

  async #mail(site: Site, signal: AbortSignal): Promise<void> {
    const group = { groupId: "mailers", offsetReset: "earliest" } as const;
    await using worker = new ShareConsumer({ ...site, ...group, topics: [clicks] });
    const running = worker.run({
      concurrency: 10,
      eachRecord: async (record) => {
        if (this.#holds) this.heldJob ??= placeOf(record);
        if (placeOf(record) === this.heldJob) await aborted(signal);
        else this.#mailed.push(placeOf(record));
      },
    });
    await Promise.race([running, aborted(signal)]);
  }
}

const counter = source({
  start: { next: 0 },
  async *read({ offset, signal }) {
    for (let { next } = offset; !signal.aborted; await pause(100, signal))
      yield { value: next++, offset: { next } };
  },
});

async function runConnect(
  { bootstrap }: Site,
  createsConnectors: boolean,
  signal: AbortSignal,
): Promise<void> {
  const failure = Promise.withResolvers<never>();
  failure.promise.catch(() => {});
  await using worker = await ConnectWorker.start({
    settings: {
      "bootstrap.servers": bootstrap,
      listeners: "http://127.0.0.1:0",
      "group.id": "workers",
      "config.storage.topic": "connect-configs",
      "offset.storage.topic": "connect-offsets",
      "offset.storage.partitions": 1,
      "offset.flush.interval.ms": 200,
      "status.storage.topic": "connect-status",
      "status.storage.partitions": 1,
    },
    tasks: "here",
    connectors: { counter },
    env: realClientEnv({ logLevel: "error" }),
    onError: failure.reject,
  });
  await until("the worker has joined its group", () => worker.herder.isReady);
  for (const [at, { name }] of createsConnectors ? imports.entries() : []) {
    const guarantee = at === 0 ? { "exactly.once.support": "required" } : {};
    const config = { "connector.class": "counter", topic: name, ...guarantee };
    await worker.put({ name, config, initialState: "RUNNING" });
  }
  await Promise.race([failure.promise, aborted(signal)]);
}
