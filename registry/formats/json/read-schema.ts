// core: reads a JSON Schema of draft 4 to 2020-12 into nodes. A `$ref` is looked up in the schema and its
// imports, and never fetched.
import { limits } from "../../../base/limits.ts";
import { percentDecoded } from "../../../base/text.ts";
import type { SchemaText } from "../../../proto/schemas/types.ts";
import { type Json, JsonNumber, type JsonObject, parseJson, printJson } from "../json-text.ts";
import { SchemaError } from "../schema-error.ts";
import { draft7MetaSchema, metaSchemaUri } from "./meta-schemas.ts";
import {
  anything,
  exactValue,
  inPlace,
  type LimitName,
  type Numeric,
  nothing,
  numberLimits,
  numberOf,
  type PlainNode,
  type RefNode,
  type SchemaNode,
  shown,
  sizeLimits,
  type TypeName,
  typeNames,
  valueKey,
} from "./nodes.ts";

export interface JsonSchemaDocument {
  readonly json: Json;
  readonly root: SchemaNode;
}

/** Each schema is read together with all its imports, and other requests wait for the parser meanwhile. */
const importedBytesMax = 4 * limits.schemaBytesMax;
const objectsMax = 100_000;

/** Unless `isStrict`, invalid keywords are ignored and a `$ref` may lead nowhere. Throws SchemaError. */
export function readJsonSchema(schema: SchemaText, isStrict: boolean): JsonSchemaDocument {
  if (schema.imports.length > limits.schemaReferencesMax) {
    throw new SchemaError(`the schema has more than ${limits.schemaReferencesMax} references`);
  }
  if (schema.imports.reduce((sum, { text }) => sum + text.length, 0) > importedBytesMax) {
    throw new SchemaError(`the references of the schema have more than ${importedBytesMax} bytes`);
  }
  const json = parseDocument(schema.text);
  const reader = new SchemaReader();
  const draft = draftOf(json, 7);
  for (const { name, text } of schema.imports) {
    const imported = parseDocument(text);
    reader.addDocument(imported, name, draftOf(imported, draft), false);
  }
  const root = reader.addDocument(json, "", draft, isStrict);
  reader.link();
  return { json, root };
}

function parseDocument(text: string): Json {
  if (Buffer.byteLength(text) > limits.schemaBytesMax) {
    throw new SchemaError(`the schema is larger than ${limits.schemaBytesMax} bytes`);
  }
  const json = parseJson(text);
  if (json instanceof Map || typeof json === "boolean") return json;
  throw new SchemaError("a JSON Schema should be an object, true or false");
}

/** Drafts 4 and 6 are read as draft 7. */
export type Draft = 7 | 2019 | 2020;

export function draftOf(json: Json, fallback: Draft): Draft {
  const uri = json instanceof Map ? json.get("$schema") : undefined;
  if (typeof uri !== "string") return fallback;
  if (uri.includes("2020-12")) return 2020;
  return uri.includes("2019-09") ? 2019 : 7;
}

interface Place {
  /** The URI that a `$ref` is relative to. */
  readonly base: string;
  readonly path: string;
  readonly depth: number;
  readonly draft: Draft;
  readonly isStrict: boolean;
  /** The resources of its own document. They come first, because two documents may use one `$id`. */
  readonly own: Resources;
}

/** By URI; anchors with their fragment. */
type Resources = Map<string, { json: Json; place: Place }>;

/** The base of a schema without `$id`. It only serves to resolve relative names. */
const defaultBase = "schema://registry/";
const uriLengthMax = 2_048;
/** Shared, because most schema objects have few keywords. */
const none: ReadonlyMap<string, never> = new Map<string, never>();
const noNames: ReadonlySet<string> = new Set();

function absolute(reference: string, base: string): { uri: string; fragment: string } {
  const hash = reference.indexOf("#");
  const [name, fragment] = hash < 0 ? [reference, ""] : [reference.slice(0, hash), reference.slice(hash + 1)];
  const uri = name === "" ? base : (URL.parse(name, base)?.href ?? name);
  if (uri.length <= uriLengthMax) return { uri, fragment };
  throw new SchemaError(`the URI "${shown(uri)}" is longer than ${uriLengthMax} characters`);
}

