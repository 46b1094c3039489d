// test: Ottla's clients on a secure cluster: refused logins and certificates, denials, and secrets.
import { join } from "node:path";
import { inspect } from "node:util";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { createAuthority } from "../../base/real/tls/authority.ts";
import type { ConnectionConfig } from "../../client/core.ts";
import { Admin, Consumer, Producer, pipeline, string, topic } from "../../client/index.ts";
import { allow, parseResource } from "../../proto/security/acl-text.ts";
import { Streams } from "../../streams/index.ts";
import { Cluster } from "../../testing/index.ts";
import { suiteFolder } from "../support/folders.ts";

const secret = "n0t-the-passw0rd";
const orders = topic("orders", { value: string() });
const stateFolder = suiteFolder();
let cluster: Cluster;
let open: Cluster;
let foreignCa: string;

beforeAll(async () => {
  // Without this, the many failures from one address would slow each other down.
  const settings = { "connection.failed.authentication.delay.ms": 0 };
  [cluster, open] = await Promise.all([
    Cluster.start({ secure: true, settings }),
    Cluster.start({ brokers: 1 }),
  ]);
  foreignCa = (await createAuthority({ commonName: "Another CA" })).certificate;
  await cluster.createTopic(orders);
  await cluster.producer().send({ topic: orders, value: "first" });
}, 60_000);

afterAll(async () => {
  await Promise.all([cluster.stop(), open.stop()]);
});

async function readInGroup(
  connection: ConnectionConfig,
  groupProtocol: "classic" | "consumer",
  groupId = "g",
) {
  await using consumer = new Consumer({ ...connection, groupId, groupProtocol, offsetReset: "earliest" });
  await consumer.subscribe(["orders"]);
  for await (const record of consumer) return record;
}

/** Their timeouts are a minute or more, so a caller that retries fails the test. */
const callers = {
  async producer(connection: ConnectionConfig) {
    await using producer = new Producer(connection);
    await producer.send({ topic: orders, value: "x" });
  },
  async transaction(connection: ConnectionConfig) {
    await using producer = new Producer({ ...connection, transactionalId: "tx" });
    await producer.transaction((tx) => void tx.send({ topic: orders, value: "x" }));
  },
  async assign(connection: ConnectionConfig) {
    await using consumer = new Consumer(connection);
    await consumer.assign([{ topic: "orders" }]);
    for await (const record of consumer) return record;
  },
  classicGroup: (connection: ConnectionConfig) => readInGroup(connection, "classic", "classic"),
  consumerGroup: (connection: ConnectionConfig) => readInGroup(connection, "consumer", "new"),
  async run(connection: ConnectionConfig) {
    await using consumer = new Consumer({ ...connection, groupId: "run" });
    await consumer.subscribe(["orders"]);
    await consumer.run({ eachRecord: () => {} });
  },
  pipeline: (connection: ConnectionConfig) =>
    pipeline({ ...connection, groupId: "pipe", from: [orders], each: () => {} }),
  async admin(connection: ConnectionConfig) {
    await using admin = new Admin(connection);
    await admin.createTopics([{ name: "more" }]);
  },
  async streams(connection: ConnectionConfig) {
    const app = new Streams("app");
    app.stream(orders).to(orders);
    await app.run({ ...connection, onEvent: null, stateFolder });
  },
};

const failureOf = (work: Promise<unknown>): Promise<Error> =>
  work.then(
    () => Promise.reject(new Error("it succeeded")),
    (error: Error) => error,
  );
const login = (mechanism: "plain" | "scram-sha-256" | "scram-sha-512", username = "admin") => ({
  ...cluster.connection,
  sasl: { mechanism, username, password: secret },
});

