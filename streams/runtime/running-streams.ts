// shell: what a program can do with a running application: ask for entries, look at its tasks, and end it.
import type { Clock } from "../../base/ports/clock.ts";
import type { ClientEnv } from "../../base/ports/env.ts";
import { sleep } from "../../base/with-timeout.ts";
import { codecFor } from "../dsl/codec-types.ts";
import type { StreamsDefinition } from "../dsl/definition.ts";
import { nodeOf, type TableNode } from "../dsl/graph.ts";
import type { GlobalTable, Table } from "../dsl/streams-and-tables.ts";
import { StreamsError } from "../errors.ts";
import { draw, type PictureFormat } from "../plan/draw.ts";
import { describeOperators, type TopicFacts } from "../plan/picture.ts";
import type { StateDisks } from "../state/state-disk.ts";
import type { DroppedRecords } from "../task/dropped-records.ts";
import type { Task } from "../task/task.ts";
import { StreamsInstance } from "./instance.ts";
import type { EntrySource } from "./query-server.ts";
import type { StreamsSettings } from "./run-options.ts";

/** A task of this instance. */
export interface TaskDescription {
  /** Number of its sub-topology, and partition: "0_3". */
  readonly name: string;
  /** Its entries are still being read. */
  readonly isRestoring: boolean;
  /** Records that it has worked on since it began. */
  readonly records: number;
  /** Records in memory that wait for it. */
  readonly waiting: number;
  readonly topics: readonly string[];
  readonly stores: readonly string[];
}

/** What asks other instances. */
export interface QueryPorts {
  serve(address: string, source: EntrySource): Promise<() => Promise<void>>;
  ask(
    address: string,
    question: { readonly topology: string; readonly operator: number; readonly key: Uint8Array },
  ): Promise<Uint8Array | null>;
}

export interface FindOptions {
  /**
   * How long to wait while the entries of a table move between instances, in ms.
   * @default 10_000
   */
  readonly timeoutMs?: number;
}

const lookEveryMs = 50;

export class RunningStreams implements AsyncDisposable {
  /** Resolves when the application has ended, and rejects with what has ended it. */
  readonly ended: Promise<void>;
  readonly #env: ClientEnv;
  readonly #instance: StreamsInstance;
  readonly #topology: string;
  readonly #queries: QueryPorts | null;
  readonly #ownAddress: string | null;
  readonly #app: StreamsDefinition;
  readonly #rates: TopicRates;
  readonly #started = Promise.withResolvers<void>();

  constructor(
    env: ClientEnv,
    disks: StateDisks,
    app: StreamsDefinition,
    settings: StreamsSettings,
    queries: QueryPorts | null = null,
  ) {
    this.#env = env;
    this.#app = app;
    this.#rates = new TopicRates(env.clock);
    this.#queries = queries;
    this.#ownAddress = settings.queryAddress;
    this.#topology = describeOperators(app).hash;
    this.#instance = new StreamsInstance(env, disks, app, settings);
    this.ended = this.#run(app);
    this.ended.then(this.#started.resolve, this.#started.reject);
    this.ended.catch(() => {});
    this.#started.promise.catch(() => {});
  }

  async #run(app: StreamsDefinition): Promise<void> {
    const source: EntrySource = {
      topology: this.#topology,
      entryOf: (operator, key) => this.#answer(app, operator, key),
    };
    const isServed = this.#ownAddress !== null && this.#queries !== null;
    const end = isServed ? await this.#queries!.serve(this.#ownAddress!, source) : null;
    try {
      await this.#instance.run(this.#started.resolve);
    } finally {
      await end?.();
    }
  }

  /** Resolves when the application has joined its group. Rejects with `StreamsError` if it cannot begin. */
  started(): Promise<void> {
    return this.#started.promise;
  }

  // ---- Entries ----

  /**
   * Returns an entry of a table as this instance has it, with changes that are not committed yet. Null: it
   * has no such entry; another instance may have it (see `find`). Throws `StreamsError` STORE_UNAVAILABLE
   * while a task of the table reads its entries.
   */
  get<Key, Value>(table: Table<Key, Value> | GlobalTable<Key, Value>, key: Key): Value | null {
    const found = nodeOf(table);
    if (found?.kind === "globalTable")
      return this.#instance.globals.storeOf(found.node.store).find(key).value as Value | null;
    return this.#read(tableOf(table), key) as Value | null;
  }

