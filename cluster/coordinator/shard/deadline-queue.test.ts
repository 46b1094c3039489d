// test: the deadline queue returns each item once, when its latest deadline has passed.
import { describe, expect, it } from "vitest";
import { isCollected } from "../../../test/support/is-collected.ts";
import { DeadlineQueue, type Timed } from "./deadline-queue.ts";

interface Item extends Timed {
  readonly name: string;
}

function takeAll(queue: DeadlineQueue<Item>, nowMs: number): string {
  const names: string[] = [];
  for (let item = queue.takeDue(nowMs); item !== null; item = queue.takeDue(nowMs)) names.push(item.name);
  return names.join(" ");
}

describe("a deadline queue", () => {
  it("returns what is due, the earliest first", () => {
    const queue = new DeadlineQueue<Item>();
    for (const [name, dueMs] of Object.entries({ c: 30, a: 10, b: 20, never: Number.POSITIVE_INFINITY }))
      queue.schedule({ name, dueMs });
    expect([takeAll(queue, 9), takeAll(queue, 20), takeAll(queue, 100)]).toEqual(["", "a b", "c"]);
    expect(queue.isEmpty).toBe(true);
  });

  it("lets go of removed items without being polled, and keeps the others", async () => {
    const queue = new DeadlineQueue<Item>();
    queue.schedule({ name: "kept", dueMs: 20 });
    const [removed] = [10, 30].map((dueMs) => {
      const item: Item = { name: "removed", dueMs };
      queue.schedule(item);
      queue.remove(item);
      return new WeakRef(item);
    });
    await expect.poll(() => isCollected(removed!)).toBe(true);
    expect(takeAll(queue, 100)).toBe("kept");
  });

  it("follows items that are postponed, brought forward or removed", () => {
    const queue = new DeadlineQueue<Item>();
    const postponed: Item = { name: "postponed", dueMs: 10 };
    const earlier: Item = { name: "earlier", dueMs: 30 };
    const removed: Item = { name: "removed", dueMs: 10 };
    for (const item of [postponed, earlier, removed]) queue.schedule(item);
    postponed.dueMs = 40;
    earlier.dueMs = 5;
    queue.schedule(earlier);
    queue.remove(removed);
    expect([takeAll(queue, 5), takeAll(queue, 39), takeAll(queue, 40)]).toEqual(["earlier", "", "postponed"]);
    earlier.dueMs = 50;
    queue.schedule(earlier);
    expect([takeAll(queue, 49), takeAll(queue, 50), queue.isEmpty]).toEqual(["", "earlier", true]);
  });
});
