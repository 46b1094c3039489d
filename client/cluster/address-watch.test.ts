// test: what clients say and do when a broker advertises an address that does not lead to it, on a virtual
// network.
import { describe, expect, it } from "vitest";
import { FakeCluster } from "../../test/support/fakes/fake-cluster.ts";
import { AdminClient } from "../admin/admin.ts";
import { ConsumerClient } from "../consumer/consumer.ts";
import type { ClientEvent } from "../events.ts";
import { ProducerClient } from "../producer/producer.ts";

const setting = "advertised.listeners (KAFKA_ADVERTISED_LISTENERS in a container)";

/** Broker 1 leads the topic and advertises `host` and `port`. Broker 3 belongs to another cluster. */
function setUp(host: string, port = 9092, bootstrap = "b1:9092") {
  const cluster: FakeCluster = new FakeCluster({
    brokers: 3,
    more: {
      Metadata: ({ broker }) => ({
        clusterId: broker === 3 ? "other" : "fake",
        controllerId: 1,
        brokers: [
          { nodeId: 1, host, port },
          { nodeId: 2, host: "b2", port: 9092 },
        ],
        topics: [{ name: "t", topicId, partitions: [{ partitionIndex: 0, leaderId: 1, replicaNodes: [1] }] }],
      }),
    },
  });
  const { topicId } = cluster.addTopic("t");
  cluster.world.addNode("silent").start();
  cluster.world.fabric.blackHole("client", "silent");
  const reports: Extract<ClientEvent, { kind: "brokerUnreachable" }>[] = [];
  const onEvent = (event: ClientEvent): void => {
    if (event.kind === "brokerUnreachable") reports.push(event);
  };
  return { cluster, world: cluster.world, reports, options: { bootstrap, onEvent } };
}

type Fixture = ReturnType<typeof setUp>;

/** Each starts a call that needs broker 1. */
const clients: Record<string, (fixture: Fixture) => Promise<unknown>> = {
  producer: ({ cluster, options }) =>
    new ProducerClient(cluster.client, options).send({ topic: "t", value: "v" }),
  consumer: async ({ cluster, options }) => {
    const consumer = new ConsumerClient(cluster.client, options);
    await consumer.assign([{ topic: "t", partition: 0 }]);
    for await (const record of consumer.records()) return record;
  },
  admin: ({ cluster, options }) =>
    new AdminClient(cluster.client, options).listOffsets({ topic: "t", at: "latest" }),
};

const wrongAddresses = [
  { what: "an unknown name", host: "nowhere", port: 9092, says: "It is running, and answers at b1:9092" },
  { what: "a closed port", host: "b1", port: 1, says: "ECONNREFUSED" },
  { what: "an address that swallows packets", host: "silent", port: 9092, says: "answers at b1:9092" },
  { what: "another broker", host: "b2", port: 9092, says: "broker 2 answers there" },
  {
    what: "another cluster",
    host: "b3",
    port: 9092,
    says: "a broker of another cluster (other) answers there",
  },
];

describe.each(Object.keys(clients))("a %s", (client) => {
  it.each(wrongAddresses)("warns once, within seconds, of a broker that advertises $what", async (wrong) => {
    const fixture = setUp(wrong.host, wrong.port);
    const { cluster, world, reports } = fixture;
    let isSettled = false;
    const settle = () => (isSettled = true);
    clients[client]!(fixture).then(settle, settle);
    await world.runFor(5_000);
    const address = `${wrong.host}:${wrong.port}`;
    expect(reports).toMatchObject([{ broker: 1, address, isMisconfigured: true }]);
    const { message } = reports[0]!.error;
    for (const part of [`broker 1 advertises ${address}, but is unreachable from here`, wrong.says, setting])
      expect(message).toContain(part);
    expect(world.logs.tail(2_000)).toContain(message);
    await world.runFor(20_000);
    expect([reports.length, isSettled]).toEqual([1, false]);
    const atOtherCluster = cluster.requests.filter(({ broker }) => broker === 3).map(({ api }) => api);
    expect(atOtherCluster.filter((api) => api !== "ApiVersions" && api !== "Metadata")).toEqual([]);
  });
});

describe("an advertised address", () => {
  it.each(wrongAddresses)("is named when a call times out: $what", async ({ host, port }) => {
    const fixture = setUp(host, port);
    await expect(fixture.world.run(clients.admin!(fixture))).rejects.toMatchObject({
      code: "TIMED_OUT",
      message: expect.stringContaining(setting),
    });
  });

  it("is found to be another broker's also if no two brokers share it", async () => {
    const fixture = setUp("b2");
    const { cluster, world, reports } = fixture;
    const partitions = [{ partitionIndex: 0, leaderId: 1 }];
    const swapped = {
      clusterId: "fake",
      brokers: [1, 2].map((nodeId) => ({ nodeId, host: `b${3 - nodeId}`, port: 9092 })),
      topics: [{ name: "t", partitions }],
    };
    cluster.fault = ({ api }) => (api === "Metadata" ? { kind: "answer", body: swapped } : null);
    clients.producer!(fixture).catch(() => {});
    await world.runFor(5_000);
    expect(reports.map(({ error }) => error.message)).toEqual([
      expect.stringContaining("broker 2 answers there"),
    ]);
  });

  it("is only suspected while its broker is down, and records arrive once it is back", async () => {
    const fixture = setUp("b1", 9092, "b2:9092");
    const { cluster, world, reports } = fixture;
    cluster.crash(1);
    const sent = clients.producer!(fixture);
    await world.runFor(30_000);
    expect(reports).toMatchObject([{ broker: 1, isMisconfigured: false }]);
    expect(reports[0]!.error.message).toContain("If the broker is running, set");
    cluster.start(1);
    expect(await world.run(sent)).toMatchObject({ offset: 0 });
  });

  it("is not blamed at all if it has worked before", async () => {
    const { cluster, world, reports, options } = setUp("b1", 9092, "b2:9092");
    const producer = new ProducerClient(cluster.client, options);
    await world.run(producer.send({ topic: "t", value: "v" }));
    cluster.crash(1);
    const sent = producer.send({ topic: "t", value: "v" });
    await world.runFor(30_000);
    cluster.start(1);
    expect(await world.run(sent)).toMatchObject({ offset: 1 });
    expect(reports).toEqual([]);
  });
});
