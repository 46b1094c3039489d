// test: follows CI's plan within its time. Parts that failed last time and the fixed list always run. The
// others share what is left of the hour, and are deferred when it is over, so a slow machine runs less
// instead of failing.
import type { Part } from "./part.ts";
import type { Plan } from "./schedule.ts";

const lastStartMinute = 55;
const endMinute = 60;
/** An overdue part may run longer, because the longest ones would never finish on a slow machine. */
const overdueEndMinute = 68;
/** Touched parts start during this share of the time that the fixed list leaves. The rest is the set's. */
const touchedShare = 2 / 3;

export interface Runner {
  /** Defers the part if it is still running after `withinMs`. */
  part(part: Part, withinMs?: number): Promise<void>;
}

export async function follow(plan: Plan, runner: Runner, minutes: () => number): Promise<void> {
  const started = new Set([...plan.failed, ...plan.fixed]);
  for (const part of started) await runner.part(part);
  const startUntil = async (lastStart: number, some: readonly Part[], end = endMinute): Promise<void> => {
    for (const part of some) {
      if (started.has(part) || minutes() >= lastStart) continue;
      started.add(part);
      await runner.part(part, (end - minutes()) * 60_000);
    }
  };
  await startUntil(endMinute, plan.overdue, overdueEndMinute);
  await startUntil(minutes() + touchedShare * (lastStartMinute - minutes()), plan.touched);
  await startUntil(lastStartMinute, [...plan.due, ...plan.touched]);
}
