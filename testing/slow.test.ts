// test: a slow broker and a slow disk delay writes until they are undone.
import { expect, it } from "vitest";
import { Cluster } from "./cluster.ts";

const pollOptions = { timeout: 20_000, interval: 1 };

it("delays writes until the speed is restored, or the broker restarts", async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  await cluster.createTopic("orders", { partitions: 1 });
  const producer = cluster.producer();
  const sendMs = async (): Promise<number> => {
    const beganMs = performance.now();
    await producer.send({ topic: "orders", value: "a hat" });
    return performance.now() - beganMs;
  };
  const broker = cluster.broker(1);
  await sendMs();
  await broker.slow();
  await expect.poll(sendMs, pollOptions).toBeGreaterThan(300);
  await broker.slowDisk();
  await broker.restoreSpeed();
  await expect.poll(sendMs, pollOptions).toBeLessThan(200);
  await broker.slowDisk();
  expect(await sendMs()).toBeGreaterThanOrEqual(200);
  await expect(broker.slowDisk({ syncDelayMs: -1 })).rejects.toThrow("syncDelayMs is -1");
  await broker.kill();
  await expect(broker.slow()).rejects.toThrow("broker 1 is killed");
  await broker.restart();
  await expect.poll(sendMs, pollOptions).toBeLessThan(200);
});
