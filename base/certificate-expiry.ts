// core: decides which certificates a process relies on, and what to do before each of them expires.
//
// Every certificate in a key or trust store counts, with two exceptions that keep rotations and bundles of
// public authorities quiet: one that has a successor, and an expired authority that nothing is known to need.
import type { StoredCertificate, TlsMaterial } from "./ports/tls.ts";

export interface CertificateExpiry {
  readonly store: "key" | "trust";
  readonly subject: string;
  /** The setting, with the path if it names a file. */
  readonly origin: string;
  readonly expiresMs: number;
  readonly remedy: string;
}

/**
 * Sorted by expiry. An authority that expired before `sinceMs` counts only if the own certificate needs it,
 * or if it is the last of the trust store.
 */
export function expiriesOf({ details }: TlsMaterial, sinceMs: number): CertificateExpiry[] {
  if (details === undefined) return [];
  const { chain, trusted } = details.stored();
  const ownKeys = new Set(details.appraisal()?.path.map(({ keyId }) => keyId));
  const isNeeded = (one: StoredCertificate): boolean => ownKeys.has(one.keyId) || chain.includes(one);
  // A new key cannot vouch for the own certificate.
  const hasSuccessor = (old: StoredCertificate, others: readonly StoredCertificate[]): boolean =>
    others.some(
      (next) =>
        next.subject === old.subject &&
        next.validFromMs <= old.validToMs &&
        next.validToMs > old.validToMs &&
        (next.keyId === old.keyId || !isNeeded(old)),
    );
  // The other end gets its intermediates from the chain, but has the root itself.
  const presented = chain.filter(
    (one, at) => at === 0 || !hasSuccessor(one, one.subject === one.issuer ? [...chain, ...trusted] : chain),
  );
  const lastMs = Math.max(...trusted.map(({ validToMs }) => validToMs));
  const authorities = trusted.filter(
    (one) => !hasSuccessor(one, trusted) && (isNeeded(one) || one.validToMs >= Math.min(sinceMs, lastMs)),
  );
  const remedyFor = (one: StoredCertificate): string => {
    if (one.keyId === chain[0]?.keyId) return "renew it";
    return `renew it, or ${isNeeded(one) ? "change to a new authority" : "remove it once nothing uses it"}`;
  };
  const expiryOf = (store: CertificateExpiry["store"], one: StoredCertificate): CertificateExpiry => {
    const remedy = remedyFor(one) + (one.isReloaded ? "" : ", and then restart");
    return { store, subject: one.subject, origin: one.origin, expiresMs: one.validToMs, remedy };
  };
  return [
    ...presented.map((one) => expiryOf("key", one)),
    ...authorities.map((one) => expiryOf("trust", one)),
  ].sort((one, other) => one.expiresMs - other.expiresMs);
}
