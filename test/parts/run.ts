// test: a run of several parts, one after the other.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Needs } from "./needs.ts";
import type { Part } from "./part.ts";
import { clusterKindVariable, filesOf, runFiles } from "./parts.ts";
import { runInGroup } from "./process-group.ts";
import type { PartResult } from "./report.ts";
import { appendEntry, isFailed, readResults, recordVariable, type TestResult } from "./results.ts";

/** An installation gets this much longer than its part, because interrupting apt can leave it unusable. */
const installGraceMs = 240_000;

export class Run implements Disposable {
  readonly done: PartResult[] = [];
  readonly #folder = mkdtempSync(join(tmpdir(), "ottla-tests-"));
  readonly #signal: AbortSignal;
  readonly #needs: Needs;

  /** `signal` stops the current part. Later parts are recorded as stopped, without being started. */
  constructor({ isInstalling, signal }: { isInstalling: boolean; signal: AbortSignal }) {
    this.#signal = signal;
    this.#needs = new Needs({ folder: this.#folder, isInstalling });
  }

  /** Defers the part after `withinMs`, unless a test has failed: only its repetition shows if that counts. */
  async part(part: Part, withinMs?: number): Promise<void> {
    const { name } = part;
    if (this.#signal.aborted) {
      this.done.push({ name, ended: "stopped", seconds: 0, results: [] });
      return;
    }
    console.log(`\n== ${name}: ${part.about}`);
    const beganMs = performance.now();
    const record = join(this.#folder, `${this.done.length}.jsonl`);
    const deferral = new AbortController();
    // Stopping a part kills its brokers, so later results mean nothing.
    let inTime: TestResult[] = [];
    const defer = (): void => {
      inTime = readResults(record);
      if (!inTime.some(isFailed)) deferral.abort();
    };
    const install = new AbortController();
    using timers = new DisposableStack();
    if (withinMs !== undefined) {
      timers.use(setTimeout(defer, withinMs));
      timers.use(setTimeout(() => install.abort(), withinMs + installGraceMs));
    }
    const signal = AbortSignal.any([this.#signal, deferral.signal]);
    let isPassed = false;
    try {
      const env = {
        ...(await this.#needs.provide(part.needs, AbortSignal.any([this.#signal, install.signal]))),
        [recordVariable]: record,
        [clusterKindVariable]: "Ottla",
      };
      isPassed = await runInGroup(part.command ?? [...runFiles, ...filesOf([part])], { env, signal });
    } catch (error) {
      appendEntry(record, { file: "", name: `(what ${name} needs)`, state: "failed", why: String(error) });
    }
    const unfinished = this.#signal.aborted ? "stopped" : "deferred";
    const ended = isPassed ? "passed" : signal.aborted ? unfinished : "failed";
    const seconds = Math.round((performance.now() - beganMs) / 1_000);
    console.log(`== ${name}: ${ended}, ${seconds} s`);
    this.done.push({ name, ended, seconds, results: deferral.signal.aborted ? inTime : readResults(record) });
  }

  [Symbol.dispose](): void {
    this.#needs[Symbol.dispose]();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
