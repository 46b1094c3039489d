// test: a lag computed from facts with holes is exact, or marked as a lower bound, and never a false zero.
import fc from "fast-check";
import { expect, test } from "vitest";
import { lagRows, type PartitionEnds, totalLag } from "./lag-rows.ts";

const partition = fc.record({
  start: fc.nat(5),
  length: fc.nat(5),
  committed: fc.nat(12),
  state: fc.constantFrom("up", "up", "down", "denied", "deleted"),
});

test("the total against counting the unread offsets", () => {
  fc.assert(
    fc.property(fc.array(partition, { minLength: 1, maxLength: 5 }), (topics) => {
      const logs = new Map<string, { partitions: PartitionEnds[] } | Error>();
      let unread = 0;
      for (const [at, { start, length, committed, state }] of topics.entries()) {
        if (state === "deleted") continue;
        const bounds = state === "up" ? { start, end: start + length } : { start: null, end: null };
        const topic = { partitions: [{ partition: 0, ...bounds }] };
        logs.set(`t${at}`, state === "denied" ? new Error("denied") : topic);
        for (let offset = start; offset < start + length; offset++) if (offset >= committed) unread++;
      }
      const offsets = topics.map(({ committed: offset }, at) => ({
        topic: `t${at}`,
        partition: 0,
        offset,
        leaderEpoch: -1,
        metadata: "",
      }));
      const facts = { groupId: "g", description: new Error("no description"), offsets };
      const { lag, isPartial } = totalLag(facts, lagRows(facts, logs));
      expect(isPartial).toBe(topics.some(({ state }) => state === "down" || state === "denied"));
      if (isPartial) expect(lag === null || (lag > 0 && lag <= unread)).toBe(true);
      else expect(lag).toBe(logs.size === 0 ? null : unread);
    }),
  );
});

test("a group whose coordinator is down has no lag", () => {
  const facts = { groupId: "g", description: new Error("down"), offsets: new Error("down") };
  expect(totalLag(facts, lagRows(facts, new Map()))).toEqual({ lag: null, isPartial: true });
});

test("a partition without a commit counts only if it is assigned", () => {
  const members = [{ memberId: "m", subscribedTopics: ["t"], assignment: [{ topic: "t", partition: 0 }] }];
  const facts = { groupId: "g", description: { members }, offsets: [] };
  const partitions = [0, 1].map((partition) => ({ partition, start: 2, end: 10 }));
  const rows = lagRows(facts, new Map([["t", { partitions }]]));
  expect(rows).toMatchObject([
    { committed: null, lag: 8, gap: null },
    { committed: null, lag: null, gap: "uncommitted" },
  ]);
  expect(totalLag(facts, rows)).toEqual({ lag: 8, isPartial: false });
});
