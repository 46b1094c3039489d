// core: what operators do whenever some time has passed: of the records, or of the clock.
import type { Schedule } from "../topology/operator.ts";

interface Timer {
  readonly schedule: Schedule;
  readonly run: (nowMs: number) => void;
  dueMs: number;
}

export class Timers {
  readonly #timers = new Map<Schedule["clock"], Set<Timer>>([
    ["stream", new Set()],
    ["wall", new Set()],
  ]);

  /** For stream time the first call comes with the first record. Returns what ends it. */
  add(schedule: Schedule, wallMs: number, run: (nowMs: number) => void): () => void {
    const timers = this.#timers.get(schedule.clock)!;
    const dueMs = schedule.clock === "stream" ? 0 : wallMs + schedule.everyMs;
    const timer = { schedule, run, dueMs };
    timers.add(timer);
    return () => void timers.delete(timer);
  }

  has(clock: Schedule["clock"]): boolean {
    return this.#timers.get(clock)!.size > 0;
  }

  /** One call makes up for all that were missed. */
  reach(clock: Schedule["clock"], nowMs: number): void {
    for (const timer of this.#timers.get(clock)!) {
      if (nowMs < timer.dueMs) continue;
      const { everyMs } = timer.schedule;
      timer.dueMs += (Math.floor((nowMs - timer.dueMs) / everyMs) + 1) * everyMs;
      timer.run(nowMs);
    }
  }

  /** When the clock is due next; infinity: never. */
  get nextWallMs(): number {
    return Math.min(...[...this.#timers.get("wall")!].map(({ dueMs }) => dueMs));
  }
}
