// The contents of the settings files that secure a node, and that log clients in as the admin.
import { formatJaas } from "../../../../base/formats/jaas.ts";
import { formatProperties } from "../../../../base/formats/properties.ts";
import { adminMechanism, adminName, secureSettings } from "../../../../services/security/secure-settings.ts";

export interface AdminLogin {
  readonly bootstrap: string;
  /** Absolute, because Java and kcat resolve a relative path against the working directory. */
  readonly caFile: string;
  readonly password: string;
}

/** The settings of a node that finds node.pem, ca.pem and admin.password in `folder`. */
export function nodeSettings(folder: string): Record<string, string> {
  return {
    "ssl.keystore.type": "PEM",
    "ssl.keystore.location": `${folder}/node.pem`,
    "ssl.truststore.type": "PEM",
    "ssl.truststore.location": `${folder}/ca.pem`,
    ...secureSettings,
    "ottla.bootstrap.password.file": `${folder}/admin.password`,
  };
}

/** For Ottla's commands, and for Java's clients and tools. */
export function javaProperties({ bootstrap, caFile, password }: AdminLogin): string {
  return formatProperties({
    "bootstrap.servers": bootstrap,
    "security.protocol": "SASL_SSL",
    "sasl.mechanism": adminMechanism,
    "sasl.jaas.config": formatJaas({
      module: "org.apache.kafka.common.security.scram.ScramLoginModule",
      options: new Map(Object.entries({ username: adminName, password })),
    }),
    "ssl.truststore.type": "PEM",
    "ssl.truststore.location": caFile,
  });
}

/** For `kcat -F`, whose format has librdkafka's names and no escapes. */
export function kcatProperties({ bootstrap, caFile, password }: AdminLogin): string {
  return [
    `bootstrap.servers=${bootstrap}`,
    "security.protocol=SASL_SSL",
    `sasl.mechanism=${adminMechanism}`,
    `sasl.username=${adminName}`,
    `sasl.password=${password}`,
    `ssl.ca.location=${caFile}\n`,
  ].join("\n");
}

/** The connection options of Ottla's client. */
export function clientJson({ bootstrap, caFile, password }: AdminLogin): string {
  const sasl = { mechanism: adminMechanism.toLowerCase(), username: adminName, password };
  return `${JSON.stringify({ bootstrap, ssl: { caFile }, sasl }, null, 2)}\n`;
}

/** A manifest for `kubectl apply`. */
export function kubernetesSecret(
  { name, namespace, type }: { name: string; namespace: string; type: "Opaque" | "kubernetes.io/tls" },
  data: Readonly<Record<string, string>>,
): string {
  return [
    "apiVersion: v1",
    "kind: Secret",
    `metadata: { name: "${name}", namespace: "${namespace}" }`,
    `type: ${type}`,
    "data:",
    ...Object.entries(data).map(([key, text]) => `  ${key}: ${Buffer.from(text).toString("base64")}`),
    "",
  ].join("\n");
}
