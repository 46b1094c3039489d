// test: the admin client's calls for transactions, against fake brokers: coordinators that move or are
// missing, lost responses, and transactions that their coordinators do not know.
import { describe, expect, it } from "vitest";
import { ErrorCode } from "../../proto/errors.ts";
import { FakeCluster, type FakeRequest, type Fault } from "../../test/support/fakes/fake-cluster.ts";
import { StandingTransactions } from "../../test/support/fakes/standing-transactions.ts";
import { AdminClient } from "./admin.ts";

const hourMs = 3_600_000;

function setUp() {
  const transactions = new StandingTransactions();
  const cluster = new FakeCluster({ brokers: 3, more: transactions.handlers });
  const admin = new AdminClient(cluster.client, { bootstrap: cluster.bootstrap, apiTimeoutMs: 5_000 });
  cluster.addTopic("t", 3);
  const { world } = cluster;
  const failing = (call: Promise<unknown>): Promise<Error> =>
    world.run(
      call.then(
        () => new Error("it succeeded"),
        (error: Error) => error,
      ),
    );
  const bodies = (api: string) =>
    cluster.requests.filter((request) => request.api === api).map(({ body }) => body);
  const wallMs = (): number => cluster.client.clock.wallMs();
  return { cluster, admin, world, transactions, failing, bodies, wallMs };
}

/** The next responses to `api` fail with `fault`. */
function first(times: number, api: string, fault: Fault) {
  let left = times;
  return (request: FakeRequest): Fault | null => (request.api === api && left-- > 0 ? fault : null);
}

describe("listing transactions", () => {
  it("combines those of all brokers, also of one that has joined later", async () => {
    const { cluster, admin, world, transactions } = setUp();
    transactions.add("b", { coordinator: 3 });
    transactions.add("a", { coordinator: 1, state: "CompleteCommit", producerId: 8 });
    transactions.add("c", { coordinator: 2 });
    cluster.fenced.add(2);
    const listed = await world.run(admin.listTransactions());
    expect(listed).toEqual([
      { transactionalId: "a", state: "CompleteCommit", producerId: 8, coordinatorId: 1 },
      { transactionalId: "b", state: "Ongoing", producerId: 7, coordinatorId: 3 },
    ]);
    cluster.fenced.delete(2);
    const ids = (await world.run(admin.listTransactions())).map(({ transactionalId }) => transactionalId);
    expect(ids).toEqual(["a", "b", "c"]);
  });

  it("filters by state, producer and time", async () => {
    const { admin, world, failing, bodies } = setUp();
    await world.run(admin.listTransactions({ states: ["Empty", "Ongoing"], producerIds: [7], openForMs: 9 }));
    // Brokers apply the duration to transactions that have ended, too.
    const filters = { stateFilters: ["Ongoing"], producerIdFilters: [7], durationFilter: 9 };
    expect(bodies("ListTransactions")[0]).toEqual(filters);
    expect(await world.run(admin.listTransactions({ states: ["Empty"], openForMs: 9 }))).toEqual([]);
    const wrong = await failing(admin.listTransactions({ states: ["Open" as "Empty"] }));
    expect(wrong).toMatchObject({ code: "INVALID_OPTION" });
    expect(wrong.message).toMatch(/^list transactions: "Open" in states should be one of Unknown, Empty/);
  });

  it("waits for a coordinator that is loading", async () => {
    const { cluster, admin, world, transactions } = setUp();
    transactions.add("a");
    const body = { errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS };
    cluster.fault = first(2, "ListTransactions", { kind: "answer", body });
    expect(await world.run(admin.listTransactions())).toHaveLength(1);
  });
});

