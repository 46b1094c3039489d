// A folder with a cluster's CA, its nodes' certificate, the admin's password and ready settings for
// clients. The CA and the password are created once and then kept. Each file is replaced atomically, so a
// run that was interrupted can be repeated, and a running node never reads half a certificate.
import { createPrivateKey, randomBytes, X509Certificate } from "node:crypto";
import { chmodSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { createAuthority, issueCertificate, type KeyPair } from "../../../../base/real/tls/authority.ts";
import { nodeCommonName } from "../../../../services/security/secure-settings.ts";
import { UsageError } from "../../usage-error.ts";
import { clientJson, javaProperties, kcatProperties, nodeSettings } from "./file-texts.ts";
import type { CaStep } from "./targets.ts";

const authorityDays = 3_650;
const nextKey = "ca-next.key";

interface IssueOptions {
  readonly hosts: readonly string[];
  readonly days: number;
  readonly bootstrap: string;
  readonly caStep?: CaStep | undefined;
}

export interface Secrets {
  /** The content of ca.pem, which holds two authorities while one replaces the other. */
  readonly trusted: string;
  readonly node: KeyPair;
  /** When the certificate or its CA expires. */
  readonly expires: Date;
  /** The CA expires first, so a renewal cannot extend `expires`. */
  readonly endsWithAuthority: boolean;
  readonly password: string;
}

export class SecretsFolder {
  readonly path: string;

  /** Creates the folder, and closes it to other users. */
  constructor(path: string) {
    this.path = resolve(path);
    mkdirSync(this.path, { recursive: true });
    chmodSync(this.path, 0o700);
  }

  at(name: string): string {
    return join(this.path, name);
  }

  write(name: string, text: string, mode = 0o600): void {
    const temporary = this.at(`${name}.new`);
    rmSync(temporary, { force: true });
    writeFileSync(temporary, text, { mode: 0o600, flag: "wx", flush: true });
    chmodSync(temporary, mode);
    renameSync(temporary, this.at(name));
  }

  /** Returns the random secret in this file, which is created if it is missing. Throws UsageError. */
  secret(name: string): string {
    if (!existsSync(this.at(name))) this.write(name, `${randomBytes(24).toString("hex")}\n`);
    const text = this.#read(name).replace(/\r?\n$/, "");
    if (/^.+$/.test(text)) return text;
    throw new UsageError(`${this.at(name)} must hold one line of text`);
  }

  /** Issues a new certificate for the nodes, and writes the clients' files. Throws UsageError. */
  async issue({ hosts, days, bootstrap, caStep }: IssueOptions): Promise<Secrets> {
    this.write(".gitignore", "*\n");
    if (caStep !== undefined) await this.#replaceAuthority(caStep);
    const authority = await this.#authority();
    if (expiryMs(authority) < Date.now() && caStep !== "trust") {
      throw new UsageError(
        `the CA in ${this.at("ca.key")} has expired; replace it with ottla security init --replace-ca`,
      );
    }
    const password = this.secret("admin.password");
    const node = await issueCertificate(authority, { commonName: nodeCommonName, hosts, days });
    const login = { bootstrap, caFile: this.at("ca.pem"), password };
    this.write("client.properties", javaProperties(login));
    this.write("client.json", clientJson(login));
    this.write("kcat.conf", kcatProperties(login));
    const expires = new Date(Math.min(expiryMs(node), expiryMs(authority)));
    const endsWithAuthority = expiryMs(authority) < expiryMs(node);
    return { trusted: this.#read("ca.pem"), node, expires, endsWithAuthority, password };
  }

  /** ca.key also holds the certificate, so that the pair is written and replaced in one step. */
  async #authority(): Promise<KeyPair> {
    const keyFile = this.at("ca.key");
    const trustFile = this.at("ca.pem");
    if (!existsSync(keyFile)) {
      if (existsSync(trustFile))
        throw new UsageError(`${keyFile} is missing; put it back, because it signs the nodes' certificate`);
      await this.#createAuthority("ca.key");
    }
    const authority = this.#readAuthority("ca.key");
    if (!existsSync(trustFile)) this.write("ca.pem", authority.certificate, 0o644);
    if (this.#isTrusted(authority)) return authority;
    throw new UsageError(`${trustFile} lacks the certificate in ca.key, so nobody would trust the nodes`);
  }

  /** A step can be repeated, but not skipped: nodes and clients would stop trusting each other. */
  async #replaceAuthority(step: CaStep): Promise<void> {
    const current = await this.#authority();
    const hasNext = existsSync(this.at(nextKey));
    if (step === "trust") {
      if (!hasNext) await this.#createAuthority(nextKey);
      const next = this.#readAuthority(nextKey);
      if (!this.#isTrusted(next)) this.write("ca.pem", `${this.#read("ca.pem")}\n${next.certificate}`, 0o644);
    } else if (step === "finish") {
      if (hasNext) throw new UsageError("the new CA does not sign yet; run --replace-ca sign first");
      this.write("ca.pem", current.certificate, 0o644);
    } else if (hasNext && this.#isTrusted(this.#readAuthority(nextKey))) {
      renameSync(this.at(nextKey), this.at("ca.key"));
    } else if (hasNext || pemBlocks(this.#read("ca.pem"), "CERTIFICATE").length === 1) {
      throw new UsageError("nobody trusts a new CA yet; run --replace-ca trust first");
    }
  }

  async #createAuthority(name: string): Promise<void> {
    // A name of its own, so that an error tells a CA from its replacement.
    const commonName = `Ottla CA ${randomBytes(4).toString("hex")}`;
    const { key, certificate } = await createAuthority({ commonName, days: authorityDays });
    this.write(name, `${key}${certificate}`);
  }

  #readAuthority(name: string): KeyPair {
    const text = this.#read(name);
    const [key] = pemBlocks(text, "PRIVATE KEY");
    const [certificate] = pemBlocks(text, "CERTIFICATE");
    try {
      if (new X509Certificate(certificate!).checkPrivateKey(createPrivateKey(key!)))
        return { key: key!, certificate: certificate! };
    } catch {
      // Reported below.
    }
    throw new UsageError(
      `${this.at(name)} is damaged: it must hold the CA's key and certificate; restore it`,
    );
  }

  #isTrusted({ certificate }: KeyPair): boolean {
    const bare = (pem: string): string => pem.replaceAll(/\s/g, "");
    return bare(this.#read("ca.pem")).includes(bare(certificate));
  }

  #read(name: string): string {
    return readFileSync(this.at(name), "utf8");
  }
}

