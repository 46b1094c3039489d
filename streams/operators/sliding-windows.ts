// core: aggregations over sliding windows: one for each distinct set of records of a key that are no further
// apart than the difference. For each record there is a window that ends with it, and one that begins right
// after it once another record falls into that one. Records that are younger than the difference share the
// window from 0 on.
import type { Entry } from "../state/entry.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { Receive, TaskContext } from "../topology/operator.ts";
import type { OperatorDefinition } from "../topology/topology.ts";
import { type Aggregation, operatorsOf } from "./aggregate.ts";
import { type Aggregator, addTo } from "./aggregator.ts";
import { EntriesByKey, EntriesByTime } from "./entries-by-key.ts";
import { tableResults } from "./table-results.ts";
import type { OpenView } from "./table-view.ts";
import { closeTimeOf, type SlidingWindows, type Windowed } from "./windows.ts";

export function slidingWindowOperators(
  aggregation: Aggregation,
  windows: SlidingWindows,
): OperatorDefinition[] {
  return operatorsOf(aggregation, (task, next, aggregator) => {
    const sliding = new SlidingOperator(task, next, aggregation, windows, aggregator);
    return (key, value, timestamp) => sliding.add(key, value, timestamp);
  });
}

function windowsOf(task: TaskContext, store: StoreSpec): EntriesByKey {
  return task.shared(store, () => new EntriesByKey(task, task.entryStore(store), ({ from }) => from));
}

/** Reads windows by key and start. */
export function slidingWindowView({ store }: Aggregation): OpenView {
  return (task) => {
    const entries = windowsOf(task, store);
    return (given) => {
      const { key, start } = given as Windowed<unknown>;
      return entries.of(key).find(({ from }) => from === start) ?? null;
    };
  };
}

/** The aggregate of a set of records, with the time of its latest one. */
interface Total {
  readonly value: unknown;
  readonly timestamp: number;
}

class SlidingOperator {
  readonly #difference: number;
  readonly #aggregator: Aggregator;
  readonly #entries: EntriesByKey;
  /** Windows whose final results are to come; null: every change leaves. */
  readonly #open: EntriesByTime | null;
  readonly #emit: (entry: Entry, before: unknown) => void;
  readonly #reach: (timestamp: number) => void;
  /** Windows that end before are closed. */
  #closeTime = Number.NEGATIVE_INFINITY;

