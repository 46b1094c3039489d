// shell: makes a stopped application accept copies of its topics, by replacing the topic ids in its offsets,
// positions and manifest. The manifest is marked first and cleared last, so an interrupted adoption can be
// repeated, and no instance starts in between.
//
// State folders keep the old ids, and are therefore rebuilt: after a failover they can be ahead of the copy.
import { type GroupOffset, ProducerClient, readTable } from "../../client/shells.ts";
import { StreamsError } from "../errors.ts";
import { adoptKey, type Manifest, manifestName, startKey } from "../plan/manifest.ts";
import { decodePosition, positionsName } from "../plan/positions.ts";
import { isMoved, readLineage, withCurrentIds } from "../runtime/topics/moved-topics.ts";
import { resettingError } from "../runtime/topics/topic-checks.ts";
import {
  type ClusterAccess,
  checkVisible,
  listTopics,
  readTraces,
  type TopicListings,
  type Traces,
  writeManifest,
} from "../runtime/topics/topic-owners.ts";
import { checkCopy, checkSettled, incompleteError } from "./copy-checks.ts";
import { checkStopped } from "./reset.ts";
import { type CopiedTopic, TopicCopies } from "./topic-copies.ts";

export interface AdoptionPlan {
  readonly application: string;
  /** The topics whose ids are replaced. Empty if there is nothing to do. */
  readonly topics: readonly string[];
  readonly warnings: readonly string[];
  /** What has to be written. */
  readonly offsets: readonly GroupOffset[];
  readonly positions: readonly (readonly [key: string, value: string | null])[];
  readonly manifest: readonly (readonly [key: string, value: object | null])[];
}

/** Throws a StreamsError if instances are running, or the copy is visibly incomplete. */
export async function planAdoption(access: ClusterAccess, application: string): Promise<AdoptionPlan> {
  const { admin } = access;
  await checkStopped(admin, application);
  const listed = await listTopics(admin);
  const traces = await readTraces(access, application, listed);
  const { manifest } = traces;
  if (manifest.isResetting) throw resettingError(traces);
  const hasMoved = await isMoved(admin, manifest, listed);
  const used = await checkPresent(access, traces, listed, hasMoved);
  if (!hasMoved) return { application, topics: [], warnings: [], offsets: [], positions: [], manifest: [] };
  await checkSettled(admin, used);

  const stored = await readStored(access, positionsName(application), listed);
  const inputs = [...stored].flatMap(([key, value]) => decodePosition(key, value) ?? []);
  const named = [...inputs, ...traces.offsets, ...(manifest.start?.ends ?? [])].map(({ topic }) => topic);
  const names = [...new Set([...manifest.topics.keys(), ...named])].sort();
  const absent = names.filter((name) => !listed.has(name));
  await checkVisible(admin, absent);
  const topics = names.filter((name) => listed.has(name));
  const unread = new Set(
    inputs.flatMap(({ topic, topicId }) => (topicId === listed.get(topic)?.topicId ? [] : topic)),
  );
  const copies = new TopicCopies(manifest, await describeCopies(access, topics, listed, unread));
  const offsets = traces.offsets.filter(({ topic }) => listed.has(topic));
  const positions = inputs.filter((position) => copies.hasStateOf(position));
  const warnings = await checkCopy(access, { application, manifest, used, copies, offsets, positions });
  return {
    application,
    topics,
    warnings,
    offsets: offsets.map((each) => ({ ...each, metadata: copies.metadataOf(each) })),
    positions: [...stored].flatMap(([key, value]) => copies.positionRecordsOf(key, value)),
    manifest: manifestChanges(withCurrentIds(manifest, listed), copies),
  };
}

/** Returns the internal topics that the application used last. */
async function checkPresent(
  { admin }: ClusterAccess,
  { application, manifest, offsets }: Traces,
  listed: TopicListings,
  hasMoved: boolean,
): Promise<string[]> {
  const used = [...manifest.topics].flatMap(([name, entry]) =>
    entry.isUnused || entry.isLeftover ? [] : name,
  );
  const own = manifestName(application);
  const unlisted = [own, ...used].filter((name) => !listed.has(name));
  await checkVisible(admin, unlisted);
  // An application without internal topics needs no manifest.
  const missing = unlisted.find((name) => name !== own || listed.has(positionsName(application)));
  if (missing !== undefined) throw incompleteError(application, `the topic ${missing} is missing`);
  if (!listed.has(own) && offsets.length === 0) {
    const text = `adopt: this cluster has neither the topic ${own} nor offsets of the group ${application}`;
    throw new StreamsError("INVALID_OPTION", `${text}; check the application id, and that both were copied`);
  }
  const replaced = used.find((name) => listed.get(name)!.topicId !== manifest.topics.get(name)!.topicId);
  if (hasMoved || replaced === undefined) return used;
  throw incompleteError(application, `${replaced} was deleted and created again`);
}

async function readStored(
  { env, connection, signal }: ClusterAccess,
  topic: string,
  listed: TopicListings,
): Promise<Map<string, string>> {
  const consumer = { isolation: "readCommitted", offsetReset: "earliest" } as const;
  return listed.has(topic) ? await readTable({ env, connection, topic, consumer }, signal) : new Map();
}

/** `unread` has the inputs whose copies the application has not read yet. */
function describeCopies(
  { admin }: ClusterAccess,
  names: readonly string[],
  listed: TopicListings,
  unread: ReadonlySet<string>,
): Promise<CopiedTopic[]> {
  return Promise.all(
    names.map(async (name) => {
      const latest = await admin.listOffsets({ topic: name, at: "latest" });
      const { origins, state, copiedEnds } = await readLineage(admin, name);
      // Since a failover, producers may have filled the offsets of the records that it lost.
      const limits = state === "FAILED_OVER" && unread.has(name) ? copiedEnds : [];
      const ends = new Map(latest.map(({ partition, offset }) => [partition, limits[partition] ?? offset]));
      return { name, topicId: listed.get(name)!.topicId, origins, ends };
    }),
  );
}

function manifestChanges({ topics, start }: Manifest, copies: TopicCopies): AdoptionPlan["manifest"] {
  if (start?.ends === undefined) return [...topics];
  const ends = start.ends.map((end) => ({ ...end, topicId: copies.copyOf(end)?.topicId ?? end.topicId }));
  return [...topics, [startKey, { ...start, ends }]];
}

export async function adoptTopics(access: ClusterAccess, plan: AdoptionPlan): Promise<void> {
  const { env, admin, connection } = access;
  const { application, offsets, positions, manifest } = plan;
  if (manifest.length === 0) return;
  await checkStopped(admin, application);
  // This fails, with nothing changed, while the topics are read-only mirrors.
  await writeManifest(access, application, [[adoptKey, {}]]);
  await admin.alterGroupOffsets(application, offsets);
  await using producer = new ProducerClient(env, { ...connection, lingerMs: 0 });
  const topic = positionsName(application);
  await producer.sendBatch(positions.map(([key, value]) => ({ topic, partition: 0, key, value })));
  await writeManifest(access, application, manifest);
  await writeManifest(access, application, [[adoptKey, null]]);
}
