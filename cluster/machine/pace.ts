// shell: the time by which a node judges the silence of others. A stall of this process hardly counts. While
// it stalls again and again, this time also runs slower between the stalls: the node is late in reading its
// messages, and its peers probably have the same work or the same shortage of CPU.
//
// Only for giving up on others. A node's own heartbeats and its leases follow the real clock.
// The idea is that of local health in Lifeguard, an extension of SWIM.
import type { Clock } from "../../base/ports/clock.ts";

/** A timer may be this late on a node that is merely busy. */
const lateMsMax = 50;
/** Recent stalls of n times this length slow time n-fold. One stall counts for no more, so has no effect. */
const stallMs = 400;
const memoryMs = 10_000;
const slowdownMax = 10;

export class Pace {
  readonly #tickMs: number;
  #tickedMs: number | null = null;
  #stalledMs = 0;
  /** How far this time was behind the real one at the last tick. */
  #behindMs = 0;
  #credit = 0;
  #peerSlowdown = 0;

  /** The owner calls `tick` from a timer of this length. */
  constructor(tickMs: number) {
    this.#tickMs = tickMs;
  }

  get slowdown(): number {
    return Math.min(slowdownMax, Math.max(1, this.#peerSlowdown, this.#stalledMs / stallMs));
  }

  /** Keep-alive pings then time out, so a closed connection no longer suggests a crash. */
  get isStarved(): boolean {
    return this.slowdown >= 2;
  }

  /** True if this tick counts towards timeouts. `peerSlowdown`: as last reported by the node to judge. */
  tick(realMs: number, peerSlowdown = 0): boolean {
    const elapsedMs = realMs - (this.#tickedMs ?? realMs);
    const lateMs = elapsedMs - this.#tickMs;
    this.#behindMs = realMs - this.timeAt(realMs);
    this.#tickedMs = realMs;
    this.#peerSlowdown = peerSlowdown;
    this.#stalledMs *= memoryMs / (memoryMs + Math.min(elapsedMs, this.#tickMs + stallMs));
    if (lateMs > lateMsMax) this.#stalledMs += Math.min(lateMs, stallMs);
    this.#credit += 1 / this.slowdown;
    if (this.#credit < 1) return false;
    this.#credit -= 1;
    return true;
  }

  timeAt(realMs: number): number {
    const elapsedMs = realMs - (this.#tickedMs ?? realMs);
    const countedMs = Math.min(elapsedMs, this.#tickMs + lateMsMax) / this.slowdown;
    return realMs - this.#behindMs - (elapsedMs - countedMs);
  }

  /** A clock whose monotonic time is this one. Its timers keep their real length. */
  over(clock: Clock): Clock {
    return {
      wallMs: () => clock.wallMs(),
      monotonicMs: () => this.timeAt(clock.monotonicMs()),
      after: (delayMs, run) => clock.after(delayMs, run),
      endOfTurn: (run) => clock.endOfTurn(run),
    };
  }
}
