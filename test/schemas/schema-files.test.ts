// test: schemas in several files, checked and registered in a registry in memory.
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, it } from "vitest";
import type { RegistryClient } from "../../client/schemas/registry-client.ts";
import { logicalWarnings } from "../../registry/tools/schema-check.ts";
import { linkFiles } from "../../tools/cli/schemas/linked-files.ts";
import { emptyRegistry, memoryClient } from "../../tools/cli/schemas/memory-client.ts";
import { checkFiles, type Registering, registerReferences } from "../../tools/cli/schemas/register-files.ts";
import { readSchemaFile } from "../../tools/cli/schemas/schema-file.ts";
import { suiteFolder } from "../support/folders.ts";

const top = suiteFolder();

type Files = Record<string, string | object>;

/** The first file is the schema. */
async function requestOf(files: Files, include: string[] = [], subject = "s"): Promise<Registering> {
  const folder = mkdtempSync(join(top, "case-"));
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), typeof content === "string" ? content : JSON.stringify(content));
  }
  const path = join(folder, Object.keys(files)[0]!);
  const options = { include: include.map((each) => join(folder, each)) };
  return { subject, linked: await linkFiles(path, await readSchemaFile(path), options) };
}

const register = async (client: RegistryClient, request: Registering) =>
  await client.register(request.subject, await registerReferences(client, request, () => {}));

const record = (name: string, ...types: unknown[]): object => ({
  type: "record",
  name,
  fields: types.map((type, at) => ({ name: `f${at}`, type })),
});
const proto = (imports: string[], body: string): string =>
  `syntax = "proto3"; ${imports.map((path) => `import "${path}";`).join("")} ${body}`;
const object = (properties: object): object => ({ type: "object", properties });

/** `leaf` is the type of a field in the innermost file. */
const formats: Record<string, { files: (leaf: string) => Files; include: string[]; subjects: string[] }> = {
  avro: {
    files: (leaf) => ({
      "app/parcel.avsc": record("post.Parcel", ["null", "Address"], { type: "array", items: "geo.Unit" }),
      "app/z.avsc": record("post.Address", "geo.Point"),
      "app/broken.avsc": "{",
      "lib/deep/a.avsc": record("geo.Point", leaf, { type: "enum", name: "Unit", symbols: ["M"] }),
    }),
    include: ["lib"],
    subjects: ["geo.Point", "post.Address"],
  },
  protobuf: {
    files: (leaf) => ({
      "p/app/parcel.proto": proto(["post/address.proto"], "message Parcel { Address to = 1; }"),
      "p/post/address.proto": proto(
        ["geo.proto", "google/protobuf/any.proto"],
        "message Address { Point at = 1; }",
      ),
      "lib/geo.proto": proto([], `message Point { ${leaf === "string" ? leaf : "bool"} x = 1; }`),
    }),
    include: ["p", "lib"],
    subjects: ["geo.proto", "post/address.proto"],
  },
  json: {
    files: (leaf) => ({
      "parcel.json": {
        $id: "https://example.test/parcel.json",
        ...object({ default: { $ref: "post/address.json" }, next: { $ref: "parcel.json" } }),
        examples: [{ $ref: "geo.json" }],
      },
      "post/address.json": object({ at: { $ref: "../geo.json#/definitions/x" } }),
      "geo.json": { definitions: { x: { type: leaf } } },
    }),
    include: [],
    subjects: ["../geo.json", "post/address.json"],
  },
};

it.each(Object.keys(formats))("checks and registers %s files that use each other", async (format) => {
  const { files, include, subjects } = formats[format]!;
  for (const context of ["", ":.eu:"]) {
    const registry = emptyRegistry();
    using client = memoryClient(registry);
    const first = await requestOf(files("string"), include, `${context}s`);
    expect(await checkFiles(client, first)).toMatchObject({ isCompatible: true });
    expect(registry.records).toEqual([]);
    const { id } = await register(client, first);
    expect(await client.subjects()).toEqual([...subjects, "s"].map((subject) => context + subject));
    const { length } = registry.records;
    expect((await register(client, first)).id).toBe(id);

    const changed = await requestOf(files("boolean"), include, `${context}s`);
    expect(await checkFiles(client, changed)).toMatchObject({ isCompatible: false });
    await expect(register(client, changed)).rejects.toThrow("is not compatible");
    expect(registry.records).toHaveLength(length);
    await client.setConfig(context || null, { compatibility: "NONE" });
    expect(await checkFiles(client, changed)).toMatchObject({ isCompatible: true });
    expect((await register(client, changed)).version).toBe(2);
  }
});

it("registers no other file if the schema itself is refused", async () => {
  using client = memoryClient(emptyRegistry());
  await register(client, await requestOf({ "a.avsc": record("A", "int") }));
  const next = await requestOf({ "a.avsc": record("A", "B"), "b.avsc": record("B") });
  await expect(register(client, next)).rejects.toThrow("is not compatible");
  expect(await client.subjects()).toEqual(["s"]);
});

it("says that files of the same name share a subject", async () => {
  using client = memoryClient(emptyRegistry());
  const files = (state: string): Files => ({
    "x.json": object({ state: { $ref: "state.json" } }),
    "state.json": { enum: [state] },
  });
  await register(client, await requestOf(files("ACTIVE"), [], "users"));
  const orders = await requestOf(files("OPEN"), [], "orders");
  await expect(register(client, orders)).rejects.toThrow("--reference state.json=SUBJECT:VERSION");
});

it("warns of a decimal's default that looks like a number", async () => {
  using client = memoryClient(emptyRegistry());
  const decimal = { type: "bytes", logicalType: "decimal", precision: 12, scale: 2 };
  const fields = [
    { name: "price", type: [decimal, "null"], default: "0.00" },
    { name: "zero", type: decimal, default: "\u0000" },
    { name: "text", type: ["string", decimal], default: "0.00" },
  ];
  const text = JSON.stringify({ type: "array", items: { type: "record", name: "R", fields } });
  const warnings = await logicalWarnings(client, "new", { type: "AVRO", text });
  expect(warnings).toEqual([expect.stringContaining('"0.00" of R.price is not the number')]);
});

it("refuses what is ambiguous, cyclic or missing", async () => {
  const tree = { "tree.json": object({ child: { $ref: "tree.json" } }) };
  await expect(requestOf(tree)).rejects.toThrow('refers to itself as "tree.json"; start the $ref with "#"');
  const twice = { "a.avsc": record("A", "B"), "b1.avsc": record("B"), "b2.avsc": record("B", "int") };
  await expect(requestOf(twice)).rejects.toThrow(/b1.avsc, .*b2.avsc; choose with --include/);
  expect((await requestOf(twice, ["b2.avsc"])).linked.files[0]!.path).toContain("b2.avsc");
  const cycle = { "a.avsc": record("A", ["null", "B"]), "b.avsc": record("B", "A") };
  await expect(requestOf(cycle)).rejects.toThrow(/cycle: .*a.avsc -> .*b.avsc -> .*a.avsc/);
  const missing = { "a.avsc": record("A", "B"), "b.avsc": record("B", "C") };
  await expect(requestOf(missing)).rejects.toThrow('no file was found for "C"');
  const sameRef = {
    "a.json": object({ x: { $ref: "id.json" }, y: { $ref: "sub/b.json" } }),
    "id.json": { type: "string" },
    "sub/b.json": object({ x: { $ref: "id.json" } }),
    "sub/id.json": { type: "integer" },
  };
  await expect(requestOf(sameRef)).rejects.toThrow('"id.json" would stand for both');
});
