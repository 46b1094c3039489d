// test: jdbc-source keeps the contract on all four databases, through stops, kills, an outage and a refusal.
import { describe, expect, it } from "vitest";
import { databaseKinds, useServer } from "../../../../test/connect/jdbc-databases.ts";
import type { Databases } from "../../../../test/connect/servers/databases.ts";
import { skipWhen } from "../../../../test/parts/missing.ts";
import { Cluster } from "../../../../testing/index.ts";
import { checkSource, Relay } from "../../../index.ts";

const cluster = useServer(() => Cluster.start({ brokers: 1 }));

const modes = {
  PostgreSQL: ["incrementing", "timestamp+incrementing"],
  MariaDB: ["incrementing", "timestamp"],
  MySQL: ["incrementing", "timestamp+incrementing"],
  SQLite: ["incrementing", "timestamp"],
};

for (const name of ["PostgreSQL", "MariaDB", "MySQL", "SQLite"] as const) {
  const { missing, start, local, now, serial } = databaseKinds[name];
  describe.concurrent(name, { ...skipWhen(missing), timeout: 300_000 }, () => {
    const server = useServer<Databases>(start);

    it.for(modes[name])("keeps the contract in mode %s", async (mode) => {
      await using db = await server().createDatabase();
      await using relay = name === "SQLite" ? null : await Relay.start(server().port);
      const table = `${mode}-${name}`.replace(/\W/g, "_").toLowerCase();
      await db.sql(
        `CREATE TABLE ${table} (seq ${serial} PRIMARY KEY, id INT UNIQUE, text TEXT, at ${local} NOT NULL)`,
      );
      const parameter = (index: number): string => (name === "PostgreSQL" ? `$${index}` : "?");
      const update = name.startsWith("M")
        ? "ON DUPLICATE KEY UPDATE text = VALUES(text), at = VALUES(at)"
        : "ON CONFLICT (id) DO UPDATE SET text = excluded.text, at = excluded.at";
      const row = `(${parameter(1)}, ${parameter(2)}, ${now})`;
      const upsert = `INSERT INTO ${table} (id, text, at) VALUES ${row} ${update}`;
      const privilege = name === "PostgreSQL" ? `SELECT ON ${table}` : `SELECT ON ${db.name}.*`;
      const user = name === "PostgreSQL" ? "reader" : "reader@'127.0.0.1'";
      const refusal = {
        begin: () => db.sql(`REVOKE ${privilege} FROM ${user}`),
        end: () => db.sql(`GRANT ${privilege} TO ${user}`),
      };
      const report = await checkSource({
        bootstrap: cluster().bootstrap,
        topic: `db.${table}`,
        config: {
          "connector.class": "jdbc-source",
          ...db.configFor("reader", relay?.port),
          mode,
          "table.whitelist": table,
          "timestamp.column.name": "at",
          "db.timezone": name === "SQLite" ? "UTC" : "America/St_Johns",
          "topic.prefix": "db.",
          "batch.max.rows": 7,
          "poll.interval.ms": 50,
        },
        changes: mode === "incrementing" ? "inserts" : "updates",
        skipsUpdates: mode !== "incrementing",
        async write(changes) {
          for (const { id, text } of changes) await db.sql(upsert, [id, text]);
        },
        ...(relay === null ? {} : { outage: relay, refusal }),
        disturbances: {
          "a new column": (isStopped) => db.sql(`ALTER TABLE ${table} ADD COLUMN note_${isStopped} INT`),
        },
        reset: true,
      });
      expect(report.changes).toBeGreaterThan(0);
    });
  });
}
