// test: the first writes of a transaction to a partition, while the coordinator of the transaction is asked:
// their order, their records, and what happens to them when it refuses or the partition changes meanwhile.
import { describe, expect, it } from "vitest";
import { ErrorCode, type ErrorName } from "../../../proto/errors.ts";
import type { ResponseOf } from "../../../proto/kafka/apis.ts";
import type { TxnPartitionsRequest } from "../../../proto/peer/peer-api.ts";
import {
  type BatchOptions,
  clientBatch,
  type Fixture,
  fetchRequest,
  fixture,
  produced,
  requestOf,
  values,
} from "../../../test/broker/broker-fixture.ts";
import { topicId } from "../../../test/support/replication/virtual-cluster.ts";

const producer = { producerId: 7, producerEpoch: 2 };

interface PendingRequest {
  readonly request: TxnPartitionsRequest;
  readonly respond: (error: ErrorName) => void;
}

/** The test answers as the coordinator. */
async function fixtureWithCoordinator(): Promise<{ made: Fixture; requests: PendingRequest[] }> {
  const made = await fixture();
  const requests: PendingRequest[] = [];
  made.confirm = (request) =>
    new Promise((resolve) => {
      const respond = (error: ErrorName): void => {
        const errorCode = ErrorCode[error];
        resolve(request.partitions.map((at) => ({ ...at, errorCode, errorMessage: `it says ${error}` })));
      };
      requests.push({ request, respond });
    });
  return { made, requests };
}

function write(made: Fixture, baseSequence: number, options: BatchOptions & { apiVersion?: number } = {}) {
  const records = clientBatch(`v${baseSequence}`, {
    ...producer,
    baseSequence,
    isTransactional: true,
    ...options,
  });
  const topicData = [{ name: "flights", partitionData: [{ index: 0, records }] }];
  const request = requestOf("Produce", { transactionalId: "t", acks: 1, topicData });
  const context = made.context({ apiVersion: options.apiVersion ?? 12 });
  const response = Promise.resolve(made.leader.produce(request, context));
  return { records, response, error: response.then((result) => produced(result).error) };
}

async function stored(made: Fixture): Promise<string[]> {
  await made.cluster.world.runFor(200);
  return values(await made.leader.fetch(fetchRequest(), made.context()));
}

describe("the first writes of a transaction", () => {
  it("wait for one answer of the coordinator, and are then appended in their order", async () => {
    const { made, requests } = await fixtureWithCoordinator();
    const writes = [0, 1, 2].map((sequence) => write(made, sequence));
    await made.cluster.world.runFor(50);
    expect(await stored(made)).toEqual([]);
    const partitions = [{ topic: "flights", partition: 0 }];
    expect(requests.map(({ request }) => request)).toEqual([
      { transactionalId: "t", ...producer, verifyOnly: false, partitions },
    ]);
    requests[0]!.respond("NONE");
    expect(await Promise.all(writes.map(({ error }) => error))).toEqual(["NONE", "NONE", "NONE"]);
    expect(await write(made, 3).error).toBe("NONE");
    expect(await stored(made)).toEqual(["v0", "v1", "v2", "v3"]);
    expect(requests).toHaveLength(1);
  });

  it("keep their records when the caller reuses the buffer", async () => {
    const { made, requests } = await fixtureWithCoordinator();
    const { records, error } = write(made, 0);
    records.fill(0);
    requests[0]!.respond("NONE");
    expect(await error).toBe("NONE");
    expect(await stored(made)).toEqual(["v0"]);
  });

  it("are refused at once by a busy follower, which could be the leader in its next turn", async () => {
    const { made } = await fixtureWithCoordinator();
    const records = clientBatch("v", { ...producer, baseSequence: 0, isTransactional: true });
    const topicData = [{ name: "flights", partitionData: [{ index: 0, records }] }];
    const turns = { isOver: true, mapLater: () => Promise.reject(new Error("it waited for a turn")) };
    const request = requestOf("Produce", { transactionalId: "t", acks: 1, topicData });
    const [, follower] = [...made.brokers].find(([id]) => id !== made.leaderId)!;
    const response = await follower.produce(request, { ...made.context({ apiVersion: 12 }), turns });
    expect(produced(response).error).toBe("NOT_LEADER_OR_FOLLOWER");
  });

  it("are only verified before version 12, because the client adds the partition", async () => {
    const { made, requests } = await fixtureWithCoordinator();
    const { error } = write(made, 0, { apiVersion: 11 });
    expect(requests[0]!.request.verifyOnly).toBe(true);
    requests[0]!.respond("NONE");
    expect(await error).toBe("NONE");
  });

  it("fail as the coordinator says, and the next one asks again", async () => {
    const { made, requests } = await fixtureWithCoordinator();
    const expected: [ErrorName, ErrorName][] = [
      ["TRANSACTION_ABORTABLE", "TRANSACTION_ABORTABLE"],
      ["INVALID_PRODUCER_ID_MAPPING", "INVALID_PRODUCER_ID_MAPPING"],
      ["PRODUCER_FENCED", "INVALID_PRODUCER_EPOCH"],
      ["CONCURRENT_TRANSACTIONS", "NOT_ENOUGH_REPLICAS"],
      ["NOT_COORDINATOR", "NOT_ENOUGH_REPLICAS"],
      ["COORDINATOR_NOT_AVAILABLE", "NOT_ENOUGH_REPLICAS"],
      ["NONE", "NONE"],
    ];
    for (const [index, [returned, error]] of expected.entries()) {
      const written = write(made, 0);
      requests[index]!.respond(returned);
      expect(await written.error).toBe(error);
    }
    expect(await stored(made)).toEqual(["v0"]);
  });

  it("do not overtake one that was refused", async () => {
    const { made, requests } = await fixtureWithCoordinator();
    const refused = write(made, 0);
    requests[0]!.respond("NOT_COORDINATOR");
    expect(await refused.error).toBe("NOT_ENOUGH_REPLICAS");
    const behind = write(made, 1);
    requests[1]!.respond("NONE");
    expect(await behind.error).toBe("OUT_OF_ORDER_SEQUENCE_NUMBER");
    expect(await write(made, 0).error).toBe("NONE");
    expect(await write(made, 1).error).toBe("NONE");
    expect(await stored(made)).toEqual(["v0", "v1"]);
  });

  it("are refused if the transaction ends before the answer comes", async () => {
    const { made, requests } = await fixtureWithCoordinator();
    const { error } = write(made, 0);
    const replica = made.cluster.nodes[made.leaderId - 1]!.partition(0)!;
    replica.appendMarker({
      ...producer,
      raisesEpoch: false,
      endNumber: 0,
      coordinatorEpoch: 1,
      isCommit: false,
    });
    requests[0]!.respond("NONE");
    expect(await error).toBe("TRANSACTION_ABORTABLE");
  });

  it("go to the new leader if the partition has one when the answer comes", async () => {
    const { made, requests } = await fixtureWithCoordinator();
    const { leaderId, leader } = made;
    const { response } = write(made, 0);
    const next = leaderId === 1 ? 2 : 1;
    made.cluster.controller.moveLeader(topicId, 0, next);
    await made.cluster.world.runFor(200);
    requests[0]!.respond("NONE");
    const [refused] = (await response).responses[0]!.partitionResponses;
    expect(refused).toMatchObject({
      errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER,
      currentLeader: { leaderId: next },
    });
    // In a later leadership the coordinator is asked again, since a marker may have been written between.
    const second = write(made, 0);
    made.cluster.controller.moveLeader(topicId, 0, leaderId);
    await made.cluster.world.runFor(200);
    made.cluster.controller.moveLeader(topicId, 0, next);
    await made.cluster.world.runFor(200);
    expect(made.leader).not.toBe(leader);
    requests[1]!.respond("NONE");
    expect(await second.error).toBe("NOT_ENOUGH_REPLICAS");
  });
});

