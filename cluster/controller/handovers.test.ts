// test: who takes over from a leader that cannot commit, and when nobody does.
import { describe, expect, it } from "vitest";
import { DecisionHarness, uuid } from "../../test/support/controller/decision-harness.ts";
import { BrokerTroubles, decideHandovers, type Trouble } from "./handovers.ts";

const none: Trouble = { stalledDirectoryIds: [], strainedDirectoryIds: [], unreachableBrokerIds: [] };
const strained = (id: number): Trouble => ({ ...none, strainedDirectoryIds: [uuid(100 + id)] });
const stalled = (id: number): Trouble => ({ ...strained(id), stalledDirectoryIds: [uuid(100 + id)] });
const cutFrom = (...unreachableBrokerIds: number[]): Trouble => ({ ...none, unreachableBrokerIds });

function fixture(isr = [1, 2, 3], minIsr = "2"): DecisionHarness {
  const harness = DecisionHarness.withBrokers(1, 2, 3, 4);
  harness.createTopic("t", [[1, 2, 3]], { "min.insync.replicas": minIsr });
  if (isr.length < 3) harness.proposeIsr(harness.partition("t"), isr);
  return harness;
}

/** The leader after the handovers. A second round must move nothing. */
function leaderAfter(harness: DecisionHarness, byId: Record<number, Trouble>): number {
  const troubles = new Map(Object.entries(byId).map(([id, trouble]) => [Number(id), trouble]));
  const decide = () => decideHandovers(harness.image, troubles, harness.settings.topics).records;
  harness.apply(decide());
  expect(decide()).toEqual([]);
  return harness.partition("t").leader;
}

describe("a handover", () => {
  it.each<[string, Record<number, Trouble>, number]>([
    ["a stalled leader", { 1: stalled(1) }, 2],
    ["a stalled leader and a strained follower", { 1: stalled(1), 2: strained(2) }, 3],
    ["no follower that is better off", { 1: stalled(1), 2: strained(2), 3: stalled(3) }, 1],
    ["a leader that is only strained", { 1: strained(1) }, 1],
    ["another directory of the leader", { 1: stalled(9) }, 1],
    ["an unreachable leader", { 2: cutFrom(1), 3: cutFrom(1) }, 2],
    ["a leader that only its first follower cannot reach", { 2: cutFrom(1) }, 3],
    ["a leader and a follower that cannot reach each other", { 1: cutFrom(2), 2: cutFrom(1) }, 3],
    ["a follower that reaches nobody", { 3: cutFrom(1, 2) }, 1],
    ["a leader that reaches nobody", { 1: cutFrom(2, 3) }, 2],
    ["a leader that a coordinator cannot reach", { 4: cutFrom(1) }, 2],
    ["a second broker that reaches nobody", { 2: cutFrom(1), 4: cutFrom(1, 2, 3) }, 3],
    ["replicas that all are unreachable", { 1: cutFrom(2, 3), 2: cutFrom(1) }, 3],
  ])("with %s", (_, troubles, leader) => {
    expect(leaderAfter(fixture(), troubles)).toBe(leader);
  });

  it("spares a leader that can commit, rather than go to a follower that lacks its acks=1 records", () => {
    expect(leaderAfter(fixture(), { 2: cutFrom(1), 4: cutFrom(3) })).toBe(1);
  });

  it.each<[string, number[], string, Record<number, Trouble>, number]>([
    ["the leader can commit alone", [1, 2, 3], "1", { 2: cutFrom(1) }, 1],
    ["the leader needs it", [1, 2, 3], "2", { 2: cutFrom(1) }, 2],
    ["another broker is cut off too", [1, 2, 3], "1", { 2: cutFrom(1), 3: cutFrom(1) }, 2],
    ["there is no other broker", [1, 2], "1", { 2: cutFrom(1) }, 2],
  ])("with the only follower cut off, if %s", (_, brokers, minIsr, troubles, leader) => {
    const harness = DecisionHarness.withBrokers(...brokers);
    harness.createTopic("t", [[1, 2]], { "min.insync.replicas": minIsr });
    expect(leaderAfter(harness, troubles)).toBe(leader);
  });

  it("goes to a broker that reaches nobody only if no other leader has enough followers", () => {
    expect(leaderAfter(fixture([1, 2, 3], "3"), { 3: cutFrom(1, 2) })).toBe(3);
  });

  it("never goes to a replica that may lack committed records, even if unclean elections are allowed", () => {
    const harness = DecisionHarness.withBrokers(1, 2);
    harness.createTopic("t", [[1, 2]], {
      "min.insync.replicas": "1",
      "unclean.leader.election.enable": "true",
    });
    harness.proposeIsr(harness.partition("t"), [1]);
    expect(leaderAfter(harness, { 1: stalled(1), 2: cutFrom(1) })).toBe(1);
  });

  it("goes to an eligible replica only if too few can rejoin the ISR", () => {
    const harness = fixture([1]);
    expect(leaderAfter(harness, { 1: stalled(1) })).toBe(1);
    expect(leaderAfter(harness, { 3: cutFrom(1) })).toBe(1);
    expect(leaderAfter(harness, { 2: cutFrom(1), 3: cutFrom(1) })).toBe(2);
    expect(harness.partition("t")).toMatchObject({ isr: [2], elr: [1, 3] });
  });
});

describe("the troubles of brokers", () => {
  function watch() {
    const { image } = fixture();
    const troubles = new BrokerTroubles({ stuck: 3, probation: 10, probing: 2 });
    const beat = (nodeId: number, trouble: Trouble, metadataEnd = image.end): void => {
      const brokerEpoch = image.brokers.get(nodeId)!.epoch;
      troubles.heartbeat({
        nodeId,
        brokerEpoch,
        leaderlessLogs: [],
        metadataEnd,
        wantShutdown: false,
        offlineDirectoryIds: [],
        speed: null,
        slowBroker: null,
        ...trouble,
      });
    };
    const tick = (count: number): void => {
      for (let done = 0; done < count; done++) troubles.tick(image);
    };
    return { image, troubles, beat, tick };
  }

  it("keep a broker on probation for a while after they end", () => {
    const { troubles, beat, tick } = watch();
    beat(2, cutFrom(1));
    tick(20);
    beat(2, none);
    tick(9);
    expect([1, 2].map((id) => troubles.isOnProbation(id))).toEqual([true, false]);
    tick(1);
    expect(troubles.isOnProbation(1)).toBe(false);
  });

  it("put a broker that reaches nobody on probation", () => {
    const { troubles, beat, tick } = watch();
    beat(3, cutFrom(1, 2));
    tick(1);
    expect(troubles.isOnProbation(3)).toBe(true);
  });

  it("get a broker fenced only if it is stalled, applies no metadata, and another one is not stalled", () => {
    const { image, troubles, beat, tick } = watch();
    const stuck = (): number[] => troubles.stuck(image).map(({ id }) => id);
    beat(1, stalled(1), 1);
    beat(2, stalled(2));
    beat(3, strained(3), 1);
    tick(2);
    beat(1, stalled(1), 2);
    tick(2);
    expect(stuck()).toEqual([]);
    tick(1);
    expect(stuck()).toEqual([1]);
    for (const id of [3, 4]) beat(id, stalled(id));
    expect(stuck()).toEqual([]);
  });
});