class SchemaReader {
  readonly #nodes = new Map<JsonObject, SchemaNode>();
  readonly #resources: Resources = new Map();
  readonly #places = new Map<Json, Place>();
  readonly #refs: { node: RefNode; text: string; place: Place }[] = [];
  readonly #targets = new Map<JsonObject, Json[]>();

  addDocument(json: Json, name: string, draft: Draft, isStrict: boolean): SchemaNode {
    const base = absolute(name, defaultBase).uri;
    const place: Place = { base, path: `${shown(name)}#`, depth: 0, draft, isStrict, own: new Map() };
    this.#define(base, json, place);
    return this.#node(json, place);
  }

  #define(uri: string, json: Json, place: Place): void {
    for (const resources of [place.own, this.#resources]) resources.set(uri, { json, place });
  }

  /** Points each `$ref` to its target. */
  link(): void {
    // A target under an unknown keyword is read only now, and may add to the list.
    for (const { node, text, place } of this.#refs) {
      const found = this.#find(text, place);
      if (found !== null) {
        node.target = this.#node(found.json, { ...found.place, path: shown(text), depth: 0 });
        this.#targets.set(node.source, [...(this.#targets.get(node.source) ?? []), found.json]);
      } else if (place.isStrict && !metaSchemaUri.test(text)) {
        const remedy = "Schemas are never fetched: register the other one, and name it in `references`";
        throw new SchemaError(`${place.path}: the $ref "${shown(text)}" leads to no schema. ${remedy}`);
      } else node.target = this.#opaque(node.source, `$ref "${shown(text)}"`);
    }
    const heights = new Map<SchemaNode, number>();
    for (const { node, text } of this.#refs) checkCycles(node, text, heights, 0);
  }

  #find(text: string, from: Place): { json: Json; place: Place } | null {
    const { uri, fragment } = absolute(text, from.base);
    const named = (key: string) => from.own.get(key) ?? this.#resources.get(key);
    if (fragment !== "" && !fragment.startsWith("/")) return named(`${uri}#${fragment}`) ?? null;
    // The name of a reference is the `$ref` as it is written, whatever the `$id` around it.
    const resource = named(uri) ?? named(absolute(text, defaultBase).uri) ?? this.#builtIn(uri);
    if (resource === undefined) return null;
    let json: Json | undefined = resource.json;
    let place = this.#places.get(json) ?? resource.place;
    for (const part of percentDecoded(fragment).split("/").slice(1)) {
      const key = part.replaceAll("~1", "/").replaceAll("~0", "~");
      if (json instanceof Map) json = json.get(key);
      else json = Array.isArray(json) && /^\d+$/.test(key) ? json[Number(key)] : undefined;
      if (json === undefined) return null;
      place = this.#places.get(json) ?? place;
    }
    return json instanceof Map || typeof json === "boolean" ? { json, place } : null;
  }

  #builtIn(uri: string): { json: Json; place: Place } | undefined {
    if (metaSchemaUri.exec(uri)?.[1] !== "draft-07/") return undefined;
    this.addDocument(parseJson(draft7MetaSchema()), uri, 7, false);
    return this.#resources.get(uri);
  }

