// test: clients leave a broker that they can reach, but that is cut off from the other brokers. An outage of
// the controllers alone sends nobody away.
import { describe, expect, it } from "vitest";
import { Admin, Consumer, Producer } from "../../client/index.ts";
import { offsetsTopic, transactionsTopic } from "../../cluster/metadata/internal-topics.ts";
import { errorName } from "../../proto/errors.ts";
import { Cluster } from "../../testing/index.ts";
import { Wire } from "./transactional-client.ts";

const record = { topic: "orders", value: "x" };

/** Broker 1 is the only controller. Broker 2 leads and coordinates everything. */
async function startCluster(): Promise<Cluster> {
  const cluster = await Cluster.start({ brokers: 4, controllers: 1 });
  const names = ["orders", offsetsTopic, transactionsTopic];
  await cluster.admin().createTopics(names.map((name) => ({ name, replicaAssignments: [[2, 3, 4]] })));
  await cluster.admin().waitForTopic("orders");
  return cluster;
}

/** It waits for longer than a broker's session lasts. */
function fetchFrom(fetchOffset: number) {
  const topics = [{ topic: "orders", partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1_000 }] }];
  return { replicaId: -1, maxWaitMs: 3_000, minBytes: 1, topics };
}

describe("a broker that is cut off from the others is left by", { timeout: 25_000 }, () => {
  it.each([800, 30_000])("a producer with a request timeout of %i ms", async (requestTimeoutMs) => {
    await using cluster = await startCluster();
    await using producer = new Producer({ bootstrap: cluster.broker(2).address, requestTimeoutMs });
    await producer.send(record);
    await cluster.broker(2).isolate({ from: "brokers" });
    expect(await producer.send(record)).toMatchObject({ offset: 1 });
  });

  it("any client, which it sends away instead of letting it wait", async () => {
    await using cluster = await startCluster();
    using wire = await Wire.open(cluster);
    await using producer = new Producer({ bootstrap: cluster.bootstrap, idempotent: false });
    await producer.send(record);
    const { responses: before } = await wire.request(2, "Fetch", fetchFrom(0), 11);
    const records = before[0]!.partitions[0]!.records!.slice();
    await cluster.broker(2).isolate({ from: "brokers" });
    const fetched = await wire.request(2, "Fetch", fetchFrom(1), 11);
    expect(errorName(fetched.responses[0]!.partitions[0]!.errorCode)).toBe("NOT_LEADER_OR_FOLLOWER");
    const topicData = [{ name: "orders", partitionData: [{ index: 0, records }] }];
    const produced = await wire.request(2, "Produce", { acks: -1, timeoutMs: 100, topicData }, 9);
    expect(errorName(produced.responses[0]!.partitionResponses[0]!.errorCode)).toBe("NOT_LEADER_OR_FOLLOWER");
  });

  it("an admin client", async () => {
    await using cluster = await startCluster();
    await using admin = new Admin({ bootstrap: cluster.broker(2).address });
    await admin.createTopics([{ name: "before" }]);
    await cluster.broker(2).isolate({ from: "brokers" });
    await admin.createTopics([{ name: "after", replicaAssignments: [[3]] }]);
    expect((await admin.listTopics()).map(({ name }) => name)).toContain("after");
  });

  it("a transactional producer", async () => {
    await using cluster = await startCluster();
    await using producer = new Producer({ bootstrap: cluster.broker(2).address, transactionalId: "shop" });
    await producer.transaction((transaction) => transaction.send(record));
    await cluster.broker(2).isolate({ from: "brokers" });
    const { offset } = await producer.transaction((transaction) => transaction.send(record));
    expect(offset).toBeGreaterThan(0);
  });

  it("a member of a group, which reads on and commits", async () => {
    await using cluster = await startCluster();
    const others = { bootstrap: cluster.broker(1).address };
    await using producer = new Producer(others);
    await producer.send(record);
    const bootstrap = cluster.broker(2).address;
    // An automatic commit of the first record gets through before the retry of the explicit one.
    const options = { groupId: "billing", offsetReset: "earliest", autoCommitIntervalMs: 3_000 } as const;
    await using consumer = new Consumer({ bootstrap, ...options });
    await consumer.subscribe(["orders"]);
    for await (const { offset } of consumer) {
      if (offset === 1) {
        await consumer.commit();
        break;
      }
      await cluster.broker(2).isolate({ from: "brokers" });
      await producer.send(record);
    }
    await using admin = new Admin(others);
    expect(await admin.listGroupOffsets("billing")).toMatchObject([{ offset: 2 }]);
  });
});

it("a leader keeps its waiting consumers while no controller runs", { timeout: 25_000 }, async () => {
  await using cluster = await startCluster();
  using wire = await Wire.open(cluster);
  await cluster.broker(1).kill();
  const { responses } = await wire.request(2, "Fetch", fetchFrom(0), 11);
  expect(errorName(responses[0]!.partitions[0]!.errorCode)).toBe("NONE");
});
