// test: what each format writes, and which records it refuses.
import { parquetMetadata, parquetReadObjects } from "hyparquet";
import { describe, expect, it } from "vitest";
import { struct } from "../../../test/connect/struct.ts";
import { debezium, variableScaleValue } from "../../data/logical-types.ts";
import {
  asOptional,
  Decimal,
  dateSchema,
  decimalSchema,
  type Schema,
  timeSchema,
  timestampSchema,
} from "../../data/schema.ts";
import { DataError } from "../../errors.ts";
import { configTexts, requireOptions } from "../../options.ts";
import { findFormat, formatOptions, restoresTypes } from "./file-formats.ts";

const formatOf = (name: string, config: object = {}) =>
  findFormat(name, "format.class", requireOptions(formatOptions, configTexts({ ...config })), null);

async function encoded(name: string, values: readonly unknown[], schema: Schema | null = null, config = {}) {
  const format = formatOf(name, config);
  return Buffer.from(await format.encode(values.map((value) => format.row({ schema, value }).content)));
}

describe("line formats", () => {
  it("write exact JSON, in which null stays null", async () => {
    const schema = struct({
      price: decimalSchema(20),
      day: dateSchema,
      note: { type: "string", optional: true, default: "x" },
    });
    const value = { price: Decimal.parse("0.12345678901234567891"), day: new Date(86_400_000), note: null };
    expect(`${await encoded("JsonFormat", [value], schema)}`).toBe(
      '{"price":0.12345678901234567891,"day":1,"note":null}\n',
    );
  });

  it("write bytes and text unchanged, and anything else as JSON", async () => {
    const config = { "format.bytearray.separator": "\\u0001\\n" };
    const bytes = await encoded("ByteArrayFormat", [Buffer.of(255), "a", { b: [1n] }], null, config);
    expect(bytes.toString("latin1")).toBe('\xff\x01\na\x01\n{"b":[1]}\x01\n');
  });

  it("write CSV with the columns of all rows", async () => {
    expect(`${await encoded("CsvFormat", [{ a: 1 }, { b: "=1" }])}`).toBe('"a","b"\r\n1,\r\n,"\'=1"\r\n');
    expect(() =>
      formatOf("CsvFormat", { "csv.columns": "a" }).row({ schema: null, value: { b: 1 } }),
    ).toThrow(DataError);
  });

  it("do not include ORC", () => {
    expect(() => formatOf("io.confluent.connect.hdfs.orc.OrcFormat")).toThrow("not a supported format");
  });
});

