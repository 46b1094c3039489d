// test: postgres-changes keeps the connector contract on a real server.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { ChangeFixture } from "../../../test/connect/change-reader.ts";
import { flap } from "../../../test/connect/flap.ts";
import type { DatabaseServer, Session } from "../../../test/connect/servers/database-server.ts";
import { missingPostgres, startPostgres } from "../../../test/connect/servers/postgres.ts";
import { skipWhen } from "../../../test/parts/missing.ts";
import { Cluster } from "../../../testing/index.ts";
import { checkSource, Relay, type SourceContractOptions } from "../../index.ts";

/** Waits for `hasSlot`, because a snapshot would see only the last of several changes to a row. */
function changesTo(
  table: string,
  writer: Session,
  hasSlot: () => Promise<unknown>,
): Pick<SourceContractOptions, "changes" | "write" | "changeOf"> {
  let isStreaming = false;
  return {
    changes: "deletes",
    async write(changes) {
      if (!isStreaming) await expect.poll(hasSlot).toBeTruthy();
      isStreaming = true;
      const upsert = `INSERT INTO ${table} VALUES ($1, $2) ON CONFLICT (id) DO UPDATE SET text = $2`;
      await writer.sql("BEGIN");
      for (const { id, text } of changes) {
        await (text === null
          ? writer.sql(`DELETE FROM ${table} WHERE id = $1`, [id])
          : writer.sql(upsert, [id, text]));
      }
      await writer.sql("COMMIT");
    },
    changeOf({ value }) {
      if (value === null) return null;
      const { before, after } = JSON.parse(value);
      return after ?? { id: before.id, text: null };
    },
  };
}

describe("postgres-changes", { ...skipWhen(missingPostgres), timeout: 300_000 }, () => {
  let server: DatabaseServer;
  let cluster: Cluster;

  beforeAll(async () => {
    [server, cluster] = await Promise.all([startPostgres(), Cluster.start({ brokers: 1 })]);
  }, 200_000);

  afterAll(() => Promise.all([server?.[Symbol.asyncDispose](), cluster?.stop()]));

  it.each([
    ["at least once", false],
    ["exactly once", true],
  ])("keeps the contract %s", async (_name, exactlyOnce) => {
    await using shop = await ChangeFixture.create(server, "CREATE TABLE t (id int PRIMARY KEY, text text)");
    await using writer = await shop.db.session("writer");
    await using relay = await Relay.start(server.port);
    const prefix = shop.db.name;
    const report = await checkSource({
      bootstrap: cluster.bootstrap,
      topic: `${prefix}.public.t`,
      config: {
        ...shop.options,
        "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
        "database.port": relay.port,
        "topic.prefix": prefix,
        ...(exactlyOnce ? { "exactly.once.support": "required" } : {}),
      },
      worker: exactlyOnce ? { "exactly.once.source.support": "enabled" } : {},
      exactlyOnce,
      ...changesTo("t", writer, async () => (await shop.slot())?.confirmed),
      outage: relay,
      disturbances: {
        "a new column": (isStopped) => shop.db.sql(`ALTER TABLE t ADD COLUMN note_${isStopped} int`),
        "a rewritten table": () => shop.db.sql("VACUUM FULL t"),
        "a server that fails now and then": () => flap(relay),
      },
      reset: true,
      refusal: {
        async begin() {
          await shop.db.sql("ALTER ROLE reader NOREPLICATION");
          await shop.db.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_replication");
        },
        end: () => shop.db.sql("ALTER ROLE reader REPLICATION"),
      },
    });
    expect(report.changes).toBeGreaterThan(100);
  });

  it("keeps it for two connectors with the default slot and publication", async () => {
    const tables = ["a", "b"];
    const setup = tables.map((table) => `CREATE TABLE ${table} (id int PRIMARY KEY, text text)`).join(";");
    await using shop = await ChangeFixture.create(server, `${setup}; CREATE TABLE roles (name text)`, null);
    const { "slot.name": _slot, ...defaults } = shop.options;
    const slots = "FROM pg_replication_slots WHERE database = current_database()";
    const check = async (table: string): Promise<void> => {
      await using writer = await shop.db.session("writer");
      const hasSlots = async () => (await shop.db.sql(`SELECT ${slots} AND confirmed_flush_lsn > '0/0'`))[1];
      await checkSource({
        bootstrap: cluster.bootstrap,
        topic: `${table}.public.${table}`,
        config: {
          ...defaults,
          "connector.class": "postgres-changes",
          "database.user": "admin",
          "topic.prefix": table,
          "table.include.list": `public.${table}`,
        },
        ...changesTo(table, writer, hasSlots),
        disturbances: { "a delete from a table that is not captured": () => writer.sql("DELETE FROM roles") },
      });
    };
    await Promise.all(tables.map(check));
    await expect.poll(() => shop.db.sql(`SELECT ${slots} AND active`)).toEqual([]);
    expect(await shop.db.sql(`SELECT pg_drop_replication_slot(slot_name) ${slots}`)).toHaveLength(2);
  });
});
