// test: `ottla schemas`, `ottla produce --schema` and the decoding of `ottla consume`, on a cluster.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { openInput } from "../../base/formats/read-input.ts";
import { realClientEnv } from "../../base/real/client-env.ts";
import { SchemaCache } from "../../client/schemas/schema-cache.ts";
import { Cluster } from "../../testing/index.ts";
import { writeAll } from "../../tools/cli/records/write-records.ts";
import { jsonEncoder } from "../../tools/cli/schemas/json-encoder.ts";
import { emptyRegistry, memoryClient } from "../../tools/cli/schemas/memory-client.ts";
import { type CommandEnd, ottla, runCommand } from "../process/command.ts";
import { suiteFolder } from "../support/folders.ts";

let cluster: Cluster;
const folder = suiteFolder();
beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1 });
});
afterAll(() => cluster.stop());

const slow = { timeout: 240_000 };
const at = (): string[] => ["--bootstrap", cluster.bootstrap];
const run = (...args: string[]): Promise<CommandEnd> => ottla([...args, ...at()]);

function file(name: string, content: string | object): string {
  writeFileSync(join(folder, name), typeof content === "string" ? content : JSON.stringify(content));
  return join(folder, name);
}

const sum = (scale: number) => ({ type: "bytes", logicalType: "decimal", precision: 20, scale });
const order = (scale: number, ...more: object[]) => ({
  type: "record",
  name: "Order",
  fields: [{ name: "id", type: "long" }, { name: "sum", type: sum(scale) }, ...more],
});

it("registers, checks, shows, describes as types and deletes", slow, async () => {
  const first = file("order.avsc", order(2));
  expect((await run("schemas", "register", "a/b", first)).out).toContain("is version 1 of a/b");
  const refused = await run(
    "schemas",
    "check",
    "a/b",
    file("tax.json", order(3, { name: "tax", type: "int" })),
  );
  expect(refused.code).toBe(1);
  expect(refused.err).toMatch(/warning: sum changes its scale.*cannot read version 1: tax .*default/s);
  const broken = await run("schemas", "register", "a/b", file("broken.avsc", '{"type":"recrod"}'));
  expect([broken.code, broken.err]).toEqual([2, expect.stringMatching(/broken.avsc: .*recrod/)]);
  expect((await run("schemas", "config", "a/b", "--compatibility", "FULL")).out).toMatch(/a\/b +FULL/);
  expect(JSON.parse((await run("schemas", "show", "a/b", "1")).out)).toEqual(order(2));

  const out = join(folder, "types.ts");
  expect((await run("schemas", "types", "a/b", "--out", out)).code).toBe(0);
  expect(readFileSync(out, "utf8")).toContain("Decimal");
  expect((await run("schemas", "types", "a/b", "--out", out, "--check")).code).toBe(0);
  expect((await run("schemas", "types", first, "--out", out, "--check")).code).toBe(1);

  expect((await run("schemas", "delete", "a/b")).out).toContain("would delete version 1");
  expect((await run("schemas", "list", "--prefix", "a/")).out).toMatch(/a\/b +1 +\d+ +AVRO/);
  await run("schemas", "delete", "a/b", "--execute");
  expect((await run("schemas", "list", "--prefix", "a/", "--json")).out).toBe("[]\n");
});

it("warns at a permanent delete, which an import undoes", slow, async () => {
  const call = async (method: string, path: string, body?: object): Promise<{ id: number }> => {
    const headers = { "Content-Type": "application/json" };
    const init = { method, headers, body: body === undefined ? null : JSON.stringify(body) };
    return (await (await fetch(`${cluster.schemaRegistry}${path}`, init)).json()) as { id: number };
  };
  const schema = '{"type":"fixed","name":"Gone","size":1}';
  const { id } = await call("POST", "/subjects/gone/versions", { schema });
  await call("DELETE", "/subjects/gone");
  const deleted = await run("schemas", "delete", "gone", "--permanent", "--execute");
  expect(deleted.err).toContain("stop the producers first");
  expect(await call("GET", `/schemas/ids/${id}`)).toMatchObject({ error_code: 40403 });
  await call("PUT", "/mode/gone?force=true", { mode: "IMPORT" });
  await call("POST", "/subjects/gone/versions", { id, schemaType: "AVRO", schema });
  await call("DELETE", "/mode/gone");
  expect(await call("GET", `/schemas/ids/${id}`)).toMatchObject({ schema });
  expect(await call("GET", "/mode/gone?defaultToGlobal=true")).toEqual({ mode: "READWRITE" });
});

