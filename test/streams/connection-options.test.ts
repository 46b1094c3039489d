// test: a connection option that Streams does not know by name reaches every client that it creates.
import { join } from "node:path";
import { expect, it, vi } from "vitest";
import { string, topic } from "../../client/index.ts";
import { Streams, type StreamsEvent } from "../../streams/index.ts";
import { Cluster } from "../../testing/index.ts";
import { probeConnections } from "../support/fakes/connection-probe.ts";
import { temporaryFolder } from "../support/folders.ts";

const codecs = { key: string(), value: string() };
const orders = topic("orders", codecs);
const users = topic("users", codecs);
const rates = topic("rates", codecs);
const pollOptions = { timeout: 20_000, interval: 20 };

/** Besides the group's consumer, this needs clients for a manifest, changelogs, a seed and a global table. */
function define() {
  const app = new Streams("shop");
  const table = app.table(users, { name: "users" });
  const counts = app
    .stream(orders)
    .join(app.globalTable(rates), { key: () => "eur", join: (order) => order })
    .groupBy("by-product", (product) => product)
    .count("counts");
  return { app, table, counts };
}

it.each(["atLeastOnce", "exactlyOnce"] as const)(
  "passes an unknown connection option to every client with %s",
  { timeout: 60_000 },
  async (guarantee) => {
    await using cluster = await Cluster.start({ brokers: 1 });
    for (const { name } of [orders, users, rates])
      await cluster.createTopic(name, { partitions: 1, configs: { "cleanup.policy": "compact" } });
    const producer = cluster.producer();
    await producer.send({ topic: rates, key: "eur", value: "1" });
    await producer.send({ topic: users, key: "ada", value: "London" });
    await producer.send({ topic: orders, key: "ada", value: "tea" });
    await producer.close();
    // With an offset but no changelog, the table has to be seeded from its topic.
    const consumer = cluster.consumer({ groupId: "shop", autoCommit: false });
    await consumer.assign([{ topic: users.name }]);
    await consumer.commit([{ topic: users.name, partition: 0, offset: 1 }]);
    await consumer.close();
    const stateFolder = temporaryFolder();

    using probe = probeConnections();
    const events: StreamsEvent[] = [];
    const onEvent = (event: StreamsEvent): void => void events.push(event);
    const options = { bootstrap: cluster.bootstrap, ...probe.option, guarantee, onEvent };
    // The second instance starts without local state, so it restores from the changelogs.
    for (const folder of ["first", "second"]) {
      const { app, table, counts } = define();
      await using running = await app.start({ ...options, stateFolder: join(stateFolder, folder) });
      await running.ready();
      await vi.waitFor(() => expect(running.get(counts, "tea")).toBe(1), pollOptions);
      expect(running.get(table, "ada")).toBe("London");
    }
    const connectionsOfRuns = probe.reached.length;
    expect((await define().app.plan(options)).problems).toEqual([]);

    expect(probe.missed).toEqual([]);
    expect(connectionsOfRuns).toBeGreaterThan(0);
    expect(probe.reached.length).toBeGreaterThan(connectionsOfRuns);
    // `onEvent` is also the name of a connection option, but must not receive the clients' events.
    const kinds = new Set(events.map(({ kind }) => kind));
    expect([...kinds].sort()).toEqual(["restoring", "taskEnded", "taskStarted"]);
  },
);
