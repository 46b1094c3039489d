// core: parses an Avro schema by the rules of Apache Avro for Java.
import { limits } from "../../../base/limits.ts";
import { quoted } from "../../../base/quoted.ts";
import type { SchemaText } from "../../../proto/schemas/types.ts";
import { type Json, JsonNumber, type JsonObject, jsonDepthMax, parseJson } from "../json-text.ts";
import { SchemaError } from "../schema-error.ts";
import { AvroOutput } from "./binary.ts";
import { JsonEncoder } from "./json-values.ts";
import { int32Of, parseDecimalType, parseTimeType } from "./logical.ts";
import { AvroValueError, fieldPath, nameText, typeText, valueText } from "./messages.ts";
import { printDefinition } from "./print.ts";
import {
  type AvroEnum,
  type AvroField,
  type AvroFixed,
  type AvroNamed,
  type AvroPrimitive,
  type AvroRecord,
  type AvroType,
  type AvroUnion,
  isNamed,
  type Naming,
  primitiveKinds,
} from "./schema.ts";

/** A namespace is repeated in the full name of each of its types. */
const nameLengthMax = 1_000;
const namePattern = /^[A-Za-z_]\w*$/;
const typeKeys = [
  "doc",
  "fields",
  "items",
  "name",
  "namespace",
  "size",
  "symbols",
  "values",
  "type",
  "aliases",
];
const namedKinds: readonly unknown[] = ["record", "error", "enum", "fixed"];
const innerKeys = { array: "items", map: "values" };
const enumKeys = [...typeKeys, "default"];
const fieldKeys = ["default", "doc", "name", "order", "type", "aliases"];

export interface AvroSchema {
  readonly root: AvroType;
  /** The types that the imports define. */
  readonly imported: ReadonlySet<AvroNamed>;
}

/** `isStrict` also demands ASCII names, valid defaults, and records that can end. Throws SchemaError. */
export function parseAvro(
  schema: Pick<SchemaText, "text" | "imports">,
  options: { readonly isStrict: boolean } = { isStrict: false },
): AvroSchema {
  if (schema.imports.length > limits.schemaReferencesMax) {
    throw new SchemaError(`the schema refers to more than ${limits.schemaReferencesMax} others`);
  }
  const known = new Map<string, AvroNamed>();
  for (const { name, text } of schema.imports) {
    try {
      new Parser(known, false).document(text);
    } catch (error) {
      if (!(error instanceof SchemaError)) throw error;
      throw new SchemaError(`in the reference ${quoted(name)}: ${error.message}`);
    }
  }
  const imported = new Set(known.values());
  return { root: new Parser(known, options.isStrict).document(schema.text), imported };
}

interface Place {
  readonly namespace: string;
  readonly path: string;
  readonly depth: number;
}

/** A definition that has not been parsed, with the namespace around it. */
interface Declaration extends Pick<Place, "namespace"> {
  readonly json: JsonObject;
}

/** By full name. */
type Declarations = Map<string, Declaration[]>;

function declare(found: Declarations, json: Json | undefined, outer: string): void {
  if (Array.isArray(json)) for (const branch of json) declare(found, branch, outer);
  if (!(json instanceof Map)) return;
  const kind = json.get("type");
  const given = json.get("name");
  const fields = json.get("fields");
  if (kind === "array" || kind === "map") declare(found, json.get(innerKeys[kind]), outer);
  if (typeof given !== "string" || !namedKinds.includes(kind)) return;
  const { name, namespace } = namesOf(given, json, outer);
  // The parser will refuse such a namespace. Collecting its types would repeat it in each full name.
  if (namespace.length > nameLengthMax) return;
  if (!found.has(name)) found.set(name, []);
  found.get(name)!.push({ json, namespace: outer });
  if (kind === "enum" || kind === "fixed" || !Array.isArray(fields)) return;
  for (const field of fields) if (field instanceof Map) declare(found, field.get("type"), namespace);
}

function namesOf(
  given: string,
  json: JsonObject,
  outer: string,
): Pick<Naming, "name" | "shortName" | "namespace"> {
  const dot = given.lastIndexOf(".");
  const shortName = given.slice(dot + 1);
  const namespace = dot < 0 ? (optionalText(json, "namespace") ?? outer) : given.slice(0, dot);
  return { name: namespace === "" ? shortName : `${namespace}.${shortName}`, shortName, namespace };
}

