// test: every API that changes something is sent to a secured cluster at the log level "error", and must
// leave an event with its user and its resource. The APIs come from the protocol's list.
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { Admin } from "../../client/index.ts";
import { type ApiDefinition, apis, isLoginApi, type ServedApiName } from "../../proto/kafka/apis.ts";
import { isRecorded } from "../../services/security/gate/changes.ts";
import { Cluster, type ClusterConnection } from "../../testing/index.ts";
import { requestOnce } from "../../tools/operations/canary/wire.ts";
import { allow, type Body, errorsIn, onTopic } from "./gate-fixture.ts";

vi.setConfig({ testTimeout: 120_000, hookTimeout: 120_000 });

const reading = /Describe|^List|Fetch$|^(ApiVersions|FindCoordinator|OffsetForLeaderEpoch)$/;
const dailyWork = [
  ...["Produce", "MirrorAppend", "JoinGroup", "SyncGroup", "Heartbeat", "ConsumerGroupHeartbeat"],
  ...["ShareGroupHeartbeat", "ShareAcknowledge"],
  ...["InitProducerId", "AddPartitionsToTxn", "AddOffsetsToTxn", "TxnOffsetCommit", "EndTxn"],
];
const served = Object.values<ApiDefinition>(apis)
  .filter((api) => api.offered !== null && !isLoginApi(api))
  .map(({ name }) => name as ServedApiName);
const changing = served.filter((name) => !reading.test(name) && !dailyWork.includes(name));

let cluster: Cluster;
let ada: Required<ClusterConnection>;
let admin: Admin;

beforeAll(async () => {
  const settings = {
    "ottla.log.level": "error",
    "auto.create.topics.enable": true,
    "auto.leader.rebalance.enable": false,
    "broker.session.timeout.ms": 6_000,
  };
  cluster = await Cluster.start({ brokers: 4, controllers: 3, secure: true, settings });
  ada = await cluster.addUser("ada", { roles: ["admin"] });
  admin = new Admin(ada);
});
afterAll(async () => {
  await admin?.close();
  await cluster?.stop();
});

const eventsOf = (api: string) =>
  cluster.log
    .filter(({ message, fields }) => message === "audit" && fields.kind === "change" && fields.api === api)
    .map(({ fields }) => fields);
const eventually = <T>(call: () => Promise<T>): Promise<T> =>
  vi.waitFor(call, { timeout: 20_000, interval: 100 });

async function send<Name extends ServedApiName>(name: Name, body: Body<Name>, broker = cluster.broker(1)) {
  const api = apis[name] as unknown as ApiDefinition<unknown, unknown>;
  const version = apis[name].offered.max;
  return errorsIn(await requestOnce<unknown, unknown>(ada, broker.address, api, version, body));
}

const first = { topic: "orders", partition: 0 };
const orders = { type: "topic", name: "orders" } as const;
const acl = allow(onTopic("READ", "orders"), "User:bob");
const move = (replicas: number[]) => admin.alterPartitionReassignments([{ ...first, replicas }]);
let voter: Parameters<Admin["addVoter"]>[0];

