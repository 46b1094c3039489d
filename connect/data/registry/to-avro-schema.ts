// core: the Avro schema of a Connect schema. The attributes and their order are those of Confluent's
// converter, so that a connector that moves to Ottla keeps its ids, and its keys their partitions.
import { quoted } from "../../../base/quoted.ts";
import { DataError } from "../../errors.ts";
import { fromBase64 } from "../bytes.ts";
import { scaleOf, toPayload } from "../json-payload.ts";
import { schemaToJson } from "../json-schema.ts";
import {
  checkSchemaDepth,
  dateName,
  decimalName,
  entrySchema,
  getField,
  type Schema,
  timeName,
  timestampName,
} from "../schema.ts";
import { type AvroOptions, avroName, avroNames, defaultPrecision, simpleAvroName } from "./avro-options.ts";

type Json = Record<string, unknown>;

const primitives: Partial<Record<Schema["type"], string>> = {
  int8: "int",
  int16: "int",
  int32: "int",
  int64: "long",
  float32: "float",
  float64: "double",
};

const logicalTypes = new Map<string | undefined, string>([
  [decimalName, "decimal"],
  [dateName, "date"],
  [timeName, "time-millis"],
  [timestampName, "timestamp-millis"],
]);

const payloadFormat = { decimals: "BASE64", replacesNull: true, hasJavaFloats: true } as const;

const hasDefault = (schema: Schema): boolean => schema.default !== undefined && schema.default !== null;
const isAvroMap = ({ keys }: Schema): boolean => keys?.type === "string" && keys.optional !== true;

/** What decides how values are written. Two schemas of one name must agree in it. */
function shapeOf(schema: Schema | undefined): unknown {
  if (schema === undefined) return null;
  const { type, name, parameters, items, keys, values, fields = [] } = schema;
  const member = (own?: Schema): unknown => [own?.optional === true, shapeOf(own)];
  const members = fields.map((field) => [field.field, member(field.schema)]);
  const symbols = Object.keys(parameters ?? {}).filter((key) => key.startsWith(avroNames.enum));
  const details = [parameters?.scale, parameters?.[avroNames.fixedSize], symbols];
  return [type, name, details, member(items), member(keys), member(values), members];
}

class AvroSchemaBuilder {
  readonly #options: AvroOptions;
  /** The shape of each type that has been defined, by its full name. */
  readonly #defined = new Map<string, string>();
  /** The names given to structs without one. Equal structs share theirs. */
  readonly #unnamed = new Map<string, string>();

  constructor(options: AvroOptions) {
    this.#options = options;
  }

  #name(name: string): string {
    return avroName(name, this.#options["scrub.invalid.names"]);
  }

