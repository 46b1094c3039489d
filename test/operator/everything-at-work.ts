// test: keeps every part of Ottla at work on a cluster while a test operates on it: an Avro producer whose
// schema keeps changing, a group of each protocol, transactions, a pipeline, Streams and a Connect worker.
//
//   await using work = await EverythingAtWork.start({ bootstrap });
//   ... a step of the procedure ...   await work.progress();
//   await work.finish();
//
// The brokers must serve a schema registry, as with `runCluster({ schemas: true })`.
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { Admin, Consumer, Producer } from "../../client/index.ts";
import type { ConnectionConfig } from "../../client/options/connection-options.ts";
import { temporaryFolder } from "../process/running-cluster.ts";
import { until } from "../support/until.ts";
import {
  customerOf,
  groupProtocols,
  isAborted,
  Ledger,
  numbersTopic,
  ordersTopic,
  others,
  type Run,
  writers,
} from "./workload-parts.ts";

const outputs = ["invoices", "transfers", "counts", "events"] as const;
type Output = (typeof outputs)[number];
/** The committed records of each topic, in the order in which they were read. */
type Results = Record<Output, { key: string; value: number }[]>;

/** Brokers' settings that keep the internal topics small, and so make restarts and moves quick. */
export const fewPartitions = {
  "offsets.topic.num.partitions": "3",
  "transaction.state.log.num.partitions": "3",
} as const;

/** The roles that the applications need, as flags of `ottla user add`. */
export function rolesOfWork(name = "shop"): string[] {
  const worker = ["configs", "offsets", "status"].map((kind) => `${kind}=${name}.${kind}`);
  return [
    `producer:${name}.*,create,transactional-id=${name}-teller,transactional-id=${name}-invoicing-*`,
    `consumer:${name}.*,${[...groupProtocols, "invoicing"].map((group) => `group=${name}-${group}`)}`,
    `streams-app:${name}-counting,in=${name}.orders,out=${name}.counts`,
    `connect-worker:${name}-workers,${worker},sinks=${name}-sink,in=${name}.orders,out=${name}.events`,
  ].flatMap((role) => ["--role", role]);
}

const noResults = (): Results => ({ invoices: [], transfers: [], counts: [], events: [] });
const numbersBelow = (end: number): number[] => Array.from({ length: end }, (_, number) => number);
const sorted = (numbers: Iterable<number>): number[] => [...numbers].sort((a, b) => a - b);

export class EverythingAtWork implements AsyncDisposable {
  readonly #name: string;
  readonly #folder = temporaryFolder("ottla-work-");
  readonly #ledger = new Ledger();
  readonly #failures: string[] = [];
  #connection: ConnectionConfig;
  #results = noResults();
  #newcomers = 0;
  #stop = new AbortController();
  #writers: Promise<unknown> = Promise.resolve();
  #others: Promise<unknown> = Promise.resolve();

  private constructor(connection: ConnectionConfig, name: string) {
    this.#connection = connection;
    this.#name = name;
  }

  /**
   * Creates the topics, and resolves when every application has made progress. The names of topics, groups
   * and transactional ids start with `name`, and those of the sinks' groups with `connect-NAME`.
   */
  static async start(connection: ConnectionConfig, name = "shop"): Promise<EverythingAtWork> {
    await using admin = new Admin(connection);
    const kinds = ["orders", "newcomers", ...outputs];
    await admin.createTopics(kinds.map((kind) => ({ name: `${name}.${kind}`, partitions: 3 })));
    const work = new EverythingAtWork(connection, name);
    try {
      await work.resume();
    } catch (error) {
      await work[Symbol.asyncDispose]();
      throw error;
    }
    return work;
  }

