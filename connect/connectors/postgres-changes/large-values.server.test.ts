// test: events have the TOAST values that an update left unchanged, or else their table is flagged.
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { ChangeFixture, envelopeOf, type Options, type Row } from "../../../test/connect/change-reader.ts";
import { copyOf, runRepair } from "../../../test/connect/routine-work/copies.ts";
import {
  missingPostgres,
  type PostgresServer,
  postgres18,
  startPostgres,
} from "../../../test/connect/servers/postgres.ts";
import { TestWorker, valuesOf } from "../../../test/connect/test-worker.ts";
import { skipWhen } from "../../../test/parts/missing.ts";
import { Cluster } from "../../../testing/index.ts";
import type { SourceOffset, SourceRecord } from "../../connector.ts";
import { configTexts, requireOptions } from "../../options.ts";
import { postgresChanges } from "./postgres-changes.ts";
import { Session } from "./session.ts";

const placeholder = "__debezium_unavailable_value";
const missing = "missing-values:public.t";
const lost = "lost-values:public.t";
const large = (letter: string, length = 3_000): string => `repeat('${letter}', ${length})`;
const table = (columns = "id int PRIMARY KEY", more = ""): string =>
  `CREATE TABLE t (${columns}, n int DEFAULT 0, body text) ${more};
   ALTER TABLE t ALTER body SET STORAGE EXTERNAL;`;
const twoRows = `INSERT INTO t (id, body) VALUES (1, ${large("a")}), (2, ${large("b")});`;
const plain = table() + twoRows;
const withSecret = `${plain} ALTER TABLE t ADD secret text; ALTER TABLE t ALTER secret SET STORAGE EXTERNAL;
  UPDATE t SET secret = ${large("s")};`;
const touch = "UPDATE t SET n = n + 1 WHERE id = 1";

/** A large value becomes its first letter, and a placeholder a question mark. */
const short = (value: unknown): unknown =>
  value === placeholder ? "?" : typeof value === "string" && value.length >= 3_000 ? value[0] : value;

/** For example "u 1 5 a": the operation, and the row after it. */
const linesOf = (records: readonly SourceRecord[]): string[] =>
  records
    .filter(({ value }) => value !== null)
    .map(envelopeOf)
    .map(({ op, after }) => [op, ...Object.values(after ?? {}).map(short)].join(" "));

/** Counts the queries for large values. */
function countReads(): () => number {
  const spy = vi.spyOn(Session.prototype, "tuples");
  spy.mockClear();
  return () => spy.mock.calls.filter(([text]) => text.includes("RECURSIVE found")).length;
}

function backfill(shop: ChangeFixture, offset: SourceOffset, more: Options = {}): Promise<SourceOffset> {
  const options = requireOptions(postgresChanges.options, configTexts({ ...shop.options, ...more }));
  const { signal } = new AbortController();
  return postgresChanges.definition.backfill!({ options, signal, offset, table: "public.t" } as never);
}

