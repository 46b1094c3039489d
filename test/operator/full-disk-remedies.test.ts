// test: every remedy that we advise for a full disk frees its space, whichever replicas are full, and the
// partition accepts writes on all replicas again.
import { describe, expect, it } from "vitest";
import { VirtualBrokers } from "../support/virtual-brokers.ts";

const KiB = 1024;
const recordBytes = 32 * KiB;
const records = 24;
const settings = {
  "ottla.log.dir.reserve.bytes": 512 * KiB,
  "log.retention.check.interval.ms": 500,
  "replica.lag.time.max.ms": 2_000,
};

const configure = ({ admin }: VirtualBrokers, set: Record<string, number>) =>
  admin.alterConfigs([{ subject: { type: "topic", name: "large" }, set }]);
const deleteBefore = ({ admin }: VirtualBrokers, before: number | "all") =>
  admin.deleteRecords([{ topic: "large", partition: 0, before }]);

interface Remedy {
  readonly apply: (cluster: VirtualBrokers, state: { full: number[]; committed: number }) => Promise<unknown>;
  /** It is also tried on a log that has only its active segment. */
  readonly deletesActive?: boolean;
}

const remedies: Record<string, Remedy> = {
  "a lower retention.ms": {
    apply: (cluster) => configure(cluster, { "retention.ms": 1 }),
    deletesActive: true,
  },
  "a lower retention.bytes": {
    apply: (cluster) => configure(cluster, { "retention.bytes": 8 * recordBytes }),
  },
  "deleting old records": { apply: (cluster, { committed }) => deleteBefore(cluster, committed - 4) },
  "deleting all records": { apply: (cluster) => deleteBefore(cluster, "all"), deletesActive: true },
  "deleting the topic": { apply: ({ admin }) => admin.deleteTopics(["large"]) },
  "moving the replicas": {
    apply: ({ admin }, { full }) => {
      const replicas = [1, 2, 3, 4, 5, 6].filter((id) => !full.includes(id)).slice(0, 3);
      return admin.alterPartitionReassignments([{ topic: "large", partition: 0, replicas }]);
    },
  },
};

/** Broker 1 leads. `missed`: the records that it takes after the disks are full. */
const situations = [
  { who: "the leader", full: [1], missed: 0 },
  { who: "a follower", full: [3], missed: 2 },
  { who: "a follower that is far behind", full: [3], missed: records },
  { who: "both followers", full: [2, 3], missed: 2 },
  { who: "all replicas", full: [1, 2, 3], missed: 0 },
];

const cases = situations.flatMap((situation) =>
  Object.entries(remedies).flatMap(([name, remedy]) =>
    (remedy.deletesActive ? [4, 1_000] : [4]).map((perSegment) => ({
      ...situation,
      name,
      remedy,
      perSegment,
    })),
  ),
);

describe("a full disk", () => {
  it.each(cases)("of $who is freed by $name, with $perSegment records in a segment", async (one) => {
    const { full, missed, remedy, perSegment } = one;
    const cluster = await VirtualBrokers.start(
      one.name === "moving the replicas" ? 3 + full.length : 3,
      settings,
    );
    const { admin } = cluster;
    const configs = { "min.insync.replicas": 2, "file.delete.delay.ms": 1_000 };
    const topics = [
      { name: "large", configs: { ...configs, "segment.bytes": perSegment * (recordBytes + KiB) } },
      { name: "other", configs },
    ];
    await cluster.run(
      admin.createTopics(topics.map((topic) => ({ ...topic, replicaAssignments: [[1, 2, 3]] }))),
    );
    for (let n = 0; n < records; n++) expect(await cluster.write("large", recordBytes)).toBe(true);
    for (const id of full) cluster.leaveFree(id, 256 * KiB);
    await cluster.world.runFor(200);
    for (let n = 0; n < missed; n++) expect(await cluster.write("large", recordBytes, 1)).toBe(true);
    const inSync = async (topic: string): Promise<number> =>
      (await admin.describeTopics([topic]))[0]!.partitions[0]!.isr.length;
    // A full leader hands over if another replica has room.
    expect(await cluster.write("other", recordBytes, 1)).toBe(full.length < 3);
    // Longer than a follower may lag.
    await cluster.world.runFor(3_000);

    await cluster.run(remedy.apply(cluster, { full, committed: records + (full.length > 1 ? 0 : missed) }));
    const isRoomy = (id: number): boolean => {
      const { faults, usedBytes } = cluster.node(id).machine.disk;
      return faults.capacityBytes - usedBytes > 600 * KiB;
    };
    await cluster.until("the disks have room", () => full.every(isRoomy));
    await cluster.until("all are in sync", async () => (await inSync("other")) === 3);
    expect(await cluster.write("other", recordBytes)).toBe(true);
    if (one.name === "deleting the topic") return;
    expect(await cluster.write("large", recordBytes)).toBe(true);
    await cluster.until("all are in sync", async () => (await inSync("large")) >= 3);
  });
});
