// test: the API of the Access page, on a secured cluster and on an open one.
import { afterAll, beforeAll, expect, it } from "vitest";
import { type Acl, Admin, Producer } from "../../client/index.ts";
import { aclLines, allow, clusterPattern, patternOf } from "../../proto/security/acl-text.ts";
import { Cluster } from "../../testing/index.ts";
import type { AccessChange } from "../../tools/console/server/access/routes.ts";
import { runCluster } from "../process/running-cluster.ts";
import { type TestConsole, testConsole } from "./api-client.ts";

let cluster: Cluster;
let served: TestConsole;
let admin: Admin;

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1, secure: true });
  admin = cluster.admin();
  served = await testConsole({ connection: cluster.connection });
});

afterAll(async () => {
  await served[Symbol.asyncDispose]();
  await cluster.stop();
});

const linesOf = async (principal: string) => aclLines(await admin.describeAcls({ principal }));

async function plan(change: AccessChange, { api } = served) {
  const preview = await (await api.read.access.preview.$post({ json: { change } })).json();
  const apply = async (acceptsLockOut = false): Promise<number> => {
    const shown = { added: [...preview.added], removed: [...preview.removed], acceptsLockOut };
    return (await api.access.apply.$post({ json: { change, shown } })).status;
  };
  return { ...preview, apply };
}

it("creates a user and replaces its password, without ever returning one", async () => {
  const set = async (name: string, password: string, isNew: boolean): Promise<number> => {
    const response = await served.api.access.password.$post({
      json: { name, password, isNew, acceptsLockOut: false },
    });
    expect(await response.text()).not.toContain("secret");
    return response.status;
  };
  const logIn = async (password: string): Promise<void> => {
    const sasl = { ...cluster.connection.sasl!, username: "bob", password };
    await using own = new Admin({ ...cluster.connection, sasl });
    await own.listTopics();
  };
  expect([await set("bob", "secret-1", true), await set("bob", "secret-2", true)]).toEqual([200, 409]);
  await logIn("secret-1");
  expect(await set("bob", "secret-3", false)).toBe(200);
  await logIn("secret-3");
  await expect(logIn("secret-1")).rejects.toThrow();
  expect(await set("nobody", "secret", false)).toBe(404);
  expect([await set("*", "secret", true), await set("eve", "secret\nmore", true)]).toEqual([400, 400]);
  expect(await set(cluster.connection.sasl!.username, "secret", false)).toBe(409);
  expect(await (await served.api.access.users.$get()).text()).not.toContain("secret");
});

it("grants what the preview shows, and explains the result", async () => {
  const change = { grant: { principal: "shop", role: "consumer:orders", host: "*" } };
  const granted = await plan(change);
  expect(granted.warnings).toEqual([expect.stringContaining('there is no user "shop"')]);
  expect(await linesOf("User:shop")).toEqual([]);
  expect(await granted.apply()).toBe(200);
  expect(await linesOf("User:shop")).toEqual(granted.added);
  expect(granted.added).toEqual(["User:shop allow read group:shop", "User:shop allow read topic:orders"]);
  expect((await plan(change)).added).toEqual([]);
  const why = async (operation: string) =>
    await (
      await served.api.access.why.$get({ query: { principal: "shop", operation, resource: "topic:orders" } })
    ).json();
  expect(await why("read")).toMatchObject({ isAllowed: true });
  expect(await why("write")).toMatchObject({ isAllowed: false });
  expect(await why("raed")).toMatchObject({ kind: "invalid" });
  const rule = { operations: "read", resource: "topic:a*b", isDeny: true };
  expect(await plan({ grant: { principal: "shop", rule, host: "*" } })).toMatchObject({ kind: "invalid" });
});

it("deletes exactly one ACL, even one that is full of wildcards", async () => {
  const [wide] = allow("User:*", ["ALL"], patternOf("GROUP", "*")) as [Acl];
  const differences: Partial<Acl>[] = [
    { principal: "User:other" },
    { host: "127.0.0.1" },
    { operation: "READ" },
    { permission: "DENY" },
    { resourceType: "TRANSACTIONAL_ID" },
    { resourceName: "one" },
    { patternType: "PREFIXED" },
  ];
  const others = differences.map((difference) => ({ ...wide, ...difference }));
  await admin.createAcls([wide, ...others]);
  const { host: _, ...filter } = wide;
  expect(await plan({ revoke: filter as Acl })).toMatchObject({ kind: "invalid" });
  const revoked = await plan({ revoke: wide });
  expect([await revoked.apply(), await revoked.apply()]).toEqual([200, 404]);
  expect(await admin.deleteAcls(others)).toHaveLength(others.length);
});

it("deletes a user only with the ACLs that were shown", async () => {
  await cluster.addUser("gone", { roles: ["producer:orders"] });
  const old = await plan({ deleteUser: "gone" });
  const [read] = allow("User:gone", ["READ"], patternOf("TOPIC", "more")) as [Acl];
  await admin.createAcls([read, { ...read, permission: "DENY" }]);
  expect(await old.apply()).toBe(409);
  expect(await (await plan({ deleteUser: "gone" })).apply()).toBe(200);
  expect(await linesOf("User:gone")).toEqual(["User:gone deny read topic:more"]);
  expect(await admin.describeUsers(["gone"])).toEqual([]);
});

