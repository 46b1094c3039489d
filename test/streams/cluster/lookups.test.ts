// test: a lookup in a table that other tasks compute finds every update that is older than its record.
import { expect, it } from "vitest";
import { string, topic } from "../../../client/index.ts";
import { ProducerClient } from "../../../client/producer/producer.ts";
import type { Streams, Table } from "../../../streams/index.ts";
import { type Define, input, VirtualFixture } from "./virtual-fixture.ts";

const codecs = { key: string(), value: string() };
const customers = topic("customers", codecs);
const addresses = topic("addresses", codecs);
const cities = topic("cities", codecs);

async function open(): Promise<VirtualFixture> {
  const fixture = await VirtualFixture.open(2);
  const configs = { "cleanup.policy": "compact" };
  const topics = [customers, addresses, cities].map(({ name }) => ({ name, partitions: 2, configs }));
  await fixture.brokers.run(fixture.brokers.admin.createTopics(topics));
  await fixture.send([{ key: "c", value: "Oslo", timestamp: 0 }], cities);
  await fixture.send([{ key: "a", value: "c", timestamp: 0 }], addresses);
  return fixture;
}

/** The city of each customer. Values begin with their foreign key. */
function homesOf(app: Streams): Table<string, string> {
  const foreignKey = (value: string): string => value[0]!;
  return app
    .table(customers)
    .join(app.table(addresses), { name: "address", foreignKey, join: (customer, city) => city + customer })
    .join(app.table(cities), { name: "city", foreignKey, join: (_address, city) => city });
}

it.each(["atLeastOnce", "exactlyOnce"] as const)(
  "finds a new customer who keeps changing, on two instances with %s",
  async (guarantee) => {
    const fixture = await open();
    const { world } = fixture.brokers;
    const found: unknown[] = [];
    const define: Define = (app) =>
      app
        .stream(input)
        .selectKey((customer) => customer)
        .leftJoin(homesOf(app), { name: "home", join: (_order, city) => city ?? "none" })
        .forEach((city) => void found.push(city));
    const instances = [
      await fixture.start("a", define, { guarantee }),
      await fixture.start("b", define, { guarantee }),
    ];
    await fixture.until(() => instances.every(({ running }) => running.tasks().length >= 4));
    for (let step = 0; found.length < 5 && step < 200; step++) {
      const keys = Array.from({ length: Math.min(step + 1, 5) }, (_, at) => `k${at}`);
      await fixture.send(
        keys.map((key) => ({ key, value: `a${step}` })),
        customers,
      );
      if (step < 5) await fixture.send([{ key: `o${step}`, value: `k${step}` }]);
      await world.runFor(5);
    }
    expect(found).toEqual(Array(5).fill("Oslo"));
  },
);

it("finds new customers after an update that is dated ahead", async () => {
  const fixture = await open();
  const { world } = fixture.brokers;
  const keys = Array.from({ length: 10 }, (_, at) => `k${at}`);
  const timestamp = fixture.brokers.env.clock.wallMs() + 600_000;
  const ahead = (key: string) => ({ key, value: "a", timestamp });
  await fixture.send([ahead("c"), ahead("d"), ahead("e"), ahead("f")], customers);
  const found: unknown[] = [];
  await fixture.start("a", (app) =>
    app
      .stream(input)
      .leftJoin(homesOf(app), { name: "home", join: (_order, city) => city ?? "none" })
      .forEach((city) => void found.push(city)),
  );
  await world.runFor(2_000);
  for (const key of keys) {
    await fixture.send([{ key, value: "a" }], customers);
    await fixture.send([{ key }]);
    await fixture.until(() => found.length > keys.indexOf(key));
  }
  expect(found).toEqual(keys.map(() => "Oslo"));
});

