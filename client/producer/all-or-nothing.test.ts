// test: with random faults of connections, brokers and coordinators, a transaction is visible completely and
// once, or not at all, as its outcome says.
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { SeededRandom } from "../../base/virtual/seeded-random.ts";
import { sleep } from "../../base/with-timeout.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { randomFault } from "../../test/support/fakes/random-fault.ts";
import { TransactionFixture } from "../../test/support/fakes/transaction-fixture.ts";
import { ClientError } from "../errors.ts";

const partitions = 3;
const total = 60;
const codes = [
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
  ErrorCode.MESSAGE_TOO_LARGE,
];

interface Outcome {
  readonly values: readonly string[];
  /** Null: it may be visible or not. */
  readonly isCommitted: boolean | null;
}

/** The outcome of a transaction that the program ended with this error. */
function isCommittedAfter(error: unknown): boolean | null {
  if (error instanceof Error && error.message === "abort") return false;
  if (!(error instanceof ClientError)) throw error;
  if (error.mayHaveBeenWritten) return null;
  expect(["TRANSACTION_ABORTED", "PRODUCER_FENCED"]).toContain(error.code);
  return false;
}

async function writeWithFaults(seed: number): Promise<{ fixture: TransactionFixture; outcomes: Outcome[] }> {
  const random = new SeededRandom(seed).fork("test");
  const fixture = new TransactionFixture(random.float() < 0.5 ? "newer" : "older", { seed, partitions });
  const { cluster, transactions } = fixture;
  const { clock } = cluster.client;
  transactions.markerDelayMs = random.uint32() % 50;
  transactions.fencesLate = random.float() < 0.2;
  const faultRate = random.float() * 0.15;
  cluster.fault = ({ api }) => {
    if (random.float() < 0.01) transactions.coordinator = 1 + (random.uint32() % 3);
    if (random.float() < 0.01)
      cluster.log("out", random.uint32() % partitions).moveTo(1 + (random.uint32() % 3));
    if (random.float() < 0.002) transactions.expire("tx");
    const fault = random.float() < faultRate ? randomFault(random, codes, 900) : null;
    return fault?.kind === "code" && api !== "Produce" ? null : fault;
  };
  const make = () =>
    fixture.producer({
      requestTimeoutMs: 600,
      connectTimeoutMs: 600,
      maxBlockMs: 1_500,
      deliveryTimeoutMs: 2_500,
      transactionTimeoutMs: 4_000,
      batchBytes: 120 + (random.uint32() % 300),
      maxInFlight: 1 + (random.uint32() % 5),
    });
  let producer = make();
  const outcomes: Outcome[] = [];
  const write = async (): Promise<void> => {
    for (let number = 0; number < total; number++) {
      const values = Array.from({ length: 1 + (random.uint32() % 8) }, (_, index) => `${number}/${index}`);
      try {
        await producer.transaction(async (tx) => {
          for (const value of values) {
            const sent = tx.send({ topic: "out", partition: random.uint32() % partitions, value });
            if (random.float() < 0.1) await sent;
            if (random.float() < 0.05) await sleep(clock, random.uint32() % 800);
          }
          if (random.float() < 0.1) throw new Error("abort");
        });
        outcomes.push({ values, isCommitted: true });
      } catch (error) {
        outcomes.push({ values, isCommitted: isCommittedAfter(error) });
        // Also by its own first request, if that arrives after its repetition.
        const isFenced = error instanceof ClientError && error.code === "PRODUCER_FENCED";
        if (!isFenced && random.float() > 0.05) continue;
        // A new instance of the program; the one before may still be closing.
        void producer.close({ timeoutMs: random.uint32() % 1_000 });
        producer = make();
      }
    }
    cluster.fault = () => null;
    // The last one may still wait for a response that was lost.
    await sleep(clock, 2_000);
    await producer.initTransactions();
    await producer.close();
  };
  await fixture.world.run(write(), { withinMs: 3_600_000 });
  await fixture.world.runFor(5_000);
  return { fixture, outcomes };
}

function check({ fixture, outcomes }: { fixture: TransactionFixture; outcomes: readonly Outcome[] }): void {
  expect(fixture.isOpen()).toBe(false);
  const visible = fixture.committed();
  expect(new Set(visible).size, "no record is visible twice").toBe(visible.length);
  for (const { values, isCommitted } of outcomes) {
    const count = values.filter((value) => visible.includes(value)).length;
    const expected = isCommitted === null ? [0, values.length] : [isCommitted ? values.length : 0];
    expect(expected, `${values.join()} ${isCommitted}`).toContain(count);
  }
}

describe("a transaction", () => {
  it("is visible completely and once, or not at all", async () => {
    const seeds = fc.integer({ min: 1, max: 1_000_000 });
    await fc.assert(
      fc.asyncProperty(seeds, async (seed) => check(await writeWithFaults(seed))),
      { numRuns: Number(process.env.CLIENT_RUNS ?? 30), endOnFailure: true },
    );
  }, 120_000);
});
