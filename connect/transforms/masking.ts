// core: MaskField and ReplaceField. People rely on them to keep data out, so they fail rather than let a
// field pass that they were meant to hide.

import { parseNumber } from "../data/json-text.ts";
import { debezium, decimalOf, variableScaleValue } from "../data/logical-types.ts";
import { fitFloat, fitInteger, integerBits, isFloatType, isNumeric } from "../data/numbers.ts";
import { Decimal, getField, isObject, kindOf, type Schema } from "../data/schema.ts";
import { ConfigError, DataError } from "../errors.ts";
import { list, text, unsupported } from "../options.ts";
import { schemaOf, withPart } from "../record.ts";
import { changeFields, entriesOf, fieldEditor, fieldsOf, objectOf, replacesNull } from "./field-entries.ts";
import type { Mask } from "./missed-fields.ts";
import { forParts, invalidValue, type TransformType } from "./transform-type.ts";

const nestedAdvice = "Only top-level fields are supported. Apply Flatten first.";
const noNestedFields = { "field.syntax.version": unsupported(nestedAdvice, "V1") };

function hasPath(value: unknown, path: readonly string[]): boolean {
  const [name, ...rest] = path;
  if (name === undefined) return value !== undefined;
  if (Array.isArray(value)) return value.some((item) => hasPath(item, path));
  if (value instanceof Map) return hasPath(value.get(name), rest);
  return isObject(value) && hasPath(getField(value, name), rest);
}

/** Kafka ignores a name such as `after.card`, and so writes the nested field that it was meant to hide. */
function nestedFieldGuard(transform: string, names: Iterable<string>): (fields: unknown) => void {
  const paths = [...names].filter((name) => name.includes(".")).map((name) => name.split("."));
  return (fields) => {
    const nested = paths.find((path) => hasPath(fields, path))?.join(".");
    if (nested) throw new ConfigError(`${transform} cannot hide the nested field ${nested}. ${nestedAdvice}`);
  };
}

function emptyValue(schema: Schema | null, value: unknown): unknown {
  if (value === null || value === undefined) return null;
  if (typeof value === "string")
    return schema?.name === debezium.zonedTimestamp.name ? "1970-01-01T00:00:00Z" : "";
  if (typeof value === "boolean") return false;
  if (typeof value === "number" || typeof value === "bigint") return 0;
  if (value instanceof Date) return new Date(0);
  if (value instanceof Decimal) return new Decimal(0n, schema === null ? 0 : value.scale);
  if (decimalOf(value, schema) !== null) return variableScaleValue(new Decimal(0n, 0));
  if (Array.isArray(value)) return [];
  if (value instanceof Map) return new Map();
  if (!isObject(value)) throw new DataError(`Cannot mask value of type ${kindOf(value)}`);
  if (schema?.type !== "struct") return {};
  const entries = entriesOf(schema, value, false);
  return objectOf(entries.map((entry) => ({ ...entry, value: emptyValue(entry.schema, entry.value) })));
}

function replacedValue(schema: Schema | null, value: unknown, replacement: string): unknown {
  if (value === null || value === undefined) return null;
  if (typeof value === "string") return replacement;
  if (!isNumeric(value) && decimalOf(value, schema) === null) {
    throw new DataError(`Cannot mask value of type ${kindOf(value)} with custom replacement.`);
  }
  try {
    if (schema === null) return parseNumber(replacement.trim());
    const decimal = Decimal.parse(replacement);
    if (schema.type === "struct") return variableScaleValue(decimal);
    if (isFloatType(schema.type)) return fitFloat(decimal, schema.type);
    return schema.type in integerBits ? fitInteger(decimal, schema.type) : decimal;
  } catch (cause) {
    throw new DataError(`Unable to convert ${replacement} to the numeric type of the field`, { cause });
  }
}

const maskFieldTypes = forParts(
  "MaskField",
  {
    fields: list("The fields to mask."),
    replacement: text("The value for masked strings and numbers. By default it is empty, 0 or false.", null),
    ...replacesNull,
    ...noNestedFields,
  },
  (options, part) => {
    const masked = [...new Set(options.fields)];
    if (masked.length === 0) throw new ConfigError("fields is empty, so nothing would be masked", "fields");
    const { replacement } = options;
    const checkNested = nestedFieldGuard("MaskField", masked);
    return (record) => {
      const fields = fieldsOf(record, part, "mask fields");
      checkNested(fields);
      const schema = schemaOf(record, part);
      const entries = entriesOf(schema, fields, options["replace.null.with.default"]);
      const result = changeFields(schema, entries, masked, ({ schema: given, value }) => {
        const own = given ?? schema?.values ?? null;
        return {
          value: replacement === null ? emptyValue(own, value) : replacedValue(own, value, replacement),
        };
      });
      return withPart(record, part, schema, objectOf(result));
    };
  },
  () => true,
);

function parseRenames(renames: readonly string[]): ReadonlyMap<string, string> {
  return new Map(
    renames.map((pair): [string, string] => {
      const names = pair.split(":");
      if (names.length === 2 && names.every((name) => name !== "")) return [names[0]!, names[1]!];
      throw invalidValue(renames.join(), "renames", `${pair} should be old:new`);
    }),
  );
}

const replaceFieldTypes = forParts(
  "ReplaceField",
  {
    exclude: list("The fields to remove. This takes precedence over include.", []),
    include: list("If set, only these fields are kept.", []),
    renames: list("The fields to rename, as old:new pairs.", []),
    blacklist: list("Deprecated name of exclude.", []),
    whitelist: list("Deprecated name of include.", []),
    ...replacesNull,
    ...noNestedFields,
  },
  (options, part) => {
    const excluded = new Set([...options.exclude, ...options.blacklist]);
    const included = new Set([...options.include, ...options.whitelist]);
    const renames = parseRenames(options.renames);
    const isKept = (name: string): boolean =>
      !excluded.has(name) && (included.size === 0 || included.has(name));
    const checkNested = nestedFieldGuard(
      "ReplaceField",
      excluded.values().filter((name) => isKept(name.split(".")[0]!)),
    );
    return fieldEditor(options, part, "field replacement", (entries, _schema, record) => {
      checkNested(record[part]);
      return entries
        .filter(({ name }) => isKept(name))
        .map((entry) => ({ ...entry, name: renames.get(entry.name) ?? entry.name }));
    });
  },
  ({ exclude, include, blacklist, whitelist }) => [exclude, include, blacklist, whitelist].flat().length > 0,
);

export const maskingTypes = [...replaceFieldTypes, ...maskFieldTypes];

/** Returns null for other transforms. `prefix` is that of the transform's options. */
export function maskOf(
  type: TransformType,
  options: Readonly<Record<string, readonly string[]>>,
  prefix: string,
): Mask | null {
  const [name] = maskingTypes.find(([, masking]) => masking === type) ?? [];
  if (name === undefined || !type.removesData!(options)) return null;
  const { fields, exclude = [], blacklist = [], include = [], whitelist = [] } = options;
  return {
    part: name.endsWith("$Key") ? "key" : "value",
    option: prefix + (fields ? "fields" : blacklist.length > 0 ? "blacklist" : "exclude"),
    names: fields ?? [...exclude, ...blacklist],
    kept: [...include, ...whitelist],
  };
}
