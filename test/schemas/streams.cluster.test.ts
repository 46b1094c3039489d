// test: Streams with Avro on a cluster: schemas that evolve, keys with several ids, and a registry that is
// away.

import { describe, expect, it, vi } from "vitest";
import { z } from "zod";
import { Decimal } from "../../base/decimal.ts";
import { type Codec, json, string, topic } from "../../client/index.ts";
import { avro } from "../../registry/index.ts";
import { Streams } from "../../streams/index.ts";
import { guarantees, pollOptions } from "../streams/cluster/runtime-fixture.ts";
import { memoryDisks } from "../support/memory-state-disks.ts";
import { StreamsFixture } from "./streams-fixture.ts";

const name = { name: "name", type: "string" } as const;
const team = { name: "team", type: "string" } as const;
const city = { name: "city", type: "string", default: "?" } as const;
const v1 = avro({ type: "record", name: "User", fields: [name, team] });
const v2 = avro({ type: "record", name: "User", fields: [name, team, city] });
const id = avro({ type: "record", name: "Id", fields: [{ name: "id", type: "int" }] });
const otherId = avro({ type: "record", name: "Id", doc: "changed", fields: [{ name: "id", type: "int" }] });
const text = { key: string(), value: string() };
const ada = { name: "Ada", team: "red" };

type User = typeof ada;
type AnyCodec = Codec<unknown, unknown>;

function defineTeams(value: AnyCodec) {
  const app = new Streams("app");
  const users = app.table(topic("users", { key: id, value: value as Codec<User> }), { name: "users" });
  const last = users
    .toStream()
    .groupBy("by-team", (user) => user?.team ?? "")
    .reduce("last", (_last, user) => user);
  const joined = users.join(app.table(topic("teams", text)), {
    name: "joined",
    foreignKey: (user) => user.team,
    join: (user, leader) => `${user.name} with ${leader}`,
  });
  users.suppress("calm", { waitMs: 1e9 });
  return { app, users, last, joined };
}

describe("evolution", { timeout: 60_000 }, () => {
  it.for(["its state folder", "a restore", "a standby replica"])(
    "old entries are read after %s",
    async (how) => {
      await using streams = await StreamsFixture.open(["users", "teams"], 2);
      const disks = memoryDisks();
      await streams.send(topic("users", { key: id, value: v1 }), { id: 1 }, ada);
      await streams.send(topic("teams", text), "red", "Bob");
      const before = defineTeams(v1);
      const first = streams.start(before.app, { copies: 1 }, disks);
      await vi.waitFor(() => expect(first.get(before.joined, { id: 1 })).toBe("Ada with Bob"), pollOptions);
      await vi.waitFor(() => expect(first.get(before.last, "red")).toEqual(ada), pollOptions);
      expect(streams.subjects).toEqual(["users-key", "users-value"]);
      const { app, users, last, joined } = defineTeams(v2);
      const standby = how === "a standby replica" ? streams.start(app, { copies: 1 }) : null;
      await standby?.ready();
      await first.close();
      if (how === "its state folder") {
        for (const query of ["", "?permanent=true"])
          streams.registry.call("DELETE", `/subjects/users-value${query}`);
        expect(streams.registry.call("GET", "/schemas/ids/2").status).toBe(404);
      }
      const second = standby ?? streams.start(app, {}, how === "a restore" ? memoryDisks() : disks);
      await vi.waitFor(() => {
        expect(second.tasks().filter(({ isRestoring }) => !isRestoring).length).toBeGreaterThanOrEqual(6);
      }, pollOptions);
      await second.ready();
      streams.isAway = true;
      expect(second.get(users, { id: 1 })).toEqual({ ...ada, city: "?" });
      expect(await Array.fromAsync(second.entries(users))).toEqual([[{ id: 1 }, { ...ada, city: "?" }]]);
      expect(await second.find(last, "red")).toEqual({ ...ada, city: "?" });
      // The subscription was made with the old schema.
      await streams.send(topic("teams", text), "red", "Cy");
      await vi.waitFor(() => expect(second.get(joined, { id: 1 })).toBe("Ada with Cy"), pollOptions);
      expect(streams.count("recordFailed")).toBe(0);
      expect(streams.registry.call("GET", "/subjects/users-value/versions/2").status).toBe(404);
    },
  );

  const joining = (left: AnyCodec, right: AnyCodec, { key = string() as AnyCodec, name = "teams" } = {}) => {
    const app = new Streams("app");
    const teams = app.table(topic("teams", { key, value: right as Codec<object> }), { name });
    const joined = app.table(topic("users", { key: string(), value: left as Codec<User> })).join(teams, {
      name: "joined",
      foreignKey: (user) => user.team,
      join: (user, team) => ({ ...user, ...team }),
    });
    return { app, joined };
  };

  it("joined rows follow their right entry after the program reads the left ones differently", async () => {
    await using streams = await StreamsFixture.open(["users", "teams"], 2);
    const shape = z.object({ team: z.string() });
    await streams.send(topic("users", { ...text, value: json() }), "ada", ada);
    for (const [leader, left] of Object.entries({ Bob: shape, Cy: shape.extend({ name: z.string() }) })) {
      const { app, joined } = joining(json(left), json());
      await using running = streams.start(app);
      await streams.send(topic("teams", { ...text, value: json() }), "red", { leader });
      await vi.waitFor(() => expect(running.get(joined, "ada")).toMatchObject({ leader }), pollOptions);
    }
  });

  it("a value that the program's schema has no room for is joined and restored", async () => {
    await using streams = await StreamsFixture.open(["users", "teams"], 2);
    const [narrow, wide] = [2, 4].map((scale) => {
      const type = { type: "bytes", logicalType: "decimal", precision: 9, scale };
      return avro(JSON.stringify({ type: "record", name: "Team", fields: [{ name: "budget", type }] }));
    });
    const team = { budget: Decimal.parse("1.2345") };
    await streams.send(topic("teams", { ...text, value: wide! }), "red", team);
    for (const key of ["ada", "bob"]) {
      const { app, joined } = joining(v1, narrow!);
      await using running = streams.start(app);
      await streams.send(topic("users", { ...text, value: v1 }), key, ada);
      for (const each of ["ada", key])
        await vi.waitFor(() => expect(running.get(joined, each)).toEqual({ ...ada, ...team }), pollOptions);
    }
  });

  it("a new schema of the right keys prevents a start, even if their table is renamed", async () => {
    await using streams = await StreamsFixture.open(["users", "teams"]);
    const running = streams.start(joining(v1, v1, { key: id }).app);
    await running.ready();
    await running.close();
    expect(await streams.problems(joining(v1, v1, { key: otherId, name: "renamed" }).app)).toEqual([
      expect.stringMatching(/joined-subscribers .* key schema/),
    ]);
  });
});

