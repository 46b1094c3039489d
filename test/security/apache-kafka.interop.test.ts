// test: Ottla's client and commands against a secured Apache Kafka.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { createAuthority, issueCertificate } from "../../base/real/tls/authority.ts";
import type { ConnectionConfig } from "../../client/core.ts";
import { Admin, type ClientEvent, Consumer, Producer, type SaslOptions } from "../../client/index.ts";
import { allow, parseResource } from "../../proto/security/acl-text.ts";
import { installed } from "../conformance/clients/installed.ts";
import { skipWhen } from "../parts/missing.ts";
import { runMain } from "../support/commands/run-main.ts";
import { PemFiles } from "./pem-files.ts";
import { type SecuredKafka, startSecuredKafka } from "./secured-kafka.ts";

const java = installed("java");
const scramUser = { username: "a,b=c", password: "pä ss,=word" };
let files: PemFiles;
let kafka: SecuredKafka;
let admin: Admin;

const secure = (sasl: SaslOptions | null): ConnectionConfig => ({
  bootstrap: kafka.address.secure,
  ssl: { caFile: files.caFile },
  sasl,
});
const withToken = (subject: string, seconds: number): SaslOptions => ({
  mechanism: "oauthbearer",
  oauthBearerProvider: async () => ({
    value: await kafka.token(subject, seconds),
    extensions: { pool: "a" },
  }),
});
const logins: [string, SaslOptions][] = [
  ["PLAIN", { mechanism: "plain", username: "alice", password: "alice-secret" }],
  ["SCRAM-SHA-256", { mechanism: "scram-sha-256", ...scramUser }],
  ["SCRAM-SHA-512", { mechanism: "scram-sha-512", ...scramUser }],
  ["OAUTHBEARER", withToken("service", 600)],
];

async function send(connection: ConnectionConfig, topic = "orders", value = "x"): Promise<number> {
  await using producer = new Producer(connection);
  return (await producer.send({ topic, value })).offset;
}

async function roundTrip(connection: ConnectionConfig, groupId: string): Promise<void> {
  await send(connection, "orders", groupId);
  await using consumer = new Consumer({ ...connection, groupId, offsetReset: "earliest" });
  await consumer.subscribe(["orders"]);
  for await (const { value } of consumer) if (Buffer.from(value!).toString() === groupId) return;
  throw new Error("the consumer ended");
}

