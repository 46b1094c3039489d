// test: a transaction coordinator over a partition in memory: what its requests wait for, markers, timeouts,
// expiry, and a change of the coordinator at every step of a transaction.
import { afterEach, describe, expect, it } from "vitest";
import { isSettled, outcome, settle } from "../../../test/support/coordinator/group-fixture.ts";
import { TransactionFixture } from "../../../test/support/coordinator/transaction-fixture.ts";

let fixture: TransactionFixture;
afterEach(() => fixture.stop());

describe("InitProducerId", () => {
  it("waits until the transaction of the instance before is aborted", async () => {
    fixture = await TransactionFixture.start();
    const first = await fixture.init();
    await fixture.add(first);
    fixture.writesMarkers = false;
    const second = fixture.init();
    expect([await isSettled(second), fixture.state]).toEqual([false, "PrepareAbort"]);
    await fixture.release();
    expect(await second).toEqual({ ...first, producerEpoch: first.producerEpoch + 2 });
    expect(await outcome(() => fixture.end(first, true))).toBe("PRODUCER_FENCED");
  });

  it("CONCURRENT_TRANSACTIONS if that takes long", async () => {
    fixture = await TransactionFixture.start();
    await fixture.add(await fixture.init());
    fixture.writesMarkers = false;
    const second = outcome(() => fixture.init());
    await fixture.pass(5_100);
    expect(await second).toBe("CONCURRENT_TRANSACTIONS");
    await fixture.release();
    expect(await outcome(() => fixture.init())).toBe("NONE");
  });

  it("INVALID_TRANSACTION_TIMEOUT over transaction.max.timeout.ms, and below 1 ms", async () => {
    fixture = await TransactionFixture.start();
    for (const timeoutMs of [900_001, 0, -1])
      expect(await outcome(() => fixture.init(null, { timeoutMs }))).toBe("INVALID_TRANSACTION_TIMEOUT");
    expect(fixture.state).toBe("none");
    expect(await outcome(() => fixture.init(null, { timeoutMs: 900_000 }))).toBe("NONE");
  });

  it("of two instances at once: one fences the other", async () => {
    fixture = await TransactionFixture.start();
    await fixture.add(await fixture.init());
    const both = await Promise.all([fixture.init(), fixture.init()]);
    const [older, newer] = both.toSorted((one, other) => one.producerEpoch - other.producerEpoch);
    expect(await outcome(() => fixture.add(older!))).toBe("PRODUCER_FENCED");
    expect(await outcome(() => fixture.add(newer!))).toBe("NONE");
  });

  it("UNSUPPORTED_VERSION while brokers that know no transactions may be in the cluster", async () => {
    fixture = await TransactionFixture.start();
    fixture.metadataVersion = 2;
    expect(await outcome(() => fixture.init())).toBe("UNSUPPORTED_VERSION");
  });
});

describe("AddPartitionsToTxn", () => {
  it("UNKNOWN_TOPIC_OR_PARTITION for a partition that does not exist, and nothing begins", async () => {
    fixture = await TransactionFixture.start();
    const producer = await fixture.init();
    for (const at of ["a-2", "c-0"])
      expect(await outcome(() => fixture.add(producer, at))).toBe("UNKNOWN_TOPIC_OR_PARTITION");
    expect(fixture.state).toBe("Empty");
  });

  it("is answered once the partition is committed to the log", async () => {
    fixture = await TransactionFixture.start();
    const producer = await fixture.init();
    fixture.partition.commitsAtOnce = false;
    const adding = fixture.add(producer);
    const query = { transactionalId: "orders", ...producer, partitions: [{ topic: "a", partition: 0 }] };
    const checking = fixture.coordinator.missingPartitions(query);
    expect([await isSettled(adding), await isSettled(checking)]).toEqual([false, false]);
    fixture.partition.commit();
    expect([await adding, await checking]).toEqual([undefined, []]);
  });
});

