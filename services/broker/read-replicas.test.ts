// test: consumers with a rack (KIP-392): when the leader sends them to a follower, and what a follower
// returns. With real replicas in virtual time.
import { describe, expect, it } from "vitest";
import { type ErrorName, errorName } from "../../proto/errors.ts";
import type { ResponseOf } from "../../proto/kafka/apis.ts";
import {
  type Fixture,
  fetchRequest,
  fixture,
  produceRequest,
  values,
} from "../../test/broker/broker-fixture.ts";
import { topicId } from "../../test/support/replication/virtual-cluster.ts";
import { rackAwareSelector } from "../config/broker-settings.ts";

/** Each broker has a rack of its own. */
async function racks(selector = rackAwareSelector): Promise<Fixture> {
  const made = await fixture({ overrides: [`replica.selector.class=${selector}`] });
  const { brokers } = made.image;
  made.changes = {
    brokers: new Map([...brokers].map(([id, broker]) => [id, { ...broker, rack: `rack-${id}` }])),
  };
  await made.run(made.leader.produce(produceRequest(-1, "a"), made.context()));
  await made.cluster.world.runFor(1_000);
  return made;
}

function otherId(made: Fixture): number {
  return made.leaderId === 1 ? 2 : 1;
}

function partOf(response: ResponseOf<"Fetch">): { error: ErrorName; preferred: number; values: string[] } {
  const { errorCode, preferredReadReplica } = response.responses[0]!.partitions[0]!;
  return { error: errorName(errorCode), preferred: preferredReadReplica, values: values(response) };
}

describe("a leader with a consumer in a rack", () => {
  it("sends it to the in-sync replica in that rack, at once and without records", async () => {
    const made = await racks();
    const request = { ...fetchRequest({ maxWaitMs: 60_000 }), rackId: `rack-${otherId(made)}` };
    const response = await made.run(made.leader.fetch(request, made.context()), 100);
    expect(partOf(response)).toEqual({ error: "NONE", preferred: otherId(made), values: [] });
    const atEnd = { ...fetchRequest({ maxWaitMs: 60_000, offset: 1 }), rackId: `rack-${otherId(made)}` };
    const again = await made.run(made.leader.fetch(atEnd, made.context()), 100);
    expect(partOf(again).preferred).toBe(otherId(made));
  });

  it("serves consumers in its own rack, in none, and in one without a replica", async () => {
    const made = await racks();
    for (const rackId of [`rack-${made.leaderId}`, "", "rack-9"]) {
      const response = await made.leader.fetch({ ...fetchRequest(), rackId }, made.context());
      expect(partOf(response)).toEqual({ error: "NONE", preferred: -1, values: ["a"] });
    }
  });

  it("serves consumers of versions before 11, and all consumers without the selector", async () => {
    const made = await racks();
    const rackId = `rack-${otherId(made)}`;
    const old = await made.leader.fetch({ ...fetchRequest(), rackId }, made.context({ apiVersion: 10 }));
    expect(partOf(old)).toEqual({ error: "NONE", preferred: -1, values: ["a"] });
    const plain = await racks("org.apache.kafka.common.replica.LeaderSelector");
    const response = await plain.leader.fetch({ ...fetchRequest(), rackId }, plain.context());
    expect(partOf(response)).toEqual({ error: "NONE", preferred: -1, values: ["a"] });
  });

  it("sends it to no broker that is fenced or lacks the consumer's listener", async () => {
    const made = await racks();
    const id = otherId(made);
    const request = { ...fetchRequest(), rackId: `rack-${id}` };
    const broker = made.image.brokers.get(id)!;
    for (const change of [{ fenced: true }, { listeners: [] }]) {
      made.changes = { brokers: new Map([...made.image.brokers, [id, { ...broker, ...change }]]) };
      expect(partOf(await made.leader.fetch(request, made.context()))).toMatchObject({ preferred: -1 });
    }
  });

  it("checks the position before it sends a consumer to a follower", async () => {
    const made = await racks();
    const request = { ...fetchRequest({ offset: 7 }), rackId: `rack-${otherId(made)}` };
    expect(partOf(await made.leader.fetch(request, made.context()))).toMatchObject({
      error: "OFFSET_OUT_OF_RANGE",
      preferred: -1,
    });
  });
});

describe("a follower", () => {
  it("returns committed records, and waits for more", async () => {
    const made = await racks();
    expect(partOf(await made.other.fetch(fetchRequest(), made.context()))).toEqual({
      error: "NONE",
      preferred: -1,
      values: ["a"],
    });
    const waiting = made.other.fetch(fetchRequest({ offset: 1, maxWaitMs: 60_000 }), made.context());
    await made.run(made.leader.produce(produceRequest(-1, "b"), made.context()));
    expect(partOf(await made.run(waiting, 1_000))).toMatchObject({ values: ["b"] });
  });

  it("serves Kafka's replica verification tool, which compares all replicas", async () => {
    const made = await racks();
    const request = { ...fetchRequest(), replicaState: { replicaId: -2, replicaEpoch: -1 } };
    request.topics[0]!.topicId = topicId;
    for (const broker of made.brokers.values()) {
      const response = await broker.fetch(request, made.context({ apiVersion: 18 }));
      expect(partOf(response)).toEqual({ error: "NONE", preferred: -1, values: ["a"] });
      expect(response.responses[0]!.partitions[0]!.highWatermark).toBe(1);
    }
  });

  it("never returns records that are not committed", async () => {
    const made = await racks();
    const { cluster } = made;
    const third = [1, 2, 3].find((id) => id !== made.leaderId && id !== otherId(made))!;
    // The third replica is in sync but gets no records: nothing is committed without it.
    cluster.blackHoles.add(`${third}>${made.leaderId}`);
    void made.leader.produce(produceRequest(1, "not yet"), made.context());
    await cluster.world.runFor(200);
    const replica = cluster.nodes[otherId(made) - 1]!.replicas!.partition(topicId, 0)!;
    expect(replica.logEndOffset).toBe(2);
    const response = await made.other.fetch(fetchRequest({ offset: 1 }), made.context());
    expect(partOf(response)).toEqual({ error: "NONE", preferred: -1, values: [] });
  });

  it("refuses consumers with another leader epoch, and of versions before 11", async () => {
    const made = await racks();
    const epoch = made.image.topics.get(topicId)!.partitions[0]!.leaderEpoch;
    const errorOfFetch = async (
      change: { currentLeaderEpoch?: number },
      apiVersion = 11,
    ): Promise<ErrorName> =>
      partOf(await made.other.fetch(fetchRequest(change), made.context({ apiVersion }))).error;
    expect(await errorOfFetch({ currentLeaderEpoch: epoch + 1 })).toBe("UNKNOWN_LEADER_EPOCH");
    expect(await errorOfFetch({ currentLeaderEpoch: epoch })).toBe("NONE");
    expect(await errorOfFetch({}, 10)).toBe("NOT_LEADER_OR_FOLLOWER");
  });
});
