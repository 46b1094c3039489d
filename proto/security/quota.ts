// core: client quotas as Kafka defines them: whom they apply to, and what they limit.

export const quotaKeys = [
  "producer_byte_rate",
  "consumer_byte_rate",
  "request_percentage",
  "controller_mutation_rate",
  "connection_creation_rate",
] as const;
export type QuotaKey = (typeof quotaKeys)[number];

/** A user, a client id, both, or an IP address. Null stands for the default of its kind. */
export interface QuotaEntity {
  readonly user?: string | null;
  readonly clientId?: string | null;
  readonly ip?: string | null;
}

export interface Quota {
  readonly entity: QuotaEntity;
  readonly limits: Readonly<Partial<Record<QuotaKey, number>>>;
}

/** The same text for equal entities, and a different one for all others. */
export function quotaEntityKey({ user, clientId, ip }: QuotaEntity): string {
  return JSON.stringify({ user, clientId, ip });
}
