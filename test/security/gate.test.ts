// test: the gate hides what a client may not see, serves the allowed parts of a request, and follows changes
// of the ACLs and of its mode.
import { beforeEach, describe, expect, test, vi } from "vitest";
import { zeroUuid } from "../../base/uuid.ts";
import { anonymousPrincipal } from "../../proto/security/acl.ts";
import { filterToFields } from "../../proto/security/admin-codes.ts";
import { clientBatch } from "../broker/broker-fixture.ts";
import {
  admin,
  allow,
  type Body,
  deny,
  errorsIn,
  GateStage,
  onCluster,
  onGroup,
  onId,
  onTopic,
} from "./gate-fixture.ts";

const refused = "TOPIC_AUTHORIZATION_FAILED";
const anonymous = { principal: anonymousPrincipal };

let stage: GateStage;
beforeEach(async () => {
  stage = await GateStage.start();
});

function produce(...names: string[]): Body<"Produce"> {
  const topicData = names.map((name) => ({ name, partitionData: [{ index: 0, records: clientBatch("v") }] }));
  return { acks: -1, timeoutMs: 1_000, topicData };
}

function fetchOf(name: string, fetchOffset = 0): Body<"Fetch"> {
  const partitions = [{ fetchOffset, partitionMaxBytes: 10_000 }];
  return { minBytes: 1, topics: [{ topic: name, topicId: stage.topicId(name), partitions }] };
}

async function endOf(name: string): Promise<number> {
  const { topics } = await stage.call("ListOffsets", { topics: [{ name, partitions: [{ timestamp: -1 }] }] });
  return topics[0]!.partitions[0]!.offset;
}

const commit = (groupId: string, ...names: string[]): Body<"OffsetCommit"> => ({
  groupId,
  topics: names.map((name) => ({ name, partitions: [{ committedOffset: 5 }] })),
});

const setMode = (value: string) =>
  stage.call("IncrementalAlterConfigs", {
    resources: [{ resourceType: 4, resourceName: "", configs: [{ name: "ottla.authorizer.mode", value }] }],
  });

const changes = (): string[] =>
  stage.events.flatMap((event) => (event.kind === "change" ? [event.what] : []));

