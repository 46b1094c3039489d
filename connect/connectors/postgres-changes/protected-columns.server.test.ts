// test: a masked or excluded column stays hidden when names change, or else the connector stops.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { ChangeFixture, envelopeOf } from "../../../test/connect/change-reader.ts";
import type { DatabaseServer } from "../../../test/connect/servers/database-server.ts";
import { missingPostgres, startPostgres } from "../../../test/connect/servers/postgres.ts";
import { skipWhen } from "../../../test/parts/missing.ts";
import type { SourceRecord } from "../../connector.ts";

const mask = "column.mask.with.3.chars";
const plain = "CREATE TABLE t (id int PRIMARY KEY, card text, note text)";
const partitioned = `${plain} PARTITION BY LIST (id); CREATE TABLE t1 PARTITION OF t FOR VALUES IN (1)`;
const insert = (table: string, id = 1): string => `INSERT INTO ${table} VALUES (${id}, 'secret', 'n')`;
const another = `CREATE TABLE t2 PARTITION OF t FOR VALUES IN (2); ${insert("t", 2)}`;
const rowsOf = (records: readonly SourceRecord[]): string[] =>
  records.map((record) => Object.values(envelopeOf(record).after!).slice(1).join());

const changes = [
  ["a renamed column", plain, `ALTER TABLE t RENAME card TO pan; ${insert("t")}`],
  ["a column that is renamed later", plain, `${insert("t")}; ALTER TABLE t RENAME card TO pan`],
  ["a renamed table", plain, `ALTER TABLE t RENAME TO u; ${insert("u")}`],
  ["a moved table", plain, `CREATE SCHEMA s; ALTER TABLE t SET SCHEMA s; ${insert("s.t")}`],
  ["a dropped column", plain, `${insert("t")}; ALTER TABLE t DROP card`],
  ["a dropped partition", partitioned, `${insert("t")}; DROP TABLE t1`],
  ["a detached partition", partitioned, `${insert("t")}; ALTER TABLE t DETACH PARTITION t1`],
  ["a new partition that is dropped", partitioned, `${another}; DROP TABLE t2`],
  ["a new partition that is detached", partitioned, `${another}; ALTER TABLE t DETACH PARTITION t2`],
  ["a new partition after a rename", partitioned, `ALTER TABLE t RENAME card TO pan; ${another}`],
];

