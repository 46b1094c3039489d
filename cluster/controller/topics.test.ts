// test: CreateTopics, CreatePartitions and DeleteTopics.
import { describe, expect, it } from "vitest";
import { limits } from "../../base/limits.ts";
import { zeroUuid } from "../../base/uuid.ts";
import { BrokerError, errorName } from "../../proto/errors.ts";
import type { CreateTopicsRequestCreatableTopic } from "../../proto/kafka/generated/messages.ts";
import { DecisionHarness, uuid } from "../../test/support/controller/decision-harness.ts";
import { finish } from "../machine/steps.ts";
import { findTopic } from "../metadata/image.ts";
import { decideCreatePartitions, decideCreateTopics, decideDeleteTopics } from "./topics.ts";

type Topic = CreateTopicsRequestCreatableTopic;

const topic = (name: string, change: Partial<Topic> = {}): Topic => ({
  name,
  numPartitions: -1,
  replicationFactor: -1,
  assignments: [],
  configs: [],
  ...change,
});

function create(harness: DecisionHarness, topics: Topic[], validateOnly = false) {
  const topicIds = topics.map((_, index) => uuid(300 + harness.image.topics.size + index));
  const request = { topics, timeoutMs: 0, validateOnly };
  const context = { settings: harness.settings, topicIds, seed: 7 };
  return harness.commit(decideCreateTopics(harness.image, request, context)).topics;
}

/** The error and message for a topic that cannot be created. */
function failure(harness: DecisionHarness, wanted: Topic): string {
  const before = harness.image;
  const [result] = create(harness, [wanted]);
  expect(harness.image).toBe(before);
  expect(result!.topicId).toBe(zeroUuid);
  return `${errorName(result!.errorCode)} ${result!.errorMessage}`;
}

