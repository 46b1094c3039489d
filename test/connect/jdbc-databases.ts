// test: the four databases of jdbc-source, and polling them without a worker.
import { afterAll, beforeAll } from "vitest";
import type { SourceOffset, SourceRecord } from "../../connect/connector.ts";
import { jdbcSource } from "../../connect/connectors/jdbc/source/jdbc-source.ts";
import { unstoredFlags } from "../../connect/flags.ts";
import { configTexts, requireOptions } from "../../connect/options.ts";
import type { TestDatabase } from "./servers/database-server.ts";
import { databaseKinds as allKinds, type Databases } from "./servers/databases.ts";
import { missingMariadb, missingMysql, startMariadb, startMysql } from "./servers/mysql.ts";
import { missingPostgres, startPostgres } from "./servers/postgres.ts";

const startSqlite = (): Promise<Databases> => allKinds.find(({ name }) => name === "SQLite")!.start();

const mysqlTypes = { serial: "BIGINT AUTO_INCREMENT", local: "DATETIME(6)", now: "NOW(6)" };

/** `local` is a timestamp without a zone, and `now` the time for it: the server's, which is UTC in SQLite. */
export const databaseKinds = {
  PostgreSQL: {
    missing: missingPostgres,
    start: () => startPostgres({ settings: ["max_prepared_transactions=5"] }),
    serial: "BIGSERIAL",
    local: "TIMESTAMP",
    now: "now()",
  },
  MariaDB: { missing: missingMariadb, start: () => startMariadb(), ...mysqlTypes },
  MySQL: { missing: missingMysql, start: () => startMysql(), ...mysqlTypes },
  SQLite: { missing: null, start: startSqlite, serial: "INTEGER", local: "TEXT", now: "CURRENT_TIMESTAMP" },
};

export type DatabaseKind = (typeof databaseKinds)[keyof typeof databaseKinds];

/** Runs a server for the tests of the enclosing `describe`. */
export function useServer<T extends AsyncDisposable>(start: () => Promise<T>): () => T {
  let server: T;
  beforeAll(async () => {
    server = await start();
  }, 200_000);
  afterAll(() => server?.[Symbol.asyncDispose]());
  return () => server;
}

/** Polls the first table of a configuration as the user `reader`, and keeps the offset between polls. */
export class Poller {
  offset: SourceOffset = {};
  /** The index of the source partition to read. */
  partition = 0;
  stalled: string | null = null;
  /** Runs while the poll is suspended. */
  afterBatch: () => Promise<void> = async () => {};
  readonly warnings = new Set<string>();
  readonly flags = unstoredFlags((problem) => this.warnings.add(problem));
  readonly rejections: string[] = [];
  readonly stopping = new AbortController();
  readonly #context;

  constructor(database: TestDatabase, config: Readonly<Record<string, unknown>>) {
    const texts = configTexts({ ...database.configFor("reader"), "topic.prefix": "db.", ...config });
    this.#context = {
      options: requireOptions(jdbcSource.options, texts),
      signal: this.stopping.signal,
      warn: (message: string) => void this.warnings.add(message),
    };
  }

  async check(): Promise<unknown> {
    return await jdbcSource.definition.check!(this.#context);
  }

  async partitions(): Promise<readonly Readonly<Record<string, unknown>>[]> {
    return await jdbcSource.definition.partitions!(this.#context);
  }

  /** Stops after `batches`, as a task does between two batches. */
  async records(batches = Number.POSITIVE_INFINITY): Promise<SourceRecord[]> {
    const records: SourceRecord[] = [];
    let count = 0;
    for await (const batch of jdbcSource.definition.read({
      ...this.#context,
      flags: this.flags,
      offset: this.offset,
      partition: (await this.partitions()).at(this.partition)!,
      stalled: (reason: string | null) => {
        this.stalled = reason;
      },
      reject: (reason: string) => void this.rejections.push(reason),
    } as never)) {
      for (const record of batch as SourceRecord[]) {
        this.offset = record.offset ?? this.offset;
        if (record.value !== undefined) records.push(record);
      }
      await this.afterBatch();
      if (++count >= batches) break;
    }
    return records;
  }

  async values(batches?: number): Promise<Record<string, unknown>[]> {
    return (await this.records(batches)).map(({ value }) => value as Record<string, unknown>);
  }

  async ids(batches?: number): Promise<unknown[]> {
    return (await this.values(batches)).map(({ id }) => id);
  }
}
