// test: MariaDB from Debian's package, and MySQL from conda-forge.

import { existsSync, writeFileSync } from "node:fs";
import { userInfo } from "node:os";
import { join } from "node:path";
import { createConnection } from "mysql2/promise";
import { freePort } from "../../../base/real/free-ports.ts";
import { makeCertificates } from "./certificates.ts";
import {
  type DatabaseServer,
  type DatabaseServerOptions,
  nextDatabaseName,
  password,
  type Role,
  type Rows,
  type Session,
  testDatabase,
} from "./database-server.ts";
import { install, run, ServerProcess, serverFolder } from "./server.ts";

const mysql = install("mysql");
const mariadbd = "/usr/sbin/mariadbd";

export const missingMysql: string | null = mysql.missing;
export const missingMariadb: string | null = existsSync(mariadbd)
  ? null
  : "MariaDB is not installed (apt-get install mariadb-server)";

/** Both servers run as root only if they are told to. */
const common = (folder: string): string[] => [
  "--no-defaults",
  `--user=${userInfo().username}`,
  `--datadir=${join(folder, "data")}`,
  "--innodb-buffer-pool-size=32M",
  "--innodb-flush-log-at-trx-commit=2",
  "--innodb-doublewrite=0",
];

const accounts = [
  ...["admin", "reader", "writer"].map(
    (role) => `CREATE USER IF NOT EXISTS ${role}@'127.0.0.1' IDENTIFIED BY '${password}';`,
  ),
  "GRANT ALL ON *.* TO admin@'127.0.0.1' WITH GRANT OPTION;",
];

async function open(port: number, database: string | undefined, user: Role): Promise<Session> {
  const connection = await createConnection({
    host: "127.0.0.1",
    port,
    user,
    password,
    ...(database === undefined ? {} : { database }),
    multipleStatements: true,
    dateStrings: true,
    supportBigNumbers: true,
    charset: "utf8mb4",
    allowPublicKeyRetrieval: true,
  });
  connection.on("error", () => {});
  return {
    async sql(text, values) {
      const [result, fields] = await connection.query(text, values as unknown[]);
      // For several statements there is a list of fields, or undefined, for each.
      const isSeveral = fields !== undefined && (fields[0] === undefined || Array.isArray(fields[0]));
      const last = isSeveral ? (result as unknown[]).at(-1) : result;
      return Array.isArray(last) ? (last as Rows) : [];
    },
    [Symbol.asyncDispose]: async () => connection.destroy(),
  };
}

async function serve(
  scheme: string,
  [command, ...own]: readonly [string, ...string[]],
  folder: string,
  { tls = true, settings = [] }: DatabaseServerOptions,
): Promise<DatabaseServer> {
  const port = await freePort();
  const certificates = makeCertificates(folder);
  const { ca, serverCert, serverKey } = certificates;
  writeFileSync(join(folder, "init.sql"), accounts.join("\n"));
  const args = [
    ...common(folder),
    ...own,
    ...[`--port=${port}`, "--bind-address=127.0.0.1", `--socket=${join(folder, "socket")}`],
    ...["--skip-name-resolve", "--character-set-server=utf8mb4", `--init-file=${join(folder, "init.sql")}`],
    ...(tls ? [`--ssl-ca=${ca}`, `--ssl-cert=${serverCert}`, `--ssl-key=${serverKey}`] : []),
    ...settings.map((setting) => `--${setting}`),
  ];
  const once = async (text: string): Promise<void> => {
    await using session = await open(port, undefined, "admin");
    await session.sql(text);
  };
  const start = async (): Promise<ServerProcess> => {
    const started = new ServerProcess(command, args, { cwd: folder });
    await started.until(() => once("SELECT 1"));
    return started;
  };
  let server = await start();
  return {
    port,
    certificates,
    async createDatabase(name = nextDatabaseName()) {
      await once(`CREATE DATABASE ${name}; GRANT SELECT ON ${name}.* TO reader@'127.0.0.1';
        GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER ON ${name}.* TO writer@'127.0.0.1'`);
      return testDatabase(scheme, port, name, (role) => open(port, name, role));
    },
    async restart() {
      await server.stop("SIGTERM");
      server = await start();
    },
    [Symbol.asyncDispose]: () => server.remove(folder),
  };
}

export async function startMariadb(options: DatabaseServerOptions = {}): Promise<DatabaseServer> {
  const folder = serverFolder();
  await run("/usr/bin/mariadb-install-db", [...common(folder), "--skip-test-db"], { cwd: folder });
  return await serve("mariadb", [mariadbd], folder, options);
}

export async function startMysql(options: DatabaseServerOptions = {}): Promise<DatabaseServer> {
  const folder = serverFolder();
  const mysqld = join(mysql.folder, "bin/mysqld");
  const own = [`--basedir=${mysql.folder}`, "--skip-log-bin", "--mysqlx=OFF"];
  await run(mysqld, [...common(folder), ...own, "--initialize-insecure"], { cwd: folder });
  const withoutTls = options.tls === false ? ["--tls-version="] : [];
  return await serve("mysql", [mysqld, ...own, ...withoutTls], folder, options);
}