describe("a secured Apache Kafka", { ...skipWhen(java.missing), timeout: 60_000 }, () => {
  beforeAll(async () => {
    files = await PemFiles.create();
    kafka = await startSecuredKafka(java.path!, files);
    admin = new Admin({ bootstrap: kafka.address.open, apiTimeoutMs: 120_000 });
    await admin.createTopics(["orders", "hidden"].map((name) => ({ name, partitions: 1 })));
    await admin.createAcls(
      ["topic:orders", "group:*"].flatMap((name) => allow("User:*", ["ALL"], parseResource(name))),
    );
    await admin.alterUsers([{ name: scramUser.username, password: scramUser.password }]);
    await vi.waitFor(() => send(secure(logins[2]![1])), { timeout: 60_000, interval: 250 });
  }, 200_000);

  afterAll(async () => {
    await admin?.close();
    await kafka?.stop();
    files?.[Symbol.dispose]();
  });

  it.each(logins)("writes and reads with %s", (name, sasl) => roundTrip(secure(sasl), name));

  it("writes and reads with a client certificate", async () => {
    const { certFile, keyFile } = await files.issue("client");
    await roundTrip(
      { bootstrap: kafka.address.mutual, ssl: { caFile: files.caFile, certFile, keyFile } },
      "tls",
    );
  });

  it("gets its token from a token endpoint, once for all connections", async () => {
    const asked: (string | undefined)[] = [];
    const body = JSON.stringify({ access_token: await kafka.token("service", 600), expires_in: 600 });
    await using server = createServer((request, response) => {
      asked.push(request.headers.authorization);
      response.setHeader("connection", "close").end(body);
    }).listen(0, "127.0.0.1");
    await once(server, "listening");
    const tokenEndpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}/token`;
    await roundTrip(
      secure({ mechanism: "oauthbearer", tokenEndpoint, clientId: "id", clientSecret: "s" }),
      "oauth",
    );
    expect(asked).toEqual([`Basic ${btoa("id:s")}`]);
  });

  it.concurrent.each(logins)("renews a login with %s without losing a connection", async (name, sasl) => {
    const events: ClientEvent["kind"][] = [];
    const connection = {
      bootstrap: kafka.address.renewing,
      sasl,
      onEvent: (one: ClientEvent) => void events.push(one.kind),
    };
    await using producer = new Producer(connection);
    await using consumer = new Consumer({ ...connection, maxWaitMs: 50 });
    await consumer.assign([{ topic: "orders", from: "latest" }]);
    const endMs = performance.now() + 5_000;
    await producer.send({ topic: "orders", value: name });
    for await (const { value } of consumer) {
      if (performance.now() > endMs) break;
      if (Buffer.from(value!).toString() === name) await producer.send({ topic: "orders", value: name });
    }
    expect(events).toContain("batchDelivered");
    expect(events).not.toContain("disconnected");
  });

  const mutual = (ssl: object): ConnectionConfig => ({
    bootstrap: kafka.address.mutual,
    ssl: { caFile: files.caFile, ...ssl },
  });
  const foreign = async (): Promise<ConnectionConfig> => {
    const { key, certificate } = await issueCertificate(await createAuthority(), { commonName: "stranger" });
    return mutual({ key, cert: certificate });
  };

  it.each<[string, () => ConnectionConfig | Promise<ConnectionConfig>, RegExp]>([
    [
      "a wrong password",
      () => secure({ mechanism: "plain", username: "alice", password: "n0pe" }),
      /the password/,
    ],
    [
      "an unknown user",
      () => secure({ mechanism: "scram-sha-512", username: "x", password: "n0pe" }),
      /user name/,
    ],
    ["an expired token", () => secure(withToken("service", -3_600)), /the token expired at/],
    ["no login", () => secure(null), /requires a login with .*OAUTHBEARER/],
    ["a login on an open port", () => ({ bootstrap: kafka.address.open, sasl: logins[0]![1] }), /no SASL/],
    ["plain text on a TLS port", () => ({ bootstrap: kafka.address.secure }), /this port requires TLS/],
    ["TLS on a plain port", () => ({ bootstrap: kafka.address.open, ssl: true }), /does not use TLS/],
    ["an untrusted broker", () => ({ bootstrap: kafka.address.secure, ssl: true }), /not trusted/],
    ["no client certificate", () => mutual({}), /requires a client certificate/],
    ["a foreign client certificate", foreign, /client certificate/],
    [
      "an expired client certificate",
      async () => mutual({ keyStore: { file: (await files.issue("old", { days: -1 })).keyStore } }),
      /expired/,
    ],
    [
      "a key of another certificate",
      async () =>
        mutual({ certFile: (await files.issue("a")).certFile, keyFile: (await files.issue("b")).keyFile }),
      /does not match the certificate/,
    ],
  ])("%s is an error at once", async (_, connection, message) => {
    const failure = send({ ...(await connection()), maxBlockMs: 15_000 } as ConnectionConfig);
    await expect(failure).rejects.toThrow(message);
    await expect(failure).rejects.toMatchObject({ retriable: false });
  });

  it("a denial names principal, operation and resource", async () => {
    const alice = secure(logins[0]![1]);
    await expect(send(alice, "hidden")).rejects.toThrow(
      'User:alice is not allowed to DESCRIBE topic "hidden"',
    );
    await using own = new Admin(secure(withToken("service", 600)));
    await expect(own.describeAcls()).rejects.toThrow(/User:service is not allowed to DESCRIBE the cluster$/);
    await expect(own.createTopics([{ name: "new" }])).rejects.toThrow('not allowed to CREATE topic "new"');
  });

  it("commands read a client.properties file, or a token", async () => {
    const lines = [
      `bootstrap.servers=${kafka.address.secure}`,
      "security.protocol=sasl_ssl",
      "ssl.ca.location=ca.pem",
      "sasl.mechanisms=PLAIN",
      "sasl.username=alice",
      "sasl.password=alice-secret",
    ];
    const flags = ["--command-config", files.write("kcat.conf", lines.join("\n"))];
    const { out } = await runMain(["topic", "list", ...flags]);
    expect(out).toContain("orders");
    expect(out).not.toContain("hidden");
    const token = files.write("token", `${await kafka.token("service", 600)}\n`);
    const me = await runMain(["whoami", "--json", ...flags, "--token-file", token]);
    expect(JSON.parse(me.out)).toMatchObject({ principal: "User:service", isConfirmed: false });
  });
});
