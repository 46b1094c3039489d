// test: Streams with each schema format and the brokers' own registry: remote queries, seeding and keys.
import { describe, expect, it, vi } from "vitest";
import { z } from "zod";
import { realClientEnv } from "../../base/real/client-env.ts";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import { string, topic } from "../../client/index.ts";
import { ProtobufSchema } from "../../registry/formats/protobuf/protobuf-schema.ts";
import { avro, jsonSchema, protobuf, registered } from "../../registry/index.ts";
import { Streams, type StreamsOptions, type Table } from "../../streams/index.ts";
import { queryDeps } from "../../streams/runtime/query-deps.ts";
import { readStreamsOptions } from "../../streams/runtime/run-options.ts";
import { RunningStreams } from "../../streams/runtime/running-streams.ts";
import { Fixture, pollOptions } from "../streams/cluster/runtime-fixture.ts";
import { memoryDisks } from "../support/memory-state-disks.ts";
import { protoText } from "./proto-files.ts";

const text = { key: string(), value: string() };
const userSchema = { type: "record", name: "User", fields: [{ name: "name", type: "string" }] } as const;
const user = avro(userSchema);
const zodUser = jsonSchema(z.object({ name: z.string() })) as unknown as typeof user;
const protoFile = protoText('syntax = "proto3"; message User { string name = 1; }');
const protoUser = protobuf(new ProtobufSchema(protoFile, true).message("User")) as unknown as typeof user;
const compact = { "cleanup.policy": "compact" };
const names = ["a", "b", "c", "d", "e", "f", "g", "h"];

function start(fixture: Fixture, app: Streams, options: Partial<StreamsOptions> = {}): RunningStreams {
  const settings = readStreamsOptions("start", { bootstrap: fixture.cluster.bootstrap, ...options });
  const env = realClientEnv();
  return new RunningStreams(env, memoryDisks(), app, settings, queryDeps(env, settings));
}

describe("with the brokers' registry", { timeout: 60_000 }, () => {
  it("instances answer each other's queries, even if a codec may not write", async () => {
    await using fixture = await Fixture.open();
    const app = new Streams("app");
    const strict = avro({ ...userSchema, doc: "not registered" }, { register: false });
    const cases = {
      avro: [user, user],
      json: [zodUser, zodUser],
      proto: [protoUser, protoUser],
      any: [user, registered()],
      strict: [user, strict],
    };
    const tables: Table<string, { name: string }>[] = [];
    for (const [name, [written, read]] of Object.entries(cases)) {
      await fixture.topic(name, compact, 2);
      const to = topic(name, { key: string(), value: written as unknown as typeof user });
      await Promise.all(names.map((key) => fixture.producer.send({ topic: to, key, value: { name: key } })));
      tables.push(app.table(topic(name, { key: string(), value: read as unknown as typeof user }), { name }));
    }
    const mapped = tables[3]!.mapValues((value) => value);
    const address = async (): Promise<string> => `127.0.0.1:${await freeFirstPort("127.0.0.1", 1)}`;
    await using one = start(fixture, app, { queryAddress: await address() });
    await using other = start(fixture, app, { queryAddress: await address() });
    await vi.waitFor(() => {
      expect([one, other].map((each) => each.tasks().filter((task) => !task.isRestoring).length)).toEqual([
        5, 5,
      ]);
    }, pollOptions);
    const all = names.map((name) => [name, { name }]);
    const read = (table: (typeof tables)[number]) => Array.fromAsync(one.findRange(table));
    for (const table of [...tables, mapped]) {
      await vi.waitFor(async () => expect(await read(table)).toMatchObject(all), pollOptions);
      for (const name of names) expect(await other.find(table, name)).toMatchObject({ name });
    }
  });

  it.for([user, zodUser, protoUser])("seeds a table with $name keys and values", async (codec) => {
    await using fixture = await Fixture.open();
    const raw = await fixture.topic("users", compact);
    const users = topic("users", { key: codec, value: codec });
    await fixture.producer.send({ topic: users, key: { name: "a" }, value: { name: "Ada" } });
    const before = new Streams("app");
    before
      .table(users)
      .toStream()
      .forEach(() => {});
    await using first = start(fixture, before);
    await fixture.untilCommitted(before, raw, 1);
    await first.close();
    const app = new Streams("app");
    const table = app.table(users, { name: "users" });
    await using running = start(fixture, app);
    await running.ready();
    expect(running.get(table, { name: "a" })).toMatchObject({ name: "Ada" });
  });

  it("does not seed a partitioned table with a key that has another id", async () => {
    await using fixture = await Fixture.open();
    const raw = await fixture.topic("users", compact, 2);
    const key = avro({ ...userSchema, doc: "another id" });
    await fixture.producer.send({
      topic: topic("users", { ...text, key }),
      partition: 0,
      key: { name: "a" },
      value: "x",
    });
    const users = topic("users", { ...text, key: user });
    const before = new Streams("app");
    before
      .table(users)
      .toStream()
      .forEach(() => {});
    await using first = start(fixture, before);
    await fixture.untilCommitted(before, raw, 1);
    await first.close();
    const app = new Streams("app");
    app.table(users, { name: "users" });
    const running = start(fixture, app);
    const ended = expect(running.ended).rejects.toThrow(/the key has the schema id 1/);
    await running.ready().then(
      () => running.close(),
      () => {},
    );
    await ended;
  });
});
