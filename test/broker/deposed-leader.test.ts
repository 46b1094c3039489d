// test: a leader or coordinator that does not know of its successor reports no old ends or offsets, while
// one that still leads keeps answering when the controllers or a follower are gone.
import { describe, expect, it, vi } from "vitest";
import { Admin, Producer } from "../../client/index.ts";
import { offsetsTopic } from "../../cluster/metadata/internal-topics.ts";
import { type ErrorName, errorName } from "../../proto/errors.ts";
import { Cluster } from "../../testing/index.ts";
import { Wire } from "./transactional-client.ts";

/** Broker 1 is the only controller, and has no replica of the topic. */
async function startCluster(settings: Record<string, number> = {}): Promise<Cluster> {
  const cluster = await Cluster.start({ brokers: 4, controllers: 1, settings });
  await cluster.admin().createTopics([{ name: "orders", replicaAssignments: [[2, 3, 4]] }]);
  await cluster.admin().waitForTopic("orders");
  await cluster.producer().send({ topic: "orders", value: "first" });
  return cluster;
}

async function endAt(wire: Wire, broker: number, isolationLevel = 0): Promise<number | ErrorName> {
  const partitions = [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: -1 }];
  const request = { replicaId: -1, isolationLevel, topics: [{ name: "orders", partitions }] };
  const { errorCode, offset } = (await wire.request(broker, "ListOffsets", request)).topics[0]!
    .partitions[0]!;
  return errorCode === 0 ? offset : errorName(errorCode);
}

async function committedAt(wire: Wire, broker: number): Promise<number | ErrorName> {
  const request = { groupId: "billing", topics: [{ name: "orders", partitionIndexes: [0] }] };
  const { errorCode, topics } = await wire.request(broker, "OffsetFetch", request, 7);
  return errorCode === 0 ? topics[0]!.partitions[0]!.committedOffset : errorName(errorCode);
}

describe.concurrent("a broker", { timeout: 30_000 }, () => {
  it("that was cut off reports neither an old end nor old committed offsets", async () => {
    await using cluster = await startCluster();
    const others = { bootstrap: cluster.broker(1).address };
    await using admin = new Admin(others);
    await using producer = new Producer(others);
    await admin.createTopics([{ name: offsetsTopic, replicaAssignments: [[2, 3, 4]] }]);
    await admin.alterGroupOffsets("billing", [{ topic: "orders", partition: 0, offset: 1 }]);
    using wire = await Wire.open(cluster);
    expect([await endAt(wire, 2), await committedAt(wire, 2)]).toEqual([1, 1]);

    await cluster.broker(2).isolate({ from: "brokers" });
    await vi.waitFor(async () => expect(await committedAt(wire, 3)).toBe(1), { timeout: 10_000 });
    await using newAdmin = new Admin(others);
    await producer.send({ topic: "orders", value: "second" });
    await newAdmin.alterGroupOffsets("billing", [{ topic: "orders", partition: 0, offset: 2 }]);

    using committedWire = await Wire.open(cluster);
    using groupWire = await Wire.open(cluster);
    const responses = await Promise.all([
      endAt(wire, 2),
      endAt(committedWire, 2, 1),
      committedAt(groupWire, 2),
    ]);
    expect(responses).toEqual(["NOT_LEADER_OR_FOLLOWER", "NOT_LEADER_OR_FOLLOWER", "NOT_COORDINATOR"]);
  });

  it("reports the end while no controller runs", async () => {
    await using cluster = await startCluster();
    using wire = await Wire.open(cluster);
    await cluster.broker(1).kill();
    await vi.waitFor(async () => expect(await endAt(wire, 2)).toBe(1), { timeout: 10_000 });
  });

  it("reports the end while an in-sync follower hangs", async () => {
    const longTimeouts = { "broker.session.timeout.ms": 60_000, "replica.lag.time.max.ms": 60_000 };
    await using cluster = await startCluster(longTimeouts);
    using wire = await Wire.open(cluster);
    await cluster.broker(3).pause();
    await vi.waitFor(async () => expect(await endAt(wire, 2)).toBe(1), { timeout: 10_000 });
    await cluster.broker(3).resume();
  });
});