describe("a transactional batch is refused", () => {
  async function refusalOf(
    made: Fixture,
    request: Partial<Parameters<Fixture["leader"]["produce"]>[0]>,
    clientId = "c",
  ): Promise<ResponseOf<"Produce">> {
    const context = made.context({ apiVersion: 12, clientId });
    return await made.leader.produce(requestOf("Produce", { acks: 1, ...request }), context);
  }
  const records = (producerId: number): Uint8Array =>
    clientBatch("v", { producerId, producerEpoch: 0, baseSequence: 0, isTransactional: true });

  it("without a transactional id", async () => {
    const { made, requests } = await fixtureWithCoordinator();
    const topicData = [{ name: "flights", partitionData: [{ index: 0, records: records(7) }] }];
    const refused = await refusalOf(made, { topicData });
    expect(produced(refused).error).toBe("TRANSACTIONAL_ID_AUTHORIZATION_FAILED");
    expect(requests).toHaveLength(0);
  });

  it("beside one of another producer", async () => {
    const { made, requests } = await fixtureWithCoordinator();
    const partitionData = [7, 8].map((producerId) => ({ index: 0, records: records(producerId) }));
    const refused = refusalOf(made, {
      transactionalId: "t",
      topicData: [{ name: "flights", partitionData }],
    });
    await expect(refused).rejects.toMatchObject({ errorName: "INVALID_PRODUCER_ID_MAPPING" });
    expect(requests).toHaveLength(0);
    expect(await stored(made)).toEqual([]);
  });

  it("with invalid acks, or for an unknown partition, and the coordinator is not asked", async () => {
    const { made, requests } = await fixtureWithCoordinator();
    const to = (name: string, index: number) => [{ name, partitionData: [{ index, records: records(7) }] }];
    const odd = await refusalOf(made, { transactionalId: "t", acks: 5, topicData: to("flights", 0) });
    expect(produced(odd).error).toBe("INVALID_REQUIRED_ACKS");
    for (const topicData of [to("flights", 9), to("nowhere", 0)]) {
      const unknown = await refusalOf(made, { transactionalId: "t", topicData });
      expect(produced(unknown).error).toBe("UNKNOWN_TOPIC_OR_PARTITION");
    }
    expect(requests).toHaveLength(0);
  });
});