  #node(json: Json, outer: Place): SchemaNode {
    if (json === false) return nothing;
    if (json === true) return anything;
    if (!(json instanceof Map)) {
      if (outer.isStrict) throw new SchemaError(`${outer.path} should be a schema: an object, true or false`);
      return anything;
    }
    const known = this.#nodes.get(json);
    if (known !== undefined) return known;
    if (outer.depth > limits.schemaDepthMax) {
      throw new SchemaError(`the schema is nested more than ${limits.schemaDepthMax} levels deep`);
    }
    if (this.#nodes.size >= objectsMax) {
      throw new SchemaError(`the schema and its references have more than ${objectsMax} subschemas`);
    }
    const place = this.#enter(json, outer);
    const node = this.#combined(new Keywords(json, place, (member, at) => this.#node(member, at)));
    this.#nodes.set(json, node);
    return node;
  }

  #enter(json: JsonObject, outer: Place): Place {
    let place = outer;
    const id = json.get("$id") ?? (outer.draft === 7 ? json.get("id") : undefined);
    const anchors = [json.get("$anchor"), json.get("$dynamicAnchor")];
    if (typeof id === "string") {
      const { uri, fragment } = absolute(id, outer.base);
      anchors.push(fragment);
      if (uri !== outer.base) {
        place = { ...outer, base: uri };
        this.#define(uri, json, place);
        this.#places.set(json, place);
      }
    }
    for (const anchor of anchors) {
      if (typeof anchor === "string" && anchor) this.#define(`${place.base}#${anchor}`, json, place);
    }
    return place;
  }

  #combined(keywords: Keywords): SchemaNode {
    const { source, place } = keywords;
    keywords.schemaMap("definitions");
    keywords.schemaMap("$defs");
    const parts = [...plainNodes(keywords), ...(keywords.schemaList("allOf") ?? [])];
    for (const kind of ["anyOf", "oneOf"] as const) {
      const branches = keywords.schemaList(kind);
      if (branches !== null) parts.push({ kind, source, branches });
    }
    for (const keyword of place.draft === 7 ? ["$ref"] : ["$ref", "$dynamicRef", "$recursiveRef"]) {
      const text = keywords.text(keyword);
      if (text === null) continue;
      const node: RefNode = { kind: "ref", source, target: anything };
      this.#refs.push({ node, text, place });
      parts.push(node);
      if (keyword !== "$ref") parts.push(this.#opaque(source, keyword));
    }
    for (const keyword of place.draft === 7 ? [] : ["unevaluatedProperties", "unevaluatedItems"]) {
      const isOpen = (keywords.schema(keyword) ?? anything).kind === "anything";
      if (!isOpen && keywords.hasApplicators) parts.push(this.#opaque(source, keyword));
    }
    if (parts.length > 1) return { kind: "allOf", source, parts };
    const [only] = parts;
    if (only === undefined) return { kind: "anything", source };
    return only.source === source ? only : { kind: "ref", source, target: only };
  }

  #opaque(source: JsonObject, keyword: string): SchemaNode {
    const targets = this.#targets;
    return { kind: "opaque", source, keyword, fingerprint: (spend) => fingerprint(source, targets, spend) };
  }
}

function fingerprint(
  source: Json,
  targets: ReadonlyMap<Json, Json[]>,
  spend: (steps: number) => void,
): string {
  const reached = new Set([source]);
  const visit = (json: Json): void => {
    for (const target of targets.get(json) ?? []) reached.add(target);
    if (json instanceof Map) for (const key of [...json.keys()].sort()) visit(json.get(key)!);
    else if (Array.isArray(json)) json.forEach(visit);
  };
  let text = "";
  for (const json of reached) {
    const printed = printJson(json, { sortsKeys: true });
    spend(1 + printed.length / 8);
    text += `${printed}\n`;
    visit(json);
  }
  return text;
}

/** Recursion has to pass through a property or an item, or checking a value would never end. */
function checkCycles(
  node: SchemaNode,
  text: string,
  heights: Map<SchemaNode, number>,
  depth: number,
): number {
  let height = heights.get(node);
  if (height === -1) {
    throw new SchemaError(`the $ref "${shown(text)}" is cyclic without a property or an item in between`);
  }
  if (depth + (height ?? 0) > 3 * limits.schemaDepthMax) {
    throw new SchemaError(`the $ref "${shown(text)}" leads through too many other references`);
  }
  if (height !== undefined) return height;
  heights.set(node, -1);
  height = 0;
  for (const next of inPlace(node))
    height = Math.max(height, 1 + checkCycles(next, text, heights, depth + 1));
  heights.set(node, height);
  return height;
}

