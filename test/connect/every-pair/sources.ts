// test: a topic from each built-in source, with only the required options, and what its records mean.
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PutObjectCommand } from "@aws-sdk/client-s3";
import type { Cluster } from "../../../testing/index.ts";
import { until } from "../../support/until.ts";
import { password } from "../servers/database-server.ts";
import type { HdfsServer } from "../servers/hdfs.ts";
import { startHttp } from "../servers/http.ts";
import type { SearchServer } from "../servers/opensearch.ts";
import type { PostgresServer } from "../servers/postgres.ts";
import type { S3Server } from "../servers/s3.ts";
import { recordsOf, type TestWorker } from "../test-worker.ts";

export type Row = Readonly<Record<string, unknown>>;
export type Settings = Readonly<Record<string, string | number | boolean>>;

export interface World {
  readonly stack: AsyncDisposableStack;
  readonly cluster: Cluster;
  readonly worker: TestWorker;
  readonly folder: string;
  readonly postgres: PostgresServer;
  readonly s3: S3Server;
  readonly hdfs: HdfsServer;
  readonly search: SearchServer;
}

export interface Change {
  readonly op: "r" | "c" | "u" | "d";
  /** For a delete, the row as PostgreSQL reports it. */
  readonly row: Row;
}

export interface Feed {
  readonly topic: string;
  /** `objects` have no schema, `rows` have one, and `events` are Debezium's envelopes. */
  readonly values: "text" | "objects" | "rows" | "events";
  readonly changes: readonly Change[];
  /** Set for a captured table. */
  readonly table?: { readonly name: string; readonly hasKey: boolean; readonly ddl: string };
}

/** A tombstone follows each delete event that has a key. */
export function recordCount({ changes, values, table }: Feed): number {
  return (
    changes.length + changes.filter(({ op }) => op === "d" && values === "events" && table?.hasKey).length
  );
}

export async function untilWritten(cluster: Cluster, topic: string, count: number): Promise<void> {
  const isWritten = async (): Promise<boolean> => (await recordsOf(cluster, topic)).length >= count;
  await until(`${topic} has ${count} records`, isWritten, { timeoutMs: 90_000, intervalMs: 100 });
}

const inserts = (rows: readonly Row[]): Change[] => rows.map((row) => ({ op: "c", row }));
/** For a source that would emit everything again at each poll. */
const onlyOnce = { "poll.interval.ms": 3_600_000 };
const people = [
  { id: 1, name: "Grete" },
  { id: 2, name: 'Josef "K.", Jr.' },
];

/** Every row of a keyed table has these values. */
const typedColumns = `
  price numeric(10, 2) DEFAULT 12.25, big bigint DEFAULT 9007199254740993, paid boolean DEFAULT true,
  amount numeric DEFAULT 1.75, size smallint DEFAULT -3, code varchar(8) DEFAULT '007',
  weight double precision DEFAULT 0.5, uid uuid DEFAULT '123e4567-e89b-12d3-a456-426614174000',
  doc jsonb DEFAULT '{"a": 1}', tags text[] DEFAULT '{x,y}', raw bytea DEFAULT '\\x00ff',
  day date DEFAULT '2026-01-17', at timestamp DEFAULT '2026-01-17 08:00:00.5',
  zoned timestamptz DEFAULT '2026-01-17 09:00:00.5+01'`;

const typed = {
  price: 12.25,
  big: 9007199254740993n,
  paid: true,
  weight: 0.5,
  doc: { a: 1 },
  tags: ["x", "y"],
  uid: "123e4567-e89b-12d3-a456-426614174000",
  raw: "AP8=",
  amount: 1.75,
  size: -3,
  code: "007",
  day: Date.UTC(2026, 0, 17),
  at: Date.UTC(2026, 0, 17, 8) + 500,
  zoned: Date.UTC(2026, 0, 17, 8) + 500,
};

function keyedTable(name: string) {
  return {
    name,
    hasKey: true,
    ddl: `CREATE TABLE "${name}" (id integer PRIMARY KEY, item text, ${typedColumns})`,
    work: `
      INSERT INTO "${name}" VALUES (2, 'desk'), (3, 'bed');
      UPDATE "${name}" SET item = 'candle' WHERE id = 1;
      DELETE FROM "${name}" WHERE id = 2;
      UPDATE "${name}" SET id = 4 WHERE id = 3;
      ALTER TABLE "${name}" ADD COLUMN note text;
      INSERT INTO "${name}" (id, item, note) VALUES (5, 'sofa', 'new')`,
    changes: [
      { op: "r", row: { id: 1, item: "lamp", ...typed } },
      { op: "c", row: { id: 2, item: "desk", ...typed } },
      { op: "c", row: { id: 3, item: "bed", ...typed } },
      { op: "u", row: { id: 1, item: "candle", ...typed } },
      { op: "d", row: { id: 2 } },
      { op: "d", row: { id: 3 } },
      { op: "c", row: { id: 4, item: "bed", ...typed } },
      { op: "c", row: { id: 5, item: "sofa", note: "new", ...typed } },
    ] satisfies Change[],
  };
}

