// test: a topic is deleted or recreated under a consumer, on fake brokers that may lag behind or, like Apache
// Kafka, ignore the topic ids of commits.
import { describe, expect, it } from "vitest";
import { zeroUuid } from "../../base/uuid.ts";
import { ErrorCode } from "../../proto/errors.ts";
import type { FakeCluster } from "../../test/support/fakes/fake-cluster.ts";
import { GroupFixture } from "../../test/support/fakes/group-fixture.ts";
import { TransactionFixture } from "../../test/support/fakes/transaction-fixture.ts";
import type { ConsumerClient } from "../consumer/consumer.ts";
import type { ClientEvent } from "../events.ts";

const partition = { topic: "in", partition: 0 };

function recreate(cluster: FakeCluster, topic: string, partitions = 1): void {
  cluster.topics.delete(topic);
  cluster.addTopic(topic, partitions);
}

/** Makes a broker report topic "t" as it is now, whatever happens to it later. */
function freeze(cluster: FakeCluster, lagging: number): void {
  const { topicId, logs } = cluster.topics.get("t")!;
  const partitions = logs.map(({ leader: leaderId, leaderEpoch }, partitionIndex) => {
    return { partitionIndex, leaderId, leaderEpoch, replicaNodes: [leaderId], isrNodes: [leaderId] };
  });
  const brokers = cluster.ids.map((nodeId) => ({ nodeId, host: `b${nodeId}`, port: 9092, rack: null }));
  const body = { brokers, clusterId: "fake", controllerId: 1, topics: [{ name: "t", topicId, partitions }] };
  cluster.fault = ({ api, broker }) =>
    api === "Metadata" && broker === lagging ? { kind: "answer", body } : null;
}

/** A paused consumer that has read three records each of "in" and "out", on brokers that ignore topic ids. */
async function readOldTopics(offsetReset: "earliest" | "error" = "earliest") {
  const fixture = new TransactionFixture("newer", { partitions: 1 });
  fixture.cluster.fault = ({ api, body }) => {
    if (api.endsWith("OffsetCommit")) for (const topic of body.topics) topic.topicId = zeroUuid;
    return null;
  };
  for (const topic of ["in", "out"]) fixture.write(topic, 0, ["a", "b", "c"]);
  const events: ClientEvent[] = [];
  const onEvent = (event: ClientEvent): void => void events.push(event);
  const consumer = fixture.consumer({ offsetReset, onEvent });
  await fixture.run(() => consumer.assign([{ topic: "in" }, { topic: "out" }]));
  await fixture.run(() => Array.fromAsync(consumer.readToEnd()));
  consumer.pause(consumer.assignment());
  await fixture.world.runFor(2_000);
  const replace = (): void => {
    recreate(fixture.cluster, "in");
    fixture.write("in", 0, ["v", "w", "x", "y", "z"]);
  };
  const next = (): Promise<string | undefined> => {
    consumer.resume([partition]);
    return fixture.run(() => firstValue(consumer));
  };
  return { fixture, consumer, events, onEvent, replace, next };
}

async function firstValue(consumer: ConsumerClient): Promise<string | undefined> {
  for await (const { value } of consumer) return Buffer.from(value!).toString();
}

describe.each(["recreated", "deleted"])("a commit that includes a %s topic", (change) => {
  it.each(["plain", "transaction", "transaction with a list"])("stores only the rest: %s", async (kind) => {
    const { fixture, consumer, events, onEvent, replace } = await readOldTopics();
    if (change === "deleted") fixture.cluster.topics.delete("in");
    else replace();
    const offsets = consumer.assignment().map((one) => ({ ...one, offset: 3 }));
    const from = kind === "transaction" ? consumer : { offsets, group: consumer.groupMetadata() };
    if (kind === "plain") await fixture.run(() => consumer.commit());
    else await fixture.run(() => fixture.producer({ onEvent }).transaction((tx) => tx.sendOffsets(from)));
    expect(["in", "out"].map((topic) => fixture.groups.committed("g", topic, 0))).toEqual([-1, 3]);
    expect(events.filter(({ kind }) => kind === "offsetDropped")).toMatchObject([
      { ...partition, offset: 3 },
    ]);
  });
});

it("still refuses a commit for a topic that the consumer has never read", async () => {
  const { fixture, consumer } = await readOldTopics();
  const commit = fixture.run(() => consumer.commit([{ topic: "typo", partition: 0, offset: 1 }]));
  await expect(commit).rejects.toMatchObject({ errorName: "UNKNOWN_TOPIC_OR_PARTITION" });
});

