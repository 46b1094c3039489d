// test: transactions of a producer against fake brokers, in both protocols: lost responses at each step,
// aborts, timeouts, fencing, and what programs do wrong.
import { describe, expect, it } from "vitest";
import { sleep } from "../../base/with-timeout.ts";
import { ErrorCode } from "../../proto/errors.ts";
import type { ApiName } from "../../proto/kafka/apis.ts";
import type { Fault } from "../../test/support/fakes/fake-cluster.ts";
import { TransactionFixture } from "../../test/support/fakes/transaction-fixture.ts";
import { type ClientError, hasBrokerCode } from "../errors.ts";
import type { Transaction } from "./transaction.ts";

const record = (value: string, partition = 0) => ({ topic: "out", partition, value });
const failure = (work: Promise<unknown>): Promise<ClientError> =>
  work.then(
    () => expect.fail("it should have failed"),
    (error: ClientError) => error,
  );

describe.each(["newer", "older"] as const)("a transaction in the %s protocol", (protocol) => {
  const isNewer = protocol === "newer";

  it("commits records and offsets together", async () => {
    const fixture = new TransactionFixture(protocol);
    const producer = fixture.producer();
    await fixture.run(async () => {
      const transaction = producer.beginTransaction();
      const delivered = await transaction.send(record("a"));
      expect(delivered).toMatchObject({ topic: "out", partition: 0, offset: 0 });
      await transaction.send(record("b", 1));
      const group = { groupId: "g", generationOrMemberEpoch: -1, memberId: "", groupInstanceId: null };
      await transaction.sendOffsets({ offsets: [{ topic: "in", partition: 0, offset: 7 }], group });
      expect(fixture.committed()).toEqual([]);
      expect(fixture.groups.committed("g", "in", 0)).toBe(-1);
      await transaction.commit();
    });
    expect(fixture.committed()).toEqual(["a", "b"]);
    expect(fixture.groups.committed("g", "in", 0)).toBe(7);
    const added = fixture.cluster.count("AddPartitionsToTxn") + fixture.cluster.count("AddOffsetsToTxn");
    expect(added).toBe(isNewer ? 0 : 3);
    await fixture.run(() => producer.close());
  });

  it("goes on with the next transaction, also after an abort and an empty one", async () => {
    const fixture = new TransactionFixture(protocol);
    const producer = fixture.producer();
    await fixture.run(async () => {
      for (let number = 0; number < 3; number++) {
        await producer.transaction((tx) => {
          tx.send(record(`${number} a`));
          tx.enqueueAll("out", [{ partition: 0, value: `${number} b` }]);
        });
        const thrown = await failure(
          producer.transaction(async (tx) => {
            await tx.send(record("never"));
            throw new Error("no");
          }),
        );
        expect(thrown.message).toBe("no");
        expect(await producer.transaction(() => 5)).toBe(5);
      }
      await producer.close();
    });
    expect(fixture.committed()).toEqual(["0 a", "0 b", "1 a", "1 b", "2 a", "2 b"]);
    expect(fixture.isOpen()).toBe(false);
  });

  const faults: readonly Fault[] = [
    { kind: "cutBefore" },
    { kind: "cutAfter" },
    { kind: "silence", carriedOut: false },
    { kind: "silence", carriedOut: true },
  ];
  const steps: readonly ApiName[] = [
    "FindCoordinator",
    "InitProducerId",
    ...(isNewer ? [] : (["AddPartitionsToTxn", "AddOffsetsToTxn"] as const)),
    "Produce",
    "TxnOffsetCommit",
    "EndTxn",
  ];
  it.each(steps)("is committed once when the response to %s is lost", async (api) => {
    for (const fault of faults) {
      const fixture = new TransactionFixture(protocol);
      let hits = 0;
      fixture.cluster.fault = (request) => (request.api === api && hits++ < 2 ? fault : null);
      const producer = fixture.producer({ requestTimeoutMs: 500 });
      const group = { groupId: "g", generationOrMemberEpoch: -1, memberId: "", groupInstanceId: null };
      await fixture.run(async () => {
        for (const value of ["a", "b"]) {
          await producer.transaction((tx) => {
            tx.send(record(value));
            tx.sendOffsets({ offsets: [{ topic: "in", partition: 0, offset: 3 }], group });
          });
        }
        await producer.close();
      });
      expect(hits).toBeGreaterThan(2);
      expect(fixture.committed(), JSON.stringify(fault)).toEqual(["a", "b"]);
      expect(fixture.groups.committed("g", "in", 0)).toBe(3);
    }
  });

  it("finds another coordinator while the last one does not respond", async () => {
    const fixture = new TransactionFixture(protocol);
    fixture.cluster.fault = ({ api, broker }) => {
      if (api !== "EndTxn" || broker !== 1) return null;
      fixture.transactions.coordinator = 2;
      return { kind: "silence", carriedOut: true };
    };
    const producer = fixture.producer();
    const beganMs = fixture.cluster.client.clock.monotonicMs();
    await fixture.run(() => producer.transaction((tx) => void tx.send(record("a"))));
    expect(fixture.cluster.client.clock.monotonicMs() - beganMs).toBeLessThan(3_000);
    expect(fixture.committed()).toEqual(["a"]);
  });

  it.each([true, false])("tells that an outcome is unknown (committed: %s)", async (carriedOut) => {
    const fixture = new TransactionFixture(protocol);
    let isSilent = true;
    fixture.cluster.fault = ({ api }) =>
      api === "EndTxn" && isSilent ? { kind: "silence", carriedOut } : null;
    const producer = fixture.producer({ requestTimeoutMs: 500, maxBlockMs: 2_000 });
    await fixture.run(async () => {
      const transaction = producer.beginTransaction();
      transaction.send(record("a"));
      const error = await failure(transaction.commit());
      expect(error).toMatchObject({ code: "COMMIT_UNCERTAIN", retriable: false, mayHaveBeenWritten: true });
      isSilent = false;
      await transaction.commit();
      expect(fixture.committed()).toEqual(["a"]);
      isSilent = true;
      await failure(producer.transaction((tx) => void tx.send(record("b"))));
      isSilent = false;
      await producer.transaction((tx) => void tx.send(record("c")));
      await producer.close();
    });
    expect(fixture.committed()).toEqual(carriedOut ? ["a", "b", "c"] : ["a", "c"]);
    expect(fixture.isOpen()).toBe(false);
  });

  it("is not reported as aborted if a repeated commit is denied", async () => {
    const fixture = new TransactionFixture(protocol);
    const denial = { errorCode: ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED };
    let attempts = 0;
    fixture.cluster.fault = ({ api }) => {
      if (api !== "EndTxn") return null;
      return attempts++ === 0 ? { kind: "silence", carriedOut: true } : { kind: "answer", body: denial };
    };
    const producer = fixture.producer({ requestTimeoutMs: 500 });
    await fixture.run(async () => {
      const transaction = producer.beginTransaction();
      transaction.send(record("a"));
      const error = await failure(transaction.commit());
      expect(fixture.committed()).toEqual(["a"]);
      expect(error).toMatchObject({ code: "COMMIT_UNCERTAIN", mayHaveBeenWritten: true });
      fixture.cluster.fault = () => null;
      await transaction.commit();
    });
    expect(fixture.committed()).toEqual(["a"]);
  });

  it("can be run again after the coordinator has aborted it for its timeout", async () => {
    const fixture = new TransactionFixture(protocol);
    const producer = fixture.producer({ transactionTimeoutMs: 1_000 });
    const { clock } = fixture.cluster.client;
    await fixture.run(async () => {
      for (const isWriting of [true, false]) {
        const error = await failure(
          producer.transaction(async (tx) => {
            await tx.send(record("late"));
            await sleep(clock, 1_500);
            if (isWriting) await tx.send(record("later"));
          }),
        );
        expect(error).toMatchObject({ code: "TRANSACTION_ABORTED", retriable: true });
        expect(error.message).toMatch(/after 15\d\d ms, which is longer than transactionTimeoutMs/);
        await producer.transaction((tx) => void tx.send(record(`then ${isWriting}`)));
      }
      await producer.close();
    });
    expect(fixture.committed()).toEqual(["then true", "then false"]);
  });

  it("cannot go on after its timeout where the brokers fence the producer", async () => {
    const fixture = new TransactionFixture(protocol);
    fixture.transactions.fencesLate = true;
    const producer = fixture.producer({ transactionTimeoutMs: 1_000 });
    await fixture.run(async () => {
      const late = producer.transaction(async (tx) => {
        await tx.send(record("late"));
        await sleep(fixture.cluster.client.clock, 1_500);
      });
      const error = await failure(late);
      expect(error).toMatchObject({ code: "PRODUCER_FENCED", retriable: false });
      expect(error.message).toMatch(/took 15\d\d ms and was aborted/);
      await producer.close();
    });
    expect(fixture.committed()).toEqual([]);
  });

  it("is fenced by a newer producer with the same id", async () => {
    const fixture = new TransactionFixture(protocol);
    const older = fixture.producer();
    const newer = fixture.producer();
    await fixture.run(async () => {
      await older.transaction((tx) => void tx.send(record("a")));
      const transaction = older.beginTransaction();
      await transaction.send(record("zombie"));
      await newer.initTransactions();
      expect(fixture.isOpen()).toBe(false);
      await newer.transaction((tx) => void tx.send(record("b")));
      void transaction.send(record("zombie"));
      expect((await failure(transaction.commit())).code).toBe("PRODUCER_FENCED");
      await transaction.abort();
      expect(() => older.beginTransaction()).toThrow(/newer producer with the transactional id tx/);
      expect((await failure(older.initTransactions())).code).toBe("PRODUCER_FENCED");
      await newer.transaction((tx) => void tx.send(record("c")));
      await Promise.all([older.close(), newer.close()]);
    });
    expect(fixture.committed()).toEqual(["a", "b", "c"]);
  });

  it("may be committed if a newer producer takes over before the response comes", async () => {
    const fixture = new TransactionFixture(protocol);
    let ends = 0;
    // The second request finds the newer producer. All later ones have no response, either.
    fixture.cluster.fault = ({ api }) =>
      api === "EndTxn" && ++ends !== 2 ? { kind: "silence", carriedOut: true } : null;
    const older = fixture.producer({ requestTimeoutMs: 500, maxBlockMs: 2_000 });
    const newer = fixture.producer();
    await fixture.run(async () => {
      const transaction = older.beginTransaction();
      await transaction.send(record("a"));
      const committing = failure(transaction.commit());
      await sleep(fixture.cluster.client.clock, 200);
      await newer.initTransactions();
      expect(await committing).toMatchObject({ code: "PRODUCER_FENCED", mayHaveBeenWritten: true });
      await Promise.all([older.close(), newer.close()]);
    });
    expect(fixture.committed()).toEqual(["a"]);
  });

  it("is aborted when a record fails, and says whether to run it again", async () => {
    const fixture = new TransactionFixture(protocol);
    const producer = fixture.producer();
    fixture.cluster.log("out", 1).batchBytesMax = 200;
    await fixture.run(async () => {
      const refused = await failure(
        producer.transaction((tx) => {
          tx.send(record("x".repeat(300), 1));
          tx.send(record("other"));
        }),
      );
      expect(refused).toMatchObject({ code: "TRANSACTION_ABORTED", retriable: false });
      expect(hasBrokerCode(refused.cause, "MESSAGE_TOO_LARGE")).toBe(true);
      const invalid = await failure(
        producer.transaction(async (tx) => {
          tx.send(record("other"));
          await tx.send({ topic: "out", partition: 99, value: "x" });
        }),
      );
      expect(invalid).toMatchObject({ code: "TRANSACTION_ABORTED", retriable: false });
      expect(invalid.cause).toMatchObject({ code: "INVALID_RECORD" });
      await producer.transaction((tx) => void tx.send(record("fine")));
      await producer.close();
    });
    expect(fixture.committed()).toEqual(["fine"]);
  });

  it("is aborted for good when one of its topics is deleted", async () => {
    const fixture = new TransactionFixture(protocol);
    const producer = fixture.producer({ unknownTopicMs: 1_000 });
    const deleted = { topic: "in", partition: 0, value: "x" };
    await fixture.run(async () => {
      const transaction = producer.beginTransaction();
      await Promise.all([transaction.send(record("a")), transaction.send(deleted)]);
      fixture.cluster.topics.delete("in");
      void transaction.send(deleted);
      const error = await failure(transaction.commit());
      expect(error).toMatchObject({ code: "TRANSACTION_ABORTED", retriable: false });
      expect(error.cause).toMatchObject({ code: "UNKNOWN_TOPIC" });
      expect(fixture.isOpen()).toBe(false);
      await producer.transaction((tx) => void tx.send(record("b")));
      await producer.close();
    });
    expect(fixture.committed()).toEqual(["b"]);
  });

  it("splits batches that are too large, and follows a new leader", async () => {
    const fixture = new TransactionFixture(protocol);
    const producer = fixture.producer();
    const log = fixture.cluster.log("out");
    log.batchBytesMax = 400;
    const values = Array.from({ length: 40 }, (_, index) => `value ${index}`);
    await fixture.run(async () => {
      await producer.transaction(async (tx) => {
        for (const value of values.slice(0, 20)) tx.send(record(value));
        await producer.flush();
        log.moveTo(log.leader === 3 ? 1 : 3);
        for (const value of values.slice(20)) tx.send(record(value));
      });
      await producer.close();
    });
    expect(fixture.committed()).toEqual(values);
  });

  it("leaves nothing for the next one when a record is not delivered in time", async () => {
    const fixture = new TransactionFixture(protocol);
    let isSilent = true;
    fixture.cluster.fault = ({ api }) =>
      api === "Produce" && isSilent ? { kind: "silence", carriedOut: true } : null;
    const producer = fixture.producer({ requestTimeoutMs: 1_000, deliveryTimeoutMs: 1_500 });
    await fixture.run(async () => {
      const error = await failure(producer.transaction((tx) => void tx.send(record("lost"))));
      expect(error).toMatchObject({ code: "TRANSACTION_ABORTED", retriable: true });
      isSilent = false;
      await producer.transaction((tx) => void tx.send(record("other", 1)));
      await producer.transaction((tx) => void tx.send(record("next")));
      await producer.close();
    });
    expect(fixture.committed()).toEqual(["next", "other"]);
    expect(fixture.isOpen()).toBe(false);
  });

  it("drops records that wait for space or metadata, or are in flight, when it is aborted", async () => {
    const fixture = new TransactionFixture(protocol);
    fixture.cluster.fault = ({ api }) => (api === "Produce" ? { kind: "delay", ms: 50 } : null);
    const producer = fixture.producer({ bufferBytes: 1_000, batchBytes: 200 });
    await fixture.run(async () => {
      for (const isWarm of [false, true]) {
        const transaction = producer.beginTransaction();
        const results: (string | null)[] = [];
        for (let number = 0; number < 50; number++) {
          const accepted = transaction.enqueue(record(`old ${number}`), (error) =>
            results.push((error as ClientError | null)?.code ?? null),
          );
          accepted?.catch((error: ClientError) => results.push(error.code));
        }
        if (isWarm) await sleep(fixture.cluster.client.clock, 20);
        await transaction.abort();
        expect(results).toEqual(Array.from({ length: 50 }, () => "TRANSACTION_ABORTED"));
        await producer.transaction((tx) => void tx.send(record(`new ${isWarm}`)));
      }
      await producer.close();
    });
    expect(fixture.committed()).toEqual(["new false", "new true"]);
  });

  it("is fenced by the group, which is not the same as by a producer", async () => {
    const fixture = new TransactionFixture(protocol);
    const producer = fixture.producer();
    fixture.write("in", 0, ["a"]);
    const consumer = fixture.consumer();
    await fixture.run(async () => {
      await consumer.subscribe(["in"]);
      for await (const _ of consumer) break;
      const group = { ...consumer.groupMetadata(), generationOrMemberEpoch: 99 };
      const error = await failure(
        producer.transaction((tx) => {
          tx.send(record("a"));
          tx.sendOffsets({ offsets: [{ topic: "in", partition: 0, offset: 1 }], group });
        }),
      );
      expect(error).toMatchObject({ code: "COMMIT_FENCED", retriable: false });
      await producer.transaction((tx) => {
        tx.send(record("b"));
        tx.sendOffsets(consumer);
      });
      await Promise.all([consumer.close(), producer.close()]);
    });
    expect(fixture.committed()).toEqual(["b"]);
    expect(fixture.groups.committed("g", "in", 0)).toBe(1);
  });
});

