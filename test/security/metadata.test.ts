// test: ACLs, users and quotas through Admin on an embedded cluster: restarts, metadata levels and bad input.
import { chmodSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import type { Admin } from "../../client/index.ts";
import { Cluster } from "../../testing/index.ts";
import { aclWith } from "../support/controller/security-requests.ts";

const authorizer = {
  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users": "User:ANONYMOUS",
};
const bootstrapUser = { "ottla.bootstrap.user": "admin", "ottla.bootstrap.password": "first" };
const quota = { entity: { user: "alice", clientId: null }, limits: { producer_byte_rate: 1000 } };

const userNames = async (admin: Admin) => (await admin.describeUsers()).map(({ name }) => name);
const setLevel = (admin: Admin, level: number) =>
  admin.updateFeatures([{ feature: "metadata.version", level, kind: level < 4 ? "downgrade" : "upgrade" }]);

it("ACLs, users and quotas survive restarts, and a deleted bootstrap user stays deleted", async () => {
  const snapshots = { "metadata.log.max.record.bytes.between.snapshots": 2_000 };
  await using cluster = await Cluster.start({
    brokers: 3,
    settings: { ...authorizer, ...bootstrapUser, ...snapshots },
  });
  const admin = cluster.admin();
  expect(await userNames(admin)).toEqual(["admin"]);
  await admin.alterUsers([
    { name: "alice", password: "secret", mechanisms: ["SCRAM-SHA-512"], iterations: 5_000 },
    { name: "admin", delete: true },
  ]);
  await admin.alterQuotas([{ entity: quota.entity, set: quota.limits }]);
  const acls = Array.from({ length: 100 }, (_, index) => aclWith({ resourceName: `t${100 + index}` }));
  await admin.createAcls(acls.toReversed());
  expect(await admin.deleteAcls([acls[0]!, { resourceName: "t100", patternType: "MATCH" }])).toEqual([
    acls[0],
  ]);

  for (const broker of cluster.brokers) await broker.kill();
  await Promise.all(cluster.brokers.map((broker) => broker.restart()));
  await cluster.waitForReady();
  expect(await admin.describeAcls()).toEqual(acls.slice(1));
  expect(await admin.describeUsers(["alice", "admin", "alice"])).toEqual([
    { name: "alice", credentials: [{ mechanism: "SCRAM-SHA-512", iterations: 5_000 }] },
  ]);
  expect(await admin.describeQuotas({ clientId: null })).toEqual([quota]);
  expect(await admin.describeQuotas({ user: null })).toEqual([]);
  await admin.alterUsers([{ name: "alice", delete: true }]);
  await expect(admin.alterUsers([{ name: "alice", delete: true }])).rejects.toThrow(
    'delete user "alice": RESOURCE_NOT_FOUND: there is no such user',
  );
});

it("ACLs, users and quotas need metadata.version 4, and prevent a downgrade", async () => {
  await using cluster = await Cluster.start({ settings: authorizer });
  const admin = cluster.admin();
  const { entity, limits } = quota;
  const kinds = {
    ACLs: [() => admin.createAcls([aclWith()]), () => admin.deleteAcls([{}])],
    users: [
      () => admin.alterUsers([{ name: "alice", password: "secret" }]),
      () => admin.alterUsers([{ name: "alice", delete: true }]),
    ],
    quotas: [
      () => admin.alterQuotas([{ entity, set: limits }]),
      () => admin.alterQuotas([{ entity, delete: ["producer_byte_rate"] }]),
    ],
  } as const;
  for (const [kind, [add, remove]] of Object.entries(kinds)) {
    await add();
    await expect(setLevel(admin, 3)).rejects.toThrow(`cannot store this cluster's ${kind} (1): delete them`);
    await remove();
    await setLevel(admin, 3);
    await expect(add()).rejects.toThrow(new RegExp(`${kind} need metadata.version 4.*ottla cluster upgrade`));
    await setLevel(admin, 4);
  }
});

it("only its owner can read the metadata folder, also one that an earlier release created", async () => {
  await using cluster = await Cluster.start({ data: "disk" });
  const [directory] = await cluster.admin().describeLogDirs();
  const folder = join(directory!.path, "__cluster_metadata-0");
  expect(statSync(folder).mode & 0o777).toBe(0o700);
  await cluster.brokers[0]!.stop();
  chmodSync(folder, 0o755);
  await cluster.brokers[0]!.restart();
  expect(statSync(folder).mode & 0o777).toBe(0o700);
});

it("Admin refuses bad input before it changes anything, and never shows a password", async () => {
  await using cluster = await Cluster.start({ settings: authorizer });
  const admin = cluster.admin();
  await admin.createAcls([aclWith()]);
  const user = { name: "alice", password: "hunter2" };
  const calls: [string, () => Promise<unknown>][] = [
    ['the unknown field "principle"', () => admin.deleteAcls([{ principle: "User:bob" } as never])],
    ['operation is "read"', () => admin.deleteAcls([{ operation: "read" } as never])],
    ["principal is null", () => admin.deleteAcls([{ principal: null } as never])],
    ["the filter should be an object", () => admin.deleteAcls(["User:bob" as never])],
    ["host is undefined", () => admin.createAcls([aclWith({ host: undefined as never })])],
    ['"alice" is given twice', () => admin.alterUsers([user, user])],
    ["from 4096 to 16384", () => admin.alterUsers([{ ...user, iterations: 1 }])],
    ["mechanisms should list", () => admin.alterUsers([{ ...user, mechanisms: ["PLAIN" as never] }])],
    ["password should be a string", () => admin.alterUsers([{ ...user, password: ["hunter2"] as never }])],
    ["delete should be true", () => admin.alterUsers([{ name: "alice", delete: false as never }])],
    ['the unknown field "client"', () => admin.alterQuotas([{ entity: { client: "app" } as never }])],
    [
      "it should be a number",
      () => admin.alterQuotas([{ entity: {}, set: { request_percentage: "1" as never } }]),
    ],
  ];
  for (const [text, call] of calls) {
    const error = (await call().catch((reason) => reason)) as Error;
    expect(error).toMatchObject({ code: "INVALID_OPTION", message: expect.stringContaining(text) });
    expect(error.message).not.toContain("hunter2");
  }
  expect(await admin.describeAcls()).toEqual([aclWith()]);
  expect(await userNames(admin)).toEqual([]);
  await expect(admin.alterQuotas([{ entity: quota.entity, set: { producer_byte_rate: 0 } }])).rejects.toThrow(
    'alter the quotas of user "alice" and the default client-id: INVALID_REQUEST: producer_byte_rate is 0',
  );
});