describe("requests that add partitions while the previous transaction is ending", () => {
  async function ending() {
    fixture = await TransactionFixture.start();
    const previous = await fixture.init();
    await fixture.add(previous);
    fixture.writesMarkers = false;
    return { previous, next: await fixture.end(previous, true) };
  }

  it("share one record, and are answered once it is committed", async () => {
    const { next } = await ending();
    const { logEndOffset } = fixture.partition;
    const adding = ["a-0", "a-1", "a-0"].map((at) => fixture.add(next, at));
    fixture.partition.commitsAtOnce = false;
    await fixture.release();
    // One record completes the previous transaction.
    expect(fixture.partition.logEndOffset).toBe(logEndOffset + 2);
    const late = fixture.add(next, "b-0");
    expect(await isSettled(Promise.race(adding))).toBe(false);
    fixture.partition.commit(logEndOffset + 2);
    await Promise.all(adding);
    expect(await isSettled(late)).toBe(false);
    fixture.partition.commit();
    await late;
    expect(fixture.transaction?.partitions).toEqual(new Map(Object.entries({ a: [0, 1], b: [0] })));
  });

  it("do not include those of an earlier epoch", async () => {
    const { previous, next } = await ending();
    const adding = fixture.add(next, "a-1");
    expect(await outcome(() => fixture.add(previous, "b-0"))).toBe("PRODUCER_FENCED");
    await fixture.release();
    await adding;
    expect(fixture.transaction?.partitions).toEqual(new Map([["a", [1]]]));
  });

  it.each(["CONCURRENT_TRANSACTIONS", "NOT_COORDINATOR"])(
    "all get %s, and can be repeated",
    async (error) => {
      const { next } = await ending();
      const adding = ["a-0", "a-1"].map((at) => outcome(() => fixture.add(next, at)));
      await (error === "NOT_COORDINATOR" ? fixture.failOver() : fixture.pass(5_100));
      expect(await Promise.all(adding)).toEqual([error, error]);
      const again = fixture.add(next, "b-0");
      await fixture.release();
      await again;
      expect(fixture.transaction?.partitions).toEqual(new Map([["b", [0]]]));
    },
  );
});

