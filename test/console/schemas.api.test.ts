// test: checking, registering and deleting schemas, and setting their compatibility, through the API.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { realClientEnv } from "../../base/real/client-env.ts";
import { realLog } from "../../base/real/log.ts";
import { realThreads } from "../../base/real/threads.ts";
import { RegistryClient } from "../../client/shells.ts";
import type { SchemaReference, SchemaType } from "../../proto/schemas/types.ts";
import { serveRegistry } from "../../registry/standalone/serve.ts";
import { Cluster } from "../../testing/index.ts";
import { type TestConsole, testConsole } from "./api-client.ts";

let cluster: Cluster;
let served: TestConsole;

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1 });
  served = await testConsole({ connection: { bootstrap: cluster.bootstrap } });
}, 60_000);

afterAll(async () => {
  await served[Symbol.asyncDispose]();
  await cluster.stop();
});

const draft = (subject: string, type: SchemaType, text: string, references: SchemaReference[] = []) => ({
  subject,
  type,
  text,
  references,
});
type Draft = ReturnType<typeof draft>;

const check = async (json: Draft) => (await served.api.read.schemas.check.$post({ json })).json();
const register = async (json: Draft, after: { version: number; id: number } | null = null) =>
  (await served.api.schemas.register.$post({ json: { ...json, after } })).json();

const record = (name: string, type: string): string =>
  `{"type":"record","name":"${name}","fields":[{"name":"a","type":"${type}"}]}`;
const proto = 'syntax = "proto3";\n';

it.each([
  ["AVRO", "Part", record("Part", "int"), record("Whole", "Part"), record("Whole", "int")],
  ["JSON", "part.json", '{"type":"integer"}', '{"$ref":"part.json"}', '{"type":"string"}'],
  [
    "PROTOBUF",
    "part.proto",
    `${proto}message Part {}`,
    `${proto}import "part.proto"; message Whole { Part a = 1; }`,
    `${proto}message Whole { int32 a = 1; }`,
  ],
] as const)("checks and registers %s with a reference", async (type, name, part, whole, other) => {
  const reference = { name, subject: `part ${type}`, version: -1 };
  const given = draft(`${type}-value`, type, whole, [reference]);
  expect(await check(given)).toMatchObject({ message: expect.stringContaining("does not exist") });
  await register(draft(reference.subject, type, part));
  const { references, ...verdict } = await check(given);
  expect(verdict).toMatchObject({ isCompatible: true, latest: null, existing: null });
  expect(references).toEqual([{ ...reference, version: 1 }]);
  expect(await register({ ...given, references: [...references] })).toMatchObject({ version: 1 });
  expect(await check(given)).toMatchObject({ existing: 1 });
  expect(await check({ ...given, text: other })).toMatchObject({
    isCompatible: false,
    reasons: [expect.stringMatching(/^\w+-value: the new schema cannot read version 1/)],
  });
  expect(await check({ ...given, text: `\n\n${whole.slice(0, -1)}` })).toMatchObject({
    kind: "invalid",
    message: expect.stringMatching(/line [34], column \d+/),
  });
  const referrers = await served.api.schemas.referrers.$get({
    query: { name: reference.subject, version: "1" },
  });
  expect((await referrers.json()).places).toEqual([{ subject: given.subject, version: 1 }]);
});

it("registers only one of several drafts that were checked against the same version", async () => {
  const version = (doc: string): Draft => draft("raced", "JSON", `{"description":"${doc}"}`);
  const { id } = await register(version("first"));
  const responses = await Promise.all([..."abcd"].map((doc) => register(version(doc), { version: 1, id })));
  expect(responses.filter((one) => "id" in one)).toMatchObject([{ version: 2 }]);
  expect(responses.filter((one) => !("id" in one))).toMatchObject(Array(3).fill({ kind: "conflict" }));
});

it("finds a reference in the subject's own context", async () => {
  await register(draft(":.eu:inner", "AVRO", record("Inner", "int")));
  const references = [{ name: "Inner", subject: "inner", version: 1 }];
  const verdict = await check(draft(":.eu:outer", "AVRO", record("Outer", "Inner"), references));
  expect(verdict).toMatchObject({ isCompatible: true, references });
});

it("links only topics and subjects that exist", async () => {
  await cluster.createTopic("shop");
  for (const subject of ["shop-key", "shop-Order", "shop-common", "shop-eu-value"])
    await register(draft(subject, "AVRO", record("Order", "int")));
  const subjects = await (await served.api.schemas["of-topic"].$get({ query: { name: "shop" } })).json();
  expect(subjects.data.toSorted()).toEqual(["shop-Order", "shop-key"]);
  const linked = async () =>
    (await (await served.api.schemas.list.$get({ query: {} })).json()).data.flatMap(
      ({ topic }) => topic ?? [],
    );
  await expect.poll(linked, { timeout: 20_000 }).toEqual(["shop", "shop"]);
});

