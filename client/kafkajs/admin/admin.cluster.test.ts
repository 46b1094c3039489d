// test: runs the same admin calls on kafkajs and on the replacement, and compares their results and errors.
import { randomUUID } from "node:crypto";
import original, { type Admin, type KafkaConfig } from "kafkajs";
import { afterAll, beforeAll, expect, it } from "vitest";
import { describeOnClusters } from "../../../test/conformance/cluster-kinds.ts";
import { until } from "../../../test/support/until.ts";
import { Cluster } from "../../../testing/index.ts";
import { Admin as NativeAdmin } from "../../index.ts";
import { Kafka } from "../kafka.ts";

interface Stage {
  readonly admin: Admin;
  /** Always kafkajs, for setting the scene. */
  readonly helper: original.Kafka;
  /** A name that no other run uses, for a topic and a group. */
  readonly name: string;
  /** Records the result or error of a call. */
  see(call: Promise<unknown>): Promise<void>;
}

const quiet = {
  logLevel: original.logLevel.NOTHING,
  retry: { retries: 8, initialRetryTime: 20, maxRetryTime: 100 },
};
const createPartitioner = original.Partitioners.DefaultPartitioner;

function plain(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(plain);
  if (Buffer.isBuffer(value)) return `bytes ${value.toString("latin1")}`;
  if (typeof value !== "object" || value === null) return value;
  const errorFields =
    "name message retriable type code topic partition retryCount errors groups partitions cause";
  const fields = value instanceof Error ? errorFields.split(" ") : Object.keys(value);
  return Object.fromEntries(fields.map((field) => [field, plain(Reflect.get(value, field))]));
}

/** Runs the program with each implementation, and resolves with what both saw. */
async function compare(config: KafkaConfig, program: (stage: Stage) => Promise<void>): Promise<unknown[]> {
  const [expected, actual] = await Promise.all(
    [original.Kafka, Kafka].map(async (Implementation) => {
      const admin = new Implementation({ ...quiet, ...config }).admin();
      const name = `admin-${randomUUID()}`;
      const seen: unknown[] = [];
      const see = async (call: Promise<unknown>): Promise<void> => {
        const outcome = await call.catch((error) => ({ error }));
        const text = JSON.stringify(plain(outcome)) ?? '"undefined"';
        seen.push(JSON.parse(text.replaceAll(name, "NAME")));
      };
      const helper = new original.Kafka({ ...quiet, ...config });
      await admin.connect();
      await program({ admin, helper, name, see }).finally(admin.disconnect);
      return seen;
    }),
  );
  expect(actual).toEqual(expected);
  return actual!;
}

async function produce({ helper, name }: Stage, partition: number, timestamps: number[]): Promise<void> {
  const producer = helper.producer({ createPartitioner });
  await producer.connect();
  const messages = timestamps.map((timestamp) => ({ partition, value: "a", timestamp: String(timestamp) }));
  await producer.send({ topic: name, messages }).finally(producer.disconnect);
}

