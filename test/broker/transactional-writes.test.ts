// test: Produce and WriteTxnMarkers of transactions, encoded, to an embedded cluster: what each version
// needs, and the error codes for writes and markers that come at the wrong time.
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { type ErrorName, errorName } from "../../proto/errors.ts";
import { Cluster } from "../../testing/index.ts";
import { RawProducer, read, Wire } from "./transactional-client.ts";

const topic = "transfers";
let cluster: Cluster;
let wire: Wire;
let producer: RawProducer;
let runs = 0;

beforeAll(async () => {
  const settings = { "transaction.state.log.num.partitions": 3 };
  cluster = await Cluster.start({ brokers: 3, settings });
  await cluster.createTopic(topic, { partitions: 2 });
  wire = await Wire.open(cluster);
});

afterAll(async () => {
  wire?.[Symbol.dispose]();
  await cluster?.stop();
});

beforeEach(async () => {
  producer = await RawProducer.init(wire, topic, `teller-${++runs}`);
});

/** Nothing is hidden from readers of committed records: no transaction is open. */
async function expectNoneOpen(): Promise<void> {
  for (const partition of [0, 1]) {
    await expect
      .poll(async () => {
        const { lastStableOffset, highWatermark } = await read(wire, topic, { partition });
        return highWatermark - lastStableOffset;
      })
      .toBe(0);
  }
}

describe("a write of a transaction", () => {
  it("is refused before version 12 until the client has added the partition", async () => {
    for (const version of [3, 7, 10])
      expect(await producer.write("a", { version })).toBe("INVALID_TXN_STATE");
    expect(await producer.write("a", { version: 11 })).toBe("TRANSACTION_ABORTABLE");
    expect(await producer.add(0)).toBe("NONE");
    for (const version of [11, 3]) expect(await producer.write("a", { version })).toBe("NONE");
    expect(await producer.write("a", { version: 11, partition: 1 })).toBe("TRANSACTION_ABORTABLE");
    expect(await producer.end(true, 4)).toBe("NONE");
    await expectNoneOpen();
  });

  it("adds its partition from version 12 on", async () => {
    for (const partition of [0, 1]) expect(await producer.write("a", { partition })).toBe("NONE");
    const { transactionalId, coordinator } = producer;
    const request = { transactionalIds: [transactionalId] };
    const { transactionStates } = await wire.request(coordinator, "DescribeTransactions", request);
    expect(transactionStates[0]).toMatchObject({
      transactionState: "Ongoing",
      topics: [{ topic, partitions: [0, 1] }],
    });
    expect(await producer.end(true)).toBe("NONE");
    await expectNoneOpen();
  });

  it("keeps its place among others that are sent at once, also when it begins the transaction", async () => {
    for (const round of ["a", "b"]) {
      const numbers = Array.from({ length: 20 }, (_, index) => index);
      const before = (await read(wire, topic)).highWatermark;
      const written = numbers.map((baseSequence) =>
        producer.write(`${round}${baseSequence}`, { baseSequence }),
      );
      expect(new Set(await Promise.all(written))).toEqual(new Set(["NONE"]));
      expect(await producer.end(true)).toBe("NONE");
      await expectNoneOpen();
      const { values } = await read(wire, topic, { offset: before });
      expect(values).toEqual(numbers.map((number) => `${round}${number}`));
    }
  });

  it("can follow at once on the end of the transaction before, whose markers are still to come", async () => {
    const before = (await read(wire, topic)).highWatermark;
    const numbers = Array.from({ length: 20 }, (_, index) => index);
    const { producerId } = producer;
    for (const number of numbers) {
      for (const partition of [0, 1]) expect(await producer.write(`${number}`, { partition })).toBe("NONE");
      expect(await producer.end(number % 2 === 0)).toBe("NONE");
    }
    await expectNoneOpen();
    const { values, aborted } = await read(wire, topic, { offset: before });
    expect(values).toEqual(numbers.map(String));
    // Each transaction has one record and one marker.
    const odd = numbers.filter((number) => number % 2 === 1);
    expect(aborted).toEqual(odd.map((number) => ({ producerId, firstOffset: before + 2 * number })));
  });

  it("that arrives after the end of its transaction begins no other", async () => {
    expect(await producer.add(0)).toBe("NONE");
    expect(await producer.write("a", { version: 11 })).toBe("NONE");
    expect(await producer.end(true, 4)).toBe("NONE");
    await expectNoneOpen();
    expect(await producer.write("late", { version: 11 })).toBe("TRANSACTION_ABORTABLE");

    const { producerEpoch } = producer;
    await producer.init();
    expect(await producer.write("late", { producerEpoch })).toBe("INVALID_PRODUCER_EPOCH");
    expect(await producer.write("b")).toBe("NONE");
    const ended = producer.producerEpoch;
    expect(await producer.end(true)).toBe("NONE");
    expect(await producer.write("late", { producerEpoch: ended, baseSequence: 1 })).toBe(
      "INVALID_PRODUCER_EPOCH",
    );
    await expectNoneOpen();
  });

  it("must not be followed by one without a transaction while it is open", async () => {
    expect(await producer.write("a")).toBe("NONE");
    const plain = { isTransactional: false, baseSequence: 1 };
    expect(await producer.write("plain", plain)).toBe("INVALID_TXN_STATE");
    const newer = { ...plain, producerEpoch: producer.producerEpoch + 1, baseSequence: 0 };
    expect(await producer.write("plain", newer)).toBe("INVALID_TXN_STATE");
    expect(await producer.end(false)).toBe("NONE");
    await expectNoneOpen();
  });
});

