// test: a benchmark of change capture, beside that of another checkout, which needs its node_modules:
//
//   node test/connect/capture-speed/main.ts --release DIR [--rounds 4] [--short]
//
// Each load is written once. In every round, a new worker of each checkout drains that backlog from its own
// copy of one slot, and the order alternates. The first fifth of the events is the warm-up. The whole takes
// about three minutes, and needs Linux. `--short` is a smoke run.
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { freePort } from "../../../base/real/free-ports.ts";
import { Cluster } from "../../../testing/index.ts";
import { endOnSignals } from "../../../tools/bench/interruption.ts";
import { cpuSecondsOf, peakResidentMiBOf } from "../../../tools/bench/measure/machine.ts";
import { until } from "../../support/until.ts";
import { password, type TestDatabase } from "../servers/database-server.ts";
import { defaultBuild, startPostgres } from "../servers/postgres.ts";
import { run, ServerProcess } from "../servers/server.ts";

interface Contender {
  readonly name: string;
  readonly checkout: string;
  readonly options?: Readonly<Record<string, string>>;
}

interface Backlog {
  readonly title: string;
  readonly db: TestDatabase;
  readonly events: number;
}

const { values } = parseArgs({
  options: { release: { type: "string" }, rounds: { type: "string" }, short: { type: "boolean" } },
});
const rounds = Number(values.rounds ?? (values.short ? 1 : 4));
if (values.release === undefined || !Number.isInteger(rounds) || rounds < 1)
  throw new Error("expected --release DIR, and a positive integer for --rounds");
const scale = values.short ? 0.2 : 1;
const { version } = JSON.parse(readFileSync(join(values.release, "package.json"), "utf8"));
const release: Contender = { name: `release ${version}`, checkout: resolve(values.release) };
const own: Contender = { name: "this checkout", checkout: resolve(import.meta.dirname, "../../..") };

endOnSignals();
await using server = await startPostgres({ tls: false, settings: ["autovacuum=off"] });
await using cluster = await Cluster.start({ brokers: 1, logLevel: "error" });
await using admin = cluster.admin();
let trials = 0;

async function keepChanges(db: TestDatabase): Promise<void> {
  await db.sql("CREATE PUBLICATION dbz_publication FOR ALL TABLES");
  await db.sql("SELECT pg_create_logical_replication_slot($1, 'pgoutput')", [db.name]);
}

async function pgbenchBacklog(): Promise<Backlog> {
  const db = await server.createDatabase();
  const login = ["-h", "127.0.0.1", "-p", String(server.port), "-U", "admin", db.name];
  const pgbench = (...args: string[]): Promise<void> =>
    run(join(defaultBuild.bin, "pgbench"), [...args, ...login], { env: { PGPASSWORD: password } });
  const transactions = 30_000 * scale;
  await pgbench("-i", "-s", "2");
  await keepChanges(db);
  await pgbench("-n", "-M", "prepared", "-c", "2", "-t", String(transactions / 2));
  return { title: "pgbench", db, events: 4 * transactions };
}

async function largeValuesBacklog(): Promise<Backlog> {
  const db = await server.createDatabase();
  const events = 50_000 * scale;
  await db.sql(`CREATE TABLE articles (id int PRIMARY KEY, likes int, body text);
    INSERT INTO articles
    SELECT id, 0, (SELECT string_agg(md5(id || '/' || n), '') FROM generate_series(1, 128) n)
    FROM generate_series(0, 4999) id`);
  await keepChanges(db);
  await db.sql(`DO $$ BEGIN FOR n IN 1..${events} LOOP
    UPDATE articles SET likes = likes + 1 WHERE id = n * 7 % 5000; COMMIT; END LOOP; END $$`);
  return { title: "Updates of another column in rows with 4 KB of text", db, events };
}

async function topicsOf(prefix: string): Promise<string[]> {
  return (await admin.listTopics()).map(({ name }) => name).filter((name) => name.startsWith(`${prefix}.`));
}

