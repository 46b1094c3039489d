// test: the copies that a consumer builds from change events, and how they differ from their tables.
import type { Cluster } from "../../../testing/index.ts";
import { runMain } from "../../support/commands/run-main.ts";
import { until } from "../../support/until.ts";
import type { Envelope, Row } from "../change-reader.ts";
import type { TestDatabase } from "../servers/database-server.ts";
import { recordsOf, type TestWorker } from "../test-worker.ts";

/** Like most consumers, it knows only rows and deletes, and ignores truncate events and tombstones. */
export async function copyOf(cluster: Cluster, topic: string): Promise<Row[]> {
  const rows = new Map<string, Row>();
  for (const { key, value } of await recordsOf(cluster, topic)) {
    const event: Envelope | null = value && JSON.parse(String(value));
    if (event?.op === "d") rows.delete(String(key));
    else if (event?.after) rows.set(String(key), event.after);
  }
  return [...rows.values()];
}

/** The server compares the rows, so that its own idea of equal values applies. */
export async function differences(db: TestDatabase, table: string, copy: readonly Row[]): Promise<string[]> {
  const found = await db.sql(
    `SELECT attname FROM pg_attribute WHERE attrelid = $1::regclass AND attnum > 0 AND NOT attisdropped
       AND (attgenerated = '' OR current_setting('server_version_num')::int >= 180000)`,
    [table],
  );
  const columns = found.map(({ attname }) => attname).join();
  const rows = copy.map((row) => (/^\d+$/.test(String(row.term)) ? { ...row, term: `${row.term} us` } : row));
  const copied = `SELECT ${columns} FROM jsonb_populate_recordset(NULL::${table}, $1)`;
  const original = `SELECT ${columns} FROM ${table}`;
  const lines = await db.sql(
    `SELECT 'lacks ' || x::text AS line FROM (${original} EXCEPT ALL ${copied}) x
     UNION ALL SELECT 'has ' || x::text FROM (${copied} EXCEPT ALL ${original}) x LIMIT 3`,
    [JSON.stringify(rows)],
  );
  return lines.map(({ line }) => String(line).replace(/[0-9a-f]{200,}/, "(large)"));
}

/** Runs a flag's `ottla connect` command as a shell would, and returns its exit code. */
export async function runRepair({ worker }: TestWorker, command: string): Promise<number> {
  const words = command.match(/'[^']*'|\S+/g)!.map((word) => word.replaceAll("'", ""));
  // A change that raises a flag can also start a snapshot, which has to finish first.
  const { err, code } = await until(
    "the end of the snapshot",
    async () => {
      const result = await runMain([...words.slice(1), "--url", worker.localUrl]);
      return !result.err.includes("wait until its snapshot has finished") && result;
    },
    { intervalMs: 200 },
  );
  // A command that leaves a flag says so, and the caller looks at the flags.
  if (code !== 0 && !err.includes("has ended with the flag")) throw new Error(`${command} failed: ${err}`);
  return code;
}
