// test: the admin client refuses wrong calls with the errors of kafkajs, before it connects.
import original from "kafkajs";
import { expect, it } from "vitest";
import { Kafka } from "../kafka.ts";

const acl = {
  resourceType: 2,
  resourceName: "orders",
  resourcePatternType: 3,
  principal: "User:shop",
  host: "*",
  operation: 3,
  permissionType: 3,
};
const notLists = [undefined, null, "orders", {}];
const wrongAcls = Object.keys(acl).flatMap((field) =>
  [null, 99].map((value) => ({ ...acl, [field]: value })),
);
const wrongTopics = [...notLists, [{}], [{ topic: 1 }], [{ topic: "a" }, { topic: "a" }]];
const wrongResources = [...notLists, [], [{ type: 3, name: "a" }], [{ type: 2 }], [{ type: 2, name: 1 }]];
const wrongEntries = ["a", [null], ["a"], [{ value: "1" }], [{ name: "a", value: 1 }]];

/** The arguments to try, by method. */
const wrongCalls: Record<string, readonly unknown[]> = {
  createTopics: [...wrongTopics, ...wrongEntries.map((configEntries) => [{ topic: "a", configEntries }])].map(
    (topics) => ({ topics }),
  ),
  createPartitions: [...wrongTopics, []].map((topicPartitions) => ({ topicPartitions })),
  deleteTopics: [...notLists, [1]].map((topics) => ({ topics })),
  fetchTopicMetadata: [[""], [1], ["a", null]].map((topics) => ({ topics })),
  fetchTopicOffsets: [undefined, "", 1],
  fetchTopicOffsetsByTimestamp: [undefined, "", 1],
  deleteTopicRecords: [{}, { topic: 1 }, { topic: "a" }, { topic: "a", partitions: [] }],
  fetchOffsets: [{}, { groupId: "" }, { groupId: "g", topics: "a" }],
  setOffsets: [
    {},
    { groupId: "g" },
    { groupId: "g", topic: "a" },
    { groupId: "g", topic: "a", partitions: [] },
  ],
  resetOffsets: [{}, { groupId: "g", topic: null }],
  deleteGroups: [...notLists, ["g", 1]],
  describeConfigs: [...wrongResources, [{ type: 2, name: "a", configNames: "b" }]].map((resources) => ({
    resources,
  })),
  alterConfigs: [
    ...wrongResources,
    ...[undefined, "a", [{ name: "a", value: 1 }]].map((configEntries) => [
      { type: 2, name: "a", configEntries },
    ]),
  ].map((resources) => ({ resources })),
  createAcls: [...notLists, [], [{}], ...wrongAcls.map((one) => [acl, one])].map((list) => ({ acl: list })),
  describeAcls: [{}, ...wrongAcls],
  deleteAcls: [...notLists, [], [{}], ...wrongAcls.map((one) => [acl, one])].map((filters) => ({ filters })),
  alterPartitionReassignments: [
    ...wrongTopics,
    ...[null, [{}], [{ partition: -1 }], [{ partition: 0 }], [{ partition: 0, replicas: [1, "2"] }]].map(
      (partitionAssignment) => [{ topic: "a", partitionAssignment }],
    ),
  ].map((topics) => ({ topics })),
  listPartitionReassignments: [
    ...wrongTopics.filter(Boolean),
    ...[null, [-1], ["0"]].map((partitions) => [{ topic: "a", partitions }]),
  ].map((topics) => ({ topics })),
};

const config = {
  brokers: (): string[] => expect.unreachable("a wrong call must not connect"),
  logLevel: original.logLevel.NOTHING,
};

it.each(Object.keys(wrongCalls))("%s refuses what kafkajs refuses", async (method) => {
  for (const argument of wrongCalls[method]!) {
    const [expected, actual] = await Promise.all(
      [new original.Kafka(config), new Kafka(config)].map(async (kafka) => {
        const call = Reflect.get(kafka.admin(), method);
        const { name, message, retriable } = await call(argument).catch((error: Error) => error);
        return { argument, name, message, retriable };
      }),
    );
    expect(expected!.name).toBe("KafkaJSNonRetriableError");
    expect(actual).toEqual(expected);
  }
});

it("has the members and event names of kafkajs", () => {
  const expected = new original.Kafka(config).admin();
  const actual = new Kafka(config).admin();
  expect(Object.keys(actual).sort()).toEqual(Object.keys(expected).sort());
  expect(actual.events).toEqual(expected.events);
});
