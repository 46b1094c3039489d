// test: a column follows the type of its field, and a deliberate difference between them stays.
import { describe, expect, it } from "vitest";
import { type OpenSink, recordsOf, SinkFixture } from "../../../../test/connect/jdbc-sink-fixture.ts";
import { databaseKinds } from "../../../../test/connect/servers/databases.ts";
import { struct } from "../../../../test/connect/struct.ts";
import { skipWhen } from "../../../../test/parts/missing.ts";
import { debezium } from "../../../data/logical-types.ts";
import { Decimal, decimalName, type Schema } from "../../../data/schema.ts";
import type { SinkRecord } from "../../../record.ts";

const copying = { "insert.mode": "upsert", "pk.mode": "record_key", "delete.enabled": true };
const evolving = { ...copying, "auto.create": true, "auto.evolve": true };
const soon = { timeout: 30_000 };

type Cell = number | string | readonly [value: unknown, schema: Schema];

function structOf(cells: Record<string, Cell>, name: string): [Record<string, unknown>, Schema] {
  const typed = Object.entries(cells).map(([field, cell]) => {
    const plain: Schema = { type: typeof cell === "number" ? "int32" : "string" };
    return { field, data: typeof cell === "object" ? cell : ([cell, plain] as const) };
  });
  const part = (at: 0 | 1) => Object.fromEntries(typed.map(({ field, data }) => [field, data[at]]));
  return [part(0), struct(part(1) as Record<string, Schema>, name)];
}

/** An unwrapped change event, or without `cells` a tombstone. */
function row(id: Cell, cells?: Record<string, Cell>, more?: Partial<SinkRecord>): Partial<SinkRecord> {
  const [key, keySchema] = structOf({ id }, "t.Key");
  const [value, valueSchema] = cells ? structOf({ id, ...cells }, "t.Value") : [null, null];
  return { key, keySchema, value, valueSchema, ...more };
}

const former = { headers: [{ key: "__ottla.former.key", value: true, schema: null }] };

async function flagsOf(open: OpenSink): Promise<string[]> {
  await open.writer.tick!();
  return open.flags().map(({ id }) => id);
}

async function repair(sink: SinkFixture, open: OpenSink, id: string): Promise<void> {
  expect(await flagsOf(open)).toEqual([id]);
  await sink.db.sql(open.flags()[0]!.repair!);
  await expect.poll(() => flagsOf(open), soon).toEqual([]);
}

async function create(sink: SinkFixture, columns: string): Promise<void> {
  await sink.db.sql(`CREATE TABLE t (${columns})`);
  if (sink.kind.dialect === "postgresql") await sink.db.sql("ALTER TABLE t OWNER TO writer");
}

const byN = "SELECT id, n FROM t ORDER BY n";

