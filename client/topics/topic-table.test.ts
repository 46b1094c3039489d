// test: reading a compacted topic as a table, against fake brokers.
import { describe, expect, it } from "vitest";
import { FakeCluster } from "../../test/support/fakes/fake-cluster.ts";
import { AdminClient } from "../admin/admin.ts";
import { ensureTopic } from "../admin/ensure-topic.ts";
import { ProducerClient } from "../producer/producer.ts";
import { readTable, TableReader } from "./topic-table.ts";

const topic = "settings";

async function setUp() {
  const { client: env, bootstrap, world } = new FakeCluster({ brokers: 2 });
  const admin = new AdminClient(env, { bootstrap });
  const producer = new ProducerClient(env, { bootstrap });
  await world.run(ensureTopic(admin, { name: topic, partitions: 2 }));
  const write = (key: string | null, value: string | null) => world.run(producer.send({ topic, key, value }));
  return { source: { env, connection: { bootstrap }, topic }, world, admin, producer, write };
}

describe("readTable", () => {
  it("returns the latest value of each key, without deleted keys and keyless records", async () => {
    const { source, world, write } = await setUp();
    expect(await world.run(readTable(source))).toEqual(new Map());
    await write("a", "1");
    await write("b", "2");
    await write("a", "3");
    await write("b", null);
    await write(null, "4");
    expect(await world.run(readTable(source))).toEqual(new Map([["a", "3"]]));
  });

  it("rejects with the abort reason instead of returning part of the table", async () => {
    const { source, world, write } = await setUp();
    await write("a", "1");
    const stopping = new AbortController();
    const reading = readTable(source, stopping.signal).catch((error: unknown) => error);
    stopping.abort(new Error("stopped"));
    expect(await world.run(reading)).toBe(stopping.signal.reason);
  });
});

describe("TableReader", () => {
  it("loads the topic, reads its own writes, catches up with other writers, and stops", async () => {
    const { source, world, admin, producer, write } = await setUp();
    await write("a", "1");
    const seen: unknown[] = [];
    const reader = new TableReader({
      ...source,
      onRecord: ({ key, value }) => seen.push(`${key}=${value}`),
      onError: (error) => seen.push(error),
    });
    await world.run(reader.open());
    expect(seen).toEqual(["a=1"]);
    await world.run(reader.append(producer, [{ key: "a", value: null }]));
    expect(seen).toEqual(["a=1", "a=null"]);
    await write("b", "2");
    await world.run(reader.readToEnd(admin));
    expect(seen).toEqual(["a=1", "a=null", "b=2"]);
    await world.run(reader.close());
    await expect(world.run(reader.readToEnd(admin))).rejects.toThrow("stopped before reaching the end");
  });
});
