// test: the JDBC sink keeps the connector contract on each database.
import { afterAll, beforeAll, describe, it } from "vitest";
import { flap } from "../../../test/connect/flap.ts";
import { SinkFixture } from "../../../test/connect/jdbc-sink-fixture.ts";
import { databaseKinds } from "../../../test/connect/servers/databases.ts";
import { skipWhen } from "../../../test/parts/missing.ts";
import { Cluster } from "../../../testing/index.ts";
import {
  type ContractChange,
  type ContractRecord,
  checkSink,
  Relay,
  type SinkContractOptions,
} from "../../index.ts";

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

/** Each row has a seat, which passes to another row of the same partition when the row is deleted. */
function withSeats(): (change: ContractChange) => ContractRecord {
  const seats = new Map<number, number>();
  return ({ id, text }) => {
    seats.delete(id);
    if (text === null) return { key: String(id), value: null };
    const taken = new Set(seats.values());
    let seat = id % 3;
    while (taken.has(seat)) seat += 3;
    seats.set(id, seat);
    return { key: String(id), value: JSON.stringify({ id, text, seat }) };
  };
}

async function check(
  sink: SinkFixture,
  order: string,
  options: Omit<SinkContractOptions, "bootstrap" | "topic" | "read">,
  table = "t",
): Promise<void> {
  const { db, kind, server } = sink;
  await using relay = kind.dialect === "sqlite" ? null : await Relay.start(server.port);
  const connection = db.configFor("writer", relay?.port);
  await checkSink({
    ...options,
    bootstrap: cluster.bootstrap,
    topic: `${kind.name}-${db.name}-${table}`,
    config: { "connector.class": "jdbc-sink", ...connection, "table.name.format": table, ...options.config },
    ...(relay === null ? {} : { outage: relay }),
    disturbances: {
      ...options.disturbances,
      ...(relay !== null && { "a server that fails now and then": () => flap(relay) }),
    },
    ...(table === "t" ? { refusal: refusalOf(sink) } : {}),
    async read() {
      const rows = await db.sql(`SELECT id, text FROM ${table} ORDER BY ${order}`);
      return rows.map(({ id, text }) => ({ id: Number(id), text: String(text) }));
    },
  });
}

for (const kind of databaseKinds) {
  describe(kind.name, { ...skipWhen(kind.missing), timeout: 300_000 }, () => {
    const sink = new SinkFixture(kind);

    it("mirrors upserts and deletes despite a second unique column and a reset", async () => {
      await sink.db.sql("CREATE TABLE t (id INT PRIMARY KEY, text TEXT NOT NULL, seat INT UNIQUE)");
      const keys = { "pk.mode": "record_key", "pk.fields": "id" };
      await check(sink, "id", {
        config: { "insert.mode": "upsert", ...keys, "delete.enabled": true },
        stores: "table",
        changes: "deletes",
        recordOf: withSeats(),
        disturbances: {
          "a new column": (isStopped) => sink.db.sql(`ALTER TABLE t ADD COLUMN note_${isStopped} INT`),
        },
        reset: true,
      });
    });

    it("inserts each record exactly once, next to a second connector with the same settings", async () => {
      const serial = kind.dialect === "sqlite" ? "INTEGER" : "SERIAL";
      const options = { config: { "exactly.once": true }, changes: "updates", exactlyOnce: true } as const;
      for (const table of ["t", "twin"]) {
        await sink.db.sql(`CREATE TABLE ${table} (n ${serial} PRIMARY KEY, id INT, text TEXT NOT NULL)`);
      }
      await Promise.all([check(sink, "n", options), check(sink, "n", options, "twin")]);
    });
  });
}
