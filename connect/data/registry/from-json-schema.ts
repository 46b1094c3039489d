// core: reads a JSON Schema as a Connect schema, and its JSON as Connect's values. What Connect has no type
// for, such as a value of any type or a recursive one, becomes JSON text, so that nothing of it is lost.
import { countDecoded } from "../../../base/decoding-budget.ts";
import { limits } from "../../../base/limits.ts";
import { setField } from "../../../base/objects.ts";
import { quoted } from "../../../base/quoted.ts";
import {
  annotation,
  anything,
  type PlainNode,
  resolved,
  type SchemaNode,
  type UnionNode,
  valueKey,
} from "../../../registry/formats/json/nodes.ts";
import { type Json, JsonNumber, printJson } from "../../../registry/formats/json-text.ts";
import { ConfigError, DataError } from "../../errors.ts";
import { fromPayload, inField, orDefault, type PayloadFormat } from "../json-payload.ts";
import { jsonText, parseJson } from "../json-text.ts";
import { debezium } from "../logical-types.ts";
import { isPrintOfDouble, typeMismatch } from "../numbers.ts";
import { type Raise, stop } from "../raise.ts";
import { Decimal, decimalName, getField, isObject, type Schema, type SchemaType } from "../schema.ts";
import { oneOfName } from "./to-json-schema.ts";

/** `read` takes what `parseJson` returned, but never null, and throws DataError. */
interface Mapped {
  readonly schema: Schema;
  readonly read: (json: unknown) => unknown;
}

const enumName = "io.confluent.connect.json.Enum";
/** References let a short text describe billions of fields. */
const nodesMax = 100_000;
/**
 * Limits the fields that one record can expand to, because a struct has all its fields even if the JSON is
 * `{}`. Each byte of the record allows four more, as in Avro.
 */
const fieldsMax = 4 * limits.schemaItemsMax;

const asText: Mapped = { schema: { ...debezium.json, optional: true }, read: jsonText };
const optional = ({ schema, read }: Mapped): Mapped => ({ schema: { ...schema, optional: true }, read });
const isNullType = (node: SchemaNode): boolean => node.kind === "plain" && node.type === "null";

export interface ReadOptions {
  readonly "use.optional.for.nonrequired": boolean;
  readonly "undeclared.properties": "fail" | "drop" | "keep" | null;
  readonly raise: Raise;
}

/** Both forms of a decimal are read. */
const format: PayloadFormat = { decimals: "BASE64", replacesNull: false };

/** The schema is null if the whole value has no type in Connect. Throws DataError. */
export function fromJsonSchema(
  root: SchemaNode,
  options: ReadOptions,
): { readonly schema: Schema | null; readonly read: (json: unknown, bytes: number) => unknown } {
  const mapper = new Mapper(options);
  const mapped = options["undeclared.properties"] === "keep" ? asText : mapper.map(root);
  if (mapped.read === jsonText) return { schema: null, read: (json) => json };
  return { schema: mapped.schema, read: (json, bytes) => mapper.record(mapped, json, bytes) };
}

class Mapper {
  readonly #options: ReadOptions;
  readonly #enclosing = new Set<SchemaNode>();
  #count = 0;
  #fieldsLeft = fieldsMax;

  constructor(options: ReadOptions) {
    this.#options = options;
  }

  record(mapped: Mapped, json: unknown, bytes: number): unknown {
    this.#fieldsLeft = fieldsMax + 4 * bytes;
    return this.value(mapped, json);
  }

