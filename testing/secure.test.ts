// test: a test cluster with `secure: true`: TLS, logins, and nothing allowed by default.
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { Admin } from "../client/index.ts";
import { Cluster } from "./index.ts";

describe("a secure cluster", () => {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await Cluster.start({ secure: true });
    for (const name of ["orders", "salaries"]) await cluster.createTopic(name, { partitions: 3 });
  });
  afterAll(() => cluster.stop());

  it("lets a user do what its roles allow, and nothing else", async () => {
    const producer = cluster.producer(await cluster.addUser("shop", { roles: ["producer:orders"] }));
    await producer.send({ topic: "orders", value: "a suit" });
    await expect(producer.send({ topic: "salaries", value: "more" })).rejects.toThrow(/User:shop.*salaries/);

    const billing = await cluster.addUser("billing", { roles: ["consumer:orders"] });
    const consumer = cluster.consumer({ ...billing, groupId: "billing", offsetReset: "earliest" });
    await consumer.subscribe(["orders"]);
    const { value: first } = await consumer[Symbol.asyncIterator]().next();
    expect(String(Buffer.from(first.value))).toBe("a suit");
  });

  it("hides every topic from a user without roles, until it gets one", async () => {
    const admin = cluster.admin(await cluster.addUser("guest"));
    expect(await admin.listTopics()).toEqual([]);
    await cluster.addUser("guest", { roles: ["producer:orders"] });
    expect((await admin.listTopics()).map(({ name }) => name)).toEqual(["orders"]);
  });

  it("refuses a wrong password, and a client that does not trust its CA", async () => {
    const sasl = { ...cluster.connection.sasl!, password: "guess" };
    await expect(cluster.admin({ sasl }).listTopics()).rejects.toMatchObject({
      code: "AUTHENTICATION_FAILED",
    });
    await expect(cluster.admin({ ssl: true }).listTopics()).rejects.toMatchObject({ code: "TLS_FAILED" });
  });

  it("keeps its users when brokers are killed and restarted", async () => {
    const producer = cluster.producer(await cluster.addUser("till", { roles: ["producer:orders"] }));
    for (const broker of cluster.brokers) {
      await broker.kill();
      await broker.restart();
    }
    await cluster.waitForReady();
    for (const partition of [0, 1, 2]) await producer.send({ topic: "orders", partition, value: "a hat" });
    await using admin = new Admin(cluster.connection);
    expect(await admin.describeUsers(["till"])).toHaveLength(1);
  });

  it("closes the connections of a user that was deleted and added again during a partition", async () => {
    const login = await cluster.addUser("leaver");
    const cutOff = cluster.brokers.find(({ id }) => id !== cluster.controllerId())!;
    const others = cluster.brokers.filter((broker) => broker !== cutOff).map(({ address }) => address);
    await using leaver = new Admin({ ...login, bootstrap: cutOff.address });
    await leaver.describeFeatures(cutOff.id);
    await cutOff.isolate({ from: "brokers" });
    await using admin = new Admin({ ...cluster.connection, bootstrap: others.join(",") });
    await vi.waitUntil(async () => (await admin.describeCluster()).brokers.length === 2, 10_000);
    await admin.alterUsers([{ name: "leaver", delete: true }]);
    await admin.alterUsers([{ name: "leaver", password: "for somebody else" }]);
    await cutOff.heal();
    await cluster.waitForReady();
    await expect(leaver.describeFeatures(cutOff.id)).rejects.toMatchObject({ code: "AUTHENTICATION_FAILED" });
  });

  it("refuses a malformed role before it creates the user", async () => {
    const refusal = { code: "INVALID_OPTION" };
    await expect(cluster.addUser("typo", { roles: ["producr:orders"] })).rejects.toMatchObject(refusal);
    await expect(cluster.addUser("admin")).rejects.toMatchObject(refusal);
    expect(await cluster.admin().describeUsers(["typo"])).toEqual([]);
  });

  it("logs neither the password nor the key", () => {
    const log = JSON.stringify(cluster.log);
    expect(log).not.toContain(cluster.connection.sasl!.password);
    expect(log).not.toContain("PRIVATE KEY");
  });
});

it("starts a secure cluster under a fake date", async () => {
  vi.useFakeTimers({ now: new Date("2001-01-01") });
  try {
    await using cluster = await Cluster.start({ brokers: 1, secure: true });
    expect(await cluster.createTopic("orders")).toMatchObject({ name: "orders" });
  } finally {
    vi.useRealTimers();
  }
});

it("has no logins unless it is asked to", async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  expect(cluster.connection).toEqual({ bootstrap: cluster.bootstrap });
  await expect(cluster.addUser("shop")).rejects.toThrow("{ secure: true }");
  await expect(Cluster.start({ secure: "yes" as never })).rejects.toThrow("true or false");
});
