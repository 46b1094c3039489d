// test: reads the samples with each source connector, as a user with only SELECT and REPLICATION.
import { expect } from "vitest";
import type { SourceRecord } from "../../../connect/connector.ts";
import { knownConnectors } from "../../../connect/connectors/known-connectors.ts";
import { fullMessage } from "../../../connect/errors.ts";
import { tryOut } from "../../../connect/try-out.ts";
import { password } from "../servers/database-server.ts";
import type { DatabaseName } from "../servers/databases.ts";
import { isUnchanged } from "./meaning.ts";
import type { SampleDatabase } from "./sample-tables.ts";
import { type Cell, cellsOf, cellText } from "./samples.ts";

export interface MatrixSource {
  readonly name: "jdbc-source" | "snapshot" | "stream";
  readonly database: DatabaseName;
  /** The record of each cell that the source does not refuse. */
  readonly records: ReadonlyMap<Cell, SourceRecord>;
}

const everywhere = ["jdbc-source", "snapshot", "stream"] as const;
const changes = ["snapshot", "stream"];

/** The values that no schema of the source can hold, by type and value. */
const refusals = new Map<string, readonly string[]>([
  ["numeric NaN", changes],
  ["numeric Infinity", changes],
  ["numeric -Infinity", changes],
  ["timestamp 294276-12-31 23:59:59.999999", everywhere],
  ["integer[] {{1,2},{3,4}}", everywhere],
  ["integer[] [0:1]={1,2}", ["jdbc-source"]],
  ["bigint unsigned 18446744073709551615", everywhere],
  ["date 0000-00-00", everywhere],
  ["date 2024-00-00", everywhere],
  ["datetime 0000-00-00 00:00:00", everywhere],
]);

function isRefused(source: string, { column, value }: Cell): boolean {
  return refusals.get(`${column.type} ${value}`)?.includes(source) === true;
}

export function sourcesOf(database: DatabaseName): readonly MatrixSource["name"][] {
  return database === "PostgreSQL" ? everywhere : ["jdbc-source"];
}

async function run(name: string, options: Record<string, unknown>, more: object = {}) {
  const { records, warnings } = await tryOut(knownConnectors.find(name)!.connector, { options, ...more });
  // tryOut reports a rejected row as a warning.
  if (records.length === 0) throw new Error(warnings.join("\n"));
  return records;
}

async function readTable(
  source: MatrixSource["name"],
  origin: SampleDatabase,
  table: string,
  cells: readonly Cell[],
): Promise<readonly SourceRecord[]> {
  const { db, port } = origin;
  if (source === "jdbc-source") {
    await origin.insert(table, cells);
    const options = {
      ...db.configFor("reader"),
      mode: "bulk",
      "table.whitelist": table,
      "topic.prefix": "db.",
    };
    return await run(source, options);
  }
  await db.sql(`CREATE PUBLICATION ${table} FOR TABLE ${table}`);
  const options = {
    "database.hostname": "127.0.0.1",
    "database.port": port,
    "database.user": "reader",
    "database.password": password,
    "database.dbname": db.name,
    "topic.prefix": "db",
    "slot.name": table,
    "publication.name": table,
    "table.include.list": `public.${table}`,
    "snapshot.mode": source === "snapshot" ? "initial" : "never",
    "accept.lossy.values": true,
    "interval.handling.mode": "string",
  };
  if (source === "stream") await db.sql(`SELECT pg_create_logical_replication_slot('${table}', 'pgoutput')`);
  await origin.insert(table, cells);
  return await run("postgres-changes", options, { max: cells.length });
}

export async function readSamples(name: MatrixSource["name"], origin: SampleDatabase): Promise<MatrixSource> {
  const database = origin.kind.name;
  const table = name.replace("-", "_");

  const cells = cellsOf(database).filter((cell) => !isRefused(name, cell));
  await origin.createTable(table, database);
  const records = await readTable(name, origin, table, cells);
  expect(records).toHaveLength(cells.length);

  // The samples must be what the server really holds.
  const stored = new Map((await origin.read(table)).map((row) => [Number(row.id), row]));
  const wrong = cells.filter((cell) => !isUnchanged(cell, stored.get(cell.id)![cell.column.name]));
  expect(wrong.map(cellText)).toEqual([]);

  const idOf = ({ value }: SourceRecord): unknown => {
    const { after, id } = value as { after?: { id: unknown }; id?: unknown };
    return after?.id ?? id;
  };
  const byId = new Map(records.map((record) => [idOf(record), record]));
  return { name, database, records: new Map(cells.map((cell) => [cell, byId.get(cell.id)!])) };
}

export async function checkRefusals(name: MatrixSource["name"], origin: SampleDatabase): Promise<void> {
  for (const cell of cellsOf(origin.kind.name).filter((it) => isRefused(name, it))) {
    const table = `${name.replace("-", "_")}_${cell.id}`;
    await origin.createTable(table, cell.database, [cell.column]);
    const outcome = await readTable(name, origin, table, [cell]).then(() => "it was read", fullMessage);
    expect.soft(outcome, `${name} refuses ${cellText(cell)}`).toContain(cell.column.name);
  }
}
