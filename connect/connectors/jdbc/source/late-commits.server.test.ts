// test: rows that commit after later ones are not lost, whatever the user's privileges and the server's zone.

import { globSync } from "node:fs";
import { describe, expect, it, vi } from "vitest";
import { freePort } from "../../../../base/real/free-ports.ts";
import { databaseKinds, Poller, useServer } from "../../../../test/connect/jdbc-databases.ts";
import { password, type TestDatabase } from "../../../../test/connect/servers/database-server.ts";
import {
  giveAway,
  run,
  ServerProcess,
  serverFolder,
  unprivileged,
} from "../../../../test/connect/servers/server.ts";
import { skipWhen } from "../../../../test/parts/missing.ts";
import { untilEqual } from "../../../../test/support/until.ts";

const byId = { mode: "incrementing", "incrementing.column.name": "id", "table.whitelist": "t" };
const byTime = { mode: "timestamp", "timestamp.column.name": "at", "table.whitelist": "t" };
const byBoth = { ...byId, ...byTime, mode: "timestamp+incrementing" };
const inQuery = { "table.whitelist": null, query: "SELECT * FROM t" };
const inView = { "table.whitelist": "v", "validate.non.null": false };

const modes = Object.entries({
  incrementing: byId,
  timestamp: byTime,
  "timestamp+incrementing": byBoth,
  "incrementing with a query": { ...byId, ...inQuery },
  "incrementing with a view": { ...byId, ...inView },
  "timestamp with a query": { ...byTime, ...inQuery },
});

/** Expects the poll to wait, runs `release`, and returns all ids that this poll and the next one read. */
async function idsAfter(poller: Poller, release: () => Promise<unknown>): Promise<unknown[]> {
  let isDone = false;
  const poll = poller.ids().finally(() => {
    isDone = true;
  });
  await vi.waitUntil(() => isDone || poller.stalled !== null, { timeout: 50_000 });
  const reason = poller.stalled;
  await release();
  const ids = [...(await poll), ...(await poller.ids())];
  expect(reason, `read ${ids} without waiting`).toMatch(/has new rows, but is waiting for/);
  expect(poller.stalled).toBeNull();
  return ids.sort();
}

const insert = "INSERT INTO t (note) VALUES ('x')";

/** Row 2 is committed after row 3. */
async function overtake(db: TestDatabase, poller: Poller): Promise<unknown[]> {
  await using slow = await db.session();
  await db.sql(insert);
  await slow.sql(`BEGIN; ${insert}`);
  await db.sql(insert);
  return await idsAfter(poller, () => slow.sql("COMMIT"));
}

function tables(server: () => { createDatabase(): Promise<TestDatabase> }, columns: string) {
  return async (): Promise<TestDatabase> => {
    const db = await server().createDatabase();
    await db.sql(`CREATE TABLE t (${columns}, note TEXT); CREATE VIEW v AS SELECT * FROM t`);
    return db;
  };
}

async function startStandby(primaryPort: number): Promise<{ readonly port: number } & AsyncDisposable> {
  const [bin] = globSync("/usr/lib/postgresql/*/bin");
  const folder = serverFolder();
  giveAway(folder);
  const how = { ...unprivileged, cwd: folder, env: { PGPASSWORD: password } };
  const primary = ["-h", "127.0.0.1", "-p", String(primaryPort), "-U", "admin"];
  await run(`${bin}/pg_basebackup`, [...primary, "-D", "data", "-R", "-N", "-c", "fast"], how);
  const port = await freePort();
  const limits = ["--max_wal_senders=50", "--max_prepared_transactions=5"];
  const args = ["-D", "data", "-F", "-h", "127.0.0.1", "-p", String(port), "-k", folder, ...limits];
  const server = new ServerProcess(`${bin}/postgres`, args, how);
  await server.until(() =>
    run(`${bin}/pg_isready`, ["-h", "127.0.0.1", "-p", String(port)], { cwd: folder }),
  );
  return { port, [Symbol.asyncDispose]: () => server.remove(folder, "SIGQUIT") };
}

