// test: a snapshot resumes after a key only while the keys still sort the same way.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { ChangeFixture } from "../../../test/connect/change-reader.ts";
import type { DatabaseServer } from "../../../test/connect/servers/database-server.ts";
import { missingPostgres, startPostgres } from "../../../test/connect/servers/postgres.ts";
import { skipWhen } from "../../../test/parts/missing.ts";

describe("an interrupted snapshot", { ...skipWhen(missingPostgres), timeout: 60_000 }, () => {
  let server: DatabaseServer;

  beforeAll(async () => {
    server = await startPostgres();
  }, 200_000);

  afterAll(() => server?.[Symbol.asyncDispose]());

  it.each([
    ["type", "int", "(2), (10), (30)", "text", "r t 10,r t 2,r t 30"],
    ["collation", 'text COLLATE "C"', "('B'), ('a'), ('c')", 'text COLLATE "en-x-icu"', "r t a,r t B,r t c"],
  ])("reads a table again if its key has another %s", async (_name, before, rows, after, expected) => {
    const setup = `CREATE TABLE t (id ${before} PRIMARY KEY); INSERT INTO t VALUES ${rows}`;
    await using shop = await ChangeFixture.create(server, setup);
    let offset = {};
    {
      await using reader = shop.start();
      await reader.take(1);
      offset = reader.offset;
    }
    await shop.db.sql(`ALTER TABLE t ALTER id TYPE ${after}`);
    const { summaries, warnings } = await shop.run({ "accept.stale.rows": "public.t" }, offset);
    // A converted key also gets a snapshot of its own.
    expect(summaries.slice(0, 3).join()).toBe(expected);
    expect(warnings).toContain("The primary key of public.t has changed");
  });
});
