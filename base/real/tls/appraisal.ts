// adapter: examines an end's own certificate as the other end of a handshake would, with OpenSSL's rules.
import type { X509Certificate } from "node:crypto";
import { extensionBits } from "../../formats/certificate-names.ts";
import type { Appraisal, CertificateInfo, ChainLink } from "../../ports/tls.ts";
import { certificateInfo, validityProblem } from "./certificates.ts";
import { nodeTls } from "./context.ts";

const keyUsage = { oid: "2.5.29.15", digitalSignature: 0x80, keyEncipherment: 0x20, keyAgreement: 0x08 };
const netscapeType = { oid: "2.16.840.1.113730.1.1", client: 0x80, server: 0x40 };
const extendedKeyUsage = { server: "1.3.6.1.5.5.7.3.1", client: "1.3.6.1.5.5.7.3.2" };

/**
 * `chain` begins with the end's own certificate. The result is kept until a certificate expires or becomes
 * valid, which may change the path.
 */
export function appraiser(
  chain: readonly X509Certificate[],
  trusted: readonly X509Certificate[],
): () => Appraisal {
  let infos: CertificateInfo[] | null = null;
  let last: { readonly validities: string; readonly appraisal: Appraisal } | null = null;
  return () => {
    infos ??= [...chain, ...trusted].map(certificateInfo);
    const validities = infos.map((info) => validityProblem(info) === null).join();
    if (last?.validities !== validities) last = { validities, appraisal: appraise(chain, trusted) };
    return last.appraisal;
  };
}

function appraise(chain: readonly X509Certificate[], trusted: readonly X509Certificate[]): Appraisal {
  const isTrusted = (one: X509Certificate): boolean => trusted.some(({ raw }) => raw.equals(one.raw));
  const path = [chain[0]!];
  for (const link of path) {
    if (isTrusted(link)) break;
    const issuers = [...trusted, ...chain.filter(({ ca }) => ca)].filter(
      (issuer) => !path.includes(issuer) && link.checkIssued(issuer) && link.verify(issuer.publicKey),
    );
    // An authority that was renewed with the same key has several certificates.
    const issuer = issuers.find((one) => validityProblem(certificateInfo(one)) === null) ?? issuers[0];
    if (issuer !== undefined) path.push(issuer);
  }
  const described = path[0]!.toLegacyObject();
  return {
    path: path.map((certificate, index) => linkOf(certificate, index === 0)),
    isTrusted: isTrusted(path.at(-1)!),
    trustedKeys: trusted.map(keyIdOf),
    isValidFor: (host) => nodeTls().checkServerIdentity(host, described) === undefined,
  };
}

function linkOf(certificate: X509Certificate, isOwn: boolean): ChainLink {
  const lacks = (side: "server" | "client"): string | null => {
    // Despite its name, this is the extended key usage. It restricts authorities too.
    if (certificate.keyUsage?.includes(extendedKeyUsage[side]) === false)
      return `the extended key usage ${side}Auth`;
    if (!isOwn) return null;
    const allows = (oid: string, bits: number) =>
      ((extensionBits(certificate.raw, oid) ?? bits) & bits) !== 0;
    const usable = keyUsage.digitalSignature | keyUsage.keyAgreement;
    if (!allows(keyUsage.oid, side === "server" ? usable | keyUsage.keyEncipherment : usable))
      return "the key usage digitalSignature";
    return allows(netscapeType.oid, netscapeType[side]) ? null : `the Netscape certificate type ${side}`;
  };
  const keyId = keyIdOf(certificate);
  return {
    ...certificateInfo(certificate),
    keyId,
    lacks: { server: lacks("server"), client: lacks("client") },
  };
}

export function keyIdOf(certificate: X509Certificate): string {
  const { hash } = process.getBuiltinModule("node:crypto");
  try {
    return hash("sha256", certificate.publicKey.export({ type: "spki", format: "der" })).slice(0, 16);
  } catch {
    // A bundle may hold an authority whose kind of key OpenSSL does not know.
    return hash("sha256", certificate.raw).slice(0, 16);
  }
}
