// test: the folders of records, by their fields and their times.
import { describe, expect, it } from "vitest";
import { debezium } from "../../data/logical-types.ts";
import { stop } from "../../data/raise.ts";
import { Decimal, dateSchema, type Schema } from "../../data/schema.ts";
import { DataError } from "../../errors.ts";
import { configTexts, requireOptions } from "../../options.ts";
import type { SinkRecord } from "../../record.ts";
import { FilePaths, pathOptions } from "./file-paths.ts";

function folderOf(config: Record<string, unknown>, record: Partial<SinkRecord>, raise = stop): string {
  const rules = { hasLastOffset: false, escape: String, problemOf: () => null };
  const paths = new FilePaths(requireOptions(pathOptions, configTexts(config)), rules);
  const origin = { topic: "t", partition: 0, offset: 0 };
  return paths.folderOf({ origin, valueSchema: null, ...record } as SinkRecord, 0, raise);
}

const withField = (value: unknown, schema: Schema | null): Partial<SinkRecord> => ({
  value: { at: value },
  valueSchema: schema && { type: "struct", fields: [{ field: "at", schema }] },
});

describe("time folders", () => {
  const byTime = { "partitioner.class": "TimeBasedPartitioner", "timestamp.extractor": "Record" };
  const at = (time: string, config: object): string =>
    folderOf({ ...byTime, ...config }, { timestamp: Date.parse(time) });

  it.each([
    ["America/New_York", 24, "2026-01-17T12:00Z", "2026-01-17 00:00 -0500"],
    ["America/New_York", 24, "2026-01-17T04:59Z", "2026-01-16 00:00 -0500"],
    ["Asia/Kolkata", 1, "2026-01-17T08:45Z", "2026-01-17 14:00 +0530"],
    ["Europe/Berlin", 24, "2026-03-29T21:59Z", "2026-03-29 00:00 +0100"],
    ["Europe/Berlin", 2, "2026-03-29T01:30Z", "2026-03-29 03:00 +0200"],
    ["Europe/Berlin", 1, "2026-10-25T00:30Z", "2026-10-25 02:00 +0200"],
    ["Europe/Berlin", 1, "2026-10-25T01:30Z", "2026-10-25 02:00 +0100"],
    ["Europe/Berlin", 24, "2026-10-25T22:59Z", "2026-10-25 00:00 +0200"],
    ["America/Sao_Paulo", 24, "2018-11-04T15:00Z", "2018-11-04 01:00 -0200"],
  ])("follow the clocks of %s in periods of %i h at %s", (timezone, hours, time, folder) => {
    const config = {
      timezone,
      "partition.duration.ms": hours * 3_600_000,
      "path.format": "YYYY-MM-dd HH:mm Z",
    };
    expect(at(time, config)).toBe(folder);
  });

  it.each([
    ["'year'=YYYY/'month'=MM/", "", "year=2024/month=12"],
    ["xxxx-'W'ww-e/DDD/yy", "", "2025-W01-1/365/24"],
    ["MMMM/EEE/hh a/'o''clock'", "US", "December/Mon/01 PM/o'clock"],
    ["MMMM/EEEE", "de_DE", "Dezember/Montag"],
  ])("follow Joda's pattern %s", (pattern, locale, folder) => {
    expect(at("2024-12-30T13:00Z", { "path.format": pattern, locale })).toBe(folder);
  });

  it.each([
    [{ "path.format": "year=YYYY" }, "path.format"],
    [{ "path.format": "'year" }, "path.format"],
    [{ "path.format": "YYYY", timezone: "Berlin" }, "timezone"],
    [{ "path.format": "MMM", locale: "not a locale" }, "locale"],
    [{ "partitioner.class": "com.example.Own" }, "partitioner.class"],
  ])("refuse %o", (config, option) => {
    expect(() => at("2026-01-01T00:00Z", config)).toThrow(expect.objectContaining({ option }));
  });
});

describe("the time in a field", () => {
  const config = {
    "partitioner.class": "HourlyPartitioner",
    "timestamp.extractor": "RecordField",
    "timestamp.field": "at",
    "directory.delim": "_",
    timezone: "America/New_York",
  };
  const ms = Date.parse("2026-01-17T05:30Z");

  it.each([
    [ms, null],
    [`${ms}`, null],
    [new Date(ms), null],
    ["2026-01-17T06:30:00.123456+01:00", null],
    ["2026-01-17T05:30Z", null],
    ["2026-01-17 00:30:00", null],
    ["2026-01-17", null],
    ["Sat, 17 Jan 2026 05:30:00 GMT", null],
    [ms * 1_000, debezium.microTimestamp],
    [BigInt(ms) * 1_000_000n, debezium.nanoTimestamp],
    [new Date("2026-01-17"), dateSchema],
  ])("may be %s", (value, schema) => {
    expect(folderOf(config, withField(value, schema))).toBe("year=2026_month=01_day=17_hour=00");
  });

  it.each([
    [ms / 1_000, "seconds"],
    [`${ms * 1_000}`, "microseconds"],
    [BigInt(ms) * 1_000_000n, "nanoseconds"],
  ])("may be %s only with timestamp.unit=%s", (value, unit) => {
    const record = withField(value, null);
    expect(() => folderOf(config, record)).toThrow(expect.objectContaining({ option: "timestamp.unit" }));
    expect(folderOf({ ...config, "timestamp.unit": unit }, record)).toBe("year=2026_month=01_day=17_hour=00");
  });

  it.each([20470, 20260117, "20260117", 202601170830, "20260117083000"])(
    "is flagged for the digits %j",
    (value) => {
      const record = withField(value, null);
      const ids: string[] = [];
      const folder = folderOf(config, record, ({ id }) => void ids.push(id));
      expect(ids).toEqual(["time-format:timestamp.field"]);
      expect(folderOf({ ...config, "timestamp.unit": "milliseconds" }, record)).toBe(folder);
    },
  );

  const doubtful = ["01/02/2026", "01/02/2026 10:00 GMT", "2026-02-31T00:00Z", "31 Feb 2026 10:00 GMT"];

  it.each([null, undefined, true, {}, ...doubtful])("may not be %s", (value) => {
    expect(() => folderOf(config, withField(value, null))).toThrow(DataError);
  });
});

describe("field folders", () => {
  const config = { "partitioner.class": "FieldPartitioner", "partition.field.name": "at" };

  it.each([
    [2n ** 63n - 1n, null, "at=9223372036854775807"],
    [Decimal.parse("1.50"), null, "at=1.50"],
    [new Date("2026-01-17"), dateSchema, "at=2026-01-17"],
    [null, null, "at=null"],
  ])("show %s exactly", (value, schema, folder) => {
    expect(folderOf(config, withField(value, schema))).toBe(folder);
  });

  it("need a plain field of the record's own", () => {
    expect(() => folderOf(config, withField({ a: 1 }, null))).toThrow("is an object");
    expect(() => folderOf({ ...config, "partition.field.name": "constructor" }, { value: {} })).toThrow(
      "no field",
    );
  });
});
