// test: postgres-changes keeps the connector contract on a real server.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { ChangeFixture } from "../../../test/connect/change-reader.ts";
import type { DatabaseServer } from "../../../test/connect/servers/database-server.ts";
import { missingPostgres, startPostgres } from "../../../test/connect/servers/postgres.ts";
import { skipWhen } from "../../../test/parts/missing.ts";
import { Cluster } from "../../../testing/index.ts";
import { checkSource, Relay } from "../../index.ts";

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
    let hasSlot = false;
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
      changes: "deletes",
      async write(changes) {
        // The snapshot would only see the last of several changes to a row.
        if (!hasSlot) await expect.poll(async () => (await shop.slot())?.confirmed).toBeTruthy();
        hasSlot = true;
        const upsert = "INSERT INTO t VALUES ($1, $2) ON CONFLICT (id) DO UPDATE SET text = $2";
        await writer.sql("BEGIN");
        for (const { id, text } of changes) {
          await (text === null
            ? writer.sql("DELETE FROM t WHERE id = $1", [id])
            : writer.sql(upsert, [id, text]));
        }
        await writer.sql("COMMIT");
      },
      changeOf({ value }) {
        if (value === null) return null;
        const { before, after } = JSON.parse(value);
        return after ?? { id: before.id, text: null };
      },
      outage: relay,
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
});