describe("describing transactions", () => {
  it("asks each coordinator, and again when one has moved", async () => {
    const { admin, world, transactions, bodies } = setUp();
    transactions.add("a", { coordinator: 2, topics: [{ topic: "t", partitions: [2, 0] }] });
    transactions.add("b", { coordinator: 3, state: "Empty", startedAtMs: -1 });
    const [b, a] = await world.run(admin.describeTransactions(["b", "a"]));
    expect(a).toEqual({
      transactionalId: "a",
      state: "Ongoing",
      producerId: 7,
      producerEpoch: 3,
      timeoutMs: 30_000,
      startedAtMs: 1_000,
      partitions: [
        { topic: "t", partition: 0 },
        { topic: "t", partition: 2 },
      ],
      coordinator: { id: 2, host: "b2", port: 9092 },
    });
    expect(b).toMatchObject({ state: "Empty", startedAtMs: -1, partitions: [] });
    expect(bodies("FindCoordinator")[0].keyType).toBe(1);
    transactions.coordinated.get("a")!.coordinator = 1;
    const [moved] = await world.run(admin.describeTransactions(["a"]));
    expect(moved!.coordinator.id).toBe(1);
  });

  it("names an id that does not exist, or leaves it out", async () => {
    const { admin, world, transactions, failing } = setUp();
    transactions.add("a");
    const missing = await failing(admin.describeTransactions(["a", "x"]));
    expect(missing).toMatchObject({ errorName: "TRANSACTIONAL_ID_NOT_FOUND" });
    expect(missing.message).toMatch(/^describe the transaction of x: /);
    const found = await world.run(admin.describeTransactions(["x", "a"], { skipMissing: true }));
    expect(found.map(({ transactionalId }) => transactionalId)).toEqual(["a"]);
    expect((await failing(admin.describeTransactions([""]))).message).toContain('transactional id is ""');
  });
});

it("fencing producers keeps their timeouts, and creates no ids", async () => {
  const { cluster, admin, world, transactions, failing, bodies } = setUp();
  transactions.add("a");
  transactions.add("b", { coordinator: 2 });
  expect(await failing(admin.fenceProducers(["a", "x"]))).toMatchObject({
    errorName: "TRANSACTIONAL_ID_NOT_FOUND",
  });
  expect(transactions.fenced).toEqual([]);
  const body = { errorCode: ErrorCode.CONCURRENT_TRANSACTIONS };
  cluster.fault = first(1, "InitProducerId", { kind: "answer", body });
  await world.run(admin.fenceProducers(["a", "b"]));
  expect(transactions.fenced.toSorted()).toEqual(["a", "b"]);
  expect(bodies("InitProducerId")[0]).toMatchObject({ transactionTimeoutMs: 30_000, producerId: -1 });
});

describe("describing producers", () => {
  it("asks the leader of each partition, and again when one has moved", async () => {
    const { cluster, admin, world, transactions, bodies } = setUp();
    transactions.write({ partition: 2, coordinatorEpoch: 4 });
    const code = ErrorCode.NOT_LEADER_OR_FOLLOWER;
    const partitions = [{ partitionIndex: 2, errorCode: code }];
    cluster.fault = ({ api, body }) => {
      const isThird = api === "DescribeProducers" && body.topics[0].partitionIndexes[0] === 2;
      if (!isThird || bodies("DescribeProducers").length > 2) return null;
      return { kind: "answer", body: { topics: [{ name: "t", partitions }] } };
    };
    const filters = [2, 0].map((partition) => ({ topic: "t", partition }));
    const described = await world.run(admin.describeProducers(filters));
    const producer = { producerId: 7, producerEpoch: 3, lastSequence: -1, lastTimestamp: 1_000 };
    expect(described).toEqual([
      { topic: "t", partition: 2, producers: [{ ...producer, coordinatorEpoch: 4, startOffset: 5 }] },
      { topic: "t", partition: 0, producers: [] },
    ]);
    // Partition 0 had its answer.
    expect(bodies("DescribeProducers")).toHaveLength(3);
  });

  it("rejects for what does not exist", async () => {
    const { admin, failing } = setUp();
    const unknown = await failing(admin.describeProducers([{ topic: "x", partition: 0 }]));
    expect(unknown).toMatchObject({ code: "UNKNOWN_TOPIC" });
    const beyond = await failing(admin.describeProducers([{ topic: "t", partition: 9 }]));
    expect(beyond.message).toBe("describe producers: t has the partitions 0 to 2, not 9");
  });
});

