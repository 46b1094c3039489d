// adapter: tells from its first records whether a topic holds the state of Connect or of a schema registry.
import { barrierKeys } from "../../../connect/runtime/table-topic.ts";

export interface TopicOwner {
  readonly kind: "registry" | "connect" | "streams";
  /** The id of a Streams application. */
  readonly name: string | null;
  /** What the topic holds, such as "source offsets". */
  readonly holds: string;
}

/** Keys and values as text. A tombstone has an empty value. */
export type FirstRecords = readonly (readonly [key: string, value: string])[];

export const registryOwner: TopicOwner = { kind: "registry", name: null, holds: "schemas" };
const connectOwners = {
  configs: { kind: "connect", name: null, holds: "connector settings" },
  offsets: { kind: "connect", name: null, holds: "source offsets" },
  statuses: { kind: "connect", name: null, holds: "statuses" },
} as const;

/** A name only makes a compacted topic worth reading. It proves nothing. */
export const isWorthReading = (name: string): boolean => /config|offset|status|connect|schema/i.test(name);

function ownerOfRecord(key: string, value: string): TopicOwner | null {
  if (/^\{.*"keytype":"[A-Z_]+"/.test(key) && key.includes('"magic":')) return registryOwner;
  const isConfig =
    (/^(connector|task)-/.test(key) && /^\{"properties":.*"(connector|task)\.class":/.test(value)) ||
    (key === "session-key" && value.includes('"creation-timestamp":'));
  if (isConfig || key === barrierKeys.configs) return connectOwners.configs;
  const isStatus = /^status-(connector|task)-/.test(key) && value.includes('"worker_id":');
  if (isStatus || key === barrierKeys.statuses) return connectOwners.statuses;
  return key === barrierKeys.offsets ? connectOwners.offsets : null;
}

export function ownerByRecords(records: FirstRecords): TopicOwner | null {
  return records.map(([key, value]) => ownerOfRecord(key, value)).find((owner) => owner !== null) ?? null;
}

/**
 * For a topic whose records prove nothing, because it has none or they look like anybody's JSON. It has to be
 * named like the sibling of a topic that is known to hold connector settings.
 */
export function ownerBySibling(
  name: string,
  hasOnlyOffsets: boolean,
  known: ReadonlyMap<string, TopicOwner>,
): TopicOwner | null {
  const [, start, word, end] = /^(.*)(offset|status)(?:e?s)?(.*)$/.exec(name) ?? [];
  const isSibling = ["config", "configs"].some(
    (one) => known.get(start + one + end) === connectOwners.configs,
  );
  if (word === undefined || !isSibling || !hasOnlyOffsets) return null;
  return word === "offset" ? connectOwners.offsets : connectOwners.statuses;
}

/** True for no records, too. */
export const hasOnlyOffsets = (records: FirstRecords): boolean =>
  records.every(([key]) => /^\[".*",(\{.*\}|null)\]$/.test(key));

export function streamsOwner(application: string, topic: string): TopicOwner {
  const holds = topic.endsWith("-repartition") ? "repartitioned records" : "state";
  return { kind: "streams", name: application, holds };
}
