// test: a transaction coordinator over a partition in memory: what its requests wait for, markers, timeouts,
// expiry, and a change of the coordinator at every step of a transaction.
import { afterEach, describe, expect, it } from "vitest";
import { isSettled, outcome, settle } from "../../../test/support/coordinator/group-fixture.ts";
import { TransactionStage } from "../../../test/support/coordinator/transaction-fixture.ts";

let stage: TransactionStage;
afterEach(() => stage.stop());

describe("InitProducerId", () => {
  it("waits until the transaction of the instance before is aborted", async () => {
    stage = await TransactionStage.start();
    const first = await stage.init();
    await stage.add(first);
    stage.writesMarkers = false;
    const second = stage.init();
    expect([await isSettled(second), stage.state]).toEqual([false, "PrepareAbort"]);
    await stage.release();
    expect(await second).toEqual({ ...first, producerEpoch: first.producerEpoch + 2 });
    expect(await outcome(() => stage.end(first, true))).toBe("PRODUCER_FENCED");
  });

  it("CONCURRENT_TRANSACTIONS if that takes long", async () => {
    stage = await TransactionStage.start();
    await stage.add(await stage.init());
    stage.writesMarkers = false;
    const second = outcome(() => stage.init());
    await stage.pass(5_100);
    expect(await second).toBe("CONCURRENT_TRANSACTIONS");
    await stage.release();
    expect(await outcome(() => stage.init())).toBe("NONE");
  });

  it("INVALID_TRANSACTION_TIMEOUT over transaction.max.timeout.ms, and below 1 ms", async () => {
    stage = await TransactionStage.start();
    for (const timeoutMs of [900_001, 0, -1])
      expect(await outcome(() => stage.init(null, { timeoutMs }))).toBe("INVALID_TRANSACTION_TIMEOUT");
    expect(stage.state).toBe("none");
    expect(await outcome(() => stage.init(null, { timeoutMs: 900_000 }))).toBe("NONE");
  });

  it("of two instances at once: one fences the other", async () => {
    stage = await TransactionStage.start();
    await stage.add(await stage.init());
    const both = await Promise.all([stage.init(), stage.init()]);
    const [older, newer] = both.toSorted((one, other) => one.producerEpoch - other.producerEpoch);
    expect(await outcome(() => stage.add(older!))).toBe("PRODUCER_FENCED");
    expect(await outcome(() => stage.add(newer!))).toBe("NONE");
  });

  it("UNSUPPORTED_VERSION while brokers that know no transactions may be in the cluster", async () => {
    stage = await TransactionStage.start();
    stage.metadataVersion = 2;
    expect(await outcome(() => stage.init())).toBe("UNSUPPORTED_VERSION");
  });
});

describe("AddPartitionsToTxn", () => {
  it("UNKNOWN_TOPIC_OR_PARTITION for a partition that does not exist, and nothing begins", async () => {
    stage = await TransactionStage.start();
    const producer = await stage.init();
    for (const at of ["a-2", "c-0"])
      expect(await outcome(() => stage.add(producer, at))).toBe("UNKNOWN_TOPIC_OR_PARTITION");
    expect(stage.state).toBe("Empty");
  });

  it("is answered once the partition is committed to the log", async () => {
    stage = await TransactionStage.start();
    const producer = await stage.init();
    stage.partition.commitsAtOnce = false;
    const adding = stage.add(producer);
    const query = { transactionalId: "orders", ...producer, partitions: [{ topic: "a", partition: 0 }] };
    const checking = stage.coordinator.missingPartitions(query);
    expect([await isSettled(adding), await isSettled(checking)]).toEqual([false, false]);
    stage.partition.commit();
    expect([await adding, await checking]).toEqual([undefined, []]);
  });
});

