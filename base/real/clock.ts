// adapter: the machine's clock and Node's timers.
import type { Clock, Timer } from "../ports/clock.ts";
import { clearTimeout, monotonicMs, setImmediate, setTimeout } from "../timers.ts";

/** Node fires a timer immediately if its delay is longer than this. */
const timerDelayMaxMs = 2 ** 31 - 1;
/** Longer timers get an extra millisecond, so that few of them fire early and wake the process twice. */
const slackMinMs = 20;

class RealTimer implements Timer {
  private handle: NodeJS.Timeout | null = null;
  private readonly dueMs: number;
  private readonly run: () => void;
  private readonly keepsAlive: boolean;

  constructor(delayMs: number, run: () => void, keepsAlive: boolean) {
    this.keepsAlive = keepsAlive;
    this.dueMs = monotonicMs() + delayMs;
    this.run = run;
    this.arm(delayMs);
  }

  cancel(): void {
    if (this.handle !== null) clearTimeout(this.handle);
    this.handle = null;
  }

  private arm(delayMs: number): void {
    const slackMs = delayMs < slackMinMs ? 0 : 1;
    this.handle = setTimeout(this.fire, Math.min(Math.ceil(delayMs) + slackMs, timerDelayMaxMs));
    if (!this.keepsAlive) this.handle.unref();
  }

  /** Node counts from the start of the turn that set the timer, so it may fire early. */
  private readonly fire = (): void => {
    const leftMs = this.dueMs - monotonicMs();
    if (leftMs > 0) {
      this.arm(leftMs);
      return;
    }
    this.handle = null;
    this.run();
  };
}

/** Runs all jobs of one turn in one immediate. */
class TurnEnd {
  private jobs: (() => void)[] = [];

  add(job: () => void): void {
    this.jobs.push(job);
    if (this.jobs.length === 1) setImmediate(this.runAll);
  }

  private readonly runAll = (): void => {
    const jobs = this.jobs;
    this.jobs = [];
    let done = 0;
    try {
      while (done < jobs.length) jobs[done++]!();
    } finally {
      // If a job throws and the process survives, the remaining jobs run in the next turn.
      while (done < jobs.length) this.add(jobs[done++]!);
    }
  };
}

interface RealClockOptions {
  /**
   * Whether a pending timer keeps the process alive; false by default. A client needs it: while it waits to
   * reconnect it may have no socket.
   */
  keepsAlive?: boolean;
}

export function realClock(options: RealClockOptions = {}): Clock {
  const keepsAlive = options.keepsAlive ?? false;
  const turnEnd = new TurnEnd();
  return {
    // Fake dates apply: a test that sets the date finds it in the records that it writes.
    wallMs: () => Date.now(),
    monotonicMs,
    after: (delayMs, run) => new RealTimer(delayMs, run, keepsAlive),
    endOfTurn: (run) => turnEnd.add(run),
  };
}
