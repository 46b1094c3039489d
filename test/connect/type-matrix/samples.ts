// test: the column types of each database, with ordinary and extreme values as the server prints them in UTC.
import type { DatabaseName } from "../servers/databases.ts";

export type Kind =
  | "boolean"
  | "integer"
  | "decimal"
  | "float32"
  | "float64"
  | "money"
  | "text"
  | "bytes"
  | "bits"
  | "json"
  | "hstore"
  | "date"
  | "time"
  | "timetz"
  | "timestamp"
  | "instant"
  | "interval";

export interface SampleColumn {
  readonly name: string;
  readonly type: string;
  /** Of the elements, for an array. */
  readonly kind: Kind;
  /** Bytes are written in hexadecimal. */
  readonly values: readonly string[];
}

function column(type: string, kind: Kind, ...values: string[]): SampleColumn {
  const words = type.replace(/\('.*/, "").replace("[]", " array").match(/\w+/g)!;
  return { name: ["c", ...words].join("_").toLowerCase(), type, kind, values };
}

/** Whether sources count this column's times in microseconds rather than milliseconds. */
export function countsMicros({ type, kind }: SampleColumn, database: DatabaseName): boolean {
  if (kind !== "time" && kind !== "timestamp" && kind !== "instant") return false;
  if (database === "PostgreSQL") return !/\([0-3]\)/.test(type);
  return kind === "time" || type.includes("(6)");
}

const texts = [
  "",
  " two  spaces ",
  `"'\\,;\t\r\n$1?`,
  "žluťoučký 日本 😀",
  "007",
  "null",
  "=1+1",
  "2024-01-31",
];
const int64 = ["-9223372036854775808", "9223372036854775807", "9007199254740993", "0"];
const doubles = ["0.1", "1.7976931348623157e308", "-5e-324", "0.30000000000000004", "1e21", "3"];
const allBytes = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte)).toString("hex");
const bytes = ["", "00", "fffe", allBytes];
const documents = [
  '{"a": [1, 2.5, null, "é\\n"], "b": {}}',
  '"text"',
  '"123"',
  "123",
  "null",
  "[9007199254740993]",
];
const longNumber = "[12345678901234567890.123456789]";
const uuid = "ffffffff-ffff-4fff-bfff-fffffffffffe";
const nines = (count: number): string => "9".repeat(count);
const specials = ["NaN", "Infinity", "-Infinity"];
const infinities = ["infinity", "-infinity"];

export const postgresSetup = `CREATE EXTENSION hstore; CREATE EXTENSION citext; CREATE EXTENSION ltree;
  CREATE TYPE mood AS ENUM ('sad', 'it''s, ok'); CREATE DOMAIN cents AS numeric(9, 2);
  CREATE TYPE pair AS (n int, label text)`;

