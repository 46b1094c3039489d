// test: a node in its own process, with a listener for mutual TLS, one for plain text, and TLS for its peers.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { vi } from "vitest";
import { freePort } from "../../base/real/free-ports.ts";
import { createAuthority, issueCertificate, type KeyPair } from "../../base/real/tls/authority.ts";
import { runCommand } from "../process/command.ts";
import { temporaryFolder } from "../process/running-cluster.ts";

export class TlsNode implements AsyncDisposable {
  readonly #folder = temporaryFolder("tls-node");
  readonly ca: KeyPair;
  readonly secure: string;
  readonly plain: string;
  readonly peer: string;
  readonly command: ReturnType<typeof runCommand>;

  static async launch(settings: Readonly<Record<string, string>> = {}): Promise<TlsNode> {
    const ca = await createAuthority();
    const own = await issueCertificate(ca, { commonName: "broker", hosts: ["127.0.0.1"] });
    return new TlsNode(ca, own, [await freePort(), await freePort(), await freePort()], settings);
  }

  private constructor(
    ca: KeyPair,
    own: KeyPair,
    ports: number[],
    settings: Readonly<Record<string, string>>,
  ) {
    this.ca = ca;
    this.secure = `127.0.0.1:${ports[0]}`;
    this.plain = `127.0.0.1:${ports[1]}`;
    this.peer = `127.0.0.1:${ports[2]}`;
    const all = {
      "node.id": "1",
      "log.dirs": join(this.#folder.path, "data"),
      listeners: `SSL://${this.secure},PLAINTEXT://${this.plain},CONTROLLER://${this.peer}`,
      "controller.listener.names": "CONTROLLER",
      "listener.security.protocol.map": "CONTROLLER:SSL",
      "ssl.keystore.location": this.file("broker.pem", own.key + own.certificate),
      "ssl.truststore.location": this.file("ca.pem", ca.certificate),
      "ssl.client.auth": "required",
      ...settings,
    };
    this.command = runCommand(["start", ...Object.entries(all).flatMap((pair) => ["--set", pair.join("=")])]);
  }

  async logged(text: string): Promise<void> {
    const isThere = (): void => {
      if (!this.command.output().includes(text)) throw new Error(`no "${text}" in: ${this.command.output()}`);
    };
    await vi.waitFor(isThere, { timeout: 60_000, interval: 20 });
  }

  /** Writes a file into the node's folder, and returns its path. */
  file(name: string, text: string): string {
    const path = join(this.#folder.path, name);
    writeFileSync(path, text);
    return path;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.command.stop();
    this.#folder[Symbol.dispose]();
  }
}