describe("requests that add partitions while the previous transaction is ending", () => {
  async function ending() {
    stage = await TransactionStage.start();
    const previous = await stage.init();
    await stage.add(previous);
    stage.writesMarkers = false;
    return { previous, next: await stage.end(previous, true) };
  }

  it("share one record, and are answered once it is committed", async () => {
    const { next } = await ending();
    const { logEndOffset } = stage.partition;
    const adding = ["a-0", "a-1", "a-0"].map((at) => stage.add(next, at));
    stage.partition.commitsAtOnce = false;
    await stage.release();
    // One record completes the previous transaction.
    expect(stage.partition.logEndOffset).toBe(logEndOffset + 2);
    const late = stage.add(next, "b-0");
    expect(await isSettled(Promise.race(adding))).toBe(false);
    stage.partition.commit(logEndOffset + 2);
    await Promise.all(adding);
    expect(await isSettled(late)).toBe(false);
    stage.partition.commit();
    await late;
    expect(stage.transaction?.partitions).toEqual(new Map(Object.entries({ a: [0, 1], b: [0] })));
  });

  it("do not include those of an earlier epoch", async () => {
    const { previous, next } = await ending();
    const adding = stage.add(next, "a-1");
    expect(await outcome(() => stage.add(previous, "b-0"))).toBe("PRODUCER_FENCED");
    await stage.release();
    await adding;
    expect(stage.transaction?.partitions).toEqual(new Map([["a", [1]]]));
  });

  it.each(["CONCURRENT_TRANSACTIONS", "NOT_COORDINATOR"])(
    "all get %s, and can be repeated",
    async (error) => {
      const { next } = await ending();
      const adding = ["a-0", "a-1"].map((at) => outcome(() => stage.add(next, at)));
      await (error === "NOT_COORDINATOR" ? stage.failOver() : stage.pass(5_100));
      expect(await Promise.all(adding)).toEqual([error, error]);
      const again = stage.add(next, "b-0");
      await stage.release();
      await again;
      expect(stage.transaction?.partitions).toEqual(new Map([["b", [0]]]));
    },
  );
});

describe("EndTxn", () => {
  it("is answered before the markers are written, and then they go to all partitions", async () => {
    stage = await TransactionStage.start();
    const producer = await stage.init();
    for (const at of ["a-0", "a-1", "b-0"]) await stage.add(producer, at);
    stage.writesMarkers = false;
    const next = await stage.end(producer, true);
    expect([next.producerEpoch, stage.state]).toEqual([producer.producerEpoch + 1, "PrepareCommit"]);
    await settle();
    const written = stage.markers.flatMap(({ partitions, ...marker }) =>
      partitions.map(({ topic, partition }) => ({ ...marker, at: `${topic}-${partition}` })),
    );
    const marker = { ...next, coordinatorEpoch: 1, isCommit: true, raisesEpoch: true, endNumber: 1 };
    expect(written).toHaveLength(3);
    for (const at of ["a-0", "a-1", "b-0"]) expect(written).toContainEqual({ ...marker, at });
    await stage.release();
    expect(stage.transaction).toMatchObject({ state: "CompleteCommit", partitions: new Map() });
  });

  it("the next transaction begins once all markers are written", async () => {
    stage = await TransactionStage.start();
    const producer = await stage.init();
    await stage.add(producer);
    stage.writesMarkers = false;
    const next = await stage.end(producer, true);
    const adding = stage.add(next, "b-0");
    expect(await isSettled(adding)).toBe(false);
    await stage.release();
    await adding;
    expect(stage.transaction).toMatchObject({ state: "Ongoing", partitions: new Map([["b", [0]]]) });
  });

  it("a request that waits for its end goes on, also if the next transaction has begun", async () => {
    stage = await TransactionStage.start();
    const producer = await stage.init();
    await stage.add(producer);
    stage.writesMarkers = false;
    const next = await stage.end(producer, true);
    const waiting = stage.add(next, "b-0");
    expect(await isSettled(waiting)).toBe(false);
    // The end of the last transaction and the begin of this one are committed together.
    stage.partition.commitsAtOnce = false;
    await stage.release();
    const adding = stage.add(next, "a-1");
    expect(await isSettled(adding)).toBe(false);
    stage.partition.commitsAtOnce = true;
    stage.partition.commit();
    await adding;
    expect(await isSettled(waiting)).toBe(true);
    const partitions = new Map(Object.entries({ a: [1], b: [0] }));
    expect(stage.transaction).toMatchObject({ state: "Ongoing", partitions });
  });

  it("repeated by an older client while markers are missing: CONCURRENT_TRANSACTIONS", async () => {
    stage = await TransactionStage.start();
    const producer = await stage.init();
    await stage.add(producer, "a-0", 0);
    stage.writesMarkers = false;
    await stage.end(producer, true, 0);
    const again = outcome(() => stage.end(producer, true, 0));
    await stage.pass(5_100);
    expect(await again).toBe("CONCURRENT_TRANSACTIONS");
    await stage.release();
    expect(await outcome(() => stage.end(producer, true, 0))).toBe("NONE");
  });

  it("that is not committed in time gets COORDINATOR_NOT_AVAILABLE, and its outcome may stand", async () => {
    stage = await TransactionStage.start();
    const producer = await stage.init();
    await stage.add(producer);
    stage.partition.commitsAtOnce = false;
    const ending = outcome(() => stage.end(producer, true));
    await stage.pass(5_100);
    expect(await ending).toBe("COORDINATOR_NOT_AVAILABLE");
    expect(stage.markers).toEqual([]);
    stage.partition.commitsAtOnce = true;
    stage.partition.commit();
    await stage.pass(100);
    expect(stage.state).toBe("CompleteCommit");
    expect(await stage.end(producer, true)).toMatchObject({ producerEpoch: producer.producerEpoch + 1 });
  });

  it("the end of the markers is written again if the log refuses it", async () => {
    stage = await TransactionStage.start();
    const producer = await stage.init();
    await stage.add(producer);
    stage.writesMarkers = false;
    await stage.end(producer, false);
    stage.partition.appendError = "NOT_ENOUGH_REPLICAS";
    await stage.release();
    expect(stage.state).toBe("PrepareAbort");
    stage.partition.appendError = null;
    await stage.pass(600);
    expect([stage.state, stage.markers.length]).toEqual(["CompleteAbort", 1]);
  });

  it("of thousands of transactions at once needs few requests, and all are completed", async () => {
    stage = await TransactionStage.start();
    const ids = Array.from({ length: 3_000 }, (_, n) => `id-${n}`);
    const producers = await Promise.all(ids.map((id) => stage.init(null, { id })));
    await Promise.all(ids.map((id, n) => stage.add(producers[n]!, "a-0", 2, id)));
    await Promise.all(ids.map((id, n) => stage.end(producers[n]!, true, 2, id)));
    await expect
      .poll(() => ids.filter((id) => stage.coordinator.find(id)?.state !== "CompleteCommit"))
      .toEqual([]);
    expect(stage.markers).toHaveLength(3_000);
  });
});

