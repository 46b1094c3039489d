// core: JSON that the registry stores but does not interpret: metadata, rule sets and parts of configs. It is
// kept as text, because as objects it can take a thousand times the memory.
import { limits } from "../../base/limits.ts";
import { isObject } from "../../base/objects.ts";
import { Refusal } from "./responses.ts";
import type { JsonObject } from "./state.ts";

export class KeptJson {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** Like `JSON.stringify`, for a value whose own fields may be KeptJson. */
export function jsonOf(value: unknown): string {
  if (!isObject(value)) return JSON.stringify(value);
  for (const name in value) if (value[name] instanceof KeptJson) return jsonOfFields(Object.entries(value));
  return JSON.stringify(value);
}

const isIndex = (name: string): boolean => /^(0|[1-9]\d{0,9})$/.test(name) && Number(name) < 2 ** 32 - 1;

/** Of the fields that are not null: array indexes as JavaScript orders them, then the others sorted. */
function namesOf(value: JsonObject): string[] {
  const names = Object.keys(value).filter((name) => value[name] !== null);
  if (names.length < 2) return names;
  const others = names.findIndex((name) => !isIndex(name));
  return others === -1 ? names : names.slice(0, others).concat(names.slice(others).sort());
}

function canonicalText(value: unknown, depth: number): string {
  if (depth > limits.schemaDepthMax)
    throw new Refusal("badRequest", `The request is nested more than ${limits.schemaDepthMax} levels deep.`);
  if (Array.isArray(value)) return `[${value.map((item) => canonicalText(item, depth + 1)).join()}]`;
  if (!isObject(value)) return JSON.stringify(value);
  const fields = namesOf(value).map(
    (name) => `${JSON.stringify(name)}:${canonicalText(value[name], depth + 1)}`,
  );
  return `{${fields.join()}}`;
}

/**
 * Sorts keys and drops null fields at every depth, so that equal values have equal JSON. A field that is an
 * object or a list becomes KeptJson. Refuses deep nesting.
 */
export function canonicalFields(value: JsonObject): [name: string, field: unknown][] {
  return namesOf(value).map((name) => {
    const field = value[name];
    return [name, typeof field === "object" ? new KeptJson(canonicalText(field, 1)) : field];
  });
}

/** The JSON of an object with these fields. */
export function jsonOfFields(fields: readonly (readonly [string, unknown])[]): string {
  const texts = fields
    .filter(([, field]) => field !== undefined)
    .map(
      ([name, field]) =>
        `${JSON.stringify(name)}:${field instanceof KeptJson ? field.text : JSON.stringify(field)}`,
    );
  return `{${texts.join()}}`;
}