/** In this order: each may need what those before it have made. */
const cases: { readonly [Name in ServedApiName]?: readonly [what: string, change: () => Promise<unknown>] } =
  {
    UnregisterBroker: [
      "unregistered broker 4",
      async () => {
        await cluster.broker(4).stop();
        await eventually(() => admin.unregisterBroker(4));
      },
    ],
    CreateTopics: [
      "created topic orders",
      () => admin.createTopics([{ name: "orders", partitions: 1, replicationFactor: 3 }]),
    ],
    Metadata: [
      "created topic implied",
      () =>
        send("Metadata", { topics: [{ name: "implied" }, { name: "orders" }], allowAutoTopicCreation: true }),
    ],
    CreatePartitions: [
      "added partitions to topic orders",
      () =>
        send("CreatePartitions", {
          topics: [{ name: "orders", count: 2, assignments: null }],
          timeoutMs: 9_000,
        }),
    ],
    IncrementalAlterConfigs: [
      "changed settings of topic orders: retention.ms",
      () => admin.alterConfigs([{ subject: orders, set: { "retention.ms": "-1" } }]),
    ],
    AlterConfigs: [
      "reset all settings of topic orders",
      () => send("AlterConfigs", { resources: [{ resourceType: 2, resourceName: "orders" }] }),
    ],
    DeleteRecords: ["deleted records of topic orders", () => admin.deleteRecords([{ ...first, before: 0 }])],
    WriteTxnMarkers: [
      "ended a transaction of producer 7 in topic orders",
      () => {
        const markers = [{ producerId: 7, topics: [{ name: "orders", partitionIndexes: [0] }] }];
        return send("WriteTxnMarkers", { markers }, cluster.leaderOf("orders"));
      },
    ],

    OffsetCommit: [
      "set offsets of group billing in topic orders",
      () =>
        admin.alterGroupOffsets(
          "billing",
          [0, 1].map((partition) => ({ ...first, partition, offset: 0 })),
        ),
    ],
    OffsetDelete: [
      "deleted offsets of group billing in topic orders",
      () => admin.deleteGroupOffsets("billing", [first]),
    ],
    DeleteGroups: ["deleted group billing", () => admin.deleteGroups(["billing"])],
    LeaveGroup: [
      "removed member till-1 from group tills",
      async () => {
        const consumer = cluster.consumer({
          groupId: "tills",
          groupInstanceId: "till-1",
          offsetReset: "earliest",
        });
        await cluster.producer().send({ ...first, value: "suit" });
        await consumer.subscribe(["orders"]);
        await consumer[Symbol.asyncIterator]().next();
        await admin.removeGroupMembers("tills", { members: "all" });
        await consumer.close();
      },
    ],
    AlterShareGroupOffsets: [
      "set offsets of share group mailers in topic orders",
      () => admin.alterShareGroupOffsets("mailers", [{ ...first, offset: 0 }]),
    ],
    DeleteShareGroupOffsets: [
      "deleted offsets of share group mailers in topic orders",
      () => admin.deleteShareGroupOffsets("mailers", ["orders"]),
    ],

    CreateAcls: [
      "created ACL ALLOW User:bob from * READ TOPIC LITERAL orders",
      () => admin.createAcls([acl]),
    ],
    DeleteAcls: [
      "deleted ACL ALLOW User:bob from * READ TOPIC LITERAL orders",
      () => admin.deleteAcls([acl]),
    ],
    AlterUserScramCredentials: [
      "set credentials of user bob",
      () => admin.alterUsers([{ name: "bob", password: "hunter2", mechanisms: ["SCRAM-SHA-512"] }]),
    ],
    AlterClientQuotas: [
      "changed the quota of user bob: producer_byte_rate=9",
      () => admin.alterQuotas([{ entity: { user: "bob" }, set: { producer_byte_rate: 9 } }]),
    ],
    AlterMirrors: [
      "set the mirror state of topic copy to MIRRORING",
      () => {
        const mirror = {
          state: "MIRRORING",
          sourceClusterId: "other",
          sourceTopicId: "AAAAAAAAAAAAAAAAAAAABw",
        };
        return send("AlterMirrors", {
          topics: [{ name: "copy", mirror, numPartitions: 1, replicationFactor: 1 }],
        });
      },
    ],

    AlterPartitionReassignments: [
      "reassigned partitions of topic orders",
      async () => {
        const [topic] = await admin.describeTopics(["orders"]);
        await move(topic!.partitions[0]!.replicas.toReversed());
      },
    ],
    ElectLeaders: ["elected leaders of topic orders", () => admin.electLeaders({ partitions: [first] })],
    DeleteTopics: ["deleted topic orders", () => admin.deleteTopics(["orders"])],
    UpdateFeatures: [
      "set metadata.version to ",
      async () => {
        const { finalized } = (await admin.describeFeatures()).find(
          ({ name }) => name === "metadata.version",
        )!;
        await admin.updateFeatures([{ feature: "metadata.version", level: finalized! }]);
      },
    ],
    RemoveRaftVoter: [
      "removed voter ",
      async () => {
        const { voters, leaderId } = await admin.describeQuorum();
        voter = voters.find(({ id }) => id !== leaderId)!;
        await admin.removeVoter(voter);
      },
    ],
    AddRaftVoter: ["added voter ", () => eventually(() => admin.addVoter(voter))],
  };

test("the APIs that neither only read nor are daily work are recorded, and have a case", () => {
  expect(served.filter(isRecorded)).toEqual(changing);
  expect(Object.keys(cases).sort()).toEqual(changing.toSorted());
});

test.each(Object.entries(cases))("%s names its user and its resource", async (api, [what, change]) => {
  const before = eventsOf(api).length;
  const result = await change();
  await cluster.waitForReady();
  expect(eventsOf(api).slice(before), JSON.stringify(result)).toMatchObject([
    {
      principal: "User:ada",
      host: "127.0.0.1",
      clientId: expect.any(String),
      what: expect.stringContaining(what),
    },
  ]);
  expect(JSON.stringify(cluster.log)).not.toContain("hunter2");
});

test("each run of a command that resets offsets has its own event", async () => {
  await cluster.createTopic("replayed", { partitions: 1, replicationFactor: 1 });
  const before = eventsOf("OffsetCommit").length;
  for (const _ of [1, 2]) {
    await using own = new Admin(cluster.connection);
    for (const offset of [0, 0])
      await own.alterGroupOffsets("replays", [{ topic: "replayed", partition: 0, offset }]);
  }
  expect(eventsOf("OffsetCommit")).toHaveLength(before + 2);
});

test("a group's members commit and leave without events", async () => {
  await cluster.createTopic("work", { partitions: 1, replicationFactor: 1 });
  await cluster.producer().send({ topic: "work", value: "job" });
  const count = (): number => eventsOf("OffsetCommit").length + eventsOf("LeaveGroup").length;
  const before = count();
  const consumer = cluster.consumer({ groupId: "workers", offsetReset: "earliest" });
  await consumer.subscribe(["work"]);
  for await (const _ of consumer) break;
  await consumer.commit();
  await consumer.close();
  expect(await admin.listGroupOffsets("workers")).toHaveLength(1);
  expect(count()).toBe(before);
});
