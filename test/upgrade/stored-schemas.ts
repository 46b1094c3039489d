// test: the schemas of a data set: writes them and records that use them, and reads back all that users see.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Consumer, topic } from "../../client/index.ts";
import { registered } from "../../registry/index.ts";
import { type RunningCluster, temporaryFolder } from "../process/running-cluster.ts";
import { call, type HttpResult } from "../schemas/registry-calls.ts";
import { until } from "../support/until.ts";
import { run } from "./earlier-release.ts";

export interface StoredSchemas {
  /** The registry's responses, by path. */
  readonly responses: Readonly<Record<string, unknown>>;
  /** The decoded values, by topic. */
  readonly values: Readonly<Record<string, readonly unknown[]>>;
}

const avro = (name: string, fields: readonly object[]): string =>
  JSON.stringify({ type: "record", name, fields });
const proto = (text: string): string => `syntax = "proto3"; package post; ${text}`;
const object = (properties: object): string =>
  JSON.stringify({ type: "object", properties, additionalProperties: false });

const to = { name: "to", type: "post.Address" };
const values = [{ to: { zip: "1010" } }, { to: { zip: "8001" }, grams: 1200 }];

/** By topic: a schema that is referred to as `name`, and two versions that use it, one for each value. */
const formats = {
  avro: {
    schemaType: "AVRO",
    name: "post.Address",
    address: avro("post.Address", [{ name: "zip", type: "string" }]),
    versions: [
      avro("post.Parcel", [to]),
      avro("post.Parcel", [to, { name: "grams", type: "int", default: 0 }]),
    ],
  },
  protobuf: {
    schemaType: "PROTOBUF",
    name: "address.proto",
    address: proto("message Address { string zip = 1; }"),
    versions: [
      proto('import "address.proto"; message Parcel { Address to = 1; }'),
      proto('import "address.proto"; message Parcel { Address to = 1; int32 grams = 2; }'),
    ],
  },
  json: {
    schemaType: "JSON",
    name: "address.json",
    address: object({ zip: { type: "string" } }),
    versions: [
      object({ to: { $ref: "address.json" } }),
      object({ to: { $ref: "address.json" }, grams: { type: "integer" } }),
    ],
  },
};

/** The highest id that was assigned. Its schema is deleted permanently, so no list shows it. */
export const lastSchemaId = 11;

/** The registry responds with 503 while it loads its topic, and while that topic's leader changes. */
export function callRegistry(registry: string, what: string, body?: unknown): Promise<HttpResult> {
  const attempt = async (): Promise<HttpResult | false> => {
    const response = await call(registry, what, body);
    return response.status !== 503 && response;
  };
  return until(`the registry serves ${what}`, attempt, { intervalMs: 100 });
}

async function succeed(registry: string, what: string, body?: unknown) {
  const { status, json } = await callRegistry(registry, what, body);
  if (status !== 200) throw new Error(`${what} returned ${status}: ${JSON.stringify(json)}`);
  return json;
}

/** The release's own `ottla produce`, which `launcher` starts, encodes the records. */
export async function writeSchemas({ cluster, admin }: RunningCluster, registry: string, launcher: string) {
  using folder = temporaryFolder("ottla-values-");
  const input = join(folder.path, "value.jsonl");
  const register = async (subject: string, body: object): Promise<number> =>
    (await succeed(registry, `POST /subjects/${subject}/versions`, body)).id;
  for (const [format, { schemaType, name, address, versions }] of Object.entries(formats)) {
    await admin.createTopics([{ name: format, partitions: 1, configs: { "retention.ms": -1 } }]);
    await admin.waitForTopic(format);
    await register(name, { schemaType, schema: address });
    const references = [{ name, subject: name, version: 1 }];
    for (const [at, schema] of versions.entries()) {
      const id = await register(`${format}-value`, { schemaType, schema, references });
      writeFileSync(input, JSON.stringify(values[at]));
      const flags = ["--bootstrap", cluster.bootstrap, "--schema", `${id}`, "--input", input];
      run(process.execPath, [launcher, "produce", format, ...flags]);
    }
  }
  await succeed(registry, "PUT /config", { compatibility: "BACKWARD_TRANSITIVE" });
  await succeed(registry, "PUT /config/avro-value", { compatibility: "FULL", normalize: true });
  await succeed(registry, "PUT /mode/json-value", { mode: "READONLY" });
  // A record was written with this version, and must stay readable.
  await succeed(registry, "DELETE /subjects/avro-value/versions/1");
  await register("retired", { schema: avro("Retired", []) });
  await succeed(registry, "DELETE /subjects/retired");
  const id = await register("purged", { schema: avro("Purged", []) });
  if (id !== lastSchemaId) throw new Error(`the last schema has the id ${id}, not ${lastSchemaId}`);
  for (const query of ["", "?permanent=true"]) await succeed(registry, `DELETE /subjects/purged${query}`);
}

export async function schemasOf(bootstrap: string, registry: string): Promise<StoredSchemas> {
  const paths = [
    ...["/subjects", "/schemas"].flatMap((path) => [path, `${path}?deleted=true`]),
    ...["/config", "/config/avro-value", "/mode/json-value"],
    ...Object.values(formats).map(({ name }) => `/subjects/${name}/versions/1/referencedby`),
    ...Array.from({ length: lastSchemaId - 1 }, (_, index) => `/schemas/ids/${index + 1}`),
  ];
  const responses: Record<string, unknown> = {};
  for (const path of paths) responses[path] = await succeed(registry, `GET ${path}`);
  const decoded: Record<string, unknown[]> = {};
  for (const format of Object.keys(formats)) {
    const typed = topic(format, { value: registered() });
    await using consumer = new Consumer({ bootstrap, topics: [typed], schemaRegistry: registry });
    decoded[format] = await Array.fromAsync(consumer.range({ topic: typed }), ({ value }) => value);
  }
  return { responses, values: decoded };
}