describe("hidden resources", () => {
  test("a hidden topic and a missing one get the same answers", async () => {
    const answers = async (name: string): Promise<string> =>
      JSON.stringify([
        await stage.send("Metadata", { topics: [{ name }], includeTopicAuthorizedOperations: true }),
        await stage.send("DescribeTopicPartitions", { topics: [{ name }] }),
        await stage.send("Produce", produce(name)),
        await stage.send("Fetch", { topics: [{ topic: name, partitions: [{}] }] }, 12),
        await stage.send("ListOffsets", { topics: [{ name, partitions: [{}] }] }),
        await stage.send("DescribeConfigs", { resources: [{ resourceType: 2, resourceName: name }] }),
        await stage.send("CreateTopics", { topics: [{ name }] }),
        await stage.send("DeleteTopics", { topics: [{ name }] }),
        await stage.send("OffsetCommit", commit("g", name)),
        await stage.send("OffsetFetch", {
          groups: [{ groupId: "g", topics: [{ name, partitionIndexes: [0] }] }],
        }),
      ]).replaceAll(name, "NAME");
    await stage.call("OffsetCommit", commit("g", "hidden"));
    await stage.setAcls([allow(onGroup("READ"))]);
    expect(await answers("hidden")).toBe(await answers("missing"));
    expect(errorsIn(JSON.parse(await answers("hidden")))).toEqual([refused]);
  });

  test("an id does not reveal the name of a hidden topic", async () => {
    const topicId = stage.topicId("hidden");
    const metadata = await stage.send("Metadata", { topics: [{ name: null, topicId }] });
    expect(metadata!.topics).toMatchObject([{ name: null, topicId, errorCode: 29, partitions: [] }]);
    const deletion = await stage.send("DeleteTopics", { topics: [{ topicId }] });
    expect(errorsIn(deletion)).toEqual([refused]);
    expect(JSON.stringify(deletion)).not.toContain("hidden");
    const both = await stage.send("Metadata", { topics: [{ name: "hidden", topicId }] });
    expect(both!.topics[0]!.topicId).toBe(zeroUuid);
    const unknown = [{ name: null, topicId: "AAAAAAAAAAAAAAAAAAAABw" }];
    expect(errorsIn(await stage.send("Metadata", { topics: unknown }))).toEqual(["UNKNOWN_TOPIC_ID"]);
    expect(errorsIn(await stage.send("DeleteTopics", { topics: unknown }))).toEqual(["UNKNOWN_TOPIC_ID"]);
  });

  test("listings, pages and cursors leave out what is hidden, and record no denial", async () => {
    await stage.createTopics("a", "z");
    for (const id of ["g", "hidden"]) {
      await stage.call("OffsetCommit", commit(id, "t", "hidden"));
      const transactionalId = id;
      const { producerId } = await stage.call("InitProducerId", {
        transactionalId,
        transactionTimeoutMs: 60_000,
      });
      await stage.call("AddPartitionsToTxn", {
        v3AndBelowTransactionalId: transactionalId,
        v3AndBelowProducerId: producerId,
        v3AndBelowTopics: ["t", "hidden"].map((name) => ({ name, partitions: [0] })),
      });
    }
    const visible = [
      onTopic("DESCRIBE", "a"),
      onTopic("DESCRIBE"),
      onGroup("DESCRIBE"),
      onId("DESCRIBE", "g"),
    ];
    await stage.setAcls(visible.map((need) => allow(need)));
    const pageFrom = (cursor: { topicName: string } | null) =>
      stage.send("DescribeTopicPartitions", { responsePartitionLimit: 1, cursor });
    expect(await pageFrom(null)).toMatchObject({ topics: [{ name: "a" }], nextCursor: { topicName: "t" } });
    expect(await pageFrom({ topicName: "b" })).toMatchObject({ topics: [{ name: "t" }], nextCursor: null });
    expect((await stage.send("Metadata", { topics: null }))!.topics.map(({ name }) => name)).toEqual([
      "t",
      "a",
    ]);
    // In version 0, an empty list asks for all topics.
    expect((await stage.send("Metadata", { topics: [] }, 0))!.topics).toHaveLength(2);
    expect((await stage.send("ListGroups", {}))!.groups).toMatchObject([{ groupId: "g" }]);
    expect((await stage.send("ListTransactions", {}))!.transactionStates).toMatchObject([
      { transactionalId: "g" },
    ]);
    const described = await stage.send("DescribeTransactions", { transactionalIds: ["g"] });
    expect(described!.transactionStates[0]!.topics).toEqual([{ topic: "t", partitions: [0] }]);
    const all = { groupId: "g", topics: null };
    expect((await stage.send("OffsetFetch", all, 7))!.topics).toMatchObject([{ name: "t" }]);
    expect((await stage.send("OffsetFetch", { groups: [all] }))!.groups[0]!.topics).toMatchObject([
      { name: "t" },
    ]);
    expect(stage.denials()).toEqual([]);

    await stage.setAcls([allow(onCluster("DESCRIBE"))]);
    expect((await stage.send("ListGroups", {}))!.groups).toHaveLength(2);
  });

  test("CreateTopics hides settings, and the name of a colliding topic", async () => {
    await stage.createTopics("se.cret");
    await stage.setAcls([allow(onCluster("CREATE")), allow(onTopic("DESCRIBE_CONFIGS", "b"))]);
    const topics = ["a", "b", "se_cret"].map((name) => ({ name, numPartitions: 1, replicationFactor: 1 }));
    const [a, b, collision] = (await stage.send("CreateTopics", { topics }))!.topics;
    expect(a).toMatchObject({ errorCode: 0, topicConfigErrorCode: 29, numPartitions: -1, configs: [] });
    expect(b).toMatchObject({ errorCode: 0, topicConfigErrorCode: 0, numPartitions: 1 });
    expect(collision!.errorMessage).toBe(`"se_cret" differs from an existing topic only by '.' and '_'`);
  });

  test("deleting a topic needs DESCRIBE too, which alone shows that one is missing", async () => {
    const deleted = async (name: string) =>
      errorsIn(await stage.send("DeleteTopics", { topics: [{ name }] }));
    await stage.setAcls([allow(onTopic("DESCRIBE", "*"))]);
    expect([await deleted("t"), await deleted("missing")]).toEqual([
      [refused],
      ["UNKNOWN_TOPIC_OR_PARTITION"],
    ]);
    await stage.setAcls([allow(onTopic("DELETE")), deny(onTopic("DESCRIBE"))]);
    expect(await deleted("t")).toEqual([refused]);
  });

  test("authorized operations are those of the client", async () => {
    await stage.setAcls([onTopic("WRITE"), onGroup("READ"), onCluster("CREATE")].map((need) => allow(need)));
    const asked = { includeTopicAuthorizedOperations: true, includeClusterAuthorizedOperations: true };
    expect(await stage.send("Metadata", { topics: null, ...asked }, 10)).toMatchObject({
      topics: [{ topicAuthorizedOperations: 272 }],
      clusterAuthorizedOperations: 0,
    });
    expect((await stage.send("DescribeTopicPartitions", {}))!.topics[0]!.topicAuthorizedOperations).toBe(272);
    const { groups } = (await stage.send("DescribeGroups", {
      groups: ["g"],
      includeAuthorizedOperations: true,
    }))!;
    expect(groups[0]!.authorizedOperations).toBe(264);
    await stage.setAcls([allow(onCluster("ALTER"))]);
    const cluster = await stage.send("DescribeCluster", { includeClusterAuthorizedOperations: true });
    expect(cluster!.clusterAuthorizedOperations).toBe(384);
  });
});

