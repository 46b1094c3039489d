// core: finds the quota that applies to a client, and the account in which its usage is counted. Brokers use
// it for bytes and request time, and the controller for mutations.
//
// Sources: KIP-55 (users), KIP-546 (entities); Kafka's ClientQuotaManager
import { limits } from "../../base/limits.ts";
import { type Quota, type QuotaEntity, type QuotaKey, quotaEntityKey } from "./quota.ts";

/** All quotas of a cluster, by `quotaEntityKey`. */
export type Quotas = ReadonlyMap<string, Quota>;

export interface QuotaClient {
  /** "User:alice" */
  readonly principal: string;
  readonly clientId: string;
}

export interface AppliedQuota {
  readonly limit: number;
  /** Clients with the same account share the limit. */
  readonly account: string;
  /** The client id that the account is for; empty if it has none. */
  readonly clientId: string;
}

/** A client id can have 32 KiB. Under a default quota, ids that agree this far share an account. */
const countedIdLengthMax = 256;

/** Returns the most specific quota that sets `key`, or null if the client is not limited. */
export function findQuota(quotas: Quotas, key: QuotaKey, client: QuotaClient): AppliedQuota | null {
  if (quotas.size === 0) return null;
  const { principal, clientId } = client;
  const user = principal.slice(principal.indexOf(":") + 1);
  const levels: readonly QuotaEntity[] = [
    { user, clientId },
    { user, clientId: null },
    { user },
    { user: null, clientId },
    { user: null, clientId: null },
    { user: null },
    { clientId },
    { clientId: null },
  ];
  for (const level of levels) {
    const limit = quotas.get(quotaEntityKey(level))?.limits[key];
    if (limit === undefined) continue;
    // A default gives each user or client id an account of its own.
    const countedId = level.clientId ?? clientId.slice(0, countedIdLengthMax);
    const counted = {
      ...("user" in level ? { user } : {}),
      ...("clientId" in level ? { clientId: countedId } : {}),
    };
    return { limit, account: quotaEntityKey(counted), clientId: counted.clientId ?? "" };
  }
  return null;
}

export interface Usage {
  /** True if it is no different from a new one. */
  isIdle(nowMs: number): boolean;
}

const sweepIntervalMs = 1_000;

/**
 * The usage of each account. Clients choose their ids freely, so the table is bounded. While it is full, new
 * accounts share one entry: evicting a busy account instead would forgive its debt.
 */
export class QuotaAccounts<T extends Usage> {
  readonly #create: () => T;
  readonly #accounts = new Map<string, T>();
  #overflow: T | null = null;
  #sweptAtMs = Number.NEGATIVE_INFINITY;

  constructor(create: () => T) {
    this.#create = create;
  }

  get size(): number {
    return this.#accounts.size;
  }

  of(account: string, nowMs: number): T {
    const known = this.#accounts.get(account);
    if (known !== undefined) return known;
    if (nowMs - this.#sweptAtMs >= sweepIntervalMs) this.sweep(nowMs);
    if (this.#accounts.size >= limits.quotaAccountsMax) {
      this.#overflow ??= this.#create();
      return this.#overflow;
    }
    const usage = this.#create();
    this.#accounts.set(account, usage);
    return usage;
  }

  /** Forgets idle accounts, and returns the number of the others. */
  sweep(nowMs: number): number {
    this.#sweptAtMs = nowMs;
    for (const [account, usage] of this.#accounts) if (usage.isIdle(nowMs)) this.#accounts.delete(account);
    return this.#accounts.size;
  }
}
