// One run of the benchmark: its child process, the progress that this reports, and the cleanup.
import { pause } from "../../../../base/real/pause.ts";
import type { Admin } from "../../../../client/index.ts";
import { type BenchmarkPlan, benchmarkCommand } from "../../commands/benchmark.ts";
import { type Measured, readPoint, readResult, type Setup } from "./result.ts";
import type { ChildCommand, CommandEnd, RunCommand } from "./runner.ts";

export interface RunStatus {
  /** Start of the run in ms since 1970. It also identifies the run. */
  readonly startedMs: number;
  readonly plan: BenchmarkPlan;
  readonly state: "running" | "cancelling" | "done" | "cancelled" | "failed";
  /** What it is doing now. */
  readonly step: string;
  readonly recordsPerSecond: number | null;
  readonly measured: readonly Measured[];
  /** Null until it is done. */
  readonly setup: Setup | null;
  readonly failure: string | null;
  /** True after the run, for as long as one of its topics may still exist. */
  readonly mayHaveLeftTopics: boolean;
}

/** What the child sends; see tools/cli/bench/progress-bar.ts. */
interface Progress {
  readonly step?: string;
  readonly recordsPerSecond?: number | null;
  readonly point?: unknown;
}

const sweepEveryMs = 2_000;

export class BenchmarkRun {
  status: RunStatus;
  /** The text that --save would have written. Null until it is done. */
  file: string | null = null;
  readonly #child: ChildCommand;
  readonly #admin: Admin;
  readonly #closing: AbortSignal;

  constructor(plan: BenchmarkPlan, deps: { runCommand: RunCommand; admin: Admin; closing: AbortSignal }) {
    this.#admin = deps.admin;
    this.#closing = deps.closing;
    this.status = {
      startedMs: Date.now(),
      plan,
      state: "running",
      step: "starting",
      recordsPerSecond: null,
      measured: [],
      setup: null,
      failure: null,
      mayHaveLeftTopics: false,
    };
    const { name, flags = [] } = benchmarkCommand(plan);
    this.#child = deps.runCommand({ name, flags: [...flags, "--json"] }, (message) =>
      this.#onProgress(message as Progress),
    );
    void this.#child.ended.then((end) => this.#onEnd(end));
  }

  get isActive(): boolean {
    return this.status.state === "running" || this.status.state === "cancelling";
  }

  /** Resolves when the child has ended. */
  async cancel(): Promise<void> {
    if (this.status.state === "running") this.#change({ state: "cancelling" });
    await this.#child.stop();
  }

  #change(change: Partial<RunStatus>): void {
    this.status = { ...this.status, ...change };
  }

  #onProgress({ point, ...now }: Progress): void {
    // The point that a cancellation interrupts would count as failed.
    if (this.status.state !== "running") return;
    try {
      this.#change(point === undefined ? now : { measured: [...this.status.measured, ...readPoint(point)] });
    } catch {
      // The report at the end has the same point, and `#onEnd` says what is wrong with it.
    }
  }

  async #onEnd(end: CommandEnd): Promise<void> {
    const isCancelled = this.status.state === "cancelling";
    try {
      // With a failed point the exit code is 1, but there is a report.
      this.#change({ ...readResult(end.output), state: "done" });
      this.file = end.output;
    } catch (error) {
      const failure = end.code === 0 ? (error as Error).message : end.reason;
      this.#change(isCancelled ? { state: "cancelled" } : { state: "failed", failure });
    }
    while (!this.#closing.aborted) {
      this.#change({ mayHaveLeftTopics: !(await this.#sweep()) });
      if (!this.status.mayHaveLeftTopics) return;
      await pause(sweepEveryMs, this.#closing);
    }
  }

  /** The child deletes its own topics, unless it is killed or the cluster is down. True if none is left. */
  async #sweep(): Promise<boolean> {
    const own = new RegExp(`^bench-${this.#child.pid}-\\d+$`);
    try {
      const left = (await this.#admin.listTopics()).map(({ name }) => name).filter((name) => own.test(name));
      if (left.length > 0) await this.#admin.deleteTopics(left);
      return true;
    } catch {
      return false;
    }
  }
}
