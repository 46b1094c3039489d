// test: how waiting commits are merged, and left out once they are outdated.
import { expect, it } from "vitest";
import { CommitQueue } from "./commit-queue.ts";

it("merges the calls that wait, and drops those with an objection from each attempt", async () => {
  const attempts: string[] = [];
  let objection: Error | null = null;
  const queue = new CommitQueue(async (entries) => {
    const attempt = () =>
      attempts.push(
        entries()
          .map((one) => `${one.partition}@${one.offset}`)
          .join(),
      );
    await null;
    if (attempt() < 2) return;
    objection = new Error("lost");
    attempt();
  });
  const commit = (partition: number, offset: number) =>
    queue.commit([{ topic: "t", partition, offset }], () => (partition === 1 ? objection : null));
  const results = Promise.allSettled([commit(0, 1), commit(0, 2), commit(1, 7), commit(0, 3)]);
  await queue.flush();
  expect(attempts).toEqual(["0@1", "0@3,1@7", "0@3"]);
  expect((await results).map(({ status }) => status === "fulfilled")).toEqual([true, true, false, true]);
});

it("is flushed although new calls keep coming", async () => {
  let requests = 0;
  const queue: CommitQueue = new CommitQueue(async () => {
    await new Promise(setImmediate);
    if (++requests < 100) void queue.commit([], () => null);
  });
  void queue.commit([], () => null);
  await queue.flush();
  expect(requests).toBe(1);
});
