// test: with several brokers on a node, the controller keeps the replicas of a partition on different nodes.
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { errorName } from "../../proto/errors.ts";
import { DecisionHarness } from "../../test/support/controller/decision-harness.ts";
import { decodeImage, encodeImage } from "../metadata/metadata-machine.ts";
import { requiredVersion } from "../metadata/metadata-version.ts";
import { growthRecords, replacementRecords } from "./reassignments.ts";
import { assignAddedPartitions, assignNewTopic, placeReplicas } from "./replica-placement.ts";
import { decideUpdateFeatures } from "./update-features.ts";

/** Each node has a second broker, whose id is 10 higher. */
function nodes(...ids: number[]): DecisionHarness {
  const harness = DecisionHarness.withBrokers(...ids);
  for (const id of ids) {
    harness.register(id + 10, { parentId: id, versionMin: requiredVersion.extraBrokers });
    harness.heartbeat(id + 10);
  }
  return harness;
}

function place({ image, settings }: DecisionHarness, replicationFactor: number) {
  const topic = { name: "t", numPartitions: 1, replicationFactor, assignments: [], configs: [] };
  return assignNewTopic(image, topic, { settings: { ...settings, replicationFactorDefault: -1 }, seed: 1 });
}

const spread = (counts: readonly number[]): number => Math.max(...counts) - Math.min(...counts);

describe("placement on machines", () => {
  it("uses each machine once, spreads over racks, and takes a machine's active brokers in turn", () => {
    const machine = fc.record({
      rack: fc.constantFrom(null, "a", "b"),
      active: fc.array(fc.boolean(), { minLength: 1, maxLength: 5 }),
    });
    const machines = fc.array(machine, { minLength: 1, maxLength: 5 }).filter(([one]) => one!.active[0]!);
    fc.assert(
      fc.property(machines, fc.integer({ min: 1, max: 30 }), fc.nat(), (list, partitions, seed) => {
        const brokers = list.flatMap(({ rack, active }, at) =>
          active.map((isActive, k) => ({ id: at + 10 * k, parentId: k === 0 ? null : at, rack, isActive })),
        );
        const replicationFactor = 1 + (seed % list.length);
        const placed = placeReplicas({ brokers, partitions, replicationFactor, seed });
        const active = brokers.filter(({ isActive }) => isActive);
        const activeMachines = new Set(active.map(({ id }) => id % 10));
        for (const replicas of placed) {
          expect(new Set(replicas.map((id) => id % 10)).size).toBe(replicationFactor);
          const up = active.filter(({ id }) => replicas.includes(id));
          expect(up).toHaveLength(Math.min(replicationFactor, activeMachines.size));
          const racks = new Set(active.map(({ rack }) => rack)).size;
          expect(new Set(up.map(({ rack }) => rack)).size).toBe(Math.min(racks, up.length));
        }
        for (const at of activeMachines) {
          const ids = active.map(({ id }) => id).filter((id) => id % 10 === at);
          const held = ids.map((id) => placed.filter((replicas) => replicas.includes(id)).length);
          const led = ids.map((id) => placed.filter(([leader]) => leader === id).length);
          expect(Math.max(spread(held), spread(led))).toBeLessThanOrEqual(1);
        }
      }),
    );
  });

  it("counts nodes for the replication factor and its default", () => {
    expect(place(nodes(1), -1)).toMatchObject([{ length: 1 }]);
    expect(place(nodes(1, 2), 3)).toEqual({
      error: "INVALID_REPLICATION_FACTOR",
      text: expect.stringContaining("is 3, but the 4 brokers run on 2 nodes"),
    });
  });

  it("refuses assignments, added partitions and reassignments with two replicas on a node", () => {
    const harness = nodes(1, 2);
    expect(harness.createTopic("t", [[1, 11]]).topics[0]!.errorMessage).toContain("both run on node 1");
    harness.createTopic("t", [[1, 12]]);
    const topic = [...harness.image.topics.values()][0]!;
    const added = { count: 1, assignments: [{ brokerIds: [12, 2] }], seed: 1 };
    expect(assignAddedPartitions(harness.image, topic, added)).toHaveProperty("error");
    expect(errorName(harness.reassign("t", [2, 12]))).toBe("INVALID_REPLICA_ASSIGNMENT");
  });

  it("replaces a dead broker only by one on a node without another replica", () => {
    const harness = nodes(1, 2, 3);
    harness.createTopic("t", [[1, 2, 3]]);
    harness.fence(3, 13);
    expect(replacementRecords(harness.image, new Set([3]), harness.settings)).toEqual([]);
    harness.heartbeat(13);
    harness.apply(replacementRecords(harness.image, new Set([3]), harness.settings));
    expect(harness.partition("t").adding).toEqual([13]);
  });
});

describe("a move between two brokers of one node", () => {
  it("never lets both count towards min.insync.replicas", () => {
    const harness = nodes(1, 2, 3);
    harness.createTopic("t", [[1, 2, 3]], { "min.insync.replicas": "2" });
    harness.fence(2, 3);
    harness.reassign("t", [11, 2, 3]);
    harness.proposeIsr(harness.partition("t"), [1, 11]);
    expect(harness.partition("t")).toMatchObject({ replicas: [11, 2, 3], isr: [11], leader: 11, adding: [] });
  });

  it("completes before the other moves of the partition, and outlasts their cancellation", () => {
    const harness = nodes(1, 2, 3);
    harness.createTopic("t", [[1, 2, 3]]);
    harness.reassign("t", [1, 12, 13]);
    harness.proposeIsr(harness.partition("t"), [1, 2, 3, 12]);
    expect(harness.partition("t")).toMatchObject({ isr: [1, 3, 12], adding: [13], removing: [3] });
    harness.reassign("t", null);
    expect(harness.partition("t").replicas).toEqual([1, 12, 3]);
  });
});

describe("an extra broker", () => {
  it("keeps its node in a snapshot, and cannot share its id with another node", () => {
    const harness = nodes(1, 2);
    expect(decodeImage(encodeImage(harness.image)).brokers.get(11)?.parentId).toBe(1);
    harness.fence(2, 11);
    expect(errorName(harness.register(11))).toBe("INVALID_REGISTRATION");
    expect(errorName(harness.register(2, { parentId: 1 }))).toBe("INVALID_REGISTRATION");
  });

  it("keeps metadata.version from being lowered", () => {
    const maxVersionLevel = requiredVersion.extraBrokers - 1;
    const update = { feature: "metadata.version", maxVersionLevel, upgradeType: 2, allowDowngrade: true };
    const request = { timeoutMs: 0, validateOnly: false, featureUpdates: [update] };
    expect(decideUpdateFeatures(nodes(1).image, request, []).reply.errorMessage).toContain("extra broker");
  });
});

it("an internal topic grows by nodes, not by brokers", () => {
  const grown = (...ids: number[]): number[] => {
    const harness = nodes(...ids);
    harness.createTopic("t", [[11]]);
    const settings = { ...harness.settings, internalFactors: () => new Map([["t", 4]]) };
    harness.apply(growthRecords(harness.image, settings));
    return harness.partition("t").replicas.map((id) => id % 10);
  };
  expect([grown(1, 2), grown(1, 2, 3), grown(1, 2, 3, 4, 5)]).toEqual([[1], [1, 2, 3], [1, 2, 3, 4]]);
});