describe("EndTxn", () => {
  it("is answered before the markers are written, and then they go to all partitions", async () => {
    fixture = await TransactionFixture.start();
    const producer = await fixture.init();
    for (const at of ["a-0", "a-1", "b-0"]) await fixture.add(producer, at);
    fixture.writesMarkers = false;
    const next = await fixture.end(producer, true);
    expect([next.producerEpoch, fixture.state]).toEqual([producer.producerEpoch + 1, "PrepareCommit"]);
    await settle();
    const written = fixture.markers.flatMap(({ partitions, ...marker }) =>
      partitions.map(({ topic, partition }) => ({ ...marker, at: `${topic}-${partition}` })),
    );
    const marker = { ...next, coordinatorEpoch: 1, isCommit: true, raisesEpoch: true, endNumber: 1 };
    expect(written).toHaveLength(3);
    for (const at of ["a-0", "a-1", "b-0"]) expect(written).toContainEqual({ ...marker, at });
    await fixture.release();
    expect(fixture.transaction).toMatchObject({ state: "CompleteCommit", partitions: new Map() });
  });

  it("the next transaction begins once all markers are written", async () => {
    fixture = await TransactionFixture.start();
    const producer = await fixture.init();
    await fixture.add(producer);
    fixture.writesMarkers = false;
    const next = await fixture.end(producer, true);
    const adding = fixture.add(next, "b-0");
    expect(await isSettled(adding)).toBe(false);
    await fixture.release();
    await adding;
    expect(fixture.transaction).toMatchObject({ state: "Ongoing", partitions: new Map([["b", [0]]]) });
  });

  it("a request that waits for its end goes on, also if the next transaction has begun", async () => {
    fixture = await TransactionFixture.start();
    const producer = await fixture.init();
    await fixture.add(producer);
    fixture.writesMarkers = false;
    const next = await fixture.end(producer, true);
    const waiting = fixture.add(next, "b-0");
    expect(await isSettled(waiting)).toBe(false);
    // The end of the last transaction and the begin of this one are committed together.
    fixture.partition.commitsAtOnce = false;
    await fixture.release();
    const adding = fixture.add(next, "a-1");
    expect(await isSettled(adding)).toBe(false);
    fixture.partition.commitsAtOnce = true;
    fixture.partition.commit();
    await adding;
    expect(await isSettled(waiting)).toBe(true);
    const partitions = new Map(Object.entries({ a: [1], b: [0] }));
    expect(fixture.transaction).toMatchObject({ state: "Ongoing", partitions });
  });

  it("repeated by an older client while markers are missing: CONCURRENT_TRANSACTIONS", async () => {
    fixture = await TransactionFixture.start();
    const producer = await fixture.init();
    await fixture.add(producer, "a-0", 0);
    fixture.writesMarkers = false;
    await fixture.end(producer, true, 0);
    const again = outcome(() => fixture.end(producer, true, 0));
    await fixture.pass(5_100);
    expect(await again).toBe("CONCURRENT_TRANSACTIONS");
    await fixture.release();
    expect(await outcome(() => fixture.end(producer, true, 0))).toBe("NONE");
  });

  it("that is not committed in time gets COORDINATOR_NOT_AVAILABLE, and its outcome may stand", async () => {
    fixture = await TransactionFixture.start();
    const producer = await fixture.init();
    await fixture.add(producer);
    fixture.partition.commitsAtOnce = false;
    const ending = outcome(() => fixture.end(producer, true));
    await fixture.pass(5_100);
    expect(await ending).toBe("COORDINATOR_NOT_AVAILABLE");
    expect(fixture.markers).toEqual([]);
    fixture.partition.commitsAtOnce = true;
    fixture.partition.commit();
    await fixture.pass(100);
    expect(fixture.state).toBe("CompleteCommit");
    expect(await fixture.end(producer, true)).toMatchObject({ producerEpoch: producer.producerEpoch + 1 });
  });

  it("the end of the markers is written again if the log refuses it", async () => {
    fixture = await TransactionFixture.start();
    const producer = await fixture.init();
    await fixture.add(producer);
    fixture.writesMarkers = false;
    await fixture.end(producer, false);
    fixture.partition.appendError = "NOT_ENOUGH_REPLICAS";
    await fixture.release();
    expect(fixture.state).toBe("PrepareAbort");
    fixture.partition.appendError = null;
    await fixture.pass(600);
    expect([fixture.state, fixture.markers.length]).toEqual(["CompleteAbort", 1]);
  });

  it("of thousands of transactions at once needs few requests, and all are completed", async () => {
    fixture = await TransactionFixture.start();
    const ids = Array.from({ length: 3_000 }, (_, n) => `id-${n}`);
    const producers = await Promise.all(ids.map((id) => fixture.init(null, { id })));
    await Promise.all(ids.map((id, n) => fixture.add(producers[n]!, "a-0", 2, id)));
    await Promise.all(ids.map((id, n) => fixture.end(producers[n]!, true, 2, id)));
    await expect
      .poll(() => ids.filter((id) => fixture.coordinator.find(id)?.state !== "CompleteCommit"))
      .toEqual([]);
    expect(fixture.markers).toHaveLength(3_000);
  });
});