  #fill(fields: number): void {
    countDecoded(fields);
    if ((this.#fieldsLeft -= fields) < 0) throw new DataError("the value has too many fields");
  }

  value({ schema, read }: Mapped, json: unknown): unknown {
    if (json === undefined && (schema.default ?? null) !== null) return schema.default;
    if (json === undefined && schema.optional !== true) {
      throw new DataError(
        "the property is missing; if it is not required, set use.optional.for.nonrequired=true",
      );
    }
    return json === null || json === undefined ? orDefault(json, schema, format) : read(json);
  }

  #spend(count: number): void {
    this.#count += count;
    if (this.#count > nodesMax) throw new DataError(`the schema describes more than ${nodesMax} fields`);
  }

  map(node: SchemaNode): Mapped {
    const target = resolved(node);
    this.#spend(1);
    if (this.#enclosing.has(target) || this.#enclosing.size >= limits.schemaDepthMax) return asText;
    this.#enclosing.add(target);
    const mapped = this.#unannotated(target);
    this.#enclosing.delete(target);
    return mapped.read === jsonText ? asText : annotated(mapped, node);
  }

  #unannotated(node: SchemaNode): Mapped {
    if (node.kind === "plain") return this.#plain(node);
    if (node.kind === "anyOf" || node.kind === "oneOf") return this.#union(node);
    if (node.kind !== "allOf") return asText;
    this.#spend(node.parts.length);
    const parts = node.parts.map(resolved).filter(({ kind }) => kind !== "anything" && kind !== "opaque");
    if (parts.length === 1) return this.map(parts[0]!);
    if (!parts.every((part) => part.kind === "plain")) return asText;
    const typed = parts.find(({ type }) => type !== null) ?? parts[0];
    if (typed === undefined) return asText;
    for (const part of parts) this.#spend(part.properties.size + part.required.size);
    const properties = new Map(parts.flatMap((part) => [...part.properties]));
    // Two parts may each describe some members of one property.
    for (const part of parts) {
      for (const [name, own] of part.properties)
        if (properties.get(name) !== own) properties.set(name, anything);
    }
    return this.#plain({
      ...typed,
      properties,
      required: new Set(parts.flatMap((part) => [...part.required])),
    });
  }

  #plain(node: PlainNode): Mapped {
    const given = node.source.get("connect.type");
    const scalar = (type: SchemaType, parameters?: Record<string, string>): Mapped => {
      const schema = { type, ...(parameters && { parameters }), ...namesOf(node) };
      return { schema, read: (json) => fromPayload(schema, json, format) };
    };
    this.#spend((node.values?.size ?? 0) / 10);
    const values = [...(node.values ?? [])];
    const isEnum = values.length > 0 && values.every((key) => key.startsWith('"'));
    switch (node.type ?? (isEnum ? "string" : node.properties.size > 0 ? "object" : null)) {
      case "boolean":
        return scalar("boolean");
      case "integer":
        return scalar(given === "int8" || given === "int16" || given === "int32" ? given : "int64");
      case "number":
        if (given === "bytes" && node.source.get("title") === decimalName) return scalar("bytes");
        return given === "float32" || given === "float64"
          ? scalar(given)
          : this.#unrounded(scalar("float64"));
      case "string": {
        if (!isEnum) return scalar(given === "bytes" ? "bytes" : "string");
        const symbols = values
          .map((key) => JSON.parse(key) as string)
          .map((one) => [`${enumName}.${one}`, one]);
        return scalar("string", Object.fromEntries([[enumName, ""], ...symbols]));
      }
      case "array":
        return node.prefixItems.length > 0 ? asText : this.#array(node, given === "map");
      case "object":
        return this.#object(node);
      default:
        return asText;
    }
  }

  #array(node: PlainNode, isMap: boolean): Mapped {
    const items = this.map(node.items);
    const read = (json: unknown): unknown[] => {
      if (!Array.isArray(json)) throw typeMismatch(json, "array");
      return json.map((item) => this.value(items, item));
    };
    const [keys, values] = ["key", "value"].map((name) =>
      items.schema.fields?.find((one) => one.field === name),
    );
    if (!isMap || keys === undefined || values === undefined) {
      return { schema: { type: "array", items: items.schema }, read };
    }
    return {
      schema: { type: "map", keys: keys.schema, values: values.schema },
      read: (json) =>
        new Map((read(json) as { key: unknown; value: unknown }[]).map((one) => [one.key, one.value])),
    };
  }

  #object(node: PlainNode): Mapped {
    const { source } = node;
    const { kind } = resolved(node.additionalProperties);
    if (node.properties.size > 0) return this.#struct(node);
    if (node.patternProperties.size > 0) return asText;
    if (kind === "nothing") return this.#struct(node);
    if (kind === "anything") {
      const isEmptyStruct =
        source.has("connect.index") || (source.has("properties") && !source.has("additionalProperties"));
      return isEmptyStruct ? this.#struct(node) : asText;
    }
    const values = this.map(node.additionalProperties);
    return {
      schema: { type: "map", keys: { type: "string" }, values: values.schema },
      read: (json) => {
        if (!isObject(json)) throw typeMismatch(json, "map");
        return Object.fromEntries(Object.entries(json).map(([key, item]) => [key, this.value(values, item)]));
      },
    };
  }

  #struct(node: PlainNode): Mapped {
    const fields = inIndexOrder([...node.properties], ([, own]) => own).map(([field, own]) => {
      const mapped = this.map(own);
      const isOptional = this.#options["use.optional.for.nonrequired"] && !node.required.has(field);
      return { field, ...(isOptional ? optional(mapped) : mapped) };
    });
    return {
      schema: { type: "struct", fields: fields.map(({ field, schema }) => ({ field, schema })) },
      read: (json) => {
        if (!isObject(json)) throw typeMismatch(json, "struct");
        this.#fill(fields.length);
        const struct: Record<string, unknown> = {};
        for (const own of fields) {
          const value = inField(own.field, () => this.value(own, getField(json, own.field)));
          setField(struct, own.field, value);
        }
        const other = Object.keys(json).find((name) => !node.properties.has(name));
        if (other !== undefined && this.#options["undeclared.properties"] !== "drop") {
          this.#flag("lost-field", `The JSON Schema lacks the property ${quoted(other)}, so it is left out.`);
        }
        return struct;
      },
    };
  }

  /** JSON Schema's `number` has any precision, but Connect has only a double for it. */
  #unrounded({ schema, read }: Mapped): Mapped {
    const checked = (json: unknown): unknown => {
      if (json instanceof Decimal && !isPrintOfDouble(json)) {
        this.#flag("rounded-number", "A JSON number has more digits than a double, so it is rounded.");
      }
      return read(json);
    };
    return { schema, read: checked };
  }

  #flag(id: string, problem: string): void {
    const raise = this.#options["undeclared.properties"] === "fail" ? stop : this.#options.raise;
    raise({ id, problem, set: ["undeclared.properties", "keep"] });
  }

  #union(node: UnionNode): Mapped {
    this.#spend(node.branches.length);
    const nodes = node.branches.filter((branch) => !isNullType(resolved(branch)));
    const branches = inIndexOrder(nodes, (branch) => branch).map((branch, at) => ({
      field: `${oneOfName}.field.${at}`,
      node: resolved(branch),
      ...this.map(branch),
    }));
    const isOptional = nodes.length < node.branches.length || branches.some(({ schema }) => schema.optional);
    if (branches.length === 0 || branches.some(({ read }) => read === jsonText)) return asText;
    if (branches.length === 1) return isOptional ? optional(branches[0]!) : branches[0]!;
    // A default would fill the fields of the branches that a value does not have.
    const fields = branches.map(({ field, schema: { default: _, ...schema } }) => ({
      field,
      schema: { ...schema, optional: true },
    }));
    const read = (json: unknown): unknown => {
      this.#fill(branches.length);
      const ranked = branches.map((branch) => ({ branch, rank: rankOf(branch.node, json) }));
      let closest: DataError | undefined;
      for (const { branch } of ranked.filter(({ rank }) => rank >= 0).sort((a, b) => b.rank - a.rank)) {
        try {
          const value = branch.read(json);
          return Object.fromEntries(branches.map((one) => [one.field, one === branch ? value : null]));
        } catch (error) {
          if (!(error instanceof DataError)) throw error;
          closest ??= error;
        }
      }
      throw new DataError(`the value fits no branch of its union${closest ? `: ${closest.message}` : ""}`);
    };
    return {
      schema: { type: "struct", name: oneOfName, fields, ...(isOptional && { optional: true }) },
      read,
    };
  }
}

