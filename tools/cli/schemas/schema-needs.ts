// Which names the text of a schema defines, and which it needs from other files. Text that does not
// parse has none: the format's own parser says what is wrong with it.
import type { SchemaType } from "../../../proto/schemas/types.ts";
import { primitiveKinds } from "../../../registry/formats/avro/schema.ts";
import { type Json, jsonDepthMax, parseJson } from "../../../registry/formats/json-text.ts";
import { builtInPaths } from "../../../registry/formats/protobuf/built-in-files.ts";
import { parseProto } from "../../../registry/formats/protobuf/parse.ts";
import { SchemaError } from "../../../registry/formats/schema-error.ts";

export interface SchemaNames {
  /** The full names of Avro types, the outermost first. */
  readonly defined: readonly string[];
  /** For each missing name, the names that would satisfy it, the best first. */
  readonly needs: readonly (readonly string[])[];
}

export function namesOf(type: SchemaType, text: string): SchemaNames {
  try {
    if (type === "AVRO") return avroNames(parseJson(text, jsonDepthMax, { allowsComments: true }));
    const paths =
      type === "JSON"
        ? relativeRefs(parseJson(text))
        : parseProto(text).imports.flatMap(({ path }) => (builtInPaths.includes(path) ? [] : path));
    return { defined: [], needs: [...new Set(paths)].map((path) => [path]) };
  } catch (error) {
    if (error instanceof SchemaError) return { defined: [], needs: [] };
    throw error;
  }
}

function avroNames(root: Json): SchemaNames {
  const defined = new Set<string>();
  const used = new Map<string, string[]>();
  const visit = (json: Json | undefined, namespace: string): void => {
    if (typeof json === "string" && !(primitiveKinds as readonly string[]).includes(json)) {
      const isShort = namespace !== "" && !json.includes(".");
      const names = isShort ? [`${namespace}.${json}`, json] : [json.replace(/^\./, "")];
      used.set(names[0]!, names);
    }
    if (Array.isArray(json)) for (const branch of json) visit(branch, namespace);
    if (!(json instanceof Map)) return;
    const [kind, name, own, fields] = ["type", "name", "namespace", "fields"].map((key) => json.get(key));
    if (typeof name !== "string" || !["record", "error", "enum", "fixed"].includes(kind as string)) {
      visit(kind === "array" ? json.get("items") : kind === "map" ? json.get("values") : kind, namespace);
      return;
    }
    const dot = name.lastIndexOf(".");
    const inner = dot >= 0 ? name.slice(0, dot) : typeof own === "string" ? own : namespace;
    defined.add((inner === "" ? "" : `${inner}.`) + name.slice(dot + 1));
    for (const field of Array.isArray(fields) ? fields : [])
      if (field instanceof Map) visit(field.get("type"), inner);
  };
  visit(root, "");
  const needs = [...used.values()].filter((names) => !names.some((name) => defined.has(name)));
  return { defined: [...defined], needs };
}

const dataKeywords = ["const", "enum", "default", "examples"];
const mapKeywords = ["properties", "patternProperties", "definitions", "$defs", "dependentSchemas"];

/** The base of a JSON Schema without `$id`. */
export const relativeTo = (name: string, base = "schema://registry/"): string =>
  URL.parse(name, base)?.href ?? name;

/** As they are written, without fragments, and without those that lead to an `$id` in the same file. */
function relativeRefs(root: Json): string[] {
  const ids = new Set<string>();
  const refs: { name: string; uri: string }[] = [];
  const visit = (json: Json, outer: string): void => {
    if (Array.isArray(json)) for (const item of json) visit(item, outer);
    if (!(json instanceof Map)) return;
    const [id, name] = [json.get("$id") ?? json.get("id"), json.get("$ref")].map((text) =>
      typeof text === "string" ? text.split("#", 1)[0]! : "",
    );
    const base = id ? relativeTo(id, outer) : outer;
    ids.add(base);
    if (name && !URL.canParse(name) && !name.startsWith("/"))
      refs.push({ name, uri: relativeTo(name, base) });
    for (const [key, value] of json) {
      if (mapKeywords.includes(key) && value instanceof Map) visit([...value.values()], base);
      else if (!dataKeywords.includes(key)) visit(value, base);
    }
  };
  visit(root, relativeTo("./"));
  return refs.filter(({ uri }) => !ids.has(uri)).map(({ name }) => name);
}