describe("a seek", () => {
  it("to an offset of the old topic skips nothing of the new one", async () => {
    const { fixture, consumer, replace, next } = await readOldTopics();
    replace();
    await fixture.run(() => consumer.seek(partition, { offset: 2 }));
    expect(await next()).toBe("v");
  });

  it("to such an offset is ignored once the reader has moved on unnoticed", async () => {
    const { fixture, consumer, events, replace, next } = await readOldTopics();
    replace();
    consumer.resume([partition]);
    await fixture.until(() => events.some(({ kind }) => kind === "topicRecreated"));
    await fixture.run(() => consumer.seek(partition, { offset: 2 }));
    expect(await next()).toBe("v");
    await fixture.run(() => consumer.seek(partition, { offset: 2 }));
    expect(await next()).toBe("x");
  });

  it("applies to the new topic after TOPIC_REPLACED", async () => {
    const { fixture, consumer, replace, next } = await readOldTopics("error");
    replace();
    await expect(next()).rejects.toMatchObject({ code: "TOPIC_REPLACED" });
    await fixture.run(() => consumer.seek(partition, { offset: 2 }));
    expect(await next()).toBe("x");
  });

  it("to the beginning applies to the new topic", async () => {
    const { fixture, consumer, replace, next } = await readOldTopics("error");
    replace();
    await fixture.run(() => consumer.seek(partition, "earliest"));
    expect(await next()).toBe("v");
  });
});

it("gives up manually assigned partitions that the new topic lacks", async () => {
  const fixture = new TransactionFixture("newer", { partitions: 3 });
  const consumer = fixture.consumer();
  await fixture.run(() => consumer.assign([{ topic: "in" }]));
  recreate(fixture.cluster, "in");
  fixture.write("in", 0, ["x"]);
  await fixture.until(() => consumer.assignment().length === 1);
  expect(await fixture.run(() => Array.fromAsync(consumer.readToEnd()))).toHaveLength(1);
});

describe.each(["classic", "consumer"] as const)("a group (%s protocol)", (protocol) => {
  it("does not apply its offset to a topic that is replaced before the first fetch", async () => {
    const fixture = new GroupFixture(protocol, { partitions: 1 });
    fixture.write("t", 0, 2);
    fixture.groups.commit("g", "t", 0, 2);
    let isReplaced = false;
    const onAssigned = async (): Promise<void> => {
      if (isReplaced) return;
      isReplaced = true;
      recreate(fixture.cluster, "t");
      fixture.write("t", 0, 3);
      // Like Apache Kafka, which deletes the offsets with the topic.
      fixture.groups.write([{ kind: "offset", groupId: "g", topic: "t", partition: 0, value: null }]);
    };
    const one = fixture.read({ onAssigned });
    await fixture.world.runFor(10_000);
    expect(one.seen).toEqual(["t 0 0", "t 0 1", "t 0 2"]);
    await fixture.close();
  });

  it.each([1, 2, 3, 4])("reads the new topic once although a broker lags (seed %i)", async (seed) => {
    const fixture = new GroupFixture(protocol, { partitions: 1, brokers: 3, seed });
    const options = { metadataMaxAgeMs: 300 };
    const early = fixture.read(options);
    await fixture.until(() => fixture.isDivided([early]));
    freeze(fixture.cluster, 3);
    recreate(fixture.cluster, "t");
    fixture.write("t", 0, 2);
    const late = fixture.read({ ...options, groupId: "late" });
    await fixture.world.runFor(30_000);
    expect([early.seen, late.seen]).toEqual([0, 1].map(() => ["t 0 0", "t 0 1"]));
    expect(["g", "late"].map((group) => fixture.groups.committed(group, "t", 0))).toEqual([2, 2]);
    await fixture.close();
  });

  it("commits without a mark if the broker has no room for it", async () => {
    const fixture = new GroupFixture(protocol, { partitions: 1 });
    fixture.write("t", 0, 2);
    fixture.cluster.fault = ({ api, body }) =>
      api === "OffsetCommit" && body.topics[0].partitions[0].committedMetadata !== ""
        ? { kind: "code", code: ErrorCode.OFFSET_METADATA_TOO_LARGE }
        : null;
    fixture.read({ offsetReset: "latest" });
    await fixture.until(() => fixture.groups.committed("g", "t", 0) === 2);
    await fixture.close();
  });
});
