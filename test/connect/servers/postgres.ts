// test: PostgreSQL, set up for logical replication: Debian's, or version 18 from conda-forge if
// OTTLA_POSTGRES is 18.

import { globSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import pg from "pg";
import { freePort } from "../../../base/real/free-ports.ts";
import { makeCertificates } from "./certificates.ts";
import {
  type DatabaseServer,
  type DatabaseServerOptions,
  nextDatabaseName,
  password,
  type Role,
  type Session,
  testDatabase,
} from "./database-server.ts";
import {
  giveAway,
  install,
  run,
  ServerProcess,
  serverFolder,
  serverTimeZone,
  unprivileged,
} from "./server.ts";

export interface PostgresBuild {
  readonly bin: string;
  /** Why it is not installed, for `skipWhen`. */
  readonly missing: string | null;
}

export function postgres18(): PostgresBuild {
  const { folder, missing } = install("postgres-18");
  return { bin: join(folder, "bin"), missing };
}

function debianBuild(): PostgresBuild {
  const [bin = ""] = globSync("/usr/lib/postgresql/*/bin");
  return { bin, missing: bin === "" ? "PostgreSQL is not installed (apt-get install postgresql)" : null };
}

export const defaultBuild: PostgresBuild = process.env.OTTLA_POSTGRES === "18" ? postgres18() : debianBuild();

export const missingPostgres: string | null = defaultBuild.missing;

const grants = `
  GRANT CREATE ON SCHEMA public TO writer;
  ALTER DEFAULT PRIVILEGES FOR ROLE admin, writer GRANT SELECT ON TABLES TO reader;
  ALTER DEFAULT PRIVILEGES GRANT SELECT, INSERT, UPDATE, DELETE, TRUNCATE ON TABLES TO writer;
  ALTER DEFAULT PRIVILEGES GRANT USAGE ON SEQUENCES TO writer;
  ALTER DEFAULT PRIVILEGES GRANT USAGE ON SCHEMAS TO reader, writer`;

async function open(port: number, database: string, user: Role): Promise<Session> {
  const client = new pg.Client({ host: "127.0.0.1", port, database, user, password });
  client.on("error", () => {});
  await client.connect();
  return {
    async sql(text, values) {
      const results = [await client.query(text, values as unknown[])].flat();
      return results.at(-1)!.rows;
    },
    [Symbol.asyncDispose]: () => client.end(),
  };
}

export interface Standby extends AsyncDisposable {
  readonly port: number;
  session(database: string): Promise<Session>;
}

export interface PostgresServer extends DatabaseServer {
  /** A streaming standby that can keep copies of the slots. */
  startStandby(): Promise<Standby>;
}

async function startStandby(bin: string, primaryPort: number, settings: readonly string[]): Promise<Standby> {
  const folder = serverFolder();
  giveAway(folder);
  const asUser = { ...unprivileged, cwd: folder };
  const primary = `host=127.0.0.1 port=${primaryPort} user=admin password='${password}' dbname=postgres`;
  const copy = ["-D", "data", "-d", primary, "-R", "-C", "-S", "standby", "-c", "fast", "-N"];
  await run(join(bin, "pg_basebackup"), copy, asUser);
  const port = await freePort();
  const own = [...settings, "hot_standby_feedback=on"].flatMap((setting) => ["-c", setting]);
  const server = new ServerProcess(join(bin, "postgres"), ["-D", "data", "-p", String(port), ...own], asUser);
  const session = (database: string): Promise<Session> => open(port, database, "admin");
  await server.until(async () => (await session("postgres"))[Symbol.asyncDispose]());
  return { port, session, [Symbol.asyncDispose]: () => server.remove(folder, "SIGQUIT") };
}

export async function startPostgres(
  options: DatabaseServerOptions = {},
  { bin } = defaultBuild,
): Promise<PostgresServer> {
  const folder = serverFolder();
  const certificates = makeCertificates(folder);
  writeFileSync(join(folder, "password"), password);
  giveAway(folder);
  const asUser = { ...unprivileged, cwd: folder };
  const login = ["-U", "admin", "--auth=scram-sha-256", "--pwfile=password"];
  await run(join(bin, "initdb"), ["-D", "data", ...login, "-N", "-E", "UTF8", "--locale=C"], asUser);
  const port = await freePort();
  const settings = [
    ...["wal_level=logical", "max_replication_slots=50", "max_wal_senders=50", "fsync=off"],
    ...["listen_addresses=127.0.0.1", `unix_socket_directories=${folder}`, `timezone=${serverTimeZone}`],
    `ssl=${options.tls ?? true}`,
    `ssl_ca_file=${certificates.ca}`,
    `ssl_cert_file=${certificates.serverCert}`,
    `ssl_key_file=${certificates.serverKey}`,
    ...(options.settings ?? []),
  ];
  const args = ["-D", "data", "-p", String(port), ...settings.flatMap((setting) => ["-c", setting])];
  const once = async (database: string, text: string): Promise<void> => {
    await using session = await open(port, database, "admin");
    await session.sql(text);
  };
  const start = async (): Promise<ServerProcess> => {
    const started = new ServerProcess(join(bin, "postgres"), args, asUser);
    await started.until(() => once("postgres", "SELECT 1"));
    return started;
  };
  let server = await start();
  await once(
    "postgres",
    `CREATE ROLE reader LOGIN REPLICATION PASSWORD '${password}';
     CREATE ROLE writer LOGIN PASSWORD '${password}'`,
  );
  return {
    port,
    certificates,
    async createDatabase(name = nextDatabaseName()) {
      await once("postgres", `CREATE DATABASE ${name}`);
      await once(name, grants);
      return testDatabase("postgresql", port, name, (role) => open(port, name, role));
    },
    startStandby: () => startStandby(bin, port, settings),
    async restart() {
      await server.stop("SIGQUIT");
      server = await start();
    },
    [Symbol.asyncDispose]: () => server.remove(folder, "SIGQUIT"),
  };
}
