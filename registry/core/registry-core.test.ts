// test: the recorded cases, and what they leave open: messages, bad input, foreign logs and the cache.
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { limits } from "../../base/limits.ts";
import { md5, memorySource } from "../../test/schemas/memory-source.ts";
import { registryCases, storeCase } from "../../test/schemas/rest-cases.ts";
import type { RegistryDecision, RegistryRecord } from "./exchange.ts";
import { jsonRequest, MemoryRegistry } from "./memory-registry.ts";
import { RegistryCore } from "./registry-core.ts";
import { replay } from "./replay.ts";
import { classify } from "./routes.ts";
import { emptyState } from "./state.ts";

interface ResponseBody {
  id: number;
  version: number;
  error_code: number;
  message: string;
}

const order = (...fields: object[]): string => JSON.stringify({ type: "record", name: "Order", fields });
const register = (
  registry: MemoryRegistry,
  subject: string,
  schema: string,
  more: object = {},
): ResponseBody =>
  registry.call<ResponseBody>("POST", `/subjects/${subject}/versions`, { schema, ...more }).json;
const codeOf = (registry: MemoryRegistry, method: string, target: string, body?: unknown): number =>
  registry.call<ResponseBody>(method, target, body).json.error_code ?? 200;
const texts = (records: readonly RegistryRecord[]): (string | null)[][] =>
  records.map(({ key, value }) => [key, value].map((bytes) => bytes && Buffer.from(bytes).toString()));
const record = (key: object, value: object | null): RegistryRecord => ({
  key: Buffer.from(JSON.stringify(key)),
  value: value && Buffer.from(JSON.stringify(value)),
});
const stored = (subject: string, version: number, id: number, schema: string): RegistryRecord =>
  record({ keytype: "SCHEMA", subject, version, magic: 1 }, { subject, version, id, schema, deleted: false });

function compacted(records: readonly RegistryRecord[]): MemoryRegistry {
  const keys = texts(records).map(([key]) => key);
  const kept = records.filter(({ value }, at) => value !== null && keys.lastIndexOf(keys[at]!) === at);
  return new MemoryRegistry(md5, kept);
}

describe("the recorded cases", () => {
  const shared = new MemoryRegistry(md5);
  for (const { id, run } of registryCases()) it(id, () => run((request) => shared.handle(request)));

  it("takes over Confluent's log", async () => {
    const registry = new MemoryRegistry(md5, storeCase.records);
    await storeCase.runThen((request) => registry.handle(request));
    expect(registry.state.skipped).toBe(0);
  });

  it("writes the same bytes as Confluent's registry", async () => {
    const registry = new MemoryRegistry(md5);
    await storeCase.runSteps((request) => registry.handle(request));
    const data = (records: readonly RegistryRecord[]) => texts(records).filter(([key]) => !/NOOP/.test(key!));
    expect(data(registry.records)).toEqual(data(storeCase.records));
    const restarted = compacted(registry.records);
    await storeCase.runThen((request) => restarted.handle(request));
  });
});

