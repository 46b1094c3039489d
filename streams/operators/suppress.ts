// core: buffers the updates of a table for a while, and emits only the last one of each key.

import { asBuffer } from "../../base/as-buffer.ts";
import { MinHeap } from "../../base/min-heap.ts";
import { json } from "../../client/core.ts";
import { asWrapper } from "../schemas/schema-codecs.ts";
import { decodeStored, type Entry, type Stored, textOf } from "../state/entry.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { TableStore } from "../state/table-store.ts";
import type { StreamTime } from "../task/stream-time.ts";
import {
  type AnyCodec,
  type EntryTimes,
  type Operator,
  outOfOrder,
  type Receive,
  type ResultHold,
  type TaskContext,
} from "../topology/operator.ts";
import type { OperatorDefinition } from "../topology/topology.ts";
import { type Change, changeCodec } from "./change-codec.ts";
import { progressOf } from "./joined-windows.ts";
import { propagate } from "./table-updates.ts";
import type { OpenView } from "./table-view.ts";

export interface SuppressSpec {
  /** In stream time, from the first buffered update of a key. */
  readonly waitMs: number;
  /** With more keys in the buffer, the oldest is emitted early. */
  readonly maxKeys: number;
}

/** The table in front of the buffer. */
interface SuppressInput {
  readonly operator: Operator;
  readonly view: OpenView;
  /** Empty if the table is not stored, so that its old values are unknown. */
  readonly stores: readonly StoreSpec[];
}

/** A buffered key: its latest value, and the one that was emitted last. */
interface Waiting extends Change {
  readonly sinceMs: number;
  /** See `EntryTimes`. */
  readonly isDoubted: boolean;
}

/**
 * int64 time of the first update | byte 1, or 2 if doubted | change. If both values are null:
 * int64 time | byte 0 | another byte if doubted.
 */
export function suppressCodec(values: AnyCodec): AnyCodec & { readonly values: AnyCodec } {
  const changes = changeCodec(values);
  const codec: ReturnType<typeof suppressCodec> = {
    name: `a waiting ${values.name}`,
    values,
    encode: (given) => {
      const { sinceMs, isDoubted, ...change } = given as Waiting;
      const isEmpty = change.value === null && change.old === null;
      const head = Buffer.allocUnsafe(isEmpty && isDoubted ? 10 : 9).fill(0);
      head.writeBigInt64BE(BigInt(sinceMs));
      if (isEmpty) return head;
      head[8] = isDoubted ? 2 : 1;
      return Buffer.concat([head, changes.encode(change)!]);
    },
    decode: (given) => {
      if (given === null) throw new Error("a buffered update is missing");
      const bytes = asBuffer(given);
      const sinceMs = Number(bytes.readBigInt64BE(0));
      const change = bytes[8] === 0 ? { value: null, old: null } : changes.decode(bytes.subarray(9));
      const isDoubted = bytes[8] === 0 ? bytes.length > 9 : bytes[8] === 2;
      return { sinceMs, isDoubted, ...(change as Change) };
    },
  };
  return asWrapper(codec, suppressCodec, values);
}

type SuppressStore = StoreSpec & { readonly value: ReturnType<typeof suppressCodec> };

