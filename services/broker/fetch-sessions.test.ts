// test: fetch sessions: their epochs, which partitions a response names, and which session keeps its slot.
// With a real replica: a response does not name a partition without changes.

import { describe, expect, it } from "vitest";
import { MemoryBudget } from "../../base/memory-budget.ts";
import { ErrorCode } from "../../proto/errors.ts";
import type { RequestOf } from "../../proto/kafka/apis.ts";
import {
  fetchRequest,
  fixture,
  produceRequest,
  requestOf,
  values,
  zero,
} from "../../test/broker/broker-fixture.ts";
import { type FetchScope, FetchSessions, type TopicResults } from "./fetch-sessions.ts";

type Request = RequestOf<"Fetch">;

const alice = "User:alice";

function sessions(slots = 10): FetchSessions {
  let next = 0;
  const float = (): number => {
    next += 1;
    return next / 1_000;
  };
  return new FetchSessions({
    memory: new MemoryBudget().of.sessions,
    slots,
    random: { float, uint32: () => 0, bytes: () => new Uint8Array(0) },
  });
}

function request(
  sessionId: number,
  sessionEpoch: number,
  partitions: number[],
  forget: number[] = [],
): Request {
  const forgottenTopicsData = forget.length === 0 ? [] : [{ topic: "t", topicId: zero, partitions: forget }];
  const [topic] = fetchRequest({ partitions }).topics;
  const topics = partitions.length === 0 ? [] : [{ ...topic!, topic: "t" }];
  return requestOf("Fetch", { sessionId, sessionEpoch, topics, forgottenTopicsData });
}

interface Fact {
  index: number;
  highWatermark?: number;
  logStartOffset?: number;
  errorCode?: number;
  records?: string;
}

function results(...facts: Fact[]): TopicResults {
  const partitions = facts.map((fact) => ({
    partitionIndex: fact.index,
    errorCode: fact.errorCode ?? 0,
    highWatermark: fact.highWatermark ?? 0,
    lastStableOffset: 0,
    logStartOffset: fact.logStartOffset ?? 0,
    divergingEpoch: { epoch: -1, endOffset: -1 },
    currentLeader: { leaderId: -1, leaderEpoch: -1 },
    snapshotId: { epoch: -1, endOffset: -1 },
    abortedTransactions: null,
    preferredReadReplica: -1,
    records: Buffer.from(fact.records ?? ""),
  }));
  return [{ topic: "t", topicId: zero, partitions }];
}

function scope(opened: ReturnType<FetchSessions["open"]>): FetchScope {
  if (typeof opened === "string") throw new Error(opened);
  return opened;
}

function asked(opened: ReturnType<FetchSessions["open"]>): number[] {
  return scope(opened).topics.flatMap(({ partitions }) => partitions.map(({ partition }) => partition));
}

function begin(cache: FetchSessions, partitions: number[], nowMs = 0): number {
  const facts = partitions.map((index) => ({ index }));
  const opened = scope(cache.open(request(0, 0, partitions), false, nowMs, alice));
  return opened.respond(results(...facts), nowMs).sessionId;
}

function indexes({ responses }: { responses: TopicResults }): number[] {
  return responses.flatMap(({ partitions }) => partitions.map(({ partitionIndex }) => partitionIndex));
}

