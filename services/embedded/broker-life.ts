// shell: one life of an embedded broker: the equivalent of a process, from start to exit. All
// events for the broker (timers, sockets, finished syncs, messages of other brokers) go through its life,
// which holds them back while it is paused and drops them once it is over.
//
//     running <--pause, resume--> paused
//        \------------end--------/----> over
//
// Invariants: events run in the order in which they came, and none runs after the end. An uncaught error ends
// the life, as it would end a process.
import { limits } from "../../base/limits.ts";
import type { Clock, Timer } from "../../base/ports/clock.ts";

/** Thrown when a broker whose life is over still uses its env. Must not be taken for a failed operation. */
export class LifeOverError extends Error {
  constructor(name: string, reason: string) {
    super(`${name} is over: ${reason}`);
    this.name = "LifeOverError";
  }
}

export interface LifeEnd {
  readonly kind: "killed" | "stopped" | "halted";
  /** Why the broker stopped itself; otherwise a description of `kind`. */
  readonly reason: string;
}

export class BrokerLife {
  readonly name: string;
  /** Resolves when the life ends. */
  readonly over: Promise<LifeEnd>;
  readonly #clock: Clock;
  readonly #onHalt: (reason: string) => void;
  readonly #endListeners = new Set<() => void | Promise<void>>();
  readonly #flowListeners = new Set<() => void>();
  #queue: (() => void)[] = [];
  #isPaused = false;
  #isStalled = false;
  #slowTimer: Timer | null = null;
  #isDraining = false;
  #end: LifeEnd | null = null;
  #resolveOver: (end: LifeEnd) => void = () => {};

  constructor(options: { name: string; clock: Clock; onHalt: (reason: string) => void }) {
    this.name = options.name;
    this.#clock = options.clock;
    this.#onHalt = options.onHalt;
    this.over = new Promise((resolve) => {
      this.#resolveOver = resolve;
    });
  }

  get isOver(): boolean {
    return this.#end !== null;
  }

  /** Null until the life ends. */
  get ended(): LifeEnd | null {
    return this.#end;
  }

  /** True when an event would run at once: the life is not paused, and no events from a pause are left. */
  get runsAtOnce(): boolean {
    return !this.#isHeld && !this.#isDraining && this.#end === null;
  }

  /** Throws LifeOverError once the life is over. */
  check(): void {
    if (this.#end !== null) throw new LifeOverError(this.name, this.#end.reason);
  }

  /** Runs an event of the broker: at once, or after those that are queued. Never once the life is over. */
  deliver(job: () => void): void {
    if (this.#end !== null) return;
    if (this.runsAtOnce) {
      this.#run(job);
      return;
    }
    this.#queue.push(job);
    if (this.#queue.length > limits.mailboxMax) this.#fail("it received too much data while it was paused");
  }

  pause(): void {
    this.#isPaused = true;
    this.#notifyFlowChange();
  }

  resume(): void {
    this.#isPaused = false;
    this.#continue();
  }

  /** Stalls the life for a part of each cycle, whether or not it is also paused. Null ends that. */
  slow(cycle: { readonly stalledMs: number; readonly runningMs: number } | null): void {
    this.#slowTimer?.cancel();
    const enter = (isStalled: boolean): void => {
      this.#isStalled = isStalled;
      if (cycle !== null && !this.isOver)
        this.#slowTimer = this.#clock.after(isStalled ? cycle.stalledMs : cycle.runningMs, () =>
          enter(!isStalled),
        );
      this.#continue();
    };
    enter(cycle !== null);
  }

  get #isHeld(): boolean {
    return this.#isPaused || this.#isStalled;
  }

  #continue(): void {
    if (!this.#isDraining && this.#queue.length > 0) {
      this.#isDraining = true;
      this.#drainLater();
    }
    this.#notifyFlowChange();
  }

  /** Calls `listener` when `runsAtOnce` changes, until the returned function is called. */
  onFlowChange(listener: () => void): () => void {
    this.#flowListeners.add(listener);
    return () => this.#flowListeners.delete(listener);
  }

  /**
   * Calls `ending` when the life ends (at once if it has ended), to release a resource. The returned function
   * cancels that.
   */
  onEnd(ending: () => void | Promise<void>): () => void {
    if (this.#end !== null) void ending();
    this.#endListeners.add(ending);
    return () => this.#endListeners.delete(ending);
  }

  /** Ends the life at once, and resolves when its resources are released. Never rejects. */
  async end(end: LifeEnd): Promise<void> {
    if (this.#end !== null) return;
    this.#end = end;
    this.#slowTimer?.cancel();
    this.#queue = [];
    const endings = [...this.#endListeners];
    this.#endListeners.clear();
    const left = endings.map(async (ending) => ending());
    this.#notifyFlowChange();
    this.#flowListeners.clear();
    this.#resolveOver(end);
    await Promise.allSettled(left);
  }

  /** For Env.host, when the broker stops itself. */
  halt(reason: string): never {
    this.#fail(reason);
    throw new LifeOverError(this.name, reason);
  }

  #fail(reason: string): void {
    if (this.#end !== null) return;
    this.#onHalt(reason);
    void this.end({ kind: "halted", reason });
  }

  #run(job: () => void): void {
    try {
      job();
    } catch (error) {
      if (error instanceof LifeOverError) return;
      this.#fail(`an uncaught error: ${error instanceof Error ? error.stack : String(error)}`);
    }
  }

  /** One event each turn, so that promises settle between them as they would without the pause. */
  #drainLater(): void {
    this.#clock.endOfTurn(() => {
      if (this.#isHeld || this.#end !== null) {
        this.#isDraining = false;
        return;
      }
      const job = this.#queue.shift();
      if (job !== undefined) this.#run(job);
      if (this.#queue.length > 0) {
        this.#drainLater();
        return;
      }
      this.#isDraining = false;
      this.#notifyFlowChange();
    });
  }

  #notifyFlowChange(): void {
    for (const listener of [...this.#flowListeners]) listener();
  }
}

/** Settles as `promise` does, through the life: later when it is paused, never once it is over. */
export function settled<T>(life: BrokerLife, promise: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    promise.then(
      (value) => life.deliver(() => resolve(value)),
      (error: unknown) => life.deliver(() => reject(error)),
    );
  });
}

/**
 * The clock of one life. Timers that fire while the broker is paused run when it resumes, and no timer is
 * left after the end. Time keeps advancing.
 */
export class GatedClock implements Clock {
  readonly #inner: Clock;
  readonly #life: BrokerLife;
  readonly #timers = new Set<Timer>();

  constructor(inner: Clock, life: BrokerLife) {
    this.#inner = inner;
    this.#life = life;
    life.onEnd(() => {
      for (const timer of [...this.#timers]) timer.cancel();
    });
  }

  wallMs(): number {
    return this.#inner.wallMs();
  }

  monotonicMs(): number {
    return this.#inner.monotonicMs();
  }

  after(delayMs: number, run: () => void): Timer {
    this.#life.check();
    let isCancelled = false;
    const inner = this.#inner.after(delayMs, () => {
      this.#timers.delete(timer);
      this.#life.deliver(() => {
        if (!isCancelled) run();
      });
    });
    const timer: Timer = {
      cancel: () => {
        isCancelled = true;
        inner.cancel();
        this.#timers.delete(timer);
      },
    };
    this.#timers.add(timer);
    return timer;
  }

  endOfTurn(run: () => void): void {
    this.#life.check();
    this.#inner.endOfTurn(() => this.#life.deliver(run));
  }
}
