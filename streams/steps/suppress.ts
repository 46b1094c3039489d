// core: holds the changes of a table back for a while, and gives on only the last one of each row.

import type { Row } from "../state/row.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { AnyCodec, Step } from "../topology/step.ts";
import type { StepDefinition } from "../topology/topology.ts";
import { type Change, changeCodec } from "./change-codec.ts";

export interface SuppressSpec {
  /** From the first change of a row on, in stream time. */
  readonly waitMs: number;
  /** With more rows than that, the oldest leaves early. */
  readonly rowsMax: number;
}

/** A row that waits: its last value, and the one that following steps know. */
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
      if (given === null) throw new Error("a waiting row is missing");
      const bytes = Buffer.from(given.buffer, given.byteOffset, given.byteLength);
      const sinceMs = Number(bytes.readBigInt64BE(0));
      const change = bytes[8] === 0 ? { value: null, old: null } : changes.decode(bytes.subarray(9));
      return { sinceMs, ...(change as Change) };
    },
  };
}

export function suppressStep(
  input: Step,
  store: StoreSpec,
  { waitMs, rowsMax }: SuppressSpec,
): StepDefinition {
  return {
    kind: "suppress",
    label: store.name,
    inputs: [input],
    stores: [store],
    start: (task, next) => {
      const rows = task.tableStore(store);
      /** In the order of their first changes. */
      const waiting = new Set<Row>(
        rows.rowsOf().sort((one, other) => (one.value as Waiting).sinceMs - (other.value as Waiting).sinceMs),
      );
      const leave = (row: Row): void => {
        const { value, old } = row.value as Waiting;
        waiting.delete(row);
        task.onFailure(() => void waiting.add(row));
        rows.set(row, null, row.timestamp);
        next(row.key, value, row.timestamp, old);
      };
      const leaveDue = (now: number): void => {
        for (const row of waiting) {
          if ((row.value as Waiting).sinceMs + waitMs > now && waiting.size <= rowsMax) break;
          leave(row);
        }
      };
      const time = task.time(store.name, () => leaveDue(time.value));
      return (key, value, timestamp, old) => {
        const row = rows.find(key);
        const before = row.value as Waiting | null;
        const sinceMs = before?.sinceMs ?? timestamp;
        const known = before === null ? (old ?? null) : before.old;
        rows.set(row, { value, old: known, sinceMs }, timestamp);
        if (before === null) {
          waiting.add(row);
          task.onFailure(() => void waiting.delete(row));
        }
        time.reach(timestamp);
        leaveDue(time.value);
      };
    },
  };
}
