// test: real servers for connectors: PostgreSQL and MariaDB from Debian's packages, on free ports and in
// temporary folders.
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { chownSync, existsSync, globSync, mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";

export interface TestServer extends AsyncDisposable {
  readonly port: number;
  /** For `connection.url`. */
  readonly url: string;
}

export async function freePort(): Promise<number> {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as { port: number };
  await new Promise((resolve) => server.close(resolve));
  return port;
}

const [postgresBin] = globSync("/usr/lib/postgresql/*/bin");
const mariadb = ["/usr/sbin/mariadbd", "/usr/bin/mariadb-install-db"];

export const missingPostgres: string | null =
  postgresBin === undefined ? "PostgreSQL is not installed (apt-get install postgresql)" : null;
export const missingMariadb: string | null = mariadb.every((path) => existsSync(path))
  ? null
  : "MariaDB is not installed (apt-get install mariadb-server)";

/** Databases refuse to run as root, so that they get users of their own. */
function userOf(name: string): { uid?: number; gid?: number } {
  if (process.getuid?.() !== 0) return {};
  const found = spawnSync("id", ["-u", name], { encoding: "utf8" });
  const group = spawnSync("id", ["-g", name], { encoding: "utf8" });
  return { uid: Number(found.stdout), gid: Number(group.stdout) };
}

function folderFor(user: { uid?: number; gid?: number }): string {
  const folder = mkdtempSync(join(tmpdir(), "ottla-db-"));
  if (user.uid !== undefined) chownSync(folder, user.uid, user.gid!);
  return folder;
}

async function untilUp(isUp: () => boolean, process: ChildProcess, what: string): Promise<void> {
  while (!isUp()) {
    if (process.exitCode !== null) throw new Error(`${what} ended with ${process.exitCode}`);
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

async function end(process: ChildProcess, signal: NodeJS.Signals, folder: string): Promise<void> {
  if (process.exitCode === null && process.signalCode === null) {
    const ended = new Promise((resolve) => process.once("exit", resolve));
    process.kill(signal);
    await ended;
  }
  rmSync(folder, { recursive: true, force: true });
}

export async function startPostgres(): Promise<TestServer> {
  const user = userOf("postgres");
  const folder = folderFor(user);
  const data = join(folder, "data");
  const made = spawnSync(join(postgresBin!, "initdb"), ["-D", data, "-U", "app", "--auth=trust", "-N"], {
    ...user,
    cwd: folder,
  });
  if (made.status !== 0) throw new Error(`initdb: ${made.stderr}`);
  const port = await freePort();
  const settings = [
    "wal_level=logical",
    "fsync=off",
    "listen_addresses=127.0.0.1",
    `unix_socket_directories=${folder}`,
  ];
  const args = ["-D", data, "-p", String(port), ...settings.flatMap((setting) => ["-c", setting])];
  const process = spawn(join(postgresBin!, "postgres"), args, { ...user, cwd: folder, stdio: "ignore" });
  const isReady = (): boolean =>
    spawnSync(join(postgresBin!, "pg_isready"), ["-h", "127.0.0.1", "-p", String(port)]).status === 0;
  await untilUp(isReady, process, "PostgreSQL");
  return {
    port,
    url: `jdbc:postgresql://127.0.0.1:${port}/postgres`,
    [Symbol.asyncDispose]: () => end(process, "SIGQUIT", folder),
  };
}

export async function startMariadb(): Promise<TestServer> {
  const user = userOf("mysql");
  const folder = folderFor(user);
  const data = join(folder, "data");
  const install = [
    "--no-defaults",
    `--datadir=${data}`,
    "--auth-root-authentication-method=normal",
    "--skip-test-db",
  ];
  const made = spawnSync(mariadb[1]!, install, { ...user, cwd: folder });
  if (made.status !== 0) throw new Error(`mariadb-install-db: ${made.stdout}${made.stderr}`);
  const port = await freePort();
  const socket = join(folder, "socket");
  const args = [
    "--no-defaults",
    `--datadir=${data}`,
    `--port=${port}`,
    "--bind-address=127.0.0.1",
    `--socket=${socket}`,
  ];
  const process = spawn(mariadb[0]!, args, { ...user, cwd: folder, stdio: "ignore" });
  const run = (sql: string): boolean =>
    spawnSync("mariadb", ["--no-defaults", `--socket=${socket}`, "-uroot", "-e", sql]).status === 0;
  await untilUp(() => run("SELECT 1"), process, "MariaDB");
  run("CREATE DATABASE shop; CREATE USER app@'127.0.0.1'; GRANT ALL ON *.* TO app@'127.0.0.1'");
  return {
    port,
    url: `jdbc:mariadb://127.0.0.1:${port}/shop`,
    [Symbol.asyncDispose]: () => end(process, "SIGTERM", folder),
  };
}
