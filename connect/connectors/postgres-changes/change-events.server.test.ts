// test: the events of postgres-changes are Debezium's, and the same from the snapshot and from the stream.
import { createHash } from "node:crypto";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { ChangeFixture, envelopeOf, type Options, summary } from "../../../test/connect/change-reader.ts";
import type { DatabaseServer } from "../../../test/connect/servers/database-server.ts";
import { missingPostgres, startPostgres } from "../../../test/connect/servers/postgres.ts";
import { skipWhen } from "../../../test/parts/missing.ts";
import type { SourceRecord } from "../../connector.ts";
import { Decimal, type Schema } from "../../data/schema.ts";

const hex = (text: string): Buffer => Buffer.from(text, "hex");
const fieldOf = (schema: Schema | null | undefined, name: string): Schema =>
  schema!.fields!.find(({ field }) => field === name)!.schema;
const columnOf = (record: SourceRecord | undefined, name: string): Schema =>
  fieldOf(fieldOf(record!.valueSchema, "after"), name);
const shortName = (schema: Schema): string =>
  schema.items
    ? `${shortName(schema.items)}[]`
    : (schema.name?.replace(/^io\.debezium\.\w+\.|^org\..*\./, "") ?? schema.type);

/** The column's type, its value in SQL, and the expected schema and value. */
type Case = readonly [string, string, string, unknown];

