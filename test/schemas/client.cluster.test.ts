// test: clients and the registry client against the registry of real brokers, which they find by themselves.
import { expect, it } from "vitest";
import { realClientEnv } from "../../base/real/client-env.ts";
import { topic } from "../../client/index.ts";
import { RegistryClient } from "../../client/shells.ts";
import { avro, registered } from "../../registry/index.ts";
import { Cluster } from "../../testing/index.ts";

const order = { type: "record", name: "Order", fields: [{ name: "cents", type: "long" }] } as const;
const timeout = 60_000;

it("users with ordinary roles exchange records over TLS, without the option", { timeout }, async () => {
  await using cluster = await Cluster.start({ brokers: 1, secure: true });
  const orders = topic("orders", { value: avro(order) });
  const anything = topic("orders", { value: registered() });
  await cluster.createTopic(orders);
  const shop = await cluster.addUser("shop", { roles: ["producer:orders", "consumer:orders"] });
  const producer = cluster.producer(shop);
  await producer.send({ topic: orders, value: { cents: 1250 } });
  const consumer = cluster.consumer({ ...shop, topics: [anything] });
  const records = await Array.fromAsync(consumer.range({ topic: anything }));
  expect(records.map(({ value }) => value)).toEqual([{ cents: 1250 }]);

  const changed = avro({ ...order, fields: [...order.fields, { name: "tax", type: "int" }] });
  const refused = producer.send({ topic: topic("orders", { value: changed }), value: { cents: 1, tax: 1 } });
  await expect(refused).rejects.toMatchObject({
    code: "SCHEMA_REFUSED",
    reason: expect.stringContaining("tax"),
  });
  await expect(producer.send({ topic: anything, value: 1 as never })).rejects.toThrow("can only read");
});

it("the registry client makes every call", { timeout }, async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  using client = new RegistryClient(realClientEnv(), cluster.connection);
  const schema = { type: "AVRO", text: JSON.stringify(order) } as const;
  const references = [{ name: "Order", subject: "a/b", version: 1 }];
  const list = { type: "AVRO", text: '{"type":"array","items":"Order"}', references } as const;
  expect(await client.lookUp("a/b", schema)).toBeNull();
  const { id } = await client.register("a/b", schema);
  const outer = await client.register("list", list);
  expect(await client.subjects()).toEqual(["a/b", "list"]);
  expect(await client.schemas({ subjectPrefix: "a" })).toMatchObject([{ id, ...schema }]);
  expect(await client.versions("a/b")).toEqual([1]);
  expect(await client.lookUp("a/b", schema)).toEqual(await client.version("a/b"));
  expect(await client.schema((await client.schema(id))!.guid!)).toMatchObject(schema);
  expect(await client.schema(99)).toBeNull();
  expect(await client.usesOf(id)).toEqual([{ subject: "a/b", version: 1 }]);
  expect(await client.referencedBy("a/b", 1)).toEqual([outer.id]);
  expect((await client.withImports(list)).imports).toEqual([{ name: "Order", text: schema.text }]);
  expect((await client.checkCompatibility("a/b", { type: "AVRO", text: '"int"' })).isCompatible).toBe(false);

  expect([await client.config("list"), await client.mode("list")]).toEqual([null, null]);
  await client.setConfig("list", { compatibility: "NONE" });
  await client.setMode("list", "READONLY");
  expect([await client.config("list"), await client.mode("list")]).toEqual([
    { compatibility: "NONE" },
    "READONLY",
  ]);
  await client.deleteMode("list");
  await expect(client.deleteSubject("a/b")).rejects.toMatchObject({ errorCode: 42206 });
  expect(await client.deleteVersion("list", 1)).toBe(1);
  expect(await client.deleteSubject("a/b")).toEqual([1]);
  expect(await client.subjects({ deleted: true })).toEqual(["a/b", "list"]);
});