describe("keys", { timeout: 60_000 }, () => {
  const counting = (key: AnyCodec, isRepartitioned = false) => {
    const app = new Streams("app");
    const input = app.stream(topic("in", { key: key as typeof id, value: string() }));
    return {
      app,
      counts: (isRepartitioned ? input.repartition("moved") : input).groupByKey().count("counts"),
    };
  };

  it("a changed id is reported by plan, which registers nothing, and prevents a start", async () => {
    await using streams = await StreamsFixture.open(["in"]);
    const running = streams.start(counting(id).app);
    await running.ready();
    await running.close();
    const records = streams.registry.records.length;
    expect(await streams.problems(counting(id).app)).toEqual([]);
    const { app } = counting(otherId);
    expect(await streams.problems(app)).toEqual([
      expect.stringMatching(/key schema.* was 1 and is now a new one/),
    ]);
    expect(streams.registry.records.length).toBe(records);
    await expect(streams.start(app).started()).rejects.toThrow(/key schema.* was 1 and is now 2/);
    streams.isAway = true;
    await expect(streams.problems(app)).rejects.toMatchObject({ code: "REGISTRY_UNAVAILABLE" });
  });

  it("another id in a record stops the application, unless it repartitions", async () => {
    await using streams = await StreamsFixture.open(["in"], 4);
    for (const key of [id, otherId]) await streams.send(topic("in", { ...text, key }), { id: 1 }, "x");
    const stopped = streams.start(counting(id).app);
    await expect(stopped.ended).rejects.toThrow(/the key has the schema id 2.*repartition/);
    const { app, counts } = counting(id, true);
    const running = streams.start(app);
    await vi.waitFor(() => expect(running.get(counts, { id: 1 })).toBe(2), pollOptions);
  });

  it("a join of topics with different key schemas is refused", async () => {
    await using streams = await StreamsFixture.open(["left", "right"], 2);
    const app = new Streams("app");
    const right = app.table(topic("right", { ...text, key: otherId }));
    app.stream(topic("left", { ...text, key: id })).join(right, (one) => one);
    await expect(streams.start(app).started()).rejects.toThrow(/keys of .* have different schemas/);
  });
});

