// test: the generator takes no input, so its part of the contract is an unbroken sequence across restarts.
import { expect, it } from "vitest";
import { Consumer } from "../../client/index.ts";
import { Cluster } from "../../testing/index.ts";
import { WorkerProcess } from "../contract/worker-process.ts";

it("the generator neither skips nor repeats a record across a stop and a kill", {
  timeout: 300_000,
}, async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  const { bootstrap } = cluster;
  const topic = "orders";
  await cluster.createTopic(topic, { partitions: 1 });
  const config = {
    "connector.class": "generator",
    topic,
    "max.interval": "5",
    "exactly.once.support": "required",
  };
  await using worker = new WorkerProcess(bootstrap, topic, config, {});
  await using consumer = new Consumer({ bootstrap, isolation: "readCommitted" });
  await consumer.assign([{ topic, from: "earliest" }]);
  const ids: number[] = [];
  const count = async (): Promise<number> => {
    for await (const { key } of consumer.readToEnd()) ids.push(Number(Buffer.from(key!).toString()));
    return ids.length;
  };
  for (const signal of ["SIGTERM", "SIGKILL", "SIGTERM"] as const) {
    const before = await count();
    worker.start();
    await expect.poll(count, { timeout: 90_000 }).toBeGreaterThan(before + 50);
    await worker.end(signal);
  }
  expect(ids).toEqual([...ids.keys()]);
});
