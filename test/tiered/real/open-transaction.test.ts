// test: an open transaction holds back uploads, so other producers can fill the disk, which then refuses the
// transaction's own records. Ending it must still be possible, and must free the disk.
import { randomBytes } from "node:crypto";
import { expect, it } from "vitest";
import { Producer } from "../../../client/index.ts";
import { ClusterFolder } from "../../../tools/cli/launch/cluster-folder.ts";
import { skipWhen } from "../../parts/missing.ts";
import { runCluster, temporaryFolder } from "../../process/running-cluster.ts";
import { until } from "../../support/until.ts";
import { metricSum, topicMetric } from "./metrics.ts";
import { SmallDisks } from "./small-disks.ts";

const MiB = 2 ** 20;
const diskBytes = 100 * MiB;
const topic = "history";
const record = { topic, value: randomBytes(MiB / 2) };
const options = { ...skipWhen(SmallDisks.missing()), timeout: 120_000 };

it("aborting a transaction frees the disk that filled up behind it", options, async () => {
  using folder = temporaryFolder("ottla-tiered-");
  using store = temporaryFolder("ottla-store-");
  using disks = new SmallDisks(diskBytes);
  disks.mountNew(new ClusterFolder(folder.path).dataPath(1));
  await using running = await runCluster({
    brokers: 1,
    path: folder.path,
    settings: { "ottla.remote.url": `file://${store.path}` },
  });
  const { cluster, admin } = running;
  const configs = {
    "remote.storage.enable": true,
    "segment.bytes": 4 * MiB,
    "local.retention.bytes": 4 * MiB,
  };
  await admin.createTopics([{ name: topic, partitions: 1, replicationFactor: 1, configs }]);
  const { bootstrap } = cluster;
  await using slow = new Producer({ bootstrap, transactionalId: "slow", transactionTimeoutMs: 600_000 });
  await using other = new Producer({ bootstrap });
  const tx = await slow.beginTransaction();
  await tx.send(record);

  const sendTwiceTheDisk = async (): Promise<void> => {
    for (let bytes = 0; bytes < 2 * diskBytes; bytes += record.value.length) await other.send(record);
  };
  const abortWhenFull = async (): Promise<void> => {
    await until("the disk is full", () => metricSum(cluster, "ottla_log_dir_full"), { timeoutMs: 60_000 });
    expect(await topicMetric(cluster, "bytes", topic)).toBe(0);
    await tx.abort();
  };
  await Promise.all([sendTwiceTheDisk(), abortWhenFull()]);
  expect(await topicMetric(cluster, "bytes", topic)).toBeGreaterThan(diskBytes);
});
