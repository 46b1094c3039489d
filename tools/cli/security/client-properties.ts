// The client.properties of a user, for Ottla's commands and for Java. The brokers and the trusted
// certificates are those of the command's own connection; none of that connection's secrets are copied.

import { resolve } from "node:path";
import { formatJaas } from "../../../base/formats/jaas.ts";
import { formatProperties } from "../../../base/formats/properties.ts";
import { sslOf } from "../../../client/options/address-scheme.ts";
import type { ScramMechanism } from "../../../proto/security/scram-credential.ts";
import type { CommandConnection } from "../options/connection.ts";

export interface Login {
  readonly name: string;
  readonly password: string;
  readonly mechanism: ScramMechanism;
}

function trustProperties(ssl: CommandConnection["ssl"]): Record<string, string> {
  if (typeof ssl !== "object") return {};
  const { caFile, trustStore, ca } = ssl;
  const pem = { "ssl.truststore.type": "PEM" };
  if (caFile !== undefined) return { ...pem, "ssl.truststore.location": resolve(caFile) };
  if (trustStore !== undefined) {
    const isPem = /\.(pem|crt)$/i.test(trustStore.file);
    return { ...(isPem && pem), "ssl.truststore.location": resolve(trustStore.file) };
  }
  if (ca === undefined) return {};
  const texts = [ca].flat().map((one) => (typeof one === "string" ? one : new TextDecoder().decode(one)));
  return { ...pem, "ssl.truststore.certificates": texts.join("\n") };
}

export function clientProperties({ bootstrap, ssl }: CommandConnection, login: Login): string {
  const module = "org.apache.kafka.common.security.scram.ScramLoginModule";
  const options = new Map(Object.entries({ username: login.name, password: login.password }));
  const text = formatProperties({
    "bootstrap.servers": bootstrap,
    "security.protocol": sslOf({ bootstrap, ssl: ssl ?? false }) ? "SASL_SSL" : "SASL_PLAINTEXT",
    "sasl.mechanism": login.mechanism,
    "sasl.jaas.config": formatJaas({ module, options }),
    ...trustProperties(ssl),
  });
  return typeof ssl === "object" && ssl.trustStore?.password
    ? `${text}# add ssl.truststore.password\n`
    : text;
}
