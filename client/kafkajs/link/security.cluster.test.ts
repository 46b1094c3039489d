// test: TLS, mutual TLS and every SASL mechanism against a secured broker, beside kafkajs.
import { readFileSync } from "node:fs";
import { connect, createSecureContext } from "node:tls";
import { inspect } from "node:util";
import type { Admin, AuthenticationProviderArgs, ISocketFactory } from "kafkajs";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { apis } from "../../../proto/kafka/apis.ts";
import { innerModule, linkTo, onBoth } from "../../../test/kafkajs/links.ts";
import { adminPassword, type SecuredNode, startSecuredNode } from "../../../test/security/secured-node.ts";
import type { CustomLogin } from "../../options/security-options.ts";
import { nativeLogin } from "./logins.ts";

let node: SecuredNode;
let ca: string;
let identity: { key: Buffer; cert: Buffer };
beforeAll(async () => {
  node = await startSecuredNode({
    "connection.failed.authentication.delay.ms": "0",
    "connections.max.reauth.ms": "4000",
  });
  ca = readFileSync(node.files.caFile, "utf8");
  const { keyFile, certFile } = await node.files.issue("admin");
  identity = { key: readFileSync(keyFile), cert: readFileSync(certFile) };
  await node.admin.createTopics([{ name: "orders" }]);
  await node.admin.alterUsers([
    { name: "admin", password: adminPassword, mechanisms: ["SCRAM-SHA-256"] },
    { name: "guest", password: "guest-password" },
  ]);
}, 120_000);
afterAll(() => node[Symbol.asyncDispose]());

const user = { username: "admin", password: adminPassword };
const withTls = (ssl: unknown) => ({ brokers: [node.addresses.SSL], ssl });
// With its default threshold, kafkajs would renew these short sessions at once, which brokers refuse.
const withLogin = (sasl: object) => ({
  reauthenticationThreshold: 1_500,
  brokers: [node.addresses.SASL_SSL],
  ssl: { ca },
  sasl: sasl as never,
});
const withToken = (oauthBearerProvider: unknown) =>
  withLogin({ mechanism: "oauthbearer", oauthBearerProvider });
const listTopics = (admin: Admin) => admin.connect().then(() => admin.listTopics());
const fail = (): never => {
  throw new RangeError("on purpose");
};

/** The providers of kafkajs' own mechanisms use the interface as those of other packages do. */
function withProvider(mechanism: string, file: string, password = adminPassword) {
  const authenticationProvider = innerModule(`broker/saslAuthenticator/${file}`)({ ...user, password });
  return withLogin({ mechanism, authenticationProvider });
}

describe("like kafkajs, it connects", () => {
  const socketFactory: ISocketFactory = ({ host, port, ssl, onConnect }) =>
    connect({ host, port, ...ssl, ...identity }, onConnect);
  it.each<[string, () => object]>([
    ["a client certificate", () => withTls({ ca: [ca], ...identity, minVersion: "TLSv1.3" })],
    ["TLS 1.2", () => withTls({ ca, ...identity, maxVersion: "TLSv1.2" })],
    ["a secure context", () => withTls({ secureContext: createSecureContext({ ca, ...identity }) })],
    ["no verification", () => withTls({ ...identity, rejectUnauthorized: false })],
    ["its own check", () => withTls({ ca, ...identity, servername: "other", checkServerIdentity: () => {} })],
    ["a socket factory", () => ({ ...withTls({ ca }), socketFactory })],
    ["plain", () => withLogin({ mechanism: "plain", ...user })],
    ["an identity", () => withLogin({ mechanism: "PLAIN", ...user, authorizationIdentity: "admin" })],
    ["scram-sha-256", () => withLogin({ mechanism: "scram-sha-256", ...user, unknown: 1 })],
    [
      "scram-sha-512",
      () => ({
        ...withLogin({ mechanism: "SCRAM-SHA-512", ...user }),
        brokers: [node.addresses.SASL_PLAINTEXT],
        ssl: false,
      }),
    ],
    [
      "a token",
      () => withToken(async () => ({ value: await node.tokenOf("admin"), extensions: { pool: 1 } })),
    ],
    ["a provider with two steps", () => withProvider("scram-sha-512", "scram512")],
  ])("with %s", async (_, config) => {
    expect(await onBoth(config, listTopics)).toEqual({ theirs: ["orders"], ours: ["orders"] });
  });
});

