// test: what a transaction coordinator decides: Kafka's rules for InitProducerId, AddPartitionsToTxn and
// EndTxn in both protocol versions, repeated and late requests, and producer ids whose epochs are used up.
import { describe, expect, it } from "vitest";
import { errorOf } from "../../../test/support/error-of.ts";
import {
  abortKeepingProducer,
  complete,
  decideAddPartitions,
  decideEnd,
  decideInit,
  findMissingPartitions,
  hasExpired,
} from "./decisions.ts";
import { isEnding, type Transaction } from "./transaction.ts";

const transactionalId = "t";
/** The last epoch that a producer gets. */
const epochMax = 32_766;

interface Identity {
  readonly producerId: number;
  readonly producerEpoch: number;
}

/** One transactional id. Each call changes it as the coordinator would, and returns the reply. */
class Id {
  current: Transaction | null = null;
  nowMs = 1_000;
  #lastProducerId = 0;

  /** With the first producer id, in the given epoch. */
  static at(producerEpoch: number): Id {
    const id = new Id();
    id.init();
    id.current = { ...id.current!, producerEpoch };
    return id;
  }

  get state(): string {
    return this.current?.state ?? "none";
  }

  #apply<Done>(
    decide: (options: { nowMs: number; newProducerId: number | null }) => {
      next: Transaction | null;
      reply: ({ kind: "done" } & Done) | { kind: "ending" } | { kind: "needsProducerId" };
    },
  ): Done | "ending" {
    this.nowMs++;
    let decided = decide({ nowMs: this.nowMs, newProducerId: null });
    if (decided.reply.kind === "needsProducerId")
      decided = decide({ nowMs: this.nowMs, newProducerId: ++this.#lastProducerId });
    this.current = decided.next ?? this.current;
    const { reply } = decided;
    if (reply.kind === "needsProducerId") throw new Error("it has got a producer id");
    if (reply.kind === "ending") return "ending";
    const { kind: _, ...done } = reply;
    return done as Done;
  }

  init(present: Identity | null = null): Identity | "ending" {
    const request = { transactionalId, timeoutMs: 60_000, present };
    return this.#apply<Identity>((options) => decideInit(this.current, request, options));
  }

  add(producer: Identity, { version = 2, partition = 0 } = {}): object | "ending" {
    const request = { transactionalId, ...producer, partitions: [{ topic: "a", partition }] };
    return this.#apply<object>(({ nowMs }) => decideAddPartitions(this.current, request, { nowMs, version }));
  }

  end(producer: Identity, isCommit: boolean, version = 2): Identity | "ending" {
    const request = { transactionalId, ...producer, isCommit, version };
    return this.#apply<Identity>((options) => decideEnd(this.current, request, options));
  }

  timeOut(): void {
    this.current = abortKeepingProducer(this.current!, ++this.nowMs);
  }

  /** All markers are written. */
  complete(): void {
    expect(isEnding(this.current!.state)).toBe(true);
    this.current = complete(this.current!, ++this.nowMs);
  }
}

const p = (producerId: number, producerEpoch: number): Identity => ({ producerId, producerEpoch });

describe("InitProducerId", () => {
  it("a new id gets a producer id with epoch 0, and each new instance the next epoch", () => {
    const id = new Id();
    expect([id.init(), id.init(), id.init()]).toEqual([p(1, 0), p(1, 1), p(1, 2)]);
    expect(id.current).toMatchObject({ state: "Empty", timeoutMs: 60_000, startedAtMs: -1 });
  });

  it("first aborts an open transaction, with an epoch that no producer gets", () => {
    const id = Id.at(4);
    id.add(p(1, 4));
    expect([id.init(), id.state, id.current!.producerEpoch]).toEqual(["ending", "PrepareAbort", 5]);
    expect(id.init()).toBe("ending");
    id.complete();
    expect(id.init()).toEqual(p(1, 6));
    for (const epoch of [4, 5]) expect(errorOf(() => id.add(p(1, epoch)))).toBe("PRODUCER_FENCED");
  });

  it("waits for a transaction that is being committed, and does not change its outcome", () => {
    const id = Id.at(4);
    id.add(p(1, 4));
    id.end(p(1, 4), true);
    expect([id.init(), id.init(p(1, 5)), id.state]).toEqual(["ending", "ending", "PrepareCommit"]);
  });

  it("with the present epoch gives the next one, and the same again if the response was lost", () => {
    const id = Id.at(4);
    expect(id.init(p(1, 4))).toEqual(p(1, 5));
    expect(id.init(p(1, 4))).toEqual(p(1, 5));
    id.add(p(1, 5));
    expect(errorOf(() => id.init(p(1, 4)))).toBe("PRODUCER_FENCED");
  });

  it("with the present epoch aborts the producer's own transaction, and it goes on", () => {
    const id = Id.at(4);
    id.add(p(1, 4));
    expect(id.init(p(1, 4))).toBe("ending");
    id.complete();
    expect(id.init(p(1, 4))).toEqual(p(1, 5));
  });

  it("PRODUCER_FENCED for every other epoch and producer id", () => {
    const id = Id.at(4);
    id.init(p(1, 4));
    for (const wrong of [p(1, 3), p(1, 6), p(1, 32_767), p(2, 5), p(2, 4)])
      expect(errorOf(() => id.init(wrong))).toBe("PRODUCER_FENCED");
    id.init();
    for (const older of [p(1, 4), p(1, 5)]) expect(errorOf(() => id.init(older))).toBe("PRODUCER_FENCED");
  });

  it("gives a new producer id when the epochs are used up, and the same again if it is repeated", () => {
    const id = Id.at(epochMax);
    expect(id.init(p(1, epochMax))).toEqual(p(2, 0));
    expect(id.init(p(1, epochMax))).toEqual(p(2, 0));
    expect(id.init(p(2, 0))).toEqual(p(2, 1));
    expect(errorOf(() => id.init(p(1, epochMax)))).toBe("PRODUCER_FENCED");
    const other = Id.at(epochMax);
    expect(other.init()).toEqual(p(2, 0));
    expect(errorOf(() => other.init(p(1, epochMax)))).toBe("PRODUCER_FENCED");
  });

  it("does not take an epoch of an earlier producer id for the last one of the present id", () => {
    const id = Id.at(epochMax);
    id.init(p(1, epochMax));
    id.init(p(2, 0));
    id.init(p(2, 1));
    expect(errorOf(() => id.init(p(1, 1)))).toBe("PRODUCER_FENCED");
  });

  it("after a timeout in the last epoch gives a new producer id, also when it is repeated", () => {
    const id = Id.at(epochMax);
    id.add(p(1, epochMax));
    id.timeOut();
    id.complete();
    expect(id.init(p(1, epochMax))).toEqual(p(2, 0));
    expect(id.init(p(1, epochMax))).toEqual(p(2, 0));
  });

  it("no producer resumes after its transactional id has expired, but a new one can start", () => {
    const id = new Id();
    for (const old of [p(9, 3), p(9, 0), p(0, 1)])
      expect(errorOf(() => id.init(old))).toBe("PRODUCER_FENCED");
    expect(id.state).toBe("none");
    expect(id.init()).toEqual(p(1, 0));
    expect(errorOf(() => id.init(p(9, 3)))).toBe("PRODUCER_FENCED");
  });

  it("takes producer id 0 with epoch 0 for a new producer, also when the request is repeated", () => {
    const id = new Id();
    expect([id.init(p(0, 0)), id.init(p(0, 0))]).toEqual([p(1, 0), p(1, 0)]);
  });
});

describe("AddPartitionsToTxn", () => {
  it("begins the transaction with the first partition; what was added before changes nothing", () => {
    const id = Id.at(0);
    id.add(p(1, 0));
    const first = id.current!;
    expect(first).toMatchObject({ state: "Ongoing", partitions: new Map([["a", [0]]]) });
    id.add(p(1, 0));
    expect(id.current).toBe(first);
    id.add(p(1, 0), { partition: 3 });
    expect(id.current).toMatchObject({
      partitions: new Map([["a", [0, 3]]]),
      startedAtMs: first.startedAtMs,
    });
  });

  it("INVALID_PRODUCER_ID_MAPPING for another producer id, PRODUCER_FENCED for another epoch", () => {
    expect(errorOf(() => new Id().add(p(1, 0)))).toBe("INVALID_PRODUCER_ID_MAPPING");
    const id = Id.at(4);
    for (const other of [2, -1])
      expect(errorOf(() => id.add(p(other, 4)))).toBe("INVALID_PRODUCER_ID_MAPPING");
    for (const epoch of [3, 5, -1]) expect(errorOf(() => id.add(p(1, epoch)))).toBe("PRODUCER_FENCED");
    expect(id.state).toBe("Empty");
  });

  it("waits for the transaction before", () => {
    const id = Id.at(4);
    id.add(p(1, 4));
    const next = id.end(p(1, 4), true) as Identity;
    expect(id.add(next, { partition: 1 })).toBe("ending");
    id.complete();
    id.add(next, { partition: 1 });
    expect(id.current).toMatchObject({ state: "Ongoing", partitions: new Map([["a", [1]]]) });
  });

  it("waits too when the epochs were used up by the transaction before", () => {
    const id = Id.at(epochMax);
    id.add(p(1, epochMax));
    expect(id.end(p(1, epochMax), true)).toEqual(p(2, 0));
    expect([id.add(p(2, 0)), id.end(p(2, 0), false), id.init(p(2, 0))]).toEqual([
      "ending",
      "ending",
      "ending",
    ]);
    id.complete();
    expect(id.add(p(2, 0))).toEqual({});
  });

  it("a check names the partitions that the open transaction does not have", () => {
    const id = Id.at(0);
    const partitions = [0, 1].map((partition) => ({ topic: "a", partition }));
    const missing = () => findMissingPartitions(id.current, { transactionalId, ...p(1, 0), partitions });
    expect(missing()).toEqual({ kind: "done", missing: partitions });
    id.add(p(1, 0));
    expect(missing()).toEqual({ kind: "done", missing: [partitions[1]] });
    id.end(p(1, 0), true, 0);
    expect(missing()).toEqual({ kind: "ending" });
    id.complete();
    expect(missing()).toEqual({ kind: "done", missing: partitions });
  });
});

describe("EndTxn before version 5: the epoch stays", () => {
  const ended = (isCommit: boolean): Id => {
    const id = Id.at(4);
    id.add(p(1, 4), { version: 0 });
    expect(id.end(p(1, 4), isCommit, 0)).toEqual(p(1, 4));
    return id;
  };

  it("decides the outcome with the Prepare state", () => {
    expect([ended(true).state, ended(false).state]).toEqual(["PrepareCommit", "PrepareAbort"]);
    expect(ended(true).current).toMatchObject({ version: 0, partitions: new Map([["a", [0]]]) });
  });

  it("repeated: waits in the Prepare state, succeeds in the Complete state", () => {
    for (const isCommit of [true, false]) {
      const id = ended(isCommit);
      expect(id.end(p(1, 4), isCommit, 0)).toBe("ending");
      id.complete();
      expect(id.end(p(1, 4), isCommit, 0)).toEqual(p(1, 4));
    }
  });

  it("INVALID_TXN_STATE for the opposite outcome, and without a transaction", () => {
    for (const isCommit of [true, false]) {
      const id = ended(isCommit);
      expect(errorOf(() => id.end(p(1, 4), !isCommit, 0))).toBe("INVALID_TXN_STATE");
      id.complete();
      expect(errorOf(() => id.end(p(1, 4), !isCommit, 0))).toBe("INVALID_TXN_STATE");
      expect(errorOf(() => Id.at(4).end(p(1, 4), isCommit, 0))).toBe("INVALID_TXN_STATE");
    }
  });

  it("PRODUCER_FENCED after the timeout", () => {
    const id = Id.at(4);
    id.add(p(1, 4), { version: 0 });
    id.timeOut();
    expect(errorOf(() => id.end(p(1, 4), true, 0))).toBe("PRODUCER_FENCED");
    expect(id.state).toBe("PrepareAbort");
  });
});

describe("EndTxn from version 5 on: the epoch rises with each transaction", () => {
  const begun = (producerEpoch = 4): Id => {
    const id = Id.at(producerEpoch);
    id.add(p(1, producerEpoch));
    return id;
  };

  it("returns the next epoch, and fences the one of the transaction", () => {
    const id = begun();
    expect(id.end(p(1, 4), true)).toEqual(p(1, 5));
    id.complete();
    expect(id.current).toMatchObject({ state: "CompleteCommit", partitions: new Map(), version: 2 });
    expect(errorOf(() => id.add(p(1, 4)))).toBe("PRODUCER_FENCED");
    expect(id.add(p(1, 5))).toEqual({});
  });

  it("repeated: the same response, before and after the markers are written", () => {
    for (const isCommit of [true, false]) {
      const id = begun();
      expect(id.end(p(1, 4), isCommit)).toEqual(p(1, 5));
      expect(id.end(p(1, 4), isCommit)).toEqual(p(1, 5));
      id.complete();
      expect(id.end(p(1, 4), isCommit)).toEqual(p(1, 5));
    }
  });

  it("repeated with the opposite outcome: INVALID_TXN_STATE, and TRANSACTION_ABORTABLE for a commit", () => {
    const committed = begun();
    committed.end(p(1, 4), true);
    expect(errorOf(() => committed.end(p(1, 4), false))).toBe("INVALID_TXN_STATE");
    const aborted = begun();
    aborted.end(p(1, 4), false);
    expect(errorOf(() => aborted.end(p(1, 4), true))).toBe("TRANSACTION_ABORTABLE");
  });

  it("late, when the next transaction has begun or the producer has started anew: PRODUCER_FENCED", () => {
    const id = begun();
    id.end(p(1, 4), true);
    id.complete();
    id.add(p(1, 5));
    for (const isCommit of [true, false])
      expect(errorOf(() => id.end(p(1, 4), isCommit))).toBe("PRODUCER_FENCED");
    expect(id.state).toBe("Ongoing");
    const anew = Id.at(4);
    anew.init(p(1, 4));
    expect(errorOf(() => anew.end(p(1, 4), false))).toBe("PRODUCER_FENCED");
  });

  it("after the timeout: a commit gets TRANSACTION_ABORTABLE, an abort the next epoch", () => {
    const id = begun();
    id.timeOut();
    expect(errorOf(() => id.end(p(1, 4), true))).toBe("TRANSACTION_ABORTABLE");
    expect(id.end(p(1, 4), false)).toEqual(p(1, 5));
    id.complete();
    expect(errorOf(() => id.end(p(1, 4), true))).toBe("TRANSACTION_ABORTABLE");
    expect(id.end(p(1, 4), false)).toEqual(p(1, 5));
    expect(id.add(p(1, 5))).toEqual({});
  });

  it("without a transaction an abort only raises the epoch; a commit gets INVALID_TXN_STATE", () => {
    const id = Id.at(4);
    expect(errorOf(() => id.end(p(1, 4), true))).toBe("INVALID_TXN_STATE");
    expect([id.end(p(1, 4), false), id.state]).toEqual([p(1, 5), "CompleteAbort"]);
    id.add(p(1, 5));
    id.end(p(1, 5), true);
    expect(id.end(p(1, 6), false)).toBe("ending");
    id.complete();
    expect(errorOf(() => id.end(p(1, 6), true))).toBe("INVALID_TXN_STATE");
    expect(id.end(p(1, 6), false)).toEqual(p(1, 7));
  });

  it("in the last epoch: the producer goes on with a new producer id, repeated or not", () => {
    for (const isCommit of [true, false]) {
      const id = begun(epochMax);
      expect(id.end(p(1, epochMax), isCommit)).toEqual(p(2, 0));
      expect(id.end(p(1, epochMax), isCommit)).toEqual(p(2, 0));
      // The markers still have the old one.
      expect(id.current).toMatchObject(p(1, epochMax + 1));
      id.complete();
      expect(id.current).toMatchObject(p(2, 0));
      expect(id.end(p(1, epochMax), isCommit)).toEqual(p(2, 0));
    }
  });

  it("after a timeout in the last epoch: an abort gets a new producer id", () => {
    for (const isComplete of [false, true]) {
      const id = begun(epochMax);
      id.timeOut();
      if (isComplete) id.complete();
      expect(id.end(p(1, epochMax), false)).toEqual(p(2, 0));
      expect(id.end(p(1, epochMax), false)).toEqual(p(2, 0));
      if (!isComplete) id.complete();
      expect(id.current).toMatchObject({ state: "CompleteAbort", ...p(2, 0) });
    }
  });

  it("INVALID_PRODUCER_ID_MAPPING and PRODUCER_FENCED for a wrong producer, and nothing changes", () => {
    const id = begun();
    const before = id.current;
    expect(errorOf(() => id.end(p(2, 4), true))).toBe("INVALID_PRODUCER_ID_MAPPING");
    for (const epoch of [-1, 3, 5, 32_767])
      expect(errorOf(() => id.end(p(1, epoch), true))).toBe("PRODUCER_FENCED");
    expect(errorOf(() => new Id().end(p(1, 0), true))).toBe("INVALID_PRODUCER_ID_MAPPING");
    expect(id.current).toBe(before);
  });
});

describe("expiry", () => {
  it("a transactional id expires some time after its last change, but not with a transaction", () => {
    const id = Id.at(0);
    const expiresAt = (): boolean[] =>
      [0, 499, 500].map((ms) => hasExpired(id.current!, id.current!.updatedAtMs + ms, 500));
    expect(expiresAt()).toEqual([false, false, true]);
    id.add(p(1, 0));
    expect(expiresAt()).toEqual([false, false, false]);
    id.end(p(1, 0), true);
    expect(expiresAt()).toEqual([false, false, false]);
    id.complete();
    expect(expiresAt()).toEqual([false, false, true]);
  });
});