describe("a producer with transactions", () => {
  it("runs concurrent calls one after the other", async () => {
    const fixture = new TransactionFixture("newer");
    const producer = fixture.producer({ maxBlockMs: 5_000 });
    await fixture.run(async () => {
      const values = ["a", "b", "c", "d"];
      const run = (value: string) =>
        producer.transaction(async (tx) => {
          await tx.send(record(`${value} 1`));
          await tx.send(record(`${value} 2`));
          return value;
        });
      expect(await Promise.all(values.map(run))).toEqual(values);
      const nested = await failure(producer.transaction(() => run("nested")));
      expect(nested).toMatchObject({ code: "TIMED_OUT" });
      expect(nested.message).toContain("transactions cannot be nested");
      expect(await run("after")).toBe("after");
      await producer.close();
    });
    expect(fixture.committed().length).toBe(10);
  });

  it("refuses records outside of a transaction, and calls after its end", async () => {
    const fixture = new TransactionFixture("newer");
    const producer = fixture.producer();
    const plain = fixture.producer({ transactionalId: null });
    await fixture.run(async () => {
      const wrong = { code: "WRONG_TRANSACTION_STATE" };
      await expect(producer.send(record("a"))).rejects.toMatchObject(wrong);
      await expect(plain.transaction(() => {})).rejects.toMatchObject(wrong);
      expect(() => plain.beginTransaction()).toThrow(/without a transactionalId/);
      const transaction = producer.beginTransaction();
      expect(() => producer.beginTransaction()).toThrow(/another transaction that has not ended/);
      const committed = transaction.commit();
      await expect(transaction.commit()).rejects.toMatchObject(wrong);
      await expect(transaction.abort()).rejects.toMatchObject(wrong);
      await committed;
      await expect(transaction.abort()).rejects.toMatchObject(wrong);
      await expect(transaction.send(record("a"))).rejects.toThrow("send: the transaction was committed");
      expect(() => transaction.enqueue(record("a"))).toThrow("send: the transaction was committed");
      const aborted = producer.beginTransaction();
      await aborted.abort();
      await aborted.abort();
      await expect(aborted.sendOffsets({ offsets: [], group: null as never })).rejects.toMatchObject(wrong);
      await Promise.all([plain.close(), producer.close()]);
    });
  });

  it("has the same error, whether the program waits for the record or not", async () => {
    const fixture = new TransactionFixture("newer");
    const producer = fixture.producer({ unknownTopicMs: 100 });
    await fixture.run(async () => {
      const unknown = { topic: "missing", value: "x" };
      const works: ((tx: Transaction) => unknown)[] = [
        (tx) => void tx.send(unknown),
        (tx) => tx.send(unknown),
        (tx) => void tx.enqueue(unknown),
      ];
      for (const work of works) {
        const error = await failure(producer.transaction(work));
        expect(error).toMatchObject({ code: "TRANSACTION_ABORTED", retriable: false });
        expect(error.cause).toMatchObject({ code: "UNKNOWN_TOPIC" });
      }
      await producer.close();
    });
  });

  it("finishes calls of `transaction` when it is closed, and aborts what is left open", async () => {
    const fixture = new TransactionFixture("newer");
    const { clock } = fixture.cluster.client;
    const producer = fixture.producer();
    const other = fixture.producer({ transactionalId: "other" });
    await fixture.run(async () => {
      const first = producer.transaction(async (tx) => {
        await sleep(clock, 500);
        await tx.send(record("a"));
      });
      const second = producer.transaction((tx) => void tx.send(record("b")));
      const closed = producer.close();
      await expect(producer.transaction(() => {})).rejects.toMatchObject({ code: "CLOSED" });
      await Promise.all([first, second, closed]);

      const transaction = other.beginTransaction();
      await transaction.send(record("never"));
      await other.close();
      expect(fixture.isOpen()).toBe(false);
      await expect(transaction.send(record("never"))).rejects.toMatchObject({ code: "CLOSED" });
    });
    expect(fixture.committed()).toEqual(["a", "b"]);
  });

  it("closes in time, whatever the program and the brokers do", async () => {
    const fixture = new TransactionFixture("newer");
    const { clock } = fixture.cluster.client;
    const producer = fixture.producer();
    await fixture.run(async () => {
      await producer.initTransactions();
      const hanging = failure(producer.transaction(() => new Promise(() => {})));
      void hanging;
      fixture.cluster.fault = () => ({ kind: "silence", carriedOut: false });
      const beganMs = clock.monotonicMs();
      await producer.close({ timeoutMs: 3_000 });
      expect(clock.monotonicMs() - beganMs).toBeLessThan(3_100);
    });
  });

  it("waits for a commit that is under way when it is closed", async () => {
    const fixture = new TransactionFixture("newer");
    fixture.cluster.fault = ({ api }) => (api === "EndTxn" ? { kind: "delay", ms: 300 } : null);
    const producer = fixture.producer();
    await fixture.run(async () => {
      const transaction = producer.beginTransaction();
      transaction.send(record("a"));
      await Promise.all([transaction.commit(), producer.close()]);
    });
    expect(fixture.committed()).toEqual(["a"]);
  });

  it("ends what a crashed producer has left open", async () => {
    const fixture = new TransactionFixture("newer");
    fixture.transactions.markerDelayMs = 100;
    const crashed = fixture.producer();
    const next = fixture.producer();
    await fixture.run(async () => {
      await crashed.beginTransaction().send(record("never"));
      expect(fixture.isOpen()).toBe(true);
      await next.initTransactions();
      expect(fixture.isOpen()).toBe(false);
      await next.close();
      await crashed.close();
    });
  });

  it("reports what a broker refuses for good", async () => {
    const fixture = new TransactionFixture("newer");
    const producer = fixture.producer();
    const errorCode = ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    fixture.cluster.fault = ({ api }) =>
      api === "InitProducerId"
        ? { kind: "answer", body: { errorCode, producerId: -1, producerEpoch: -1 } }
        : null;
    await fixture.run(async () => {
      const error = await failure(producer.transaction((tx) => void tx.send(record("a"))));
      expect(error).toMatchObject({ code: "TRANSACTION_ABORTED", retriable: false });
      expect(hasBrokerCode(error.cause, "TRANSACTIONAL_ID_AUTHORIZATION_FAILED")).toBe(true);
      await producer.close();
    });
  });
});
