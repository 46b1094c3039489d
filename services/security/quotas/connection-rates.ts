// shell: limits how fast connections are accepted, before TLS and before the login. A connection over the
// rate of the broker or of its listener waits in a queue. One over the rate of its own address waits for up
// to a window, and is closed if the address is still over it.
//
// Source: KIP-612
import { limits } from "../../../base/limits.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import { sleep } from "../../../base/with-timeout.ts";
import { canonicalAddress } from "../../../proto/security/host-address.ts";
import { quotaEntityKey } from "../../../proto/security/quota.ts";
import { QuotaAccounts, type Quotas } from "../../../proto/security/quota-accounts.ts";
import { type RateWindows, SampledRate } from "./sampled-rate.ts";

interface ConnectionRatesOptions {
  readonly clock: Clock;
  readonly windows: RateWindows;
  readonly quotas: () => Quotas;
  /** Connections per second, for all listeners together. Null: no limit. */
  readonly brokerRate: number | null;
  readonly listenerRates: ReadonlyMap<string, number>;
  readonly onThrottle: () => void;
}

interface LimitedRate {
  readonly limit: number;
  readonly rate: SampledRate;
}

export class ConnectionRates {
  readonly #options: ConnectionRatesOptions;
  readonly #broker: LimitedRate | null;
  readonly #listeners: ReadonlyMap<string, LimitedRate>;
  readonly #addresses: QuotaAccounts<SampledRate>;
  /** The limits of addresses by their canonical form, and the quotas that they were taken from. */
  #addressLimits: { readonly quotas: Quotas; readonly limits: ReadonlyMap<string, number> } | null = null;
  #delayed = 0;

  constructor(options: ConnectionRatesOptions) {
    this.#options = options;
    const { windows, brokerRate, listenerRates } = options;
    const limited = (limit: number): LimitedRate => ({ limit, rate: new SampledRate(windows) });
    this.#broker = brokerRate === null ? null : limited(brokerRate);
    this.#listeners = new Map([...listenerRates].map(([name, limit]) => [name, limited(limit)]));
    this.#addresses = new QuotaAccounts(() => new SampledRate(windows));
  }

  /** Forgets idle addresses, and returns the number of the others. */
  sweep(): number {
    return this.#addresses.sweep(this.#options.clock.monotonicMs());
  }

  /** False: close the connection. Returns a promise only if the connection has to wait. */
  admit(listenerName: string, host: string): boolean | Promise<boolean> {
    const delayMs = this.#countAddress(host);
    if (delayMs === 0) return this.#admitToListener(listenerName);
    return this.#after(Math.min(delayMs, this.#options.windows.sizeMs), () =>
      this.#countAddress(host) === 0 ? this.#admitToListener(listenerName) : false,
    );
  }

  /** Counts the connection and returns 0 if the address is within its rate. Otherwise returns the delay. */
  #countAddress(host: string): number {
    const quotas = this.#options.quotas();
    if (quotas.size === 0) return 0;
    const address = canonicalAddress(host) ?? host;
    const fallback = quotas.get(quotaEntityKey({ ip: null }))?.limits.connection_creation_rate;
    const limit = this.#limitsOf(quotas).get(address) ?? fallback;
    if (limit === undefined) return 0;
    const nowMs = this.#options.clock.monotonicMs();
    const rate = this.#addresses.of(address, nowMs);
    const delayMs = rate.delayMs(limit, nowMs, 1);
    if (delayMs === 0) rate.add(1, nowMs);
    return delayMs;
  }

  #limitsOf(quotas: Quotas): ReadonlyMap<string, number> {
    if (this.#addressLimits?.quotas === quotas) return this.#addressLimits.limits;
    const byAddress = new Map<string, number>();
    for (const { entity, limits } of quotas.values()) {
      const limit = limits.connection_creation_rate;
      if (entity.ip && limit !== undefined) byAddress.set(canonicalAddress(entity.ip) ?? entity.ip, limit);
    }
    this.#addressLimits = { quotas, limits: byAddress };
    return byAddress;
  }

  #admitToListener(listenerName: string): boolean | Promise<boolean> {
    const rates = [this.#broker, this.#listeners.get(listenerName) ?? null].filter((one) => one !== null);
    if (rates.length === 0) return true;
    const nowMs = this.#options.clock.monotonicMs();
    const delayMs = Math.max(...rates.map(({ limit, rate }) => rate.delayMs(limit, nowMs, 1)));
    if (delayMs > 0 && this.#delayed >= limits.connectionsDelayedMax) return false;
    for (const { rate } of rates) rate.add(1, nowMs);
    return delayMs === 0 || this.#after(delayMs, () => true);
  }

  #after(delayMs: number, decide: () => boolean | Promise<boolean>): false | Promise<boolean> {
    if (this.#delayed >= limits.connectionsDelayedMax) return false;
    this.#delayed += 1;
    this.#options.onThrottle();
    return sleep(this.#options.clock, delayMs).then(() => {
      this.#delayed -= 1;
      return decide();
    });
  }
}
