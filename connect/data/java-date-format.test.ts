// test: date patterns in time zones and in early years. test/connect/kafka-comparison covers the letters.
import { expect, it } from "vitest";
import { fullYear, JavaDateFormat } from "./java-date-format.ts";

const choices = { year: (digits: number) => fullYear(digits, null, "start"), allowsRest: true };

it.each([
  ["yyyy-MM-dd", "2023-02-29", null],
  ["yyyy-MM-dd", "01-02-03", null],
  ["yyyy-MM-dd", "2024-01-31T23:00:00+02:00", "2024-01-31"],
  ["yyyy-mm-dd", "2024-02-03", null],
  ["yyyy-MM-DD", "2024-02-03", null],
  ["yyyyMMdd", "2024111", null],
  ["yyMMdd", "240229", "2024-02-29"],
  ["yy-MM-dd", "65-13-01", null],
  ["EEE yyyy-MM-dd", "Mon 2024-01-31", null],
  ["HH:mm", "24:00", "1970-01-02"],
  ["HH:mm", "24:01", null],
  ["HH:mm", "01:00 PM", null],
  ["HH:mm a", "01:00 PM", null],
  ["hh:mm", "12:30", "1970-01-01T12:30Z"],
  ["hh:mm a", "12:30 AM", "1970-01-01T00:30Z"],
  ["HH:mm:ss", "12:00:00.000Z", "1970-01-01T12:00Z"],
  ["HH:mm:ss", "12:00:00+02:00", null],
  ["HH:mm:ss.SSS", "12:00:00.4", "1970-01-01T12:00:00.400Z"],
  ["HH:mm:ss.SSSSSS", "12:00:00.123456", "1970-01-01T12:00:00.123Z"],
])("%s reads %s as %s", (pattern, text, iso) => {
  expect(new JavaDateFormat(pattern).parse(text, choices)).toBe(iso && Date.parse(iso));
});

it("a time that the clocks skip does not exist", () => {
  expect(new JavaDateFormat("yyyy-MM-dd HH", "Europe/Berlin").parse("2024-03-31 02", choices)).toBeNull();
});

it.each([
  ["UTC", "0001-01-01T00:00:00Z", "0001-01-01 00:00:00"],
  ["UTC", "0099-12-31T00:00:00Z", "0099-12-31 00:00:00"],
  ["Asia/Kolkata", "2024-01-31T20:00:00Z", "2024-02-01 01:30:00"],
  ["America/New_York", "2024-07-01T03:00:00Z", "2024-06-30 23:00:00"],
  ["Europe/Berlin", "0050-01-01T00:00:00Z", "0050-01-01 00:53:28"],
])("in %s, %s is %s", (zone, iso, text) => {
  const format = new JavaDateFormat("yyyy-MM-dd HH:mm:ss", zone);
  expect(format.format(Date.parse(iso))).toBe(text);
  expect(format.parse(text, choices)).toBe(Date.parse(iso));
});

it("Y is the year for Joda-Time, and the week-based year for SimpleDateFormat", () => {
  const time = Date.parse("2024-12-29");
  expect(new JavaDateFormat("YYYY xxxx-ww-e").format(time)).toBe("2024 2024-52-7");
  expect(new JavaDateFormat("YYYY-ww-u", "UTC", "SimpleDateFormat").format(time)).toBe("2025-01-7");
  expect(new JavaDateFormat("ss.SSSSSS").format(153)).toBe("00.153000");
  expect(new JavaDateFormat("YYYY-MM-dd", "UTC", "SimpleDateFormat").format(time)).toBe("2024-12-29");
});
