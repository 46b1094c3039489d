// test: mirrored topics in every state, with copied transactions, group offsets, ACLs and notes. The archive
// has their source too, whose quorum was recovered afterwards, so that a later release can resume the mirror.
import { join } from "node:path";
import { realClientEnv } from "../../base/real/client-env.ts";
import type * as Client from "../../client/index.ts";
import type { TopicMirror } from "../../proto/mirror.ts";
import { connectEnd } from "../../tools/operations/mirror/ends.ts";
import { describeMirrors } from "../../tools/operations/mirror/mirror-calls.ts";
import type * as Commands from "../process/command.ts";
import type * as Clusters from "../process/running-cluster.ts";
import { until, untilEqual } from "../support/until.ts";
import { storedSettings, topicContents } from "./contents.ts";
import type { EarlierRelease } from "./earlier-release.ts";

type Api = typeof Client & typeof Commands & typeof Clusters;

export interface StoredMirrors {
  readonly topics: Readonly<Record<string, TopicMirror>>;
  readonly notes: Readonly<Record<string, string>>;
}

export const mirroredStates = {
  "copy-running": "MIRRORING",
  "copy-failed": "FAILED",
  "copy-promoted": "PROMOTED",
  "copy-failed-over": "FAILED_OVER",
};
/** It was deleted after its promotion. Only a note keeps the mirror from copying it again. */
export const deletedCopy = "copy-deleted";
export const copiedGroup = "copied";
export const copiedAcl: Client.Acl = {
  principal: "User:copied",
  host: "*",
  permission: "ALLOW",
  operation: "READ",
  resourceType: "TOPIC",
  resourceName: "copy-running",
  patternType: "LITERAL",
};
/** The transactional id whose transaction is open in the source and in the running copy. */
export const openAtSource = "at-source";
const topics = [...Object.keys(mirroredStates), deletedCopy];

export function sourceOptions(path: string, dataSet: number): Parameters<Api["runCluster"]>[0] {
  const settings = { ...storedSettings(dataSet), "transaction.state.log.num.partitions": "1" };
  return { brokers: 1, path: join(path, "source"), settings };
}

export async function mirrorsOf(bootstrap: string): Promise<StoredMirrors> {
  const calls = connectEnd(realClientEnv(), { bootstrap });
  const found = await describeMirrors(calls, "").finally(() => calls.cluster.close());
  return {
    topics: Object.fromEntries(found.topics.map(({ name, mirror }) => [name, mirror])),
    notes: Object.fromEntries(found.notes),
  };
}

async function fillSource({ cluster, admin }: Clusters.RunningCluster, api: Api): Promise<void> {
  const { bootstrap } = cluster;
  await admin.createTopics(topics.map((name) => ({ name, partitions: 1, configs: { "retention.ms": -1 } })));
  for (const name of topics) await admin.waitForTopic(name);
  await using idempotent = new api.Producer({ bootstrap });
  await idempotent.sendBatch(topics.map((topic) => ({ topic, value: "idempotent" })));
  // Closing it would end its last transaction.
  const producer = new api.Producer({
    bootstrap,
    transactionalId: openAtSource,
    transactionTimeoutMs: 600_000,
  });
  for (const end of ["commit", "abort", "commit"] as const) {
    const transaction = producer.beginTransaction();
    for (const topic of topics) await transaction.send({ topic, value: end });
    await transaction[end]();
  }
  const open = producer.beginTransaction();
  for (const topic of ["copy-running", "copy-failed-over"]) await open.send({ topic, value: "open" });
  const second = (topic: string) => [{ topic, partition: 0, offset: 1 }];
  await admin.alterGroupOffsets(copiedGroup, second("copy-running"));
  await admin.alterGroupOffsets("promoted", second("copy-promoted"));
  await admin.alterShareGroupOffsets("copied-workers", second("copy-running"));
  await admin.createAcls([copiedAcl]);
}

async function copy(
  source: Clusters.RunningCluster,
  target: Clusters.RunningCluster,
  api: Api,
): Promise<void> {
  const { admin, cluster } = target;
  const here = ["--bootstrap", cluster.bootstrap];
  const both = [...here, "--from", source.cluster.bootstrap];
  await using mirror = api.runCommand(["mirror", "run", "--refresh", "1s", ...both]);
  const options = { retriesErrors: true, intervalMs: 200, state: () => mirror.output() };
  const has = (what: string, list: () => Promise<readonly unknown[]>): Promise<unknown> =>
    until(`${what} is copied`, async () => (await list()).length > 0, options);
  await has("the group", () => admin.listGroupOffsets(copiedGroup));
  await has("the share group", () => admin.listShareGroupOffsets("copied-workers"));
  await has("the ACL", () => admin.describeAcls({ principal: copiedAcl.principal }));
  for (const name of topics) {
    const { records } = await topicContents(source.admin, source.cluster.bootstrap, name);
    await untilEqual(async () => (await topicContents(admin, cluster.bootstrap, name)).records, records);
  }
  await api.ottlaJson(["mirror", "promote", "copy-promoted", deletedCopy, "--execute", ...both]);
  await api.ottlaJson(["mirror", "failover", "copy-failed-over", "--execute", ...here]);
  await admin.deleteTopics([deletedCopy]);
  await source.admin.deleteTopics(["copy-failed"]);
  await untilEqual(async () => (await mirrorsOf(cluster.bootstrap)).topics["copy-failed"]?.state, "FAILED");
}

export async function writeMirrors(
  target: Clusters.RunningCluster,
  release: EarlierRelease,
  options: ReturnType<typeof sourceOptions>,
): Promise<void> {
  const api = await release.load<Api>(
    "client/index.ts",
    "test/process/command.ts",
    "test/process/running-cluster.ts",
  );
  {
    await using source = await api.runCluster(options);
    await fillSource(source, api);
    await copy(source, target, api);
  }
  const { code, err } = await api.ottla(["cluster", "recover", `${options.path}/broker-1/data`, "--yes"]);
  if (code !== 0) throw new Error(`the source was not recovered: ${err}`);
  await using recovered = await api.runCluster(options);
  await using producer = new api.Producer({ bootstrap: recovered.cluster.bootstrap });
  await producer.send({ topic: "copy-running", value: "after the recovery" });
}