function everywhere(sink: SinkFixture): void {
  it("keeps a decimal column for as long as text is only another spelling of its values", async () => {
    await sink.write(evolving, [
      row(1, {
        n: [new Decimal(1025n, 2), { type: "bytes", name: decimalName, parameters: { scale: "2" } }],
      }),
    ]);
    await sink.write(evolving, [row(2, { n: "9.50" })]);
    const ids = async () => (await sink.db.sql(byN)).map(({ id }) => Number(id));
    if (sink.kind.dialect !== "sqlite") expect(await ids()).toEqual([2, 1]);
    await sink.write(evolving, [row(3, { n: "8.00" }), row(4, { n: "7.5" })]);
    expect(await sink.db.sql("SELECT n FROM t WHERE id = 4")).toEqual([{ n: "7.5" }]);
  });

  if (sink.kind.dialect === "postgresql")
    it("writes such text to the user's own decimal columns", async () => {
      await create(sink, "id int PRIMARY KEY, n numeric(12, 4), m money");
      const decimal: Cell = [
        new Decimal(1025n, 2),
        { type: "bytes", name: decimalName, parameters: { scale: "2" } },
      ];
      const rows = [
        row(1, { n: decimal, m: decimal }),
        row(2, { n: "2.50", m: "2.50" }),
        row(3, { n: "NAN", m: "0.00" }),
      ];
      expect((await sink.write(copying, rows)).flags()).toEqual([]);
      expect((await sink.db.sql(byN)).map(({ n }) => n)).toEqual(["2.5000", "10.2500", "NaN"]);
    });

  it("follows a change that it was stopped for, although every value fits", async () => {
    await sink.write(evolving, [row(7, { n: 1, doc: ['{"a":1}', debezium.json] })]);
    const doc = '{"b":1,   "a":2}';
    const { flags } = await sink.write(evolving, [row("8", { n: 2, doc })]);
    expect(await sink.db.sql("SELECT id, doc FROM t WHERE n = 2")).toEqual([{ id: "8", doc }]);
    const ids = ["007", "a", "A", "a "];
    await sink.write(
      evolving,
      ids.map((id, at) => row(id, { n: 3 + at, doc: "no JSON" })),
    );
    expect([await sink.rows(byN), flags()]).toEqual([["7|1", "8|2", "007|3", "a|4", "A|5", "a |6"], []]);
  });

  it("changes a column once when two tasks interleave and replay old and new records", async () => {
    await using one = await sink.open(evolving);
    await using two = await sink.open(evolving);
    await one.writer.write(recordsOf([row(1, { zip: 10115 })]));
    for (const first of [1, 3]) {
      const mixed = (id: number) => recordsOf([row(id, { zip: "01067" }), row(id + 1, { zip: id })], first);
      const writing = one.writer.write(mixed(2));
      // SQLite blocks the thread while it waits for a lock.
      if (sink.kind.dialect === "sqlite") await writing;
      await Promise.all([writing, two.writer.write(mixed(4))]);
    }
    const replayed = await sink.write(evolving, [row(1, { zip: 10115 })]);
    expect(await sink.rows()).toEqual(["1|10115", "2|01067", "3|2", "4|01067", "5|4"]);
    expect([one, two, replayed].flatMap(({ warnings }) => warnings)).toHaveLength(1);
  });

  it("creates a text column for a first batch that has JSON and text", async () => {
    await sink.write(evolving, [row(1, { doc: '{"b":1,   "a":2}' }), row(2, { doc: ["1", debezium.json] })]);
    expect(await sink.rows()).toEqual(['1|{"b":1,   "a":2}', "2|1"]);
  });

  it.each([copying, evolving])("leaves the types that a user has chosen (%#)", async (options) => {
    const uuid = sink.kind.dialect === "postgresql" ? "UUID" : "CHAR(36)";
    await create(sink, `id INT PRIMARY KEY, price NUMERIC(9, 2), doc JSON, at DATE, code ${uuid}`);
    const cells = { price: "1.5", doc: '{"b":1,  "a":2}', at: "2026-01-02", code: crypto.randomUUID() };
    // Even the source's move to the column's own type, and a replay across it, changes nothing.
    const records = [row("42", cells), row(43, cells), row("44", cells)];
    for (const _ of ["start", "restart"]) {
      const { flags, warnings, rejected } = await sink.write(options, records);
      expect([flags(), warnings, rejected]).toEqual([[], [], {}]);
    }
    expect(await sink.db.sql("SELECT id FROM t ORDER BY 1")).toEqual([{ id: 42 }, { id: 43 }, { id: 44 }]);
  });

  it("holds back only the changed table without auto.evolve, and names the statement", async () => {
    await sink.db.sql("CREATE TABLE t (id INT PRIMARY KEY, n INT); CREATE TABLE u (id INT PRIMARY KEY)");
    await using open = await sink.open(copying);
    const later = [row("7.0", { n: 2 }), row(1, {}, { topic: "u" })];
    await open.writer.write(recordsOf([row(7, { n: 1 }), ...later]));
    expect([await sink.rows(), await sink.rows("SELECT * FROM u")]).toEqual([["7|1"], ["1"]]);
    await repair(sink, open, "changed-type:t:id");
    expect(await sink.rows(byN)).toEqual(["7|1", "7.0|2"]);
  });

  it("is reminded of the change by its flag after a restart", async () => {
    await sink.db.sql("CREATE TABLE t (id INT PRIMARY KEY, n INT); INSERT INTO t VALUES (7, 1)");
    await using open = await sink.open(copying, undefined, ["changed-type:t:id"]);
    await open.writer.write(recordsOf([row("7.0", { n: 2 })]));
    expect([await flagsOf(open), await sink.rows()]).toEqual([["changed-type:t:id"], ["7|1"]]);
  });

  it.each([row("007", { n: 2 }), row("007")])(
    "keeps leading zeros after a missed change (%#)",
    async (it) => {
      await sink.db.sql("CREATE TABLE t (id INT PRIMARY KEY, n INT); INSERT INTO t VALUES (7, 1)");
      await using open = await sink.open(copying);
      await open.writer.write(recordsOf([it]));
      await repair(sink, open, "narrow-column:t:id");
      expect(await sink.rows(byN)).toEqual(it.value ? ["7|1", "007|2"] : ["7|1"]);
    },
  );

  it("skips the deletes of former keys that the column cannot hold", async () => {
    const deletes = ["007", "abc"].map((id) => row(id, undefined, former));
    const { flags, rejected } = await sink.write(evolving, [row(7, { n: 1 })]);
    const later = await sink.write(evolving, deletes);
    expect([flags(), rejected, later.flags(), later.rejected]).toEqual([[], {}, [], {}]);
    expect(await sink.db.sql("SELECT id FROM t")).toEqual([{ id: 7 }]);
  });

  it("flags the delete of a former key only if another partition has overtaken it", async () => {
    const current = (timestamp: number) => row("7", { n: 1 }, { timestamp, partition: 1 });
    const deletion = row(7, undefined, { ...former, timestamp: 2 });
    const inOrder = await sink.write(evolving, [current(1), deletion, current(3)]);
    expect([inOrder.flags(), await sink.rows()]).toEqual([[], ["7|1"]]);
    const overtaken = await sink.write(evolving, [current(1), current(3), deletion]);
    expect(overtaken.flags().map(({ id }) => id)).toEqual(["former-keys:t"]);
  });

  it("neither rounds nor skips a changed type with errors.tolerance=all", async () => {
    const options = { ...evolving, "errors.tolerance": "all" };
    await sink.write(options, [row(1, { zip: 1 })]);
    const { rejected } = await sink.write(options, [row(2, { zip: "01067" })]);
    expect([rejected, await sink.rows()]).toEqual([{}, ["1|1", "2|01067"]]);
  });

  it("offers the options that discard values only as ways to accept a flag", async () => {
    await sink.db.sql("CREATE TABLE t (id INT PRIMARY KEY, body TEXT)");
    const lacking = row(1, { body: "__debezium_unavailable_value" });
    const flags = [
      ...(await sink.write(copying, [lacking])).flags(),
      ...(await sink.write({}, [lacking])).flags(),
      ...(await sink.write(copying, [row(2, {}, { key: null })])).flags(),
    ];
    expect(flags.map(({ repair, accepts }) => [repair, accepts])).toEqual(Array(3).fill([undefined, true]));
  });
}