describe("records", () => {
  test("the allowed topics of a Produce are written, and the denial says what is missing", async () => {
    await stage.setAcls([allow(onTopic("WRITE"))]);
    const { responses } = (await stage.send("Produce", produce("hidden", "t")))!;
    const errorMessage = 'User:ANONYMOUS is not allowed to WRITE topic "hidden"';
    expect(responses).toMatchObject([
      { name: "t", partitionResponses: [{ errorCode: 0, baseOffset: 0 }] },
      {
        name: "hidden",
        partitionResponses: [{ errorCode: 29, errorMessage, currentLeader: { leaderId: -1 } }],
      },
    ]);
    expect([await endOf("t"), await endOf("hidden")]).toEqual([1, 0]);
    expect(await stage.send("Produce", { ...produce("hidden"), acks: 0 })).toBeNull();
  });

  test("the allowed topics of a Produce are acknowledged if the handler answers at once", async () => {
    await stage.setAcls([allow(onTopic("WRITE"))]);
    const response = await stage.send("Produce", { ...produce("hidden", "t"), acks: 1 });
    expect(await endOf("t")).toBe(1);
    expect(response!.responses.map(errorsIn)).toEqual([[], [refused]]);
  });

  test("a Produce is appended before the gate returns, so its buffer can be reused", async () => {
    await stage.setAcls([allow(onTopic("WRITE"))]);
    const replica = stage.node.brokerServer!.replicas.partition(stage.topicId("t"), 0)!;
    const append = vi.spyOn(replica, "append");
    const responses = [produce("t"), produce("hidden", "t")].map((body) =>
      stage.begun("Produce", body, anonymous),
    );
    expect(append).toHaveBeenCalledTimes(2);
    await stage.world.run(Promise.all(responses));
  });

  test("writing an internal topic needs ALTER on the cluster, whatever the client id", async () => {
    const context = { ...anonymous, clientId: "__admin_client" };
    await stage.setAcls([allow(onTopic("WRITE", "*"))]);
    const response = await stage.call("Produce", produce("__consumer_offsets"), context);
    expect(errorsIn(response)).toEqual(["CLUSTER_AUTHORIZATION_FAILED"]);
  });

  test("one refused topic adds no partition to a transaction", async () => {
    await stage.setAcls([allow(onId("WRITE")), allow(onTopic("WRITE"))]);
    const init = await stage.send("InitProducerId", { transactionalId: "x", transactionTimeoutMs: 60_000 });
    const added = await stage.send("AddPartitionsToTxn", {
      v3AndBelowTransactionalId: "x",
      v3AndBelowProducerId: init!.producerId,
      v3AndBelowTopics: ["t", "hidden"].map((name) => ({ name, partitions: [0] })),
    });
    expect(errorsIn(added)).toEqual(["OPERATION_NOT_ATTEMPTED", refused]);
    const { transactionStates } = await stage.call("DescribeTransactions", { transactionalIds: ["x"] });
    expect(transactionStates[0]!.topics).toEqual([]);
  });

  test("a fetch session is checked on every request, and belongs to its principal", async () => {
    await stage.setAcls([allow(onTopic("READ")), allow(onTopic("READ"), "User:other")]);
    const { sessionId } = (await stage.send("Fetch", { ...fetchOf("t"), sessionEpoch: 0 }))!;
    const other = { principal: "User:other" };
    const stolen = await stage.call("Fetch", { sessionId, sessionEpoch: 1 }, other);
    expect(errorsIn(stolen)).toEqual(["FETCH_SESSION_ID_NOT_FOUND"]);
    await stage.call("Fetch", { sessionId, sessionEpoch: -1 }, other);
    expect(errorsIn(await stage.send("Fetch", { sessionId, sessionEpoch: 1 }))).toEqual([]);

    await stage.setAcls([]);
    await stage.call("Produce", produce("t"));
    const { responses } = (await stage.send("Fetch", { sessionId, sessionEpoch: 2 }))!;
    expect(responses[0]!.partitions).toMatchObject([
      { errorCode: 29, highWatermark: -1, records: { length: 0 } },
    ]);
  });

  test("a waiting fetch gets no records that were written after its ACL was deleted", async () => {
    await stage.setAcls([allow(onTopic("READ"))]);
    const waiting = stage.begun("Fetch", { ...fetchOf("t"), maxWaitMs: 30_000 }, anonymous);
    await stage.setAcls([]);
    await stage.call("Produce", produce("t"));
    expect(errorsIn(await stage.world.run(waiting))).toEqual([refused]);
  });

  test("an ACL for one host does not apply to another, cached or not", async () => {
    await stage.setAcls([{ ...allow(onTopic("WRITE")), host: "10.0.0.1" }]);
    const errors = [];
    for (const host of ["10.0.0.1", "10.0.0.2", "::ffff:10.0.0.1", "10.0.0.2"])
      errors.push(
        errorsIn(await stage.call("Produce", produce("t"), { ...anonymous, clientHost: `/${host}` })),
      );
    expect(errors).toEqual([[], [refused], [], [refused]]);
  });
});

