// test: what `ottla watch` derives from metrics, timelines and the canary.
import { describe, expect, it } from "vitest";
import { loadOf, longTransactionNotes, readMetrics } from "../../operations/status/node-metrics.ts";
import { brokerRows, CanaryStrip, controllerNow, newProblems, RecentEvents, slotMs } from "./observations.ts";

it("a transaction that is open for longer than usual is a note", () => {
  const loads = [5, 200].map((seconds) =>
    loadOf(null, readMetrics(`ottla_transactions_oldest_open_seconds ${seconds}`, 0)),
  );
  expect(longTransactionNotes(loads.slice(0, 1))).toEqual([]);
  expect(longTransactionNotes([null, ...loads])).toEqual([
    expect.stringMatching(/^a transaction has been open for 3 min. It blocks read_committed/),
  ]);
});

it("a problem that only grows older is not new", () => {
  const now = ["broker 1: hung for 11 s. Wait", "broker 2: hung for 10 s. Wait"];
  expect(newProblems(["broker 1: hung for 10 s. Wait"], now)).toEqual([now[1]]);
});

describe("the rows of brokers", () => {
  const load = loadOf(null, readMetrics("", 0));
  const states = (known: Partial<Parameters<typeof brokerRows>[0]>) =>
    brokerRows({ brokers: [], otherIds: [], activeVoterIds: [], controller: 2, readings: [], ...known }).map(
      ({ id, state, isController }) => `${id} ${state}${isController ? " controller" : ""}`,
    );

  it("have the state that clients find, whatever the HTTP listeners do", () => {
    const brokers = (["fenced", "up", "silent", "down"] as const).map((state, at) => ({ id: at + 1, state }));
    const readings = [
      { id: 2, load: null },
      { id: 3, load },
      { id: null, load: null },
    ];
    expect(states({ brokers, readings })).toEqual(["1 fenced", "2 up controller", "3 silent", "4 silent"]);
  });

  it("include nodes that are not listed, which are up if they fetch metadata or serve metrics", () => {
    const known = { otherIds: [1, 2, 3], activeVoterIds: [2], readings: [{ id: 3, load }] };
    expect(states(known)).toEqual(["1 silent", "2 up controller", "3 up"]);
  });

  it("follow elections as soon as a timeline has them", () => {
    const event = (kind: string, detail: Record<string, unknown>) => ({
      node: 1,
      sequence: 0,
      wallMs: 0,
      monotonicMs: 0,
      kind,
      detail,
    });
    const before = { id: 1, term: 4 };
    expect(controllerNow(before, event("elected", { node: 2, term: 5 }))).toEqual({ id: 2, term: 5 });
    // An old event, from a broker that has just started.
    expect(controllerNow(before, event("elected", { node: 3, term: 4 }))).toBe(before);
    expect(controllerNow(before, event("fenced", { broker: 1 }))).toBe(before);
  });

  it("have no controller once it is lost, until one of that term or a newer one is known", () => {
    const event = (kind: string, node: number, term: number) => ({
      node: 1,
      sequence: 0,
      wallMs: 0,
      monotonicMs: 0,
      kind,
      detail: { node, term },
    });
    const before = { id: 1, term: 4 };
    expect(controllerNow(before, event("controller-lost", -1, 3))).toBe(before);
    const lost = controllerNow(before, event("controller-lost", -1, 5));
    expect(lost).toEqual({ id: -1, term: 4 });
    expect(controllerNow(lost, event("elected", 2, 3))).toBe(lost);
    expect(controllerNow(lost, event("elected", 1, 4))).toEqual({ id: 1, term: 4 });
    expect(controllerNow(lost, event("elected", 2, 5))).toEqual({ id: 2, term: 5 });
  });
});

