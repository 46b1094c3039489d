// test: a broker that has just started: what it answers from the metadata waits until it has read it; what
// only a leader may answer is refused at once; and no client waits for ever.
import { describe, expect, it } from "vitest";
import type { BrokerImage, MetadataImage } from "../../cluster/metadata/image.ts";
import type { BrokerApi, RequestContext } from "../../proto/broker-api.ts";
import { errorName } from "../../proto/errors.ts";
import {
  type Fixture,
  fetchRequest,
  fixture,
  produced,
  produceRequest,
  requestOf,
} from "../../test/broker/broker-fixture.ts";
import { MetadataHolder } from "../membership/cluster-metadata.ts";

/** As after a restart: the metadata read so far ends before the topics. */
async function starting(changes: Partial<MetadataImage> = {}): Promise<Fixture> {
  const made = await fixture();
  made.changes = { brokers: new Map(), topics: new Map(), topicIdsByName: new Map(), ...changes };
  return made;
}

function caughtUp(made: Fixture): void {
  made.changes = {};
  for (const watcher of [...made.watchers]) watcher();
}

type Answer = (broker: BrokerApi, context: RequestContext) => Promise<unknown>;

const fromMetadata: Record<string, Answer> = {
  "Metadata of all topics": (broker, context) =>
    broker.metadata(requestOf("Metadata", { topics: null }), context),
  "Metadata of one topic": (broker, context) =>
    broker.metadata(requestOf("Metadata", { topics: [{ name: "flights", topicId: "" }] }), context),
  DescribeTopicPartitions: (broker, context) =>
    broker.describeTopicPartitions(
      requestOf("DescribeTopicPartitions", { topics: [], responsePartitionLimit: 10 }),
      context,
    ),
  DescribeCluster: (broker, context) =>
    broker.describeCluster(requestOf("DescribeCluster", { endpointType: 1 }), context),
  DescribeConfigs: (broker, context) => {
    const resource = { resourceType: 2, resourceName: "flights", configurationKeys: null };
    return broker.describeConfigs(requestOf("DescribeConfigs", { resources: [resource] }), context);
  },
  ListPartitionReassignments: (broker, context) =>
    broker.listPartitionReassignments(requestOf("ListPartitionReassignments", { topics: null }), context),
  FindCoordinator: (broker, context) =>
    broker.findCoordinator(requestOf("FindCoordinator", { coordinatorKeys: [""] }), context),
  ListGroups: (broker, context) => broker.listGroups(requestOf("ListGroups", {}), context),
  DescribeLogDirs: (broker, context) =>
    broker.describeLogDirs(requestOf("DescribeLogDirs", { topics: null }), context),
};

describe("a broker that has just started", () => {
  it.each(Object.entries(fromMetadata))("responds to %s once it has the metadata", async (_, response) => {
    const settled = await fixture();
    const { leaderId } = settled;
    const expected = await settled.run(response(settled.leader, settled.context()));
    const made = await starting();
    let hasResponded = false;
    const asked = response(made.brokers.get(leaderId)!, made.context()).finally(() => {
      hasResponded = true;
    });
    await made.cluster.world.runFor(1_500);
    expect(hasResponded).toBe(false);
    caughtUp(made);
    expect(await made.run(asked)).toEqual(expected);
  });

  it.each(Object.entries(fromMetadata))("fails %s when it gets no metadata", async (_, response) => {
    const made = await starting();
    const before = made.cluster.nowMs;
    const refused = made.run(response(made.brokers.get(1)!, made.context()));
    await expect(refused).rejects.toMatchObject({ errorName: "NETWORK_EXCEPTION" });
    expect(made.cluster.nowMs - before).toBeLessThan(5_000);
    expect(made.watchers.size).toBe(0);
  });

  it("is incomplete while it is fenced", async () => {
    const made = await fixture();
    const { brokers } = made.image;
    made.changes = { brokers: new Map([...brokers].map(([id, one]) => [id, { ...one, fenced: true }])) };
    const asked = made.run(fromMetadata["Metadata of all topics"]!(made.brokers.get(1)!, made.context()));
    await expect(asked).rejects.toMatchObject({ errorName: "NETWORK_EXCEPTION" });
  });

  it("sends consumers and producers to the leader at once, and reports no topic as unknown", async () => {
    const made = await starting();
    const broker = made.brokers.get(1)!;
    const context = made.context();
    expect(produced(await broker.produce(produceRequest(1), context)).error).toBe("NOT_LEADER_OR_FOLLOWER");
    const fetched = await broker.fetch(fetchRequest({ maxWaitMs: 60_000 }), context);
    const asked = { partitionIndex: 0, currentLeaderEpoch: -1, timestamp: -1, maxNumOffsets: 1 };
    const listed = await broker.listOffsets(
      requestOf("ListOffsets", { topics: [{ name: "flights", partitions: [asked] }] }),
      context,
    );
    const epoch = { partition: 0, currentLeaderEpoch: -1, leaderEpoch: 0 };
    const ended = await broker.offsetForLeaderEpoch(
      requestOf("OffsetForLeaderEpoch", { topics: [{ topic: "flights", partitions: [epoch] }] }),
      context,
    );
    const deleted = await broker.deleteRecords(
      requestOf("DeleteRecords", {
        topics: [{ name: "flights", partitions: [{ partitionIndex: 0, offset: 0 }] }],
      }),
      context,
    );
    const codes = [
      fetched.responses[0]!.partitions[0]!,
      listed.topics[0]!.partitions[0]!,
      ended.topics[0]!.partitions[0]!,
      deleted.topics[0]!.partitions[0]!,
    ].map(({ errorCode }) => errorName(errorCode));
    expect(codes).toEqual(Array(4).fill("NOT_LEADER_OR_FOLLOWER"));
  });

  it("stays complete when it is fenced later", async () => {
    const made = await fixture();
    const { image } = made;
    const { incarnationId } = image.brokers.get(1)!;
    const view = new MetadataHolder({ nodeId: 1, incarnationId });
    const completeAfter = (brokers: MetadataImage["brokers"]): boolean => {
      view.publish({ ...image, brokers });
      return view.isComplete;
    };
    const withOwn = (change: Partial<BrokerImage>): MetadataImage["brokers"] =>
      new Map([...image.brokers, [1, { ...image.brokers.get(1)!, ...change }]]);
    expect(completeAfter(new Map())).toBe(false);
    expect(completeAfter(withOwn({ incarnationId: "of the run before" }))).toBe(false);
    expect(completeAfter(withOwn({ fenced: true }))).toBe(false);
    expect(completeAfter(image.brokers)).toBe(true);
    expect(completeAfter(withOwn({ fenced: true }))).toBe(true);
    expect(completeAfter(new Map())).toBe(true);
  });
});