describeOnClusters("without faults", {}, ({ name: kind, start }) => {
  let cluster: Awaited<ReturnType<typeof start>>;
  let config: KafkaConfig;
  let brokerIds: number[];

  beforeAll(async () => {
    cluster = await start({ brokers: 3 });
    config = { brokers: cluster.bootstrap.split(",") };
    const admin = new Kafka(config).admin();
    brokerIds = (await admin.describeCluster()).brokers.map(({ nodeId }) => nodeId).sort();
    await admin.describeGroups(["starts-the-coordinators"]).finally(admin.disconnect);
  });
  afterAll(() => cluster?.stop());

  /** The leaders are fixed, and in descending order. kafkajs' own wait for them fails if a broker lags. */
  const create = async ({ admin, name }: Stage, partitions: number): Promise<boolean> => {
    const replicaAssignment = Array.from({ length: partitions }, (_, partition) => ({
      partition,
      replicas: [brokerIds.at(-1 - (partition % brokerIds.length))!],
    }));
    const configEntries = [{ name: "retention.ms", value: "-1" }];
    const topics = [{ topic: name, replicaAssignment, configEntries }];
    const isCreated = await admin.createTopics({ topics, waitForLeaders: false });
    await using native = new NativeAdmin({ bootstrap: config.brokers as string[] });
    await native.waitForTopic(name);
    // Brokers announce a leader before it serves requests.
    await native.listOffsets({ topic: name, at: "latest" });
    return isCreated;
  };

  it("creates, grows and deletes topics", async () => {
    const seen = await compare(config, async (stage) => {
      const { admin, name, see } = stage;
      const partitions = async () =>
        (await admin.fetchTopicMetadata({ topics: [name] })).topics[0]!.partitions.sort(
          (one, other) => one.partitionId - other.partitionId,
        );
      await see(admin.createTopics({ topics: [{ topic: name }], validateOnly: true, waitForLeaders: false }));
      await see(admin.fetchTopicMetadata({ topics: [name] }));
      await see(create(stage, 2));
      await see(create(stage, 2));
      await see(
        admin.createTopics({ topics: [{ topic: `${name}-z`, replicationFactor: 9 }, { topic: name }] }),
      );
      await see(admin.createTopics({ topics: [{ topic: "no spaces" }], timeout: "9000" as never }));
      await see(admin.createTopics({ topics: [] }));
      await see(partitions());
      await see(admin.listTopics().then((names) => names.includes(name)));
      await see(admin.fetchTopicMetadata().then(({ topics }) => topics.some((topic) => topic.name === name)));
      for (const topic of [name, `${name}-z`])
        await see(admin.createPartitions({ topicPartitions: [{ topic, count: 1 }] }));
      await see(admin.createPartitions({ topicPartitions: [{ topic: name, count: 9 }], validateOnly: true }));
      const growth = { topic: name, count: "3" as never, assignments: [[brokerIds[0]!]] };
      await see(admin.createPartitions({ topicPartitions: [growth] }));
      await see(until("the topic has grown", async () => (await partitions())[2]));
      await see(admin.deleteTopics({ topics: [name] }));
      await see(admin.deleteTopics({ topics: [name] }));
      const { brokers, controller, clusterId } = await admin.describeCluster();
      brokers.sort((one, other) => one.nodeId - other.nodeId);
      await see(Promise.resolve([brokers, clusterId, brokerIds.includes(controller!)]));
    });
    expect(seen.slice(2, 5)).toMatchObject([true, false, { error: { name: "KafkaJSAggregateError" } }]);
  });

  it("looks up offsets and deletes records", async () => {
    const seen = await compare(config, async (stage) => {
      const { admin, helper, name, see } = stage;
      await see(admin.fetchTopicOffsets(name));
      await create(stage, 3);
      await produce(stage, 0, [1_000, 2_000, 3_000]);
      const producer = helper.producer({ createPartitioner, transactionalId: name, retry: { retries: 50 } });
      await producer.connect();
      const transaction = await producer.transaction();
      await transaction.send({ topic: name, messages: [{ partition: 1, value: "uncommitted" }] });
      // On one broker, the order is the broker's.
      const ordered = async (call: Promise<{ partition: number }[]>) =>
        kind === "Ottla" ? await call : (await call).sort((one, other) => one.partition - other.partition);
      await see(ordered(admin.fetchTopicOffsets(name)));
      for (const at of [undefined, 0, 1_500, "2500", new Date(1_500), 9e15, -2])
        await see(ordered(admin.fetchTopicOffsetsByTimestamp(name, at as number)));
      for (const [partition, offset] of [
        [0, "1"],
        [0, "0"],
        [0, "99"],
        [7, "1"],
        [0, "-1"],
      ] as const) {
        await see(admin.deleteTopicRecords({ topic: name, partitions: [{ partition, offset }] }));
        await see(ordered(admin.fetchTopicOffsets(name)));
      }
      await transaction.abort().finally(producer.disconnect);
    });
    expect(seen.at(-1)).toContainEqual({ partition: 0, offset: "3", high: "3", low: "3" });
  });

  it("stores and resolves offsets", async () => {
    const seen = await compare(config, async (stage) => {
      const { admin, name, see } = stage;
      await see(admin.fetchOffsets({ groupId: name, topics: [name] }));
      await see(admin.resetOffsets({ groupId: name, topic: name, earliest: true }));
      await create(stage, 11);
      await produce(stage, 0, [1, 2, 3]);
      await see(admin.fetchOffsets({ groupId: name }));
      await see(admin.fetchOffsets({ groupId: name, topics: [name] }));
      // kafkajs takes five seconds for each change, so they run side by side.
      const set = (groupId: string, ...offsets: [number, unknown][]) => {
        const partitions = offsets.map(([partition, offset]) => ({ partition, offset: offset as string }));
        return admin.setOffsets({ groupId, topic: name, partitions });
      };
      const groups = ["earliest", "latest", "set", "new", "reset"].map((suffix) => `${name}-${suffix}`);
      // Both sides resolve a -2 that the replacement has stored.
      const other = new Kafka(config).admin();
      await other
        .resetOffsets({ groupId: groups[4]!, topic: name, earliest: true })
        .finally(other.disconnect);
      await see(
        Promise.all([
          admin.resetOffsets({ groupId: groups[0]!, topic: name, earliest: true }),
          admin.resetOffsets({ groupId: groups[1]!, topic: name, earliest: false }),
          set(groups[2]!, [0, "1"], [0, 2], [1, "-2"], [2, 99n], [50, "1"]),
          ...groups
            .slice(3)
            .map((groupId) => admin.fetchOffsets({ groupId, topics: [name], resolveOffsets: true })),
        ]),
      );
      for (const groupId of groups) await see(admin.fetchOffsets({ groupId, topics: [name] }));
    });
    const fetched = seen.slice(-5) as Awaited<ReturnType<Admin["fetchOffsets"]>>[];
    const firstOffsets = fetched.map((topics) => topics[0]!.partitions[0]!.offset);
    expect(firstOffsets).toEqual(["-2", "-1", "2", "3", "0"]);
  });

  it("describes, lists and deletes groups, and leaves the offsets of a running one alone", async () => {
    const seen = await compare(config, async (stage) => {
      const { admin, helper, name, see } = stage;
      await create(stage, 1);
      await see(admin.describeGroups([name]));
      await see(admin.deleteGroups([name]));
      const consumer = helper.consumer({ groupId: name, maxWaitTimeInMs: 50 });
      await consumer.subscribe({ topic: name });
      await consumer.run({ eachMessage: async () => {} });
      await consumer.commitOffsets([{ topic: name, partition: 0, offset: "0", metadata: "a note" }]);
      const { groups } = await admin.describeGroups([name]);
      for (const member of groups[0]!.members) member.memberId = typeof member.memberId;
      await see(Promise.resolve(groups));
      await see(admin.listGroups().then((all) => all.groups.filter(({ groupId }) => groupId === name)));
      await see(admin.fetchOffsets({ groupId: name }));
      await see(admin.fetchOffsets({ groupId: name, resolveOffsets: true }));
      await see(admin.resetOffsets({ groupId: name, topic: name, earliest: true }));
      await see(admin.deleteGroups([name]));
      await consumer.disconnect();
      await see(admin.deleteGroups([]));
      await see(admin.deleteGroups([name]));
    });
    expect(seen.at(-1)).toEqual([{ groupId: "NAME", errorCode: 0 }]);
  });

  it("describes and replaces settings", async () => {
    const seen = await compare(config, async (stage) => {
      const { admin, name, see } = stage;
      const topic = { type: original.ConfigResourceTypes.TOPIC, name };
      const broker = { type: original.ConfigResourceTypes.BROKER, name: String(brokerIds[0]) };
      const read = (resource: typeof topic, includeSynonyms: boolean, configNames?: string[]) =>
        admin.describeConfigs({ resources: [{ ...resource, configNames: configNames! }], includeSynonyms });
      const alter = (value: string, validateOnly: boolean) => {
        const configEntries = [{ name: "cleanup.policy", value }];
        return admin.alterConfigs({ resources: [{ ...topic, configEntries }], validateOnly });
      };
      await see(read(topic, false));
      await create(stage, 1);
      await see(alter("nonsense", false));
      await see(alter("compact", true));
      await see(read(topic, false, []));
      await see(read(broker, true, ["num.partitions"]));
      await see(read({ ...broker, name: "99" }, false));
      await see(alter("compact", false));
      await see(
        until("the setting has changed", async () => {
          const { resources } = await read(topic, true, ["cleanup.policy", "retention.ms"]);
          const entries = resources[0]!.configEntries;
          return entries.some(({ configValue }) => configValue === "compact") && entries;
        }),
      );
    });
    expect(seen.at(-1)).toContainEqual(
      expect.objectContaining({ configName: "retention.ms", isDefault: true }),
    );
  });

  it("reports reassignments that are refused", async () => {
    const seen = await compare(config, async (stage) => {
      const { admin, name, see } = stage;
      await create(stage, 1);
      for (const [partition, broker] of [
        [0, 99],
        [5, brokerIds[0]!],
        [0, brokerIds.at(-1)!],
      ] as const) {
        const partitionAssignment = [{ partition, replicas: [broker] }];
        await see(admin.alterPartitionReassignments({ topics: [{ topic: name, partitionAssignment }] }));
      }
      await see(admin.listPartitionReassignments({ topics: [{ topic: name, partitions: [0] }] }));
    });
    expect(seen[0]).toMatchObject({
      error: { errors: [{ type: "INVALID_REPLICA_ASSIGNMENT", partition: 0 }] },
    });
  });

  it("connects by itself, also after a disconnect, and reports only explicit calls", async () => {
    const { connect, disconnect, describeCluster, on, events } = new Kafka(config).admin();
    const types: string[] = [];
    for (const name of [events.CONNECT, events.DISCONNECT]) on(name, ({ type }) => void types.push(type));
    for (const step of [describeCluster, disconnect, describeCluster, connect, disconnect]) await step();
    expect(types).toEqual(["admin.disconnect", "admin.connect", "admin.disconnect"]);
  });

  it("differs from kafkajs where that fails needlessly or drops data", async () => {
    const admin = new Kafka({ ...quiet, ...config }).admin();
    const name = `admin-${randomUUID()}`;
    const topics = [{ topic: name, numPartitions: 2, replicationFactor: 1 }];
    // kafkajs waits for the leaders of a topic that it has only validated.
    expect(await admin.createTopics({ topics, validateOnly: true })).toBe(true);
    expect(await admin.createTopics({ topics })).toBe(true);
    // kafkajs needs an earlier call to have loaded the topic's metadata.
    await admin.deleteTopicRecords({ topic: name, partitions: [{ partition: 0, offset: "0" }] });
    // kafkajs ignores a partition that is a string.
    const set = (partition: unknown, offset: unknown) =>
      admin.setOffsets({ groupId: name, topic: name, partitions: [{ partition, offset } as never] });
    await set("1", "7");
    await set(null, "7");
    await expect(set("a", "7")).rejects.toThrow("Invalid partition, expected a number received a");
    await expect(set(0, "")).rejects.toThrow("Invalid offset, expected a long received ");
    await expect(set(0, "-3")).rejects.toThrow("Offset must not be a negative number");
    expect(await admin.fetchOffsets({ groupId: name }).finally(admin.disconnect)).toEqual([
      { topic: name, partitions: [{ partition: 1, offset: "7", metadata: null }] },
    ]);
  });
});

