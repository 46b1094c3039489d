// test: reassignments step by step, and the replacement of dead brokers.
import { describe, expect, it } from "vitest";
import { errorName } from "../../proto/errors.ts";
import { DecisionHarness } from "../../test/support/controller/decision-harness.ts";
import type { PartitionImage } from "../metadata/image.ts";
import { DeadBrokers, replacementRecords } from "./reassignments.ts";

/** A cluster of five brokers with topic "t", whose only partition has these replicas. */
function setUp(replicas: number[], configs: Record<string, string> = {}): DecisionHarness {
  const harness = DecisionHarness.withBrokers(1, 2, 3, 4, 5);
  harness.createTopic("t", [replicas], configs);
  return harness;
}

const stateOf = ({ replicas, adding, removing, isr, leader }: PartitionImage) => ({
  replicas,
  adding,
  removing,
  isr,
  leader,
});
const notReassigning = { adding: [] as number[], removing: [] as number[] };

const reassign = (harness: DecisionHarness, replicas: readonly number[] | null): string =>
  errorName(harness.reassign("t", replicas));

describe("a reassignment", () => {
  it("completes once all added replicas are in sync, and replaces a leader that it removes", () => {
    const harness = setUp([1, 2, 3]);
    expect(reassign(harness, [4, 5, 3])).toBe("NONE");
    const started = { replicas: [4, 5, 3, 1, 2], adding: [4, 5], removing: [1, 2] };
    expect(stateOf(harness.partition("t"))).toEqual({ ...started, isr: [1, 2, 3], leader: 1 });
    expect(harness.partition("t").directories).toHaveLength(5);
    const { leaderEpoch } = harness.partition("t");
    harness.proposeIsr(harness.partition("t"), [1, 2, 3, 4]);
    expect(stateOf(harness.partition("t"))).toEqual({ ...started, isr: [1, 2, 3, 4], leader: 1 });
    expect(harness.partition("t").leaderEpoch).toBe(leaderEpoch);
    harness.proposeIsr(harness.partition("t"), [1, 2, 3, 4, 5]);
    const completed = { replicas: [4, 5, 3], isr: [3, 4, 5], leader: 4 };
    expect(stateOf(harness.partition("t"))).toEqual({ ...notReassigning, ...completed });
  });

  it("starts a new leader epoch when it removes a replica, even if the leader stays", () => {
    const harness = setUp([1, 2, 3]);
    const { leaderEpoch } = harness.partition("t");
    expect(reassign(harness, [1, 2])).toBe("NONE");
    const shrunk = { replicas: [1, 2], isr: [1, 2], leader: 1 };
    expect(stateOf(harness.partition("t"))).toEqual({ ...notReassigning, ...shrunk });
    expect(harness.partition("t").leaderEpoch).toBe(leaderEpoch + 1);
    expect(reassign(harness, [2, 1])).toBe("NONE");
    const reordered = { replicas: [2, 1], leader: 1, leaderEpoch: leaderEpoch + 1 };
    expect(harness.partition("t")).toMatchObject(reordered);
  });

  it("can be cancelled, which drops the added replicas, in sync or not", () => {
    const harness = setUp([1, 2, 3]);
    reassign(harness, [4, 5, 3]);
    harness.proposeIsr(harness.partition("t"), [1, 2, 3, 4]);
    harness.fence(1);
    expect(harness.partition("t").leader).toBe(4);
    expect(reassign(harness, null)).toBe("NONE");
    // As in Kafka, the original order is lost.
    const cancelled = { replicas: [3, 1, 2], isr: [2, 3], leader: 3 };
    expect(stateOf(harness.partition("t"))).toEqual({ ...notReassigning, ...cancelled });
    expect(reassign(harness, null)).toBe("NO_REASSIGNMENT_IN_PROGRESS");
  });

  it("can change its target, and then starts from the original replicas", () => {
    const harness = setUp([1, 2, 3]);
    reassign(harness, [4, 2, 3]);
    harness.proposeIsr(harness.partition("t"), [1, 2, 3]);
    expect(reassign(harness, [5, 2, 3])).toBe("NONE");
    const started = { replicas: [5, 2, 3, 1], adding: [5], removing: [1] };
    expect(stateOf(harness.partition("t"))).toEqual({ ...started, isr: [1, 2, 3], leader: 1 });
  });

  it("does not count added replicas for min.insync.replicas", () => {
    const harness = setUp([1], { "min.insync.replicas": "3" });
    reassign(harness, [1, 2, 3]);
    harness.proposeIsr(harness.partition("t"), [1]);
    expect(harness.partition("t")).toMatchObject({ isr: [1], elr: [] });
    harness.proposeIsr(harness.partition("t"), [1, 2, 3]);
    const completed = { replicas: [1, 2, 3], isr: [1, 2, 3], leader: 1 };
    expect(stateOf(harness.partition("t"))).toEqual({ ...notReassigning, ...completed });
  });

  it("waits until min.insync.replicas are in sync without the removed ones", () => {
    const harness = setUp([1, 2, 3]);
    harness.fence(2);
    harness.fence(3);
    expect(reassign(harness, [4, 2, 3])).toBe("NONE");
    harness.proposeIsr(harness.partition("t"), [1, 4]);
    expect(harness.partition("t")).toMatchObject({ adding: [4], removing: [1], isr: [1, 4] });
    harness.start(2);
    harness.proposeIsr(harness.partition("t"), [1, 4, 2]);
    const completed = { replicas: [4, 2, 3], isr: [4, 2], leader: 4 };
    expect(stateOf(harness.partition("t"))).toEqual({ ...notReassigning, ...completed });
  });

  it("can remove a dead broker, and an unclean election prefers the original replicas", () => {
    const harness = setUp([1, 2, 3], { "unclean.leader.election.enable": "true" });
    harness.fence(3);
    reassign(harness, [4, 1, 2]);
    harness.proposeIsr(harness.partition("t"), [1, 2, 4]);
    const completed = { replicas: [4, 1, 2], isr: [1, 2, 4], leader: 1 };
    expect(stateOf(harness.partition("t"))).toEqual({ ...notReassigning, ...completed });
    reassign(harness, [5, 1, 2]);
    harness.fence(1, 2, 4);
    expect(harness.partition("t").leader).toBe(-1);
    harness.start(2);
    expect(harness.partition("t").leader).toBe(2);
  });

  it.each([
    [[], "INVALID_REPLICA_ASSIGNMENT"],
    [[1, 1], "INVALID_REPLICA_ASSIGNMENT"],
    [[1, 9], "INVALID_REPLICA_ASSIGNMENT"],
    [null, "NO_REASSIGNMENT_IN_PROGRESS"],
    [[1, 2, 3], "NONE"],
  ] as const)("to %j changes nothing and returns %s", (replicas, error) => {
    const harness = setUp([1, 2, 3]);
    const { partitionEpoch } = harness.partition("t");
    expect(reassign(harness, replicas)).toBe(error);
    expect(harness.partition("t").partitionEpoch).toBe(partitionEpoch);
    expect(errorName(harness.reassign("t", [1], 7))).toBe("UNKNOWN_TOPIC_OR_PARTITION");
  });

  it("cannot remove the only replica that has all records", () => {
    const harness = setUp([1, 2]);
    reassign(harness, [3, 4]);
    harness.proposeIsr(harness.partition("t"), [1, 2, 3]);
    harness.fence(1, 2);
    expect(harness.partition("t")).toMatchObject({ isr: [3], leader: 3 });
    expect(reassign(harness, null)).toBe("INVALID_REPLICA_ASSIGNMENT");
  });

  it("cannot remove the only replicas that have all records while they are offline", () => {
    const harness = setUp([1, 2]);
    reassign(harness, [3, 4, 5]);
    harness.proposeIsr(harness.partition("t"), [1, 2, 3, 4]);
    harness.fence(1, 2);
    harness.fence(3, 4);
    expect(harness.partition("t")).toMatchObject({ isr: [], elr: [3, 4], leader: -1 });
    expect(reassign(harness, null)).toBe("INVALID_REPLICA_ASSIGNMENT");
    expect(reassign(harness, [1, 5])).toBe("INVALID_REPLICA_ASSIGNMENT");
    harness.start(4);
    expect(harness.partition("t").leader).toBe(4);
  });
});

