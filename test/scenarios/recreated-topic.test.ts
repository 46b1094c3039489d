// test: a topic is recreated under a group of two members, on whole brokers in virtual time.
import { describe, expect, it } from "vitest";
import { ConsumerClient } from "../../client/consumer/consumer.ts";
import { ProducerClient } from "../../client/producer/producer.ts";
import { VirtualBrokers } from "../support/virtual-brokers.ts";

describe.each(["classic", "consumer"] as const)("a group that starts at the end (%s)", (groupProtocol) => {
  it("reads a topic once each time it is recreated, with any number of partitions", async () => {
    const cluster = await VirtualBrokers.start(3);
    const { env, bootstrap, admin, world } = cluster;
    await cluster.run(admin.createTopics([{ name: "t", partitions: 4 }]));
    const seen: string[] = [];
    const recreated = new Set<number>();
    const members = [1, 2].map(() => {
      return new ConsumerClient(env, {
        bootstrap,
        groupId: "g",
        groupProtocol,
        offsetReset: "latest",
        onEvent: (event) => event.kind === "topicRecreated" && recreated.add(event.partition),
      });
    });
    const loops = members.map(async (consumer) => {
      await consumer.subscribe(["t"]);
      for await (const { value } of consumer) seen.push(Buffer.from(value!).toString());
    });
    await cluster.until("both have partitions", () => members.every((one) => one.assignment().length === 2));
    for (const [round, partitions] of [4, 2, 5, 5].entries()) {
      await cluster.run(admin.deleteTopics(["t"]));
      await cluster.run(admin.createTopics([{ name: "t", partitions }]));
      const records = Array.from({ length: 2 * partitions }, (_, n) => {
        return { topic: "t", partition: n % partitions, value: `${round}-${n}` };
      });
      const producer = new ProducerClient(env, { bootstrap });
      await cluster.run(producer.sendBatch(records));
      await cluster.run(producer.close());
      await world.runFor(25_000);
      expect(seen.splice(0).sort()).toEqual(records.map(({ value }) => value).sort());
      const offsets = await cluster.run(admin.listGroupOffsets("g"));
      expect(offsets).toMatchObject(Array.from({ length: partitions }, () => ({ offset: 2, metadata: "" })));
      expect(recreated.size).toBeGreaterThan(0);
      recreated.clear();
    }
    await cluster.run(Promise.all([...members.map((one) => one.close()), ...loops]));
  }, 60_000);
});
