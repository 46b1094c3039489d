// test: brokers forget what has ended, also when no further request arrives. Names are long, so that even
// a leak of only the name stands out from the noise.
import { expect, it } from "vitest";
import { realCodecs } from "../../base/real/codecs.ts";
import { buildBatch } from "../../proto/batch/build.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { encodeRequest } from "../../proto/kafka/frames.ts";
import { type Connection, smallBatch } from "../expensive/request-fixture.ts";
import { until } from "../support/until.ts";
import { ChurnFixture, succeed } from "./churn-fixture.ts";

const slow = { timeout: 180_000, concurrent: true };
const partitions = [0, 1, 2, 3, 4, 5, 6, 7];
const offsets = [{ name: "t", partitions: [{ partitionIndex: 0, committedOffset: 1 }] }];

const nameOf = (id: number, length = 1_000): string => `churn-${id}-`.padEnd(length, "x");

/** Creates the topic "t" and those of the coordinators. */
async function createTopics(fixture: ChurnFixture): Promise<void> {
  await fixture.admin.createTopics([{ name: "t", partitions: partitions.length }]);
  using connection = await fixture.connect();
  for (const keyType of [0, 1])
    await succeed(connection, "FindCoordinator", { keyType, coordinatorKeys: ["key"] });
}

function produce(connection: Connection, name: string, records: Uint8Array, more = {}): Promise<unknown> {
  const topicData = [{ name, partitionData: [{ index: 0, records }] }];
  return succeed(connection, "Produce", { acks: -1, timeoutMs: 30_000, topicData, ...more }, 9);
}

it("deleted classic groups", slow, async () => {
  await using fixture = await ChurnFixture.start();
  await createTopics(fixture);
  const protocols = [{ name: "range", metadata: new Uint8Array(10) }];
  const join = { sessionTimeoutMs: 600_000, rebalanceTimeoutMs: 600_000, protocolType: "any", protocols };
  await fixture.expectForgotten({
    count: 1_000,
    each: async (id, connection) => {
      const groupId = nameOf(id);
      const { memberId, generationId } = await succeed(connection, "JoinGroup", { ...join, groupId }, 3);
      const member = { groupId, memberId, generationId, generationIdOrMemberEpoch: generationId };
      await succeed(connection, "SyncGroup", member, 3);
      await succeed(connection, "OffsetCommit", { ...member, topics: offsets }, 8);
      await succeed(connection, "LeaveGroup", member, 2);
      await succeed(connection, "DeleteGroups", { groupsNames: [groupId] });
    },
  });
});

it("expired consumer groups, with their members and regular expressions", slow, async () => {
  await using fixture = await ChurnFixture.start();
  await createTopics(fixture);
  await fixture.expectForgotten({
    count: 1_000,
    each: async (id, connection) => {
      const member = { groupId: nameOf(id), memberId: nameOf(id) };
      const subscribedTopicRegex = `t|[${"x".repeat(1_000)}]${id}`;
      const join = { ...member, rebalanceTimeoutMs: 600_000, subscribedTopicRegex, topicPartitions: [] };
      await succeed(connection, "ConsumerGroupHeartbeat", join);
      await succeed(connection, "ConsumerGroupHeartbeat", { ...member, memberEpoch: -1 });
    },
    ended: () => until("no group is left", async () => (await fixture.admin.listGroups()).length === 0),
  });
});

it("expired producers, on their leader and their follower", slow, async () => {
  await using fixture = await ChurnFixture.start({}, 2);
  using first = await fixture.connect();
  const assignments = [{ partitionIndex: 0, brokerIds: [1, 2] }];
  const topics = [{ name: "t", numPartitions: -1, replicationFactor: -1, assignments }];
  await succeed(first, "CreateTopics", { topics, timeoutMs: 30_000 });
  const batch = { codecs: realCodecs, records: [{ key: null, value: null, timestamp: 1 }], baseSequence: 0 };
  await fixture.expectForgotten({
    count: 5_000,
    each: async (_, connection) => {
      const { producerId, producerEpoch } = await succeed(connection, "InitProducerId", {
        transactionalId: null,
      });
      await produce(connection, "t", buildBatch({ ...batch, producerId, producerEpoch }));
    },
  });
});

