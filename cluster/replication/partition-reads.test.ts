// test: reads into a buffer of the reader, and the choice of the replica to read from.
import { describe, expect, it } from "vitest";
import { createVirtualWorld } from "../../base/virtual/world.ts";
import { buildBatch } from "../../proto/batch/build.ts";
import { key, logConfig, openDirectory, topicId } from "../../test/support/log/log-model.ts";
import { stampBatches } from "../log/segments/batch-check.ts";
import {
  endOfEpochForReader,
  type ReadCandidate,
  readPartition,
  selectReadReplica,
} from "./partition-reads.ts";

it("puts the records of several reads one after the other into the reader's buffer", async () => {
  const world = createVirtualWorld({ seed: 1 });
  const node = world.addNode("n1");
  const { directory } = await openDirectory(world, node);
  const log = directory.openLog(key, topicId, logConfig);
  const { codecs } = directory.env;
  const append = (fill: number): void => {
    const record = { key: null, value: Buffer.alloc(100, fill), timestamp: 1_000, headers: [] };
    log.appendAsLeader(buildBatch({ codecs, compression: "none", records: [record] }), { leaderEpoch: 1 });
  };
  const buffer = Buffer.alloc(1_000);
  let used = 0;
  const room = {
    get free(): Uint8Array {
      return buffer.subarray(used);
    },
    take(bytes: Uint8Array): void {
      expect(bytes.buffer === buffer.buffer && bytes.byteOffset - buffer.byteOffset === used).toBe(true);
      used += bytes.length;
    },
  };
  for (const fill of [1, 2, 3]) append(fill);
  const read = (offset: number): Uint8Array => {
    const range = { offset, maxBytes: 200, minOneBatch: true, isolation: "readUncommitted" as const };
    return readPartition({ log, highWatermark: log.end }, { ...range, room }).records;
  };
  const records = [read(0), read(2)];
  const before = records.map((bytes) => Buffer.from(bytes));
  for (let turn = 0; turn < 100; turn++) append(4);
  expect(records.map((bytes) => Buffer.from(bytes))).toEqual(before);
  expect(before.map((bytes) => bytes.at(-2))).toEqual([1, 3]);
});

it("ends a leader epoch for clients where the gap ends in which the next one began", async () => {
  const world = createVirtualWorld({ seed: 1 });
  const { directory } = await openDirectory(world, world.addNode("n1"));
  const log = directory.openLog(key, topicId, logConfig);
  // A copy of a log whose cleaner kept no batches at the epoch boundaries.
  for (const [baseOffset, leaderEpoch] of [
    [10, 2],
    [20, 5],
    [21, 7],
  ] as const) {
    const records = [{ key: null, value: null, timestamp: 1_000 }];
    const bytes = buildBatch({ codecs: directory.env.codecs, records });
    stampBatches(bytes, { baseOffset, leaderEpoch });
    log.appendAsFollower(bytes);
  }
  const ends = [0, 2, 3, 5, 6, 7].map((epoch) => Object.values(endOfEpochForReader(log, epoch)).join(" to "));
  expect(ends).toEqual(["0 to 10", "2 to 20", "3 to 20", "5 to 21", "5 to 21", "7 to 22"]);
  const fetch = { maxBytes: 1_000, minOneBatch: true, isolation: "readUncommitted" as const };
  const divergence = (offset: number, lastFetchedEpoch: number): unknown =>
    readPartition({ log, highWatermark: 22 }, { ...fetch, offset, lastFetchedEpoch }).diverging;
  expect([divergence(5, 0), divergence(15, 3)]).toEqual([null, null]);
  expect(divergence(21, 3)).toEqual({ epoch: 3, end: 20 });
});

function follower(
  nodeId: number,
  rack: string | null,
  logEndOffset = 100,
  logStartOffset = 0,
): ReadCandidate {
  return { nodeId, rack, logStartOffset, logEndOffset };
}

const ask = { rack: "b", offset: 50, leaderRack: "a" };

describe("the replica to read from", () => {
  it("is a follower in the consumer's rack", () => {
    expect(selectReadReplica({ ...ask, followers: [follower(2, "c"), follower(3, "b")] })).toBe(3);
  });

  it("is the leader if the consumer has no rack, the leader's rack, or one without a replica", () => {
    const followers = [follower(2, "b"), follower(3, "a")];
    expect(
      selectReadReplica({ ...ask, rack: "", followers: [follower(2, null), follower(3, "")] }),
    ).toBeNull();
    expect(selectReadReplica({ ...ask, rack: "a", followers })).toBeNull();
    expect(selectReadReplica({ ...ask, rack: "d", followers })).toBeNull();
    expect(selectReadReplica({ ...ask, followers: [] })).toBeNull();
  });

  it("has the offset, or ends there", () => {
    expect(selectReadReplica({ ...ask, offset: 100, followers: [follower(2, "b")] })).toBe(2);
    expect(selectReadReplica({ ...ask, offset: 101, followers: [follower(2, "b")] })).toBeNull();
    expect(selectReadReplica({ ...ask, offset: 9, followers: [follower(2, "b", 100, 10)] })).toBeNull();
  });

  it("is the one with the highest log end offset, then the one with the lowest id", () => {
    expect(selectReadReplica({ ...ask, followers: [follower(2, "b", 90), follower(3, "b", 95)] })).toBe(3);
    expect(selectReadReplica({ ...ask, followers: [follower(3, "b"), follower(2, "b")] })).toBe(2);
  });
});