it("stays in order with a merged stream that feeds its table, and warns that this is slow", async () => {
  const fixture = await open();
  const steps = Array.from({ length: 1_100 }, (_, at) => at);
  await fixture.send(
    steps.map((at) => ({ key: "k", value: `visit ${at}`, timestamp: 2 * at })),
    customers,
  );
  await fixture.send(steps.map((at) => ({ key: "k", timestamp: 2 * at + 1 })));
  const seen: string[] = [];
  const { logged } = await fixture.start("a", (app) => {
    const visits = app.stream(customers);
    const counts = visits.groupBy("by-key", (_value, key) => key, string()).count("counts");
    const orders = app.stream(input).leftJoin(counts, (_order, count) => `order after ${count}`);
    orders.merge(visits).forEach((text) => void seen.push(text));
  });
  await fixture.until(() => seen.length >= 20);
  const expected = steps.flatMap((at) => [`visit ${at}`, `order after ${at + 1}`]);
  expect(seen).toEqual(expected.slice(0, seen.length));
  expect(logged).toEqual([expect.stringContaining("is falling behind")]);
});

it.each([true, false])("with waitsForTable: %s, while the table is stuck", async (waitsForTable) => {
  const fixture = await open();
  const { env, bootstrap } = fixture.brokers;
  const producer = new ProducerClient(env, { bootstrap, transactionalId: "upstream" });
  await fixture.brokers.run(producer.initTransactions());
  const transaction = producer.beginTransaction();
  await fixture.brokers.run(transaction.send({ topic: cities, key: "c", value: "Bergen", timestamp: 1 }));
  await fixture.send([{ key: "k", value: "a", timestamp: 2 }], customers);
  await fixture.send([{ key: "k", timestamp: 3 }]);
  const found: string[] = [];
  const define: Define = (app) =>
    app
      .stream(input)
      .leftJoin(homesOf(app), { waitsForTable, join: (_order, city) => city ?? "none" })
      .forEach((city) => void found.push(city));
  const { logged } = await fixture.start("a", define, { guarantee: "exactlyOnce" });
  await fixture.until(() => found.length + logged.length > 0, 50_000);
  expect(logged).toEqual(waitsForTable ? [expect.stringContaining("an open transaction")] : []);
  await fixture.brokers.run(transaction.commit());
  await fixture.until(() => found.length > 0);
  expect(found).toEqual([waitsForTable ? "Bergen" : "none"]);
});

it("does not wait a commit interval for the marker of a transaction on its table", async () => {
  const fixture = await open();
  const { env, bootstrap, world } = fixture.brokers;
  const found: unknown[] = [];
  const define: Define = (app) =>
    app
      .stream(input)
      .leftJoin(app.stream(customers).repartition("moved").toTable("by-key"), (_order, customer) => customer)
      .forEach((customer) => void found.push(customer));
  await fixture.start("a", define, { commitIntervalMs: 30_000 });
  const producer = new ProducerClient(env, { bootstrap, transactionalId: "upstream" });
  await fixture.brokers.run(producer.initTransactions());
  const transaction = producer.beginTransaction();
  await fixture.brokers.run(transaction.send({ topic: customers, key: "k", value: "Ada" }));
  await world.runFor(3_000);
  await fixture.brokers.run(transaction.commit());
  await world.runFor(10);
  await fixture.send([{ key: "k" }]);
  await world.runFor(200);
  expect(found).toEqual(["Ada"]);
});

it("finds the entries that were written before an import, although its event times are older", async () => {
  const fixture = await open();
  const keys = Array.from({ length: 50 }, (_, at) => `k${at}`);
  const write = async (value: string, to: typeof input): Promise<void> => {
    await fixture.brokers.world.runFor(1_000);
    await fixture.send(
      keys.map((key) => ({ key, value })),
      to,
    );
  };
  await write("before", customers);
  await write("imported", input);
  await write("after", customers);
  const found: unknown[] = [];
  await fixture.start("a", (app) =>
    app
      .stream(input, { time: () => 1 })
      .leftJoin(app.table(customers), (_order, customer) => customer)
      .forEach((customer) => void found.push(customer)),
  );
  await fixture.until(() => found.length === keys.length);
  expect(found).toEqual(keys.map(() => "before"));
});
