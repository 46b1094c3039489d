// core: controller_mutation_rate: limits how many partitions a client creates and deletes. Each account has a
// token bucket. A topic is admitted unless the bucket is overdrawn, and may overdraw it, so that a topic
// larger than the bucket can be created at all.
//
// Source: KIP-599
import { apiByKey } from "../../proto/kafka/apis.ts";
import type { ForwardRequest } from "../../proto/peer/peer-api.ts";
import { findQuota, QuotaAccounts, type Quotas } from "../../proto/security/quota-accounts.ts";

/** The quota as one request sees it. */
export interface MutationQuota {
  /** False: the topic is refused with THROTTLING_QUOTA_EXCEEDED. */
  admit(partitions: number): boolean;
  /** For the response, after all calls of `admit`. */
  readonly throttleTimeMs: number;
}

export const unlimitedMutations: MutationQuota = { admit: () => true, throttleTimeMs: 0 };

const throttleTimeMaxMs = 0x7fffffff;

class TokenBucket {
  /** How many tokens the bucket is short of being full at `#atMs`. */
  #used = 0;
  #atMs = 0;
  #limit = 1;

  take(tokens: number, limit: number, nowMs: number): void {
    this.#used = this.used(nowMs) + tokens;
    this.#atMs = nowMs;
    this.#limit = limit;
  }

  used(nowMs: number): number {
    return Math.max(0, this.#used - (Math.max(0, nowMs - this.#atMs) * this.#limit) / 1000);
  }

  isIdle(nowMs: number): boolean {
    return this.used(nowMs) === 0;
  }
}

/** Requests in older versions are carried out all the same, and their connection is delayed. */
function knowsQuotaError({ apiKey, apiVersion }: Omit<ForwardRequest, "body" | "requestId">): boolean {
  const newErrors = apiByKey(apiKey)?.newErrors ?? [];
  return newErrors.some(({ error, since }) => error === "THROTTLING_QUOTA_EXCEEDED" && apiVersion >= since);
}

export class MutationQuotas {
  readonly #burstMs: number;
  readonly #buckets = new QuotaAccounts(() => new TokenBucket());

  /** A full bucket holds the mutations of `burstMs`. */
  constructor(burstMs: number) {
    this.#burstMs = burstMs;
  }

  /** Forgets the buckets that are full again. */
  sweep(nowMs: number): void {
    this.#buckets.sweep(nowMs);
  }

  forRequest(
    quotas: Quotas,
    request: Omit<ForwardRequest, "body" | "requestId">,
    nowMs: number,
  ): MutationQuota {
    const { principal, clientId } = request;
    const applied = principal ? findQuota(quotas, "controller_mutation_rate", { principal, clientId }) : null;
    if (applied === null) return unlimitedMutations;
    const { limit, account } = applied;
    const mayRefuse = knowsQuotaError(request);
    const bucket = this.#buckets.of(account, nowMs);
    const debtMs = (): number => {
      const exact = Math.round((bucket.used(nowMs) * 1000) / limit - this.#burstMs);
      return Math.min(throttleTimeMaxMs, Math.max(0, exact));
    };
    const quota = {
      throttleTimeMs: 0,
      admit: (partitions: number): boolean => {
        const isAdmitted = !mayRefuse || debtMs() === 0;
        bucket.take(isAdmitted ? partitions : 0, limit, nowMs);
        if (!mayRefuse || !isAdmitted) quota.throttleTimeMs = debtMs();
        return isAdmitted;
      },
    };
    return quota;
  }
}
