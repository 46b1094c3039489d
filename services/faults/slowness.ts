// core: how a broker of a development or test cluster is slowed down on purpose.

export interface Slowness {
  /** The broker runs for only 5% of the time, as under CPU steal or swapping. */
  readonly isSlow: boolean;
  /** Added to each sync of its disk. */
  readonly syncDelayMs: number;
}

export const fullSpeed: Slowness = { isSlow: false, syncDelayMs: 0 };

export function isSlowed({ isSlow, syncDelayMs }: Slowness): boolean {
  return isSlow || syncDelayMs > 0;
}

/** The cycle of a slow process. Its stalls are shorter than the session timeout, so it is not fenced. */
export const slowCycle = { stalledMs: 950, runningMs: 50 } as const;

export const syncDelay = { defaultMs: 200, maxMs: 10_000 } as const;
