// test: which writes of a transaction may begin it in a partition, while markers and others come between.
import { describe, expect, it } from "vitest";
import type { BrokerError, ErrorName } from "../../proto/errors.ts";
import type { TransactionEnd } from "../../proto/peer/peer-api.ts";
import { type TransactionGuard, TransactionGuards } from "./transaction-guards.ts";

const producerId = 7;
const lastSequence = 2 ** 31 - 1;

function take(guards: TransactionGuards, sequence = 0, producerEpoch = 3): TransactionGuard {
  return guards.take({ producerId, producerEpoch }, sequence);
}

function use(
  guards: TransactionGuards,
  guard: TransactionGuard | null,
  { sequence = 0, isOpen = false } = {},
): ErrorName {
  try {
    guards.use(guard, { producerId, sequence, isOpen });
    return "NONE";
  } catch (error) {
    return (error as BrokerError).errorName;
  }
}

const markerOf = (producerEpoch: number, raisesEpoch: boolean, endNumber = 0): TransactionEnd => {
  return { producerId, producerEpoch, raisesEpoch, endNumber, coordinatorEpoch: 1, isCommit: false };
};

function end(guards: TransactionGuards, producerEpoch: number, raisesEpoch: boolean, endNumber = 0): void {
  guards.end(markerOf(producerEpoch, raisesEpoch, endNumber));
}

describe("the guard of a transaction", () => {
  it("lets the first write pass, and those behind it once the transaction is open", () => {
    const guards = new TransactionGuards(10);
    const first = take(guards, 0);
    const second = take(guards, 4);
    expect(second).toBe(first);
    expect(use(guards, first)).toBe("NONE");
    expect(use(guards, second, { sequence: 4, isOpen: true })).toBe("NONE");
  });

  it("is void after a marker, and the transaction that comes next does not take the write", () => {
    const guards = new TransactionGuards(10);
    const late = take(guards);
    end(guards, 3, false);
    expect(use(guards, late)).toBe("TRANSACTION_ABORTABLE");
    expect(use(guards, late, { isOpen: true })).toBe("TRANSACTION_ABORTABLE");
    expect(use(guards, take(guards))).toBe("NONE");
  });

  it("stays valid after the marker of the transaction before", () => {
    const guards = new TransactionGuards(10);
    // A marker that raises the epoch to 3 has ended the transaction of epoch 2.
    const next = take(guards);
    end(guards, 3, true);
    end(guards, 2, false);
    expect(use(guards, next)).toBe("NONE");
    const older = take(guards);
    end(guards, 4, true);
    expect(use(guards, older)).toBe("TRANSACTION_ABORTABLE");
  });

  it("refuses a write without one, unless the transaction is open", () => {
    const guards = new TransactionGuards(10);
    expect(use(guards, null)).toBe("TRANSACTION_ABORTABLE");
    expect(use(guards, null, { isOpen: true })).toBe("NONE");
  });

  it("does not let a batch overtake an earlier one that was refused", () => {
    const guards = new TransactionGuards(10);
    take(guards, lastSequence - 1);
    const behind = take(guards, 2);
    expect(use(guards, behind, { sequence: 2 })).toBe("OUT_OF_ORDER_SEQUENCE_NUMBER");
    const again = take(guards, lastSequence - 1);
    expect(use(guards, again, { sequence: lastSequence - 1 })).toBe("NONE");
  });

  it("has to be taken again when another epoch or too many producers came between", () => {
    const guards = new TransactionGuards(2);
    const first = take(guards);
    const newer = take(guards, 0, 4);
    expect(use(guards, first)).toBe("NOT_ENOUGH_REPLICAS");
    expect(use(guards, newer)).toBe("NONE");
    const oldest = take(guards);
    for (const id of [8, 9]) guards.take({ producerId: id, producerEpoch: 0 }, 0);
    expect(use(guards, oldest)).toBe("NOT_ENOUGH_REPLICAS");
  });
});

describe("a marker of a producer that keeps its epoch", () => {
  it("is late once the next transaction has begun, and not before", () => {
    const guards = new TransactionGuards(10);
    const first = markerOf(3, false, 1);
    expect(guards.isLate(first)).toBe(false);
    end(guards, 3, false, 1);
    // Its response was lost: it is written again while the coordinator waits for it.
    expect(guards.isLate(first)).toBe(false);
    use(guards, take(guards));
    expect([guards.isLate(first), guards.isLate(markerOf(3, false, 2))]).toEqual([true, false]);
    // The next coordinator counts from 1 again, and administrators do not count.
    expect(guards.isLate({ ...first, coordinatorEpoch: 2 })).toBe(false);
    expect(guards.isLate(markerOf(3, false))).toBe(false);
  });

  it("is not known of too many producers", () => {
    const guards = new TransactionGuards(1);
    end(guards, 3, false, 1);
    guards.end({ ...markerOf(0, false, 2), producerId: 8 });
    use(guards, take(guards));
    expect(guards.isLate(markerOf(3, false, 1))).toBe(false);
  });
});

describe("a sweep", () => {
  it("forgets a guard that was not taken since the previous one", () => {
    const guards = new TransactionGuards(10);
    const guard = take(guards);
    guards.sweep(() => false);
    take(guards);
    expect([guards.sweep(() => false), guards.sweep(() => false)]).toEqual([1, 0]);
    expect(use(guards, guard)).toBe("NOT_ENOUGH_REPLICAS");
  });

  it("keeps the last marker while the next transaction is open", () => {
    const guards = new TransactionGuards(10);
    end(guards, 3, false, 1);
    use(guards, take(guards));
    for (let round = 0; round < 3; round++) guards.sweep(() => true);
    expect(guards.isLate(markerOf(3, false, 1))).toBe(true);
    expect(guards.sweep(() => false)).toBe(0);
  });
});