describe("consumer groups", () => {
  const epochs = new Map<string, number>();
  beforeEach(() => epochs.clear());

  async function heartbeat(memberId: string, principal: string, topics?: string[]): Promise<void> {
    const memberEpoch = epochs.get(memberId) ?? 0;
    const subscription =
      topics === undefined ? { subscribedTopicRegex: ".*" } : { subscribedTopicNames: topics };
    const joining = { ...subscription, rebalanceTimeoutMs: 60_000, topicPartitions: [] };
    const body = { groupId: "g", memberId, memberEpoch, ...(memberEpoch === 0 ? joining : {}) };
    const response = await stage.call("ConsumerGroupHeartbeat", body, { principal });
    expect(errorsIn(response)).toEqual([]);
    epochs.set(memberId, response.memberEpoch);
  }

  async function group(): Promise<{ epoch: number; topics: string[] }> {
    const { groupEpoch, members } = (await stage.call("ConsumerGroupDescribe", { groupIds: ["g"] }))
      .groups[0]!;
    const targets = members.flatMap(({ targetAssignment }) => targetAssignment.topicPartitions);
    return { epoch: groupEpoch, topics: targets.map(({ topicName }) => topicName).sort() };
  }

  test("a regular expression matches only topics with DESCRIBE, and follows the ACLs", async () => {
    const reader = [allow(onGroup("READ")), allow(onTopic("READ"))];
    for (const [acls, topics] of [
      [reader, ["t"]],
      [
        [...reader, allow(onTopic("READ", "hidden"))],
        ["hidden", "t"],
      ],
      [reader, ["t"]],
    ] as const) {
      await stage.setAcls(acls);
      await stage.pass(1_100);
      await heartbeat("a", anonymousPrincipal);
      expect((await group()).topics).toEqual(topics);
    }
  });

  test("members with different rights do not rebalance forever, and leaving reveals nothing", async () => {
    await stage.setAcls([allow(onGroup("READ")), allow(onTopic("READ"))]);
    await heartbeat("a", anonymousPrincipal);
    await heartbeat("b", admin);
    const before = await group();
    for (let round = 0; round < 3; round++) {
      await stage.pass(1_100);
      await heartbeat("b", admin);
      await heartbeat("a", anonymousPrincipal);
    }
    expect(await group()).toEqual({ epoch: before.epoch, topics: ["t"] });
    epochs.set("b", -1);
    await heartbeat("b", admin);
    await heartbeat("a", anonymousPrincipal);
    expect((await group()).topics).toEqual(["t"]);
  });

  test("a group is described only to those who may describe its assigned topics", async () => {
    await heartbeat("a", admin, ["hidden", "t", "unborn"]);
    const visible = [allow(onGroup("DESCRIBE")), allow(onTopic("DESCRIBE"))];
    await stage.setAcls(visible);
    const denied = await stage.send("ConsumerGroupDescribe", { groupIds: ["g"] });
    expect(denied!.groups).toMatchObject([{ groupId: "g", errorCode: 29, members: [] }]);
    expect(JSON.stringify(denied)).not.toContain("hidden");
    await stage.setAcls([...visible, allow(onTopic("DESCRIBE", "hidden"))]);
    const { groups } = (await stage.send("ConsumerGroupDescribe", { groupIds: ["g"] }))!;
    expect(groups[0]!.members[0]!.subscribedTopicNames).toEqual(["hidden", "t"]);
  });
});

