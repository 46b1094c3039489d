// test: the timeline of a node: the order of events, its limit, and what is logged.
import { describe, expect, it } from "vitest";
import { limits } from "../../base/limits.ts";
import type { Log } from "../../base/ports/log.ts";
import { NodeTimeline, Timeline } from "./timeline.ts";

const of = (detail: object) => (monotonicMs: number) => {
  return { wallMs: 0, monotonicMs, kind: "seen", detail: { ...detail } };
};
const at = of({ topic: "t" });
const atNode = of({ broker: 2 });

describe("timeline", () => {
  it("returns events from a sequence number on", () => {
    const timeline = new Timeline();
    for (let n = 0; n < 5; n++) timeline.add(at(n));
    expect(timeline.since(3).map((event) => event.monotonicMs)).toEqual([3, 4]);
    expect(timeline.since(5)).toEqual([]);
  });

  it("drops the oldest events over its limit, and keeps the numbers of the others", () => {
    const timeline = new Timeline();
    for (let n = 0; n <= limits.timelineEventsMax; n++) timeline.add(at(n));
    const kept = timeline.since(0);
    expect(kept.length).toBeLessThanOrEqual(limits.timelineEventsMax);
    expect(kept[0]!.sequence).toBeGreaterThan(0);
    expect(kept.at(-1)).toMatchObject({
      sequence: limits.timelineEventsMax,
      monotonicMs: limits.timelineEventsMax,
    });
    expect(timeline.since(limits.timelineEventsMax)).toHaveLength(1);
  });

  it("keeps the cause of a failure longer than its effects on partitions", () => {
    const timeline = new Timeline();
    for (const event of [at(0), atNode(1), at(2), atNode(3)]) timeline.add(event);
    for (let n = 4; n < 3 * limits.timelineEventsMax; n++) timeline.add(at(n));
    const kept = timeline.since(0).map(({ sequence }) => sequence);
    expect(kept.slice(0, 2)).toEqual([1, 3]);
    expect(kept).toEqual([...kept].sort((a, b) => a - b));
    expect([timeline.first, kept.at(-1)]).toEqual([1, timeline.next - 1]);
    expect(timeline.since(2).map(({ sequence }) => sequence)).toEqual(kept.slice(1));
    expect(timeline.since(2, 2).map(({ sequence }) => sequence)).toEqual(kept.slice(1, 3));
    expect(timeline.since(0, 1)).toHaveLength(1);
  });

  it("is limited also when no event has a topic", () => {
    const timeline = new Timeline();
    for (let n = 0; n < 3 * limits.timelineEventsMax; n++) timeline.add(atNode(n));
    const most = limits.timelineEventsMax + limits.timelineOutlastingMax;
    expect(timeline.since(0).length).toBeLessThanOrEqual(most);
    expect(timeline.since(0).length).toBeGreaterThan(limits.timelineEventsMax / 2);
  });
});

function setUp() {
  const lines: { fields: object; text: string }[] = [];
  const turn: (() => void)[] = [];
  const log = { info: (fields: object, text: string) => lines.push({ fields, text }) } as unknown as Log;
  const clock = { wallMs: () => 7, monotonicMs: () => 3, endOfTurn: (run: () => void) => turn.push(run) };
  const timeline = new NodeTimeline({ clock: clock as never, log }, 1);
  const endTurn = (): void => {
    for (const run of turn.splice(0)) run();
  };
  return { timeline, lines, endTurn };
}

describe("the timeline of a node", () => {
  it("is logged with one line for each event", () => {
    const { timeline, lines, endTurn } = setUp();
    timeline.add("fenced", { broker: 2 });
    timeline.add("leader-moved", { topic: "t", partition: 0, from: 2, to: 1 });
    endTurn();
    expect(lines.map(({ fields }) => fields)).toEqual([
      { broker: 2 },
      { topic: "t", partition: 0, from: 2, to: 1 },
    ]);
    timeline.add("unfenced", { broker: 2 });
    endTurn();
    expect(lines).toHaveLength(3);
    expect(timeline.events.since(0).map(({ kind }) => kind)).toEqual(["fenced", "leader-moved", "unfenced"]);
  });

  it("is logged with one line for many events of a turn", () => {
    const { timeline, lines, endTurn } = setUp();
    for (let partition = 0; partition < 1_000; partition++) timeline.add("leader-moved", { partition });
    endTurn();
    const first = [{ partition: 0 }, { partition: 1 }, { partition: 2 }];
    expect(lines).toEqual([{ fields: { count: 1_000, first }, text: "the leader of a partition changed" }]);
    expect(timeline.events.since(0)).toHaveLength(1_000);
  });

  it("is not logged for events that are only for programs", () => {
    const { timeline, lines, endTurn } = setUp();
    timeline.add("peer-heard", { partition: 0 });
    endTurn();
    expect(lines).toEqual([]);
    expect(timeline.events.since(0)).toHaveLength(1);
  });
});
