// test: the four databases of the JDBC connectors behind one interface.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync, type SQLInputValue } from "node:sqlite";
import { nextDatabaseName, type Session, type TestDatabase } from "./database-server.ts";
import { missingMariadb, missingMysql, startMariadb, startMysql } from "./mysql.ts";
import { missingPostgres, startPostgres } from "./postgres.ts";

export type DatabaseName = "PostgreSQL" | "MySQL" | "MariaDB" | "SQLite";

export interface Databases extends AsyncDisposable {
  /** 0 for SQLite. */
  readonly port: number;
  createDatabase(): Promise<TestDatabase>;
}

export interface DatabaseKind {
  readonly name: DatabaseName;
  readonly dialect: "postgresql" | "mysql" | "sqlite";
  readonly missing: string | null;
  start(): Promise<Databases>;
}

function sqliteSession(file: string): Session {
  const database = new DatabaseSync(file, { timeout: 10_000 });
  return {
    async sql(text, values = []) {
      if (/^\s*SELECT/.test(text) || values.length > 0) {
        return database
          .prepare(text)
          .all(...(values as SQLInputValue[]))
          .map((row) => ({ ...row }));
      }
      database.exec(text);
      return [];
    },
    [Symbol.asyncDispose]: async () => database[Symbol.dispose](),
  };
}

async function startSqlite(): Promise<Databases> {
  const folder = mkdtempSync(join(tmpdir(), "ottla-sqlite-"));
  return {
    port: 0,
    async createDatabase() {
      const name = nextDatabaseName();
      const file = join(folder, `${name}.db`);
      const url = `jdbc:sqlite:${file}`;
      const session = async (): Promise<Session> => sqliteSession(file);
      return { ...sqliteSession(file), name, url, configFor: () => ({ "connection.url": url }), session };
    },
    [Symbol.asyncDispose]: async () => rmSync(folder, { recursive: true }),
  };
}

const plain = { tls: false };

export const databaseKinds: readonly DatabaseKind[] = [
  { name: "PostgreSQL", dialect: "postgresql", missing: missingPostgres, start: () => startPostgres(plain) },
  { name: "MySQL", dialect: "mysql", missing: missingMysql, start: () => startMysql() },
  { name: "MariaDB", dialect: "mysql", missing: missingMariadb, start: () => startMariadb(plain) },
  { name: "SQLite", dialect: "sqlite", missing: null, start: startSqlite },
];
