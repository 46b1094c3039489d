// test: the responses to Produce, Fetch and ListOffsets, with real replicas in virtual time.
import { describe, expect, it } from "vitest";
import { realCodecs } from "../../base/real/codecs.ts";
import { buildBatch } from "../../proto/batch/build.ts";
import { batch, crcCoversFrom, writeInt32 } from "../../proto/batch/header.ts";
import type { BrokerApi } from "../../proto/broker-api.ts";
import { type ErrorName, errorName } from "../../proto/errors.ts";
import type { RequestOf } from "../../proto/kafka/apis.ts";
import {
  clientBatch,
  type Fixture,
  fetchRequest,
  fixture,
  produced,
  produceRequest,
  requestOf,
  values,
} from "../../test/broker/broker-fixture.ts";
import { namedBatch } from "../../test/support/replication/named-batch.ts";
import { topicId } from "../../test/support/replication/virtual-cluster.ts";

const recordCountAt = 57;

describe("produce", () => {
  it("with acks=all returns the base offset once the batch is committed", async () => {
    const made = await fixture();
    const first = made.leader.produce(produceRequest(-1, "a"), made.context());
    const second = made.leader.produce(produceRequest(-1, "b"), made.context());
    expect(produced(await made.run(first))).toEqual({ error: "NONE", baseOffset: 0 });
    expect(produced(await made.run(second))).toEqual({ error: "NONE", baseOffset: 1 });
  });

  it("with acks=1 returns at once", async () => {
    const made = await fixture();
    const response = await made.leader.produce(produceRequest(1), made.context());
    expect(produced(response)).toEqual({ error: "NONE", baseOffset: 0 });
  });

  it("with acks=1 waits for a slow disk until the batch is in the page cache", async () => {
    const made = await fixture();
    const written = Promise.withResolvers<void>();
    const log = made.cluster.nodes[made.leaderId - 1]!.log(0);
    log.whenWritten = () => written.promise;
    let result: ReturnType<typeof produced> | null = null;
    const asked = made.leader.produce(produceRequest(1), made.context());
    const answered = Promise.resolve(asked).then((response) => (result = produced(response)));
    await made.cluster.world.runFor(100);
    expect(result).toBeNull();
    written.resolve();
    expect(await answered).toEqual({ error: "NONE", baseOffset: 0 });
    log.whenWritten = () => Promise.reject(new Error("EIO"));
    const refused = made.leader.produce(produceRequest(1), made.context());
    expect(produced(await refused).error).toBe("KAFKA_STORAGE_ERROR");
  });

  it("returns an error for each wrong partition, and writes the others", async () => {
    const made = await fixture();
    const good = { index: 0, records: clientBatch("good") };
    const damaged = clientBatch("damaged");
    damaged[damaged.length - 1]! ^= 1;
    const request = requestOf("Produce", {
      acks: 1,
      topicData: [
        { name: "nowhere", partitionData: [{ index: 0, records: clientBatch("x") }] },
        {
          name: "flights",
          partitionData: [
            { index: 9, records: clientBatch("x") },
            { index: 0, records: damaged },
            { index: 0, records: null },
            good,
          ],
        },
        { name: "__consumer_offsets", partitionData: [{ index: 0, records: clientBatch("x") }] },
      ],
    });
    const { responses } = await made.leader.produce(request, made.context());
    const codes = responses.map(({ partitionResponses }) =>
      partitionResponses.map(({ errorCode }) => errorName(errorCode)),
    );
    expect(codes).toEqual([
      ["UNKNOWN_TOPIC_OR_PARTITION"],
      ["UNKNOWN_TOPIC_OR_PARTITION", "CORRUPT_MESSAGE", "INVALID_RECORD", "NONE"],
      ["UNKNOWN_TOPIC_OR_PARTITION"],
    ]);
    expect(responses[1]!.partitionResponses[0]!.errorMessage).toContain("no partition 9");
  });

  it("names the records for which a batch is refused", async () => {
    const made = await fixture();
    const records = [1_700_000_000_000, -5, 1_700_000_000_000, -6].map((timestamp) => ({
      key: null,
      value: Buffer.from("v"),
      timestamp,
      headers: [],
    }));
    const bytes = buildBatch({ records, codecs: realCodecs });
    const damaged = Uint8Array.from(bytes);
    damaged[damaged.length - 1]! ^= 1;
    const partitionData = [bytes, damaged].map((each) => ({ index: 0, records: each }));
    const request = requestOf("Produce", { acks: 1, topicData: [{ name: "flights", partitionData }] });
    const { responses } = await made.leader.produce(request, made.context());
    const [refused, corrupt] = responses[0]!.partitionResponses;
    expect(errorName(refused!.errorCode)).toBe("INVALID_TIMESTAMP");
    expect(refused!.errorMessage).toBe("the batch is refused for 2 of its 4 records");
    expect(refused!.recordErrors.map(({ batchIndex }) => batchIndex)).toEqual([1, 3]);
    expect(refused!.recordErrors[0]!.batchIndexErrorMessage).toContain("its timestamp is -5");
    expect([errorName(corrupt!.errorCode), corrupt!.recordErrors]).toEqual(["CORRUPT_MESSAGE", []]);
  });

  it("refuses invalid acks", async () => {
    const made = await fixture();
    const odd = await made.leader.produce(produceRequest(2), made.context());
    expect(produced(odd).error).toBe("INVALID_REQUIRED_ACKS");
  });

  it("has the leader's address when the client is at the wrong broker", async () => {
    const made = await fixture();
    const context = made.context({ listenerName: "INSIDE" });
    const response = await made.other.produce(produceRequest(-1), context);
    expect(produced(response).error).toBe("NOT_LEADER_OR_FOLLOWER");
    const { leaderId } = made;
    expect(response.responses[0]!.partitionResponses[0]!.currentLeader.leaderId).toBe(leaderId);
    expect(response.nodeEndpoints).toEqual([
      { nodeId: leaderId, host: `broker-${leaderId}`, port: 9093, rack: "r" },
    ]);
  });

  it("reports too few in-sync replicas, and a timeout", async () => {
    const made = await fixture();
    for (const node of made.cluster.nodes)
      if (node.nodeId !== made.leaderId) node.crash({ keepsCache: true });
    const waiting = await made.run(made.leader.produce(produceRequest(-1), made.context()));
    expect(["REQUEST_TIMED_OUT", "NOT_ENOUGH_REPLICAS_AFTER_APPEND"]).toContain(produced(waiting).error);
    for (const { nodeId, isUp } of made.cluster.nodes) if (!isUp) made.cluster.controller.fence(nodeId);
    await made.cluster.world.runFor(3000);
    const refused = await made.run(made.leader.produce(produceRequest(-1), made.context()));
    expect(produced(refused).error).toBe("NOT_ENOUGH_REPLICAS");
  });
});

