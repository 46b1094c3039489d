// adapter: shows the progress of a benchmark on standard error: a line that is updated on a terminal, or a
// new line every five seconds. Messages appear above it.
import type { RunWatcher } from "../../bench/run/run-types.ts";
import { type ProgressState, progressText } from "../output/amounts.ts";
import { visibleText } from "../output/visible.ts";

const lineMs = 200;
const plainLineMs = 5_000;
const clearLine = "\r\x1b[K";

/** Shows nothing, for scripts. */
export const silentWatcher: RunWatcher = {
  begin() {},
  warming() {},
  turnBegins() {},
  phase() {},
  rate() {},
  turnEnds() {},
  say() {},
  end() {},
};

type Output = Pick<NodeJS.WriteStream, "write" | "isTTY" | "columns">;

export class ProgressBar implements RunWatcher {
  readonly #output: Output;
  #state: ProgressState = {
    turns: 0,
    turnsDone: 0,
    plannedTurnMs: 1,
    doneMs: 0,
    elapsedMs: 0,
    name: "",
    phase: "",
    rate: null,
    warming: "",
  };
  #turnBeganMs = Number.NaN;
  #timer: NodeJS.Timeout | null = null;

  constructor(output: Output) {
    this.#output = output;
  }

  begin(turns: number, turnMs: number): void {
    this.end();
    const warming = "starting the clusters";
    this.#state = { ...this.#state, warming, turns, turnsDone: 0, doneMs: 0, plannedTurnMs: turnMs };
    this.#timer = setInterval(() => this.#draw(), this.#output.isTTY ? lineMs : plainLineMs);
    this.#timer.unref();
  }

  warming(text: string): void {
    this.#state = { ...this.#state, warming: text };
  }

  turnBegins(name: string): void {
    this.#turnBeganMs = performance.now();
    this.#state = { ...this.#state, name, phase: "", rate: null, warming: "" };
  }

  phase(phase: string): void {
    this.#state = { ...this.#state, phase, rate: null };
  }

  rate(rate: NonNullable<ProgressState["rate"]>): void {
    this.#state = { ...this.#state, rate };
  }

  turnEnds(): void {
    const { turnsDone, doneMs } = this.#state;
    const tookMs = performance.now() - this.#turnBeganMs;
    this.#turnBeganMs = Number.NaN;
    this.#state = {
      ...this.#state,
      turnsDone: turnsDone + 1,
      doneMs: doneMs + tookMs,
      name: "",
      phase: "",
      rate: null,
    };
  }

  say(text: string): void {
    this.#output.write(`${this.#output.isTTY ? clearLine : ""}${visibleText(text)}\n`);
    if (this.#output.isTTY && this.#timer !== null) this.#draw();
  }

  /** Removes the progress line. Messages stay. */
  end(): void {
    if (this.#timer === null) return;
    clearInterval(this.#timer);
    this.#timer = null;
    if (this.#output.isTTY) this.#output.write(clearLine);
  }

  #draw(): void {
    const since = performance.now() - this.#turnBeganMs;
    const state = { ...this.#state, elapsedMs: Number.isNaN(since) ? 0 : since };
    if (!this.#output.isTTY) this.#output.write(`${progressText(state, 200)}\n`);
    // A character in the last column would wrap on some terminals.
    else this.#output.write(`${clearLine}${progressText(state, (this.#output.columns || 80) - 1)}`);
  }
}
