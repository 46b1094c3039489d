// test: a value reaches its column unchanged, or is refused by the column's name.
import { describe, expect, it } from "vitest";
import { SinkFixture, valuesOf } from "../../../../test/connect/jdbc-sink-fixture.ts";
import { databaseKinds } from "../../../../test/connect/servers/databases.ts";
import { skipWhen } from "../../../../test/parts/missing.ts";
import { debezium } from "../../../data/logical-types.ts";
import { Decimal, dateSchema, type Schema, timeSchema } from "../../../data/schema.ts";

const containing = (text: string): string => expect.stringContaining(text);
const plain = { "time.units": "day:days,*:milliseconds", "binary.text.encoding": "base64" };

function values(sink: SinkFixture): void {
  const { dialect } = sink.kind;
  const types = {
    postgresql: "day DATE, at TIMESTAMP, clock TIME, raw BYTEA, doc JSONB",
    mysql: "day DATE, at DATETIME(3), clock TIME(3), raw BLOB, doc JSON",
    sqlite: "day DATE, at DATETIME, clock TIME, raw BLOB, doc JSON",
  }[dialect];
  const texts = (...columns: string[]): string =>
    columns
      .map((column, at) => `CAST(${column} AS ${dialect === "mysql" ? "CHAR" : "TEXT"}) AS c${at}`)
      .join(", ");

  it("reads plain JSON in JSON's own units, and flags a value that may have another", async () => {
    await sink.db.sql(`CREATE TABLE t (${types}, amount DECIMAL(10, 2))`);
    const value = {
      day: 19_787,
      at: 1_709_640_000_123,
      clock: 45_000_001,
      raw: "AP8=",
      doc: '{"a": 1}',
      amount: 1.25,
    };
    const unclear = [
      [{ day: 1_709_596_800 }, "t.day:seconds", 0],
      [{ at: 1_709_640_000 }, "t.at:seconds", 1],
      [{ at: 1_709_640_000_123_000 }, "t.at:microseconds", 0],
      [{ clock: 45_000 }, "t.clock:milliseconds", 1],
      [{ clock: 45_000_000_000 }, "t.clock:microseconds", 0],
      [{ raw: "plain text" }, "utf8", 0],
      [{ raw: "00ff00ff00ff00ff" }, "base64", 1],
    ] as const;
    for (const [fields, setting, written] of unclear) {
      const { flags } = await sink.write({}, valuesOf(fields));
      expect([flags().map(({ set }) => set?.[1]), (await sink.rows()).length]).toEqual([[setting], written]);
      await sink.db.sql("DELETE FROM t");
    }
    expect(await sink.problems({}, valuesOf(value))).toBe("");
    const hex = dialect === "postgresql" ? "upper(encode(raw, 'hex'))" : "hex(raw)";
    expect(await sink.rows(`SELECT ${texts("day", "at", "clock", hex, "doc", "amount")} FROM t`)).toEqual([
      '2024-03-05|2024-03-05 12:00:00.123|12:30:00.001|00FF|{"a": 1}|1.25',
    ]);
  });

  it("takes the base64 of zero bytes for what it is", async () => {
    await sink.db.sql(`CREATE TABLE t (${types})`);
    await sink.write({}, valuesOf({ raw: Buffer.alloc(12).toString("base64") }));
    expect(await sink.rows("SELECT length(raw) FROM t")).toEqual(["12"]);
  });

  it("writes an array of dates or times into a JSON column as ISO text", async () => {
    await sink.db.sql(`CREATE TABLE t (id INT, ${types})`);
    const cases: [Schema, unknown, string][] = [
      [debezium.date, 19_753, "2024-01-31"],
      [dateSchema, new Date("2024-01-31"), "2024-01-31"],
      [debezium.microTime, 36_000_000_001, "10:00:00.000001"],
      [timeSchema, new Date(36_000_001), "10:00:00.001"],
      [debezium.microTimestamp, 1_706_695_200_000_001, "2024-01-31T10:00:00.000001"],
    ];
    const records = cases.map(([items, item], id) => ({
      valueSchema: { type: "struct", fields: [{ field: "doc", schema: { type: "array", items } }] } as Schema,
      value: { id, doc: [item] },
    }));
    await sink.write({}, records);
    const stored = await sink.rows(`SELECT ${texts("doc")} FROM t ORDER BY id`);
    expect(stored).toEqual(cases.map(([, , text]) => `["${text}"]`));
  });

  it("writes instants in db.timezone, and leaves wall-clock times alone", async () => {
    await sink.db.sql(`CREATE TABLE t (id INT, ${types})`);
    const wallClock = {
      valueSchema: { type: "struct", fields: [{ field: "at", schema: debezium.timestamp }] } as Schema,
      value: { id: 3, at: 1 },
    };
    const instants = valuesOf({ id: 1, at: new Date("2024-07-01T00:00:00.001Z") }, { id: 2, at: 1, day: 0 });
    await sink.write({ ...plain, "db.timezone": "America/New_York" }, [...instants, wallClock]);
    expect(await sink.rows(`SELECT ${texts("at", "day")} FROM t ORDER BY id`)).toEqual([
      "2024-06-30 20:00:00.001|null",
      "1969-12-31 19:00:00.001|1970-01-01",
      "1970-01-01 00:00:00.001|null",
    ]);
  });
}

type Case = readonly [type: string, fits: unknown, stored: string, ...changed: unknown[]];