describe("unchanged TOAST values", { ...skipWhen(missingPostgres), timeout: 120_000 }, () => {
  let server: PostgresServer;

  beforeAll(async () => {
    // Only a session that asks for it waits for the standby.
    server = await startPostgres({
      settings: ["synchronous_standby_names=absent", "synchronous_commit=local"],
    });
  }, 200_000);

  afterAll(() => server?.[Symbol.asyncDispose]());

  /** The connector reads the changes only when all have been made. */
  async function capture(setup: string, changes: string[], options: Options = {}, publication?: string) {
    await using shop = await ChangeFixture.create(server, setup, publication);
    const { offset } = await shop.run(options);
    for (const change of changes) await shop.db.sql(change);
    const { records } = await shop.run(options, offset);
    const flags = [...shop.raised.keys()].filter((id) => id.includes("-values:"));
    const streamed = records.filter(({ value }) => (value as Row | null)?.op !== "r");
    return { records, lines: linesOf(streamed), flags, problem: shop.raised.get(flags[0]!)?.problem };
  }

  it("are read with one query for many changes, and with none for other changes", async () => {
    const setup = `${table()} INSERT INTO t SELECT id, 0, ${large("a")} FROM generate_series(1, 300) id`;
    const reads = countReads();
    await capture(setup, [`UPDATE t SET body = ${large("b")}`, "UPDATE t SET body = 'c'", touch]);
    expect(reads()).toBe(0);
    const { lines, flags } = await capture(setup, ["UPDATE t SET n = 1", touch]);
    expect([lines.length, lines.filter((line) => !line.endsWith(" a")), flags]).toEqual([301, [], []]);
    expect(reads()).toBeGreaterThan(0);
    expect(reads()).toBeLessThan(10);
  });

  it("stay placeholders if the option says so", async () => {
    const options = { "unavailable.value.handling.mode": "placeholder" };
    expect(await capture(plain, [touch], options)).toMatchObject({ lines: ["u 1 1 ?"], flags: [] });
  });

  it.each<[string, string[], string[]]>([
    ["changed", [`UPDATE t SET body = ${large("c")} WHERE id = 1`, touch], ["u 1 1 c", "u 1 1 c", "u 1 2 c"]],
    ["set to null", ["UPDATE t SET body = NULL WHERE id = 1"], ["u 1 1 ", "u 1 1 "]],
    ["deleted", ["DELETE FROM t WHERE id = 1"], ["u 1 1 ?", "d"]],
    ["given another key", ["UPDATE t SET id = 3 WHERE id = 1"], ["u 1 1 ?", "d", "c 3 1 a"]],
    [
      "replaced by another",
      ["UPDATE t SET id = 3 WHERE id = 1", "UPDATE t SET id = 1 WHERE id = 2"],
      ["u 1 1 b", "d", "c 3 1 a", "d", "c 1 0 b"],
    ],
    ["rewritten", ["VACUUM FULL t"], ["u 1 1 a"]],
    ["given another column", ["ALTER TABLE t ADD more int"], ["u 1 1 a"]],
    ["left with fewer columns", ["ALTER TABLE t DROP n"], ["u 1 1 a"]],
    [
      "swapped",
      ["ALTER TABLE t RENAME TO old", `${table()} INSERT INTO t VALUES (1, 7, 'x')`],
      ["u 1 1 a", "c 1 7 x"],
    ],
  ])("end exactly right if the row has since been %s", async (_name, changes, lines) => {
    expect(await capture(plain, [touch, ...changes])).toMatchObject({ lines, flags: [] });
  });

  it.each<[string, Options]>([
    ["DELETE FROM t", { "skipped.operations": "d" }],
    ["TRUNCATE t", { "accept.stale.rows": "public.t" }],
    ["DROP TABLE t", {}],
  ])("are flagged as lost after %s with %o, which no delete follows", async (change, options) => {
    expect(await capture(plain, [touch, change], options)).toMatchObject({
      lines: ["u 1 1 ?"],
      flags: [lost],
    });
  });

  it.each([
    "ALTER TABLE t RENAME body TO text",
    "ALTER TABLE t DROP body",
    "ALTER TABLE t ALTER body TYPE int USING 5",
    "ALTER TABLE t DROP body; ALTER TABLE t RENAME secret TO body",
    "ALTER TABLE t RENAME body TO x; ALTER TABLE t RENAME secret TO body; ALTER TABLE t RENAME x TO secret",
  ])("are not taken from another column after %s", async (change) => {
    const excluded = await capture(withSecret, [touch, change], {
      "column.include.list": "public.t.(id|n|body)",
    });
    expect(excluded).toMatchObject({ lines: ["u 1 1 ?"], flags: [missing] });
    expect(excluded.problem).toContain("public.t.body has been altered or dropped");
  });

  it("respect the row filter and the column list of a publication", async () => {
    const publication = "FOR TABLE t (id, n, body) WHERE (id < 2)";
    const moves = "UPDATE t SET id = 0 WHERE id = 2";
    const filtered = await capture(withSecret, ["UPDATE t SET n = 1", moves], {}, publication);
    expect(filtered).toMatchObject({ lines: ["u 1 1 a", "c 0 1 b"], flags: [] });
    const swap = "ALTER TABLE t RENAME body TO x; ALTER TABLE t RENAME secret TO body";
    const swapped = await capture(withSecret, [touch, swap], {}, publication);
    expect(swapped).toMatchObject({ lines: ["u 1 1 ?"], flags: [missing] });
  });

  it.each<[string, unknown]>([
    ["column.exclude.list", undefined],
    ["column.mask.with.3.chars", "***"],
  ])("need no privilege for a column in %s", async (option, secret) => {
    const setup = `${withSecret} REVOKE SELECT ON t FROM reader; GRANT SELECT (id, n, body) ON t TO reader`;
    const options = { [option]: "public.t.secret", "snapshot.mode": "no_data" };
    const { records, flags } = await capture(setup, [touch], options);
    expect([envelopeOf(records[0]).after, flags]).toEqual([
      { id: 1, n: 1, body: "a".repeat(3_000), secret },
      [],
    ]);
  });

  it("are truncated and hashed like those of the snapshot", async () => {
    await using shop = await ChangeFixture.create(server, withSecret);
    const options = {
      "column.truncate.to.2.chars": "public.t.body",
      "column.mask.hash.v2.SHA-256.with.salt.pepper": "public.t.secret",
    };
    const { records, offset } = await shop.run(options);
    await shop.db.sql(touch);
    const { after } = envelopeOf((await shop.run(options, offset)).records[0]);
    expect(after).toEqual({ ...envelopeOf(records[0]).after, n: 1, body: "aa" });
    expect(after!.secret).toMatch(/^[0-9a-f]{64}$/);
  });

  it("have the form of the snapshot for every type of key and value", async () => {
    const keys = {
      "char(5)": "ab",
      "bit(3)": "101",
      bytea: "\\x00ff",
      "numeric(6,2)": "1.5",
      float8: "0.1",
      timestamptz: "2024-01-31 10:00:00.123456+02",
      interval: "1 day",
      "int[]": "{1,2}",
      jsonb: '{"a": "b\\"c"}',
      feeling: "ok",
      pair: "(1,)",
      "other.citext": "It''s",
      'text COLLATE "POSIX"': "k".repeat(2_100),
    };
    const values = { "char(3000)": "x", jsonb: `["${"j".repeat(3_000)}"]`, bytea: "b".repeat(3_000) };
    const all = [...Object.entries(keys), ...Object.entries(values)];
    const external = all.map((_, at) => `ALTER "c ${at}" SET STORAGE EXTERNAL`).slice(-4);
    const setup = `CREATE SCHEMA other; CREATE EXTENSION citext SCHEMA other; CREATE TYPE mood AS ENUM ('ok');
      CREATE DOMAIN feeling AS mood; CREATE TYPE pair AS (a int, b int);
      CREATE TABLE "T""$1" (n int, ${all.map(([type], at) => `"c ${at}" ${type}`)},
        PRIMARY KEY (${Object.keys(keys).map((_, at) => `"c ${at}"`)}));
      ALTER TABLE "T""$1" ${external};
      INSERT INTO "T""$1" VALUES (0, ${all.map(([, text]) => `'${text}'`)})`;
    await using shop = await ChangeFixture.create(server, setup);
    const { records, offset } = await shop.run();
    await shop.db.sql('UPDATE "T""$1" SET n = 1');
    const reads = countReads();
    const { after } = envelopeOf((await shop.run({}, offset)).records[0]);
    expect([after, reads(), shop.raised.size]).toEqual([{ ...envelopeOf(records[0]).after, n: 1 }, 1, 0]);
  });

  it("are read for rows that lack different columns", async () => {
    const setup = `${withSecret} UPDATE t SET secret = NULL WHERE id = 1;
      UPDATE t SET body = 'x' WHERE id = 2`;
    const { lines } = await capture(setup, ["UPDATE t SET n = 1"]);
    expect(lines).toEqual(["u 1 1 a ", "u 2 1 x s"]);
  });

  it("are found by the replica identity if the key of the events is not unique", async () => {
    const { lines } = await capture(plain, ["UPDATE t SET n = 1"], { "message.key.columns": "public.t:n" });
    expect(lines).toEqual(["u 1 1 a", "u 2 1 b"]);
  });

  it("stay with their rows when a deferrable key is shifted", async () => {
    const setup = `${table("id int PRIMARY KEY DEFERRABLE, u serial")} CREATE UNIQUE INDEX i ON t (id, u);
      ALTER TABLE t REPLICA IDENTITY USING INDEX i; ${twoRows}`;
    const { lines } = await capture(setup, ["UPDATE t SET id = id + 1"]);
    expect(new Set(lines)).toEqual(new Set(["d", "c 2 1 0 a", "c 3 2 0 b"]));
  });

  it.each(["", "WITH (publish_via_partition_root)"])(
    "are read through a partitioned table %s",
    async (via) => {
      const setup = `${table("id int, part int, PRIMARY KEY (id, part)", "PARTITION BY LIST (part)")}
      CREATE TABLE t1 PARTITION OF t FOR VALUES IN (1); CREATE TABLE t2 (body text, n int, part int NOT NULL,
      id int NOT NULL); ALTER TABLE t2 ALTER body SET STORAGE EXTERNAL;
      ALTER TABLE t ATTACH PARTITION t2 FOR VALUES IN (2); REVOKE SELECT ON t1 FROM reader;
      INSERT INTO t VALUES (1, 1, 0, ${large("a")}), (1, 2, 0, ${large("b")})`;
      const options = { "table.include.list": "public.t" };
      const { records, flags } = await capture(setup, [touch], options, `FOR TABLE t ${via}`);
      expect([records.map((record) => short(envelopeOf(record).after!.body)), flags]).toEqual([
        ["a", "b"],
        [],
      ]);
    },
  );

  it("are not taken from a table that inherits", async () => {
    const setup = `${plain} CREATE TABLE child () INHERITS (t); INSERT INTO child VALUES (1, 0, 'child')`;
    const changes = ["UPDATE ONLY t SET n = 1 WHERE id = 1", "DELETE FROM ONLY t WHERE id = 1"];
    expect((await capture(setup, changes, {}, "FOR TABLE ONLY t")).lines).toEqual(["u 1 1 ?", "d"]);
  });

  it("cause no event that skip.messages.without.change omits", async () => {
    const setup = `${plain} ALTER TABLE t REPLICA IDENTITY FULL`;
    const options = { "skip.messages.without.change": true };
    const reads = countReads();
    expect([(await capture(setup, ["UPDATE t SET n = 0", touch], options)).lines, reads()]).toEqual([
      ["u 1 1 a"],
      0,
    ]);
  });

  it.each(["REVOKE SELECT ON t FROM reader", "ALTER TABLE t ENABLE ROW LEVEL SECURITY"])(
    "are flagged after %s, with a remedy that works",
    async (restriction) => {
      const options = { "snapshot.mode": "no_data", "max.batch.size": 3 };
      await using shop = await ChangeFixture.create(server, plain + restriction);
      const { offset } = await shop.run(options);
      for (let n = 0; n < 50; n++) await shop.db.sql(touch);
      const reads = countReads();
      const denied = await shop.run(options, offset);
      expect([linesOf(denied.records).at(-1), [...shop.flags.ids]]).toEqual(["u 1 50 ?", [missing]]);
      expect(reads()).toBeLessThan(25);
      const { problem, repair } = shop.raised.get(missing)!;
      expect(repair).toBe("ottla connect snapshot NAME public.t");
      await shop.db.sql(/First run: (.*?)\. Once/.exec(problem)![1]!);
      await using reader = shop.start(options, await backfill(shop, denied.offset, options));
      expect([linesOf(await reader.take(2)), [...shop.flags.ids]]).toEqual([["r 1 50 a", "r 2 0 b"], []]);
      await shop.db.sql("ALTER ROLE reader NOBYPASSRLS");
    },
  );

  it("keep a hashed key out of the flag if the server quotes it", async () => {
    const setup = `CREATE TYPE who AS ENUM ('ada'); ${table("id who PRIMARY KEY")}
      INSERT INTO t VALUES ('ada', 0, ${large("a")})`;
    const changes = ["UPDATE t SET n = 1", "ALTER TYPE who RENAME VALUE 'ada' TO 'bob'"];
    const { problem } = await capture(setup, changes, {
      "column.mask.hash.v2.SHA-256.with.salt.x": "public.t.id",
    });
    expect(problem).toContain("22P02");
    expect(problem).not.toContain("ada");
  });

  it("leave the event as it is if they cannot be converted", async () => {
    const setup = `CREATE TABLE t (id int PRIMARY KEY, n int, sums numeric(9, 2)[]);
      ALTER TABLE t ALTER sums SET STORAGE EXTERNAL;
      INSERT INTO t VALUES (1, 0, array_fill('NaN'::numeric, '{2000}'))`;
    const { records, flags } = await capture(setup, [touch], { "snapshot.mode": "no_data" });
    expect([envelopeOf(records[0]).after!.n, flags]).toEqual([1, [missing]]);
  });

  it.each([true, false])(
    "wait for a commit that is not visible yet, within a limit (%s)",
    async (isBrief) => {
      await using shop = await ChangeFixture.create(server, plain);
      const { offset } = await shop.run();
      await using writer = await shop.db.session("writer");
      const committed = writer.sql(`SET synchronous_commit = on; INSERT INTO t VALUES (3, 0, ${large("c")});
      UPDATE t SET body = ${large("d")} WHERE id = 1; UPDATE t SET n = 1 WHERE id = 1;
      UPDATE t SET n = 1 WHERE id = 3`);
      const waiting = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
      await expect.poll(() => shop.db.sql(`SELECT ${waiting}`)).toHaveLength(1);
      const reads = countReads();
      await using reader = shop.start({}, offset);
      const taken = reader.take(4);
      try {
        await (isBrief ? expect.poll(reads).toBeGreaterThan(2) : taken);
      } finally {
        await shop.db.sql(`SELECT pg_cancel_backend(pid) ${waiting}`);
      }
      await committed;
      expect([linesOf(await taken).slice(2), [...shop.flags.ids]]).toEqual(
        isBrief ? [["u 1 1 d", "u 3 1 c"], []] : [["u 1 1 ?", "u 3 1 ?"], [missing]],
      );
    },
  );

  it.each([true, false])(
    "wait for a lock, but do not hold up other tables for long (%s)",
    async (isBrief) => {
      await using shop = await ChangeFixture.create(
        server,
        `${plain} CREATE TABLE other (id int PRIMARY KEY)`,
      );
      await using reader = shop.start();
      await reader.drain();
      await shop.db.sql(touch);
      expect(linesOf(await reader.take(1))).toEqual(["u 1 1 a"]);
      await shop.db.sql(touch);
      await shop.db.sql("INSERT INTO other VALUES (9)");
      await using locker = await shop.db.session("admin");
      await locker.sql("BEGIN; ALTER TABLE t ADD more int");
      const reads = countReads();
      const taken = reader.take(2);
      await (isBrief ? expect.poll(reads).toBeGreaterThan(2) : taken);
      await locker.sql("COMMIT");
      expect([linesOf(await taken), [...shop.flags.ids]]).toEqual(
        isBrief ? [["u 1 2 a", "c 9"], []] : [["u 1 2 ?", "c 9"], [missing]],
      );
    },
  );

  it.each([false, true])("notice a replaced column (described again: %s)", async (isAgain) => {
    await using shop = await ChangeFixture.create(server, withSecret);
    await using reader = shop.start({ "column.exclude.list": "public.t.secret" });
    await reader.drain();
    await shop.db.sql(touch);
    expect(linesOf(await reader.take(1))).toEqual(["u 1 1 a"]);
    if (isAgain) await shop.db.sql("ALTER TABLE t SET (fillfactor = 90)");
    await shop.db.sql(touch);
    await shop.db.sql("ALTER TABLE t DROP body; ALTER TABLE t RENAME secret TO body");
    // The server may describe a table again at any time. The name then counts as excluded, and is left out.
    expect(isAgain ? ["u 1 2"] : ["u 1 2", "u 1 2 ?"]).toContain(linesOf(await reader.take(1)).join());
  });

  it("are read and yielded a few megabytes at a time, and resume inside a transaction", async () => {
    const size = 3_000_000;
    await using shop = await ChangeFixture.create(
      server,
      `${table()} INSERT INTO t VALUES (1, 0, ${large("a", size)})`,
    );
    const { offset } = await shop.run();
    await shop.db.sql(`${touch};`.repeat(20));
    const reads = countReads();
    const first = shop.start({}, offset);
    const records = await first.take(2);
    await first[Symbol.asyncDispose]();
    // Each query has two rows, and a list of records has three.
    expect(reads()).toBeLessThanOrEqual(2);
    expect(first.offset.skip).toBe(2);
    records.push(...(await shop.run({}, first.offset)).records);
    expect(reads()).toBeGreaterThanOrEqual(10);
    expect(linesOf(records)).toEqual(Array.from({ length: 20 }, (_, n) => `u 1 ${n + 1} a`));
  });

  it.each<Options>([
    { "topic.creation.default.max.message.bytes": 50_000 },
    { "producer.override.max.request.size": 50_000, "errors.tolerance": "none" },
    { "topic.creation.default.max.message.bytes": 50_000, "exactly.once.support": "required" },
  ])("give way to the placeholder if Kafka would refuse the row (%o)", async (options) => {
    const setup = `${plain} UPDATE t SET body = ${large("a", 100_000)} WHERE id = 1`;
    await using cluster = await Cluster.start({ brokers: 1 });
    await using shop = await ChangeFixture.create(server, setup);
    await using worker = await TestWorker.start(cluster, {});
    const creation = {
      "topic.creation.default.partitions": 1,
      "topic.creation.default.replication.factor": 1,
    };
    const config = {
      ...shop.options,
      ...creation,
      "snapshot.mode": "no_data",
      "connector.class": "postgres-changes",
    };
    await worker.put("shop", configTexts({ ...config, ...options }));
    await expect.poll(() => worker.offsets("shop")).toMatchObject([{ lsn: expect.anything() }]);
    const lines = async (): Promise<string[]> =>
      linesOf((await valuesOf(cluster, "shop.public.t")).map((value) => ({ value })));
    await shop.db.sql(touch);
    await expect.poll(lines).toEqual(["u 1 1 ?"]);
    const spy = vi.spyOn(Session.prototype, "tuples");
    spy.mockClear();
    await shop.db.sql(`${touch}; UPDATE t SET n = 5 WHERE id = 2`);
    await expect.poll(lines).toEqual(["u 1 1 ?", "u 1 2 ?", "u 2 5 b"]);
    // The value that was refused has not been read again.
    expect(JSON.stringify(spy.mock.settledResults).length).toBeLessThan(50_000);
    const [flag, ...others] = await worker.flags("shop");
    expect([flag!.id, others, await worker.state("shop")]).toEqual([missing, [], "RUNNING"]);
    expect(flag!.problem).toMatch(/max\.(message\.bytes|request\.size)/);
    await using admin = cluster.admin();
    await admin.alterConfigs([
      { subject: { type: "topic", name: "shop.public.t" }, set: { "max.message.bytes": "500000" } },
    ]);
    await worker.put("shop", configTexts(config));
    await runRepair(worker, flag!.repair);
    await shop.db.sql(touch);
    const copy = async (): Promise<unknown[]> =>
      (await copyOf(cluster, "shop.public.t")).map(({ n, body }) => `${n} ${short(body)}`).sort();
    await expect.poll(copy).toEqual(["3 a", "5 b"]);
    expect(await worker.flags("shop")).toEqual([]);
  });
});