describe("the replicas of a dead broker", () => {
  const withRacks = (racks: Readonly<Record<number, string>>): DecisionHarness => {
    const harness = DecisionHarness.withBrokers();
    for (const [id, rack] of Object.entries(racks)) {
      harness.register(Number(id), { rack });
      harness.heartbeat(Number(id));
    }
    return harness;
  };
  const replace = (harness: DecisionHarness, ...dead: number[]): void =>
    harness.apply(replacementRecords(harness.image, new Set(dead), harness.settings));

  it("are replaced after it was fenced for some time without a break", () => {
    const harness = DecisionHarness.withBrokers(1, 2);
    const dead = new DeadBrokers();
    harness.fence(2);
    for (let count = 0; count < 3; count++) dead.tick(harness.image);
    expect([...dead.fencedFor(3)]).toEqual([2]);
    expect([...dead.fencedFor(4)]).toEqual([]);
    harness.start(2);
    dead.tick(harness.image);
    harness.fence(2);
    dead.tick(harness.image);
    expect([...dead.fencedFor(2)]).toEqual([]);
  });

  it("go to the brokers with the fewest replicas, and the other replicas stay", () => {
    const harness = DecisionHarness.withBrokers(1, 2, 3, 4, 5);
    const replicas = [
      [1, 2, 3],
      [3, 1, 2],
      [1, 2, 4],
    ];
    harness.createTopic("t", replicas);
    harness.fence(3);
    replace(harness, 3);
    const [first, second, third] = [0, 1, 2].map((index) => harness.partition("t", index));
    expect(first).toMatchObject({ replicas: [1, 2, 5, 3], adding: [5], removing: [3] });
    expect(second).toMatchObject({ replicas: [4, 1, 2, 3], adding: [4], removing: [3], leader: 1 });
    expect(third).toMatchObject({ replicas: [1, 2, 4], adding: [], removing: [] });
    const { end } = harness.image;
    replace(harness, 3);
    expect(harness.image.end).toBe(end);
  });

  it("go to racks that the partition does not use yet, if there are any", () => {
    const harness = withRacks({ 1: "a", 2: "b", 3: "c", 4: "a", 5: "c" });
    harness.createTopic("t", [[1, 2, 3]]);
    harness.createTopic("more", [[5], [5]]);
    harness.fence(3);
    replace(harness, 3);
    expect(harness.partition("t")).toMatchObject({ adding: [5], removing: [3] });
    harness.fence(5);
    replace(harness, 3, 5);
    expect(harness.partition("t")).toMatchObject({ replicas: [1, 2, 4, 3], adding: [4], removing: [3] });
  });

  it("stay if no broker can replace them, or if there is no leader to copy from", () => {
    const harness = DecisionHarness.withBrokers(1, 2, 3);
    harness.createTopic("t", [[1, 2, 3]]);
    harness.createTopic("alone", [[3]]);
    harness.fence(3);
    replace(harness, 3);
    expect(harness.partition("t").adding).toEqual([]);
    expect(harness.partition("alone")).toMatchObject({ replicas: [3], leader: -1 });
  });
});
