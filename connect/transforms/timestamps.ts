// core: TimestampConverter and TimestampRouter.
import { quoted } from "../../base/quoted.ts";
import { dayNanos, floorDivide } from "../data/calendar.ts";
import { type DateChoices, fullYear, JavaDateFormat } from "../data/java-date-format.ts";
import { dateOrCount, temporalNanos, temporalText } from "../data/logical-types.ts";
import { fitInteger, isNumeric, toDecimal } from "../data/numbers.ts";
import type { Raise } from "../data/raise.ts";
import { dateSchema, kindOf, type Schema, timeSchema, timestampSchema } from "../data/schema.ts";
import { nanosPer, type UnixUnit, unitNanos, unixUnit } from "../data/unix-unit.ts";
import { ConfigError, DataError } from "../errors.ts";
import { integer, oneOf, text } from "../options.ts";
import { schemaOf, withPart } from "../record.ts";
import { changeFields, fieldEditor, replacesNull } from "./field-entries.ts";
import { forParts, invalidValue, transform } from "./transform-type.ts";

const milliNanos = 1_000_000n;

const targetSchemas = {
  string: { type: "string" },
  unix: { type: "int64" },
  Date: dateSchema,
  Time: timeSchema,
  Timestamp: timestampSchema,
} as const satisfies Record<string, Schema>;

const formatRequired =
  "TimestampConverter requires format option to be specified when using string timestamps";

interface Conversion {
  readonly target: keyof typeof targetSchemas;
  readonly format: JavaDateFormat | null;
  readonly choices: DateChoices;
  readonly unit: UnixUnit | null;
  readonly raise: Raise;
}

/** Throws ConfigError. */
function dateFormat(pattern: string, option: string): JavaDateFormat {
  try {
    return new JavaDateFormat(pattern, "UTC", "SimpleDateFormat");
  } catch (error) {
    throw invalidValue(pattern, option, (error as Error).message);
  }
}

/** Nanoseconds since 1970. A logical type decides the unit, whatever `unix.precision` says. */
function readTime(
  schema: Schema | null,
  value: unknown,
  { format, choices, unit, raise }: Conversion,
): bigint {
  const nanos = temporalNanos(value, schema);
  if (nanos !== null) return nanos;
  if (typeof value === "string") {
    if (format === null) throw new DataError(formatRequired);
    const ms = format.parse(value, choices);
    if (ms !== null) return BigInt(ms) * milliNanos;
    const problem = `value (${quoted(value).slice(1, -1)}) does not match pattern (${format.pattern})`;
    throw new DataError(`Could not parse timestamp: ${problem}`);
  }
  const infinity = temporalText(value, schema);
  if (infinity !== null) throw new DataError(`TimestampConverter cannot convert ${infinity}`);
  if (!isNumeric(value)) throw new DataError(`TimestampConverter does not support ${kindOf(value)}`);
  const { unscaled, scale } = toDecimal(value);
  if (Math.abs(scale) > 400) throw new DataError(`${quoted(String(value))} is not a Unix time`);
  const perUnit = unitNanos(Number(String(value)), unit, "unix.precision", raise);
  return (unscaled * perUnit * 10n ** BigInt(Math.max(-scale, 0))) / 10n ** BigInt(Math.max(scale, 0));
}

function writeTime(nanos: bigint, { target, format, unit }: Conversion): unknown {
  // Kafka rounds Unix times towards zero.
  if (target === "unix") return fitInteger(nanos / nanosPer(unit ?? "milliseconds"), "int64");
  const ms = nanos / milliNanos;
  if (target === "string") return format!.format(Number(ms));
  if (target === "Timestamp") return dateOrCount(fitInteger(ms, "int64"), timestampSchema);
  const days = floorDivide(ms * milliNanos, dayNanos);
  if (target === "Date") return dateOrCount(fitInteger(days, "int32"), dateSchema);
  return new Date(Number(ms - (days * dayNanos) / milliNanos));
}

const timestampConverterTypes = forParts(
  "TimestampConverter",
  {
    "target.type": oneOf("The type to convert to.", ["string", "unix", "Date", "Time", "Timestamp"]),
    field: text("The field to convert. If empty, the whole key or value is converted.", ""),
    format: text("The SimpleDateFormat pattern for reading and writing strings, in UTC.", ""),
    "unix.precision": unixUnit("The unit of Unix times. By default milliseconds."),
    "two.digit.year.start": integer("The earliest year that yy can stand for.", null),
    ...replacesNull,
  },
  (options, part, _warn, raise) => {
    const target = options["target.type"];
    const format = options.format.trim() === "" ? null : dateFormat(options.format, "format");
    if (target === "string" && format === null) throw new ConfigError(formatRequired, "format");
    const choices: DateChoices = {
      year: (digits) => fullYear(digits, options["two.digit.year.start"], "two.digit.year.start", raise),
      allowsRest: true,
    };
    const conversion: Conversion = { target, format, choices, unit: options["unix.precision"], raise };
    const required: Schema = targetSchemas[target];
    const optional: Schema = { ...required, optional: true };
    const convert = (schema: Schema | null, value: unknown): { schema: Schema | null; value: unknown } => ({
      schema: schema && (schema.optional ? optional : required),
      value: value == null ? null : writeTime(readTime(schema, value, conversion), conversion),
    });
    if (options.field !== "") {
      return fieldEditor(options, part, "converting timestamp formats", (entries, struct) =>
        changeFields(struct, entries, [options.field], ({ schema, value }) => convert(schema, value)),
      );
    }
    return (record) => {
      const { schema, value } = convert(schemaOf(record, part), record[part]);
      return withPart(record, part, schema, value);
    };
  },
);

const timestampRouter = transform(
  {
    "topic.format": text("The new topic name, with ${topic} and ${timestamp}.", "${topic}-${timestamp}"),
    "timestamp.format": text("The SimpleDateFormat pattern for ${timestamp}, in UTC.", "yyyyMMdd"),
  },
  (options) => {
    const format = dateFormat(options["timestamp.format"], "timestamp.format");
    return (record) => {
      if (record.timestamp === null) {
        throw new DataError(
          `Timestamp missing on record: topic ${record.topic}, partition ${record.partition}`,
        );
      }
      const time = format.format(record.timestamp);
      const topic = options["topic.format"]
        .replaceAll("${topic}", () => record.topic)
        .replaceAll("${timestamp}", () => time);
      return { ...record, topic };
    };
  },
);

export const timestampTypes = [...timestampConverterTypes, ["TimestampRouter", timestampRouter] as const];
