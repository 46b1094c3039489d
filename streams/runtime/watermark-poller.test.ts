// test: how soon polls end the waits of lookups, in virtual time and with a scripted cluster.
import { expect, it } from "vitest";
import { virtualEnv } from "../../base/virtual/world.ts";
import { string, topic } from "../../client/core.ts";
import type { AdminClient } from "../../client/shells.ts";
import { StreamsDefinition } from "../dsl/definition.ts";
import { inputTopicsOf, planFor } from "../plan/plan.ts";
import type { InputQueue } from "../task/input-queue.ts";
import type { Task } from "../task/task.ts";
import { WatermarkPoller } from "./watermark-poller.ts";

const linkName = "app-moved-repartition";

/** Orders look up the customers behind one link. */
function setUp() {
  const { world, env } = virtualEnv({ seed: 1 });
  const app = new StreamsDefinition("app");
  const named = (name: string) => topic(name, { key: string(), value: string() });
  const customers = app.stream(named("customers")).repartition("moved").toTable("by-key");
  app.stream(named("orders")).join(customers, (order) => order);
  const plan = planFor(app, new Map(["customers", "orders"].map((name) => [name, 1])));
  const [orders, link] = ["orders", linkName].map((name) => ({
    topic: name,
    partition: 0,
    source: inputTopicsOf(plan).get(name)!.source,
    addedCount: 0,
    takenCount: 0,
    get head() {
      return this.takenCount < this.addedCount ? { timestamp: env.clock.wallMs() } : null;
    },
  })) as unknown as [InputQueue & { takenCount: number }, InputQueue];
  const task = { queues: [orders, link], holds: { isHoldingOthers: false } } as unknown as Task;
  /** The end and the committed offset of the customers, and how far the link, which ends at 5, is read. */
  const cluster = { end: 5, committed: 5, linkPosition: 5, canListTogether: true, listedAlone: 0 };
  const endOf = (name: string) => ({
    topic: name,
    partition: 0,
    offset: name === linkName ? 5 : cluster.end,
  });
  const admin = {
    listGroupOffsets: async () => [{ ...endOf("customers"), offset: cluster.committed, metadata: "" }],
    describeTopics: async () => [],
    listEnds: async (topics: string[]) =>
      cluster.canListTogether ? topics.map(endOf) : await new Promise(() => {}),
    listOffsets: async (query: { topic: string }) => {
      cluster.listedAlone++;
      return [endOf(query.topic)];
    },
  } as unknown as AdminClient;
  const reader = plan.subTopologies.find(({ topics }) => topics.has("orders"))!.number;
  const poller = new WatermarkPoller({
    env,
    admin,
    plan,
    settings: { idleWaitMs: 0, closeIdleAfterMs: null },
    tasksOf: (number) => (number === reader ? [task] : []),
    positionOf: () => cluster.linkPosition,
    wake: () => {},
  });
  void poller.run();
  const progress = () => poller.progressOfLink(orders, link);
  const addOrder = async (thenMs: number): Promise<void> => {
    orders.addedCount++;
    progress();
    await world.runFor(thenMs);
  };
  return { world, cluster, orders, progress, addOrder };
}

it("lists the ends of all topics together, and one by one if that gets no response", async () => {
  const { cluster, orders, progress, addOrder } = setUp();
  await addOrder(30);
  expect([progress(), cluster.listedAlone]).toEqual(["received", 0]);
  orders.takenCount++;
  cluster.canListTogether = false;
  await addOrder(1_100);
  expect([progress(), cluster.listedAlone]).toEqual(["received", 2]);
});

it("serves later records while the first one only waits for its link to be read", async () => {
  const { cluster, orders, progress, addOrder } = setUp();
  cluster.linkPosition = 4;
  await addOrder(30);
  await addOrder(30);
  expect(progress()).toBe("written");
  cluster.linkPosition = 5;
  orders.takenCount++;
  expect(progress()).toBe("received");
});

it("polls again at once if the record behind a finished wait still waits", async () => {
  const { world, cluster, orders, progress, addOrder } = setUp();
  cluster.end = 6;
  await addOrder(30);
  cluster.end = 7;
  await addOrder(30);
  cluster.committed = 6;
  await world.runFor(80);
  expect(progress()).toBe("received");
  orders.takenCount++;
  cluster.committed = 7;
  expect(progress()).toBe("pending");
  await world.runFor(30);
  expect(progress()).toBe("received");
});

it("holds a record little longer than its table lags, however many records wait", async () => {
  const { cluster, orders, progress, addOrder } = setUp();
  const lagSteps = 50;
  let longest = 0;
  for (let step = 0; step < 6 * lagSteps; step++) {
    cluster.end = lagSteps + step;
    cluster.committed = step;
    await addOrder(20);
    while (orders.head !== null && progress() === "received") orders.takenCount++;
    longest = Math.max(longest, orders.addedCount - orders.takenCount);
  }
  expect(longest).toBeGreaterThanOrEqual(lagSteps);
  expect(longest).toBeLessThan(1.3 * lagSteps);
});
