// test: migrations and maintenance under load, with default settings. The application never fails, untouched
// tables keep flowing, and each copy and reader ends equal to SQL, if need be after the command that a flag
// names.
import { expect, it } from "vitest";
import { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import { Cluster } from "../../../testing/index.ts";
import { skipWhen } from "../../parts/missing.ts";
import { testSeed } from "../../parts/seed.ts";
import { password, type TestDatabase } from "../servers/database-server.ts";
import { missingPostgres, startPostgres } from "../servers/postgres.ts";
import { TestWorker } from "../test-worker.ts";
import { copyOf, differences, runRepair } from "./copies.ts";
import { files, lateCopy, patience, type Reader, streamsJoin, streamsSum } from "./readers.ts";
import * as shop from "./shop.ts";

/** One connector captures everything, partitions included. The other names partitions after their tables. */
const connectors = {
  all: { pattern: /./, relations: "relkind = 'r'", options: {} },
  roots: {
    pattern: /^[a-z\d]+\.[a-z\d]+$/,
    relations: "relkind IN ('r', 'p') AND NOT relispartition",
    options: { "table.include.list": "[a-z\\d]+\\.[a-z\\d]+" },
  },
};
/** A third one emits plain rows, for the sum. */
const ledgerRows = {
  "table.include.list": shop.ledgers.join(),
  transforms: "unwrap",
  "transforms.unwrap.type": "ExtractNewRecordState",
};
/** These flags have no repair. They concern events and the bytes of keys, rather than the current rows. */
const dismissed = /^(missed-events|key-format):/;

interface Step {
  readonly name: string;
  readonly work: shop.Work;
  readonly table: string;
}

function shuffled<T>(items: readonly T[], random: SeededRandom): T[] {
  const ranked = items.map((item) => ({ item, rank: random.below(1_000_000) }));
  return ranked.sort((a, b) => a.rank - b.rank).map(({ item }) => item);
}

/** Each kind of work once. On tables of their own, one repair cannot hide that another is missing. */
function stepsOf(random: SeededRandom, spread: number): Step[] {
  const assign = (works: Readonly<Record<string, shop.Work>>, all: readonly string[]): Step[] => {
    const tables = shuffled(all, random).slice(0, Math.ceil(all.length * spread));
    return Object.entries(works).map(([name, work], at) => ({
      name,
      work,
      table: tables[at % tables.length]!,
    }));
  };
  const plain = assign({ ...shop.harmlessWork, ...shop.flaggedWork }, shop.plainTables);
  const partitions = { ...shop.harmlessPartitionWork, ...shop.flaggedPartitionWork };
  const others = [...assign(partitions, shop.partitionedTables), ...assign(shop.ledgerWork, shop.ledgers)];
  return shuffled([...plain, ...others], random);
}

/** Runs the application until it is disposed of, and then checks that none of its statements has failed. */
function runApplication(db: TestDatabase, random: SeededRandom): AsyncDisposable {
  const failures: string[] = [];
  let isRunning = true;
  const running = (async () => {
    await using session = await db.session("admin");
    for (let count = 0; isRunning && count < 20_000; count++) {
      const statement = shop.applicationStatement(random);
      await session.sql(statement).catch((error: Error) => failures.push(`${statement}: ${error.message}`));
      await session.sql("SELECT pg_sleep(0.005)");
    }
  })();
  return {
    async [Symbol.asyncDispose]() {
      isRunning = false;
      await running;
      expect(failures).toEqual([]);
    },
  };
}

it(`routine work ends no capture and misleads no reader (seed ${testSeed})`, {
  ...skipWhen(missingPostgres),
  timeout: 900_000,
}, async () => {
  const random = new SeededRandom(testSeed);
  await using server = await startPostgres();
  await using db = await server.createDatabase();
  await shop.createShop(db);
  await using cluster = await Cluster.start({ brokers: 1, settings: { "log.cleaner.backoff.ms": 200 } });
  await using worker = await TestWorker.start(cluster, {});
  const login = { "database.user": "admin", "database.password": password, "database.dbname": db.name };
  const address = { "database.hostname": "127.0.0.1", "database.port": server.port };
  for (const [name, { options }] of Object.entries({ ...connectors, rows: { options: ledgerRows } })) {
    await worker.put(name, {
      "connector.class": "postgres-changes",
      "topic.prefix": name,
      ...address,
      ...login,
      ...options,
    });
    await expect.poll(() => worker.offsets(name), patience).toMatchObject([{ lsn: expect.anything() }]);
  }
  // In the second round, several kinds of work meet on each table.
  const rounds = [1, 0.25].map((spread) => stepsOf(random, spread));
  const busiest = shop.plainTables.filter((table) => rounds[1]!.some((step) => step.table === table));
  const setting = { db, cluster, worker };
  await using sum = await streamsSum(setting);
  await using join = await streamsJoin(setting, busiest);
  const readers = { "the sum": sum, "the join": join, "the file": await files(setting) };
  const flagged = new Set<string>();

  const expectFlow = async (n: number, after: string): Promise<void> => {
    await db.sql(`UPDATE ${shop.untouched} SET quantity = ${n} WHERE id IN (1, 10)`);
    for (const name of Object.keys(connectors)) {
      const arrived = async () =>
        (await copyOf(cluster, `${name}.${shop.untouched}`)).find(({ id }) => id === 1);
      await expect
        .poll(arrived, { ...patience, interval: 50, message: after })
        .toMatchObject({ quantity: n });
      expect(await worker.state(name), after).not.toMatch(/^FAILED/);
    }
  };

  /** Runs the command of one flag, and returns what that flag said. */
  const followFlag = async (name: string): Promise<string[] | null> => {
    const flags = await worker.flags(name);
    for (const { id } of flags) flagged.add(id);
    // A table without a key has no copy, so only a person could correct its events.
    const flag = flags.find(({ id }) => !id.endsWith(shop.keyless));
    if (flag === undefined) return null;
    const command = flag.repair || (dismissed.test(flag.id) && flag.dismiss);
    if (command) await runRepair(worker, command);
    return [`${flag.id} is raised: ${flag.problem}`];
  };

  const expectRight = async (title: string, { sink, wrong }: Reader, work: string): Promise<void> => {
    const left = async () => (await followFlag(sink ?? "rows")) ?? (await wrong());
    await expect.poll(left, { ...patience, message: `${title}, after\n${work}` }).toEqual([]);
  };

  const differing = async (name: keyof typeof connectors): Promise<string[]> => {
    const { pattern, relations } = connectors[name];
    const tables = await db.sql(`SELECT relnamespace::regnamespace || '.' || relname AS name FROM pg_class
      WHERE ${relations} AND relnamespace::regnamespace::text ~ '^(public|region)'`);
    const wrong: string[] = [];
    for (const table of tables.map((row) => String(row.name))) {
      if (!pattern.test(table) || table === shop.keyless) continue;
      const copy = await copyOf(cluster, `${name}.${table}`);
      const lines = await differences(db, table, copy).catch((error: Error) => [error.message]);
      wrong.push(...lines.map((line) => `the copy of ${table} ${line}`));
    }
    return wrong.length > 0 ? [await worker.state(name), ...wrong] : [];
  };

  let n = 2;
  let message = "";
  for (const steps of rounds) {
    {
      await using _application = runApplication(db, new SeededRandom(testSeed + n));
      for (const { name, work, table } of steps) {
        for (const statement of [work(table, ++n)].flat()) await db.sql(statement);
        await expectFlow(n, `${name} on ${table}`);
      }
    }
    message = steps
      .map(({ name, table }) => `${table}: ${name}`)
      .sort()
      .join("\n");
    for (const name of ["all", "roots"] as const) {
      const remaining = async () => (await followFlag(name)) ?? (await differing(name));
      await expect.poll(remaining, { ...patience, message }).toEqual([]);
    }
    for (const [title, reader] of Object.entries(readers)) await expectRight(title, reader, message);
    if (steps !== rounds[0]) continue;
    const harmless = { ...shop.harmlessWork, ...shop.harmlessPartitionWork };
    const spared = [
      shop.untouched,
      ...steps.filter(({ name }) => name in harmless).map(({ table }) => table),
    ];
    expect(
      [...flagged].filter((id) => spared.includes(id.split(":")[1]!)),
      message,
    ).toEqual([]);
  }
  await using copy = await server.createDatabase();
  await expectRight("the late copy", await lateCopy(setting, copy), message);
  expect(flagged).toContain(`no-identity:${shop.keyless}`);
  const altered = await db.sql(
    `SELECT FROM pg_class WHERE oid = '${shop.keyless}'::regclass AND relreplident = 'f'`,
  );
  expect(altered).toEqual([]);
});
