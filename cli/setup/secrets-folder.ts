// adapter: a folder with a cluster's CA, its nodes' certificate, the admin's password and ready settings for
// clients. The CA and the password are created once and then kept. Each file is replaced atomically, so a
// run that was interrupted can be repeated, and a running node never reads half a certificate.
import { randomBytes, X509Certificate } from "node:crypto";
import { chmodSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { createAuthority, issueCertificate, type KeyPair } from "../../base/real/tls/authority.ts";
import { nodeCommonName } from "../../services/security/secure-settings.ts";
import { UsageError } from "../usage-error.ts";
import { clientJson, javaProperties, kcatProperties } from "./file-texts.ts";

const authorityDays = 3_650;
const dayMs = 86_400_000;

export interface Secrets {
  /** The content of ca.pem, which holds two authorities while one replaces the other. */
  readonly trusted: string;
  readonly node: KeyPair;
  readonly expires: Date;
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
  async issue(options: { hosts: readonly string[]; days: number; bootstrap: string }): Promise<Secrets> {
    const { hosts, days, bootstrap } = options;
    this.write(".gitignore", "*\n");
    const authority = await this.#authority(days);
    const password = this.secret("admin.password");
    const node = await issueCertificate(authority, { commonName: nodeCommonName, hosts, days });
    const login = { bootstrap, caFile: this.at("ca.pem"), password };
    this.write("client.properties", javaProperties(login));
    this.write("client.json", clientJson(login));
    this.write("kcat.conf", kcatProperties(login));
    const expires = new X509Certificate(node.certificate).validToDate;
    return { trusted: this.#read("ca.pem"), node, expires, password };
  }

  /** ca.key also holds the certificate, so that the pair is written, and can be replaced, in one step. */
  async #authority(days: number): Promise<KeyPair> {
    const [keyFile, trustFile] = [this.at("ca.key"), this.at("ca.pem")];
    if (!existsSync(keyFile)) {
      if (existsSync(trustFile))
        throw new UsageError(`${keyFile} is missing; put it back, because it signs the nodes' certificate`);
      // A name of its own, so that an error tells an old CA from its replacement.
      const commonName = `Ottla CA ${randomBytes(4).toString("hex")}`;
      const { key, certificate } = await createAuthority({ commonName, days: authorityDays });
      this.write("ca.key", `${key}${certificate}`);
    }
    const text = this.#read("ca.key");
    const [key] = pemBlocks(text, "PRIVATE KEY");
    const [certificate] = pemBlocks(text, "CERTIFICATE");
    if (key === undefined || certificate === undefined)
      throw new UsageError(`${keyFile} must hold the CA's private key and its certificate, as PEM`);
    if (!existsSync(trustFile)) this.write("ca.pem", certificate, 0o644);
    const bare = (pem: string): string => pem.replaceAll(/\s/g, "");
    if (!bare(this.#read("ca.pem")).includes(bare(certificate)))
      throw new UsageError(`${trustFile} lacks the certificate in ca.key, so nobody would trust the nodes`);
    const { validToDate } = new X509Certificate(certificate);
    if (validToDate.getTime() < Date.now() + days * dayMs) {
      throw new UsageError(
        `the CA in ${keyFile} expires on ${validToDate.toISOString().slice(0, 10)}, before a certificate ` +
          `for ${days} days would; replace the CA, or ask for fewer days`,
      );
    }
    return { key, certificate };
  }

  #read(name: string): string {
    return readFileSync(this.at(name), "utf8");
  }
}

function pemBlocks(text: string, label: string): string[] {
  const blocks = text.match(new RegExp(`-----BEGIN ${label}-----[^-]+-----END ${label}-----`, "g")) ?? [];
  return blocks.map((block) => `${block}\n`);
}
