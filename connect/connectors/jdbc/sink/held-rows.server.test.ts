// test: rows that conflict with other rows wait for them, and only true orphans and duplicates are rejected.
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from "vitest";
import { type OpenSink, recordsOf, SinkFixture } from "../../../../test/connect/jdbc-sink-fixture.ts";
import { databaseKinds } from "../../../../test/connect/servers/databases.ts";
import { TestWorker, recordsOf as topicRecords } from "../../../../test/connect/test-worker.ts";
import { skipWhen } from "../../../../test/parts/missing.ts";
import { Cluster } from "../../../../testing/index.ts";
import { RowWriter } from "./row-writer.ts";

const upsert = {
  "insert.mode": "upsert",
  "pk.mode": "record_key",
  "pk.fields": "id",
  "delete.enabled": true,
  "constraint.wait.ms": 60_000,
};
const family = (how = ""): string => `CREATE TABLE p (id INT PRIMARY KEY, n INT);
  CREATE TABLE t (id INT PRIMARY KEY, p INT, n INT, FOREIGN KEY (p) REFERENCES p (id) ${how})`;
const parent = (key: number, value: object | null = {}) => ({ topic: "p", key, value });
const child = (key: number, value: object | null) => ({ key, value });
const soon = { timeout: 30_000 };

async function settled({ writer }: OpenSink): Promise<void> {
  const firstHeld = async (): Promise<number> => {
    await writer.tick!();
    return Math.min(writer.safe!("t", 0)!, writer.safe!("p", 0)!);
  };
  await expect.poll(firstHeld, soon).toBe(Number.POSITIVE_INFINITY);
}

function cascades(sink: SinkFixture): void {
  const filled = (how: string): string =>
    `${family(how)}; INSERT INTO p VALUES (1, 1), (2, 2); INSERT INTO t VALUES (1, 1, 5), (2, 2, 6)`;
  const brief = { ...upsert, "constraint.wait.ms": 1 };
  const flagOf = async ({ writer, flags }: OpenSink): Promise<string> => {
    await writer.tick!();
    return flags()[0]?.problem ?? "";
  };

  it("does not cascade a delete to a child that is about to move to another parent", async () => {
    await sink.db.sql(filled("ON DELETE CASCADE"));
    await using open = await sink.open(upsert);
    await open.writer.write(recordsOf([parent(1, null)]));
    await open.writer.write(recordsOf([child(1, { p: 2 })]));
    await settled(open);
    expect([await sink.rows(), await sink.rows("SELECT id FROM p")]).toEqual([["1|2|5", "2|2|6"], ["2"]]);
  });

  it("cascades to children that get no records, and waits for that table only once", async () => {
    await sink.db.sql(filled("ON DELETE CASCADE"));
    await using open = await sink.open({ ...brief, "exactly.once": true });
    await open.writer.write(recordsOf([parent(1, null)]));
    await settled(open);
    await open.writer.write(recordsOf([parent(2, null)], 1));
    expect([open.rejected, await sink.rows(), open.warnings.length]).toEqual([{}, [], 1]);
  });

  it("flags rather than cascade to a child whose own record is held", async () => {
    await sink.db.sql(`${filled("ON DELETE CASCADE")}; CREATE UNIQUE INDEX u ON p (n)`);
    await using open = await sink.open(brief);
    await open.writer.write(recordsOf([parent(1, null), parent(5, { n: 1 }), child(1, { p: 5 })]));
    await expect.poll(() => flagOf(open), soon).toMatch(/cascades.*Drop the foreign key/);
    expect([open.rejected, await sink.rows()]).toEqual([{}, ["1|1|5", "2|2|6"]]);
    await sink.db.sql("DELETE FROM t WHERE id = 1");
    await settled(open);
    expect(open.flags()).toEqual([]);
  });

  it.each(["", "ON DELETE CASCADE"])("flags a truncation that newer children block %s", async (how) => {
    await sink.db.sql(filled(how));
    await using open = await sink.open({ ...brief, "unwrap.change.events": true, "truncate.enabled": true });
    const event = (op: string, after: object | null) => ({ op, before: null, after, source: {} });
    const truncation = { topic: "p", value: event("t", null) };
    await open.writer.write(recordsOf([child(3, event("c", { id: 3, p: 1 })), truncation]));
    await expect.poll(() => flagOf(open), soon).toMatch(/Drop the foreign key/);
    expect([open.rejected, (await sink.rows()).length]).toEqual([{}, 3]);
  });

  it("flags rather than cascade to the children of a parent that was added again", async () => {
    await sink.db.sql(filled("ON DELETE CASCADE"));
    await using open = await sink.open({ ...brief, "insert.mode": "insert" });
    await open.writer.write(recordsOf([child(1, null), child(3, { p: 1 }), parent(1, null), parent(1)]));
    await expect.poll(() => flagOf(open), soon).toMatch(/Drop the foreign key/);
    expect(await sink.rows("SELECT id FROM t ORDER BY 1")).toEqual(["2", "3"]);
  });

  it("cascades from a parent that was added again if no topic feeds its children", async () => {
    await sink.db.sql(filled("ON DELETE CASCADE"));
    await using open = await sink.open({ ...brief, "insert.mode": "insert" });
    for (const topic of ["p", "other"]) await open.writer.startOf!(topic, 0);
    await open.writer.write(recordsOf([parent(1, null), parent(1)]));
    await settled(open);
    expect(await sink.rows()).toEqual(["2|2|6"]);
  });

  it.each(["t", "routed"])("flags a truncation after a restart, with the topic %s", async (topic) => {
    await sink.db.sql(filled("ON DELETE CASCADE"));
    await using open = await sink.open({ ...brief, "unwrap.change.events": true, "truncate.enabled": true });
    await open.writer.startOf?.(topic, 0);
    const origin = { topic: topic === "t" ? "p" : "parents", partition: 0, offset: 0 };
    await open.writer.write(recordsOf([{ topic: "p", origin, value: { op: "t", source: {} } }]));
    await expect.poll(() => flagOf(open), soon).toMatch(/Drop the foreign key/);
    expect(await sink.rows()).toHaveLength(2);
  });
}

