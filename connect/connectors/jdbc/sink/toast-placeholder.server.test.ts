// test: an unrelated update that postgres-changes reports leaves large values of every type alone.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { ChangeFixture, envelopeOf, type Options } from "../../../../test/connect/change-reader.ts";
import { SinkFixture } from "../../../../test/connect/jdbc-sink-fixture.ts";
import type { DatabaseServer } from "../../../../test/connect/servers/database-server.ts";
import { databaseKinds } from "../../../../test/connect/servers/databases.ts";
import { missingPostgres, startPostgres } from "../../../../test/connect/servers/postgres.ts";
import { skipWhen } from "../../../../test/parts/missing.ts";
import { readRecordSteps } from "../../../config/record-steps.ts";
import type { SourceRecord } from "../../../connector.ts";
import type { SinkRecord } from "../../../record.ts";
import { RecordPath } from "../../../task/record-path.ts";

const long = "1".repeat(64);
const scalars = {
  text: long.repeat(40),
  "varchar(99)": long,
  bytea: long,
  json: `"${long}"`,
  jsonb: `"${long}"`,
  xml: `<a>${long}</a>`,
  hstore: `a=>${long}`,
  ltree: long,
  tsvector: long,
  numeric: `1${"0".repeat(30)}.${"0".repeat(30)}1`,
  "numeric(64,30)": `1${"0".repeat(30)}.${"0".repeat(29)}1`,
  "bit(256)": long.repeat(4),
  "int[][]": "{{1,2},{3,4}}",
};
const items = {
  ...Object.fromEntries(
    "bool int2 int4 int8 oid real float8 numeric numeric(9,2) money text bytea jsonb bit(1) varbit"
      .split(" ")
      .map((type) => [type, "1"]),
  ),
  uuid: "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11",
  mood: "ok",
  hstore: "a=>b",
  inet: "10.0.0.1",
  interval: "1 s",
  ...Object.fromEntries(
    "date time time(3) timetz timestamp timestamp(3) timestamptz"
      .split(" ")
      .map((type) => [type, "2024-01-31 10:00:00+00"]),
  ),
};
const columns = [
  ...Object.entries(scalars),
  ...Object.entries(items).map(([type, item]) => [`${type}[]`, `{${Array(20).fill(`"${item}"`)}}`]),
];
// With a large column that cannot move, every other value goes to the TOAST table.
const setup = `CREATE EXTENSION hstore; CREATE EXTENSION ltree; CREATE TYPE mood AS ENUM ('ok');
  CREATE TABLE t (id int PRIMARY KEY, n int, pad text, ${columns.map(([type]) => `"${type}" ${type}`)});
  ALTER TABLE t ALTER pad SET STORAGE PLAIN,
    ${columns.map(([type]) => `ALTER "${type}" SET STORAGE EXTERNAL`)};
  INSERT INTO t VALUES (1, 0, repeat('x', 3000), ${columns.map(([, text]) => `'${text}'`)})`;

const modes: readonly Options[] = [
  {},
  { "decimal.handling.mode": "double", "time.precision.mode": "connect", "binary.handling.mode": "hex" },
  { "decimal.handling.mode": "string", "time.precision.mode": "isostring", "hstore.handling.mode": "map" },
];
const json = { "value.converter": "org.apache.kafka.connect.json.JsonConverter" };
const converters = [
  {},
  ...["true", "false"].map((on) => ({ ...json, "value.converter.schemas.enable": on })),
];
const copying = {
  "insert.mode": "upsert",
  "pk.mode": "record_key",
  "unwrap.change.events": true,
  "auto.create": true,
  "table.name.format": "t",
};

function throughTopic(record: SourceRecord, config: Record<string, string> = {}): SinkRecord {
  const path = new RecordPath(readRecordSteps(config, { config: {}, transforms: new Map() }), null, true);
  const { key, value, headers = [] } = path.toTopic(record)!;
  return path.read({ topic: "t", partition: 0, offset: 0, timestamp: 0, key, value, headers });
}

describe("unchanged TOAST values", { ...skipWhen(missingPostgres), timeout: 60_000 }, () => {
  let server: DatabaseServer;

  beforeAll(async () => {
    server = await startPostgres();
  }, 200_000);

  afterAll(() => server?.[Symbol.asyncDispose]());

  /** The row from the snapshot, and an update that lacks all its large values. */
  async function capture(options: Options): Promise<SourceRecord[]> {
    await using shop = await ChangeFixture.create(server, setup);
    const { records, offset } = await shop.run(options);
    await shop.db.sql("UPDATE t SET n = 1");
    const unread = { ...options, "unavailable.value.handling.mode": "placeholder" };
    records.push(...(await shop.run(unread, offset)).records);
    const [whole, partial] = records.map((record) => envelopeOf(record).after!);
    for (const [type] of columns) expect(partial![type!], type).not.toEqual(whole![type!]);
    return records;
  }

  for (const kind of databaseKinds.filter(({ name }) => name !== "MySQL")) {
    describe(kind.name, skipWhen(kind.missing), () => {
      const sink = new SinkFixture(kind);

      it.each(modes)("stay in the copy with each converter, with %j", async (options) => {
        const [read, update] = await capture(options);
        expect((await sink.write(copying, [throughTopic(read!)])).rejected).toEqual({});
        const [row] = await sink.db.sql("SELECT * FROM t");
        for (const converter of converters) {
          await sink.db.sql("UPDATE t SET n = 0");
          expect((await sink.write(copying, [throughTopic(update!, converter)])).rejected).toEqual({});
          const [updated] = await sink.db.sql("SELECT * FROM t");
          expect(Number(updated!.n)).toBe(1);
          expect({ ...updated, n: row!.n }).toEqual(row);
        }
      });
    });
  }
});
