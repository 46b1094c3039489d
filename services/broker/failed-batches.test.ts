// test: a new producer's pipelined batches, of which some fail.
import { expect, it, vi } from "vitest";
import { BrokerError } from "../../proto/errors.ts";
import {
  clientBatch,
  fetchRequest,
  fixture,
  produced,
  requestOf,
  values,
} from "../../test/broker/broker-fixture.ts";
import { topicId } from "../../test/support/replication/virtual-cluster.ts";

async function connection() {
  const made = await fixture();
  const { leader } = made;
  const context = made.context();
  const send = async (baseSequence: number, { fails = false, producerId = 7 } = {}): Promise<string> => {
    const records = clientBatch(`${producerId}-${baseSequence}`, { producerId, baseSequence });
    const topicData = [{ name: "flights", partitionData: [{ index: 0, records }] }];
    // The broker has not heard of the topic yet.
    made.changes = fails ? { topics: new Map(), topicIdsByName: new Map() } : {};
    const response = leader.produce(requestOf("Produce", { acks: -1, timeoutMs: 1500, topicData }), context);
    made.changes = {};
    return produced(await made.run(response)).error;
  };
  const stored = async () => values(await made.run(leader.fetch(fetchRequest(), made.context())));
  return { made, send, stored };
}

it("no batch is stored before those that were sent ahead of it, whichever of them fail", async () => {
  const { made, send, stored } = await connection();
  const { random } = made.cluster;
  const expected: string[] = [];
  for (let producerId = 0; producerId < 40; producerId++) {
    for (let acknowledged = 0; acknowledged < 5; ) {
      // Like librdkafka, this producer takes a success for that of all earlier batches.
      for (let sequence = acknowledged; sequence < 5; sequence++)
        if ((await send(sequence, { producerId, fails: random.float() < 0.4 })) === "NONE")
          acknowledged = sequence + 1;
    }
    expected.push(...[0, 1, 2, 3, 4].map((sequence) => `${producerId}-${sequence}`));
  }
  expect(await stored()).toEqual(expected);
});

it("a producer whose failed batch went to another broker needs one retry at most", async () => {
  const { send } = await connection();
  expect([await send(5, { fails: true }), await send(9), await send(9)]).toEqual([
    "UNKNOWN_TOPIC_OR_PARTITION",
    "NOT_ENOUGH_REPLICAS",
    "NONE",
  ]);
});

it("a batch that fails after its append holds back the next, in case the log has lost it", async () => {
  const { made, send } = await connection();
  const replica = made.cluster.nodes[made.leaderId - 1]!.replicas!.partition(topicId, 0)!;
  vi.spyOn(replica, "append").mockReturnValueOnce({ end: 1, leaderEpoch: 0 } as never);
  vi.spyOn(replica, "awaitCommitted").mockRejectedValueOnce(new BrokerError("NOT_LEADER_OR_FOLLOWER"));
  expect([await send(0), await send(1), await send(0), await send(1)]).toEqual([
    "NOT_LEADER_OR_FOLLOWER",
    "NOT_ENOUGH_REPLICAS",
    "NONE",
    "NONE",
  ]);
});
