// test: a store with Avro entries is readable in another cluster whose registry has the same schema ids.
import { expect, it, vi } from "vitest";
import { string, topic } from "../../client/index.ts";
import { avro } from "../../registry/index.ts";
import { Streams } from "../../streams/index.ts";
import { adoptTopics, planAdoption } from "../../streams/inspect/adopt.ts";
import { pollOptions } from "../streams/cluster/runtime-fixture.ts";
import { copyCluster } from "../support/copy-cluster.ts";
import { memoryDisks } from "../support/memory-state-disks.ts";
import { StreamsFixture } from "./streams-fixture.ts";

it("continues with the state folder of the old cluster", { timeout: 60_000 }, async () => {
  const value = avro({ type: "record", name: "Sale", fields: [{ name: "sum", type: "int" }] });
  const sales = topic("sales", { key: string(), value });
  const app = new Streams("app");
  const totals = app
    .stream(sales)
    .groupByKey()
    .reduce("totals", (total, { sum }) => ({ sum: total.sum + sum }));
  const disks = memoryDisks();
  const sumTo = async (site: StreamsFixture, sum: number): Promise<void> => {
    await site.send(sales, "a", { sum: 1 });
    await using running = site.start(app, {}, disks);
    await running.ready();
    await vi.waitFor(() => expect(running.get(totals, "a")).toEqual({ sum }), pollOptions);
  };
  await using old = await StreamsFixture.open(["sales"]);
  await using moved = await StreamsFixture.open([]);
  for (const sum of [1, 2]) await sumTo(old, sum);
  await copyCluster(old.fixture.cluster, moved.fixture.cluster);
  vi.spyOn(moved.registry, "handle").mockImplementation((request) => old.registry.handle(request));
  expect(await moved.problems(app)).toEqual([expect.stringContaining("ottla streams adopt app --execute")]);
  const access = { env: moved.env(), admin: moved.fixture.cluster.admin(), connection: moved.connection };
  await adoptTopics(access, await planAdoption(access, "app"));
  await sumTo(moved, 3);
});
