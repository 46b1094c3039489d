// test: date patterns in time zones and in early years. test/connect/kafka-comparison covers the letters.
import { expect, it } from "vitest";
import { JavaDateFormat } from "./java-date-format.ts";

it.each([
  ["UTC", "0001-01-01T00:00:00Z", "0001-01-01 00:00:00"],
  ["UTC", "0099-12-31T00:00:00Z", "0099-12-31 00:00:00"],
  ["Asia/Kolkata", "2024-01-31T20:00:00Z", "2024-02-01 01:30:00"],
  ["America/New_York", "2024-07-01T03:00:00Z", "2024-06-30 23:00:00"],
  ["Europe/Berlin", "0050-01-01T00:00:00Z", "0050-01-01 00:53:28"],
])("in %s, %s is %s", (zone, iso, text) => {
  const format = new JavaDateFormat("yyyy-MM-dd HH:mm:ss", zone);
  expect(format.format(Date.parse(iso))).toBe(text);
  expect(format.parse(text)).toBe(Date.parse(iso));
});

it("Y is the year for Joda-Time, and the week-based year for SimpleDateFormat", () => {
  const time = Date.parse("2024-12-29");
  expect(new JavaDateFormat("YYYY xxxx-ww-e").format(time)).toBe("2024 2024-52-7");
  expect(new JavaDateFormat("YYYY-ww-u", "UTC", "SimpleDateFormat").format(time)).toBe("2025-01-7");
});