describe("modes", () => {
  test("audit mode serves what it would refuse, and records the narrowest missing right", async () => {
    await setMode("audit");
    expect(errorsIn(await stage.send("Produce", produce("t")))).toEqual([]);
    const topics = [{ name: "new", numPartitions: 1, replicationFactor: 1 }];
    expect(errorsIn(await stage.send("CreateTopics", { topics }))).toEqual([]);
    expect((await stage.send("Metadata", { topics: null }))!.topics.map(({ name }) => name)).toContain(
      "hidden",
    );
    expect(stage.denials("wouldDeny")).toEqual([onTopic("WRITE"), onTopic("CREATE", "new")]);
    expect(stage.denials()).toEqual([]);
    await setMode("enforce");
    expect(errorsIn(await stage.send("Produce", produce("t")))).toEqual([refused]);
  });

  test("ALTER_CONFIGS alone cannot bring back audit mode by replacing all settings", async () => {
    stage = await GateStage.start("ottla.authorizer.mode=audit");
    await stage.setAcls([allow(onCluster("ALTER_CONFIGS"))]);
    await setMode("enforce");
    const response = await stage.send("AlterConfigs", { resources: [{ resourceType: 4, resourceName: "" }] });
    expect(errorsIn(response)).toEqual(["CLUSTER_AUTHORIZATION_FAILED"]);
  });

  test("without an authorizer everything is allowed, and the ACL APIs are disabled", async () => {
    stage = await GateStage.start("authorizer.class.name=");
    expect(errorsIn(await stage.send("Produce", produce("t")))).toEqual([]);
    const filter = filterToFields({});
    const responses = [
      await stage.send("DescribeAcls", filter),
      await stage.send("CreateAcls", { creations: [{}] }),
      await stage.send("DeleteAcls", { filters: [filter] }),
    ];
    expect(responses.map(errorsIn)).toEqual(Array(3).fill(["SECURITY_DISABLED"]));
  });

  test.each(["false", "true"])(
    "a broker that has not read the ACLs neither refuses nor serves (allow.everyone.if.no.acl.found=%s)",
    async (isOpen) => {
      stage = await GateStage.start(`allow.everyone.if.no.acl.found=${isOpen}`);
      await stage.setAcls([allow(onTopic("READ")), allow(onTopic("READ", "hidden"), admin)]);
      const fetch = fetchOf("t");
      await stage.restart();
      expect(errorsIn(await stage.send("Produce", produce("t")))).toEqual(["NOT_LEADER_OR_FOLLOWER"]);
      expect(errorsIn(await stage.send("Fetch", fetch))).toEqual(["NOT_LEADER_OR_FOLLOWER"]);
      expect(errorsIn(await stage.send("ApiVersions", {}, 0))).toEqual([]);
      expect(await stage.send("DeleteTopics", { topics: [{ name: "hidden" }] })).toBeNull();
      expect(stage.denials()).toEqual([]);

      const waiting = stage.begun("Metadata", { topics: [{ name: "t" }, { name: "hidden" }] }, anonymous);
      await stage.begin();
      expect((await stage.world.run(waiting)).topics).toMatchObject([{ errorCode: 0 }, { errorCode: 29 }]);
    },
  );
});