const applicators = [
  ...["$ref", "$dynamicRef", "$recursiveRef", "allOf", "anyOf", "oneOf", "if"],
  ...["dependencies", "dependentSchemas", "contains"],
];

/** The keywords of one schema object. Each method returns null or nothing for one that is absent. */
class Keywords {
  readonly source: JsonObject;
  readonly place: Place;
  readonly #read: (json: Json, place: Place) => SchemaNode;

  constructor(source: JsonObject, place: Place, read: (json: Json, place: Place) => SchemaNode) {
    this.source = source;
    this.place = place;
    this.#read = read;
  }

  /** Without them, `unevaluatedProperties` means the same as `additionalProperties`. */
  get hasApplicators(): boolean {
    return applicators.some((keyword) => this.source.has(keyword));
  }

  invalid(keyword: string, expected: string): null {
    if (!this.place.isStrict || !this.source.has(keyword)) return null;
    const found = printJson(this.source.get(keyword)!).slice(0, 80);
    throw new SchemaError(`${this.place.path}/${keyword} is ${found}; it should be ${expected}`);
  }

  member(json: Json, path: string): SchemaNode {
    const { place } = this;
    return this.#read(json, { ...place, path: `${place.path}/${path}`, depth: place.depth + 1 });
  }

  text(keyword: string): string | null {
    const json = this.source.get(keyword);
    return typeof json === "string" ? json : this.invalid(keyword, "a string");
  }

  object(keyword: string): JsonObject | null {
    const json = this.source.get(keyword);
    return json instanceof Map ? json : this.invalid(keyword, "an object");
  }

  names(keyword: string, json: Json | undefined): ReadonlySet<string> {
    if (Array.isArray(json) && json.every((name) => typeof name === "string")) return new Set(json);
    return this.invalid(keyword, "a list of property names") ?? noNames;
  }

  schema(keyword: string): SchemaNode | null {
    const json = this.source.get(keyword);
    return json === undefined ? null : this.member(json, keyword);
  }

  schemaList(keyword: string): SchemaNode[] | null {
    const json = this.source.get(keyword);
    const isValid = Array.isArray(json) && (json.length > 0 || !keyword.endsWith("Of"));
    if (!isValid) return this.invalid(keyword, "a list of schemas");
    return json.map((item, index) => this.member(item, `${keyword}/${index}`));
  }

  schemaMap(keyword: string): ReadonlyMap<string, SchemaNode> {
    const json = this.object(keyword);
    if (json === null) return none;
    return new Map([...json].map(([name, item]) => [name, this.member(item, `${keyword}/${shown(name)}`)]));
  }
}

const plainKeywords = new Set([
  ...["type", "enum", "const", "pattern", "not", "if", "required", "dependencies", "dependentRequired"],
  ...["dependentSchemas", "properties", "patternProperties", "additionalProperties", "propertyNames"],
  ...["items", "prefixItems", "contains", "uniqueItems", "unevaluatedProperties", "unevaluatedItems"],
  ...sizeLimits,
  ...numberLimits,
]);

