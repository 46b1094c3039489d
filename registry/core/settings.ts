// core: the config and the mode of a subject, a context or the whole registry.

import { readBody } from "./bodies.ts";
import { compatibilityLevels } from "./compatibility.ts";
import { permanently } from "./deletes.ts";
import { KeptJson } from "./kept-json.ts";
import { highestIdsRecords, type NewRecord, scopeRecord, tombstones } from "./records.ts";
import { quoted, Refusal } from "./responses.ts";
import {
  checkName,
  checkWritable,
  flag,
  type Outcome,
  type RouteContext,
  scopeName,
} from "./route-context.ts";
import type { Steps } from "./schema-jobs.ts";
import { effectiveConfig, effectiveMode } from "./state.ts";
import { isInScope } from "./subject-names.ts";

const modes = ["READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT"];

function oneOf(
  code: "invalidConfig" | "invalidMode",
  name: string,
  value: unknown,
  words: readonly string[],
) {
  const word = typeof value === "string" ? value.toUpperCase() : "";
  if (words.includes(word)) return word;
  throw new Refusal(code, `"${name}" is ${quoted(value)}. Use one of ${words.join(", ")}.`);
}

export function getConfig({ state, call }: RouteContext): Outcome {
  const { subject } = call;
  const effective = effectiveConfig(state, subject);
  if (subject === "" || flag(call, "defaultToGlobal")) return { json: effective };
  const own = state.configs.get(subject);
  if (own !== undefined && flag(call, "stored")) return { json: own.fields };
  if (own !== undefined) return { json: { compatibilityLevel: effective.compatibilityLevel, ...own.fields } };
  throw new Refusal("noConfig", `${scopeName(subject)} has no config of its own.`);
}

export function* putConfig({ state, call }: RouteContext): Steps<Outcome> {
  const { subject } = call;
  const body = Object.fromEntries(
    (yield* readBody(call, "config")).fields.map(([name, field]) => [
      name,
      typeof field === "object" ? new KeptJson((field as KeptJson).text) : field,
    ]),
  );
  const { compatibility, compatibilityLevel, subject: _, ...others } = body;
  checkName(subject);
  // GET calls it compatibilityLevel, so accept what a tool has read.
  const sent = compatibility ?? compatibilityLevel;
  const level =
    sent === undefined ? null : oneOf("invalidConfig", "compatibility", sent, compatibilityLevels);
  const fields: Record<string, unknown> = others;
  if (others.compatibilityPolicy !== undefined) {
    const policies = ["STRICT", "LENIENT"];
    fields.compatibilityPolicy = oneOf(
      "invalidConfig",
      "compatibilityPolicy",
      others.compatibilityPolicy,
      policies,
    );
  }
  if (typeof (others.normalize ?? false) !== "boolean") {
    throw new Refusal("invalidConfig", `"normalize" is ${quoted(others.normalize)}. Use true or false.`);
  }
  checkWritable(state, subject);
  const old = state.configs.get(subject);
  const config = { ...old?.fields, ...fields, ...(level === null ? {} : { compatibilityLevel: level }) };
  return {
    json: { ...fields, compatibility: level ?? undefined },
    records: [scopeRecord("CONFIG", subject, config, old?.keys)],
  };
}

export function deleteConfig({ state, call }: RouteContext): Outcome {
  const { subject } = call;
  const old = state.configs.get(subject);
  if (old === undefined && subject !== "") {
    throw new Refusal("noSubject", `${scopeName(subject)} has no config of its own.`);
  }
  checkWritable(state, subject);
  const { compatibilityLevel } = effectiveConfig(state, subject);
  return { json: { compatibilityLevel, ...old?.fields }, records: tombstones([old]) };
}

export function getMode({ state, call }: RouteContext): Outcome {
  const { subject } = call;
  const own = state.modes.get(subject);
  if (own !== undefined && flag(call, "stored")) return { json: { mode: own.fields.mode } };
  if (subject === "" || flag(call, "defaultToGlobal") || own !== undefined) {
    return { json: { mode: effectiveMode(state, subject) } };
  }
  throw new Refusal("noMode", `${scopeName(subject)} has no mode of its own.`);
}

/** An import starts from nothing, so soft-deleted versions are removed. */
function clearForImport({ state, call }: RouteContext): NewRecord[] {
  const versions = [...state.subjects.entries()].flatMap(([subject, all]) =>
    isInScope(subject, call.subject) ? all : [],
  );
  if (versions.some(({ isDeleted }) => !isDeleted)) {
    throw new Refusal(
      "notPermitted",
      `${scopeName(call.subject)} already has schemas. Add force=true to import next to them.`,
    );
  }
  // Compaction will drop the previous CLEAR_SUBJECT, which may be all that hides these.
  const hidden = [...state.leftovers.entries()].flatMap(([, leftover]) =>
    isInScope(leftover.subject, call.subject) ? tombstones([leftover]) : [],
  );
  // CLEAR_SUBJECT alone depends on earlier records that compaction may drop, so write tombstones too.
  return [
    ...(hidden.length === 0 ? [] : [...highestIdsRecords(state), ...hidden]),
    ...permanently(state, versions),
    scopeRecord("CLEAR_SUBJECT", call.subject, {}),
  ];
}

export function* putMode(route: RouteContext): Steps<Outcome> {
  const { state, call } = route;
  const { subject } = call;
  const mode = oneOf("invalidMode", "mode", (yield* readBody(call, "mode")).mode, modes);
  checkName(subject);
  const clears = mode === "IMPORT" && effectiveMode(state, subject) !== "IMPORT" && !flag(call, "force");
  const record = scopeRecord("MODE", subject, { mode }, state.modes.get(subject)?.keys);
  return { json: { mode }, records: [...(clears ? clearForImport(route) : []), record] };
}

export function deleteMode({ state, call }: RouteContext): Outcome {
  const { subject } = call;
  const old = state.modes.get(subject);
  if (old === undefined && subject !== "") {
    throw new Refusal("noSubject", `${scopeName(subject)} has no mode of its own.`);
  }
  return { json: { mode: old?.fields.mode ?? "READWRITE" }, records: tombstones([old]) };
}
