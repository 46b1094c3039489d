// test: incidents from the events of three real brokers. The recording has a first start, and then a kill, a
// pause and a shutdown, each of the controller and of another broker.
import { readFileSync } from "node:fs";
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { NodeEvent } from "../../../operations/timeline/events.ts";
import { History, historyLimits } from "./history.ts";
import { foldIncidents, type Incident, type Observed } from "./incidents.ts";
import { notesOf } from "./notes.ts";
import { Waits } from "./waits.ts";

function at(wallMs: number, node: number, kind: string, detail: NodeEvent["detail"] = {}): NodeEvent {
  return { wallMs, node, kind, detail, sequence: 0, monotonicMs: 0 };
}

const recorded = readFileSync(
  new URL("../../../../test/console/failover-events.jsonl", import.meta.url),
  "utf8",
)
  .trim()
  .split("\n")
  .map((line) => at(...(JSON.parse(line) as Parameters<typeof at>)));
const until = (ms: number): NodeEvent[] => recorded.filter(({ wallMs }) => wallMs <= ms);

/** Oldest first. */
function fold(given: readonly NodeEvent[], further: Partial<Observed> = {}): Incident[] {
  const events = given.toSorted((a, b) => a.wallMs - b.wallMs);
  const nowMs = events.at(-1)?.wallMs ?? 0;
  const observed = { events, gaps: [], responding: new Map(), waits: [], nowMs, ...further };
  return foldIncidents(observed).incidents.reverse();
}

describe("recorded failures", () => {
  it("are one incident each, and the first start is none", () => {
    const incidents = fold(recorded);
    expect(incidents.map(({ node, cause, newController }) => [node, cause, newController])).toEqual([
      [1, "died", 2],
      [3, "died", null],
      [2, "silent", 3],
      [1, "silent", null],
      [3, "shutdown", 1],
      [2, "shutdown", null],
    ]);
    for (const { backMs, caughtUpMs } of incidents) expect(caughtUpMs).toBeGreaterThan(backMs!);
    expect(incidents.map(({ phases }) => Object.values(phases!))).toEqual([
      [181, 65, 298, 24],
      [226, 0, 10, 16],
      [635, 34, 272, null],
      [1_028, 0, 9, 64],
      [15, 0, 0, 47],
      [8, 0, 1, null],
    ]);
  });

  it("never show an incident that is later taken back", () => {
    const final = fold(recorded).map(({ node, startMs }) => [node, startMs]);
    for (const { wallMs } of recorded) {
      const sofar = fold(until(wallMs)).map(({ node, startMs }) => [node, startMs]);
      expect(sofar).toEqual(final.slice(0, sofar.length));
    }
  });

  it("start at the console's signal, and end with the canary's write if moved partitions are idle", () => {
    const signals = [at(3_210, 1, "process-killed"), at(17_122, 2, "process-paused")];
    const waits = [{ sentMs: 17_200, waitMs: 1_405 }];
    const [killed, , paused, ...rest] = fold([...recorded, ...signals], { waits });
    expect(killed).toMatchObject({
      cause: "killed",
      isStartExact: true,
      phases: { notice: 242 },
      waitMs: null,
    });
    expect(killed!.backMs).toBe(8_732);
    expect(paused).toMatchObject({
      cause: "paused",
      phases: { notice: 1_172, firstWrite: 5 },
      waitMs: 1_405,
    });
    expect(rest).toHaveLength(3);
  });

  it("have unknown phases and counts if the controller's timeline is lost", () => {
    const [first, second] = fold(until(16_000).filter(({ node }) => node !== 2));
    expect(first).toMatchObject({ node: 1, cause: "died", moved: null, newController: 2 });
    expect(second).toMatchObject({ node: 3, cause: "died", moved: null, phases: { notice: null } });
    expect(second!.caughtUpMs).not.toBeNull();
  });

  it("count 340 partitions in one incident and one note", () => {
    const moves = Array.from({ length: 340 }, (_, partition) =>
      at(11_595, 2, "leader-moved", { topic: "big", partition, from: 3, to: partition < 338 ? 1 : -1 }),
    );
    const others = until(12_000).filter(({ kind }) => kind !== "leader-moved");
    expect(fold([...others, ...moves])[1]).toMatchObject({ moved: 338, offline: 2, backMs: null });
    expect(notesOf(moves).notes.map(({ text }) => text)).toEqual(["changed the leader of 340 partitions"]);
  });

  it("reveal no topic's name", () => {
    expect(JSON.stringify([fold(recorded), notesOf(recorded)])).not.toMatch(/orders|canary/);
  });

  it("stay consistent whichever events are missing", () => {
    fc.assert(
      fc.property(fc.subarray(recorded), (events) => {
        for (const { startMs, endMs, backMs, caughtUpMs, phases } of fold(events)) {
          const times = [startMs, backMs, caughtUpMs].filter((ms) => ms !== null);
          expect(times).toEqual(times.toSorted((a, b) => a - b));
          expect(endMs).toBeGreaterThanOrEqual(startMs);
          for (const ms of Object.values(phases ?? {})) expect(ms ?? 0).toBeGreaterThanOrEqual(0);
        }
      }),
    );
  });
});

