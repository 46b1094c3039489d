// test: a table that is read from a topic is restored as it was, whatever has become of that topic, and is
// seeded from it when its changelog was not written.

import { describe, expect, it } from "vitest";
import { json, skip, string, topic } from "../../../client/index.ts";
import { Streams } from "../../../streams/index.ts";
import { withTimestamp } from "../../../streams/state/entry.ts";
import { encodeJson, entriesPrefix, progressKey, withPrefix } from "../../../streams/state/state-keys.ts";
import { DeposedLeaders } from "../../support/fakes/deposed-leaders.ts";
import { untilEqual } from "../../support/until.ts";
import { applicationId, Fixture, input, output } from "./restore-fixture.ts";

const changelog = "app-table-changelog";
const guarantees = ["exactlyOnce", "atLeastOnce"] as const;
const centsToEuros = {
  "~standard": {
    version: 1,
    vendor: "test",
    types: { input: 0 as number, output: 0 as number },
    validate: (cents: unknown) =>
      typeof cents === "number" ? { value: cents / 100 } : { issues: [{ message: "not a number" }] },
  },
} as const;
const inEuros = topic(input.name, {
  key: string(),
  value: json(centsToEuros),
});

function stored(source: typeof input = input) {
  const app = new Streams(applicationId);
  return { app, table: app.table(source, { name: "table" }) };
}

/** Starts an instance, and returns the values that it has for the keys. */
async function valuesOf(fixture: Fixture, folder: string, keys: string, source = input): Promise<unknown[]> {
  const { app, table } = stored(source);
  await using running = fixture.start(app, folder, { onError: skip() });
  await fixture.caughtUp(running);
  return [...keys].map((key) => running.get(table, key));
}

/** Commits the end of the input as an earlier release does, or with other metadata. */
async function commitWithoutChangelog(
  fixture: Fixture,
  metadata = '{"v":1,"t":1000,"s":{"":1000}}',
): Promise<number> {
  const offset = await fixture.endOf(input.name);
  await using consumer = fixture.cluster.consumer({ groupId: applicationId, autoCommit: false });
  await consumer.assign([{ topic: input.name }]);
  await consumer.commit([{ topic: input.name, partition: 0, offset, metadata }]);
  return offset;
}

async function writeEarlierFolder(
  fixture: Fixture,
  offset: number,
  entries: Record<string, string>,
): Promise<void> {
  const disk = await fixture.disks.open("earlier/app/0");
  await disk.write([
    {
      key: progressKey({ name: "table" }, 0),
      value: encodeJson({ offset, expiredBefore: null, savedMs: Date.now(), stretches: [] }),
    },
    ...Object.entries(entries).map(([key, value]) => ({
      key: withPrefix(entriesPrefix({ name: "table" }, 0), Buffer.from(key)),
      value: withTimestamp(1_000, Buffer.from(value)),
    })),
  ]);
  await disk.close();
}

async function deleteInputBefore(fixture: Fixture, before: number): Promise<void> {
  await fixture.admin.deleteRecords([{ topic: input.name, partition: 0, before }]);
}

