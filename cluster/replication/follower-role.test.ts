// test: what a follower does with the parts of a pull stream.
import { describe, expect, it, vi } from "vitest";
import { createVirtualWorld } from "../../base/virtual/world.ts";
import { batch } from "../../proto/batch/header.ts";
import { ErrorCode } from "../../proto/errors.ts";
import type { PullPart } from "../../proto/peer/peer-api.ts";
import { logConfig, openDirectory } from "../../test/support/log/log-model.ts";
import { namedBatch } from "../../test/support/replication/named-batch.ts";
import { topicId } from "../../test/support/replication/virtual-cluster.ts";
import { FollowerRole } from "./follower-role.ts";
import type { RoleHost } from "./replica-context.ts";
import type { ReplicationEvent } from "./replication-deps.ts";

async function setup(epochs: number[]) {
  const world = createVirtualWorld({ seed: 1 });
  const { directory } = await openDirectory(world, world.addNode("n1"));
  const config = { ...logConfig, isGapless: true };
  const log = directory.openLog({ topicName: "flights", partition: 0 }, topicId, config);
  for (const leaderEpoch of epochs) log.appendAsLeader(namedBatch(1, 10), { leaderEpoch });
  const events: ReplicationEvent[] = [];
  const errors: string[] = [];
  const quiet = () => {};
  const keepTail = vi.fn(() => true);
  const context = {
    keepTail,
    metrics: { truncations: { add: quiet }, truncatedRecords: { add: quiet } },
    log: { debug: quiet, info: quiet, warn: quiet, error: (_: unknown, text: string) => errors.push(text) },
    onEvent: (event: ReplicationEvent) => events.push(event),
  };
  const host = {
    id: { topicId: "t", topicName: "flights", partition: 0 },
    config: { flushPolicy: "durable" },
    context,
    changed: quiet,
    handleStorageError: () => false,
  } as unknown as RoleHost;
  const start = (highWatermark: number) => {
    const role = new FollowerRole({ host, log, leaderId: 1, leaderEpoch: 9, highWatermark });
    role.startRound(4);
    return role;
  };
  const part = (change: Partial<PullPart>): PullPart => ({
    topicId: "t",
    partition: 0,
    leaderEpoch: 9,
    round: 4,
    errorCode: 0,
    highWatermark: 0,
    logStartOffset: 0,
    divergingEpoch: -1,
    divergingEnd: -1,
    readOffset: log.end,
    records: new Uint8Array(0),
    purgedEnd: 0,
    expiredEnd: 0,
    ...change,
  });
  const records = (at: number): Uint8Array => {
    const bytes = namedBatch(2, 5);
    batch.setBaseOffset(bytes, 0, at);
    batch.setLeaderEpoch(bytes, 0, 9);
    return bytes;
  };
  return { world, log, host, start, part, records, events, errors, keepTail };
}