function onServers(sink: SinkFixture): void {
  it("widens a type before a value needs it, and never narrows it", async () => {
    await sink.write(evolving, [row(1, { at: [1, debezium.date] })]);
    const wide = row([2, { type: "int64" }], { at: [0, debezium.microTimestamp] });
    const { warnings } = await sink.write(evolving, [wide, row(1, { at: [1, debezium.date] }), wide]);
    expect(warnings).toEqual([
      expect.stringMatching(/"id".* BIGINT/),
      expect.stringMatching(/"at".* (TIMESTAMP|DATETIME)/),
    ]);
  });

  it("names the statement if it lacks the privilege", async () => {
    await sink.db.sql("CREATE TABLE t (id INT PRIMARY KEY, n INT)");
    if (sink.kind.dialect === "mysql")
      await sink.db.sql(`REVOKE ALTER ON ${sink.db.name}.* FROM writer@'127.0.0.1'`);
    await using open = await sink.open(evolving);
    await open.writer.write(recordsOf([row(7, { n: 1 }), row("7.0", { n: 2 })]));
    await repair(sink, open, "changed-type:t:id");
    expect(await sink.rows(byN)).toEqual(["7|1", "7.0|2"]);
  });

  const obstacles = [
    ["CREATE TABLE fan (id INT, CONSTRAINT fan_key FOREIGN KEY (id) REFERENCES t (id))", "DROP TABLE fan"],
    ...(sink.kind.dialect === "postgresql" ? [["CREATE VIEW fan AS TABLE t", "DROP VIEW fan"]] : []),
  ];

  it.each(obstacles)("names what is in the way, and continues once it is gone: %s", async (add, drop) => {
    await create(sink, "id INT PRIMARY KEY, n INT");
    await sink.db.sql(add!);
    await using open = await sink.open(evolving);
    const large = row([8, { type: "int64" }], { n: 2 });
    await open.writer.write(recordsOf([row(7, { n: 1 }), large, row("007", { n: 3 })]));
    expect([await flagsOf(open), await sink.rows()]).toEqual([["changed-type:t:id"], ["7|1", "8|2"]]);
    expect(open.flags()).toEqual([{ id: "changed-type:t:id", problem: expect.stringContaining("fan") }]);
    await sink.db.sql(drop!);
    await expect.poll(() => flagsOf(open), soon).toEqual([]);
    expect(await sink.rows(byN)).toEqual(["7|1", "8|2", "007|3"]);
  });

  it("flags a key whose text differs between the database and the sink", async () => {
    await sink.write(evolving, [row([500_000, debezium.microTimestamp], {})]);
    const { flags } = await sink.write(evolving, [row("soon", {})]);
    expect(flags().map(({ id }) => id)).toEqual(["former-keys:t"]);
  });
}

