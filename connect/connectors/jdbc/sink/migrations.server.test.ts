// test: the sink follows its source's migrations, or holds back only the partitions concerned.
import { describe, expect, it } from "vitest";
import { type OpenSink, recordsOf, SinkFixture } from "../../../../test/connect/jdbc-sink-fixture.ts";
import { databaseKinds } from "../../../../test/connect/servers/databases.ts";
import { TestWorker } from "../../../../test/connect/test-worker.ts";
import { skipWhen } from "../../../../test/parts/missing.ts";
import { Cluster } from "../../../../testing/index.ts";
import { Decimal } from "../../../data/schema.ts";
import type { SinkRecord } from "../../../record.ts";

const copying = {
  "insert.mode": "upsert",
  "pk.mode": "record_key",
  "delete.enabled": true,
  "unwrap.change.events": true,
};
const soon = { timeout: 30_000 };
const large = 2 ** 40;

function event(op: string, key: object | null, row: object | null = null, topic = "t"): Partial<SinkRecord> {
  return { topic, key, value: { op, before: null, after: row && { ...key, ...row }, source: {} } };
}

/** Runs the statement of the only flag, and waits until the sink has continued. */
async function repair(sink: SinkFixture, open: OpenSink): Promise<void> {
  await open.writer.tick!();
  expect(open.flags()).toHaveLength(1);
  const { id, repair } = open.flags()[0]!;
  await sink.db.sql(repair!);
  const ids = async (): Promise<string[]> => {
    await open.writer.tick!();
    return open.flags().map((flag) => flag.id);
  };
  await expect.poll(ids, soon).not.toContain(id);
}

function everywhere(sink: SinkFixture): void {
  it.each([false, true])("writes up to a renamed key, and other tables (exactly once: %s)", async (once) => {
    await sink.db.sql("CREATE TABLE t (id INT PRIMARY KEY); CREATE TABLE u (id INT PRIMARY KEY)");
    await using open = await sink.open({ ...copying, "exactly.once": once });
    const { writer } = open;
    const other = event("c", { id: 9 }, {}, "u");
    await writer.write(recordsOf([event("c", { id: 1 }, {}), event("c", { nr: 2 }, {}), other]));
    await writer.write(recordsOf([event("d", { nr: 1 })], 3));
    expect([await sink.rows(), await sink.rows("SELECT id FROM u")]).toEqual([["1"], ["9"]]);
    expect([writer.safe!("t", 0), writer.isFull!("t", 0), writer.isFull!("u", 0)]).toEqual([1, true, false]);
    await repair(sink, open);
    expect([await sink.rows("SELECT nr FROM t"), writer.isFull!("t", 0)]).toEqual([["2"], false]);
  });

  it("names the statement for a missing table, and then for a missing column", async () => {
    await using open = await sink.open(copying);
    await open.writer.write(recordsOf([event("c", { id: 1 }, {})]));
    await repair(sink, open);
    await open.writer.write(recordsOf([event("u", { id: 1 }, { note: "a" })], 1));
    await repair(sink, open);
    expect([await sink.rows(), open.flags(), open.rejected]).toEqual([["1|a"], [], {}]);
  });

  it("flags a truncate unless deletes follow, and holds back a table without a key", async () => {
    await sink.db.sql("CREATE TABLE t (id INT PRIMARY KEY); INSERT INTO t VALUES (1), (2), (3)");
    const headers = [{ key: "__ottla.deletes.follow", value: "true", schema: null }];
    const deletes = [1, 2].map((id) => event("d", { id }));
    const followed = await sink.write(copying, [{ ...event("t", null), headers }, ...deletes]);
    expect([followed.flags(), followed.warnings, await sink.rows()]).toEqual([[], [], ["3"]]);
    const { flags, rejected } = await sink.write(copying, [
      event("t", null),
      event("c", null, { n: 1 }, "u"),
    ]);
    expect([flags().map(({ id }) => id), rejected]).toEqual([["truncate:t", "unwritable:u"], {}]);
    await sink.write({ ...copying, "truncate.enabled": true }, [{ ...event("t", null), headers }]);
    expect(await sink.rows()).toEqual([]);
  });
}

