// test: a temporary folder with a CA, certificates and other files for tests of TLS and logins.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  createAuthority,
  issueCertificate,
  type KeyPair,
  type LeafOptions,
} from "../../base/real/tls/authority.ts";

export interface IssuedFiles {
  readonly certFile: string;
  readonly keyFile: string;
  /** The key and the certificate in one file. */
  readonly keyStore: string;
}

export class PemFiles {
  readonly folder = mkdtempSync(join(tmpdir(), "ottla-pem-"));
  readonly caFile: string;
  readonly #authority: KeyPair;

  private constructor(authority: KeyPair) {
    this.#authority = authority;
    this.caFile = this.write("ca.pem", authority.certificate);
  }

  static async create(): Promise<PemFiles> {
    return new PemFiles(await createAuthority());
  }

  /** Returns the file's path. */
  write(name: string, content: string): string {
    const path = join(this.folder, name);
    writeFileSync(path, content);
    return path;
  }

  /** By default for this machine's loopback. Issuing a name again replaces its files. */
  async issue(name: string, options: Partial<LeafOptions> = {}): Promise<IssuedFiles> {
    const leaf = { commonName: name, hosts: ["127.0.0.1", "localhost"], ...options };
    const { key, certificate } = await issueCertificate(this.#authority, leaf);
    return {
      certFile: this.write(`${name}.crt`, certificate),
      keyFile: this.write(`${name}.key`, key),
      keyStore: this.write(`${name}.pem`, `${key}\n${certificate}`),
    };
  }

  [Symbol.dispose](): void {
    rmSync(this.folder, { recursive: true, force: true });
  }
}