it("writes and prints exact values, and copies their bytes", slow, async () => {
  for (const name of ["orders", "copy"]) await cluster.createTopic(name, { partitions: 1 });
  const good = '{"id":9007199254740993,"sum":123456789012345678.90}';
  const input = file("orders.jsonl", `${good}\n{"id":"x","sum":1}\n`);
  const written = await run("produce", "orders", "--schema", file("o.avsc", order(2)), "--input", input);
  expect([written.code, written.err]).toEqual([2, expect.stringMatching(/line 2: .*id.*--skip 1/)]);
  const table = file("orders.csv", "id,sum\nx,1\n");
  expect((await run("produce", "orders", "--schema", "latest", "--input", table)).err).toContain("CSV cells");
  await using producer = cluster.producer();
  await producer.send({ topic: "orders", value: Uint8Array.of(0, 0, 0, 9, 9, 65) });

  const all = ["--from-beginning", "--to-end"];
  const text = await run("consume", "orders", ...all);
  expect(text.out).toMatch(/"id":9007199254740993,"sum":"?123456789012345678.90/);
  expect(text.err).toContain("orders-0:1 is printed undecoded: the registry has no schema 2313");
  const lines = await run("consume", "orders", ...all, "--json");
  expect(lines.out).toContain('"decodedValue":{"id":9007199254740993');
  await run("produce", "copy", "--records", "--input", file("copy.jsonl", lines.out));
  const values = (json: string): unknown[] =>
    json
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line).value);
  const copy = await run("consume", "copy", ...all, "--json", "--no-decode");
  expect([values(copy.out), copy.out.includes("decoded")]).toEqual([values(lines.out), false]);
});

it("takes schemas in several files, and exports and imports them", slow, async () => {
  await cluster.createTopic("parcels", { partitions: 1 });
  const type = (name: string, field: string): object => ({
    type: "record",
    name,
    fields: [{ name: "to", type: field }],
  });
  const address = file("address.avsc", type("post.Address", "string"));
  const parcel = file("parcel.avsc", type("post.Parcel", "Address"));
  expect((await run("schemas", "types", parcel, address)).out).toMatch(
    /interface Parcel .*interface Address /s,
  );
  const line = '{"to":{"to":"Ulm"}}';
  const written = await run("produce", "parcels", "--schema", parcel, "--input", file("parcels.jsonl", line));
  expect([written.code, written.err]).toEqual([0, expect.stringContaining("is version 1 of post.Address")]);

  const saved = join(folder, "registry.json");
  expect((await run("schemas", "export", saved)).out).toContain("exported");
  for (const subject of ["parcels-value", "post.Address"]) {
    for (const query of ["", "?permanent=true"])
      await fetch(`${cluster.schemaRegistry}/subjects/${subject}${query}`, { method: "DELETE" });
  }
  expect((await run("schemas", "import", saved, "--dry-run")).out).toContain(
    'add version 1 of "post.Address"',
  );
  expect((await run("schemas", "import", saved)).out).toContain("with 2 changes");
  expect((await run("consume", "parcels", "--from-beginning", "--max", "1")).out).toContain(line);
});

it("stops writing when its schema is deleted permanently", slow, async () => {
  const registry = emptyRegistry();
  const { id } = registry.call<{ id: number }>("POST", "/subjects/s/versions", { schema: '"int"' }).json;
  await cluster.createTopic("lost", { partitions: 1 });
  await using producer = cluster.producer();
  using cache = new SchemaCache(realClientEnv(), memoryClient(registry), null);
  const value = await jsonEncoder(cache, { subject: "s", source: String(id) });
  for (const query of ["", "?permanent=true"]) registry.call("DELETE", `/subjects/s${query}`);
  await vi.waitFor(() => expect(() => value("1")).toThrow("deleted permanently"), { timeout: 60_000 });
  const defaults = { encoding: null, delimiter: null, allowsShortRows: false, key: null, isText: false };
  const input = await openInput({ ...defaults, path: file("lost.jsonl", "1\n"), format: "jsonl" });
  const { written, fault } = await writeAll({
    producer,
    transaction: null,
    input,
    skip: 0,
    key: null,
    keySeparator: null,
    encoders: { value },
    shared: { topic: "lost" },
    stop: new AbortController().signal,
    onProgress() {},
  }).finally(() => input.close());
  expect([written, String(fault)]).toEqual([0, expect.stringMatching(/^ClusterFailure.*line 1: schema 1 /)]);
});

it("commits nothing while it waits for a registry, and can be stopped", slow, async () => {
  await cluster.createTopic("waits", { partitions: 1 });
  await using producer = cluster.producer();
  await producer.send({ topic: "waits", value: Uint8Array.of(0, 0, 0, 0, 1, 65) });
  // The client port is no registry.
  const wrong = ["--schema-registry", `http://${cluster.bootstrap}`];
  const member = ["consume", "waits", "--group", "g", "--from-beginning"];
  await using waiting = runCommand([...member, ...wrong, ...at()]);
  await expect.poll(() => waiting.output(), { timeout: 120_000 }).toContain("--no-decode");
  process.kill(waiting.pid, "SIGINT");
  expect(await waiting.ended).toMatchObject({ code: 0, out: "" });
  expect((await run(...member, "--no-decode", "--max", "1")).out).toMatch(/^0:0 /);
});
