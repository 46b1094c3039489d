// test: export and import between registries in memory, with generated content and failures at every request.
import fc from "fast-check";
import { expect, it } from "vitest";
import type { RegistryRequest } from "../../registry/core/exchange.ts";
import type { MemoryRegistry } from "../../registry/core/memory-registry.ts";
import { contextOf } from "../../registry/core/subject-names.ts";
import type { ImportChoices } from "../../tools/cli/schemas/import-plan.ts";
import { emptyRegistry, memoryClient } from "../../tools/cli/schemas/memory-client.ts";
import { readSettled, type Transfer } from "../../tools/cli/schemas/read-registry.ts";
import { changesOf, prepareImport, runImport } from "../../tools/cli/schemas/run-import.ts";
import { parseSnapshot, snapshotText } from "../../tools/cli/schemas/snapshot.ts";

type Handler = Pick<MemoryRegistry, "handle">;

const transferOf = (registry: Handler): Transfer => ({
  client: memoryClient(registry),
  retry: (request) => request(),
  onProgress() {},
});
const exported = async (registry: Handler): Promise<string> =>
  snapshotText(await readSettled(transferOf(registry)));

/** Resolves with the changes that were made. */
async function imported(registry: Handler, text: string, choices: ImportChoices = {}): Promise<string[]> {
  const transfer = transferOf(registry);
  const prepared = await prepareImport(transfer, parseSnapshot(text, "file"), choices);
  if (prepared.plan.problems.length > 0) throw new Error(prepared.plan.problems.join("\n"));
  await runImport(transfer, prepared, new AbortController().signal);
  return changesOf(prepared.plan);
}

/** Read from the state, not through the code under test. */
function contentOf({ state }: MemoryRegistry): unknown {
  const subjects = [...state.subjects.entries()].sort(([one], [other]) => (one < other ? -1 : 1));
  return subjects.map(([subject, versions]) => ({
    versions: versions.map(({ keys: _, ...version }) => version),
    mode: state.modes.get(subject)?.fields.mode,
    level: state.configs.get(subject)?.fields.compatibilityLevel,
  }));
}

const path = (subject: string): string => encodeURIComponent(subject);
const fixed = (size: number): object => ({ schema: JSON.stringify({ type: "fixed", name: "F", size }) });
const add = (registry: MemoryRegistry, subject: string, body: object) =>
  registry.call<{ id: number }>("POST", `/subjects/${path(subject)}/versions`, body);

const subjects = fc.constantFrom("a", "b/ü %", "__proto__", ":.eu:a", ":.eu:c");
const actions = fc.record({
  kind: fc.nat(11),
  subject: subjects,
  other: subjects,
  n: fc.integer({ min: 1, max: 4 }),
  extra: fc.constantFrom(
    {},
    {},
    { metadata: { properties: { owner: "é" }, tags: { "**.x": ["PII"] } } },
    { ruleSet: { domainRules: [{ name: "r", kind: "CONDITION", type: "CEL", expr: "true" }] } },
  ),
});
const registries = fc
  .tuple(
    fc.array(actions, { minLength: 5, maxLength: 40, size: "max" }),
    fc.constantFrom("", "", ":.eu:"),
    fc.nat(3),
  )
  .map(([list, scope, mode]) => {
    const registry = emptyRegistry();
    registry.call("PUT", "/config", { compatibility: "NONE" });
    for (const { kind, subject, other, n, extra } of list) {
      const at = `/subjects/${path(subject)}`;
      const references = [{ name: "F", subject: other, version: (n % 2) + 1 }];
      const user = JSON.stringify({ type: "record", name: `R${n}`, fields: [{ name: "f", type: "F" }] });
      const proto = {
        schemaType: "PROTOBUF",
        schema: `syntax="proto3"; /* é */ message M { int32 a=${n}; }`,
      };
      if (kind <= 2) add(registry, subject, { ...fixed(n), ...extra });
      else if (kind <= 4) add(registry, subject, { schema: user, references });
      else if (kind === 5) add(registry, subject, { schemaType: "JSON", schema: `{"maximum":${n}.0}` });
      else if (kind === 6) registry.call("DELETE", n === 4 ? at : `${at}/versions/${n}`);
      else if (kind === 7) registry.call("DELETE", `${at}/versions/${n}`);
      else if (kind === 8) registry.call("DELETE", `${at}/versions/${n}?permanent=true`);
      else if (kind === 9)
        registry.call("PUT", `/config/${path(subject)}`, { compatibility: "FULL", x: { n } });
      else if (kind === 10) registry.call("PUT", `/mode/${path(subject)}`, { mode: "READONLY" });
      else {
        // What another registry has left: its own text, a gap, or a reference to a deleted version.
        registry.call("PUT", `/mode/${path(subject)}?force=true`, { mode: "IMPORT" });
        const body = n > 2 ? proto : { schema: user, references };
        registry.call("POST", `${at}/versions?verbatim=true`, { ...body, id: 50 - n, version: 3 * n });
        registry.call("DELETE", `/mode/${path(subject)}`);
      }
    }
    if (mode === 0) registry.call("PUT", `/mode/${path(scope)}`, { mode: "READONLY" });
    return registry;
  });

