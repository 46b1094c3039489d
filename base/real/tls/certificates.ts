// adapter: reads the names and the validity period of a certificate.
import type { X509Certificate } from "node:crypto";
import { certificateNames } from "../../formats/certificate-names.ts";
import type { CertificateInfo } from "../../ports/tls.ts";

/** Takes PEM (the first certificate counts) or DER. */
export function parseCertificate(certificate: string | Uint8Array): X509Certificate {
  return new (process.getBuiltinModule("node:crypto").X509Certificate)(certificate);
}

export function certificateInfo(certificate: X509Certificate): CertificateInfo {
  // Node quotes a name that contains a comma, and escapes the comma.
  const names = (certificate.subjectAltName ?? "").split(", ");
  return {
    ...certificateNames(certificate.raw),
    names: names.flatMap((name) => /^(?:DNS|IP Address):(.+)$/.exec(name)?.[1] ?? []),
    validFromMs: Date.parse(certificate.validFrom),
    validToMs: Date.parse(certificate.validTo),
  };
}

/** Completes "the certificate ...". Null while it is valid. */
export function validityProblem({ validFromMs, validToMs }: CertificateInfo): string | null {
  // Not Date.now(), which a test of the user's may have frozen. OpenSSL reads the real clock.
  const nowMs = wallClockMs();
  if (nowMs > validToMs) return `expired on ${new Date(validToMs).toISOString()}`;
  return nowMs < validFromMs ? `is not valid before ${new Date(validFromMs).toISOString()}` : null;
}

/** For messages. Whoever made the certificate chose this text, so control characters are escaped. */
export function quoted(name: string): string {
  return JSON.stringify(name.length > 200 ? `${name.slice(0, 200)}...` : name);
}

export function wallClockMs(): number {
  const { clock } = Date as { clock?: { _Date?: DateConstructor } };
  return (clock?._Date ?? Date).now();
}