function inSqlite(sink: SinkFixture): void {
  it.each([copying, evolving])("keeps children, indexes, triggers and views (%#)", async (options) => {
    await sink.db.sql(`CREATE TABLE t (id INTEGER PRIMARY KEY, -- the shop's code
        [n] INTEGER NOT NULL, twice INT AS (2 * n));
      CREATE TABLE child (id INT REFERENCES t (id) ON DELETE CASCADE); CREATE TABLE log (n);
      CREATE UNIQUE INDEX once ON t (n); CREATE VIEW v AS SELECT * FROM t;
      CREATE TRIGGER logs AFTER INSERT ON t BEGIN INSERT INTO log VALUES (new.n); END`);
    await using open = await sink.open(options);
    await open.writer.write(recordsOf([row(7, { n: 1 })]));
    await sink.db.sql("INSERT INTO child VALUES (7)");
    await open.writer.write(recordsOf([row("007", { n: 2 })], 1));
    if (options === copying) await repair(sink, open, "changed-type:t:id");
    await open.writer.write(recordsOf([row("8", { n: "03" })], 2));
    if (options === copying) await repair(sink, open, "changed-type:t:n");
    const all = () => Promise.all(["v", "child", "log"].map((name) => sink.rows(`SELECT * FROM ${name}`)));
    expect(await all()).toEqual([["7|1|2", "007|2|4", "8|03|6"], ["7"], ["1", "2", "03"]]);
    await expect(sink.db.sql("INSERT INTO t VALUES (9, 1)")).rejects.toThrow("UNIQUE");
    await open.writer.write(recordsOf([row("7")], 3));
    expect(await sink.rows("SELECT * FROM child")).toEqual([]);
  });

  it("keeps the table if the copy fails", async () => {
    await sink.db.sql("CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT)");
    const { flags } = await sink.write(evolving, [row(7, {}), row("007", {})]);
    expect(flags()).toEqual([{ id: "changed-type:t:id", problem: expect.stringContaining("AUTOINCREMENT") }]);
    expect(await sink.rows()).toEqual(["7"]);
  });
}

for (const kind of databaseKinds) {
  describe(kind.name, { ...skipWhen(kind.missing), timeout: 90_000 }, () => {
    const sink = new SinkFixture(kind);
    everywhere(sink);
    (kind.dialect === "sqlite" ? inSqlite : onServers)(sink);
  });
}
