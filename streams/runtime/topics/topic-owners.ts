// shell: reads and writes manifests, and finds out which application owns an internal topic. A name proves
// nothing: "shop-v2-counts-changelog" can belong to "shop", to "shop-v2", or to neither.
import type { ClientEnv } from "../../../base/ports/env.ts";
import { withTimeout } from "../../../base/with-timeout.ts";
import { type ConnectionConfig, hasBrokerCode, hasClientCode, isRetriable } from "../../../client/core.ts";
import {
  type AdminClient,
  ConsumerClient,
  ensureTopic,
  type GroupOffset,
  ProducerClient,
  readTable,
  type TopicListing,
} from "../../../client/shells.ts";
import { decodeManifest, type Manifest, manifestName } from "../../plan/manifest.ts";
import { isNamedLikeInternal } from "../../plan/plan.ts";
import { positionsName } from "../../plan/positions.ts";
import { repartitionSegmentBytes } from "../../plan/topic-configs.ts";
import { fieldsOf } from "../commit/commit-metadata.ts";

export interface ClusterAccess {
  readonly env: ClientEnv;
  readonly admin: AdminClient;
  readonly connection: ConnectionConfig;
  /** Aborts reads and writes of manifests, which use their own clients. */
  readonly signal?: AbortSignal;
}

/** A consumer without a group, for reading part of a topic. It closes when `signal` aborts. */
export function openReader(
  { env, connection, signal }: Omit<ClusterAccess, "admin">,
  isolation: "readCommitted" | "readUncommitted",
  offsetReset: "earliest" | "error" = "earliest",
): ConsumerClient {
  return new ConsumerClient(env, { ...connection, isolation, offsetReset, ...(signal && { signal }) });
}

export type TopicListings = ReadonlyMap<string, TopicListing>;

export async function listTopics(admin: AdminClient): Promise<TopicListings> {
  return new Map((await admin.listTopics({ internal: true })).map((topic) => [topic.name, topic]));
}

export async function hasRecords(admin: AdminClient, topic: string): Promise<boolean> {
  return (await admin.listOffsets({ topic, at: "latest" })).some(({ offset }) => offset > 0);
}

/** Rejects if a topic is denied. The list of topics omits those, so call this before treating one as gone. */
export async function checkVisible(admin: AdminClient, names: readonly string[]): Promise<void> {
  for (const name of names) {
    await admin.describeTopics([name]).catch((error: unknown) => {
      if (hasClientCode(error, "UNKNOWN_TOPIC")) return;
      if (hasBrokerCode(error, "TOPIC_AUTHORIZATION_FAILED") || isRetriable(error)) throw error;
    });
  }
}

/** Returns an empty manifest if the application has none. */
export async function readManifest(
  { env, connection, signal }: ClusterAccess,
  application: string,
  topics: TopicListings,
): Promise<Manifest> {
  const topic = manifestName(application);
  if (!topics.has(topic)) return decodeManifest(new Map());
  return decodeManifest(
    await readTable({ env, connection, topic, consumer: { offsetReset: "earliest" } }, signal),
  );
}

/** Throws if `signal` is already aborted. */
function onAbort(signal: AbortSignal | undefined, listener: () => void): Disposable {
  signal?.throwIfAborted();
  signal?.addEventListener("abort", listener);
  return { [Symbol.dispose]: () => signal?.removeEventListener("abort", listener) };
}

export async function createManifest(
  admin: AdminClient,
  application: string,
  replicationFactor: number,
): Promise<void> {
  const configs = { "cleanup.policy": "compact" };
  await ensureTopic(admin, { name: manifestName(application), partitions: 1, replicationFactor, configs });
}

/** Writes the changes in order. Null deletes a key. */
export async function writeManifest(
  { env, connection, signal }: ClusterAccess,
  application: string,
  changes: readonly (readonly [key: string, value: object | null])[],
): Promise<void> {
  if (changes.length === 0) return;
  const topic = manifestName(application);
  await using producer = new ProducerClient(env, { ...connection, lingerMs: 0 });
  using _abort = onAbort(signal, () => producer.close({ timeoutMs: 0 }));
  await producer.sendBatch(
    changes.map(([key, value]) => ({ topic, key, value: value === null ? null : JSON.stringify(value) })),
  );
}

/**
 * Asks the controller, because the metadata of a broker can be stale. Without the permission to create the
 * topic there is no way to find out, and the result is true.
 */
export async function isDeleted(admin: AdminClient, name: string): Promise<boolean> {
  try {
    await admin.createTopics([{ name, partitions: 1, replicationFactor: 1 }], { validateOnly: true });
    return true;
  } catch (error) {
    if (hasBrokerCode(error, "TOPIC_ALREADY_EXISTS")) return false;
    if (isRefusal(error)) return true;
    throw error;
  }
}

