// test: readers of captured tables other than a copy that has been running all along. Each reports how it
// differs from SQL.
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { json, nullable, topic } from "../../../client/index.ts";
import { Streams } from "../../../streams/index.ts";
import type { Cluster } from "../../../testing/index.ts";
import { temporaryFolder } from "../../support/folders.ts";
import type { Envelope, Row } from "../change-reader.ts";
import type { TestDatabase } from "../servers/database-server.ts";
import { recordsOf, type TestWorker } from "../test-worker.ts";
import { differences } from "./copies.ts";
import * as shop from "./shop.ts";

export interface Setting {
  readonly db: TestDatabase;
  readonly cluster: Cluster;
  readonly worker: TestWorker;
}

export interface Reader {
  /** Its sink connector, whose flags the test follows. */
  readonly sink?: string;
  wrong(): Promise<string[]>;
}

export const patience = { timeout: 150_000, interval: 500 };
const copied = [...shop.plainTables, ...shop.partitionedTables, ...shop.ledgers, shop.untouched];
const topics = copied.map((table) => `roots.${table}`);

async function compare(
  db: TestDatabase,
  tables: readonly string[],
  rowsOf: (table: string) => Row[] | Promise<Row[]>,
): Promise<string[]> {
  const wrong: string[] = [];
  for (const table of tables) {
    const lines = await (async () => differences(db, table, await rowsOf(table)))().catch((error: Error) => [
      error.message,
    ]);
    wrong.push(...lines.map((line) => `${table} ${line}`));
  }
  return wrong;
}

/** Resolves once the application has committed an offset for each of its inputs. */
async function run(app: Streams, { cluster }: Setting, inputs: readonly string[]): Promise<AsyncDisposable> {
  const { bootstrap } = cluster;
  const running = await app.start({ bootstrap, stateFolder: temporaryFolder(), logLevel: "error" });
  await using admin = cluster.admin();
  const committed = async () => (await admin.listGroupOffsets(app.id)).map((offset) => offset.topic);
  await expect.poll(committed, patience).toEqual(expect.arrayContaining([...inputs]));
  return running;
}

/** Adds up the plain rows of the ledgers, in which nothing but a header tells a repeat from an insert. */
export async function streamsSum(setting: Setting): Promise<Reader & AsyncDisposable> {
  const inputs = shop.ledgers.map((table) => `rows.${table}`);
  const totals = new Map<string, number | null>();
  const app = new Streams("sum");
  app
    .stream(inputs.map((name) => topic(name, { value: nullable(json<{ quantity: number }>()) })))
    .filter((row) => row !== null)
    .groupBy("by-table", (_row, _key, record) => record.topic)
    .sum("totals", (row) => row!.quantity)
    .toStream()
    .forEach((total, name) => void totals.set(name, total));
  const running = await run(app, setting, inputs);
  return {
    [Symbol.asyncDispose]: () => running[Symbol.asyncDispose](),
    async wrong() {
      const wrong: string[] = [];
      for (const table of shop.ledgers) {
        const [{ sum }] = (await setting.db.sql(`SELECT sum(quantity)::int FROM ${table}`)) as [Row];
        const total = totals.get(`rows.${table}`);
        if (total !== sum) wrong.push(`${table} adds up to ${total} instead of ${sum}`);
      }
      return wrong;
    },
  };
}

