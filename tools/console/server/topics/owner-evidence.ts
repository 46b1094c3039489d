// Tells from its first records whether a topic holds the state of Connect or of a schema registry.
import { barrierKeys } from "../../../../connect/runtime/table-topic.ts";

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

export function ownerByRecords(name: string, records: FirstRecords): TopicOwner | null {
  const found = records.map(([key, value]) => ownerOfRecord(key, value)).find((owner) => owner !== null);
  if (found !== undefined || records.length === 0) return found ?? null;
  // A connector's name and a source partition. Other programs can have such keys, so the name must agree.
  const areOffsets = records.every(([key]) => /^\[".*",(\{.*\}|null)\]$/.test(key));
  return areOffsets && /offset/i.test(name) ? connectOwners.offsets : null;
}

/**
 * For an empty topic, which has no evidence. It must have a default name, or be named like the sibling of a
 * topic that is known to hold connector settings.
 */
export function ownerOfEmpty(name: string, known: ReadonlyMap<string, TopicOwner>): TopicOwner | null {
  if (name === "connect-offsets") return connectOwners.offsets;
  const [, start, word, end] = /^(.*)(offset|status)(?:e?s)?(.*)$/.exec(name) ?? [];
  const isSibling = ["config", "configs"].some(
    (one) => known.get(start + one + end) === connectOwners.configs,
  );
  if (word === undefined || !isSibling) return null;
  return word === "offset" ? connectOwners.offsets : connectOwners.statuses;
}

export function streamsOwner(application: string, topic: string): TopicOwner {
  const holds = topic.endsWith("-repartition") ? "repartitioned records" : "state";
  return { kind: "streams", name: application, holds };
}