const defaults: readonly Case[] = [
  ["boolean", "t", "boolean", true],
  ["smallint", "-32768", "int16", -32_768],
  ["bigint", "9223372036854775807", "int64", 9_223_372_036_854_775_807n],
  ["real", "3.4028235e38", "float32", 3.4028235e38],
  ["float8", "0.30000000000000004", "float64", 0.1 + 0.2],
  ["float8", "-Infinity", "float64", Number.NEGATIVE_INFINITY],
  ["numeric(30,4)", "-12345678901234567890.5", "Decimal", Decimal.parse("-12345678901234567890.5000")],
  ["numeric(3,-2)", "12300", "Decimal", Decimal.parse("12300")],
  ["numeric", "1.50", "VariableScaleDecimal", { scale: 1, value: hex("0f") }],
  ["numeric", "100", "VariableScaleDecimal", { scale: 0, value: hex("64") }],
  ["money", "-92233720368547758.08", "Decimal", Decimal.parse("-92233720368547758.08")],
  ["text", "\ufeff😀 \\ \n", "string", "\ufeff😀 \\ \n"],
  ["char(3)", "a", "string", "a  "],
  ["bytea", "\\x00ff5c", "bytes", hex("00ff5c")],
  ["date", "0001-01-01 BC", "Date", -719_528],
  ["date", "infinity", "Date", 2_147_483_647],
  ["time", "24:00:00", "MicroTime", 86_400_000_000],
  ["time(3)", "00:00:01.5", "Time", 1_500],
  ["timetz", "01:00:00.25+05:30", "ZonedTime", "19:30:00.25Z"],
  ["timestamp", "2018-06-20 15:13:16.945104", "MicroTimestamp", 1_529_507_596_945_104],
  ["timestamp", "9999-12-31 23:59:59.999999", "MicroTimestamp", 253_402_300_799_999_999n],
  ["timestamp", "-infinity", "MicroTimestamp", -9_223_372_036_832_400_000n],
  ["timestamp(0)", "1969-12-31 23:59:59", "Timestamp", -1_000],
  ["timestamptz", "2026-01-17 08:00:00.123+01", "ZonedTimestamp", "2026-01-17T07:00:00.123000Z"],
  ["timestamptz(0)", "0044-03-15 12:00+00 BC", "ZonedTimestamp", "-0043-03-15T12:00:00Z"],
  ["timestamptz", "infinity", "ZonedTimestamp", "infinity"],
  ["interval", "1 year 2 mons 3 days 04:05:06.78", "MicroDuration", 37_091_106_780_000],
  ["interval", "-0.000001 s", "MicroDuration", -1],
  ["json", '{"n": 9007199254740993 }', "Json", '{"n": 9007199254740993 }'],
  ["jsonb", "null", "Json", "null"],
  ["uuid", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "Uuid", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"],
  ["xml", "<a/>", "Xml", "<a/>"],
  ["mood", "sad", "Enum", "sad"],
  ["price", "1.5", "Decimal", Decimal.parse("1.50")],
  ["bit(1)", "1", "boolean", true],
  ["bit(10)", "1000000001", "Bits", hex("0102")],
  ["hstore", 'a=>NULL, "b\\""=>c', "Json", '{"a":null,"b\\"":"c"}'],
  ["inet", "10.0.0.1/8", "string", "10.0.0.1/8"],
  ["tstzrange", "[2026-01-01 00:00+01,)", "string", '["2025-12-31 23:00:00+00",)'],
  ["point", "(1.5,2)", "string", "(1.5,2)"],
  ["int[]", "{}", "int32[]", []],
  ["bigint[]", "{9007199254740993,NULL}", "int64[]", [9_007_199_254_740_993n, null]],
  ["text[]", '{"a,\\"}","NULL",NULL,""," \\\\"}', "string[]", ['a,"}', "NULL", null, "", " \\"]],
  ["bytea[]", '{"\\\\x01"}', "bytes[]", [hex("01")]],
  ["timestamp[]", '{"1970-01-01 00:00:00.000001"}', "MicroTimestamp[]", [1]],
  ["price[]", "{2}", "Decimal[]", [Decimal.parse("2.00")]],
  ["mood[]", "{ok}", "Enum[]", ["ok"]],
  ["box[]", "{(1,1),(0,0);(2,2),(0,0)}", "string[]", ["(1,1),(0,0)", "(2,2),(0,0)"]],
  ["int[][]", "{{1,2},{3,4}}", "string", "{{1,2},{3,4}}"],
];

const modes: readonly (readonly [Options, readonly Case[]])[] = [
  [{ "interval.handling.mode": "numeric" }, defaults],
  [
    {
      "decimal.handling.mode": "string",
      "time.precision.mode": "connect",
      "interval.handling.mode": "string",
      "binary.handling.mode": "base64-url-safe",
      "hstore.handling.mode": "map",
    },
    [
      ["numeric", "1.50", "string", "1.50"],
      ["numeric(5,2)", "NaN", "string", "NAN"],
      ["money", "1234.5", "string", "1234.50"],
      ["timestamp", "1969-12-31 23:59:59.999999", "Timestamp", new Date(-1)],
      ["date", "1970-01-02", "Date", new Date(86_400_000)],
      ["interval", "-1 year 3 days -00:05:06.5", "Interval", "P-1Y0M3DT0H-5M-6.5S"],
      ["bytea", "\\xfbff", "string", "-_8="],
      ["hstore", "a=>1", "map", { a: "1" }],
    ],
  ],
  [
    { "decimal.handling.mode": "double", "time.precision.mode": "isostring", "binary.handling.mode": "hex" },
    [
      ["numeric[]", "{1.5,NaN}", "float64[]", [1.5, Number.NaN]],
      ["date", "2026-01-17", "IsoDate", "2026-01-17Z"],
      ["time", "08:00:00.12", "IsoTime", "08:00:00.12Z"],
      ["timestamp", "12026-01-17 08:00", "IsoTimestamp", "+12026-01-17T08:00:00Z"],
      ["bytea", "\\xfbff", "string", "fbff"],
    ],
  ],
  [
    { "time.precision.mode": "nanoseconds", "include.unknown.datatypes": true, "money.fraction.digits": 3 },
    [
      ["timestamp(0)", "2026-01-01", "NanoTimestamp", 1_767_225_600_000_000_000n],
      ["point", "(1,2)", "bytes", Buffer.from("(1,2)")],
      ["money", "1.5", "Decimal", Decimal.parse("1.500")],
    ],
  ],
];

describe("change events", { ...skipWhen(missingPostgres), timeout: 60_000 }, () => {
  let server: DatabaseServer;

  beforeAll(async () => {
    const formats = ["DateStyle=German", "IntervalStyle=sql_standard", "bytea_output=escape"];
    server = await startPostgres({ settings: [...formats, "extra_float_digits=-5"] });
  }, 200_000);

  afterAll(() => server?.[Symbol.asyncDispose]());

  /** The events of the snapshot after `setup`, followed by those of the statements. */
  async function capture(setup: string, statements: readonly string[], options: Options = {}) {
    await using shop = await ChangeFixture.create(server, setup);
    await using reader = shop.start(options);
    const records = await reader.drain();
    for (const statement of statements) await shop.db.sql(statement);
    records.push(...(await reader.drain()));
    const warnings = [...reader.warnings].join("\n");
    const flags = [...shop.flags.ids];
    return {
      records,
      summaries: records.map(summary),
      warnings,
      flags,
      preview: await shop.preview(options),
    };
  }

  it.each(modes)("maps types alike in the snapshot and the stream, with %j", async (options, cases) => {
    const insert = `INSERT INTO t VALUES (${cases.map(([, text]) => `$$${text}$$`).join(", ")})`;
    const setup = `CREATE EXTENSION hstore; CREATE TYPE mood AS ENUM ('ok', 'sad');
      CREATE DOMAIN price numeric(8, 2);
      CREATE TABLE t (${cases.map(([type], index) => `c${index} ${type}`).join(", ")}); ${insert}`;
    const { records } = await capture(setup, [insert, "INSERT INTO t DEFAULT VALUES"], options);
    const [read, created, empty] = records;
    const after = Object.values(envelopeOf(read).after!);
    expect(
      cases.map(([type, text], index) => [type, text, shortName(columnOf(read, `c${index}`)), after[index]]),
    ).toEqual(cases);
    expect(envelopeOf(created).after).toEqual(envelopeOf(read).after);
    expect(created!.valueSchema).toEqual(read!.valueSchema);
    expect(new Set(Object.values(envelopeOf(empty).after!))).toEqual(new Set([null]));
  });

  it.each([
    ["numeric(5,2)", "NaN", /decimal\.handling\.mode=string/],
    ["timestamp", "294276-01-01", /outside the range/],
    ["interval", "2000000000 days", /interval\.handling\.mode=string/],
    ["int[]", "{{1},{2}}", /several dimensions/],
  ])("refuses the %s %s by name, unless it may become null", async (type, text, remedy) => {
    await using shop = await ChangeFixture.create(
      server,
      `CREATE TABLE t (c ${type}); INSERT INTO t VALUES ('${text}')`,
    );
    await expect(shop.preview()).rejects.toThrow(new RegExp(`public\\.t\\.c: .*${remedy.source}`));
    const [lenient] = await shop.preview({ "event.converting.failure.handling.mode": "warn" });
    expect(envelopeOf(lenient).after).toEqual({ c: null });
  });

  it.each([
    ["interval", "1 month", 2_629_800_000_000, "rounded-intervals", { "interval.handling.mode": "numeric" }],
    ["varbit", "0010", Buffer.of(2), "lossy-values", { "accept.lossy.values": true }],
    ["int[]", "[0:0]={1}", [1], "lossy-values", { "accept.lossy.values": true }],
  ])("flags what the %s %s loses, unless that is accepted", async (type, text, value, kind, accepted) => {
    await using shop = await ChangeFixture.create(
      server,
      `CREATE TABLE t (c ${type}); INSERT INTO t VALUES ('${text}')`,
    );
    await shop.preview(accepted);
    expect([...shop.flags.ids]).toEqual([]);
    const [record] = await shop.preview();
    expect([envelopeOf(record).after, [...shop.flags.ids]]).toEqual([{ c: value }, [`${kind}:public.t`]]);
  });

  it("has Debezium's envelope, source block and names", async () => {
    const table = `"order lines"`;
    const { records } = await capture(
      `CREATE TABLE ${table} (a int, b int, "__proto__" text, PRIMARY KEY (b, a))`,
      [`INSERT INTO ${table} VALUES (1, 2, 'x'), (3, 4, 'y')`],
    );
    const [record, next] = records;
    expect(record).toMatchObject({
      topic: "shop.public.order_lines",
      keySchema: { name: "shop.public.order_lines.Key" },
      valueSchema: { name: "shop.public.order_lines.Envelope", version: 2 },
    });
    expect(JSON.stringify([record!.key, envelopeOf(record).after])).toBe(
      '[{"b":2,"a":1},{"a":1,"b":2,"__proto__":"x"}]',
    );
    expect(Object.keys(record!.value as object).join()).toBe(
      "before,after,source,transaction,op,ts_ms,ts_us,ts_ns",
    );
    const { source } = envelopeOf(record);
    expect(source).toMatchObject({
      connector: "postgresql",
      name: "shop",
      schema: "public",
      table: "order lines",
    });
    expect(Math.abs(Number(source.ts_us) / 1_000 - Date.now())).toBeLessThan(60_000);
    expect(JSON.parse(String(source.sequence))[1]).toBe(String(source.lsn));
    expect(envelopeOf(next).source.txId).toBe(source.txId);
    expect(envelopeOf(next).source.lsn).toBeGreaterThan(Number(source.lsn));
  });

  describe("keys", () => {
    const table = `CREATE TABLE t (id int PRIMARY KEY, code text NOT NULL UNIQUE, note text);
      INSERT INTO t VALUES (1, 'a')`;
    const changes = ["UPDATE t SET note = 'n'", "UPDATE t SET id = 2", "DELETE FROM t"];

    it.each(["DEFAULT", "FULL"])(
      "turns a new primary key into a delete and a create under %s",
      async (identity) => {
        const { records, summaries } = await capture(
          `${table}; ALTER TABLE t REPLICA IDENTITY ${identity}`,
          changes,
        );
        expect(summaries.join()).toBe("r t 1,u t 1,d t 1,- t 1,c t 2,d t 2,- t 2");
        expect(records[2]!.headers).toEqual({ "__debezium.newkey": { id: 2 } });
        expect(records[4]!.headers).toEqual({ "__debezium.oldkey": { id: 1 } });
        expect([1, 5].map((index) => envelopeOf(records[index]).before)).toEqual(
          identity === "FULL"
            ? [
                { id: 1, code: "a", note: null },
                { id: 2, code: "a", note: "n" },
              ]
            : [null, { id: 2, code: null, note: null }],
        );
        expect(records[1]!.valueSchema).toEqual(records[0]!.valueSchema);
      },
    );

    it("invents no key for a delete that the identity index does not cover", async () => {
      const setup = `${table}; ALTER TABLE t REPLICA IDENTITY USING INDEX t_code_key`;
      const { summaries, records } = await capture(setup, changes, { "accept.stale.rows": "public.t" });
      expect(summaries.join()).toBe("r t 1,u t 1,u t 2,d t");
      expect(envelopeOf(records[3]).before).toEqual({ id: null, code: "a", note: null });
      expect(columnOf(records[3], "id").optional).toBe(true);
      expect((await capture(setup, changes)).flags).toEqual(["stale-rows:public.t"]);
      const keyed = await capture(setup, changes, { "message.key.columns": "other.t:id;public.t:code" });
      expect(keyed.summaries.join()).toBe("r t a,u t a,u t a,d t a,- t a");
    });

    it("uses the primary key under NOTHING, and a unique index if there is none", async () => {
      const setup = `${table}; ALTER TABLE t REPLICA IDENTITY NOTHING;
        CREATE TABLE u (a int UNIQUE, b int NOT NULL, c int, UNIQUE (b) INCLUDE (c));
        INSERT INTO u VALUES (1, 2, 3)`;
      const { summaries, warnings } = await capture(setup, [
        "INSERT INTO t VALUES (2, 'b'); INSERT INTO u VALUES (4, 5, 6)",
      ]);
      expect(summaries.join()).toBe("r t 1,r u 2,c t 2,c u 5");
      expect(warnings).toMatch(/public\.t has no replica identity/);
    });

    it("delivers changes from before the primary key was added", async () => {
      const { records, summaries } = await capture(
        "CREATE TABLE t (id int); ALTER TABLE t REPLICA IDENTITY FULL",
        ["INSERT INTO t VALUES (NULL); UPDATE t SET id = 1; ALTER TABLE t ADD PRIMARY KEY (id)"],
      );
      expect(summaries).toEqual(["c t", "u t 1"]);
      expect(records.map((record) => columnOf(record, "id").optional)).toEqual([true, true]);
    });
  });

  describe("unchanged TOAST values", () => {
    const long = "k".repeat(2_500);
    const external = ["id", "note", "data", "tags", "counts"].map(
      (name) => `ALTER ${name} SET STORAGE EXTERNAL`,
    );
    const setup = `
      CREATE TABLE t (id text PRIMARY KEY, n int, note text, data bytea, tags text[], counts int[]);
      ALTER TABLE t ${external.join()};
      INSERT INTO t VALUES ('${long}', 0, '${long}', '${long}', '{${long}}', array_fill(7, '{1000}'))`;

    it("become placeholders of the column's type, but stay whole in keys", async () => {
      const options = {
        "unavailable.value.handling.mode": "placeholder",
        "unavailable.value.placeholder": "??",
        "column.truncate.to.1.chars": "public.t.note",
      };
      const { records } = await capture(setup, ["UPDATE t SET n = 1"], options);
      expect(records.map(summary)).toEqual([`r t ${long}`, `u t ${long}`]);
      const unchanged = { note: "??", data: Buffer.from("??"), tags: ["??"], counts: [63, 63] };
      expect(envelopeOf(records[1]).after).toEqual({ id: long, n: 1, ...unchanged });
    });

    it("are taken from the old row under REPLICA IDENTITY FULL", async () => {
      const { records } = await capture(`${setup}; ALTER TABLE t REPLICA IDENTITY FULL`, [
        "UPDATE t SET n = 1",
      ]);
      expect(envelopeOf(records[1]).after).toEqual({ ...envelopeOf(records[0]).after, n: 1 });
    });
  });

  it("follows schema changes that were made before it reads them", async () => {
    const { records } = await capture(
      "CREATE TABLE t (id int PRIMARY KEY, a int, g int GENERATED ALWAYS AS (a) STORED)",
      [
        `INSERT INTO t VALUES (1, 1); ALTER TABLE t DROP g, ADD b date; ALTER TABLE t ALTER a TYPE text;
       INSERT INTO t VALUES (2, 2, '1970-01-02');
       ALTER TABLE t RENAME TO u; DELETE FROM u WHERE id = 1; DROP TABLE u`,
      ],
    );
    expect(records.map(summary)).toEqual(["c t 1", "c t 2", "d u 1", "- u 1"]);
    expect(records.slice(0, 2).map((record) => envelopeOf(record).after)).toEqual([
      { id: 1, a: 1 },
      { id: 2, a: "2", b: 1 },
    ]);
  });

  it("warns if only the partitioned table has REPLICA IDENTITY FULL", async () => {
    const setup = `CREATE TABLE p (id int PRIMARY KEY) PARTITION BY LIST (id);
      CREATE TABLE p0 PARTITION OF p FOR VALUES IN (0); CREATE TABLE p1 PARTITION OF p FOR VALUES IN (1);
      ALTER TABLE p REPLICA IDENTITY FULL; ALTER TABLE p0 REPLICA IDENTITY FULL`;
    const publication = "FOR TABLE p WITH (publish_via_partition_root)";
    await using shop = await ChangeFixture.create(server, setup, publication);
    expect((await shop.run()).warnings).toMatch(/^public\.p has .* its partition public\.p1 does not.*$/);
  });

  it("omits the operations and schemas that it is told to", async () => {
    const setup = `CREATE SCHEMA other; CREATE TABLE other.u AS SELECT 1 AS n;
      CREATE TABLE t (id int PRIMARY KEY, a int, b int); ALTER TABLE t REPLICA IDENTITY FULL`;
    const changes = [
      "INSERT INTO t VALUES (1); UPDATE t SET a = 1; UPDATE t SET b = 1; DELETE FROM t; TRUNCATE t, other.u",
    ];
    const plain = await capture(setup, changes, {
      "schema.exclude.list": "OTHER",
      "skipped.operations": "t",
    });
    expect(plain.summaries.join()).toBe("c t 1,u t 1,u t 1,d t 1,- t 1");
    const { summaries } = await capture(setup, changes, {
      "schema.include.list": "public",
      "skipped.operations": "c",
      "tombstones.on.delete": false,
      "skip.messages.without.change": true,
      "column.include.list": "public.t.(id|a)",
    });
    expect(summaries.join()).toBe("u t 1,d t 1,t t");
  });

  describe("masks", () => {
    const setup = `CREATE TABLE p (id text PRIMARY KEY, card text, name varchar(10), bio text, pin int)
        PARTITION BY HASH (id);
      CREATE TABLE p0 PARTITION OF p FOR VALUES WITH (MODULUS 1, REMAINDER 0);
      ALTER TABLE p0 REPLICA IDENTITY FULL;
      INSERT INTO p VALUES ('a', '4111', 'test', '😀😀😀', 1234)`;

    it("apply to the snapshot, the preview, both row images, keys and partitions", async () => {
      const { records, preview, warnings } = await capture(setup, ["UPDATE p SET pin = 1"], {
        "column.mask.with.3.chars": "public.p.card,.*crad",
        "column.mask.hash.v2.SHA-256.with.salt.pepper": "public.p.id",
        "column.mask.hash.SHA-256.with.salt.pepper": "public.p.name",
        "column.truncate.to.2.chars": "public.p.(bio|card)",
        "column.exclude.list": "public.p.pin",
      });
      const sha = (bytes: Uint8Array): string =>
        createHash("sha256").update("pepper").update(bytes).digest("hex");
      const id = sha(Buffer.from("a"));
      const row = { id, card: "***", name: sha(hex("aced000574000474657374")).slice(0, 10), bio: "😀😀" };
      const [read, update] = records.map(envelopeOf);
      expect([read!.after, envelopeOf(preview[0]).after, update!.before, update!.after]).toEqual([
        row,
        row,
        row,
        row,
      ]);
      expect(records.map(({ key }) => key)).toEqual([{ id }, { id }]);
      expect(warnings).toMatch(/crad in column\.mask\.with\.3\.chars matches no column/);
    });

    it("keep the hashed keys of a short column distinct", async () => {
      const codes = "CREATE TABLE t (id varchar(2) PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 99)";
      const { records } = await capture(codes, [], { "column.mask.hash.v2.SHA-256.with.salt.x": ".*id" });
      expect(new Set(records.map(summary)).size).toBe(99);
      expect(envelopeOf(records[0]).after!.id).toHaveLength(2);
    });

    it("stop the start if they cannot be applied", async () => {
      await using shop = await ChangeFixture.create(server, setup);
      await expect(shop.run({ "column.mask.with.3.chars": ".*pin" })).rejects.toThrow(
        /p0\.pin: it is not a string/,
      );
      await expect(shop.run({ "column.mask.with.3.chars": ".*id" })).rejects.toThrow(/same key/);
      await expect(shop.run({ "column.mask.with.x.chars": ".*card" })).rejects.toThrow(/must have a length/);
      await expect(shop.run({ "column.mask.hash.SHA-9.with.salt.x": ".*card" })).rejects.toThrow(
        /known algorithm/,
      );
      expect(await shop.slot()).toBeUndefined();
    });
  });
});
