// core: chooses a broker for requests that any broker can answer. A client sticks to one broker so that it
// reads its own writes. However, a broker that is cut off from the cluster responds promptly with stale
// metadata, so a client that is failing rotates through the brokers.
import type { Address } from "../../base/ports/network.ts";
import { addressText } from "../options/connection-options.ts";

/** How long a failing client stays with each broker. */
const stayMs = 500;
/** How long a broker is skipped after it fails to respond. */
const silentMs = 10_000;

interface LastRequest {
  readonly atMs: number;
  hasResponded: boolean;
}

export interface KnownAddresses {
  /** The brokers of the latest metadata. */
  readonly listed: readonly Address[];
  /** Those with an open connection on which no request has waited for long. */
  readonly ready: readonly Address[];
  readonly bootstrap: readonly Address[];
}

export class BrokerChoice {
  /** The last request to each address. */
  readonly #lastRequests = new Map<string, LastRequest>();
  /** The address that answered last. */
  #current: string | null = null;
  #isDoubted = false;
  #stayUntilMs = Number.NEGATIVE_INFINITY;

  /** Notes that the client's metadata may be stale. */
  doubt(): void {
    this.#isDoubted = this.#current !== null;
  }

  /**
   * Returns a callback for when the broker responds. Its `isFirst` is true if no other broker responded
   * earlier.
   */
  startRequest(address: Address, nowMs: number): (isFirst: boolean) => void {
    const key = addressText(address);
    const request = { atMs: nowMs, hasResponded: false };
    this.#lastRequests.set(key, request);
    return (isFirst) => {
      request.hasResponded = true;
      if (isFirst) this.#current = key;
    };
  }

  /** The addresses in the order in which to ask them. Equally good ones keep their order. */
  order({ listed, ready, bootstrap }: KnownAddresses, nowMs: number): Address[] {
    const all = new Map([...ready, ...listed, ...bootstrap].map((one) => [addressText(one), one]));
    for (const key of this.#lastRequests.keys()) if (!all.has(key)) this.#lastRequests.delete(key);
    const readyKeys = ready.map(addressText);
    const staying = readyKeys.filter((key) => key === this.#current);
    const movesOn = this.#isDoubted && nowMs >= this.#stayUntilMs;
    if (movesOn) this.#stayUntilMs = nowMs + stayMs;
    this.#isDoubted = false;
    const first = movesOn ? this.#alternatives(listed, nowMs) : staying;
    return [...new Set([...first, ...all.keys()])].map((key) => {
      const { host, port } = all.get(key)!;
      return { host, port };
    });
  }

  /** The other listed brokers, least recently asked first. */
  #alternatives(listed: readonly Address[], nowMs: number): string[] {
    const sentMs = (key: string): number => this.#lastRequests.get(key)?.atMs ?? Number.MIN_SAFE_INTEGER;
    const isSilent = (key: string): boolean =>
      this.#lastRequests.get(key)?.hasResponded === false && nowMs - sentMs(key) < silentMs;
    return listed
      .map(addressText)
      .filter((key) => key !== this.#current && !isSilent(key))
      .sort((one, other) => sentMs(one) - sentMs(other));
  }
}
