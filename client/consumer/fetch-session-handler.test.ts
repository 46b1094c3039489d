// test: the client's state of a fetch session: its requests, and how each response changes the next one.
import { describe, expect, it } from "vitest";
import { zeroUuid } from "../../base/uuid.ts";
import { ErrorCode } from "../../proto/errors.ts";
import type { FetchResponse } from "../../proto/kafka/generated/messages.ts";
import { epochAfter, FetchSessionHandler, type WantedPartition } from "./fetch-session-handler.ts";

const idOf = (topic: string): string => `${topic.repeat(21)}Q`;

/** "t0@5" is offset 5 of partition 0 of the topic t. */
function wanted(...partitions: string[]): WantedPartition[] {
  return partitions.map((text) => {
    const [, topic, partition, offset] = /^([a-z])(\d+)@(\d+)$/.exec(text)!;
    const numbers = { partition: Number(partition), fetchOffset: Number(offset) };
    const rest = { currentLeaderEpoch: 3, partitionMaxBytes: 100 };
    return { topic: topic!, topicId: idOf(topic!), ...numbers, ...rest };
  });
}

function responseWith(
  sessionId: number,
  ...partitions: string[]
): Pick<FetchResponse, "sessionId" | "responses"> {
  const responses = partitions.map((text) => ({
    topic: "",
    topicId: idOf(text[0]!),
    partitions: [{ partitionIndex: Number(text.slice(1)), errorCode: 0 }],
  }));
  return { sessionId, responses } as unknown as FetchResponse;
}

/** A request in short: id/epoch, added partitions, -removed partitions. */
function summaryOf(request: ReturnType<FetchSessionHandler["request"]>): string {
  const requested = request.topics.flatMap(({ topic, partitions }) =>
    partitions!.map(({ partition, fetchOffset }) => `${topic}${partition}@${fetchOffset}`),
  );
  const gone = request.forgottenTopicsData.flatMap(({ topic, partitions }) =>
    partitions!.map((partition) => `-${topic}${partition}`),
  );
  return [`${request.sessionId}/${request.sessionEpoch}`, ...requested, ...gone].join(" ");
}

/** A session with the id 7 that reads t0, t1 and u0. */
function opened(): FetchSessionHandler {
  const session = new FetchSessionHandler();
  expect(summaryOf(session.request(wanted("t0@0", "u0@0", "t1@0"), 17))).toBe("0/0 t0@0 t1@0 u0@0");
  expect(session.handleResponse(responseWith(7, "t0", "t1", "u0"))).not.toBe(null);
  return session;
}