describe("protected columns", { ...skipWhen(missingPostgres), timeout: 60_000 }, () => {
  let server: DatabaseServer;

  beforeAll(async () => {
    server = await startPostgres();
  }, 200_000);

  afterAll(() => server?.[Symbol.asyncDispose]());

  it.each(changes)("hides %s, whether the connector runs or not", async (_name, setup, change) => {
    await using running = await ChangeFixture.create(server, setup);
    await using reader = running.start({ "column.exclude.list": "public.t.card" });
    await reader.drain();
    await running.db.sql(change);
    // A table with a new name gets a snapshot, which may repeat the row.
    expect([...new Set(rowsOf(await reader.drain()))]).toEqual(["n"]);

    await using stopped = await ChangeFixture.create(server, setup);
    const options = { [mask]: "public.t.card" };
    const { offset } = await stopped.run(options);
    await stopped.db.sql(change);
    expect([...new Set(rowsOf((await stopped.run(options, offset)).records))]).toEqual(["***,n"]);
  });

  it("follows a column whose name another takes, until its pattern is removed", async () => {
    await using shop = await ChangeFixture.create(server, plain);
    const options = { [mask]: "public.t.card" };
    const first = await shop.run(options);
    await shop.db.sql(`ALTER TABLE t RENAME card TO old; ALTER TABLE t ADD card text; ${insert("t")}`);
    const second = await shop.run(options, first.offset);
    expect(rowsOf(second.records)).toEqual(["***,n,***"]);
    expect(second.warnings).toMatch(/public\.t\.old is masked or excluded like public\.t\.card/);
    await shop.db.sql(insert("t", 2));
    expect(rowsOf((await shop.run({}, second.offset)).records)).toEqual(["secret,n,"]);
  });

  it("continues after a masked column is dropped, and leaves similar tables alone", async () => {
    await using shop = await ChangeFixture.create(server, `${partitioned}; CREATE TABLE u (LIKE t)`);
    const options = { [mask]: "public.t.card" };
    const { offset } = await shop.run(options);
    await shop.db.sql(`${insert("u")}; ALTER TABLE t DROP card; INSERT INTO t VALUES (1, 'n')`);
    expect(rowsOf((await shop.run(options, offset)).records)).toEqual(["secret,n", "n"]);
  });

  it("stops at a name that the column had only in between", async () => {
    await using shop = await ChangeFixture.create(server, plain);
    const { offset } = await shop.run({ [mask]: "public.t.card" });
    await shop.db.sql(`ALTER TABLE t RENAME card TO a; ${insert("t")}; ALTER TABLE t RENAME a TO b`);
    const reader = shop.start({ [mask]: "public.t.card" }, offset);
    await expect(reader.drain().finally(() => reader[Symbol.asyncDispose]())).rejects.toThrow(
      `public.t.a may be public.t.card under another name; add (public.t.a)? to ${mask}`,
    );
    const { records } = await shop.run({ [mask]: "public.t.card,(public.t.a)?" }, reader.offset);
    expect(rowsOf(records)).toEqual(["***,n"]);
  });

  it("does not reveal a column that is renamed, replaced and dropped", async () => {
    await using shop = await ChangeFixture.create(server, `${plain}; ${insert("t")}`);
    const options = { [mask]: "public.t.card" };
    const { offset } = await shop.run(options);
    await shop.db.sql(`ALTER TABLE t RENAME card TO old; ALTER TABLE t ADD card text;
      UPDATE t SET card = upper(old); ALTER TABLE t DROP old; INSERT INTO t VALUES (2, 'n', 'secret')`);
    const reader = shop.start(options, offset);
    await expect(reader.drain().finally(() => reader[Symbol.asyncDispose]())).rejects.toThrow(
      "public.t.old may be public.t.card",
    );
    const { records, warnings } = await shop.run({ "column.exclude.list": "public.t.card" }, reader.offset);
    expect(rowsOf(records)).toEqual(["n", "n"]);
    expect(warnings).toMatch(/public\.t\.old is masked or excluded like public\.t\.card/);
  });

  it.each([{}, { "table.include.list": "public.t" }])(
    "keeps the offset small when a pattern matches every partition (%o)",
    async (tables) => {
      const partitions = Array.from(
        { length: 100 },
        (_, id) => `CREATE TABLE p${id} PARTITION OF t FOR VALUES IN (${id})`,
      );
      const setup = `${plain} PARTITION BY LIST (id); ${partitions.join(";")}; ${insert("t")}`;
      await using shop = await ChangeFixture.create(server, setup);
      const { records, offset } = await shop.run({ ...tables, "column.exclude.list": ".*\\.card" });
      expect(rowsOf(records)).toEqual(["n"]);
      expect(String(offset.protected_columns).length).toBeLessThan(10_000);
    },
  );

  it("applies a partition's pattern to other partitions only if they share its topic", async () => {
    const setup = `${partitioned}; ${insert("t")}; ${another}`;
    const options = { [mask]: "public.t1.card" };
    await using apart = await ChangeFixture.create(server, setup);
    expect(rowsOf((await apart.run(options)).records)).toEqual(["***,n", "secret,n"]);
    await using together = await ChangeFixture.create(server, setup);
    const { records } = await together.run({ ...options, "table.include.list": "public.t" });
    expect(rowsOf(records)).toEqual(["***,n", "***,n"]);
  });

  it("does not apply a new table's pattern to a partitioned table with the same columns", async () => {
    await using shop = await ChangeFixture.create(server, partitioned);
    const options = { "column.exclude.list": "(public.u.card)?,public.t.note" };
    const { offset } = await shop.run(options);
    await shop.db.sql(`CREATE TABLE u (LIKE t); ${insert("u")}; ${insert("t")}`);
    expect(rowsOf((await shop.run(options, offset)).records)).toEqual(["", "secret"]);
  });

  it.each([mask, "column.exclude.list"])("does not start if %s misses a captured column", async (option) => {
    await using shop = await ChangeFixture.create(
      server,
      "CREATE TABLE users (n int PRIMARY KEY, id text, password text)",
    );
    const slips = [
      ...["public.users.pin", "public\\.users\\.pin", "users.password", "password", "users\\.pass.*"],
      ...[".*\\.pasword", "public.user.password", "shop.users.password", "db.public.users.password"],
      ...[
        "public.users.pass*",
        "public.users.pass%",
        "public.users.(id|pasword)",
        "public.users.id|password",
      ],
    ];
    for (const pattern of slips) {
      await expect(shop.run({ [option]: pattern }), pattern).rejects.toThrow("matches no column");
    }
    await expect(shop.preview({ [option]: "users.password" })).rejects.toThrow("start it with .*[.],");
    expect(await shop.slot()).toBeUndefined();
    const { warnings } = await shop.run({
      [option]: "(public.users.pin)?,public.later.card,hr\\..*\\.password",
    });
    expect(warnings).toMatch(/pin.* matches no column.*\n.*later.* matches no column/);
  });

  it.each([
    ["column.exclude.list", "u.card", "public.u.card", "n"],
    ["column.exclude.list", "public.u.crad", "public.u.card", "n"],
    [mask, "public.u.id", "public.u.card", "***,n"],
    ["table.exclude.list", "u", "(u)?", "secret,n"],
  ])("holds back only a later table that %s=%s misses", async (option, wrong, right, row) => {
    await using shop = await ChangeFixture.create(server, "CREATE TABLE t (n int PRIMARY KEY, note text)");
    const reader = shop.start({ [option]: wrong });
    await reader.drain();
    await shop.db.sql(`${plain.replace(" t ", " u ")}; ${insert("u")}; INSERT INTO t VALUES (1, 't')`);
    expect(await reader.flagged("held-table:public.u")).toContain(option);
    expect(rowsOf(await reader.drain())).toEqual(["t"]);
    await reader[Symbol.asyncDispose]();
    const restarted = await shop.run({ [option]: wrong }, reader.offset);
    expect([restarted.records, [...shop.flags.ids]]).toEqual([[], ["held-table:public.u"]]);
    await using corrected = shop.start({ [option]: right }, restarted.offset);
    expect([rowsOf(await corrected.take(1)), [...shop.flags.ids]]).toEqual([[row], []]);
  });

  const rebuild = `CREATE TABLE t_new (LIKE t INCLUDING ALL); INSERT INTO t_new TABLE t; DROP TABLE t;
    ALTER TABLE t_new RENAME TO t`;
  const swap = `ALTER TABLE t ADD card_new text; UPDATE t SET card_new = card; ALTER TABLE t DROP card;
    ALTER TABLE t RENAME card_new TO card`;
  it.each([
    ["column.exclude.list", "public.t.card", rebuild],
    ["column.exclude.list", "public.t.card", swap],
    [mask, "public.t.card", rebuild],
    ["table.exclude.list", "public.t", rebuild],
  ])("%s covers the temporary names within a migration: %#", async (option, pattern, migration) => {
    await using shop = await ChangeFixture.create(
      server,
      `${plain}; ${insert("t")}; CREATE TABLE u (n int PRIMARY KEY); CREATE PUBLICATION p FOR ALL TABLES`,
    );
    await using reader = shop.start({ [option]: pattern, "publication.name": "p" });
    await reader.drain();
    await shop.db.sql(`BEGIN; ${migration}; COMMIT; INSERT INTO u VALUES (1)`);
    const rows = rowsOf(await reader.drain());
    expect(rows).toContain("");
    expect(rows.join()).not.toContain("secret");
  });

  it("continues when a table that it does not capture is dropped with its hidden column", async () => {
    await using shop = await ChangeFixture.create(server, `${plain}; CREATE TABLE legacy (card text)`);
    const options = { "table.include.list": "public.t", "column.exclude.list": "public.legacy.card" };
    const { offset } = await shop.run(options);
    await shop.db.sql(`DROP TABLE legacy; ${insert("t")}`);
    expect(rowsOf((await shop.run(options, offset)).records)).toEqual(["secret,n"]);
  });

  it("streams a held table once its pattern has matched another", async () => {
    await using shop = await ChangeFixture.create(server, "SELECT");
    await using reader = shop.start({ "column.exclude.list": "public.later.card" });
    await reader.drain();
    await shop.db.sql(`${plain}; ${insert("t")}`);
    await reader.flagged("held-table:public.t");
    await shop.db.sql("CREATE TABLE later (card text)");
    expect(rowsOf(await reader.take(1))).toEqual(["secret,n"]);
    await shop.db.sql(insert("t", 2));
    expect([await reader.summaries(), [...shop.flags.ids]]).toEqual([["c t 2"], []]);
  });

  it("does not hide a column only in part, unless its place in the key is accepted", async () => {
    await using shop = await ChangeFixture.create(
      server,
      `${plain}; ALTER TABLE t ADD pin int; ${insert("t")}`,
    );
    const excluded = { "column.exclude.list": "public.t.id" };
    await expect(shop.run(excluded)).rejects.toThrow("add public.t:id to message.key.columns");
    await expect(shop.run({ "column.truncate.to.1.chars": "public.t.pin" })).rejects.toThrow("not a string");
    expect(rowsOf(await shop.preview({ "column.truncate.to.1.chars": ".*" }))).toEqual(["s,n,"]);
    expect((await shop.run({ ...excluded, "message.key.columns": "public.t:id" })).summaries).toEqual([
      "r t 1",
    ]);
  });

  describe("and excluded tables", () => {
    const hidden = `CREATE SCHEMA private; ${partitioned.replaceAll(/ (t1?) /g, " private.$1 ")};
      ${insert("private.t")}; CREATE TABLE secrets AS SELECT 1 AS id, 'secret' AS card`;
    const tables = { "table.exclude.list": "public.secrets,private.t" };

    it("does not start with an exclusion that nearly matches", async () => {
      await using shop = await ChangeFixture.create(server, hidden);
      for (const pattern of ["secrets", "secret.*", "public.secerts", "shop.secrets", "public.sec*"])
        await expect(shop.run({ "table.exclude.list": pattern }), pattern).rejects.toThrow(
          /resembles public.secrets; (change|start it with)/,
        );
      await expect(shop.run({ "schema.exclude.list": "privat" })).rejects.toThrow("change privat to private");
      await shop.run({ "table.exclude.list": "private.secrets,public.later,public\\.tmp_.*" });
    });

    it.each([
      [tables, "ALTER TABLE secrets RENAME TO old; INSERT INTO old VALUES (2, 'secret')", "public.old"],
      [tables, "ALTER TABLE private.t DETACH PARTITION private.t1", "private.t1"],
      [
        { "schema.exclude.list": "private", "table.exclude.list": "public.secrets" },
        `ALTER SCHEMA private RENAME TO old; UPDATE old.t SET note = 'm'`,
        "old.t1",
      ],
    ])("keeps out a table of %j after %s", async (options, change, name) => {
      await using shop = await ChangeFixture.create(server, hidden);
      const { offset, records } = await shop.run(options);
      expect(records).toEqual([]);
      await shop.db.sql(change);
      await using reader = shop.start(options, offset);
      expect(await reader.flagged(`held-table:${name}`)).toContain("was excluded as");
      expect([...(await reader.drain()), ...(await reader.drain())]).toEqual([]);
    });

    it("does not publish an excluded partition as a part of its table", async () => {
      const publication = "FOR TABLE t WITH (publish_via_partition_root)";
      await using shop = await ChangeFixture.create(server, `${partitioned}; ${another}`, publication);
      await expect(shop.run({ "table.exclude.list": "public.t2" })).rejects.toThrow("cannot be excluded");
    });
  });
});