describe("a log of another registry", () => {
  it("keeps the highest id that was deleted there, from the first write on", () => {
    const registry = new MemoryRegistry(md5, storeCase.records);
    registry.call("PUT", "/config", { compatibility: "FULL" });
    expect(register(compacted(registry.records), "next", '"double"').id).toBe(42);
  });

  it("deletes under the key that the log has", () => {
    const key = { subject: "a", version: 1, magic: 1, keytype: "SCHEMA" };
    const registry = new MemoryRegistry(md5, [
      record(key, { subject: "a", version: 1, id: 1, schema: '"int"' }),
    ]);
    registry.call("DELETE", "/subjects/a/versions/1");
    registry.call("DELETE", "/subjects/a/versions/1?permanent=true");
    expect(compacted(registry.records).call("GET", "/subjects?deleted=true").json).toEqual([]);
  });

  it("lets the first of two schemas keep their id, also after a delete and compaction", () => {
    const registry = new MemoryRegistry(md5, [stored("a", 1, 1, '"int"'), stored("b", 1, 1, '"long"')]);
    expect(registry.state.skipped).toBe(1);
    registry.call("DELETE", "/subjects/a/versions/1");
    expect(compacted(registry.records).call("GET", "/schemas/ids/1/schema").json).toBe("int");
  });

  it("does not bring back versions that CLEAR_SUBJECT removed", () => {
    const registry = new MemoryRegistry(md5, [
      stored("a", 1, 1, '"int"'),
      stored("a", 2, 2, '"long"'),
      record({ keytype: "DELETE_SUBJECT", subject: "a", magic: 0 }, { subject: "a", version: 2 }),
      record({ keytype: "CLEAR_SUBJECT", subject: "a", magic: 0 }, { subject: "a" }),
    ]);
    expect(register(registry, "a", '"string"')).toMatchObject({ id: 3, version: 1 });
    registry.call("DELETE", "/subjects/a");
    expect(compacted(registry.records).call("GET", "/subjects/a/versions?deleted=true").json).toEqual([1]);
  });

  it("keeps an id's schema through compaction when a record that hid another is replaced", () => {
    const scoped = (keytype: string) => record({ keytype, subject: "a", magic: 0 }, { version: 1 });
    const first = stored("a", 1, 5, '"int"');
    const second = stored("b", 1, 5, '"long"');
    const schemaOf = ({ records }: MemoryRegistry) =>
      compacted(records).call("GET", "/schemas/ids/5/schema").json;
    const cleared = new MemoryRegistry(md5, [
      first,
      scoped("DELETE_SUBJECT"),
      scoped("CLEAR_SUBJECT"),
      second,
    ]);
    expect(codeOf(cleared, "PUT", "/mode/a", { mode: "IMPORT" })).toBe(200);
    expect.soft(schemaOf(cleared)).toBe("long");
    for (const more of [{}, { id: 5, version: 1 }]) {
      const registry = new MemoryRegistry(md5, [first, second, scoped("DELETE_SUBJECT")]);
      if ("id" in more) registry.call("PUT", "/mode/a?force=true", { mode: "IMPORT" });
      expect(register(registry, "a", '"int"', more).id).toBe(5);
      expect.soft(schemaOf(registry)).toBe("int");
    }
  });

  it("serves a schema that does not parse, and says so when it has to be compared", () => {
    const registry = new MemoryRegistry(md5, [stored("a", 1, 1, '"nothing"')]);
    expect(registry.call("GET", "/schemas/ids/1/schema").json).toBe("nothing");
    expect(register(registry, "a", '"int"').message).toContain("cannot be compared with version 1");
  });

  it("skips any damaged record", () => {
    const value = fc.oneof(fc.jsonValue({ maxDepth: 2 }), fc.constantFrom(1, 2, "a", ":.x:a"));
    const keytype = fc.constantFrom(
      "SCHEMA",
      "CONFIG",
      "MODE",
      "DELETE_SUBJECT",
      "CLEAR_SUBJECT",
      "NOOP",
      "X",
    );
    const names = ["id", "schema", "references", "metadata", "mode", "version", "highestIds"];
    const records = fc.oneof(
      fc.record({ key: fc.option(fc.uint8Array()), value: fc.option(fc.uint8Array()) }),
      fc
        .tuple(
          fc.record({ keytype, subject: value, version: value }),
          fc.option(fc.dictionary(fc.constantFrom(...names), value)),
        )
        .map(([key, fields]) => record(key, fields && { id: 1, schema: '"int"', ...fields })),
    );
    fc.assert(
      fc.property(fc.array(records), (log) => {
        expect(new MemoryRegistry(md5, log).call("GET", "/schemas?deleted=true").status).toBe(200);
      }),
    );
  });

  it("parses nothing until it is needed, and keeps a bounded number", () => {
    const count = limits.schemasCachedMax + 10;
    const log = Array.from({ length: count }, (_, at) =>
      stored("a", at + 1, at + 1, order({ name: `f${at}`, type: "int" })),
    );
    const state = replay(emptyState, log, md5);
    const core = new RegistryCore({ md5, clusterId: () => "" });
    expect(core.decide(state, jsonRequest("GET", "/schemas")).response.status).toBe(200);
    expect(core.parsedCount).toBe(0);
    core.decide(state, jsonRequest("POST", "/subjects/a", { schema: order() }));
    expect(core.parsedCount).toBe(limits.schemasCachedMax);
  });
});

