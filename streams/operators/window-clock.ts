// core: the stream time of a windowed aggregation, and the time up to which its windows are closed.
import type { StreamTime } from "../task/stream-time.ts";
import type { TaskContext } from "../topology/operator.ts";
import { closeTimeOf, type Windows } from "./windows.ts";

/**
 * The close time is committed too. So if the program's grace period changes, no window is reopened, and none
 * is skipped.
 */
export class WindowClock {
  /** Windows that end before it are closed. */
  closeTime: number;
  readonly #time: StreamTime;

  /** `onClose` runs when the close time has advanced. */
  constructor(task: TaskContext, name: string, windows: Windows, onClose: () => void) {
    this.#time = task.time(name, () => {
      const before = this.closeTime;
      const closeTime = closeTimeOf(windows, this.#time.value);
      if (closeTime <= before) return;
      this.closeTime = closeTime;
      task.onRollback(() => {
        this.closeTime = before;
      });
      onClose();
    });
    const committed = task.checkpoint(`${name}@`, () => this.closeTime);
    this.closeTime = committed ?? closeTimeOf(windows, this.#time.value);
  }

  reach(timestamp: number): void {
    this.#time.reach(timestamp);
  }
}