const tables = [
  keyedTable("orders"),
  keyedTable("LineItems"),
  {
    name: "visits",
    hasKey: false,
    ddl: "CREATE TABLE visits (id integer, item text); ALTER TABLE visits REPLICA IDENTITY FULL",
    work: `
      INSERT INTO visits VALUES (2, 'desk');
      UPDATE visits SET item = 'bed' WHERE id = 2;
      DELETE FROM visits WHERE id = 1`,
    changes: [
      { op: "r", row: { id: 1, item: "lamp" } },
      { op: "c", row: { id: 2, item: "desk" } },
      { op: "u", row: { id: 2, item: "bed" } },
      { op: "d", row: { id: 1, item: "lamp" } },
    ] satisfies Change[],
  },
];

const unwrap = { transforms: "unwrap", "transforms.unwrap.type": "ExtractNewRecordState" };

async function capture(
  { stack, postgres, worker, cluster }: World,
  name: string,
  more: Settings = {},
): Promise<Feed[]> {
  const values = "transforms" in more ? "rows" : "events";
  const db = stack.use(await postgres.createDatabase());
  for (const table of tables) await db.sql(`${table.ddl}; INSERT INTO "${table.name}" VALUES (1, 'lamp')`);
  await db.sql("CREATE PUBLICATION shop FOR ALL TABLES");
  await worker.put(name, {
    "connector.class": "postgres-changes",
    "database.hostname": "127.0.0.1",
    "database.port": postgres.port,
    "database.dbname": db.name,
    "database.user": "reader",
    "database.password": password,
    "publication.name": "shop",
    "topic.prefix": name,
    ...more,
  });
  const feeds = tables.map((table): Feed => {
    return { topic: `${name}.public.${table.name}`, values, changes: table.changes, table };
  });
  for (const { topic } of feeds) await untilWritten(cluster, topic, 1);
  for (const { work } of tables) await db.sql(work);
  return feeds;
}

/** The lost-deletes flag names this remedy. Every change, even of a keyless table, then becomes a row. */
async function captureRewritten(world: World): Promise<Feed[]> {
  const feeds = await capture(world, "rewritten", {
    ...unwrap,
    "transforms.unwrap.delete.tombstone.handling.mode": "rewrite-with-tombstone",
  });
  return feeds.slice(-1).map(({ topic, changes }) => {
    const rows = changes.map(({ op, row }) => ({ ...row, __deleted: String(op === "d") }));
    return { topic, values: "rows", changes: inserts(rows) };
  });
}

/** By connector. Each starts its source, and returns the topics that it fills. */
export const sources: Readonly<Record<string, (world: World) => Promise<Feed[]>>> = {
  "postgres-changes": async (world) => [
    ...(await capture(world, "events")),
    ...(await capture(world, "shop-rows", unwrap)),
    ...(await captureRewritten(world)),
  ],

  async "jdbc-source"({ stack, postgres, worker }) {
    const db = stack.use(await postgres.createDatabase());
    await db.sql(`CREATE TABLE stock (id integer PRIMARY KEY, item text, ${typedColumns});
      INSERT INTO stock VALUES (1, 'lamp'), (2, NULL)`);
    await worker.put("jdbc-source", { ...db.configFor("reader"), mode: "bulk", ...onlyOnce });
    const rows = [
      { id: 1, item: "lamp", ...typed },
      { id: 2, ...typed },
    ];
    return [{ topic: "stock", values: "rows", changes: inserts(rows) }];
  },

  async "file-source"({ folder, worker }) {
    const lines = ["started", 'GET "/" 200, in 3 ms'];
    writeFileSync(join(folder, "app.log"), `${lines.join("\n")}\n`);
    await worker.put("file-source", { file: join(folder, "app.log"), topic: "log" });
    return [{ topic: "log", values: "text", changes: inserts(lines.map((value) => ({ value }))) }];
  },

  async "folder-source"({ folder, worker }) {
    mkdirSync(join(folder, "incoming"));
    writeFileSync(join(folder, "incoming/people.csv"), 'id,name\n1,Grete\n2,"Josef ""K."", Jr."\n');
    await worker.put("folder-source", { "input.path": join(folder, "incoming"), topic: "imported" });
    return [{ topic: "imported", values: "objects", changes: inserts(people) }];
  },

  async "s3-source"({ s3, worker }) {
    const Bucket = await s3.createBucket();
    const Body = people.map((row) => `${JSON.stringify(row)}\n`).join("");
    await s3.client.send(new PutObjectCommand({ Bucket, Key: "topics/restored/people.json", Body }));
    await worker.put("s3-source", s3.configFor("reader", Bucket));
    return [{ topic: "restored", values: "objects", changes: inserts(people) }];
  },

  async "http-source"({ stack, worker }) {
    const { url } = stack.use(await startHttp(() => ({ body: people })));
    await worker.put("http-source", { "http.request.url": url, topic: "polled", ...onlyOnce });
    return [{ topic: "polled", values: "objects", changes: inserts(people) }];
  },

  async generator({ worker }) {
    await worker.put("generator", { topic: "generated", iterations: 1 });
    const order = { orderid: 0, itemid: "item_466", units: 6, price: 57.11, region: "Vienna" };
    return [{ topic: "generated", values: "objects", changes: inserts([order]) }];
  },
};
