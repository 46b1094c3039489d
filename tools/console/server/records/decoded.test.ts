// test: rows and conditions for records that name a registered schema.
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { ClientError } from "../../../../client/core.ts";
import { RegistryClient } from "../../../../client/shells.ts";
import type { ReadRecord } from "../../../../proto/batch/read.ts";
import { compileFilter, Undecoded } from "../../../../registry/tools/filter.ts";
import { Patterns } from "../../../../registry/tools/patterns.ts";
import type { Decoded } from "../../../../registry/tools/record-decoder.ts";
import { Decoding } from "./decoding.ts";
import { type Row, rowOf } from "./rows.ts";

const decodingTo = (result: () => Decoded | null): Decoding =>
  ({ decoders: {}, applies: () => true, decode: async () => result() }) as unknown as Decoding;

const content = { key: null, value: Buffer.from('{"id":7}'), headers: [] };

test("a path still reaches plain JSON whose header names a schema that cannot be had", async () => {
  for (const result of [null, { problem: "the registry has no such schema" }]) {
    const filter = compileFilter(
      [{ field: "json", name: "id", operator: "equals", text: "7" }],
      new Patterns(new AbortController().signal),
      decodingTo(() => result),
    );
    expect(await filter(content)).toBe(true);
  }
});

test.for([
  ['{"id":5,"n":"a b"}', '{\n  "id": 5,\n  "n": "a b"\n}', true],
  ['{"n":"a\\" b"}', ' { "n" : "a\\" b" }', true],
  ['{"n":"ab"}', '{"n": "a b"}', false],
  ["[12]", "[1 2]", false],
  ['"[1]"', "[ 1 ]", false],
  ['"[ 1 ]"', "[ 1 ]", true],
] as const)("whether the decoded %s equals %j is %s", async ([json, text, expected]) => {
  const filter = compileFilter(
    [{ field: "value", operator: "equals", text }],
    new Patterns(new AbortController().signal),
    decodingTo(() => ({ id: 1, type: "AVRO", json })),
  );
  expect(await filter(content)).toBe(expected);
});

test("a row does not keep the whole decoded text in memory", async () => {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as () => void;
  const decoding = decodingTo(() => ({ id: 1, type: "AVRO", json: "1".repeat(4 << 20) }));
  const rows: Row[] = [];
  collect();
  const before = process.memoryUsage().heapUsed;
  for (let i = 0; i < 10; i++) rows.push(await rowOf(0, content as unknown as ReadRecord, decoding));
  collect();
  expect(process.memoryUsage().heapUsed - before).toBeLessThan(20 << 20);
  expect(rows).toHaveLength(10);
});

beforeEach(() => void vi.spyOn(RegistryClient.prototype, "usesOf").mockResolvedValue([]));
afterEach(() => void vi.restoreAllMocks());

const framed = (id: number) => ({ ...content, value: Buffer.from([0, 0, 0, 0, id, 14]) });
const realDecoding = (): Decoding =>
  new Decoding({ bootstrap: "127.0.0.1:1" }, new AbortController().signal, { topic: "t" });

test("a schema with too many references does not end the decoding of others", async () => {
  const references = Array.from({ length: 101 }, (_, i) => ({ name: `r${i}`, subject: "r", version: 1 }));
  const int = { type: "AVRO", text: '"int"', references: [] };
  vi.spyOn(RegistryClient.prototype, "urls").mockResolvedValue([]);
  vi.spyOn(RegistryClient.prototype, "version").mockResolvedValue(int as never);
  vi.spyOn(RegistryClient.prototype, "schema").mockImplementation(
    async (id) => (id === 1 ? { ...int, references } : int) as never,
  );
  const decoding = realDecoding();
  const first = await decoding.decode(framed(1), "value");
  expect(await decoding.decode(framed(2), "value")).toMatchObject({ json: "7" });
  expect(first).toEqual({ problem: expect.stringContaining("more than 100"), isSkipped: true });
});

test.for([true, false])("after 100 unknown ids, a search relies on a list or fails: %s", async (isListed) => {
  const int = { type: "AVRO", text: '"int"', references: [], id: 250, guid: null };
  const schema = vi.spyOn(RegistryClient.prototype, "schema");
  schema.mockImplementation(async (id) => (id === 250 || id === 251 ? int : null) as never);
  const list = vi.spyOn(RegistryClient.prototype, "schemas");
  if (isListed) list.mockResolvedValue([int] as never);
  else list.mockRejectedValue(new Error("denied"));
  const filter = compileFilter(
    [{ field: "value", operator: "equals", text: "7" }],
    new Patterns(new AbortController().signal),
    realDecoding(),
  );
  for (let id = 1; id <= 100; id++) expect(await filter(framed(id))).toBe(false);
  if (!isListed) return await expect(filter(framed(101))).rejects.toThrow("could miss records");
  schema.mockClear();
  for (const id of [101, 250, 251]) expect(await filter(framed(id))).toBe(id >= 250);
  expect(schema.mock.calls.flat()).toEqual([250, 251]);
});

test("a schema that the login may not read leaves only its records undecoded", async () => {
  const denied = new ClientError("REGISTRY_UNAVAILABLE", "refused", { cause: { status: 403 } });
  vi.spyOn(RegistryClient.prototype, "usesOf").mockRejectedValue(denied);
  vi.spyOn(RegistryClient.prototype, "schema").mockImplementation(async (id) => {
    if (id === 1) throw denied;
    return { type: "AVRO", text: '"int"', references: [] } as never;
  });
  const decoding = realDecoding();
  expect(await decoding.decode(framed(1), "value")).toEqual({ problem: "the login may not read schema 1" });
  expect(await decoding.decode(framed(2), "value")).toMatchObject({ json: "7" });
});

test("brokers that refuse to name their registry are not taken to have none", async () => {
  const denied = new ClientError("REGISTRY_UNAVAILABLE", "denied", { cause: new Error(), retriable: false });
  vi.spyOn(RegistryClient.prototype, "urls").mockRejectedValue(denied);
  vi.spyOn(RegistryClient.prototype, "schema").mockRejectedValue(denied);
  await expect(realDecoding().decode(framed(1), "value")).rejects.toThrow("denied");
});

test("bytes that may be a binary number count as undecoded only for a path", async () => {
  const undecoded = new Undecoded();
  const decoding = Object.assign(
    decodingTo(() => ({ problem: "the registry has no schema 7", isBinary: true })),
    { undecoded },
  );
  for (const field of ["value", "json"] as const) {
    const condition = {
      field,
      ...(field === "json" && { name: "id" }),
      operator: "equals",
      text: "8",
    } as const;
    expect(
      await compileFilter([condition], new Patterns(new AbortController().signal), decoding)(content),
    ).toBe(false);
    expect(undecoded.passOver(content)).toBe(field === "json");
  }
});