export function suppressOperator(
  input: SuppressInput,
  store: SuppressStore,
  spec: SuppressSpec,
): { readonly definition: OperatorDefinition; readonly view: OpenView; keepTimes(): void } {
  const stores: StoreSpec[] = [store];
  const timesOf = (task: TaskContext): BufferedTimes => new BufferedTimes(task, stores[1]);
  const definition: OperatorDefinition = {
    kind: "suppress",
    label: store.name,
    inputs: [input.operator],
    stores,
    times: { [store.name]: Number.POSITIVE_INFINITY },
    delays: "reorders",
    start: (task, next) => {
      const settings = { ...spec, knowsOld: input.stores.length > 0 };
      const buffer = new SuppressBuffer(task, next, store, settings, timesOf(task));
      const values = task.codecs.internal(store.value.values, "value");
      // A value that the codec rejects counts as absent once `onError` gives up on it, also as an old value.
      const storable = (age: "new" | "earlier", value: unknown): unknown =>
        value === null ? null : task.tolerate(age, () => values.encode(value) && value);
      return (key, value, timestamp, old = null, times = { value: timestamp, old: timestamp }) => {
        if (old === outOfOrder) return;
        task.tolerate("new", () => {
          try {
            task.atomically(() => buffer.add(key, value, timestamp, old, times));
          } catch {
            buffer.add(key, storable("new", value), timestamp, storable("earlier", old), times);
          }
        });
      };
    },
  };
  const view: OpenView = (task, of) => {
    const read = input.view(task, of);
    if (of === "current") return read;
    const buffer = task.tableStore(store);
    const released = releasedOf(task, store);
    const buffered = timesOf(task);
    return (key, timestamp) => {
      const entry = buffer.find(key);
      const leaving = released.get(entry.keyId)?.[0];
      const { stored } = leaving ?? entry;
      if (stored === null) return read(key, timestamp);
      const { old } = decodeStored(entry.spec, stored) as Waiting;
      return old === null ? null : { value: old, timestamp: (leaving?.times ?? buffered.get(entry)).old };
    };
  };
  const keepTimes = (): void => {
    stores[1] ??= bufferedTimesStore(store);
  };
  return { definition, view, keepTimes };
}

/** By key, the updates that have left the buffer but have not been emitted yet, or wait for a retry. */
type Released = Map<Entry["keyId"], Updates>;
type Updates = readonly { readonly stored: Stored; readonly times: EntryTimes }[];

function releasedOf(task: TaskContext, store: StoreSpec): Released {
  return task.shared(store, (): Released => new Map());
}

interface Deadline {
  readonly entry: Entry;
  readonly sinceMs: number;
  /** The encoded key, which breaks ties. */
  readonly order: string;
  isRolledBack: boolean;
}