describe("after a first start", () => {
  const startedThen = (...events: NodeEvent[]): NodeEvent[] => [...until(3_000), ...events];

  it("a missed heartbeat is an incident only while the node does not answer", () => {
    const events = startedThen(at(5_000, 1, "heartbeat-missed", { broker: 2 }));
    expect(fold(events, { nowMs: 60_000 })).toEqual([]);
    expect(fold(events, { responding: new Map([[2, false]]) })).toMatchObject([{ node: 2, cause: "silent" }]);
    const death = [
      at(6_000, 1, "session-connection-lost", { broker: 2 }),
      at(6_200, 1, "fenced", { broker: 2 }),
    ];
    expect(fold([...events, ...death])).toMatchObject([{ cause: "died", startMs: 6_000 }]);
  });

  it("a failure that no majority can act on has unknown phases", () => {
    const events = startedThen(at(5_000, 3, "peer-connection-lost", { node: 3, peer: 2 }));
    const phases = { notice: null, elect: null, publish: null, firstWrite: null };
    expect(fold(events, { nowMs: 9_000 })).toMatchObject([{ node: 2, phases, backMs: null }]);
  });

  it("the time without a majority is no phase", () => {
    const kills = [1, 2, 3].map((node) => at(4_000 + 10 * node, node, "process-killed"));
    const restart = [
      ...[1, 2, 3].map((node) => at(64_000, node, "started")),
      at(64_900, 2, "candidate", { term: 2 }),
      at(65_000, 2, "controller-active"),
      at(65_100, 2, "fenced", { broker: 1 }),
    ];
    const phases = { notice: null, elect: null, publish: null, firstWrite: null };
    // In the second case, nobody saw the other two nodes end.
    for (const seen of [kills, kills.slice(0, 1)]) {
      const incident = fold(startedThen(...seen, ...restart)).find(({ node }) => node === 1);
      expect(incident).toMatchObject({ phases, lackedMajority: true });
    }
  });

  it("phases that ended before the majority was lost are kept", () => {
    const [first] = fold([...until(6_000), at(6_001, 2, "process-killed")]);
    expect(first).toMatchObject({ phases: fold(recorded)[0]!.phases, lackedMajority: false });
  });

  it("a short pause is no failover", () => {
    const events = startedThen(at(5_000, 2, "process-paused"), at(5_300, 2, "process-resumed"));
    expect(fold(events)).toMatchObject([{ cause: "paused", phases: null, backMs: 5_300, caughtUpMs: 5_300 }]);
  });

  it("a new controller without a failure is an incident of its own", () => {
    const events = startedThen(at(5_000, 2, "elected", { node: 2, term: 2 }));
    expect(fold(events)).toMatchObject([{ node: 1, cause: "moved", newController: 2, phases: null }]);
  });
});

describe("the history", () => {
  it("marks the incidents during which a node dropped events, but not a restart", () => {
    const history = new History();
    const numbered = (sequence: number, ms: number): NodeEvent => ({ ...at(ms, 9, "other"), sequence });
    history.read([numbered(0, 0), numbered(1, 11_400), numbered(500, 11_700), numbered(0, 20_000)]);
    const { gaps } = history;
    expect(fold(recorded, { gaps }).map(({ hasGaps }) => Number(hasGaps))).toEqual([0, 1, 0, 0, 0, 0]);
  });

  it("drops the oldest events of partitions, and keeps their cause", () => {
    const history = new History();
    history.add([at(0, 1, "fenced", { broker: 2 })]);
    const length = historyLimits.partitionEvents + 10;
    history.add(Array.from({ length }, (_, ms) => at(ms + 1, 1, "leader-moved", { topic: "t" })));
    expect(history.events).toHaveLength(historyLimits.partitionEvents + 1);
    expect(history.events[0]!.kind).toBe("fenced");
    expect(history.gaps).toEqual([{ fromMs: 0, toMs: 10 }]);
  });
});

it("a wide window keeps the canary's longest wait exactly", () => {
  const waits = new Waits();
  for (let ms = 0; ms < 2_000_000; ms += 100) {
    waits.sent(ms);
    waits.acknowledged(ms + (ms === 7_000 ? 90 : 3));
  }
  const shown = waits.within(0, 2_000_000);
  expect(shown.length).toBeLessThanOrEqual(301);
  expect(shown[0]).toEqual({ sentMs: 7_000, waitMs: 90 });
});