describe.concurrent("PostgreSQL", { ...skipWhen(databaseKinds.PostgreSQL.missing), timeout: 90_000 }, () => {
  const server = useServer(databaseKinds.PostgreSQL.start);
  const create = tables(server, "id SERIAL PRIMARY KEY, at TIMESTAMPTZ NOT NULL DEFAULT now()");

  it.for(modes)("loses no row that commits late: %s", async ([, config]) => {
    await using db = await create();
    expect(await overtake(db, new Poller(db, config))).toEqual([1, 2, 3]);
  });

  it.for([
    ["timestamp", byTime, "SELECT 1", insert],
    ["id", byId, "SELECT nextval('t_id_seq')", "INSERT INTO t (id) VALUES (currval('t_id_seq'))"],
  ] as const)(
    "waits for a transaction that has taken its %s but written nothing",
    async ([, config, take, write]) => {
      await using db = await create();
      await using slow = await db.session();
      await slow.sql(`BEGIN; ${take}`);
      await db.sql(insert);
      expect(await idsAfter(new Poller(db, config), () => slow.sql(`${write}; COMMIT`))).toEqual([1, 2]);
    },
  );

  it.for(modes.slice(0, 2))(
    "waits for a transaction that is prepared meanwhile: %s",
    async ([name, config]) => {
      await using db = await create();
      await using slow = await db.session();
      await slow.sql(`BEGIN; ${insert}`);
      await db.sql(insert);
      const poller = new Poller(db, config);
      const ids = await idsAfter(poller, async () => {
        await slow.sql(`PREPARE TRANSACTION '${name}'`);
        await vi.waitUntil(() => poller.stalled?.includes("prepared"), { timeout: 20_000 });
        await db.sql(`COMMIT PREPARED '${name}'`);
      });
      expect(ids).toEqual([1, 2]);
    },
  );

  it("waits for an insert straight into a partition, but not for writers of other tables", async () => {
    await using db = await server().createDatabase();
    await db.sql(`CREATE TABLE t (id SERIAL PRIMARY KEY) PARTITION BY RANGE (id);
      CREATE TABLE part PARTITION OF t DEFAULT; CREATE TABLE other (id SERIAL)`);
    await using slow = await db.session();
    await using unrelated = await db.session();
    await unrelated.sql("BEGIN; INSERT INTO other DEFAULT VALUES");
    await slow.sql("BEGIN; INSERT INTO part VALUES (1)");
    await db.sql("INSERT INTO t VALUES (2)");
    expect(await idsAfter(new Poller(db, byId), () => slow.sql("COMMIT"))).toEqual([1, 2]);
  });

  it("waits on a standby for a transaction that a later one has overtaken, and warns", async () => {
    await using db = await create();
    await using standby = await startStandby(server().port);
    await using slow = await db.session();
    await slow.sql(`BEGIN; ${insert}`);
    await db.sql(insert);
    const poller = new Poller(db, { ...byId, ...db.configFor("reader", standby.port) });
    const probe = new Poller(db, {
      mode: "bulk",
      "table.whitelist": "t",
      ...db.configFor("reader", standby.port),
    });
    await untilEqual(() => probe.ids(), [2]);
    expect(await idsAfter(poller, () => slow.sql("COMMIT"))).toEqual([1, 2]);
    expect([...poller.warnings].join()).toContain("is a standby");
  });

  it("gives up after late.commit.timeout.ms with a warning, and at once when it is stopped", async () => {
    await using db = await create();
    await using idle = await db.session();
    await idle.sql("BEGIN; SELECT 1");
    await db.sql(insert);
    const impatient = new Poller(db, { ...byTime, "late.commit.timeout.ms": 200 });
    expect(await impatient.ids()).toEqual([1]);
    expect([...impatient.warnings].join()).toContain("late.commit.timeout.ms has expired");
    const patient = new Poller(db, byTime);
    const poll = patient.ids();
    await vi.waitUntil(() => patient.stalled?.includes("the transaction of admin with pid"), {
      timeout: 20_000,
    });
    patient.stopping.abort();
    expect(await poll).toEqual([]);
  });
});

