// test: logins, TLS and parameter values on real PostgreSQL, MariaDB and MySQL servers.
import { createPrivateKey } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { databaseKinds, useServer } from "../../../test/connect/jdbc-databases.ts";
import { type DatabaseServer, password } from "../../../test/connect/servers/database-server.ts";
import { missingMysql, startMysql } from "../../../test/connect/servers/mysql.ts";
import { missingPostgres, startPostgres } from "../../../test/connect/servers/postgres.ts";
import { skipWhen } from "../../../test/parts/missing.ts";
import { RetriableError } from "../../errors.ts";
import type { Database } from "./database.ts";
import { databaseError, openDatabase as openConfigured } from "./open-database.ts";
import { quoteName } from "./sql.ts";

const openDatabase = (url: string, { user, password }: Record<"user" | "password", string | null>) =>
  openConfigured({ "connection.url": url, "connection.user": user, "connection.password": password });
const open = (url: string, user = "reader"): Promise<Database> => openDatabase(url, { user, password });

async function isEncrypted(url: string, user?: string): Promise<boolean> {
  await using database = await open(url, user);
  const [row] = await database.query(
    database.dialect === "mysql"
      ? "SHOW STATUS LIKE 'Ssl_cipher'"
      : `SELECT cipher AS "Value" FROM pg_stat_ssl WHERE pid = pg_backend_pid()`,
  );
  return Boolean(row!.Value);
}

/** The parameter that sets the mode, its values from none to full verification, and the CA's parameter. */
const drivers = {
  PostgreSQL: ["sslmode", "disable", "require", "verify-ca", "verify-full", "sslrootcert"],
  MariaDB: ["sslMode", "disable", "trust", "verify-ca", "verify-full", "serverSslCert"],
  MySQL: ["sslMode", "DISABLED", "REQUIRED", "VERIFY_CA", "VERIFY_IDENTITY", "serverSslCert"],
} as const;

function testPostgres(server: () => DatabaseServer): void {
  it("presents a client certificate whose key is encrypted DER, as pgJDBC's is", async () => {
    const { url } = await server().createDatabase();
    const { clientCert, clientKey } = server().certificates;
    const form = { format: "der", type: "pkcs8", cipher: "aes-256-cbc", passphrase: "open" } as const;
    writeFileSync(`${clientKey}.pk8`, createPrivateKey(readFileSync(clientKey)).export(form));
    await using database = await open(
      `${url}?sslcert=${clientCert}&sslkey=${clientKey}.pk8&sslpassword=open`,
    );
    const sql = "SELECT client_dn FROM pg_stat_ssl WHERE pid = pg_backend_pid()";
    expect(await database.query(sql)).toEqual([{ client_dn: "/CN=reader" }]);
  });

  it("sends the worker's password only to the worker's server, and ignores its TLS mode", async () => {
    await using db = await server().createDatabase();
    onTestFinished(() => void vi.unstubAllEnvs());
    writeFileSync(`${server().certificates.ca}.pgpass`, `*:*:*:*:${password.replace(/[:\\]/g, "\\$&")}`, {
      mode: 0o600,
    });
    vi.stubEnv("PGPASSFILE", `${server().certificates.ca}.pgpass`);
    vi.stubEnv("PGHOST", "127.0.0.1");
    for (const own of [undefined, password]) {
      vi.stubEnv("PGPASSWORD", own);
      const opening = openDatabase(db.url, { user: "reader", password: "" });
      await expect(opening).rejects.toThrow("Set connection.password");
    }
    vi.stubEnv("PGPORT", String(server().port));
    await using _database = await openDatabase(db.url, { user: "reader", password: null });
    for (const mode of ["disable", "no-verify"]) {
      vi.stubEnv("PGSSLMODE", mode);
      expect(await isEncrypted(`${db.url}?sslmode=require`)).toBe(true);
      await expect(open(`${db.url}?sslmode=verify-full`)).rejects.toThrow(/certificate/);
    }
  });

  it("falls back to the kind of connection that pg_hba.conf admits", async () => {
    await using db = await server().createDatabase();
    const [{ hba_file: file }] = (await db.sql("SHOW hba_file")) as [{ hba_file: string }];
    const rules = `hostssl ${db.name} reader all reject\nhostnossl ${db.name} writer all reject\n`;
    writeFileSync(file, rules + readFileSync(file, "utf8"));
    await db.sql("SELECT pg_reload_conf()");
    await expect.poll(() => isEncrypted(db.url), { timeout: 20_000 }).toBe(false);
    expect(await isEncrypted(`${db.url}?sslmode=allow`, "writer")).toBe(true);
    await expect(open(`${db.url}?sslmode=require`)).rejects.toThrow("pg_hba.conf");
  });

  it("applies currentSchema, and reports a commit that was rolled back", async () => {
    await using db = await server().createDatabase();
    await db.sql('CREATE SCHEMA "Sales"; CREATE SCHEMA hr');
    await using database = await open(`${db.url}?currentSchema=Sales,HR`);
    expect(await database.query("SELECT current_schemas(false) AS path")).toEqual([{ path: "{Sales,hr}" }]);
    const work = (): Promise<unknown> => database.query("SELECT 1 / 0").catch(() => {});
    await expect(database.transaction(work)).rejects.toThrow("rolled back");
  });
}

