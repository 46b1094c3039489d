// Shows the progress of a benchmark on standard error: a line that is updated on a terminal, or a
// new line every five seconds. Messages appear above it.
import type { ProgressListener } from "../../bench/run/run-types.ts";
import { sendToParent } from "../launch/child-command.ts";
import { type ProgressState, progressText } from "../output/amounts.ts";
import { visibleText } from "../output/visible.ts";

const lineMs = 200;
const plainLineMs = 5_000;
const clearLine = "\r\x1b[K";

/** Reports to the console, if that has started the benchmark, and otherwise to nobody. */
export function parentListener(): ProgressListener {
  let run = "";
  const ignore = (): void => {};
  return {
    begin: ignore,
    runEnds: ignore,
    log: ignore,
    end: ignore,
    warming: (step) => sendToParent({ step }),
    runBegins(name) {
      run = name;
      sendToParent({ step: run, recordsPerSecond: null });
    },
    phase: (phase) => sendToParent({ step: `${run}: ${phase}` }),
    rate: ({ recordsPerSecond }) => sendToParent({ recordsPerSecond }),
    measured: (point) => sendToParent({ point }),
  };
}

type Output = Pick<NodeJS.WriteStream, "write" | "isTTY" | "columns">;

export class ProgressBar implements ProgressListener {
  readonly #output: Output;
  #state: ProgressState = {
    runs: 0,
    runsDone: 0,
    plannedRunMs: 1,
    doneMs: 0,
    elapsedMs: 0,
    name: "",
    phase: "",
    rate: null,
    warming: "",
  };
  #runBeganMs = Number.NaN;
  #timer: NodeJS.Timeout | null = null;

  constructor(output: Output) {
    this.#output = output;
  }

  begin(runs: number, runMs: number): void {
    this.end();
    const warming = "starting the clusters";
    this.#state = { ...this.#state, warming, runs, runsDone: 0, doneMs: 0, plannedRunMs: runMs };
    this.#timer = setInterval(() => this.#draw(), this.#output.isTTY ? lineMs : plainLineMs);
    this.#timer.unref();
  }

  warming(text: string): void {
    this.#state = { ...this.#state, warming: text };
  }

  runBegins(name: string): void {
    this.#runBeganMs = performance.now();
    this.#state = { ...this.#state, name, phase: "", rate: null, warming: "" };
  }

  phase(phase: string): void {
    this.#state = { ...this.#state, phase, rate: null };
  }

  rate(rate: NonNullable<ProgressState["rate"]>): void {
    this.#state = { ...this.#state, rate };
  }

  runEnds(): void {
    // A run that was skipped after a failure never began.
    const doneMs = this.#state.doneMs + (performance.now() - this.#runBeganMs || 0);
    this.#runBeganMs = Number.NaN;
    this.#state = {
      ...this.#state,
      runsDone: this.#state.runsDone + 1,
      doneMs,
      name: "",
      phase: "",
      rate: null,
    };
  }

  log(text: string): void {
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
    const since = performance.now() - this.#runBeganMs;
    const state = { ...this.#state, elapsedMs: Number.isNaN(since) ? 0 : since };
    if (!this.#output.isTTY) this.#output.write(`${progressText(state, 200)}\n`);
    // A character in the last column would wrap on some terminals.
    else this.#output.write(`${clearLine}${progressText(state, (this.#output.columns || 80) - 1)}`);
  }
}