it("asks before it locks out its own login", async () => {
  await cluster.addUser("deputy", { roles: ["admin"] });
  await using own = await testConsole({ connection: await cluster.addUser("ops", { roles: ["admin"] }) });
  const login = (await (await own.api.access.login.$get()).json()).data;
  expect(login).toMatchObject({ principal: "User:ops", isConfirmed: true, protocol: "SASL_SSL" });
  const onCluster = (name: string) => ({ revoke: allow(`User:${name}`, ["ALL"], clusterPattern)[0]! });
  expect((await plan(onCluster("deputy"), own)).lockOut).toBeNull();
  const rule = { operations: "alter", resource: "cluster", isDeny: true };
  for (const change of [{ deleteUser: "ops" }, { grant: { principal: "*", rule, host: "127.0.0.1" } }])
    expect(await (await plan(change, own)).apply()).toBe(409);
  const last = await plan(onCluster("ops"), own);
  expect(last.lockOut).toContain("User:ops, will lose");
  expect([await last.apply(), await last.apply(true)]).toEqual([409, 200]);
  const { users, acls, quotas, throttled } = own.api.access;
  for (const denied of [users, acls, quotas, throttled]) expect((await denied.$get()).status).toBe(403);
});

it("sets and removes quotas of exactly one entity", async () => {
  const post = async (json: Parameters<typeof served.api.access.quotas.$post>[0]["json"]) =>
    (await served.api.access.quotas.$post({ json })).status;
  const set = [{ key: "producer_byte_rate" as const, limit: 1_000_000 }];
  expect(await post({ entity: { user: "shop" }, set, remove: [] })).toBe(200);
  expect(await post({ entity: { user: "shop", clientId: null }, set, remove: [] })).toBe(200);
  for (const entity of [{}, { user: "*" }, { ip: "127.0.0.1" }])
    expect(await post({ entity, set, remove: [] })).toBe(400);
  expect(await post({ entity: { user: "shop" }, set: [], remove: ["producer_byte_rate"] })).toBe(200);
  expect((await (await served.api.access.quotas.$get()).json()).data).toEqual([
    { entity: { user: "shop", clientId: null }, limits: { producer_byte_rate: 1_000_000 } },
  ]);
});

it("names the clients that a broker or the controller throttles", { timeout: 120_000 }, async () => {
  await using running = await runCluster({ brokers: 1 });
  const { bootstrap } = running.cluster;
  await running.admin.createTopics([{ name: "logs", partitions: 1 }]);
  await running.admin.alterQuotas([
    { entity: { clientId: "shipper" }, set: { producer_byte_rate: 1_000 } },
    { entity: { clientId: "setup" }, set: { controller_mutation_rate: 1 } },
  ]);
  await using setup = new Admin({ bootstrap, clientId: "setup" });
  await setup.createTopics(["one", "two"].map((name) => ({ name, partitions: 14 })));
  for (const clientId of ["shipper", "other"]) {
    await using producer = new Producer({ bootstrap, clientId });
    await producer.send({ topic: "logs", value: "x".repeat(20_000) });
  }
  await using own = await testConsole({ connection: { bootstrap }, http: [running.cluster.broker(1).http] });
  const { clients, silent } = (await (await own.api.access.throttled.$get()).json()).data;
  const delayed = { principal: "User:ANONYMOUS", delayMs: expect.toSatisfy((ms) => ms > 0) };
  expect(silent).toEqual([]);
  expect(clients).toEqual([
    { ...delayed, clientId: "shipper", quota: "producer_byte_rate" },
    { ...delayed, clientId: "setup", quota: "controller_mutation_rate" },
  ]);
});

it("says that an open cluster has no authorizer", async () => {
  await using open = await Cluster.start({ brokers: 1 });
  await using own = await testConsole({ connection: open.connection });
  expect((await (await own.api.access.acls.$get()).json()).data).toBeNull();
  expect((await (await own.api.access.login.$get()).json()).data.principal).toBe("User:ANONYMOUS");
  expect(await plan({ grant: { principal: "a", role: "admin", host: "*" } }, own)).toMatchObject({
    kind: "unsupported",
  });
});

it("says when a change opens a resource to everyone, or closes it", async () => {
  const settings = { "allow.everyone.if.no.acl.found": "true" };
  await using lenient = await Cluster.start({ brokers: 1, secure: true, settings });
  await using own = await testConsole({ connection: lenient.connection });
  const warnings = async (change: AccessChange) => (await plan(change, own)).warnings.join("\n");
  const grant = { principal: "eve", role: "producer:pay", host: "*" };
  expect(await warnings({ grant })).toContain("topic:pay is open to everyone now");
  await lenient.addUser("bob", { roles: ["producer:pay"] });
  expect(await warnings({ grant })).not.toContain("everyone");
  expect(await warnings({ deleteUser: "bob" })).toContain("topic:pay will be open to everyone");
  await (await plan({ grant }, own)).apply();
  expect(await warnings({ deleteUser: "bob" })).toBe("");
});
