// Reads the certificates and keys that TLS settings name, and builds Node's options from them.
import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import type { ConnectionOptions } from "node:tls";
import { fullMessage } from "../../errors.ts";
import { isPem, type TlsSettings, verifiesServer } from "./tls-settings.ts";

/** Not a ConfigError if it fails: a mounted secret may appear later, and the task then recovers. */
async function load(what: string, file: string, toPem: (content: Buffer) => string): Promise<string> {
  try {
    return toPem(await readFile(file));
  } catch (error) {
    throw new Error(`cannot read the ${what} in ${file}: ${fullMessage(error)}`);
  }
}

function certificates(content: Buffer): string {
  const first = new X509Certificate(content);
  return isPem(content.toString()) ? content.toString() : first.toString();
}

/** pgJDBC's keys are PKCS #8 in DER. */
function privateKey(content: Buffer, passphrase: string | null): string {
  const form = isPem(content.toString()) ? {} : ({ format: "der", type: "pkcs8" } as const);
  const key = createPrivateKey({ key: content, ...form, passphrase: passphrase ?? "" });
  return key.export({ format: "pem", type: "pkcs8" }).toString();
}

/** The files are read for every connection, so a renewed certificate needs no restart. */
export async function tlsOptions(tls: TlsSettings): Promise<ConnectionOptions> {
  const { mode, ca, cert, key, keyPassword, versions } = tls;
  const options: ConnectionOptions = {
    rejectUnauthorized: verifiesServer(mode),
    minVersion: versions[0],
    maxVersion: versions.at(-1),
  };
  if (mode !== "verify-full") options.checkServerIdentity = () => undefined;
  if (ca !== null && verifiesServer(mode)) {
    options.ca = isPem(ca) ? ca : await load("CA certificate", ca, certificates);
  }
  if (cert !== null) options.cert = await load("client certificate", cert, certificates);
  if (key !== null) options.key = await load("client key", key, (bytes) => privateKey(bytes, keyPassword));
  return options;
}
