// shell: runs an application without a cluster, for tests: one partition of each topic, a clock that the test
// moves, and results at once.
import { type FailurePolicy, stop } from "../../client/run/failure-policy.ts";
import type { AnyTopic, KeyOf, ValueOf } from "../../client/topics/topic.ts";
import type { StreamsDefinition } from "../dsl/definition.ts";
import { nodeOf } from "../dsl/graph.ts";
import type { Table, TopicFor } from "../dsl/streams-and-tables.ts";
import { StreamsError } from "../errors.ts";
import { withTimestamp } from "../state/entry.ts";
import { EntryStore } from "../state/entry-store.ts";
import type { Store } from "../state/store.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import { TableStore } from "../state/table-store.ts";
import { UndoLog } from "../state/undo-log.ts";
import type { DroppedRecords } from "../task/dropped-records.ts";
import type { RecordHeader } from "../task/record-view.ts";
import { type FailedRecord, Task, type TaskPorts } from "../task/task.ts";
import type { OutputRecord, OutputTopic } from "../topology/operator.ts";

/** A record for `driver.pipe`. */
export interface DriverInput<Key, Value> {
  readonly key: Key;
  readonly value: Value;
  /**
   * In ms since 1970.
   * @default the time of the driver's clock
   */
  readonly timestamp?: number;
  readonly headers?: readonly RecordHeader[];
}

/** A record that the application has written. */
export interface DriverOutput<Key, Value> {
  readonly topic: string;
  readonly key: Key;
  readonly value: Value;
  readonly timestamp: number;
  readonly headers: readonly RecordHeader[];
}

export interface DriverOptions {
  /**
   * What the clock shows at the beginning, in ms since 1970.
   * @default 0
   */
  readonly nowMs?: number;
  /**
   * `"each"`: after each record. `"manual"`: when the test calls `commit()`. Until then tables hold their
   * changes back, as they do in a cluster, and give on the last one of each entry.
   * @default "each"
   */
  readonly commits?: "each" | "manual";
  /**
   * How long an empty topic holds up the others of its task, in ms.
   * @default 0
   */
  readonly idleWaitMs?: number;
  /**
   * When no record has come for so long, windows close with the clock, in ms. Null: they wait for records.
   * @default null
   */
  readonly closeIdleAfterMs?: number | null;
  /**
   * What happens to a record that fails.
   * @default stop(): `pipe` throws
   */
  readonly onError?: FailurePolicy;
}

interface StoredEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/**
 * Runs an application in a test, without brokers and without waiting. Each topic has one partition.
 *
 * @example
 * const driver = new StreamsDriver(app);
 * driver.pipe(lines, { key: null, value: "to be or not to be" });
 * expect(driver.read(counts)).toMatchObject([{ key: "to", value: 1 }, { key: "be", value: 1 }]);
 */
export class StreamsDriver {
  readonly #app: StreamsDefinition;
  readonly #options: Required<DriverOptions>;
  #nowMs: number;
  #tasks: Task[] = [];
  /** By topic: the offset of its next record. */
  readonly #ends = new Map<string, number>();
  readonly #outputs: { readonly to: OutputTopic; readonly record: OutputRecord }[] = [];
  /** Before that, outputs stay if the record in work fails. */
  #mark = 0;
  readonly #written: { readonly topic: string; readonly record: OutputRecord }[] = [];
  /** By store: what has been committed. */
  readonly #entries = new Map<string, Map<string, StoredEntry>>();
  readonly #times = new Map<string, ReadonlyMap<string, number>>();
  /** By topic: the greatest time of its records. */
  readonly #topicTimes = new Map<string, number>();
  readonly #globalStores = new Map<string, TableStore>();
  readonly #failed: FailedRecord[] = [];
  #onWake: () => void = () => {};

