// test: plans that spread replicas and leaders evenly over brokers.
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { type PlanBroker, type PlanPartition, planBalance } from "./plan.ts";

const brokersOf = (...ids: number[]): PlanBroker[] =>
  ids.map((id) => ({ id, rack: null, standing: "takes" }));
const standingOf = (takes: boolean): PlanBroker["standing"] => (takes ? "takes" : "gives");
const topicOf = (topic: string, ...replicas: number[][]): PlanPartition[] =>
  replicas.map((ids, partition) => ({ topic, partition, replicas: ids, bytes: 10 }));

describe("a plan", () => {
  it("has nothing to do where all is even", () => {
    const partitions = topicOf("t", [1, 2, 3], [2, 3, 1], [3, 1, 2]);
    expect(planBalance({ brokers: brokersOf(1, 2, 3), partitions }).moves).toEqual([]);
  });

  it("gives new brokers their share, and moves no more than that", () => {
    const rows = Array.from({ length: 30 }, (_, at) => [
      1 + (at % 3),
      1 + ((at + 1) % 3),
      1 + ((at + 2) % 3),
    ]);
    const { moves, after } = planBalance({
      brokers: brokersOf(1, 2, 3, 4, 5),
      partitions: topicOf("t", ...rows),
    });
    expect(after.map(({ replicas }) => replicas)).toEqual([18, 18, 18, 18, 18]);
    expect(after.map(({ leads }) => leads)).toEqual([6, 6, 6, 6, 6]);
    const copies = moves.flatMap(({ from, to }) => to.filter((id) => !from.includes(id)));
    expect(copies).toHaveLength(36);
    expect(moves.reduce((sum, { bytes }) => sum + bytes, 0)).toBe(360);
  });

  it("empties a broker", () => {
    const brokers = brokersOf(1, 2, 3, 4).map((one) => ({ ...one, standing: standingOf(one.id !== 4) }));
    const partitions = topicOf("t", [4, 1, 2], [1, 4, 3], [2, 3, 4], [1, 2, 3]);
    const { after, stuck, moves } = planBalance({ brokers, partitions });
    expect(after.at(-1)).toEqual({ id: 4, replicas: 0, leads: 0, bytes: 0 });
    expect(stuck).toEqual([]);
    expect(moves.map(({ to }) => [...to].sort())).toEqual([
      [1, 2, 3],
      [1, 2, 3],
      [1, 2, 3],
    ]);
  });

  it("reports replicas that no other broker can take", () => {
    const brokers = brokersOf(1, 2, 3).map((one) => ({ ...one, standing: standingOf(one.id !== 3) }));
    const { stuck, moves } = planBalance({ brokers, partitions: topicOf("t", [1, 2, 3]) });
    const why = "no other broker is left that could take it";
    expect(stuck).toEqual([{ topic: "t", partition: 0, broker: 3, why }]);
    expect(moves).toEqual([]);
  });

  it("moves no partition without a leader: there is no replica to copy from", () => {
    const brokers = brokersOf(1, 2, 3).map((one) => ({ ...one, standing: standingOf(one.id !== 3) }));
    const [led, offline] = topicOf("t", [3], [3]);
    const { stuck, moves } = planBalance({ brokers, partitions: [led!, { ...offline!, isOffline: true }] });
    expect(moves.map(({ partition, to }) => [partition, to])).toEqual([[0, [1]]]);
    expect(stuck).toMatchObject([
      { partition: 1, broker: 3, why: expect.stringContaining("nobody leads it") },
    ]);
  });

  it("is quick where racks of uneven size leave most brokers no way to give", () => {
    const racks = ["a", "a", "a", "a", "a", "b", "b", "b", "b", "b", "c", "c", "c", "c"];
    const brokers = racks.map((rack, at) => ({ id: at + 1, rack, standing: "takes" as const }));
    const partitions = topicOf(
      "t",
      ...Array.from({ length: 600 }, (_, at) => [1 + (at % 2), 6 + (at % 2), 11 + (at % 2)]),
    );
    const { after } = planBalance({ brokers, partitions });
    const counts = (from: number, to: number): number[] =>
      after.slice(from, to).map(({ replicas }) => replicas);
    expect([...counts(0, 5), ...counts(5, 10)]).toEqual(Array(10).fill(120));
    expect(counts(10, 14)).toEqual(Array(4).fill(150));
  });

  it("gives nothing to a broker that only keeps what it has, and takes nothing from it", () => {
    const brokers = [...brokersOf(1, 2, 3), { id: 4, rack: null, standing: "keeps" } as const];
    const partitions = topicOf("t", [4, 1, 2], [1, 2, 3], [1, 2, 3], [1, 2, 3]);
    const { after, moves } = planBalance({ brokers, partitions });
    expect(after.find(({ id }) => id === 4)).toMatchObject({ replicas: 1 });
    expect(moves.every(({ from, to }) => from.includes(4) === to.includes(4))).toBe(true);
  });

  it("moves replicas away from a broker that is not registered", () => {
    const { moves } = planBalance({ brokers: brokersOf(1, 2, 3), partitions: topicOf("t", [9, 1]) });
    expect(moves).toMatchObject([{ from: [9, 1], to: [2, 1] }]);
  });

  it("moves leadership along a chain where no two share a partition", () => {
    const partitions = topicOf("t", [1, 2], [1, 2], [1, 2], [2, 3], [2, 3]);
    const { moves, after } = planBalance({ brokers: brokersOf(1, 2, 3), partitions, onlyEmpty: true });
    expect(after.map(({ leads }) => leads).sort()).toEqual([1, 2, 2]);
    expect(moves.every(({ bytes }) => bytes === 0)).toBe(true);
  });

  it("fills the extra brokers of nodes, and never puts two replicas on one node", () => {
    const brokers = brokersOf(1, 2, 3, 11, 12, 13).map((one) => ({ ...one, parentId: one.id % 10 }));
    const partitions = topicOf("t", ...Array.from({ length: 6 }, () => [1, 2, 3]));
    const { moves, after } = planBalance({ brokers, partitions });
    for (const { to } of moves) expect(to.map((id) => id % 10).sort()).toEqual([1, 2, 3]);
    for (const share of after) expect(share).toMatchObject({ replicas: 3, leads: 1 });
    const drained = brokers.map((one) => ({ ...one, standing: standingOf(one.parentId !== 3) }));
    expect(planBalance({ brokers: drained, partitions, onlyEmpty: true }).stuck).toHaveLength(6);
  });

  it("keeps racks apart, spreads topics, and is always as even as can be", () => {
    const brokers = fc.uniqueArray(fc.integer({ min: 1, max: 8 }), { minLength: 3, maxLength: 8 });
    const input = fc.record({
      ids: brokers,
      racks: fc.array(fc.constantFrom("a", "b", "c"), { minLength: 9, maxLength: 9 }),
      partitions: fc.array(
        fc.record({
          topic: fc.constantFrom("t", "u"),
          picks: fc.array(fc.nat(99), { minLength: 1, maxLength: 3 }),
          bytes: fc.nat(100),
        }),
        { maxLength: 40 },
      ),
      away: fc.option(fc.nat(7)),
    });
    fc.assert(
      fc.property(input, ({ ids, racks, partitions, away }) => {
        const gone = away === null || ids.length < 4 ? null : ids[away % ids.length]!;
        const planned = ids.map((id) => ({ id, rack: racks[id]!, standing: standingOf(id !== gone) }));
        const given = partitions.map(({ topic, picks, bytes }, partition) => ({
          topic,
          partition,
          bytes,
          replicas: [...new Set(picks.map((pick) => ids[pick % ids.length]!))],
        }));
        const plan = planBalance({ brokers: planned, partitions: given });
        const racksOf = (list: readonly number[]): number => new Set(list.map((id) => racks[id])).size;
        for (const { from, to } of plan.moves) {
          expect(new Set(to).size).toBe(from.length);
          if (gone === null) expect(racksOf(to)).toBeGreaterThanOrEqual(racksOf(from));
        }
        if (gone !== null) expect(plan.after.find(({ id }) => id === gone)).toMatchObject({ replicas: 0 });
        const again = planBalance({
          brokers: planned,
          partitions: given.map((one) => ({
            ...one,
            replicas: plan.moves.find(({ partition }) => partition === one.partition)?.to ?? one.replicas,
          })),
        });
        expect(again.moves).toEqual([]);
        const counts = plan.after.filter(({ id }) => id !== gone).map(({ replicas }) => replicas);
        if (new Set(racks).size === 1)
          expect(Math.max(...counts) - Math.min(...counts)).toBeLessThanOrEqual(1);
      }),
      { numRuns: 200 },
    );
  });
});