function jsonOf(text: string): Json {
  if (Buffer.byteLength(text) > limits.schemaBytesMax) {
    throw new SchemaError(`the schema is larger than ${limits.schemaBytesMax} bytes`);
  }
  return parseJson(text, jsonDepthMax, { allowsComments: true });
}

function invalid(place: Place, problem: string): SchemaError {
  return new SchemaError(place.path === "" ? problem : `${place.path}: ${problem}`);
}

function wrong(place: Place, key: string, expected: string, found: Json | undefined): SchemaError {
  const ending = found === undefined ? "but it is missing" : `not ${valueText(found)}`;
  return invalid(place, `"${key}" must be ${expected}, ${ending}`);
}

function isPrimitive(name: string): name is AvroPrimitive["kind"] {
  return (primitiveKinds as readonly string[]).includes(name);
}

function propsOf(json: JsonObject, reserved: readonly string[]): JsonObject {
  const props: JsonObject = new Map();
  for (const [key, value] of json) if (!reserved.includes(key)) props.set(key, value);
  return props;
}

function optionalText(json: JsonObject, key: string): string | null {
  const value = json.get(key);
  return typeof value === "string" ? value : null;
}

function textsOf(json: JsonObject, key: string, place: Place): string[] {
  const value = json.get(key);
  if (Array.isArray(value) && value.every((item) => typeof item === "string")) return value;
  throw wrong(place, key, "an array of strings", value);
}

function aliasesOf(json: JsonObject, place: Place): string[] {
  return json.has("aliases") ? textsOf(json, "aliases", place) : [];
}

/** Java takes the default of a float or double from a string too. */
function defaultOf(json: Json | undefined, type: AvroType): Json | undefined {
  if (typeof json !== "string" || (type.kind !== "float" && type.kind !== "double")) return json;
  if (!/^-?\d+(\.\d+)?([eE][+-]?\d+)?$/.test(json) || !Number.isFinite(Number(json))) return json;
  return new JsonNumber(Number(json).toExponential());
}

/** A type that is used before its definition is parsed at that use, which is also where it is printed. */
class Parser {
  private readonly known: Map<string, AvroNamed>;
  private readonly isStrict: boolean;
  private readonly declared: Declarations = new Map();
  private readonly defined = new Map<string, AvroNamed>();
  private readonly parsed = new Map<JsonObject, AvroNamed>();
  private readonly repeated: [type: AvroNamed, place: Place][] = [];
  /** How many definitions are being parsed ahead of their place. */
  private ahead = 0;

  constructor(known: Map<string, AvroNamed>, isStrict: boolean) {
    this.known = known;
    this.isStrict = isStrict;
  }

  document(text: string): AvroType {
    const json = jsonOf(text);
    declare(this.declared, json, "");
    const root = this.type(json, { namespace: "", path: "", depth: 0 });
    for (const [type, place] of this.repeated) {
      if (printDefinition(this.known.get(type.name)!) === printDefinition(type)) continue;
      const remedy = "Use only its name here";
      throw invalid(place, `${nameText(type.name)} is defined differently in a reference. ${remedy}`);
    }
    if (this.isStrict) {
      const records = [...this.defined.values()].filter((type) => type.kind === "record");
      checkRecordsEnd(records);
      checkDefaults(records);
    }
    return root;
  }

  private type(json: Json | undefined, outer: Place): AvroType {
    if (typeof json === "string") {
      return isPrimitive(json) ? { kind: json, props: new Map(), logical: null } : this.lookUp(json, outer);
    }
    const place = { ...outer, depth: outer.depth + 1 };
    if (Array.isArray(json)) return this.union(json, this.nested(place));
    if (!(json instanceof Map)) {
      throw invalid(place, `a type is a name, an object or an array, not ${valueText(json)}`);
    }
    if (this.parsed.has(json)) return this.parsed.get(json)!;
    const kind = json.get("type");
    if (typeof kind !== "string") throw wrong(place, "type", "the name of a type", kind);
    if (isPrimitive(kind)) {
      const props = propsOf(json, typeKeys);
      const logical = kind === "bytes" ? parseDecimalType(props, Infinity) : parseTimeType(kind, props);
      return { kind, props, logical };
    }
    if (kind === "record" || kind === "error") return this.record(json, this.nested(place));
    if (kind === "enum") return this.enum(json, place);
    if (kind === "fixed") return this.fixed(json, place);
    if (kind !== "array" && kind !== "map") return this.lookUp(kind, place);
    const key = innerKeys[kind];
    if (!json.has(key)) throw wrong(place, key, "a type", undefined);
    const inner = this.type(json.get(key), this.nested({ ...place, path: `${place.path}[]` }));
    const props = propsOf(json, typeKeys);
    return kind === "array" ? { kind, items: inner, props } : { kind, values: inner, props };
  }

