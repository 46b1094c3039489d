// test: records whose only copy is in a sync journal. Their topic has one replica, on a broker that is
// killed, and its segments then lose what they had not synced, as in a power cut. Since version 2 of the
// journal, a new log can lose its whole folder.
import { existsSync, globSync, readFileSync, rmSync, truncateSync } from "node:fs";
import { join } from "node:path";
import type * as Codecs from "../../base/real/codecs.ts";
import type * as Client from "../../client/index.ts";
import type * as Format from "../../cluster/log/durability/journal-format.ts";
import { journaledBytesMax } from "../../cluster/log/durability/log-tail.ts";
import type * as FileNames from "../../cluster/log/file-names.ts";
import type { RunningCluster } from "../process/running-cluster.ts";
import { type StoredTopic, topicContents } from "./contents.ts";
import type { EarlierRelease } from "./earlier-release.ts";

export const journaledTopic = "journaled";
export const journalingBroker = 3;
const partitions = [0, 1, 2];
const rounds = 8;
/** This record is too large for the journal, so its log syncs its own files halfway. */
const large = { partition: 2, round: 4, bytes: journaledBytesMax + 1 };

const roundValue = (partition: number, round: number): string => `round ${round} of partition ${partition}`;
const dataOf = (cluster: string): string => join(cluster, `broker-${journalingBroker}/data`);

/** Kill the broker right after this, because it retires its journal within seconds. */
export async function writeJournaled(
  { cluster, admin }: RunningCluster,
  client: typeof Client,
): Promise<StoredTopic> {
  const replicaAssignments = partitions.map(() => [journalingBroker]);
  await admin.createTopics([{ name: journaledTopic, replicaAssignments, configs: { "retention.ms": -1 } }]);
  await admin.waitForTopic(journaledTopic);
  await using producer = new client.Producer({ bootstrap: cluster.bootstrap });
  // The journal takes only syncs that several partitions wait for together.
  for (let round = 1; round <= rounds; round++)
    await producer.sendBatch(
      partitions.map((partition) => ({
        topic: journaledTopic,
        partition,
        value: roundValue(partition, round).padEnd(
          partition === large.partition && round === large.round ? large.bytes : 0,
        ),
      })),
    );
  return await topicContents(admin, cluster.bootstrap, journaledTopic);
}

/** Cuts each segment back to its last sync. Throws unless the journal alone holds the last records then. */
export async function cutPower(cluster: string, release: EarlierRelease): Promise<void> {
  const { journalFileNames, readBlocks, realCodecs, paddedOffset } = await release.load<
    typeof Format & typeof FileNames & typeof Codecs
  >("cluster/log/durability/journal-format.ts", "cluster/log/file-names.ts", "base/real/codecs.ts");
  const data = dataOf(cluster);
  const entries = globSync([...journalFileNames], { cwd: data })
    .flatMap((name) => [...readBlocks(readFileSync(join(data, name)), realCodecs)])
    .flatMap((block) => block.entries!);
  const hasNewLogs = entries.some(({ from, batches }) => from.position === 0 && batches.length > 0);
  const created = entries.filter(({ from }) => from.position === 1);
  if (hasNewLogs && !created.some(({ label }) => label.startsWith(`${journaledTopic}-${large.partition} `)))
    throw new Error("the journal does not say that a new log has become durable; try again");
  const recoveryPoints = readFileSync(join(data, "recovery-point-offset-checkpoint"), "utf8");
  for (const partition of partitions) {
    const log = `${journaledTopic}-${partition}`;
    const synced = Number(
      new RegExp(`^${journaledTopic} ${partition} (\\d+)`, "m").exec(recoveryPoints)?.[1] ?? 0,
    );
    const own = entries.filter(
      ({ label, from, batches }) => label.startsWith(`${log} `) && from.end >= synced && batches.length > 0,
    );
    // A gap between entries means that the log synced its own files there.
    const ends = new Set(own.map(({ from, batches }) => from.position + batches.length));
    const from = own.findLast((entry) => !ends.has(entry.from.position))?.from;
    if (from === undefined) throw new Error(`the journal has no unsynced entries of ${log}; try again`);
    // All partitions but the first end in a torn batch.
    truncateSync(join(data, log, `${paddedOffset(from.baseOffset)}.log`), from.position + 30 * partition);
    if (partition === 0 && from.position === 0) rmSync(join(data, log), { recursive: true });
  }
  if (!needsJournal(cluster)) throw new Error("the last records are not in the journal alone; try again");
}

/** True if the first partition has no folder, so that only the journal can create it. */
export function lacksFolder(cluster: string): boolean {
  return !existsSync(join(dataOf(cluster), `${journaledTopic}-0`));
}

/** True if the last record of each partition is in the journal, and in no segment of any broker. */
export function needsJournal(cluster: string): boolean {
  const read = (pattern: string): Buffer =>
    Buffer.concat(globSync(pattern, { cwd: cluster }).map((name) => readFileSync(join(cluster, name))));
  const journals = read("broker-*/data/sync-journal.*");
  const segments = read("broker-*/data/*/*.log");
  const lastValues = partitions.map((partition) => roundValue(partition, rounds));
  return lastValues.every((value) => journals.includes(value) && !segments.includes(value));
}