describe("like kafkajs, it fails", () => {
  const wrong = { ...user, password: "a-guess" };
  it.each<[string, () => object]>([
    ["an untrusted certificate", () => withTls(true)],
    ["another host's certificate", () => withTls({ ca, ...identity, servername: "other" })],
    [
      "a check that refuses",
      () => withTls({ ca, ...identity, checkServerIdentity: () => new Error("pinned") }),
    ],
    ["a key that is none", () => withTls({ ca, ...identity, key: "nonsense" })],
    ["a wrong plain password", () => withLogin({ mechanism: "plain", ...wrong })],
    ["a wrong SCRAM password", () => withLogin({ mechanism: "scram-sha-512", ...wrong })],
    ["no plain password", () => withLogin({ mechanism: "plain", username: "admin" })],
    ["no SCRAM password", () => withLogin({ mechanism: "scram-sha-256", username: "admin" })],
    ["a mechanism that is not enabled", () => withLogin({ mechanism: "aws" })],
    [
      "a listener without logins",
      () => ({ ...withLogin({ mechanism: "plain", ...user }), ...withTls({ ca, ...identity }) }),
    ],
    ["no token provider", () => withToken(undefined)],
    ["no token", () => withToken(async () => ({}))],
    ["a token provider that throws", () => withToken(fail)],
    ["a provider that throws", () => withLogin({ mechanism: "plain", authenticationProvider: fail })],
    ["a provider that is refused", () => withProvider("plain", "plain", "wrong")],
  ])("with %s", async (_, config) => {
    const { theirs, ours } = await onBoth(config, (admin) => admin.connect());
    expect(theirs).toHaveProperty("message");
    expect(ours).toEqual(theirs);
  });

  it.each<[string, () => object]>([
    ["no client certificate", () => withTls({ ca })],
    ["no TLS for a port that needs it", () => withTls(false)],
    ["TLS for a port without it", () => ({ brokers: [node.addresses.SASL_PLAINTEXT], ssl: { ca } })],
  ])("after its retries with %s", async (_, config) => {
    const expected = {
      retryCount: 2,
      cause: { name: expect.stringMatching(/^KafkaJSConnection/), broker: expect.any(String) },
    };
    expect(await onBoth(config, (admin) => admin.connect())).toMatchObject({
      theirs: expected,
      ours: expected,
    });
  });

  it("for a topic that the user may not see", async () => {
    const { link } = linkTo(
      withLogin({ mechanism: "scram-sha-512", username: "guest", password: "guest-password" }),
    );
    await expect(link.topics(["orders"])).rejects.toMatchObject({
      type: "TOPIC_AUTHORIZATION_FAILED",
      retriable: false,
      nativeError: { message: expect.stringContaining("User:guest") },
    });
  });
});

it.each(["plain", "scram-sha-512", "oauthbearer"])(
  "keeps a refused secret of %s to itself",
  async (mechanism) => {
    const secret = "open-sesame";
    const oauthBearerProvider = async () => ({ value: secret });
    const { link, log, events } = linkTo(
      withLogin({ mechanism, username: "admin", password: secret, oauthBearerProvider }),
    );
    const seen: unknown[] = [];
    events.on(events.names.REQUEST, (event) => seen.push(event));
    const error = await link.connect().catch((reason) => reason);
    expect(error.name).toBe("KafkaJSSASLAuthenticationError");
    expect(inspect([error, log, seen], { depth: null, showHidden: true })).not.toContain(secret);
  },
);

it("logs in again on the same connection, with the credentials of the moment", async () => {
  const sasl = {
    mechanism: "oauthbearer",
    oauthBearerProvider: async () => ({ value: await node.tokenOf("admin") }),
  };
  const { link } = linkTo(withLogin(sasl));
  await link.connect();
  const [connection] = link.cluster.connections.connected("control");
  const provider = vi.spyOn(sasl, "oauthBearerProvider");
  await vi.waitUntil(async () => {
    await connection!.request(apis.Metadata, { topics: [] });
    return provider.mock.calls.length > 0;
  }, 10_000);
});

it("sends the message of kafkajs for aws, and gives a provider the broker's address", async () => {
  const sent: Uint8Array[] = [];
  const send = async (message: Uint8Array): Promise<Uint8Array> => {
    sent.push(message);
    return new Uint8Array();
  };
  const exchange = { host: "b", port: 1, send };
  const logIn = (sasl: object) =>
    (
      nativeLogin(
        sasl,
        innerModule("loggers").createLogger({ level: 0, logCreator: () => {} }),
      ) as CustomLogin
    ).authenticate(exchange);
  const keys = { authorizationIdentity: "id", accessKeyId: "key", secretAccessKey: "secret" };
  await logIn({ mechanism: "aws", ...keys });
  const provider = vi.fn<(args: AuthenticationProviderArgs) => object>(
    innerModule("broker/saslAuthenticator/awsIam")({ ...keys }),
  );
  await logIn({ mechanism: "aws", authenticationProvider: provider });
  expect(sent.map(String)).toEqual(["id\0key\0secret\0", "id\0key\0secret\0"]);
  expect(provider.mock.calls).toMatchObject([[{ host: "b", port: 1 }]]);
  await expect(logIn({ mechanism: "aws", ...keys, accessKeyId: "" })).rejects.toThrow(
    "SASL AWS-IAM: Missing accessKeyId",
  );
});