  /** `namespace` is that of the enclosing type. */
  type(schema: Schema, namespace: string, depth: number): unknown {
    checkSchemaDepth(depth);
    const isOptional = schema.optional === true;
    if (schema.type === "struct" && schema.name === avroNames.union) {
      const branches = schema.fields!.map((field) => this.#required(field.schema, namespace, depth + 1));
      return isOptional ? ["null", ...branches] : branches;
    }
    const type = this.#required(schema, namespace, depth);
    if (!isOptional) return type;
    return hasDefault(schema) && schema.type !== "struct" ? [type, "null"] : ["null", type];
  }

  #required(schema: Schema, namespace: string, depth: number): unknown {
    const base = this.#base(schema, namespace, depth);
    if (typeof base === "string") return base;
    const type = { ...base, ...this.#attributes(schema) };
    return Object.values(type).filter((value) => value !== undefined).length === 1 ? type.type : type;
  }

  /** A string refers to a type that is defined already. */
  #base(schema: Schema, namespace: string, depth: number): Json | string {
    const { type, name, parameters = {} } = schema;
    if (type === "array") return { type, items: this.type(schema.items!, namespace, depth + 1) };
    if (type === "map" && isAvroMap(schema)) {
      return { type, values: this.type(schema.values!, namespace, depth + 1) };
    }
    if (type === "map") return { type: "array", items: this.#mapEntry(schema, namespace, depth + 1) };
    if (type === "struct") {
      return this.#named("record", name ?? this.#nameFor(schema), schema, namespace, (own) => ({
        doc: parameters[avroNames.recordDoc],
        fields: this.#fields(schema, own, depth),
      }));
    }
    const enumName = parameters[avroNames.enum];
    if (type === "string" && enumName !== undefined && this.#options["enhanced.avro.schema.support"]) {
      const symbols = Object.entries(parameters).filter(([key]) => key.startsWith(`${avroNames.enum}.`));
      return this.#named("enum", enumName, schema, namespace, () => ({
        doc: parameters[avroNames.enumDoc + simpleAvroName(enumName)],
        symbols: symbols.map(([, symbol]) => symbol),
        default: parameters[avroNames.enumDefault + simpleAvroName(enumName)],
      }));
    }
    const size = parameters[avroNames.fixedSize];
    // All decimals have one name, which two sizes could not share.
    if (type === "bytes" && size !== undefined && name !== undefined && name !== decimalName) {
      return this.#named("fixed", name, schema, namespace, () => ({ size: Number(size) }));
    }
    return { type: primitives[type] ?? type };
  }

  #nameFor(schema: Schema): string {
    const key = JSON.stringify(schemaToJson({ ...schema, optional: false }, payloadFormat));
    const number = this.#unnamed.size + 1;
    if (!this.#unnamed.has(key)) this.#unnamed.set(key, avroNames.unnamed + (number === 1 ? "" : number));
    return this.#unnamed.get(key)!;
  }

  #named(
    type: string,
    given: string,
    schema: Schema,
    outer: string,
    body: (namespace: string) => Json,
  ): Json | string {
    const parts = given.split(".").map((part) => this.#name(part));
    const fullName = parts.join(".");
    const name = parts.pop()!;
    const namespace = parts.join(".");
    const shape = JSON.stringify(shapeOf(schema));
    const known = this.#defined.get(fullName);
    if (known === shape) return namespace === outer ? name : fullName;
    if (known !== undefined) {
      throw new DataError(`two different schemas are named ${quoted(fullName)}, and Avro allows only one`);
    }
    this.#defined.set(fullName, shape);
    return { type, name, namespace: namespace === outer ? undefined : namespace, ...body(namespace) };
  }

  #fields({ fields = [], parameters }: Schema, namespace: string, depth: number): Json[] {
    return fields.map(({ field, schema }) => ({
      name: this.#name(field),
      type: this.type(schema, namespace, depth + 1),
      doc: parameters?.[avroNames.fieldDoc + field],
      default: hasDefault(schema) ? this.#default(schema) : schema.optional === true ? null : undefined,
    }));
  }

  #mapEntry(map: Schema, outer: string, depth: number): Json | string {
    const { name } = map;
    const entry = entrySchema(map);
    const shape = JSON.stringify(shapeOf(entry));
    let entryName = name ?? avroNames.mapEntry;
    for (let number = 2; (this.#defined.get(entryName) ?? shape) !== shape; number++) {
      entryName = `${name ?? avroNames.mapEntry}${number}`;
    }
    return this.#named("record", entryName, entry, outer, (namespace) => ({
      fields: this.#fields(entry, namespace, depth),
      "connect.internal.type": entryName === avroNames.mapEntry ? undefined : "MapEntry",
    }));
  }

  #attributes(schema: Schema): Json {
    const { type, name, version, doc, parameters = {} } = schema;
    const { [avroNames.fieldDefault]: isOfField, ...kept } = parameters;
    const precision = Number(parameters[avroNames.precision] ?? defaultPrecision);
    return {
      ...(name === decimalName && { scale: scaleOf(schema), precision }),
      ...(this.#options["connect.meta.data"] && {
        "connect.doc": doc,
        "connect.version": version,
        "connect.parameters": Object.keys(kept).length === 0 ? undefined : kept,
        "connect.default": hasDefault(schema) && isOfField === undefined ? this.#default(schema) : undefined,
        "connect.name": name,
        "connect.type": type === "int8" || type === "int16" ? type : undefined,
      }),
      logicalType: logicalTypes.get(name),
      ...Object.fromEntries(Object.entries(kept).filter(([key]) => key.startsWith("avro"))),
    };
  }

  #default(schema: Schema): unknown {
    return this.#defaultOf(schema, toPayload(schema, schema.default, payloadFormat));
  }

  /** From the JSON of JsonConverter to that of an Avro default. */
  #defaultOf(schema: Schema, json: unknown): unknown {
    if (json === null) return null;
    if (schema.type === "bytes") return Buffer.from(fromBase64(json as string)).toString("latin1");
    if (schema.type === "array")
      return (json as unknown[]).map((item) => this.#defaultOf(schema.items!, item));
    if (schema.type === "map") {
      const pairs = (Array.isArray(json) ? json : Object.entries(json as Json)) as [string, unknown][];
      const entries = pairs.map(([key, value]) => ({
        key: this.#defaultOf(schema.keys!, key),
        value: this.#defaultOf(schema.values!, value),
      }));
      return isAvroMap(schema) ? Object.fromEntries(entries.map(({ key, value }) => [key, value])) : entries;
    }
    if (schema.type !== "struct") return json;
    const members = schema.fields!.map(
      ({ field, schema: own }) => [field, this.#defaultOf(own, getField(json as Json, field))] as const,
    );
    if (schema.name === avroNames.union) return members.find(([, value]) => value !== null)?.[1] ?? null;
    return Object.fromEntries(members.map(([field, value]) => [this.#name(field), value]));
  }
}

/** Throws DataError. */
export function toAvroSchema(schema: Schema, options: AvroOptions): string {
  // This also bounds the depth for `shapeOf`.
  schemaToJson(schema, payloadFormat);
  return JSON.stringify(new AvroSchemaBuilder(options).type(schema, "", 0));
}
