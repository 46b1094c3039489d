// test: which schemas the registry treats as the same, however they are written and whoever has stored them.
import { describe, expect, it } from "vitest";
import { md5 } from "../../test/schemas/memory-source.ts";
import { MemoryRegistry } from "./memory-registry.ts";

interface ResponseBody {
  id?: number;
  guid?: string;
  schema?: string;
}

/** The texts have the ids 7, 8 and so on, in the subject `old`. */
function takenOver(schemaType: string, ...texts: string[]) {
  const json = (value: object): Buffer => Buffer.from(JSON.stringify(value));
  const records = texts.map((schema, at) => ({
    key: json({ keytype: "SCHEMA", subject: "old", version: at + 1, magic: 1 }),
    value: json({ subject: "old", version: at + 1, id: 7 + at, schemaType, schema }),
  }));
  const registry = new MemoryRegistry(md5, records);
  const post = (path: string, schema: string, more: object = {}): ResponseBody =>
    registry.call<ResponseBody>("POST", `/subjects/${path}`, { schemaType, schema, ...more }).json;
  return { registry, post };
}

const file = (body: string): string => `package p; import "google/protobuf/descriptor.proto"; ${body}
  message Rule { optional float min = 1; repeated string in = 2; optional Rule inner = 3;
    optional Level level = 4; map<string, int32> by = 5; }
  enum Level { LOW = 0; HIGH = 1; }
  extend google.protobuf.FieldOptions {
    optional Rule rule = 50000; optional int32 note = 50001 [retention = RETENTION_SOURCE]; }`;
const field = (options: string, type = "double"): string =>
  `message M { optional ${type} a_b = 1 [${options}]; }`;
const entry = "message MEntry { option map_entry = true; optional string key = 1; optional M value = 2; }";

describe("a Protobuf file", () => {
  it.each([
    [
      field("(rule).min = 16, (rule).inner.level = HIGH"),
      field("(.p.rule) = { inner { level: 1 } min: 0x10 }"),
    ],
    [field('(rule).in = "a", (rule).in = "b" "c"'), field("(rule) = { in: ['\\141', 'bc'] }")],
    [field("(rule).min = 0.1, deprecated = true"), field("deprecated = true, (rule).min = 0.10000000149")],
    [
      field('(rule) = { by { key: "a" } by { key: "b" } }'),
      field('(rule) = { by: [{ key: "b" }, { key: "a" }] }'),
    ],
    [field("(rule).level = HIGH"), field('(rule) = { level: "HIGH" }')],
    [
      field("(rule).inner.min = 1, (rule).inner.level = LOW"),
      field("(rule) = { inner: [{min: 1}, {level: LOW}] }"),
    ],
    [field("(undefined).a = 1, (undefined).b = 2"), field("(undefined) = { b: 2, a: 1.0 }")],
    [field("default = 1e3, (note) = 1"), field('json_name = "aB", default = 1000.0')],
    ['message M { reserved 1, 2 to 4, "b", "a"; }', 'message M { reserved "a", "b"; reserved 4, 1 to 3; }'],
    ["message M { extensions 5 to max; }", "message M { extensions 5, 6 to 536870911; }"],
    [
      "message M { optional M a = 1; optional Level b = 2; } enum E { A = 1; B = 3; C = 2; }",
      "enum E { A = 1; C = 2; B = 3; } message M { optional p.Level b = 2; optional .p.M a = 1; }",
    ],
    [
      "message M { map<string, M> m = 1; message N {} }",
      `message M { repeated MEntry m = 1; message N {} ${entry} }`,
    ],
  ])("is found in another spelling: %s", (one, other) => {
    const { registry, post } = takenOver("PROTOBUF", file(one));
    expect(post("old", file(other))).toMatchObject({ id: 7, schema: file(one) });
    expect(post("old/versions", file(other)).id).toBe(7);
    if (one.includes("undefined")) return;
    const descriptor = registry.call<ResponseBody>("GET", "/schemas/ids/7?format=serialized").json.schema!;
    expect(post("old", descriptor).id).toBe(7);
  });

  it.each([
    ["message M {} message N {}", "message N {} message M {}"],
    ["message M { message A {} message B {} }", "message M { message B {} message A {} }"],
    [
      "message M { map<string, M> m = 1; message N {} }",
      `message M { repeated MEntry m = 1; ${entry} message N {} }`,
    ],
    ["enum E { A = 1; B = 2; }", "enum E { B = 2; A = 1; }"],
    [
      "enum E { option allow_alias = true; A = 1; B = 1; }",
      "enum E { option allow_alias = true; B = 1; A = 1; }",
    ],
    [field('(rule) = { in: ["a", "b"] }'), field('(rule) = { in: ["b", "a"] }')],
    [field("(rule).min = 0"), field("(rule) = {}")],
    [field("(undefined) = 1"), field("(undefined) = 2")],
    [field("default = 0"), field("default = -0")],
    [field("default = 9007199254740993", "int64"), field("default = 9007199254740992", "int64")],
    [field('json_name = "a_b"'), field('json_name = "aB"')],
    ["message M { optional group G = 1 {} }", "message M { message G {} optional G g = 1; }"],
    ["message M { oneof o { int32 a = 1; } }", "message M { optional int32 a = 1; }"],
    ["message M { optional Level a = 1; }", "message M { optional .p.Level a = 1; enum Level { X = 0; } }"],
    ["message M { reserved 1, 3; }", "message M { reserved 1 to 3; }"],
  ])("differs from %s", (one, other) => {
    const { post } = takenOver("PROTOBUF", file(one));
    expect(post("old", file(other))).toMatchObject({ error_code: 40403 });
    expect(post("new/versions", file(other)).id).toBe(8);
  });

  it("keeps equivalent versions of another registry apart", () => {
    const a = "optional int32 a = 1;";
    const b = "optional int32 b = 2;";
    const { post } = takenOver("PROTOBUF", `message M {${a}${b}}`, `message M {${b}${a}}`);
    expect(post("old", `message M { ${a} ${b} }`).id).toBe(7);
    expect(post("old", `message M { ${b} ${a} }`).id).toBe(8);
  });
});

