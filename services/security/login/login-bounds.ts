// core: what clients can make a broker hold before they have logged in, and how long a failed login waits.
// Failures slow an address down; they never lock an account.

export interface LoginLimits {
  readonly pendingMax: number;
  readonly pendingPerAddressMax: number;
  readonly failureDelayMs: number;
  /** Called with the number of pending logins when it has changed. */
  onPending(count: number): void;
}

/** More than any login needs, apart from one with a very large token. */
const smallLoginBytes = 64 * 1024;
const largeLoginsMax = 64;
const failuresBeforeGrowth = 5;
const failureDelayMsMax = 2_000;
const forgetFailuresMs = 60_000;
const failingAddressesMax = 10_000;

/** The place of one connection among those that have not logged in. */
export interface PendingLogin {
  /** False: too many other connections have sent this much. */
  mayReceive(bytes: number): boolean;
  /** Idempotent. */
  release(): void;
}

export class LoginBounds {
  readonly #limits: LoginLimits;
  readonly #pendingByAddress = new Map<string, number>();
  /** The most recent failure comes last. */
  readonly #failures = new Map<string, { count: number; lastMs: number }>();
  #pending = 0;
  #large = 0;

  constructor(limits: LoginLimits) {
    this.#limits = limits;
  }

  /** Null: too many connections have not logged in yet, overall or from this address. */
  admit(address: string): PendingLogin | null {
    const count = this.#pendingByAddress.get(address) ?? 0;
    if (this.#pending >= this.#limits.pendingMax || count >= this.#limits.pendingPerAddressMax) return null;
    this.#limits.onPending(++this.#pending);
    this.#pendingByAddress.set(address, count + 1);
    let received = 0;
    let isLarge = false;
    let isReleased = false;
    return {
      mayReceive: (bytes) => {
        received += bytes;
        if (received <= smallLoginBytes || isLarge || isReleased) return true;
        isLarge = this.#large < largeLoginsMax;
        if (isLarge) this.#large += 1;
        return isLarge;
      },
      release: () => {
        if (isReleased) return;
        isReleased = true;
        this.#limits.onPending(--this.#pending);
        if (isLarge) this.#large -= 1;
        const left = this.#pendingByAddress.get(address)! - 1;
        if (left === 0) this.#pendingByAddress.delete(address);
        else this.#pendingByAddress.set(address, left);
      },
    };
  }

  /** Counts a failure, and returns how long its response is delayed. */
  failed(address: string, nowMs: number): number {
    const before = this.#failures.get(address);
    const count = before !== undefined && nowMs - before.lastMs < forgetFailuresMs ? before.count + 1 : 1;
    this.#failures.delete(address);
    if (this.#failures.size >= failingAddressesMax)
      this.#failures.delete(this.#failures.keys().next().value!);
    this.#failures.set(address, { count, lastMs: nowMs });
    const { failureDelayMs } = this.#limits;
    const doublings = Math.min(16, Math.max(0, count - failuresBeforeGrowth));
    return Math.max(failureDelayMs, Math.min(failureDelayMsMax, failureDelayMs * 2 ** doublings));
  }
}