const postgres = [
  column("boolean", "boolean", "true", "false"),
  column("smallint", "integer", "-32768", "32767"),
  column("integer", "integer", "-2147483648", "2147483647"),
  column("bigint", "integer", ...int64),
  column("oid", "integer", "4294967295"),
  column("real", "float32", "0.1", "3.4028235e38", "1e-45", "16777216", ...specials),
  column("double precision", "float64", ...doubles, ...specials),
  column("numeric(5,2)", "decimal", "-999.99", "0.10", "0.00"),
  column("numeric(38,18)", "decimal", `${nines(20)}.${nines(18)}`, "-0.000000000000000001"),
  column("numeric(100,50)", "decimal", `${nines(50)}.${nines(50)}`),
  column("numeric(3,-2)", "decimal", "99900"),
  column("numeric", "decimal", "1.5", "1000", nines(70), `0.${"0".repeat(40)}1`, ...specials),
  column("cents", "decimal", "1234567.89"),
  column("money", "money", "$1,234.56", "-$92,233,720,368,547,758.08"),
  column("text", "text", ...texts, "long ".repeat(20_000)),
  column("varchar(3)", "text", "😀😀😀", "a "),
  column("char(3)", "text", "abc"),
  column('"char"', "text", "x"),
  column("name", "text", "n".repeat(63)),
  column("citext", "text", "MiXed"),
  column("bytea", "bytes", ...bytes),
  column("bit(1)", "bits", "1", "0"),
  column("bit(10)", "bits", "0000000001", "1000000010"),
  column("varbit", "bits", "1000000010", "0010"),
  column(
    "date",
    "date",
    "2024-02-29",
    "1969-12-31",
    "0001-01-01",
    "1582-10-10",
    "9999-12-31",
    "4713-01-01 BC",
    "5874897-12-31",
    ...infinities,
  ),
  column("time(3)", "time", "00:00:00", "23:59:59.999", "24:00:00"),
  column("time", "time", "00:00:00.000001", "23:59:59.999999", "24:00:00"),
  column("timetz", "timetz", "12:00:00.000001+05:30", "00:00:00+00"),
  column(
    "timestamp(3)",
    "timestamp",
    "2024-03-10 02:30:00.123",
    "0099-01-01 00:00:00",
    "0044-03-15 12:00:00 BC",
  ),
  column(
    "timestamp",
    "timestamp",
    "2024-03-10 02:30:00.123456",
    "1969-12-31 23:59:59.999999",
    "9999-12-31 23:59:59.999999",
    "4713-01-01 00:00:00 BC",
    ...infinities,
    "294276-12-31 23:59:59.999999",
  ),
  column("timestamptz(3)", "instant", "2024-11-03 04:00:00.001+00", "infinity"),
  column(
    "timestamptz",
    "instant",
    "2024-11-03 04:00:00.000001+00",
    "0001-01-01 00:00:00+00",
    ...infinities,
    "0044-03-15 12:00:00+00 BC",
    "294276-12-31 23:59:59.999999+00",
  ),
  column(
    "interval",
    "interval",
    "1 year 2 mons 3 days 04:05:06.000007",
    "-1 days +00:00:01",
    "178000000 years",
  ),
  column("uuid", "text", uuid),
  column("json", "json", ...documents, longNumber),
  column("jsonb", "json", ...documents, longNumber),
  column("jsonpath", "text", '$."a"[*]'),
  column("hstore", "hstore", '"a"=>"1", "b\\""=>NULL'),
  column("xml", "text", '<a b="1">é&amp;</a>'),
  column("mood", "text", "it's, ok"),
  column("pair", "text", '(1,"a b")'),
  column("ltree", "text", "a.b.c"),
  column("inet", "text", "192.0.2.1/24", "2001:db8::1/64"),
  column("cidr", "text", "192.0.2.0/24"),
  column("macaddr", "text", "08:00:2b:01:02:03"),
  column("macaddr8", "text", "08:00:2b:01:02:03:04:05"),
  column("pg_lsn", "text", "FFFFFFFF/FFFFFFFF"),
  column("tsvector", "text", "'a':1 'fat':2"),
  column("tsquery", "text", "'fat' & !'rat'"),
  column("point", "text", "(0.1,-1e+300)"),
  column("line", "text", "{1,-1,0}"),
  column("lseg", "text", "[(0,0),(1,1)]"),
  column("box", "text", "(1,1),(0,0)"),
  column("path", "text", "[(0,0),(1,1)]"),
  column("polygon", "text", "((0,0),(1,1),(1,0))"),
  column("circle", "text", "<(0,0),1.5>"),
  column("int4range", "text", "[1,5)", "empty"),
  column("int8range", "text", "[9007199254740993,)"),
  column("numrange", "text", "(0.10,1.5]"),
  column("daterange", "text", "[2024-01-01,2024-02-01)"),
  column("tsrange", "text", '["2024-01-01 00:00:00.000001",)'),
  column("tstzrange", "text", '["2024-01-01 00:00:00+00",)'),
  column("int4multirange", "text", "{[1,3),[5,7)}"),
  column("integer[]", "integer", "{}", "{1,NULL,-2147483648}", "{{1,2},{3,4}}", "[0:1]={1,2}"),
  column("bigint[]", "integer", "{9223372036854775807}"),
  column("boolean[]", "boolean", "{t,f}"),
  column("float8[]", "float64", "{0.1,NaN}"),
  column("numeric(30,10)[]", "decimal", "{12345678901234567890.0123456789}"),
  column("text[]", "text", '{"","NULL",NULL,"a,b","\\"\\\\{}"}'),
  column("bytea[]", "bytes", '{"\\\\x00ff"}'),
  column("uuid[]", "text", `{${uuid}}`),
  column("jsonb[]", "json", '{"{\\"a\\": 1}"}'),
  column("date[]", "date", "{2024-02-29}"),
  column("timestamp[]", "timestamp", '{"2024-03-10 02:30:00.123456"}'),
  column("timestamptz[]", "instant", '{"2024-03-10 02:30:00.123456+00"}'),
];

const point = "000000000101000000000000000000f03f0000000000000040";

