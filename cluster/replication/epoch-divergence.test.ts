// test: logs with different leader epochs, and the rounds of truncation until they agree.
import { describe, expect, it } from "vitest";
import { SeededRandom } from "../../base/virtual/seeded-random.ts";
import { checkPosition, epochOfLastRecord, repairOutOfRange, truncationOffset } from "./epoch-divergence.ts";

/** A log as a list of leader epochs, one for each offset. */
class EpochLog {
  epochs: number[];
  startOffset: number;

  constructor(epochs: number[], startOffset = 0) {
    this.epochs = epochs;
    this.startOffset = startOffset;
  }

  get end(): number {
    return this.startOffset + this.epochs.length;
  }

  epochAt(offset: number): number {
    return this.epochs[offset - this.startOffset] ?? -1;
  }

  endOfEpoch(epoch: number): { epoch: number; end: number } {
    const found = this.epochs.filter((one) => one <= epoch).at(-1);
    if (found === undefined) return { epoch: -1, end: -1 };
    return { epoch: found, end: this.startOffset + this.epochs.lastIndexOf(found) + 1 };
  }

  truncateTo(end: number): void {
    this.epochs.length = Math.max(0, end - this.startOffset);
  }
}

/** Runs rounds until the logs agree, and returns how many truncated. */
function settle(leader: EpochLog, follower: EpochLog): number {
  for (let round = 0; round < 50; round++) {
    const check = checkPosition(leader, follower.end, epochOfLastRecord(follower));
    if (check.kind === "agrees") return round;
    if (check.kind === "diverges") {
      const offset = truncationOffset(follower, check.epoch, check.end);
      expect(offset).toBeLessThan(follower.end);
      follower.truncateTo(offset);
      continue;
    }
    const repair = repairOutOfRange(follower, leader.startOffset, leader.end);
    if (repair.kind === "truncateTo") follower.truncateTo(repair.offset);
    else {
      follower.epochs = [];
      follower.startOffset = repair.offset;
    }
  }
  throw new Error("the rounds do not end");
}

describe("a diverging follower", () => {
  it("keeps records that agree, whatever the high watermark", () => {
    const follower = new EpochLog([0, 0, 0]);
    expect(settle(new EpochLog([0, 0, 0, 1, 1]), follower)).toBe(0);
    expect(follower.end).toBe(3);
  });

  it("truncates the end of an epoch that ended earlier on the leader", () => {
    const follower = new EpochLog([0, 0, 0, 0]);
    settle(new EpochLog([0, 0, 1, 1, 1, 1]), follower);
    expect(follower.epochs).toEqual([0, 0]);
  });

  it("truncates epochs that the leader never had (KIP-279, fast leader changes)", () => {
    const follower = new EpochLog([0, 0, 2, 2, 2]);
    settle(new EpochLog([0, 0, 1, 1, 3, 3]), follower);
    expect(follower.epochs).toEqual([0, 0]);
  });

  it("takes several rounds if the epochs alternate", () => {
    const follower = new EpochLog([0, 1, 3, 5, 7]);
    expect(settle(new EpochLog([0, 2, 4, 6, 8]), follower)).toBeGreaterThan(1);
    expect(follower.epochs).toEqual([0]);
  });

  it("starts again if the leader's log starts above its end", () => {
    const follower = new EpochLog([0, 0, 0]);
    settle(new EpochLog([4, 4], 10), follower);
    expect([follower.startOffset, follower.end]).toEqual([10, 10]);
  });

  it("starts again if no epoch is in both logs", () => {
    const follower = new EpochLog(Array<number>(20).fill(1));
    settle(new EpochLog([4, 4], 10), follower);
    expect([follower.startOffset, follower.end]).toEqual([10, 10]);
  });

  it.each([{ leaderEpochs: [4, 4] }, { leaderEpochs: [] }])(
    "starts again if the leader's log starts at its end with another epoch: $leaderEpochs",
    ({ leaderEpochs }) => {
      const follower = new EpochLog([1, 1, 1, 2], 6);
      settle(new EpochLog(leaderEpochs, 10), follower);
      expect([follower.startOffset, follower.end]).toEqual([10, 10]);
    },
  );

  it("truncates to the leader's end, even to 0", () => {
    const follower = new EpochLog([1, 1, 1, 1]);
    settle(new EpochLog([1, 1]), follower);
    expect(follower.epochs).toEqual([1, 1]);
    const empty = new EpochLog([1, 1, 1, 1]);
    settle(new EpochLog([]), empty);
    expect(empty.end).toBe(0);
  });

  it("always ends with a prefix of the leader's log (1000 random pairs)", () => {
    const random = new SeededRandom(7);
    for (let run = 0; run < 1000; run++) {
      const shared = grow(random, [], 0);
      const leader = new EpochLog(grow(random, shared, 100));
      const whole = leader.epochs;
      leader.startOffset = random.below(3) === 0 ? random.below(whole.length + 1) : 0;
      leader.epochs = whole.slice(leader.startOffset);
      // Two leaders never have the same epoch: one has even ones, the other odd ones.
      const follower = new EpochLog(grow(random, shared, 101));
      settle(leader, follower);
      expect(whole.slice(follower.startOffset, follower.end)).toEqual(follower.epochs);
      expect(follower.end).toBeGreaterThanOrEqual(Math.min(shared.length, leader.end));
    }
  });
});

function grow(random: SeededRandom, from: number[], firstEpoch: number): number[] {
  const epochs = [...from];
  let epoch = firstEpoch;
  const runs = random.below(5);
  for (let run = 0; run < runs; run++) {
    const length = 1 + random.below(4);
    for (let count = 0; count < length; count++) epochs.push(epoch);
    epoch += random.pick([2, 4]);
  }
  return epochs;
}