  /** Throws `StreamsError` if the topology cannot work. */
  constructor(app: StreamsDefinition, options: DriverOptions = {}) {
    const defaults = { nowMs: 0, commits: "each", idleWaitMs: 0, closeIdleAfterMs: null } as const;
    this.#app = app;
    this.#options = { ...defaults, onError: stop(), ...options };
    this.#nowMs = this.#options.nowMs;
    for (const { store } of app.graph.globalTables)
      this.#globalStores.set(store.name, new TableStore(store, new UndoLog(), null));
    this.#start();
  }

  #start(): void {
    const { commits, idleWaitMs, closeIdleAfterMs, onError } = this.#options;
    this.#tasks = this.#app.graph.topology.subTopologies().map(({ number, operators, sources }) => {
      const id = { subTopology: number, partition: 0 };
      const times = this.#times.get(`${number}`) ?? new Map();
      const holdsResults = commits === "manual";
      const settings = { id, operators, holdsResults, onError, idleWaitMs, closeIdleAfterMs, times };
      const task = new Task({ ...settings, aheadMaxMs: Number.POSITIVE_INFINITY }, this.#ports());
      for (const source of sources)
        for (const topic of source.topics)
          task.addQueue(source, topic, 0, this.#ends.get(topic) ?? 0, this.#topicTimes.get(topic));
      return task;
    });
  }

  #ports(): TaskPorts {
    return {
      wallMs: () => this.#nowMs,
      random: () => 0.5,
      tableStore: (spec, undo) => this.#load(spec, new TableStore(spec, undo, null)),
      entryStore: (spec, undo) => this.#load(spec, new EntryStore(spec, undo)),
      globalStore: (spec) => this.#globalStores.get(spec.name)!,
      writer: (to) => (record) => void this.#outputs.push({ to, record }),
      markWrites: () => {
        this.#mark = this.#outputs.length;
      },
      dropWrites: () => {
        this.#outputs.length = this.#mark;
      },
      deadLetter: (failed) => void this.#failed.push(failed),
      onFailed: () => {},
      isRead: () => true,
      wake: () => this.#onWake(),
    };
  }

  #load<T extends TableStore | EntryStore>(spec: StoreSpec, store: T): T {
    for (const { key, value } of this.#entries.get(spec.name)?.values() ?? []) store.load(key, value);
    return store;
  }

  /** Gives a record to the application, and runs it until nothing is left to do. Throws `StreamsError`. */
  pipe<Key, Value>(topic: TopicFor<Key, Value>, record: DriverInput<NoInfer<Key>, NoInfer<Value>>): void {
    this.add(topic, record);
    this.run();
  }

  /** Puts a record into a topic and does not run the application: `run` does that. */
  add<Key, Value>(topic: TopicFor<Key, Value>, input: DriverInput<NoInfer<Key>, NoInfer<Value>>): void {
    const { key, value, timestamp = this.#nowMs, headers = [] } = input;
    const encoded = {
      key: key === null ? null : topic.key.encode(key),
      value: value === null ? null : topic.value.encode(value),
      timestamp,
      headers,
    };
    if (this.#deliver(topic.name, encoded)) return;
    throw new StreamsError("WRONG_TOPIC", `pipe: the application does not read the topic ${topic.name}`);
  }

  /** False: nothing reads the topic. */
  #deliver(topic: string, { key, value, timestamp, headers = [] }: OutputRecord): boolean {
    const offset = this.#ends.get(topic) ?? 0;
    this.#ends.set(topic, offset + 1);
    let isRead = false;
    for (const task of this.#tasks) {
      for (const queue of task.queues) {
        if (queue.topic !== topic) continue;
        queue.add([{ offset, timestamp, key, value, headers }], offset + 1);
        isRead = true;
      }
    }
    for (const { topic: global, store } of this.#app.graph.globalTables) {
      if (global.name !== topic || key === null) continue;
      const entries = this.#globalStores.get(store.name)!;
      entries.set(
        entries.find(store.key.decode(key)),
        value === null ? null : store.value.decode(value),
        timestamp,
      );
      isRead = true;
    }
    return isRead;
  }

  /** Works on everything that waits in topics. */
  run(): void {
    const { commits } = this.#options;
    while (this.#tasks.some((task) => task.process(1) > 0 && this.#worked(commits === "each"))) {
      // Records in internal topics follow.
    }
  }

  #worked(commits: boolean): true {
    if (commits) this.#commitTasks();
    this.#deliverOutputs();
    return true;
  }

  /** Writes what the application holds back, as a cluster does regularly. */
  commit(): void {
    this.#worked(true);
    this.run();
  }

  #commitTasks(): void {
    for (const task of this.#tasks) {
      task.flush();
      for (const store of task.stores) this.#keep(store);
      this.#times.set(task.name.split("_")[0]!, task.times);
      for (const { topic, time } of task.queues) this.#topicTimes.set(topic, time);
    }
  }

  #keep(store: Store): void {
    const { name, kind } = store.spec;
    const entries = this.#entries.get(name) ?? new Map<string, StoredEntry>();
    this.#entries.set(name, entries);
    for (const { key, value, timestamp } of store.takeChanges()) {
      const id = Buffer.from(key).toString("hex");
      if (value === null) entries.delete(id);
      else entries.set(id, { key, value: kind === "table" ? withTimestamp(timestamp, value) : value });
    }
  }

  #deliverOutputs(): void {
    const outputs = this.#outputs.splice(0);
    this.#mark = 0;
    for (const { to, record } of outputs) {
      if (!to.isInternal) this.#written.push({ topic: to.name, record });
      this.#deliver(to.name, record);
    }
  }

  /** Moves the clock, and runs what is then due. */
  advance(ms: number): void {
    this.#nowMs += ms;
    for (const task of this.#tasks) task.tick();
    this.#worked(this.#options.commits === "each");
    this.run();
  }

  /** Waits for the functions of `mapAsync`, `mapValuesAsync` and `forEachAsync`. */
  async settle(): Promise<void> {
    while (this.#tasks.some(({ hasLaterWork }) => hasLaterWork)) {
      await new Promise<void>((resolve) => {
        this.#onWake = resolve;
      });
      for (const task of this.#tasks) task.finishLater();
      this.#worked(this.#options.commits === "each");
      this.run();
    }
  }

  /** Ends the application and starts it again, with what was committed. */
  restart(): void {
    this.#start();
  }

  /** Returns the records that were written to a topic since the last call. */
  read<T extends AnyTopic>(topic: T): DriverOutput<KeyOf<T>, ValueOf<T>>[] {
    const found = this.#written.filter((written) => written.topic === topic.name);
    const others = this.#written.filter((written) => written.topic !== topic.name);
    this.#written.splice(0, this.#written.length, ...others);
    return found.map(({ record: { key, value, timestamp, headers = [] } }) => ({
      topic: topic.name,
      key: (key === null ? null : topic.key.decode(key)) as KeyOf<T>,
      value: (value === null ? null : topic.value.decode(value)) as ValueOf<T>,
      timestamp,
      headers,
    }));
  }

  /** Returns the entry of a table; null: there is none. */
  get<Key, Value>(table: Table<Key, Value>, key: Key): Value | null {
    const node = nodeOf(table);
    if (node?.kind !== "table") throw new StreamsError("STORE_UNAVAILABLE", "get: this is no table");
    const { operator, view } = node.node;
    const task = this.#tasks.find((one) => one.operators.includes(operator))!;
    return (view(task, "current")(key, Number.POSITIVE_INFINITY)?.value ?? null) as Value | null;
  }

  /** Records without an effect, by operator and reason. */
  dropped(): DroppedRecords[] {
    return this.#tasks.flatMap(({ dropped }) => dropped.all);
  }

  /** Records that `deadLetter()` has given up. */
  deadLetters(): readonly FailedRecord[] {
    return this.#failed;
  }
}
