// test: rows of PostgreSQL, MariaDB and SQLite as records, and records as rows, on real databases.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { Source, SourceOffset } from "../../connect/connector.ts";
import type { Database } from "../../connect/connectors/jdbc/database.ts";
import { jdbcSink } from "../../connect/connectors/jdbc/jdbc-sink.ts";
import { jdbcSource } from "../../connect/connectors/jdbc/jdbc-source.ts";
import { openDatabase } from "../../connect/connectors/jdbc/open-database.ts";
import type { SinkRecord } from "../../connect/record.ts";
import { tryOut } from "../../connect/try-out.ts";
import { skipWhen } from "../parts/missing.ts";
import { missingMariadb, missingPostgres, startMariadb, startPostgres, type TestServer } from "./servers.ts";

const folder = mkdtempSync(join(tmpdir(), "ottla-jdbc-"));
afterAll(() => rmSync(folder, { recursive: true }));

const kinds = [
  {
    kind: "PostgreSQL",
    missing: missingPostgres,
    start: startPostgres,
    serial: "BIGSERIAL",
    time: "TIMESTAMPTZ",
  },
  {
    kind: "MariaDB",
    missing: missingMariadb,
    start: startMariadb,
    serial: "BIGINT AUTO_INCREMENT",
    time: "DATETIME(6)",
  },
  {
    kind: "SQLite",
    missing: null,
    start: async (): Promise<TestServer> => ({
      port: 0,
      url: `jdbc:sqlite:${join(folder, "shop.db")}`,
      [Symbol.asyncDispose]: async () => {},
    }),
    serial: "INTEGER",
    time: "TEXT",
  },
];

for (const one of kinds) describe(one.kind, skipWhen(one.missing), () => testDatabase(one));

