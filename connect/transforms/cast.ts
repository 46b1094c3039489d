// core: the Cast transform, which changes the types of fields or of a whole key or value. Fractions are
// cut off, as in Java. A value that the new type cannot hold is a bad record.
import { quoted } from "../../base/quoted.ts";
import { jsonFormText } from "../data/json-form.ts";
import { dateCount } from "../data/json-payload.ts";
import { decimalOf } from "../data/logical-types.ts";
import { integerBits, isFloatType, isNumeric, type Numeric, roundToFloat32 } from "../data/numbers.ts";
import { Decimal, exactNumber, kindOf, type Schema } from "../data/schema.ts";
import { isStructured, valueText } from "../data/value-text.ts";
import { DataError } from "../errors.ts";
import { text } from "../options.ts";
import { schemaOf, withPart } from "../record.ts";
import { changeFields, fieldEditor, replacesNull, SchemaCache } from "./field-entries.ts";
import { forParts, invalidValue } from "./transform-type.ts";

const targets = ["int8", "int16", "int32", "int64", "float32", "float64", "boolean", "string"] as const;
type Target = (typeof targets)[number];

const javaFloat = /^[+-]?(?:NaN|Infinity|(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?[fFdD]?)$/;

/** Kafka's message, which it also uses for text that is not a number. */
const outOfRange = (value: string): DataError =>
  new DataError(`Value (${quoted(value).slice(1, -1)}) was out of range for requested data type`);

const booleans = /^(?:(true|t|yes|y|on|1)|false|f|no|n|off|0|)$/i;

function castString(value: string, to: Exclude<Target, "string">): unknown {
  const text = value.trim();
  const form = to === "boolean" ? booleans : isFloatType(to) ? javaFloat : /^[+-]?\d{1,100}$/;
  const found = form.exec(text);
  if (found === null) throw outOfRange(value);
  if (to === "boolean") return found[1] !== undefined;
  if (!isFloatType(to)) return castNumber(BigInt(text), to);
  const number = Number.parseFloat(text);
  if (!Number.isFinite(number) && /\d/.test(text)) throw outOfRange(value);
  return castNumber(number, to);
}

/** Null for NaN, the infinities, and decimals that are far too large for an integer type. */
function wholePart(value: Numeric): bigint | null {
  if (typeof value === "bigint") return value;
  if (typeof value === "number") return Number.isFinite(value) ? BigInt(Math.trunc(value)) : null;
  const { unscaled, scale } = value;
  if (unscaled === 0n || scale > String(unscaled).length) return 0n;
  if (scale < -64) return null;
  return scale < 0 ? unscaled * 10n ** BigInt(-scale) : unscaled / 10n ** BigInt(scale);
}

function castNumber(value: Numeric, to: Exclude<Target, "string">): unknown {
  if (isFloatType(to)) {
    const number = value instanceof Decimal ? value.toNumber() : Number(value);
    const float = to === "float32" ? roundToFloat32(number) : number;
    if (Number.isFinite(float) || Object.is(float, value)) return float;
  } else {
    const integer = wholePart(value);
    if (to === "boolean") return integer !== 0n && !Number.isNaN(value);
    if (integer !== null && BigInt.asIntN(integerBits[to]!, integer) === integer) return exactNumber(integer);
  }
  throw outOfRange(String(value));
}

function castValue(schema: Schema | null, given: unknown, to: Target): unknown {
  if (given === null || given === undefined) return null;
  let value = decimalOf(given, schema) ?? given;
  if (to === "string")
    return isStructured(value) ? jsonFormText(value, schema) : valueText({ schema, value });
  if (typeof value === "string") return castString(value, to);
  if (typeof value === "boolean") value = Number(value);
  else if (value instanceof Date) value = dateCount(value, schema);
  else if (schema?.type === "float32" && typeof value === "number") value = Math.fround(value);
  if (!isNumeric(value)) throw new DataError(`cannot cast ${kindOf(value)} to ${to}`);
  return castNumber(value, to);
}

function castSchema(schema: Schema, to: Target): Schema {
  const { optional, default: fallback } = schema;
  return {
    type: to,
    ...(optional === true ? { optional } : {}),
    ...(fallback === undefined ? {} : { default: castValue(schema, fallback, to) }),
  };
}

/** The type of the whole key or value, or the types of fields. */
function parseSpec(spec: string): Target | ReadonlyMap<string, Target> {
  const refuse = (reason: string): never => {
    throw invalidValue(spec, "spec", reason);
  };
  const parseType = (name: string): Target =>
    targets.find((target) => target === name.trim().toLowerCase()) ??
    refuse(`${name.trim()} is not one of ${targets.join(", ")}`);
  if (!/[,:]/.test(spec)) return parseType(spec);
  return new Map(
    spec.split(",").map((item) => {
      const colon = item.lastIndexOf(":");
      if (colon <= 0) return refuse(`${quoted(item.trim())} should be field:type`);
      return [item.slice(0, colon).trim(), parseType(item.slice(colon + 1))];
    }),
  );
}

export const castTypes = forParts(
  "Cast",
  {
    spec: text("A list of field:type pairs, or a single type for the whole key or value."),
    ...replacesNull,
  },
  (options, part) => {
    const spec = parseSpec(options.spec);
    if (typeof spec !== "string") {
      return fieldEditor(options, part, "cast types", (entries, struct) =>
        changeFields(struct, entries, [...spec.keys()], ({ name, schema, value }) => ({
          value: castValue(schema, value, spec.get(name)!),
          schema: schema && castSchema(schema, spec.get(name)!),
        })),
      );
    }
    const cache = new SchemaCache();
    return (record) => {
      if (record[part] === null) return record;
      const schema = schemaOf(record, part);
      const cast = schema && cache.of(schema, () => castSchema(schema, spec));
      return withPart(record, part, cast, castValue(schema, record[part], spec));
    };
  },
);