/** None if there is no such keyword. A list of types becomes a union. */
function plainNodes(keywords: Keywords): SchemaNode[] {
  const { source, place } = keywords;
  if (![...source.keys()].some((keyword) => plainKeywords.has(keyword))) return [];
  const rest = (keyword: string): SchemaNode =>
    (place.draft === 7 || keywords.hasApplicators ? null : keywords.schema(keyword)) ?? anything;
  const isTuple = place.draft !== 2020 && Array.isArray(source.get("items"));
  const tupleKeyword = place.draft === 2020 ? "prefixItems" : isTuple ? "items" : null;
  const test = keywords.schema("if");
  const yes = keywords.schema("then") ?? anything;
  const no = keywords.schema("else") ?? anything;
  const plain: PlainNode = {
    kind: "plain",
    source,
    type: null,
    values: valuesOf(keywords),
    limits: limitsOf(keywords),
    pattern: keywords.text("pattern"),
    properties: keywords.schemaMap("properties"),
    patternProperties: keywords.schemaMap("patternProperties"),
    additionalProperties: keywords.schema("additionalProperties") ?? rest("unevaluatedProperties"),
    propertyNames: keywords.schema("propertyNames") ?? anything,
    required: keywords.names("required", source.get("required")),
    ...dependenciesOf(keywords),
    prefixItems: (tupleKeyword === null ? null : keywords.schemaList(tupleKeyword)) ?? [],
    items: keywords.schema(isTuple ? "additionalItems" : "items") ?? rest("unevaluatedItems"),
    contains: keywords.schema("contains"),
    hasUniqueItems: source.get("uniqueItems") === true,
    not: keywords.schema("not"),
    condition: test === null ? null : { test, yes, no },
  };
  if (typeof source.get("uniqueItems") !== "boolean") keywords.invalid("uniqueItems", "true or false");
  const branches = typesOf(keywords).map((type) => ({ ...plain, type }));
  return [branches.length > 1 ? { kind: "anyOf", source, branches } : (branches[0] ?? plain)];
}

function typesOf(keywords: Keywords): TypeName[] {
  const names = [keywords.source.get("type")].flat();
  const isValid = names.length > 0 && names.every((name) => typeNames.includes(name as TypeName));
  if (isValid) return [...new Set(names as TypeName[])];
  return keywords.invalid("type", `one or more of ${typeNames.join(", ")}`) ?? [];
}

function valuesOf(keywords: Keywords): ReadonlySet<string> | null {
  const list = keywords.source.get("enum");
  const only = keywords.source.get("const");
  const keyOf = (json: Json): string => valueKey(exactValue(json));
  const values = Array.isArray(list) ? new Set(list.map(keyOf)) : keywords.invalid("enum", "a list");
  if (only === undefined) return values;
  return new Set([keyOf(only)].filter((key) => values?.has(key) ?? true));
}

function limitsOf(keywords: Keywords): PlainNode["limits"] {
  const { source, place } = keywords;
  const found: Partial<Record<LimitName, Numeric>> = {};
  for (const name of [...sizeLimits, ...numberLimits]) {
    const json = source.get(name);
    if (json === undefined || (place.draft === 7 && name.endsWith("Contains"))) continue;
    const value = json instanceof JsonNumber ? numberOf(json) : Number.NaN;
    if (typeof json === "boolean" && name.startsWith("exclusive") && place.draft === 7) {
      // Draft 4: a flag for the limit beside it.
      const limit = found[name === "exclusiveMinimum" ? "minimum" : "maximum"];
      if (json && limit !== undefined) found[name] = limit;
    } else if (sizeLimits.includes(name as never) && !(Number.isInteger(Number(value)) && value >= 0)) {
      keywords.invalid(name, "an integer that is not negative");
    } else if (name === "multipleOf" && !(value > 0)) keywords.invalid(name, "a number above 0");
    else if (Number.isNaN(value)) keywords.invalid(name, "a number");
    else found[name] = value;
  }
  return found;
}

function dependenciesOf(keywords: Keywords): Pick<PlainNode, "dependentRequired" | "dependentSchemas"> {
  const isNew = keywords.place.draft !== 7;
  const all = isNew ? ["dependencies", "dependentRequired", "dependentSchemas"] : ["dependencies"];
  const present = all.filter((keyword) => keywords.source.has(keyword));
  if (present.length === 0) return { dependentRequired: none, dependentSchemas: none };
  const dependentRequired = new Map<string, ReadonlySet<string>>();
  const dependentSchemas = new Map<string, SchemaNode>();
  for (const keyword of present) {
    for (const [name, json] of keywords.object(keyword) ?? []) {
      if (keyword === "dependentRequired" || (keyword === "dependencies" && Array.isArray(json))) {
        dependentRequired.set(name, keywords.names(keyword, json));
      } else dependentSchemas.set(name, keywords.member(json, `${keyword}/${shown(name)}`));
    }
  }
  return { dependentRequired, dependentSchemas };
}