describe("a refusal is an error at once", { concurrent: true, timeout: 30_000 }, () => {
  const refusals: [string, () => ConnectionConfig, string, RegExp][] = [
    ["a wrong password", () => login("scram-sha-512"), "AUTHENTICATION_FAILED", /as "admin".*the password/],
    [
      "no login",
      () => ({ ...cluster.connection, sasl: null }),
      "AUTHENTICATION_FAILED",
      /requires a login with/,
    ],
    [
      "a foreign certificate",
      () => ({ ...cluster.connection, ssl: { ca: foreignCa } }),
      "TLS_FAILED",
      /not trusted/,
    ],
  ];
  describe.each(refusals)("%s", (_, connection, code, message) => {
    it.each(Object.entries(callers))("fails %s", async (name, call) => {
      const error = await failureOf(call(connection()));
      expect(error).toMatchObject({ retriable: false, message: expect.stringMatching(message) });
      expect(name === "transaction" ? error.cause : error).toMatchObject({ code });
      expect(inspect(error, { depth: null, showHidden: true })).not.toContain(secret);
    });
  });

  const ssl = () => cluster.connection.ssl as object;
  const token = { mechanism: "oauthbearer", oauthBearerProvider: () => ({ value: secret }) } as const;
  it.each<[string, () => ConnectionConfig, RegExp]>([
    ["an unknown user", () => login("scram-sha-256", "nobody"), /as "nobody" with SCRAM-SHA-256.*user name/],
    ["a wrong PLAIN password", () => login("plain"), /with PLAIN: the broker refused the login/],
    ["another mechanism", () => ({ ...cluster.connection, sasl: token }), /accepts only .*SCRAM-SHA-512/],
    [
      "a login on an open port",
      () => ({ ...login("plain"), bootstrap: open.bootstrap, ssl: false }),
      /no SASL/,
    ],
    ["plain text on a TLS port", () => ({ ...cluster.connection, ssl: false }), /this port requires TLS/],
    ["TLS on a plain port", () => ({ bootstrap: open.bootstrap, ssl: true }), /does not (use|speak) TLS/],
    [
      "a wrong host name",
      () => ({ ...cluster.connection, ssl: { ...ssl(), servername: "other.example" } }),
      /not for "other.example"/,
    ],
    [
      "a missing file",
      () => ({ ...cluster.connection, ssl: { caFile: join(stateFolder, "none.pem") } }),
      /CA file .*none.pem.* does not exist/,
    ],
  ])("%s", async (_, connection, message) => {
    const error = await failureOf(callers.producer(connection()));
    expect(error).toMatchObject({ retriable: false, message: expect.stringMatching(message) });
    expect(error.message).not.toContain(secret);
  });
});

it("the checks of a certificate can be turned off, one by one", async () => {
  const ssl = { ...(cluster.connection.ssl as object), servername: "other.example", verifyHostname: false };
  await callers.producer({ ...cluster.connection, ssl });
  await callers.producer({ ...cluster.connection, ssl: { ca: foreignCa, rejectUnauthorized: false } });
  const chainOnly = callers.producer({
    ...cluster.connection,
    ssl: { ca: foreignCa, verifyHostname: false },
  });
  await expect(chainOnly).rejects.toMatchObject({ code: "TLS_FAILED" });
});

it("running clients fail when their user is deleted, and a producer recovers when it is back", async () => {
  const password = "the-first-password";
  const user = await cluster.addUser("leaver", { roles: ["admin"] });
  const admin = cluster.admin();
  await admin.alterUsers([{ name: "leaver", password }]);
  const connection = { ...user, sasl: { mechanism: "scram-sha-256", username: "leaver", password } } as const;
  await cluster.createTopic("quiet");
  const producer = cluster.producer(connection);
  await producer.send({ topic: "quiet", value: "1" });
  const alone = cluster.consumer(connection);
  const member = cluster.consumer({ ...connection, groupId: "l", offsetReset: "earliest" });
  await alone.assign([{ topic: "quiet" }]);
  await member.subscribe(["quiet"]);
  const readers = [alone, member].map((consumer) => consumer[Symbol.asyncIterator]());
  await Promise.all(readers.map((reader) => reader.next()));

  await admin.alterUsers([{ name: "leaver", delete: true }]);
  const refused = { code: "AUTHENTICATION_FAILED" };
  for (const error of await Promise.all(readers.map((reader) => failureOf(reader.next()))))
    expect(error).toMatchObject(refused);
  await expect(producer.send({ topic: "quiet", value: "2" })).rejects.toMatchObject(refused);
  await admin.alterUsers([{ name: "leaver", password }]);
  expect(await producer.send({ topic: "quiet", value: "3" })).toMatchObject({ offset: 1 });
}, 30_000);