  constructor(
    task: TaskContext,
    next: Receive,
    aggregation: Aggregation,
    windows: SlidingWindows,
    aggregator: Aggregator,
  ) {
    const { store: spec } = aggregation;
    const difference = windows.differenceMs;
    this.#difference = difference;
    this.#aggregator = aggregator;
    const keyOf = ({ key, from }: Entry): Windowed<unknown> => ({ key, start: from, end: from + difference });
    const entries = windowsOf(task, spec);
    const emit = windows.isFinal ? null : task.shared(aggregation, () => tableResults(task, next, keyOf));
    this.#entries = entries;
    this.#emit = (entry, before) => emit?.(entry, before);
    // Final results wait in a list of their own: the entries are still needed for later windows.
    const open = task.shared(windows, () => new EntriesByTime(task, spec, ({ from }) => from + difference));
    this.#open = windows.isFinal ? open : null;
    const time = task.time(spec.name, () => {
      this.#closeTime = closeTimeOf(windows, time.value);
      for (const entry of open.takeBefore(this.#closeTime))
        next(keyOf(entry), entry.value, entry.timestamp, null);
      const before = this.#closeTime - 3 * difference;
      if (entries.takeBefore(before).length > 0) entries.store.expire(before);
    });
    this.#closeTime = closeTimeOf(windows, time.value);
    for (const entry of entries.all())
      if (entry.from + difference >= this.#closeTime) this.#open?.push(entry);
    this.#reach = (timestamp) => {
      time.reach(timestamp);
      // After a failed record the time has gone back.
      this.#closeTime = closeTimeOf(windows, time.value);
    };
  }

  /** False: the record is late. */
  add(key: unknown, value: unknown, timestamp: number): boolean {
    this.#reach(timestamp);
    if (timestamp + this.#difference < this.#closeTime) return false;
    if (timestamp < this.#difference) this.#addEarly(key, value, timestamp);
    else this.#add(key, value, timestamp);
    return true;
  }

  #add(key: unknown, value: unknown, timestamp: number): void {
    const difference = this.#difference;
    const near = this.#entries
      .of(key)
      .filter(({ from }) => from >= timestamp - 2 * difference && from <= timestamp + 1)
      .reverse();
    const starts = new Set(near.map(({ from }) => from));
    /** Those after the record, and those before it that fit into a window with it. */
    let after: Total | null = null;
    let before: Total | null = null;
    let previous: number | null = null;
    for (const entry of near) {
      const end = entry.from + difference;
      const total = { value: entry.value, timestamp: entry.timestamp };
      if (entry.from > timestamp) continue;
      if (end < timestamp) {
        before = total;
        previous ??= entry.timestamp;
        break;
      }
      if (end > timestamp) after ??= total;
      else if (entry.timestamp < timestamp) previous = entry.timestamp;
      this.#put(key, entry.from, total, value, timestamp);
    }
    if (previous !== null && !starts.has(previous + 1) && previous + 1 + difference >= timestamp)
      this.#put(key, previous + 1, null, value, timestamp);
    if (!starts.has(timestamp - difference)) {
      const fits = previous !== null && previous >= timestamp - difference;
      this.#put(key, timestamp - difference, fits ? before : null, value, timestamp);
    }
    if (!starts.has(timestamp + 1)) this.#putAfter(key, timestamp, after);
  }

  #addEarly(key: unknown, value: unknown, timestamp: number): void {
    const near = this.#entries.of(key).filter(({ from }) => from <= timestamp + 1);
    const starts = new Set(near.map(({ from }) => from));
    const first = near.find(({ from }) => from === 0);
    const all: Total | null = first === undefined ? null : { value: first.value, timestamp: first.timestamp };
    let after: Total | null = null;
    for (const entry of near) {
      if (entry.from === 0 || entry.from > timestamp) continue;
      after = { value: entry.value, timestamp: entry.timestamp };
      this.#put(key, entry.from, after, value, timestamp);
    }
    if (after === null && all !== null && all.timestamp > timestamp) after = all;
    if (!starts.has(timestamp + 1)) this.#putAfter(key, timestamp, after);
    const previous = all !== null && all.timestamp < timestamp ? all.timestamp : null;
    if (previous !== null && !starts.has(previous + 1)) this.#put(key, previous + 1, null, value, timestamp);
    this.#put(key, 0, all, value, timestamp);
  }

  /** The window has these records, and now one more. */
  #put(key: unknown, start: number, total: Total | null, value: unknown, timestamp: number): void {
    const latest = total === null ? timestamp : Math.max(total.timestamp, timestamp);
    this.#set(key, start, {
      value: addTo(this.#aggregator, total?.value ?? null, value, key),
      timestamp: latest,
    });
  }

  /** The window right after a record has those that were there already. */
  #putAfter(key: unknown, timestamp: number, after: Total | null): void {
    if (after !== null && after.timestamp > timestamp) this.#set(key, timestamp + 1, after);
  }

  #set(key: unknown, start: number, { value, timestamp }: Total): void {
    if (start + this.#difference < this.#closeTime) return;
    const known = this.#entries.of(key).find(({ from }) => from === start);
    const entry = known ?? this.#entries.store.create(key, start, 0);
    const before = entry.value;
    if (known === undefined) {
      this.#entries.add(entry, value, timestamp);
      this.#open?.push(entry);
    } else this.#entries.store.set(entry, value, timestamp);
    this.#emit(entry, before);
  }
}
