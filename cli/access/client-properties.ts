// adapter: the client.properties of a user, for Ottla's commands and for Java. The brokers and the trusted
// certificates are those of the command's own connection; none of that connection's secrets are copied.
import { resolve } from "node:path";
import { formatJaas } from "../../base/formats/jaas.ts";
import type { ScramMechanism } from "../../proto/security/scram-credential.ts";
import type { CommandConnection } from "../commands/connection.ts";

export interface Login {
  readonly name: string;
  readonly password: string;
  readonly mechanism: ScramMechanism;
}

/** Java reads the file as ISO 8859-1, so everything but ASCII is escaped. */
function propertyLine(name: string, value: string): string {
  const escaped = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return `${name}=${value
    .replaceAll("\\", "\\\\")
    .replaceAll("\n", "\\n")
    .replace(/[^ -~]/g, escaped)}`;
}

function trustLines(ssl: CommandConnection["ssl"]): string[] {
  if (typeof ssl !== "object" || ssl === null) return [];
  const { caFile, trustStore, ca } = ssl;
  const file = caFile ?? trustStore?.file;
  const isPem = caFile !== undefined || /\.(pem|crt)$/i.test(file ?? "");
  if (file !== undefined) {
    return [
      ...(isPem ? ["ssl.truststore.type=PEM"] : []),
      propertyLine("ssl.truststore.location", resolve(file)),
      ...(trustStore?.password ? ["# add ssl.truststore.password"] : []),
    ];
  }
  if (ca === undefined) return [];
  const pem = [ca].flat().map((one) => Buffer.from(one as string).toString());
  return ["ssl.truststore.type=PEM", propertyLine("ssl.truststore.certificates", pem.join("\n"))];
}

export function clientProperties({ bootstrap, ssl }: CommandConnection, login: Login): string {
  const options = new Map([
    ["username", login.name],
    ["password", login.password],
  ]);
  const jaas = formatJaas({ module: "org.apache.kafka.common.security.scram.ScramLoginModule", options });
  const lines = [
    propertyLine("bootstrap.servers", bootstrap),
    `security.protocol=${ssl ? "SASL_SSL" : "SASL_PLAINTEXT"}`,
    `sasl.mechanism=${login.mechanism}`,
    propertyLine("sasl.jaas.config", jaas),
    ...trustLines(ssl),
  ];
  return `${lines.join("\n")}\n`;
}