describe("fetch sessions", () => {
  it("remember what the client requests, and return what changed", () => {
    const cache = sessions();
    const id = begin(cache, [0, 1, 2, 3]);
    expect(id).toBeGreaterThan(0);
    const first = scope(cache.open(request(id, 1, []), false, 1, alice));
    const facts = [{ index: 0 }, { index: 1, highWatermark: 5 }, { index: 2, logStartOffset: 1 }];
    const response = first.respond(results(...facts, { index: 3, records: "x" }), 1);
    expect(indexes(response)).toEqual([1, 2, 3]);
    expect(response.sessionId).toBe(id);
    const second = scope(cache.open(request(id, 2, []), false, 2, alice));
    expect(indexes(second.respond(results(...facts, { index: 3 }), 2))).toEqual([]);
  });

  it("repeat an error, and report once that it is gone", () => {
    const cache = sessions();
    const id = begin(cache, [0]);
    const replies = [6, 6, 0, 0].map((errorCode, n) => {
      const opened = scope(cache.open(request(id, n + 1, []), false, n, alice));
      return indexes(opened.respond(results({ index: 0, errorCode }), n));
    });
    expect(replies).toEqual([[0], [0], [0], []]);
  });

  it("add, change and remove partitions; those with records are read last the next time", () => {
    const cache = sessions();
    const id = begin(cache, [0, 1]);
    const opened = cache.open(request(id, 1, [1, 2], [0]), false, 1, alice);
    expect(asked(opened)).toEqual([1, 2]);
    scope(opened).respond(results({ index: 1, records: "x" }, { index: 2 }), 1);
    expect(asked(cache.open(request(id, 2, []), false, 2, alice))).toEqual([2, 1]);
    expect(cache.partitions).toBe(2);
    expect(asked(cache.open(request(id, 3, [], [1, 2]), false, 3, alice))).toEqual([]);
    expect([cache.size, cache.partitions]).toEqual([0, 0]);
  });

  it("refuse an unknown id, a wrong epoch and a change between topic names and ids", () => {
    const cache = sessions();
    const id = begin(cache, [0]);
    expect(cache.open(request(id + 1, 1, []), false, 0, alice)).toBe("FETCH_SESSION_ID_NOT_FOUND");
    expect(cache.open(request(id, 2, []), false, 0, alice)).toBe("INVALID_FETCH_SESSION_EPOCH");
    expect(cache.open(request(id, 1, []), true, 0, alice)).toBe("FETCH_SESSION_TOPIC_ID_ERROR");
    expect(asked(cache.open(request(id, 1, []), false, 0, alice))).toEqual([0]);
    expect(cache.open(request(id, 1, []), false, 0, alice)).toBe("INVALID_FETCH_SESSION_EPOCH");
  });

  it("are closed by the final epoch, and replaced by the initial one", () => {
    const cache = sessions();
    const id = begin(cache, [0]);
    const closing = scope(cache.open(request(id, -1, [0]), false, 0, alice));
    expect(closing.respond(results({ index: 0 }), 0).sessionId).toBe(0);
    expect(cache.size).toBe(0);
    const other = begin(cache, [0]);
    const again = scope(cache.open(request(other, 0, [0, 1]), false, 0, alice));
    expect(again.respond(results({ index: 0 }, { index: 1 }), 0).sessionId).not.toBe(other);
    expect([cache.size, cache.partitions]).toEqual([1, 2]);
  });

  it("are kept for two minutes, then idle ones are evicted, and small ones for larger ones", () => {
    const cache = sessions(2);
    const small = begin(cache, [0], 0);
    const large = begin(cache, [0, 1, 2], 0);
    expect(begin(cache, [0, 1], 120_000)).toBe(0);
    scope(cache.open(request(small, 1, []), false, 120_001, alice));
    scope(cache.open(request(large, 1, []), false, 120_001, alice));
    expect(begin(cache, [0], 120_001)).toBe(0);
    expect(begin(cache, [0, 1], 120_001)).toBeGreaterThan(0);
    expect(cache.open(request(small, 2, []), false, 120_001, alice)).toBe("FETCH_SESSION_ID_NOT_FOUND");
    expect(begin(cache, [0], 240_002)).toBeGreaterThan(0);
    expect(cache.open(request(large, 2, []), false, 240_002, alice)).toBe("FETCH_SESSION_ID_NOT_FOUND");
    expect(begin(sessions(0), [0])).toBe(0);
  });
});

describe("fetch with a session", () => {
  it("continues at the session's position, and waits when there is nothing new", async () => {
    const made = await fixture();
    await made.run(made.leader.produce(produceRequest(-1, "a"), made.context()));
    const full = await made.leader.fetch({ ...fetchRequest(), sessionEpoch: 0 }, made.context());
    expect(values(full)).toEqual(["a"]);
    const { sessionId } = full;
    expect(sessionId).toBeGreaterThan(0);
    const moved = { ...fetchRequest({ offset: 1 }), sessionId, sessionEpoch: 1 };
    expect(await made.leader.fetch(moved, made.context())).toMatchObject({ sessionId, responses: [] });
    const waiting = { ...fetchRequest({ maxWaitMs: 10_000 }), sessionId, sessionEpoch: 2, topics: [] };
    const fetching = made.leader.fetch(waiting, made.context());
    void made.leader.produce(produceRequest(-1, "b"), made.context());
    expect(values(await made.run(fetching))).toEqual(["b"]);
    const stale = await made.leader.fetch(waiting, made.context());
    expect(stale).toMatchObject({ errorCode: 71, sessionId: 0, responses: [] });
  });
});

describe("partitions that do not exist or may not be read", () => {
  const indexes = Array.from({ length: 101 }, (_, index) => index);
  const failed = (errorCode: number) => results(...indexes.map((index) => ({ index, errorCode })));

  it.each([
    [ErrorCode.TOPIC_AUTHORIZATION_FAILED, 0],
    [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, 0],
    [ErrorCode.NOT_LEADER_OR_FOLLOWER, 1],
  ])("with over 100 of error %i, leave %i sessions", (errorCode, left) => {
    const fresh = sessions();
    scope(fresh.open(request(0, 0, indexes), false, 0, alice)).respond(failed(errorCode), 0);
    const grown = sessions();
    scope(grown.open(request(begin(grown, [0]), 1, indexes), false, 0, alice)).respond(failed(errorCode), 0);
    expect([fresh.size, grown.size, grown.partitions]).toEqual([left, left, left * indexes.length]);
  });
});