class SuppressBuffer {
  readonly #task: TaskContext;
  readonly #next: Receive;
  readonly #spec: SuppressStore;
  readonly #settings: SuppressSpec & { readonly knowsOld: boolean };
  readonly #store: TableStore;
  readonly #time: StreamTime;
  readonly #times: BufferedTimes;
  readonly #deadlines = new MinHeap<Deadline>(
    (one, other) => one.sinceMs < other.sinceMs || (one.sinceMs === other.sinceMs && one.order < other.order),
  );
  readonly #hold: ResultHold;
  readonly #restored: WeakSet<Entry>;
  #size = 0;

  constructor(
    task: TaskContext,
    next: Receive,
    spec: SuppressStore,
    settings: SuppressSpec & { readonly knowsOld: boolean },
    times: BufferedTimes,
  ) {
    this.#times = times;
    this.#task = task;
    this.#next = propagate(task, next);
    this.#spec = spec;
    this.#settings = settings;
    this.#store = task.tableStore(spec);
    this.#time = task.time(spec.name, () => this.#releaseDue());
    const restored = this.#store.entriesOf();
    this.#restored = new WeakSet(restored);
    for (const entry of restored) this.#addDeadline(entry, (entry.value as Waiting).sinceMs);
    const oldest = (): number =>
      this.#size === 0 ? Number.POSITIVE_INFINITY : this.#deadlines.peek()!.sinceMs;
    this.#hold = task.hold(oldest, this.#time);
    progressOf(task, spec.name).doneBefore = oldest;
  }

  add(key: unknown, value: unknown, timestamp: number, old: unknown, times: EntryTimes): void {
    const entry = this.#store.find(key);
    const before = entry.value as Waiting | null;
    const oldMs = before === null ? times.old : this.#times.get(entry).old;
    // Before a crash, the buffer may have released the key at another point.
    const mayBeSent = this.#task.isReplaying || (this.#task.mayHaveSentBuffered && this.#restored.has(entry));
    const isDoubted = mayBeSent || times.isDoubted === true || before?.isDoubted === true;
    this.#store.set(entry, { old, sinceMs: timestamp, ...before, value, isDoubted }, timestamp);
    this.#times.set(entry, { value: times.value, old: oldMs });
    if (before === null) this.#addDeadline(entry, timestamp);
    this.#hold.add(timestamp);
    this.#time.reach(timestamp);
    this.#releaseDue();
  }

  #addDeadline(entry: Entry, sinceMs: number): void {
    const deadline = { entry, sinceMs, order: textOf(entry.keyBytes), isRolledBack: false };
    this.#deadlines.push(deadline);
    this.#size++;
    this.#task.onRollback(() => {
      deadline.isRolledBack = true;
      this.#size--;
    });
  }

  #releaseDue(): void {
    const { waitMs, maxKeys } = this.#settings;
    for (let first = this.#deadlines.peek(); first !== null; first = this.#deadlines.peek()) {
      const deadline = first;
      if (!deadline.isRolledBack && deadline.sinceMs + waitMs > this.#time.value && this.#size <= maxKeys)
        return;
      this.#deadlines.pop();
      if (deadline.isRolledBack) continue;
      this.#size--;
      this.#task.onRollback(() => {
        this.#deadlines.push(deadline);
        this.#size++;
      });
      this.#release(deadline.entry);
    }
  }

  #release(entry: Entry): void {
    const spec = this.#store.spec as SuppressStore;
    const { knowsOld } = this.#settings;
    const { stored, timestamp } = entry;
    const read = (): Waiting => decodeStored(spec, stored) as Waiting;
    const times = this.#times.get(entry);
    this.#times.set(entry, null);
    this.#store.set(entry, null, timestamp);
    this.#changeReleased(entry, (updates) => [...updates, { stored, times }]);
    this.#task.emit({
      name: spec.name,
      timestamp,
      isTableUpdate: true,
      run: () => {
        this.#changeReleased(entry, (updates) => updates.slice(1));
        const { value, old, isDoubted } = read();
        if (knowsOld && value === null && old === null && !isDoubted) return;
        this.#task.tolerate("new", () =>
          this.#next(entry.key, value, timestamp, knowsOld ? old : undefined, { ...times, isDoubted }),
        );
      },
      encode: () => {
        const { value } = read();
        return { key: entry.keyBytes, value: value === null ? null : spec.value.values.encode(value) };
      },
    });
  }

  #changeReleased({ keyId }: Entry, change: (updates: Updates) => Updates): void {
    const released = releasedOf(this.#task, this.#spec);
    const set = (to: Updates): void =>
      void (to.length > 0 ? released.set(keyId, to) : released.delete(keyId));
    const before = released.get(keyId) ?? [];
    set(change(before));
    this.#task.onRollback(() => set(before));
  }
}

export function bufferedTimesStore(buffer: StoreSpec): StoreSpec {
  return { ...buffer, name: `${buffer.name}.timestamps`, value: json(), isAuxiliary: true };
}

/**
 * The timestamps of the two values that are buffered for a key. They are kept only if a function downstream
 * reads them, and in a store of their own, because the format of the buffer has no room for them.
 */
class BufferedTimes {
  readonly #store: TableStore | null;

  constructor(task: TaskContext, spec: StoreSpec | undefined) {
    this.#store = spec === undefined ? null : task.tableStore(spec);
  }

  /** Falls back on the timestamp of the update, if a program that did not keep them has buffered it. */
  get(buffered: Entry): EntryTimes {
    const { timestamp } = buffered;
    const kept = this.#store?.find(buffered.key);
    const times = kept?.timestamp === timestamp ? (kept.value as EntryTimes | null) : null;
    return times ?? { value: timestamp, old: timestamp };
  }

  set(buffered: Entry, times: EntryTimes | null): void {
    this.#store?.set(this.#store.find(buffered.key), times, buffered.timestamp);
  }
}