describe("CreateTopics", () => {
  it("accepts more topics than it lists the configs of", () => {
    const topics = Array.from({ length: limits.describedNewTopicsMax + 1 }, (_, index) => topic(`t${index}`));
    const [described, other] = create(DecisionHarness.withBrokers(1), topics, true).slice(-2);
    expect(described!.configs!.length).toBeGreaterThan(0);
    expect(other).toMatchObject({ errorCode: 0, numPartitions: 3, configs: null });
    expect(errorName(other!.topicConfigErrorCode)).toBe("POLICY_VIOLATION");
  });

  it("uses the defaults, and returns the configs in effect", () => {
    const harness = DecisionHarness.withBrokers(1, 2, 3, 4);
    const configs = [{ name: "retention.ms", value: "-1" }];
    const [result] = create(harness, [topic("flights", { configs })]);
    expect(errorName(result!.errorCode)).toBe("NONE");
    expect(result).toMatchObject({ topicId: uuid(300), numPartitions: 3, replicationFactor: 3 });
    const configOf = (name: string) => result!.configs!.find((config) => config.name === name);
    expect(configOf("retention.ms")).toMatchObject({ value: "-1", configSource: 1 });
    expect(configOf("min.insync.replicas")).toMatchObject({ value: "2" });
    const created = harness.image.topics.get(uuid(300))!;
    expect(created.partitions.length).toBe(3);
    for (const partition of created.partitions) {
      expect(partition.isr).toEqual(partition.replicas);
      expect(partition.leader).toBe(partition.replicas[0]);
      expect(partition.directories).toEqual(partition.replicas.map((id) => uuid(100 + id)));
    }
    expect(harness.image.configs.get("topic:flights")!.get("retention.ms")).toBe("-1");
  });

  it("uses a smaller default replication factor with fewer brokers", () => {
    expect(create(DecisionHarness.withBrokers(1), [topic("t")])[0]!.replicationFactor).toBe(1);
    expect(create(DecisionHarness.withBrokers(1, 2), [topic("t")])[0]!.replicationFactor).toBe(2);
  });

  it("refuses invalid, existing and colliding names", () => {
    const harness = DecisionHarness.withBrokers(1);
    create(harness, [topic("a.b")]);
    for (const name of ["", ".", "..", "a b", "ä", "x".repeat(250), "a/b"])
      expect(failure(harness, topic(name))).toMatch(/^INVALID_TOPIC_EXCEPTION/);
    expect(failure(harness, topic("a.b"))).toMatch(/^TOPIC_ALREADY_EXISTS .*"a.b".* already exists/);
    expect(failure(harness, topic("a_b"))).toMatch(/^INVALID_TOPIC_EXCEPTION .*"a.b"/);
    expect(failure(harness, topic("__cluster_metadata"))).toMatch(/^INVALID_REQUEST/);
  });

  it("refuses invalid numbers of partitions and replicas", () => {
    const harness = DecisionHarness.withBrokers(1, 2);
    for (const numPartitions of [0, -2, limits.partitionsPerTopicMax + 1])
      expect(failure(harness, topic("t", { numPartitions }))).toMatch(/^INVALID_PARTITIONS/);
    for (const replicationFactor of [0, -2, 3])
      expect(failure(harness, topic("t", { replicationFactor }))).toMatch(/^INVALID_REPLICATION_FACTOR/);
    const empty = DecisionHarness.withBrokers();
    expect(failure(empty, topic("t"))).toMatch(/^INVALID_REPLICATION_FACTOR .*no broker/);
    harness.fence(1, 2);
    expect(failure(harness, topic("t"))).toMatch(/^INVALID_REPLICATION_FACTOR .*fenced/);
  });

  it("refuses unknown and duplicate configs, and invalid and missing values", () => {
    const harness = DecisionHarness.withBrokers(1);
    const failureOf = (...configs: { name: string; value: string | null }[]): string =>
      failure(harness, topic("t", { configs }));
    expect(failureOf({ name: "retention.sm", value: "1" })).toMatch(
      /^INVALID_CONFIG .*"retention.sm".*nearest one is retention.ms/,
    );
    expect(failureOf({ name: "retention.ms", value: null })).toMatch(/^INVALID_CONFIG/);
    expect(failureOf({ name: "retention.ms", value: "soon" })).toMatch(/^INVALID_CONFIG .*"soon"/);
    const twice = { name: "retention.ms", value: "1" };
    expect(failureOf(twice, twice)).toMatch(/^INVALID_CONFIG .*twice/);
  });

  it("uses the assignment of the request, if it is valid", () => {
    const harness = DecisionHarness.withBrokers(1, 2, 3);
    harness.fence(3);
    const assigned = (...lists: number[][]) => ({
      assignments: lists.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds })),
    });
    create(harness, [topic("t", assigned([3, 1], [2, 3]))]);
    // Nothing is committed before a second replica is in sync, so the fenced one is an eligible leader.
    const first = { replicas: [3, 1], isr: [1], elr: [3], leader: 1 };
    expect(harness.partition("t", 0)).toMatchObject(first);
    expect(harness.partition("t", 1)).toMatchObject({ replicas: [2, 3], isr: [2], leader: 2 });
    const failureOf = (change: Partial<Topic>): string => failure(harness, topic("u", change));
    expect(failureOf(assigned([1, 1]))).toMatch(/^INVALID_REPLICA_ASSIGNMENT .*twice/);
    expect(failureOf(assigned([1, 9]))).toMatch(/^INVALID_REPLICA_ASSIGNMENT .*broker 9/);
    expect(failureOf(assigned([1, 2], [1]))).toMatch(/^INVALID_REPLICA_ASSIGNMENT/);
    expect(failureOf(assigned([]))).toMatch(/^INVALID_REPLICA_ASSIGNMENT/);
    expect(failureOf(assigned([3]))).toMatch(/^INVALID_REPLICA_ASSIGNMENT .*fenced/);
    const withGap = [{ partitionIndex: 1, brokerIds: [1] }];
    expect(failureOf({ assignments: withGap })).toMatch(/^INVALID_REPLICA_ASSIGNMENT/);
    expect(failureOf({ ...assigned([1]), numPartitions: 1 })).toMatch(/^INVALID_REQUEST/);
  });

  it("decides on each topic by itself", () => {
    const harness = DecisionHarness.withBrokers(1);
    const topics = ["a", "!", "b", "c", "c", "a.x", "a_x"].map((name) => topic(name));
    const results = create(harness, topics);
    expect(results.map(({ name, errorCode }) => `${name} ${errorName(errorCode)}`)).toEqual([
      "a NONE",
      "! INVALID_TOPIC_EXCEPTION",
      "b NONE",
      "c INVALID_REQUEST",
      "a.x NONE",
      "a_x INVALID_TOPIC_EXCEPTION",
    ]);
    expect([...harness.image.topicIdsByName.keys()].sort()).toEqual(["a", "a.x", "b"]);
  });

  it("changes nothing if the request only validates", () => {
    const harness = DecisionHarness.withBrokers(1);
    const before = harness.image;
    const results = create(harness, [topic("a"), topic("")], true);
    expect(results.map(({ errorCode }) => errorName(errorCode))).toEqual(["NONE", "INVALID_TOPIC_EXCEPTION"]);
    expect(results[0]).toMatchObject({ topicId: zeroUuid, numPartitions: 3 });
    expect(harness.image).toBe(before);
  });

  it("limits the partitions of one request", () => {
    const harness = DecisionHarness.withBrokers(1);
    const numPartitions = Math.ceil(limits.partitionsPerRequestMax / 2) + 1;
    const results = create(harness, [topic("a", { numPartitions }), topic("b", { numPartitions })]);
    expect(results.map(({ errorCode }) => errorName(errorCode))).toEqual(["NONE", "POLICY_VIOLATION"]);
  });

  it("limits the replicas of a broker, over all topics of the request", () => {
    const harness = DecisionHarness.withBrokers(1);
    for (const name of ["full", "small"]) harness.createTopic(name, [[1]]);
    const { image } = harness;
    const full = findTopic(image, "full")!;
    const partitions = new Array(limits.partitionsPerBrokerMax - 3).fill(full.partitions[0]);
    const crowded = { ...image, topics: new Map(image.topics).set(full.topicId, { ...full, partitions }) };
    const one = { numPartitions: 1, replicationFactor: 1 };
    const topics = [
      topic("a", one),
      topic("b", { ...one, numPartitions: 2 }),
      topic("c", one),
      topic("d", one),
    ];
    const context = { settings: harness.settings, topicIds: ["a", "b", "c", "d"], seed: 1 };
    const request = { topics, timeoutMs: 0, validateOnly: false };
    const { reply } = finish(decideCreateTopics(crowded, request, context));
    expect(reply.topics.map(({ errorCode }) => errorName(errorCode))).toEqual([
      "NONE",
      "POLICY_VIOLATION",
      "NONE",
      "POLICY_VIOLATION",
    ]);
    const grown = [{ name: "small", count: 4, assignments: null }];
    const growth = decideCreatePartitions(crowded, { ...request, topics: grown }, context);
    expect(errorName(growth.reply.results[0]!.errorCode)).toBe("POLICY_VIOLATION");
  });
});