describe("a follower", () => {
  it("with the flush policy os does not keep a leader with `durable` waiting for a sync", async () => {
    const { host, log, start, part, records } = await setup([]);
    Object.assign(host.config, { flushPolicy: "os" });
    const role = start(0);
    role.receive(part({ records: records(0) }));
    expect([log.durableEnd, role.position().durableOffset]).toEqual([0, log.end]);
  });

  it("discards its log when the leader has purged what it lacks, once the checkpoints allow it", async () => {
    const { log, start, part, errors } = await setup([1, 2]);
    const role = start(2);
    const refusal = part({ errorCode: ErrorCode.OFFSET_OUT_OF_RANGE, divergingEnd: 90, purgedEnd: 50 });
    log.prepareToDiscard = () => false;
    expect(role.receive(refusal)).toBe("retryLater");
    expect([log.end, role.highWatermark]).toEqual([20, 0]);
    log.prepareToDiscard = () => true;
    expect(role.receive(refusal)).toBe("newRound");
    expect([log.end, errors]).toEqual([0, []]);
  });

  it("forgets transactions whose records are all deleted, if their markers may be purged", async () => {
    const { log, start, part, records } = await setup([]);
    const open = { producerId: 7, producerEpoch: 0, lastSequence: 0, lastTimestamp: 0, coordinatorEpoch: 0 };
    log.producers = () => [{ ...open, transactionStart: 0 }];
    const reset = vi.spyOn(log, "truncateFullyAndStartAt");
    expect(start(0).receive(part({ records: records(0), purgedEnd: 50 }))).toBe("newRound");
    expect([reset.mock.calls, log.end]).toEqual([[[0]], 0]);
  });

  it("stores the leader's purged end before it appends records from below it", async () => {
    const { world, log, start, part, records } = await setup([]);
    const role = start(0);
    expect(role.receive(part({ records: records(0), purgedEnd: 50 }))).toBe("retryLater");
    expect(log.end).toBe(0);
    await world.runFor(2_000);
    expect(role.receive(part({ records: records(0), purgedEnd: 50 }))).toBe("report");
    expect([log.end, log.purges.end]).toEqual([5, 50]);
  });

  it("whose log starts inside a batch appends the whole batch, and keeps its log start", async () => {
    const { log, start, part, records, errors } = await setup([]);
    log.truncateFullyAndStartAt(102);
    const role = start(102);
    expect(role.receive(part({ records: records(100), logStartOffset: 102, highWatermark: 200 }))).toBe(
      "report",
    );
    expect([log.startOffset, log.end]).toEqual([102, 105]);
    expect(errors).toEqual([]);
  });

  it("appends at its log end, and has a high watermark up to its last record", async () => {
    const { log, start, part, records } = await setup([1]);
    const role = start(3);
    expect(role.receive(part({ records: records(10), highWatermark: 100 }))).toBe("report");
    expect(log.end).toBe(15);
    expect(role.highWatermark).toBe(15);
    expect(role.receive(part({ highWatermark: 7 }))).toBe("none");
    expect(role.highWatermark).toBe(15);
    expect(role.position()).toMatchObject({ readOffset: 15, lastEpoch: 9, durableOffset: 0, round: 4 });
  });

  it("ignores parts of another round, and starts a new round after a wrong offset", async () => {
    const { log, start, part, records } = await setup([1]);
    const role = start(0);
    expect(role.receive(part({ round: 3, records: records(10) }))).toBe("none");
    expect(role.receive(part({ readOffset: 12, records: records(12) }))).toBe("newRound");
    expect(log.end).toBe(10);
  });

  it("truncates by leader epoch, and logs an error below the high watermark", async () => {
    const { log, start, part, events, errors, keepTail } = await setup([1, 2, 3]);
    const role = start(20);
    expect(role.receive(part({ divergingEpoch: 2, divergingEnd: 40 }))).toBe("newRound");
    expect([log.end, role.highWatermark, errors.length]).toEqual([20, 20, 0]);
    keepTail.mockReturnValueOnce(false);
    expect([role.receive(part({ divergingEpoch: 1, divergingEnd: 10 })), log.end]).toEqual([
      "retryLater",
      20,
    ]);
    expect(keepTail).toHaveBeenCalledExactlyOnceWith(expect.anything(), { from: 10, isCommitted: true });
    expect(role.receive(part({ divergingEpoch: 1, divergingEnd: 10 }))).toBe("newRound");
    expect([log.end, role.highWatermark, errors.length]).toEqual([10, 10, 1]);
    expect(events).toMatchObject([
      { kind: "truncated", from: 30, to: 20, belowHighWatermark: false },
      { kind: "truncated", from: 20, to: 10, belowHighWatermark: true },
    ]);
  });

  it("starts again at the leader's log start if that is above its log end", async () => {
    const { log, start, part } = await setup([1]);
    const role = start(10);
    const errorCode = ErrorCode.OFFSET_OUT_OF_RANGE;
    expect(role.receive(part({ errorCode, logStartOffset: 50, divergingEnd: 80 }))).toBe("newRound");
    expect([log.startOffset, log.end, role.highWatermark]).toEqual([50, 50, 50]);
    expect(role.position().lastEpoch).toBe(-1);
  });

  it("deletes records that the leader has deleted and cannot compare", async () => {
    const { log, start, part } = await setup([1, 1, 2]);
    const role = start(2);
    const { end } = log;
    expect(role.receive(part({ logStartOffset: end, highWatermark: end }))).toBe("newRound");
    expect([log.startOffset, log.end, role.highWatermark]).toEqual([end, end, end]);
    // In the next round it agrees with the leader.
    expect(role.receive(part({ logStartOffset: end, highWatermark: end }))).toBe("none");
  });

  it("forgets an epoch in which it led without writing", async () => {
    const { log, start, part, records } = await setup([1]);
    log.assignEpoch(5, 10);
    const role = start(0);
    expect(log.lastEpoch).toBe(1);
    expect(role.receive(part({ records: records(10) }))).toBe("report");
  });

  it("retries later if the leader cannot serve it", async () => {
    const { start, part } = await setup([1]);
    expect(start(0).receive(part({ errorCode: ErrorCode.FENCED_LEADER_EPOCH }))).toBe("retryLater");
  });
});
