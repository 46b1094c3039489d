// test: dates and times convert exactly between text and the values of logical types.
import fc from "fast-check";
import { expect, it } from "vitest";
import { civilFromDays, dayMs, daysFromCivil } from "./calendar.ts";
import { bitsText, bitsValue, debezium, temporalText, temporalValue } from "./logical-types.ts";
import { dateSchema, timeSchema, timestampSchema } from "./schema.ts";

it("the calendar agrees with Date over its whole range", () => {
  fc.assert(
    fc.property(fc.integer({ min: -1e8, max: 1e8 }), (days) => {
      const date = new Date(days * dayMs);
      const civil = { year: date.getUTCFullYear(), month: date.getUTCMonth() + 1, day: date.getUTCDate() };
      expect(civilFromDays(days)).toEqual(civil);
      expect(daysFromCivil(civil)).toBe(days);
    }),
  );
});

it.each([
  ["0001-01-01", dateSchema, new Date("0001-01-01")],
  ["5874897-12-31", dateSchema, 2_145_042_905],
  ["0001-12-31 BC", debezium.date, -719_163],
  ["infinity", debezium.date, 2_147_483_647],
  ["24:00:00", timeSchema, new Date(dayMs)],
  ["-838:59:59", debezium.microTime, -3_020_399_000_000],
  ["1969-12-31 23:59:59.999999", debezium.microTimestamp, -1],
  ["9999-12-31 23:59:59.999999", debezium.microTimestamp, 253_402_300_799_999_999n],
  ["2023-11-14 22:13:20.123456789", debezium.nanoTimestamp, 1_700_000_000_123_456_789n],
  ["-infinity", timestampSchema, -9_223_372_036_832_400_000n],
  ["0044-03-15 12:00:00.000001+00 BC", debezium.zonedTimestamp, "-0043-03-15T12:00:00.000001Z"],
])("%s survives its logical type", (text, schema, value) => {
  expect(temporalValue(text, schema)).toEqual(value);
  expect(temporalText(value, schema, "sql")).toBe(text);
  expect(temporalValue(temporalText(value, schema)!, schema)).toEqual(value);
});

it("applies an offset that has seconds", () => {
  expect(temporalValue("1890-01-01 00:00:00+00:53:28", debezium.zonedTimestamp)).toBe("1889-12-31T23:06:32Z");
});

it.each([
  ["0000-00-00", dateSchema, "not a valid date"],
  ["2023-02-29", dateSchema, "not a valid date"],
  ["2024-01-01 00:00:00.0001", timestampSchema, "more precise"],
  ["2263-01-01", debezium.nanoTimestamp, "outside the range"],
  ["25:00:00", timeSchema, "outside the range"],
])("refuses %s", (text, schema, message) => {
  expect(() => temporalValue(text, schema)).toThrow(message);
});

it("stores bits little-endian", () => {
  expect([...bitsValue("0100000011")]).toEqual([3, 1]);
  expect(bitsText(Uint8Array.of(3, 1), 10)).toBe("0100000011");
});