describe("fetch", () => {
  it("returns committed records, from the batch that contains the offset", async () => {
    const made = await fixture();
    await made.run(made.leader.produce(produceRequest(-1, "a"), made.context()));
    await made.run(made.leader.produce(produceRequest(-1, "b"), made.context()));
    const all = await made.leader.fetch(fetchRequest(), made.context());
    expect(values(all)).toEqual(["a", "b"]);
    expect(all).toMatchObject({ errorCode: 0, sessionId: 0 });
    const later = await made.leader.fetch(fetchRequest({ offset: 1 }), made.context());
    expect(values(later)).toEqual(["b"]);
    expect(later.responses[0]!.partitions[0]!.highWatermark).toBe(2);
  });

  it("waits for the first record, and returns once it is committed", async () => {
    const made = await fixture();
    const fetching = made.leader.fetch(fetchRequest({ maxWaitMs: 10_000 }), made.context());
    await made.cluster.world.runFor(500);
    const before = made.cluster.nowMs;
    void made.leader.produce(produceRequest(-1, "news"), made.context());
    expect(values(await made.run(fetching))).toEqual(["news"]);
    expect(made.cluster.nowMs - before).toBeLessThan(200);
  });

  it("returns fewer records than wanted, or none, after its timeout", async () => {
    const made = await fixture();
    const before = made.cluster.nowMs;
    const empty = await made.run(made.leader.fetch(fetchRequest({ maxWaitMs: 300 }), made.context()));
    expect(values(empty)).toEqual([]);
    expect(made.cluster.nowMs - before).toBeGreaterThanOrEqual(300);
    await made.run(made.leader.produce(produceRequest(-1, "little"), made.context()));
    const request = fetchRequest({ maxWaitMs: 300, minBytes: 100_000 });
    expect(values(await made.run(made.leader.fetch(request, made.context())))).toEqual(["little"]);
  });

  it("returns batches that compaction emptied only after its timeout", async () => {
    const made = await fixture();
    const replica = made.cluster.nodes[made.leaderId - 1]!.replicas!.partition(topicId, 0)!;
    const emptied = namedBatch(1, 1);
    writeInt32(emptied, recordCountAt, 0);
    batch.setCrc(emptied, 0, realCodecs.crc32c(emptied.subarray(crcCoversFrom)));
    replica.append({ batch: emptied, acks: -1, origin: "internal" });
    await made.cluster.world.runFor(500);
    const before = made.cluster.nowMs;
    const empty = await made.run(made.leader.fetch(fetchRequest({ maxWaitMs: 300 }), made.context()));
    expect(made.cluster.nowMs - before).toBeGreaterThanOrEqual(300);
    expect(empty.responses[0]!.partitions[0]!.records).toHaveLength(emptied.length);
  });

  it("does not wait for more than the limits of the request allow", async () => {
    const made = await fixture();
    for (const value of ["a", "b", "c"])
      await made.run(made.leader.produce(produceRequest(-1, value), made.context()));
    const oneBatch = clientBatch("a").length;
    const wanted = { maxWaitMs: 60_000, minBytes: 1 << 20 };
    // Room for two batches and a half; then for one byte, with which the first batch still comes whole.
    for (const [maxBytes, given] of [
      [Math.floor(2.5 * oneBatch), ["a", "b"]],
      [1, ["a"]],
    ] as const) {
      const result = made.leader.fetch(fetchRequest({ ...wanted, maxBytes }), made.context());
      expect(values(await made.run(result, 100))).toEqual(given);
    }
    // One partition is at its limit, and the request is not: there may be more in others.
    const request = { ...fetchRequest({ ...wanted, maxBytes: oneBatch, maxWaitMs: 300 }), maxBytes: 1 << 20 };
    const before = made.cluster.nowMs;
    expect(values(await made.run(made.leader.fetch(request, made.context())))).toEqual(["a"]);
    expect(made.cluster.nowMs - before).toBeGreaterThanOrEqual(300);
  });

  it("does not wait for a client that has gone", async () => {
    const made = await fixture();
    let gone = (): void => {};
    const signal = {
      cancelled: false,
      onCancel(run: () => void) {
        gone = () => {
          this.cancelled = true;
          run();
        };
        return () => {};
      },
    };
    const fetching = made.leader.fetch(fetchRequest({ maxWaitMs: 60_000 }), made.context({ signal }));
    await made.cluster.world.runFor(10);
    gone();
    await made.run(fetching, 100);
  });

  it("returns the first batch whole, even over the limit, and only the first", async () => {
    const made = await fixture({ partitions: 3 });
    const { topics } = made.image;
    const { leaderId } = made;
    const led = topics
      .get(topicId)!
      .partitions.filter(({ leader }) => leader === leaderId)
      .map(({ partition }) => partition);
    for (const index of [...led, ...led]) {
      await made.run(made.leader.produce(produceRequest(-1, `p${index}`, "flights", index), made.context()));
    }
    const request = fetchRequest({ maxBytes: 1, partitions: [...led, ...led] });
    const response = await made.leader.fetch(request, made.context());
    const sizes = response.responses[0]!.partitions.map(({ records }) => records!.length);
    expect(sizes[0]).toBeGreaterThan(1);
    expect(sizes.slice(1).every((size) => size === 0)).toBe(true);
    expect(values(response)).toEqual([`p${led[0]}`]);
  });

  it("returns errors of offsets, epochs, leaders and topics at once", async () => {
    const made = await fixture();
    const epoch = made.image.topics.get(topicId)!.partitions[0]!.leaderEpoch;
    const wait = { maxWaitMs: 60_000 };
    const codeOf = async (
      broker: BrokerApi,
      request: RequestOf<"Fetch">,
      version = 11,
    ): Promise<ErrorName> => {
      const response = await made.run(broker.fetch(request, made.context({ apiVersion: version })), 100);
      return errorName(response.responses[0]!.partitions[0]!.errorCode);
    };
    const { leader, other } = made;
    expect(await codeOf(leader, fetchRequest({ ...wait, offset: 5 }))).toBe("OFFSET_OUT_OF_RANGE");
    const newer = fetchRequest({ ...wait, currentLeaderEpoch: epoch + 1 });
    expect(await codeOf(leader, newer)).toBe("UNKNOWN_LEADER_EPOCH");
    const older = fetchRequest({ ...wait, currentLeaderEpoch: epoch - 1 });
    if (epoch > 0) expect(await codeOf(leader, older)).toBe("FENCED_LEADER_EPOCH");
    // Before version 11 consumers cannot read from followers.
    expect(await codeOf(other, fetchRequest(wait), 10)).toBe("NOT_LEADER_OR_FOLLOWER");
    expect(await codeOf(leader, fetchRequest({ ...wait, partitions: [7] }))).toBe(
      "UNKNOWN_TOPIC_OR_PARTITION",
    );
    expect(await codeOf(leader, fetchRequest(wait), 13)).toBe("UNKNOWN_TOPIC_ID");
  });

  it("names topics by id from version 13 on", async () => {
    const made = await fixture();
    await made.run(made.leader.produce(produceRequest(-1, "a"), made.context()));
    const request = fetchRequest();
    request.topics[0]!.topicId = topicId;
    request.topics[0]!.topic = "";
    const response = await made.leader.fetch(request, made.context({ apiVersion: 13 }));
    expect(response.responses[0]!.topicId).toBe(topicId);
    expect(values(response)).toEqual(["a"]);
  });

  it("refuses unknown sessions, and followers of the Kafka protocol", async () => {
    const made = await fixture();
    const session = { ...fetchRequest(), sessionId: 5, sessionEpoch: 2 };
    const refused = await made.leader.fetch(session, made.context());
    expect(errorName(refused.errorCode)).toBe("FETCH_SESSION_ID_NOT_FOUND");
    const follower = { ...fetchRequest(), replicaId: 2 };
    const denied = made.leader.fetch(follower, made.context());
    await expect(denied).rejects.toMatchObject({ errorName: "CLUSTER_AUTHORIZATION_FAILED" });
  });
});

