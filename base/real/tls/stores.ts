// adapter: reads keys and certificates from PEM, PKCS12 and JKS. The format is recognized by content, because
// keytool writes PKCS12 even into files named .jks.
import type { KeyObject, X509Certificate } from "node:crypto";
import { TlsError } from "../../tls-error.ts";
import { loadLibrary } from "../load-library.ts";
import { parseCertificate } from "./certificates.ts";

export interface StoreFile {
  /** The setting and the path, for messages. */
  readonly label: string;
  readonly bytes: Buffer;
}

export interface Store {
  readonly certificates: readonly X509Certificate[];
  /** For use as a trust store. As in Java, without the authorities that are only in a key's chain. */
  readonly anchors?: readonly X509Certificate[];
  /** Decrypts the keys. A trust store's are never needed. */
  keys(password: string | undefined): KeyObject[];
}

interface JksEntry {
  readonly cert?: { readonly value: Buffer };
  readonly chain?: readonly { readonly value: Buffer }[];
  readonly protectedPrivateKey?: Buffer;
}

/** node-forge's form of a key or certificate, and of an ASN.1 element. */
interface Pkcs12Bag {
  readonly attributes: { readonly localKeyId?: unknown; readonly trustedKeyUsage?: unknown };
  readonly cert?: { readonly tbsCertificate: Asn1; readonly signature: string } | null;
}

interface Asn1 {
  readonly type: number;
  readonly value: readonly Asn1[];
}

interface Pkcs12Parser {
  parse(): Pkcs12Bag[];
  toPem(bags: object[]): Record<string, { readonly ca?: string; readonly key?: string }>;
}

const jksMagic = "feedfeed";
const jceksMagic = "cececece";
/** The attribute with which Java marks a trusted certificate in PKCS12. */
const trustedKeyUsage = "2.16.840.1.113894.746875.1.1";
const derSequence = 0x30;
const asn1Types = { bitString: 3, sequence: 16 };

/** Throws TlsError. */
export function readStore(file: StoreFile, password: string | undefined): Store {
  const { bytes } = file;
  const magic = bytes.toString("hex", 0, 4);
  if (bytes.length === 0) throw storeError(file, "it is empty");
  if (magic === jksMagic) return readJks(file, password);
  if (magic === jceksMagic) {
    const command = "keytool -importkeystore -srckeystore OLD -destkeystore NEW -deststoretype PKCS12";
    throw storeError(file, `JCEKS stores are not supported; convert it with: ${command}`);
  }
  if (bytes[0] === derSequence && bytes[1]! >= 0x80) return readDer(file) ?? readPkcs12(file, password);
  if (bytes.includes("-----BEGIN ")) return readPem(file, bytes.toString("latin1"));
  throw storeError(file, "it is not PEM, PKCS12 or JKS; PEM text begins with -----BEGIN");
}

export function storeError(file: { readonly label: string }, problem: string): TlsError {
  return new TlsError("settings", `${file.label}: ${problem}`);
}

function readPem(file: StoreFile, text: string): Store {
  // Settings often have spaces or a literal \n where the line breaks were.
  const unescaped = text.replace(/\\[nr]/g, "\n");
  const blocks = [
    ...unescaped.matchAll(/-----BEGIN ([A-Z0-9 ]+)-----((?:(?!-----)[\s\S])*)-----END \1-----/g),
  ];
  if (blocks.length !== unescaped.split("-----BEGIN ").length - 1)
    throw storeError(file, "a PEM block has no END line; the text may have been cut off");
  const withLabel = (pattern: RegExp): string[] =>
    blocks.filter((block) => pattern.test(block[1]!)).map((block) => pemOf(block[1]!, block[2]!));
  return {
    certificates: withLabel(/CERTIFICATE$/).map((pem) => certificateIn(file, pem)),
    keys: (password) => withLabel(/PRIVATE KEY$/).map((pem) => keyIn(file, pem, password)),
  };
}

function pemOf(label: string, body: string): string {
  // OpenSSL's traditional encrypted keys have two header lines.
  const header = /^\s*(Proc-Type: \S+)\s+(DEK-Info: \S+)/.exec(body);
  const base64 = body.slice(header?.[0].length ?? 0).replace(/[\s\\]/g, "");
  const headerLines = header === null ? [] : [header[1], header[2], ""];
  const lines = [...headerLines, ...(base64.match(/.{1,64}/g) ?? [])];
  return `-----BEGIN ${label}-----\n${lines.join("\n")}\n-----END ${label}-----\n`;
}

function certificateIn(file: StoreFile, certificate: string | Uint8Array): X509Certificate {
  try {
    return parseCertificate(certificate);
  } catch {
    throw storeError(file, "a certificate in it is damaged");
  }
}

function keyIn(file: StoreFile, pem: string, password: string | undefined): KeyObject {
  const isEncrypted = /^-----BEGIN ENCRYPTED|^Proc-Type:/m.test(pem);
  if (isEncrypted && password === undefined)
    throw storeError(file, "the private key is encrypted, and no key password is set");
  try {
    return process.getBuiltinModule("node:crypto").createPrivateKey({ key: pem, passphrase: password ?? "" });
  } catch {
    throw storeError(file, isEncrypted ? "the key password is wrong" : "the private key is damaged");
  }
}

