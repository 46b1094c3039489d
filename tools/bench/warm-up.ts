// The warm-up of a system before its first measurement: when its rate has settled, how the time is
// shared between several loads, and what the report says about it.

export interface WarmedLoad {
  name: string;
  windows: readonly RateWindow[];
  ended: Exclude<WarmUpVerdict, "continue">;
}

interface Warmed {
  /** The name of the system in the report. */
  system: string;
  /** Null if each run starts its own brokers. */
  brokers: number | null;
  /** Null if the cluster has topics with every policy. */
  flush: string | null;
  limitSeconds: number;
  /** The loads, in sequence; empty if the limit is 0. */
  loads: readonly WarmedLoad[];
  /** Read-ahead of the data disk; null if it cannot be read. */
  readAheadKiB: number | null;
}

/** The same fields appear in the JSON output. */
export interface WarmUp extends Warmed {
  /** Total time with load. */
  seconds: number;
  /** `none`: there was no load before the first run. */
  ended: "settled" | "limit" | "none";
}

export function warmUpOf(warmed: Warmed): WarmUp {
  const { loads } = warmed;
  const seconds = loads.reduce((sum, { windows }) => sum + secondsOf(windows), 0);
  const isSettled = loads.every(({ ended }) => ended === "settled");
  return { ...warmed, seconds, ended: loads.length === 0 ? "none" : isSettled ? "settled" : "limit" };
}

/** For example `Ottla, 3 brokers, flush os: settled after 60 s of load; read-ahead of its disk: 128 KiB`. */
export function warmUpText(warmUp: WarmUp): string {
  const { system, brokers, flush, seconds, ended, limitSeconds, readAheadKiB } = warmUp;
  const who = [
    system,
    ...(brokers === null ? [] : [`${brokers} ${brokers === 1 ? "broker" : "brokers"}`]),
    ...(flush === null ? [] : [`flush ${flush}`]),
  ];
  const how = {
    settled: `settled after ${seconds} s of load`,
    limit: `not settled after ${seconds} s of load (the limit is ${limitSeconds} s)`,
    none: "no load before its first run",
  };
  const readAhead = readAheadKiB === null ? "unknown" : `${readAheadKiB} KiB`;
  return `${who.join(", ")}: ${how[ended]}; read-ahead of its disk: ${readAhead}`;
}

/** The rate of one window of the load, which ran on its own topic. */
export interface RateWindow {
  readonly seconds: number;
  readonly megabytesPerSecond: number;
}

export type WarmUpVerdict = "continue" | "settled" | "limit";

const windowSeconds = 10;
/** Individual windows vary, so the fastest of three is compared with the fastest of the three before. */
const comparedWindows = 3;
const leastSeconds = 2 * comparedWindows * windowSeconds;
/** A system has settled when its rate grows by less than this share. */
const settledShare = 0.05;

/** A window that was cut short by the limit does not count. */
export function warmUpVerdict(windows: readonly RateWindow[], limitSeconds: number): WarmUpVerdict {
  const whole = windows.filter(({ seconds }) => seconds >= windowSeconds);
  if (hasSettled(whole.map(({ megabytesPerSecond }) => megabytesPerSecond))) return "settled";
  return secondsOf(windows) >= limitSeconds ? "limit" : "continue";
}

/** Whether the rates of consecutive windows or passes have stopped rising. */
export function hasSettled(rates: readonly number[]): boolean {
  if (rates.length < 2 * comparedWindows) return false;
  const before = Math.max(...rates.slice(-2 * comparedWindows, -comparedWindows));
  const last = Math.max(...rates.slice(-comparedWindows));
  return last > 0 && last < before * (1 + settledShare);
}

/** Warms a system up by calling `pass`, which runs each load once and resolves with their rates. */
export type WarmUpWith = (system: string, pass: () => Promise<number[]>) => Promise<void>;

export function fixedPasses(passes: number): WarmUpWith {
  return async (_, pass) => {
    for (let done = 0; done < passes; done++) await pass();
  };
}

/** Length of the next window, which may be shorter because of the limit. */
export function nextWindowSeconds(windows: readonly RateWindow[], limitSeconds: number): number {
  return Math.min(windowSeconds, limitSeconds - secondsOf(windows));
}

export function secondsOf(windows: readonly RateWindow[]): number {
  return windows.reduce((sum, { seconds }) => sum + seconds, 0);
}

/**
 * Time for one load when `further` loads follow: each of those needs enough time to settle, or gets an equal
 * share if there is less.
 */
export function limitOf(leftSeconds: number, further: number): number {
  return leftSeconds - further * Math.min(leastSeconds, leftSeconds / (further + 1));
}
