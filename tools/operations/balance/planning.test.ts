// test: what a plan warns of, and what outdates it.
import { expect, it } from "vitest";
import { type ClusterLayout, layoutChange, planDrain, rackWarning } from "./planning.ts";

const partition = { topic: "orders", partition: 0, replicas: [1, 3], bytes: 1 };
const layout: ClusterLayout = {
  brokers: ["a", "a", "b"].map((rack, at) => ({ id: at + 1, rack })),
  partitions: [partition],
  away: [],
  awayParents: new Map(),
};

it("warns only if a drain costs a partition a rack", () => {
  expect(rackWarning(layout, planDrain(layout, [1]))).toBeNull();
  expect(rackWarning(layout, planDrain(layout, [3]))).toBe("orders-0 will span fewer racks than before");
});

it.each([
  [{ partitions: [{ ...partition, bytes: 9 }], brokers: layout.brokers.toReversed() }, null],
  [{ partitions: [] }, "orders-0 was deleted"],
  [{ partitions: [{ ...partition, replicas: [3, 1] }] }, expect.stringContaining("has moved")],
  [{ brokers: layout.brokers.slice(1) }, "broker 1 is down"],
  [{ brokers: [...layout.brokers, { id: 4, rack: null }] }, "broker 4 has come up"],
])("names change %#", (changes, named) => {
  expect(layoutChange(layout, { ...layout, ...changes })).toEqual(named);
});
