// A throwaway authority and node certificate, as settings that Ottla and Apache Kafka both accept.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createAuthority, issueCertificate } from "../../../base/real/tls/authority.ts";
import { scratchFolder } from "../child.ts";

export interface TlsFiles extends Disposable {
  /** Mutual TLS between nodes, and `protocol` on the listener for clients. */
  settings(protocol: "SSL" | "SASL_SSL"): Record<string, string>;
  readonly ssl: { readonly ca: string };
}

export async function createTlsFiles(within: string): Promise<TlsFiles> {
  const authority = await createAuthority({ commonName: "ottla-bench" });
  const node = await issueCertificate(authority, { commonName: "node", hosts: ["127.0.0.1", "localhost"] });
  const folder = scratchFolder(within, "ottla-bench-tls-");
  const keyStore = join(folder.path, "node.pem");
  const trustStore = join(folder.path, "ca.pem");
  writeFileSync(keyStore, `${node.key}\n${node.certificate}`, { mode: 0o600 });
  writeFileSync(trustStore, authority.certificate);
  return {
    // Both launchers name their listener PLAINTEXT, whatever its protocol is.
    settings: (protocol) => ({
      "listener.security.protocol.map": `PLAINTEXT:${protocol},CONTROLLER:SSL`,
      "ssl.keystore.type": "PEM",
      "ssl.keystore.location": keyStore,
      "ssl.truststore.type": "PEM",
      "ssl.truststore.location": trustStore,
    }),
    ssl: { ca: authority.certificate },
    [Symbol.dispose]: folder[Symbol.dispose],
  };
}
