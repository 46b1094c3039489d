// test: which node is set aside, and when it returns.
import { describe, expect, it } from "vitest";
import type { BrokerSpeed, SessionBeat, SlowBroker } from "../../proto/peer/peer-api.ts";
import { type BrokerImage, emptyImage, type MetadataImage } from "../metadata/image.ts";
import { SlowBrokers, setAsideIds } from "./slow-brokers.ts";

function speed(delayMs: number, more: Partial<BrokerSpeed> = {}): BrokerSpeed {
  const idle = { cpuPercent: 2, diskKibPerSecond: 0, clientKibPerSecond: 0 };
  return { part: "disk", usualMs: delayMs, lastingMs: delayMs, ...idle, ...more };
}

const fast = speed(2);
const slow = speed(200);

class Judge {
  readonly brokers = new SlowBrokers();
  /** By broker id. */
  changes: Record<number, Partial<BrokerImage>> = {};
  repeated: SlowBroker | null = null;
  #nowMs = 0;

  /** Brokers 1, 2, ... report these speeds for a while. Returns those that are then set aside. */
  after(seconds: number, speeds: readonly (BrokerSpeed | null)[]): number[] {
    const all = speeds.map((_, at) => ({ id: at + 1, epoch: 1, ...this.changes[at + 1] }) as BrokerImage);
    const image: MetadataImage = { ...emptyImage, brokers: new Map(all.map((one) => [one.id, one])) };
    for (let second = 0; second < seconds; second++) {
      this.#nowMs += 1_000;
      for (const { id, epoch } of all) {
        const beat = { nodeId: id, brokerEpoch: epoch, speed: speeds[id - 1], slowBroker: this.repeated };
        this.brokers.heartbeat(image, { ...(beat as SessionBeat), unreachableBrokerIds: [] }, this.#nowMs);
      }
      this.brokers.judge(image, 100, this.#nowMs);
    }
    return setAsideIds(image, this.brokers.verdict);
  }
}

describe("slow brokers", () => {
  const writing = { diskKibPerSecond: 50_000 };
  const working = speed(2, { cpuPercent: 60 });
  it.each([
    ["one is slow", [fast, slow, fast], [2]],
    ["two of five are slow", [slow, speed(300), fast, fast, fast], [2]],
    ["two of three are slow", [slow, speed(300), fast], []],
    ["the delay is small", [speed(99), fast, fast], []],
    ["the delay is brief", [speed(200, { lastingMs: 3 }), fast, fast], []],
    ["the others are getting slow too", [slow, speed(200, { lastingMs: 3 }), fast], []],
    ["there is no other node", [slow], []],
    ["a broker runs an older release", [slow, fast, null], []],
    ["the slow disk has more to do", [speed(200, writing), fast, fast], []],
    ["a fast disk has as much to do", [speed(200, writing), speed(2, writing), fast], [1]],
    ["the late thread is at work", [speed(200, { part: "cpu", cpuPercent: 55 }), working, fast], []],
    ["the late thread gets no CPU", [speed(200, { part: "cpu", cpuPercent: 15 }), working, fast], [1]],
    ["clients fill the slow link", [speed(200, { part: "network", clientKibPerSecond: 9e4 }), fast], []],
  ])("are judged correctly if %s", (_, speeds, expected) => {
    expect(new Judge().after(2, speeds)).toEqual(expected);
  });

  it("take the other brokers of their node with them, and count their load", () => {
    const judge = new Judge();
    judge.changes = { 4: { parentId: 1 } };
    expect(judge.after(1, [speed(190, writing), fast, fast, slow])).toEqual([]);
    expect(judge.after(1, [fast, fast, fast, slow])).toEqual([1, 4]);
  });

  it("must stay healthy twice as long after each relapse", () => {
    const judge = new Judge();
    for (const seconds of [30, 60, 120, 240, 480, 480]) {
      judge.after(1, [slow, fast, fast]);
      expect(judge.after(seconds - 1, [fast, fast, fast])).toEqual([1]);
      expect(judge.after(1, [fast, fast, fast])).toEqual([]);
    }
  });

  it("return early after a restart, or if another one is slow instead", () => {
    const judge = new Judge();
    judge.after(60, [slow, fast, fast]);
    expect(judge.after(2, [fast, slow, fast])).toEqual([2]);
    judge.changes = { 2: { epoch: 2 } };
    expect(judge.after(1, [fast, null, fast])).toEqual([]);
  });

  it("stay where they are while the delay follows the leaderships", () => {
    const judge = new Judge();
    judge.after(8, [slow, fast, fast]);
    expect(judge.after(2, [fast, slow, fast])).toEqual([]);
    expect(judge.after(1_000, [slow, fast, fast])).toEqual([]);
    judge.after(300, [fast, fast, fast]);
    expect(judge.after(1, [slow, fast, fast])).toEqual([1]);
  });

  it("stay aside under a new controller, but a late broker cannot renew the verdict", () => {
    const judge = new Judge();
    judge.brokers.reset(0);
    judge.repeated = { nodeId: 3, brokerEpoch: 1, part: "disk", delayMs: 200, peersMs: 2 };
    expect(judge.after(30, [fast, fast, fast])).toEqual([3]);
    expect(judge.after(5, [fast, fast, fast])).toEqual([]);
  });
});