describe("a denial names principal, operation and resource", { timeout: 30_000 }, () => {
  let users = 0;
  async function userWith(...rights: string[]) {
    const name = `user${++users}`;
    const connection = await cluster.addUser(name, { roles: [] });
    const acls = rights.flatMap((right) => {
      const [operation, resource] = right.split(" ");
      return allow(`User:${name}`, [operation as "READ"], parseResource(resource!));
    });
    await cluster.admin().createAcls(acls);
    return { connection, denied: (what: string) => `User:${name} is not allowed to ${what}` };
  }

  it.each<[keyof typeof callers, string[], string]>([
    ["producer", [], 'DESCRIBE topic "orders"'],
    ["producer", ["READ topic:orders"], "WRITE any topic"],
    ["producer", ["READ topic:orders", "WRITE topic:other"], 'WRITE topic "orders"'],
    ["transaction", ["WRITE topic:orders"], 'DESCRIBE transactional id "tx"'],
    ["transaction", ["WRITE topic:orders", "DESCRIBE transactional-id:tx"], 'WRITE transactional id "tx"'],
    ["transaction", ["READ topic:orders", "WRITE transactional-id:tx"], 'WRITE topic "orders"'],
    ["assign", ["DESCRIBE topic:orders"], 'READ topic "orders"'],
    ["classicGroup", ["READ topic:orders"], 'DESCRIBE group "classic"'],
    ["classicGroup", ["READ topic:orders", "DESCRIBE group:*"], 'READ group "classic"'],
    ["classicGroup", ["READ group:*"], 'DESCRIBE topic "orders"'],
    ["consumerGroup", ["READ group:*"], 'DESCRIBE topic "orders"'],
    ["consumerGroup", ["READ group:*", "DESCRIBE topic:orders"], 'READ topic "orders"'],
    ["run", ["READ group:*", "DESCRIBE topic:orders"], 'READ topic "orders"'],
    ["pipeline", ["READ group:*", "READ topic:orders"], "DESCRIBE transactional id"],
    ["admin", [], 'CREATE topic "more"'],
    ["streams", [], 'DESCRIBE group "app"'],
  ])("%s with %j", async (caller, rights, what) => {
    const { connection, denied } = await userWith(...rights);
    expect((await failureOf(callers[caller](connection))).message).toContain(denied(what));
  });

  it("in Admin's calls", async () => {
    const { connection, denied } = await userWith("DESCRIBE topic:orders", "DESCRIBE group:g");
    const admin = cluster.admin(connection);
    await expect(admin.deleteTopics(["orders"])).rejects.toThrow(denied('DELETE topic "orders"'));
    await expect(admin.deleteGroups(["g"])).rejects.toThrow(denied('DELETE group "g"'));
    await expect(admin.describeAcls()).rejects.toThrow(denied("DESCRIBE the cluster"));
    await expect(admin.describeLogDirs()).rejects.toThrow(denied("DESCRIBE the cluster"));
  });

  it("and a pipeline that may not write its results does not commit past them", async () => {
    await cluster.createTopic("results");
    const rights = [
      "READ topic:orders",
      "READ group:*",
      "WRITE transactional-id:*",
      "DESCRIBE topic:results",
    ];
    const { connection, denied } = await userWith(...rights);
    const running = pipeline({
      ...connection,
      groupId: "unwritten",
      from: [orders],
      each: ({ value }, output) => output.send({ topic: "results", value }),
    });
    await expect(running).rejects.toThrow(denied('WRITE topic "results"'));
    const committed = await cluster.admin().listGroupOffsets("unwritten");
    expect(committed.filter(({ offset }) => offset > 0)).toEqual([]);
  });
});

it("inspecting or serializing a client shows no secret", async () => {
  const { password } = cluster.connection.sasl as { password: string };
  const producer = cluster.producer();
  const consumer = cluster.consumer({ groupId: "i" });
  const admin = cluster.admin();
  await producer.send({ topic: orders, value: "x" });
  await consumer.subscribe(["orders"]);
  await admin.listTopics();
  const app = new Streams("inspected");
  app.stream(topic("quiet", { value: string() })).to(orders);
  await admin.createTopics([{ name: "quiet" }]).catch(() => {});
  await using running = await app.start({ ...cluster.connection, stateFolder });
  for (const client of [producer, consumer, admin, app, running]) {
    expect(inspect(client, { depth: null, showHidden: true, getters: true })).not.toContain(password);
    expect(JSON.stringify(client)).not.toContain(password);
  }
}, 30_000);