const commonCases: readonly Case[] = [
  ["INT", "2147483647", "2147483647", 9.5, 2 ** 31, "12abc", "", [1]],
  ["BIGINT", -(2n ** 63n), "-9223372036854775808", 2n ** 63n, 1e300],
  ["DECIMAL(5,2)", 999.9, "999.90", 0.001, 1_000, Decimal.parse("1.005")],
  ["DOUBLE PRECISION", Decimal.parse("0.10"), "0.1", 2n ** 53n + 1n, Decimal.parse("0.10000000000000000001")],
  ["VARCHAR(2)", "😀é", "😀é", "abc", "ab ", "\ud800"],
  ["DATE", "2024-02-29", "2024-02-29", "2023-02-29", "2024-01-01T12:00:00Z", 1_709_640_000_123, "today"],
  ["TIME(0)", "23:59:59", "23:59:59", "23:59:59.5", 1, "12:00:00+02"],
];
const postgresCases: readonly Case[] = [
  ["REAL", 0.1, "0.1", 0.123456789012, 16_777_217, 1e39, 1e-50],
  ["TIMESTAMP(3)", "2024-01-01T01:00:00.12+01:00", "2024-01-01 00:00:00.12", "2024-01-01 00:00:00.0001"],
  ["TEXT", true, "true", "a\0b"],
  ["NAME", "a", "a", "x".repeat(64)],
  ["BOOLEAN", 1, "true", 2, "maybe"],
  ["MONEY", 1.5, "$1.50", 1.005, "$1.005"],
  ["UUID", "0".repeat(32), "00000000-0000-0000-0000-000000000000", "x"],
  ["JSONB", "plain", '"plain"', '"\\u0000"'],
  ["NUMERIC(3,1)[]", [1.5, null], "{1.5,NULL}", [1.55], "{1.55}", "{", 1],
  ["cents", 1.5, "1.50", 1.555, -1],
  ["INTERVAL DAY", "P1Y2D", "1 year 2 days", "P1DT1H", "1 day 00:00:01", 5],
  ["BIT(3)", "101", "101", 8],
];
const mysqlCases: readonly Case[] = [
  ["FLOAT", 0.1, "0.1", 0.123456789012, 16_777_217, 1e39, Number.NaN],
  ["DOUBLE(5,2)", 1.25, "1.25", 1.255, 1_000],
  ["DATETIME", "2024-01-01T01:00:00+01:00", "2024-01-01 00:00:00", 1_001, "+10000-01-01", "infinity"],
  ["TIMESTAMP NULL", "2024-01-01T03:30:00Z", "2024-01-01 00:00:00", "1960-01-01T00:00:00Z"],
  ["TINYINT UNSIGNED", 255, "255", -1, 256],
  ["DECIMAL(3,1) UNSIGNED", 1, "1.0", -1],
  ["YEAR", 2_155, "2155", 24, 2_156],
  ["ENUM('a','it''s')", "it's", "it's", "A", "1", 1, ""],
  ["SET('a','b')", "a,b", "a,b", "a,c", 3],
  ["BINARY(2)", "YWI=", "ab", "YQ==", "not base64"],
  ["TINYTEXT", "\\'\0", "\\'\0", "é".repeat(128), `${"a".repeat(255)} `],
  ["VARCHAR(9) CHARACTER SET latin1", "é", "é", "😀"],
];

function serverValues(sink: SinkFixture): void {
  const isPostgres = sink.kind.dialect === "postgresql";

  it("refuses by the column's name each value that the server would round, cut or replace", async () => {
    const cases = [...commonCases, ...(isPostgres ? postgresCases : mysqlCases)];
    await sink.db.sql(
      isPostgres ? "CREATE DOMAIN cents AS NUMERIC(9,2) CHECK (VALUE > 0)" : "SET GLOBAL sql_mode = ''",
    );
    await sink.db.sql(`CREATE TABLE t (${cases.map(([type], at) => `c${at} ${type}`).join(", ")})`);
    const fitting = Object.fromEntries(cases.map(([, fits], at) => [`c${at}`, fits]));
    const changed = cases.flatMap(([, , , ...all], at) => all.map((value) => ({ [`c${at}`]: value })));
    const { rejected } = await sink.write(plain, valuesOf(...changed, fitting));
    expect(rejected).toEqual({ ...changed.map((value) => containing(`the column "${Object.keys(value)}"`)) });
    const texts = cases.map((_, at) => `CAST(c${at} AS ${isPostgres ? "TEXT" : "CHAR"}) AS c${at}`);
    expect(await sink.rows(`SELECT ${texts} FROM t`)).toEqual([
      cases.map(([, , stored]) => stored).join("|"),
    ]);
  });

  it("deletes only the row of a key that a double cannot tell from its neighbor", async () => {
    await sink.db.sql("CREATE TABLE t (id DECIMAL(30) PRIMARY KEY)");
    const ids = [1n, 2n, 3n].map((last) => 10n ** 25n + last);
    const options = {
      "insert.mode": "upsert",
      "pk.mode": "record_key",
      "pk.fields": "id",
      "delete.enabled": true,
    };
    await sink.write(options, [...ids.map((key) => ({ key, value: {} })), { key: ids[0] }, { key: ids[2] }]);
    expect(await sink.rows()).toEqual([String(ids[1])]);
  });
}

for (const kind of databaseKinds) {
  describe(kind.name, { ...skipWhen(kind.missing), timeout: 60_000 }, () => {
    const sink = new SinkFixture(kind);
    values(sink);
    if (kind.dialect !== "sqlite") serverValues(sink);
  });
}
