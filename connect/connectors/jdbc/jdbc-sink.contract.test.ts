// test: the JDBC sink keeps the connector contract on each database.
import { afterAll, beforeAll, describe, it } from "vitest";
import { SinkFixture } from "../../../test/connect/jdbc-sink-fixture.ts";
import { databaseKinds } from "../../../test/connect/servers/databases.ts";
import { skipWhen } from "../../../test/parts/missing.ts";
import { Cluster } from "../../../testing/index.ts";
import { checkSink, Relay, type SinkContractOptions } from "../../index.ts";

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1 });
});

afterAll(async () => await cluster?.stop());

function refusalOf({ db, kind }: SinkFixture) {
  const [begin, end] = {
    postgresql: ["REVOKE INSERT ON t FROM writer", "GRANT INSERT ON t TO writer"],
    mysql: ["SET GLOBAL read_only = 1", "SET GLOBAL read_only = 0"],
    sqlite: [
      "CREATE TRIGGER shut BEFORE INSERT ON t BEGIN SELECT RAISE(ABORT, 'shut'); END",
      "DROP TRIGGER shut",
    ],
  }[kind.dialect];
  return { begin: () => db.sql(begin!), end: () => db.sql(end!) };
}

async function check(
  sink: SinkFixture,
  order: string,
  options: Omit<SinkContractOptions, "bootstrap" | "topic" | "read">,
): Promise<void> {
  const { db, kind, server } = sink;
  await using relay = kind.dialect === "sqlite" ? null : await Relay.start(server.port);
  const connection = db.configFor("writer", relay?.port);
  await checkSink({
    ...options,
    bootstrap: cluster.bootstrap,
    topic: `${kind.name}-${db.name}`,
    config: { "connector.class": "jdbc-sink", ...connection, "table.name.format": "t", ...options.config },
    ...(relay === null ? {} : { outage: relay }),
    refusal: refusalOf(sink),
    async read() {
      const rows = await db.sql(`SELECT id, text FROM t ORDER BY ${order}`);
      return rows.map(({ id, text }) => ({ id: Number(id), text: String(text) }));
    },
  });
}

for (const kind of databaseKinds) {
  describe(kind.name, { ...skipWhen(kind.missing), timeout: 300_000 }, () => {
    const sink = new SinkFixture(kind);

    it("mirrors upserts and deletes", async () => {
      await sink.db.sql("CREATE TABLE t (id INT PRIMARY KEY, text TEXT NOT NULL)");
      const keys = { "pk.mode": "record_key", "pk.fields": "id" };
      const config = { "insert.mode": "upsert", ...keys, "delete.enabled": true };
      await check(sink, "id", { config, stores: "table", changes: "deletes" });
    });

    it("inserts each record exactly once", async () => {
      const serial = kind.dialect === "sqlite" ? "INTEGER" : "SERIAL";
      await sink.db.sql(`CREATE TABLE t (n ${serial} PRIMARY KEY, id INT, text TEXT NOT NULL)`);
      await check(sink, "n", { config: { "exactly.once": true }, changes: "updates", exactlyOnce: true });
    });
  });
}
