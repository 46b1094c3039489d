// test: the summary of many mirrored topics.
import { expect, it } from "vitest";
import { zeroUuid } from "../../../base/uuid.ts";
import type { TopicMirror } from "../../../proto/mirror.ts";
import { firstTexts, summaryOf } from "./summary.ts";

const nowMs = 1_000_000;
const healthy: TopicMirror = {
  state: "MIRRORING",
  sinceMs: 1,
  sourceClusterId: "a",
  sourceTopicId: zeroUuid,
  origins: [],
  reportedMs: nowMs,
  caughtUpMs: nowMs,
  lag: 2,
  missed: 0,
  problem: "",
  sourceEnd: -1,
};

function summaryOfThousand(fieldsOf: (at: number) => Partial<TopicMirror>) {
  const topics = Array.from({ length: 1_000 }, (_, at) => ({
    name: `t${at}`,
    topicId: zeroUuid,
    partitions: 1,
    mirror: { ...healthy, ...fieldsOf(at) },
  }));
  return summaryOf({ nowMs, topics, notes: new Map() });
}

it("keeps to a few lines, in which failed topics do not hide a dead process", () => {
  const { sources, problems } = summaryOfThousand((at) =>
    at < 500
      ? { state: "FAILED", problem: `recover t${at}`, reportedMs: 1 }
      : { reportedMs: nowMs - 200_000 },
  );
  expect(sources).toMatchObject([{ topics: 1_000, failing: 1_000, reportedAgoMs: 200_000 }]);
  expect(firstTexts(problems)).toEqual([
    expect.stringContaining("and 495 more: no mirror process"),
    "t0: recover t0",
    "t1: recover t1",
    "`ottla mirror describe` lists 498 more",
  ]);
});

it("does not guess while one topic is new", () => {
  const { sources } = summaryOfThousand((at) => (at === 7 ? { lag: -1, caughtUpMs: 0 } : {}));
  expect(sources).toMatchObject([{ failing: 0, lag: null, caughtUpAgoMs: null }]);
});

it("is empty after a promotion", () => {
  expect(summaryOfThousand(() => ({ state: "PROMOTED", reportedMs: 1 }))).toEqual({
    sources: [],
    problems: [],
    notes: [],
  });
});
