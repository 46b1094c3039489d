// test: generated sequences of requests against a simple model, with cut-off decisions and compaction.
import fc from "fast-check";
import { expect, it } from "vitest";
import { md5 } from "../../test/schemas/memory-source.ts";
import type { RegistryRecord, RegistryRequest } from "./exchange.ts";
import { jsonRequest } from "./memory-registry.ts";
import { RegistryCore } from "./registry-core.ts";
import { replay } from "./replay.ts";
import { emptyState, type RegistryState } from "./state.ts";

interface Row {
  subject: string;
  version: number;
  id: number;
  schema: string;
  deleted?: true;
}

/** Each can read the ones before it. */
const types = ['"int"', '"long"', '"float"', '"double"'];
const contextOf = (subject: string): string => (subject.startsWith(":") ? ":.x:" : "");

const steps = fc.record({
  kind: fc.constantFrom(
    ...(["add", "add", "add", "add", "drop", "purge", "dropAll", "purgeAll", "none", "clear"] as const),
  ),
  subject: fc.constantFrom("a", "a", "b", ":.x:a"),
  schema: fc.constantFrom(...types),
  version: fc.integer({ min: 1, max: 3 }),
  /** The writer dies after this many records, and the request is repeated. */
  cutAfter: fc.option(fc.integer({ min: 1, max: 3 }), { freq: 2 }),
  /** Compacts this part of the log afterwards, in percent, and restarts. */
  compact: fc.option(fc.constantFrom(50, 100), { freq: 2 }),
});
type Step = typeof steps extends fc.Arbitrary<infer Value> ? Value : never;

function requestOf({ kind, subject, schema, version }: Step): RegistryRequest {
  const query = kind.startsWith("purge") ? "?permanent=true" : "";
  if (kind === "add") return jsonRequest("POST", `/subjects/${subject}/versions`, { schema });
  if (kind === "none") return jsonRequest("PUT", `/config/${subject}`, { compatibility: "NONE" });
  if (kind === "clear") return jsonRequest("PUT", `/mode/${subject}`, { mode: "IMPORT" });
  return jsonRequest(
    "DELETE",
    `/subjects/${subject}${kind.endsWith("All") ? "" : `/versions/${version}`}${query}`,
  );
}

class Model {
  rows: Row[] = [];
  readonly #highest = new Map<string, number>();
  readonly #unchecked = new Set<string>();

  /** Returns the error code, or 200. */
  apply({ kind, subject, schema, version }: Step): number {
    const own = this.rows.filter((row) => row.subject === subject);
    const live = own.filter((row) => !row.deleted);
    if (kind === "add") return this.#add(subject, schema, own, live);
    if (kind === "none") this.#unchecked.add(subject);
    else if (kind === "clear") {
      if (live.length > 0) return 42205;
      this.#remove(own);
    } else {
      if (own.length === 0) return 40401;
      const isAll = kind.endsWith("All");
      const targets = own.filter((row) => isAll || row.version === version);
      if (targets.length === 0) return 40402;
      const areDeleted = targets.every((row) => row.deleted);
      if (kind.startsWith("drop")) {
        if (areDeleted) return isAll ? 40404 : 40406;
        for (const row of targets) row.deleted = true;
      } else {
        if (!areDeleted) return isAll ? 40405 : 40407;
        this.#remove(targets);
        if (targets.length === own.length) this.#unchecked.delete(subject);
      }
    }
    return 200;
  }

  #add(subject: string, schema: string, own: Row[], live: Row[]): number {
    if (live.some((row) => row.schema === schema)) return 200;
    const isNarrower = types.indexOf(schema) < types.indexOf(live.at(-1)?.schema ?? "");
    if (isNarrower && !this.#unchecked.has(subject)) return 40901;
    const context = contextOf(subject);
    const highest = this.#highest.get(context) ?? 0;
    const same = this.rows.find((row) => row.schema === schema && contextOf(row.subject) === context);
    const id = same?.id ?? highest + 1;
    this.#highest.set(context, Math.max(id, highest));
    this.#remove(own.filter((row) => row.id === id));
    this.rows.push({ subject, version: (own.at(-1)?.version ?? 0) + 1, id, schema });
    return 200;
  }

  #remove(rows: Row[]): void {
    this.rows = this.rows.filter((row) => !rows.includes(row));
  }
}

/** As a log cleaner does, with tombstones that have expired. */
function compact(log: readonly RegistryRecord[], percent: number): RegistryRecord[] {
  const end = Math.floor((log.length * percent) / 100);
  const keys = log.slice(0, end).map(({ key }) => String(key));
  return log.filter(({ value }, at) => at >= end || (value !== null && keys.lastIndexOf(keys[at]!) === at));
}

const core = new RegistryCore({ md5, clusterId: () => "" });

function rowsOf(state: RegistryState): Row[] {
  const { body } = core.decide(state, jsonRequest("GET", "/schemas?deleted=true")).response;
  return (JSON.parse(body) as Row[]).map(({ subject, version, id, schema, deleted }) => ({
    subject,
    version,
    id,
    schema,
    ...(deleted && { deleted }),
  }));
}

function check(sequence: readonly Step[]): void {
  const model = new Model();
  let log: RegistryRecord[] = [];
  let state = emptyState;
  const append = (records: readonly RegistryRecord[]): void => {
    log.push(...records);
    state = replay(state, records, md5);
  };
  for (const step of sequence) {
    const request = requestOf(step);
    const before = state;
    const rowsBefore = rowsOf(state);
    const { records, response } = core.decide(state, request);
    expect(JSON.parse(response.body).error_code ?? 200).toBe(model.apply(step));
    append(records.slice(0, step.cutAfter ?? records.length));
    if (records.length > (step.cutAfter ?? records.length)) {
      log = compact(log, step.compact ?? 0);
      state = replay(emptyState, log, md5);
      const again = core.decide(state, request);
      expect(again.response.status).toBe(200);
      append(again.records);
      // A registration that is cut off leaves the soft-deleted version that it replaces, which is harmless.
      if (step.kind === "add" && again.records.length === 0) append(records.slice(step.cutAfter!));
    }
    if (step.kind === "clear") append(core.decide(state, { ...request, method: "DELETE" }).records);
    if (step.compact !== null) {
      log = compact(log, step.compact);
      state = replay(emptyState, log, md5);
    }
    const bySubject = (one: Row, other: Row): number =>
      one.subject < other.subject ? -1 : Number(one.subject > other.subject);
    expect(rowsOf(state)).toEqual(model.rows.toSorted(bySubject));
    expect(rowsOf(before)).toEqual(rowsBefore);
    for (const { id, subject, schema } of model.rows) {
      const byId = jsonRequest("GET", `/schemas/ids/${id}/schema?subject=${subject}`);
      expect(core.decide(state, byId).response.body).toBe(schema);
    }
  }
}

it("behaves like the model, and never gives out an id twice", () => {
  fc.assert(fc.property(fc.array(steps, { minLength: 25, maxLength: 50 }), check), { numRuns: 60 });
});