describe.concurrent("a table that is read from a topic", () => {
  it("retracts a value that its topic no longer has, on a new disk", async () => {
    await using fixture = await Fixture.open();
    const counter = (): Streams => {
      const app = new Streams(applicationId);
      app.table(input).groupBy("groups", String, string()).count("counts").to(output);
      return app;
    };
    await fixture.send(["ann", 1], ["bob", 1]);
    await fixture.run(counter(), "one");
    await fixture.send(["ann", 2]);
    await deleteInputBefore(fixture, 2);
    await fixture.run(counter(), "two");
    expect(await fixture.readTable()).toEqual(["1=1", "2=1"]);
  });

  it("restores neither undecodable records nor those with a rejected timestamp", async () => {
    await using fixture = await Fixture.open();
    const configs = { "message.timestamp.after.max.ms": String(Number.MAX_SAFE_INTEGER) };
    await fixture.admin.alterConfigs([{ subject: { type: "topic", name: input.name }, set: configs }]);
    await fixture.send(["a", 1], ["b", 2], ["a", "{"], ["b", 3, Date.now() * 1_000]);
    expect(await valuesOf(fixture, "one", "ab")).toEqual([1, 2]);
    expect(await valuesOf(fixture, "two", "ab")).toEqual([1, 2]);
    await fixture.send(["c", 4], ["c", "{"], ["c", 5, Date.now() * 1_000]);
    await commitWithoutChangelog(fixture);
    expect(await valuesOf(fixture, "seeded", "abc")).toEqual([1, 2, 4]);
  });

  it("finds a key that was written in another encoding, and transforms its value once", async () => {
    await using fixture = await Fixture.open();
    const source = topic(input.name, { key: json<string>(), value: inEuros.value });
    await fixture.send(['"a"', 100], [' "a" ', 500], ['"\\u0062"', 700]);
    for (const folder of ["one", "one", "two"])
      expect(await valuesOf(fixture, folder, "ab", source)).toEqual([5, 7]);
    await fixture.send([' "c"', 900]);
    await commitWithoutChangelog(fixture);
    expect(await valuesOf(fixture, "seeded", "abc", source)).toEqual([5, 7, 9]);
  });
});

describe.concurrent("a table whose topic was consumed without a changelog", () => {
  it.for(guarantees)("is seeded once, up to the committed offset, %s", async (guarantee) => {
    await using fixture = await Fixture.open();
    await fixture.send(["a", 1], ["a", 2], ["b", 3], ["b", null], ["c", 4]);
    await commitWithoutChangelog(fixture);
    await fixture.send(["c", 5]);
    await fixture.run(stored().app, "one", { guarantee });
    expect(await fixture.read(changelog)).toEqual(["a=2", "c=4", "c=5"]);
    await deleteInputBefore(fixture, 6);
    expect(await valuesOf(fixture, "two", "abc")).toEqual([2, null, 5]);
    expect(fixture.restoredTopics()).toEqual([changelog]);
  });

  it("is seeded when a program starts to store it", async () => {
    await using fixture = await Fixture.open();
    const passing = new Streams(applicationId);
    passing.table(input).to(output);
    await fixture.send(["a", 1]);
    await fixture.run(passing, "one");
    expect(await valuesOf(fixture, "one", "a")).toEqual([1]);
    expect(await valuesOf(fixture, "one", "a")).toEqual([1]);
    expect(fixture.restoredTopics()).toEqual([]);
  });

  it("is seeded again after an instance of an earlier release has had the task", async () => {
    await using fixture = await Fixture.open();
    await fixture.send(["a", 1], ["b", 2], ["c", 3]);
    await fixture.run(stored().app, "one");
    await fixture.send(["a", 4], ["b", null]);
    await commitWithoutChangelog(fixture);
    await deleteInputBefore(fixture, 3);
    expect(await valuesOf(fixture, "one", "abc")).toEqual([4, null, 3]);
    expect(await fixture.readTable(changelog)).toEqual(["a=4", "c=3"]);
  });

  it.for(guarantees)("is seeded again if the seed was interrupted, %s", async (guarantee) => {
    await using fixture = await Fixture.open();
    await fixture.send(["a", 1], ["b", 2]);
    // As an offset reset leaves it.
    await commitWithoutChangelog(fixture, "");
    const leaders = new DeposedLeaders();
    const first = fixture.start(stored().app, "one", { guarantee, env: leaders.env });
    await first.started();
    leaders.hold("Produce");
    await untilEqual(() => leaders.isHolding("Produce"), true);
    await first.close();
    // Part of the seed has arrived, and a key that the table no longer has.
    for (const key of ["a", "z"]) await fixture.producer.send({ topic: changelog, key, value: "1" });
    leaders.release();
    expect(await valuesOf(fixture, "two", "abz")).toEqual([1, 2, null]);
  });

  it("takes entries that the topic has lost from a state folder at the committed offset", async () => {
    await using fixture = await Fixture.open();
    await fixture.send(["a", 1], ["b", 2], ["b", "{"], ["c", 3]);
    await writeEarlierFolder(fixture, await commitWithoutChangelog(fixture), {
      a: "1",
      b: "2",
      c: "3",
      d: "{",
    });
    await deleteInputBefore(fixture, 2);
    expect(await valuesOf(fixture, "earlier", "abcd")).toEqual([1, 2, 3, null]);
    expect(await fixture.readTable(changelog)).toEqual(["a=1", "b=2", "c=3"]);
  });

  it("takes no transformed values from that folder", async () => {
    await using fixture = await Fixture.open();
    await fixture.send(["a", 500], ["b", 700]);
    await writeEarlierFolder(fixture, await commitWithoutChangelog(fixture), { a: "5", b: "7" });
    await deleteInputBefore(fixture, 1);
    expect(await valuesOf(fixture, "earlier", "ab", inEuros)).toEqual([null, 7]);
  });

  it("takes no keys from the topic that the earlier release had skipped", async () => {
    await using fixture = await Fixture.open();
    await fixture.send(["a", 1], ["b", 2]);
    await writeEarlierFolder(fixture, await commitWithoutChangelog(fixture), { b: "2" });
    expect(await valuesOf(fixture, "earlier", "ab")).toEqual([null, 2]);
  });

  it("continues from a folder that is behind, if the topic has all that follows", async () => {
    await using fixture = await Fixture.open();
    await fixture.send(["a", 1], ["b", 2], ["c", 3], ["b", null], ["c", 4]);
    await commitWithoutChangelog(fixture);
    await writeEarlierFolder(fixture, 3, { a: "1", b: "2", c: "3" });
    await deleteInputBefore(fixture, 3);
    expect(await valuesOf(fixture, "earlier", "abc")).toEqual([1, null, 4]);
  });

  it("takes nothing from a folder whose next records are gone", async () => {
    await using fixture = await Fixture.open();
    await fixture.send(["a", 1], ["a", null], ["b", 2]);
    await commitWithoutChangelog(fixture);
    await writeEarlierFolder(fixture, 1, { a: "1" });
    await deleteInputBefore(fixture, 2);
    expect(await valuesOf(fixture, "earlier", "ab")).toEqual([null, 2]);
  });
});