describe("a registry that is away", { timeout: 150_000 }, () => {
  const users = topic("users", { key: string(), value: v1 });

  it.for(guarantees)("makes input wait, with %s", async (guarantee) => {
    await using streams = await StreamsFixture.open(["users", "out"]);
    const app = new Streams("app");
    app
      .stream(users)
      .mapValues(({ name }) => name)
      .to(topic("out", text));
    streams.start(app, { guarantee });
    await streams.send(users, "k", ada);
    await streams.fixture.untilValues("out", ["Ada"]);
    streams.isAway = true;
    await streams.send(users, "k", { ...ada, name: "Bob" });
    await streams.send(topic("users", { ...users, value: v2 }), "k", { ...ada, name: "Cy" });
    await streams.send(users, "k", { ...ada, name: "Di" });
    await streams.fixture.untilValues("out", ["Ada", "Bob"]);
    await streams.untilRetried();
    expect(await streams.fixture.committed(app, topic("users", text))).toBe(2);
    streams.isAway = false;
    await streams.fixture.untilValues("out", ["Ada", "Bob", "Cy", "Di"]);
    expect(
      ["recordFailed", "restarted", "registryAvailable"].map((kind) => streams.count(kind as never)),
    ).toEqual([0, 0, 1]);
  });

  it("makes results for a new topic wait, even if a processor catches the error", async () => {
    await using streams = await StreamsFixture.open(["in", "red", "blue"]);
    const app = new Streams("app");
    const input = app.stream(topic("in", text));
    input
      .process<string, User>("careless", {
        open:
          ({ forward }) =>
          (name, key) => {
            try {
              forward(key, { name, team: "red" });
            } catch {
              // It would lose the record.
            }
          },
      })
      .to(({ team }) => topic(team, users));
    input
      .groupByKey()
      .count("counts")
      .toStream()
      .mapValues((count) => ({ name: `${count}`, team: "blue" }))
      .to(({ team }) => topic(team, users));
    await streams.start(app).ready();
    streams.isAway = true;
    await streams.send(topic("in", text), "k", "Ada");
    await streams.untilRetried();
    expect(await streams.fixture.committed(app, topic("in", text))).toBe(0);
    streams.isAway = false;
    await streams.fixture.untilValues("red", ["\0\0\0\0\x01\x06Ada\x06red"]);
    await streams.fixture.untilValues("blue", ["\0\0\0\0\x01\x021\x08blue"]);
    expect(streams.count("recordFailed") + streams.count("restarted")).toBe(0);
  });

  it.for(["start", "input", "result", "restore", "global table"])(
    "does not hold up closing: %s",
    async (what) => {
      await using streams = await StreamsFixture.open(["users", "out"]);
      const app = new Streams("app");
      if (what === "global table") {
        app.globalTable(users);
        app.stream(topic("out", text)).forEach(() => {});
      } else if (what === "start") app.stream(users).to(topic("out", users));
      else if (what === "result") {
        const counts = app.stream(topic("users")).groupByKey().count("counts").toStream();
        counts.mapValues(() => ada).to(() => topic("out", { value: v1 }));
      } else app.table(users, { name: "users" });
      await streams.send(users, "k", ada);
      if (what === "restore") {
        const first = streams.start(app);
        await streams.fixture.untilCommitted(app, topic("users", text), 1);
        await first.close();
      }
      streams.isAway = true;
      const running = streams.start(app, { closeTimeoutMs: 3_600_000 });
      await streams.untilRetried();
      await running.close();
      await running.ended;
      expect(streams.count("recordFailed")).toBe(0);
      expect(await streams.fixture.committed(app, topic("users", text))).toBe(what === "restore" ? 1 : 0);
    },
  );

  it("is not the same as one that refuses a schema, which stops the application", async () => {
    await using streams = await StreamsFixture.open(["users", "out"]);
    await streams.send(topic("out", { key: string(), value: id }), "k", { id: 1 });
    await streams.send(users, "k", ada);
    const app = new Streams("app");
    app.stream(users).to(() => topic("out", users));
    await expect(streams.start(app).ended).rejects.toMatchObject({ code: "SCHEMA_REFUSED" });
    expect(await streams.fixture.committed(app, topic("users", text))).toBe(0);
  });
});