describe.each([
  [
    "PROTOBUF",
    `// x = 1;\n${file(`option java_package = "y = 2"; ${field("(rule) = { min: 1 in: ['a]'] }")}`)}`,
    file(`option java_package = 'y = 2'; ${field('(rule).in = "a]", (rule).min = 1.0')}`),
  ],
  [
    "AVRO",
    '{ "fields": [{ "type": { "type": "long" }, "name": "a" }], "name": "p.R", "type": "record" }',
    '{"type":"record","name":"R","namespace":"p","fields":[{"name":"a","type":"long"}]}',
  ],
  ["JSON", '{ "type" : "string",\n "title": "\\u00e9" }', '{"type":"string","title":"é"}'],
])("a %s schema that another registry has printed", (type, theirs, sent) => {
  it("keeps its id, guid and text in every subject, and after a soft delete", () => {
    const { registry, post } = takenOver(type, theirs);
    const { guid } = registry.call<ResponseBody>("GET", "/schemas/ids/7").json;
    const same = { id: 7, guid, schema: theirs };
    expect(post("old/versions", sent)).toMatchObject(same);
    registry.call("DELETE", "/subjects/old");
    for (const subject of ["old", "new"]) expect(post(`${subject}/versions`, sent)).toMatchObject(same);
    expect(post("other/versions", sent, { metadata: { properties: { a: "b" } } }).id).toBe(8);
    expect(post(":.eu:new/versions", sent).id).toBe(1);
    expect(new MemoryRegistry(md5, registry.records).state.skipped).toBe(0);
  });

  it("is imported as it is with verbatim", () => {
    const { guid } = takenOver(type, theirs).post("old", theirs);
    const { registry, post } = takenOver(type);
    registry.call("PUT", "/mode", { mode: "IMPORT" });
    expect(post("a/versions?verbatim=true", theirs, { id: 7 })).toMatchObject({
      id: 7,
      guid,
      schema: theirs,
    });
    expect(post("b/versions", sent, { id: 7 })).toMatchObject({ id: 7, guid, schema: theirs });
  });
});

it("finds a JSON schema whose keys another registry has sorted", () => {
  const { post } = takenOver("JSON", '{"title":"a","type":"string"}');
  expect(post("old/versions", '{"type":"string","title":"a"}').id).toBe(7);
});