  /** Resolves when every application has handled new records, and a new client has registered a schema. */
  async progress(): Promise<void> {
    const { orders, transfers, events } = this.#ledger;
    await this.#reach({ orders: orders + 1, transfers: transfers + 2, events: events + 1 });
    await using newcomer = new Producer(this.#connection);
    const topic = { ...ordersTopic(this.#name, this.#newcomers++), name: `${this.#name}.newcomers` };
    await newcomer.send({ topic, key: "", value: { number: 0 } });
  }

  /** Stops the applications gracefully, in the middle of their work. Rejects if any has failed. */
  async pause(): Promise<void> {
    this.#stop.abort();
    await Promise.all([this.#writers, this.#others]);
    expect(this.#failures).toEqual([]);
  }

  /** Only after `pause`. */
  deleteStreamsState(): void {
    for (const name of readdirSync(this.#folder.path))
      rmSync(join(this.#folder.path, name), { recursive: true });
  }

  /** Starts the applications after `pause`, perhaps with other addresses or another login. */
  async resume(connection = this.#connection): Promise<void> {
    this.#connection = connection;
    this.#stop = new AbortController();
    this.#results = noResults();
    const { signal } = this.#stop;
    const run: Run = {
      name: this.#name,
      connection,
      ledger: this.#ledger,
      stateFolder: this.#folder.path,
      signal,
    };
    const startAll = (applications: typeof others) =>
      Promise.all(
        Object.entries(applications).map(([what, start]) =>
          start(run).catch((error: Error) => this.#failures.push(`${what}: ${error.stack}`)),
        ),
      );
    this.#writers = startAll(writers);
    this.#others = startAll({ ...others, "reader of the results": () => this.#readResults(signal) });
    await this.progress();
  }

  /**
   * Ends the work, and expects that no application failed, that nothing is missing, and that only the groups
   * and the sink, which promise at least once, got anything twice.
   */
  async finish(): Promise<void> {
    await this.progress();
    this.#ledger.isWriting = false;
    await this.#writers;
    await this.#reach(this.#ledger);
    await this.pause();
    const { orders, transfers, events, seen } = this.#ledger;
    const all = numbersBelow(orders);
    const committed = numbersBelow(transfers).filter((number) => !isAborted(number));
    const byCustomer = Object.groupBy(all, customerOf);
    const counts = Object.fromEntries(Object.entries(byCustomer).map(([key, own]) => [key, own!.length]));

    const stored = await this.#readOrders();
    expect(Object.groupBy(stored, customerOf), "the orders, by customer").toEqual(byCustomer);
    for (const [who, numbers] of Object.entries(seen)) expect(sorted(numbers), who).toEqual(all);
    for (const results of [this.#results, await this.#readStoredResults()]) {
      const valuesOf = (kind: Output): number[] => results[kind].map(({ value }) => value);
      expect(Object.groupBy(valuesOf("invoices"), customerOf), "the pipeline's output").toEqual(byCustomer);
      expect(sorted(valuesOf("transfers")), "the transfers").toEqual(sorted([...committed, ...committed]));
      expect(valuesOf("events"), "the source's records").toEqual(numbersBelow(events));
      expect(Object.fromEntries(latestCounts(results)), "the counts").toEqual(counts);
    }
    await using admin = new Admin(this.#connection);
    for (const group of [...groupProtocols, "invoicing", "counting"]) {
      const { partitions } = await admin.groupLag(`${this.#name}-${group}`);
      const lags = partitions.filter(({ topic }) => topic === `${this.#name}.orders`).map(({ lag }) => lag);
      expect(lags, `the lag of ${group}`).toEqual([0, 0, 0]);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort();
    await Promise.all([this.#writers, this.#others]);
    this.#folder[Symbol.dispose]();
  }

  async #reach(goal: Pick<Ledger, "orders" | "transfers" | "events">): Promise<void> {
    const transfers = 2 * numbersBelow(goal.transfers).filter((number) => !isAborted(number)).length;
    const behind = (): string[] => {
      const { invoices, events, transfers: transferred } = this.#results;
      const counted = [...latestCounts(this.#results).values()].reduce((sum, count) => sum + count, 0);
      const positions: [string, number, number][] = [
        ["the producer", this.#ledger.orders, goal.orders],
        ...Object.entries(this.#ledger.seen).map(([who, { size }]): [string, number, number] => [
          who,
          size,
          goal.orders,
        ]),
        ["the pipeline", invoices.length, goal.orders],
        ["Streams", counted, goal.orders],
        ["the teller", transferred.length, transfers],
        ["the source", events.length, goal.events],
      ];
      return positions
        .filter(([, at, end]) => at < end)
        .map(([who, at, end]) => `${who} is at ${at} of ${end}`);
    };
    const isThere = (): boolean => {
      expect(this.#failures).toEqual([]);
      return behind().length === 0;
    };
    await until("every application makes progress", isThere, {
      timeoutMs: 180_000,
      intervalMs: 50,
      state: () => behind().join("; "),
    });
  }

  #resultsConsumer() {
    const topics = outputs.map((kind) => numbersTopic(this.#name, kind));
    const consumer = new Consumer({ ...this.#connection, topics, isolation: "readCommitted" });
    const assign = () => consumer.assign(topics.map((topic) => ({ topic, from: "earliest" as const })));
    return { consumer, assign };
  }

  #note(results: Results, { topic, key, value }: { topic: string; key: string; value: number }): void {
    results[topic.slice(this.#name.length + 1) as Output].push({ key, value });
  }

  async #readResults(signal: AbortSignal): Promise<void> {
    const { consumer, assign } = this.#resultsConsumer();
    await using _ = consumer;
    await assign();
    signal.addEventListener("abort", () => void consumer.close());
    if (!signal.aborted) for await (const record of consumer) this.#note(this.#results, record);
  }

  async #readStoredResults(): Promise<Results> {
    const { consumer, assign } = this.#resultsConsumer();
    await using _ = consumer;
    await assign();
    const results = noResults();
    for await (const record of consumer.readToEnd()) this.#note(results, record);
    return results;
  }

  /** With a new client, which must get every schema from the registry. */
  async #readOrders(): Promise<number[]> {
    const orders = ordersTopic(this.#name);
    await using consumer = new Consumer({ ...this.#connection, topics: [orders] });
    return await Array.fromAsync(consumer.range({ topic: orders }), ({ value }) => value.number);
  }
}

function latestCounts({ counts }: Results): Map<string, number> {
  return new Map(counts.map(({ key, value }) => [key, value]));
}
