// core: aggregations over tumbling and hopping windows.
import type { Entry } from "../state/entry.ts";
import type { TableStore } from "../state/table-store.ts";
import type { Receive, TaskContext } from "../topology/operator.ts";
import type { OperatorDefinition } from "../topology/topology.ts";
import { type AddRecord, type Aggregation, laterOf, operatorsOf } from "./aggregate.ts";
import { type Aggregator, addTo } from "./aggregator.ts";
import { tableResults } from "./table-results.ts";
import type { OpenView } from "./table-view.ts";
import { closeTimeOf, firstStart, type TimeWindows, type Windowed } from "./windows.ts";

export function timeWindowOperators(aggregation: Aggregation, windows: TimeWindows): OperatorDefinition[] {
  return operatorsOf(aggregation, (task, next, aggregator) =>
    startWindows(task, next, aggregator, aggregation, windows),
  );
}

function startWindows(
  task: TaskContext,
  next: Receive,
  aggregator: Aggregator,
  aggregation: Aggregation,
  windows: TimeWindows,
): AddRecord {
  const { sizeMs, advanceMs, isFinal } = windows;
  const store = task.tableStore(aggregation.store);
  const keyOf = ({ key, from }: Entry): Windowed<unknown> => ({ key, start: from, end: from + sizeMs });
  const emit = isFinal ? null : task.shared(aggregation, () => tableResults(task, next, keyOf));
  // Operators that change the same windows have one time.
  const closer = task.shared(store, () => new WindowCloser(task, store, windows));
  const time = task.time(aggregation.store.name, () => closer.timePassed(time.value));
  closer.begin(
    time.value,
    isFinal ? (entry) => next(keyOf(entry), entry.value, entry.timestamp, null) : null,
  );
  return (key, value, timestamp) => {
    time.reach(timestamp);
    const closeTime = closeTimeOf(windows, time.value);
    let isLate = true;
    for (let start = firstStart(windows, timestamp); start <= timestamp; start += advanceMs) {
      if (start + sizeMs < closeTime) continue;
      isLate = false;
      const entry = store.find(key, start);
      const before = entry.value;
      store.set(entry, addTo(aggregator, before, value, key), laterOf(entry, timestamp));
      emit?.(entry, before);
    }
    return !isLate;
  };
}

/** Reads windows by key and start. */
export function timeWindowView({ store: spec }: Aggregation): OpenView {
  return (task, of) => {
    const store = task.tableStore(spec);
    return (given) => {
      const { key, start } = given as Windowed<unknown>;
      const entry = store.find(key, start);
      const value = of === "told" && entry.isHeld ? entry.known : entry.value;
      return value === null ? null : { value, timestamp: entry.timestamp };
    };
  };
}

/** Gives out the final results of windows that close, and forgets windows after a while. */
class WindowCloser {
  readonly #task: TaskContext;
  readonly #store: TableStore;
  readonly #windows: TimeWindows;
  #onFinal: ((entry: Entry) => void) | null = null;
  /** How many operators of `advanceMs` the closed windows have reached. */
  #closed = 0;

  constructor(task: TaskContext, store: TableStore, windows: TimeWindows) {
    this.#task = task;
    this.#store = store;
    this.#windows = windows;
  }

  /** Windows that have closed by then have given their results. */
  begin(time: number, onFinal: ((entry: Entry) => void) | null): void {
    this.#onFinal = onFinal;
    this.#closed = this.#closedAt(time);
    this.#store.expire(this.#closed * this.#windows.advanceMs - this.#windows.keepMs);
  }

  /** Windows that start at less than this many operators are closed. */
  #closedAt(time: number): number {
    const { sizeMs, advanceMs } = this.#windows;
    return Math.ceil((closeTimeOf(this.#windows, time) - sizeMs) / advanceMs);
  }

  timePassed(time: number): void {
    const before = this.#closed;
    const closed = this.#closedAt(time);
    if (closed <= before) return;
    this.#closed = closed;
    this.#task.onFailure(() => {
      this.#closed = before;
    });
    const { advanceMs, keepMs } = this.#windows;
    if (this.#onFinal !== null) {
      for (const start of this.#store.windowStarts()) {
        if (start < before * advanceMs || start >= closed * advanceMs) continue;
        for (const entry of this.#store.entriesOf(start)) this.#onFinal(entry);
      }
    }
    this.#store.expire(closed * advanceMs - keepMs);
  }
}
