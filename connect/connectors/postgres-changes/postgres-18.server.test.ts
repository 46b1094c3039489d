// test: what postgres-changes must get right on newer servers: generated columns, and the promotion of a
// standby.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { ChangeFixture, envelopeOf } from "../../../test/connect/change-reader.ts";
import { type PostgresServer, postgres18, startPostgres } from "../../../test/connect/servers/postgres.ts";
import { skipWhen } from "../../../test/parts/missing.ts";

const build = postgres18();
const admin = { "database.user": "admin" };
const generated = (name: string, key: string, kind: string): string =>
  `CREATE TABLE ${name} (id int ${key}, net int, gross int GENERATED ALWAYS AS (net * 2) ${kind});
   INSERT INTO ${name} VALUES (1, 1);`;

describe("postgres-changes on version 18", { ...skipWhen(build.missing), timeout: 120_000 }, () => {
  let server: PostgresServer;

  beforeAll(async () => {
    server = await startPostgres({}, build);
  }, 200_000);

  afterAll(() => server?.[Symbol.asyncDispose]());

  it.each([{}, { "replica.identity.autoset.values": ".*:FULL" }])(
    "blocks no update of a table with a generated column (%o)",
    async (more) => {
      const tables = ["STORED", "VIRTUAL"].flatMap((kind) =>
        ["keyed", "keyless", "whole"].map((name) => ({ name: `${name}_${kind}`, kind })),
      );
      const setup = tables.map(({ name, kind }) =>
        generated(name, /keyless/.test(name) ? "" : "PRIMARY KEY", kind),
      );
      const full =
        "ALTER TABLE whole_stored REPLICA IDENTITY FULL; ALTER TABLE whole_virtual REPLICA IDENTITY FULL";
      await using shop = await ChangeFixture.create(server, setup.join("") + full, null);
      const { offset } = await shop.run({ ...admin, ...more });
      for (const { name } of tables)
        await shop.db.sql(`UPDATE ${name} SET net = 2; SELECT pg_stat_force_next_flush()`);
      await using reader = shop.start({ ...admin, ...more }, offset);
      await reader.flagged("no-identity:public.whole_virtual");
      const rows = (await reader.drain()).map((record) => [record.topic, envelopeOf(record).after]);
      expect(rows).toContainEqual(["shop.public.whole_stored", { id: 1, net: 2, gross: 4 }]);
      expect(rows).toContainEqual(["shop.public.keyed_virtual", { id: 1, net: 2 }]);
    },
  );

  it("says that it is waiting if a table is locked when it starts", async () => {
    await using shop = await ChangeFixture.create(server, generated("t", "PRIMARY KEY", "STORED"));
    const { offset } = await shop.run();
    await using locker = await shop.db.session("admin");
    await locker.sql("BEGIN; LOCK t; INSERT INTO t VALUES (2, 2)");
    await using reader = shop.start({}, offset);
    const taken = reader.take(1);
    await expect.poll(() => reader.stalled).toMatch(/exclusive lock/);
    await locker.sql("COMMIT");
    expect([envelopeOf((await taken)[0]).after, reader.stalled]).toEqual([{ id: 2, net: 2 }, null]);
  });

  it("adds generated columns to an older publication only when it blocks a table", async () => {
    await using shop = await ChangeFixture.create(
      server,
      generated("t", "PRIMARY KEY", "STORED"),
      "FOR TABLE t",
    );
    const options = { ...admin, "publication.autocreate.mode": "filtered" };
    const { records, offset } = await shop.run(options);
    expect(envelopeOf(records[0]).after).toEqual({ id: 1, net: 1 });
    await shop.db.sql("ALTER TABLE t REPLICA IDENTITY FULL");
    await expect(shop.db.sql("UPDATE t SET net = 2")).rejects.toThrow("cannot update");
    await using reader = shop.start(options, offset);
    expect(envelopeOf((await reader.take(1))[0]).after).toEqual({ id: 1, net: 1, gross: 2 });
    await shop.db.sql("UPDATE t SET net = 2");
  });

  it("captures the other tables while a migration locks one", async () => {
    await using shop = await ChangeFixture.create(
      server,
      generated("t", "PRIMARY KEY", "STORED") + generated("u", "PRIMARY KEY", "STORED"),
      null,
    );
    await using migration = await shop.db.session();
    await using reader = shop.start(admin);
    await reader.drain();
    await migration.sql("BEGIN; LOCK u");
    for (let round = 0; round < 5; round++) {
      await shop.db.sql("UPDATE t SET net = net + 1; SELECT pg_sleep(0.05)");
      expect(await reader.summaries()).toEqual(["u t 1"]);
    }
  });

  it.each([
    ["has everything", false],
    ["is behind", true],
  ])("continues after the promotion of a standby that %s", async (_name, isBehind) => {
    await using primary = await startPostgres({}, build);
    const shop = await ChangeFixture.create(primary, generated("t", "PRIMARY KEY", "STORED"), null);
    // One slot is created with failover, and the other gets it later.
    const first = await shop.run({ ...admin, "slot.failover": isBehind });
    const options = { ...admin, "slot.failover": true };
    await using standby = await primary.startStandby();
    await using copy = await standby.session(shop.db.name);
    const reader = shop.start(options, first.offset);
    await shop.db.sql("INSERT INTO t VALUES (2)");
    expect(await reader.summaries()).toEqual(["c t 2"]);
    expect(reader.hasWarned(/synchronized_standby_slots/)).toBe(true);
    const isSynchronized = async (): Promise<boolean> => {
      await shop.db.sql("SELECT pg_log_standby_snapshot()");
      await reader.drain();
      await copy.sql("SELECT pg_sync_replication_slots()");
      return (await copy.sql("SELECT FROM pg_replication_slots WHERE synced AND NOT temporary")).length > 0;
    };
    await expect.poll(isSynchronized).toBe(true);
    const hasReplayed = "SELECT WHERE pg_last_wal_replay_lsn() - '0/0' >= $1";
    await expect.poll(() => copy.sql(hasReplayed, [String(reader.offset.lsn)])).toHaveLength(1);
    await copy.sql("SELECT pg_promote()");
    if (isBehind) {
      await shop.db.sql("INSERT INTO t SELECT generate_series(100, 199)");
      expect(await reader.summaries()).toHaveLength(100);
    }
    await reader[Symbol.asyncDispose]();
    await shop.db[Symbol.asyncDispose]();

    await copy.sql(
      "INSERT INTO t VALUES (3); CREATE TABLE filler AS SELECT generate_series(1, 5000); DROP TABLE filler",
    );
    const promoted = { ...options, "database.port": standby.port };
    await using next = shop.start(promoted, reader.offset);
    expect((await next.take(1))[0]?.key).toEqual({ id: 3 });
    expect([...shop.flags.ids]).toEqual(isBehind ? ["stale-rows:public.t"] : []);
  });
});