/** A single certificate, as `keytool -exportcert` writes it. */
function readDer(file: StoreFile): Store | null {
  try {
    return { certificates: [parseCertificate(file.bytes)], keys: () => [] };
  } catch {
    return null;
  }
}

/** As in Java, a store can be read without its password, which only guards its integrity. */
function readJks(file: StoreFile, password: string | undefined): Store {
  const jks = loadLibrary("jks-js") as {
    parseJks(bytes: Buffer, password: string | undefined): JksEntry[];
    decrypt(key: Buffer, password: string): string;
  };
  let entries: JksEntry[];
  try {
    entries = jks.parseJks(file.bytes, password);
  } catch (error) {
    const isPassword = /password/i.test(String(error));
    throw storeError(file, isPassword ? "the store password is wrong" : "the JKS store is damaged");
  }
  const decrypt = (key: Buffer, keyPassword: string | undefined): KeyObject => {
    if (keyPassword === undefined) throw storeError(file, "the store needs a password, and none is set");
    try {
      return keyIn(file, jks.decrypt(key, keyPassword), undefined);
    } catch (error) {
      if (/Cannot recover key/.test(String(error))) throw storeError(file, "the key password is wrong");
      const command = "keytool -importkeystore -srckeystore OLD -destkeystore NEW -deststoretype PKCS12";
      throw storeError(file, `only RSA and EC keys can be read from JKS; convert it with: ${command}`);
    }
  };
  return {
    certificates: entries
      .flatMap((entry) => entry.chain ?? entry.cert ?? [])
      .map(({ value }) => certificateIn(file, value)),
    anchors: entries
      .flatMap((entry) => entry.chain?.[0] ?? entry.cert ?? [])
      .map(({ value }) => certificateIn(file, value)),
    keys: (keyPassword) =>
      entries.flatMap(({ protectedPrivateKey: key }) => (key === undefined ? [] : decrypt(key, keyPassword))),
  };
}

/** Node reads PKCS12 too, but refuses a trust store, and would trust the authorities inside a key store. */
function readPkcs12(file: StoreFile, password: string | undefined): Store {
  const Parser = loadLibrary("jks-js/lib/keystore/PKCS12Parser.js") as new (
    b: Buffer,
    p?: string,
  ) => Pkcs12Parser;
  const parser = new Parser(file.bytes, password);
  // The parser's node-forge drops the attributes for which it has no name.
  const forge = loadLibrary("node-forge") as { oids: Record<string, string> };
  forge.oids[trustedKeyUsage] = "trustedKeyUsage";
  let parsed: Pkcs12Bag[];
  let entries: { readonly ca?: string; readonly key?: string }[];
  try {
    // `toPem` demands an alias and keeps one certificate for each, so every bag gets its own.
    parsed = parser.parse();
    const bags = parsed.map((bag, at) => ({
      ...withExactCertificate(bag),
      attributes: { friendlyName: [at] },
    }));
    entries = Object.values(parser.toPem(bags));
  } catch (error) {
    throw storeError(file, pkcs12Problem(String(error), password));
  }
  const certificatesIn = (some: typeof entries): X509Certificate[] =>
    some.flatMap(({ ca }) => (ca === undefined ? [] : certificateIn(file, ca)));
  // OpenSSL marks no certificate as trusted, so all count in a store without a key.
  const hasKey = entries.some(({ key }) => key !== undefined);
  const isAnchor = ({ attributes }: Pkcs12Bag): boolean =>
    !hasKey || "localKeyId" in attributes || "trustedKeyUsage" in attributes;
  return {
    certificates: certificatesIn(entries),
    anchors: certificatesIn(entries.filter((_, at) => isAnchor(parsed[at]!))),
    keys: () => entries.flatMap(({ key }) => (key === undefined ? [] : keyIn(file, key, undefined))),
  };
}

/**
 * node-forge takes RSA certificates apart, and gets the parameters of an RSA-PSS signature wrong when it puts
 * them together again. The signed part has a copy of them.
 */
function withExactCertificate(bag: Pkcs12Bag): object {
  if (!bag.cert) return bag;
  const { tbsCertificate: signed, signature } = bag.cert;
  const algorithm = signed.value.find(({ type }) => type === asn1Types.sequence);
  const bits = { tagClass: 0, type: asn1Types.bitString, value: `\0${signature}` };
  const asn1 = {
    tagClass: 0,
    type: asn1Types.sequence,
    constructed: true,
    composed: true,
    value: [signed, algorithm, bits],
  };
  return { ...bag, cert: null, asn1 };
}

function pkcs12Problem(error: string, password: string | undefined): string {
  if (/MAC could not be verified/.test(error))
    return password === undefined
      ? "the store needs a password, and none is set"
      : "the store password is wrong";
  return (
    "it cannot be read as PKCS12: it is damaged, uses an unsupported algorithm, or has a password that is " +
    "wrong or not ASCII. To convert it to PEM: openssl pkcs12 -in OLD -out NEW.pem -noenc"
  );
}
