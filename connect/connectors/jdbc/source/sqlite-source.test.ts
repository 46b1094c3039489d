// test: jdbc-source warns when a long read blocks the writers of a SQLite file.
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { expect, test } from "vitest";
import { temporaryFolder } from "../../../../test/connect/file-tasks.ts";
import { tryOut } from "../../../try-out.ts";
import { jdbcSource } from "./jdbc-source.ts";

test.each([
  ["delete", [expect.stringContaining("journal_mode=WAL")]],
  ["wal", []],
])("a bulk read with journal_mode=%s warns only if it blocks writers", async (journal, expected) => {
  const file = join(temporaryFolder(), "a.db");
  using db = new DatabaseSync(file);
  db.exec(`PRAGMA journal_mode = ${journal}; CREATE TABLE t (id INTEGER PRIMARY KEY);
    WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1500)
    INSERT INTO t SELECT i FROM n`);
  const options = { "connection.url": `jdbc:sqlite:${file}`, mode: "bulk", "topic.prefix": "db." };
  const { records, warnings } = await tryOut(jdbcSource, { options });
  expect([records.length, warnings]).toEqual([1_500, expected]);
});
