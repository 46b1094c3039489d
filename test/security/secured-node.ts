// test: one broker process that has a listener of each secured protocol, all mechanisms, an authorizer, and
// an HTTP port with TLS and a token. Only the user `admin` has any rights at first.
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { vi } from "vitest";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import { Admin } from "../../client/index.ts";
import { runCommand } from "../process/command.ts";
import { PemFiles } from "./pem-files.ts";

export type Protocol = "SASL_SSL" | "SSL" | "SASL_PLAINTEXT";
export type SecuredNode = Awaited<ReturnType<typeof startSecuredNode>>;

export const adminPassword = "admin-password";
export const httpToken = "a-token-for-monitoring";
const issuer = "https://issuer.example";

/** `settings` are added last; an empty value removes one. */
export async function startSecuredNode(settings: Readonly<Record<string, string>> = {}) {
  const files = await PemFiles.create();
  const first = await freeFirstPort("127.0.0.1", 2);
  const at = (offset: number): string => `127.0.0.1:${first + offset}`;
  const addresses: Record<Protocol, string> = { SASL_SSL: at(0), SSL: at(3), SASL_PLAINTEXT: at(4) };
  const { publicKey, privateKey } = await generateKeyPair("ES256");
  const keys = [{ ...(await exportJWK(publicKey)), kid: "one", alg: "ES256" }];
  const all = {
    "node.id": "1",
    "process.roles": "broker,controller",
    "controller.quorum.voters": `1@${at(1)}`,
    "ottla.peer.listener": at(1),
    listeners: Object.entries(addresses)
      .map(([name, address]) => `${name}://${address}`)
      .join(),
    "log.dirs": `${files.folder}/data`,
    "ssl.keystore.location": (await files.issue("node")).keyStore,
    "ssl.truststore.location": files.caFile,
    "ssl.client.auth": "required",
    "ssl.principal.mapping.rules": "RULE:CN=(.*)/$1/",
    "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
    "sasl.oauthbearer.jwks.endpoint.url": `file://${files.write("jwks.json", JSON.stringify({ keys }))}`,
    "sasl.oauthbearer.expected.issuer": issuer,
    "sasl.oauthbearer.expected.audience": "kafka",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:admin",
    "ottla.bootstrap.user": "admin",
    "ottla.bootstrap.password": adminPassword,
    "group.initial.rebalance.delay.ms": "0",
    "offsets.topic.num.partitions": "1",
    "ottla.http.listener": at(2),
    "ottla.http.tls": "true",
    "ottla.http.token.file": files.write("http-tokens", `monitoring=${httpToken}`),
    ...settings,
  };
  const lines = Object.entries(all).flatMap(([name, value]) => (value === "" ? [] : [`${name}=${value}\n`]));
  const command = runCommand(["start", "--config", files.write("server.properties", lines.join(""))]);
  const sasl = { mechanism: "scram-sha-512", username: "admin", password: adminPassword } as const;
  const connection = { bootstrap: addresses.SASL_SSL, ssl: { caFile: files.caFile }, sasl };
  const admin = new Admin(connection);
  const stop = async (): Promise<void> => {
    await admin.close();
    await command.stop();
    files[Symbol.dispose]();
  };
  const isReady = () =>
    fetch(`http://${at(2)}/readyz`).then(
      ({ ok }) => ok,
      () => false,
    );
  await vi.waitUntil(isReady, { timeout: 90_000, interval: 200 }).catch(async () => {
    await stop();
    throw new Error(`the node did not become ready:\n${command.output()}`);
  });
  const tokenOf = (user: string, expires = "1h"): Promise<string> =>
    new SignJWT({ scope: "kafka" })
      .setProtectedHeader({ alg: "ES256", kid: "one" })
      .setIssuer(issuer)
      .setAudience("kafka")
      .setSubject(user)
      .setIssuedAt()
      .setExpirationTime(expires)
      .sign(privateKey);
  return {
    files,
    addresses,
    http: at(2),
    connection,
    admin,
    tokenOf,
    output: command.output,
    [Symbol.asyncDispose]: stop,
  };
}