it("manages ACLs, and reports what they deny", async () => {
  await using cluster = await Cluster.start({ brokers: 1, secure: true });
  const configOf = ({ bootstrap, ssl, sasl }: Cluster["connection"]) =>
    ({ brokers: bootstrap.split(","), ssl, sasl }) as KafkaConfig;
  const entry = { resourceType: 2, resourcePatternType: 4, host: "*", operation: 3, permissionType: 3 };
  const seen = await compare(configOf(cluster.connection), async ({ admin, name, see }) => {
    const acl = { ...entry, resourceName: name, principal: "User:shop" };
    const filter = {
      resourceType: 1,
      resourceName: name,
      resourcePatternType: 1,
      operation: 1,
      permissionType: 1,
    };
    await see(admin.createAcls({ acl: [{ ...acl, operation: 1 }] }));
    await see(admin.createAcls({ acl: [acl] }));
    await see(admin.describeAcls(filter));
    await see(admin.deleteAcls({ filters: [filter, { ...filter, principal: "User:nobody" }] }));
    await see(admin.describeAcls(filter));
  });
  expect(seen[2]).toMatchObject({
    resources: [{ resourcePatternType: 4, acls: [{ principal: "User:shop" }] }],
  });

  const denied = await compare(configOf(await cluster.addUser("guest")), async ({ admin, name, see }) => {
    await see(admin.createAcls({ acl: [{ ...entry, resourceName: name, principal: "User:guest" }] }));
    await see(admin.describeAcls(entry));
    await see(admin.deleteAcls({ filters: [entry] }));
    await see(admin.createTopics({ topics: [{ topic: name }] }));
    await see(admin.deleteTopics({ topics: [name] }));
    await see(admin.fetchTopicOffsets(name));
    await see(admin.alterPartitionReassignments({ topics: [] }));
    await see(admin.listPartitionReassignments({}));
    for (const call of [admin.describeGroups, admin.deleteGroups])
      await see(call([name]).catch(({ name, message }) => ({ error: { name, message } })));
  });
  for (const outcome of denied) expect(outcome).toHaveProperty("error");
});

