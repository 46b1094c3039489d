// test: one Apache Kafka node with a listener for each protocol, every mechanism, and the authorizer.
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { freePort } from "../../base/real/free-ports.ts";
import type { PemFiles } from "./pem-files.ts";

const listenerProtocols = {
  open: "PLAINTEXT",
  mutual: "SSL",
  secure: "SASL_SSL",
  renewing: "SASL_PLAINTEXT",
  controller: "PLAINTEXT",
} as const;

export interface SecuredKafka {
  /** By listener. Anonymous clients of `open` are super users; logins on `renewing` last 1.5 seconds. */
  readonly address: Readonly<Record<keyof typeof listenerProtocols, string>>;
  token(subject: string, expiresInSeconds: number): Promise<string>;
  stop(): Promise<void>;
}

const security = "org.apache.kafka.common.security";

/** PLAIN knows the user `alice` with the password `alice-secret`. */
export async function startSecuredKafka(classPath: string, files: PemFiles): Promise<SecuredKafka> {
  const names = Object.keys(listenerProtocols) as (keyof typeof listenerProtocols)[];
  const address = {} as Record<(typeof names)[number], string>;
  for (const name of names) address[name] = `127.0.0.1:${await freePort()}`;
  const { privateKey, publicKey } = await generateKeyPair("RS256");
  const keys = [{ ...(await exportJWK(publicKey)), kid: "one", alg: "RS256", use: "sig" }];
  const jwks = pathToFileURL(files.write("jwks.json", JSON.stringify({ keys }))).href;
  const logins = ["secure", "renewing"].flatMap((name) => [
    `listener.name.${name}.plain.sasl.jaas.config=` +
      `${security}.plain.PlainLoginModule required user_alice="alice-secret";`,
    `listener.name.${name}.scram-sha-256.sasl.jaas.config=${security}.scram.ScramLoginModule required;`,
    `listener.name.${name}.scram-sha-512.sasl.jaas.config=${security}.scram.ScramLoginModule required;`,
    `listener.name.${name}.oauthbearer.sasl.jaas.config=` +
      `${security}.oauthbearer.OAuthBearerLoginModule required;`,
    `listener.name.${name}.oauthbearer.sasl.server.callback.handler.class=` +
      `${security}.oauthbearer.OAuthBearerValidatorCallbackHandler`,
  ]);
  const mechanisms = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"];
  const protocolMap = names.map((name) => `${name.toUpperCase()}:${listenerProtocols[name]}`);
  const settings = [
    "process.roles=broker,controller",
    "node.id=1",
    `controller.quorum.voters=1@${address.controller}`,
    `listeners=${names.map((name) => `${name.toUpperCase()}://${address[name]}`)}`,
    `listener.security.protocol.map=${protocolMap}`,
    "controller.listener.names=CONTROLLER",
    "inter.broker.listener.name=OPEN",
    `log.dirs=${join(files.folder, "log")}`,
    "offsets.topic.replication.factor=1",
    "offsets.topic.num.partitions=1",
    "transaction.state.log.replication.factor=1",
    "transaction.state.log.min.isr=1",
    "transaction.state.log.num.partitions=1",
    // A changed setting restarts the cleaner, and two buffers of the default size do not fit in the heap.
    "log.cleaner.dedupe.buffer.size=4194304",
    "group.initial.rebalance.delay.ms=0",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:ANONYMOUS",
    "ssl.keystore.type=PEM",
    `ssl.keystore.location=${(await files.issue("kafka")).keyStore}`,
    "ssl.truststore.type=PEM",
    `ssl.truststore.location=${files.caFile}`,
    "listener.name.mutual.ssl.client.auth=required",
    `sasl.enabled.mechanisms=${mechanisms}`,
    ...mechanisms.map((one) => `listener.name.renewing.${one.toLowerCase()}.connections.max.reauth.ms=1500`),
    `sasl.oauthbearer.jwks.endpoint.url=${jwks}`,
    "sasl.oauthbearer.expected.issuer=tests",
    "sasl.oauthbearer.expected.audience=kafka",
    ...logins,
  ];
  const config = files.write("server.properties", settings.join("\n"));
  const java = [
    ...["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx384m", "-cp", classPath],
    "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
    `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${jwks}`,
  ];
  const format = ["kafka.tools.StorageTool", "format", "-t", "c2VjdXJlZC1rYWZrYS0wMQ", "-c", config];
  await promisify(execFile)("java", [...java, ...format]);
  const child = spawn("java", [...java, "kafka.Kafka", config], { stdio: ["ignore", "ignore", "inherit"] });
  const exited = once(child, "exit");
  const kill = (): void => void child.kill("SIGKILL");
  process.once("exit", kill);
  return {
    address,
    token: (subject, expiresInSeconds) =>
      new SignJWT({ iss: "tests", aud: "kafka", sub: subject })
        .setProtectedHeader({ alg: "RS256", kid: "one" })
        .setIssuedAt(Math.floor(Date.now() / 1_000) - 7_200)
        .setExpirationTime(Math.floor(Date.now() / 1_000) + expiresInSeconds)
        .sign(privateKey),
    async stop() {
      process.off("exit", kill);
      kill();
      await exited;
    },
  };
}
