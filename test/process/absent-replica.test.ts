// test: replicas of compacted topics that were away while the others compacted, or that copy the log later.
import { afterEach, describe, expect, it } from "vitest";
import { Cluster } from "../../testing/cluster.ts";

const topic = "changelog";
const configs = { "cleanup.policy": "compact", "segment.bytes": 1_000, "min.cleanable.dirty.ratio": 0.01 };
const settings = {
  "log.cleaner.backoff.ms": 50,
  "broker.session.timeout.ms": 5_000,
  "transaction.state.log.num.partitions": 1,
  "offsets.topic.num.partitions": 1,
};

let cluster: Cluster;

afterEach(async () => cluster.stop());

/** The keys and values of all committed records, without the filler. */
async function readCommitted(): Promise<string[]> {
  await using consumer = cluster.consumer({ isolation: "readCommitted" });
  await consumer.assign([{ topic, from: "earliest" }]);
  const found: string[] = [];
  for await (const { key, value } of consumer.readToEnd())
    if (String(key) !== "filler") found.push(`${key}=${value}`);
  return found;
}

/** Writes, so that segments roll and the cleaner runs, until the condition holds. */
async function fillUntil(condition: () => boolean | Promise<boolean>): Promise<void> {
  const producer = cluster.producer({ lingerMs: 0 });
  while (!(await condition())) await producer.send({ topic, key: "filler", value: "x".repeat(500) });
}

async function moveLeadership(replicas: number[]): Promise<void> {
  const admin = cluster.admin();
  await admin.alterPartitionReassignments([{ topic, partition: 0, replicas }]);
  const leader = async (): Promise<number | undefined> => {
    await admin.electLeaders({ election: "preferred" });
    return (await admin.describeTopics([topic]))[0]!.partitions[0]!.leader;
  };
  await expect.poll(leader).toBe(replicas[0]);
}

describe("a replica of a compacted topic", () => {
  it("that missed purged markers and tombstones shows what the others show once it leads", async () => {
    cluster = await Cluster.start({ brokers: 3, controllers: 1, settings });
    const replicaAssignments = [[1, 2, 3]];
    await cluster.createTopic(topic, {
      replicaAssignments,
      configs: { ...configs, "delete.retention.ms": 0 },
    });
    const plain = cluster.producer();
    await plain.send({ topic, key: "deleted", value: "old" });
    const continuing = cluster.producer({ transactionalId: "continues" });
    const open = [continuing, cluster.producer({ transactionalId: "ends" })].map((one) =>
      one.beginTransaction(),
    );
    for (const transaction of open) await transaction.send({ topic, key: "aborted", value: "no" });

    await cluster.broker(3).stop();
    for (const transaction of open) await transaction.abort();
    await continuing.transaction(
      (transaction) => void transaction.send({ topic, key: "kept", value: "yes" }),
    );
    await plain.send({ topic, key: "deleted", value: null });
    await fillUntil(async () => (await readCommitted()).join() === "kept=yes");
    // A marker is purged one pass later than a tombstone.
    const passes = (): number =>
      cluster.broker(1).metric("ottla_log_cleaner_passes_total", { outcome: "done" });
    const enough = passes() + 3;
    await fillUntil(() => passes() >= enough);
    await plain.send({ topic, key: "last", value: "yes" });

    await cluster.broker(3).restart();
    await cluster.waitForReady();
    await moveLeadership([3, 1, 2]);
    expect(await readCommitted()).toEqual(["kept=yes", "last=yes"]);
    const ownLog = cluster.log.filter(({ broker }) => broker === 3).map(({ message }) => message);
    expect(ownLog.filter((message) => /from scratch|truncated below/.test(message))).toEqual([
      expect.stringContaining("copying the log from scratch"),
    ]);
  });

  it("that copied the log lets a group resume at an offset that was compacted away", async () => {
    const oneCopy = { ...settings, "offsets.topic.replication.factor": 1 };
    cluster = await Cluster.start({ brokers: 2, controllers: 1, settings: oneCopy });
    await cluster.createTopic(topic, { replicaAssignments: [[2]], configs });
    const producer = cluster.producer({ lingerMs: 0 });
    const write = async (value: string): Promise<void> => {
      for (let index = 0; index < 10; index++) await producer.send({ topic, key: `k${index}`, value });
    };
    const readInGroup = async (count: number): Promise<number[]> => {
      await using member = cluster.consumer({ groupId: "readers", offsetReset: "earliest" });
      await member.subscribe([topic]);
      const offsets: number[] = [];
      for await (const { offset } of member) if (offsets.push(offset) === count) break;
      await member.commit();
      return offsets;
    };
    await write("old");
    await readInGroup(5);
    // A restart begins the next leader epoch.
    await cluster.broker(2).restart();
    await write("new");
    await fillUntil(async () => !(await readCommitted()).join().includes("old"));

    await moveLeadership([1]);
    expect(await readInGroup(1)).toEqual([10]);
  });
});
