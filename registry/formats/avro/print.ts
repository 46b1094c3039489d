// core: prints an Avro schema as Confluent's registry does, since the text determines the id and the guid.
import { javaDoubleText } from "../../../base/java-double-text.ts";
import { limits } from "../../../base/limits.ts";
import { type Json, JsonNumber, type JsonObject, printJson } from "../json-text.ts";
import { SchemaError } from "../schema-error.ts";
import {
  type AvroField,
  type AvroNamed,
  type AvroType,
  isNamed,
  namedTypesOf,
  primitiveKinds,
} from "./schema.ts";

/** A type with such a short name is always referred to by its full name. */
const keywords = new Set<string>([...primitiveKinds, "record", "enum", "array", "map", "union", "fixed"]);

/** Java reads a number with a fraction or an exponent as a double. */
function javaNumber(number: JsonNumber): string {
  if (number.isInteger) return number.text === "-0" ? "0" : number.text;
  const text = javaDoubleText(number.value);
  return Number.isFinite(number.value) ? text : `"${text}"`;
}

function sorted(json: Json): Json {
  if (Array.isArray(json)) return json.map(sorted);
  if (!(json instanceof Map)) return json;
  return new Map([...json.keys()].sort().map((key) => [key, sorted(json.get(key)!)]));
}

class Printer {
  /** Whether a type is printed as its name alone. Called once for each use of the type. */
  private readonly isKnown: (type: AvroNamed) => boolean;
  private readonly sorts: boolean;
  /** The full names that a parser of the text knows so far. */
  private readonly names: Set<string>;
  private depth = 0;

  constructor(isKnown: (type: AvroNamed) => boolean, sorts: boolean, imported: Iterable<AvroNamed> = []) {
    this.names = new Set([...imported].map(({ name }) => name));
    this.isKnown = isKnown;
    this.sorts = sorts;
  }

  type(type: AvroType, namespace: string): Json {
    // Spelling out imports can nest a schema far deeper than any of its texts.
    if (this.depth++ > limits.schemaDepthMax) {
      throw new SchemaError(
        `with its references, the schema is nested more than ${limits.schemaDepthMax} deep`,
      );
    }
    const json = this.nested(type, namespace);
    this.depth--;
    return json;
  }

  private nested(type: AvroType, namespace: string): Json {
    if (type.kind === "union") return type.branches.map((branch) => this.type(branch, namespace));
    if (isNamed(type)) {
      if (!this.isKnown(type)) return this.definition(type, namespace);
      // Without the dot, a local type with that name would be found instead.
      if (type.namespace === "" && this.names.has(`${namespace}.${type.name}`)) return `.${type.name}`;
      return type.namespace === namespace && !keywords.has(type.shortName) ? type.shortName : type.name;
    }
    const json: JsonObject = new Map([["type", type.kind]]);
    if (type.kind === "array") json.set("items", this.type(type.items, namespace));
    else if (type.kind === "map") json.set("values", this.type(type.values, namespace));
    else if (type.props.size === 0) return type.kind;
    return this.withProps(json, type.props);
  }

  definition(type: AvroNamed, namespace: string): Json {
    this.names.add(type.name);
    const json: JsonObject = new Map();
    json
      .set("type", type.kind === "record" && type.isError ? "error" : type.kind)
      .set("name", type.shortName);
    if (type.namespace !== namespace) json.set("namespace", type.namespace);
    if (type.doc !== null) json.set("doc", type.doc);
    if (type.kind === "record") {
      const fields = type.fields.map((field) => this.field(field, type.namespace));
      json.set("fields", fields);
    } else if (type.kind === "fixed") json.set("size", new JsonNumber(String(type.size)));
    else {
      json.set("symbols", [...type.symbols]);
      if (type.default !== null) json.set("default", type.default);
    }
    const aliases = type.aliases.map((alias) => (alias.lastIndexOf(".") === 0 ? alias.slice(1) : alias));
    return this.withAliases(this.withProps(json, type.props), aliases);
  }

  private field(field: AvroField, namespace: string): Json {
    const json: JsonObject = new Map();
    json.set("name", field.name).set("type", this.type(field.type, namespace));
    if (field.doc !== null) json.set("doc", field.doc);
    if (field.default !== undefined) json.set("default", field.default);
    if (field.order !== "ascending") json.set("order", field.order);
    return this.withProps(this.withAliases(json, field.aliases), field.props);
  }

  private withProps(json: JsonObject, props: JsonObject): JsonObject {
    for (const [key, value] of this.sorts ? (sorted(props) as JsonObject) : props) json.set(key, value);
    return json;
  }

  private withAliases(json: JsonObject, aliases: readonly string[]): JsonObject {
    return aliases.length === 0 ? json : json.set("aliases", this.sorts ? aliases.toSorted() : [...aliases]);
  }
}

export interface AvroPrinting {
  /** Types that are referred to by name only. */
  readonly imported?: ReadonlySet<AvroNamed>;
  /** Sorts own attributes and aliases. */
  readonly normalizes?: boolean;
}

export function printAvro(root: AvroType, options: AvroPrinting = {}): string {
  const known = new Set(options.imported);
  const isKnown = (type: AvroNamed): boolean => known.size === known.add(type).size;
  const printer = new Printer(isKnown, options.normalizes ?? false, options.imported);
  return printJson(printer.type(root, ""), { number: javaNumber });
}

/** One named type, normalized, with all others as names. */
export function printDefinition(type: AvroNamed): string {
  return printJson(new Printer(() => true, true).definition(type, ""), { number: javaNumber });
}

/** Equal for schemas that differ only in the order of own attributes, or in what they import. */
export function lookupKeyOf(root: AvroType): string {
  const top = printJson(new Printer(() => true, true).type(root, ""), { number: javaNumber });
  return [top, ...namedTypesOf(root).map(printDefinition)].join("\n");
}
