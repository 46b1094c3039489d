// core: the values that a table had before updates overtook a waiting stream, so that its records still find
// what they would have found in timestamp order. They are only in memory.
import { Entry, type KeyId, type Stored } from "../state/entry.ts";

const none = Number.POSITIVE_INFINITY;
const bytesMax = 16 * 1024 * 1024;
/** The memory that a value needs besides its key and bytes, roughly. */
const overheadBytes = 200;

interface Overwritten {
  readonly stored: Stored;
  readonly timestamp: number;
  /** Records before this time see the value. */
  readonly untilMs: number;
}

function bytesOf(keyId: KeyId, { stored }: Overwritten): number {
  return overheadBytes + String(keyId).length + (typeof stored === "string" ? stored.length : 0);
}

export class OverwrittenEntries {
  /** Records before this time may see newer updates, because the values before those are lost. */
  lostUntilMs = -1;
  /** The time of the stream whose record was taken last. */
  streamMs = -1;
  /** By store and key, in ascending order of `untilMs`. */
  readonly #stores = new Map<string, Map<KeyId, Overwritten[]>>();
  /** The time of the oldest stream that can be overtaken. */
  #horizonMs = none;
  #newestMs = -1;
  /** An upper bound. */
  #bytes = 0;
  #sweepAtBytes = bytesMax;
  /** Set during `before`. */
  #readMs = none;

  get horizonMs(): number {
    return this.#horizonMs;
  }

  set horizonMs(timeMs: number) {
    this.#horizonMs = timeMs;
    if (this.#bytes > 0 && timeMs >= this.#newestMs) this.#clear();
  }

  /** Call it before an update with that timestamp changes the entry. */
  note({ spec, keyId, stored, timestamp }: Entry, updateMs: number): void {
    if (updateMs <= this.#horizonMs) {
      if (this.#bytes > 0) this.#stores.get(spec.name)?.delete(keyId);
      return;
    }
    const byKey = this.#stores.get(spec.name) ?? new Map<KeyId, Overwritten[]>();
    const values = byKey.get(keyId) ?? [];
    this.#stores.set(spec.name, byKey.set(keyId, values));
    // A record that must see this update also sees the newer ones that were applied before it.
    const [first = { stored, timestamp }] = values.splice(firstAfter(values, updateMs - 1));
    values.push({ stored: first.stored, timestamp: first.timestamp, untilMs: updateMs });
    this.#newestMs = Math.max(this.#newestMs, updateMs);
    this.#bytes += bytesOf(keyId, values.at(-1)!);
    if (this.#bytes > this.#sweepAtBytes) this.#sweep();
  }

  /** Removes what all records have passed. If too much is left, it gives that up too. */
  #sweep(): void {
    let bytes = 0;
    for (const byKey of this.#stores.values()) {
      for (const [keyId, values] of byKey) {
        values.splice(0, firstAfter(values, this.#horizonMs));
        if (values.length === 0) byKey.delete(keyId);
        for (const value of values) bytes += bytesOf(keyId, value);
      }
    }
    this.#bytes = bytes;
    this.#sweepAtBytes = bytes + bytesMax / 2;
    if (bytes <= bytesMax) return;
    this.lostUntilMs = Math.max(this.lostUntilMs, this.#newestMs);
    this.#clear();
  }

  #clear(): void {
    this.#stores.clear();
    this.#bytes = 0;
    this.#newestMs = -1;
  }

  /** Runs `read` on the tables as they were before the updates that have overtaken the current record. */
  before<T>(timestamp: number, read: () => T): T {
    this.#readMs = Math.max(timestamp, this.streamMs);
    try {
      return read();
    } finally {
      this.#readMs = none;
    }
  }

  get isEmpty(): boolean {
    return this.#bytes === 0;
  }

  /** The entry itself, or during `before` its earlier state. */
  visible(entry: Entry): Entry {
    if (this.#readMs === none) return entry;
    const values = this.#stores.get(entry.spec.name)?.get(entry.keyId) ?? [];
    const value = values[firstAfter(values, this.#readMs)];
    if (value === undefined) return entry;
    const earlier = new Entry(entry.spec, entry.keyId);
    earlier.stored = value.stored;
    earlier.timestamp = value.timestamp;
    return earlier;
  }
}

/** The index of the first value that a record of this time can see. */
function firstAfter(values: readonly Overwritten[], timeMs: number): number {
  let low = 0;
  for (let high = values.length; low < high; ) {
    const middle = (low + high) >>> 1;
    if (values[middle]!.untilMs > timeMs) high = middle;
    else low = middle + 1;
  }
  return low;
}

/** The one instance of a task, or of anything else that views read from. */
export function overwrittenIn(task: { shared<T>(owner: object, make: () => T): T }): OverwrittenEntries {
  return task.shared(OverwrittenEntries, () => new OverwrittenEntries());
}