/** For an object, how many of its properties a branch declares. -1 if an enum or `required` rules it out. */
function rankOf(branch: SchemaNode, json: unknown): number {
  const isExcluded = (node: SchemaNode, value: unknown): boolean =>
    node.kind === "plain" && node.values?.has(valueKey(value)) === false;
  if (isExcluded(branch, json)) return -1;
  if (branch.kind !== "plain" || !isObject(json)) return 0;
  if ([...branch.required].some((name) => !Object.hasOwn(json, name))) return -1;
  const declared = Object.keys(json).filter((name) => branch.properties.has(name));
  const isOther = declared.some((name) => isExcluded(resolved(branch.properties.get(name)!), json[name]));
  return isOther ? -1 : declared.length;
}

function integerOf(json: Json | undefined): number | undefined {
  return json instanceof JsonNumber && Number.isSafeInteger(json.value) ? json.value : undefined;
}

function inIndexOrder<T>(items: readonly T[], nodeOf: (item: T) => SchemaNode): T[] {
  const indexOf = (item: T): number =>
    integerOf(annotation(nodeOf(item), "connect.index")) ?? Number.MAX_SAFE_INTEGER;
  return items.toSorted((a, b) => indexOf(a) - indexOf(b));
}

function namesOf(node: SchemaNode): Partial<Schema> {
  const name = annotation(node, "title");
  const doc = annotation(node, "description");
  const version = integerOf(annotation(node, "connect.version"));
  const given = annotation(node, "connect.parameters");
  const texts = [...(given instanceof Map ? given : [])].map(([key, json]) => [
    key,
    typeof json === "string" ? json : printJson(json),
  ]);
  return {
    ...(typeof name === "string" && { name }),
    ...(typeof doc === "string" && { doc }),
    ...(version !== undefined && { version }),
    ...(given instanceof Map && { parameters: Object.fromEntries(texts) }),
  };
}

function annotated({ schema, read }: Mapped, node: SchemaNode): Mapped {
  // The name of a union or a logical type determines the form of its values, so a title cannot replace it.
  const named: Schema = {
    ...schema,
    ...namesOf(node),
    ...(schema.name !== undefined && { name: schema.name }),
  };
  const fallback = annotation(node, "default") ?? null;
  if (fallback === null) return { schema: named, read };
  try {
    return { schema: { ...named, default: read(parseJson(printJson(fallback))) }, read };
  } catch (error) {
    // JSON Schema does not require a default to be valid.
    if (error instanceof DataError || error instanceof ConfigError) return { schema: named, read };
    throw error;
  }
}
