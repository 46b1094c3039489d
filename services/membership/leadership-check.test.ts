// test: what counts as proof that a broker still leads, and how many calls it takes.
import { describe, expect, it } from "vitest";
import { virtualEnv } from "../../base/virtual/world.ts";
import { emptyImage, type MetadataImage } from "../../cluster/metadata/image.ts";
import type { LeaderEpochsRequest, LeaderEpochsResponse } from "../../proto/peer/peer-api.ts";
import type { LedPartition } from "../broker/deps.ts";
import { LeadershipCheck } from "./leadership-check.ts";

const leaderEpoch = 5;

function led(partition: number, possibleSuccessors: number[] | null): LedPartition {
  return { id: { topicId: "orders-id", topicName: "orders", partition }, leaderEpoch, possibleSuccessors };
}

interface PeerCall extends PromiseWithResolvers<LeaderEpochsResponse> {
  readonly nodeId: number;
  readonly request: LeaderEpochsRequest;
}

function setup() {
  const { world, env } = virtualEnv({ seed: 1 });
  const calls: PeerCall[] = [];
  const allocations: PromiseWithResolvers<number>[] = [];
  const listeners = new Set<() => void>();
  const metadata = {
    image: emptyImage,
    applying: emptyImage,
    isComplete: true,
    isCurrent: true,
    watch: (listener: () => void) => {
      listeners.add(listener);
      return () => void listeners.delete(listener);
    },
  };
  const check = new LeadershipCheck({
    clock: env.clock,
    metadata,
    controller: {
      allocateProducerIds: async () => {
        allocations.push(Promise.withResolvers());
        return { errorCode: 0, firstProducerId: await allocations.at(-1)!.promise, count: 1_000 };
      },
    },
    connect: (nodeId) => ({
      leaderEpochs: (request) => {
        calls.push({ nodeId, request, ...Promise.withResolvers() });
        return calls.at(-1)!.promise;
      },
    }),
  });
  /** `confirmed` is null until the check has ended. */
  const confirm = (...partitions: LedPartition[]): { confirmed: number[] | null } => {
    const result: { confirmed: number[] | null } = { confirmed: null };
    void check.confirm(partitions).then((found) => {
      result.confirmed = [...found].map(({ id }) => id.partition);
    });
    return result;
  };
  const publish = (change: Partial<MetadataImage>): void => {
    metadata.image = { ...metadata.image, ...change };
    for (const listener of [...listeners]) listener();
  };
  return { world, calls, allocations, metadata, check, confirm, publish };
}

describe("the check of a leadership", () => {
  it("asks nobody if no other replica can be elected, and never confirms a follower", async () => {
    const { world, calls, allocations, confirm } = setup();
    const result = confirm(led(0, []), led(1, null));
    await world.runFor(1);
    expect([result.confirmed, calls, allocations]).toEqual([[0], [], []]);
  });

  it("needs every possible successor, and asks each once for all partitions", async () => {
    const { world, calls, allocations, confirm } = setup();
    const result = confirm(led(0, [2, 3]), led(1, [2, 3]));
    await world.runFor(1);
    expect(calls.map(({ nodeId }) => nodeId)).toEqual([2, 3]);
    calls[0]!.resolve({ leaderEpochs: [leaderEpoch, leaderEpoch] });
    await world.runFor(1);
    expect(result.confirmed).toBeNull();
    calls[1]!.resolve({ leaderEpochs: [leaderEpoch - 1, leaderEpoch + 1] });
    await world.runFor(1);
    expect([result.confirmed, allocations]).toEqual([[0], []]);
  });

  it("does not count an answer to a call that began before the request", async () => {
    const { world, calls, confirm } = setup();
    const partition = led(0, [2]);
    const early = confirm(partition);
    await world.runFor(1);
    const late = [confirm(partition), confirm(partition)];
    calls[0]!.resolve({ leaderEpochs: [leaderEpoch] });
    await world.runFor(1);
    expect([early, ...late].map(({ confirmed }) => confirmed)).toEqual([[0], null, null]);
    calls[1]!.resolve({ leaderEpochs: [leaderEpoch + 1] });
    await world.runFor(1);
    expect(late.map(({ confirmed }) => confirmed)).toEqual([[], []]);
    expect(calls).toHaveLength(2);
  });

  it("catches up with the controller if a replica lacks the call, as older releases do", async () => {
    const { world, calls, allocations, confirm, publish } = setup();
    const result = confirm(led(0, [2]));
    await world.runFor(1);
    calls[0]!.reject(new Error("The server does not implement the method LeaderEpochs"));
    await world.runFor(1);
    allocations[0]!.resolve(3_000);
    publish({ nextProducerId: 3_000 });
    await world.runFor(1);
    expect(result.confirmed).toBeNull();
    publish({ nextProducerId: 4_000 });
    await world.runFor(1);
    expect(result.confirmed).toEqual([0]);
  });

  it("gives up after a second, and keeps what was confirmed", async () => {
    const { world, calls, confirm } = setup();
    const result = confirm(led(0, [2]), led(1, [3]), led(2, [2]));
    await world.runFor(1);
    calls[0]!.resolve({ leaderEpochs: [leaderEpoch, -1] });
    await world.runFor(1_001);
    expect(result.confirmed).toEqual([0]);
  });

  it("gets no epoch from a broker that is still reading the metadata after its start", () => {
    const { metadata, check } = setup();
    const topics = new Map([["orders-id", { partitions: [{ leaderEpoch }] }]]);
    metadata.applying = { ...emptyImage, topics } as unknown as MetadataImage;
    const partitions = ["orders-id", "deleted-id"].map((topicId) => ({ topicId, partition: 0 }));
    expect(check.serve({ partitions }).leaderEpochs).toEqual([leaderEpoch, -1]);
    metadata.isComplete = false;
    expect(check.serve({ partitions }).leaderEpochs).toEqual([-1, -1]);
  });
});