describe("Parquet", () => {
  /** Times are read as their counts, and decimals, which the reader would round, as their unscaled digits. */
  async function readBack(values: readonly unknown[], schema: Schema | null) {
    const file = new Uint8Array(await encoded("ParquetFormat", values, schema)).buffer;
    const metadata = parquetMetadata(file);
    const types = metadata.schema
      .slice(1)
      .map(({ logical_type, type }) => Object.values(logical_type ?? { type }).join(" "));
    for (const element of metadata.schema) {
      if (!/DECIMAL|DATE|TIME/.test(element.logical_type?.type ?? "")) continue;
      delete element.logical_type;
      delete element.converted_type;
    }
    return { types, rows: await parquetReadObjects({ file, metadata, utf8: false }) };
  }

  const unscaled = (value: bigint, bytes = 16): Uint8Array =>
    Uint8Array.from(
      Buffer.from(
        BigInt.asUintN(bytes * 8, value)
          .toString(16)
          .padStart(bytes * 2, "0"),
        "hex",
      ),
    );
  const precise = (precision: number, scale: number): Schema => ({
    ...decimalSchema(scale),
    parameters: { scale: `${scale}`, "connect.decimal.precision": `${precision}` },
  });

  it.each<[string, Schema, unknown, unknown]>([
    ["INT32", { type: "int8" }, -128, -128],
    ["INT64", { type: "int64" }, -(2n ** 63n), -(2n ** 63n)],
    ["DOUBLE", { type: "float64" }, 2, 2],
    ["FLOAT", { type: "float32" }, Number.NaN, Number.NaN],
    ["BYTE_ARRAY", { type: "bytes" }, Buffer.of(0, 255), Uint8Array.of(0, 255)],
    ["DECIMAL 2 38", decimalSchema(2), new Decimal(1n - 10n ** 38n, 2), unscaled(1n - 10n ** 38n)],
    ["DECIMAL 0 7", precise(5, -2), new Decimal(5n, -2), unscaled(500n, 4)],
    ["STRING", precise(65, 1), new Decimal(10n ** 60n, 1), `1${"0".repeat(59)}.0`],
    ["STRING", debezium.variableScaleDecimal, variableScaleValue(Decimal.parse("1.50")), "1.50"],
    ["DATE", dateSchema, new Date("0001-01-01"), -719_162],
    ["TIME false MILLIS", timeSchema, new Date(1_001), 1_001],
    ["TIME false MICROS", debezium.microTime, 86_399_999_999, 86_399_999_999n],
    ["TIMESTAMP true MILLIS", timestampSchema, new Date(-1), -1n],
    ["TIMESTAMP false NANOS", debezium.nanoTimestamp, 2n ** 62n + 1n, 2n ** 62n + 1n],
    ["TIMESTAMP true MICROS", debezium.zonedTimestamp, "1970-01-01T01:00:00.000001+01:00", 1n],
  ])("has a column of %s for its schema", async (type, schema, value, stored) => {
    const { types, rows } = await readBack([{ a: value }, { a: null }], struct({ a: asOptional(schema) }));
    expect([types, rows]).toEqual([[type], [{ a: stored }, { a: null }]]);
  });

  it("keeps nested values, and tells empty from null", async () => {
    const item = asOptional(struct({ n: { type: "int32" }, s: { type: "string", optional: true } }));
    const schema = struct({
      items: { type: "array", items: item, optional: true },
      counts: { type: "map", keys: { type: "string" }, values: { type: "int32", optional: true } },
    });
    const values = [
      { items: [{ n: 1, s: null }, null, { n: 2, s: "b" }], counts: { a: 1, b: null } },
      { items: [], counts: {} },
      { items: null, counts: { c: 3 } },
    ];
    const { rows } = await readBack(values, schema);
    expect(JSON.parse(JSON.stringify(rows, (_key, value) => value ?? null))).toEqual(values);
  });

  it.each<[Schema, unknown, string]>([
    [{ type: "int32" }, 2 ** 31, "32 bits"],
    [{ type: "int32" }, 1.5, "schema says int32"],
    [{ type: "float32" }, 1e300, "32 bits"],
    [{ type: "string" }, null, "it is null"],
    [precise(3, 1), Decimal.parse("100.0"), "3 digits"],
    [decimalSchema(1), Decimal.parse("0.25"), "decimal places"],
    [debezium.microTime, -1, "between 00:00 and 24:00"],
    [struct({ b: { type: "int32" } }), { b: 1, c: 2 }, "no field c"],
  ])("refuses a value that %j cannot hold", (schema, value, reason) => {
    const row = () => formatOf("ParquetFormat").row({ schema: struct({ a: schema }), value: { a: value } });
    expect(row).toThrow(DataError);
    expect(row).toThrow(new RegExp(`^The field a .*${reason}`));
  });

  it.each<[string, unknown[], unknown[]]>([
    ["INT64", [1, 2n ** 63n - 1n], [1n, 2n ** 63n - 1n]],
    ["DOUBLE", [1, 9.5, 1e300], [1, 9.5, 1e300]],
    ["DECIMAL 1 38", [2n ** 63n + 1n, 0.5], [unscaled((2n ** 63n + 1n) * 10n), unscaled(5n)]],
    ["STRING", [10n ** 40n, 1], [`${10n ** 40n}`, "1"]],
    ["STRING", [1, "1", { id: 2n ** 60n }], ["1", '"1"', `{"id":${2n ** 60n}}`]],
    ["STRING", [null], [null]],
  ])("infers %s without a schema, and changes no value", async (type, values, stored) => {
    const { types, rows } = await readBack(
      values.map((a) => ({ a })),
      null,
    );
    expect([types, rows.map(({ a }) => a)]).toEqual([[type], stored]);
  });

  it("keeps records without fields", async () => {
    expect((await readBack([{}, {}], null)).rows).toHaveLength(2);
  });
});

it("JSON files get the types of a source if a field's time names their folder", () => {
  const options = requireOptions(formatOptions, { "format.class": "JsonFormat" });
  const restores = (name: string): boolean => restoresTypes({ ...options, "timestamp.extractor": name });
  expect(["RecordField", "Record"].map(restores)).toEqual([true, false]);
});
