// test: the cleaner deletes only committed records, and only from the topic they were read from.
import { describe, expect, it, vi } from "vitest";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Plan } from "../../plan/plan.ts";
import { TopicCleaner } from "./topic-cleaner.ts";

const repartition = "app-keys-repartition";

/** Commits offset 5 of a source and of a repartition topic with the id "first", and lets the cleaner run. */
async function deletionsWith(topicIdNow: string): Promise<unknown[]> {
  let nowMs = 0;
  const clock: Clock = {
    wallMs: () => nowMs,
    monotonicMs: () => nowMs,
    after: () => ({ cancel: () => {} }),
    endOfTurn: (run) => run(),
  };
  const deleteRecords = vi.fn().mockResolvedValue([]);
  const describeTopics = vi.fn().mockResolvedValue([{ name: repartition, topicId: topicIdNow }]);
  const plan = { internalTopics: [{ name: repartition, kind: "repartition" }] } as unknown as Plan;
  const cleaner = new TopicCleaner(clock, { describeTopics, deleteRecords }, plan);
  const position = {
    topicId: "first",
    partition: 0,
    offset: 5,
    stores: [],
    note: { task: "0_0", member: "", sinceMs: 0, drops: [] },
  };
  const times = { time: 0, operators: new Map() };
  const offsets = ["source", repartition].map((topic) => ({ topic, ...position, times }));
  cleaner.committed({ offsets, takeExpired: () => [] });
  nowMs = 60_000;
  cleaner.committed({ offsets: [], takeExpired: () => [] });
  await cleaner.close();
  return deleteRecords.mock.calls.flat(2);
}

describe("the topic cleaner", () => {
  it("deletes repartitioned records up to the committed offset, and nothing from a source", async () => {
    expect(await deletionsWith("first")).toEqual([{ topic: repartition, partition: 0, before: 5 }]);
  });

  it("deletes nothing from a topic that was created again since the commit", async () => {
    expect(await deletionsWith("second")).toEqual([]);
  });
});
