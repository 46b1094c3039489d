// test: the lag of groups in the metrics.
import { expect, it } from "vitest";
import { limits } from "../../base/limits.ts";
import { MemoryMetrics } from "../../base/memory/metrics.ts";
import type { Metrics, Observation } from "../../base/ports/metrics.ts";
import { encodeAssignment } from "../../proto/kafka/consumer-protocol.ts";
import { GroupMetrics, type ReadableOffsets } from "./group-metrics.ts";
import type { GroupImage } from "./state/group-image.ts";

function lagsOf(committed: number, log: ReadableOffsets | null, members: object = {}): number[] {
  let readLags: () => Iterable<Observation> = () => [];
  const ignored = { add: () => {}, remove: () => {}, set: () => {}, observe: () => {} };
  const metrics: Pick<Metrics, "counter" | "histogram" | "observed"> = {
    counter: () => ignored,
    histogram: () => ignored,
    observed: (name, _help, _labels, observe) => {
      if (name === "kafka_consumergroup_lag") readLags = observe;
    },
  };
  const offsets = new Map([["t", new Map([[0, { offset: committed }]])]]);
  const group = { groupId: "g", offsets, classic: null, consumer: null, ...members } as unknown as GroupImage;
  new GroupMetrics(metrics as Metrics, {
    groups: () => [group],
    states: () => [],
    readableOffsets: () => log,
  });
  return [...readLags()].map(({ value }) => value);
}

it("the lag does not include deleted records", () => {
  expect(lagsOf(4, { logStartOffset: 0, highWatermark: 10 })).toEqual([6]);
  expect(lagsOf(4, { logStartOffset: 7, highWatermark: 10 })).toEqual([3]);
  expect(lagsOf(12, { logStartOffset: 0, highWatermark: 10 })).toEqual([0]);
  expect(lagsOf(4, null)).toEqual([]);
});

it("an assigned partition without a commit counts in full, with either protocol", () => {
  const log = { logStartOffset: 2, highWatermark: 10 };
  const assignment = encodeAssignment({ assignedPartitions: [{ topic: "t", partitions: [0, 1] }] });
  const members = [{ assignment }, { assignment }, { assignment: Uint8Array.of(1) }];
  expect(lagsOf(4, log, { classic: { protocolType: "consumer", members } })).toEqual([6, 8]);
  expect(lagsOf(4, log, { classic: { protocolType: "connect", members } })).toEqual([6]);
  const consumer = {
    topics: new Map([["t", { topicId: "id" }]]),
    members: new Map([["m", { assigned: new Map([["id", [0, 1]]]) }]]),
  };
  expect(lagsOf(4, log, { consumer })).toEqual([6, 8]);
});

it("a group beyond the limit shows its largest lag, and omitted partitions are counted", async () => {
  const groupOf = (groupId: string, topic: string, committed: number[]): GroupImage => {
    const offsets = new Map([[topic, new Map(committed.map((offset, index) => [index, { offset }]))]]);
    return { groupId, offsets, classic: null, consumer: null } as unknown as GroupImage;
  };
  const groups = [
    groupOf("remote", "elsewhere", [0]),
    groupOf("wide", "t", new Array(limits.groupLagSeriesMax).fill(0)),
    groupOf("late", "t", [9, 3, 8]),
  ];
  const metrics = new MemoryMetrics();
  new GroupMetrics(metrics, {
    groups: () => groups,
    states: () => [],
    readableOffsets: (topic) => (topic === "t" ? { logStartOffset: 0, highWatermark: 10 } : null),
  });
  expect((await metrics.expose()).match(/^(kafka_consumergroup_lag.*"late"|ottla_groups_lag).*/gm)).toEqual([
    'kafka_consumergroup_lag{consumergroup="late",partition="1",topic="t"} 7',
    'ottla_groups_lag_omitted_partitions{consumergroup="remote"} 1',
    'ottla_groups_lag_omitted_partitions{consumergroup="late"} 2',
  ]);
});