describe("a transaction that takes longer than its timeout", () => {
  it("is aborted with a higher epoch, and its producer can go on", async () => {
    fixture = await TransactionFixture.start();
    const producer = await fixture.init(null, { timeoutMs: 10_000 });
    await fixture.add(producer);
    await fixture.pass(9_800);
    expect(fixture.state).toBe("Ongoing");
    await fixture.pass(400);
    expect(fixture.state).toBe("CompleteAbort");
    expect(fixture.markers.map(({ isCommit }) => isCommit)).toEqual([false]);
    expect(await outcome(() => fixture.end(producer, true))).toBe("TRANSACTION_ABORTABLE");
    expect(await fixture.end(producer, false)).toEqual({
      ...producer,
      producerEpoch: producer.producerEpoch + 1,
    });
  });

  it("is not the next one, although the timeout of the one before has not passed", async () => {
    fixture = await TransactionFixture.start();
    let producer = await fixture.init(null, { timeoutMs: 10_000 });
    for (let count = 0; count < 4; count++) {
      await fixture.add(producer);
      await fixture.pass(4_000);
      producer = await fixture.end(producer, true);
      await settle();
    }
    expect(fixture.markers.map(({ isCommit }) => isCommit)).toEqual([true, true, true, true]);
    await fixture.add(producer);
    await fixture.pass(9_800);
    expect(fixture.state).toBe("Ongoing");
    await fixture.pass(400);
    expect(fixture.state).toBe("CompleteAbort");
  });

  it("is aborted by the next coordinator, which counts the time before", async () => {
    fixture = await TransactionFixture.start();
    await fixture.add(await fixture.init(null, { timeoutMs: 10_000 }));
    await fixture.pass(6_000);
    await fixture.failOver();
    await fixture.pass(3_800);
    expect(fixture.state).toBe("Ongoing");
    await fixture.pass(400);
    expect(fixture.state).toBe("CompleteAbort");
  });

  it("a jump of the wall clock aborts nothing, and delays no abort", async () => {
    fixture = await TransactionFixture.start();
    await fixture.add(await fixture.init(null, { timeoutMs: 10_000 }));
    for (const jumpMs of [86_400_000, -2 * 86_400_000]) {
      fixture.clock.wallSkewMs += jumpMs;
      await fixture.pass(3_000);
      expect(fixture.state).toBe("Ongoing");
    }
    // The next coordinator has a clock that is a day behind, and starts the timeout anew.
    await fixture.failOver();
    await fixture.pass(9_800);
    expect(fixture.state).toBe("Ongoing");
    await fixture.pass(400);
    expect(fixture.state).toBe("CompleteAbort");
  });

  it("is aborted later if the log refuses that", async () => {
    fixture = await TransactionFixture.start();
    await fixture.add(await fixture.init(null, { timeoutMs: 1_000 }));
    fixture.partition.appendError = "NOT_ENOUGH_REPLICAS";
    await fixture.pass(5_000);
    expect(fixture.state).toBe("Ongoing");
    fixture.partition.appendError = null;
    await fixture.pass(600);
    expect(fixture.state).toBe("CompleteAbort");
  });
});

