// test: brokers register with and are removed from the cluster.
import { describe, expect, it } from "vitest";
import { zeroUuid } from "../../base/uuid.ts";
import { errorName } from "../../proto/errors.ts";
import { DecisionHarness, uuid } from "../../test/support/controller/decision-harness.ts";
import { finish } from "../machine/steps.ts";
import { deltaBetween } from "../metadata/image.ts";
import { decideRegisterBroker, decideUnregisterBroker } from "./brokers.ts";
import { eventsBetween } from "./controller-events.ts";

describe("a registration", () => {
  it("fences the broker and gives it a new epoch", () => {
    const harness = DecisionHarness.withBrokers();
    const offset = harness.image.end;
    expect(errorName(harness.register(1))).toBe("NONE");
    expect(harness.image.brokers.get(1)).toMatchObject({ epoch: offset, fenced: true, peerPort: 9_101 });
    harness.register(1);
    expect(harness.image.brokers.get(1)!.epoch).toBeGreaterThan(offset);
  });

  it("is refused for another cluster, for an id in use and for a copied data folder", () => {
    const harness = DecisionHarness.withBrokers(1);
    const register = (id: number, change: Parameters<DecisionHarness["register"]>[1]): string =>
      errorName(harness.register(id, change));
    expect(register(2, { clusterId: uuid(1) })).toBe("INCONSISTENT_CLUSTER_ID");
    expect(register(1, {})).toBe("DUPLICATE_BROKER_REGISTRATION");
    expect(register(2, { directoryIds: [uuid(101)] })).toBe("INVALID_REGISTRATION");
    expect(register(2, { directoryIds: [] })).toBe("INVALID_REGISTRATION");
    expect(register(2, { directoryIds: [zeroUuid] })).toBe("INVALID_REGISTRATION");
    expect(register(2, { listeners: [] })).toBe("INVALID_REGISTRATION");
    expect(register(-1, {})).toBe("INVALID_REGISTRATION");
    expect(register(2, { incarnationId: zeroUuid })).toBe("INVALID_REGISTRATION");
    harness.heartbeat(1, { wantShutdown: true });
    expect(register(1, {})).toBe("NONE");
  });

  it("is written once if the same process repeats it", () => {
    const harness = DecisionHarness.withBrokers();
    const request = harness.registration(1);
    const context = { settings: harness.settings, isAlive: () => true };
    harness.commit(decideRegisterBroker(harness.image, request, context));
    const repeated = finish(decideRegisterBroker(harness.image, request, context));
    expect(repeated).toMatchObject({ records: [], reply: { errorCode: 0 } });
    const changed = finish(decideRegisterBroker(harness.image, { ...request, peerPort: 1 }, context));
    expect(changed.records.length).toBe(1);
  });
});

it("a broker can be removed once it is stopped and has no replicas", () => {
  const harness = DecisionHarness.withBrokers(1, 2, 3, 4);
  harness.createTopic("t", [[1, 2, 3]]);
  const remove = (brokerId: number): string =>
    errorName(harness.commit(decideUnregisterBroker(harness.image, { brokerId })).errorCode);
  expect(remove(9)).toBe("BROKER_ID_NOT_REGISTERED");
  expect(remove(4)).toBe("INVALID_REQUEST");
  harness.fence(3, 4);
  expect(remove(3)).toBe("INVALID_REQUEST");
  const before = harness.image;
  expect(remove(4)).toBe("NONE");
  expect(harness.image.brokers.has(4)).toBe(false);
  expect(eventsBetween(before, harness.image, deltaBetween(before, harness.image))).toEqual([
    { kind: "unregistered", detail: { broker: 4 } },
  ]);
  harness.reassign("t", [1, 2]);
  expect(remove(3)).toBe("NONE");
});
