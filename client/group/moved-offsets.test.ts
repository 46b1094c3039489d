// test: a group whose commits carry start marks resumes at the next record in a copy of its topic.
import { expect, it } from "vitest";
import { copyCluster } from "../../test/support/copy-cluster.ts";
import { Cluster } from "../../testing/index.ts";
import { Baseline } from "./baseline.ts";
import { metadataForCopy } from "./start-mark.ts";

async function nextOffset(cluster: Cluster): Promise<number | null> {
  await using consumer = cluster.consumer({ groupId: "readers", offsetReset: "latest" });
  await consumer.subscribe(["events"]);
  for await (const { offset } of consumer) return offset;
  return null;
}

it("resumes in another cluster, and in a topic that was deleted and copied back", async () => {
  await using home = await Cluster.start({ brokers: 1 });
  await using standby = await Cluster.start({ brokers: 1 });
  const admin = home.admin();
  await home.createTopic("events", { partitions: 1 });
  await home.producer().sendBatch(["a", "b", "c", "d"].map((value) => ({ topic: "events", value })));
  const { clusterId } = await admin.describeCluster();
  const shapes = new Map((await admin.listTopics()).map((each) => [each.name, each]));
  const baseline = new Baseline({ kind: "names", topics: ["events"] }, { clusterId, shapes }, null);
  const mark = baseline.markFor("events", shapes.get("events")!.topicId);
  const commit = (metadata: string) =>
    admin.alterGroupOffsets("readers", [{ topic: "events", partition: 0, offset: 2, metadata }]);
  await commit(mark);

  expect(metadataForCopy(mark, "another")).toBe(mark);
  await copyCluster(home, standby);
  expect(await nextOffset(standby)).toBe(2);

  await admin.deleteTopics(["events"]);
  await copyCluster(standby, home, { omitted: ["readers"] });
  await commit(mark);
  expect(await nextOffset(home)).toBe(0);
  await commit(metadataForCopy(mark, clusterId));
  expect(await nextOffset(home)).toBe(2);
});
