// test: the position of a queue whose topic was created again.
import { expect, it } from "vitest";
import { bytes } from "../../client/topics/codecs.ts";
import type { SourceSpec } from "../topology/operator.ts";
import { InputQueue } from "./input-queue.ts";

function queueAt(position: number): InputQueue {
  const source = { key: bytes(), value: bytes(), time: "record", isTable: false } as unknown as SourceSpec;
  const settings = { source, topic: "in", partition: 0, position, skipsValues: false };
  return new InputQueue({ ...settings, wallMs: () => 0, aheadMaxMs: 0 });
}

function add(queue: InputQueue, offsets: readonly number[]): void {
  const records = offsets.map((offset) => ({ offset, timestamp: 0, key: null, value: null, headers: [] }));
  queue.add(records, offsets.at(-1)! + 1);
}

function positionsUntilEmpty(queue: InputQueue): number[] {
  const positions = [queue.position];
  while (queue.head !== null) {
    queue.shift(0);
    positions.push(queue.position);
  }
  return positions;
}

it("goes back to the first record of the new topic", () => {
  const queue = queueAt(20);
  add(queue, [0, 1]);
  expect(positionsUntilEmpty(queue)).toEqual([0, 1, 2]);
  expect(queue.rewinds).toBe(1);
});

it("goes back once the records of the old topic have left it", () => {
  const queue = queueAt(20);
  add(queue, [20, 21]);
  add(queue, [0, 1]);
  expect(positionsUntilEmpty(queue)).toEqual([20, 21, 0, 1, 2]);
  expect(queue.rewinds).toBe(1);
});
