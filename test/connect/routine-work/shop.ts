// test: a shop's database, its application, and the migrations and maintenance that its team runs.
import type { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import type { TestDatabase } from "../servers/database-server.ts";

const regions = Array.from({ length: 8 }, (_, index) => `region${index}`);
const inRegions = (...names: string[]): string[] =>
  regions.flatMap((region) => names.map((name) => `${region}.${name}`));

export const plainTables = inRegions("customers", "products", "prices", "orders");
export const partitionedTables = inRegions("events");
/** Rows are only ever inserted into these. */
export const ledgers = inRegions("ledger");
/** No routine work touches it. */
export const untouched = "public.payments";
/** It has no key, and the application updates it. */
export const keyless = "public.sessions";

const columns = (table: string): string => `
  id int PRIMARY KEY DEFAULT nextval('public.ids'), quantity int NOT NULL DEFAULT 0,
  name varchar(20) DEFAULT 'new', amount numeric(8, 2) DEFAULT 1.5, term interval DEFAULT '2 hours',
  state ${table}_state DEFAULT enum_first(NULL::${table}_state),
  zip int DEFAULT 10115, body text DEFAULT public.essay(random() < 0.3)`;
const fill = (table: string, from: number, to: number): string =>
  `INSERT INTO ${table} (id, quantity, body)
   SELECT n, n, public.essay(n % 10 = 0) FROM generate_series(${from}, ${to}) n`;
const bare = (table: string): string => table.split(".")[1]!;
const range = (from: number): string => `FOR VALUES FROM (${from}) TO (${from + 100})`;

export async function createShop(db: TestDatabase): Promise<void> {
  const statements = [
    "CREATE SEQUENCE ids START 100000",
    // A large essay is stored apart from its row, so an update of another column does not send it.
    `CREATE FUNCTION essay(is_large bool) RETURNS text LANGUAGE sql AS
     $$ SELECT string_agg(md5(random()::text), '') FROM generate_series(1, 1 + 80 * is_large::int) $$`,
    ...regions.map((region) => `CREATE SCHEMA ${region}`),
    ...[...plainTables, ...partitionedTables, ...ledgers, untouched].map(
      (table) => `CREATE TYPE ${table}_state AS ENUM ('open', 'closed')`,
    ),
    ...[...plainTables, ...ledgers, untouched].map((table) => `CREATE TABLE ${table} (${columns(table)})`),
    ...partitionedTables.map(
      (table) => `CREATE TABLE ${table} (${columns(table)}) PARTITION BY RANGE (id);
        CREATE TABLE ${table}_old PARTITION OF ${table} ${range(0)};
        CREATE TABLE ${table}_unused PARTITION OF ${table} ${range(100)};
        CREATE TABLE ${table}_now PARTITION OF ${table} FOR VALUES FROM (100000) TO (2000000000)`,
    ),
    ...[...plainTables, ...partitionedTables, ...ledgers, untouched].map((table) => fill(table, 1, 30)),
    `CREATE TABLE ${keyless} (id int DEFAULT nextval('ids'), quantity int DEFAULT 0)`,
  ];
  await db.sql(statements.join(";\n"));
}

/** One statement of the application, which uses only columns that no migration removes. */
export function applicationStatement(random: SeededRandom): string {
  const tables = [...plainTables, ...partitionedTables, ...ledgers, untouched, keyless];
  const table = tables[random.below(tables.length)]!;
  if (ledgers.includes(table)) return `INSERT INTO ${table} (quantity) VALUES (1)`;
  // The oldest rows stay as they are, so that a copy cannot become right by chance.
  const recent = `id = (SELECT max(id) FROM ${table} WHERE id >= 100000)`;
  const kind = random.below(5);
  if (kind < 2) return `INSERT INTO ${table} DEFAULT VALUES`;
  if (kind < 4) return `UPDATE ${table} SET quantity = quantity + 1 WHERE ${recent}`;
  return `DELETE FROM ${table} WHERE ${recent}`;
}

/** Returns its statements, each of which is one transaction. `n` differs for each use. */
export type Work = (table: string, n: number) => string | readonly string[];

/** Work after which no table should be flagged. */
export const harmlessWork: Readonly<Record<string, Work>> = {
  "add a column": (table, n) => `ALTER TABLE ${table} ADD note${n} text`,
  "add a column with a default": (table, n) =>
    `ALTER TABLE ${table} ADD tier${n} text NOT NULL DEFAULT 'basic'`,
  "add a column with a volatile default": (table, n) =>
    `ALTER TABLE ${table} ADD token${n} uuid DEFAULT gen_random_uuid()`,
  "add a generated column": (table, n) => [
    `ALTER TABLE ${table} REPLICA IDENTITY FULL`,
    `ALTER TABLE ${table} ADD twice${n} int GENERATED ALWAYS AS (quantity * 2) STORED`,
  ],
  "rename a column": (table, n) =>
    `ALTER TABLE ${table} RENAME name TO title${n}; ALTER TABLE ${table} ADD name varchar(20)`,
  "drop a column": (table) => `ALTER TABLE ${table} DROP name; ALTER TABLE ${table} ADD name varchar(20)`,
  "widen the key": (table) => `ALTER TABLE ${table} ALTER id TYPE bigint`,
  "widen a text": (table, n) => `ALTER TABLE ${table} ALTER name TYPE varchar(${100 + n})`,
  "widen a number": (table) => `ALTER TABLE ${table} ALTER amount TYPE numeric(20, 4)`,
  "convert a column": (table) => `ALTER TABLE ${table} ALTER name TYPE varchar(200) USING upper(name) || '!'`,
  "turn a number into text": (table) => [
    `ALTER TABLE ${table} ALTER zip TYPE text`,
    `INSERT INTO ${table} (quantity, zip) VALUES (1, '01067')`,
  ],
  "change a default": (table, n) => `ALTER TABLE ${table} ALTER amount SET DEFAULT ${n}`,
  "add an enum label": (table, n) => `ALTER TYPE ${table}_state ADD VALUE 'state${n}' BEFORE 'closed'`,
  "rename an enum label": (table, n) => `DO $$ BEGIN EXECUTE format(
    'ALTER TYPE ${table}_state RENAME VALUE %L TO %L', enum_first(NULL::${table}_state), 'open${n}'); END $$`,
  "recreate the primary key": (table, n) => `DO $$ BEGIN EXECUTE format(
    'ALTER TABLE ${table} DROP CONSTRAINT %I, ADD CONSTRAINT key${n} PRIMARY KEY (id)',
    (SELECT conname FROM pg_constraint WHERE conrelid = '${table}'::regclass AND contype = 'p')); END $$`,
  "create an index": (table) => `CREATE INDEX CONCURRENTLY ON ${table} (quantity)`,
  reindex: (table) => `REINDEX TABLE CONCURRENTLY ${table}`,
  "vacuum fully": (table) => `VACUUM (FULL, ANALYZE) ${table}`,
  "delete in bulk": (table) => `DELETE FROM ${table} WHERE id % 3 = 0`,
  "create a table": (table, n) => `CREATE TABLE ${table}${n} (${columns(table)}); ${fill(table + n, 1, 5)}`,
};

export const harmlessPartitionWork: Readonly<Record<string, Work>> = {
  "drop an empty partition": (table) => `DROP TABLE IF EXISTS ${table}_unused`,
  "add a partition": (table, n) =>
    `CREATE TABLE ${table}_${n} PARTITION OF ${table} ${range(n * 100)};
     ${fill(table, n * 100, n * 100 + 3)}`,
  "attach a partition": (table, n) => [
    `CREATE TABLE ${table}_${n} (LIKE ${table} INCLUDING ALL);
     ${fill(`${table}_${n}`, n * 100, n * 100 + 3)}`,
    `ALTER TABLE ${table} ATTACH PARTITION ${table}_${n} ${range(n * 100)}`,
  ],
  "add a column with a default to a partitioned table": harmlessWork["add a column with a default"]!,
};

/** Work that the connector cannot follow without being asked to. */
export const flaggedWork: Readonly<Record<string, Work>> = {
  "truncate and reload": (table) => `TRUNCATE ${table}; ${fill(table, 10, 40)}`,
  "swap a table": (table, n) => [
    `CREATE TABLE ${table}_${n} (LIKE ${table} INCLUDING ALL); ${fill(`${table}_${n}`, 5, 20)}`,
    `ALTER TABLE ${table} RENAME TO retired_${n}; ALTER TABLE ${table}_${n} RENAME TO ${bare(table)}`,
    `DROP TABLE ${table.replace(bare(table), `retired_${n}`)}`,
  ],
  "recreate a table": (table) =>
    `DROP TABLE ${table}; CREATE TABLE ${table} (${columns(table)}); ${fill(table, 20, 25)}`,
  "empty a scratch table": (table, n) => [
    `CREATE TABLE ${table}${n} (id int PRIMARY KEY); INSERT INTO ${table}${n} VALUES (1), (2)`,
    `DELETE FROM ${table}${n}`,
  ],
  "store a month": (table) => `UPDATE ${table} SET term = '1 month' WHERE id = 20`,
  "change the key": (table, n) => `DO $$ BEGIN EXECUTE format(
    'ALTER TABLE ${table} ADD shop${n} int DEFAULT 7, DROP CONSTRAINT %I, ADD PRIMARY KEY (shop${n}, id)',
    (SELECT conname FROM pg_constraint WHERE conrelid = '${table}'::regclass AND contype = 'p')); END $$`,
};

/** Work that emits a table's rows again, and leaves their sum as it is. */
export const ledgerWork: Readonly<Record<string, Work>> = Object.fromEntries(
  Object.entries({ ...harmlessWork, ...flaggedWork }).filter(([name]) =>
    /with a .*default|^rename|^convert|a number|change the key/.test(name),
  ),
);

export const flaggedPartitionWork: Readonly<Record<string, Work>> = {
  "drop an old partition": (table) => `DROP TABLE IF EXISTS ${table}_old`,
  "detach a partition": (table) => `DO $$ BEGIN IF to_regclass('${table}_old') IS NOT NULL THEN
    ALTER TABLE ${table} DETACH PARTITION ${table}_old; DROP TABLE ${table}_old; END IF; END $$`,
  "truncate a partition": (table) => `TRUNCATE ${table}_now`,
  "truncate a partitioned table": (table) => `TRUNCATE ${table}`,
};
