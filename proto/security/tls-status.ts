// core: what a broker reports about its certificates, for `ottla security check`. DescribeConfigs carries it
// as JSON, like a setting that cannot be changed.
import type { CertificateExpiry } from "../../base/certificate-expiry.ts";

export const tlsStatusName = "ottla.ssl.status";

export interface CertificateFlaw {
  readonly kind: "usage" | "validity" | "name" | "issuer" | "subject";
  /** What is wrong, and the remedy. */
  readonly text: string;
}

/** How a node appears to the others, and whom it accepts. Keys are given as short hashes. */
export interface PeerIdentity {
  readonly subject: string;
  /** Null if no mapping rule applies. */
  readonly principal: string | null;
  /** Of its certificate, and of the authorities above it. */
  readonly keys: readonly string[];
  /** When the first of those certificates expires. */
  readonly expiresMs: number;
  readonly trustedKeys: readonly string[];
  /** Those that it accepts besides its own. */
  readonly listedPrincipals: readonly string[];
}

export interface TlsStatus {
  /** Of the certificates in use. */
  readonly flaws: readonly (CertificateFlaw & { readonly listener: string })[];
  /** Why the files of a store differ from what is in use. The next start has only the files. */
  readonly refusedFiles: readonly string[];
  /** The first certificates to expire in each store. Brokers of 0.5 and earlier do not report them. */
  readonly expiries?: readonly (CertificateExpiry & { readonly listener: string })[];
  /** Null without TLS between nodes. */
  readonly peer: PeerIdentity | null;
}