describe("a transaction that takes longer than its timeout", () => {
  it("is aborted with a higher epoch, and its producer can go on", async () => {
    stage = await TransactionStage.start();
    const producer = await stage.init(null, { timeoutMs: 10_000 });
    await stage.add(producer);
    await stage.pass(9_800);
    expect(stage.state).toBe("Ongoing");
    await stage.pass(400);
    expect(stage.state).toBe("CompleteAbort");
    expect(stage.markers.map(({ isCommit }) => isCommit)).toEqual([false]);
    expect(await outcome(() => stage.end(producer, true))).toBe("TRANSACTION_ABORTABLE");
    expect(await stage.end(producer, false)).toEqual({
      ...producer,
      producerEpoch: producer.producerEpoch + 1,
    });
  });

  it("is not the next one, although the timeout of the one before has not passed", async () => {
    stage = await TransactionStage.start();
    let producer = await stage.init(null, { timeoutMs: 10_000 });
    for (let count = 0; count < 4; count++) {
      await stage.add(producer);
      await stage.pass(4_000);
      producer = await stage.end(producer, true);
      await settle();
    }
    expect(stage.markers.map(({ isCommit }) => isCommit)).toEqual([true, true, true, true]);
    await stage.add(producer);
    await stage.pass(9_800);
    expect(stage.state).toBe("Ongoing");
    await stage.pass(400);
    expect(stage.state).toBe("CompleteAbort");
  });

  it("is aborted by the next coordinator, which counts the time before", async () => {
    stage = await TransactionStage.start();
    await stage.add(await stage.init(null, { timeoutMs: 10_000 }));
    await stage.pass(6_000);
    await stage.failOver();
    await stage.pass(3_800);
    expect(stage.state).toBe("Ongoing");
    await stage.pass(400);
    expect(stage.state).toBe("CompleteAbort");
  });

  it("a jump of the wall clock aborts nothing, and delays no abort", async () => {
    stage = await TransactionStage.start();
    await stage.add(await stage.init(null, { timeoutMs: 10_000 }));
    for (const jumpMs of [86_400_000, -2 * 86_400_000]) {
      stage.clock.wallSkewMs += jumpMs;
      await stage.pass(3_000);
      expect(stage.state).toBe("Ongoing");
    }
    // The next coordinator has a clock that is a day behind, and starts the timeout anew.
    await stage.failOver();
    await stage.pass(9_800);
    expect(stage.state).toBe("Ongoing");
    await stage.pass(400);
    expect(stage.state).toBe("CompleteAbort");
  });

  it("is aborted later if the log refuses that", async () => {
    stage = await TransactionStage.start();
    await stage.add(await stage.init(null, { timeoutMs: 1_000 }));
    stage.partition.appendError = "NOT_ENOUGH_REPLICAS";
    await stage.pass(5_000);
    expect(stage.state).toBe("Ongoing");
    stage.partition.appendError = null;
    await stage.pass(600);
    expect(stage.state).toBe("CompleteAbort");
  });
});