for (const name of ["MariaDB", "MySQL"] as const) {
  // With PROCESS, a poll waits for the transactions of all databases, so those tests cannot overlap.
  describe(name, { ...skipWhen(databaseKinds[name].missing), timeout: 90_000 }, () => {
    const server = useServer(databaseKinds[name].start);
    const id = "id INT AUTO_INCREMENT PRIMARY KEY";
    const create = tables(server, `${id}, at DATETIME(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6)`);

    async function withProcess(db: TestDatabase): Promise<object> {
      await db.sql(`CREATE USER IF NOT EXISTS watcher@'127.0.0.1' IDENTIFIED BY '${password}';
        GRANT SELECT, PROCESS ON *.* TO watcher@'127.0.0.1'`);
      return { "connection.user": "watcher" };
    }

    it.concurrent.for(modes)("loses no row that commits late, without PROCESS: %s", async ([, config]) => {
      await using db = await create();
      const poller = new Poller(db, { ...config, "batch.max.rows": 1 });
      expect(await overtake(db, poller)).toEqual([1, 2, 3]);
      expect([...poller.warnings].join()).toContain("lacks the PROCESS privilege");
    });

    it("loses no row that commits late, with PROCESS, while a monitor keeps innodb_trx stale", async () => {
      await using db = await create();
      const poller = new Poller(db, { ...byId, ...(await withProcess(db)) });
      await using monitor = await db.session();
      await using slow = await db.session();
      let isMonitoring = true;
      const look = (): Promise<unknown> =>
        monitor.sql("SELECT SLEEP(0.01), count(*) FROM information_schema.innodb_trx");
      await look();
      const monitoring = (async () => {
        while (isMonitoring) await look();
      })();
      await slow.sql(`BEGIN; ${insert}`);
      await db.sql(insert);
      const ids = await idsAfter(poller, async () => {
        isMonitoring = false;
        await monitoring;
        await slow.sql("COMMIT");
      });
      expect(ids).toEqual([1, 2]);
      expect([...poller.warnings]).toEqual([]);
    });

    it.for(["DATETIME(6)", "TIMESTAMP(6)"])(
      "waits, with PROCESS, for a %s that is written later",
      async (type) => {
        await using db = await tables(server, `${id}, at ${type} NOT NULL DEFAULT CURRENT_TIMESTAMP(6)`)();
        await using slow = await db.session();
        await slow.sql("BEGIN; SELECT count(*) FROM t; SET @at = NOW(6)");
        await db.sql(insert);
        const poller = new Poller(db, {
          ...byBoth,
          "db.timezone": "America/St_Johns",
          ...(await withProcess(db)),
        });
        expect(await idsAfter(poller, () => slow.sql("INSERT INTO t (at) VALUES (@at); COMMIT"))).toEqual([
          1, 2,
        ]);
      },
    );
  });
}

describe("SQLite", { timeout: 90_000 }, () => {
  const server = useServer(databaseKinds.SQLite.start);

  it("waits for a writer that repeats the newest timestamp", async () => {
    await using db = await tables(server, "id INTEGER PRIMARY KEY, at TEXT NOT NULL DEFAULT '2020-01-17'")();
    await db.sql(`PRAGMA journal_mode = WAL; ${insert}`);
    await using slow = await db.session();
    await slow.sql(`BEGIN; ${insert}`);
    expect(await idsAfter(new Poller(db, byTime), () => slow.sql("COMMIT"))).toEqual([1, 2]);
  });
});
