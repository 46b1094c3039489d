// core: stream time: the highest timestamp that has reached an operator. It decides what is late and when
// windows close. It is committed with the offsets, so a restart does not change it.
//
// Behind a repartition topic it is capped by the watermark, which is how far all upstream tasks have got.
// Otherwise the fastest of them would make the records of the others late.
import type { UndoLog } from "../state/undo-log.ts";

/** The name of the task's own stream time. Operators use their names. */
export const taskTime = "";

/** Prefixes the name under which the highest timestamp is committed while it is above the stream time. */
export const highestMark = "+";

export class StreamTime {
  /** -1 before the first record. */
  value: number;
  /** The highest timestamp seen. Stream time catches up with it as the watermark advances. */
  highest: number;
  /** Whether `closeIdleAfterMs` advances it. */
  followsClock = true;
  readonly #limit: { readonly watermark: number };
  readonly #undo: UndoLog;
  readonly #onAdvance: (() => void) | undefined;

  constructor(
    limit: { readonly watermark: number },
    undo: UndoLog,
    value: number,
    highest: number,
    onAdvance?: () => void,
  ) {
    this.#limit = limit;
    this.#undo = undo;
    this.value = value;
    this.highest = Math.max(value, highest);
    this.#onAdvance = onAdvance;
  }

  /** Records a timestamp, and advances as far as the watermark allows. */
  reach(timestamp: number): void {
    const { value, highest } = this;
    const next = Math.min(Math.max(timestamp, highest), this.#limit.watermark);
    if (timestamp <= highest && next <= value) return;
    this.#undo.add(() => {
      this.value = value;
      this.highest = highest;
    });
    if (timestamp > highest) this.highest = timestamp;
    if (next <= value) return;
    this.value = next;
    this.#onAdvance?.();
  }
}

/** The stream times of a task and its operators. */
export class StreamTimes {
  /** The times that `#capped` names do not advance beyond it. */
  watermark = -1;
  readonly #capped: ReadonlySet<string>;
  readonly #times = new Map<string, StreamTime>();
  readonly #checkpoints = new Map<string, () => number>();
  readonly #committed: ReadonlyMap<string, number>;
  readonly #undo: UndoLog;

  /** Operators that `committed` does not mention start at the task's own time. */
  constructor(committed: ReadonlyMap<string, number>, undo: UndoLog, capped: ReadonlySet<string>) {
    this.#committed = committed;
    this.#undo = undo;
    this.#capped = capped;
  }

  /** Operators that share a name share a time, and the first one's `onAdvance`. */
  get(name: string, onAdvance?: () => void): StreamTime {
    const known = this.#times.get(name);
    if (known !== undefined) return known;
    const value = this.#committed.get(name) ?? this.#committed.get(taskTime) ?? -1;
    const highest = this.#committed.get(highestMark + name) ?? value;
    const limit = this.#capped.has(name) ? this : { watermark: Number.POSITIVE_INFINITY };
    const time = new StreamTime(limit, this.#undo, value, highest, onAdvance);
    this.#times.set(name, time);
    return time;
  }

  /** See `TaskContext.checkpoint`. The mark keeps it from defaulting to the task's own time. */
  checkpoint(name: string, read: () => number): number | null {
    this.#checkpoints.set(highestMark + name, read);
    return this.#committed.get(highestMark + name) ?? null;
  }

  /**
   * Operators start from the sinks backwards, so this reverses the order of creation. Versioned tables come
   * last: their history must outlive the records that the others release.
   */
  upstreamFirst(): StreamTime[] {
    const times = [...this.#times.values()].reverse();
    return times.sort((one, other) => Number(other.followsClock) - Number(one.followsClock));
  }

  /** The highest timestamp that any operator has seen. */
  get highest(): number {
    let highest = -1;
    for (const time of this.#times.values()) highest = Math.max(highest, time.highest);
    return highest;
  }

  /** True if the watermark holds back some stream time. */
  get isHeldBack(): boolean {
    for (const { value, highest } of this.#times.values()) if (highest > value) return true;
    return false;
  }

  /** The form in which they are committed. */
  snapshot(): Map<string, number> {
    const all = new Map<string, number>();
    for (const [name, { value, highest }] of this.#times) {
      all.set(name, value);
      if (highest > value) all.set(highestMark + name, highest);
    }
    for (const [name, read] of this.#checkpoints) all.set(name, read());
    return all;
  }
}
