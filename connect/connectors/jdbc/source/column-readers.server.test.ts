// test: each column type, with its extreme values, is read unchanged or refused by the column's name.
import { describe, expect, it } from "vitest";
import { databaseKinds, Poller, useServer } from "../../../../test/connect/jdbc-databases.ts";
import type { TestDatabase } from "../../../../test/connect/servers/database-server.ts";
import type { Databases } from "../../../../test/connect/servers/databases.ts";
import { skipWhen } from "../../../../test/parts/missing.ts";
import { Decimal, type Schema } from "../../../data/schema.ts";

/** The column's type, a literal, the last part of the schema's name or its type, and the value or refusal. */
type Case = readonly [type: string, literal: string, schema: string, expected: unknown, config?: object];

const decimal = Decimal.parse;
const bytes = (hex: string): Buffer => Buffer.from(hex, "hex");
const granularity = (value: string): object => ({ "timestamp.granularity": value });
const numeric = (value: string): object => ({ "numeric.mapping": value });
const prague = { "db.timezone": "Europe/Prague" };
const micros = "'2024-07-01 12:00:00.123456'";
const json = '{"n": 12345678901234567890}';

const postgresCases: readonly Case[] = [
  ["boolean", "false", "boolean", false],
  ["smallint", "-32768", "int16", -32_768],
  ["bigint", "'-9223372036854775808'", "int64", -(2n ** 63n)],
  ["real", "3.4028235e38", "float32", 3.4028235e38],
  ["real", "0.1", "float32", 0.1],
  ["float8", "'5e-324'", "float64", 5e-324],
  ["float8", "'NaN'", "float64", Number.NaN],
  ["float8", "'-Infinity'", "float64", Number.NEGATIVE_INFINITY],
  ["numeric", "19.990000000000000000001", "string", "19.990000000000000000001"],
  ["numeric", "'NaN'", "string", "NaN"],
  ["numeric(30,10)", "-12345678901.1234567891", "Decimal", decimal("-12345678901.1234567891")],
  ["numeric(3,-2)", "12300", "Decimal", decimal("12300")],
  ["numeric(10,2)", "'NaN'", "", /cannot hold NaN/],
  ["numeric(10,2)", "19.99", "float64", 19.99, numeric("best_fit")],
  ["numeric(18,2)", "9999999999999999.99", "", /float64 cannot hold/, numeric("best_fit")],
  ["numeric(18,2)", "9999999999999999.99", "float64", 1e16, numeric("best_fit_eager_double")],
  ["numeric(9,0)", "5", "int32", 5, numeric("precision_only")],
  ["numeric(38,0)", "1e30", "Decimal", decimal("1e30"), numeric("best_fit")],
  ["price", "1.5", "Decimal", decimal("1.50")],
  ["price[]", "'{1.5,NULL}'", "array", [decimal("1.50"), null]],
  ["text", "'\u{1F600} \\ \"'", "string", '\u{1F600} \\ "'],
  ["bytea", "'\\x00ff'", "bytes", bytes("00ff")],
  ["date", "'0001-01-01'", "Date", new Date("0001-01-01")],
  ["date", "'0044-03-15 BC'", "Date", new Date("-000043-03-15")],
  ["date", "'5874897-12-31'", "Date", 2_145_042_905],
  ["date", "'infinity'", "Date", 2_147_483_647],
  ["time", "'24:00'", "MicroTime", 86_400_000_000],
  ["time", "'00:00:00.000001'", "MicroTime", 1],
  ["time(3)", "'24:00'", "Time", new Date(86_400_000)],
  ["timetz", "'12:00:00.000001+05:30'", "string", "12:00:00.000001+05:30"],
  ["timestamp(3)", "'0099-01-01 00:00:00.001'", "Timestamp", new Date("0099-01-01T00:00:00.001Z")],
  ["timestamp", micros, "MicroTimestamp", 1_719_835_200_123_456],
  ["timestamp", "'9999-12-31 23:59:59.999999'", "MicroTimestamp", 253_402_300_799_999_999n],
  ["timestamp", "'infinity'", "MicroTimestamp", 9_223_372_036_825_200_000n],
  ["timestamp", "'294276-12-31'", "", /outside the range/],
  ["timestamp", micros, "ZonedTimestamp", "2024-07-01T10:00:00.123456Z", prague],
  ["timestamp(0)", micros, "Timestamp", new Date("2024-07-01T10:00:00Z"), prague],
  ["timestamp", micros, "Timestamp", new Date("2024-07-01T12:00:00.123Z"), granularity("connect_logical")],
  ["timestamp", micros, "int64", 1_719_835_200_123_456_000n, granularity("nanos_long")],
  ["timestamp", micros, "string", "1719835200123456", granularity("micros_string")],
  ["timestamp", micros, "string", "2024-07-01T12:00:00.123456000", granularity("nanos_iso_datetime_string")],
  ["timestamptz", "'2024-07-01 12:00:00.000001+02'", "ZonedTimestamp", "2024-07-01T10:00:00.000001Z", prague],
  ["timestamptz", "'0044-03-15 12:00+00 BC'", "ZonedTimestamp", "-0043-03-15T12:00:00Z"],
  ["timestamptz", "'-infinity'", "ZonedTimestamp", "-infinity"],
  ["interval", "'1 mon -2 days 0.000001 s'", "string", "1 mon -2 days +00:00:00.000001"],
  ["jsonb", `'${json}'`, "Json", json],
  ["uuid", "'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'", "Uuid", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"],
  ["bigint[]", "'{9007199254740993,NULL}'", "array", [9_007_199_254_740_993n, null]],
  ["text[]", `ARRAY['NULL', 'a,"b', '']`, "array", ["NULL", 'a,"b', ""]],
  ["bytea[]", "ARRAY['\\x00'::bytea]", "array", [bytes("00")]],
  ["mood[]", "'{sad}'", "array", ["sad"]],
  ["box[]", "'{(1,1),(0,0);(2,2),(0,0)}'", "array", ["(1,1),(0,0)", "(2,2),(0,0)"]],
  ["int[]", "'{{1},{2}}'", "", /several dimensions/],
  ["int[]", "'[0:0]={1}'", "", /does not start at index 1/],
  ["bit(3)", "B'101'", "string", "101"],
  ["point", "'(0.1,2)'", "string", "(0.1,2)"],
  ["int4range", "'[1,5)'", "string", "[1,5)"],
  ["name", "'x'", "string", "x"],
];

const mysqlCases: readonly Case[] = [
  ["tinyint", "-128", "int8", -128],
  ["tinyint unsigned", "255", "int16", 255],
  ["smallint unsigned", "65535", "int32", 65_535],
  ["mediumint unsigned zerofill", "7", "int32", 7],
  ["int unsigned", "4294967295", "int64", 4_294_967_295],
  ["bigint unsigned", "9223372036854775807", "int64", 2n ** 63n - 1n],
  ["bigint unsigned", "18446744073709551615", "", /outside the range of int64/],
  ["float", "16777216", "float32", 16_777_216],
  ["float", "0.1", "float32", 0.1],
  ["double", "1.7976931348623157e308", "float64", Number.MAX_VALUE],
  ["double", "0.30000000000000004e0", "float64", 0.1 + 0.2],
  ["decimal(65,30)", `-${"9".repeat(35)}.5`, "Decimal", decimal(`-${"9".repeat(35)}.5`).withScale(30)],
  ["decimal(9,0)", "5", "int32", 5, numeric("best_fit")],
  ["decimal(10,0) unsigned", "9999999999", "int64", 9_999_999_999, numeric("best_fit")],
  ["bit(9)", "b'100000001'", "bytes", bytes("0101")],
  ["year", "2155", "int32", 2_155],
  ["date", "'0001-01-01'", "Date", new Date("0001-01-01")],
  ["date", "'0000-00-00'", "", /zeroDateTimeBehavior=CONVERT_TO_NULL/],
  ["datetime", "'2024-00-15 00:00:00'", "", /not a valid date/],
  ["time", "'-838:59:59'", "MicroTime", -3_020_399_000_000],
  ["time(6)", "'00:00:00.000001'", "MicroTime", 1],
  ["time", "'25:00:00'", "", /outside the range/, granularity("connect_logical")],
  ["datetime", "'9999-12-31 23:59:59'", "Timestamp", new Date("9999-12-31T23:59:59Z")],
  ["datetime(6)", micros, "MicroTimestamp", 1_719_835_200_123_456],
  ["timestamp(3) null", "'2024-07-01 12:00:00.5'", "Timestamp", new Date("2024-07-01T14:30:00.5Z")],
  ["timestamp(6) null", micros, "ZonedTimestamp", "2024-07-01T14:30:00.123456Z"],
  [
    "json",
    `'{"n": 12345678901234567890, "s": "\u{1F600}"}'`,
    "Json",
    '{"n": 12345678901234567890, "s": "\u{1F600}"}',
  ],
  ["text", "'\u{1F600}'", "string", "\u{1F600}"],
  ["varchar(5) character set latin1 collate latin1_bin", "'é€'", "string", "é€"],
  ["enum('a','b')", "'b'", "string", "b"],
  ["set('a','b')", "'a,b'", "string", "a,b"],
  ["binary(2)", "x'ff'", "bytes", bytes("ff00")],
  ["longblob", "x'00ff'", "bytes", bytes("00ff")],
  ["geometry", "Point(1, 2)", "bytes", bytes("000000000101000000000000000000f03f0000000000000040")],
];

const sqliteCases: readonly Case[] = [
  ["INTEGER", "-9223372036854775808", "int64", -(2n ** 63n)],
  ["INTEGER", "'seven'", "string", "seven"],
  ["INTEGER", "1.5", "float64", 1.5],
  ["BOOLEAN", "TRUE", "int64", 1],
  ["REAL", "9e999", "float64", Number.POSITIVE_INFINITY],
  ["NUMERIC(10,2)", "19.99", "float64", 19.99],
  ["NUMERIC(10,2)", "5", "float64", 5],
  ["NUMERIC", "9007199254740993", "int64", 9_007_199_254_740_993n],
  ["TEXT", "char(65279, 97, 0, 98)", "string", "\uFEFFa\0b"],
  ["TEXT", "''", "string", ""],
  ["TEXT", "x'00ff'", "bytes", bytes("00ff")],
  ["TEXT", "CAST(x'ff' AS TEXT)", "", /not valid UTF-8/],
  ["BLOB", "x''", "bytes", bytes("")],
  ["DATETIME", "'2024-07-01 12:00'", "string", "2024-07-01 12:00"],
  ["DATETIME", "1719835200000", "int64", 1_719_835_200_000],
  ["", "7", "int64", 7],
];

const cases = { PostgreSQL: postgresCases, MariaDB: mysqlCases, MySQL: mysqlCases, SQLite: sqliteCases };

const setup = {
  PostgreSQL: "CREATE DOMAIN price AS numeric(10,2); CREATE TYPE mood AS ENUM ('sad')",
  MariaDB: "SET sql_mode = ''",
  MySQL: "SET sql_mode = ''",
  SQLite: "SELECT 1",
};

for (const name of ["PostgreSQL", "MariaDB", "MySQL", "SQLite"] as const) {
  describe(name, { ...skipWhen(databaseKinds[name].missing), timeout: 60_000 }, () => {
    const server = useServer<Databases>(databaseKinds[name].start);
    const database = useServer(async (): Promise<TestDatabase> => {
      const db = await server().createDatabase();
      await db.sql(setup[name]);
      return db;
    });
    let count = 0;

    it.for(cases[name])("reads %s %s", async ([type, literal, schemaName, expected, config]) => {
      const table = `t${++count}`;
      await database().sql(`CREATE TABLE ${table} (id INT PRIMARY KEY, cell ${type});
        INSERT INTO ${table} VALUES (1, ${literal}); INSERT INTO ${table} VALUES (2, NULL)`);
      const ways = [
        { mode: "incrementing", "table.whitelist": table, "late.commit.timeout.ms": 0, ...admin },
        { mode: "bulk", query: `SELECT * FROM ${table}`, "query.suffix": "ORDER BY id" },
      ];
      for (const way of ways) {
        const poller = new Poller(database(), { ...way, ...config });
        const records = await poller.records();
        expect(records.at(-1)!.value).toEqual({ id: 2, cell: null });
        if (expected instanceof RegExp) {
          expect(poller.rejections).toEqual([expect.stringMatching(/, column cell: /)]);
          expect(poller.rejections[0]).toMatch(expected);
          continue;
        }
        const { value, valueSchema } = records[0]!;
        expect(value).toEqual({ id: 1, cell: expected });
        expect(shortName(valueSchema!.fields![1]!.schema)).toBe(schemaName);
      }
    });
  });
}

/** Without PROCESS, each poll of MySQL takes a second. */
const admin = { "connection.user": "admin" };

const shortName = ({ name, type }: Schema): string => name?.split(".").at(-1) ?? type;
