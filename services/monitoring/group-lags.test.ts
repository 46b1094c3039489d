// test: the lag of groups in the metrics of broker 1, whose partitions are on brokers 2 and 3.
import { expect, it } from "vitest";
import { limits } from "../../base/limits.ts";
import { MemoryMetrics } from "../../base/memory/metrics.ts";
import type { Clock } from "../../base/ports/clock.ts";
import type { GroupImage } from "../../cluster/coordinator/state/group-image.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import type { Partition } from "../../cluster/replication/partition.ts";
import { encodeAssignment } from "../../proto/kafka/consumer-protocol.ts";
import { peerCodecs } from "../../proto/peer/codec.ts";
import { silentLog } from "../../test/support/silent-log.ts";
import { logSizes } from "./broker-monitoring.ts";
import { GroupLags } from "./group-lags.ts";

function groupOf(groupId: string, committed: Record<string, number[]>, members: object = {}): GroupImage {
  const offsets = new Map(
    Object.entries(committed).map(([topic, all]) => [
      topic,
      new Map(all.map((offset, index) => [index, { offset, topicId: null }])),
    ]),
  );
  return { groupId, offsets, classic: null, consumer: null, ...members } as unknown as GroupImage;
}

function classicOf(partitions: number[], protocolType = "consumer"): object {
  const assignment = encodeAssignment({ assignedPartitions: [{ topic: "t", partitions }] });
  return {
    classic: { protocolType, members: [{ assignment }, { assignment }, { assignment: Uint8Array.of(1) }] },
  };
}

/** Every log has offsets 2 to 10, and got one record a minute. The topic "single" is on broker 2 only. */
function coordinatorOf(groups: GroupImage[], length = 3) {
  const topicOf = (isr: number[]) => ({ partitions: Array.from({ length }, () => ({ leader: 2, isr })) });
  const topics = new Map(Object.entries({ t: topicOf([3, 2]), single: topicOf([2]) }));
  const topicIdsByName = new Map(topics.keys().map((name) => [name, name]));
  const state = { nowMs: 0, end: 10, down: -1, asked: [] as number[], delay: Promise.resolve() };
  const metrics = new MemoryMetrics();
  const codec = peerCodecs.PartitionLagsRequest;
  const lags = new GroupLags({
    nodeId: 1,
    clock: {
      monotonicMs: () => state.nowMs,
      after: (_, run) => {
        const timer = setTimeout(run);
        return { cancel: () => clearTimeout(timer) };
      },
    } as Clock,
    log: silentLog,
    metrics,
    groups: { committedGroups: () => groups },
    image: () => ({ topics, topicIdsByName }) as unknown as MetadataImage,
    connect: (id) => ({
      async partitionLags(request) {
        state.asked.push(id);
        await state.delay;
        if (id === state.down) throw new Error("no response");
        const partitions = codec.decode(codec.encode(request)).partitions.map(({ offsets }) => ({
          logStartOffset: 2,
          highWatermark: state.end,
          waitedSeconds: offsets.map((offset) => 60 * Math.max(0, state.end - offset)),
        }));
        return { partitions };
      },
    }),
  });
  const values = async (name: string, group = "g"): Promise<number[]> => {
    await lags.refresh();
    const lines = (await metrics.expose()).split("\n");
    return lines
      .filter((line) => line.includes(`_${name}{consumergroup="${group}"`))
      .map((line) => Number(line.split(" ")[1]));
  };
  return { state, values };
}

it("deleted records, deleted topics and offsets past the end have no lag", async () => {
  const { values } = coordinatorOf([groupOf("g", { t: [4, 0, 2 ** 63], deleted: [0] })]);
  expect(await values("lag")).toEqual([6, 8, 0]);
  expect(await values("records")).toEqual([14]);
});

it("an assigned partition without a commit counts in full, with either protocol", async () => {
  const consumer = {
    topics: new Map([["t", { topicId: "t" }]]),
    members: new Map([["m", { assigned: new Map([["t", [0, 1]]]) }]]),
  };
  const { values } = coordinatorOf([
    groupOf("g", { t: [4] }, classicOf([0, 1])),
    groupOf("workers", { t: [4] }, classicOf([0, 1], "connect")),
    groupOf("new", { t: [4] }, { consumer }),
  ]);
  expect(await values("lag")).toEqual([6, 8]);
  expect(await values("lag", "workers")).toEqual([6]);
  expect(await values("lag", "new")).toEqual([6, 8]);
  expect(await values("seconds")).toEqual([360]);
});

it("a topic that the members no longer read adds records, but no wait", async () => {
  const { values } = coordinatorOf([groupOf("g", { t: [9], single: [2] }, classicOf([0]))]);
  expect([await values("records"), await values("seconds")]).toEqual([[9], [60]]);
});

it("a group beyond the limit has its total and its largest lag", async () => {
  const wide = groupOf("wide", { t: new Array(limits.groupLagSeriesMax).fill(0) });
  const { values } = coordinatorOf([wide, groupOf("g", { t: [9, 3, 8] })], limits.groupLagSeriesMax);
  expect(await values("lag")).toEqual([7]);
  expect(await values("omitted_partitions")).toEqual([2]);
  expect(await values("records")).toEqual([10]);
});

it("a follower stands in for its leader, and an unknown end withholds the total", async () => {
  const { state, values } = coordinatorOf([groupOf("g", { t: [4], single: [4] }), groupOf("h", { t: [4] })]);
  state.down = 2;
  expect([await values("records"), await values("seconds")]).toEqual([[], []]);
  expect(await values("unknown_partitions")).toEqual([1]);
  expect(await values("records", "h")).toEqual([6]);
  expect(state.asked).toEqual([2, 3]);
});

it("scrapes share a measurement, and show the previous one for a while if it hangs", async () => {
  const { state, values } = coordinatorOf([groupOf("g", { t: [4] })]);
  expect(await Promise.all([values("records"), values("records")])).toEqual([[6], [6]]);
  state.nowMs = 3_000;
  state.delay = new Promise(() => {});
  expect([await values("records"), await values("records")]).toEqual([[6], [6]]);
  state.nowMs = 60_000;
  expect(await values("records")).toEqual([6]);
  state.nowMs = 600_000;
  expect(await values("records")).toEqual([]);
  expect(state.asked).toEqual([2, 2]);
});

it("log sizes name the largest topics, and add up", () => {
  const replicas = Array.from({ length: 503 }, (_, n) => ({
    id: { topicName: `t${n}` },
    log: { sizeBytes: n },
  }));
  const sizes = logSizes([...replicas, { role: "offline" }] as Partition[]);
  expect(sizes).toHaveLength(501);
  expect(sizes.at(-1)).toEqual({ labels: { topic: "other" }, value: 3 });
});

it("new records wait in a partition without a commit, unless the group never commits", async () => {
  const groups = [groupOf("g", { t: [13] }, classicOf([0, 1])), groupOf("never", {}, classicOf([0, 1]))];
  const { state, values } = coordinatorOf(groups);
  for (const [end, seconds] of [
    [10, 0],
    [11, 60],
    [13, 180],
  ]) {
    Object.assign(state, { end, nowMs: state.nowMs + 60_000 });
    expect([await values("seconds"), await values("seconds", "never")]).toEqual([[seconds], []]);
  }
});