describe("a marker", () => {
  async function mark(
    broker: number,
    { coordinatorEpoch, name = topic }: { coordinatorEpoch: number; name?: string },
  ): Promise<ErrorName> {
    const { producerId, producerEpoch } = producer;
    const topics = [{ name, partitionIndexes: [0] }];
    const marker = { producerId, producerEpoch, coordinatorEpoch, transactionResult: false, topics };
    const { markers } = await wire.request(broker, "WriteTxnMarkers", { markers: [marker] });
    return errorName(markers[0]!.topics[0]!.partitions[0]!.errorCode);
  }

  async function describeProducer() {
    const request = { topics: [{ name: topic, partitionIndexes: [0] }] };
    const { topics } = await wire.request(wire.leaderOf(topic), "DescribeProducers", request);
    return topics[0]!.partitions[0]!.activeProducers.find((one) => one.producerId === producer.producerId);
  }

  it("of an administrator ends a transaction, and one of an outdated coordinator is refused", async () => {
    expect(await producer.write("a")).toBe("NONE");
    expect(await producer.end(true)).toBe("NONE");
    await expectNoneOpen();
    expect(await producer.write("b")).toBe("NONE");
    const { producerEpoch } = producer;
    const found = await describeProducer();
    expect(found).toMatchObject({ producerEpoch, lastSequence: 0 });
    const { coordinatorEpoch, currentTxnStartOffset } = found!;
    expect(coordinatorEpoch).toBeGreaterThanOrEqual(0);
    expect(currentTxnStartOffset).toBe((await read(wire, topic)).lastStableOffset);
    const leader = wire.leaderOf(topic);
    const outdated = { coordinatorEpoch: coordinatorEpoch - 1 };
    expect(await mark(leader, outdated)).toBe("TRANSACTION_COORDINATOR_FENCED");
    expect((await describeProducer())!.currentTxnStartOffset).toBe(currentTxnStartOffset);
    expect(await mark(leader, { coordinatorEpoch })).toBe("NONE");
    expect((await describeProducer())!.currentTxnStartOffset).toBe(-1);
    await expectNoneOpen();
  });

  it("is refused by other brokers, for unknown topics, and for the topic of the coordinators", async () => {
    const leader = wire.leaderOf(topic);
    const other = (leader % 3) + 1;
    expect(await mark(other, { coordinatorEpoch: 0 })).toBe("NOT_LEADER_OR_FOLLOWER");
    expect(await mark(leader, { coordinatorEpoch: 0, name: "nowhere" })).toBe("UNKNOWN_TOPIC_OR_PARTITION");
    const own = { coordinatorEpoch: 0, name: "__transaction_state" };
    expect(await mark(leader, own)).toBe("INVALID_TOPIC_EXCEPTION");
  });
});

it("producer ids are unique, over brokers and restarts", async () => {
  const ids: number[] = [];
  const take = async (from: Wire): Promise<void> => {
    for (const { id } of cluster.brokers)
      for (let times = 0; times < 3; times++) {
        const response = await from.request(id, "InitProducerId", { transactionalId: null });
        expect(errorName(response.errorCode)).toBe("NONE");
        ids.push(response.producerId);
      }
  };
  await take(wire);
  await cluster.broker(2).restart();
  await cluster.waitForReady();
  wire[Symbol.dispose]();
  wire = await Wire.open(cluster);
  await take(wire);
  expect(new Set(ids).size).toBe(ids.length);
});
