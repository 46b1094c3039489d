// shell: checks that the copies of an application's topics end at its last commit. Partitions are copied
// independently, so after a failover each may end at another commit. A commit does not record the ends of the
// repartition and output topics that it wrote to, so unread records that these lack go unnoticed.
import { type TopicPartition, topicPartitionKey } from "../../client/core.ts";
import type { AdminClient, GroupOffset } from "../../client/shells.ts";
import { StreamsError } from "../errors.ts";
import type { Manifest } from "../plan/manifest.ts";
import { isPositionsName, type Position } from "../plan/positions.ts";
import { committedOffsetOf, omitsChangelogs } from "../runtime/commit/commit-metadata.ts";
import { hasCommitted } from "../runtime/commit/position-checks.ts";
import { type ClusterAccess, openReader } from "../runtime/topics/topic-owners.ts";
import type { CopiedTopic, TopicCopies } from "./topic-copies.ts";

interface CopiedApplication {
  readonly application: string;
  readonly manifest: Manifest;
  /** The internal topics that it needs. They all exist. */
  readonly used: readonly string[];
  readonly copies: TopicCopies;
  readonly offsets: readonly GroupOffset[];
  readonly positions: readonly Position[];
}

export function incompleteError(application: string, problem: string): StreamsError {
  const text = `the state of ${application} cannot be adopted: ${problem}`;
  const copy = "stop it in the old cluster and mirror its group and all its topics to their ends";
  const reset = `reprocess the input from scratch with: ottla streams reset ${application} --execute`;
  return new StreamsError("STATE_UNUSABLE", `${text}; ${copy}, or ${reset}`);
}

/** A read of committed records would wait for an open transaction, which no coordinator here may know. */
export async function checkSettled(admin: AdminClient, topics: readonly string[]): Promise<void> {
  for (const topic of topics) {
    const ends = await admin.listOffsets({ topic, at: "latest" });
    const stable = await admin.listOffsets({ topic, at: "latest", isolation: "readCommitted" });
    const stableEnds = new Map(stable.map(({ partition, offset }) => [partition, offset]));
    const open = ends.find(({ partition, offset }) => stableEnds.get(partition)! < offset);
    if (open === undefined) continue;
    const advice = "stop the application in the old cluster, and promote its topics first";
    throw new StreamsError("STATE_UNUSABLE", `${topic}-${open.partition} has an open transaction; ${advice}`);
  }
}

/** Returns warnings. Throws StreamsError STATE_UNUSABLE. */
export async function checkCopy(access: ClusterAccess, copied: CopiedApplication): Promise<string[]> {
  const { application, manifest, used, copies, positions } = copied;
  for (const topic of used) {
    const copy = copies.copyOf({ topic, topicId: manifest.topics.get(topic)!.topicId });
    if (copy === undefined) throw incompleteError(application, `${topic} was deleted and created again`);
    const isStore = topic.endsWith("-changelog") && !isPositionsName(topic);
    const problem = isStore ? await changelogProblem(access, copied, copy) : null;
    if (problem !== null) throw incompleteError(application, problem);
  }
  const problem = inputProblem(copied);
  if (problem !== null) throw incompleteError(application, problem);
  const others = new Set(positions.flatMap((each) => (copies.copyOf(each) ? [] : each.topic)));
  const warnings = [...others].map((topic) => {
    const text = `${application} has read a topic ${topic} that was not copied`;
    return `${text}; if it still needs that topic, copy it before you adopt`;
  });
  if (copies.isMirrored) return warnings;
  return [...warnings, "the topics were not copied by ottla mirror, so missing records can go unnoticed"];
}

function inputProblem({ copies, offsets, positions }: CopiedApplication): string | null {
  const stored = new Map(positions.map((each) => [topicPartitionKey(each), each.offset]));
  for (const input of [...positions, ...offsets]) {
    const { topic, partition, offset, metadata } = input;
    const copy = copies.copyOf(input);
    if (copy === undefined) continue;
    // A mirror lowers a group's offset to the end of its copy, but keeps the metadata.
    const read = committedOffsetOf(metadata) ?? offset;
    const end = copy.ends.get(partition) ?? 0;
    if (read > end) return `${topic}-${partition} ends at offset ${end}, but was processed up to ${read}`;
    const original = committedOffsetOf(metadata) ?? stored.get(topicPartitionKey(input)) ?? offset;
    if (!copies.isMirrored && original !== offset)
      return `the copy has changed the offset of ${topic}-${partition} from ${original} to ${offset}`;
  }
  return null;
}

async function changelogProblem(
  access: ClusterAccess,
  { copies, offsets, positions }: CopiedApplication,
  changelog: CopiedTopic,
): Promise<string | null> {
  const byPartition = Map.groupBy([...positions, ...offsets], ({ partition }) => partition);
  for (const partition of new Set([...changelog.ends.keys(), ...byPartition.keys()])) {
    const commits = byPartition.get(partition) ?? [];
    const known = commits.flatMap((commit) => copies.endsIn(commit)).filter(({ copy }) => copy === changelog);
    const committed = Math.max(0, ...known.map(({ end }) => end));
    const end = changelog.ends.get(partition) ?? 0;
    const place = { topic: changelog.name, partition };
    const name = `${changelog.name}-${partition}`;
    if (end < committed && (copies.isMirrored || end === 0))
      return `${name} ends at offset ${end}, but changes up to offset ${committed} were committed`;
    if (commits.some(({ metadata }) => omitsChangelogs(metadata))) continue;
    if (await hasCommitted(access, place, committed, end))
      return `${name} has changes from offset ${committed} on, whose commit was not copied`;
    if (committed > 0 && committed <= end && (await isAborted(access, place, committed - 1)))
      return `the last committed change of ${name}, at offset ${committed - 1}, is aborted in the copy`;
  }
  return null;
}

/** A failover aborts a transaction in the partitions that its marker has not reached. */
async function isAborted(access: ClusterAccess, place: TopicPartition, offset: number): Promise<boolean> {
  if (await hasCommitted(access, place, offset, offset + 1)) return false;
  await using consumer = openReader(access, "readUncommitted");
  await consumer.assign([{ ...place, from: { offset }, to: { offset: offset + 1 } }]);
  for await (const record of consumer) return record.offset === offset;
  return false;
}
