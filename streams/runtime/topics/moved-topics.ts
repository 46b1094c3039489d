// shell: tells an application whose topics were copied from another cluster from one whose topics were
// deleted and created again. In both cases they have other ids than the manifest records.
import { splitList } from "../../../base/text.ts";
import { hasClientCode } from "../../../client/core.ts";
import type { AdminClient } from "../../../client/shells.ts";
import { mirrorSettings } from "../../../proto/mirror.ts";
import { StreamsError } from "../../errors.ts";
import type { Manifest } from "../../plan/manifest.ts";
import { hasRecords, isRefusal, type TopicListings } from "./topic-owners.ts";

export interface Lineage {
  /** The ids of the topics that this one is a mirror of. Empty for a copy that another tool has made. */
  readonly origins: readonly string[];
  /** See `MirrorState`; empty if it has none. */
  readonly state: string;
  /** By partition: the offset from which its records are not those of its origins. Empty if unknown. */
  readonly copiedEnds: readonly number[];
}

export async function readLineage(admin: AdminClient, topic: string): Promise<Lineage> {
  const [described] = await admin.describeConfigs([{ type: "topic", name: topic }]);
  const setting = (key: string): string => described!.configs.find(({ name }) => name === key)?.value ?? "";
  return {
    origins: splitList(setting(mirrorSettings.origins)).map((pair) => pair.slice(pair.lastIndexOf(":") + 1)),
    state: setting(mirrorSettings.state),
    copiedEnds: splitList(setting(mirrorSettings.ends)).map(Number),
  };
}

/** Null unless the topic is known to be a copy of the one that had `formerId`. */
export async function lineageFrom(
  admin: AdminClient,
  topic: string,
  formerId: string,
): Promise<Lineage | null> {
  const lineage = await readLineage(admin, topic).catch((error: unknown) => {
    if (isRefusal(error) || hasClientCode(error, "UNKNOWN_TOPIC")) return null;
    throw error;
  });
  return lineage?.origins.includes(formerId) ? lineage : null;
}

/** True until the application has adopted the copies. Sends no request if all ids are as recorded. */
export async function isMoved(
  admin: AdminClient,
  manifest: Manifest,
  topics: TopicListings,
): Promise<boolean> {
  if (manifest.isAdopting) return true;
  const internal = [...manifest.topics].map(([topic, { topicId }]) => ({ topic, topicId }));
  const recorded = [...internal, ...(manifest.start?.ends ?? [])].filter(({ topic }) => topics.has(topic));
  const changed = recorded.filter(({ topic, topicId }) => topics.get(topic)!.topicId !== topicId);
  for (const { topic, topicId } of changed) {
    const lineage = await readLineage(admin, topic).catch((error: unknown): { origins: string[] } | null => {
      if (hasClientCode(error, "UNKNOWN_TOPIC")) return null;
      if (isRefusal(error)) return { origins: [] };
      throw error;
    });
    if (lineage === null) continue;
    if (lineage.origins.includes(topicId)) return true;
    // An instance records the id of an internal topic before it writes there.
    const mayBeCopy = changed.length === recorded.length && manifest.topics.has(topic);
    if (mayBeCopy && (await hasRecords(admin, topic))) return true;
  }
  return false;
}

/** The manifest with the ids that its internal topics have in this cluster. */
export function withCurrentIds(manifest: Manifest, topics: TopicListings): Manifest {
  const entries = [...manifest.topics].map(
    ([name, entry]) => [name, { ...entry, topicId: (topics.get(name) ?? entry).topicId }] as const,
  );
  return { ...manifest, topics: new Map(entries) };
}

export function movedError(application: string): StreamsError {
  const text = `the topics of ${application} were copied from another cluster`;
  const command = `ottla streams adopt ${application} --execute`;
  return new StreamsError("STATE_UNUSABLE", `${text}; continue with their state with: ${command}`);
}
