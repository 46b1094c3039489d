// test: when a leader that has its quorum hands over.
import { expect, it } from "vitest";
import { LeaderFitness, type LeaderView } from "./leader-fitness.ts";

const ticks = { election: 10, heartbeat: 3, seek: 4 };
const fit: LeaderView = { isReachable: true, durableEnd: 5, commitEnd: 5 };

/** The ticks, counted from 1, in which it hands over. */
function handovers(
  fitness: LeaderFitness,
  count: number,
  viewAt: (tick: number) => LeaderView | null,
): number[] {
  const all = Array.from({ length: count }, (_, index) => index + 1);
  return all.filter((tick) => fitness.tick(viewAt(tick)) !== null);
}

it("hands over less and less often while it is unreachable, and then stops waiting for a successor", () => {
  const fitness = new LeaderFitness(ticks);
  const unreachable = () => ({ ...fit, isReachable: false });
  expect(handovers(fitness, 30, unreachable)).toEqual([10, 30]);
  expect(fitness.hasNoSuccessor).toBe(false);
  expect(handovers(fitness, 120, unreachable)).toEqual([40, 120]);
  expect(fitness.hasNoSuccessor).toBe(true);
  expect(handovers(fitness, 300, () => null)).toEqual([]);
  expect(handovers(fitness, 10, unreachable)).toEqual([10]);
});

it("stays through short interruptions", () => {
  expect(
    handovers(new LeaderFitness(ticks), 500, (tick) => ({ ...fit, isReachable: tick % 10 === 0 })),
  ).toEqual([]);
});

it("hands over if its disk stands still while the others commit, but not if it is slow", () => {
  expect(handovers(new LeaderFitness(ticks), 60, () => ({ ...fit, commitEnd: 9 }))).toEqual([51]);
  const slow = (tick: number): LeaderView => ({ ...fit, durableEnd: Math.floor(tick / 45), commitEnd: 99 });
  expect(handovers(new LeaderFitness(ticks), 500, slow)).toEqual([]);
});