describe.each(["the brokers' registry", "a standalone registry"])("changes in %s", (kind) => {
  const stack = new AsyncDisposableStack();
  let api: TestConsole["api"];
  let registry: RegistryClient;

  beforeAll(async () => {
    const log = realLog({ level: "error", format: "json", fields: {}, destination: { write() {} } });
    const env = { ...realClientEnv(), threads: realThreads, log };
    const place = { topic: "schemas", groupId: "schemas", host: "127.0.0.1", port: 0 };
    const own = kind.includes("standalone") && {
      schemaRegistry: stack.use(await serveRegistry({ env, connection: cluster.connection, ...place })).url,
    };
    const connection = { bootstrap: cluster.bootstrap, ...own };
    api = stack.use(await testConsole({ connection })).api;
    registry = stack.use(new RegistryClient(env, connection));
  }, 60_000);
  afterAll(() => stack.disposeAsync());

  async function add(subject: string, type: string, references: SchemaReference[] = []) {
    const text = record(references.length > 0 ? "Outer" : "Item", type);
    const { id, version } = await registry.register(subject, { type: "AVRO", text, references });
    return { id, version: version! };
  }
  const remove = async (json: Parameters<typeof api.schemas.delete.$post>[0]["json"]) =>
    (await api.schemas.delete.$post({ json })).json();

  it("deletes a version and a subject, softly and then permanently", async () => {
    const subject = "a/../b?permanent=true#%2F <i>";
    const first = await add(subject, "int");
    const newest = await add(subject, "long");
    const query = { name: subject, deleted: "true" };
    const shown = async () => (await (await api.schemas.subject.$get({ query })).json()).data;
    const listed = async (query: { deleted?: string }) =>
      (await (await api.schemas.list.$get({ query })).json()).data.filter((one) => one.subject === subject);
    const one = { subject, version: 1, newest: first };
    expect(await remove({ ...one, permanent: true })).toMatchObject({
      message: expect.stringContaining("first"),
    });
    expect(await remove({ ...one, permanent: false })).toEqual({ versions: [1] });
    await expect.poll(shown).toMatchObject({ versions: [2], deleted: [1], latest: newest });
    expect((await api.schemas.version.$get({ query: { ...query, version: "1" } })).status).toBe(200);
    expect(await registry.schema(first.id)).not.toBeNull();
    expect(await remove({ ...one, permanent: true })).toEqual({ versions: [1] });

    expect(await remove({ subject, newest, permanent: false })).toEqual({ versions: [2] });
    await expect.poll(shown).toMatchObject({ versions: [], deleted: [2], latest: newest });
    expect(await listed({})).toEqual([]);
    expect(await listed({ deleted: "true" })).toMatchObject([{ isDeleted: true }]);
    expect((await api.schemas.subject.$get({ query: { name: subject } })).status).toBe(404);
    expect(await remove({ subject, newest, permanent: true })).toEqual({ versions: [2] });
    expect(await registry.subjects({ deleted: true })).not.toContain(subject);

    // The version's number is given out again.
    expect(await add(subject, "string")).toMatchObject({ version: 1 });
    expect(await remove({ ...one, permanent: false })).toMatchObject({ kind: "conflict" });
  });

  it("deletes neither a version that was not shown nor one that is referred to", async () => {
    const first = await add("kept", "int");
    const newest = await add("kept", "long");
    const deletion = { subject: "kept", permanent: false };
    expect(await remove({ ...deletion, newest: first })).toMatchObject({ kind: "conflict" });
    await add("referrer", "Item", [{ name: "Item", subject: "kept", version: 1 }]);
    expect(await remove({ ...deletion, newest })).toMatchObject({
      message: expect.stringContaining('Version 1 of "referrer" refers to'),
    });
    expect(await registry.versions("kept")).toEqual([1, 2]);
  });

  it("sets a subject's compatibility, and returns it to the default", async () => {
    const set = async (subject: string, level: string | null) =>
      (await api.schemas.compatibility.$post({ json: { subject, level } })).json();
    const config = async (name: string) => (await api.schemas.config.$get({ query: { name } })).json();
    await registry.setConfig(null, { compatibility: "FORWARD" });
    await registry.setConfig(":.us:", { compatibility: "NONE" });
    for (const [subject, inherited] of [
      ["a/b?c#%", "FORWARD"],
      [":.us:level", "NONE"],
    ] as const) {
      await add(subject, "int");
      expect(await set(subject, null)).toEqual({ compatibility: inherited });
      await registry.setConfig(subject, { normalize: true });
      expect(await set(subject, "FULL")).toEqual({ compatibility: "FULL" });
      expect(await config(subject)).toEqual({ own: "FULL", inherited, others: ["normalize"] });
      expect(await set(subject, null)).toEqual({ compatibility: inherited });
      expect(await config(subject)).toEqual({ own: null, inherited, others: [] });
    }
    for (const scope of ["", ".", ":.:", ":.us:", "absent"])
      for (const level of ["FULL", null]) expect(await set(scope, level)).toHaveProperty("kind");
    expect(await set(":.us:level", "SOME")).toMatchObject({ kind: "invalid" });
    expect(await config("absent")).toMatchObject({ own: null, inherited: "FORWARD" });
    expect(await config(":.us:level")).toMatchObject({ inherited: "NONE" });
  });
});