it("survives the loss of a broker, lists the moves that wait for it, and gives up without any", async () => {
  await using cluster = await Cluster.start({ brokers: 3 });
  const config = { ...quiet, brokers: cluster.bootstrap.split(",") };
  const admin = new Kafka(config).admin({ retry: { retries: 100 } });
  const reference = new original.Kafka(config).admin({ retry: { retries: 100 } });
  await admin.createTopics({
    topics: [{ topic: "orders", replicaAssignment: [{ partition: 0, replicas: [1, 2] }] }],
  });
  await admin.resetOffsets({ groupId: "billing", topic: "orders", earliest: true });
  await cluster.broker(1).kill();
  expect(await admin.fetchOffsets({ groupId: "billing", resolveOffsets: true })).toEqual([
    { topic: "orders", partitions: [{ partition: 0, offset: "0", metadata: null }] },
  ]);
  const partitionAssignment = [{ partition: 0, replicas: [1] }];
  await admin.alterPartitionReassignments({ topics: [{ topic: "orders", partitionAssignment }] });
  const moves = await admin.listPartitionReassignments({});
  expect(moves.topics).toHaveLength(1);
  expect(moves).toEqual(await reference.listPartitionReassignments({}).finally(reference.disconnect));

  const impatient = new Kafka(config).admin({ retry: { retries: 1 } });
  await impatient.connect();
  await Promise.all([2, 3].map((id) => cluster.broker(id).kill()));
  await expect(impatient.listTopics().finally(impatient.disconnect)).rejects.toMatchObject({
    name: "KafkaJSNumberOfRetriesExceeded",
    retryCount: 1,
    cause: { name: "KafkaJSConnectionError" },
  });
  await admin.disconnect();
});

it("ends a call that is waiting to retry when it disconnects", async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  const retrying = Promise.withResolvers<void>();
  const logCreator = () => (entry: original.LogEntry) => {
    if (entry.log.message === "Could not delete topics") retrying.resolve();
  };
  const kafka = new Kafka({ brokers: [cluster.bootstrap], logCreator });
  const admin = kafka.admin({ retry: { initialRetryTime: 3_600_000 } });
  const outcome = admin.deleteTopics({ topics: ["missing"] }).catch((error) => error);
  await retrying.promise;
  await admin.disconnect();
  expect(await outcome).toMatchObject({ type: "UNKNOWN_TOPIC_OR_PARTITION" });
});
