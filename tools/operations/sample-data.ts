// shell: the topics and groups of `ottla demo traffic`: how to find and remove them without touching
// anything else that has the same name.

import type { AdminClient } from "../../client/admin/admin.ts";
import { BrokerError } from "../../proto/errors.ts";
import { sampleGroups, sampleStore, sampleTopics } from "./tool-topics.ts";

/** Streams creates these itself, so they have no mark. */
const internalTopics = [`${sampleStore}-changelog`, "ottla-manifest", "ottla-positions-changelog"].map(
  (name) => `${sampleGroups.application}-${name}`,
);

/**
 * Kafka has no labels for topics, so an odd value of a harmless setting marks those of the sample. It is set
 * by the request that creates them, and so survives any crash.
 */
export const sampleMark = { name: "delete.retention.ms", value: "86400747" } as const;

export interface SampleData {
  readonly topics: readonly string[];
  readonly groups: readonly string[];
  /** Topics and groups that have a name of the sample but belong to someone else. */
  readonly foreign: readonly string[];
}

/** `existing` has the names of all topics. */
export async function findSampleTopics(
  admin: AdminClient,
  existing: readonly string[],
): Promise<Omit<SampleData, "groups">> {
  const named = Object.values(sampleTopics).filter((name) => existing.includes(name));
  const described =
    named.length === 0 ? [] : await admin.describeConfigs(named.map((name) => ({ type: "topic", name })));
  const isMarked = (at: number): boolean =>
    described[at]!.configs.some(({ name, value }) => name === sampleMark.name && value === sampleMark.value);
  return {
    topics: [
      ...named.filter((_, at) => isMarked(at)),
      ...existing.filter((name) => internalTopics.includes(name)),
    ],
    foreign: named.filter((_, at) => !isMarked(at)),
  };
}

export async function findSampleData(admin: AdminClient): Promise<SampleData> {
  const existing = (await admin.listTopics()).map(({ name }) => name);
  const { topics, foreign } = await findSampleTopics(admin, existing);
  const listed = new Set((await admin.listGroups()).map(({ groupId }) => groupId));
  const found = { topics, groups: [] as string[], foreign: [...foreign] };
  for (const group of Object.values(sampleGroups).filter((id) => listed.has(id))) {
    const offsets = await admin.listGroupOffsets(group);
    found[offsets.every(({ topic }) => topics.includes(topic)) ? "groups" : "foreign"].push(group);
  }
  if (!found.foreign.includes(sampleGroups.application)) return found;
  // The topics without a mark belong to whoever owns the application.
  const isInternal = (name: string): boolean => internalTopics.includes(name);
  return {
    topics: topics.filter((name) => !isInternal(name)),
    groups: found.groups,
    foreign: [...found.foreign, ...topics.filter(isInternal)],
  };
}

/** Groups go first: if one still has members, the traffic is running, and its topics stay. */
export async function removeSampleData(
  admin: AdminClient,
  { topics, groups }: Omit<SampleData, "foreign">,
): Promise<void> {
  if (groups.length > 0) await admin.deleteGroups(groups).catch(unless("GROUP_ID_NOT_FOUND"));
  if (topics.length > 0) await admin.deleteTopics(topics).catch(unless("UNKNOWN_TOPIC_OR_PARTITION"));
}

function unless(name: string): (error: unknown) => void {
  return (error) => {
    if (!(error instanceof BrokerError && error.errorName === name)) throw error;
  };
}
