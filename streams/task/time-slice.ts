// core: slices the work of an instance's tasks by time, so that heartbeats and commits can run in between.
//
// A slice ends between two units of work. Reading the clock costs a few percent of a fast unit, so it is read
// after every unit only while units are slow.

const sliceMs = 10;
/** The most units between two readings of the clock, and how fast they must be for that. */
const strideMax = 8;
const fastMs = 1;

export class TimeSlice {
  /** The slice is used up, so no further unit may start. */
  isOver = false;
  /** The slice has lasted so long that even the unit in progress should put off what it can. */
  isOverdue = false;
  readonly #nowMs: () => number;
  readonly #overdueMs: number;
  #startMs = 0;
  #readMs = 0;
  #strideMax = strideMax;
  #stride = 1;
  #left = 1;

  /** `timeoutMs` is how long the group and its transactions wait for a blocked instance. */
  constructor(nowMs: () => number, timeoutMs: number) {
    this.#nowMs = nowMs;
    this.#overdueMs = Math.max(sliceMs, timeoutMs / 10);
  }

  /** A slice that never ends. */
  static unlimited(): TimeSlice {
    return new TimeSlice(() => 0, 0);
  }

  begin(): void {
    this.#startMs = this.#readMs = this.#nowMs();
    this.isOver = this.isOverdue = false;
    this.#left = this.#stride = 1;
  }

  /** Call this after each unit. */
  step(): void {
    if (--this.#left <= 0) this.#read();
  }

  /** Returns how long the slice has lasted. The next unit is timed, because it may be another task's. */
  read(): number {
    const elapsedMs = this.#read();
    this.#left = this.#stride = 1;
    return elapsedMs;
  }

  #read(): number {
    const nowMs = this.#nowMs();
    const gapMs = nowMs - this.#readMs;
    // Units can suddenly become this slow, and would again at the same record after each restart. So from
    // here on, the clock is read after every unit.
    if (this.#stride > 1 && gapMs >= 2 * this.#overdueMs) this.#strideMax = 1;
    this.#left = this.#stride = gapMs < fastMs ? Math.min(2 * this.#stride, this.#strideMax) : 1;
    this.#readMs = nowMs;
    const elapsedMs = nowMs - this.#startMs;
    this.isOver = elapsedMs >= sliceMs;
    this.isOverdue = elapsedMs >= this.#overdueMs;
    return elapsedMs;
  }
}

/** How many updates may be cached before any have been timed, and how fast that number may grow. */
const firstUpdatesMax = 100;
const growthMax = 16;

/** How long a sub-topology takes to emit a cached table update, as measured by its last flush. */
export class FlushCost {
  #unitMs = 0;
  #provenMax = firstUpdatesMax;
  /** Of the flush in progress. */
  #units = 0;
  #elapsedMs = 0;

  /** Counts a slice of a flush. A higher cost applies at once, in case the flush is abandoned. */
  add(units: number, elapsedMs: number, isLast: boolean): void {
    this.#units += units;
    this.#elapsedMs += elapsedMs;
    if (this.#units > 0) {
      const unitMs = this.#elapsedMs / this.#units;
      this.#unitMs = isLast ? unitMs : Math.max(this.#unitMs, unitMs);
      this.#provenMax = Math.max(this.#provenMax, growthMax * this.#units);
    }
    if (isLast) this.#units = this.#elapsedMs = 0;
  }

  /** How many updates can be emitted in this time; at least one. */
  updatesWithin(budgetMs: number): number {
    return Math.max(1, Math.min(this.#provenMax, Math.floor(budgetMs / this.#unitMs)));
  }
}
