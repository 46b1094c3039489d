// adapter: a small certificate authority, for development clusters, generated deployments and tests. Keys are
// ECDSA P-256, which every Kafka client supports and which is cheap in handshakes.
import { isIP } from "node:net";
import type * as X509 from "@peculiar/x509";
import { wallClockMs } from "./certificates.ts";

/** Both in PEM. The key is PKCS8 and not encrypted. */
export interface KeyPair {
  readonly key: string;
  readonly certificate: string;
}

export interface CertificateOptions {
  /** The subject becomes `CN=commonName`, or `CN=commonName,O=organization`. */
  readonly commonName: string;
  readonly organization?: string | undefined;
  /** From now. Negative: it expired that many days ago. Default: 3650 for an authority, otherwise 365. */
  readonly days?: number | undefined;
  /** Default: an hour before now, to allow for clocks that are behind. */
  readonly validFromMs?: number | undefined;
}

export interface LeafOptions extends CertificateOptions {
  /** The host names and IP addresses for which it is valid. */
  readonly hosts?: readonly string[] | undefined;
  /** Default: both, which nodes need. */
  readonly usage?: "server" | "client" | "both" | undefined;
}

const algorithm = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
const hourMs = 3_600_000;

/** With `parent`, an intermediate authority. */
export async function createAuthority(
  options: CertificateOptions = { commonName: "Ottla CA" },
  parent?: KeyPair,
): Promise<KeyPair> {
  const x509 = await library();
  return create({ ...options, days: options.days ?? 3650 }, parent, [
    new x509.BasicConstraintsExtension(true, undefined, true),
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
  ]);
}

export async function issueCertificate(authority: KeyPair, options: LeafOptions): Promise<KeyPair> {
  const x509 = await library();
  const { hosts = [], usage = "both" } = options;
  const names = [...new Set(hosts)].map(
    (value) => ({ type: isIP(value) === 0 ? "dns" : "ip", value }) as const,
  );
  return create(options, authority, [
    new x509.BasicConstraintsExtension(false, undefined, true),
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
    new x509.ExtendedKeyUsageExtension([
      ...(usage === "client" ? [] : [x509.ExtendedKeyUsage.serverAuth]),
      ...(usage === "server" ? [] : [x509.ExtendedKeyUsage.clientAuth]),
    ]),
    ...(names.length === 0 ? [] : [new x509.SubjectAlternativeNameExtension(names)]),
  ]);
}

async function library(): Promise<typeof X509> {
  await import("reflect-metadata");
  return import("@peculiar/x509");
}

async function create(
  options: CertificateOptions,
  issuer: KeyPair | undefined,
  extensions: X509.Extension[],
): Promise<KeyPair> {
  const x509 = await library();
  const { createPrivateKey, KeyObject, webcrypto } = process.getBuiltinModule("node:crypto");
  const keys = await webcrypto.subtle.generateKey(algorithm, true, ["sign", "verify"]);
  const { commonName, organization, days = 365 } = options;
  const subject = new x509.Name([
    ...(organization === undefined ? [] : [{ O: [{ utf8String: organization }] }]),
    { CN: [{ utf8String: commonName }] },
  ]);
  const signer = issuer && new x509.X509Certificate(issuer.certificate);
  const signingKey = issuer
    ? createPrivateKey(issuer.key).toCryptoKey(algorithm, false, ["sign"])
    : keys.privateKey;
  const nowMs = wallClockMs();
  const validToMs = nowMs + days * 24 * hourMs;
  const certificate = await x509.X509CertificateGenerator.create({
    subject,
    issuer: signer?.subjectName ?? subject,
    notBefore: new Date(options.validFromMs ?? Math.min(nowMs, validToMs) - hourMs),
    notAfter: new Date(validToMs),
    publicKey: keys.publicKey,
    signingKey,
    signingAlgorithm: algorithm,
    extensions: [
      ...extensions,
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(signer?.publicKey ?? keys.publicKey),
    ],
  });
  return {
    key: KeyObject.from(keys.privateKey).export({ type: "pkcs8", format: "pem" }).toString(),
    certificate: `${certificate.toString("pem")}\n`,
  };
}
