// adapter: an abortable sleep in real time, for code that has no Clock.
import { sleep } from "../with-timeout.ts";
import { realClock } from "./clock.ts";

const clock = realClock({ keepsAlive: true });

/**
 * Resolves after `delayMs`, or as soon as `signal` aborts. Unlike `setTimeout` of node:timers/promises, it
 * never rejects. It keeps the process alive while it waits.
 */
export function pause(delayMs: number, signal?: AbortSignal): Promise<void> {
  return sleep(clock, delayMs, signal);
}