/** Null if the topic was deleted, in which case a request for its offsets fails or gets no response. */
export async function unlessDeleted<T>(
  clock: ClientEnv["clock"],
  admin: AdminClient,
  topic: string,
  request: Promise<T>,
): Promise<T | null> {
  const hasResponded = request.then(
    () => true,
    () => false,
  );
  if (await withTimeout(clock, 1_000, hasResponded)) return await request;
  // One broker's metadata can be stale, and `isDeleted` alone is true for a topic that may not be created.
  const isUnknown = await admin.describeTopics([topic]).then(
    () => false,
    (error: unknown) => hasClientCode(error, "UNKNOWN_TOPIC"),
  );
  return isUnknown && (await isDeleted(admin, topic)) ? null : await request;
}

/** True if the cluster's ACLs or policies forbid the request. */
export function isRefusal(error: unknown): boolean {
  const codes = [
    "TOPIC_AUTHORIZATION_FAILED",
    "GROUP_AUTHORIZATION_FAILED",
    "CLUSTER_AUTHORIZATION_FAILED",
    "POLICY_VIOLATION",
  ] as const;
  return codes.some((code) => hasBrokerCode(error, code));
}

/** The evidence that an application has left in the cluster. */
export interface Traces {
  readonly application: string;
  readonly manifest: Manifest;
  readonly offsets: readonly GroupOffset[];
}

/** Reads the offsets first: an instance updates the manifest before it commits any. */
export async function readTraces(
  access: ClusterAccess,
  application: string,
  topics: TopicListings,
): Promise<Traces> {
  const offsets = await access.admin.listGroupOffsets(application);
  return { application, offsets, manifest: await readManifest(access, application, topics) };
}

/** The other application ids that could have produced this topic name. */
export function rivalsFor(application: string, topic: string): string[] {
  const prefixes = [...topic.matchAll(/-/g)].map(({ index }) => topic.slice(0, index));
  return prefixes.filter((id) => id !== "" && id !== application && isNamedLikeInternal(id, topic));
}

/** Leaves out applications that this client is not authorized to see. */
export async function readRivals(
  access: ClusterAccess,
  ids: readonly string[],
  topics: TopicListings,
): Promise<Traces[]> {
  const found = await Promise.all(
    [...new Set(ids)].map((id) =>
      readTraces(access, id, topics).catch((error: unknown) => {
        if (isRefusal(error)) return null;
        throw error;
      }),
    ),
  );
  return found.filter((traces) => traces !== null);
}

/** The metadata that Streams commits with an offset; null for an offset of another consumer. */
export function commitMetadataOf({ metadata }: GroupOffset): { readonly c?: object } | null {
  const fields = fieldsOf(metadata);
  return typeof fields.t === "number" && typeof fields.s === "object" ? fields : null;
}

/** True for a Streams application that has run without recording its topics in a manifest. */
export function isUnrecorded({ manifest, offsets }: Traces): boolean {
  const hasEntries = [...manifest.topics.values()].some(({ isLeftover }) => isLeftover !== true);
  return !hasEntries && offsets.some((offset) => commitMetadataOf(offset) !== null);
}

export function isRecorded({ manifest }: Traces, { name, topicId }: TopicListing): boolean {
  const entry = manifest.topics.get(name);
  return entry?.topicId === topicId && entry.isLeftover !== true;
}

/** True if the application's manifest shows that it uses the topic or, without one, its offsets do. */
export function claims(traces: Traces, topic: TopicListing): boolean {
  if (!isNamedLikeInternal(traces.application, topic.name)) return false;
  if (topic.name === positionsName(traces.application)) return true;
  if (!isUnrecorded(traces)) return isRecorded(traces, topic);
  return traces.offsets.some((offset) => {
    const metadata = commitMetadataOf(offset);
    if (metadata === null) return false;
    if (topic.name.endsWith("-repartition")) return offset.topic === topic.name;
    return Object.hasOwn(metadata.c ?? {}, topic.topicId);
  });
}

export interface Ownership {
  readonly topic: TopicListing;
  /** True if there is proof that the application uses it as an internal topic. */
  readonly isOwn: boolean;
  /** Other applications for which there is such proof. */
  readonly others: readonly string[];
}

/** Covers every topic that is named like an internal topic of the application. */
export async function findOwnership(
  access: ClusterAccess,
  own: Traces,
  topics: TopicListings,
): Promise<Ownership[]> {
  const candidates = [...topics.values()].filter(({ name }) => isNamedLikeInternal(own.application, name));
  const ids = candidates.flatMap(({ name }) => rivalsFor(own.application, name));
  const rivals = await readRivals(access, ids, topics);
  const isOwn = async (topic: TopicListing): Promise<boolean> => {
    if (!claims(own, topic)) return false;
    if (isRecorded(own, topic) || topic.name.endsWith("-changelog")) return true;
    // Offsets are also committed for a source topic that happens to have such a name.
    const [described] = await access.admin.describeConfigs([{ type: "topic", name: topic.name }]);
    const isSet = (name: string, value: string): boolean =>
      described!.configs.some(
        (each) => each.name === name && each.value === value && each.source === "topic",
      );
    return isSet("segment.bytes", repartitionSegmentBytes) && isSet("retention.ms", "-1");
  };
  return await Promise.all(
    candidates.map(async (topic) => ({
      topic,
      isOwn: await isOwn(topic),
      others: rivals.filter((rival) => claims(rival, topic)).map(({ application }) => application),
    })),
  );
}
