// test: what each broker reports while a node is set aside.
import { expect, it } from "vitest";
import { createVirtualWorld } from "../../base/virtual/world.ts";
import { type BrokerImage, emptyImage } from "../../cluster/metadata/image.ts";
import { SlowVerdict } from "./slow-verdict.ts";

/** Broker 101 is an extra broker of node 1. */
const brokers = [{ id: 1 }, { id: 101, parentId: 1 }, { id: 2 }, { id: 3 }] as BrokerImage[];
const image = { ...emptyImage, brokers: new Map(brokers.map((broker) => [broker.id, broker])) };

it.each([
  [1, "slow-broker"],
  [101, "slow-broker"],
  [2, "slow-peer"],
])("broker %i reports a %s while node 1 is slow", (nodeId, kind) => {
  const verdict = new SlowVerdict({
    env: createVirtualWorld({ seed: 1 }).addNode("broker").start(),
    nodeId,
    raft: { leaderId: () => 3 } as never,
    replicas: { setAside: () => {} },
    image: () => image,
  });
  verdict.accept({ nodeId: 1, brokerEpoch: 1, part: "disk", delayMs: 200, peersMs: 2 });
  expect(verdict.problems()).toMatchObject([{ kind, text: expect.stringContaining("takes 200 ms") }]);
  verdict.accept(null);
  expect(verdict.problems()).toEqual([]);
});
