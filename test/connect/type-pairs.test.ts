// test: each pair of types goes through ALTER COLUMN and postgres-changes into a copy. The copy must end
// equal to its source, by itself or after the commands that flags name.
import { describe, expect, it } from "vitest";
import { Cluster } from "../../testing/index.ts";
import { skipWhen } from "../parts/missing.ts";
import { useServer } from "./jdbc-databases.ts";
import { runRepair } from "./routine-work/copies.ts";
import { password, type TestDatabase } from "./servers/database-server.ts";
import { type DatabaseKind, databaseKinds } from "./servers/databases.ts";
import { missingPostgres, startPostgres } from "./servers/postgres.ts";
import { TestWorker } from "./test-worker.ts";

const uuid = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11";
const patience = { timeout: 150_000, interval: 500 };

/** The first value of a type is one that other types would take, and change. */
const samples: Readonly<Record<string, readonly string[]>> = {
  integer: ["1", "-2147483648"],
  bigint: ["0", "9007199254740993"],
  "numeric(5,2)": ["1.00", "-999.99"],
  "numeric(30,8)": ["2", "1234567890123456789012.00000001"],
  numeric: ["3", "0.000000000000000000001"],
  real: ["1", "0.1"],
  float8: ["1", "0.30000000000000004"],
  text: ["1.0", "01067", '{"b":1,  "a":2}', uuid.toUpperCase(), "2026-01-02T00:00:00", "true", "\\x00", "a "],
  "varchar(20)": ["1e2", " 7", "{1}"],
  boolean: ["true", "false"],
  date: ["1970-01-02", "2026-03-29"],
  timestamp: ["1970-01-01 00:00:00", "2026-03-29 02:30:00.000001"],
  timestamptz: ["1970-01-01 00:00:00+00", "2026-03-29 02:30:00.5+05"],
  uuid: [uuid],
  jsonb: ["1", '{"a": [1, "b"]}', '"007"'],
  bytea: ["\\x31", "\\x00ff"],
  mood: ["01", "sad"],
  "integer[]": ["{1}", "{-1,NULL}"],
  "text[]": ["{01}", '{"a b",NULL}'],
};

/** The two types of a key, its value before the change, and a new key that must not replace it. */
const keys = [
  ["integer", "text", "7", "007"],
  ["integer", "bigint", "7", "4294967303"],
  ["integer", "numeric(5,2)", "7", "7.01"],
  ["text", "integer", "007", "8"],
  ["uuid", "text", uuid, uuid.toUpperCase()],
  ["text", "uuid", uuid.toUpperCase(), uuid.replace("a0", "b0")],
  ["date", "text", "2026-01-02", "2026-01-02T00:00:00"],
  ["text", "date", "2026-01-02", "2026-01-03"],
] as const;

const types = Object.keys(samples);
const sampleOf = (type: string): string =>
  `(ARRAY[${samples[type]!.map((text) => `'${text}'`)}])[1 + (n - 1) % ${samples[type]!.length}]::${type}`;

interface Migration {
  readonly table: string;
  /** The new type of each column. */
  readonly columns: Readonly<Record<string, string>>;
  readonly before: string;
  readonly change: string;
}

/** A table for each old type has a column for each new one. */
const migrations: Migration[] = [
  ...types.map((from, at) => {
    const table = `t${at}`;
    const list = (item: (to: string, column: string) => string) => types.map((to, n) => item(to, `c${n}`));
    return {
      table,
      columns: Object.fromEntries(types.map((to, n) => [`c${n}`, to])),
      before: `CREATE TABLE ${table} (n int PRIMARY KEY, ${list((_, column) => `${column} ${from}`)});
        INSERT INTO ${table} SELECT n, ${list(() => sampleOf(from))} FROM generate_series(1, 2) n`,
      change: `ALTER TABLE ${table}
        ${list((to, column) => `ALTER ${column} TYPE ${to} USING ${sampleOf(to)}`)};
        INSERT INTO ${table} SELECT n, ${list(sampleOf)} FROM generate_series(3, 8) n`,
    };
  }),
  ...keys.map(([from, to, old, added], at) => ({
    table: `k${at}`,
    columns: { id: to },
    before: `CREATE TABLE k${at} (id ${from} PRIMARY KEY, n int); INSERT INTO k${at} VALUES ('${old}', 1)`,
    change: `ALTER TABLE k${at} ALTER id TYPE ${to} USING id::${to};
      INSERT INTO k${at} VALUES ('${added}', 2)`,
  })),
];

