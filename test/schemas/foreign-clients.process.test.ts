// test: confluent-kafka for Python and @kafkajs/confluent-schema-registry use Ottla's registry, and exchange
// records with Ottla's client in both directions, in all three formats.
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { create, createFileRegistry, toBinary } from "@bufbuild/protobuf";
import { FileDescriptorProtoSchema, FieldDescriptorProto_Type as Type } from "@bufbuild/protobuf/wkt";
import { SchemaRegistry, SchemaType } from "@kafkajs/confluent-schema-registry";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { z } from "zod";
import { type Codec, topic } from "../../client/index.ts";
import { avro, jsonSchema, protobuf, registered } from "../../registry/index.ts";
import { Cluster } from "../../testing/index.ts";
import { installed } from "../conformance/clients/installed.ts";
import { skipWhen } from "../parts/missing.ts";

const fromOttla = { id: "Zürich 🚲", count: -7, tags: ["a", "b"] };
const fromOther = { id: "Kraków", count: 2_147_483_647, tags: ["c"] };

const avroSchema = {
  type: "record",
  name: "Order",
  namespace: "shop",
  fields: [
    { name: "id", type: "string" },
    { name: "count", type: "long" },
    { name: "tags", type: { type: "array", items: "string" } },
  ],
} as const;

const jsonText = JSON.stringify({
  title: "Order",
  type: "object",
  properties: {
    id: { type: "string" },
    count: { type: "integer" },
    tags: { type: "array", items: { type: "string" } },
  },
  required: ["id"],
  additionalProperties: false,
});

const protoText = `syntax = "proto3"; package shop;
  message Order { string id = 1; int32 count = 2; repeated string tags = 3; }`;
const protoFile = create(FileDescriptorProtoSchema, {
  name: "order.proto",
  package: "shop",
  syntax: "proto3",
  messageType: [
    {
      name: "Order",
      field: [
        { name: "id", jsonName: "id", number: 1, type: Type.STRING, label: 1 },
        { name: "count", jsonName: "count", number: 2, type: Type.INT32, label: 1 },
        { name: "tags", jsonName: "tags", number: 3, type: Type.STRING, label: 3 },
      ],
    },
  ],
});

interface Format {
  readonly type: "AVRO" | "JSON" | "PROTOBUF";
  readonly codec: () => Codec<unknown, never>;
  readonly text: string;
  /** The subject's versions once both sides have registered: one, if the registry finds the schemas equal. */
  readonly versions: readonly number[];
}

const formats: Format[] = [
  { type: "AVRO", codec: () => avro(avroSchema), text: JSON.stringify(avroSchema), versions: [1] },
  {
    type: "JSON",
    codec: () => jsonSchema(z.object({ id: z.string(), count: z.int(), tags: z.array(z.string()) })),
    text: jsonText,
    versions: [1, 2],
  },
  {
    type: "PROTOBUF",
    codec: () => protobuf(createFileRegistry(protoFile, () => undefined).getMessage("shop.Order")!),
    text: protoText,
    versions: [1],
  },
];

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1 });
});
afterAll(() => cluster.stop());

/** Creates the topic, with one record from Ottla's client. */
async function begin(name: string, format: Format): Promise<void> {
  await cluster.createTopic(name, { partitions: 1 });
  const orders = topic(name, { value: format.codec() as Codec<unknown> });
  await cluster.producer().send({ topic: orders, value: fromOttla });
}

async function valuesOf(name: string, codec: Codec<unknown, never>): Promise<unknown[]> {
  const orders = topic(name, { value: codec });
  const values: unknown[] = [];
  for await (const { value } of cluster.consumer({ topics: [orders] }).range({ topic: orders }))
    values.push(value);
  return values;
}

async function versionsOf(name: string): Promise<unknown> {
  return await (await fetch(`${cluster.schemaRegistry}/subjects/${name}-value/versions`)).json();
}

const python = installed("python");

describe("confluent-kafka for Python", { ...skipWhen(python.missing), timeout: 120_000 }, () => {
  it.each(formats)("exchanges $type records, with the id in the payload or a header", async (format) => {
    const name = `python-${format.type}`;
    await begin(name, format);
    const descriptor = Buffer.from(toBinary(FileDescriptorProtoSchema, protoFile)).toString("base64");
    const job = {
      bootstrap: cluster.bootstrap,
      registry: cluster.schemaRegistry,
      topic: name,
      type: format.type,
      schema: format.type === "PROTOBUF" ? descriptor : format.text,
      value: fromOther,
    };
    const script = fileURLToPath(new URL("../conformance/python/registry_client.py", import.meta.url));
    const { stdout } = await promisify(execFile)(python.path!, [script, JSON.stringify(job)], {
      timeout: 100_000,
    });
    expect(JSON.parse(stdout)).toEqual(fromOttla);
    for (const codec of [format.codec(), registered()]) {
      expect(await valuesOf(name, codec)).toMatchObject([fromOttla, fromOther, fromOther]);
    }
    expect(await versionsOf(name)).toEqual(format.versions);
  });
});

describe("@kafkajs/confluent-schema-registry", { timeout: 60_000 }, () => {
  const kafka = () => new Kafka({ brokers: cluster.bootstrap.split(","), logLevel: logLevel.NOTHING });

  async function firstValue(name: string): Promise<Buffer> {
    const consumer = kafka().consumer({ groupId: name, maxWaitTimeInMs: 100 });
    const { promise, resolve } = Promise.withResolvers<Buffer>();
    try {
      await consumer.connect();
      await consumer.subscribe({ topic: name, fromBeginning: true });
      await consumer.run({ eachMessage: async ({ message }) => resolve(message.value!) });
      return await promise;
    } finally {
      await consumer.disconnect();
    }
  }

  async function send(name: string, value: Buffer): Promise<void> {
    const producer = kafka().producer({ createPartitioner: Partitioners.DefaultPartitioner });
    try {
      await producer.connect();
      await producer.send({ topic: name, messages: [{ value }] });
    } finally {
      await producer.disconnect();
    }
  }

  it.each(formats)("exchanges $type records", async (format) => {
    const name = `kafkajs-${format.type}`;
    await begin(name, format);
    const registry = new SchemaRegistry({ host: cluster.schemaRegistry });
    expect(await registry.decode(await firstValue(name))).toMatchObject(fromOttla);

    const schema = { type: SchemaType[format.type], schema: format.text };
    const { id } = await registry.register(schema as never, { subject: `${name}-value` });
    expect(await registry.getLatestSchemaId(`${name}-value`)).toBe(id);
    expect(await versionsOf(name)).toEqual(format.versions);
    await send(name, await registry.encode(id, fromOther));
    for (const codec of [format.codec(), registered()]) {
      const values = valuesOf(name, codec);
      // This library is wrong: it writes Protobuf without the message indexes, so Java cannot read its
      // records either (kafkajs/confluent-schema-registry#248). Ottla names that cause.
      if (format.type === "PROTOBUF") await expect(values).rejects.toThrow(/message indexes.*leave them out/);
      else expect(await values).toMatchObject([fromOttla, fromOther]);
    }
  });
});
