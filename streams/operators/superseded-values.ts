// core: the earlier left values of a foreign-key join whose responses may still be on their way.
//
// A join normally discards the response to a value that has changed since. The entry then has no result for
// that value until the next response, and one that keeps changing has none at all. A lookup cannot wait for
// that, so a join that is looked up remembers those values, and emits their results too.
import { textOf } from "../state/entry.ts";
import { copyValue } from "../task/copy-value.ts";
import { epochName } from "../task/holds.ts";
import type { TaskContext } from "../topology/operator.ts";

const valuesMax = 50_000;

interface Superseded {
  readonly version: bigint | null;
  readonly value: unknown;
}

/** The values are only in memory. The task commits how often it has lost them, so that waits begin again. */
function epochOf(task: TaskContext): { value: number } {
  return task.shared(epochOf, () => {
    const epoch = { value: 0 };
    epoch.value = (task.checkpoint(epochName, () => epoch.value) ?? 0) + 1;
    return epoch;
  });
}

export class SupersededValues {
  readonly #task: TaskContext;
  readonly #epoch: { value: number };
  /** By left key, oldest first. */
  readonly #byKey = new Map<string, readonly Superseded[]>();
  #count = 0;

  constructor(task: TaskContext) {
    this.#task = task;
    this.#epoch = epochOf(task);
  }

  /** The entry has replaced this value by one that is waiting for its response. */
  add(key: Uint8Array, version: bigint | null, value: unknown): void {
    if (this.#count >= valuesMax) {
      this.#byKey.clear();
      this.#count = 0;
      this.#epoch.value++;
    }
    const id = textOf(key);
    this.#set(id, [...(this.#byKey.get(id) ?? []), { version, value: copyValue(value) }]);
  }

  /** The value that a response was meant for, unless a later one has a result already. Otherwise null. */
  answer(key: Uint8Array, version: bigint): unknown {
    const id = textOf(key);
    const values = this.#byKey.get(id) ?? [];
    const at = values.findIndex((each) => each.version === version);
    if (at < 0) return null;
    this.#set(id, values.slice(at));
    return copyValue(values[at]!.value);
  }

  /** The entry's current value has its result. */
  delete(key: Uint8Array): void {
    if (this.#count > 0) this.#set(textOf(key), []);
  }

  #set(id: string, values: readonly Superseded[]): void {
    const before = this.#replace(id, values);
    this.#task.onRollback(() => void this.#replace(id, before));
  }

  #replace(id: string, values: readonly Superseded[]): readonly Superseded[] {
    const before = this.#byKey.get(id) ?? [];
    this.#count += values.length - before.length;
    if (values.length === 0) this.#byKey.delete(id);
    else this.#byKey.set(id, values);
    return before;
  }
}
