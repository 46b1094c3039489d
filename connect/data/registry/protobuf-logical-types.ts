// core: Connect's four logical types as the Protobuf messages that Confluent's converter uses for them.
import { DataError } from "../../errors.ts";
import { dayMs, formatTimestamp, secondNanos } from "../calendar.ts";
import { scaleOf } from "../json-payload.ts";
import { dateOrCount, debezium, temporalNanos } from "../logical-types.ts";
import {
  Decimal,
  dateSchema,
  decimalSchema,
  kindOf,
  type Schema,
  timeSchema,
  timestampSchema,
} from "../schema.ts";

export interface LogicalMessage {
  readonly schema: Schema;
  readonly typeName: string;
  readonly path: string;
  /** The values of the fields 1, 2 and so on. Both throw DataError. */
  toParts(value: unknown, schema: Schema): unknown[];
  fromParts(parts: unknown[], scale: number | null): unknown;
  /** For a time, whose last part is its nanoseconds: the type that holds them all. */
  readonly exact?: { readonly schema: Schema; fromParts(parts: unknown[]): unknown };
}

function msWithin(value: unknown, schema: Schema, from: number, to: number, type: string): number {
  const nanos = temporalNanos(value, schema);
  const ms = nanos === null ? Number.NaN : Number(nanos / 1_000_000n);
  if (ms >= from && ms <= to) return ms;
  throw new DataError(`the value is outside the range of ${type}`);
}

/** The years 1 to 9999. */
const firstMs = -62_135_596_800_000;
const lastMs = 253_402_300_799_999;

export const logicalMessages: readonly LogicalMessage[] = [
  {
    schema: decimalSchema(0),
    typeName: "confluent.type.Decimal",
    path: "confluent/type/decimal.proto",
    toParts(value, schema) {
      if (!(value instanceof Decimal)) throw new DataError(`expected a decimal, found ${kindOf(value)}`);
      const decimal = value.withScale(scaleOf(schema));
      return [decimal.toBytes(), String(decimal.unscaled).replace("-", "").length, decimal.scale];
    },
    fromParts([bytes, , own], scale) {
      const decimal = Decimal.fromBytes(bytes as Uint8Array, own as number);
      return scale === null ? decimal : decimal.withScale(scale);
    },
  },
  {
    schema: dateSchema,
    typeName: "google.type.Date",
    path: "google/type/date.proto",
    toParts(value, schema) {
      const date = new Date(msWithin(value, schema, firstMs, lastMs, "google.type.Date"));
      return [date.getUTCFullYear(), date.getUTCMonth() + 1, date.getUTCDate()];
    },
    fromParts(parts) {
      const [year, month, day] = parts as [number, number, number];
      const date = new Date(0);
      date.setUTCFullYear(year, month - 1, day);
      if (year !== 0 && date.getUTCMonth() === month - 1 && date.getUTCDate() === day) return date;
      throw new DataError(`${year}-${month}-${day} is not a whole date`);
    },
  },
  {
    schema: timeSchema,
    typeName: "google.type.TimeOfDay",
    path: "google/type/timeofday.proto",
    toParts(value, schema) {
      const ms = msWithin(value, schema, 0, dayMs, "google.type.TimeOfDay");
      const seconds = Math.floor(ms / 1_000);
      return [Math.floor(seconds / 3_600), Math.floor(seconds / 60) % 60, seconds % 60, (ms % 1_000) * 1e6];
    },
    fromParts(parts) {
      const [hours, minutes, seconds, nanos] = parts as [number, number, number, number];
      const ms = ((hours * 60 + minutes) * 60 + seconds) * 1_000 + Math.floor(nanos / 1e6);
      if (ms >= 0 && ms <= dayMs) return new Date(ms);
      throw new DataError(`${hours}:${minutes}:${seconds} is not a time of day`);
    },
    exact: {
      schema: debezium.nanoTime,
      fromParts: (parts) => (parts as number[]).reduce((sum, part, at) => sum * (at < 3 ? 60 : 1e9) + part),
    },
  },
  {
    schema: timestampSchema,
    typeName: "google.protobuf.Timestamp",
    path: "google/protobuf/timestamp.proto",
    toParts(value, schema) {
      const ms = msWithin(value, schema, firstMs, lastMs, "google.protobuf.Timestamp");
      const seconds = Math.floor(ms / 1_000);
      return [BigInt(seconds), (ms - seconds * 1_000) * 1e6];
    },
    fromParts([seconds, nanos]) {
      const ms = Number(seconds) * 1_000 + Math.floor((nanos as number) / 1e6);
      if (Number.isSafeInteger(ms)) return dateOrCount(ms, timestampSchema);
      throw new DataError(`${seconds} seconds are outside the range of a timestamp`);
    },
    exact: {
      schema: debezium.zonedTimestamp,
      fromParts: ([seconds, nanos]) =>
        formatTimestamp(BigInt(seconds as bigint) * secondNanos + BigInt(nanos as number), "iso", true),
    },
  },
];

export function logicalMessageFor({ name }: Schema): LogicalMessage | undefined {
  return logicalMessages.find(({ schema }) => schema.name === name);
}