describe("the registry", () => {
  it("stores metadata and configs with sorted keys, without making objects of them", () => {
    const sent = '{"z":[{"b":null,"a":1,"10":2,"9":3}],"empty":{},"__proto__":"p"}';
    const kept = '"__proto__":"p","z":[{"9":3,"10":2,"a":1}]';
    const body = { schema: '"int"', metadata: JSON.parse(sent) };
    const core = new RegistryCore({ md5, clusterId: () => "" });
    const first = core.decide(emptyState, jsonRequest("POST", "/subjects/a/versions", body));
    const config = core.decide(emptyState, jsonRequest("PUT", "/config", { defaultMetadata: body.metadata }));
    const state = replay(emptyState, [...first.records, ...config.records], md5);
    expect(state.subjects.get("a")![0]!.schema.metadata).toBe(`{${kept}}`);
    const get = (path: string): string => core.decide(state, jsonRequest("GET", path)).response.body;
    expect(get("/subjects/a/versions/1")).toBe(first.response.body);
    expect(get("/schemas")).toContain(`"metadata":{${kept}}`);
    expect(get("/config")).toContain(
      '"defaultMetadata":{"__proto__":"p","empty":{},"z":[{"9":3,"10":2,"a":1}]}',
    );
  });

  it("makes a long list in pieces, and leaves earlier states as they were", () => {
    const log = Array.from({ length: 3_000 }, (_, at) => stored("a", at + 1, 1, order()));
    const earlier = replay(emptyState, log.slice(0, 100), md5);
    const state = replay(earlier, log.slice(100), md5);
    expect([earlier.subjects.get("a")!.length, earlier.ids.get("1.")!.uses.length]).toEqual([100, 100]);
    const core = new RegistryCore({ md5, clusterId: () => "" });
    const { response } = core.begin(state, jsonRequest("GET", "/schemas")).next().value as RegistryDecision;
    const pieces = [response.body, ...response.rest!];
    expect(pieces.length).toBeGreaterThan(1);
    expect(JSON.parse(pieces.join(""))).toHaveLength(log.length);
    expect(core.decide(state, jsonRequest("GET", "/schemas")).response.body).toBe(pieces.join(""));
  });

  it("names the field, both versions and the remedy", () => {
    const registry = new MemoryRegistry(md5);
    register(registry, "orders-value", order());
    const { message } = register(registry, "orders-value", order({ name: "tax", type: "int" }));
    expect(message).toMatch(
      /^orders-value: the new schema cannot read version 1: .*tax.* default.*Version 2/,
    );
  });

  it("keeps what a soft-deleted schema refers to", () => {
    const registry = new MemoryRegistry(md5);
    register(registry, "b", order());
    register(registry, "a", '["Order"]', { references: [{ name: "Order", subject: "b", version: -1 }] });
    const targets = ["a", "b", "b?permanent=true", "a?permanent=true", "b?permanent=true"];
    const codes = targets.map((target) => codeOf(registry, "DELETE", `/subjects/${target}`));
    expect(codes).toEqual([200, 200, 42206, 200, 200]);
  });

  it("returns an existing version in READONLY mode, and changes nothing", () => {
    const registry = new MemoryRegistry(md5);
    register(registry, "a", '"int"');
    registry.call("PUT", "/mode", { mode: "READONLY" });
    expect(register(registry, "a", '{"type":"int"}').id).toBe(1);
    expect(register(registry, "a", '"long"').error_code).toBe(42205);
    expect(codeOf(registry, "DELETE", "/subjects/a")).toBe(42205);
    expect(codeOf(registry, "PUT", "/config/a", { compatibility: "NONE" })).toBe(42205);
  });

  it("keeps the ids, references and config of a context apart", () => {
    const registry = new MemoryRegistry(md5);
    register(registry, "b", '"int"');
    register(registry, ":.eu:b", order());
    const references = [{ name: "Order", subject: "b", version: 1 }];
    expect(register(registry, ":.eu:a", '["Order"]', { references }).id).toBe(2);
    expect(codeOf(registry, "GET", "/schemas/ids/2")).toBe(40403);
    expect(codeOf(registry, "GET", "/schemas/ids/2?subject=:.eu:")).toBe(200);
    registry.call("PUT", "/config/:.eu:", { compatibility: "NONE" });
    expect(register(registry, ":.eu:a", '"string"').version).toBe(2);
    expect(register(registry, ":.:b", '"string"').error_code).toBe(40901);
    expect(registry.call("GET", "/contexts").json).toEqual([".", ".eu"]);
  });

  it("refuses what is too large or too deep", () => {
    const registry = new MemoryRegistry(md5);
    const withDoc = (doc: string): string => order({ name: "a", type: "int", doc });
    expect(register(registry, "a", withDoc("x".repeat(limits.schemaBytesMax))).error_code).toBe(42209);
    expect(register(registry, "a", withDoc('"'.repeat(300_000))).error_code).toBe(42209);
    const body = `{"schema":"\\"int\\"","metadata":{"a":${"[".repeat(50_000)}${"]".repeat(50_000)}}}`;
    expect(registry.handle({ ...jsonRequest("POST", "/subjects/a/versions"), body }).status).toBe(400);
    expect(register(registry, "a%00", '"int"').error_code).toBe(42208);
    expect(registry.records).toEqual([]);
  });

  it("answers any request, and writes only for those that it calls writes", () => {
    const registry = new MemoryRegistry(md5);
    const paths = ["/subjects/S/versions", "/subjects/S", "/subjects/S/versions/S", "/config/S", "/mode/S"];
    const words = fc.constantFrom("a", "1", "latest", "__proto__", "%", ":.x:", ":.x:a", "0", "");
    const names = ["schema", "schemaType", "references", "metadata", "id", "version", "mode", "__proto__"];
    const values = fc.oneof(fc.jsonValue({ maxDepth: 2 }), fc.constantFrom('"int"', "IMPORT", "toString", 7));
    const requests = fc.tuple(
      fc.constantFrom("GET", "POST", "PUT", "DELETE"),
      fc.constantFrom(...paths, "/schemas/ids/S", "/compatibility/subjects/S/versions/S"),
      words,
      fc.dictionary(fc.constantFrom(...names), values, { maxKeys: 2 }),
    );
    fc.assert(
      fc.property(requests, ([method, path, word, body]) => {
        const request = jsonRequest(method, path.replaceAll("S", word), { schema: '"int"', ...body });
        const before = registry.records.length;
        const { status } = registry.handle(request);
        expect(status).toBeLessThan(500);
        if (status !== 200 || classify(request).kind !== "write")
          expect(registry.records.length).toBe(before);
        expect(registry.state.skipped).toBe(0);
      }),
      { numRuns: 500 },
    );
  });

  it("says which requests need the newest state", () => {
    const of = (method: string, path: string) => classify(jsonRequest(method, path));
    expect(of("GET", "/schemas/ids/1")).toEqual({ kind: "memory", subject: null });
    expect(of("GET", "/subjects/a%2Fb/versions/1")).toEqual({ kind: "memory", subject: "a/b" });
    expect(of("GET", "/subjects/a/versions/-1").kind).toBe("fresh");
    expect(of("POST", "/subjects/a").kind).toBe("fresh");
    expect(of("DELETE", "/subjects/:.:a")).toEqual({ kind: "write", subject: "a" });
    expect(of("GET", "/nothing").kind).toBe("fixed");
  });
});

describe("a source in memory", () => {
  it("registers a schema with its imports, and finds it by its id", () => {
    const source = memorySource();
    const schema = { type: "AVRO", text: '["Order"]', imports: [{ name: "Order", text: order() }] } as const;
    const request = { subject: "a", schema, normalize: false };
    expect(() => source.writer({ kind: "lookUp", ...request })).toThrow("not found");
    const writer = source.writer({ kind: "register", ...request });
    expect(writer).toMatchObject({ id: 2, version: 1 });
    expect(source.known(2)).toMatchObject(schema);
    expect(source.known(3)).toBeNull();
    expect(source.versionIn("a", writer)).toBe(1);
    expect(source.writer({ kind: "latest", subject: "a" })).toEqual(writer);
  });
});