for (const name of ["PostgreSQL", "MariaDB", "MySQL"] as const) {
  describe(name, { ...skipWhen(databaseKinds[name].missing), timeout: 60_000 }, () => {
    const server = useServer(databaseKinds[name].start);
    const [mode, disable, require, verifyCa, verifyFull, caName] = drivers[name];

    it("verifies the server as far as the URL demands", async () => {
      const { url } = await server().createDatabase();
      const { ca, otherCa } = server().certificates;
      const named = url.replace("127.0.0.1", "localhost");
      expect(await isEncrypted(url)).toBe(name !== "MariaDB");
      expect(await isEncrypted(`${url}?${mode}=${disable}`)).toBe(false);
      expect(await isEncrypted(`${url}?${mode}=${require}`)).toBe(true);
      expect(await isEncrypted(`${url}?${mode}=${verifyCa}&${caName}=${ca}`)).toBe(true);
      expect(await isEncrypted(`${named}?${mode}=${verifyFull}&${caName}=${ca}`)).toBe(true);
      await expect(open(`${url}?${mode}=${verifyCa}&${caName}=${otherCa}`)).rejects.toThrow(/certificate/);
      await expect(open(`${named}?${mode}=${verifyFull}`)).rejects.toThrow(/certificate/);
      await expect(open(`${url}?${mode}=${verifyFull}&${caName}=${ca}`)).rejects.toThrow(
        /127.0.0.1 is not in/,
      );
      await expect(open(`${url}?${mode}=${verifyCa}&${caName}=${ca}.typo`)).rejects.toThrow(".typo");
    });

    it("takes the user and the password from the URL", async () => {
      const { url } = await server().createDatabase();
      const login = `//reader:${encodeURIComponent(password)}@`;
      await using database = await openDatabase(url.replace("//", login), { user: null, password: null });
      expect(await database.query("SELECT 1 AS one")).toEqual([{ one: 1 }]);
      const wrong = openDatabase(url, { user: "reader", password: "wrong" });
      await expect(wrong).rejects.toMatchObject({ name: "Error", message: expect.stringMatching("reader") });
    });

    it("passes values exactly, whatever the columns are called", async () => {
      const { url } = await server().createDatabase();
      await using database = await open(url, "writer");
      const names = ["a$2", "b?"].map((column) => quoteName(database.dialect, column));
      await database.execute(`CREATE TABLE t (${names[0]} TEXT, ${names[1]} BIGINT UNIQUE)`);
      const insert = `INSERT INTO t (${names}) VALUES ($1, $2)`;
      const text = "\\' ? $2 \u{1F600}";
      expect(await database.execute(insert, [text, 2n ** 63n - 1n])).toEqual({ rows: 1 });
      expect(await database.query("SELECT * FROM t")).toEqual([{ a$2: text, "b?": 2n ** 63n - 1n }]);
      const error = await database
        .execute(insert, [null, "Connection lost, timeout expired"])
        .catch((found) => found);
      expect(database.isTransient(error)).toBe(false);
    });

    it("reports a connection that is lost during a stream as transient", async () => {
      await using db = await server().createDatabase();
      await db.sql(`CREATE TABLE t (id INT); INSERT INTO t VALUES ${Array(300).fill("(1)").join()}`);
      await using database = await open(db.url);
      const isMysql = database.dialect === "mysql";
      const [session] = await database.query(
        `SELECT ${isMysql ? "CONNECTION_ID()" : "pg_backend_pid()"} AS id`,
      );
      const kill = isMysql ? `KILL ${session!.id}` : `SELECT pg_terminate_backend(${session!.id})`;
      let batches = 0;
      const read = async (): Promise<void> => {
        for await (const _ of database.stream("SELECT repeat('x', 500) FROM t a, t b, t c")) {
          if (++batches === 1) await db.sql(kill);
        }
      };
      expect(await read().catch((error) => databaseError(database, error))).toBeInstanceOf(RetriableError);
    });

    if (name === "PostgreSQL") testPostgres(server);
  });
}

describe("PostgreSQL without TLS", { ...skipWhen(missingPostgres), timeout: 60_000 }, () => {
  const server = useServer(() => startPostgres({ tls: false }));

  it("is reached in plain text only if the URL allows that", async () => {
    const { url } = await server().createDatabase();
    expect(await isEncrypted(url)).toBe(false);
    await expect(open(`${url}?sslmode=require`)).rejects.toThrow("does not support SSL");
  });
});

describe("MySQL without TLS", { ...skipWhen(missingMysql), timeout: 60_000 }, () => {
  const server = useServer(() => startMysql({ tls: false }));

  it("logs in with caching_sha2_password, and never falls back from required TLS", async () => {
    await using db = await server().createDatabase();
    await expect(open(`${db.url}?sslMode=REQUIRED`)).rejects.toThrow("does not support secure connection");
    await expect(open(`${db.url}?useSSL=false`)).rejects.toThrow("allowPublicKeyRetrieval=true");
    const keyFile = `${server().certificates.ca}.rsa`;
    writeFileSync(
      keyFile,
      String((await db.sql("SHOW STATUS LIKE 'Caching_sha2_password_rsa_public_key'"))[0]!.Value),
    );
    for (const query of [
      "",
      "useSSL=false&allowPublicKeyRetrieval=true",
      `useSSL=false&serverRsaPublicKeyFile=${keyFile}`,
    ]) {
      // Empties the cache of logins, so that the full exchange is needed again.
      await db.sql("FLUSH PRIVILEGES");
      expect(await isEncrypted(`${db.url}?${query}`)).toBe(false);
    }
  });
});
