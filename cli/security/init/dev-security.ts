// adapter: secures the cluster of `ottla dev --secure`, with files in the cluster's folder.
import { join } from "node:path";
import { nodeSettings } from "./file-texts.ts";
import { SecretsFolder } from "./secrets-folder.ts";

export interface DevSecurity {
  /** For every broker. */
  readonly settings: Readonly<Record<string, string>>;
  /** The admin's client.properties. */
  readonly commandConfig: string;
}

/** Keeps the CA and the password of an earlier start. The certificate is always new, so it never expires. */
export async function secureDevCluster(clusterPath: string, bootstrap: string): Promise<DevSecurity> {
  const folder = new SecretsFolder(join(clusterPath, "security"));
  const { node } = await folder.issue({ hosts: ["127.0.0.1", "localhost"], days: 365, bootstrap });
  folder.write("node.pem", `${node.key}${node.certificate}`);
  // Without a controller listener, this setting gives the connections between nodes mutual TLS.
  const settings = { ...nodeSettings(folder.path), "inter.broker.listener.name": "SASL_SSL" };
  return { settings, commandConfig: folder.at("client.properties") };
}