describe("a fetch session of the client", () => {
  it("requests everything once, then only changes", () => {
    const session = opened();
    const next = (...partitions: string[]): string => {
      const request = summaryOf(session.request(wanted(...partitions), 17));
      expect(session.handleResponse(responseWith(7))).not.toBe(null);
      return request;
    };
    expect(next("t0@0", "t1@0", "u0@0")).toBe("7/1");
    expect(next("u0@0", "t1@9", "t0@0")).toBe("7/2 t1@9");
    expect(next("t1@9", "t2@4")).toBe("7/3 t2@4 -u0 -t0");
    expect(next("t1@9", "t2@4", "u0@0")).toBe("7/4 u0@0");
    expect(next()).toBe("7/5 -t1 -t2 -u0");
  });

  it.each([
    ["the offset", { fetchOffset: 1 }],
    ["the leader epoch", { currentLeaderEpoch: 4 }],
    ["the bytes", { partitionMaxBytes: 99 }],
  ])("sends a partition again when %s changed", (_, change) => {
    const session = opened();
    const [first, ...rest] = wanted("t0@0", "t1@0", "u0@0");
    const { topics } = session.request([{ ...first!, ...change }, ...rest], 17);
    expect(topics.map(({ partitions }) => partitions)).toEqual([[expect.objectContaining(change)]]);
  });

  it("replaces a topic that was deleted and created again", () => {
    const session = opened();
    const [first, ...rest] = wanted("t0@0", "t1@0", "u0@0");
    const topicId = idOf("n");
    const changed = [{ ...first!, topicId }, ...rest.filter(({ topic }) => topic === "u")];
    const request = session.request(changed, 17);
    expect(summaryOf(request)).toBe("7/1 t0@0 -t0 -t1");
    expect(request.topics[0]!.topicId).toBe(topicId);
    expect(request.forgottenTopicsData[0]!.topicId).toBe(idOf("t"));
    expect(session.handleResponse(responseWith(7, "t0")), "the old topic").toBe(null);
  });

  it("takes a missing partition as unchanged, but not in the response to a full request", () => {
    const session = opened();
    session.request(wanted("t0@0", "t1@0"), 17);
    const results = session.handleResponse(responseWith(7, "t1"))!;
    expect(results.of("t", 0)).toBe("unchanged");
    expect(results.of("t", 1)).toMatchObject({ partitionIndex: 1 });

    const fresh = new FetchSessionHandler();
    fresh.request(wanted("t0@0", "t1@0"), 17);
    expect(fresh.handleResponse(responseWith(8, "t1"))!.of("t", 0)).toBe("missing");
    expect(summaryOf(fresh.request(wanted("t0@0"), 17)), "the session may not read it").toBe("8/0 t0@0");
  });

  it("reads a response with several entries for one topic", () => {
    const session = new FetchSessionHandler();
    session.request(wanted("t0@0", "t1@0", "u0@0"), 17);
    const results = session.handleResponse(responseWith(7, "t0", "u0", "t1"))!;
    expect([results.of("t", 0), results.of("t", 1)].map((one) => typeof one)).toEqual(["object", "object"]);
    expect(session.position).toEqual({ id: 7, epoch: 1 });
  });

  it("requests everything each time if the broker grants no session", () => {
    const session = new FetchSessionHandler();
    session.request(wanted("t0@0"), 17);
    session.handleResponse(responseWith(0, "t0"));
    expect(summaryOf(session.request(wanted("t0@0"), 17))).toBe("0/0 t0@0");
  });

  it("starts a new session when the broker has ended it", () => {
    const session = opened();
    session.request(wanted("t0@0"), 17);
    expect(session.handleResponse(responseWith(0))!.of("t", 0)).toBe("unchanged");
    expect(summaryOf(session.request(wanted("t0@0"), 17))).toBe("0/0 t0@0");
  });

  it.each([
    ["FETCH_SESSION_ID_NOT_FOUND", "0/0", true],
    ["INVALID_FETCH_SESSION_EPOCH", "7/0", true],
    ["FETCH_SESSION_TOPIC_ID_ERROR", "7/0", true],
    ["UNKNOWN_SERVER_ERROR", "7/0", false],
  ] as const)("continues after %s with %s", (name, text, isAtOnce) => {
    const session = opened();
    session.request(wanted("t0@1"), 17);
    expect(session.refused(ErrorCode[name])).toBe(isAtOnce);
    expect(summaryOf(session.request(wanted("t0@1"), 17))).toBe(`${text} t0@1`);
    expect(session.refused(ErrorCode[name]), "the refused request was a full one").toBe(false);
  });

  it("starts a new session after a lost request, and after a response with other partitions", () => {
    const session = opened();
    session.request(wanted("t0@0"), 17);
    session.failed();
    expect(summaryOf(session.request(wanted("t0@0"), 17))).toBe("7/0 t0@0");
    expect(session.handleResponse(responseWith(8, "t0", "u0")), "u was not requested").toBe(null);
    expect(summaryOf(session.request(wanted("t0@0"), 17))).toBe("7/0 t0@0");
    expect(session.handleResponse(responseWith(9, "t0"))).not.toBe(null);
    session.request(wanted("t0@0"), 17);
    session.handleResponse(responseWith(10));
    expect(summaryOf(session.request(wanted("t0@0"), 17)), "that is another session").toBe("10/0 t0@0");
  });

  it("starts a new session when requests change between topic names and ids", () => {
    const session = opened();
    expect(summaryOf(session.request(wanted("t0@0"), 12))).toBe("7/0 t0@0");
    const { responses } = responseWith(8, "t0");
    session.handleResponse({
      sessionId: 8,
      responses: [{ ...responses[0]!, topic: "t", topicId: zeroUuid }],
    });
    expect(summaryOf(session.request(wanted("t0@1"), 12))).toBe("8/1 t0@1");
    session.handleResponse({ sessionId: 8, responses: [] });
    expect(summaryOf(session.request(wanted("t0@1"), 13))).toBe("8/0 t0@1");
  });

  it("requests everything each time from a broker without sessions", () => {
    const session = opened();
    for (let n = 0; n < 3; n++) {
      expect(session.request(wanted("t0@0"), 6)).toMatchObject({ sessionEpoch: 0, topics: [{ topic: "t" }] });
      const [response] = responseWith(0, "t0").responses;
      session.handleResponse({ sessionId: 0, responses: [{ ...response!, topic: "t" }] });
    }
  });

  it("starts again at epoch 1 after the last one", () => {
    expect([1, 0x7ffffffe, 0x7fffffff].map(epochAfter)).toEqual([2, 0x7fffffff, 1]);
  });

  it("is closed once", () => {
    const session = opened();
    expect(summaryOf(session.close()!)).toBe("7/-1");
    expect(session.close()).toBe(null);
    expect(new FetchSessionHandler().close()).toBe(null);
  });
});