function expiryMs({ certificate }: KeyPair): number {
  return new X509Certificate(certificate).validToDate.getTime();
}

function pemBlocks(text: string, label: string): string[] {
  const blocks = text.match(new RegExp(`-----BEGIN ${label}-----[^-]+-----END ${label}-----`, "g")) ?? [];
  return blocks.map((block) => `${block}\n`);
}

export interface DevSecurity {
  /** For every broker. */
  readonly settings: Readonly<Record<string, string>>;
  /** The admin's client.properties. */
  readonly commandConfig: string;
}

/**
 * Secures the cluster of `ottla dev --secure`. It keeps the CA and the password of an earlier start, and
 * issues a new certificate each time, so that it never expires.
 */
export async function secureDevCluster(clusterPath: string, bootstrap: string): Promise<DevSecurity> {
  const folder = new SecretsFolder(join(clusterPath, "security"));
  const { node } = await folder.issue({ hosts: ["127.0.0.1", "localhost"], days: 365, bootstrap });
  folder.write("node.pem", `${node.key}${node.certificate}`);
  // Without a controller listener, this setting gives the connections between nodes mutual TLS.
  const settings = { ...nodeSettings(folder.path), "inter.broker.listener.name": "SASL_SSL" };
  return { settings, commandConfig: folder.at("client.properties") };
}
