// test: the phases of a failover, from the timelines of the other brokers.
import { describe, expect, it } from "vitest";
import type { NodeEvent } from "./events.ts";
import { type FailedBroker, isComplete, marksOf, phasesOf } from "./phases.ts";

const struck: FailedBroker = {
  victim: 1,
  wallMs: 10_000,
  wasController: false,
  wasLeader: true,
  topic: "t",
  partition: 0,
};
let sequence = 0;
const at = (ms: number, node: number, kind: string, detail: Record<string, unknown>): NodeEvent => ({
  node,
  sequence: sequence++,
  wallMs: 10_000 + ms,
  monotonicMs: 0,
  kind,
  detail,
});
const t0 = (further: object) => ({ topic: "t", partition: 0, ...further });

describe("the phases of a failover", () => {
  it("of a leader: given up, published to the new leader, first write in its epoch", () => {
    const events = [
      // These events belong to another round, to another topic, or to the stopped broker.
      at(-900, 2, "session-expired", { broker: 1 }),
      at(1, 1, "session-expired", { broker: 1 }),
      at(3, 2, "peer-connection-lost", { node: 2, peer: 1 }),
      at(4, 3, "session-connection-lost", { broker: 1 }),
      at(204, 3, "session-expired", { broker: 1 }),
      at(212, 3, "leader-moved", t0({ from: 1, to: 2, epoch: 4 })),
      at(214, 2, "became-leader", { topic: "other", partition: 0, epoch: 9 }),
      at(215, 2, "became-leader", t0({ broker: 2, epoch: 4 })),
      at(216, 2, "first-acknowledged-write", { topic: "other", partition: 0, epoch: 9 }),
      at(231, 2, "first-acknowledged-write", t0({ broker: 2, epoch: 4 })),
    ];
    const marks = marksOf(struck, events);
    expect(marks).toEqual({
      firstSign: 3,
      candidate: null,
      elected: null,
      givenUp: 204,
      published: 215,
      firstWrite: 231,
    });
    expect(phasesOf(struck, marks, 240)).toEqual({ notice: 204, elect: 0, publish: 11, firstWrite: 16 });
    expect(isComplete(struck, marks)).toBe(true);
    expect(isComplete(struck, marksOf(struck, events.slice(0, -1)))).toBe(false);
  });

  it("of the controller that leads: a candidate, a controller that decides, then as of a leader", () => {
    const all = { ...struck, wasController: true };
    const marks = marksOf(all, [
      at(70, 3, "pre-candidate", { node: 3, term: 8 }),
      at(74, 3, "candidate", { node: 3, term: 8 }),
      at(82, 2, "elected", { node: 3, term: 8 }),
      at(83, 3, "controller-active", { epoch: 8 }),
      at(290, 3, "session-expired", { broker: 1 }),
      at(300, 2, "became-leader", t0({ broker: 2, epoch: 4 })),
      at(305, 2, "first-acknowledged-write", t0({ broker: 2, epoch: 4 })),
    ]);
    expect(phasesOf(all, marks, 310)).toEqual({ notice: 70, elect: 13, publish: 217, firstWrite: 5 });
  });

  it("of a controller that was asked to stop: it moved the partition itself, before the election", () => {
    const all = { ...struck, wasController: true };
    const marks = marksOf(all, [
      at(327, 2, "became-leader", t0({ broker: 2, epoch: 4 })),
      at(617, 3, "pre-candidate", { node: 3, term: 8 }),
      at(777, 2, "first-acknowledged-write", t0({ broker: 2, epoch: 4 })),
      at(1_494, 3, "controller-active", { epoch: 8 }),
    ]);
    expect(phasesOf(all, marks, 460)).toEqual({ notice: 327, elect: 0, publish: 0, firstWrite: 450 });
    // Before the new controller is known, the old one could still have moved the leadership.
    expect(isComplete(all, { ...marks, elected: null })).toBe(false);
  });

  it("of a follower: the leader has seen that it is out, and the writer is answered", () => {
    const follower = { ...struck, wasLeader: false };
    const marks = marksOf(follower, [
      at(205, 3, "session-expired", { broker: 1 }),
      at(214, 2, "in-sync-shrunk", t0({ broker: 2, epoch: 3, isr: [2, 3], left: [1] })),
    ]);
    expect(phasesOf(follower, marks, 217.5)).toEqual({ notice: 205, elect: 0, publish: 9, firstWrite: 3.5 });
    // If the writer did not wait for the follower, there is no gap.
    expect(phasesOf(follower, marks, 4).firstWrite).toBe(0);
  });

  it("are unknown without events, and never negative", () => {
    expect(phasesOf(struck, marksOf(struck, []), 100)).toEqual({
      notice: null,
      elect: null,
      publish: null,
      firstWrite: null,
    });
    const early = marksOf({ ...struck, wasController: true }, [
      at(90, 3, "candidate", { node: 3, term: 8 }),
      at(89, 3, "controller-active", { epoch: 8 }),
    ]);
    expect(phasesOf({ ...struck, wasController: true }, early, 0).elect).toBe(0);
  });
});