/** Joins each row of the tables with one of three payments, which have large values. */
export async function streamsJoin(
  setting: Setting,
  tables: readonly string[],
): Promise<Reader & AsyncDisposable> {
  const app = new Streams("join");
  const rowsOf = (table: string) =>
    app
      .table(topic(`roots.${table}`, { key: json<Row>(), value: json<Envelope>() }))
      .filter(({ after }) => after !== null)
      .mapValues(({ after }) => after!);
  const payments = rowsOf(shop.untouched);
  const paymentOf = ({ id }: Row): number => ((Number(id) % 3) + 1) * 10;
  const joined = new Map(tables.map((table) => [table, new Map<string, { row: Row; payment: Row }>()]));
  for (const [table, results] of joined) {
    rowsOf(table)
      .join(payments, {
        name: `paid-${table}`,
        foreignKey: (row) => ({ id: paymentOf(row) }),
        join: (row, payment) => ({ row, payment }),
      })
      .toStream()
      .forEach((pair, key) => {
        if (pair === null) results.delete(JSON.stringify(key));
        else results.set(JSON.stringify(key), pair);
      });
  }
  const running = await run(
    app,
    setting,
    [shop.untouched, ...tables].map((table) => `roots.${table}`),
  );
  return {
    [Symbol.asyncDispose]: () => running[Symbol.asyncDispose](),
    async wrong() {
      const { db } = setting;
      const pairsOf = (table: string) => [...joined.get(table)!.values()];
      const current = new Map((await db.sql(`SELECT * FROM ${shop.untouched}`)).map((row) => [row.id, row]));
      const outdated = tables.flatMap(pairsOf).filter(({ row, payment }) => {
        const { body, quantity } = current.get(paymentOf(row))!;
        return payment.body !== body || payment.quantity !== quantity;
      });
      const lines = await compare(db, tables, (table) => pairsOf(table).map(({ row }) => row));
      return outdated.length > 0 ? [`${outdated.length} rows have another payment`, ...lines] : lines;
    },
  };
}

/** Replays a file of change events. */
export async function files({ db, worker }: Setting): Promise<Reader> {
  const file = join(temporaryFolder(), "events.jsonl");
  await worker.put("files", { "connector.class": "file-sink", topics: topics.join(), file });
  return {
    sink: "files",
    async wrong() {
      const tables = new Map(copied.map((table) => [table, new Map<unknown, Row>()]));
      for (const line of existsSync(file) ? readFileSync(file, "utf8").split("\n").slice(0, -1) : []) {
        const event: Envelope | null = JSON.parse(line);
        if (event === null) continue;
        const { before, after, source } = event;
        const rows = tables.get(`${source.schema}.${source.table}`)!;
        if (after !== null) rows.set(after.id, after);
        else if (before !== null) rows.delete(before.id);
        // A file has no keys. Deletes under former keys have no row either, but all rows follow them.
        else rows.clear();
      }
      return await compare(db, copied, (table) => [...tables.get(table)!.values()]);
    },
  };
}

/** Does to each topic what its own settings would do in the course of a few weeks. */
async function passTime({ db, cluster }: Setting): Promise<void> {
  await using admin = cluster.admin();
  for (const name of topics) {
    const subject = { type: "topic", name } as const;
    const [{ configs } = { configs: [] }] = await admin.describeConfigs([subject]);
    const expires = configs.some((each) => each.name === "cleanup.policy" && each.value !== "compact");
    const waits = expires
      ? ["retention.ms"]
      : ["min.compaction.lag.ms", "max.compaction.lag.ms", "delete.retention.ms"];
    const set = Object.fromEntries([...waits, "segment.ms"].map((setting) => [setting, 1]));
    await admin.alterConfigs([{ subject, set }]);
  }
  const untidy = new Set(copied);
  const tidy = async (): Promise<string[]> => {
    for (const table of untidy) {
      const records = await recordsOf(cluster, `roots.${table}`);
      const rows = new Set(records.flatMap(({ key, value }) => (value ? String(key) : [])));
      if (records.length === rows.size) untidy.delete(table);
      // A new record ends the active segment, which is never cleaned.
      else await db.sql(`INSERT INTO ${table} DEFAULT VALUES`);
    }
    return [...untidy];
  };
  await expect.poll(tidy, patience).toEqual([]);
}

/** A SQL copy in `copy` that starts when only the last record of each key is left. */
export async function lateCopy(setting: Setting, copy: TestDatabase): Promise<Reader> {
  const { db, worker } = setting;
  await passTime(setting);
  await worker.put("late", {
    ...copy.configFor("writer"),
    "connector.class": "jdbc-sink",
    topics: topics.join(),
    "table.name.format": "${source.schema}_${source.table}",
    "insert.mode": "upsert",
    "pk.mode": "record_key",
    "delete.enabled": true,
    "unwrap.change.events": true,
    "auto.create": true,
    "auto.evolve": true,
  });
  const rowsOf = async (table: string): Promise<Row[]> =>
    (await copy.sql(`SELECT to_jsonb(t) AS row FROM ${table.replace(".", "_")} t`)).map(
      ({ row }) => row as Row,
    );
  return { sink: "late", wrong: () => compare(db, copied, rowsOf) };
}