describe("the next coordinator", () => {
  it("finds a transaction in each state, and goes on with it", async () => {
    for (const isCommit of [true, false]) {
      fixture = await TransactionFixture.start();
      const producer = await fixture.init();
      await fixture.failOver();
      await fixture.add(producer);
      await fixture.failOver();
      expect(fixture.state).toBe("Ongoing");
      fixture.writesMarkers = false;
      const next = await fixture.end(producer, isCommit);
      await settle();
      fixture.markers.length = 0;
      await fixture.failOver();
      // The first coordinator learns that its markers are written, when it is too late for it.
      await fixture.release();
      expect(fixture.state).toBe(isCommit ? "CompleteCommit" : "CompleteAbort");
      expect(fixture.markers).toMatchObject([{ coordinatorEpoch: 7, isCommit, ...next }]);
      await fixture.failOver();
      expect(await fixture.end(producer, isCommit)).toEqual(next);
      fixture.stop();
    }
  });

  it("does not know an outcome that was not committed, and writes no marker for it", async () => {
    fixture = await TransactionFixture.start();
    const producer = await fixture.init();
    await fixture.add(producer);
    fixture.partition.commitsAtOnce = false;
    const ending = outcome(() => fixture.end(producer, true));
    await settle();
    fixture.resign();
    expect(await ending).toBe("NOT_COORDINATOR");
    fixture.partition.loseUncommitted();
    fixture.partition.commitsAtOnce = true;
    fixture.lead();
    await settle();
    expect([fixture.state, fixture.markers]).toEqual(["Ongoing", []]);
    expect(await outcome(() => fixture.end(producer, false))).toBe("NONE");
  });

  it("answers what the one before would answer from an old state", async () => {
    for (const version of [0, 2]) {
      fixture = await TransactionFixture.start();
      const first = await fixture.init();
      await fixture.add(first, "a-0", version);
      const present = await fixture.end(first, true, version);
      await settle();
      const query = { transactionalId: "orders", ...present, partitions: [{ topic: "a", partition: 0 }] };
      // Another broker leads, and this one does not know it: no replica copies from it.
      fixture.partition.commitsAtOnce = false;
      const responses = [
        fixture.end(present, true, version),
        fixture.end(present, false, version),
        fixture.end({ ...present, producerId: 9 }, true, version),
        fixture.coordinator.missingPartitions(query),
      ].map((response) => outcome(() => response));
      for (const response of responses) expect(await isSettled(response)).toBe(false);
      fixture.resign();
      for (const response of responses) expect(await response).toBe("NOT_COORDINATOR");
      fixture.stop();
    }
  });

  it("answers requests that waited for the one before: NOT_COORDINATOR", async () => {
    fixture = await TransactionFixture.start();
    const producer = await fixture.init();
    await fixture.add(producer);
    fixture.writesMarkers = false;
    const next = await fixture.end(producer, true);
    const waiting = [outcome(() => fixture.add(next)), outcome(() => fixture.init())];
    await settle();
    fixture.resign();
    expect(await Promise.all(waiting)).toEqual(["NOT_COORDINATOR", "NOT_COORDINATOR"]);
  });
});

describe("transactional ids that are not used", () => {
  const expirationMs = 100_000;
  const start = () => TransactionFixture.start({ expirationMs, expirationCheckIntervalMs: 10_000 });
  const later = async (ms: number): Promise<void> => {
    fixture.clock.wallSkewMs += ms;
    await fixture.pass(10_100);
  };

  it("expire transactional.id.expiration.ms after their last change", async () => {
    fixture = await start();
    const producer = await fixture.init();
    await later(50_000);
    expect(fixture.state).toBe("Empty");
    await later(50_000);
    expect(fixture.state).toBe("none");
    expect(await outcome(() => fixture.add(producer))).toBe("INVALID_PRODUCER_ID_MAPPING");
    await fixture.failOver();
    expect(await outcome(() => fixture.init(producer))).toBe("PRODUCER_FENCED");
    expect(fixture.state).toBe("none");
  });

  it("do not expire with an open transaction, or while markers are missing", async () => {
    fixture = await start();
    const producer = await fixture.init(null, { timeoutMs: 900_000 });
    await fixture.add(producer);
    await later(2 * expirationMs);
    expect(fixture.state).toBe("Ongoing");
    fixture.writesMarkers = false;
    await fixture.end(producer, true);
    await later(2 * expirationMs);
    expect(fixture.state).toBe("PrepareCommit");
    await fixture.release();
    expect(fixture.state).toBe("CompleteCommit");
  });

  it("stay if a request comes while they are being removed", async () => {
    fixture = await start();
    const producer = await fixture.init();
    await fixture.pass(8_000);
    fixture.partition.commitsAtOnce = false;
    fixture.clock.wallSkewMs += 2 * expirationMs;
    const adding = fixture.add(producer);
    await fixture.pass(2_100);
    fixture.partition.commit();
    fixture.partition.commitsAtOnce = true;
    await adding;
    expect(fixture.state).toBe("Ongoing");
  });

  it("expire by the thousand", async () => {
    fixture = await start();
    await Promise.all(Array.from({ length: 2_000 }, (_, n) => fixture.init(null, { id: `id-${n}` })));
    const before = fixture.partition.batches.length;
    await later(2 * expirationMs);
    expect([...fixture.coordinator.all()]).toEqual([]);
    expect(fixture.partition.batches.length - before).toBe(4);
  });
});