function onServers(sink: SinkFixture): void {
  const collation = sink.kind.dialect === "mysql" ? "utf8mb4_bin" : '"C"';
  const narrow = `CREATE TABLE t (id INT PRIMARY KEY, name VARCHAR(2) COLLATE ${collation} NOT NULL,
    price NUMERIC(3, 1) DEFAULT 7)`;

  it("widens columns with auto.evolve, and keeps their other attributes", async () => {
    await using open = await sink.open({ ...copying, "auto.evolve": true });
    await sink.db.sql(narrow);
    if (sink.kind.dialect === "postgresql") await sink.db.sql("ALTER TABLE t OWNER TO writer");
    const wide = event("c", { id: large }, { name: "long", price: Decimal.parse("1234.567") });
    await open.writer.write(recordsOf([event("c", { id: 1 }, { name: "a" }), wide]));
    expect((await sink.rows()).join()).toMatch(new RegExp(`^1\\|a\\|7(\\.0+)?,${large}\\|long\\|1234.567$`));
    const here = sink.kind.dialect === "mysql" ? "DATABASE()" : "'public'";
    const attributes = `SELECT collation_name, is_nullable FROM information_schema.columns
      WHERE table_schema = ${here} AND column_name = 'name'`;
    expect(await sink.rows(attributes)).toEqual([`${collation.replaceAll('"', "")}|NO`]);
  });

  it("names the statements for a wider key and a dropped column, but rejects other records", async () => {
    await sink.db.sql(narrow);
    await using open = await sink.open(copying);
    const plain = { key: { id: 1 }, value: { name: "long" } };
    await open.writer.write(recordsOf([plain, event("c", { id: large }, { price: null })]));
    for (const _ of ["key", "name"]) await repair(sink, open);
    expect([await sink.rows(), Object.keys(open.rejected)]).toEqual([[`${large}|null|null`], ["0"]]);
  });

  it("leaves it to a person to turn floats into doubles", async () => {
    await using open = await sink.open({ ...copying, "auto.evolve": true });
    await sink.db.sql("CREATE TABLE t (id INT PRIMARY KEY, n FLOAT(24))");
    if (sink.kind.dialect === "postgresql") await sink.db.sql("ALTER TABLE t OWNER TO writer");
    await open.writer.write(recordsOf([event("c", { id: 1 }, { n: 0.123456789012 })]));
    await repair(sink, open);
    expect(await sink.rows()).toEqual(["1|0.123456789012"]);
  });

  it("widens a date, and holds back only the table whose key has become text", async () => {
    await using open = await sink.open({ ...copying, "auto.evolve": true });
    for (const table of ["t", "u"]) {
      await sink.db.sql(`CREATE TABLE ${table} (id INT PRIMARY KEY, at DATE)`);
      if (sink.kind.dialect === "postgresql") await sink.db.sql(`ALTER TABLE ${table} OWNER TO writer`);
    }
    const timed = event("c", { id: 1 }, { at: "2026-01-01T12:30:00" }, "u");
    await open.writer.write(recordsOf([event("c", { id: "a-1" }, {}), timed]));
    expect(await sink.rows("SELECT EXTRACT(HOUR FROM at) FROM u")).toEqual(["12"]);
    await repair(sink, open);
    expect([await sink.rows("SELECT id FROM t"), open.rejected]).toEqual([["a-1"], {}]);
  });

  it("holds back a table until it loses a constraint that its source has lost", async () => {
    await sink.db.sql("CREATE TABLE t (id INT PRIMARY KEY, CONSTRAINT small CHECK (id < 5))");
    await using open = await sink.open(copying);
    await open.writer.write(recordsOf([event("c", { id: 1 }, {}), event("c", { id: 9 }, {})]));
    await open.writer.tick!();
    expect([await sink.rows(), open.flags(), open.rejected]).toMatchObject([
      ["1"],
      [{ id: "unwritable:t" }],
      {},
    ]);
    await sink.db.sql("ALTER TABLE t DROP CONSTRAINT small");
    await expect
      .poll(() => Promise.resolve(open.writer.tick!()).then(() => sink.rows()), soon)
      .toEqual(["1", "9"]);
  });

  it("flags numbers that look like seconds, and names a unit for that table only", async () => {
    await sink.db.sql("CREATE TABLE t (at TIMESTAMP(3) NULL); CREATE TABLE u (at TIMESTAMP(3) NULL)");
    const records = [{ value: { at: 1_798_700_000 } }, { topic: "u", value: { at: 1_798_700_000_000 } }];
    const { flags } = await sink.write({}, records);
    expect(flags()).toMatchObject([{ set: ["time.units", "t.at:seconds"] }]);
    await sink.db.sql("DELETE FROM t; DELETE FROM u");
    const repaired = await sink.write({ "time.units": "t.at:seconds" }, records);
    const years = ["t", "u"].map((table) => `SELECT EXTRACT(YEAR FROM at) FROM ${table}`);
    expect([repaired.flags(), await sink.rows(years.join(" UNION ALL "))]).toEqual([[], ["2026", "2026"]]);
  });

  it("neither widens nor holds back with errors.tolerance=all", async () => {
    await sink.db.sql(narrow);
    const records = [
      event("c", { id: 1 }, { name: "long" }),
      event("c", { id: 2 }, { name: null }),
      event("c", null, { name: "a" }),
    ];
    const { flags, rejected } = await sink.write(
      { ...copying, "auto.evolve": true, "errors.tolerance": "all" },
      records,
    );
    expect([flags(), Object.keys(rejected)]).toEqual([[], ["0", "1", "2"]]);
  });

  it("names the privileges that it lacks", async () => {
    await sink.db.sql("CREATE TABLE t (id INT PRIMARY KEY)");
    await using open = await sink.open({ ...copying, ...sink.db.configFor("reader") });
    await open.writer.write(recordsOf([event("c", { id: 1 }, {})]));
    await repair(sink, open);
    expect(await sink.rows()).toEqual(["1"]);
  });
}

