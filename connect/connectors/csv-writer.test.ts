// test: the CSV that the file sinks write.
import fc from "fast-check";
import { expect, test } from "vitest";
import { csvRowsOf } from "../../base/formats/csv.ts";
import { Decimal } from "../data/schema.ts";
import { type Config, requireOptions } from "../options.ts";
import { csvFile, csvOptions, csvRow } from "./csv-writer.ts";

function written(values: readonly unknown[], config: Config = {}): string {
  const rows = values.map((value) => csvRow({ schema: null, value }));
  return csvFile(rows, requireOptions(csvOptions, config));
}

const cell = (value: unknown, config: Config = {}): string =>
  written([{ a: value }], config).slice('"a"\r\n'.length, -2);

test("the header has the fields of all records, and null differs from the empty string", () => {
  expect(written([{ id: 1, name: "" }, { name: null, ok: true }, null])).toBe(
    '"id","name","ok"\r\n1,"",\r\n,,true\r\n,,\r\n',
  );
});

test("values have the JSON form of all sinks", () => {
  expect(cell(2n ** 63n - 1n)).toBe("9223372036854775807");
  expect(cell(Decimal.parse("-12345678901234567890.10"))).toBe("-12345678901234567890.10");
  expect(cell(Uint8Array.of(1, 2, 3))).toBe('"AQID"');
  expect(cell({ tags: ["a", 1] })).toBe('"{""tags"":[""a"",1]}"');
  expect(written(["text", Decimal.parse("1.50"), null])).toBe('"value"\r\n"text"\r\n1.50\r\n""\r\n');
});

test("text that a spreadsheet would run stays text, and negative numbers stay numbers", () => {
  for (const text of ["=1+1", "+49 30 1", "-2+3", "@SUM(A1)", "\tx", "\r=1", " =1", "＝1", "'=1"])
    expect(cell(text)).toBe(`"'${text}"`);
  expect([-5, -0.5, "-5", "-5,25", "007", "a=b"].map((value) => cell(value))).toEqual([
    "-5",
    "-0.5",
    '"-5"',
    '"-5,25"',
    '"007"',
    '"a=b"',
  ]);
  expect(written([{ "=name": 1 }])).toBe(`"'=name"\r\n1\r\n`);
});

test("csv.escape=all also protects text that a spreadsheet would convert", () => {
  for (const text of ["007", "-5", "1e5", "2024-01-02", "TRUE", "MARCH1", "=1"])
    expect(cell(text, { "csv.escape": "all" })).toBe(`"'${text}"`);
  expect([cell("Anna", { "csv.escape": "all" }), cell(-5, { "csv.escape": "all" })]).toEqual([
    '"Anna"',
    "-5",
  ]);
});

test("a field that the header lacks is refused by name", () => {
  const config = { "csv.columns": "b,a" };
  expect(written([{ a: 1, b: 2, c: null }], config)).toBe('"b","a"\r\n2,1\r\n');
  expect(() => written([{ a: 1, c: 3 }], config)).toThrow('no column for "c"');
});

test("any text is read back unchanged", () => {
  const text = fc.string({ unit: fc.constantFrom(...'a=" ,;\r\né😀') });
  fc.assert(
    fc.property(fc.array(fc.tuple(text, text), { minLength: 1 }), (rows) => {
      const file = written(
        rows.map(([a, b]) => ({ a, b })),
        { "csv.escape": "none", "csv.separator": "semicolon" },
      );
      const read = csvRowsOf(file, { delimiter: ";", skipsSpace: false });
      expect(read.map(({ cells }) => cells)).toEqual([["a", "b"], ...rows]);
    }),
  );
});
