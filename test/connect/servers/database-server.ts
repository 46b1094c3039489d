// test: what PostgreSQL, MySQL and MariaDB look like to a test.
import type { Certificates } from "./certificates.ts";

/**
 * `reader` has only SELECT, and on PostgreSQL also REPLICATION. `writer` can create tables and change rows.
 * `admin` is the superuser, and is meant for the test itself.
 */
export type Role = "reader" | "writer" | "admin";

/** The password of all roles. It needs escaping in a URL. */
export const password = "s3cr&t p@ss";

export type Rows = Record<string, unknown>[];

export interface Session extends AsyncDisposable {
  /** Without `values`, the text can have several statements; the rows are those of the last one. */
  sql(text: string, values?: readonly unknown[]): Promise<Rows>;
}

/** An empty database. Its `sql` runs as `admin`, in the server's time zone. */
export interface TestDatabase extends Session {
  readonly name: string;
  /** For `connection.url`. */
  readonly url: string;
  /** `connection.url`, `connection.user` and `connection.password`. `port` is that of a relay. */
  configFor(role: Role, port?: number): Record<string, string>;
  /** Another connection, for example to hold a transaction open. */
  session(role?: Role): Promise<Session>;
}

export interface DatabaseServer extends AsyncDisposable {
  readonly port: number;
  /** Clients can use TLS, but do not have to. */
  readonly certificates: Certificates;
  createDatabase(name?: string): Promise<TestDatabase>;
  /** Stops the server and starts it again on the same port. Open sessions are lost. */
  restart(): Promise<void>;
}

export interface DatabaseServerOptions {
  /** @default true */
  readonly tls?: boolean;
  /** Settings of the server, such as `max_prepared_transactions=5`. */
  readonly settings?: readonly string[];
}

let databases = 0;

/** `open` connects to the database, which exists already. */
export function testDatabase(
  scheme: string,
  port: number,
  name: string,
  open: (role: Role) => Promise<Session>,
): TestDatabase {
  let shared: Promise<Session> | null = null;
  const urlAt = (at: number): string => `jdbc:${scheme}://127.0.0.1:${at}/${name}`;
  return {
    name,
    url: urlAt(port),
    configFor: (role, at = port) => ({
      "connection.url": urlAt(at),
      "connection.user": role,
      "connection.password": password,
    }),
    session: (role = "admin") => open(role),
    sql: async (text, values) => await (await (shared ??= open("admin"))).sql(text, values),
    /** Closes the connection of `sql`. The next call opens a new one. */
    [Symbol.asyncDispose]: async () => {
      const session = await shared;
      shared = null;
      await session?.[Symbol.asyncDispose]();
    },
  };
}

export function nextDatabaseName(): string {
  return `shop${++databases}`;
}
