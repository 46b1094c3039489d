// test: starts each foreign client with the same description of TLS and a login.
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type { SASLOptions } from "kafkajs";
import {
  type ClientSecurity,
  type ForeignClient,
  ProcessClient,
} from "../conformance/clients/foreign-client.ts";
import { installed } from "../conformance/clients/installed.ts";
import { javaClient, startJava } from "../conformance/clients/java-client.ts";
import { startKafkajs } from "../conformance/clients/kafkajs-client.ts";
import type { PemFiles } from "./pem-files.ts";

export interface SecuredKind {
  readonly name: string;
  readonly missing: string | null;
  /** `files` is a place for any files that the client needs. */
  start(bootstrap: string, security: ClientSecurity, files: PemFiles): Promise<ForeignClient>;
}

const read = (path: string): string => readFileSync(path, "utf8");

function protocolOf({ caFile, mechanism }: ClientSecurity): string {
  if (mechanism === undefined) return "SSL";
  return caFile === undefined ? "SASL_PLAINTEXT" : "SASL_SSL";
}

function jaasOf({ mechanism, user, password }: ClientSecurity): string {
  const modules = "org.apache.kafka.common.security";
  if (mechanism === "OAUTHBEARER") return `${modules}.oauthbearer.OAuthBearerLoginModule required;`;
  const module = mechanism === "PLAIN" ? "plain.PlainLoginModule" : "scram.ScramLoginModule";
  return `${modules}.${module} required username="${user}" password="${password}";`;
}

export function javaSettings(security: ClientSecurity): Record<string, string> {
  const { caFile, certFile, keyFile, mechanism } = security;
  return {
    "security.protocol": protocolOf(security),
    ...(caFile && { "ssl.truststore.type": "PEM", "ssl.truststore.location": caFile }),
    ...(certFile && { "ssl.keystore.type": "PEM", "ssl.keystore.certificate.chain": read(certFile) }),
    ...(keyFile && { "ssl.keystore.key": read(keyFile) }),
    ...(mechanism && { "sasl.mechanism": mechanism, "sasl.jaas.config": jaasOf(security) }),
  };
}

const java: SecuredKind = {
  name: "Kafka's Java client",
  missing: javaClient.missing,
  async start(bootstrap, security, files) {
    if (security.token === undefined) return startJava(bootstrap, javaSettings(security));
    const url = `file://${files.write("java-token", security.token)}`;
    const settings = {
      ...javaSettings(security),
      "sasl.oauthbearer.token.endpoint.url": url,
      "sasl.login.callback.handler.class":
        "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler",
    };
    return startJava(bootstrap, settings, [`-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${url}`]);
  },
};

const confluentKafka: SecuredKind = {
  name: "confluent-kafka",
  missing: installed("python").missing,
  async start(bootstrap, security) {
    const settings = {
      "security.protocol": protocolOf(security),
      "ssl.ca.location": security.caFile,
      "ssl.certificate.location": security.certFile,
      "ssl.key.location": security.keyFile,
      "sasl.mechanisms": security.mechanism,
      "sasl.username": security.user,
      "sasl.password": security.password,
      token: security.token,
    };
    const script = fileURLToPath(new URL("../conformance/python/confluent_kafka_client.py", import.meta.url));
    return new ProcessClient(installed("python").path!, [script, bootstrap, JSON.stringify(settings)]);
  },
};

const kafkajs: SecuredKind = {
  name: "kafkajs",
  missing: null,
  start(bootstrap, { caFile, certFile, keyFile, mechanism, user, password, token }) {
    const identity = certFile && keyFile && { cert: read(certFile), key: read(keyFile) };
    const login = token
      ? { oauthBearerProvider: async () => ({ value: token }) }
      : { username: user, password };
    return startKafkajs(bootstrap, {
      ...(caFile && { ssl: { ca: [read(caFile)], ...identity } }),
      ...(mechanism && { sasl: { mechanism: mechanism.toLowerCase(), ...login } as SASLOptions }),
      logLevel: 0,
    });
  },
};

const franzGo: SecuredKind = {
  name: "franz-go",
  missing: installed("go").missing,
  start: async (bootstrap, security) =>
    new ProcessClient(installed("go").path!, [bootstrap, JSON.stringify(security)]),
};

export const securedKinds = [java, confluentKafka, kafkajs, franzGo];
