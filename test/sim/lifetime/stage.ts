// test: what the parts of a lifetime run share: the world, the operator's machine, bounded waits, and the
// story that a failure is reported with.
import type { Env } from "../../../base/ports/env.ts";
import type { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import type { TraceLine } from "../../../base/virtual/trace.ts";
import { createVirtualWorld, type VirtualWorld } from "../../../base/virtual/world.ts";
import { sleep } from "../../../base/with-timeout.ts";
import { CheckCounts, Violation } from "../invariants.ts";

const withinMs = 150_000;

export class Stage {
  readonly world: VirtualWorld;
  readonly env: Env;
  readonly random: SeededRandom;
  readonly checks = new CheckCounts();
  readonly counts: Record<string, number> = {};
  readonly story: string[] = [];
  /** The first failure, which ends the run. */
  failure: unknown = null;

  constructor(seed: string, onTrace: TraceLine | undefined) {
    this.world = createVirtualWorld({
      seed,
      logLevel: "info",
      logLinesMax: 400,
      ...(onTrace && { onTrace }),
    });
    this.env = this.world.addNode("operator").start();
    this.random = this.world.random.fork("operator");
  }

  get nowMs(): number {
    return this.world.scheduler.nowMs;
  }

  note(text: string): void {
    if (!this.story.slice(-8).some((line) => line.endsWith(text)))
      this.story.push(`${Math.round(this.nowMs)} ${text}`);
  }

  count(name: string): void {
    this.counts[name] = (this.counts[name] ?? 0) + 1;
  }

  fail(error: unknown): void {
    this.failure ??= error;
  }

  sleep(ms: number): Promise<unknown> {
    return sleep(this.env.clock, ms);
  }

  async until(what: string | (() => string), holds: () => boolean | Promise<boolean>): Promise<void> {
    for (const endMs = this.nowMs + withinMs; !(await holds()); await this.sleep(200))
      if (this.nowMs > endMs) throw stuck(`not in time: ${typeof what === "string" ? what : what()}`);
  }
}

export function stuck(text: string): Violation {
  return new Violation("stuck", "progress: the cluster recovers after the faults", text);
}