function testDatabase({ start, serial, time, kind }: (typeof kinds)[number]): void {
  let server: TestServer;
  let database: Database;
  const open = (): Promise<Database> => openDatabase(server.url, { user: "app", password: null });
  const connection = () => ({ "connection.url": server.url, "connection.user": "app" });

  beforeAll(async () => {
    server = await start();
    database = await open();
  });

  afterAll(async () => {
    await database?.[Symbol.asyncDispose]();
    await server?.[Symbol.asyncDispose]();
  });

  const read = (options: object, offset?: SourceOffset) =>
    tryOut(jdbcSource, {
      options: { ...connection(), "topic.prefix": "db.", ...options },
      ...(offset === undefined ? {} : { offset }),
    });

  it("gives new rows by their number, in order and once", async () => {
    await database.query(
      `CREATE TABLE orders (id ${serial} PRIMARY KEY, card VARCHAR(40), amount DECIMAL(10, 2))`,
    );
    for (let id = 1; id <= 5; id++) {
      await database.query("INSERT INTO orders (id, card, amount) VALUES ($1, $2, $3)", [
        id,
        `card ${id}`,
        "12.50",
      ]);
    }
    const options = {
      mode: "incrementing",
      "table.whitelist": "orders",
      "batch.max.rows": 2,
      "numeric.mapping": "best_fit",
    };
    const first = await read(options);
    expect(first.records.map(({ value }) => value)).toEqual(
      [1, 2, 3, 4, 5].map((id) => ({ id, card: `card ${id}`, amount: 12.5 })),
    );
    expect(first.records[0]!.topic).toBe("db.orders");
    expect(first.offset).toEqual({ incrementing: 5 });
    expect((await read(options, first.offset!)).records).toEqual([]);
    await database.query("INSERT INTO orders (id, card) VALUES (6, 'new')");
    expect((await read(options, first.offset!)).records).toMatchObject([
      { value: { id: 6, card: "new", amount: null } },
    ]);
  });

  it("gives changed rows by their time, also many with the same time", async () => {
    await database.query(
      `CREATE TABLE prices (id ${serial} PRIMARY KEY, price INT, changed ${time} NOT NULL)`,
    );
    for (let id = 1; id <= 7; id++) {
      const at = id <= 5 ? "2026-01-17 08:00:00.123456" : `2026-01-17 08:00:0${id}`;
      await database.query("INSERT INTO prices (id, price, changed) VALUES ($1, $2, $3)", [id, id, at]);
    }
    const options = {
      mode: "timestamp",
      "table.whitelist": "prices",
      "timestamp.column.name": "changed",
      "batch.max.rows": 2,
    };
    const first = await read(options);
    const ids = (found: typeof first): unknown[] =>
      found.records.map(({ value }) => (value as { id: number }).id);
    expect(ids(first).sort()).toEqual([1, 2, 3, 4, 5, 6, 7]);
    expect(first.records.filter(({ offset }) => offset !== undefined)).toHaveLength(3);
    expect(ids(await read(options, first.offset!))).toEqual([]);
    await database.query("UPDATE prices SET price = 50, changed = '2026-01-17 09:00:00' WHERE id = 5");
    expect(ids(await read(options, first.offset!))).toEqual([5]);
    const both = { ...options, mode: "timestamp+incrementing", "incrementing.column.name": "id" };
    expect(ids(await read(both))).toEqual([1, 2, 3, 4, 6, 7, 5]);
  });

  // SQLite has one writer at a time, so no transaction commits late there.
  if (kind !== "SQLite") {
    it("loses no row whose transaction commits late", async () => {
      await database.query(`CREATE TABLE late (id ${serial} PRIMARY KEY, name VARCHAR(10))`);
      await using slow = await open();
      const inserted = Promise.withResolvers<void>();
      const commit = Promise.withResolvers<void>();
      const transaction = slow.transaction(async () => {
        await slow.query("INSERT INTO late (name) VALUES ('first')");
        inserted.resolve();
        await commit.promise;
      });
      await inserted.promise;
      await database.query("INSERT INTO late (name) VALUES ('second')");
      const reading = read({ mode: "incrementing", "table.whitelist": "late" });
      // The reader has to wait for it. If it does not, it is done long before this.
      setTimeout(commit.resolve, 300);
      await transaction;
      const { records } = await reading;
      expect(records.map(({ value }) => (value as { name: string }).name)).toEqual(["first", "second"]);
    });
  }

  it("names a table or column that is not there before the connector starts", async () => {
    const check = (jdbcSource as Source).definition.check!;
    const given = async (options: object) => {
      const { needOptions, configTexts } = await import("../../connect/options.ts");
      const texts = configTexts({ ...connection(), "topic.prefix": "db.", mode: "incrementing", ...options });
      return await check({
        options: needOptions(jdbcSource.options, texts),
        signal: new AbortController().signal,
      });
    };
    expect(await given({ "table.whitelist": "ordres" })).toMatchObject({
      "table.whitelist": expect.stringContaining("orders"),
    });
    const wrong = await given({ "table.whitelist": "orders", "incrementing.column.name": "nr" });
    expect(wrong).toMatchObject({
      "incrementing.column.name": expect.stringContaining("it has id, card, amount"),
    });
    expect(await given({ "table.whitelist": "orders" })).toEqual({});
  });

  const write = (options: object, records: readonly Partial<SinkRecord>[]) =>
    tryOut(jdbcSink, { options: { ...connection(), ...options }, records });
  const all = async (table: string) => await database.query(`SELECT * FROM ${table} ORDER BY 1`);

  it("adds, changes and deletes rows, and creates the table", async () => {
    const options = {
      "insert.mode": "upsert",
      "pk.mode": "record_key",
      "pk.fields": "id",
      "delete.enabled": true,
      "auto.create": true,
      "auto.evolve": true,
      "table.name.format": "people",
    };
    await write(options, [
      { key: 1, value: { name: "Gregor", age: 23 } },
      { key: 2, value: { name: "Grete", age: 17 } },
      { key: 1, value: { name: "Gregor Samsa", age: 23 } },
      { key: 3, value: { name: "Karl", age: 16 } },
    ]);
    await write(options, [
      { key: 3, value: null },
      { key: 2, value: { name: "Grete", age: 18, city: "Prague" } },
    ]);
    expect(await all("people")).toMatchObject([
      { id: 1, name: "Gregor Samsa", age: 23, city: null },
      { id: 2, name: "Grete", age: 18, city: "Prague" },
    ]);
  });

  it("refuses only the records that do not fit, and says why", async () => {
    await database.query("CREATE TABLE strict_rows (id INT PRIMARY KEY, name VARCHAR(5) NOT NULL)");
    const options = { "table.name.format": "strict_rows" };
    const { rejected } = await write(options, [
      { value: { id: 1, name: "a" } },
      { value: { id: 2, name: null } },
      { value: { id: 1, name: "again" } },
      { value: { id: 3, name: "c" } },
      { value: "no fields" },
    ]);
    expect(await all("strict_rows")).toMatchObject([{ id: 1 }, { id: 3 }]);
    expect(rejected.map(({ record }) => record.offset).sort()).toEqual([1, 2, 4]);
    await expect(write(options, [{ value: { id: 9, nome: "x" } }])).rejects.toThrow(
      "the table strict_rows has no column nome; it has id, name; set auto.evolve=true",
    );
  });

  it("keeps offsets with the rows, if that is asked for", async () => {
    const options = { "exactly.once": true, "auto.create": true, "table.name.format": "counted" };
    await write(options, [{ value: { id: 1 } }, { value: { id: 2 } }]);
    // The same records come again after a crash before their offsets were committed.
    await write(options, [{ value: { id: 1 } }, { value: { id: 2 } }, { value: { id: 3 } }]);
    expect(await all("counted")).toMatchObject([{ id: 1 }, { id: 2 }, { id: 3 }]);
    expect(await all("ottla_offsets")).toMatchObject([{ topic: "tried-out", part: 0, next_offset: 3 }]);
  });
}