async function countOf(prefix: string): Promise<number> {
  const ends = (await topicsOf(prefix)).map((topic) => admin.listOffsets({ topic, at: "latest" }));
  return (await Promise.all(ends)).flat().reduce((sum, { offset }) => sum + offset, 0);
}

async function drain({ db, events }: Backlog, { checkout, options }: Contender) {
  const name = `trial${++trials}`;
  await db.sql("SELECT pg_copy_logical_replication_slot($1, $2)", [db.name, name]);
  const listen = `127.0.0.1:${await freePort()}`;
  const args = ["bin/ottla.mjs", "connect", "run", "--bootstrap", cluster.bootstrap, "--listen", listen];
  const worker = new ServerProcess(process.execPath, args, { cwd: checkout });
  try {
    await worker.until(async () => (await fetch(`http://${listen}/connectors`)).ok);
    const body = JSON.stringify({
      "connector.class": "postgres-changes",
      "database.hostname": "127.0.0.1",
      "database.port": server.port,
      "database.user": "reader",
      "database.password": password,
      "database.dbname": db.name,
      "topic.prefix": name,
      "slot.name": name,
      "snapshot.mode": "no_data",
      ...options,
    });
    const request = { method: "PUT", headers: { "content-type": "application/json" }, body };
    const response = await fetch(`http://${listen}/connectors/${name}/config`, request);
    if (!response.ok) throw new Error(`${checkout} refuses the connector: ${await response.text()}`);
    const pid = worker.child.pid!;
    const reach = (wanted: number) =>
      until(
        `${wanted} events are written`,
        async () => {
          const count = await countOf(name);
          return count >= wanted && { count, ms: performance.now(), cpu: cpuSecondsOf(pid) };
        },
        { timeoutMs: 180_000, intervalMs: 25, retriesErrors: true, state: () => worker.output },
      );
    const warm = await reach(events / 5);
    const end = await reach(events);
    const count = end.count - warm.count;
    const micros = (1e6 * (end.cpu - warm.cpu)) / count;
    return { rate: (1_000 * count) / (end.ms - warm.ms), micros, mebibytes: peakResidentMiBOf(pid) };
  } finally {
    await worker.stop("SIGKILL");
    await admin.deleteTopics(await topicsOf(name));
  }
}

function median(numbers: readonly number[]): number {
  const sorted = numbers.toSorted((a, b) => a - b);
  return (sorted[sorted.length >> 1]! + sorted[(sorted.length - 1) >> 1]!) / 2;
}

/** The percentages refer to the first contender. */
async function compare(backlog: Backlog, contenders: readonly Contender[]): Promise<void> {
  await using _db = backlog.db;
  const results = new Map(contenders.map((it) => [it, [] as Awaited<ReturnType<typeof drain>>[]]));
  for (let round = 0; round < rounds; round++) {
    for (const each of round % 2 === 0 ? contenders : contenders.toReversed())
      results.get(each)!.push(await drain(backlog, each));
  }
  const middle = (of: Contender, figure: "rate" | "micros" | "mebibytes"): number =>
    median(results.get(of)!.map((result) => result[figure]));
  const compared = (of: Contender, figure: "rate" | "micros"): string => {
    const share = middle(of, figure) / middle(contenders[0]!, figure);
    return `${middle(of, figure).toFixed(figure === "rate" ? 0 : 1)} (${(100 * share).toFixed(0)} %)`;
  };
  const rowOf = (of: Contender) => ({
    "events/s": compared(of, "rate"),
    "each round": results
      .get(of)!
      .map(({ rate }) => rate.toFixed(0))
      .join(" "),
    "worker CPU, µs/event": compared(of, "micros"),
    "peak MiB": middle(of, "mebibytes"),
  });
  console.log(`${backlog.title}: ${backlog.events} events, median of ${rounds}`);
  console.table(Object.fromEntries(contenders.map((each) => [each.name, rowOf(each)])));
}

await compare(await pgbenchBacklog(), [release, own]);
await compare(await largeValuesBacklog(), [
  release,
  { ...own, name: "placeholders", options: { "unavailable.value.handling.mode": "placeholder" } },
  { ...own, name: "filled" },
]);
