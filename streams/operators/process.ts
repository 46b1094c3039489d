// core: operators whose work the program writes itself, with stores and timers.
import type { Entry } from "../state/entry.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { TableStore } from "../state/table-store.ts";
import type { RecordView } from "../task/record-view.ts";
import type { Operator, Receive, Schedule, TaskContext } from "../topology/operator.ts";
import type { OperatorDefinition } from "../topology/topology.ts";
import { userFunction } from "./user-function.ts";

/** The entries of a store that belong to the partition in work. */
export class KeyValueStore<Key, Value> {
  readonly #store: TableStore;
  readonly #record: RecordView;

  constructor(store: TableStore, record: RecordView) {
    this.#store = store;
    this.#record = record;
  }

  /** Null: there is no such entry. */
  get(key: Key): Value | null {
    return this.#store.find(key).value as Value | null;
  }

  set(key: Key, value: Value): void {
    this.#store.set(this.#store.find(key), value ?? null, this.#record.timestamp);
  }

  delete(key: Key): void {
    const entry = this.#store.find(key);
    if (entry.value !== null) this.#store.set(entry, null, this.#record.timestamp);
  }

  /** All entries, in the order of their keys' bytes. Not for stores with `isCached`. */
  entries(): [Key, Value][] {
    const { spec } = this.#store;
    if (!spec.isResident)
      throw new Error(`the store ${spec.name} is cached: not all of its entries are in memory`);
    return this.#store.entriesOf().map(({ key, value }: Entry) => [key as Key, value as Value]);
  }
}

export interface ForwardOptions {
  /**
   * In ms since 1970.
   * @default that of the record, or of the timer
   */
  readonly timestamp?: number;
  /** Only to the processor or sink of this name. */
  readonly to?: string;
}

/** What a processor can use. */
export interface ProcessContext<Stores, Key, Value> {
  readonly stores: Stores;
  readonly partition: number;
  /** Gives a record to the operators that follow. */
  forward(key: Key, value: Value, options?: ForwardOptions): void;
  /**
   * Calls a function whenever so much time has passed: of the records (`clock: "stream"`), or of the clock.
   * It gets the time in ms since 1970. Returns a function that ends it.
   */
  every(schedule: Schedule, run: (nowMs: number) => void): () => void;
}

export type ProcessRecord = (value: never, key: never, record: RecordView) => void;

export interface Processor {
  readonly label: string;
  /** By the names that the program uses. */
  readonly stores: Readonly<Record<string, StoreSpec>>;
  readonly open: (context: ProcessContext<never, never, never>) => ProcessRecord;
}

/** To which of its followers a processor sends the record in work; null: to all. */
interface Addressee {
  name: string | null;
}

export function processOperator(
  inputs: readonly Operator[],
  { label, stores, open }: Processor,
): OperatorDefinition {
  const operator: OperatorDefinition = {
    kind: "process",
    label,
    inputs,
    stores: Object.values(stores),
    start: (task, next) => startProcessor(task, next, { label, stores, open }),
  };
  return operator;
}

function startProcessor(task: TaskContext, next: Receive, { label, stores, open }: Processor): Receive {
  const { record } = task;
  const addressee = addresseeOf(task, label);
  const entries = Object.entries(stores).map(([name, spec]) => [
    name,
    new KeyValueStore(task.tableStore(spec), record),
  ]);
  const forward = (key: unknown, value: unknown, options: ForwardOptions = {}): void => {
    const { timestamp } = record;
    addressee.name = options.to ?? null;
    next(key, value, options.timestamp ?? timestamp);
    record.timestamp = timestamp;
  };
  const context = {
    stores: Object.fromEntries(entries),
    partition: task.partition,
    forward,
    every: (schedule: Schedule, run: (nowMs: number) => void) => {
      const call = userFunction(label, run as (nowMs: number, _b: null, _c: null) => void);
      return task.every(schedule, (nowMs) => call(nowMs, null, null));
    },
  };
  const process = userFunction(label, open as (given: unknown, _b: null, _c: null) => ProcessRecord);
  const call = userFunction(
    label,
    process(context, null, null) as unknown as (value: unknown, key: unknown, record: RecordView) => void,
  );
  return (key, value, timestamp) => {
    record.timestamp = timestamp;
    call(value, key, record);
  };
}

function addresseeOf(task: TaskContext, label: string): Addressee {
  return task.shared(task.record, () => new Map<string, Addressee>()).get(label) ?? addAddressee(task, label);
}

function addAddressee(task: TaskContext, label: string): Addressee {
  const addressee: Addressee = { name: null };
  task.shared(task.record, () => new Map<string, Addressee>()).set(label, addressee);
  return addressee;
}

/** Between a processor and a follower with a name: gives on only what is meant for it. */
export function gateOperator(processor: Operator, name: string): OperatorDefinition {
  return {
    kind: "gate",
    label: `${processor.label} to ${name}`,
    inputs: [processor],
    start: (task, next) => {
      const addressee = addresseeOf(task, processor.label);
      return (key, value, timestamp) => {
        if (addressee.name === null || addressee.name === name) next(key, value, timestamp);
      };
    },
  };
}
