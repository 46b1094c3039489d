// core: the clients that a quota has recently delayed, for the metric that names them.
import type { Observation } from "../../../base/ports/metrics.ts";
import type { QuotaKey } from "../../../proto/security/quota.ts";

export interface QuotaDelay {
  readonly quota: QuotaKey;
  readonly principal: string;
  /** Empty if all clients of the principal share the quota. */
  readonly clientId: string;
  readonly delayMs: number;
}

/** How long a client stays listed after its delay, so that every scrape interval sees it. */
const listedMs = 60_000;
const entriesMax = 1_000;

export class ThrottledClients {
  readonly #entries = new Map<string, { delay: QuotaDelay; untilMs: number }>();

  note(given: QuotaDelay, nowMs: number): void {
    // Clients choose their ids freely, so half of the table is kept for principals.
    const isCrowded = 2 * this.#entries.size >= entriesMax && !this.#entries.has(keyOf(given));
    const delay = isCrowded ? { ...given, clientId: "" } : given;
    const key = keyOf(delay);
    const known = this.#entries.get(key);
    if (known === undefined && this.#entries.size >= entriesMax) return;
    this.#entries.set(key, {
      delay,
      untilMs: Math.max(known?.untilMs ?? 0, nowMs + delay.delayMs + listedMs),
    });
  }

  /** Forgets the clients that are no longer listed, and returns the number of the others. */
  sweep(nowMs: number): number {
    for (const [key, { untilMs }] of this.#entries) if (untilMs <= nowMs) this.#entries.delete(key);
    return this.#entries.size;
  }

  /** The latest delay of each client, in seconds. */
  observe(nowMs: number): Observation[] {
    this.sweep(nowMs);
    return [...this.#entries.values()].map(({ delay: { principal, clientId, quota, delayMs } }) => ({
      labels: { principal, client_id: clientId, quota },
      value: delayMs / 1000,
    }));
  }
}

function keyOf({ quota, principal, clientId }: QuotaDelay): string {
  return `${quota} ${principal.length} ${principal}${clientId}`;
}
