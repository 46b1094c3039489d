// test: a plan is carried out although brokers answer late or somebody cancels a move.
import { describe, expect, it } from "vitest";
import { brokerError } from "../../../client/errors.ts";
import type { TopicDescription } from "../../../client/index.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import type { PlannedMove } from "./plan.ts";
import { carryOut, idleChecksMax, type MovesAdmin } from "./reassignment.ts";

/**
 * The state of the cluster at each check: moving partitions, and replicas by partition. The last state
 * repeats.
 */
interface Poll {
  readonly moving?: readonly number[];
  readonly at: Readonly<Record<number, readonly number[]>> | null;
}

const topic = "flights";

function move(partition: number, to: number[]): PlannedMove {
  return { topic, partition, from: [1, 2], to, bytes: 100 };
}

function clusterOf(polls: readonly Poll[], refused: readonly number[] = []) {
  let at = -1;
  const sent: number[][] = [];
  const now = (): Poll => polls[Math.min(at, polls.length - 1)]!;
  const admin: MovesAdmin = {
    async alterPartitionReassignments(moves) {
      sent.push(moves.map(({ partition }) => partition));
      const error = brokerError("move", ErrorCode.INVALID_REPLICA_ASSIGNMENT, "broker 9 is not registered");
      return moves.map(({ partition }) => ({
        topic,
        partition,
        error: refused.includes(partition) ? error : null,
      }));
    },
    async listPartitionReassignments() {
      at++;
      return (now().moving ?? []).map((partition) => ({
        topic,
        partition,
        replicas: [],
        adding: [],
        removing: [],
      }));
    },
    async listTopics() {
      return now().at === null ? [] : [{ name: topic } as never];
    },
    async describeTopics() {
      const partitions = Object.entries(now().at!).map(([partition, replicas]) => ({
        partition: Number(partition),
        replicas,
      }));
      return [{ name: topic, partitions } as unknown as TopicDescription];
    },
    async electLeaders() {
      return [];
    },
  };
  return { admin, sent, polls: () => at + 1 };
}

function carry(admin: MovesAdmin, moves: PlannedMove[], atOnce = 10) {
  return carryOut({ admin, moves, atOnce, onProgress: () => undefined, pollIntervalMs: 0 });
}

describe("carrying a plan out", () => {
  it("counts a partition as moved once its replicas are in place, whatever a slow broker says", async () => {
    const cluster = clusterOf([
      // The broker has not learned of the move yet.
      { at: { 0: [1, 2] } },
      { moving: [0], at: { 0: [3, 2, 1] } },
      // This broker knows that the move is over; the one that describes the topic does not.
      { at: { 0: [3, 2, 1] } },
      { at: { 0: [3, 2] } },
    ]);
    expect(await carry(cluster.admin, [move(0, [3, 2])])).toEqual([]);
    expect(cluster.polls()).toBe(4);
  });

  it("moves at most the given number of partitions at a time", async () => {
    const cluster = clusterOf([
      { moving: [0, 1], at: { 0: [1, 2], 1: [1, 2], 2: [1, 2] } },
      { moving: [1], at: { 0: [3, 2], 1: [1, 2], 2: [1, 2] } },
      { moving: [1], at: { 0: [3, 2], 1: [1, 2], 2: [1, 2] } },
      { at: { 0: [3, 2], 1: [3, 2], 2: [3, 2] } },
    ]);
    const moves = [move(0, [3, 2]), move(1, [3, 2]), move(2, [3, 2])];
    expect(await carry(cluster.admin, moves, 2)).toEqual([]);
    expect(cluster.sent).toEqual([[0, 1], [2]]);
  });

  it("reports moves that somebody else cancelled", async () => {
    const cluster = clusterOf([{ moving: [0], at: { 0: [3, 2, 1] } }, { at: { 0: [1, 2] } }]);
    const refused = await carry(cluster.admin, [move(0, [3, 2])]);
    expect(refused).toEqual([
      { topic, partition: 0, reason: expect.stringMatching(/to \[3,2\] was cancelled/) },
    ]);
    expect(cluster.polls()).toBe(1 + idleChecksMax);
  });

  it("starts no further move once one was cancelled", async () => {
    const at = { 0: [1, 2], 1: [1, 2] };
    const cluster = clusterOf([{ moving: [0], at }, { at }]);
    const refused = await carry(cluster.admin, [move(0, [3, 2]), move(1, [3, 2])], 1);
    expect(refused.map(({ partition }) => partition)).toEqual([0, 1]);
    expect(cluster.sent).toEqual([[0]]);
  });

  it("reports refused moves, and carries out the others", async () => {
    const cluster = clusterOf([{ at: { 0: [1, 2], 1: [3, 2] } }], [0]);
    const refused = await carry(cluster.admin, [move(0, [9, 2]), move(1, [3, 2])]);
    expect(refused).toEqual([
      { topic, partition: 0, reason: expect.stringContaining("broker 9 is not registered") },
    ]);
  });

  it("is done with topics that are deleted meanwhile", async () => {
    const cluster = clusterOf([{ moving: [0], at: { 0: [3, 2, 1] } }, { at: null }]);
    expect(await carry(cluster.admin, [move(0, [3, 2])])).toEqual([]);
  });
});
