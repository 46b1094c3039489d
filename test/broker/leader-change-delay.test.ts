// test: how late records reach a group member when leaders change, on whole brokers in virtual time.
import { expect, it } from "vitest";
import { ConsumerClient } from "../../client/consumer/consumer.ts";
import { ProducerClient } from "../../client/producer/producer.ts";
import { VirtualBrokers } from "../support/virtual-brokers.ts";

/** Only the victim's partitions get records, so that nothing else ends the fetches at the other brokers. */
async function longestDelayMs(victim: number, fault: (cluster: VirtualBrokers) => void): Promise<number> {
  const cluster = await VirtualBrokers.start(3, { "offsets.topic.num.partitions": 1 });
  const { env, bootstrap, admin, world } = cluster;
  await cluster.run(admin.createTopics([{ name: "t", partitions: 6, replicationFactor: 3 }]));
  await world.runFor(500);
  const [topic] = await cluster.run(admin.describeTopics(["t"]));
  const led = topic!.partitions.filter(({ leader }) => leader === victim);
  const producer = new ProducerClient(env, { bootstrap });
  const consumer = new ConsumerClient(env, { bootstrap, groupId: "g", offsetReset: "earliest" });
  await cluster.run(consumer.subscribe(["t"]));
  const delays: number[] = [];
  const reading = (async () => {
    for await (const { value } of consumer)
      delays.push(env.clock.monotonicMs() - Number(Buffer.from(value!).toString()));
  })();
  await world.runFor(2_000);
  for (let sent = 0; sent < 100; sent++) {
    if (sent === 30) fault(cluster);
    const value = Buffer.from(String(env.clock.monotonicMs()));
    void producer.send({ topic: "t", partition: led[sent % led.length]!.partition, value });
    await world.runFor(20);
  }
  await world.runFor(1_000);
  await cluster.run(Promise.all([consumer.close(), producer.close(), reading]));
  expect(delays).toHaveLength(100);
  return Math.max(...delays);
}

// One of the three is the controller, and one is the group's coordinator.
it.each([1, 2, 3])("a crash of broker %i delays no record by 300 ms", async (id) => {
  const crash = (cluster: VirtualBrokers): void => cluster.node(id).crash({ kind: "process" });
  expect(await longestDelayMs(id, crash)).toBeLessThan(300);
});

it.each([1, 2, 3])("a graceful stop of broker %i delays no record by 150 ms", async (id) => {
  expect(await longestDelayMs(id, (cluster) => cluster.node(id).stop())).toBeLessThan(150);
});