  private nested(place: Place): Place {
    if (place.depth <= limits.schemaDepthMax) return place;
    throw invalid(place, `the schema is nested more than ${limits.schemaDepthMax} deep`);
  }

  private lookUp(name: string, place: Place): AvroNamed {
    const names = name.includes(".") ? [name.replace(/^\./, "")] : [`${place.namespace}.${name}`, name];
    // As in Java, a known type without a namespace wins over a local one that comes later.
    const known = this.ahead > 0 ? undefined : names.find((each) => this.known.has(each));
    const found = known ?? names.find((each) => this.known.has(each) || this.declared.has(each));
    if (found === undefined) {
      const remedy = "add a reference to its schema";
      throw invalid(place, `the type ${quoted(name)} is unknown. Define it, or ${remedy}`);
    }
    if (this.known.has(found)) return this.known.get(found)!;
    this.ahead++;
    for (const { json, namespace } of this.declared.get(found)!) this.type(json, { ...place, namespace });
    this.ahead--;
    return this.known.get(found)!;
  }

  private checkName(name: string, what: string, place: Place): string {
    if (name === "") throw invalid(place, `a ${what} is empty`);
    if (name.length > nameLengthMax) {
      throw invalid(place, `the ${what} ${quoted(name)} has more than ${nameLengthMax} characters`);
    }
    if (!this.isStrict || namePattern.test(name)) return name;
    const rule = "Use only ASCII letters, digits and _, and do not begin with a digit";
    throw invalid(place, `the ${what} ${quoted(name)} is invalid. ${rule}`);
  }

  private naming(json: JsonObject, place: Place, reserved: readonly string[]): Naming {
    const given = json.get("name");
    if (typeof given !== "string") throw wrong(place, "name", "a string", given);
    const { name, shortName, namespace } = namesOf(given, json, place.namespace);
    this.checkName(shortName, "name", place);
    if (namespace.length > nameLengthMax) this.checkName(namespace, "namespace", place);
    if (this.isStrict && namespace !== "" && namespace !== place.namespace) {
      for (const part of namespace.split(".")) this.checkName(part, "part of a namespace", place);
    }
    if (isPrimitive(name)) throw invalid(place, `${name} is a primitive type, and cannot be defined`);
    const aliases = aliasesOf(json, place).map((alias) => {
      const end = alias.lastIndexOf(".");
      return end >= 0 && alias.slice(0, end) === namespace ? alias.slice(end + 1) : alias;
    });
    const doc = optionalText(json, "doc");
    return {
      name,
      shortName,
      namespace,
      aliases: [...new Set(aliases)],
      doc,
      props: propsOf(json, reserved),
    };
  }

  /** `complete` parses what may refer to the type itself. */
  private define(json: JsonObject, type: AvroNamed, place: Place, complete?: () => void): AvroNamed {
    const name = nameText(type.name);
    if (this.defined.has(type.name) && (this.declared.get(type.name)?.length ?? 0) > 1) {
      throw invalid(place, `${name} is defined twice. Use only its name the second time`);
    }
    const imported = this.known.get(type.name);
    this.defined.set(type.name, imported ?? type);
    this.parsed.set(json, imported ?? type);
    if (imported === undefined) this.known.set(type.name, type);
    else this.repeated.push([type, place]);
    complete?.();
    return imported ?? type;
  }

  private record(json: JsonObject, place: Place): AvroNamed {
    const naming = this.naming(json, place, typeKeys);
    const listed = json.get("fields");
    if (!Array.isArray(listed)) throw wrong(place, "fields", "an array", listed);
    const fields: AvroField[] = [];
    const record: AvroRecord = { kind: "record", ...naming, isError: json.get("type") === "error", fields };
    return this.define(json, record, place, () => {
      const names = new Set<string>();
      for (const item of listed) {
        const field = this.field(item, { ...place, namespace: naming.namespace });
        if (names.has(field.name)) throw invalid(place, `there are two fields ${quoted(field.name)}`);
        names.add(field.name);
        fields.push(field);
      }
    });
  }

