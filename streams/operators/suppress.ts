// core: holds the changes of a table back for a while, and gives on only the last one of each entry.

import type { Entry } from "../state/entry.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { AnyCodec, Operator } from "../topology/operator.ts";
import type { OperatorDefinition } from "../topology/topology.ts";
import { type Change, changeCodec } from "./change-codec.ts";

export interface SuppressSpec {
  /** From the first change of an entry on, in stream time. */
  readonly waitMs: number;
  /** With more entries than that, the oldest leaves early. */
  readonly rowsMax: number;
}

/** An entry that waits: its last value, and the one that following operators know. */
interface Waiting extends Change {
  readonly sinceMs: number;
}

export function suppressCodec(values: AnyCodec): AnyCodec {
  const changes = changeCodec(values);
  return {
    name: `a waiting ${values.name}`,
    encode: (given) => {
      const { sinceMs, ...change } = given as Waiting;
      const since = Buffer.allocUnsafe(9);
      since.writeBigInt64BE(BigInt(sinceMs));
      since[8] = change.value === null && change.old === null ? 0 : 1;
      return since[8] === 0 ? since : Buffer.concat([since, changes.encode(change)!]);
    },
    decode: (given) => {
      if (given === null) throw new Error("a waiting entry is missing");
      const bytes = Buffer.from(given.buffer, given.byteOffset, given.byteLength);
      const sinceMs = Number(bytes.readBigInt64BE(0));
      const change = bytes[8] === 0 ? { value: null, old: null } : changes.decode(bytes.subarray(9));
      return { sinceMs, ...(change as Change) };
    },
  };
}

export function suppressOperator(
  input: Operator,
  store: StoreSpec,
  { waitMs, rowsMax }: SuppressSpec,
): OperatorDefinition {
  return {
    kind: "suppress",
    label: store.name,
    inputs: [input],
    stores: [store],
    start: (task, next) => {
      const entries = task.tableStore(store);
      /** In the order of their first changes. */
      const waiting = new Set<Entry>(
        entries
          .entriesOf()
          .sort((one, other) => (one.value as Waiting).sinceMs - (other.value as Waiting).sinceMs),
      );
      const leave = (entry: Entry): void => {
        const { value, old } = entry.value as Waiting;
        waiting.delete(entry);
        task.onFailure(() => void waiting.add(entry));
        entries.set(entry, null, entry.timestamp);
        next(entry.key, value, entry.timestamp, old);
      };
      const leaveDue = (now: number): void => {
        for (const entry of waiting) {
          if ((entry.value as Waiting).sinceMs + waitMs > now && waiting.size <= rowsMax) break;
          leave(entry);
        }
      };
      const time = task.time(store.name, () => leaveDue(time.value));
      return (key, value, timestamp, old) => {
        const entry = entries.find(key);
        const before = entry.value as Waiting | null;
        const sinceMs = before?.sinceMs ?? timestamp;
        const known = before === null ? (old ?? null) : before.old;
        entries.set(entry, { value, old: known, sinceMs }, timestamp);
        if (before === null) {
          waiting.add(entry);
          task.onFailure(() => void waiting.delete(entry));
        }
        time.reach(timestamp);
        leaveDue(time.value);
      };
    },
  };
}