const mysqlFamily = [
  column("boolean", "integer", "0", "1", "2"),
  column("tinyint", "integer", "-128", "127"),
  column("tinyint unsigned", "integer", "255"),
  column("smallint", "integer", "-32768", "32767"),
  column("smallint unsigned", "integer", "65535"),
  column("mediumint", "integer", "-8388608", "8388607"),
  column("mediumint unsigned", "integer", "16777215"),
  column("int", "integer", "-2147483648", "2147483647"),
  column("int unsigned", "integer", "4294967295"),
  column("int(5) zerofill", "integer", "42"),
  column("bigint", "integer", ...int64),
  column("bigint unsigned", "integer", "9223372036854775807", "18446744073709551615"),
  column("float", "float32", "0.1", "3.4028234e38", "1.1754944e-38", "16777215"),
  column("double", "float64", ...doubles),
  column("decimal(5,2)", "decimal", "-999.99", "0.10", "0.00"),
  column("decimal(65,30)", "decimal", `${nines(35)}.${nines(30)}`, `-0.${"0".repeat(29)}1`),
  column("decimal(65,0)", "decimal", nines(65)),
  column("bit(1)", "bits", "1", "0"),
  column("bit(64)", "bits", "1".repeat(64), "100000010".padStart(64, "0")),
  column("char(3)", "text", "abc"),
  column("varchar(20)", "text", ...texts, "a\0b"),
  column("varchar(9) charset latin1", "text", "é€"),
  column("tinytext", "text", "t".repeat(255)),
  column("text", "text", "😀"),
  column("mediumtext", "text", "long ".repeat(20_000)),
  column("longtext", "text", "{not json"),
  column("binary(3)", "bytes", "00ff00"),
  column("varbinary(256)", "bytes", ...bytes),
  column("tinyblob", "bytes", "80"),
  column("blob", "bytes", allBytes),
  column("mediumblob", "bytes", "27"),
  column("longblob", "bytes", "5c"),
  column("enum('2','1','it''s')", "text", "1", "it's"),
  column("set('a','b')", "text", "", "a,b"),
  column("year", "integer", "1901", "2155", "0"),
  column("date", "date", "2024-02-29", "1969-12-31", "0001-01-01", "9999-12-31", "0000-00-00", "2024-00-00"),
  column("time", "time", "12:00:00", "838:59:59", "-838:59:59"),
  column("time(6)", "time", "23:59:59.999999", "-00:00:00.000001"),
  column("datetime", "timestamp", "2024-03-10 02:30:00", "1000-01-01 00:00:00", "0000-00-00 00:00:00"),
  column("datetime(3)", "timestamp", "2024-03-10 02:30:00.123"),
  column("datetime(6)", "timestamp", "9999-12-31 23:59:59.999999", "1969-12-31 23:59:59.999999"),
  column("timestamp", "instant", "1970-01-01 00:00:01", "2038-01-19 03:14:07"),
  column("timestamp(6)", "instant", "2024-11-03 04:00:00.000001"),
  column("json", "json", ...documents),
  column("point", "bytes", point),
  column("geometry", "bytes", point),
];

const sqlite = [
  column("INTEGER", "integer", ...int64),
  column("BOOLEAN", "integer", "0", "1"),
  column("REAL", "float64", ...doubles, "Infinity", "-Infinity"),
  column("NUMERIC", "decimal", "1.5", "9007199254740993", "-0.1"),
  column("DECIMAL(5,2)", "decimal", "999.99", "5"),
  column("TEXT", "text", ...texts, "a\0b", "long ".repeat(20_000)),
  column("VARCHAR(3)", "text", "longer than declared"),
  column("BLOB", "bytes", ...bytes),
  column("DATE", "date", "2024-02-29"),
  column("DATETIME", "timestamp", "2024-03-10 02:30:00.123456"),
  column("JSON", "json", documents[0]!),
];

export const samples: Readonly<Record<DatabaseName, readonly SampleColumn[]>> = {
  PostgreSQL: postgres,
  MySQL: [...mysqlFamily, column("vector(2)", "bytes", "0000803f000000c0")],
  MariaDB: [
    ...mysqlFamily,
    column("uuid", "text", uuid),
    column("inet4", "text", "192.0.2.1"),
    column("inet6", "text", "2001:db8::1"),
  ],
  SQLite: sqlite,
};

/** One value of one column. It gets a row of its own, in which all other columns are null. */
export interface Cell {
  readonly id: number;
  readonly database: DatabaseName;
  readonly column: SampleColumn;
  readonly value: string;
}

export function cellsOf(database: DatabaseName): Cell[] {
  return samples[database]
    .flatMap((of) => of.values.map((value) => ({ database, column: of, value })))
    .map((cell, index) => ({ ...cell, id: index + 1 }));
}

export function cellText({ database, column: { type }, value }: Cell): string {
  return `${database} ${type} ${JSON.stringify(value.length > 32 ? `${value.slice(0, 32)}…` : value)}`;
}
