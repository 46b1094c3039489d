// test: plans that change the replication factor.
import fc from "fast-check";
import { expect, it } from "vitest";
import type { ClusterLayout } from "./planning.ts";
import { planReplication } from "./replication-plan.ts";

const spread = (counts: readonly number[]): number => Math.max(...counts) - Math.min(...counts);
const plain = (...ids: number[]): ClusterLayout["brokers"] => ids.map((id) => ({ id, rack: null }));
const times = (count: number, replicas: number[]): number[][] => Array(count).fill(replicas);
const onlyT = new Set(["t"]);

function layoutOf(
  brokers: ClusterLayout["brokers"],
  topics: Record<string, readonly (readonly number[])[]>,
  away: number[] = [],
): ClusterLayout {
  const partitions = Object.entries(topics).flatMap(([topic, all]) =>
    all.map((replicas, partition) => {
      const isOffline = replicas.every((id) => away.includes(id));
      return { topic, partition, replicas, bytes: 10, isOffline };
    }),
  );
  return { brokers, partitions, away, awayParents: new Map() };
}

it("spans as many racks as it can, uses each node once, and copies no existing replica", () => {
  const racks = fc.array(fc.constantFrom("a", "b", "c"), { minLength: 2, maxLength: 6 });
  fc.assert(
    fc.property(racks, fc.integer({ min: 1, max: 20 }), fc.nat(), fc.nat(), (nodes, count, up, down) => {
      const brokers = nodes.flatMap((rack, id) => [
        { id, rack },
        { id: id + 10, rack, parentId: id },
      ]);
      const higher = 2 + (up % (nodes.length - 1));
      let t: (readonly number[])[] = times(count, [0]);
      for (const factor of [higher, 1 + (down % (higher - 1))]) {
        const { moves } = planReplication(layoutOf(brokers, { t, other: [[0]] }), onlyT, factor);
        expect(moves).toHaveLength(count);
        for (const { from, to } of moves) {
          expect([to.length, new Set(to.map((id) => id % 10)).size]).toEqual([factor, factor]);
          expect(new Set(to.map((id) => nodes[id % 10])).size).toBe(Math.min(factor, new Set(nodes).size));
          expect(to.filter((id) => from.includes(id))).toHaveLength(Math.min(factor, from.length));
        }
        t = moves.map(({ to }) => to);
        expect(planReplication(layoutOf(brokers, { t }), onlyT, factor).moves).toEqual([]);
      }
    }),
    { numRuns: 40 },
  );
});

it.each([
  [[1], 3],
  [[1], 2],
  [[1, 2, 3], 2],
  [[1, 2, 3], 1],
])("balances leaders from %j to %i replicas", (from, factor) => {
  const small = Object.fromEntries([..."abcdef"].map((name) => [name, [from]]));
  const topics = { t: times(12, from), ...small };
  const { moves, after } = planReplication(
    layoutOf(plain(1, 2, 3), topics),
    new Set(Object.keys(topics)),
    factor,
  );
  const led = [1, 2, 3].map((id) => moves.filter(({ topic, to }) => topic === "t" && to[0] === id).length);
  expect(led).toEqual([4, 4, 4]);
  expect(spread(after.map(({ leads }) => leads))).toBeLessThanOrEqual(1);
});

it("drops replicas on stopped brokers first, and adds none there", () => {
  const layout = layoutOf(plain(1, 2), { t: [[3, 1, 2], [1]] }, [3]);
  expect(planReplication(layout, onlyT, 2).moves.map(({ to }) => to.toSorted())).toEqual(times(2, [1, 2]));
});

it("keeps as many in-sync replicas as it can", () => {
  const ids = [1, 2, 3, 4];
  fc.assert(
    fc.property(fc.subarray(ids, { minLength: 1 }), fc.integer({ min: 1, max: 3 }), (isr, factor) => {
      const layout = layoutOf(
        ids.map((id) => ({ id, rack: `r${id % 2}` })),
        { t: times(6, ids) },
      );
      const partitions = layout.partitions.map((one) => ({ ...one, isr }));
      const { moves } = planReplication({ ...layout, partitions }, onlyT, factor);
      const kept = moves.map(({ to }) => to.filter((id) => isr.includes(id)).length);
      expect(kept).toEqual(Array(6).fill(Math.min(factor, isr.length)));
    }),
  );
});

it("adds a replica in another rack, rather than one that an unfinished move is removing", () => {
  const layout = layoutOf(
    [..."aab"].map((rack, id) => ({ id, rack })),
    { t: [[0]] },
  );
  const partitions = layout.partitions.map((one) => ({ ...one, isr: [1] }));
  expect(planReplication({ ...layout, partitions }, onlyT, 2).moves[0]!.to.toSorted()).toEqual([0, 2]);
});

it("changes what it can, and says why it skips the rest", () => {
  const { moves, skipped } = planReplication(layoutOf(plain(1, 2), { t: [[3], [1], [1, 3]] }, [3]), onlyT, 3);
  expect(moves).toMatchObject([{ partition: 2, bytes: 10 }]);
  expect(skipped.map(({ name, why }) => `${name} ${why}`).join()).toMatch(/t-0 .*no leader.*t-1 .*own node/);
});
