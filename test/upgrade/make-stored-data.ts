// test: creates formats-N.tar.gz: the data that three brokers of a given commit wrote, and its contents as
// JSON. The launcher that formats the folders and the client that writes are that commit's, too.
//
//     node test/upgrade/make-stored-data.ts COMMIT N
import { globSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type * as Client from "../../client/index.ts";
import { batchHeaderBytes } from "../../proto/batch/header.ts";
import type * as Clusters from "../process/running-cluster.ts";
import { type RunningCluster, temporaryFolder } from "../process/running-cluster.ts";
import { until } from "../support/until.ts";
import { pack, scriptArguments } from "./archives.ts";
import { contentsOf, firstWith, storedCluster, storedPassword } from "./contents.ts";
import { type EarlierRelease, earlierRelease, run } from "./earlier-release.ts";
import { cutPower, journalingBroker, lacksFolder, writeJournaled } from "./stored-journal.ts";
import { mirrorsOf, sourceOptions, writeMirrors } from "./stored-mirrors.ts";
import { writeQueue } from "./stored-queue.ts";
import { schemasOf, writeSchemas } from "./stored-schemas.ts";
import { writeStartMark } from "./stored-start-mark.ts";

const codecs = ["gzip", "snappy", "lz4", "zstd"] as const;
/** The archives are kept for years, so retention must not delete their records. */
const forEver = { "retention.ms": -1 };

async function write({ cluster, admin }: RunningCluster, { Producer }: typeof Client): Promise<void> {
  const { bootstrap } = cluster;
  const configs = { ...forEver, "segment.bytes": 4_000 };
  const compacted = { "cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0.01 };
  await admin.createTopics([
    { name: "plain", partitions: 2, configs: { ...configs, "max.message.bytes": 200_000 } },
    { name: "compacted", partitions: 1, configs: { ...configs, ...compacted } },
    { name: "compressed", partitions: codecs.length, configs: forEver },
    { name: "deleted", partitions: 1 },
  ]);
  for (const name of ["plain", "compacted", "compressed", "deleted"]) await admin.waitForTopic(name);
  await admin.deleteTopics(["deleted"]);
  await admin.createPartitions([{ topic: "plain", partitions: 3 }]);
  await admin.alterConfigs([{ subject: { type: "allBrokers" }, set: { "log.cleaner.backoff.ms": "200" } }]);

  await using producer = new Producer({ bootstrap, lingerMs: 0 });
  for (let n = 0; n < 150; n++) {
    const headers = n % 3 === 0 ? { source: `h${n}` } : {};
    const value = n % 10 === 9 ? null : `value ${n} ${"x".repeat(n)}`;
    await producer.send({ topic: "plain", partition: n % 3, key: `key ${n}`, value, headers });
    await producer.send({ topic: "compacted", key: `key ${n % 7}`, value: `value ${n} ${"y".repeat(100)}` });
  }
  for (const [partition, compression] of codecs.entries()) {
    await using packing = new Producer({ bootstrap, compression, lingerMs: 50 });
    const sent = Array.from({ length: 60 }, (_, n) =>
      packing.send({ topic: "compressed", partition, key: null, value: `${compression} ${n} `.repeat(5) }),
    );
    await Promise.all(sent);
  }
}

/** One topic gets its `compression.type` at a level at which that had no effect, and so must not apply it. */
async function writeTopicCodecs({ cluster, admin }: RunningCluster, release: EarlierRelease): Promise<void> {
  const { bootstrap } = cluster;
  const { Producer } = await release.load<typeof Client>("client/index.ts");
  await using producer = new Producer({ bootstrap });
  for (const [name, ...change] of [
    ["codec-dormant", "downgrade", "--to", "5"],
    ["codec-applied", "upgrade"],
  ] as const) {
    run(process.execPath, [release.launcher, "cluster", ...change, "--bootstrap", bootstrap]);
    await admin.createTopics([{ name, partitions: 1, configs: { ...forEver, "compression.type": "gzip" } }]);
    await producer.send({ topic: name, value: name.repeat(20) });
  }
}

/** Transactions that are committed, aborted and open. The last one stays open while the brokers stop. */
async function writeTransactions(
  { cluster, admin }: RunningCluster,
  { Producer }: typeof Client,
): Promise<void> {
  const { bootstrap } = cluster;
  await admin.createTopics([
    { name: "transactional", partitions: 2, configs: { ...forEver, "segment.bytes": 4_000 } },
  ]);
  await admin.waitForTopic("transactional");
  const transactionTimeoutMs = 600_000;
  const producer = new Producer({ bootstrap, transactionalId: "stored", transactionTimeoutMs });
  const group = {
    groupId: "in-transactions",
    generationOrMemberEpoch: -1,
    memberId: "",
    groupInstanceId: null,
  };
  for (let n = 0; n <= 40; n++) {
    const transaction = producer.beginTransaction();
    for (const partition of [0, 1])
      await transaction.send({
        topic: "transactional",
        partition,
        key: `key ${n}`,
        value: "x".repeat(10 * n),
      });
    await transaction.sendOffsets({ offsets: [{ topic: "plain", partition: 0, offset: n }], group });
    if (n === 40) return;
    if (n % 4 === 3) await transaction.abort();
    else await transaction.commit();
  }
}

/** Writes every kind of record. It runs twice, so that both a snapshot and the log after it have them. */
async function writeSecurity({ admin }: RunningCluster, leaving: string): Promise<void> {
  const name = `${leaving}-successor`;
  await admin.alterUsers([{ name, password: storedPassword, iterations: 5_000 }]);
  await admin.alterUsers([
    { name: leaving, delete: true },
    { name: `${name}-512`, password: storedPassword, mechanisms: ["SCRAM-SHA-512"] },
  ]);
  const principal = `User:${name}`;
  const acl = { principal, host: "*", resourceName: "plain", patternType: "LITERAL" } as const;
  await admin.createAcls([
    { ...acl, permission: "ALLOW", operation: "READ", resourceType: "TOPIC" },
    { ...acl, permission: "ALLOW", operation: "WRITE", resourceType: "TOPIC" },
    {
      ...acl,
      permission: "DENY",
      operation: "ALL",
      resourceType: "GROUP",
      patternType: "PREFIXED",
      host: "::1",
    },
  ]);
  await admin.deleteAcls([{ principal, operation: "WRITE" }]);
  const entity = { user: name, clientId: null };
  await admin.alterQuotas([
    { entity, set: { producer_byte_rate: 1e6, request_percentage: 12.5 } },
    { entity: { ip: "192.0.2.1" }, set: { connection_creation_rate: name.length } },
  ]);
  await admin.alterQuotas([{ entity, delete: ["producer_byte_rate"] }]);
}

async function commitOffsets(
  bootstrap: string,
  groupProtocol: "classic" | "consumer",
  { Consumer }: typeof Client,
): Promise<void> {
  await using consumer = new Consumer({
    bootstrap,
    groupProtocol,
    groupId: `readers-${groupProtocol}`,
    offsetReset: "earliest",
    autoCommit: false,
  });
  await consumer.subscribe(["plain"]);
  let left = 40;
  for await (const _ of consumer) if (--left === 0) break;
  await consumer.commit();
}

function sizesOf(data: string, pattern: string): number[] {
  return globSync(pattern, { cwd: data }).map((name) => statSync(join(data, name)).size);
}

/** Throws if the data lacks a kind of file that the test needs. */
function check(data: string, number: number): void {
  const has = (pattern: string, isSize: (bytes: number) => boolean): void => {
    const sizes = sizesOf(data, pattern);
    if (!sizes.some(isSize)) throw new Error(`${pattern}: there are files of ${sizes.join(", ")} bytes`);
  };
  has("broker-1/data/__cluster_metadata-0/snapshots/*.log", (bytes) => bytes > 0);
  has("broker-*/data/plain-0/00000000000000000030.log", (bytes) => bytes > 0);
  if (number >= firstWith.resumePoints)
    has(`broker-${journalingBroker}/data/*/*.resume`, (bytes) => bytes > 0);
}

async function writeAll(release: EarlierRelease, number: number, path: string): Promise<void> {
  const has = (feature: keyof typeof firstWith): boolean => number >= firstWith[feature];
  const client = await release.load<typeof Client>("client/index.ts");
  const { runCluster } = await release.load<typeof Clusters>("test/process/running-cluster.ts");
  const { options, registry } = await storedCluster(number);
  const settings = { ...options.settings, "metadata.log.max.record.bytes.between.snapshots": "2000" };
  await using running = await runCluster({ ...options, settings, path });
  const { cluster, admin } = running;
  const { bootstrap } = cluster;
  if (has("security")) await writeSecurity(running, "first");
  if (has("topicCodecs")) await writeTopicCodecs(running, release);
  await write(running, client);
  for (const protocol of ["classic", "consumer"] as const) await commitOffsets(bootstrap, protocol, client);
  if (has("startMarks")) await writeStartMark(bootstrap, client);
  if (has("transactions")) await writeTransactions(running, client);
  if (has("schemas")) await writeSchemas(running, registry, release.launcher);
  const schemas = has("schemas") ? await schemasOf(bootstrap, registry) : undefined;
  await until("compaction on broker 1 leaves a batch without records", () =>
    sizesOf(path, "broker-1/data/compacted-0/*.log").includes(batchHeaderBytes),
  );
  if (has("mirrors")) await writeMirrors(running, release, sourceOptions(path, number));
  if (has("queues")) await writeQueue(running, release);
  const journaled = has("journal") ? [await writeJournaled(running, client)] : [];
  await cluster.kill(journalingBroker);
  if (has("journal")) await cutPower(path, release);
  if (has("newLogs") && !lacksFolder(path)) throw new Error("no log begins in the journal; try again");
  await admin.createTopics([{ name: "after-the-kill", partitions: 1, configs: forEver }]);
  await admin.waitForTopic("after-the-kill");
  if (has("security")) await writeSecurity(running, "first-successor");
  await using producer = new client.Producer({ bootstrap });
  for (const topic of ["plain", "after-the-kill"])
    await producer.send({ topic, partition: 0, key: "last", value: "after the kill" });
  const mirrors = has("mirrors") ? await mirrorsOf(bootstrap) : undefined;
  const contents = { ...(await contentsOf(bootstrap, number, journaled)), schemas, mirrors };
  writeFileSync(join(path, "contents.json"), JSON.stringify(contents, null, 1));
}

{
  const { commit, number } = scriptArguments();
  using release = earlierRelease(commit);
  using folder = temporaryFolder("ottla-stored-");
  await writeAll(release, number, folder.path);
  check(folder.path, number);
  pack(`formats-${number}`, folder.path, release);
}
// The producer with the open transaction is not closed, because that would end the transaction.
process.exit();
