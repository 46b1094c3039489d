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
  GateFixture,
  onCluster,
  onGroup,
  onId,
  onTopic,
} from "./gate-fixture.ts";

const refused = "TOPIC_AUTHORIZATION_FAILED";
const anonymous = { principal: anonymousPrincipal };

let fixture: GateFixture;
beforeEach(async () => {
  fixture = await GateFixture.start();
});

function produce(...names: string[]): Body<"Produce"> {
  const topicData = names.map((name) => ({ name, partitionData: [{ index: 0, records: clientBatch("v") }] }));
  return { acks: -1, timeoutMs: 1_000, topicData };
}

function fetchOf(name: string, fetchOffset = 0): Body<"Fetch"> {
  const partitions = [{ fetchOffset, partitionMaxBytes: 10_000 }];
  return { minBytes: 1, topics: [{ topic: name, topicId: fixture.topicId(name), partitions }] };
}

async function endOf(name: string): Promise<number> {
  const { topics } = await fixture.call("ListOffsets", {
    topics: [{ name, partitions: [{ timestamp: -1 }] }],
  });
  return topics[0]!.partitions[0]!.offset;
}

const commit = (groupId: string, ...names: string[]): Body<"OffsetCommit"> => ({
  groupId,
  topics: names.map((name) => ({ name, partitions: [{ committedOffset: 5 }] })),
});

const setMode = (value: string) =>
  fixture.call("IncrementalAlterConfigs", {
    resources: [{ resourceType: 4, resourceName: "", configs: [{ name: "ottla.authorizer.mode", value }] }],
  });

const changes = (): string[] =>
  fixture.events.flatMap((event) => (event.kind === "change" ? [event.what] : []));

