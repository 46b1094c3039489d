// core: transforms that extract, insert, nest and flatten fields.
import { debezium } from "../data/logical-types.ts";
import { checkDepth, getField, isObject, kindOf, type Schema, timestampSchema } from "../data/schema.ts";
import { ConfigError, DataError } from "../errors.ts";
import { list, type OptionsOf, oneOf, text } from "../options.ts";
import { type ConnectRecord, schemaOf, withPart } from "../record.ts";
import {
  entriesOf,
  type FieldEntry,
  fieldEditor,
  fieldsOf,
  fieldValue,
  objectOf,
  replacesNull,
  SchemaCache,
  structOf,
} from "./field-entries.ts";
import { forParts, transform } from "./transform-type.ts";

/** Splits a path of syntax V2 at its dots. Backticks quote a name that contains dots. */
function parsePath(path: string): string[] {
  const names: string[] = [];
  const step = /`(.*?)(?<!\\)`(\.|$)|(?!`)([^.]*)(\.|$)/sy;
  for (;;) {
    const found = step.exec(path);
    if (found === null) throw new ConfigError(`Incomplete backtick pair in path: [${path}]`, "field");
    names.push(found[1]?.replaceAll("\\`.", "`.") ?? found[3]!);
    if ((found[2] ?? found[4]) === "") return names;
  }
}

function fieldSchema(schema: Schema, name: string): Schema | undefined {
  return schema.values ?? schema.fields?.find(({ field }) => field === name)?.schema;
}

const extractFieldTypes = forParts(
  "ExtractField",
  {
    field: text("The field that replaces the whole key or value."),
    "field.syntax.version": oneOf("With V2, a.b is the field b inside a.", ["V1", "V2"], "V1"),
    ...replacesNull,
  },
  (options, part) => {
    const path = options["field.syntax.version"] === "V1" ? [options.field] : parsePath(options.field);
    return (record) => {
      let schema = schemaOf(record, part);
      let value: unknown = record[part] === null ? null : fieldsOf(record, part, "field extraction");
      for (const [index, name] of path.entries()) {
        if (value !== null && !isObject(value)) {
          throw new DataError(
            `Only Map or Struct objects supported for [nested field access], found: ${kindOf(value)}`,
          );
        }
        const own = schema && fieldSchema(schema, name);
        if (own === undefined && record[part] === null) return withPart(record, part, null, null);
        if (own === undefined) throw new DataError(`Unknown field: ${options.field}`);
        const usesDefault = index < path.length - 1 || options["replace.null.with.default"];
        if (value !== null) value = fieldValue(value, name, own, usesDefault);
        schema = own;
      }
      // Converters reject null under a required schema, but a tombstone has to pass.
      return withPart(record, part, value === null && schema?.optional !== true ? null : schema, value);
    };
  },
);

const hoistFieldTypes = forParts(
  "HoistField",
  { field: text("The name of the single field that wraps the key or value.") },
  ({ field }, part) => {
    const cache = new SchemaCache();
    return (record) => {
      const schema = schemaOf(record, part);
      const entries = [{ name: field, schema, value: record[part] }];
      const struct = schema && cache.of(schema, () => structOf({}, entries));
      return withPart(record, part, struct, objectOf(entries));
    };
  },
);

interface Insertion {
  readonly name: string;
  readonly schema: Schema;
  readonly valueOf: (record: ConnectRecord) => unknown;
}

/** `spec` is the field's name, followed by `!` if it is required. */
function insertion(spec: string | null, schema: Schema, read: Insertion["valueOf"]): Insertion[] {
  if (spec === null) return [];
  const own = spec.endsWith("!") ? schema : { ...schema, optional: true };
  return [{ name: spec.replace(/[!?]$/, ""), schema: own, valueOf: read }];
}

function offsetOf(record: ConnectRecord): unknown {
  if ("offset" in record) return record.offset;
  throw new ConfigError("InsertField's offset.field works only in a sink: a source's records have no offset");
}

const insertFieldTypes = forParts(
  "InsertField",
  {
    "topic.field": text("The field for the topic. End a name with ! to make the field required.", null),
    "partition.field": text("The field for the partition.", null),
    "offset.field": text("The field for the offset. Only for sinks.", null),
    "timestamp.field": text("The field for the record's timestamp.", null),
    "static.field": text("The field for static.value.", null),
    "static.value": text("The value of static.field.", null),
    ...replacesNull,
  },
  (options, part, warn) => {
    const insertions = [
      ...insertion(options["topic.field"], { type: "string" }, ({ topic }) => topic),
      ...insertion(options["partition.field"], { type: "int32" }, ({ partition }) => partition),
      ...insertion(options["offset.field"], { type: "int64" }, offsetOf),
      ...insertion(options["timestamp.field"], timestampSchema, (record) =>
        record.timestamp === null || schemaOf(record, part) === null
          ? record.timestamp
          : new Date(record.timestamp),
      ),
      ...insertion(options["static.field"], { type: "string" }, () => options["static.value"]),
    ];
    if (insertions.length === 0)
      throw new ConfigError("InsertField needs a field to insert, such as topic.field");
    if (options["static.field"] !== null && options["static.value"] === null) {
      throw new ConfigError("static.value is required with static.field", "static.value");
    }
    if (options["static.field"] === null && options["static.value"] !== null) {
      warn("static.value", "has no effect without static.field.");
    }
    return fieldEditor(options, part, "field insertion", (entries, schema, record) => {
      const added = insertions
        .map(({ name, schema: own, valueOf: read }) => ({ name, schema: own, value: read(record) }))
        .filter(({ value }) => schema !== null || value !== null);
      return [...entries.filter(({ name }) => !added.some((entry) => entry.name === name)), ...added];
    });
  },
);

const flattenOptions = {
  delimiter: text("The separator between the names of nested fields.", "."),
  ...replacesNull,
};

/** What the fields of a nested struct inherit from the structs around it. */
interface Parent {
  readonly prefix: string;
  readonly isOptional: boolean;
  readonly defaults: unknown;
  readonly depth: number;
}

function flattened(
  entries: readonly FieldEntry[],
  parent: Parent,
  options: OptionsOf<typeof flattenOptions>,
): FieldEntry[] {
  checkDepth(parent.depth);
  return entries.flatMap(({ name, schema, value }) => {
    const path = parent.prefix + name;
    if (schema?.type === "map") {
      throw new DataError(
        `Flatten transformation does not support MAP for record with schemas (for field ${path}).`,
      );
    }
    const isOptional = parent.isOptional || schema?.optional === true;
    const defaults = schema?.default ?? (isObject(parent.defaults) ? getField(parent.defaults, name) : null);
    const isNested = schema === null ? isObject(value) : schema.type === "struct";
    if (isNested && schema?.name !== debezium.variableScaleDecimal.name) {
      // The fields of a struct that is null do not get their defaults.
      const inner = isObject(value)
        ? entriesOf(schema, value, options["replace.null.with.default"])
        : entriesOf(schema, {}, false);
      const prefix = path + options.delimiter;
      return flattened(inner, { prefix, isOptional, defaults, depth: parent.depth + 1 }, options);
    }
    const inherited = {
      ...(isOptional && { optional: true }),
      ...(defaults != null && { default: defaults }),
    };
    return { name: path, schema: schema && { ...schema, ...inherited }, value };
  });
}

const flattenTypes = forParts("Flatten", flattenOptions, (options, part) =>
  fieldEditor(options, part, "flattening", (entries, schema) => {
    const root = { prefix: "", isOptional: schema?.optional === true, defaults: schema?.default, depth: 0 };
    return flattened(entries, root, options);
  }),
);

const valueToKey = transform(
  { fields: list("The fields of the value that form the key."), ...replacesNull },
  (options) => {
    if (options.fields.length === 0) throw new ConfigError("fields is empty; name at least one", "fields");
    const names = [...new Set(options.fields)];
    const cache = new SchemaCache();
    return (record) => {
      const fields = fieldsOf(record, "value", "copying fields from value to key");
      const struct = record.valueSchema?.type === "struct" ? record.valueSchema : null;
      const entries = names.map((name): FieldEntry => {
        const schema = struct && fieldSchema(struct, name);
        if (schema === undefined) throw new DataError(`Field does not exist: ${name}`);
        const value = fieldValue(fields, name, schema, options["replace.null.with.default"]);
        return { name, schema, value };
      });
      const keySchema = struct && cache.of(struct, () => structOf({}, entries));
      return withPart(record, "key", keySchema, objectOf(entries));
    };
  },
);

export const fieldTypes = [
  ...extractFieldTypes,
  ...hoistFieldTypes,
  ...insertFieldTypes,
  ...flattenTypes,
  ["ValueToKey", valueToKey] as const,
];
