// test: a write statement that SQLite has prepared before behaves like a new one.
import { expect, it } from "vitest";
import { SqliteDatabase } from "./sqlite-database.ts";

it("repeats a statement with other values, after a failure and after a schema change", async () => {
  await using database = await SqliteDatabase.open(":memory:", true);
  const insert = (...values: unknown[]) => database.execute("INSERT INTO t (b, a) VALUES ($2, $1)", values);
  await database.execute("CREATE TABLE t (a PRIMARY KEY, b)");
  await insert(1n, "x");
  await expect(insert(1n, "y")).rejects.toThrow("UNIQUE");
  await expect(insert(2n)).rejects.toThrow("no value for $2");
  await insert(2n, null);
  await database.query("ALTER TABLE t RENAME TO before");
  await database.query("CREATE TABLE t (b, c DEFAULT 7, a)");
  expect(await insert(3n, "z")).toEqual({ rows: 1 });
  expect(await database.query("SELECT * FROM before")).toEqual([
    { a: 1, b: "x" },
    { a: 2, b: null },
  ]);
  expect(await database.query("SELECT * FROM t")).toEqual([{ a: 3, b: "z", c: 7 }]);
});