describe("offsets", () => {
  async function offsetsOf(made: Fixture, timestamp: number, apiVersion = 9) {
    const partitions = [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp, maxNumOffsets: 1 }];
    const request = requestOf("ListOffsets", { topics: [{ name: "flights", partitions }] });
    const { topics } = await made.leader.listOffsets(request, made.context({ apiVersion }));
    const { errorCode, offset } = topics[0]!.partitions[0]!;
    return [errorName(errorCode), offset];
  }

  it("of the end include writes with acks=1 whose sync was delayed", async () => {
    const made = await fixture();
    await made.leader.produce(produceRequest(1), made.context());
    await made.cluster.world.runFor(20);
    await made.leader.produce(produceRequest(1), made.context());
    expect(await made.run(offsetsOf(made, -1))).toEqual(["NONE", 2]);
  });

  it("of a partition that is requested twice are refused", async () => {
    const made = await fixture();
    const asked = { partitionIndex: 0, currentLeaderEpoch: -1, timestamp: -1, maxNumOffsets: 1 };
    const partitions = [asked, { ...asked, timestamp: -2 }];
    const request = requestOf("ListOffsets", { topics: [{ name: "flights", partitions }] });
    const { topics } = await made.leader.listOffsets(request, made.context({ apiVersion: 9 }));
    const names = topics[0]!.partitions.map(({ errorCode }) => errorName(errorCode));
    expect(names).toEqual(["INVALID_REQUEST"]);
  });

  it("of the end are refused while another broker may lead", async () => {
    const made = await fixture();
    await made.run(made.leader.produce(produceRequest(-1, "a"), made.context()));
    const latest = -1;
    const maxTimestamp = -3;
    const afterLastRecord = 1_800_000_000_000;
    expect(await offsetsOf(made, latest)).toEqual(["NONE", 1]);
    made.confirmsLeaders = false;
    for (const timestamp of [latest, maxTimestamp, afterLastRecord])
      expect(await offsetsOf(made, timestamp)).toEqual(["NOT_LEADER_OR_FOLLOWER", -1]);
    expect(await offsetsOf(made, 0)).toEqual(["NONE", 0]);
    expect(await offsetsOf(made, -2)).toEqual(["NONE", 0]);
  });

  it("have special timestamps in newer versions only", async () => {
    const made = await fixture();
    await made.run(made.leader.produce(produceRequest(-1, "a"), made.context()));
    const since: [timestamp: number, version: number][] = [
      [-1, 1],
      [-2, 1],
      [-3, 7],
      [-4, 8],
      [-5, 9],
    ];
    for (const [timestamp, version] of since) {
      expect((await offsetsOf(made, timestamp, version))[0]).toBe("NONE");
      expect(await offsetsOf(made, timestamp, version - 1)).toEqual(["UNSUPPORTED_VERSION", -1]);
    }
    expect(await offsetsOf(made, -6)).toEqual(["UNSUPPORTED_VERSION", -1]);
    expect(await offsetsOf(made, -99)).toEqual(["UNSUPPORTED_VERSION", -1]);
    expect(await offsetsOf(made, 0, 1)).toEqual(["NONE", 0]);
    expect(await offsetsOf(made, 9e15)).toEqual(["NONE", -1]);
  });

  it("are found by special timestamp and by time", async () => {
    const made = await fixture();
    await made.run(made.leader.produce(produceRequest(-1, "a"), made.context()));
    await made.run(made.leader.produce(produceRequest(-1, "b"), made.context()));
    expect(await offsetsOf(made, -1)).toEqual(["NONE", 2]);
    expect(await offsetsOf(made, -2)).toEqual(["NONE", 0]);
    expect(await offsetsOf(made, -4)).toEqual(["NONE", 0]);
    expect(await offsetsOf(made, -5)).toEqual(["NONE", -1]);
    const epoch = made.image.topics.get(topicId)!.partitions[0]!.leaderEpoch;
    const asked = { partition: 0, currentLeaderEpoch: -1, leaderEpoch: epoch };
    const request = requestOf("OffsetForLeaderEpoch", {
      topics: [{ topic: "flights", partitions: [asked] }],
    });
    const response = await made.leader.offsetForLeaderEpoch(request, made.context());
    expect(response.topics[0]!.partitions[0]).toMatchObject({
      errorCode: 0,
      leaderEpoch: epoch,
      endOffset: 2,
    });
  });
});
