// adapter: the certificates and the admin's password of a test cluster with `secure: true`. They exist only
// in memory.
import { randomBytes } from "node:crypto";
import { createAuthority, issueCertificate } from "../../base/real/tls/authority.ts";
import { nodeCommonName, secureSettings } from "../security/secure-settings.ts";
import type { Settings } from "./cluster-options.ts";

export interface ClusterSecurity {
  /** The certificate that clients must trust, as PEM. */
  readonly ca: string;
  readonly adminPassword: string;
  /** For every broker. */
  readonly settings: Settings;
}

export async function createClusterSecurity(host: string): Promise<ClusterSecurity> {
  const authority = await createAuthority({ commonName: "Ottla test CA" });
  const node = await issueCertificate(authority, { commonName: nodeCommonName, hosts: [host, "localhost"] });
  const adminPassword = randomBytes(24).toString("hex");
  const settings = {
    ...secureSettings,
    "ottla.bootstrap.password": adminPassword,
    "ssl.keystore.type": "PEM",
    "ssl.keystore.key": node.key,
    "ssl.keystore.certificate.chain": node.certificate,
    "ssl.truststore.type": "PEM",
    "ssl.truststore.certificates": authority.certificate,
  };
  return { ca: authority.certificate, adminPassword, settings };
}