describe("finding hanging transactions", () => {
  it("returns those that no coordinator will end", async () => {
    const { admin, world, transactions, wallMs } = setUp();
    const old = wallMs() - hourMs;
    // Its coordinator still has to write the marker.
    transactions.add("ending", {
      state: "PrepareCommit",
      producerId: 1,
      topics: [{ topic: "t", partitions: [0] }],
    });
    transactions.write({ producerId: 1, lastTimestamp: old });
    // Its coordinator has written the markers that it knew of.
    transactions.add("over", { state: "CompleteAbort", producerId: 2 });
    transactions.write({ producerId: 2, partition: 1, lastTimestamp: old });
    transactions.write({ producerId: 3, partition: 2, lastTimestamp: old });
    transactions.write({ producerId: 4, lastTimestamp: wallMs() - 1_000 });
    transactions.write({ producerId: 5, lastTimestamp: old, currentTxnStartOffset: -1 });
    const producersOf = (found: readonly { producerId: number }[]) =>
      found.map(({ producerId }) => producerId);
    const found = await world.run(admin.findHangingTransactions());
    expect(producersOf(found)).toEqual([2, 3]);
    expect(found[0]).toMatchObject({ topic: "t", partition: 1, startOffset: 5, lastTimestamp: old });
    const young = await world.run(admin.findHangingTransactions({ idleForMs: 500 }));
    expect(producersOf(young)).toEqual([4, 2, 3]);
    const partitions = [{ topic: "t", partition: 2 }];
    expect(producersOf(await world.run(admin.findHangingTransactions({ partitions })))).toEqual([3]);
  });

  it("leaves out a transaction that its coordinator ends meanwhile", async () => {
    const { cluster, admin, world, transactions } = setUp();
    transactions.write();
    cluster.fault = ({ api }) => {
      if (api === "ListTransactions") transactions.producers[0]!.currentTxnStartOffset = -1;
      return null;
    };
    expect(await world.run(admin.findHangingTransactions())).toEqual([]);
    expect(cluster.count("ListTransactions")).toBe(3);
  });

  it("does not guess while some transactions have no coordinator", async () => {
    const { cluster, admin, world, transactions, failing } = setUp();
    cluster.addTopic("__transaction_state", 4);
    transactions.write();
    const log = cluster.log("__transaction_state", 3);
    log.leader = -1;
    const refused = await failing(
      admin.findHangingTransactions({ partitions: [{ topic: "t", partition: 0 }] }),
    );
    expect(refused).toMatchObject({ code: "TIMED_OUT" });
    expect(refused.message).toContain("__transaction_state-3 has no leader");
    log.leader = 1;
    expect(await world.run(admin.findHangingTransactions())).toHaveLength(1);
  });
});

describe("aborting a transaction in one partition", () => {
  const at = { topic: "t", partition: 1, startOffset: 5 };

  it("writes a marker for its producer, once", async () => {
    const { cluster, admin, world, transactions, failing, bodies } = setUp();
    transactions.write({ partition: 1 });
    cluster.fault = first(1, "DescribeProducers", { kind: "cutBefore" });
    await world.run(admin.abortTransaction(at));
    expect(bodies("WriteTxnMarkers")).toEqual([
      {
        markers: [
          {
            producerId: 7,
            producerEpoch: 3,
            transactionResult: false,
            topics: [{ name: "t", partitionIndexes: [1] }],
            coordinatorEpoch: 0,
          },
        ],
      },
    ]);
    expect(cluster.requests.find(({ api }) => api === "WriteTxnMarkers")!.broker).toBe(2);
    const again = await failing(admin.abortTransaction(at));
    expect(again).toMatchObject({ errorName: "INVALID_TXN_STATE" });
    expect(again.message).toBe("abort the transaction at offset 5 of t-1: no open transaction starts there");
  });

  it("survives a lost response, and spares the next transaction of the producer", async () => {
    const { cluster, admin, world, transactions, bodies } = setUp();
    transactions.write({ partition: 1 });
    cluster.fault = first(1, "WriteTxnMarkers", { kind: "cutAfter" });
    await world.run(admin.abortTransaction(at));
    expect(bodies("WriteTxnMarkers")).toHaveLength(2);
    const [producer] = transactions.producers;
    producer!.currentTxnStartOffset = 5;
    cluster.fault = ({ api }) => {
      if (api !== "WriteTxnMarkers") return null;
      queueMicrotask(() => void (producer!.currentTxnStartOffset = 9));
      return { kind: "cutAfter" };
    };
    await world.run(admin.abortTransaction(at));
    expect(bodies("WriteTxnMarkers")).toHaveLength(3);
    expect(producer!.currentTxnStartOffset).toBe(9);
  });

  it("rejects when a newer coordinator is known", async () => {
    const { cluster, admin, transactions, failing } = setUp();
    transactions.write({ partition: 1 });
    const errorCode = ErrorCode.TRANSACTION_COORDINATOR_FENCED;
    const topics = [{ name: "t", partitions: [{ partitionIndex: 1, errorCode }] }];
    const body = { markers: [{ producerId: 7, topics }] };
    cluster.fault = first(1, "WriteTxnMarkers", { kind: "answer", body });
    const refused = await failing(admin.abortTransaction(at));
    expect(refused).toMatchObject({ errorName: "TRANSACTION_COORDINATOR_FENCED" });
  });
});
