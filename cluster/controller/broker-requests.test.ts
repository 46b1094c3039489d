// test: AlterPartition and AllocateProducerIds.
import { describe, expect, it } from "vitest";
import { ErrorCode, errorName } from "../../proto/errors.ts";
import { DecisionHarness, uuid } from "../../test/support/controller/decision-harness.ts";
import type { PartitionImage } from "../metadata/image.ts";
import { decideAllocateProducerIds } from "./broker-requests.ts";

function setUp(): DecisionHarness {
  const harness = DecisionHarness.withBrokers(1, 2, 3);
  harness.createTopic("t", [[1, 2, 3]]);
  return harness;
}

describe("AlterPartition", () => {
  it("checks the epochs, the replicas and the registrations of the members", () => {
    const harness = setUp();
    const propose = (change: Partial<PartitionImage>, isr = [1, 2]): string =>
      errorName(harness.proposeIsr({ ...harness.partition("t"), ...change }, isr));
    expect(propose({ leaderEpoch: harness.partition("t").leaderEpoch + 1 })).toBe("NOT_CONTROLLER");
    expect(propose({ partitionEpoch: 7 })).toBe("NOT_CONTROLLER");
    expect(propose({ leader: 2 }, [2])).toBe("INVALID_REQUEST");
    expect(propose({ topicId: uuid(1) })).toBe("UNKNOWN_TOPIC_ID");
    expect(propose({ partition: 5 })).toBe("UNKNOWN_TOPIC_OR_PARTITION");
    expect(propose({}, [2, 3])).toBe("INVALID_REQUEST");
    expect(propose({}, [1, 1])).toBe("INVALID_REQUEST");
    expect(propose({}, [1, 4])).toBe("INVALID_REQUEST");
    expect(propose({}, [])).toBe("INVALID_REQUEST");
    expect(propose({})).toBe("NONE");
    expect(propose({ partitionEpoch: 0 })).toBe("INVALID_UPDATE_VERSION");
    const seen = harness.partition("t");
    const seenImage = harness.image;
    harness.alive.clear();
    harness.start(3);
    expect(errorName(harness.proposeIsr(seen, [1, 2, 3], seenImage))).toBe("INELIGIBLE_REPLICA");
    harness.heartbeat(3, { wantShutdown: true });
    expect(errorName(harness.proposeIsr(seen, [1, 2, 3]))).toBe("INELIGIBLE_REPLICA");
    harness.fence(2);
    expect(errorName(harness.proposeIsr(harness.partition("t"), [1, 2]))).toBe("INELIGIBLE_REPLICA");
    harness.fence(1);
    harness.start(2);
    expect(errorName(harness.proposeIsr(seen, [1], seenImage))).toBe("FENCED_LEADER_EPOCH");
  });

  it("is refused from an older registration of the leader", () => {
    const harness = setUp();
    const seenImage = harness.image;
    const seen = harness.partition("t");
    harness.alive.clear();
    harness.start(1);
    expect(errorName(harness.proposeIsr(seen, [1, 2], seenImage))).toBe("STALE_BROKER_EPOCH");
  });

  it("raises the partition epoch even if the set stays the same", () => {
    const harness = setUp();
    const { partitionEpoch } = harness.partition("t");
    expect(harness.proposeIsr(harness.partition("t"), [1, 2, 3])).toBe(ErrorCode.NONE);
    expect(harness.partition("t").partitionEpoch).toBe(partitionEpoch + 1);
  });
});

it("AllocateProducerIds gives blocks that never overlap, to registered brokers only", () => {
  const harness = DecisionHarness.withBrokers(1, 2);
  const allocate = (nodeId: number, brokerEpoch = harness.image.brokers.get(nodeId)?.epoch ?? 0) =>
    harness.commit(decideAllocateProducerIds(harness.image, { nodeId, brokerEpoch }));
  const firstIds = [allocate(1), allocate(2), allocate(1)].map(({ firstProducerId }) => firstProducerId);
  expect(firstIds).toEqual([0, 1_000, 2_000]);
  expect(errorName(allocate(1, 12_345).errorCode)).toBe("STALE_BROKER_EPOCH");
  expect(errorName(allocate(9).errorCode)).toBe("BROKER_ID_NOT_REGISTERED");
  expect(harness.image.nextProducerId).toBe(3_000);
});