function purges(sink: SinkFixture): void {
  it.each(["come", "never come"])("purges with few statements if the children's records %s", async (how) => {
    const ids = Array.from({ length: 600 }, (_, at) => at);
    const odd = ids.filter((id) => id % 2 === 1);
    await sink.db.sql(`${family("ON DELETE CASCADE")}; INSERT INTO p VALUES ${ids.map((id) => `(${id}, 0)`)};
      INSERT INTO t VALUES ${odd.map((id) => `(${id}, ${id}, 0)`)}`);
    await using open = await sink.open({ ...upsert, "constraint.wait.ms": how === "come" ? 60_000 : 1 });
    const write = vi.spyOn(RowWriter.prototype, "write");
    onTestFinished(() => write.mockRestore());
    await open.writer.write(recordsOf([child(0, null)]));
    const { database } = write.mock.contexts[0] as RowWriter;
    const spies = [vi.spyOn(database, "query"), vi.spyOn(database, "execute")];
    // Each delete is followed by its tombstone.
    await open.writer.write(recordsOf(ids.flatMap((id) => [parent(id, null), parent(id, null)])));
    await open.writer.tick!();
    expect(await sink.rows("SELECT id FROM p ORDER BY 1")).toEqual(odd.map(String));
    if (how === "come")
      await open.writer.write(
        recordsOf(
          odd.map((id) => child(id, null)),
          1,
        ),
      );
    await settled(open);
    expect([open.rejected, await sink.rows("SELECT id FROM p")]).toEqual([{}, []]);
    expect(spies.flatMap(({ mock }) => mock.calls).length).toBeLessThan(150);
  });
}