describe.concurrent("a global table", () => {
  async function startGlobal(fixture: Fixture) {
    const app = new Streams(applicationId);
    const table = app.globalTable(inEuros);
    app.stream(output).forEach(() => {});
    const running = fixture.start(app, "one");
    await running.started();
    return () => [..."abc"].map((key) => running.get(table, key));
  }

  it("is loaded at the start, and reports an undecodable record without losing the entry", async () => {
    await using fixture = await Fixture.open();
    await fixture.send(["a", 100], ["b", 200], ["a", "{"], ["b", null]);
    const values = await startGlobal(fixture);
    expect(values()).toEqual([1, null, null]);
    await fixture.send(["a", '"text"'], ["c", 300]);
    await untilEqual(values, [1, null, 3]);
    const failure = { reason: "cannot be decoded", topic: input.name, partition: 0 };
    expect(fixture.events.filter(({ kind }) => kind === "recordFailed")).toMatchObject([
      { ...failure, offset: 2 },
      { ...failure, offset: 4 },
    ]);
  });

  it("has only the entries of the new topic after its topic was created again", async () => {
    await using fixture = await Fixture.open();
    await fixture.send(["a", 100], ["b", 200]);
    const values = await startGlobal(fixture);
    await fixture.send(["a", 300]);
    await untilEqual(values, [3, 2, null]);
    await fixture.admin.deleteTopics([input.name]);
    await fixture.cluster.createTopic(input, { partitions: 1 });
    await fixture.cluster.producer().send({ topic: input, key: "b", value: 400 });
    await untilEqual(values, [null, 4, null]);
  });
});
