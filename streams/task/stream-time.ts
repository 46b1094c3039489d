// core: the stream time of an operator: the greatest timestamp that has reached it. It decides what is late.
// It is committed with the offsets, so a restart does not change it.
import type { UndoLog } from "../state/undo-log.ts";

export class StreamTime {
  /** -1 before the first record. */
  value: number;
  readonly #undo: UndoLog;
  readonly #onAdvance: (() => void) | undefined;

  constructor(value: number, undo: UndoLog, onAdvance?: () => void) {
    this.value = value;
    this.#undo = undo;
    this.#onAdvance = onAdvance;
  }

  /** Goes on to a timestamp, unless it is there already. */
  reach(timestamp: number): void {
    if (timestamp <= this.value) return;
    this.#undo.noteTime(this);
    this.value = timestamp;
    this.#onAdvance?.();
  }
}
