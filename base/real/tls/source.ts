// adapter: loads the keys and certificates of a TlsSpec, and reloads them when their files change.
//
// There is no timer and nothing to close: `current()` compares the files' content, at most once a second.
// Content rather than modification time, because Kubernetes replaces a secret by swapping a symbolic link.
import type { KeyObject, X509Certificate } from "node:crypto";
import { limits } from "../../limits.ts";
import type { StoredCertificate, TlsInput, TlsMaterial, TlsSource, TlsSpec } from "../../ports/tls.ts";
import { monotonicMs } from "../../timers.ts";
import { TlsError } from "../../tls-error.ts";
import { appraiser, keyIdOf } from "./appraisal.ts";
import { certificateInfo, quoted, validityProblem } from "./certificates.ts";
import { secureContextOf } from "./context.ts";
import { readStore, type StoreFile, storeError } from "./stores.ts";

type Files = ReadonlyMap<TlsInput, StoreFile>;

/** Throws TlsError. `checkEveryMs` is for tests. */
export function loadTlsSource(spec: TlsSpec, checkEveryMs: number = limits.tlsReloadCheckMs): TlsSource {
  const inputs = [spec.keyStore, spec.key, spec.certificate, ...(spec.trust ?? [])].filter((i) => !!i);
  const readAll = (): Files => new Map(inputs.map((input) => [input, read(input)]));
  let files = readAll();
  let material = materialOf(spec, files);
  if (!inputs.some((input) => "path" in input)) return { current: () => material };

  let checkedAtMs = monotonicMs();
  /** Read from `files`, but not in use yet. */
  let candidate: TlsMaterial | null = null;
  /** Why `files` could not be read as stores. */
  let damage: unknown = null;
  let reported: string | null = null;
  const reload = (): boolean => {
    const found = readAll();
    if (inputs.some((input) => !found.get(input)!.bytes.equals(files.get(input)!.bytes))) {
      files = found;
      candidate = null;
      reported = null;
      damage = null;
      try {
        candidate = materialOf(spec, found);
      } catch (error) {
        damage = error;
      }
    }
    if (damage !== null) throw damage;
    if (candidate === null) return false;
    checkSuccessor(material, candidate);
    const objection = spec.objectionTo?.(candidate, material) ?? null;
    if (objection !== null) throw new TlsError("settings", objection);
    material = candidate;
    candidate = null;
    return true;
  };
  return {
    current: () => {
      if (monotonicMs() - checkedAtMs < checkEveryMs) return material;
      checkedAtMs = monotonicMs();
      try {
        if (reload()) spec.onReload?.(null);
        reported = null;
      } catch (error) {
        const { message } = error as Error;
        if (message !== reported) spec.onReload?.(error as Error);
        reported = message;
      }
      return material;
    },
    refusal: () => reported,
  };
}

/**
 * A valid certificate is not replaced by one that is expired, or not valid yet. The latter is used once it
 * becomes valid.
 */
function checkSuccessor(old: TlsMaterial, next: TlsMaterial): void {
  const before = old.details?.chain[0];
  const after = next.details?.chain[0];
  if (before === undefined || after === undefined || validityProblem(before) !== null) return;
  const problem = validityProblem(after);
  if (problem !== null)
    throw new TlsError("settings", `the new certificate ${quoted(after.subject)} ${problem}`);
}

function labelOf(input: TlsInput): string {
  return "path" in input ? `${input.name} (${input.path})` : input.name;
}

function read(input: TlsInput): StoreFile {
  if ("content" in input) return { label: input.name, bytes: Buffer.from(input.content) };
  // The text would be a key, which must not get into a message.
  if (/-----BEGIN|\n/.test(input.path) || input.path.length > 1024)
    throw storeError({ label: input.name }, "it must be the path of a file, not the file's content");
  const label = labelOf(input);
  try {
    return { label, bytes: process.getBuiltinModule("node:fs").readFileSync(input.path) };
  } catch (error) {
    const { code = "unknown error" } = error as NodeJS.ErrnoException;
    const problems: Record<string, string> = {
      ENOENT: "the file does not exist",
      EACCES: "this process has no permission to read the file",
      EISDIR: "it is a folder, not a file",
    };
    throw storeError({ label }, problems[code] ?? `the file cannot be read (${code})`);
  }
}