function conflicts(sink: SinkFixture): void {
  it("replays a unique value that has passed to other rows, in batches of any size", async () => {
    await sink.db.sql("CREATE TABLE t (id INT PRIMARY KEY, mail VARCHAR(9) UNIQUE, n INT)");
    const history = recordsOf([
      child(1, { mail: "a" }),
      child(1, null),
      child(2, { mail: "a", n: 2 }),
      child(2, { mail: "b" }),
      child(3, { mail: "a" }),
    ]);
    await using open = await sink.open(upsert);
    for (const _ of [1, 2]) await open.writer.write(history);
    await sink.db.sql("UPDATE t SET n = NULL");
    for (const record of history) await open.writer.write([record]);
    await settled(open);
    expect([open.rejected, await sink.rows()]).toEqual([{}, ["2|b|2", "3|a|null"]]);
  });

  for (const [name, options, first] of [
    ["writes other keys", {}, ["1|null|null", "3|null|null"]],
    ["nothing behind it with exactly.once", { "exactly.once": true }, ["1|null|null"]],
    ["nothing behind an insert", { "insert.mode": "insert" }, ["1|null|null"]],
  ] as const) {
    it(`holds a child until its parent arrives, and ${name}`, async () => {
      await sink.db.sql(family());
      await using open = await sink.open({ ...upsert, ...options });
      await open.writer.write(recordsOf([child(1, {}), child(2, { p: 7, n: 1 }), child(3, {})]));
      await open.writer.write(recordsOf([child(2, null), child(2, { p: 7, n: 2 })], 3));
      expect([open.writer.safe!("t", 0), await sink.rows()]).toEqual([1, first]);
      if ("exactly.once" in options)
        expect(await sink.rows("SELECT next_offset FROM ottla_offsets")).toEqual(["1"]);
      await open.writer.write(recordsOf([parent(7)]));
      await settled(open);
      expect([open.rejected, await sink.rows()]).toEqual([{}, ["1|null|null", "2|7|2", "3|null|null"]]);
    });
  }

  it("deletes a parent after its children, and replays one that was deleted and added again", async () => {
    await sink.db.sql(`${family("ON DELETE RESTRICT")};
      INSERT INTO p VALUES (1, 1), (2, 2); INSERT INTO t VALUES (1, 1, 0), (2, 2, 0)`);
    await using open = await sink.open(upsert);
    await open.writer.write(recordsOf([parent(1, null), parent(2, null), parent(2)]));
    await open.writer.write(recordsOf([child(1, null)]));
    await settled(open);
    expect([open.rejected, await sink.rows("SELECT * FROM p")]).toEqual([{}, ["2|null"]]);
  });

  cascades(sink);
  if (sink.kind.dialect === "mysql") return;
  it("keeps a key that changes only in case apart from the old one", async () => {
    await sink.db.sql("CREATE TABLE t (id TEXT PRIMARY KEY, n INT UNIQUE); INSERT INTO t VALUES ('Bob', 1)");
    await using open = await sink.open(upsert);
    for (const record of recordsOf([{ key: "bob", value: { n: 1 } }, { key: "Bob" }])) {
      await open.writer.write([record]);
    }
    await settled(open);
    expect([open.rejected, await sink.rows()]).toEqual([{}, ["bob|1"]]);
  });

  it("waits for the parent of a deferred foreign key", async () => {
    await sink.db.sql(family("DEFERRABLE INITIALLY DEFERRED"));
    await using open = await sink.open(upsert);
    await open.writer.write(recordsOf([child(1, { p: 7 })]));
    await open.writer.write(recordsOf([parent(7)]));
    await settled(open);
    expect([open.rejected, await sink.rows()]).toEqual([{}, ["1|7|null"]]);
  });
}

