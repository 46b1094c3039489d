// test: a share group with settings, a member, jobs in every state, and dead letters of which one was sent
// back.
import { acknowledgeType } from "../../proto/share.ts";
import type * as Commands from "../process/command.ts";
import type { RunningCluster } from "../process/running-cluster.ts";
import type * as Queues from "../queues/differential/raw-queue.ts";
import type * as Sessions from "../queues/differential/raw-session.ts";
import { untilEqual } from "../support/until.ts";
import type { EarlierRelease } from "./earlier-release.ts";

/** The name of both the topic and the group. */
export const storedQueue = "jobs";
const deadLetters = "dlq.jobs";
export const queueSettings = {
  "share.auto.offset.reset": "earliest",
  "share.record.lock.duration.ms": "600000",
  "errors.deadletterqueue.topic.name": deadLetters,
  "errors.deadletterqueue.copy.record.enable": "true",
};

/** Job 1 is released, 2 and 4 are rejected, 5 was never delivered, and 6 is the copy of 2. */
export async function writeQueue({ cluster, admin }: RunningCluster, earlier: EarlierRelease): Promise<void> {
  const { RawQueue, RawSession, ottlaJson } = await earlier.load<
    typeof Queues & typeof Sessions & typeof Commands
  >(
    "test/queues/differential/raw-queue.ts",
    "test/queues/differential/raw-session.ts",
    "test/process/command.ts",
  );
  const { bootstrap } = cluster;
  const { accept, release, reject } = acknowledgeType;
  const configs = { "errors.deadletterqueue.group.enable": "true" };
  await admin.createTopics([{ name: deadLetters, partitions: 1, configs }]);
  using queue = await RawQueue.open(bootstrap, storedQueue);
  await queue.configure(queueSettings);
  await queue.write(6);
  await queue.join("worker");
  const session = new RawSession(queue, "worker");
  await session.take({ maxRecords: 5 });
  await session.acknowledge([[0, 4, accept, release, reject, accept, reject]]);
  await untilEqual(async () => (await admin.listOffsets({ topic: deadLetters, at: "latest" }))[0]!.offset, 2);
  await ottlaJson(["group", "redrive", storedQueue, "--limit", "1", "--execute", "--bootstrap", bootstrap]);
}
