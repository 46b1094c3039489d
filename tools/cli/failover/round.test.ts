// test: which broker a round of `ottla failover` stops.
import { describe, expect, it } from "vitest";
import type { Admin } from "../../../client/index.ts";
import { steadyController } from "../../operations/canary/failover.ts";
import { killChoice, planFailover } from "./round.ts";

const never = (): number => {
  throw new Error("nothing is drawn");
};

describe("the victim of a round", () => {
  it("has the role that was asked for, and three replicas are written to", () => {
    const brokers = [1, 2, 3, 4, 5];
    expect(planFailover("leader", 2, brokers, never)).toEqual({ victim: 1, replicas: [1, 3, 4] });
    expect(planFailover("controller", 2, brokers, never)).toEqual({ victim: 2, replicas: [2, 1, 3] });
    expect(planFailover("follower", 2, brokers, never)).toEqual({ victim: 3, replicas: [1, 3, 4] });
  });

  it("leads when it is named by id, whatever else it is", () => {
    expect(planFailover(2, 2, [1, 2, 3], never)).toEqual({ victim: 2, replicas: [2, 1, 3] });
    expect(planFailover(3, 2, [1, 2, 3], never)).toEqual({ victim: 3, replicas: [3, 1, 2] });
    expect(() => planFailover(7, 2, [1, 2, 3], never)).toThrow(
      "--kill 7: there is no such broker; the brokers are 1, 2, 3",
    );
  });

  it("is drawn, as is the leader, and is a replica always", () => {
    const draws = [0.9, 0];
    expect(planFailover("random", 2, [1, 2, 3, 4], () => draws.shift()!)).toEqual({
      victim: 4,
      replicas: [1, 4, 2],
    });
    for (let share = 0; share < 1; share += 0.07) {
      const { victim, replicas } = planFailover("random", 1, [1, 2, 3, 4, 5], () => share);
      expect(replicas).toContain(victim);
      expect(new Set(replicas).size).toBe(3);
    }
  });

  it("cannot be one of two", () => {
    expect(() => planFailover("leader", 1, [1, 2], never)).toThrow("at least 3");
  });

  it("is named by a role or an id", () => {
    expect(["leader", "controller", "follower", "random", "12"].map(killChoice)).toEqual([
      ...["leader", "controller", "follower", "random", 12],
    ]);
    for (const wrong of ["", "boss", "1.5", "-1"]) expect(() => killChoice(wrong)).toThrow("--kill is");
  });
});

it("a round starts on nodes that have extra brokers", async () => {
  const ids = [1, 2, 3];
  const brokers = ids.flatMap((id) => [{ id }, { id: id + 1_000, parentId: id }]);
  const admin = {
    describeCluster: async () => ({ brokers }),
    describeQuorum: async () => ({ leaderId: 2, voters: ids.map(() => ({ logEndOffset: 7 })) }),
  };
  expect(await steadyController(admin as unknown as Admin, ids.length, AbortSignal.timeout(2_000))).toBe(2);
});