function inWorker(sink: SinkFixture): void {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await Cluster.start({ brokers: 1 });
  });
  afterAll(() => cluster?.[Symbol.asyncDispose]());

  async function send(topic: string, ...values: readonly { id: number; p?: number }[]): Promise<void> {
    await using producer = cluster.producer();
    await producer.sendBatch(values.map((it) => ({ topic, key: `${it.id}`, value: JSON.stringify(it) })));
  }

  async function configOf(name: string): Promise<Record<string, unknown>> {
    await sink.db.sql(family());
    for (const table of ["p", "t"]) await cluster.createTopic(`${name}-${table}`, { partitions: 1 });
    return {
      ...sink.db.configFor("writer"),
      ...upsert,
      "connector.class": "jdbc-sink",
      topics: `${name}-p,${name}-t`,
      "topics.to.tables.mapping": `${name}-p:p,${name}-t:t`,
      "errors.tolerance": "all",
      "errors.deadletterqueue.topic.name": `${name}-dead`,
      "constraint.wait.ms": 1,
    };
  }

  it("waits for a slow task that has the parent, and then dead-letters only the true orphan", async () => {
    const config = await configOf("slow");
    await using worker = await TestWorker.start(cluster, {});
    await worker.put("slow", { ...config, "tasks.max": 2 });
    await send("slow-p", { id: 1 });
    await send("slow-t", { id: 1 });
    await expect.poll(() => sink.rows("SELECT id FROM p UNION ALL SELECT id FROM t"), soon).toHaveLength(2);
    await sink.db.sql(`CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS
      'BEGIN PERFORM pg_sleep(5); RETURN NEW; END';
      CREATE TRIGGER slow BEFORE INSERT ON p FOR EACH ROW EXECUTE FUNCTION slow()`);
    await send("slow-p", { id: 7 });
    await send("slow-t", { id: 2, p: 7 }, { id: 3, p: 8 });
    await expect.poll(() => worker.offsets("slow"), soon).toContainEqual({ kafka_offset: 3 });
    expect(await sink.rows("SELECT id FROM t ORDER BY 1")).toEqual(["1", "2"]);
    const letters = await topicRecords(cluster, "slow-dead");
    expect(letters.map(({ value }) => String(value))).toEqual(['{"id":3,"p":8}']);
  });

  it("rejects an orphan although partitions end with a marker, or have no offset", async () => {
    const config = { ...(await configOf("idle")), "consumer.override.auto.offset.reset": "latest" };
    await send("idle-p", { id: 1 });
    await using worker = await TestWorker.start(cluster, {});
    await worker.put("idle", config);
    await expect.poll(() => worker.offsets("idle"), soon).toContainEqual({ kafka_offset: 1 });
    await using producer = cluster.producer({ transactionalId: "idle" });
    const rowsAfterSending = async (): Promise<string[]> => {
      const records = [{ id: 1, p: 8 }, { id: 2 }].map((it) => ({
        key: `${it.id}`,
        value: JSON.stringify(it),
      }));
      if ((await sink.rows()).length === 0) {
        await producer.transaction(async (it) => {
          for (const record of records) await it.send({ ...record, topic: "idle-t" });
        });
      }
      return await sink.rows();
    };
    await expect.poll(rowsAfterSending, { ...soon, interval: 500 }).toHaveLength(1);
    await expect.poll(async () => (await topicRecords(cluster, "idle-dead")).length, soon).toBeGreaterThan(0);
  });

  it("rejects an orphan in a paused partition that cannot have its parent", async () => {
    const inserts = { "insert.mode": "insert", "constraint.wait.records": 2 };
    const config = { ...(await configOf("long")), ...inserts };
    await using worker = await TestWorker.start(cluster, {});
    await worker.put("long", { ...config, "constraint.wait.ms": 2_000 });
    await send("long-t", { id: 1, p: 8 }, { id: 2 });
    await expect.poll(() => worker.state("long"), soon).toMatch(/^RUNNING: holding back 2 record/);
    await send("long-t", { id: 3 });
    await expect.poll(() => sink.rows("SELECT id FROM t ORDER BY 1"), soon).toEqual(["2", "3"]);
  });

  it("names the remedy for an identity column that cannot be updated", async () => {
    await sink.db.sql("CREATE TABLE t (id INT PRIMARY KEY, n INT GENERATED ALWAYS AS IDENTITY)");
    expect(await sink.problems(upsert, [child(1, { n: 1 })])).toContain("SET GENERATED BY DEFAULT");
    await sink.db.sql("ALTER TABLE t ALTER COLUMN n SET GENERATED BY DEFAULT");
    await sink.write(upsert, [child(1, { n: 1 })]);
  });

  it("shows the wait, and flags rather than reject while a partition is paused", async () => {
    const config = { ...(await configOf("full")), "constraint.wait.records": 1, "constraint.wait.ms": 2_000 };
    await sink.db.sql("DROP TABLE t; CREATE TABLE t (id INT PRIMARY KEY, p INT REFERENCES t)");
    await using worker = await TestWorker.start(cluster, {});
    await worker.put("full", config);
    await send("full-t", { id: 1, p: 8 });
    await expect.poll(() => worker.state("full"), soon).toMatch(/^RUNNING: holding back 1 record/);
    await send("full-t", { id: 2 });
    const repair = "ottla connect set full constraint.wait.records=10";
    await expect.poll(() => worker.flags("full"), soon).toMatchObject([{ repair }]);
    await worker.put("full", { ...config, "constraint.wait.ms": 0 });
    await expect.poll(() => sink.rows("SELECT id FROM t"), soon).toEqual(["2"]);
    await expect.poll(() => worker.flags("full"), soon).toEqual([]);
  });
}