describe("the strip of a canary", () => {
  const begin = 1_000 * slotMs;

  it("has the longest wait of each slot, and of one that lasts", () => {
    const strip = new CanaryStrip();
    strip.sent(begin);
    strip.acknowledged(begin + 4);
    strip.sent(begin + 100);
    // A retry: the record has waited since it was first sent.
    strip.sent(begin + 300);
    expect(strip.state(begin + 1_200)).toMatchObject({
      acknowledged: 1,
      lastWaitMs: 4,
      waitingMs: 1_100,
      longest: { ms: 4, endedMs: begin + 4 },
      slots: [
        { acknowledged: 1, waitMs: 400 },
        { acknowledged: 0, waitMs: 900 },
        { acknowledged: 0, waitMs: 1_100 },
      ],
    });
    strip.acknowledged(begin + 1_250);
    const { longest, slots, waitingMs } = strip.state(begin + 1_700);
    expect([longest, waitingMs]).toEqual([{ ms: 1_150, endedMs: begin + 1_250 }, null]);
    expect(slots.map(({ waitMs }) => waitMs)).toEqual([400, 900, 1_150, null]);
  });

  it("is bounded, and bears a clock that is set", () => {
    const strip = new CanaryStrip();
    strip.sent(begin);
    strip.acknowledged(begin + 1);
    strip.sent(begin + 10_000_000);
    strip.acknowledged(begin + 10_000_001);
    expect(strip.state(begin + 10_000_001).slots).toHaveLength(240);
    strip.sent(begin);
    strip.acknowledged(begin - 5);
    expect(strip.state(begin).slots).toHaveLength(240);
    expect(strip.state(begin).lastWaitMs).toBe(0);
  });
});

const event = (wallMs: number, node: number, kind: string, detail: Record<string, unknown>) => ({
  node,
  wallMs,
  kind,
  detail,
  sequence: 0,
  monotonicMs: 0,
});
const moved = (wallMs: number, partition: number, topic = "t") =>
  event(wallMs, 3, "leader-moved", { topic, partition, from: 1, to: 2, epoch: 1 });

describe("the events that a watcher shows", () => {
  it("are in the order of their times, whichever node answered first", () => {
    const recent = new RecentEvents(null);
    recent.add(event(200, 1, "fenced", { broker: 2 }));
    recent.add(event(100, 2, "started", { node: 2 }));
    recent.add(event(300, 1, "unfenced", { broker: 2 }));
    // This kind of event has no text for people.
    recent.add(event(310, 1, "peer-heard", { node: 1, peer: 2 }));
    expect(recent.list.map(({ text }) => text)).toEqual([
      ...["node 2 started", "broker 2 fenced", "broker 2 unfenced"],
    ]);
  });

  it("are counted after the third of a kind, and shown again later", () => {
    const recent = new RecentEvents(null);
    for (let partition = 0; partition < 100; partition++) {
      recent.add(moved(1_000 + partition / 10, partition));
      recent.add(event(1_000 + partition / 10, 3, "in-sync-changed", { topic: "t", partition, isr: [2] }));
    }
    const texts = recent.list.map(({ text }) => text);
    expect(texts).toHaveLength(8);
    expect(texts).toContain("... and 97 more: leader-moved");
    expect(texts).toContain("... and 97 more: in-sync-changed");
    recent.add(moved(5_000, 7));
    expect(recent.list.at(-1)!.text).toBe("leader of t-7: broker 1 -> 2 (epoch 1)");
    expect(recent.takeNew()).toEqual(recent.list);
    expect(recent.takeNew()).toEqual([]);
  });

  it("are those of one topic when one is asked for, and of no topic", () => {
    const recent = new RecentEvents("t");
    recent.add(moved(1, 0));
    recent.add(moved(2, 0, "other"));
    recent.add(event(3, 1, "fenced", { broker: 2 }));
    expect(recent.list.map(({ text }) => text)).toEqual([
      "leader of t-0: broker 1 -> 2 (epoch 1)",
      "broker 2 fenced",
    ]);
  });

  it("are the last ones", () => {
    const recent = new RecentEvents(null);
    for (let at = 0; at < 2_000; at++) recent.add(event(at * 1_000, 1, "fenced", { broker: at }));
    expect(recent.list).toHaveLength(500);
    expect(recent.list.at(-1)!.text).toBe("broker 1999 fenced");
    expect(recent.takeNew()).toHaveLength(500);
  });
});
