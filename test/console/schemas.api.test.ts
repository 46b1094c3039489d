// test: checking and registering schemas through the console's API.
import { afterAll, beforeAll, expect, it } from "vitest";
import type { SchemaReference, SchemaType } from "../../proto/schemas/types.ts";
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
    (await (await served.api.schemas.list.$get()).json()).data.flatMap(({ topic }) => topic ?? []);
  await expect.poll(linked, { timeout: 20_000 }).toEqual(["shop", "shop"]);
});