  private field(json: Json, outer: Place): AvroField {
    if (!(json instanceof Map)) throw invalid(outer, `a field is an object, not ${valueText(json)}`);
    const name = json.get("name");
    if (typeof name !== "string") throw wrong(outer, "name", "a string in each field", name);
    const place = { ...outer, path: fieldPath(outer.path, this.checkName(name, "field name", outer)) };
    if (!json.has("type")) throw wrong(place, "type", "a type", undefined);
    const type = this.type(json.get("type"), place);
    const order = json.has("order") ? optionalText(json, "order")?.toLowerCase() : "ascending";
    if (order !== "ascending" && order !== "descending" && order !== "ignore") {
      throw wrong(place, "order", "ascending, descending or ignore", json.get("order"));
    }
    return {
      name,
      type,
      doc: optionalText(json, "doc"),
      default: defaultOf(json.get("default"), type),
      order,
      aliases: [...new Set(aliasesOf(json, place))],
      props: propsOf(json, fieldKeys),
    };
  }

  private enum(json: JsonObject, place: Place): AvroNamed {
    const naming = this.naming(json, place, enumKeys);
    const symbols = textsOf(json, "symbols", place);
    const indexes = new Map<string, number>();
    for (const symbol of symbols) {
      if (indexes.has(symbol)) throw invalid(place, `the symbol ${quoted(symbol)} is listed twice`);
      indexes.set(this.checkName(symbol, "symbol", place), indexes.size);
    }
    const fallback = optionalText(json, "default");
    if (fallback !== null && !indexes.has(fallback)) {
      throw wrong(place, "default", `a symbol of ${nameText(naming.name)}`, fallback);
    }
    const type: AvroEnum = { kind: "enum", ...naming, symbols, indexes, default: fallback };
    return this.define(json, type, place);
  }

  private fixed(json: JsonObject, place: Place): AvroNamed {
    const naming = this.naming(json, place, typeKeys);
    const size = int32Of(json.get("size"));
    if (size === null || size < 0) throw wrong(place, "size", "a number of bytes", json.get("size"));
    const type: AvroFixed = { kind: "fixed", ...naming, size, logical: parseDecimalType(naming.props, size) };
    return this.define(json, type, place);
  }

  private union(json: readonly Json[], place: Place): AvroUnion {
    const seen = new Set<unknown>();
    const branches = json.map((item) => {
      const type = this.type(item, place);
      if (type.kind === "union") throw invalid(place, "a union cannot directly contain a union");
      const key = isNamed(type) ? type : type.kind;
      if (seen.has(key)) throw invalid(place, `the union has ${isNamed(type) ? typeText(type) : key} twice`);
      seen.add(key);
      return type;
    });
    return { kind: "union", branches };
  }
}

/** Refuses a record that contains itself with no union, array or map in between: it has no values. */
function checkRecordsEnd(records: readonly AvroRecord[]): void {
  const waiting = new Map(records.map((record) => [record, { count: 0, users: [] as AvroRecord[] }]));
  for (const [record, entry] of waiting) {
    for (const { type } of record.fields) {
      if (type.kind !== "record" || !waiting.has(type)) continue;
      waiting.get(type)!.users.push(record);
      entry.count++;
    }
  }
  const ending = records.filter((record) => waiting.get(record)!.count === 0);
  for (const record of ending) {
    for (const user of waiting.get(record)!.users) if (--waiting.get(user)!.count === 0) ending.push(user);
    waiting.delete(record);
  }
  for (const record of waiting.keys()) {
    const field = record.fields.find(({ type }) => waiting.has(type as AvroRecord))!;
    const problem =
      "the schema is cyclic, so no value could end. Make a field of the cycle a union with null";
    throw new SchemaError(`${fieldPath(nameText(record.name), field.name)}: ${problem}`);
  }
}

function checkDefaults(records: readonly AvroRecord[]): void {
  // One output for all, so that they share its limits.
  const encoder = new JsonEncoder(new AvroOutput(), "default");
  for (const record of records) {
    for (const field of record.fields) {
      try {
        if (field.default !== undefined) encoder.write(field.type, field.default, 0);
      } catch (error) {
        if (!(error instanceof AvroValueError)) throw error;
        const path = fieldPath(nameText(record.name), field.name);
        throw new SchemaError(`${path}: the default is invalid: ${error.message}`);
      }
    }
  }
}