/** Undoes the documented representations of bytes as base64, and of arrays as JSON. */
function literalOf(value: unknown, type: string): string {
  if (value instanceof Uint8Array && type === "bytea") return `\\x${Buffer.from(value).toString("hex")}`;
  const text = value instanceof Uint8Array ? Buffer.from(value).toString() : String(value);
  if (type === "bytea" && !text.startsWith("\\x")) return literalOf(Buffer.from(text, "base64"), type);
  if (/^(integer|bigint|boolean)$/.test(type)) return text.replace(/\.0+$/, "");
  return type.endsWith("[]") ? text.replace(/^\[(.*)\]$/, "{$1}") : text;
}

/** The source compares the values, so that its own idea of equality applies. */
async function differences(source: TestDatabase, copy: TestDatabase, { dialect }: DatabaseKind) {
  const found: string[] = [];
  for (const { table, columns } of migrations) {
    const read = (it: string) =>
      ({
        postgresql: `${it}::text`,
        mysql: `CONCAT(${it})`,
        sqlite: `iif(typeof(${it}) = 'integer', ${it} || '', ${it})`,
      })[dialect];
    const list = Object.keys(columns).map((name) => `${read(name)} AS ${name}`);
    const rows = await copy.sql(`SELECT ${list} FROM ${table} ORDER BY n`);
    for (const [name, type] of Object.entries(columns)) {
      const values = rows.map((row) => literalOf(row[name], type));
      const [result] = await source
        .sql(
          `SELECT bool_and(x::${type.replace(/\(.*/, "")} IS NOT DISTINCT FROM ${name}) AS same
           FROM unnest($1::text[]) WITH ORDINALITY c (x, n) FULL JOIN ${table} t ON c.n = t.n`,
          [values],
        )
        .catch(() => []);
      if (!result?.same) found.push(`${table}.${name} (${type}) has ${JSON.stringify(values)}`);
    }
  }
  return found;
}

const sourceServer = missingPostgres === null ? useServer(() => startPostgres()) : undefined;

for (const kind of databaseKinds) {
  describe(kind.name, { ...skipWhen(missingPostgres ?? kind.missing), timeout: 400_000 }, () => {
    const target = useServer(() => kind.start());

    it("copies each pair of types", async () => {
      await using source = await sourceServer!().createDatabase();
      await using copy = await target().createDatabase();
      await source.sql("SET timezone = 'UTC'; CREATE TYPE mood AS ENUM ('01', 'sad')");
      if (kind.dialect === "postgresql") await copy.sql("SET timezone = 'UTC'");
      for (const { before } of migrations) await source.sql(before);
      await using cluster = await Cluster.start({ brokers: 1 });
      await using worker = await TestWorker.start(cluster, {});
      await worker.put("source", {
        "connector.class": "postgres-changes",
        "database.hostname": "127.0.0.1",
        "database.port": sourceServer!().port,
        "database.user": "admin",
        "database.password": password,
        "database.dbname": source.name,
        "topic.prefix": "shop",
        "slot.name": source.name,
        "heartbeat.interval.ms": 200,
      });
      await expect.poll(() => worker.offsets("source"), patience).toMatchObject([{ lsn: expect.anything() }]);
      await worker.put("copy", {
        ...copy.configFor("writer"),
        "connector.class": "jdbc-sink",
        topics: migrations.map(({ table }) => `shop.public.${table}`).join(),
        "table.name.format": "${source.table}",
        "insert.mode": "upsert",
        "pk.mode": "record_key",
        "delete.enabled": true,
        "unwrap.change.events": true,
        "auto.create": true,
        "auto.evolve": true,
      });
      for (const { table } of migrations)
        await expect.poll(() => copy.sql(`SELECT n FROM ${table}`), patience).not.toEqual([]);

      // Half of the tables change while the sink is stopped.
      for (const { change } of migrations.filter((_, at) => at % 2 === 0)) await source.sql(change);
      await worker.stop("copy");
      for (const { change } of migrations.filter((_, at) => at % 2 === 1)) await source.sql(change);
      await worker.request("PUT", "/connectors/copy/resume");

      const done = new Set<string>();
      const remaining = async (): Promise<string[]> => {
        const flags = [...(await worker.flags("source")), ...(await worker.flags("copy"))];
        for (const { id, since, repair } of flags) {
          // A key that has become a decimal has other bytes, which only this flag reports.
          const rekeyed = /^key-format:shop\.(public\.k2)$/.exec(id)?.[1];
          if (rekeyed) await runRepair(worker, `ottla connect snapshot --delete-stale source ${rekeyed}`);
          else if (repair.startsWith("ottla ")) await runRepair(worker, repair);
          else if (repair !== "" && !done.has(id + since)) await copy.sql(repair);
          done.add(id + since);
        }
        const problems = flags.map(({ problem }) => problem);
        const wrong = problems.length > 0 ? problems : await differences(source, copy, kind);
        return wrong.length > 0 ? [await worker.state("copy"), ...wrong.slice(0, 20)] : [];
      };
      await expect.poll(remaining, patience).toEqual([]);
    });
  });
}