it("expired transactional ids", slow, async () => {
  await using fixture = await ChurnFixture.start({ "transactional.id.expiration.ms": "4000" });
  await createTopics(fixture);
  const records = [{ key: null, value: null, timestamp: 1 }];
  await fixture.expectForgotten({
    count: 1_000,
    each: async (id, connection) => {
      const transactionalId = nameOf(id);
      const init = { transactionalId, transactionTimeoutMs: 600_000 };
      const { producerId, producerEpoch } = await succeed(connection, "InitProducerId", init);
      const producer = { transactionalId, producerId, producerEpoch };
      const add = {
        v3AndBelowTransactionalId: transactionalId,
        v3AndBelowProducerId: producerId,
        v3AndBelowProducerEpoch: producerEpoch,
        v3AndBelowTopics: [{ name: "t", partitions }],
      };
      await succeed(connection, "AddPartitionsToTxn", add, 3);
      const batch = { ...producer, codecs: realCodecs, records, baseSequence: 0, isTransactional: true };
      await produce(connection, "t", buildBatch(batch), { transactionalId });
      await succeed(connection, "TxnOffsetCommit", { ...producer, groupId: "g", topics: offsets }, 5);
      await succeed(connection, "EndTxn", { ...producer, committed: true }, 3);
    },
    ended: () => until("no id is left", async () => (await fixture.admin.listTransactions()).length === 0),
  });
});

it("deleted topics, on their leader and their follower", slow, async () => {
  await using fixture = await ChurnFixture.start({}, 2);
  const assignments = [{ partitionIndex: 0, brokerIds: [1, 2] }];
  const configs = [{ name: "retention.ms", value: "-1" }];
  await fixture.expectForgotten({
    count: 400,
    // The timeline's events, and the id in the metadata's list of deleted topics.
    keptBytes: 1_000,
    each: async (id, connection) => {
      const name = nameOf(id, 20);
      const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs }];
      await succeed(connection, "CreateTopics", { topics, timeoutMs: 30_000 });
      await produce(connection, name, smallBatch());
      const wanted = [{ topic: name, partitions: [{ partition: 0, partitionMaxBytes: 1_000 }] }];
      await succeed(connection, "Fetch", { topics: wanted }, 11);
      await succeed(connection, "DeleteTopics", { topicNames: [name], timeoutMs: 30_000 }, 5);
    },
  });
  const url = `http://${fixture.running.cluster.broker(1).http}/metrics`;
  await until("their series are gone", async () => !(await (await fetch(url)).text()).includes('"churn-'));
});

it("closed connections, with their logins, quota accounts and ACL decisions", slow, async () => {
  await using fixture = await ChurnFixture.start({
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": "true",
    "quota.window.num": "2",
  });
  await fixture.admin.alterQuotas([{ entity: { clientId: null }, set: { request_percentage: 1_000 } }]);
  await fixture.expectForgotten({
    count: 1_000,
    each: async (id) => {
      using connection = await fixture.connect();
      for (let request = 0; request < 5; request++) {
        const clientId = nameOf(5 * id + request, 240);
        const body = { topics: [{ name: clientId }], allowAutoTopicCreation: false };
        const frame = encodeRequest({ api: apis.Metadata, version: 9, correlationId: 1, clientId, body });
        expect(await connection.send(frame)).not.toBeNull();
      }
    },
  });
});

it("the logins of connections that stay open", slow, async () => {
  await using fixture = await ChurnFixture.start();
  using open = new DisposableStack();
  let previous: Promise<unknown> = Promise.resolve();
  await fixture.expectForgotten({
    count: 100,
    keptBytes: 10_000,
    each: async (_id, connection) => {
      // Other responses come between two logins, so that each is written to another shared buffer.
      previous = previous.then(async () => {
        open.use(await fixture.connect());
        const body = { topics: [{ name: nameOf(0, 4_000) }], allowAutoTopicCreation: false };
        await Promise.all(Array.from({ length: 16 }, () => connection.call("Metadata", body, 9)));
      });
      await previous;
    },
  });
});

it("deleted users, with their quotas", slow, async () => {
  await using fixture = await ChurnFixture.start();
  const credential = { iterations: 4_096, salt: new Uint8Array(16), saltedPassword: new Uint8Array(32) };
  await fixture.expectForgotten({
    count: 750,
    each: async (id, connection) => {
      const user = { name: nameOf(id, 4_000), mechanism: 1 };
      await succeed(connection, "AlterUserScramCredentials", { upsertions: [{ ...user, ...credential }] });
      const entity = [{ entityType: "user", entityName: user.name }];
      for (const remove of [false, true]) {
        const ops = [{ key: "producer_byte_rate", value: 1_000, remove }];
        await succeed(connection, "AlterClientQuotas", { entries: [{ entity, ops }] });
      }
      await succeed(connection, "AlterUserScramCredentials", { deletions: [user] });
    },
  });
});