function materialOf(spec: TlsSpec, files: Files): TlsMaterial {
  const own = identityOf(spec, files);
  const authorities = (spec.trust ?? []).flatMap((input) => {
    const file = files.get(input)!;
    const { certificates, anchors = certificates } = readStore(file, spec.trustStorePassword);
    if (anchors.length === 0) throw storeError(file, "it contains no certificate");
    return anchors.map((certificate) => ({ certificate, input }));
  });
  const trusted = authorities.map(({ certificate }) => certificate);
  const storedIn = (input: TlsInput, certificate: X509Certificate): StoredCertificate => ({
    ...certificateInfo(certificate),
    keyId: keyIdOf(certificate),
    origin: labelOf(input),
    isReloaded: "path" in input,
  });
  let stored: Record<"chain" | "trusted", StoredCertificate[]> | null = null;
  const material: TlsMaterial = {
    identity: own && hidden(own.key.export({ type: "pkcs8", format: "pem" }).toString(), own.chain.join("")),
    trusted: trusted.length === 0 ? null : trusted.map(String),
    details: {
      chain: (own?.chain ?? []).map(certificateInfo),
      trusted: trusted.map(certificateInfo),
      appraisal: own === null ? () => null : appraiser(own.chain, trusted),
      stored: () => {
        stored ??= {
          chain: (own?.chain ?? []).map((one) => storedIn((spec.certificate ?? spec.keyStore)!, one)),
          trusted: authorities.map(({ input, certificate }) => storedIn(input, certificate)),
        };
        return stored;
      },
    },
  };
  // OpenSSL has objections of its own, such as a key that is too short.
  secureContextOf({ ...spec, source: { current: () => material } }, "client");
  return material;
}

/** The key is not enumerable, so that neither a log nor `inspect` shows it. */
function hidden(key: string, chain: string): { key: string; chain: string } {
  return Object.defineProperty({ key, chain }, "key", { enumerable: false });
}

function identityOf(spec: TlsSpec, files: Files): { key: KeyObject; chain: X509Certificate[] } | null {
  const { keyStore, key = keyStore, certificate = keyStore } = spec;
  const separate = spec.key ?? spec.certificate;
  if (keyStore !== undefined && separate !== undefined)
    throw new TlsError("settings", `${keyStore.name} and ${separate.name} are both set; remove one of them`);
  if (key === undefined || certificate === undefined) {
    if (separate === undefined) return null;
    const missing = key === undefined ? "private key" : "certificate";
    throw new TlsError("settings", `${separate.name} is set, but its ${missing} is not; set both`);
  }
  const keyFile = files.get(key)!;
  const chainFile = files.get(certificate)!;
  const store = readStore(keyFile, spec.keyStorePassword);
  const keys = store.keys(spec.keyPassword ?? spec.keyStorePassword);
  if (keys.length === 0)
    throw storeError(keyFile, "it contains no private key; is it a trust store or a certificate?");
  const { certificates } = key === certificate ? store : readStore(chainFile, spec.keyStorePassword);
  if (certificates.length === 0) throw storeError(chainFile, "it contains no certificate");
  const pairs = keys.flatMap((one) =>
    certificates.filter((leaf) => leaf.checkPrivateKey(one)).map((leaf) => ({ key: one, leaf })),
  );
  // Some stores also hold their authority's key, or an earlier certificate.
  const isUsual = (leaf: X509Certificate): boolean => !leaf.ca && !validityProblem(certificateInfo(leaf));
  const pair = pairs.find(({ leaf }) => isUsual(leaf)) ?? pairs[0];
  if (pair === undefined) {
    const subject = quoted(certificateInfo(certificates[0]!).subject);
    const where = key === certificate ? "" : ` in ${chainFile.label}`;
    const problem = `the private key does not match the certificate ${subject}${where}`;
    throw storeError(keyFile, `${problem}; use the key for which that certificate was issued`);
  }
  return { key: pair.key, chain: chainFrom(pair.leaf, certificates) };
}

/** Stores list their certificates in any order, and may hold unrelated ones. */
function chainFrom(leaf: X509Certificate, certificates: readonly X509Certificate[]): X509Certificate[] {
  const chain = [leaf];
  // The loop also visits what it appends. A cross-signed authority has several certificates.
  for (const link of chain) {
    for (const issuer of certificates) {
      const isNew = !chain.some((known) => known.raw.equals(issuer.raw));
      if (isNew && link.checkIssued(issuer) && link.verify(issuer.publicKey)) chain.push(issuer);
    }
  }
  return chain;
}