function inWorker(sink: SinkFixture): void {
  it("keeps a held partition's offset and flag across a restart, and commits the others", async () => {
    await sink.db.sql("CREATE TABLE t (n INT); CREATE TABLE u (n INT)");
    await using cluster = await Cluster.start({ brokers: 1 });
    for (const topic of ["t", "u"]) await cluster.createTopic(topic, { partitions: 1 });
    await using producer = cluster.producer();
    const send = (topic: string, value: object) => producer.send({ topic, value: JSON.stringify(value) });
    await using worker = await TestWorker.start(cluster, {});
    for (const value of [{ n: 1 }, { n: 2, m: 2 }]) await send("t", value);
    await worker.put("copy", {
      ...sink.db.configFor("writer"),
      "connector.class": "jdbc-sink",
      topics: "t,u",
    });
    await expect.poll(() => worker.flags("copy"), soon).toMatchObject([{ id: "missing-column:t:m" }]);
    await worker.stop("copy");
    await worker.request("PUT", "/connectors/copy/resume");
    for (const topic of ["t", "u"]) await send(topic, { n: 3 });
    await expect.poll(() => worker.offsets("copy"), soon).toEqual([{ kafka_offset: 1 }, { kafka_offset: 1 }]);
    await sink.db.sql((await worker.flags("copy"))[0]!.repair);
    await expect.poll(() => sink.rows(), soon).toEqual(["1|null", "2|2", "3|null"]);
    await expect.poll(() => worker.flags("copy"), soon).toEqual([]);
    await send("u", { unknown: 1 });
    await expect.poll(() => worker.flags("copy"), soon).toHaveLength(1);
    await worker.request("PATCH", "/connectors/copy/config", { topics: "t" });
    await expect.poll(() => worker.flags("copy"), soon).toEqual([]);
  });
}

for (const kind of databaseKinds) {
  describe(kind.name, { ...skipWhen(kind.missing), timeout: 90_000 }, () => {
    const sink = new SinkFixture(kind);
    everywhere(sink);
    (kind.dialect === "sqlite" ? inWorker : onServers)(sink);
  });
}
