// shell: limits how fast an address can try out the secrets of an HTTP server.
//
// Delaying a refusal is not enough: a guesser sends many requests at once, and treats a missing response as a
// refusal. So the checks themselves wait. An address's new secrets are checked one at a time and, after a few
// wrong ones, one per second. A secret that the address has sent before is not a guess, and never waits. So a
// guesser cannot disturb other addresses, nor callers who share its address and have already logged in.
import type { Clock } from "./ports/clock.ts";
import type { Hashes } from "./ports/hashes.ts";
import type { Random } from "./ports/random.ts";
import { sleep } from "./with-timeout.ts";

export const guessLimits = {
  free: 5,
  intervalMs: 1_000,
  forgetMs: 60_000,
  /** The new secrets that may wait at an address that has used up its free guesses. */
  slowedMax: 8,
  waitingPerAddressMax: 1_024,
  /** Beyond this, only a request that is alone at its address is admitted. */
  waitingMax: 4_096,
  rememberedMax: 10_000,
} as const;

export const tooManyGuesses = "Too many logins from this address are waiting to be checked; try again.";

interface Queue {
  requests: number;
  /** By secret. Each resolves with false if its check was refused. */
  readonly checks: Map<string, Promise<boolean>>;
  last: Promise<unknown>;
}

interface GateEnv {
  readonly clock: Clock;
  readonly hashes: Hashes;
  readonly random: Random;
}

export class GuessGate {
  readonly #env: GateEnv;
  readonly #key: Uint8Array;
  readonly #queues = new Map<string, Queue>();
  readonly #failures = new Map<string, { count: number; lastMs: number }>();
  /** Keyed hashes of address and secret. Kept apart, so that wrong ones cannot push right ones out. */
  readonly #right = new Map<string, null>();
  readonly #wrong = new Map<string, null>();
  #waiting = 0;

  constructor(env: GateEnv) {
    this.#env = env;
    this.#key = env.random.bytes(32);
  }

  /**
   * Calls `verify` once this secret reaches the front of the queue; no verdict is reused. `isRight` returns
   * null if the result says nothing about the secret. Resolves with "busy" if too many are waiting.
   */
  async check<T>(
    { address, secret }: { readonly address: string; readonly secret: string },
    verify: () => T | Promise<T>,
    isRight: (result: T) => boolean | null,
  ): Promise<T | "busy"> {
    const network = networkOf(address);
    const digest = this.#env.hashes.hmac("sha256", this.#key, Buffer.from(`${network} ${secret}`));
    const id = Buffer.from(digest).toString("base64");
    const verifyAndNote = async (): Promise<T> => {
      const result = await verify();
      this.#note(network, id, isRight(result));
      return result;
    };
    if (this.#right.has(id) || this.#wrong.has(id)) return verifyAndNote();

    const queue = this.#queues.get(network) ?? { requests: 0, checks: new Map(), last: Promise.resolve() };
    const { waitingMax, waitingPerAddressMax } = guessLimits;
    if (queue.requests >= (this.#waiting < waitingMax ? waitingPerAddressMax : 1)) return "busy";
    this.#queues.set(network, queue);
    queue.requests++;
    this.#waiting++;
    try {
      const pending = queue.checks.get(id);
      if (pending !== undefined) return (await pending) ? await verifyAndNote() : "busy";
      if (this.#isSlowed(network) && queue.checks.size >= guessLimits.slowedMax) return "busy";
      const result = queue.last.then(() => this.#runCheck(network, queue, verifyAndNote));
      const ended = result.then((outcome) => outcome !== "busy").catch(() => false);
      queue.last = ended.finally(() => queue.checks.delete(id));
      queue.checks.set(id, ended);
      return await result;
    } finally {
      this.#waiting--;
      if (--queue.requests === 0) this.#queues.delete(network);
    }
  }

  async #runCheck<T>(network: string, queue: Queue, verify: () => Promise<T>): Promise<T | "busy"> {
    if (!this.#isSlowed(network)) return verify();
    // They were admitted before the address was slowed down.
    if (queue.checks.size > guessLimits.slowedMax) return "busy";
    const { clock } = this.#env;
    const leftMs = this.#failures.get(network)!.lastMs + guessLimits.intervalMs - clock.monotonicMs();
    if (leftMs > 0) await sleep(clock, leftMs);
    return verify();
  }

  #recentFailures(network: string): number {
    const { count = 0, lastMs = 0 } = this.#failures.get(network) ?? {};
    return this.#env.clock.monotonicMs() - lastMs < guessLimits.forgetMs ? count : 0;
  }

  #isSlowed(network: string): boolean {
    return this.#recentFailures(network) >= guessLimits.free;
  }

  #note(network: string, id: string, isRight: boolean | null): void {
    if (isRight === null) return;
    // A client that keeps sending an outdated password must not slow down its neighbours.
    if (!isRight && !this.#right.delete(id) && !this.#wrong.has(id)) {
      const failures = { count: this.#recentFailures(network) + 1, lastMs: this.#env.clock.monotonicMs() };
      remember(this.#failures, network, failures);
    }
    remember(isRight ? this.#right : this.#wrong, id, null);
  }
}

/** Makes the key the most recent one, and forgets the oldest if the map is full. */
export function remember<Value>(map: Map<string, Value>, key: string, value: Value): void {
  map.delete(key);
  if (map.size >= guessLimits.rememberedMax) map.delete(map.keys().next().value!);
  map.set(key, value);
}

/** One machine usually owns a whole /64 of IPv6. */
function networkOf(address: string): string {
  if (!address.includes(":") || address.includes(".")) return address;
  const [head = [], tail = []] = address.split("::").map((half) => half.split(":").filter(Boolean));
  const zeros = Array<string>(Math.max(0, 8 - head.length - tail.length)).fill("0");
  return [...head, ...zeros, ...tail].slice(0, 4).join(":");
}
