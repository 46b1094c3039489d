// core: the values that an aggregate of a table lacks, because adding them has failed. When their entries
// change, they must not be subtracted.
import { int64, string } from "../../client/core.ts";
import type { Entry } from "../state/entry.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { TableStore } from "../state/table-store.ts";
import type { AnyCodec, TaskContext } from "../topology/operator.ts";
import { versionOf } from "./foreign-key-codecs.ts";

/** By the hashes of a group and a value, how many of the group's entries have that value. */
export function rejectedValuesStore(aggregates: StoreSpec): StoreSpec {
  const codecs = { key: string() as AnyCodec, value: int64() as AnyCodec };
  return {
    ...aggregates,
    ...codecs,
    name: `${aggregates.name}.rejected`,
    isResident: true,
    isAuxiliary: true,
  };
}

export class RejectedValues {
  readonly #store: TableStore;
  readonly #values: AnyCodec;

  constructor(task: TaskContext, spec: StoreSpec, values: AnyCodec) {
    this.#store = task.tableStore(spec);
    this.#values = task.codecs.internal(values, "value");
  }

  add(group: Entry, value: unknown, timestamp: number): void {
    const entry = this.#find(group, value);
    this.#store.set(entry, ((entry.value ?? 0) as number) + 1, timestamp);
  }

  /** Returns false if the value was not rejected. */
  remove(group: Entry, value: unknown, timestamp: number): boolean {
    if (this.#store.cachedCount === 0) return false;
    const entry = this.#find(group, value);
    const count = entry.value as number | null;
    if (count !== null) this.#store.set(entry, count > 1 ? count - 1 : null, timestamp);
    return count !== null;
  }

  #find(group: Entry, value: unknown): Entry {
    const groupHash = versionOf(group.keyBytes).toString(36);
    return this.#store.find(`${groupHash} ${versionOf(this.#values.encode(value)!).toString(36)}`);
  }
}
