// test: the partition map's counts, marks and limits, and its agreement with the overview's figures.
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { TopicDescription } from "../../../../client/index.ts";
import { allBrokers, partitionCounts } from "./overview.ts";
import { cellsMax, highlightMs, LeaderMoves, partitionMap, topicsMax } from "./partition-map.ts";

function topic(name: string, leaders: readonly number[], isrs: readonly number[][] = []): TopicDescription {
  const replicas = [1, 2, 3];
  const partitions = leaders.map((leader, partition) => {
    return {
      partition,
      leader,
      leaderEpoch: 0,
      replicas,
      isr: isrs[partition] ?? replicas,
      offlineReplicas: [],
    };
  });
  return { name, topicId: `id-${name}`, isInternal: false, partitions };
}

describe("the partition map", () => {
  it("counts each partition once, and agrees with the overview", () => {
    const partition = fc.record({ leader: fc.constantFrom(-1, 1, 2, 3), isr: fc.subarray([1, 2, 3]) });
    const shapes = fc.array(fc.array(partition, { minLength: 1 }));
    fc.assert(
      fc.property(shapes, fc.subarray([1, 2, 3]), (all, lostIds) => {
        const topics = all.map((rows, at) =>
          topic(
            `t${at}`,
            rows.map(({ leader }) => leader),
            rows.map(({ isr }) => isr),
          ),
        );
        const map = partitionMap(topics, lostIds, new LeaderMoves());
        const states = topics.map((one) => {
          const partitions = one.partitions.map((row) => ({ ...row, topic: one.name, adding: null }));
          return { ...one, minIsr: 1, partitions };
        });
        const counts = partitionCounts(states, lostIds);
        expect(map.leaders.reduce((sum, [, led]) => sum + led, map.offline)).toBe(all.flat().length);
        expect([map.offline, map.outOfSync]).toEqual([counts.offline, counts.underReplicated]);
      }),
    );
  });

  it("highlights a move for a while, unless nobody was watching or the topic is new", () => {
    const moves = new LeaderMoves();
    const marksAt = (nowMs: number, one: TopicDescription) => {
      moves.see([one], nowMs);
      return partitionMap([one], [], moves).topics[0]!.cells!.marks;
    };
    expect(marksAt(0, topic("a", [1, 2]))).toBe("00");
    expect(marksAt(1_000, topic("a", [3, 2, 1], [[2, 3]]))).toBe("500");
    expect(marksAt(5_000, topic("a", [3, 2, -1]))).toBe("402");
    expect(marksAt(1_000 + highlightMs, topic("a", [3, 2]))).toBe("00");
    expect(marksAt(10_000, { ...topic("a", [1, 1]), topicId: "another" })).toBe("00");
    expect(marksAt(60_000, { ...topic("a", [2, 2]), topicId: "another" })).toBe("00");
  });

  it("has only counts above its limits, troubled topics first", () => {
    const mapOf = (topics: TopicDescription[]) => partitionMap(topics, [], new LeaderMoves());
    const wide = topic("wide", Array(cellsMax).fill(1));
    expect(mapOf([wide]).topics[0]!.cells).not.toBeNull();
    expect(mapOf([wide, topic("z", [-1])]).topics).toMatchObject([
      { name: "z", cells: null },
      { cells: null },
    ]);
    const many = mapOf(Array.from({ length: topicsMax + 1 }, (_, at) => topic(`t${at}`, [1])));
    expect([many.topics.length, many.omitted, many.partitions]).toEqual([50, topicsMax - 49, topicsMax + 1]);
  });
});

it("lists brokers that only replica lists or the dev cluster know", () => {
  const up = { id: 1, host: "::1", port: 9092, rack: null, state: "up", reason: null } as const;
  const dev = [{ id: 4, isRunning: false, isPaused: false, kafka: "localhost:9122", http: "localhost:9124" }];
  const brokers = allBrokers({ clusterId: "c", brokers: [up], unreachable: null }, [topic("a", [1])], dev);
  expect(brokers.map(({ id, state, address }) => `${id} ${state} ${address}`)).toEqual([
    "1 up [::1]:9092",
    "2 down null",
    "3 down null",
    "4 down localhost:9122",
  ]);
});
