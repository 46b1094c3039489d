// test: topics that accept only records whose schema is registered for them.
import { expect, it, vi } from "vitest";
import { withIdPrefix } from "../../proto/schemas/framing.ts";
import { Cluster } from "../../testing/index.ts";
import { call, schemaNamed } from "./registry-calls.ts";

const slow = { timeout: 120_000 };
const settings = { "broker.session.timeout.ms": 6_000, "replica.lag.time.max.ms": 10_000 };
const validated = { "confluent.value.schema.validation": true };
const framed = (id: number, text = ""): Buffer => withIdPrefix(id, Buffer.from(text));

function register(cluster: Cluster, subject: string, name: string): Promise<{ id: number; guid: string }> {
  const attempt = async () => {
    const response = await call(
      cluster.schemaRegistry,
      `POST /subjects/${subject}/versions`,
      schemaNamed(name),
    );
    return response.status === 200 && response.json;
  };
  return vi.waitUntil(attempt, { timeout: 60_000 });
}

it("accepts null and the ids of the topic's subject, and names what it refuses", slow, async () => {
  await using cluster = await Cluster.start({ brokers: 1, settings });
  await cluster.createTopic("orders", { configs: validated });
  const strategy = "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy";
  await cluster.createTopic("events", {
    configs: { "confluent.key.schema.validation": true, "confluent.key.subject.name.strategy": strategy },
  });
  const order = await register(cluster, "orders-value", "Order");
  const click = await register(cluster, "events-Click", "Click");
  const foreign = await register(cluster, "events-eu-key", "Foreign");
  const producer = cluster.producer({ compression: "gzip" });
  const send = (value: Uint8Array | string | null) => producer.send({ topic: "orders", key: "plain", value });

  await send(framed(order.id));
  await send(null);
  const guid = Buffer.from(`01${order.guid.replaceAll("-", "")}`, "hex");
  await producer.send({ topic: "orders", value: "bare", headers: { __value_schema_id: guid } });
  await expect(send("{}")).rejects.toThrow('has no schema id, but needs one of the subject "orders-value"');
  await expect(send("{}")).rejects.not.toThrow(/has no schema id.*has no schema id/s);
  for (const id of [click.id, 999])
    await expect(send(framed(id))).rejects.toThrow(`has schema ${id}, which is not registered under`);

  await producer.send({ topic: "events", key: framed(click.id), value: "plain" });
  await expect(producer.send({ topic: "events", key: framed(foreign.id), value: "" })).rejects.toThrow(
    "its key",
  );

  const transactional = cluster.producer({ transactionalId: "checked" });
  const write = (id: number) =>
    transactional.transaction((transaction) => transaction.send({ topic: "orders", value: framed(id) }));
  await write(order.id);
  await expect(write(999)).rejects.toThrow();
});

it("waits for a registry that is away, and keeps the order of the records", slow, async () => {
  await using cluster = await Cluster.start({ brokers: 2, controllers: 1, settings });
  const compact = { "cleanup.policy": "compact" };
  await cluster.createTopic("_schemas", { replicaAssignments: [[2]], configs: compact });
  await cluster.createTopic("orders", { replicaAssignments: [[1]], configs: validated });
  const url = cluster.broker(2).schemaRegistry;
  const { id } = (await call(url, "POST /subjects/orders-value/versions", schemaNamed("Order"))).json;
  await cluster.broker(2).kill();

  // Broker 1 has never read the registry. The null values need no schema, and must not overtake.
  const producer = cluster.producer({ requestTimeoutMs: 30_000, batchBytes: 100, lingerMs: 0 });
  const keys = Array.from({ length: 20 }, (_, index) => String(index).padStart(100, "0"));
  const sent = keys.map((key, at) =>
    producer.send({ topic: "orders", key, value: at % 2 ? null : framed(id) }),
  );
  expect((await call(cluster.schemaRegistry, `GET /schemas/ids/${id}`)).status).toBe(503);
  await cluster.broker(2).restart();
  expect((await Promise.all(sent)).map(({ offset }) => offset)).toEqual(keys.map((_, index) => index));
});

it("refuses all records while the registry is off", slow, async () => {
  await using cluster = await Cluster.start({
    brokers: 1,
    settings: { ...settings, "ottla.schemas.listener": "" },
  });
  await cluster.createTopic("orders", { configs: validated });
  const sent = cluster.producer().send({ topic: "orders", value: framed(1) });
  await expect(sent).rejects.toThrow("no broker has ottla.schemas.listener");
});