  #read({ operator, view }: TableNode, key: unknown): unknown {
    for (const task of this.#tasksOf(operator.number)) {
      const entry = view(task, "current")(key, Number.POSITIVE_INFINITY);
      if (entry !== null) return entry.value;
    }
    return null;
  }

  #tasksOf(operator: number): Task[] {
    const slots = this.#instance.tasks.filter(({ subTopology }) =>
      subTopology.operators.some((each) => each.number === operator),
    );
    return slots.map(({ task, name }) => {
      if (task !== null) return task;
      throw new StreamsError("STORE_UNAVAILABLE", `the task ${name} still reads its entries`);
    });
  }

  /**
   * Finds an entry of a table in any instance. The others need the option `queryAddress`. Waits while the
   * entries move between instances. Null: there is no such entry.
   *
   * Rejects with `StreamsError` STORE_UNAVAILABLE if an instance that may have the entry does not answer in
   * time.
   */
  async find<Key, Value>(
    table: Table<Key, Value>,
    key: Key,
    { timeoutMs = 10_000 }: FindOptions = {},
  ): Promise<Value | null> {
    const { clock } = this.#env;
    const untilMs = clock.monotonicMs() + timeoutMs;
    const node = tableOf(table);
    for (;;) {
      try {
        return (await this.#findOnce(node, key)) as Value | null;
      } catch (error) {
        const canPass = error instanceof StreamsError && error.code === "STORE_UNAVAILABLE";
        if (!canPass || clock.monotonicMs() >= untilMs) throw error;
      }
      await sleep(clock, lookEveryMs);
    }
  }

  async #findOnce(node: TableNode, key: unknown): Promise<unknown> {
    const own = this.#read(node, key);
    if (own !== null) return own;
    const { label, number: operator } = node.operator;
    const subTopology = this.#instance.plan.subTopologies.find((each) =>
      each.operators.some(({ number }) => number === operator),
    )!;
    const endpoints = new Map(Object.entries(this.#instance.orders?.endpoints ?? {}));
    const addresses = new Set<string>();
    for (let partition = 0; partition < subTopology.partitions; partition++) {
      const task = `${subTopology.number}_${partition}`;
      if (this.#instance.tasks.some(({ name }) => name === task)) continue;
      const address = endpoints.get(task);
      if (address === undefined || this.#queries === null) {
        const text = `${label}: another instance has the task ${task}, and answers no queries`;
        throw new StreamsError("STORE_UNAVAILABLE", `${text}; give all instances the option queryAddress`);
      }
      addresses.add(address);
    }
    const question = {
      topology: this.#topology,
      operator,
      key: codecFor(node.key, "key", label).encode(key)!,
    };
    for (const address of addresses) {
      const value = await this.#queries!.ask(address, question);
      if (value !== null) return codecFor(node.value, "value", label).decode(value);
    }
    return null;
  }

  /** For another instance. */
  #answer({ graph }: StreamsDefinition, operator: number, bytes: Uint8Array): Uint8Array | null {
    const node = graph.tables.find((each) => each.operator.number === operator);
    if (node === undefined)
      throw new StreamsError("STORE_UNAVAILABLE", `there is no table with the operator ${operator}`);
    const { label } = node.operator;
    const value = this.#read(node, codecFor(node.key, "key", label).decode(bytes));
    return value === null ? null : codecFor(node.value, "value", label).encode(value);
  }

  /**
   * Iterates over the entries of a table that this instance has and that are committed. Read it while the
   * application runs: entries that change meanwhile are returned with their present values.
   */
  async *entries<Key, Value>(table: Table<Key, Value>): AsyncGenerator<[Key, Value]> {
    const { operator, view, stores, keyOf } = tableOf(table);
    const seen = new Set<string>();
    for (const task of this.#tasksOf(operator.number)) {
      const read = view(task, "current");
      for (const spec of stores) {
        for await (const entry of this.#instance.entriesOf(spec, task.partition)) {
          const key = keyOf(entry);
          const id = stores.length > 1 ? JSON.stringify(key) : "";
          if (stores.length > 1 && seen.has(id)) continue;
          seen.add(id);
          const found = read(key, Number.POSITIVE_INFINITY);
          if (found !== null) yield [key as Key, found.value as Value];
        }
      }
    }
  }

  // ---- Its life ----

  /** The tasks that this instance has. */
  tasks(): TaskDescription[] {
    return this.#instance.tasks.map(({ name, task, subTopology }) => ({
      name,
      isRestoring: task === null,
      records: task?.count ?? 0,
      waiting: task?.queues.reduce((sum, { size }) => sum + size, 0) ?? 0,
      topics: [...subTopology.topics.keys()],
      stores: subTopology.stores.map((store) => store.name),
    }));
  }

  /**
   * Returns a picture of the operators and topics, with how many records a second this instance has read from
   * each topic since the last call, and how many wait.
   */
  describe(format: PictureFormat = "text"): string {
    const rates = this.#rates.next(this.#instance);
    return draw(this.#app, format, (topic) => rates.get(topic) ?? null);
  }

  /** Records without an effect since the tasks began, by operator and reason. */
  dropped(): DroppedRecords[] {
    return this.#instance.tasks.flatMap(({ task }) => task?.dropped.all ?? []);
  }

  /** Commits what is processed, gives the tasks to other instances, and ends. Never rejects: see `ended`. */
  async close(): Promise<void> {
    this.#instance.stop();
    await this.ended.catch(() => {});
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}

/** Reads how fast topics are read, from one call to the next. */
class TopicRates {
  readonly #clock: Clock;
  #positions = new Map<string, number>();
  #atMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#atMs = clock.monotonicMs();
  }

  next({ tasks, consumer, plan }: StreamsInstance): Map<string, TopicFacts> {
    const nowMs = this.#clock.monotonicMs();
    const seconds = Math.max(0.001, (nowMs - this.#atMs) / 1_000);
    const positions = new Map<string, number>();
    const waiting = new Map<string, number>();
    const add = (to: Map<string, number>, topic: string, count: number): void =>
      void to.set(topic, (to.get(topic) ?? 0) + count);
    for (const { task } of tasks) {
      for (const { topic, position, size } of task?.queues ?? []) {
        add(positions, topic, Math.max(0, position));
        add(waiting, topic, size);
      }
    }
    for (const { topic, lag } of consumer.lag()) add(waiting, topic, lag ?? 0);
    const facts = [...positions].map(([topic, position]): [string, TopicFacts] => {
      const before = this.#positions.get(topic) ?? position;
      const recordsPerSecond = Math.max(0, position - before) / seconds;
      const prefix = `${plan.applicationId}-`;
      const name = topic.startsWith(prefix) ? topic.slice(prefix.length) : topic;
      return [name, { recordsPerSecond, lag: waiting.get(topic) ?? null }];
    });
    this.#positions = positions;
    this.#atMs = nowMs;
    return new Map(facts);
  }
}

function tableOf(table: object): TableNode {
  const node = nodeOf(table);
  if (node?.kind === "table") return node.node;
  throw new StreamsError("STORE_UNAVAILABLE", "this is no table");
}