describe("CreatePartitions", () => {
  it("places or assigns the new partitions, and fails with Kafka's errors", () => {
    const harness = DecisionHarness.withBrokers(1, 2, 3);
    harness.createTopic("a", [[1, 2]]);
    /** Returns the error and its message. */
    const grow = (name: string, count: number, lists: number[][] | null, validateOnly = false): string => {
      const assignments = lists?.map((brokerIds) => ({ brokerIds })) ?? null;
      const request = { topics: [{ name, count, assignments }], timeoutMs: 0, validateOnly };
      const context = { settings: harness.settings, seed: 7 };
      const decision = decideCreatePartitions(harness.image, request, context);
      const { errorCode, errorMessage } = harness.commit(decision).results[0]!;
      return `${errorName(errorCode)} ${errorMessage ?? ""}`.trim();
    };
    expect(grow("a", 3, null, true)).toBe("NONE");
    expect(harness.partition("a", 1)).toBeUndefined();
    expect(grow("a", 3, null)).toBe("NONE");
    expect(harness.partition("a", 2).replicas).toHaveLength(2);
    expect(grow("a", 4, [[3, 1]])).toBe("NONE");
    expect(harness.partition("a", 3)).toMatchObject({ leader: 3, isr: [3, 1], leaderEpoch: 0 });
    expect(grow("a", 4, null)).toMatch(/^INVALID_PARTITIONS .*already has 4 partitions/);
    expect(grow("a", 2, null)).toMatch(/^INVALID_PARTITIONS .*currently has 4 partitions/);
    expect(grow("b", 2, null)).toMatch(/^UNKNOWN_TOPIC_OR_PARTITION/);
    const tooMany = [
      [1, 2],
      [1, 2],
    ];
    for (const invalid of [[], tooMany, [[1]], [[1, 1]], [[1, 9]]])
      expect(grow("a", 5, invalid)).toMatch(/^INVALID_REPLICA_ASSIGNMENT/);
  });
});

describe("DeleteTopics", () => {
  const remove = (
    harness: DecisionHarness,
    keys: { name?: string; topicId?: string }[],
    topicNames: string[] = [],
  ): string[] => {
    const topics = keys.map(({ name = null, topicId = zeroUuid }) => ({ name, topicId }));
    const request = { topics, topicNames, timeoutMs: 0 };
    const { responses } = harness.commit(decideDeleteTopics(harness.image, request, harness.settings));
    return responses.map(({ name, errorCode }) => `${name} ${errorName(errorCode)}`);
  };

  it("deletes by name or id, with the topic's configs", () => {
    const harness = DecisionHarness.withBrokers(1);
    const configs = [{ name: "retention.ms", value: "1" }];
    create(harness, [topic("a", { configs }), topic("b"), topic("c")]);
    expect(remove(harness, [{ name: "a" }, { topicId: uuid(301) }])).toEqual(["a NONE", "b NONE"]);
    expect(remove(harness, [], ["c", "d"])).toEqual(["c NONE", "d UNKNOWN_TOPIC_OR_PARTITION"]);
    expect(harness.image.topics.size + harness.image.topicIdsByName.size).toBe(0);
    expect(harness.image.configs.has("topic:a")).toBe(false);
    create(harness, [topic("a")]);
    expect(harness.image.topicIdsByName.has("a")).toBe(true);
  });

  it("refuses unknown topics, duplicates, and keys with both or neither a name nor an id", () => {
    const harness = DecisionHarness.withBrokers(1);
    create(harness, [topic("a")]);
    const both = { name: "a", topicId: uuid(300) };
    const keys = [{ topicId: uuid(1) }, both, {}, { name: "a" }, { topicId: uuid(300) }];
    expect(remove(harness, keys)).toEqual([
      "null UNKNOWN_TOPIC_ID",
      "a INVALID_REQUEST",
      "null INVALID_REQUEST",
      "a NONE",
      "null INVALID_REQUEST",
    ]);
  });

  it("can be disabled", () => {
    const harness = DecisionHarness.withBrokers(1);
    harness.settings = { ...harness.settings, topicDeletionEnabled: false };
    expect(() => remove(harness, [{ name: "a" }])).toThrow(BrokerError);
  });
});
