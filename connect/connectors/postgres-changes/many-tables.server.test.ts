// test: with more tables than one record can describe, commits stay small and DDL is still noticed.
import { expect, it } from "vitest";
import { ChangeFixture } from "../../../test/connect/change-reader.ts";
import { missingPostgres, startPostgres } from "../../../test/connect/servers/postgres.ts";
import { recordsOf, TestWorker } from "../../../test/connect/test-worker.ts";
import { skipWhen } from "../../../test/parts/missing.ts";
import { Cluster } from "../../../testing/index.ts";
import { configTexts } from "../../options.ts";

const soon = { timeout: 60_000 };
const list = (length: number, item: (at: number) => string) => Array.from({ length }, (_, at) => item(at));
const tables = list(
  400,
  (t) => `CREATE TABLE t${t} (id int PRIMARY KEY, ${list(120, (c) => `c${t}_${c} int`)})`,
);
const setup = `${tables.join(";")}; INSERT INTO t0 VALUES (1); ANALYZE pg_class, pg_attribute, pg_index`;

it("releases WAL, and remembers its tables", { ...skipWhen(missingPostgres), timeout: 200_000 }, async () => {
  await using server = await startPostgres();
  await using cluster = await Cluster.start({ brokers: 1 });
  await using worker = await TestWorker.start(cluster, {});
  const shop = await ChangeFixture.create(server, setup, "FOR ALL TABLES");
  const { sql } = shop.db;
  const config = configTexts({
    ...shop.options,
    "heartbeat.interval.ms": 1_000,
    "backfill.auto.max.rows": 0,
  });
  // The lock stands for a catalog that takes longer to read than validation may.
  await sql("BEGIN; LOCK pg_attrdef");
  await worker.put("many", { ...config, "connector.class": "postgres-changes" });
  await sql("COMMIT");
  /** Resolves with the size of the offsets topic once the slot has passed an insert. */
  const insert = async (table: string): Promise<number> => {
    const [row] = await sql(`INSERT INTO ${table} VALUES (2) RETURNING pg_current_wal_insert_lsn() AS lsn`);
    const passed = `SELECT FROM pg_replication_slots WHERE confirmed_flush_lsn >= '${row!.lsn}'`;
    await expect.poll(() => sql(passed), soon).toHaveLength(1);
    const records = await recordsOf(cluster, "connect-offsets");
    return records.reduce((sum, { value }) => sum + (value?.length ?? 0), 0);
  };
  await expect.poll(() => worker.offsets("many"), soon).toMatchObject([{ lsn: expect.anything() }]);
  const before = await insert("t1");
  expect(before).toBeGreaterThan(2 ** 20);
  expect((await insert("t2")) - before).toBeLessThan(100_000);

  await worker.stop("many");
  await sql("ALTER TABLE t0 RENAME c0_7 TO renamed");
  await worker.request("PUT", "/connectors/many/resume");
  await expect.poll(() => worker.flags("many"), soon).toMatchObject([{ id: "outdated-rows:public.t0" }]);
});
