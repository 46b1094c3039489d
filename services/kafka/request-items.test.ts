// test: the limits of requests, what happens to repeated items, and how long lists are cut into slices.
import { describe, expect, it } from "vitest";
import { limits } from "../../base/limits.ts";
import { type ApiDefinition, type ApiName, apis } from "../../proto/kafka/apis.ts";
import { encodeRequest } from "../../proto/kafka/frames.ts";
import { decodeRequest } from "./decode-request.ts";
import { sliceItems, slicesOf } from "./request-items.ts";

function times<Item>(length: number, make: (index: number) => Item): Item[] {
  return Array.from({ length }, (_, index) => make(index));
}

function decoded(name: ApiName, body: object, version: number = apis[name].offered!.max) {
  const api: ApiDefinition = apis[name];
  return decodeRequest(encodeRequest({ api, version, correlationId: 1, clientId: "c", body }).subarray(4));
}

const tooLarge = (text: string) => ({ reason: "too large", text: expect.stringContaining(text) });
const refusedWith = (text: string) => ({
  excess: { errorName: "POLICY_VIOLATION", message: expect.stringContaining(text) },
});

describe("limits", () => {
  it("count the items of all lists together", () => {
    const request = (count: number) => ({ topics: [{ topic: "t", partitions: new Array(count).fill(0) }] });
    expect(decoded("DescribeLogDirs", request(limits.requestItemsMax - 1))).toMatchObject({ excess: null });
    expect(decoded("DescribeLogDirs", request(limits.requestItemsMax))).toMatchObject(
      tooLarge("200000 items"),
    );
  });

  it("bound all strings, the very long ones, and a topic's name for each of its partitions", () => {
    const groups = (count: number, length: number) => ({ groups: new Array(count).fill("g".repeat(length)) });
    expect(decoded("DescribeGroups", groups(1_100, 16_000))).toMatchObject(tooLarge("strings"));
    expect(decoded("DescribeGroups", groups(200, 16_384))).toMatchObject(tooLarge("items"));
    const topics = [{ name: "t".repeat(32_000), partitionIndexes: times(2_000, (index) => index) }];
    expect(decoded("DescribeProducers", { topics })).toMatchObject(tooLarge("names of its partitions"));
  });

  it("allow a Fetch of every partition that a broker can hold, in any order", () => {
    const topics = times(limits.partitionsPerBrokerMax, (index) => ({
      topic: `${index % limits.topicsMax}`.padEnd(160, "t"),
      partitions: [{ partition: Math.floor(index / limits.topicsMax) }],
    }));
    const request = decoded("Fetch", { topics }, 12) as { excess: unknown; body: { topics: unknown[] } };
    expect([request.excess, request.body.topics.length]).toEqual([null, topics.length]);
  });

  it("answer a request with too many topics, changes or repeated batches with an error", () => {
    const topics = (count: number) => ({ topics: times(count, (index) => ({ name: `t${index}` })) });
    expect(decoded("Metadata", topics(25_000))).toMatchObject({ excess: null });
    expect(decoded("Metadata", topics(25_001))).toMatchObject(refusedWith("25001 topics"));
    expect(decoded("CreateTopics", topics(20_001))).toMatchObject(refusedWith("at most 20000"));
    const topicData = [{ name: "t", partitionData: new Array(10_002).fill({ index: 0 }) }];
    expect(decoded("Produce", { topicData })).toMatchObject(refusedWith("10001 repeats"));
  });
});

describe("repeats", () => {
  it("are removed from Metadata and DeleteGroups", () => {
    const topics = ["a", "b", "a"].map((name) => ({ name }));
    expect(decoded("Metadata", { topics })).toMatchObject({
      body: { topics: [{ name: "a" }, { name: "b" }] },
    });
    expect(decoded("DeleteGroups", { groupsNames: ["a", "a"] })).toMatchObject({
      body: { groupsNames: ["a"] },
    });
  });

  it("in a Fetch keep the first place and the last offset", () => {
    const topic = (name: string, ...offsets: [number, number][]) => ({
      topic: name,
      partitions: offsets.map(([partition, fetchOffset]) => ({ partition, fetchOffset })),
    });
    const topics = [topic("a", [0, 1]), topic("b", [0, 2]), topic("a", [1, 3], [0, 4]), topic("b", [0, 5])];
    expect(decoded("Fetch", { topics }, 12)).toMatchObject({
      body: { topics: [topic("a", [0, 4]), topic("b", [0, 5]), topic("a", [1, 3])] },
    });
  });

  it("stay in other requests while there are few", () => {
    const groups = (repeats: number) => ({ groups: ["other", ...new Array(repeats + 1).fill("g")] });
    expect(decoded("DescribeGroups", groups(10))).toMatchObject({ body: groups(10) });
    expect(decoded("DescribeGroups", groups(11))).toMatchObject({ body: groups(0) });
  });

  it("are found at every depth, and a request for all of a group's offsets stays one", () => {
    const all = { groupId: "all", topics: null };
    const some = (...partitionIndexes: number[]) => ({
      groupId: "g",
      topics: [{ name: "t", partitionIndexes }],
    });
    const groups = [...new Array(20).fill(all), some(0, 0, 1), some(1), some(1, 2)];
    expect(decoded("OffsetFetch", { groups })).toMatchObject({
      body: { groups: [all, some(0, 1), some(2)] },
    });
  });
});

describe("slices", () => {
  it("hold every item once, in order, with the other fields of the request", () => {
    const groups = times(2 * sliceItems + 1, String);
    const request = (from: number, to?: number) => ({ groups: groups.slice(from, to), other: 1 });
    expect(slicesOf("DescribeGroups", request(0, sliceItems))).toBe(null);
    expect(slicesOf("DescribeGroups", request(0))!.requests).toEqual([
      request(0, sliceItems),
      request(sliceItems, 2 * sliceItems),
      request(2 * sliceItems),
    ]);
  });

  it("divide a topic only if it lists more partitions than a topic can have", () => {
    const topics = [10_000, 10_001].map((count) => ({ name: "t", partitionIndexes: times(count, Number) }));
    const requests = slicesOf("DescribeProducers", { topics })!.requests as { topics: typeof topics }[];
    expect(requests.map((one) => one.topics[0]!.partitionIndexes.length)).toEqual([10_000, 10_000, 1]);
  });
});
