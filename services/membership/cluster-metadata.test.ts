// test: large changes of the metadata are applied in steps and in order, and published once they are
// complete.
import { expect, it, vi } from "vitest";
import { virtualEnv } from "../../base/virtual/world.ts";
import { emptyImage, type MetadataDelta, type PartitionImage } from "../../cluster/metadata/image.ts";
import { ImageSteps } from "./cluster-metadata.ts";

/** A change of topics with 100 partitions each. */
function deltaOf(topics: number, brokers: number[] = []): MetadataDelta {
  const indexes = new Set(Array.from({ length: 100 }, (_, index) => index));
  return {
    partitions: new Map(Array.from({ length: topics }, (_, topic) => [`t${topic}`, indexes])),
    brokers: new Set(brokers),
    removedTopics: new Map(),
    configs: new Set(),
  };
}

/** `topicsToApply`: how many the broker applies of each image; by default those that changed. */
function fixture(topicsToApply?: number) {
  const { world, env } = virtualEnv({ seed: 1 });
  const events: string[] = [];
  const applied = new Map<number, string[]>();
  const steps = new ImageSteps({
    clock: env.clock,
    deltaToApply: (_, delta) => (topicsToApply === undefined ? delta : deltaOf(topicsToApply)),
    apply: ({ end }, { partitions, brokers, removedTopics }) => {
      const found = [...partitions].flatMap(([id, indexes]) => [...indexes].map((index) => `${id}-${index}`));
      applied.set(end, [...(applied.get(end) ?? []), ...found]);
      for (const topic of removedTopics.values()) events.push(`${topic.partitions.length} removed`);
      if (removedTopics.size === 0)
        events.push(`${end}: ${found.length} partitions, ${brokers.size} brokers`);
    },
    applied: ({ end }, { partitions }) => void events.push(`${end} whole, ${partitions.size} topics`),
  });
  const add = (end: number, topics: number, brokers: number[] = []): void =>
    steps.add({ ...emptyImage, end }, deltaOf(topics, brokers));
  return { world, env, steps, events, applied, add };
}

const parts = (end: number, count: number): string[] =>
  new Array(count).fill(`${end}: 50 partitions, 0 brokers`);

it("applies a small change at once", () => {
  const { events, add } = fixture();
  add(1, 1, [7]);
  add(2, 0);
  expect(events).toEqual([
    "1: 50 partitions, 1 brokers",
    ...parts(1, 1),
    "1 whole, 1 topics",
    "2: 0 partitions, 0 brokers",
    "2 whole, 0 topics",
  ]);
});

it("applies a large change in steps, and later changes after it", async () => {
  const { world, events, applied, add } = fixture();
  add(1, 6, [7]);
  add(2, 1);
  expect(events).toEqual(["1: 50 partitions, 1 brokers", ...parts(1, 4)]);
  await world.runFor(10);
  expect(events).toEqual([
    "1: 50 partitions, 1 brokers",
    ...parts(1, 11),
    "1 whole, 6 topics",
    ...parts(2, 2),
    "2 whole, 1 topics",
  ]);
  expect(new Set(applied.get(1)).size).toBe(600);
});

it("applies a small change in steps when the broker has to apply more than that", async () => {
  const { world, events, add } = fixture(4);
  add(1, 1);
  expect(events).toEqual(parts(1, 5));
  await world.runFor(10);
  expect(events.slice(5)).toEqual([...parts(1, 3), "1 whole, 1 topics"]);
});

it("ends a step early on a slow machine", () => {
  const { env, events, add } = fixture();
  vi.spyOn(env.clock, "monotonicMs").mockImplementation(() => 15 * events.length);
  add(1, 6);
  expect(events).toEqual(parts(1, 2));
});

it("removes a large topic in steps, before it adds partitions", async () => {
  const { world, steps, events } = fixture();
  const partitions = Array.from({ length: 400 }, (_, partition) => ({ partition }) as PartitionImage);
  const removedTopics = new Map([["old", { topicId: "old", name: "t", partitions }]]);
  steps.add(emptyImage, { ...deltaOf(1), removedTopics });
  expect(events).toHaveLength(5);
  await world.runFor(10);
  expect(events).toEqual([...new Array(8).fill("50 removed"), ...parts(0, 2), "0 whole, 1 topics"]);
});

it("lets at most a hundred images wait", () => {
  const { events, add } = fixture();
  add(1, 6);
  for (let end = 2; end <= 150; end++) add(end, 0);
  expect(events.filter((line) => line.endsWith("topics"))).toHaveLength(50);
});