describe("the next coordinator", () => {
  it("finds a transaction in each state, and goes on with it", async () => {
    for (const isCommit of [true, false]) {
      stage = await TransactionStage.start();
      const producer = await stage.init();
      await stage.failOver();
      await stage.add(producer);
      await stage.failOver();
      expect(stage.state).toBe("Ongoing");
      stage.writesMarkers = false;
      const next = await stage.end(producer, isCommit);
      await settle();
      stage.markers.length = 0;
      await stage.failOver();
      // The first coordinator learns that its markers are written, when it is too late for it.
      await stage.release();
      expect(stage.state).toBe(isCommit ? "CompleteCommit" : "CompleteAbort");
      expect(stage.markers).toMatchObject([{ coordinatorEpoch: 7, isCommit, ...next }]);
      await stage.failOver();
      expect(await stage.end(producer, isCommit)).toEqual(next);
      stage.stop();
    }
  });

  it("does not know an outcome that was not committed, and writes no marker for it", async () => {
    stage = await TransactionStage.start();
    const producer = await stage.init();
    await stage.add(producer);
    stage.partition.commitsAtOnce = false;
    const ending = outcome(() => stage.end(producer, true));
    await settle();
    stage.resign();
    expect(await ending).toBe("NOT_COORDINATOR");
    stage.partition.loseUncommitted();
    stage.partition.commitsAtOnce = true;
    stage.lead();
    await settle();
    expect([stage.state, stage.markers]).toEqual(["Ongoing", []]);
    expect(await outcome(() => stage.end(producer, false))).toBe("NONE");
  });

  it("answers what the one before would answer from an old state", async () => {
    for (const version of [0, 2]) {
      stage = await TransactionStage.start();
      const first = await stage.init();
      await stage.add(first, "a-0", version);
      const present = await stage.end(first, true, version);
      await settle();
      const query = { transactionalId: "orders", ...present, partitions: [{ topic: "a", partition: 0 }] };
      // Another broker leads, and this one does not know it: no replica copies from it.
      stage.partition.commitsAtOnce = false;
      const answers = [
        stage.end(present, true, version),
        stage.end(present, false, version),
        stage.end({ ...present, producerId: 9 }, true, version),
        stage.coordinator.missingPartitions(query),
      ].map((answer) => outcome(() => answer));
      for (const answer of answers) expect(await isSettled(answer)).toBe(false);
      stage.resign();
      for (const answer of answers) expect(await answer).toBe("NOT_COORDINATOR");
      stage.stop();
    }
  });

  it("answers requests that waited for the one before: NOT_COORDINATOR", async () => {
    stage = await TransactionStage.start();
    const producer = await stage.init();
    await stage.add(producer);
    stage.writesMarkers = false;
    const next = await stage.end(producer, true);
    const waiting = [outcome(() => stage.add(next)), outcome(() => stage.init())];
    await settle();
    stage.resign();
    expect(await Promise.all(waiting)).toEqual(["NOT_COORDINATOR", "NOT_COORDINATOR"]);
  });
});

describe("transactional ids that are not used", () => {
  const expirationMs = 100_000;
  const start = () => TransactionStage.start({ expirationMs, expirationCheckIntervalMs: 10_000 });
  const later = async (ms: number): Promise<void> => {
    stage.clock.wallSkewMs += ms;
    await stage.pass(10_100);
  };

  it("expire transactional.id.expiration.ms after their last change", async () => {
    stage = await start();
    const producer = await stage.init();
    await later(50_000);
    expect(stage.state).toBe("Empty");
    await later(50_000);
    expect(stage.state).toBe("none");
    expect(await outcome(() => stage.add(producer))).toBe("INVALID_PRODUCER_ID_MAPPING");
    await stage.failOver();
    expect(await outcome(() => stage.init(producer))).toBe("PRODUCER_FENCED");
    expect(stage.state).toBe("none");
  });

  it("do not expire with an open transaction, or while markers are missing", async () => {
    stage = await start();
    const producer = await stage.init(null, { timeoutMs: 900_000 });
    await stage.add(producer);
    await later(2 * expirationMs);
    expect(stage.state).toBe("Ongoing");
    stage.writesMarkers = false;
    await stage.end(producer, true);
    await later(2 * expirationMs);
    expect(stage.state).toBe("PrepareCommit");
    await stage.release();
    expect(stage.state).toBe("CompleteCommit");
  });

  it("stay if a request comes while they are being removed", async () => {
    stage = await start();
    const producer = await stage.init();
    await stage.pass(8_000);
    stage.partition.commitsAtOnce = false;
    stage.clock.wallSkewMs += 2 * expirationMs;
    const adding = stage.add(producer);
    await stage.pass(2_100);
    stage.partition.commit();
    stage.partition.commitsAtOnce = true;
    await adding;
    expect(stage.state).toBe("Ongoing");
  });

  it("expire by the thousand", async () => {
    stage = await start();
    await Promise.all(Array.from({ length: 2_000 }, (_, n) => stage.init(null, { id: `id-${n}` })));
    const before = stage.partition.batches.length;
    await later(2 * expirationMs);
    expect([...stage.coordinator.all()]).toEqual([]);
    expect(stage.partition.batches.length - before).toBe(4);
  });
});
