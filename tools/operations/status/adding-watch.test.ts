// test: a reassignment never looks like a replica that has fallen behind, whenever it starts or ends.
import { expect, it } from "vitest";
import type { Clock } from "../../../base/ports/clock.ts";
import { AddingWatch } from "./adding-watch.ts";

it("tells new replicas from lagging ones", async () => {
  let nowMs = 0;
  let moves: Map<string, number[]> | null = new Map([["orders 0", [3]]]);
  const onAnyBroker = async <T>(): Promise<T> => (moves as T | null) ?? Promise.reject(new Error("denied"));
  const watch = new AddingWatch({ monotonicMs: () => nowMs } as Clock, { onAnyBroker });
  const partitions = [0, 1, 2].map((partition) => ({ partition, replicas: [1, 3], isr: [1] }));
  const adding = () => partitions.map((one) => watch.adding("orders", one));
  await watch.refresh([{ name: "orders", partitions: partitions.slice(0, 1) }]);

  // A second move starts, and a replica falls behind, just after that answer.
  moves.set("orders 1", [3]);
  const topics = [{ name: "orders", partitions }];
  expect(adding()[1]).toEqual([3]);
  await watch.refresh(topics);
  expect(adding()).toEqual([[3], [3], null]);

  // The moves end before the metadata shows it.
  moves.clear();
  nowMs += 2_000;
  await watch.refresh(topics);
  expect(adding()).toEqual([[3], [3], null]);

  moves = null;
  nowMs += 2_000;
  await watch.refresh(topics);
  expect(adding()).toEqual([null, null, null]);
});
