// test: waits for a condition in real or virtual time. It does not import vitest, so scripts can use it.
import { setTimeout as sleep } from "node:timers/promises";
import { inspect, isDeepStrictEqual } from "node:util";
import type { VirtualWorld } from "../../base/virtual/world.ts";

export interface UntilOptions {
  /** Default: 60 s. */
  readonly timeoutMs?: number;
  /** Default: 20 ms. */
  readonly intervalMs?: number;
  /** If true, a probe that throws is tried again. By default its error ends the wait. */
  readonly retriesErrors?: boolean;
  /** The current state, such as a process's output, for the message of a timeout. */
  readonly state?: () => string;
}

type Falsy = false | 0 | "" | null | undefined;

/** Polls `probe` until it returns a truthy value, and returns that value. `what` names the condition. */
export async function until<T>(
  what: string,
  probe: () => T | Falsy | Promise<T | Falsy>,
  { timeoutMs = 60_000, intervalMs = 20, retriesErrors = false, state }: UntilOptions = {},
): Promise<T> {
  const deadline = performance.now() + timeoutMs;
  for (;;) {
    let failure = "";
    try {
      const value = await probe();
      if (value) return value;
    } catch (error) {
      if (!retriesErrors) throw error;
      failure = String(error);
    }
    if (performance.now() > deadline) {
      const details = [failure, state?.() ?? ""].filter((text) => text !== "");
      throw new Error([`not within ${timeoutMs} ms: ${what}`, ...details].join("\n"));
    }
    await sleep(intervalMs);
  }
}

/** For concurrent tests, where `expect.poll` fails if another test has just ended. */
export async function untilEqual<T>(read: () => T | Promise<T>, expected: T): Promise<void> {
  let last: T | undefined;
  await until(
    `the value is ${inspect(expected)}`,
    async () => isDeepStrictEqual((last = await read()), expected),
    {
      timeoutMs: 50_000,
      retriesErrors: true,
      state: () => `it is ${inspect(last)}`,
    },
  );
}

/** Runs a virtual world until `condition` holds. Throws if the world goes idle or `withinMs` passes first. */
export async function runUntil(
  world: VirtualWorld,
  condition: () => boolean,
  withinMs = 60_000,
): Promise<void> {
  const result = await world.runUntil(condition, { withinMs });
  if (!condition()) throw new Error(`not within ${withinMs} ms of virtual time (${result}): ${condition}`);
}