test("only the client's probe for node.id is refused without an audit event", async () => {
  for (const configurationKeys of [["node.id"], ["node.id", "super.users"]]) {
    const resources = [{ resourceType: 4, resourceName: "1", configurationKeys }];
    expect(errorsIn(await stage.send("DescribeConfigs", { resources }))).toEqual([
      "CLUSTER_AUTHORIZATION_FAILED",
    ]);
    expect(stage.denials()).toHaveLength(configurationKeys.length - 1);
  }
});

test("changes are recorded with their author, and without secrets, failures or dry runs", async () => {
  await stage.setAcls([allow(onTopic("READ"))]);
  const topic = { numPartitions: 1, replicationFactor: 1 };
  await stage.call("CreateTopics", { topics: [{ ...topic, name: "dry" }], validateOnly: true });
  await stage.createTopics("t", "new");
  await stage.call("DeleteTopics", { topics: [{ topicId: stage.topicId("new") }] });
  await stage.call("DeleteAcls", { filters: [filterToFields({})] });
  const credential = {
    mechanism: 1,
    iterations: 4_096,
    salt: Buffer.from("salt"),
    saltedPassword: Buffer.alloc(32),
  };
  await stage.call("AlterUserScramCredentials", { upsertions: [{ name: "bob", ...credential }] });
  const entity = [{ entityType: "user", entityName: null }];
  await stage.call("AlterClientQuotas", {
    entries: [{ entity, ops: [{ key: "producer_byte_rate", value: 9 }] }],
  });
  await setMode("audit");
  expect(stage.events[0]).toMatchObject({ principal: admin, host: "10.0.0.1", api: "CreateTopics" });
  expect(stage.events.map((event) => event.kind === "change" && event.what)).toEqual([
    "created topic new",
    "deleted topic new",
    "deleted ACL ALLOW User:ANONYMOUS from * READ TOPIC LITERAL t",
    "set credentials of user bob",
    "changed the quota of default user: producer_byte_rate=9",
    "changed settings of all brokers: ottla.authorizer.mode=audit",
  ]);
});

test("the audit log says when the mode is reset, whatever value the request carries", async () => {
  stage = await GateStage.start("ottla.authorizer.mode=audit");
  const allBrokers = { resourceType: 4, resourceName: "" };
  const configs = [{ name: "ottla.authorizer.mode", configOperation: 1, value: "enforce" }];
  await setMode("enforce");
  await stage.call("IncrementalAlterConfigs", { resources: [{ ...allBrokers, configs }] });
  await setMode("enforce");
  // The resource of an unknown type is refused, so its setting must not be recorded.
  await stage.call("AlterConfigs", {
    resources: [allBrokers, { resourceType: 8, resourceName: "", configs }],
  });
  expect(changes().slice(-3)).toEqual([
    "changed settings of all brokers: ottla.authorizer.mode (reset)",
    "changed settings of all brokers: ottla.authorizer.mode=enforce",
    "reset all settings of all brokers",
  ]);
});

test("deleted records are in the audit log even if the request does not wait for the replicas", async () => {
  await stage.call("Produce", produce("t"));
  const replica = stage.node.brokerServer!.replicas.partition(stage.topicId("t"), 0)!;
  vi.spyOn(replica, "lowWatermark").mockReturnValue(0);
  const topics = [{ name: "t", partitions: [{ offset: -1 }] }];
  expect(errorsIn(await stage.call("DeleteRecords", { topics, timeoutMs: 0 }))).toEqual([
    "REQUEST_TIMED_OUT",
  ]);
  expect(errorsIn(await stage.call("Fetch", fetchOf("t")))).toEqual(["OFFSET_OUT_OF_RANGE"]);
  expect(changes().at(-1)).toBe("deleted records of topic t");
});