it("copies any registry exactly, however often it is cut off", { timeout: 60_000 }, async () => {
  const cuts = fc.array(fc.tuple(fc.nat(25), fc.boolean()), { maxLength: 3 });
  const property = fc.asyncProperty(registries, cuts, async (source, ends) => {
    const text = await exported(source);
    const target = emptyRegistry();
    for (const [writes, isApplied] of ends) {
      let left = writes;
      const handle = (request: RegistryRequest) => {
        if (left < 0) throw new Error("killed");
        if (request.method === "GET" || left-- > 0) return target.handle(request);
        if (isApplied) target.handle(request);
        throw new Error("killed");
      };
      const error = await imported({ handle }, text, { skipValidation: true }).catch(String);
      for (const [subject, { fields }] of target.state.modes.entries())
        if (fields.mode === "IMPORT") expect(error).toContain(`\n  ${JSON.stringify(subject)}`);
    }
    await imported(target, text, { skipValidation: true });
    expect(contentOf(target)).toEqual(contentOf(source));
    expect(await exported(target)).toBe(text);
    const { length } = target.records;
    expect([await imported(target, text), target.records.length]).toEqual([[], length]);
    for (const subject of ["new", ":.eu:new"]) {
      target.call("PUT", `/mode/${path(subject)}`, { mode: "READWRITE" });
      const { id } = add(target, subject, fixed(99)).json;
      expect(id).toBeGreaterThan(source.state.highestIds.get(contextOf(subject)) ?? 0);
    }
  });
  await fc.assert(property, { numRuns: Number(process.env.RUNS ?? 40) });
});

function twoSubjects(): MemoryRegistry {
  const registry = emptyRegistry();
  add(registry, "a", fixed(1));
  add(registry, "b", fixed(2));
  return registry;
}

it("names every conflict, and changes nothing", async () => {
  const source = twoSubjects();
  source.call("PUT", "/config", { compatibility: "NONE" });
  const target = emptyRegistry();
  add(target, "b", fixed(7));
  add(target, "own", fixed(8));
  target.call("PUT", "/mode/a", { mode: "READONLY" });
  const { length } = target.records;
  const message = String(await imported(target, await exported(source)).catch(String));
  for (const problem of [
    'version 1 of "b" has the id 2 in the file, but the id 1 in the registry',
    'version 1 of "a" has the id 1, which the registry uses for another schema, version 1 of "b"',
    'the compatibility of the registry is "BACKWARD", but "NONE" in the file; add --prefer',
    '"a" is in READONLY mode; to allow new schemas: ottla schemas config a --mode READWRITE',
  ])
    expect(message).toContain(problem);
  expect(target.records).toHaveLength(length);
});

it("restores a deleted version or replaces a setting only on request", async () => {
  const registry = twoSubjects();
  registry.call("PUT", "/config/b", { compatibility: "FULL" });
  const text = await exported(registry);
  registry.call("DELETE", "/subjects/a");
  registry.call("PUT", "/config/b", { compatibility: "NONE" });
  await expect(imported(registry, text)).rejects.toThrow('has deleted version 1 of "a"');
  expect(await imported(registry, text, { prefer: "registry" })).toEqual([]);
  await imported(registry, text, { prefer: "file" });
  expect(await exported(registry)).toBe(text);
});

function forget(registry: MemoryRegistry, subject: string): void {
  for (const query of ["", "?permanent=true"]) registry.call("DELETE", `/subjects/${subject}${query}`);
}

/** Without Ottla's own parameters. */
const foreign = (registry: Handler): Handler => ({
  handle: (request) =>
    registry.handle({ ...request, query: request.query.replace(/highestIds|stored/, "x") }),
});

it("does not give a permanently deleted id to a new schema", async () => {
  const source = twoSubjects();
  forget(source, "b");
  for (const from of [source, foreign(source)]) {
    for (const isForeign of [false, true]) {
      const target = emptyRegistry();
      const to = isForeign ? foreign(target) : target;
      const text = await exported(from);
      const choices = from === source ? {} : { nextId: 3 };
      expect(parseSnapshot(text, "").highestIds).toEqual(from === source ? { ".": 2 } : null);
      await imported(to, text, choices);
      expect(await imported(to, text, choices)).toEqual([]);
      expect(target.call("GET", "/schemas/ids/2").status).toBe(isForeign ? 200 : 404);
      expect(add(target, "new", fixed(9)).json.id).toBe(3);
    }
  }
});