describe("hidden resources", () => {
  test("a hidden topic and a missing one get the same answers", async () => {
    const answers = async (name: string): Promise<string> =>
      JSON.stringify([
        await fixture.send("Metadata", { topics: [{ name }], includeTopicAuthorizedOperations: true }),
        await fixture.send("DescribeTopicPartitions", { topics: [{ name }] }),
        await fixture.send("Produce", produce(name)),
        await fixture.send("Fetch", { topics: [{ topic: name, partitions: [{}] }] }, 12),
        await fixture.send("ListOffsets", { topics: [{ name, partitions: [{}] }] }),
        await fixture.send("DescribeConfigs", { resources: [{ resourceType: 2, resourceName: name }] }),
        await fixture.send("CreateTopics", { topics: [{ name }] }),
        await fixture.send("DeleteTopics", { topics: [{ name }] }),
        await fixture.send("OffsetCommit", commit("g", name)),
        await fixture.send("OffsetFetch", {
          groups: [{ groupId: "g", topics: [{ name, partitionIndexes: [0] }] }],
        }),
      ]).replaceAll(name, "NAME");
    await fixture.call("OffsetCommit", commit("g", "hidden"));
    await fixture.setAcls([allow(onGroup("READ"))]);
    expect(await answers("hidden")).toBe(await answers("missing"));
    expect(errorsIn(JSON.parse(await answers("hidden")))).toEqual([refused]);
  });

  test("an id does not reveal the name of a hidden topic", async () => {
    const topicId = fixture.topicId("hidden");
    const metadata = await fixture.send("Metadata", { topics: [{ name: null, topicId }] });
    expect(metadata!.topics).toMatchObject([{ name: null, topicId, errorCode: 29, partitions: [] }]);
    const deletion = await fixture.send("DeleteTopics", { topics: [{ topicId }] });
    expect(errorsIn(deletion)).toEqual([refused]);
    expect(JSON.stringify(deletion)).not.toContain("hidden");
    const both = await fixture.send("Metadata", { topics: [{ name: "hidden", topicId }] });
    expect(both!.topics[0]!.topicId).toBe(zeroUuid);
    const unknown = [{ name: null, topicId: "AAAAAAAAAAAAAAAAAAAABw" }];
    expect(errorsIn(await fixture.send("Metadata", { topics: unknown }))).toEqual(["UNKNOWN_TOPIC_ID"]);
    expect(errorsIn(await fixture.send("DeleteTopics", { topics: unknown }))).toEqual(["UNKNOWN_TOPIC_ID"]);
  });

  test("listings, pages and cursors leave out what is hidden, and record no denial", async () => {
    await fixture.createTopics("a", "z");
    for (const id of ["g", "hidden"]) {
      await fixture.call("OffsetCommit", commit(id, "t", "hidden"));
      const transactionalId = id;
      const { producerId } = await fixture.call("InitProducerId", {
        transactionalId,
        transactionTimeoutMs: 60_000,
      });
      await fixture.call("AddPartitionsToTxn", {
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
    await fixture.setAcls(visible.map((need) => allow(need)));
    const pageFrom = (cursor: { topicName: string } | null) =>
      fixture.send("DescribeTopicPartitions", { responsePartitionLimit: 1, cursor });
    expect(await pageFrom(null)).toMatchObject({ topics: [{ name: "a" }], nextCursor: { topicName: "t" } });
    expect(await pageFrom({ topicName: "b" })).toMatchObject({ topics: [{ name: "t" }], nextCursor: null });
    expect((await fixture.send("Metadata", { topics: null }))!.topics.map(({ name }) => name)).toEqual([
      "t",
      "a",
    ]);
    // In version 0, an empty list asks for all topics.
    expect((await fixture.send("Metadata", { topics: [] }, 0))!.topics).toHaveLength(2);
    expect((await fixture.send("ListGroups", {}))!.groups).toMatchObject([{ groupId: "g" }]);
    expect((await fixture.send("ListTransactions", {}))!.transactionStates).toMatchObject([
      { transactionalId: "g" },
    ]);
    const described = await fixture.send("DescribeTransactions", { transactionalIds: ["g"] });
    expect(described!.transactionStates[0]!.topics).toEqual([{ topic: "t", partitions: [0] }]);
    const all = { groupId: "g", topics: null };
    expect((await fixture.send("OffsetFetch", all, 7))!.topics).toMatchObject([{ name: "t" }]);
    expect((await fixture.send("OffsetFetch", { groups: [all] }))!.groups[0]!.topics).toMatchObject([
      { name: "t" },
    ]);
    expect(fixture.denials()).toEqual([]);

    await fixture.setAcls([allow(onCluster("DESCRIBE"))]);
    expect((await fixture.send("ListGroups", {}))!.groups).toHaveLength(2);
  });

  test("CreateTopics hides settings, and the name of a colliding topic", async () => {
    await fixture.createTopics("se.cret");
    await fixture.setAcls([allow(onCluster("CREATE")), allow(onTopic("DESCRIBE_CONFIGS", "b"))]);
    const topics = ["a", "b", "se_cret"].map((name) => ({ name, numPartitions: 1, replicationFactor: 1 }));
    const [a, b, collision] = (await fixture.send("CreateTopics", { topics }))!.topics;
    expect(a).toMatchObject({ errorCode: 0, topicConfigErrorCode: 29, numPartitions: -1, configs: [] });
    expect(b).toMatchObject({ errorCode: 0, topicConfigErrorCode: 0, numPartitions: 1 });
    expect(collision!.errorMessage).toBe(`"se_cret" differs from an existing topic only by '.' and '_'`);
  });

  test("deleting a topic needs DESCRIBE too, which alone shows that one is missing", async () => {
    const deleted = async (name: string) =>
      errorsIn(await fixture.send("DeleteTopics", { topics: [{ name }] }));
    await fixture.setAcls([allow(onTopic("DESCRIBE", "*"))]);
    expect([await deleted("t"), await deleted("missing")]).toEqual([
      [refused],
      ["UNKNOWN_TOPIC_OR_PARTITION"],
    ]);
    await fixture.setAcls([allow(onTopic("DELETE")), deny(onTopic("DESCRIBE"))]);
    expect(await deleted("t")).toEqual([refused]);
  });

  test("authorized operations are those of the client", async () => {
    await fixture.setAcls(
      [onTopic("WRITE"), onGroup("READ"), onCluster("CREATE")].map((need) => allow(need)),
    );
    const fields = { includeTopicAuthorizedOperations: true, includeClusterAuthorizedOperations: true };
    expect(await fixture.send("Metadata", { topics: null, ...fields }, 10)).toMatchObject({
      topics: [{ topicAuthorizedOperations: 272 }],
      clusterAuthorizedOperations: 0,
    });
    expect((await fixture.send("DescribeTopicPartitions", {}))!.topics[0]!.topicAuthorizedOperations).toBe(
      272,
    );
    const { groups } = (await fixture.send("DescribeGroups", {
      groups: ["g"],
      includeAuthorizedOperations: true,
    }))!;
    expect(groups[0]!.authorizedOperations).toBe(264);
    await fixture.setAcls([allow(onCluster("ALTER"))]);
    const cluster = await fixture.send("DescribeCluster", { includeClusterAuthorizedOperations: true });
    expect(cluster!.clusterAuthorizedOperations).toBe(384);
  });
});

describe("records", () => {
  test("the allowed topics of a Produce are written, and the denial says what is missing", async () => {
    await fixture.setAcls([allow(onTopic("WRITE"))]);
    const { responses } = (await fixture.send("Produce", produce("hidden", "t")))!;
    const errorMessage = 'User:ANONYMOUS is not allowed to WRITE topic "hidden"';
    expect(responses).toMatchObject([
      { name: "t", partitionResponses: [{ errorCode: 0, baseOffset: 0 }] },
      {
        name: "hidden",
        partitionResponses: [{ errorCode: 29, errorMessage, currentLeader: { leaderId: -1 } }],
      },
    ]);
    expect([await endOf("t"), await endOf("hidden")]).toEqual([1, 0]);
    expect(await fixture.send("Produce", { ...produce("hidden"), acks: 0 })).toBeNull();
  });

  test("the allowed topics of a Produce are acknowledged if the handler answers at once", async () => {
    await fixture.setAcls([allow(onTopic("WRITE"))]);
    const response = await fixture.send("Produce", { ...produce("hidden", "t"), acks: 1 });
    expect(await endOf("t")).toBe(1);
    expect(response!.responses.map(errorsIn)).toEqual([[], [refused]]);
  });

  test("a Produce is appended before the gate returns, so its buffer can be reused", async () => {
    await fixture.setAcls([allow(onTopic("WRITE"))]);
    const replica = fixture.node.brokerServer!.replicas.partition(fixture.topicId("t"), 0)!;
    const append = vi.spyOn(replica, "append");
    const responses = [produce("t"), produce("hidden", "t")].map((body) =>
      fixture.begun("Produce", body, anonymous),
    );
    expect(append).toHaveBeenCalledTimes(2);
    await fixture.world.run(Promise.all(responses));
  });

  test("writing an internal topic needs ALTER on the cluster, whatever the client id", async () => {
    const context = { ...anonymous, clientId: "__admin_client" };
    await fixture.setAcls([allow(onTopic("WRITE", "*"))]);
    const response = await fixture.call("Produce", produce("__consumer_offsets"), context);
    expect(errorsIn(response)).toEqual(["CLUSTER_AUTHORIZATION_FAILED"]);
  });

  test("one refused topic adds no partition to a transaction", async () => {
    await fixture.setAcls([allow(onId("WRITE")), allow(onTopic("WRITE"))]);
    const init = await fixture.send("InitProducerId", { transactionalId: "x", transactionTimeoutMs: 60_000 });
    const added = await fixture.send("AddPartitionsToTxn", {
      v3AndBelowTransactionalId: "x",
      v3AndBelowProducerId: init!.producerId,
      v3AndBelowTopics: ["t", "hidden"].map((name) => ({ name, partitions: [0] })),
    });
    expect(errorsIn(added)).toEqual(["OPERATION_NOT_ATTEMPTED", refused]);
    const { transactionStates } = await fixture.call("DescribeTransactions", { transactionalIds: ["x"] });
    expect(transactionStates[0]!.topics).toEqual([]);
  });

  test("a fetch session is checked on every request, and belongs to its principal", async () => {
    await fixture.setAcls([allow(onTopic("READ")), allow(onTopic("READ"), "User:other")]);
    const { sessionId } = (await fixture.send("Fetch", { ...fetchOf("t"), sessionEpoch: 0 }))!;
    const other = { principal: "User:other" };
    const stolen = await fixture.call("Fetch", { sessionId, sessionEpoch: 1 }, other);
    expect(errorsIn(stolen)).toEqual(["FETCH_SESSION_ID_NOT_FOUND"]);
    await fixture.call("Fetch", { sessionId, sessionEpoch: -1 }, other);
    expect(errorsIn(await fixture.send("Fetch", { sessionId, sessionEpoch: 1 }))).toEqual([]);

    await fixture.setAcls([]);
    await fixture.call("Produce", produce("t"));
    const { responses } = (await fixture.send("Fetch", { sessionId, sessionEpoch: 2 }))!;
    expect(responses[0]!.partitions).toMatchObject([
      { errorCode: 29, highWatermark: -1, records: { length: 0 } },
    ]);
  });

  test("a waiting fetch gets no records that were written after its ACL was deleted", async () => {
    await fixture.setAcls([allow(onTopic("READ"))]);
    const waiting = fixture.begun("Fetch", { ...fetchOf("t"), maxWaitMs: 30_000 }, anonymous);
    await fixture.setAcls([]);
    await fixture.call("Produce", produce("t"));
    expect(errorsIn(await fixture.world.run(waiting))).toEqual([refused]);
  });

  test("an ACL for one host does not apply to another, cached or not", async () => {
    await fixture.setAcls([{ ...allow(onTopic("WRITE")), host: "10.0.0.1" }]);
    const errors = [];
    for (const host of ["10.0.0.1", "10.0.0.2", "::ffff:10.0.0.1", "10.0.0.2"])
      errors.push(
        errorsIn(await fixture.call("Produce", produce("t"), { ...anonymous, clientHost: `/${host}` })),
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
    const response = await fixture.call("ConsumerGroupHeartbeat", body, { principal });
    expect(errorsIn(response)).toEqual([]);
    epochs.set(memberId, response.memberEpoch);
  }

  async function group(): Promise<{ epoch: number; topics: string[] }> {
    const { groupEpoch, members } = (await fixture.call("ConsumerGroupDescribe", { groupIds: ["g"] }))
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
      await fixture.setAcls(acls);
      await fixture.pass(1_100);
      await heartbeat("a", anonymousPrincipal);
      expect((await group()).topics).toEqual(topics);
    }
  });

  test("members with different rights do not rebalance forever, and leaving reveals nothing", async () => {
    await fixture.setAcls([allow(onGroup("READ")), allow(onTopic("READ"))]);
    await heartbeat("a", anonymousPrincipal);
    await heartbeat("b", admin);
    const before = await group();
    for (let round = 0; round < 3; round++) {
      await fixture.pass(1_100);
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
    await fixture.setAcls(visible);
    const denied = await fixture.send("ConsumerGroupDescribe", { groupIds: ["g"] });
    expect(denied!.groups).toMatchObject([{ groupId: "g", errorCode: 29, members: [] }]);
    expect(JSON.stringify(denied)).not.toContain("hidden");
    await fixture.setAcls([...visible, allow(onTopic("DESCRIBE", "hidden"))]);
    const { groups } = (await fixture.send("ConsumerGroupDescribe", { groupIds: ["g"] }))!;
    expect(groups[0]!.members[0]!.subscribedTopicNames).toEqual(["hidden", "t"]);
  });
});

describe("modes", () => {
  test("audit mode serves what it would refuse, and records the narrowest missing right", async () => {
    await setMode("audit");
    expect(errorsIn(await fixture.send("Produce", produce("t")))).toEqual([]);
    const topics = [{ name: "new", numPartitions: 1, replicationFactor: 1 }];
    expect(errorsIn(await fixture.send("CreateTopics", { topics }))).toEqual([]);
    expect((await fixture.send("Metadata", { topics: null }))!.topics.map(({ name }) => name)).toContain(
      "hidden",
    );
    expect(fixture.denials("wouldDeny")).toEqual([onTopic("WRITE"), onTopic("CREATE", "new")]);
    expect(fixture.denials()).toEqual([]);
    await setMode("enforce");
    expect(errorsIn(await fixture.send("Produce", produce("t")))).toEqual([refused]);
  });

  test("ALTER_CONFIGS alone cannot bring back audit mode by replacing all settings", async () => {
    fixture = await GateFixture.start("ottla.authorizer.mode=audit");
    await fixture.setAcls([allow(onCluster("ALTER_CONFIGS"))]);
    await setMode("enforce");
    const response = await fixture.send("AlterConfigs", {
      resources: [{ resourceType: 4, resourceName: "" }],
    });
    expect(errorsIn(response)).toEqual(["CLUSTER_AUTHORIZATION_FAILED"]);
  });

  test("without an authorizer everything is allowed, and the ACL APIs are disabled", async () => {
    fixture = await GateFixture.start("authorizer.class.name=");
    expect(errorsIn(await fixture.send("Produce", produce("t")))).toEqual([]);
    const filter = filterToFields({});
    const responses = [
      await fixture.send("DescribeAcls", filter),
      await fixture.send("CreateAcls", { creations: [{}] }),
      await fixture.send("DeleteAcls", { filters: [filter] }),
    ];
    expect(responses.map(errorsIn)).toEqual(Array(3).fill(["SECURITY_DISABLED"]));
  });

  test.each(["false", "true"])(
    "a broker that has not read the ACLs neither refuses nor serves (allow.everyone.if.no.acl.found=%s)",
    async (isOpen) => {
      fixture = await GateFixture.start(`allow.everyone.if.no.acl.found=${isOpen}`);
      await fixture.setAcls([allow(onTopic("READ")), allow(onTopic("READ", "hidden"), admin)]);
      const fetch = fetchOf("t");
      await fixture.restart();
      expect(errorsIn(await fixture.send("Produce", produce("t")))).toEqual(["NOT_LEADER_OR_FOLLOWER"]);
      expect(errorsIn(await fixture.send("Fetch", fetch))).toEqual(["NOT_LEADER_OR_FOLLOWER"]);
      expect(errorsIn(await fixture.send("ApiVersions", {}, 0))).toEqual([]);
      expect(await fixture.send("DeleteTopics", { topics: [{ name: "hidden" }] })).toBeNull();
      expect(fixture.denials()).toEqual([]);

      const waiting = fixture.begun("Metadata", { topics: [{ name: "t" }, { name: "hidden" }] }, anonymous);
      await fixture.begin();
      expect((await fixture.world.run(waiting)).topics).toMatchObject([{ errorCode: 0 }, { errorCode: 29 }]);
    },
  );
});

test("only the client's probe for node.id is refused without an audit event", async () => {
  for (const configurationKeys of [["node.id"], ["node.id", "super.users"]]) {
    const resources = [{ resourceType: 4, resourceName: "1", configurationKeys }];
    expect(errorsIn(await fixture.send("DescribeConfigs", { resources }))).toEqual([
      "CLUSTER_AUTHORIZATION_FAILED",
    ]);
    expect(fixture.denials()).toHaveLength(configurationKeys.length - 1);
  }
});

test("changes are recorded with their author, and without secrets, failures or dry runs", async () => {
  await fixture.setAcls([allow(onTopic("READ"))]);
  const topic = { numPartitions: 1, replicationFactor: 1 };
  await fixture.call("CreateTopics", { topics: [{ ...topic, name: "dry" }], validateOnly: true });
  await fixture.createTopics("t", "new");
  await fixture.call("DeleteTopics", { topics: [{ topicId: fixture.topicId("new") }] });
  await fixture.call("DeleteAcls", { filters: [filterToFields({})] });
  const credential = {
    mechanism: 1,
    iterations: 4_096,
    salt: Buffer.from("salt"),
    saltedPassword: Buffer.alloc(32),
  };
  await fixture.call("AlterUserScramCredentials", { upsertions: [{ name: "bob", ...credential }] });
  const entity = [{ entityType: "user", entityName: null }];
  await fixture.call("AlterClientQuotas", {
    entries: [{ entity, ops: [{ key: "producer_byte_rate", value: 9 }] }],
  });
  await setMode("audit");
  expect(fixture.events[0]).toMatchObject({ principal: admin, host: "10.0.0.1", api: "CreateTopics" });
  expect(fixture.events.map((event) => event.kind === "change" && event.what)).toEqual([
    "created topic new",
    "deleted topic new",
    "deleted ACL ALLOW User:ANONYMOUS from * READ TOPIC LITERAL t",
    "set credentials of user bob",
    "changed the quota of default user: producer_byte_rate=9",
    "changed settings of all brokers: ottla.authorizer.mode=audit",
  ]);
});

test("the audit log says when the mode is reset, whatever value the request carries", async () => {
  fixture = await GateFixture.start("ottla.authorizer.mode=audit");
  const allBrokers = { resourceType: 4, resourceName: "" };
  const configs = [{ name: "ottla.authorizer.mode", configOperation: 1, value: "enforce" }];
  await setMode("enforce");
  await fixture.call("IncrementalAlterConfigs", { resources: [{ ...allBrokers, configs }] });
  await setMode("enforce");
  // The resource of an unknown type is refused, so its setting must not be recorded.
  await fixture.call("AlterConfigs", {
    resources: [allBrokers, { resourceType: 8, resourceName: "", configs }],
  });
  expect(changes().slice(-3)).toEqual([
    "changed settings of all brokers: ottla.authorizer.mode (reset)",
    "changed settings of all brokers: ottla.authorizer.mode=enforce",
    "reset all settings of all brokers",
  ]);
});

test("deleted records are in the audit log even if the request does not wait for the replicas", async () => {
  await fixture.call("Produce", produce("t"));
  const replica = fixture.node.brokerServer!.replicas.partition(fixture.topicId("t"), 0)!;
  vi.spyOn(replica, "lowWatermark").mockReturnValue(0);
  const topics = [{ name: "t", partitions: [{ offset: -1 }] }];
  expect(errorsIn(await fixture.call("DeleteRecords", { topics, timeoutMs: 0 }))).toEqual([
    "REQUEST_TIMED_OUT",
  ]);
  expect(errorsIn(await fixture.call("Fetch", fetchOf("t")))).toEqual(["OFFSET_OUT_OF_RANGE"]);
  expect(changes().at(-1)).toBe("deleted records of topic t");
});