describe("unchanged TOAST values on a standby", {
  ...skipWhen(postgres18().missing),
  timeout: 120_000,
}, () => {
  it("are read there, and repaired by a snapshot", async () => {
    await using primary = await startPostgres({}, postgres18());
    const shop = await ChangeFixture.create(primary, plain);
    await using db = shop.db;
    await using standby = await primary.startStandby();
    const options = { "database.port": standby.port };
    const reader = shop.start(options);
    // A standby creates a slot only when the primary logs its running transactions.
    let isStarted = false;
    const started = reader.take(2).finally(() => (isStarted = true));
    await expect.poll(async () => (await db.sql("SELECT pg_log_standby_snapshot()")) && isStarted).toBe(true);
    await started;
    await db.sql(`INSERT INTO t VALUES (3, 0, ${large("c")}); UPDATE t SET n = 1 WHERE id = 3`);
    expect(linesOf(await reader.take(2))).toEqual(["c 3 0 c", "u 3 1 c"]);
    await db.sql(`REVOKE SELECT ON t FROM reader; ${touch}`);
    expect(linesOf(await reader.take(1))).toEqual(["u 1 1 ?"]);
    await reader[Symbol.asyncDispose]();
    expect(shop.raised.get(missing)!.repair).toBe("ottla connect set NAME snapshot.mode=always");
    await db.sql("GRANT SELECT ON t TO reader");
    await using session = await standby.session(db.name);
    const isReady =
      "SELECT FROM pg_replication_slots WHERE NOT active AND has_table_privilege('reader', 't', 'SELECT')";
    await expect.poll(() => session.sql(isReady)).toHaveLength(1);
    await using again = shop.start({ ...options, "snapshot.mode": "always" }, reader.offset);
    expect([linesOf(await again.take(3))[0], [...shop.flags.ids]]).toEqual(["r 1 1 a", []]);
  });
});