it.each([1, 2, 9])("restores deleted ids after a producer has registered schema %i", async (size) => {
  const registry = emptyRegistry();
  registry.call("PUT", "/config", { compatibility: "NONE" });
  for (const each of [1, 2]) add(registry, "a", fixed(each));
  const text = await exported(registry);
  forget(registry, "a");
  add(registry, "a", fixed(size));
  if (size === 9) await expect(imported(registry, text)).rejects.toThrow("add --prefer registry");
  const choices: ImportChoices = size === 9 ? { prefer: "registry" } : {};
  await imported(registry, text, choices);
  expect(await imported(registry, text, choices)).toEqual([]);
  for (const id of [1, 2]) {
    const { schema } = registry.call<{ schema: string }>("GET", `/schemas/ids/${id}`).json;
    expect(JSON.parse(schema).size).toBe(id);
  }
  expect(registry.call("GET", "/schemas/ids/2/subjects?deleted=true").json).toEqual(["ottla-restored-ids:a"]);
  expect(registry.call("GET", "/subjects").json).toEqual(["a"]);
  expect(registry.call("GET", "/subjects/a/versions/latest").json).toMatchObject({ id: 3 });
});

it("marks an export from which the ACLs hide something", async () => {
  const source = twoSubjects();
  const denial = { status: 422, headers: {}, body: '{"error_code":42290,"message":"hidden"}' };
  const hiding: Handler = {
    handle: (request) => (request.query.includes("complete=true") ? denial : source.handle(request)),
  };
  for (const from of [source, hiding])
    expect(parseSnapshot(await exported(from), "").isPartial).toBe(from === hiding);
});

it("restores a schema only if its references keep their meaning", async () => {
  const registry = emptyRegistry();
  const schema = JSON.stringify({ type: "array", items: "F" });
  add(registry, "a", fixed(1));
  add(registry, "user", { schema, references: [{ name: "F", subject: "a", version: 1 }] });
  const text = await exported(registry);
  for (const subject of ["user", "a"]) forget(registry, subject);
  add(registry, "a", fixed(9));
  await expect(imported(registry, text, { prefer: "registry" })).rejects.toThrow("the file refers to it");
  forget(registry, "a");
  add(registry, "a", fixed(1));
  await imported(registry, text);
  expect(registry.call("GET", "/schemas/ids/2").status).toBe(200);
});

it("does not turn inherited settings into a subject's own", async () => {
  const source = twoSubjects();
  source.call("PUT", "/config/a", { normalize: true });
  source.call("PUT", "/mode/a", { mode: "READWRITE" });
  source.call("PUT", "/mode", { mode: "READONLY_OVERRIDE" });
  const target = emptyRegistry();
  await imported(target, await exported(source));
  expect(contentOf(target)).toEqual(contentOf(source));
});

it("refuses a damaged file", async () => {
  const text = await exported(twoSubjects());
  for (let end = 0; end < text.trimEnd().length; end++)
    expect(() => parseSnapshot(text.slice(0, end), "f")).toThrow("incomplete");
  const refersTo = (subject: string): string =>
    `"id":1,"references":[{"name":"F","subject":"${subject}","version":1}]`;
  for (const [from, to, problem] of [
    ['"id":2', '"id":1', "in the file, with another schema"],
    ['{".":2}', '{".":"2"}', "highestIds should"],
    ['"id":2', '"id":0', "versions[1] needs"],
    ['"id":2', '"id":2,"delted":true', "unknown field"],
    ['"subject":"b"', '"subject":"a"', "twice"],
    ['"subject":"b"', '"subject":".."', "cannot be the name"],
    ['"id":1', refersTo("a"), "never end"],
    ['"id":1', refersTo("gone"), "which is missing"],
    ["fixed", "fxed", "--skip-validation"],
  ] as const)
    await expect(imported(emptyRegistry(), text.replace(from, to))).rejects.toThrow(problem);
});

it("accepts a registry that prints schemas in its own way, and notices one that loses them", async () => {
  const text = (await exported(twoSubjects())).replaceAll('{\\"type', '{ \\"type');
  const target = emptyRegistry();
  const handle = (request: RegistryRequest) =>
    target.handle({ ...request, query: request.query.replace("verbatim", "unknown") });
  await imported({ handle }, text);
  const { plan } = await prepareImport(transferOf(target), parseSnapshot(text, ""), {});
  expect([changesOf(plan), plan.problems, plan.reprinted.length]).toEqual([[], [], 2]);

  const lossy = emptyRegistry();
  const forgets = (request: RegistryRequest) =>
    lossy.handle({ ...request, body: request.body.replace('"version":1', '"version":2') });
  await expect(imported({ handle: forgets }, text)).rejects.toThrow("differs from the file");
});

it("copes with schemas that are registered meanwhile", async () => {
  const source = twoSubjects();
  let changes = 0;
  const changing = (max: number): Handler => ({
    handle(request) {
      if (request.path === "/config" && changes++ < max) add(source, `new${changes}`, fixed(2 + changes));
      return source.handle(request);
    },
  });
  const text = await exported(changing(1));
  expect(text).toContain("new1");
  await expect(exported(changing(100))).rejects.toThrow("the registry changed");

  for (const subject of ["own", "b"]) {
    const target = emptyRegistry();
    const handle = (request: RegistryRequest) => {
      if (request.method === "PUT" && request.path === "/mode/a") add(target, subject, fixed(77));
      return target.handle(request);
    };
    const outcome = await imported({ handle }, text).then(() => "done", String);
    expect(outcome).toContain(subject === "own" ? "done" : 'somebody has registered version 1 of "b"');
    expect([...target.state.modes.entries()]).toEqual([]);
  }
});
