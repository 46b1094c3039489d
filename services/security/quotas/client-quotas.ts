// core: a broker's quotas for bytes and request time. Each request of a limited client gets a meter, which
// counts what the request uses and yields the throttle time of its response. The connection then reads
// nothing for that long (services/kafka/throttle.ts).
//
// Sources: KIP-13 (bytes), KIP-124 (request time), KIP-219 (respond first, then delay)
import type { QuotaMeter } from "../../../proto/broker-api.ts";
import {
  type AppliedQuota,
  findQuota,
  QuotaAccounts,
  type QuotaClient,
  type Quotas,
} from "../../../proto/security/quota-accounts.ts";
import { type RateWindows, SampledRate } from "./sampled-rate.ts";
import type { QuotaDelay } from "./throttled-clients.ts";

const meteredKeys = ["producer_byte_rate", "consumer_byte_rate", "request_percentage"] as const;
type MeteredKey = (typeof meteredKeys)[number];

/** A response has 32 bits for it. */
const throttleTimeMaxMs = 0x7fffffff;

interface ClientQuotasOptions {
  readonly windows: RateWindows;
  readonly quotas: () => Quotas;
  readonly nowMs: () => number;
  readonly onThrottle: (delay: QuotaDelay) => void;
}

type Accounts = Readonly<Record<MeteredKey, QuotaAccounts<SampledRate>>>;
type AppliedQuotas = Readonly<Record<MeteredKey, AppliedQuota | null>>;

export class ClientQuotas {
  readonly #options: ClientQuotasOptions;
  readonly #accounts: Accounts;
  /** The last lookup of each connection, since its requests nearly always have the same client. */
  readonly #lookups = new WeakMap<object, QuotaClient & { quotas: Quotas; applied: AppliedQuotas | null }>();

  constructor(options: ClientQuotasOptions) {
    this.#options = options;
    const table = (): QuotaAccounts<SampledRate> => new QuotaAccounts(() => new SampledRate(options.windows));
    this.#accounts = {
      producer_byte_rate: table(),
      consumer_byte_rate: table(),
      request_percentage: table(),
    };
  }

  /** Forgets idle accounts, and returns the number of the others. */
  sweep(): number {
    return meteredKeys.reduce((left, key) => left + this.#accounts[key].sweep(this.#options.nowMs()), 0);
  }

  meter(connection: object, principal: string, clientId: string): QuotaMeter | null {
    const quotas = this.#options.quotas();
    if (quotas.size === 0) return null;
    let lookup = this.#lookups.get(connection);
    if (lookup?.quotas !== quotas || lookup.principal !== principal || lookup.clientId !== clientId) {
      lookup = { quotas, principal, clientId, applied: appliedQuotas(quotas, { principal, clientId }) };
      this.#lookups.set(connection, lookup);
    }
    return lookup.applied === null
      ? null
      : new RequestMeter(this.#options, this.#accounts, lookup.applied, principal);
  }
}

function appliedQuotas(quotas: Quotas, client: QuotaClient): AppliedQuotas | null {
  const entries = meteredKeys.map((key) => [key, findQuota(quotas, key, client)] as const);
  return entries.every(([, quota]) => quota === null) ? null : (Object.fromEntries(entries) as AppliedQuotas);
}

class RequestMeter implements QuotaMeter {
  throttleTimeMs = 0;
  readonly #options: ClientQuotasOptions;
  readonly #accounts: Accounts;
  readonly #applied: AppliedQuotas;
  readonly #principal: string;

  constructor(options: ClientQuotasOptions, accounts: Accounts, applied: AppliedQuotas, principal: string) {
    this.#principal = principal;
    this.#options = options;
    this.#accounts = accounts;
    this.#applied = applied;
  }

  get fetchBytesMax(): number {
    const { count, sizeMs } = this.#options.windows;
    const limit = this.#applied.consumer_byte_rate?.limit ?? Number.POSITIVE_INFINITY;
    return Math.floor((limit * Math.max(1, count - 1) * sizeMs) / 1000);
  }

  produced(bytes: number): void {
    this.#count("producer_byte_rate", bytes, throttleTimeMaxMs);
  }

  worked(ms: number): void {
    // The limit is a percentage of one thread, and 10 ms are 1 % of a second.
    this.#count("request_percentage", ms / 10, this.#options.windows.sizeMs);
  }

  admitFetch(bytes: number): boolean {
    const quota = this.#applied.consumer_byte_rate;
    if (quota === null || bytes === 0) return true;
    const nowMs = this.#options.nowMs();
    const rate = this.#accounts.consumer_byte_rate.of(quota.account, nowMs);
    // A batch that is larger than the whole burst would never fit, so an idle account gets anything.
    if (rate.isIdle(nowMs) || rate.delayMs(quota.limit, nowMs, bytes) === 0) {
      this.#count("consumer_byte_rate", bytes, throttleTimeMaxMs);
      return true;
    }
    this.#throttle(
      "consumer_byte_rate",
      Math.min(throttleTimeMaxMs, rate.delayMs(quota.limit, nowMs, bytes)),
    );
    return false;
  }

  #count(key: MeteredKey, amount: number, delayMaxMs: number): void {
    const quota = this.#applied[key];
    if (quota === null) return;
    const nowMs = this.#options.nowMs();
    const rate = this.#accounts[key].of(quota.account, nowMs);
    rate.add(amount, nowMs);
    this.#throttle(key, Math.min(delayMaxMs, rate.delayMs(quota.limit, nowMs)));
  }

  #throttle(key: MeteredKey, delayMs: number): void {
    if (delayMs === 0) return;
    this.throttleTimeMs = Math.max(this.throttleTimeMs, delayMs);
    const { clientId } = this.#applied[key]!;
    this.#options.onThrottle({ quota: key, principal: this.#principal, clientId, delayMs });
  }
}
