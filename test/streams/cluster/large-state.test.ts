// test: state that is larger than memory: what an instance reads from its disk, and what it keeps.
import { describe, expect, it } from "vitest";
import { skip, string, topic } from "../../../client/index.ts";
import type { StateDisk, StateDisks } from "../../../streams/state/state-disk.ts";
import { type Define, input, keys, VirtualFixture } from "./virtual-fixture.ts";

const teams = topic("teams", { key: string(), value: string() });

/** Counts the entries that are read, and fails on request. */
class WatchedDisks implements StateDisks {
  reads = 0;
  failing: "get" | "entries" | null = null;
  readonly #disks: StateDisks;

  constructor(disks: StateDisks) {
    this.#disks = disks;
  }

  async open(folder: string): Promise<StateDisk> {
    const disk = await this.#disks.open(folder);
    const count = (call: "get" | "entries", entries: number): void => {
      if (call === this.failing) throw new Error("input/output error");
      this.reads += entries;
    };
    return {
      get: (key) => {
        count("get", 1);
        return disk.get(key);
      },
      entries: async function* (from, to) {
        for await (const chunk of disk.entries(from, to)) {
          count("entries", chunk.length);
          yield chunk;
        }
      },
      write: (changes) => disk.write(changes),
      deleteRange: (from, to) => disk.deleteRange(from, to),
      close: () => disk.close(),
    };
  }
}

/** Joins that many people with the team "red", and closes the instance. */
async function prepareJoin(people: number) {
  const fixture = await VirtualFixture.open();
  await fixture.brokers.run(fixture.brokers.admin.createTopics([{ name: teams.name, partitions: 1 }]));
  const results = new Map<string, string | null>();
  const define: Define = (app) =>
    app
      .table(input)
      .join(app.table(teams), { name: "joined", foreignKey: (team) => team, join: (_, leader) => leader })
      .toStream()
      .forEach((leader, person) => void results.set(person, leader));
  const untilLed = (leader: string, count: number): Promise<void> =>
    fixture.until(() => [...results.values()].filter((each) => each === leader).length === count);
  await fixture.send([{ key: "red", value: "Ada" }], teams);
  await fixture.send(keys(people, { value: "red" }));
  const { running } = await fixture.start("a", define);
  await untilLed("Ada", people);
  await fixture.brokers.run(running.close());
  return { fixture, define, untilLed, disks: new WatchedDisks(fixture.disks) };
}

describe("a foreign-key join", { timeout: 60_000 }, () => {
  it.for(["a", "empty"])("restarts in the folder %s without loading its subscriptions", async (folder) => {
    const { fixture, define, untilLed, disks } = await prepareJoin(2_100);
    const { running } = await fixture.start(folder, define, { disks });
    await fixture.brokers.run(running.ready());
    expect(disks.reads).toBeLessThan(100);
    await fixture.send(keys(50, { value: "blue" }));
    await fixture.send([{ key: "red", value: "Bob" }], teams);
    await untilLed("Bob", 2_050);
  });

  it.for(["get", "entries"] as const)("stops rather than skip an update if %s fails", async (call) => {
    const { fixture, define, disks } = await prepareJoin(1);
    const { running } = await fixture.start("a", define, { disks, onError: skip() });
    await fixture.brokers.run(running.ready());
    disks.failing = call;
    await fixture.send([{ key: "red", value: "Bob" }], teams);
    await expect(fixture.brokers.run(running.ended)).rejects.toThrow("the state folder cannot be read");
  });
});

it.for([
  { cacheEntries: 300, isCached: true },
  { cacheEntries: 200, isCached: false },
])("the stores of an instance share $cacheEntries cacheEntries", async ({ cacheEntries, isCached }) => {
  const fixture = await VirtualFixture.open();
  const disks = new WatchedDisks(fixture.disks);
  const define: Define = (app) => ["a", "b", "c"].map((name) => app.stream(input).groupByKey().count(name));
  await fixture.start("a", define, { disks, cacheEntries });
  let sent = 0;
  const count = async (keyCount: number): Promise<void> => {
    await fixture.send(keys(keyCount));
    await fixture.untilCommitted((sent += keyCount));
  };
  for (const keyCount of [100, 1, 1]) await count(keyCount);
  disks.reads = 0;
  await count(100);
  expect(disks.reads < 100).toBe(isCached);
});