function longPurges(sink: SinkFixture): void {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await Cluster.start({ brokers: 1 });
  });
  afterAll(() => cluster?.[Symbol.asyncDispose]());

  const gone = (table: string, ...ids: number[]) => ids.map((id) => ({ table, id, value: null }));
  const back = { table: "p", id: 1, value: "{}" };
  it.each([
    ["logged", "p", [...gone("p", 1, 2, 3), ...gone("t", 11, 12, 13)], []],
    ["unlogged", "p", [...gone("p", 1, 2, 3), back], ["1", "11"]],
    ["recursive", "t", gone("t", 1, 2, 3, 11, 12, 13), []],
  ])("copies a purge beyond constraint.wait.records: %s", async (name, parents, records, left) => {
    await sink.db.sql(`CREATE TABLE p (id INT PRIMARY KEY);
      CREATE TABLE t (id INT PRIMARY KEY, p INT REFERENCES ${parents} ON DELETE CASCADE);
      INSERT INTO ${parents} VALUES (1), (2), (3); INSERT INTO t VALUES (11, 1), (12, 2), (13, 3)`);
    for (const table of ["p", "t"]) await cluster.createTopic(`${name}-${table}`, { partitions: 1 });
    await using producer = cluster.producer();
    const send = (some: typeof records) =>
      producer.sendBatch(
        some.map(({ table, id, value }) => ({ topic: `${name}-${table}`, key: `${id}`, value })),
      );
    await using worker = await TestWorker.start(cluster, {});
    await send(records.slice(0, 2));
    await worker.put(name, {
      ...sink.db.configFor("writer"),
      ...upsert,
      "connector.class": "jdbc-sink",
      topics: `${name}-p,${name}-t`,
      "topics.to.tables.mapping": `${name}-p:p,${name}-t:t`,
      "constraint.wait.ms": 2_000,
      "constraint.wait.records": 2,
    });
    await expect.poll(() => worker.state(name), soon).toMatch(/^RUNNING: holding back 2 record/);
    await send(records.slice(2));
    const ids = "SELECT id FROM p UNION ALL SELECT id FROM t ORDER BY 1";
    await expect.poll(() => sink.rows(ids), { timeout: 60_000 }).toEqual(left);
  });
}

for (const kind of databaseKinds) {
  describe(kind.name, { ...skipWhen(kind.missing), timeout: 90_000 }, () => {
    const sink = new SinkFixture(kind);
    conflicts(sink);
    purges(sink);
    if (kind.dialect === "postgresql") inWorker(sink);
    if (kind.dialect === "postgresql") longPurges(sink);
  });
}
